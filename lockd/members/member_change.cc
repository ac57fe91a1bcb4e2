#include "lockd/members/member_change.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "base/token_clock.h"
#include "evs/config.h"

namespace lockd {
namespace {

using Outcome = ChangePlan::Outcome;

std::string node_text(base::NodeId node) {
  return "node " + base::to_string(node);
}

std::string votes_text(std::uint32_t votes) {
  return std::to_string(votes) + (votes == 1 ? " vote" : " votes");
}

Member* find(MemberSet& set, base::NodeId node) {
  const auto at = std::find_if(set.members.begin(), set.members.end(),
                               [node](const Member& member) { return member.id == node; });
  return at == set.members.end() ? nullptr : &*at;
}

const Disk* disk_of(std::span<const Disk> disks, base::NodeId node) {
  const auto at = std::find_if(disks.begin(), disks.end(),
                               [node](const Disk& disk) { return disk.node == node; });
  return at == disks.end() ? nullptr : &*at;
}

ChangePlan refused(std::string why) {
  return {Outcome::refused, std::move(why), {}};
}

// With whom a change could not be undone, or anything else be decided: nobody [safety rule 35].
ChangePlan if_possible(const MemberSet& before, MemberSet next, std::span<const Disk> here,
                       const std::string& what) {
  if (votes_of(next) == 0) {
    return refused("no member would have a vote; give one to another node first");
  }
  if (bytes_of(next) > kMemberSetBytesMax) {
    return refused("the combined names and addresses of all members are too long; the limit is " +
                   std::to_string(kMemberSetBytesMax) + " bytes");
  }
  if (!is_majority(next, here) && !MUTANT("change_into_standstill")) {
    std::vector<base::NodeId> present;
    std::vector<base::NodeId> missing;
    for (const Member& member : next.members) {
      if (member.votes == 0 || member.joining) continue;
      const Disk* disk = disk_of(here, member.id);
      (disk != nullptr && disk->store == member.store ? present : missing).push_back(member.id);
    }
    return refused(what + " there would be " + votes_text(votes_of(next)) + " with " +
                   std::to_string(majority_of(next)) + " needed, but " +
                   (present.empty() ? "none" : "only " + nodes_in_words(present)) +
                   (present.size() == 1 ? " is" : " are") + " present and able to vote. Start " +
                   nodes_in_words(missing) + " first, or remove " +
                   (missing.size() == 1 ? "it" : "one of them"));
  }
  // As it will be when who is let in has the table, and votes.
  MemberSet later = next;
  std::vector<Disk> then(here.begin(), here.end());
  for (Member& member : later.members) {
    if (std::exchange(member.joining, false)) then.push_back({member.id, {}});
  }
  std::string text = outlook(later, then);
  if (votes_of(later) > votes_of(before) && votes_of(later) % 2 == 0) {
    text += ". An odd number of votes is better: one more vote would not raise the quorum";
  }
  return {Outcome::possible, std::move(text), std::move(next)};
}

std::vector<std::string> addresses_of(const MemberWish& wish) {
  std::vector<std::string> addresses = {wish.address};
  if (!wish.second_address.empty()) addresses.push_back(wish.second_address);
  return addresses;
}

// Why a node can not have this name; empty if it can.
std::string name_fault(const MemberWish& wish, const MemberSet& set) {
  if (!base::is_node_name(wish.name)) {
    return "a node name must have 1 to " + std::to_string(base::kNodeNameBytesMax) +
           " printable ASCII characters, and no spaces";
  }
  for (const Member& member : set.members) {
    if (member.id == wish.node || !base::is_same_node_name(member.name, wish.name)) continue;
    const std::string other = node_text(member.id);
    return other + " already has the name " + member.name + "; choose another one, or rename " +
           other + " first";
  }
  return "";
}

ChangePlan add_node(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  if (const Member* member = set.find(wish.node)) {
    const std::vector<std::string>& known = member->addresses;
    if (!known.empty() && std::ranges::find(known, wish.address) == known.end()) {
      return refused(
          node_text(wish.node) + " is already a member, at " + known.front() +
          ". To add a different machine, choose an id that \"lockctl members\" does not show, and "
          "set it up again with --id; if the node has moved, use set-addresses");
    }
    if (!wish.name.empty() && member->name != wish.name) {
      return refused(node_text(wish.node) +
                     " is already a member; to change its name, use set-name");
    }
    if (!member->joining) return {Outcome::fulfilled, node_text(wish.node) + " is a member", {}};
    return {Outcome::under_way,
            node_text(wish.node) + (disk_of(here, wish.node) != nullptr
                                        ? " has joined and is loading the lock table"
                                        : " is listed but has not joined yet: start lockd there"),
            {}};
  }
  if (set.members.size() >= evs::kMembersMax) {
    return refused("a cluster can have at most " + std::to_string(evs::kMembersMax) +
                   " members; remove one first");
  }
  if (!wish.name.empty()) {
    if (std::string fault = name_fault(wish, set); !fault.empty()) return refused(std::move(fault));
  }
  Member member;
  member.id = wish.node;
  member.votes = wish.votes;
  member.witness = wish.witness;
  member.joining = true;
  member.name = wish.name;
  member.addresses = addresses_of(wish);
  member.placed = member.addresses.size() > 1;
  member.replaced = std::ranges::count(set.settings.former_members, wish.node) > 0;
  MemberSet next = successor_of(set);
  const auto place = std::find_if(next.members.begin(), next.members.end(),
                                  [&](const Member& other) { return other.id > wish.node; });
  next.members.insert(place, std::move(member));
  next.change = node_text(wish.node) + " was added by " + wish.by;
  return if_possible(set, std::move(next), here, "with " + node_text(wish.node));
}

ChangePlan remove(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  if (set.find(wish.node) == nullptr) {
    if (std::ranges::count(set.settings.former_members, wish.node) == 0) {
      return refused(
          node_text(wish.node) +
          " is not a member, and was not removed recently; check the id with lockctl members");
    }
    return {Outcome::fulfilled, node_text(wish.node) + " is not a member", {}};
  }
  if (set.members.size() == 1) {
    return refused(node_text(wish.node) +
                   " is the only member; stop its daemon if the cluster is not needed any more");
  }
  MemberSet next = successor_of(set);
  std::erase_if(next.members, [&](const Member& member) { return member.id == wish.node; });
  std::vector<base::NodeId>& former = next.settings.former_members;
  std::erase(former, wish.node);
  if (former.size() == kFormerMembersMax) former.erase(former.begin());
  former.push_back(wish.node);
  next.change = node_text(wish.node) + " was removed by " + wish.by;
  return if_possible(set, std::move(next), here, "without " + node_text(wish.node));
}

ChangePlan replace(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const Member* member = set.find(wish.node);
  if (member == nullptr) {
    return refused(node_text(wish.node) + " is not a member; see lockctl members add");
  }
  const Disk* disk = disk_of(here, wish.node);
  if (disk == nullptr) {
    return refused(node_text(wish.node) +
                   " is absent. Create a voting record there with lockd init --join, start lockd, "
                   "and try again");
  }
  if (disk->store == member->store) {
    return {Outcome::fulfilled,
            node_text(wish.node) + " is already registered with its current disk",
            {}};
  }
  MemberSet next = successor_of(set);
  find(next, wish.node)->store = disk->store;
  next.change = node_text(wish.node) + " got its vote for a new disk by " + wish.by;
  return if_possible(set, std::move(next), here, "with the new disk");
}

ChangePlan set_votes(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const Member* member = set.find(wish.node);
  if (member == nullptr) {
    return refused(node_text(wish.node) + " is not a member; see lockctl members add");
  }
  const std::string has = " has " + votes_text(wish.votes);
  if (member->votes == wish.votes) return {Outcome::fulfilled, node_text(wish.node) + has, {}};
  MemberSet next = successor_of(set);
  // Who had no vote has promised nothing, and has its vote with the disk of today.
  const Disk* disk = disk_of(here, wish.node);
  if (member->votes == 0 && disk != nullptr) find(next, wish.node)->store = disk->store;
  find(next, wish.node)->votes = wish.votes;
  next.change = node_text(wish.node) + " got " + votes_text(wish.votes) + " by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

ChangePlan set_sessions(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const std::string limit =
      wish.sessions == 0 ? "the usual number of" : "up to " + std::to_string(wish.sessions);
  const std::string what = "each user may have " + limit + " sessions on a node";
  if (set.settings.sessions_per_user == wish.sessions) return {Outcome::fulfilled, what, {}};
  MemberSet next = successor_of(set);
  next.settings.sessions_per_user = wish.sessions;
  next.change = what + ", by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

// "rule 3 was added", or what else makes these rules of those.
std::string change_of(std::span<const base::AccessRule> before,
                      std::span<const base::AccessRule> after) {
  const auto [was, is] = std::ranges::mismatch(before, after);
  const auto number = std::to_string(is - after.begin() + 1);
  const auto old = static_cast<std::size_t>(before.end() - was);
  const auto fresh = static_cast<std::size_t>(after.end() - is);
  if (fresh == old + 1 && std::equal(was, before.end(), is + 1))
    return "rule " + number + " was added";
  if (old == fresh + 1 && std::equal(is, after.end(), was + 1))
    return "rule " + number + " was removed";
  return "the rules were changed";
}

ChangePlan set_rules(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const std::size_t count = wish.rules.size();
  const std::string there_are =
      count == 1 ? "there is 1 rule" : "there are " + std::to_string(count) + " rules";
  if (set.settings.rules == wish.rules) return {Outcome::fulfilled, there_are, {}};
  if (count > base::kAccessRulesMax) {
    return refused("a cluster can have at most " + std::to_string(base::kAccessRulesMax) +
                   " rules; remove one first");
  }
  if (const std::size_t bytes = base::bytes_of(wish.rules); bytes > base::kAccessRulesBytesMax) {
    return refused("the rules would take " + std::to_string(bytes) +
                   " bytes in total; the limit is " + std::to_string(base::kAccessRulesBytesMax) +
                   ". Remove some, or combine several into one with '*'");
  }
  MemberSet next = successor_of(set);
  next.settings.rules = wish.rules;
  next.change = change_of(set.settings.rules, wish.rules) + " by " + wish.by;
  ChangePlan plan = if_possible(set, std::move(next), here, "after this change");
  if (plan.outcome == Outcome::possible) plan.text = "after this change, " + there_are;
  return plan;
}

ChangePlan change_ban(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  if (!base::is_agent_name(wish.name))
    return refused("an agent name must consist of 1 to 64 letters, digits, '.', '-' and '_'");
  const bool bans = wish.kind == MemberWish::Kind::ban;
  const std::string agent = "agent " + wish.name;
  const std::string state = agent + (bans ? " is banned" : " is not banned");
  MemberSet next = successor_of(set);
  std::vector<base::AgentBan>& list = next.settings.bans;
  const bool was_banned = std::erase(list, base::AgentBan{wish.name}) > 0;
  if (was_banned == bans) return {Outcome::fulfilled, state, {}};
  if (bans) list.push_back({wish.name});
  if (list.size() > base::kAgentBansMax || base::bytes_of(list) > base::kAgentBansBytesMax) {
    return refused("a cluster can have at most " + std::to_string(base::kAgentBansMax) +
                   " bans, with " + std::to_string(base::kAgentBansBytesMax) +
                   " bytes in total; lift the bans on expired certificates first");
  }
  next.change = agent + (bans ? " was banned by " : " was unbanned by ") + wish.by;
  ChangePlan plan = if_possible(set, std::move(next), here, "after this change");
  if (plan.outcome == Outcome::possible) plan.text = "after this change, " + state;
  return plan;
}

ChangePlan raise_tokens(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  if (wish.token_floor > base::kTokenFloorMax)
    return refused("the lower bound must be at most " + std::to_string(base::kTokenFloorMax));
  const std::string bound = std::to_string(wish.token_floor);
  const std::string state = "new fencing tokens are above " + bound;
  if (set.settings.token_floor >= wish.token_floor) return {Outcome::fulfilled, state, {}};
  MemberSet next = successor_of(set);
  next.settings.token_floor = wish.token_floor;
  next.change = "the fencing tokens were raised above " + bound + " by " + wish.by;
  ChangePlan plan = if_possible(set, std::move(next), here, "after this change");
  if (plan.outcome == Outcome::possible) plan.text = "after this change, " + state;
  return plan;
}

ChangePlan set_retention(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const bool retains = wish.kind == MemberWish::Kind::retain;
  if (retains && wish.lockspace.exceptions && !wish.lockspace.dead_writers)
    return refused("--exceptions needs --dead-writers");
  MemberSet next = successor_of(set);
  auto& marks = next.settings.retaining;
  std::erase_if(marks, [&](const auto& mark) { return mark.name == wish.lockspace.name; });
  if (retains) marks.push_back(wish.lockspace);
  std::ranges::sort(marks, {}, &base::RetainingLockspace::name);
  const std::string state =
      retains ? "the lockspace retains locks" : "the lockspace does not retain locks";
  if (marks == set.settings.retaining) return {Outcome::fulfilled, state, {}};
  if (marks.size() > base::kRetainingLockspacesMax) {
    return refused("at most " + std::to_string(base::kRetainingLockspacesMax) +
                   " lockspaces can retain locks; remove the mark from one that is no longer used");
  }
  next.change = "the retaining lockspaces were changed by " + wish.by;
  ChangePlan plan = if_possible(set, std::move(next), here, "after this change");
  if (plan.outcome == Outcome::possible) plan.text = "after this change, " + state;
  return plan;
}

ChangePlan set_addresses(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const Member* member = set.find(wish.node);
  if (member == nullptr) {
    return refused(node_text(wish.node) + " is not a member; see lockctl members add");
  }
  const std::vector<std::string> addresses = addresses_of(wish);
  if (member->placed && member->addresses == addresses) {
    return {Outcome::fulfilled, node_text(wish.node) + " has these addresses", {}};
  }
  MemberSet next = successor_of(set);
  find(next, wish.node)->addresses = addresses;
  find(next, wish.node)->placed = true;
  next.change = node_text(wish.node) + " got other addresses by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

ChangePlan set_name(const MemberWish& wish, const MemberSet& set, std::span<const Disk> here) {
  const Member* member = set.find(wish.node);
  if (member == nullptr) {
    return refused(node_text(wish.node) + " is not a member; see lockctl members add");
  }
  if (std::string fault = name_fault(wish, set); !fault.empty()) return refused(std::move(fault));
  if (member->name == wish.name) {
    return {Outcome::fulfilled, node_text(wish.node) + " has the name " + wish.name, {}};
  }
  MemberSet next = successor_of(set);
  find(next, wish.node)->name = wish.name;
  next.change = node_text(wish.node) + " got the name " + wish.name + " by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

ChangePlan change_callers(const MemberWish& wish, const MemberSet& set,
                          std::span<const Disk> here) {
  auto api = base::changed(set.settings.lock_api, wish.callers);
  if (!api) return refused(std::move(api.error()));
  if (*api == set.settings.lock_api) return {Outcome::fulfilled, "the callers are as wanted", {}};
  MemberSet next = successor_of(set);
  next.settings.lock_api = std::move(*api);
  const base::LockApiChange& change = wish.callers;
  const std::string what =
      !change.removed.empty()    ? "a token of " + change.removed.front().caller + " was removed"
      : change.added.size() == 1 ? "a token of " + change.added.front().caller + " was added"
      : !change.added.empty()    ? "the tokens of callers were restored"
      : change.listener          ? "the settings of the lock API were changed"
                                 : "the authorities of the lock API were changed";
  next.change = what + " by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

// Each setting passes the checks of its own command, but only the final set is proposed. An old
// export must not take away a protection that was added since, so bans and marks only accumulate.
ChangePlan restore_settings(const MemberWish& wish, const MemberSet& set,
                            std::span<const Disk> here) {
  MemberSet next = successor_of(set);
  std::string refusal;
  const auto take = [&](ChangePlan step) {
    if (step.outcome == Outcome::refused && refusal.empty()) refusal = std::move(step.text);
    if (!step.set) return;
    next.members = std::move(step.set->members);
    next.settings = std::move(step.set->settings);
  };
  // The old names go first, because nodes may have swapped them.
  for (Member& member : next.members) {
    if (wish.names.contains(member.id)) member.name.clear();
  }
  if (wish.rules != set.settings.rules) take(set_rules(wish, next, here));
  if (wish.sessions != set.settings.sessions_per_user) take(set_sessions(wish, next, here));
  MemberWish part;
  for (const auto& [node, name] : wish.names) {
    part.node = node;
    part.name = name;
    take(set_name(part, next, here));
  }
  part.kind = MemberWish::Kind::ban;
  for (const base::AgentBan& ban : wish.bans) {
    part.name = ban.name;
    take(change_ban(part, next, here));
  }
  part.kind = MemberWish::Kind::retain;
  for (const base::RetainingLockspace& mark : wish.retaining) {
    part.lockspace = mark;
    for (const base::RetainingLockspace& current : next.settings.retaining) {
      if (current.name != mark.name) continue;
      part.lockspace.dead_writers |= current.dead_writers;
      part.lockspace.repair |= current.repair;
      part.lockspace.exceptions |= current.exceptions;
      part.lockspace.trust_exits |= current.trust_exits;
      part.lockspace.members_only |= current.members_only;
    }
    take(set_retention(part, next, here));
  }
  if (!refusal.empty()) return refused(refusal + ". Nothing was restored");
  if (next.members == set.members && next.settings == set.settings)
    return {Outcome::fulfilled, "the cluster has these settings", {}};
  next.change = "the settings were restored by " + wish.by;
  return if_possible(set, std::move(next), here, "after this change");
}

}  // namespace

MemberSet successor_of(const MemberSet& set) {
  MemberSet next = set;
  ++next.version;
  next.after = set.id;
  next.id = 0;
  return next;
}

ChangePlan plan_change(const MemberWish& wish, const Membership& membership,
                       std::span<const Disk> here, bool done) {
  const MemberSet& set = *membership.in_force;
  if (membership.wanted != nullptr) {
    return {Outcome::under_way, "a change is under way: " + membership.wanted->change, {}};
  }
  ChangePlan plan;
  switch (wish.kind) {
    case MemberWish::Kind::add:
      plan = add_node(wish, set, here);
      break;
    case MemberWish::Kind::remove:
      plan = remove(wish, set, here);
      break;
    case MemberWish::Kind::replace:
      plan = replace(wish, set, here);
      break;
    case MemberWish::Kind::set_votes:
      plan = set_votes(wish, set, here);
      break;
    case MemberWish::Kind::set_addresses:
      plan = set_addresses(wish, set, here);
      break;
    case MemberWish::Kind::set_sessions:
      plan = set_sessions(wish, set, here);
      break;
    case MemberWish::Kind::set_rules:
      plan = set_rules(wish, set, here);
      break;
    case MemberWish::Kind::set_name:
      plan = set_name(wish, set, here);
      break;
    case MemberWish::Kind::retain:
    case MemberWish::Kind::stop_retaining:
      plan = set_retention(wish, set, here);
      break;
    case MemberWish::Kind::raise_tokens:
      plan = raise_tokens(wish, set, here);
      break;
    case MemberWish::Kind::restore:
      plan = restore_settings(wish, set, here);
      break;
    case MemberWish::Kind::change_callers:
      plan = change_callers(wish, set, here);
      break;
    case MemberWish::Kind::ban:
    case MemberWish::Kind::unban:
      plan = change_ban(wish, set, here);
      break;
  }
  // What was wished for is no reason to complain.
  if (plan.outcome == Outcome::possible && wish.from && *wish.from != set.version &&
      !MUTANT("version_not_compared")) {
    return refused("the members have changed since version " + std::to_string(*wish.from) + ": " +
                   set.change + ". Review version " + std::to_string(set.version) +
                   " and try again");
  }
  // What came into force is not over before a majority has it on disk.
  if (!done && (plan.outcome == Outcome::fulfilled || plan.outcome == Outcome::possible)) {
    return {Outcome::under_way, "version " + std::to_string(set.version) + " is being written", {}};
  }
  return plan;
}

std::string address_clash(const MemberWish& wish, const MemberSet& set) {
  if (wish.address == wish.second_address) {
    return "both addresses are " + wish.address + "; specify one on each network";
  }
  for (const Member& member : set.members) {
    if (member.id == wish.node) continue;
    for (const std::string& address : member.addresses) {
      if (address != wish.address && address != wish.second_address) continue;
      const std::string other = node_text(member.id);
      return other + " has the address " + address +
             "; choose another one, or change the address of " + other + " first";
    }
  }
  return "";
}

void learn_name(MemberSet& set, base::NodeId node, const std::string& told) {
  Member* const member = find(set, node);
  if (member == nullptr || !member->name.empty() || !base::is_node_name(told)) return;
  const bool taken = std::any_of(set.members.begin(), set.members.end(), [&](const Member& other) {
    return base::is_same_node_name(other.name, told);
  });
  if (!taken && bytes_of(set) + told.size() <= kMemberSetBytesMax) member->name = told;
}

bool may_change_by_itself(const Membership& membership) {
  const MemberSet& set = *membership.in_force;
  const bool is_held = set.settings.holds_format && !MUTANT("format_hold_ends_with_its_node");
  const auto reads_more = [&](const auto& one) { return one.second > set.format; };
  return std::ranges::any_of(set.members, &Member::joining) ||
         (!is_held && std::ranges::any_of(membership.reads, reads_more));
}

std::optional<MemberSet> next_by_itself(const Membership& membership, std::span<const Disk> holders,
                                        std::span<const Disk> here) {
  MemberSet next = successor_of(*membership.in_force);
  for (Member& member : next.members) {
    const Disk* disk = disk_of(holders, member.id);
    if (!member.joining || disk == nullptr) continue;
    member.joining = false;
    member.store = disk->store;
    next.change = node_text(member.id) + " has the table and votes";
    return is_majority(next, here) ? std::optional(next) : std::nullopt;
  }
  if (next.settings.holds_format && !MUTANT("format_hold_ends_with_its_node")) return std::nullopt;
  const auto can_more = [&](const Member& member) {
    const auto reads = membership.reads.find(member.id);
    const bool away = disk_of(here, member.id) == nullptr;
    if (away && MUTANT("format_rises_without_the_absent")) return true;
    return reads != membership.reads.end() && reads->second > next.format;
  };
  if (!std::all_of(next.members.begin(), next.members.end(), can_more)) return std::nullopt;
  ++next.format;
  next.change = "all members read format " + std::to_string(next.format);
  return next;
}

MemberSet with_format_hold(const MemberSet& set, bool held) {
  MemberSet next = successor_of(set);
  next.settings.holds_format = held;
  next.change = held ? "the cluster format was held" : "the update was confirmed";
  return next;
}

std::string outlook(const MemberSet& set, std::span<const Disk> here) {
  std::vector<std::uint32_t> votes;  // Of those who are here.
  std::vector<base::NodeId> away;
  std::vector<base::NodeId> new_disks;
  std::uint32_t left = 0;
  for (const Member& member : set.members) {
    if (member.joining || member.votes == 0) continue;
    const Disk* disk = disk_of(here, member.id);
    if (disk == nullptr || disk->store != member.store) {
      (disk == nullptr ? away : new_disks).push_back(member.id);
      continue;
    }
    votes.push_back(member.votes);
    left += member.votes;
  }
  std::sort(votes.begin(), votes.end(), std::greater<>());
  std::size_t may_fail = 0;
  while (may_fail < votes.size() && left >= majority_of(set) + votes[may_fail]) {
    left -= votes[may_fail++];
  }
  std::string text =
      votes_text(votes_of(set)) + ", " + std::to_string(majority_of(set)) + " needed. ";
  text += may_fail == 0   ? "No voting node can fail"
          : may_fail == 1 ? "One node can fail"
                          : "Any " + std::to_string(may_fail) + " nodes can fail";
  if (!away.empty())
    text += " while " + nodes_in_words(away) + (away.size() == 1 ? " is" : " are") + " absent";
  if (new_disks.empty()) return text;
  return text + ". The new disk of " + nodes_in_words(new_disks) +
         " has no vote; see lockctl members replace";
}

std::string nodes_in_words(std::span<const base::NodeId> nodes) {
  if (nodes.size() == 1) return node_text(nodes.front());
  std::string text = "nodes";
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    text += i == 0 ? " " : i + 1 == nodes.size() ? " and " : ", ";
    text += base::to_string(nodes[i]);
  }
  return text;
}

}  // namespace lockd
