#include "liblock/ticket/connection.h"

#include <liblock/recovery.h>

#include <algorithm>
#include <climits>
#include <utility>

namespace liblock::ticket {
namespace {

// The pump stays this long, so that a series of requests does not start a thread for each.
constexpr std::chrono::milliseconds kPumpInterval{100};

}  // namespace

Connection::Connection(lock_client* handle) : handle_(handle) {
  registry().close_after_fork(handle, [handle, wake = wake_.fd()] {
    lock_close(handle);
    close(wake);
  });
}

Connection::~Connection() {
  registry().forget_handle(handle_);
  has_stopped_ ? lock_close_stopped(handle_) : lock_close(handle_);
}

void Connection::wait(Lock& lock, std::condition_variable& changed, Clock::time_point until,
                      const std::function<bool()>& done) {
  const auto place = waiters_.insert(waiters_.end(), &changed);
  while (!done()) {
    if (place == waiters_.begin()) {
      poll(lock, until);
    } else {
      changed.wait_until(lock, until);
    }
    if (Clock::now() >= until) break;
  }
  waiters_.erase(place);
  if (!polling_ && !waiters_.empty()) waiters_.front()->notify_all();
}

void Connection::poll(Lock& lock, Clock::time_point until) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
  const int due = lock_timeout_ms(handle_);
  polling_ = true;
  wake_.poll_with(lock, lock_fd(handle_),
                  static_cast<int>(std::clamp<std::int64_t>(left, 0, due < 0 ? INT_MAX : due)));
  polling_ = false;
  lock_dispatch(handle_);
}

void Connection::wake_if_polling(const std::condition_variable& changed) {
  if (polling_ && waiters_.front() == &changed) wake_.set();
}

void Connection::use_pump() {
  if (!pump_runs_) {
    run_in_background([self = shared_from_this()](Lock& lock) {
      std::condition_variable turn;
      const auto is_unused = [&] { return self.use_count() == 1; };
      while (self->pump_users_ > 0) self->wait(lock, turn, Clock::now() + kPumpInterval, is_unused);
      self->pump_runs_ = false;
    });
  }
  pump_runs_ = true;
  ++pump_users_;
}

void Connection::enqueue(std::function<void(Lock&, lock_client*)> query) {
  if (queries_.empty()) {
    run_in_background([self = shared_from_this()](Lock& lock) {
      for (; !self->queries_.empty(); self->queries_.pop_front())
        self->queries_.front()(lock, self->handle_);
    });
  }
  queries_.push_back(std::move(query));
}

void Connection::remove_owner(std::uint64_t owner) {
  if (--owners_.at(owner) == 0) owners_.erase(owner);
}

void Connecting::start(const lock_options& options) {
  const std::weak_ptr<Connecting> ticket = registry().find<Connecting>(id());
  run_in_background([ticket, given = options, socket = OptionalText(options.socket_path),
                     command = OptionalText(options.command)](Lock& lock) mutable {
    given.size = sizeof given;
    given.socket_path = socket.get();
    given.command = command.get();
    lock_client* handle = nullptr;
    const auto connect = [&] { return lock_connect(&given, &handle); };
    // The first attempt does not wait for a quorum, so that obstacle() knows the reason for a wait.
    const bool may_wait = std::exchange(given.quorum_now, 1) == 0;
    int error = unlocked(lock, connect);
    if (error == LOCK_ERROR_NOT_QUORATE && may_wait) {
      if (const auto waiting = ticket.lock()) waiting->awaits_quorum_ = true;
      given.quorum_now = 0;
      error = unlocked(lock, connect);
    }
    const auto connection = error == 0 ? std::make_shared<Connection>(handle) : nullptr;
    if (connection && !connection->is_usable()) error = LOCK_ERROR_SYSTEM;
    const auto self = ticket.lock();
    if (!self || !self->is_pending()) return;
    if (error == 0) self->connection_ = connection;
    self->finish_call(error, nullptr);
  });
  awaits_quorum_ = false;
  await_callback(nullptr);
}

int Connecting::obstacle() const {
  return awaits_quorum_ ? int{LOCK_ERROR_NOT_QUORATE} : Operation::obstacle();
}

}  // namespace liblock::ticket
