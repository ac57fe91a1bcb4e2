// Membership of a group for C++20. This is a header-only wrapper for liblock/group.h, which
// documents the behaviour and errors of each call.
//
//   long total = 0;
//   ringlock::group_member member("counter", {
//       .save = [&](std::ostream& out) { out << total; },
//       .load = [&](std::istream& in) { in >> total; },
//       .message = [&](const ringlock::group_message&) { ++total; }});
//   member.send("increment", ringlock::guarantee::safe);
//   for (;;) member.wait_and_dispatch();
//
// A failed call throws ringlock::group_error, which is a std::system_error with a code in
// ringlock::category().
#ifndef LIBLOCK_GROUP_HPP
#define LIBLOCK_GROUP_HPP
#if __cplusplus <= 201703L
#error "liblock/group.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/group.h>
#include <liblock/evs.hpp>
#include <liblock/group_state.hpp>

#include <algorithm>
#include <chrono>
#include <climits>
#include <compare>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ringlock {

// The id of a member. It can be compared, hashed and printed.
struct member_id : lock_group_member_id {
  member_id() : lock_group_member_id{} {}
  member_id(const lock_group_member_id& from) : lock_group_member_id(from) {}

  std::string text() const {
    char buffer[LOCK_GROUP_ID_TEXT_BYTES];
    return {buffer, lock_group_member_id_text(this, buffer, sizeof buffer)};
  }

  friend std::strong_ordering operator<=>(const member_id& a, const member_id& b) {
    return lock_group_member_id_compare(&a, &b) <=> 0;
  }
  friend bool operator==(const member_id& a, const member_id& b) { return std::is_eq(a <=> b); }
  friend std::ostream& operator<<(std::ostream& out, const member_id& id) {
    return out << id.text();
  }
};

// The id of a view. It can be compared and printed.
struct view_id : lock_group_view_id {
  view_id() : lock_group_view_id{} {}
  view_id(const lock_group_view_id& from) : lock_group_view_id(from) {}

  std::string text() const {
    char buffer[LOCK_GROUP_ID_TEXT_BYTES];
    return {buffer, lock_group_view_id_text(this, buffer, sizeof buffer)};
  }

  friend std::strong_ordering operator<=>(const view_id& a, const view_id& b) {
    return lock_group_view_id_compare(&a, &b) <=> 0;
  }
  friend bool operator==(const view_id& a, const view_id& b) { return std::is_eq(a <=> b); }
  friend std::ostream& operator<<(std::ostream& out, const view_id& id) { return out << id.text(); }
};

// A member as a view lists it.
struct group_peer {
  member_id id;
  std::string name;
  unsigned pid = 0;
  unsigned side = 0;  // Members with the same number were together before.
  bool shares_state = false;
};

enum class view_cause {
  entered = LOCK_GROUP_ENTERED,
  left = LOCK_GROUP_LEFT,
  ended = LOCK_GROUP_ENDED,
  ring = LOCK_GROUP_RING,
  retry = LOCK_GROUP_RETRY,
};

// A copy of a lock_group_view, which owns its data.
struct group_view {
  view_id id;
  member_id self;
  view_cause cause = view_cause::entered;
  bool quorate = false;
  bool transitional = false;
  unsigned sides = 0;
  std::uint64_t epoch = 0;
  std::vector<group_peer> members;
  std::vector<group_peer> joined;
  std::vector<group_peer> left;
  bool may_have_lost = false;
};

// A delivered message, as in lock_group_message. `data` is valid only during the callback.
struct group_message {
  member_id sender;
  std::uint64_t number = 0;
  std::string_view data;
  bool safe = false;
  bool direct = false;
  bool transitional = false;
  bool confirmed = false;
};

// The library's knowledge of the state that a program is asked to rank.
struct group_candidate {
  std::vector<group_peer> side;
  std::uint64_t epoch = 0;
  std::uint64_t messages = 0;
};

// The options and callbacks of lock_group_options. Empty strings and zero times select the
// defaults. `save`, `load` and `rank` report a failure by throwing.
struct group_options {
  std::string socket_path = {};
  std::string command = {};
  std::string name = {};
  std::chrono::milliseconds answer_timeout{0};
  std::chrono::milliseconds transfer_timeout{0};
  bool rejoin = false;
  std::function<void(state_writer&)> save = {};
  std::function<void(state_reader&)> load = {};
  std::function<std::uint64_t(const group_candidate&)> rank = {};
  std::function<void(const group_view&)> view = {};
  std::function<void(const group_message&)> message = {};
  std::function<void(const member_id& donor)> superseded = {};
  std::function<void(const group_error&)> save_failed = {};
  std::function<void(std::uint64_t number, const member_id& to)> undeliverable = {};
  std::function<void(std::span<const std::uint64_t> numbers)> unknown_outcome = {};
  std::function<void(const group_error&)> disconnected = {};
  std::function<void()> writable = {};
  bool stored = false;
  std::chrono::milliseconds give_up_after{0};
};

// A movable member. Callbacks may call its functions, but must not destroy or move it. The
// destructor does not wait for outstanding messages, so call leave() first.
//
// dispatch() stops at an exception from a callback and rethrows it. After one from `load` or
// `rank`, the member has ended. An exception from `save` is reported to `save_failed` instead, so
// that a joiner cannot make its donors exit. Exceptions from a cancelled transfer are discarded.
class group_member {
 public:
  explicit group_member(const std::string& group_name, group_options options = {})
      : state_(std::make_unique<state>()) {
    state_->options = std::move(options);
    const group_options& wanted = state_->options;
    lock_group_options given{};
    given.size = sizeof given;
    given.socket_path = or_null(wanted.socket_path);
    given.command = or_null(wanted.command);
    given.name = or_null(wanted.name);
    given.answer_timeout_ms = to_ms(wanted.answer_timeout);
    given.transfer_timeout_ms = to_ms(wanted.transfer_timeout);
    given.rejoin = wanted.rejoin;
    given.stored = wanted.stored;
    given.give_up_after_ms = to_ms(wanted.give_up_after);
    given.arg = state_.get();
    if (wanted.save) given.save = &on_save;
    if (wanted.load) given.load = &on_load;
    if (wanted.rank) given.rank = &on_rank;
    if (wanted.view) given.view = &on_view;
    if (wanted.message) given.message = &on_message;
    if (wanted.superseded) given.superseded = &on_superseded;
    if (wanted.save_failed) given.save_failed = &on_save_failed;
    if (wanted.undeliverable) given.undeliverable = &on_undeliverable;
    if (wanted.unknown_outcome) given.unknown_outcome = &on_unknown_outcome;
    if (wanted.disconnected) given.disconnected = &on_disconnected;
    if (wanted.writable) given.writable = &on_writable;
    lock_group* entered = nullptr;
    detail::check_group(lock_group_enter(group_name.c_str(), &given, &entered));
    handle_.reset(entered);
  }

  // These return the number of the message, and throw errc::try_again if the send buffer is full.
  std::uint64_t send(std::string_view data, guarantee wanted = guarantee::agreed) {
    return or_throw(try_send(data, wanted));
  }
  std::uint64_t send_to(const member_id& to, std::string_view data,
                        guarantee wanted = guarantee::agreed) {
    return or_throw(try_send_to(to, data, wanted));
  }

  // These return no number if the send buffer is full. Try again when `writable` is called.
  [[nodiscard]] std::optional<std::uint64_t> try_send(std::string_view data,
                                                      guarantee wanted = guarantee::agreed) {
    return submit(nullptr, data, wanted);
  }
  [[nodiscard]] std::optional<std::uint64_t> try_send_to(const member_id& to, std::string_view data,
                                                         guarantee wanted = guarantee::agreed) {
    return submit(&to, data, wanted);
  }

  // Runs the callbacks for up to `max` waiting events, or up to 1,024 if `max` is 0.
  unsigned dispatch(unsigned max = 0) {
    return wait_and_dispatch(std::chrono::milliseconds(0), max);
  }

  // Waits up to `time` for events, and dispatches them. A negative time waits indefinitely.
  unsigned wait_and_dispatch(std::chrono::milliseconds time = std::chrono::milliseconds(-1),
                             unsigned max = 0) {
    unsigned count = 0;
    for (; count < (max == 0 ? 1024 : max); ++count) {
      const int result = lock_group_dispatch(get(), 1, count == 0 ? to_ms(time) : 0);
      if (thrown()) std::rethrow_exception(std::exchange(thrown(), nullptr));
      if (count == 0) detail::check_group(result);
      if (result <= 0) break;
    }
    return count;
  }

  // Leaves the group. It throws unless all outstanding messages are ordered, and a save that has
  // begun ends, within `time`.
  void leave(std::chrono::milliseconds time = std::chrono::seconds(30)) {
    detail::check_group(lock_group_leave(get(), to_ms(time)));
  }

  int fd() const { return detail::check_group(lock_group_fd(get())); }

  member_id self() const {
    member_id id;
    detail::check_group(lock_group_self(get(), &id));
    return id;
  }

  std::size_t buffered_bytes() const {
    std::size_t bytes = 0;
    detail::check_group(lock_group_buffered_bytes(get(), &bytes));
    return bytes;
  }

  lock_group* get() const { return handle_.get(); }

 private:
  // This keeps its address when the member is moved.
  struct state {
    group_options options;
    std::string save_exception;
  };
  struct close {
    void operator()(lock_group* handle) const { lock_group_close(handle); }
  };

  static const char* or_null(const std::string& text) {
    return text.empty() ? nullptr : text.c_str();
  }
  static int to_ms(std::chrono::milliseconds time) {
    return static_cast<int>(std::clamp<std::int64_t>(time.count(), -1, INT_MAX));
  }
  static std::uint64_t or_throw(std::optional<std::uint64_t> number) {
    if (!number) detail::check_group(LOCK_ERROR_TRY_AGAIN);
    return *number;
  }

  std::optional<std::uint64_t> submit(const member_id* to, std::string_view data,
                                      guarantee wanted) {
    std::uint64_t number = 0;
    const int result = lock_group_send(get(), to, static_cast<lock_evs_guarantee>(wanted),
                                       data.data(), data.size(), &number);
    if (result == LOCK_ERROR_TRY_AGAIN) return std::nullopt;
    detail::check_group(result);
    return number;
  }

  static std::vector<group_peer> peers(const lock_group_peer* from, std::size_t count) {
    std::vector<group_peer> all;
    all.reserve(count);
    for (const lock_group_peer& peer : std::span(from, count))
      all.push_back({peer.id, peer.name, peer.pid, peer.side, peer.shares_state != 0});
    return all;
  }

  // Exceptions must not pass through the C library, so they wait here for dispatch().
  static std::exception_ptr& thrown() {
    thread_local std::exception_ptr exception;
    return exception;
  }
  template <typename Call>
  static void run(void* arg, Call call) {
    try {
      call(*static_cast<state*>(arg));
    } catch (...) {
      thrown() = std::current_exception();
    }
  }

  static int on_save(lock_group*, lock_group_writer* writer, void* arg) {
    bool saved = false;
    run(arg, [&](state& member) {
      state_writer out(writer);
      try {
        member.options.save(out);
        saved = out.finish();
      } catch (const std::exception& error) {
        if (!out.output_.cancelled) member.save_exception = error.what();
      } catch (...) {
        member.save_exception = "an object that is not a std::exception";
      }
    });
    return saved ? 0 : -1;
  }
  static int on_load(lock_group*, lock_group_reader* reader, void* arg) {
    bool loaded = false;
    run(arg, [&](state& member) {
      state_reader in(reader);
      try {
        member.options.load(in);
        loaded = !in.bad() && (in.eof() || !in.fail());
      } catch (...) {
        if (!in.input_.cancelled) throw;
      }
    });
    return loaded ? 0 : -1;
  }
  static int on_rank(lock_group*, const lock_group_candidate* from, std::uint64_t* rank,
                     void* arg) {
    run(arg, [&](state& member) {
      *rank = member.options.rank({peers(from->side, from->side_len), from->epoch, from->messages});
    });
    return thrown() ? -1 : 0;
  }
  static void on_view(lock_group*, const lock_group_view* from, void* arg) {
    run(arg, [&](state& member) {
      member.options.view({from->id, from->self, static_cast<view_cause>(from->cause),
                           from->quorate != 0, from->transitional != 0, from->sides, from->epoch,
                           peers(from->members, from->members_len),
                           peers(from->joined, from->joined_len), peers(from->left, from->left_len),
                           from->may_have_lost != 0});
    });
  }
  static void on_message(lock_group*, const lock_group_message* from, void* arg) {
    run(arg, [&](state& member) {
      const std::string_view data(static_cast<const char*>(from->data), from->data_len);
      member.options.message({from->sender, from->number, data, from->safe != 0, from->direct != 0,
                              from->transitional != 0, from->confirmed != 0});
    });
  }
  static void on_superseded(lock_group*, const lock_group_member_id* donor, void* arg) {
    run(arg, [&](state& member) { member.options.superseded(*donor); });
  }
  static void on_save_failed(lock_group*, int error, const char* advice, void* arg) {
    run(arg, [&](state& member) {
      const std::string what = std::exchange(member.save_exception, {});
      member.options.save_failed(
          {error, advice + (what.empty() ? "" : " (it threw: " + what + ")")});
    });
  }
  static void on_undeliverable(lock_group*, std::uint64_t number, const lock_group_member_id* to,
                               void* arg) {
    run(arg, [&](state& member) { member.options.undeliverable(number, *to); });
  }
  static void on_unknown_outcome(lock_group*, const std::uint64_t* numbers, std::size_t count,
                                 void* arg) {
    run(arg, [&](state& member) { member.options.unknown_outcome({numbers, count}); });
  }
  static void on_disconnected(lock_group*, int error, const char* advice, void* arg) {
    run(arg, [&](state& member) { member.options.disconnected({error, advice}); });
  }
  static void on_writable(lock_group*, void* arg) {
    run(arg, [](state& member) { member.options.writable(); });
  }

  std::unique_ptr<state> state_;
  std::unique_ptr<lock_group, close> handle_;
};

}  // namespace ringlock

template <>
struct std::hash<ringlock::member_id> {
  std::size_t operator()(const ringlock::member_id& id) const noexcept {
    return std::hash<std::uint64_t>()(id.incarnation + id.number);  // Incarnations are random.
  }
};

#endif
#endif
