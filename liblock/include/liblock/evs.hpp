// Group communication for C++20. This is a header-only wrapper for liblock/evs.h, which documents
// the behaviour and errors of each call.
//
//   ringlock::evs evs({.deliver = [](const ringlock::delivery& what) { print(what.text()); }});
//   evs.join("chat");
//   evs.multicast("chat", "hello", ringlock::guarantee::safe);
//   for (;;) evs.wait_and_dispatch();
//
// A failed call throws std::system_error with a code in ringlock::category(). dispatch() rethrows
// an exception from a callback.
#ifndef LIBLOCK_EVS_HPP
#define LIBLOCK_EVS_HPP
#if __cplusplus <= 201703L
#error "liblock/evs.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/evs.h>
#include <poll.h>
#include <liblock/lock.hpp>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringlock {

// An error of group communication. what() says what happened and what to do.
class group_error : public std::system_error {
 public:
  group_error(int error, const std::string& advice)
      : std::system_error(code_of(error)), advice_(advice) {}

  const char* what() const noexcept override { return advice_.what(); }

 private:
  std::runtime_error advice_;  // Unlike a string, this can be copied without an exception.
};

enum class guarantee {
  unordered = LOCK_EVS_UNORDERED,
  fifo = LOCK_EVS_FIFO,
  agreed = LOCK_EVS_AGREED,
  safe = LOCK_EVS_SAFE,
};

// The name of a group, padded with zeros to 32 bytes.
struct group : lock_evs_group {
  group() : lock_evs_group{} {}
  group(const lock_evs_group& from) : lock_evs_group(from) {}
  group(const char* text) : lock_evs_group{} {
    check(lock_evs_group_of(text, this), "a group name must have 1 to 32 bytes");
  }
  group(const std::string& text) : group(text.c_str()) {}
};

// A delivered message. Its pointers are valid only during the callback.
struct delivery : lock_evs_delivery {
  std::string_view text() const { return {static_cast<const char*>(message), message_len}; }
};

using processor = lock_evs_processor;

// A copy of a configuration, which owns its data.
struct configuration {
  bool transitional = false;
  lock_evs_ring ring{};
  std::vector<processor> members;
  std::vector<processor> left;
  std::vector<processor> joined;

  configuration() = default;
  explicit configuration(const lock_evs_configuration& from)
      : transitional(from.transitional != 0),
        ring(from.ring),
        members(from.members, from.members + from.members_len),
        left(from.left, from.left + from.left_len),
        joined(from.joined, from.joined + from.joined_len) {}
};

// A process that has entered a group.
struct process {
  processor node{};
  unsigned pid = 0;
  std::string name;
};

enum class cause {
  entered = LOCK_EVS_ENTERED,
  left = LOCK_EVS_LEFT,
  node_lost = LOCK_EVS_NODE_LOST,
  node_came = LOCK_EVS_NODE_CAME,
  ended = LOCK_EVS_ENDED,
};

// The members of a group from this point in the stream.
struct view {
  struct group group;
  lock_evs_ring ring{};
  enum cause cause = cause::entered;
  std::vector<process> members;
  std::vector<process> left;
  std::vector<process> joined;
  std::optional<std::size_t> self;  // The receiver's index in `members`, unless it has left.

  view() = default;
  explicit view(const lock_evs_view& from)
      : group(from.group),
        ring(from.ring),
        cause(static_cast<enum cause>(from.cause)),
        members(processes(from.members, from.members_len)),
        left(processes(from.left, from.left_len)),
        joined(processes(from.joined, from.joined_len)) {
    for (std::size_t i = 0; i < from.members_len; ++i) {
      if (from.members + i == from.self) self = i;
    }
  }

 private:
  static std::vector<process> processes(const lock_evs_process* from, std::size_t count) {
    std::vector<process> all;
    for (const lock_evs_process& one : std::span(from, count)) {
      all.push_back({one.node, one.pid, one.name});
    }
    return all;
  }
};

struct evs_options {
  std::string socket_path = {};                 // If empty, LOCKD_SOCKET or the default.
  std::string command = {};                     // If empty, the program's name.
  std::chrono::milliseconds answer_timeout{0};  // Zero selects the default.
  std::function<void(const delivery&)> deliver = {};
  std::function<void(const configuration&)> configure = {};
  std::function<void()> writable = {};
  std::function<void(const view&)> see = {};
  std::function<void(bool)> quorum = {};  // Whether this ring has a majority of the cluster.
};

// A movable instance. Callbacks may call any member, but must not destroy or move the instance.
class evs {
 public:
  explicit evs(evs_options options = {}) : state_(std::make_unique<state>()) {
    state_->options = std::move(options);
    const evs_options& wanted = state_->options;
    lock_evs_options given{};
    given.size = sizeof given;
    given.socket_path = wanted.socket_path.empty() ? nullptr : wanted.socket_path.c_str();
    given.command = wanted.command.empty() ? nullptr : wanted.command.c_str();
    given.answer_timeout_ms = static_cast<int>(wanted.answer_timeout.count());
    given.deliver = &on_delivery;
    given.configuration = &on_configuration;
    given.writable = &on_writable;
    given.arg = state_.get();
    given.view = &on_view;
    given.quorum = wanted.quorum ? &on_quorum : nullptr;
    lock_evs* opened = nullptr;
    check_call(lock_evs_open(&given, &opened), "lock_evs_open");
    handle_.reset(opened);
  }

  void join(const group& one) { join(std::span(&one, 1)); }
  void join(std::span<const group> groups) {
    const auto keys = keys_of(groups);
    check_call(lock_evs_join(get(), keys.data(), keys.size()), "lock_evs_join");
  }
  void leave(const group& one) { leave(std::span(&one, 1)); }
  void leave(std::span<const group> groups) {
    const auto keys = keys_of(groups);
    check_call(lock_evs_leave(get(), keys.data(), keys.size()), "lock_evs_leave");
  }

  // An empty `name` selects the name of the program.
  void enter(const group& one, const std::string& name = {}) {
    check_call(lock_evs_enter(get(), &one, name.empty() ? nullptr : name.c_str()),
               "lock_evs_enter");
  }
  void exit(const group& one) { check_call(lock_evs_exit(get(), &one), "lock_evs_exit"); }

  // Returns false if the send buffer is full. Try again when `writable` is called.
  [[nodiscard]] bool try_multicast(std::span<const group> to, std::string_view message,
                                   guarantee wanted = guarantee::agreed) {
    const auto keys = keys_of(to);
    return sent(lock_evs_multicast(get(), static_cast<lock_evs_guarantee>(wanted), keys.data(),
                                   keys.size(), message.data(), message.size()));
  }
  [[nodiscard]] bool try_multicast_joined(std::string_view message,
                                          guarantee wanted = guarantee::agreed) {
    return sent(lock_evs_multicast_joined(get(), static_cast<lock_evs_guarantee>(wanted),
                                          message.data(), message.size()));
  }

  // Throws errc::try_again if the send buffer is full.
  void multicast(const group& to, std::string_view message, guarantee wanted = guarantee::agreed) {
    if (!try_multicast(std::span(&to, 1), message, wanted)) {
      check(LOCK_ERROR_TRY_AGAIN, "lock_evs_multicast");
    }
  }
  void multicast_joined(std::string_view message, guarantee wanted = guarantee::agreed) {
    if (!try_multicast_joined(message, wanted)) {
      check(LOCK_ERROR_TRY_AGAIN, "lock_evs_multicast_joined");
    }
  }

  // Runs the callbacks for up to `max` events, or for all events if `max` is 0. It never blocks.
  unsigned dispatch(unsigned max = 0) {
    const int count = lock_evs_dispatch(get(), max);
    if (const auto thrown = std::exchange(state_->thrown, nullptr)) std::rethrow_exception(thrown);
    check_call(count, "lock_evs_dispatch");
    return static_cast<unsigned>(count);
  }

  // Waits up to `time` for events, and dispatches them. A negative time waits indefinitely.
  unsigned wait_and_dispatch(std::chrono::milliseconds time = std::chrono::milliseconds(-1)) {
    pollfd ready{fd(), POLLIN, 0};
    ::poll(&ready, 1, static_cast<int>(time.count()));
    return dispatch();
  }

  // Waits until the daemon has passed all messages to the ring. Returns false after a time-out.
  bool flush(std::chrono::milliseconds time = std::chrono::milliseconds(-1)) {
    const int error = lock_evs_flush(get(), static_cast<int>(time.count()));
    if (error == LOCK_ERROR_TIMEOUT) return false;
    check_call(error, "lock_evs_flush");
    return true;
  }

  int fd() const { return lock_evs_fd(get()); }

  processor self() const {
    processor self{};
    check(lock_evs_self(get(), &self), "lock_evs_self");
    return self;
  }

  // Returns the configuration last passed to `configure`, or else the first one of the stream.
  configuration current() const {
    lock_evs_configuration current{};
    check(lock_evs_current(get(), &current), "lock_evs_current");
    return configuration(current);
  }

  lock_evs* get() const { return handle_.get(); }

 private:
  // Keeps its address when the instance is moved.
  struct state {
    evs_options options;
    std::exception_ptr thrown;
  };
  struct close {
    void operator()(lock_evs* evs) const { lock_evs_close(evs); }
  };

  // Exceptions must not pass through the C library, so the first one is saved for dispatch().
  template <typename Call>
  static void keep_exception(void* arg, Call call) {
    auto& self = *static_cast<state*>(arg);
    try {
      call(self.options);
    } catch (...) {
      if (!self.thrown) self.thrown = std::current_exception();
    }
  }
  static void on_delivery(lock_evs*, const lock_evs_delivery* what, void* arg) {
    keep_exception(arg, [&](evs_options& options) {
      if (options.deliver) options.deliver(delivery{*what});
    });
  }
  static void on_configuration(lock_evs*, const lock_evs_configuration* what, void* arg) {
    keep_exception(arg, [&](evs_options& options) {
      if (options.configure) options.configure(configuration(*what));
    });
  }
  static void on_writable(lock_evs*, void* arg) {
    keep_exception(arg, [](evs_options& options) {
      if (options.writable) options.writable();
    });
  }

  static void on_view(lock_evs*, const lock_evs_view* what, void* arg) {
    keep_exception(arg, [&](evs_options& options) {
      if (options.see) options.see(view(*what));
    });
  }
  static void on_quorum(lock_evs*, const lock_evs_ring*, int quorate, void* arg) {
    keep_exception(arg, [&](evs_options& options) { options.quorum(quorate != 0); });
  }

  static std::vector<lock_evs_group> keys_of(std::span<const group> groups) {
    return {groups.begin(), groups.end()};
  }

  // The general messages of these codes do not name the cause, so the advice replaces them.
  void check_call(int error, const char* what) const {
    if (error == LOCK_ERROR_NO_DAEMON || error == LOCK_ERROR_DAEMON_GONE ||
        error == LOCK_ERROR_IN_USE) {
      char advice[512];
      if (lock_evs_advice(get(), advice, sizeof advice) > 0)
        throw group_error(error, std::string(what) + ": " + advice);
    }
    check(error, what);
  }

  bool sent(int error) const {
    if (error == LOCK_ERROR_TRY_AGAIN) return false;
    check_call(error, "lock_evs_multicast");
    return true;
  }

  std::unique_ptr<state> state_;
  std::unique_ptr<lock_evs, close> handle_;
};

}  // namespace ringlock

#endif
#endif
