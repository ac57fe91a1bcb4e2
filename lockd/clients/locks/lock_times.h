// How long the clients of this daemon wait for locks, and how long they hold them.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/histogram.h"
#include "base/ids.h"
#include "base/time.h"

namespace lockd {

// When each lock of a session was granted. Locks with neighbouring numbers share an entry, so that
// a session with many of them needs about ten bytes for each.
class GrantTimes {
 public:
  // A lock that has a time already keeps it.
  void add(base::RequestId lock, base::Duration time) {
    Row& row = rows_[row_of(lock)];
    if (row.has(lock)) return;
    row.times.insert(row.times.begin() + row.place_of(lock), time);
    row.locks |= bit_of(lock);
    ++size_;
  }

  std::optional<base::Duration> find(base::RequestId lock) const {
    const auto found = rows_.find(row_of(lock));
    if (found == rows_.end() || !found->second.has(lock)) return std::nullopt;
    return *(found->second.times.begin() + found->second.place_of(lock));
  }

  // Removes the lock and returns its time, if it had one.
  std::optional<base::Duration> take(base::RequestId lock) {
    const auto found = rows_.find(row_of(lock));
    if (found == rows_.end() || !found->second.has(lock)) return std::nullopt;
    Row& row = found->second;
    const auto place = row.times.begin() + row.place_of(lock);
    const base::Duration time = *place;
    row.times.erase(place);
    row.locks &= ~bit_of(lock);
    --size_;
    if (row.locks == 0) {
      rows_.erase(found);
    } else if (row.times.size() < row.times.capacity() / 4) {
      row.times.shrink_to_fit();
    }
    return time;
  }

  std::size_t size() const { return size_; }

  // Removes 1 to 64 of the first locks, and returns their times. There must be a lock.
  std::vector<base::Duration> take_some() {
    std::vector<base::Duration> times = std::move(rows_.extract(rows_.begin()).mapped().times);
    size_ -= times.size();
    return times;
  }

 private:
  static constexpr std::uint64_t kLocksInRow = 64;

  static std::uint64_t row_of(base::RequestId lock) { return base::value(lock) / kLocksInRow; }
  static std::uint64_t bit_of(base::RequestId lock) {
    return std::uint64_t{1} << (base::value(lock) % kLocksInRow);
  }

  struct Row {
    std::uint64_t locks = 0;            // A bit for each one that has a time.
    std::vector<base::Duration> times;  // In the order of these bits.

    bool has(base::RequestId lock) const { return (locks & bit_of(lock)) != 0; }
    std::ptrdiff_t place_of(base::RequestId lock) const {
      return std::popcount(locks & (bit_of(lock) - 1));
    }
  };

  std::map<std::uint64_t, Row> rows_;
  std::size_t size_ = 0;
};

// The start times of one session's pending requests and held locks.
struct SessionTimes {
  std::map<base::RequestId, base::Duration> asked;
  GrantTimes held;
};

class LockTimes {
 public:
  // Records a run of consecutive requests, each for one lock.
  static void ask(base::Instant now, SessionTimes& session, base::RequestId request,
                  std::size_t count) {
    for (std::size_t i = 0; i < count; ++i)
      session.asked.try_emplace(base::part_of(request, i), now.boot);
  }

  // The request got this lock, or another mode of it.
  void grant(base::Instant now, SessionTimes& session, base::RequestId request,
             base::RequestId lock) {
    if (const auto asked = session.asked.extract(request)) waits_.add(now.boot - asked.mapped());
    session.held.add(lock, now.boot);
    count_ended(1);
  }

  // Records that the request failed.
  static void deny(SessionTimes& session, base::RequestId request) { session.asked.erase(request); }

  void release(base::Instant now, SessionTimes& session, base::RequestId lock) {
    if (const auto since = session.held.take(lock)) holds_.add(now.boot - *since);
  }

  // The session is no longer served here. If it has many locks, later calls count the rest.
  void release_all(base::Instant now, SessionTimes& session) {
    if (session.held.size() == 0) return;
    ended_.push_back({now.boot, std::exchange(session.held, {})});
    count_ended(std::min(ended_.back().held.size(), kLocksPerStep));
  }

  // Counts about this many locks of ended sessions. It must be called periodically.
  void count_ended(std::size_t locks = kLocksPerStep) {
    for (std::size_t counted = 0; counted < locks && !ended_.empty();) {
      Ended& session = ended_.back();
      for (const base::Duration since : session.held.take_some()) {
        holds_.add(session.at - since);
        ++counted;
      }
      if (session.held.size() == 0) ended_.pop_back();
    }
  }

  const base::Histogram& waits() const { return waits_; }
  const base::Histogram& holds() const { return holds_; }

 private:
  static constexpr std::size_t kLocksPerStep = 8192;

  struct Ended {
    base::Duration at;
    GrantTimes held;
  };

  // Each grant removes a lock, so this never has more of them than the table can hold.
  std::vector<Ended> ended_;
  base::Histogram waits_;
  base::Histogram holds_;
};

}  // namespace lockd
