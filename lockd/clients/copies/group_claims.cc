#include "lockd/clients/copies/group_claims.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/mutant.h"
#include "lockd/clients/copies/copy_queries.h"

namespace lockd {
namespace {

using base::GrantVerdict;
using Purpose = base::GrantClaim::Purpose;

static_assert(kCopyNameBytesMax == evs::kProcessNameBytesMax);
static_assert(ClaimGroup::kCopiesMax == evs::kViewMembersMax);

constexpr std::size_t kClaimsUnderWayMax = 64;

std::string names_of(const std::vector<const CopyEntry*>& copies) {
  constexpr std::size_t kEnoughBytes = 150;
  std::string text;
  for (std::size_t i = 0; i < copies.size(); ++i) {
    if (text.size() >= kEnoughBytes)
      return text + " and " + std::to_string(copies.size() - i) + " more";
    const CopyEntry& copy = *copies[i];
    text += (i == 0 ? "" : ", ") + (copy.name.empty() ? "a member" : copy.name) + " (node " +
            base::to_string(copy.member.node.node) + ", pid " + std::to_string(copy.pid) + ")";
  }
  return text;
}

std::string advice_for(const base::GroupKey& group, const ClaimJudgement& judgement) {
  if (!judgement.missing.empty()) {
    return "the group waits for absent copies that may have confirmed writes: " +
           names_of(judgement.missing) +
           "; let them rejoin, or give up their writes with 'lockctl groups give-up " +
           name_of(group) + "'";
  }
  if (judgement.outcome == ClaimJudgement::Outcome::full) {
    return "the lock table is full, and cannot list more copies of groups for this user; use fewer "
           "members, or give up absent copies that 'lockctl groups' shows";
  }
  return "members that may have the group's state are present, but have not answered; check that "
         "the programs which 'lockctl groups " +
         name_of(group) + "' shows are running";
}

GrantVerdict::Outcome listing_of(const State& table, const base::GroupKey& group) {
  return table.group_copies().find(group) != nullptr ? GrantVerdict::Outcome::listed
                                                     : GrantVerdict::Outcome::unlisted;
}

}  // namespace

void GroupClaims::add(ConnectionId id, const base::GroupKey& group, const State* table) {
  const Outcome outcome = table != nullptr ? listing_of(*table, group) : Outcome::unknown;
  members_[id] = {group, instances_.id_of_member(id), outcome};
  Group& local = groups_[group];
  local.members.insert(id);
  if (local.told != outcome || outcome == Outcome::unknown) {
    local.told = Outcome::unknown;
    told_digest_.reset();
  }
  clients_.tell({{id}, GrantVerdict{{}, outcome}});
}

void GroupClaims::remove(ConnectionId id) {
  const auto member = members_.extract(id);
  if (!member) return;
  const auto group = groups_.find(member.mapped().group);
  group->second.members.erase(id);
  if (group->second.members.empty()) groups_.erase(group);
  // Without a table nothing empties the queue.
  if (ready_.size() > 2 * members_.size())
    std::erase_if(ready_, [this](ConnectionId one) { return !contains(one); });
}

void GroupClaims::claim(ConnectionId id, const base::GrantClaim& claim) {
  Member& member = members_.at(id);
  if (!member.claim) ready_.push_back(id);
  member.claim = claim;
}

void GroupClaims::tell_listings(const State& table) {
  for (auto& [group, local] : groups_) {
    const Outcome outcome = listing_of(table, group);
    if (std::exchange(local.told, outcome) == outcome) continue;
    InstanceNews news{{}, GrantVerdict{{}, outcome}};
    for (const ConnectionId id : local.members) {
      if (std::exchange(members_.at(id).told, outcome) != outcome) news.to.push_back(id);
    }
    clients_.tell(news);
  }
}

void GroupClaims::advance(Instant now, const State* table) {
  has_work_left_ = false;
  if (table == nullptr) return;
  if (const std::uint64_t number = replica_.tables_replaced(); table_number_ != number) {
    table_number_ = number;
    table_since_ = now.boot;
  }
  if (const std::uint64_t digest = table->group_copies().digest(); told_digest_ != digest) {
    told_digest_ = digest;
    tell_listings(*table);
  }
  // A generation is a fencing token, which a majority must first have reserved.
  if (!replica_.tokens_reserved()) return;
  std::erase_if(under_way_, [this](const auto& one) {
    if (replica_.is_pending(one.second.command)) return false;
    ready_.insert(ready_.end(), one.second.waiting.begin(), one.second.waiting.end());
    return true;
  });
  if (!instances_.processes().settled()) return;
  for (std::size_t work = 0; !ready_.empty(); ++work) {
    if (work >= config_.sessions_per_step) {
      has_work_left_ = true;
      return;
    }
    const auto member = members_.find(ready_.front());
    if (member != members_.end() && connections_.find(member->first) != nullptr &&
        !serve(now, *table, member->first, member->second, work))
      return;
    ready_.pop_front();
  }
}

// It returns false if the claim must wait until other commands have made room.
bool GroupClaims::serve(Instant now, const State& table, ConnectionId id, Member& member,
                        std::size_t& work) {
  if (const auto busy = under_way_.find(member.group); busy != under_way_.end()) {
    busy->second.waiting.push_back(id);
    return true;
  }
  if (under_way_.size() >= kClaimsUnderWayMax) return false;
  const auto* present = instances_.processes().members_of(member.group);
  const GroupRecord* record = table.group_copies().find(member.group);
  if (record == nullptr || record->view != member.claim->view ||
      member.claim->purpose == Purpose::ask)
    work += (present != nullptr ? present->size() : 0) +
            (record != nullptr ? record->entries.size() : 0);

  Decision decision = decide(now, table, id, member);
  if (auto* verdict = std::get_if<GrantVerdict>(&decision)) {
    verdict->view = member.claim->view;
    member.claim.reset();
    clients_.tell({{id}, std::move(*verdict)});
    return true;
  }
  if (const auto* give_up = std::get_if<UpdateCopies>(&decision)) {
    if (!replica_.submit(now, *give_up)) return false;
    member.claim->gives_up = false;
    connections_.report(CopiesGivenUp{member.group, give_up->cause, give_up->ends.size(),
                                      connections_.find(id)->wire.peer()});
  } else if (!replica_.submit(now, std::move(std::get<ClaimGroup>(decision)))) {
    return false;
  }
  under_way_[member.group] = {replica_.last_command(), {id}};
  return true;
}

// A record shows that some daemon has already waited.
bool GroupClaims::may_copies_return(Instant now, const State& table) const {
  return table.group_copies().all().empty() && !MUTANT("copies_no_window") &&
         now.boot - table_since_ <
             (table.cold() ? config_.copy_window_max : config_.copy_window_min);
}

ClaimGroup GroupClaims::command_for(ConnectionId id, const Member& member, bool with_copies) const {
  const base::GrantClaim& claim = *member.claim;
  ClaimGroup command{member.group,
                     claim.view,
                     claim.position,
                     claim.last_seen,
                     claim.knows_higher,
                     member.id,
                     connections_.find(id)->wire.peer().uid,
                     {}};
  if (!with_copies) return command;
  std::vector<base::MemberId> heard = claim.heard;
  if (!std::ranges::is_sorted(heard)) std::ranges::sort(heard);
  for (const auto& [other, process] : *instances_.processes().members_of(member.group)) {
    if (!process.has_state()) continue;
    command.copies.push_back({process.copy, other, process.pid, process.name,
                              other == member.id || std::ranges::binary_search(heard, other)});
  }
  return command;
}

GroupClaims::Decision GroupClaims::decide(Instant now, const State& table, ConnectionId id,
                                          const Member& member) const {
  const base::GrantClaim& claim = *member.claim;
  const evs::ProcessGroups& processes = instances_.processes();
  const evs::ProcessGroups::Members* present = processes.members_of(member.group);
  GrantVerdict postponed{{}, Outcome::postponed};
  if (!processes.uses_grants(member.group) || present == nullptr || !present->contains(member.id))
    return postponed;
  const bool asks = claim.purpose == Purpose::ask;
  if (!asks && !present->at(member.id).has_state()) return postponed;
  const GroupRecord* record = table.group_copies().find(member.group);
  if (record == nullptr && claim.purpose != Purpose::create)
    return GrantVerdict{{}, Outcome::unlisted};
  if (record == nullptr && may_copies_return(now, table)) return postponed;

  const bool is_repeated = !asks && record != nullptr && record->view == claim.view;
  ClaimGroup command = command_for(id, member, !is_repeated);
  if (asks) {
    // This is what a claim for an empty state would get in the latest view.
    command.view = {processes.ring(), UINT64_MAX, UINT64_MAX};
    command.position = {};
    command.last_seen = UINT64_MAX;
  }
  const ClaimJudgement judgement = table.group_copies().judge(command, processes.ring());
  if (!asks) {
    if (judgement.outcome == ClaimJudgement::Outcome::postponed) return postponed;
    if (judgement.outcome == ClaimJudgement::Outcome::grantable) return command;
    if (judgement.outcome == ClaimJudgement::Outcome::repeated)
      return GrantVerdict{{}, Outcome::granted, record->generation, record->is_gap};
  }
  if (asks && judgement.missing.empty()) return GrantVerdict{{}, Outcome::listed};
  UpdateCopies give_up{member.group, {}, {}, UpdateCopies::Cause::given_up};
  for (const CopyEntry* entry : judgement.missing) {
    if (claim.gives_up && !is_known_to_run(*entry, instances_) &&
        give_up.ends.size() < UpdateCopies::kEndsMax)
      give_up.ends.push_back({entry->id.number, entry->generation});
  }
  if (!give_up.ends.empty()) return give_up;
  std::string advice = advice_for(member.group, judgement);
  advice.resize(std::min(advice.size(), GrantVerdict::kAdviceBytesMax));
  return GrantVerdict{{}, Outcome::refused, 0, false, std::move(advice)};
}

}  // namespace lockd
