// Judges the other nodes by their heartbeats: which candidate fails when the ring is in trouble,
// and which nodes the ring ignores (protocol.md, "Unhealthy nodes"). The member forms the new
// ring.
#pragma once

#include <optional>
#include <vector>

#include "evs/candidates.h"
#include "evs/core.h"
#include "evs/link_monitor.h"
#include "evs/outbox.h"
#include "evs/probation.h"
#include "evs/readmission.h"
#include "evs/reporter.h"
#include "evs/stall_budget.h"

namespace evs {

class Health {
 public:
  // `ring` is always the member's installed ring.
  Health(const Config& config, const Processor& self, const std::optional<Ring>& ring,
         Candidates& candidates, Outbox& outbox, Reporter& reporter, Statistics& statistics)
      : config_(config),
        self_(self),
        ring_(ring),
        candidates_(candidates),
        outbox_(outbox),
        reporter_(reporter),
        statistics_(statistics),
        readmission_(config),
        links_(config),
        probation_(config),
        stall_budget_(config) {}

  void start_heartbeats(Instant now);
  void stop_heartbeats() { heartbeat_at_.reset(); }
  void on_heartbeat(Instant now, const HeartbeatMessage& heartbeat);

  // Returns a node that it has failed for stalling the ring. The member must then enter Gather.
  std::optional<Processor> on_heartbeat_timeout(Instant now, const StallBudget::Sample& sample);
  Deadline heartbeat_at() const { return heartbeat_at_; }
  void recheck(const StallBudget::Sample& sample) { stall_budget_.recheck(sample); }
  Deadline recheck_at() const { return stall_budget_.recheck_at(); }
  void on_join_repeated();

  bool has_majority() const;
  bool protects_majority() const { return config_.uses_heartbeats() && has_majority(); }
  bool is_distant() const;

  // Fails the candidates that a distant ring, or one that has just lost a node, cannot wait for any
  // longer. Returns whether any failed.
  bool fail_silent_nodes(Duration now);

  Core find_core(Duration now) const;
  void fail_for_bad_links(const std::vector<Processor>& sick);
  std::vector<Processor> redirect_blame(Duration now, std::vector<Processor> accused);
  bool outsider_accuses_member(const JoinMessage& join) const;
  bool accuses_healthier_node(Duration now, const JoinMessage& join) const;

  bool on_probation(Duration now, base::NodeId node) const;
  bool ignores(Duration now, base::NodeId node) const;
  bool refuses_in_gather(Duration now, base::NodeId node) const;
  bool hears_members(Duration now, base::NodeId outsider,
                     const std::vector<base::NodeId>& heard) const;
  void excuse(const Processor& leaving) { probation_.excuse(leaving); }

  // Call this before the next ring replaces the installed one.
  void on_install(Duration now, const Ring& next);
  void on_nodes_changed(const std::vector<base::NodeId>& before);

  // Sends an extra heartbeat. It must precede the Join that declares a removed node failed.
  void announce_removal(Instant now);

  const LinkMonitor& links() const { return links_; }
  const Probation& probation() const { return probation_; }

 private:
  std::vector<Processor> suspects_of_delay(Duration now, bool stalled) const;
  std::vector<Processor> accused_by(const JoinMessage& join) const;
  std::vector<Processor> members_to_reach(Duration now) const;
  bool has_dead_link_to_member(Duration now, base::NodeId outsider) const;
  void send_heartbeat(Instant now, bool stalled);

  const Config& config_;
  Processor self_;
  const std::optional<Ring>& ring_;
  Candidates& candidates_;
  Outbox& outbox_;
  Reporter& reporter_;
  Statistics& statistics_;

  Readmission readmission_;
  LinkMonitor links_;
  Probation probation_;
  StallBudget stall_budget_;
  StallBudget::Sample sampled_;
  std::optional<Duration> last_failure_at_;
  Deadline heartbeat_at_;
  Deadline closed_until_;            // A distant ring that has just formed admits no node.
  NodeMask alive_at_heartbeat_ = 0;  // The candidates that had not failed then.
  bool join_repeated_ = false;       // Each heartbeat resets this.
};

}  // namespace evs
