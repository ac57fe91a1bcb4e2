// ORPHAN across restarts: an orphan lock stays unless it is dropped, or expires while its node is
// away or has rebooted. A node counts as present from its first ordered command until it departs.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::note_presence(const Applied& applied) {
  if (applied.drops_orphans) last_drop_ = applied.place;
  for (const auto& [session, agent] : applied.behind_agents) sessions_[session].agent = agent;
  if (!applied.sender_boot) return;
  presence_[applied.sender.node] = {applied.place.epoch, *applied.sender_boot};
  boots_[applied.sender] = *applied.sender_boot;
}

void LockChecker::Impl::carry_presence_over(const Activation& activation) {
  if (activation.cold) return;
  for (auto& [node, presence] : presence_) {
    if (presence.epoch >= activation.donor_epoch && !contains(activation.departed, node))
      presence.epoch = activation.epoch;
  }
}

bool LockChecker::Impl::is_present(base::NodeId node, std::optional<std::uint64_t> boot) const {
  const auto found = presence_.find(node);
  return found != presence_.end() && found->second.epoch == frontier_.epoch &&
         found->second.boot == boot;
}

void LockChecker::Impl::decide_on_orphans(const Applied& applied, const OrderedEnd& end) {
  Session& session = sessions_[end.session];
  const auto boot = boot_of(session.at);
  const bool node_stayed_away = end.with_node && !is_present(session.at.node, boot);
  if (end.how == OrderedEnd::How::forced || node_stayed_away || session.revoked) {
    session.keeps_orphans = false;
  } else if (!session.ended) {
    session.keeps_orphans = boot.has_value();
    if (session.keeps_orphans) session.ended_by = applied.place;
  }
}

std::optional<std::uint64_t> LockChecker::Impl::boot_of(const Processor& daemon) const {
  const auto found = boots_.find(daemon);
  return found == boots_.end() ? std::nullopt : std::optional(found->second);
}

bool LockChecker::Impl::must_stay(LockName name) const {
  const Lock& lock = locks_.at(name);
  const Session& session = sessions_.at(name.session);
  return session.keeps_orphans && last_drop_ < session.ended_by && !lock.session_had_ended &&
         (lock.ordered_flags & base::lock_flag::persistent) != 0;
}

bool LockChecker::Impl::may_adopt(const Applied& applied, SessionId adopter, SessionId owner) {
  const Session& session = sessions_[owner];
  if (session.ended_by == OrderedPlace{} || contains(applied.unsettled, owner)) return false;
  if (session.revoked) return false;
  const auto boot = boot_of(session.at);
  if (boot && boot != presence_.at(session.at.node).boot) return false;
  return session.at.node == applied.sender.node ||
         (session.agent && session.agent == sessions_[adopter].agent);
}

}  // namespace sim
