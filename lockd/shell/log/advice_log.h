// Logs persistent problems that keep this node from granting locks or that affect the cluster's
// membership. At start-up it also warns if votes and names in the configuration file are ignored.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "lockd/replica/member_advice.h"
#include "lockd/replica/replica.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class AdviceLog {
 public:
  static constexpr base::Duration kPatience = std::chrono::seconds(2);
  static constexpr base::Duration kPause = std::chrono::milliseconds(500);
  static constexpr base::Duration kAlarmInterval = std::chrono::minutes(1);

  // Both references must outlive this object. `listed` are the nodes of this node's file.
  AdviceLog(const Replica& replica, std::vector<ReplicaNode> listed, Log& log)
      : replica_(replica), listed_(std::move(listed)), log_(log) {}

  // Call this at least once a second.
  void attend(base::Instant now);

 private:
  void compare_file();
  void watch_quorum(base::Instant now);
  bool watch_other_cluster(base::Instant now);

  const Replica& replica_;
  std::vector<ReplicaNode> listed_;
  Log& log_;
  std::string advice_;
  base::Duration asked_at_{0};
  base::Duration since_{0};
  bool told_ = true;
  bool compared_ = false;
  std::optional<base::Duration> no_quorum_since_;
  bool alarmed_ = false;
  std::string other_cluster_;
  base::Duration other_cluster_logged_at_{0};
};

inline void AdviceLog::attend(base::Instant now) {
  if (now.boot < asked_at_ + kPause) return;
  asked_at_ = now.boot;
  compare_file();
  watch_quorum(now);
  if (watch_other_cluster(now)) return;
  std::vector<base::NodeId> nodes;
  nodes.reserve(listed_.size());
  for (const ReplicaNode& node : listed_) nodes.push_back(node.id);
  std::string advice = advice_on_members(now, replica_, nodes);
  if (advice.empty()) advice = advice_on_quorum(now, replica_);
  if (advice != advice_) {
    advice_ = std::move(advice);
    since_ = now.boot;
    told_ = advice_.empty();
  }
  if (told_ || now.boot < since_ + kPatience) return;
  told_ = true;
  log_.warning(advice_);
}

// Mutual exclusion is violated, so this is logged as an error: immediately, and repeatedly while it
// lasts.
inline bool AdviceLog::watch_other_cluster(base::Instant now) {
  const std::string before = std::exchange(other_cluster_, advice_on_other_cluster(now, replica_));
  if (other_cluster_.empty()) return false;
  if (other_cluster_ != before || now.boot >= other_cluster_logged_at_ + kAlarmInterval) {
    other_cluster_logged_at_ = now.boot;
    log_.error(other_cluster_);
  }
  return true;
}

inline void AdviceLog::watch_quorum(base::Instant now) {
  const ReplicaStatus status = replica_.status(now);
  if (status.phase != ReplicaPhase::inactive || status.not_founded ||
      status.votes_present >= status.votes_needed) {
    no_quorum_since_.reset();
    alarmed_ = false;
    return;
  }
  if (!no_quorum_since_) no_quorum_since_ = now.boot;
  if (alarmed_ || now.boot < *no_quorum_since_ + kPatience) return;
  alarmed_ = true;
  log_.warning("no quorum: no locks are granted",
               {{"votes", std::to_string(status.votes_present) + "/" +
                              std::to_string(status.votes_needed)}});
}

inline void AdviceLog::compare_file() {
  if (compared_) return;
  const MembersStatus members = replica_.members();
  if (!members.in_epoch || !members.in_force) return;
  compared_ = true;
  for (const auto compare : {&advice_on_votes, &advice_on_names}) {
    const std::string advice = compare(*members.in_force, listed_);
    if (!advice.empty()) log_.warning(advice);
  }
}

}  // namespace lockd
