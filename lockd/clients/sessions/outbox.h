// Queues client commands in order while the replica has no room for them. A request for a lock with
// a long queue is also delayed briefly to share a packet with the next command, because on its own
// it would delay the release that it needs.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>
#include <variant>

#include "base/lock_flags.h"
#include "base/mutant.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/replica/replica.h"
#include "lockd/state/command.h"

namespace lockd {

class Outbox {
 public:
  // The queue length from which requests are delayed, the delay, and the limit on delayed requests.
  static constexpr std::size_t kLongQueue = 2;
  static constexpr base::Duration kHoldMax = std::chrono::milliseconds(1);
  static constexpr std::size_t kHeldMax = 16;

  Outbox(Replica& replica, SessionsStatistics& statistics)
      : replica_(replica), statistics_(statistics) {}

  void submit(Instant now, const Command::Body& body);

  // Submits the queued commands that fit and are not being delayed.
  void retry(Instant now);
  std::optional<base::Duration> next_timeout() const { return held_until_; }

  // Drops this session's queued commands.
  void discard(SessionId session);

  bool lacks_room() const { return !waiting_.empty() && !held_until_; }
  std::size_t size() const { return waiting_.size(); }

 private:
  static SessionId session_of(const Command::Body& body);
  bool is_early(const Command::Body& body) const;

  Replica& replica_;
  SessionsStatistics& statistics_;
  std::deque<Command::Body> waiting_;
  std::optional<base::Duration> held_until_;  // Set while all queued commands are being delayed.
};

inline SessionId Outbox::session_of(const Command::Body& body) {
  return std::visit(
      [](const auto& one) {
        if constexpr (requires { one.request.session; }) {
          return one.request.session;
        } else if constexpr (requires { one.session; }) {
          return one.session;
        } else {
          return SessionId{};
        }
      },
      body);
}

// Whether it is a request that cannot be granted before others have had the lock.
inline bool Outbox::is_early(const Command::Body& body) const {
  namespace flag = base::lock_flag;
  constexpr base::LockFlags kPassesQueue =
      flag::no_queue | flag::expedite | flag::head_of_queue | flag::no_order | flag::adopt_orphan;
  const auto* acquire = std::get_if<Acquire>(&body);
  const State* table = replica_.table();
  if (acquire == nullptr || table == nullptr || (acquire->flags & kPassesQueue) != 0) return false;
  if (acquire->recovers() || !acquire->range.whole()) return false;
  const auto resource = table->locks().find(
      dlm::ResourceName{base::bytes_of(acquire->lockspace), base::bytes_of(acquire->resource)});
  return resource && resource->waiters >= kLongQueue;
}

inline void Outbox::submit(Instant now, const Command::Body& body) {
  if (!lacks_room() && waiting_.size() < kHeldMax && is_early(body)) {
    ++statistics_.requests_held_back;
    if (!held_until_) held_until_ = now.boot + kHoldMax;
    waiting_.push_back(body);
    return;
  }
  if (std::exchange(held_until_, std::nullopt)) retry(now);
  if (waiting_.empty()) {
    const auto taken = replica_.submit(now, body);
    if (taken || taken.error() != SubmitError::try_again) return;
  }
  waiting_.push_back(body);
}

inline void Outbox::retry(Instant now) {
  const auto may_wait = [this](const Command::Body& body) {
    return is_early(body) || MUTANT("held_back_from_short_queue");
  };
  const bool in_time = held_until_ && (now.boot < *held_until_ || MUTANT("held_back_for_ever"));
  if (in_time && std::ranges::all_of(waiting_, may_wait)) return;
  held_until_.reset();
  while (!waiting_.empty()) {
    const auto taken = replica_.submit(now, waiting_.front());
    if (!taken && taken.error() == SubmitError::try_again) return;
    waiting_.pop_front();
  }
}

inline void Outbox::discard(SessionId session) {
  std::erase_if(waiting_, [&](const Command::Body& body) { return session_of(body) == session; });
}

}  // namespace lockd
