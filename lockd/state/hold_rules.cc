#include "lockd/state/hold_rules.h"

#include <bit>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "lockd/state/shares.h"

namespace lockd {
namespace {

// One command looks for minimum holds among this many requests at the head of a queue.
constexpr std::size_t kHoldsEndedMax = 64;

}  // namespace

void HoldRules::on(const Step& step, const KeepLock& keep) {
  if (!core_.admit(step, keep.request)) return;
  const Session& session = *state_.find(keep.request.session);
  const bool ends = keep.milliseconds == KeepLock::kEnd;
  core_.answer(step, keep.request,
               ends ? end_own_holds(keep, step.effects)
                    : begin_hold(session, keep.request.id, keep, step.effects));
  core_.settle(0, step.effects);
}

Status HoldRules::begin_hold(const Session& session, RequestId request,
                             const liblock::operations::KeepLock& keep, Effects& effects) {
  const auto lock = state_.find_lock(session.id, keep.lock);
  if (!lock || !lock->granted || session.lease_state.revoked) return Status::no_such_lock;
  if (lock->mode != dlm::Mode::ex || lock->slots != 0 || !lock->range.whole() ||
      !keep.has_valid_time())
    return Status::invalid;
  const auto own = [&] { return holds_.count_of(session.at.node, session.uid); };
  if (!state_.lets_lock(session, 1) || storage_.waits().size() >= HoldStorage::kWaitsMax ||
      !lets_take(MinimumHolds::kHoldsMax, holds_.all().size(), 1, session.uid == 0, own)) {
    return Status::too_many_locks;
  }

  // The names of the view are valid only until the table changes.
  const std::string lockspace(base::text_of(lock->on.lockspace));
  const std::string resource(base::text_of(lock->on.resource));
  const dlm::ResourceName name{base::bytes_of(lockspace), base::bytes_of(resource)};
  const SessionId id{base::value(locks_.draw_token())};
  if (!queue_hold(id, name, changes_)) return Status::too_many_locks;
  holds_.add(id, {session.at.node, session.uid, session.pid, keep.milliseconds});
  effects.emplace_back(HoldChanged{{}, id});
  if (!state_.has(base::feature::stored_holds)) return Status::done;
  storage_.set_version(base::value(id));
  if (MUTANT("hold_confirmed_before_stored")) return Status::done;
  storage_.add_wait({session.id, request, id});
  return Status::storing;
}

bool HoldRules::queue_hold(SessionId id, const dlm::ResourceName& name, dlm::Effects& changes) {
  const base::LockFlags flags = MUTANT("hold_queues_last") ? 0 : base::lock_flag::head_of_queue;
  locks_.acquire(dlm::Acquire{{id, MinimumHold::kRequest}, name, dlm::Mode::ex, flags, {}, 0},
                 changes);
  return locks_.count_of(id) != 0;
}

// The session may have moved to another node since it set the hold.
Status HoldRules::end_own_holds(const KeepLock& keep, Effects& effects) {
  const Session& session = *state_.find(keep.request.session);
  const auto lock = state_.find_lock(session.id, keep.lock);
  if (!lock || !lock->granted) return Status::no_such_lock;
  if (lock->mode != dlm::Mode::ex || lock->slots != 0 || !lock->range.whole())
    return Status::invalid;
  const std::uint64_t version = storage_.version();
  for (const SessionId id : holds_on(lock->on)) {
    const MinimumHold& hold = *holds_.find(id);
    if (hold.uid == session.uid && hold.pid == session.pid) end_hold(id, effects);
  }
  return await_ends(keep.request, version);
}

Status HoldRules::await_ends(const Request& request, std::uint64_t version) {
  if (storage_.version() == version || MUTANT("hold_end_confirmed_before_stored"))
    return Status::done;
  storage_.add_wait({request.session, request.id, {}});
  return Status::storing;
}

void HoldRules::on(const Step& step, const HoldTick& tick) {
  const MinimumHold* known = holds_.find(tick.hold);
  if (known == nullptr || known->milliseconds_left != tick.milliseconds_left) return;
  shorten_hold(tick.hold, known->milliseconds_left - known->interval_milliseconds(), step.effects);
  if (!changes_.empty()) core_.settle(0, step.effects);
}

void HoldRules::shorten_hold(SessionId id, std::uint32_t milliseconds_left, Effects& effects) {
  if (milliseconds_left == 0) return end_hold(id, effects);
  MinimumHold hold = holds_.remove(id);
  hold.milliseconds_left = std::min(hold.milliseconds_left, milliseconds_left);
  holds_.add(id, hold);
  effects.emplace_back(HoldChanged{{}, id});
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
  if (!MUTANT("hold_end_not_stored")) draw_version();
  const auto lock = state_.find_lock(id, MinimumHold::kRequest);
  if (lock) locks_.release({lock->lock, lock->token, base::lock_flag::force, {}}, changes_);
}

// ---- Storing [safety rule 146] ----

void HoldRules::draw_version() {
  if (state_.has(base::feature::stored_holds))
    storage_.set_version(base::value(locks_.draw_token()));
}

// Holds without a version have begun before the cluster format rose.
void HoldRules::begin_epoch() {
  if (!MUTANT("hold_disks_outlast_epoch")) storage_.forget_disks();
  if (storage_.version() != 0 || holds_.all().empty()) return;
  draw_version();
  storage_.promise_all();
}

void HoldRules::on(const Step& step, const HoldsStored& stored) {
  storage_.note_disk({step.origin.node, std::bit_cast<StoreId>(stored.store)}, stored.version);
  storage_.count_disks(*state_.membership());
  answer_waits(step.effects);
}

// A request may have waited only for the disks of the wanted set.
void HoldRules::on(const Step& step, const HoldsOverdue& overdue) {
  if (!state_.has(base::feature::stored_holds)) return;
  if (!storage_.allows_change(*state_.membership())) core_.drop_wanted_members();
  storage_.count_disks(*state_.membership());
  storage_.give_up_to(overdue.version);
  answer_waits(step.effects);
}

void HoldRules::answer_waits(Effects& effects) {
  const std::size_t first = changes_.size();
  for (std::size_t answered = 0; answered < state_.limits().purge_step; ++answered) {
    const auto outcome = storage_.take_outcome();
    if (!outcome) break;
    const HoldStorage::Wait& wait = outcome->wait;
    if (!outcome->is_stored && holds_.find(wait.hold) != nullptr && !MUTANT("unstored_hold_stays"))
      end_hold(wait.hold, effects);
    answer_wait(wait, outcome->is_stored ? Status::done : Status::not_stored, effects);
  }
  if (changes_.size() != first) core_.settle(first, effects);
}

void HoldRules::answer_wait(const HoldStorage::Wait& wait, Status status, Effects& effects) {
  const Session* session = state_.find(wait.session);
  if (session == nullptr || session->ended()) return;
  const HttpSession* http = http_.find(wait.session);
  if (http == nullptr) {
    const Reply reply{wait.request, status};
    core_.revise_reply(*session, reply);
    effects.emplace_back(Replied{session->at, session->id, session->generation, reply});
  } else if (const HttpRequest* known = http->find(wait.request)) {
    HttpRequest request = *known;
    request.hold_status = status;
    http_.put(wait.session, wait.request, request);
    if (request.reports_hold && !request.ended) http_.add_event(wait.session, wait.request);
    effects.emplace_back(HttpChanged{{}, wait.session});
  }
}

// ---- Restoring [safety rule 148] ----

// A table that is not cold knows which holds exist, and needs only their times.
void HoldRules::on(const Step& step, const RestoreHolds& restore) {
  if (!storage_.is_restoring()) return;
  for (const RestoreHolds::Hold& restored : restore.holds) {
    if (holds_.find(restored.hold.id) != nullptr) {
      shorten_hold(restored.hold.id, restored.milliseconds_left, step.effects);
    } else if (state_.cold()) {
      restore_hold(restored, step.effects);
    }
  }
  core_.settle(0, step.effects);
  if (!restore.is_last) return;
  storage_.set_restoring(false);
  if (!state_.cold()) return;
  draw_version();
  storage_.promise_all();
}

// The id can be in use only if the voting records were rolled back, and the holds were not.
void HoldRules::restore_hold(const RestoreHolds::Hold& restored, Effects& effects) {
  const NamedHold& hold = restored.hold;
  const bool is_id_free = hold.id != kNobody && base::value(hold.id) < locks_.next_token() &&
                          state_.find_participant(hold.id) == nullptr;
  const liblock::operations::KeepLock keep{{}, restored.milliseconds_left};
  if (!is_id_free || !keep.has_valid_time() || holds_.all().size() == MinimumHolds::kHoldsMax)
    return;
  const dlm::ResourceName name{base::bytes_of(hold.lockspace), base::bytes_of(hold.resource)};
  if (!MUTANT("restored_hold_skips_cold_wait") && !core_.reserve_while_cold(name)) return;
  if (!queue_hold(hold.id, name, changes_)) return;
  holds_.add(hold.id, {hold.node, hold.uid, hold.pid, restored.milliseconds_left});
  effects.emplace_back(HoldChanged{{}, hold.id});

  // Behind the gate, the hold is not granted while the lockspace is closed [safety rule 151].
  const std::optional<SessionId> closed_by = state_.cold_failure_of(name.lockspace);
  if (closed_by && !MUTANT("restored_hold_passes_gate") &&
      !recovery_rules_.put_gate_first(*closed_by, name))
    end_hold(hold.id, effects);
}

}  // namespace lockd
