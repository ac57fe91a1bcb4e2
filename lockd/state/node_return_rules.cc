#include "lockd/state/node_return_rules.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/mutant.h"

namespace lockd {

base::Steps NodeReturnRules::await_return(const Departure& departure, Effects& effects) {
  const Processor& daemon = departure.processor;
  boots_.depart(daemon.node);
  std::vector<SessionId> closed;
  for (const std::set<SessionId>* ended : {&sessions_.bequeathed(), &sessions_.dead()}) {
    for (const SessionId id : *ended) {
      ++work_.others;
      co_yield 1;
      const Session& session = *sessions_.find(id);
      if (!session.has_daemon()) continue;  // It belongs to no node [safety rule 95].
      if (session.at.node == daemon.node && session.leaves_orphans()) closed.push_back(id);
    }
  }
  for (const SessionId id : closed) {
    sessions_.move_closed(id, daemon, AwaitsNode{departure.ring});
    effects.emplace_back(BecameOrphan{daemon, *sessions_.find(id)->mark()});
    co_yield 1;
  }

  // A failed member keeps its slot while any of its sessions remains. The daemon's own session
  // gives it time to return even if it has no clients.
  const auto has_joined = [&](const auto& one) { return one.second.member(daemon.node); };
  if (std::ranges::any_of(lockspaces_.all(), has_joined) && !MUTANT("idle_member_dropped_at_once"))
    core_.ensure_house(daemon);
}

base::Steps NodeReturnRules::arrive(const Step& step, const NodePresent& present) {
  retention_rules_.note_return(step.origin.node);
  if (!boots_.arrive(step.origin, present.boot)) co_return;
  if (!MUTANT("orphans_lost_in_restart")) co_yield base::elements_of(return_orphans(step));
  if (!MUTANT("lockspaces_lost_in_restart")) co_yield base::elements_of(return_lockspaces(step));
  lockspace_rules_.recover_members(step.effects);
}

// A later daemon of that node may have failed, and must then be fenced.
void NodeReturnRules::on(const Step& /*step*/, const NodeStopped& stopped) {
  if (boots_.is_last_to_depart(stopped.daemon)) retention_rules_.note_stop(stopped.daemon.node);
}

base::Steps NodeReturnRules::return_orphans(const Step& step) {
  const std::vector<SessionId> waiting(std::from_range, sessions_.awaiting_node());
  // Growing would move all effects in one step.
  step.effects.reserve(step.effects.size() + waiting.size());
  for (const SessionId id : waiting) {
    ++work_.others;
    co_yield 1;
    const Session& session = *sessions_.find(id);
    if (boots_.successor_of(session.at) != step.origin) continue;
    // The departure may have interrupted the closing of the session, which PURGE then finishes.
    const std::size_t orphans = state_.locks().orphans_of(id);
    const bool finished = orphans > 0 && orphans == state_.locks().count_of(id);
    sessions_.move_closed(id, step.origin,
                          finished ? Standing(Bequeathed{}) : Dead{dlm::Ending::closed});
    if (finished) recovery_rules_.forget_holder(id, step.effects);
    step.effects.emplace_back(OrphansReturned{{}, id});
  }
}

// A node that is back in its old slot has nothing to recover. So if its programs held locks in the
// lockspace, it has to wait until one of them resumes, or until their locks are freed.
base::Steps NodeReturnRules::return_lockspaces(const Step& step) {
  for (const Processor& gone : lockspaces_.gone()) {
    if (boots_.successor_of(gone) != step.origin) continue;
    std::vector<SessionId> unresumed;
    for (const SessionId id : sessions_.served_at(step.origin.node)) {
      ++work_.others;
      co_yield 1;
      const Session& session = *sessions_.find(id);
      if (session.kind() == SessionKind::program && session.has_lost_client())
        unresumed.push_back(id);
    }
    for (const std::string& name : lockspaces_.gone_from(gone)) {
      work_.others += unresumed.size();
      bool is_held = false;
      for (auto id = unresumed.begin(); id != unresumed.end() && !is_held; ++id) {
        co_yield 1;
        is_held = state_.locks().holds_in(*id, base::bytes_of(name));
      }
      if (is_held && !MUTANT("failed_slot_not_recovered")) continue;
      if (lockspaces_.find(name)->joins_of_gone(gone) > 0 &&
          lockspaces_.bring_back(name, gone, step.origin))
        lockspace_rules_.tell_members(name, step.effects);
    }
  }
}

// If its node is present, the program has exited or given up, and its persistent locks remain.
dlm::Ending NodeReturnRules::ending_at_expiry(const Session& session) const {
  const bool only_program_failed = !session.ended() && session.kind() != SessionKind::cache &&
                                   boots_.successor_of(session.at).has_value();
  return only_program_failed && !MUTANT("exit_during_restart_leaves_no_orphan")
             ? dlm::Ending::closed
             : dlm::Ending::node_gone;
}

}  // namespace lockd
