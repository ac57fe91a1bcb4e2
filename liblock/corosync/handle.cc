#include "liblock/corosync/handle.h"

#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <string>

#include "liblock/api/clocks.h"
#include "liblock/api/default_label.h"
#include "liblock/api/defaults.h"
#include "liblock/api/version_error.h"

namespace corosync {
namespace {

constexpr std::size_t kReadBytes = std::size_t{64} * 1024;
constexpr int kReadsMax = 8;  // Of one turn: what is left shows at the next poll.

// Programs cancel threads that wait in dispatch(), and use the handle further. So they end where
// they wait for bytes, and nowhere else.
class Uncancelled {
 public:
  Uncancelled() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~Uncancelled() { pthread_setcancelstate(before_, nullptr); }
  Uncancelled(const Uncancelled&) = delete;
  Uncancelled& operator=(const Uncancelled&) = delete;

 private:
  int before_ = PTHREAD_CANCEL_ENABLE;
};

liblock::protocol::Instance drawn_instance() {
  return liblock::draw_instance().value_or(liblock::protocol::Instance{});
}

}  // namespace

Handle::Handle(protocol::HelloKind kind)
    : machine_(drawn_instance(), liblock::default_label(), kind),
      has_groups_(kind == protocol::HelloKind::evs) {}

// ---- Beginning and end ----

cs_error_t Handle::connect() {
  const auto paths = liblock::socket_paths(path_.empty() ? nullptr : path_.c_str());
  if (!paths) return CS_ERR_INVALID_PARAM;
  int error = 0;
  for (const std::string& path : *paths) {
    auto fd = liblock::connected_to(path);
    if (fd) {
      socket_ = std::move(*fd);
      path_ = path;
      return CS_OK;
    }
    error = fd.error();
  }
  if (error == EMFILE || error == ENFILE || error == ENOMEM) return CS_ERR_NO_RESOURCES;
  if (error == EAGAIN) return CS_ERR_TRY_AGAIN;  // Many connect at this moment.
  return error == EACCES || error == EPERM ? CS_ERR_ACCESS : CS_ERR_LIBRARY;
}

cs_error_t Handle::open() {
  const Uncancelled all_of_it;
  if (const cs_error_t error = connect(); error != CS_OK) return error;
  Lock lock(mutex_);
  machine_.handle_connected(liblock::read_clocks());
  send(lock);
  const base::Duration until = liblock::read_clocks().boot + kPatience;
  for (;;) {
    read();
    if (const std::optional<liblock::EvsEnd>& end = machine_.end()) {
      if (error_of_end() == CS_ERR_VERSION) liblock::report_version_error(end->advice.c_str());
      return error_of_end();
    }
    if (machine_.open() && (!has_groups_ || ring_.ring.sequence > 0)) return CS_OK;
    const base::Duration left = until - liblock::read_clocks().boot;
    if (left <= base::Duration::zero()) return CS_ERR_TRY_AGAIN;
    wait_for_bytes(lock, static_cast<int>(left / std::chrono::milliseconds(1)) + 1);
  }
}

// A second connection keeps answers from making the polled socket readable. If the program has
// changed its user, or has no connection left, the first one has to do.
Handle& Handle::connection_for_questions() {
  const Lock lock(mutex_);
  if (questions_ == nullptr && is_exposed_ && ::geteuid() == user_) {
    auto second = std::make_unique<Handle>(protocol::HelloKind::query);
    second->path_ = path_;
    if (second->open() == CS_OK) questions_ = std::move(second);
  }
  return questions_ != nullptr ? *questions_ : *this;
}

bool Handle::is_connected() const {
  const Uncancelled all_of_it;
  pollfd state{socket_.get(), POLLRDHUP, 0};
  return ::poll(&state, 1, 0) != 1;
}

cs_error_t Handle::follow() {
  Lock lock(mutex_);
  const protocol::CorosyncCall call{0, protocol::CorosyncAction::follow_votes};
  return wait_for(lock, machine_.question(call));
}

void Handle::finalize() {
  Lock lock(mutex_);
  finalized_ = true;
  if (questions_ != nullptr) questions_->finalize();
  if (takes_leave()) {
    machine_.close();
    send(lock);
    for (read(); !machine_.end(); read()) wait_for_bytes(lock);
  }
  ::shutdown(socket_.get(), SHUT_RDWR);
}

cs_error_t Handle::error_of(liblock::EvsError error) const {
  switch (error) {
    case liblock::EvsError::invalid:
      return CS_ERR_INVALID_PARAM;
    case liblock::EvsError::limit:
      return CS_ERR_NO_RESOURCES;
    case liblock::EvsError::not_joined:
      return CS_ERR_NOT_EXIST;
    case liblock::EvsError::try_again:
      return CS_ERR_TRY_AGAIN;
    case liblock::EvsError::ended:
      break;
  }
  return error_of_end();
}

cs_error_t Handle::error_of_end() const {
  if (!machine_.end() || machine_.end()->why != liblock::EvsEnd::Why::refused) {
    return CS_ERR_LIBRARY;
  }
  switch (machine_.end()->refusal) {
    case protocol::Refusal::version:
      return CS_ERR_VERSION;
    case protocol::Refusal::limit:
      return CS_ERR_NO_RESOURCES;
    case protocol::Refusal::not_permitted:
      return CS_ERR_ACCESS;
    default:
      return CS_ERR_LIBRARY;
  }
}

// ---- Bytes ----

void Handle::send(Lock& lock) {
  const Uncancelled all_of_it;
  const base::Buffer more = machine_.poll_transmit();
  unwritten_.insert(unwritten_.end(), more.begin(), more.end());
  while (written_ < unwritten_.size()) {
    const ssize_t count = ::send(socket_.get(), unwritten_.data() + written_,
                                 unwritten_.size() - written_, MSG_NOSIGNAL);
    if (count >= 0) {
      written_ += static_cast<std::size_t>(count);
    } else if (errno == EAGAIN) {
      lock.unlock();
      pollfd room{socket_.get(), POLLOUT, 0};
      ::poll(&room, 1, -1);
      lock.lock();
    } else if (errno != EINTR) {
      is_broken_ = true;
      break;  // The next read says what has happened.
    }
  }
  unwritten_.clear();
  written_ = 0;
}

bool Handle::read() {
  if (polling_ || machine_.end()) return false;
  const Uncancelled all_of_it;
  bool came = false;
  received_.resize(kReadBytes);
  for (int i = 0; i < kReadsMax && !machine_.end(); ++i) {
    const ssize_t count = ::recv(socket_.get(), received_.data(), received_.size(), 0);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0 && errno == EAGAIN) break;
    came = true;
    last_reader_ = std::this_thread::get_id();
    if (count <= 0) {
      machine_.handle_disconnected();
      break;
    }
    machine_.handle_bytes(base::Bytes(received_).first(static_cast<std::size_t>(count)));
    take_events();
    if (static_cast<std::size_t>(count) < received_.size()) break;
  }
  return came;
}

// Until some have come, for this thread or another one.
void Handle::wait_for_bytes(Lock& lock, int timeout_ms) {
  if (polling_) {
    const Uncancelled a_moment;
    polled_.wait(lock);
    return;
  }
  // Also where the thread is cancelled.
  struct Turn {
    Turn(Handle& of, Lock& held) : handle(of), lock(held) {
      handle.polling_ = true;
      lock.unlock();
    }
    ~Turn() {
      lock.lock();
      handle.polling_ = false;
      handle.polled_.notify_all();
    }
    Handle& handle;
    Lock& lock;
  } turn(*this, lock);
  pollfd bytes{socket_.get(), POLLIN, 0};
  ::poll(&bytes, 1, timeout_ms);
}

// ---- Events ----

void Handle::take_events() {
  while (machine_.has_event()) {
    liblock::EvsEvent event = machine_.take_event();
    const auto* configuration = std::get_if<protocol::EvsConfiguration>(&event);
    if (configuration != nullptr && configuration->kind == protocol::EvsKind::regular) {
      ring_ = *configuration;
    } else if (configuration != nullptr) {
      departed_ = configuration->left;
    }
    if (const auto* votes = std::get_if<protocol::VoteState>(&event)) {
      // A witness that has just been removed is still in the ring, or is reported as leaving it.
      std::erase_if(witnesses_, [this](base::NodeId node) {
        return !std::ranges::contains(ring_.members, node, &base::Processor::node) &&
               !std::ranges::contains(departed_, node, &base::Processor::node);
      });
      witnesses_.insert(votes->witnesses.begin(), votes->witnesses.end());
    }
    hear(std::move(event));
  }
}

std::vector<std::uint32_t> Handle::without_witnesses(std::vector<std::uint32_t> nodes) {
  const Lock lock(mutex_);
  std::erase_if(nodes, [this](std::uint32_t id) { return witnesses_.contains(base::NodeId{id}); });
  return nodes;
}

void Handle::tell(std::function<void()> callback, std::size_t bytes) {
  (holds_ ? held_ : events_).push_back({std::move(callback), bytes});
  event_bytes_ += bytes;
}

void Handle::release() {
  holds_ = false;
  std::move(held_.begin(), held_.end(), std::back_inserter(events_));
  held_.clear();
}

// The next dispatch only sends a reminder. When the daemon answers it, it has written to the other
// sockets too, so the loop serves them in the second turn. The callbacks run in the third.
void Handle::yield_to_other_handles() {
  constexpr std::uint64_t kTurns = 3;
  if (is_exposed_ && !held_.empty()) held_.front().due_turn = turn_ + kTurns;
}

void Handle::run_next(Lock& lock) {
  const Event event = std::move(events_.front());
  events_.pop_front();
  event_bytes_ -= event.bytes;
  lock.unlock();
  event.callback();
  lock.lock();
}

cs_error_t Handle::leave(Lock& lock, cs_error_t result) {
  if (!events_.empty() && machine_.answered(reminder_)) {
    if (const auto query = machine_.echo()) reminder_ = *query;
    send(lock);
  }
  return result;
}

cs_error_t Handle::dispatch(cs_dispatch_flags_t how) {
  if (how < CS_DISPATCH_ONE || how > CS_DISPATCH_ONE_NONBLOCKING) return CS_ERR_INVALID_PARAM;
  Lock lock(mutex_);
  // Another thread may have taken the bytes for which the program's poll() has returned.
  const std::thread::id self = std::this_thread::get_id();
  const bool was_taken = std::exchange(last_reader_, self) != self && is_exposed_;
  // The reminder is read with the last event that waits, and not before.
  const bool came = (events_.size() < 2 && read()) || was_taken;
  if (how == CS_DISPATCH_ALL) return dispatch_all(lock);
  for (bool first = true;; first = false) {
    if (finalized_) return CS_ERR_BAD_HANDLE;
    if (!events_.empty()) {
      run_next(lock);
      if (finalized_) return CS_ERR_BAD_HANDLE;
      if (how != CS_DISPATCH_BLOCKING) return leave(lock, CS_OK);
      continue;
    }
    if (machine_.end()) return error_of_end();
    if (how == CS_DISPATCH_ONE_NONBLOCKING) return CS_ERR_TRY_AGAIN;
    if (how == CS_DISPATCH_ONE && first && came && !expects_event()) return CS_OK;
    wait_for_bytes(lock);
    read();
  }
}

cs_error_t Handle::dispatch_all(Lock& lock) {
  // What callbacks make come waits for the next time, or this might never return.
  const std::size_t there = events_.size();
  if (there == 0 && machine_.end() && !finalized_) return error_of_end();
  ++turn_;
  const bool may_yield = !is_expedited_.exchange(false) && !machine_.end();
  for (std::size_t i = 0; i < there && !events_.empty() && !finalized_; ++i) {
    if (may_yield && events_.front().due_turn > turn_) {
      read();  // An edge-triggered loop needs a new reminder, so this takes the last one.
      break;
    }
    run_next(lock);
  }
  return finalized_ ? CS_ERR_BAD_HANDLE : leave(lock, CS_OK);
}

}  // namespace corosync
