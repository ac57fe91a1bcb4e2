// A granted lock, with scoped release, conversions and notifications. See liblock/lock.hpp.
#ifndef LIBLOCK_HELD_HPP
#define LIBLOCK_HELD_HPP
#if __cplusplus <= 201703L
#error "liblock/held.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/request.h>
#include <liblock/error.hpp>
#include <liblock/losses.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <climits>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace ringlock {

enum class mode {
  nl = LOCK_MODE_NL,
  cr = LOCK_MODE_CR,
  cw = LOCK_MODE_CW,
  pr = LOCK_MODE_PR,  // Shared by readers.
  pw = LOCK_MODE_PW,
  ex = LOCK_MODE_EX,  // Exclusive.
};

// The value that each resource stores for its holders.
using value_block = std::array<unsigned char, LOCK_VALUE_SIZE>;

// Reports that the lock is blocking a request for the given mode. It runs in dispatch().
using notify_function = std::function<void(mode)>;

// It includes `start` and excludes `end`. See liblock/range.h.
using byte_range = lock_range;

// Works like notify_function, and also receives the wanted range.
using range_notify_function = std::function<void(mode, byte_range)>;

// The options of a request or conversion. See lock_request and lock_conversion.
struct terms {
  unsigned flags = 0;
  std::uint64_t owner = LOCK_OWNER_DEFAULT;  // For requests only.
  std::chrono::milliseconds patience{0};
  notify_function notify;
  std::optional<value_block> value;  // The value that a conversion writes.
  unsigned slots = 0;                // For requests: the number of permits of a semaphore.

  // The new range in a conversion. In a request, it applies to each resource that has no range.
  std::optional<byte_range> range{};
  range_notify_function notify_range{};  // If set, it is called instead of `notify`.
};

namespace detail {

inline int milliseconds(std::chrono::milliseconds time) {
  return static_cast<int>(std::clamp<std::chrono::milliseconds::rep>(time.count(), 0, INT_MAX));
}

inline range_notify_function ignoring_range(notify_function notify) {
  if (!notify) return {};
  return [notify = std::move(notify)](mode wanted, byte_range) { notify(wanted); };
}

inline range_notify_function listener_of(const terms& on) {
  return on.notify_range ? on.notify_range : ignoring_range(on.notify);
}

// The listeners of one client's locks. They are looked up by lock id, so that a late callback
// cannot reach a destroyed object.
class listeners {
 public:
  void add(std::uint64_t id, range_notify_function notify) {
    notifications before;
    range_notify_function told;
    {
      const std::lock_guard guard(mutex_);
      entry& own = entries_[id];
      own.notify = std::move(notify);
      own.known = true;
      before.swap(own.before);
      told = own.notify;
    }
    if (!told) return;
    for (const auto& [wanted, range] : before) told(wanted, range);
  }

  void remove(std::uint64_t id) {
    losses_.forget(id);
    const std::lock_guard guard(mutex_);
    entries_.erase(id);
  }

  std::stop_token lost_token(lock_client* client, const lock_grant& grant) {
    return losses_.token(client, grant);
  }

  // Must be called before the client is closed.
  void close(lock_client* client) { losses_.close(client); }

  // Directs the notifications of a lock_request or lock_conversion to this object.
  template <typename Request>
  void listen_to(Request& request) {
    request.notify = on_blocked;
    request.notify_range = on_range_blocked;
    request.notify_arg = this;
  }

 private:
  using notifications = std::vector<std::pair<mode, byte_range> >;

  struct entry {
    range_notify_function notify;
    bool known = false;
    notifications before;  // These arrived before add().
  };

  // Only a library that does not know ranges calls this.
  static void on_blocked(lock_client* client, const lock_grant* grant, enum lock_mode wanted,
                         void* arg) {
    const byte_range whole{0, LOCK_RANGE_END};
    on_range_blocked(client, grant, wanted, &whole, arg);
  }

  // Another thread may dispatch a notification before the acquiring thread has registered the id.
  static void on_range_blocked(lock_client*, const lock_grant* grant, enum lock_mode wanted,
                               const lock_range* range, void* arg) {
    auto& all = *static_cast<listeners*>(arg);
    range_notify_function notify;
    {
      const std::lock_guard guard(all.mutex_);
      entry& own = all.entries_[grant->id];
      if (!own.known) own.before.emplace_back(static_cast<mode>(wanted), *range);
      notify = own.notify;
    }
    if (notify) notify(static_cast<mode>(wanted), *range);
  }

  losses losses_;
  std::mutex mutex_;
  std::map<std::uint64_t, entry> entries_;
};

}  // namespace detail

// A lock that is released when this object is destroyed. The exception is a lock that was adopted
// or requested with LOCK_FLAG_RECOVERY, which stays retained unless you call release(). If an
// exception destroys the object, the release has LOCK_FLAG_ABORT.
class held {
 public:
  held() = default;
  held(lock_client* client, const lock_grant& grant) : client_(client), grant_(grant) {}
  held(lock_client* client, std::shared_ptr<detail::listeners> listeners,
       const lock_outcome& outcome, notify_function notify = {})
      : client_(client), grant_(outcome.grant), listeners_(std::move(listeners)) {
    note(outcome);
    listeners_->add(grant_.id, detail::ignoring_range(std::move(notify)));
  }
  held(const terms& on, lock_client* client, std::shared_ptr<detail::listeners> listeners,
       const lock_outcome& outcome)
      : client_(client),
        grant_(outcome.grant),
        listeners_(std::move(listeners)),
        recovers_((on.flags & LOCK_FLAG_RECOVERY) != 0) {
    note(outcome);
    listeners_->add(grant_.id, detail::listener_of(on));
  }
  held(held&& other) noexcept { swap(other); }
  held& operator=(held&& other) noexcept {
    if (this != &other) {
      drop();
      swap(other);
    }
    return *this;
  }
  ~held() { drop(); }

  // Returns the fencing token for the protected resource. Each conversion changes it.
  std::uint64_t token() const { return grant_.token; }

  mode how() const { return mode_; }

  // Returns the range, which is empty if the lock was lost, released or moved from.
  byte_range range() const {
    byte_range current{0, 0};
    if (client_ != nullptr) lock_held_range(client_, &grant_, &current);
    return current;
  }

  // The LOCK_NOTE_* bits of the last grant or conversion, and the value block if it was read.
  unsigned notes() const { return notes_; }
  const std::optional<value_block>& value() const { return value_; }

  // Returns the guaranteed remaining time, or zero if the lock was lost, released or moved from.
  std::chrono::nanoseconds valid_for() const {
    if (client_ == nullptr) return std::chrono::nanoseconds(0);
    return std::chrono::nanoseconds(lock_valid_for_ns(client_, &grant_));
  }
  bool is_held() const { return valid_for() > std::chrono::nanoseconds(0); }

  // Returns true if the lock is held but is not being renewed. See lock_health().
  bool in_jeopardy() const {
    return client_ != nullptr && lock_health(client_, &grant_) == LOCK_HEALTH_JEOPARDY;
  }

  // Returns a token that is stopped when the lock is lost. Stop callbacks run in a background
  // thread. You must still call is_held() immediately before each action that requires the lock.
  std::stop_token lost_token() const {
    return listeners_ ? listeners_->lost_token(client_, grant_) : std::stop_token();
  }

  // Says who has revoked the lock, or returns an empty string. A revoked lock is in jeopardy until
  // its deadline, and is then lost. The result remains available if release() returns an error.
  std::string revocation() const {
    if (client_ == nullptr) return revocation_;
    char text[256] = "";
    lock_revocation(client_, &grant_, text, sizeof text);
    return text;
  }

  // Converts the lock, and waits indefinitely. If the call throws, the lock keeps its mode unless
  // LOCK_NOTE_DEMOTED is set.
  void convert(mode wanted, const terms& how = {}) { check_conversion(change(wanted, how, -1)); }

  // These return false if the lock cannot be converted immediately, or within the time-out.
  bool try_convert(mode wanted, const terms& how = {}) {
    return convert_for(wanted, std::chrono::milliseconds(0), how);
  }
  bool convert_for(mode wanted, std::chrono::milliseconds timeout, const terms& how = {}) {
    const int error = change(wanted, how, detail::milliseconds(timeout));
    if (error == LOCK_ERROR_BUSY || error == LOCK_ERROR_TIMEOUT) return false;
    check_conversion(error);
    return true;
  }

  // Releases the lock and waits for confirmation. Returns errc::lost if it had been lost.
  std::error_code release() noexcept { return release(0, nullptr); }

  // Releases the lock, and writes the value block if the mode is PW or EX.
  std::error_code release(const value_block& value) noexcept {
    return release(LOCK_FLAG_VALUE, value.data());
  }

  // These work like release(), but do not wait for confirmation. See lock_release_nowait().
  std::error_code release_nowait() noexcept { return release(0, nullptr, lock_release_nowait); }
  std::error_code release_nowait(const value_block& value) noexcept {
    return release(LOCK_FLAG_VALUE, value.data(), lock_release_nowait);
  }

  // Gives up the lock, and leaves it to recovery if its lockspace retains locks. See
  // LOCK_FLAG_RETAIN.
  std::error_code abandon() noexcept {
    return release(LOCK_FLAG_RETAIN | LOCK_FLAG_FORCE, nullptr);
  }

 private:
  std::error_code release(unsigned flags, const void* value,
                          decltype(&lock_release_with) call = lock_release_with) noexcept {
    if (client_ == nullptr) return errc::not_held;
    forget();
    const int error = call(client_, &grant_, flags, value);
    if (error != 0) keep_revocation();
    client_ = nullptr;
    return code_of(error);
  }

  // A released lock may outlive its client, so it cannot ask later.
  void keep_revocation() noexcept {
    try {
      revocation_ = revocation();
    } catch (const std::bad_alloc&) {
      revocation_.clear();
    }
  }

  // Uses FORCE, because an exception may have left a conversion pending.
  void drop() noexcept {
    if (client_ == nullptr) return;
    forget();
    const bool unwinds = std::uncaught_exceptions() > exceptions_at_grant_;
    const unsigned flags = LOCK_FLAG_FORCE | (recovers_ ? unsigned{LOCK_FLAG_RETAIN} : 0U) |
                           (unwinds ? unsigned{LOCK_FLAG_ABORT} : 0U);
    lock_release_with_async(std::exchange(client_, nullptr), &grant_, flags, nullptr, nullptr,
                            nullptr);
  }

  void forget() noexcept {
    if (listeners_) listeners_->remove(grant_.id);
    listeners_.reset();
  }

  void swap(held& other) noexcept {
    std::swap(client_, other.client_);
    std::swap(grant_, other.grant_);
    std::swap(listeners_, other.listeners_);
    std::swap(mode_, other.mode_);
    std::swap(notes_, other.notes_);
    std::swap(value_, other.value_);
    std::swap(revocation_, other.revocation_);
    std::swap(recovers_, other.recovers_);
    std::swap(exceptions_at_grant_, other.exceptions_at_grant_);
  }

  void note(const lock_outcome& outcome) {
    if (outcome.grant.token != 0) {
      grant_ = outcome.grant;
      mode_ = static_cast<mode>(outcome.mode);
    }
    notes_ = outcome.notes;
    value_.reset();
    if (outcome.has_value != 0) {
      std::copy(std::begin(outcome.value), std::end(outcome.value), value_.emplace().begin());
    }
  }

  int change(mode wanted, const terms& how, int timeout_ms) {
    if (client_ == nullptr) return LOCK_ERROR_NOT_HELD;
    lock_conversion conversion{};
    conversion.size = sizeof conversion;
    conversion.mode = static_cast<lock_mode>(wanted);
    conversion.flags = how.flags;
    conversion.patience_ms = static_cast<unsigned>(detail::milliseconds(how.patience));
    if (how.value) conversion.value = how.value->data();
    if (how.range) conversion.range = &*how.range;
    if ((how.notify || how.notify_range) && listeners_) {
      listeners_->add(grant_.id, detail::listener_of(how));
      listeners_->listen_to(conversion);
    }
    lock_outcome outcome{};
    outcome.size = sizeof outcome;
    const int error = lock_convert(client_, &grant_, &conversion, timeout_ms, &outcome);
    note(outcome);
    return error;
  }

  void check_conversion(int error) const {
    if (error == 0) return;
    check(client_, error, grant_.id, detail::with_revocation("lock_convert", revocation()));
  }

  lock_client* client_ = nullptr;
  lock_grant grant_{};
  std::shared_ptr<detail::listeners> listeners_;
  mode mode_ = mode::nl;
  unsigned notes_ = 0;
  std::optional<value_block> value_;
  std::string revocation_;  // Set by a release that failed.
  bool recovers_ = false;
  int exceptions_at_grant_ = std::uncaught_exceptions();
};

}  // namespace ringlock

#endif
#endif
