// How long the clients of this daemon wait for locks, and how long they hold them.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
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
    if (row.locks == 0) {
      rows_.erase(found);
    } else if (row.times.size() < row.times.capacity() / 4) {
      row.times.shrink_to_fit();
    }
    return time;
  }

  template <typename Look>
  void for_each(const Look& look) const {
    for (const auto& [number, row] : rows_) {
      for (const base::Duration time : row.times) look(time);
    }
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
  }

  // Records that the request failed.
  static void deny(SessionTimes& session, base::RequestId request) { session.asked.erase(request); }

  void release(base::Instant now, SessionTimes& session, base::RequestId lock) {
    if (const auto since = session.held.take(lock)) holds_.add(now.boot - *since);
  }

  // The session is no longer served here.
  void release_all(base::Instant now, const SessionTimes& session) {
    session.held.for_each([&](base::Duration since) { holds_.add(now.boot - since); });
  }

  const base::Histogram& waits() const { return waits_; }
  const base::Histogram& holds() const { return holds_; }

 private:
  base::Histogram waits_;
  base::Histogram holds_;
};

}  // namespace lockd
