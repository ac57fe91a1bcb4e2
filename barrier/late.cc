// Handles parties that arrive after a participant's death has broken the barrier (barriers.md,
// "Late parties").
#include "barrier/late.h"

#include <algorithm>
#include <utility>

#include "barrier/table.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/mutant.h"

namespace barrier {
namespace {

std::uint64_t digest_of_told(Generation generation, SessionId session) {
  return base::mix(base::mix(26, base::value(generation)), base::value(session));
}

std::uint64_t digest_of_party(Generation generation, Late::Party party) {
  return base::mix(base::mix(27, base::value(generation)), party);
}

}  // namespace

Late::Party Table::party_of(const Barrier& barrier, SessionId session, base::NodeId node) {
  return barrier.config.unit == Unit::node ? base::value(node) : base::value(session);
}

// Who has not heard that `ended` was broken. With a `missing` of 0 nobody.
Late Table::late_of(Barriers::iterator at, const Round& ended) const {
  const Barrier& barrier = at->second;
  const bool by_node = barrier.config.unit == Unit::node;
  Late late;
  late.generation = ended.generation();
  late.lost = ended.lost();
  late.losses = ended.losses();
  for (const auto& [session, participant] : ended.participants()) late.told.insert(session);
  if (barrier.config.dynamic()) {
    const Lockspace& lockspace = lockspaces_.at(at->first.lockspace);
    for (const Processor& node : lockspace.nodes) {
      if (by_node && !ended.someone_at(node)) late.parties.insert(base::value(node.node));
    }
    if (!by_node) {
      work_ += lockspace.sessions.size();
      for (const SessionId session : lockspace.sessions) {
        if (!ended.find(session)) late.parties.insert(late.parties.end(), base::value(session));
      }
    }
    late.missing = static_cast<std::uint32_t>(late.parties.size());
  } else {
    for (const auto& [session, participant] : ended.participants()) {
      late.parties.insert(party_of(barrier, session, participant.at.node));
    }
    // Only who had arrived can break a fixed one. A node comes again, a session does not.
    for (const Lost& lost : ended.lost()) {
      late.parties.insert(party_of(barrier, lost.session, lost.at.node));
    }
    const auto arrived = static_cast<std::uint32_t>(late.parties.size());
    late.missing = barrier.config.parties - std::min(barrier.config.parties, arrived);
  }
  late.room = static_cast<std::uint32_t>(late.told.size()) + late.missing;
  return late;
}

// A lower bound of Late::missing that does not visit the sessions of the lockspace.
std::size_t Table::missing_from(Barriers::iterator at, const Round& ended) const {
  const Config& config = at->second.config;
  if (!config.dynamic() || config.unit == Unit::node) return 0;
  const std::size_t members = lockspaces_.at(at->first.lockspace).sessions.size();
  return members - std::min(members, ended.participants().size());
}

// Where there is room for it: the parties of one user's barriers take as much as is left, at most.
void Table::remember(Barriers::iterator at, const Round& ended) {
  forget_late(at);
  const auto has_room = [&](std::size_t room) {
    const std::size_t own = users_.at(at->second.owner).remembered + room;
    return remembered_ + room <= limits_.places && own <= limits_.places - remembered_;
  };
  if (!has_room(ended.participants().size() + missing_from(at, ended))) return;
  Late late = late_of(at, ended);
  if (late.missing == 0 || MUTANT("barrier_late_untold")) return;
  if (has_room(late.room)) add_late(at, std::move(late));
}

void Table::add_late(Barriers::iterator at, Late late) {
  remembered_ += late.room;
  users_[at->second.owner].remembered += late.room;
  for (const SessionId session : late.told) {
    digest_ += digest_of_told(late.generation, session);
    sessions_[session].told.insert(at->first);
  }
  for (const Late::Party party : late.parties) digest_ += digest_of_party(late.generation, party);
  at->second.late = std::move(late);
}

void Table::forget_late(Barriers::iterator at) {
  if (!at->second.late) return;
  const Late late = *std::exchange(at->second.late, std::nullopt);
  remembered_ -= late.room;
  users_.at(at->second.owner).remembered -= late.room;
  for (const SessionId session : late.told) {
    digest_ -= digest_of_told(late.generation, session);
    const auto record = sessions_.find(session);
    record->second.told.erase(at->first);
    if (record->second.empty()) sessions_.erase(record);
  }
  for (const Late::Party party : late.parties) digest_ -= digest_of_party(late.generation, party);
}

bool Table::is_late(const Barrier& barrier, SessionId session, const Processor& at) {
  if (!barrier.late) return false;
  const bool named = barrier.late->parties.count(party_of(barrier, session, at.node)) != 0;
  if (barrier.config.dynamic()) return named || MUTANT("barrier_newcomer_is_late");
  return !named || MUTANT("barrier_told_is_late");
}

// Its arrival is a use of its own, which the same deaths have broken. True if all have heard.
bool Table::tell_late(Barriers::iterator at, const Arrive& request, Effects& effects) {
  const SessionId session = request.by.session;
  Late& late = *at->second.late;
  const OutcomeKey key{Generation{next_generation_}, Step::enter};
  ++next_generation_;
  Outcome outcome = outcome_of(at, key, Ending::participant_died);
  outcome.lost = late.lost;
  outcome.losses = late.losses;
  outcome.members.push_back({session, request.at, {}});
  outcomes_.add(std::move(outcome), {{session, request.by.request}});
  SessionRecord& record = sessions_[session];
  record.owed.insert(key);
  effects.push_back({Effect::Kind::arrived, Status::ok, session, request.by.request, key});
  effects.push_back({Effect::Kind::ended, Status::ok, session, request.by.request, key});

  const Late::Party party = party_of(at->second, session, request.at.node);
  if (late.told.insert(session).second) digest_ += digest_of_told(late.generation, session);
  record.told.insert(at->first);
  const bool was_named = late.parties.erase(party) != 0;
  if (was_named) digest_ -= digest_of_party(late.generation, party);
  if (!at->second.config.dynamic()) {
    late.parties.insert(party);
    digest_ += digest_of_party(late.generation, party);
  }
  if (late.missing > 0) --late.missing;
  if (late.missing > 0) return false;
  forget_late(at);
  return true;
}

// A session has ended. True if nobody is left who was told, or who has to be.
bool Table::bury_late(Barriers::iterator at, SessionId session) {
  if (!at->second.late) return false;
  Late& late = *at->second.late;
  const bool forgets = !MUTANT("barrier_break_remembered_for_ever");
  if (late.told.erase(session) != 0) {
    digest_ -= digest_of_told(late.generation, session);
    sessions_.at(session).told.erase(at->first);
    if (late.told.empty() && forgets) {
      forget_late(at);
      return true;
    }
  }
  return excuse_late(at);
}

// Who is no member any more need not hear of it. True if nobody is left.
bool Table::excuse_late(Barriers::iterator at) {
  const Barrier& barrier = at->second;
  if (!barrier.late || !barrier.config.dynamic()) return false;
  const Lockspace& lockspace = lockspaces_.at(at->first.lockspace);
  const auto is_member = [&](Late::Party party) {
    if (barrier.config.unit == Unit::session) {
      return lockspace.sessions.count(SessionId{party}) != 0;
    }
    const base::NodeId id{static_cast<std::uint32_t>(party)};
    const auto node = lockspace.nodes.lower_bound({id, base::Incarnation{}});
    return node != lockspace.nodes.end() && node->node == id;
  };
  Late& late = *at->second.late;
  work_ += late.parties.size();
  for (auto party = late.parties.begin(); party != late.parties.end();) {
    if (is_member(*party) || MUTANT("barrier_dead_are_late")) {
      ++party;
      continue;
    }
    digest_ -= digest_of_party(late.generation, *party);
    party = late.parties.erase(party);
    --late.missing;
  }
  if (late.missing > 0) return false;
  forget_late(at);
  return true;
}

// Of one that is there already.
void Table::set_owner(Barriers::iterator at, const std::optional<User>& owner) {
  const std::size_t remembered = at->second.late ? at->second.late->room : 0;
  const auto before = users_.find(at->second.owner);
  before->second.remembered -= remembered;
  if (--before->second.barriers == 0) users_.erase(before);
  at->second.owner = owner;
  Share& share = users_[owner];
  ++share.barriers;
  share.remembered += remembered;
}

}  // namespace barrier
