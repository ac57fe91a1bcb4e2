// Checks the leases, lockspaces, fencing tokens and retained locks, which all nodes share.
#include "liblock/reports/duration.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/doctor/checks.h"

namespace tools::lockctl::doctor {
namespace {

constexpr std::size_t kFailuresNamedMax = 10;

class LockChecks : public Checks {
 public:
  using Checks::Checks;

  void run() {
    check_long_leases();
    check_default_lockspace();
    check_tokens();
    check_marks();
    check_failures();
    check_fencers();
  }

 private:
  void check_long_leases() {
    const protocol::Leases& leases = seen_.leases;
    if (!leases.per_session || !status_.primary || leases.limit != leases.node_lease ||
        leases.limit >= kJobLease)
      return;
    Nodes all;
    for (const protocol::Member& member : seen_.members.members) all.push_back(member.node);
    hint("lease_limit",
         "no lease can be longer than " + format_duration(leases.limit) +
             ", so a short outage terminates the jobs of \"lockctl run\"",
         {"set lease_max_ms = " + std::to_string(kJobLease / std::chrono::milliseconds(1)) +
              " in [timing] and run ",
          cure::reload_daemon(all),
          " on every node. \"lockctl run\" and \"lockctl lock\" then get a lease of " +
              format_duration(kJobLease) +
              " by default. Their locks stay blocked that long if their machine fails, and so do "
              "all locks after a cold start. Other programs keep their leases"});
  }

  // A lockspace keeps the permissions that an early libdlm gave it. Others are taken as deliberate.
  void check_default_lockspace() {
    for (const protocol::LockspaceItem& one : seen_.lockspaces) {
      if (one.state.lockspace != "default" || one.permissions != 0600) continue;
      warn("lockspaces",
           "only its owner can use the default lockspace, probably because of an older libdlm",
           {"run ", cure::open_lockspace(), ", or set 700 if this is intended"});
    }
  }

  // Tokens cannot be lowered, so a warning could last for years. A wrong clock has its own warning.
  void check_tokens() {
    const std::uint64_t ahead = find_counter(status_.counters, "tokens_ahead_seconds").value_or(0);
    if (ahead == 0) return;
    hint("tokens",
         "the fencing tokens are " + std::to_string(ahead) +
             " s ahead of this node's clock, so a restore or a recovery needs an explicit lower "
             "bound",
         "check the clock. If it is correct, see \"Raise the fencing tokens\" in operating.md "
         "before you restore snapshots or recover the cluster");
  }

  void check_marks() {
    if (!seen_.retention.quorate) return;
    for (const protocol::RetentionMark& mark : seen_.retention.marks) {
      if (mark.in_effect) continue;
      warn("retention",
           "the lockspace " + mark.lockspace.name +
               " is marked as retaining, but some of its locks are still cached and would not be "
               "retained",
           "wait until \"lockctl failures\" shows that the mark is in effect");
    }
  }

  void check_failures() {
    std::size_t count = 0;
    for (const ShownFailure& one : seen_.retention.failures) {
      if (remedy_of(one).empty() || ++count > kFailuresNamedMax) continue;
      Remedy remedy = advice_on(one);
      remedy.commands = {cure::advance_failure(
          one.harmless || (one.is_cold_start() && !one.repair && one.awaited.empty()),
          remedy_of(one))};
      warn("failures", summary_of(one), std::move(remedy));
    }
    if (count > kFailuresNamedMax) {
      warn("failures", std::to_string(count) + " failures in total are waiting for recovery",
           "\"lockctl failures\" lists them all");
    }
  }

  // Fencing is optional, so a missing service is a problem only where others run one.
  void check_fencers() {
    const auto& fencers = seen_.retention.fencers;
    if (!fencers) return;
    for (const liblock::reports::FencerProblem& problem : fencers->problems)
      warn("fencers", summary_of(problem), advice_on(problem), problem.service);
    Nodes lacking;
    for (const protocol::Member& member : seen_.members.members) {
      if (member.state == protocol::MemberState::active && !member.witness &&
          !std::ranges::binary_search(fencers->running, member.node))
        lacking.push_back(member.node);
    }
    if (lacking.empty()) return;
    const char* remedy = "set up the current lockd-fencer on every node; see fencing.md";
    if (fencers->running.empty()) {
      hint("fencers",
           "no fencing service is running, so the locks of a failed node wait for a person",
           remedy);
    } else {
      warn("fencers", "no fencing service is running on " + listed(lacking), remedy);
    }
  }
};

}  // namespace

void check_locks(const Examination& seen, Diagnosis& diagnosis) {
  LockChecks(seen, diagnosis).run();
}

}  // namespace tools::lockctl::doctor
