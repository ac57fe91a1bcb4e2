// Cluster locks with the interfaces of the standard mutexes, and a guard for several locks. See
// liblock/lock.hpp.
#ifndef LIBLOCK_MUTEX_HPP
#define LIBLOCK_MUTEX_HPP
#if __cplusplus <= 201703L
#error "liblock/mutex.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/client.hpp>
#include <liblock/error.hpp>
#include <liblock/held.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

namespace ringlock {

namespace detail {

// How many cluster mutexes the calling thread holds.
inline thread_local int mutexes_held = 0;

}  // namespace detail

// Acquires several locks atomically, and releases them at the end of the scope. It waits
// indefinitely. Such guards cannot deadlock with each other, whatever the order of their names.
class scoped_lock {
 public:
  scoped_lock(client& owner, const std::vector<resource>& what, mode how = mode::ex,
              const terms& on = {})
      : held_(owner.acquire_all(what, how, on)) {}

  // Returns the shortest guaranteed remaining time, which is zero if any lock was lost.
  std::chrono::nanoseconds valid_for() const {
    std::chrono::nanoseconds least = std::chrono::nanoseconds::max();
    for (const held& one : held_) least = std::min(least, one.valid_for());
    return least;
  }
  bool is_held() const { return valid_for() > std::chrono::nanoseconds(0); }

  // The locks are in the order in which they were passed to the constructor.
  std::size_t size() const { return held_.size(); }
  const held& operator[](std::size_t index) const { return held_[index]; }

 private:
  std::vector<held> held_;
};

// Meets the SharedTimedMutex requirements, so it works with std::unique_lock, std::shared_lock and
// std::scoped_lock. The thread that locks it must unlock it, and it is not recursive.
//
// lock() keeps waiting while the daemon or the quorum is unavailable, and throws on errors that
// waiting cannot resolve, such as a deadlock. In both cases the try functions return false within
// their time-out. They throw only for mistakes such as an invalid name or a missing permission.
// unlock() never throws and does not report a lost lock, so check valid_for() while you rely on the
// lock.
//
// std::scoped_lock acquires several mutexes one at a time, so ringlock::scoped_lock is faster. If a
// thread already holds a cluster mutex, try_lock() waits at the head of the queue for up to 20 ms,
// unless that would deadlock. This lets threads that lock in opposite orders make progress.
class shared_mutex {
 public:
  shared_mutex(client& owner, resource what) : client_(owner), resource_(std::move(what)) {}
  shared_mutex(const shared_mutex&) = delete;
  shared_mutex& operator=(const shared_mutex&) = delete;

  void lock() { keep(client_.acquire(resource_, mode::ex)); }
  bool try_lock() { return attempt(mode::ex); }
  template <typename Rep, typename Period>
  bool try_lock_for(const std::chrono::duration<Rep, Period>& time) {
    return attempt(mode::ex, up(time));
  }
  template <typename Clock, typename Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& time) {
    return try_lock_for(time - Clock::now());
  }
  void unlock() noexcept { drop(); }

  void lock_shared() { keep(client_.acquire(resource_, mode::pr)); }
  bool try_lock_shared() { return attempt(mode::pr); }
  template <typename Rep, typename Period>
  bool try_lock_shared_for(const std::chrono::duration<Rep, Period>& time) {
    return attempt(mode::pr, up(time));
  }
  template <typename Clock, typename Length>
  bool try_lock_shared_until(const std::chrono::time_point<Clock, Length>& time) {
    return try_lock_shared_for(time - Clock::now());
  }
  void unlock_shared() noexcept { drop(); }

  // These describe the calling thread's lock, and return zero if it has none.
  std::uint64_t token() const {
    const std::lock_guard guard(mutex_);
    const auto mine = held_.find(std::this_thread::get_id());
    return mine == held_.end() ? 0 : mine->second.token();
  }
  std::chrono::nanoseconds valid_for() const {
    const std::lock_guard guard(mutex_);
    const auto mine = held_.find(std::this_thread::get_id());
    return mine == held_.end() ? std::chrono::nanoseconds(0) : mine->second.valid_for();
  }

  // Says who has revoked the calling thread's lock, or returns an empty string.
  std::string revocation() const {
    const std::lock_guard guard(mutex_);
    const auto mine = held_.find(std::this_thread::get_id());
    return mine == held_.end() ? std::string() : mine->second.revocation();
  }

 private:
  template <typename Rep, typename Period>
  static std::chrono::milliseconds up(const std::chrono::duration<Rep, Period>& time) {
    return std::chrono::ceil<std::chrono::milliseconds>(time);
  }

  bool attempt(mode how) {
    const bool holds_another = detail::mutexes_held > 0;
    terms on;
    on.flags = holds_another ? unsigned{LOCK_FLAG_HEAD_OF_QUEUE} : unsigned{LOCK_FLAG_TRY};
    // With TRY, the time-out only limits the wait for the daemon's reply.
    return attempt(how, std::chrono::milliseconds(holds_another ? 20 : 250), on);
  }

  bool attempt(mode how, std::chrono::milliseconds time, const terms& on = {}) {
    if (time <= std::chrono::milliseconds(0)) return attempt(how);
    try {
      auto mine = client_.acquire_for(resource_, time, how, on);
      if (mine) keep(std::move(*mine));
      return mine.has_value();
    } catch (const std::system_error& error) {
      const std::error_code code = error.code();
      const bool passes = code == errc::not_quorate || code == errc::daemon_gone ||
                          code == errc::deadlock || code == errc::cancelled;
      if (!passes) throw;
      return false;
    }
  }

  // Locks are stored per thread, so that a thread that lost its lock cannot unlock its successor's.
  void keep(held mine) {
    const std::lock_guard guard(mutex_);
    const auto [kept, added] = held_.insert_or_assign(std::this_thread::get_id(), std::move(mine));
    if (added) ++detail::mutexes_held;
  }
  void drop() noexcept {
    held mine;
    const std::lock_guard guard(mutex_);
    const auto found = held_.find(std::this_thread::get_id());
    if (found == held_.end()) return;
    mine = std::move(found->second);
    held_.erase(found);
    --detail::mutexes_held;
  }

  client& client_;
  const resource resource_;
  mutable std::mutex mutex_;  // Guards held_.
  std::map<std::thread::id, held> held_;
};

// Meets the TimedMutex requirements. It is the exclusive part of shared_mutex.
class mutex {
 public:
  mutex(client& owner, resource what) : shared_(owner, std::move(what)) {}

  void lock() { shared_.lock(); }
  bool try_lock() { return shared_.try_lock(); }
  template <typename Rep, typename Period>
  bool try_lock_for(const std::chrono::duration<Rep, Period>& time) {
    return shared_.try_lock_for(time);
  }
  template <typename Clock, typename Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& time) {
    return shared_.try_lock_until(time);
  }
  void unlock() noexcept { shared_.unlock(); }

  std::uint64_t token() const { return shared_.token(); }
  std::chrono::nanoseconds valid_for() const { return shared_.valid_for(); }
  std::string revocation() const { return shared_.revocation(); }

 private:
  shared_mutex shared_;
};

// Meets the TimedMutex requirements, like std::recursive_timed_mutex. The holding thread may lock
// it again, and the last unlock() releases it. In any other thread, unlock() throws
// std::system_error with std::errc::operation_not_permitted.
//
// A lost lock stays lost until all levels are unlocked. Until then valid_for() returns zero, lock()
// throws errc::lost, and the try functions return false.
class recursive_mutex {
 public:
  recursive_mutex(client& owner, resource what) : mutex_(owner, std::move(what)) {}

  void lock() {
    const bool again = is_mine();
    if (again && valid_for() <= std::chrono::nanoseconds(0)) {
      throw std::system_error(
          errc::lost, detail::with_revocation("ringlock::recursive_mutex::lock", revocation()));
    }
    if (!again) mutex_.lock();
    begin();
  }
  bool try_lock() {
    return attempt([this] { return mutex_.try_lock(); });
  }
  template <typename Rep, typename Period>
  bool try_lock_for(const std::chrono::duration<Rep, Period>& time) {
    return attempt([&] { return mutex_.try_lock_for(time); });
  }
  template <typename Clock, typename Length>
  bool try_lock_until(const std::chrono::time_point<Clock, Length>& time) {
    return try_lock_for(time - Clock::now());
  }
  void unlock() {
    {
      const std::lock_guard guard(guard_);
      const auto mine = levels_.find(std::this_thread::get_id());
      if (mine == levels_.end()) {
        throw std::system_error(std::make_error_code(std::errc::operation_not_permitted),
                                "ringlock::recursive_mutex::unlock by a thread without the lock");
      }
      if (--mine->second > 0) return;
      levels_.erase(mine);
    }
    mutex_.unlock();
  }

  // These describe the calling thread's lock, and return zero if it has none.
  std::uint64_t token() const { return mutex_.token(); }
  std::chrono::nanoseconds valid_for() const { return mutex_.valid_for(); }

  // Says who has revoked the calling thread's lock, or returns an empty string.
  std::string revocation() const { return mutex_.revocation(); }

 private:
  template <typename Take>
  bool attempt(Take take) {
    const bool taken = is_mine() ? valid_for() > std::chrono::nanoseconds(0) : take();
    if (taken) begin();
    return taken;
  }

  bool is_mine() const {
    const std::lock_guard guard(guard_);
    return levels_.count(std::this_thread::get_id()) != 0;
  }
  void begin() {
    const std::lock_guard guard(guard_);
    ++levels_[std::this_thread::get_id()];
  }

  mutex mutex_;
  mutable std::mutex guard_;
  // This has several entries if threads have lost the lock and not yet unlocked all levels.
  std::map<std::thread::id, std::size_t> levels_;
};

}  // namespace ringlock

#endif
#endif
