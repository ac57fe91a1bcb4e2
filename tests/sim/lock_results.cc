// RES: a program receives every field of a result as the order computed it, whichever way it
// arrives.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::note_results(const Applied& applied) {
  using Kind = dlm::Effect::Kind;
  for (const OrderedEffect& ordered : applied.effects) {
    const dlm::Effect& effect = ordered.effect;
    const bool refused =
        effect.status == dlm::Status::would_block || effect.status == dlm::Status::deadlock;
    const bool ends = refused || effect.kind == Kind::granted || effect.kind == Kind::cancelled ||
                      effect.kind == Kind::reverted;
    if (ends && !ordered.of_right) results_[{effect.lock.session, effect.request}] = {effect};
  }
  for (const dlm::Deadlock& deadlock : applied.deadlocks) {
    const Lock& victim = locks_[deadlock.victim];
    const bool is_part = victim.parts > 1 && deadlock.request == deadlock.victim.acquired_by;
    results_[{deadlock.victim.session, is_part ? victim.first : deadlock.request}].cycle =
        deadlock.steps;
  }
  for (const LockName request : applied.refused_as_deadlock) {
    dlm::Effect refusal;
    refusal.kind = Kind::cancelled;
    refusal.status = dlm::Status::deadlock;
    if (!results_.try_emplace(request, Result{refusal}).second) continue;
    // A request that was never queued can only have met its own failure [safety rule 126].
    const auto is_own = [&](const auto& failure) { return failure.second == request.session; };
    if (std::ranges::none_of(holders_of_failures_, is_own))
      report("RES", text(applied.at) + text(request) + " is refused as a deadlock without a cause");
  }
}

void LockChecker::Impl::compare_result(TrueTime at, LockName request, const Told& told) {
  // A grant from a cache is not in the order. It has neither notes nor a value.
  const auto found = results_.find(request);
  const Result result = found != results_.end() ? found->second : Result{};
  const GrantNotes notes = result.effect.notes;
  if (told.notes != notes) {
    report("RES", text(at) + text(request) + " is granted with the notes " +
                      std::to_string(told.notes) + ", but the order has " + std::to_string(notes));
  }
  if (told.value != result.effect.value)
    report("RES", text(at) + text(request) + " is granted with another value than in the order");
}

void LockChecker::Impl::client_refused(TrueTime at, LockName request, const ToldFailure& told) {
  const auto wrong = [&](const std::string& what) {
    report("RES", text(at) + text(request) + " fails " + what);
  };
  const auto found = results_.find(request);
  if (found == results_.end() || found->second.effect.kind == dlm::Effect::Kind::granted) {
    const bool needs_order =
        told.why == dlm::Status::timed_out || told.why == dlm::Status::deadlock;
    if (needs_order) wrong("although it has not failed in the order");
    return;
  }
  const Result& result = found->second;
  if (told.why != result.effect.status) return wrong("for another reason than in the order");
  if (told.notes != result.effect.notes) wrong("with other notes than in the order");
  if (told.cycle != result.cycle) wrong("without the cycle of its deadlock");
}

}  // namespace sim
