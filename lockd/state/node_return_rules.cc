// The part of lockd/state/state.h that keeps a node's orphan locks and lockspaces through a short
// absence of its daemon [safety rule 85]. No client resumes them, so the daemon itself does.
#include <algorithm>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "lockd/state/rules.h"
#include "lockd/state/state.h"

namespace lockd {

void State::await_return(const Departure& departure, Effects& effects) {
  const Processor& daemon = departure.processor;
  boots_.depart(daemon.node);
  std::vector<SessionId> closed;
  for (const std::set<SessionId>* ended : {&sessions_.bequeathed(), &sessions_.dead()}) {
    for (const SessionId id : *ended) {
      ++work_.others;
      const Session& session = *sessions_.find(id);
      if (!session.has_daemon()) continue;  // It belongs to no node [safety rule 95].
      if (session.at.node == daemon.node && session.leaves_orphans()) closed.push_back(id);
    }
  }
  for (const SessionId id : closed) {
    sessions_.move_closed(id, daemon, AwaitsNode{departure.ring});
    effects.emplace_back(BecameOrphan{daemon, *sessions_.find(id)->mark()});
  }

  // A failed member keeps its slot while any of its sessions remains. The daemon's own session
  // gives it time to return even if it has no clients.
  const auto has_joined = [&](const auto& one) { return one.second.member(daemon.node); };
  if (std::ranges::any_of(lockspaces_.all(), has_joined) && !MUTANT("idle_member_dropped_at_once"))
    ensure_house(daemon);
}

void State::on(const Step& step, const NodePresent& present) {
  Rules(*this).retention().note_return(step.origin.node);
  if (!has(feature::node_returns) || !boots_.arrive(step.origin, present.boot)) return;
  if (!MUTANT("orphans_lost_in_restart")) return_orphans(step);
  if (!MUTANT("lockspaces_lost_in_restart")) return_lockspaces(step);
  settle_lockspaces(step.effects);
}

void State::return_orphans(const Step& step) {
  const std::vector<SessionId> waiting(sessions_.orphans().begin(), sessions_.orphans().end());
  for (const SessionId id : waiting) {
    ++work_.others;
    const Session& session = *sessions_.find(id);
    if (!session.awaits_node() || boots_.successor_of(session.at) != step.origin) continue;
    // The departure may have interrupted the closing of the session, which PURGE then finishes.
    const std::size_t orphans = locks_.orphans_of(id);
    const bool finished = orphans > 0 && orphans == locks_.count_of(id);
    sessions_.move_closed(id, step.origin,
                          finished ? Standing(Bequeathed{}) : Dead{dlm::Ending::closed});
    if (finished) {
      Rules(*this).recovery().forget_holder(id, step.effects);
    }
    step.effects.emplace_back(OrphansReturned{{}, id});
  }
}

// A node that is back in its old slot has nothing to recover. So if its programs held locks in the
// lockspace, it has to wait until one of them resumes, or until their locks are freed.
void State::return_lockspaces(const Step& step) {
  std::vector<SessionId> unresumed;
  for (const std::set<SessionId>* left : {&sessions_.orphans(), &sessions_.dead()}) {
    for (const SessionId id : *left) {
      ++work_.others;
      const Session& session = *sessions_.find(id);
      if (session.kind() != SessionKind::program) continue;
      if (session.at.node == step.origin.node) unresumed.push_back(id);
    }
  }
  for (const Processor& gone : lockspaces_.gone()) {
    if (boots_.successor_of(gone) != step.origin) continue;
    for (const std::string& name : lockspaces_.gone_from(gone)) {
      work_.others += unresumed.size();
      const auto holds = [&](SessionId id) { return locks_.holds_in(id, base::bytes_of(name)); };
      if (std::ranges::any_of(unresumed, holds) && !MUTANT("failed_slot_not_recovered")) continue;
      if (lockspaces_.find(name)->joins_of_gone(gone) > 0 &&
          lockspaces_.bring_back(name, gone, step.origin))
        tell_members(name, step.effects);
    }
  }
}

void State::rejoin_lockspaces(const Processor& gone, const std::vector<std::string>& names,
                              Effects& effects) {
  const std::optional<Processor> successor = boots_.successor_of(gone);
  if (!successor || MUTANT("lockspaces_lost_in_restart")) return;
  for (const std::string& name : names) {
    const Lockspace& lockspace = *lockspaces_.find(name);
    const std::uint32_t joins = lockspace.joins_of_gone(gone);
    if (joins == 0) continue;
    const bool is_new = lockspace.member(gone.node) == nullptr;
    lockspaces_.add_joins(name, *successor, joins);
    if (is_new) tell_members(name, effects);
  }
}

bool State::is_returning(const Lockspace& lockspace, const Processor& daemon) const {
  return std::ranges::any_of(lockspace.gone, [&](const LockspaceMember& member) {
    return member.uses > 0 && boots_.successor_of(member.processor) == daemon;
  });
}

// If its node is present, the program has exited or given up, and its persistent locks remain.
dlm::Ending State::ending_at_expiry(const Session& session) const {
  const bool only_program_failed = !session.ended() && session.kind() != SessionKind::cache &&
                                   boots_.successor_of(session.at).has_value();
  return only_program_failed && !MUTANT("exit_during_restart_leaves_no_orphan")
             ? dlm::Ending::closed
             : dlm::Ending::node_gone;
}

}  // namespace lockd
