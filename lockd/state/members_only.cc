#include "lockd/state/members_only.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {
namespace {

bool restricts(const MemberSet& set, base::Bytes lockspace) {
  return std::ranges::any_of(set.settings.retaining, [&](const base::RetainingLockspace& mark) {
    return mark.members_only && std::ranges::equal(base::bytes_of(mark.name), lockspace);
  });
}

bool runs_on_member(const MemberSet& set, const Session& session) {
  const Member* member = set.find(session.at.node);
  return member != nullptr && member->machine != 0 && member->machine == session.host.machine;
}

// Whether this session may still be writing in the lockspace, or stands for one that may.
bool may_write(const State& table, const Session& session, const std::string& lockspace) {
  if (const Failure* failure = table.failures().find(session.id))
    return failure->lockspace == lockspace && (!failure->harmless || failure->open);
  return session.is_of_client() && table.locks().holds_in(session.id, base::bytes_of(lockspace));
}

bool keeps_machine(const MemberSet& set, const MemberSet& next, base::NodeId node) {
  const Member* before = set.find(node);
  const Member* after = next.find(node);
  return before == nullptr || (after != nullptr && after->machine == before->machine);
}

std::string machine_must_stay(base::NodeId node, const std::string& lockspace) {
  return "the machine of node " + base::to_string(node) +
         " has locks or unconfirmed failures in the lockspace " + lockspace +
         ", which is for members only; stop its programs, or fence it, and see lockctl failures";
}

std::string why_option_hides_holders(const State& table, const MemberSet& next,
                                     const std::string& name) {
  const MemberSet& set = *table.membership()->in_force;
  const bool is_new = !restricts(set, base::bytes_of(name));
  const auto stays = [&](const Member& member) { return keeps_machine(set, next, member.id); };
  if (is_new ? MUTANT("members_only_set_early")
             : std::ranges::all_of(set.members, stays) || MUTANT("member_leaves_unconfirmed"))
    return {};
  if (const auto cold = table.cold_failure_of(base::bytes_of(name))) {
    if (is_new) return "the lockspace " + name + " has had a cold start; recover it first";
    for (const base::NodeId node : table.failures().find(*cold)->awaited) {
      if (!keeps_machine(set, next, node)) return machine_must_stay(node, name);
    }
  }
  if (is_new && table.has_cached_locks_in(name)) {
    return "the lockspace " + name +
           " has cached locks; let it retain locks without --members-only first, and then add the "
           "option";
  }
  for (const auto& [id, session] : table.sessions()) {
    if (runs_on_member(next, session) || !may_write(table, session, name)) continue;
    if (session.failed() && table.failures().find(id)->holder == kNobody) continue;
    if (!is_new) return machine_must_stay(session.at.node, name);
    return "the lockspace " + name +
           " has a holder or an unconfirmed failure that is not on a member's machine; stop that "
           "program, and see lockctl failures";
  }
  return {};
}

}  // namespace

bool is_for_members_only(const State& table, base::Bytes lockspace) {
  const MemberSetPtr& wanted = table.membership()->wanted;
  return restricts(*table.membership()->in_force, lockspace) ||
         (wanted != nullptr && restricts(*wanted, lockspace));
}

bool admits_holder(const State& table, const Session& session, base::Bytes lockspace) {
  if (!is_for_members_only(table, lockspace) || MUTANT("members_only_admits_all")) return true;
  const auto admits = [&](const MemberSetPtr& set) {
    return set == nullptr || !restricts(*set, lockspace) || runs_on_member(*set, session);
  };
  return admits(table.membership()->in_force) && admits(table.membership()->wanted);
}

bool holds_where_only_members_may(const State& table, SessionId session) {
  const auto holds = [&](const base::RetainingLockspace& mark) {
    return mark.members_only && table.locks().holds_in(session, base::bytes_of(mark.name));
  };
  const MemberSetPtr& wanted = table.membership()->wanted;
  return std::ranges::any_of(table.retaining(), holds) ||
         (wanted != nullptr && std::ranges::any_of(wanted->settings.retaining, holds));
}

std::string why_change_hides_holders(const State& table, const MemberSet& next) {
  for (const base::RetainingLockspace& mark : next.settings.retaining) {
    if (!mark.members_only) continue;
    if (std::string why = why_option_hides_holders(table, next, mark.name); !why.empty())
      return why;
  }
  return {};
}

bool record_machines(const State& table, MemberSet& next) {
  if (next.settings.retaining.empty()) return false;
  bool has_changed = false;
  for (Member& member : next.members) {
    const MachineId announced = table.machines().of(member.id).announced.machine;
    if (member.joining || announced == 0 || announced == member.machine) continue;
    const Member before = member;
    member.replaced = member.replaced || member.machine != 0;
    member.machine = announced;
    if (bytes_of(next) <= kMemberSetBytesMax &&
        (before.machine == 0 || why_change_hides_holders(table, next).empty())) {
      has_changed = true;
    } else {
      member = before;
    }
  }
  return has_changed;
}

}  // namespace lockd
