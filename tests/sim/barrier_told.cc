// What clients ask and are told: each outcome the one that the order has, once, and by a daemon of
// the active primary. And who comes late to a use of a barrier that a death broke, and has to hear
// of it.
#include <algorithm>

#include "tests/sim/barrier_checker_impl.h"

namespace sim {

namespace {

std::string when(TrueTime at) {
  return "at " + std::to_string(std::chrono::duration_cast<std::chrono::microseconds>(at).count()) +
         " us: ";
}

std::string said(std::uint64_t client, base::RequestId request) {
  return "request " + std::to_string(base::value(request)) + " of client " + std::to_string(client);
}

bool is_answered_at_once(const BarrierAsked& asked) {
  return asked.kind != BarrierAsked::Kind::arrive && asked.kind != BarrierAsked::Kind::leave;
}

}  // namespace

std::string text(BarrierKey key) {
  return (key.step == BarrierStep::enter ? "enter" : "leave") + std::string(" of generation ") +
         std::to_string(base::value(key.generation));
}

std::string text(const BarrierName& name) {
  return "barrier " + name.lockspace + "/" + name.barrier;
}

void BarrierChecker::Impl::told(TrueTime at, const Processor& by, SessionId session, BarrierKey key,
                                bool active) {
  last_told_ = std::max(last_told_, key.generation);
  untold_.erase(key.generation);
  if (active) return;
  report("PRM", when(at) + "session " + std::to_string(base::value(session)) + " was told of " +
                    text(key) + " by " + base::to_string(by) +
                    ", which is not in a regular configuration of an active primary");
}

void BarrierChecker::Impl::client_asks(std::uint64_t client, const BarrierAsked& asked) {
  asked_[{client, asked.request}].what = asked;
}

void BarrierChecker::Impl::client_withdraws(std::uint64_t client, RequestId arrival) {
  asked_[{client, arrival}].withdraws = true;
}

void BarrierChecker::Impl::client_ended(TrueTime at, std::uint64_t client, RequestId request,
                                        SessionId self, const BarrierOutcome& outcome) {
  const auto found = asked_.find({client, request});
  if (found == asked_.end() || found->second.answered) {
    report("EXO", when(at) + said(client, request) + " has an outcome" +
                      (found == asked_.end() ? ", and was never made" : " after its end"));
    return;
  }
  found->second.answered = true;
  compare_told(at, self, outcome);
  const BarrierKey key{outcome.generation, outcome.step};
  const auto ended = ended_.find(key);
  if (ended == ended_.end()) return;
  const BarrierAsked& what = found->second.what;
  const bool arrival = what.kind == BarrierAsked::Kind::arrive;
  const bool fits = arrival ? ended->second.name == what.name : key.generation == what.generation;
  if (!fits || arrival != (key.step == BarrierStep::enter)) {
    report("EXO", when(at) + said(client, request) + " is told of " + text(key) +
                      ", for which it did not ask");
  }
  const auto by = ended->second.requests.find(self);
  if (arrival && by != ended->second.requests.end() && by->second != request) {
    report("EXO", when(at) + said(client, request) + " is told of " + text(key) +
                      ", where it has arrived by another request");
  }
}

void BarrierChecker::Impl::client_broken(TrueTime at, std::uint64_t client, SessionId self,
                                         const BarrierOutcome& outcome) {
  if (outcome.step != BarrierStep::leave || outcome.ending == BarrierEnding::released) {
    report("ONE", when(at) + "client " + std::to_string(client) +
                      " is told that it was broken inside, and was not");
  }
  compare_told(at, self, outcome);
}

// It is what the order has, for one who takes part.
void BarrierChecker::Impl::compare_told(TrueTime at, SessionId self,
                                        const BarrierOutcome& outcome) {
  const BarrierKey key{outcome.generation, outcome.step};
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property, when(at) + "session " + std::to_string(base::value(self)) + " is told of " +
                         text(key) + " " + what);
  };
  const auto found = ended_.find(key);
  if (found == ended_.end()) return wrong("ONE", "which has not ended in the order");
  told_.emplace(self, key);
  const BarrierOutcome& ordered = found->second.outcome;
  if (!found->second.requests.contains(self)) wrong("NER", "where it had not arrived");
  if (outcome.ending != ordered.ending) wrong("ONE", "another ending than the order has");
  if (outcome.ring != ordered.ring || outcome.membership != ordered.membership) {
    wrong("ONE", "another configuration than the order has");
  }
  if (outcome.lost != ordered.lost || outcome.losses != ordered.losses) {
    wrong("ONE", "other deaths than the order has");
  }
  if (outcome.members.size() != ordered.members.size()) {
    return wrong("ONE", "other participants than the order has");
  }
  for (std::size_t i = 0; i < outcome.members.size(); ++i) {
    const auto& one = outcome.members[i];
    const auto& other = ordered.members[i];
    if (one.session != other.session || one.at != other.at) {
      return wrong("ONE", "other participants than the order has");
    }
    if (one.value != other.value) wrong("VAL", "other values than the order has");
  }
}

void BarrierChecker::Impl::client_failed(TrueTime at, std::uint64_t client, RequestId request,
                                         bool withdrawn) {
  const auto found = asked_.find({client, request});
  if (found == asked_.end() || found->second.answered) {
    report("EXO", when(at) + said(client, request) + " has failed after its end");
    return;
  }
  found->second.answered = true;
  found->second.withdrawn = withdrawn;
  if (!withdrawn) return;
  const auto counted = [&](const auto& requests) {
    for (const auto& [session, one] : requests) {
      const auto owner = owners_.find(session);
      if (owner != owners_.end() && owner->second == client && one == request) return true;
    }
    return false;
  };
  for (const auto& [key, ended] : ended_) {
    if (key.step != BarrierStep::enter || !counted(ended.requests)) continue;
    if (untold_.contains(key.generation)) continue;
    report("NER", when(at) + said(client, request) + " was withdrawn, but counts in " + text(key));
  }
}

void BarrierChecker::Impl::client_answered(TrueTime at, std::uint64_t client, RequestId request) {
  const auto found = asked_.find({client, request});
  if (found == asked_.end()) return;  // It is not about barriers.
  if (found->second.answered) {
    report("EXO", when(at) + said(client, request) + " is answered twice");
  }
  found->second.answered = true;
}

void BarrierChecker::Impl::client_gone(std::uint64_t client) {
  for (auto& [name, asked] : asked_) {
    if (name.first == client) asked.answered = true;
  }
}

void BarrierChecker::Impl::settled(TrueTime at) {
  for (const auto& [name, asked] : asked_) {
    if (asked.answered) continue;
    report("NLB", when(at) + said(name.first, name.second) + " waits for " +
                      (is_answered_at_once(asked.what) ? "an answer" : "an outcome"));
  }
  if (tables_.empty()) return;
  for (const auto& [session, key] : tables_.rbegin()->second.owed) {
    report("KPT",
           when(at) + "the outcome of " + text(key) + " is kept for session " +
               std::to_string(base::value(session)) +
               (told_.contains({session, key}) ? ", which has it" : ", which does not hear"));
  }
}

bool BarrierChecker::Impl::is_late(const Barrier& barrier, SessionId session, const Processor& at) {
  if (!barrier.broken) return false;
  const Break& broken = *barrier.broken;
  if (barrier.dynamic()) {
    return barrier.of_nodes() ? broken.absent_nodes.contains(at.node)
                              : broken.absent.contains(session);
  }
  return barrier.of_nodes() ? !broken.nodes.contains(at.node) : !broken.told.contains(session);
}

// `round` was broken just now. Its dead are not among the participants any more, but are named.
void BarrierChecker::Impl::remember(const Table& table, const BarrierName& name, Barrier& barrier,
                                    const Round& round) {
  barrier.broken.reset();
  Break broken;
  broken.lost = round.lost;
  broken.losses = round.losses;
  for (const auto& [session, one] : round.participants) {
    broken.told.insert(session);
    broken.nodes.insert(one.at.node);
  }
  for (const auto& lost : round.lost) broken.nodes.insert(lost.at.node);
  const auto members = table.members.find(name.lockspace);
  if (!barrier.dynamic()) {
    const std::uint64_t came =
        barrier.of_nodes() ? broken.nodes.size() : broken.told.size() + round.losses;
    broken.missing = barrier.config.parties - std::min<std::uint64_t>(barrier.config.parties, came);
  } else if (members != table.members.end() && barrier.of_nodes()) {
    for (const Processor& node : members->second.nodes) {
      if (!round.someone_at(node)) broken.absent_nodes.insert(node.node);
    }
  } else if (members != table.members.end()) {
    for (const SessionId session : members->second.sessions) {
      if (!round.participants.contains(session)) broken.absent.insert(session);
    }
  }
  barrier.broken = std::move(broken);
  forget(barrier);
}

// Who is no member any more has nothing to hear.
void BarrierChecker::Impl::excuse(Barrier& barrier, const Members& members) {
  if (!barrier.broken || !barrier.dynamic()) return;
  std::erase_if(barrier.broken->absent,
                [&](SessionId session) { return !members.sessions.contains(session); });
  std::erase_if(barrier.broken->absent_nodes, [&](base::NodeId node) {
    return std::none_of(members.nodes.begin(), members.nodes.end(),
                        [node](const Processor& member) { return member.node == node; });
  });
  forget(barrier);
}

// Once all have heard, or nobody is left who did.
void BarrierChecker::Impl::forget(Barrier& barrier) {
  if (!barrier.broken) return;
  const Break& broken = *barrier.broken;
  const bool all = broken.missing == 0 && broken.absent.empty() && broken.absent_nodes.empty();
  if (!all && !broken.told.empty()) return;
  barrier.broken.reset();
  barrier.over = true;
}

// It is a use of its own, with this participant alone, broken by the same deaths.
void BarrierChecker::Impl::tell_late(Command& command, const StepEnded& ended) {
  const ComesLate late = *std::exchange(command.comes_late, std::nullopt);
  Barrier& barrier = command.table.barriers.at(late.name);
  check_number(command, ended.key.generation);
  Round round;
  round.generation = ended.key.generation;
  round.participants.emplace(late.session, late.one);
  round.lost = barrier.broken->lost;
  round.losses = barrier.broken->losses;
  round.due = BarrierEnding::participant_died;
  end_round(command, ended, late.name, barrier, round);

  Break& broken = *barrier.broken;
  broken.told.insert(late.session);
  broken.nodes.insert(late.one.at.node);
  broken.absent.erase(late.session);
  broken.absent_nodes.erase(late.one.at.node);
  if (broken.missing > 0) --broken.missing;
  forget(barrier);
}

}  // namespace sim
