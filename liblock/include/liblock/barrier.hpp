// Cluster barriers for C++20. This is a header-only wrapper for liblock/barrier.h, which documents
// the behaviour and errors of each call.
//
//   ringlock::barrier loaded(client, "loaded", {.parties = 3});
//   ringlock::outcome all = loaded.arrive_and_wait("my part");  // Waits for all three.
//
//   ringlock::arrival mine = loaded.arrive();  // Or in two calls, like std::barrier.
//   do_something_else();
//   mine.wait();
//
//   ringlock::barrier work(client, "work", {.parties = 3, .two_steps = true});
//   ringlock::outcome in = work.arrive_and_wait();
//   do_my_piece();
//   work.leave(in);  // Returns when all pieces are done.
//
// A failed call throws std::system_error with a code in ringlock::category(), or ringlock::broken
// if the barrier was broken. Several threads may use a barrier, but all threads of a client count
// as one participant. The client must outlive its barriers and arrivals. No destructor leaves a
// two-step barrier, because the other participants would conclude that the work was complete.
#ifndef LIBLOCK_BARRIER_HPP
#define LIBLOCK_BARRIER_HPP
#if __cplusplus <= 201703L
#error "liblock/barrier.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/barrier.h>
#include <liblock/error.hpp>
#include <liblock/lock.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>

namespace ringlock {

enum class barrier_unit { sessions = LOCK_BARRIER_SESSIONS, nodes = LOCK_BARRIER_NODES };

enum class barrier_on_death {
  break_it = LOCK_BARRIER_BREAK,
  shrink = LOCK_BARRIER_SHRINK,
  wait = LOCK_BARRIER_WAIT,
};

// The settings of a barrier. See lock_barrier.
struct barrier_terms {
  unsigned parties = 0;  // 0 means all members of the lockspace.
  barrier_unit unit = barrier_unit::sessions;
  barrier_on_death on_death = barrier_on_death::break_it;
  bool two_steps = false;
  bool keep = false;
  std::chrono::milliseconds patience{0};
};

enum class barrier_step { enter = LOCK_BARRIER_ENTER, leave = LOCK_BARRIER_LEAVE };

enum class barrier_ending {
  released = LOCK_BARRIER_RELEASED,
  died = LOCK_BARRIER_DIED,
  timed_out = LOCK_BARRIER_TIMED_OUT,
  cancelled = LOCK_BARRIER_CANCELLED,
  deleted = LOCK_BARRIER_DELETED,
};

// The outcome of a step, which is the same for all participants. Copies share their data, and can
// outlive the client and the barrier.
class outcome {
 public:
  // Takes ownership of the result of a blocking C call.
  explicit outcome(lock_barrier_outcome* given) : given_(given, lock_barrier_outcome_free) {}

  barrier_ending ending() const { return static_cast<barrier_ending>(given_->ending); }
  barrier_step step() const { return static_cast<barrier_step>(given_->step); }
  std::uint64_t generation() const { return given_->generation; }  // Usable as a fencing token.
  std::uint64_t self() const { return given_->self; }
  std::uint64_t membership() const { return given_->membership; }

  // Returns the participants, sorted by session.
  std::span<const lock_barrier_member> members() const {
    return {given_->members, given_->members_len};
  }

  // Returns a participant's value, which is valid as long as the outcome or a copy exists.
  static std::string_view value_of(const lock_barrier_member& member) {
    return {static_cast<const char*>(member.value), member.value_len};
  }

  // lost() lists the first deaths, and losses() counts all of them.
  std::span<const lock_barrier_lost> lost() const { return {given_->lost, given_->lost_len}; }
  std::uint64_t losses() const { return given_->losses; }

  const lock_barrier_outcome& native() const { return *given_; }

 private:
  std::shared_ptr<const lock_barrier_outcome> given_;
};

// Thrown in every participant when a step is broken.
class broken : public std::system_error {
 public:
  broken(ringlock::outcome why, const char* what)
      : std::system_error(errc::broken, what), outcome_(std::move(why)) {}

  const ringlock::outcome& outcome() const { return outcome_; }

 private:
  ringlock::outcome outcome_;
};

namespace detail {

inline outcome released(int error, lock_barrier_outcome* given, const char* what) {
  if (error == LOCK_ERROR_BROKEN && given != nullptr) throw broken(outcome(given), what);
  check(error, what);
  return outcome(given);
}

// Returns std::nullopt after a time-out.
inline std::optional<outcome> released_in_time(int error, lock_barrier_outcome* given,
                                               const char* what) {
  if (error == LOCK_ERROR_TIMEOUT) return std::nullopt;
  return released(error, given, what);
}

}  // namespace detail

// A pending arrival. The destructor withdraws it unless it already has an outcome, and may block
// for up to the client's answer time-out.
class arrival {
 public:
  arrival(lock_client* client, std::uint64_t id) : client_(client), id_(id) {}
  arrival(arrival&& other) noexcept : client_(other.client_), id_(std::exchange(other.id_, 0)) {}
  arrival& operator=(arrival&& other) noexcept {
    std::swap(client_, other.client_);
    std::swap(id_, other.id_);
    return *this;
  }
  ~arrival() {
    if (id_ != 0) lock_barrier_await(client_, id_, 1, nullptr);
  }

  // Waits indefinitely. The outcome can be collected once, with any of the three wait functions.
  outcome wait() {
    lock_barrier_outcome* given = nullptr;
    const int error = lock_barrier_await(client_, std::exchange(id_, 0), -1, &given);
    return detail::released(error, given, "lock_barrier_await");
  }

  // After a time-out, withdraws the arrival and returns std::nullopt.
  std::optional<outcome> wait_for(std::chrono::milliseconds timeout) {
    if (timeout <= std::chrono::milliseconds(0)) timeout = std::chrono::milliseconds(1);
    lock_barrier_outcome* given = nullptr;
    const int error =
        lock_barrier_await(client_, std::exchange(id_, 0), detail::milliseconds(timeout), &given);
    return detail::released_in_time(error, given, "lock_barrier_await");
  }

  // Returns std::nullopt if there is no outcome yet.
  std::optional<outcome> try_wait() {
    lock_barrier_outcome* given = nullptr;
    const int error = lock_barrier_await(client_, id_, 0, &given);
    if (error == LOCK_ERROR_BUSY) return std::nullopt;
    id_ = 0;
    return detail::released(error, given, "lock_barrier_await");
  }

  // Withdraws the arrival without blocking. wait() then throws errc::cancelled, or reports the
  // outcome if that was decided first.
  void withdraw() { check(lock_barrier_withdraw(client_, id_), "lock_barrier_withdraw"); }

 private:
  lock_client* client_;
  std::uint64_t id_;  // 0 once the outcome is collected or the object is moved from.
};

class barrier {
 public:
  barrier(client& owner, resource where, const barrier_terms& terms)
      : client_(owner), where_(std::move(where)), terms_(terms) {}

  // Waits indefinitely.
  outcome arrive_and_wait(std::string_view value = {}) {
    lock_barrier_outcome* given = nullptr;
    const int error = wait(value, -1, given);
    return detail::released(error, given, "lock_barrier_wait");
  }

  // After a time-out, withdraws the arrival and returns std::nullopt.
  std::optional<outcome> arrive_and_wait_for(std::chrono::milliseconds timeout,
                                             std::string_view value = {}) {
    lock_barrier_outcome* given = nullptr;
    const int error = wait(value, detail::milliseconds(timeout), given);
    return detail::released_in_time(error, given, "lock_barrier_wait");
  }

  arrival arrive(std::string_view value = {}) {
    const lock_barrier plain = native();
    std::uint64_t id = 0;
    check(lock_barrier_arrive(handle(), &plain, value.data(), value.size(), &id),
          "lock_barrier_arrive");
    return arrival(handle(), id);
  }

  // Leaves a two-step barrier, and waits indefinitely until all participants have left.
  outcome leave(const outcome& entered, std::string_view value = {}) {
    lock_barrier_outcome* given = nullptr;
    const int error = leave(entered, value, -1, given);
    return detail::released(error, given, "lock_barrier_leave");
  }

  // Returns std::nullopt if the others have not all left in time. Call again to continue waiting.
  std::optional<outcome> leave_for(std::chrono::milliseconds timeout, const outcome& entered,
                                   std::string_view value = {}) {
    lock_barrier_outcome* given = nullptr;
    const int error = leave(entered, value, detail::milliseconds(timeout), given);
    return detail::released_in_time(error, given, "lock_barrier_leave");
  }

  // Creates the barrier unless it exists. Throws errc::different if its settings differ.
  void create() {
    const lock_barrier plain = native();
    check(lock_barrier_create(handle(), &plain), "lock_barrier_create");
  }

  // Breaks the barrier for all participants.
  void cancel() {
    const lock_barrier plain = native();
    check(lock_barrier_cancel(handle(), &plain), "lock_barrier_cancel");
  }

  // Deletes the barrier. With `force`, it does so even if there are participants.
  void remove(bool force = false) {
    const lock_barrier plain = native();
    check(lock_barrier_delete(handle(), &plain, force ? 1 : 0), "lock_barrier_delete");
  }

  // Returns the struct for the C functions. It is valid as long as this barrier exists.
  lock_barrier native() const {
    lock_barrier plain{};
    plain.size = sizeof plain;
    plain.lockspace = where_.lockspace.c_str();
    plain.name = where_.name.data();
    plain.name_len = where_.name.size();
    plain.parties = terms_.parties;
    plain.unit = static_cast<lock_barrier_unit>(terms_.unit);
    plain.on_death = static_cast<lock_barrier_on_death>(terms_.on_death);
    plain.flags = (terms_.two_steps ? unsigned{LOCK_BARRIER_TWO_STEPS} : 0u) |
                  (terms_.keep ? unsigned{LOCK_BARRIER_KEEP} : 0u);
    plain.patience_ms = static_cast<unsigned>(detail::milliseconds(terms_.patience));
    return plain;
  }

 private:
  lock_client* handle() const { return client_.native_handle(); }

  int wait(std::string_view value, int timeout_ms, lock_barrier_outcome*& given) const {
    const lock_barrier plain = native();
    return lock_barrier_wait(handle(), &plain, value.data(), value.size(), timeout_ms, &given);
  }
  int leave(const outcome& entered, std::string_view value, int timeout_ms,
            lock_barrier_outcome*& given) const {
    return lock_barrier_leave(handle(), entered.generation(), value.data(), value.size(),
                              timeout_ms, &given);
  }

  client& client_;
  const resource where_;
  const barrier_terms terms_;
};

}  // namespace ringlock

#endif
#endif
