#include "lockd/state/orphan_rules.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "base/mutant.h"

namespace lockd {

void OrphanRules::on(const Step& step, const DropOrphans& drop) {
  if (!core_.admit(step, drop.request)) return;
  const Session& by = *state_.find(drop.request.session);
  const bool in_one = !drop.lockspace.empty();
  std::vector<SessionId> dropped;
  bool permitted = true;
  const SessionTable& sessions = state_.session_table();
  std::vector<SessionId> closed(sessions.bequeathed().begin(), sessions.bequeathed().end());
  work_.others += sessions.orphans().size();
  std::ranges::copy_if(sessions.orphans(), std::back_inserter(closed),
                       [&](SessionId id) { return state_.find(id)->awaits_node(); });
  for (const SessionId id : closed) {
    ++work_.others;
    const Session& session = *state_.find(id);
    const bool named = drop.node == by.at.node ? state_.is_on_machine_of(session, drop.node, by.uid)
                                               : session.at.node == drop.node;
    if (!named) continue;
    if (drop.pid != 0 && session.pid != drop.pid) continue;
    // These locks are about to be retained, unless their node returns [safety rule 101].
    const auto is_retained = [&](const base::RetainingLockspace& mark) {
      return (!in_one || mark.name == drop.lockspace) &&
             locks_.holds_in(id, base::bytes_of(mark.name));
    };
    if (session.awaits_node() && std::ranges::any_of(state_.retaining(), is_retained) &&
        !MUTANT("retention_purge_takes_absent_orphans"))
      continue;
    if (by.may_speak_for(session.uid)) {
      dropped.push_back(id);
    } else {
      permitted = false;
    }
  }
  for (const SessionId id : dropped) {
    if (MUTANT("state_orphans_not_dropped")) continue;
    if (in_one && !MUTANT("state_orphans_dropped_everywhere")) {
      drops_.emplace(id, drop.lockspace);
    } else {
      core_.drop_all(*state_.find(id), step.effects);
    }
  }
  core_.answer(step, drop.request, permitted ? Status::done : Status::not_permitted);
  core_.on(step, Purge{});
}

// A session that has no locks left has ended for good.
std::size_t OrphanRules::drop_some(std::size_t budget, Effects& effects) {
  const auto [id, lockspace] = *drops_.begin();
  const std::size_t before = changes_.size();
  const Session* session = state_.find(id);
  const bool there = session && (session->bequeathed() || session->awaits_node());
  const bool all =
      !there || locks_.release_orphans(id, base::bytes_of(lockspace), budget, changes_);
  const std::size_t used = changes_.size() - before;
  core_.settle(before, effects);
  if (all) drops_.erase({id, lockspace});
  if (all && there && locks_.count_of(id) == 0) core_.drop_all(*session, effects);
  return std::max<std::size_t>(used, 1);
}

}  // namespace lockd
