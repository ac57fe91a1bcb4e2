#include "lockd/state/hold_rules.h"

#include <string>
#include <vector>

#include "base/mutant.h"
#include "lockd/state/shares.h"

namespace lockd {
namespace {

// The id of a hold is its own session id, and this is that session's only request.
constexpr RequestId kRequestOfHold{1};

// One command looks for minimum holds among this many requests at the head of a queue.
constexpr std::size_t kHoldsEndedMax = 64;

}  // namespace

void HoldRules::on(const Step& step, const KeepLock& keep) {
  if (!core_.admit(step, keep.request)) return;
  const Session& session = *state_.find(keep.request.session);
  const bool ends = keep.milliseconds == KeepLock::kEnd;
  core_.answer(step, keep.request,
               ends ? end_own_holds(session, keep.lock, step.effects)
                    : begin_hold(session, keep, step.effects));
  core_.settle(0, step.effects);
}

Status HoldRules::begin_hold(const Session& session, const liblock::operations::KeepLock& keep,
                             Effects& effects) {
  const auto lock = state_.find_lock(session.id, keep.lock);
  if (!lock || !lock->granted || session.lease_state.revoked) return Status::no_such_lock;
  if (lock->mode != dlm::Mode::ex || lock->slots != 0 || !lock->range.whole() ||
      !keep.has_valid_time())
    return Status::invalid;
  const auto own = [&] { return holds_.count_of(session.at.node, session.uid); };
  if (!state_.lets_lock(session, 1) ||
      !lets_take(MinimumHolds::kHoldsMax, holds_.all().size(), 1, session.uid == 0, own)) {
    return Status::too_many_locks;
  }

  // The names of the view are valid only until the table changes.
  const std::string lockspace(base::text_of(lock->on.lockspace));
  const std::string resource(base::text_of(lock->on.resource));
  const dlm::ResourceName name{base::bytes_of(lockspace), base::bytes_of(resource)};
  const SessionId id{base::value(locks_.draw_token())};
  const base::LockFlags flags = MUTANT("hold_queues_last") ? 0 : base::lock_flag::head_of_queue;
  locks_.acquire(dlm::Acquire{{id, kRequestOfHold}, name, dlm::Mode::ex, flags, {}, 0}, changes_);
  if (locks_.count_of(id) == 0) return Status::too_many_locks;
  holds_.add(id, {session.at.node, session.uid, session.pid, keep.milliseconds});
  effects.emplace_back(HoldChanged{{}, id});
  return Status::done;
}

// The session may have moved to another node since it set the hold.
Status HoldRules::end_own_holds(const Session& session, RequestId request, Effects& effects) {
  const auto lock = state_.find_lock(session.id, request);
  if (!lock || !lock->granted) return Status::no_such_lock;
  if (lock->mode != dlm::Mode::ex || lock->slots != 0 || !lock->range.whole())
    return Status::invalid;
  for (const SessionId id : holds_on(lock->on)) {
    const MinimumHold& hold = *holds_.find(id);
    if (hold.uid == session.uid && hold.pid == session.pid) end_hold(id, effects);
  }
  return Status::done;
}

void HoldRules::on(const Step& step, const HoldTick& tick) {
  const MinimumHold* known = holds_.find(tick.hold);
  if (known == nullptr || known->milliseconds_left != tick.milliseconds_left) return;
  step.effects.emplace_back(HoldChanged{{}, tick.hold});
  MinimumHold hold = holds_.remove(tick.hold);
  hold.milliseconds_left -= hold.interval_milliseconds();
  if (hold.milliseconds_left > 0) return holds_.add(tick.hold, hold);
  release_hold(tick.hold);
  core_.settle(0, step.effects);
}

// The last hold comes first, so that ending them in this order grants none of them.
std::vector<SessionId> HoldRules::holds_on(const dlm::ResourceName& name) {
  work_.hold_search = 2 * kHoldsEndedMax;
  std::vector<SessionId> holds;
  locks_.visit_locks(name, locks_.find(name)->holders, kHoldsEndedMax,
                     [&](const dlm::LockView& lock) {
                       if (holds_.find(lock.lock.session) != nullptr)
                         holds.insert(holds.begin(), lock.lock.session);
                     });
  return holds;
}

void HoldRules::end_holds_on(const dlm::ResourceName& name, Effects& effects) {
  for (const SessionId id : holds_on(name)) end_hold(id, effects);
}

void HoldRules::end_hold(SessionId id, Effects& effects) {
  holds_.remove(id);
  effects.emplace_back(HoldChanged{{}, id});
  release_hold(id);
}

void HoldRules::release_hold(SessionId id) {
  const auto lock = state_.find_lock(id, kRequestOfHold);
  if (lock) locks_.release({lock->lock, lock->token, base::lock_flag::force, {}}, changes_);
}

}  // namespace lockd
