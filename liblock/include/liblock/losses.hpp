// Signals the std::stop_token of each lost lock. It uses a separate thread, so that stop callbacks
// delay neither the library nor the program's event loop. See liblock/lock.hpp.
#ifndef LIBLOCK_LOSSES_HPP
#define LIBLOCK_LOSSES_HPP
#if __cplusplus <= 201703L
#error "liblock/losses.hpp needs C++20: compile with -std=c++20"
#else

#include <fcntl.h>
#include <liblock/lock.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <liblock/error.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

namespace ringlock::detail {

class losses {
 public:
  // The first call starts the thread.
  std::stop_token token(lock_client* client, const lock_grant& grant) {
    std::stop_source source = source_of(client, grant.id);
    if (lock_is_held(client, &grant) == 0) source.request_stop();
    return source.get_token();
  }

  void forget(std::uint64_t id) {
    const std::lock_guard guard(watch_->mutex);
    watch_->sources.erase(id);
  }

  // Must be called before the client is closed. The thread exits after any running callback.
  void close(lock_client* client) {
    if (lock_fd(client) == LOCK_ERROR_FORKED) return;  // The thread belongs to the parent.
    const std::lock_guard guard(watch_->mutex);
    if (watch_->client == nullptr) return;
    watch_->client = nullptr;
    eventfd_write(watch_->wake, 1);
  }

 private:
  std::stop_source source_of(lock_client* client, std::uint64_t id) {
    const std::lock_guard guard(watch_->mutex);
    if (watch_->client == nullptr) start(client);
    return watch_->sources[id];
  }

  struct watch {
    ~watch() {
      if (lost >= 0) ::close(lost);
      if (wake >= 0) ::close(wake);
    }

    int lost = -1;
    int wake = -1;
    std::mutex mutex;  // Guards the rest.
    lock_client* client = nullptr;
    std::map<std::uint64_t, std::stop_source> sources;  // By the lock's id.
  };

  void start(lock_client* client) {
    const int lost = lock_lost_fd(client);
    check(lost, "lock_lost_fd");
    if (watch_->lost < 0) watch_->lost = ::fcntl(lost, F_DUPFD_CLOEXEC, 3);
    if (watch_->wake < 0) watch_->wake = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (watch_->lost < 0 || watch_->wake < 0) check(LOCK_ERROR_SYSTEM, "lost_token");
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const auto restore = [&before](void*) { pthread_sigmask(SIG_SETMASK, &before, nullptr); };
    const std::unique_ptr<void, decltype(restore)> restored(&all, restore);
    std::thread thread([watch = watch_] { run(*watch); });
    pthread_setname_np(thread.native_handle(), "liblock");  // Keeps no process alive.
    thread.detach();
    watch_->client = client;
  }

  static void run(watch& watch) {
    for (;;) {
      pollfd news[2] = {{watch.lost, POLLIN, 0}, {watch.wake, POLLIN, 0}};
      ::poll(news, 2, -1);
      while (std::optional<std::stop_source> source = take(watch)) source->request_stop();
      const std::lock_guard guard(watch.mutex);
      if (watch.client == nullptr) return;
    }
  }

  // It allocates nothing. If the library is out of memory, it asks about each lock instead.
  static std::optional<std::stop_source> take(watch& watch) {
    const std::lock_guard guard(watch.mutex);
    if (watch.client == nullptr) return std::nullopt;
    lock_grant grant{};
    int status = 0;
    while ((status = lock_next_lost(watch.client, &grant)) == 1) {
      const auto found = watch.sources.find(grant.id);
      if (found != watch.sources.end()) return found->second;
    }
    if (status == 0) return std::nullopt;
    for (const auto& [id, source] : watch.sources) {
      grant.id = id;
      if (!source.stop_requested() && lock_is_held(watch.client, &grant) == 0) return source;
    }
    return std::nullopt;
  }

  std::shared_ptr<watch> watch_ = std::make_shared<watch>();
};

}  // namespace ringlock::detail

#endif
#endif
