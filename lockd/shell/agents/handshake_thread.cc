#include "lockd/shell/agents/handshake_thread.h"

#include <pthread.h>
#include <sys/eventfd.h>

#include <csignal>
#include <utility>

#include "base/check.h"
#include "evs/net/close.h"

namespace lockd {

HandshakeThread::HandshakeThread(uv_loop_t& loop, liblock::Descriptor listening,
                                 liblock::Descriptor stop,
                                 std::shared_ptr<const TlsIdentity> identity,
                                 std::function<void(Report)> report)
    : report_(std::move(report)), stop_(std::move(stop)), wake_loop_(new uv_async_t) {
  const auto woken = [](uv_async_t* handle) {
    static_cast<HandshakeThread*>(handle->data)->deliver();
  };
  CHECK(uv_async_init(&loop, wake_loop_, woken) == 0);
  wake_loop_->data = this;
  thread_ = std::thread(&HandshakeThread::run, this, std::move(listening), std::move(identity));
}

HandshakeThread::~HandshakeThread() {
  CHECK(eventfd_write(stop_.get(), 1) == 0);
  thread_.join();
  evs::net::close_and_delete(wake_loop_);
}

void HandshakeThread::run(liblock::Descriptor listening,
                          std::shared_ptr<const TlsIdentity> identity) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  pthread_setname_np(pthread_self(), "handshakes");

  Handshakes::Outcomes outcomes;
  outcomes.succeeded = [this](SecuredConnection connection) {
    const std::lock_guard lock(mutex_);
    if (unreported_.secured.size() < kUnreportedMax)
      unreported_.secured.push_back(std::move(connection));
    uv_async_send(wake_loop_);
  };
  outcomes.failed = [this](const std::string& address, const std::string& cause) {
    const std::lock_guard lock(mutex_);
    ++unreported_.failures;
    unreported_.address = address;
    unreported_.cause = cause;
    uv_async_send(wake_loop_);
  };
  Handshakes handshakes(std::move(listening), std::move(identity), std::move(outcomes));
  while (handshakes.turn(stop_.get())) {
  }
}

void HandshakeThread::deliver() {
  std::unique_lock lock(mutex_);
  Report report = std::exchange(unreported_, {});
  lock.unlock();
  report_(std::move(report));
}

}  // namespace lockd
