// Passes client commands to their users' queues. A request for a lock with a long queue is delayed
// briefly to share a packet with the next command, because on its own it would delay the release
// that it needs.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/lock_flags.h"
#include "base/mutant.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/clients/sessions/user_queues.h"
#include "lockd/replica/replica.h"
#include "lockd/state/command.h"

namespace lockd {

class Outbox {
 public:
  // The queue length from which requests are delayed, the delay, and the limit on delayed requests.
  static constexpr std::size_t kLongQueue = 2;
  static constexpr base::Duration kHoldMax = std::chrono::milliseconds(1);
  static constexpr std::size_t kHeldMax = 16;

  Outbox(const SessionsConfig& config, Replica& replica, SessionsStatistics& statistics)
      : replica_(replica), statistics_(statistics), queues_(replica, config.work_in_flight_max) {}

  void submit(Instant now, const Command::Body& body);

  // Submits the queued commands that fit and are not being delayed.
  void retry(Instant now);
  std::optional<base::Duration> next_timeout() const { return held_until_; }

  // Drops this session's queued commands.
  void discard(SessionId session);

  void add_session(SessionId session, std::uint32_t uid) { queues_.add_session(session, uid); }
  void remove_session(SessionId session) {
    discard(session);
    queues_.remove_session(session);
  }

  const UserQueues& queues() const { return queues_; }

 private:
  bool is_early(const Command::Body& body) const;
  void end_delay(Instant now);

  Replica& replica_;
  SessionsStatistics& statistics_;
  UserQueues queues_;
  std::vector<Command::Body> held_;
  std::optional<base::Duration> held_until_;
};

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
  if (queues_.empty() && held_.size() < kHeldMax && is_early(body)) {
    ++statistics_.requests_held_back;
    if (!held_until_) held_until_ = now.boot + kHoldMax;
    held_.push_back(body);
    return;
  }
  end_delay(now);
  queues_.submit(now, body);
}

inline void Outbox::retry(Instant now) {
  const auto may_wait = [this](const Command::Body& body) {
    return is_early(body) || MUTANT("held_back_from_short_queue");
  };
  const bool in_time = held_until_ && (now.boot < *held_until_ || MUTANT("held_back_for_ever"));
  if (!in_time || !std::ranges::all_of(held_, may_wait)) end_delay(now);
  queues_.retry(now);
}

inline void Outbox::end_delay(Instant now) {
  held_until_.reset();
  for (const Command::Body& body : held_) queues_.submit(now, body);
  held_.clear();
}

inline void Outbox::discard(SessionId session) {
  std::erase_if(held_, [&](const Command::Body& body) { return session_of(body) == session; });
  queues_.discard(session);
}

}  // namespace lockd
