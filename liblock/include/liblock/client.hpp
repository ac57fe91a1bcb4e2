// The client, which connects to the daemon and acquires locks. See liblock/lock.hpp.
#ifndef LIBLOCK_CLIENT_HPP
#define LIBLOCK_CLIENT_HPP
#if __cplusplus <= 201703L
#error "liblock/client.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/request.h>
#include <liblock/error.hpp>
#include <liblock/held.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringlock {

struct options {
  std::string socket_path;                      // If empty, LOCKD_SOCKET or the default.
  std::string command;                          // If empty, the program's name.
  std::chrono::milliseconds answer_timeout{0};  // Zero selects the default.
  bool own_thread = true;                       // See lock_options.no_thread.
  std::chrono::milliseconds silence{0};         // See lock_options.silence_ms.
  bool rights = true;                           // See lock_options.no_rights.
  std::chrono::milliseconds lease{0};           // See lock_options.lease_ms.
};

// The name of a lock, its lockspace and an optional range.
struct resource {
  resource(std::string_view resource_name) : name(resource_name) {}
  resource(const char* resource_name) : name(resource_name) {}
  resource(const std::string& resource_name) : name(resource_name) {}
  resource(std::string_view in_lockspace, std::string_view resource_name)
      : lockspace(in_lockspace), name(resource_name) {}
  resource(std::string_view resource_name, byte_range part) : name(resource_name), range(part) {}
  resource(std::string_view in_lockspace, std::string_view resource_name, byte_range part)
      : lockspace(in_lockspace), name(resource_name), range(part) {}

  std::string lockspace = "default";
  std::string name;
  std::optional<byte_range> range;
};

namespace detail {

// Cancels a blocking call when a stop is requested on a std::stop_token.
class stop_word {
 public:
  stop_word(lock_client* client, std::stop_token stop)
      : callback_(std::move(stop), wake{&word_, client}) {}

  const int* get() const { return &word_; }
  bool stopped() const { return __atomic_load_n(&word_, __ATOMIC_ACQUIRE) != 0; }

 private:
  struct wake {
    void operator()() const noexcept {
      __atomic_store_n(word, 1, __ATOMIC_RELEASE);
      lock_wake(client);
    }
    int* word;
    lock_client* client;
  };

  int word_ = 0;
  std::stop_callback<wake> callback_;
};

}  // namespace detail

class client {
 public:
  // Throws errc::invalid or errc::version, with the remedy, if the lease cannot be granted in full.
  explicit client(const options& wanted = {}) {
    lock_options plain{};
    plain.size = sizeof plain;
    if (!wanted.socket_path.empty()) plain.socket_path = wanted.socket_path.c_str();
    if (!wanted.command.empty()) plain.command = wanted.command.c_str();
    plain.answer_timeout_ms = static_cast<int>(wanted.answer_timeout.count());
    plain.no_thread = wanted.own_thread ? 0 : 1;
    plain.silence_ms = detail::milliseconds(wanted.silence);
    plain.no_rights = wanted.rights ? 0 : 1;
    plain.lease_ms = wanted.lease.count();
    listeners_ = std::make_shared<detail::listeners>();
    check(nullptr, lock_connect(&plain, &client_), 0, "lock_connect");
  }
  client(client&& other) noexcept
      : client_(std::exchange(other.client_, nullptr)), listeners_(std::move(other.listeners_)) {}
  client& operator=(client&& other) noexcept {
    std::swap(client_, other.client_);
    std::swap(listeners_, other.listeners_);
    return *this;
  }
  ~client() {
    if (client_ == nullptr) return;
    listeners_->close(client_);
    lock_close(client_);
  }

  // Returns the lease that the cluster has granted, or zero if options::lease was zero.
  std::chrono::milliseconds lease() const {
    return std::chrono::milliseconds(static_cast<std::int64_t>(lock_lease_ms(client_)));
  }

  // Waits indefinitely.
  held acquire(const resource& what, mode how = mode::ex, const terms& on = {}) {
    return *acquire(what, std::stop_token(), how, on);
  }

  // Returns std::nullopt if a stop is requested before the lock is granted.
  std::optional<held> acquire(const resource& what, std::stop_token stop, mode how = mode::ex,
                              const terms& on = {}) {
    const detail::stop_word word(client_, std::move(stop));
    for (;;) {
      lock_outcome outcome{};
      const int error = take(what, how, on, -1, word.get(), outcome);
      if (error == 0) return held(on, client_, listeners_, outcome);
      if (error == LOCK_ERROR_CANCELLED && word.stopped()) return std::nullopt;
      // LOST means that the lease expired before this thread saw the grant, so ask again.
      if (error != LOCK_ERROR_LOST) check_taken(error, outcome, what);
    }
  }

  // Returns std::nullopt if the lock is not available.
  std::optional<held> try_acquire(const resource& what, mode how = mode::ex, const terms& on = {}) {
    return acquire_for(what, std::chrono::milliseconds(0), how, on);
  }

  // Returns std::nullopt if the lock is not granted in time.
  std::optional<held> acquire_for(const resource& what, std::chrono::milliseconds timeout,
                                  mode how = mode::ex, const terms& on = {}) {
    lock_outcome outcome{};
    const int error = take(what, how, on, detail::milliseconds(timeout), nullptr, outcome);
    if (not_taken(error)) return std::nullopt;
    check_taken(error, outcome, what);
    return held(on, client_, listeners_, outcome);
  }

  // Acquires all locks atomically, so such calls cannot deadlock with each other. It waits
  // indefinitely. The returned locks are released independently.
  std::vector<held> acquire_all(const std::vector<resource>& what, mode how = mode::ex,
                                const terms& on = {}) {
    return *acquire_all(what, std::stop_token(), how, on);
  }

  // Returns std::nullopt if a stop is requested before the locks are granted.
  std::optional<std::vector<held> > acquire_all(const std::vector<resource>& what,
                                                std::stop_token stop, mode how = mode::ex,
                                                const terms& on = {}) {
    const detail::stop_word word(client_, std::move(stop));
    std::vector<held> taken;
    for (;;) {
      const int error = take_all(what, how, on, -1, word.get(), taken);
      if (error == 0) return taken;
      if (error == LOCK_ERROR_CANCELLED && word.stopped()) return std::nullopt;
      if (error != LOCK_ERROR_LOST) check_taken(error, what);
    }
  }

  // Returns std::nullopt if the locks are not granted in time.
  std::optional<std::vector<held> > acquire_all_for(const std::vector<resource>& what,
                                                    std::chrono::milliseconds timeout,
                                                    mode how = mode::ex, const terms& on = {}) {
    std::vector<held> taken;
    const int error = take_all(what, how, on, detail::milliseconds(timeout), nullptr, taken);
    if (not_taken(error)) return std::nullopt;
    check_taken(error, what);
    return taken;
  }

  // Makes waiting calls throw errc::cancelled. It may be called from another thread or a signal
  // handler. See lock_interrupt().
  void interrupt(bool on = true) noexcept { lock_interrupt(client_, on ? 1 : 0); }

  // For programs with an event loop: see lock_dispatch().
  int fd() const { return lock_fd(client_); }
  int timeout_ms() const { return lock_timeout_ms(client_); }
  void dispatch() { check(lock_dispatch(client_), "lock_dispatch"); }

  // Do not call lock_next_lost() on this handle after held::lost_token(), which consumes that list.
  lock_client* native_handle() const { return client_; }

 private:
  friend class recovery;

  static bool not_taken(int error) {
    return error == LOCK_ERROR_BUSY || error == LOCK_ERROR_TIMEOUT || error == LOCK_ERROR_LOST;
  }

  lock_request request_for(const resource& what, mode how, const terms& on) const {
    lock_request request{};
    request.size = sizeof request;
    request.lockspace = what.lockspace.c_str();
    request.name = what.name.data();
    request.name_len = what.name.size();
    request.mode = static_cast<lock_mode>(how);
    request.flags = on.flags;
    request.owner = on.owner;
    request.patience_ms = static_cast<unsigned>(detail::milliseconds(on.patience));
    request.slots = on.slots;
    if (on.range) request.range = &*on.range;
    if (what.range) request.range = &*what.range;
    if (on.notify || on.notify_range) listeners_->listen_to(request);
    return request;
  }

  int take(const resource& what, mode how, const terms& on, int timeout_ms, const int* stop,
           lock_outcome& outcome) {
    lock_request request = request_for(what, how, on);
    request.stop = stop;
    outcome.size = sizeof outcome;
    const int error = lock_acquire_with(client_, &request, timeout_ms, &outcome);
    if (error != 0) listeners_->remove(outcome.grant.id);
    return error;
  }

  int take_all(const std::vector<resource>& what, mode how, const terms& on, int timeout_ms,
               const int* stop, std::vector<held>& taken) {
    std::vector<lock_request> requests;
    requests.reserve(what.size());
    for (const resource& one : what) requests.push_back(request_for(one, how, on));
    if (!requests.empty()) requests.front().stop = stop;
    std::vector<lock_outcome> outcomes(std::max<std::size_t>(what.size(), 1));
    outcomes.front().size = sizeof outcomes.front();
    const int error =
        lock_acquire_all(client_, requests.data(), requests.size(), timeout_ms, outcomes.data());
    for (const lock_outcome& outcome : outcomes) {
      if (error == 0) {
        taken.emplace_back(on, client_, listeners_, outcome);
      } else {
        listeners_->remove(outcome.grant.id);
      }
    }
    return error;
  }

  void check_taken(int error, const lock_outcome& outcome, const resource& what) const {
    if (error == 0) return;
    check(client_, error, outcome.grant.id, "lock_acquire " + detail::quoted(what.name));
  }

  void check_taken(int error, const std::vector<resource>& what) const {
    if (error == 0) return;
    std::string call = "lock_acquire_all";
    for (std::size_t i = 0; i < what.size() && i < 3; ++i) {
      call += (i == 0 ? " " : ", ") + detail::quoted(what[i].name);
    }
    if (what.size() > 3) call += " and " + std::to_string(what.size() - 3) + " more";
    check(client_, error, 0, call);
  }

  lock_client* client_ = nullptr;
  std::shared_ptr<detail::listeners> listeners_;
};

}  // namespace ringlock

#endif
#endif
