// A simulated client that lists failures, confirms them and repairs the data. It knows only what
// its daemon reports. Some of its steps come too early, and the cluster has to refuse them.
#include <algorithm>
#include <string>
#include <variant>

#include "tests/sim/client.h"

namespace sim {

namespace {

using liblock::operations::Recover;

constexpr std::size_t kRecoveryStepsMax = 8;

}  // namespace

void Client::list_failures(Duration now) {
  if (!is_listing_ && wire_.ready())
    is_listing_ = wire_.query(clock_now(now), liblock::protocol::RetentionQuery{}).has_value();
}

void Client::on_answer(Duration now, const liblock::protocol::Response& answer) {
  if (const auto* locks = std::get_if<liblock::protocol::RetainedLocks>(&answer))
    return adopt(now, *locks);
  is_listing_ = false;
  const auto* retention = std::get_if<liblock::protocol::Retention>(&answer);
  if (retention == nullptr || !retention->quorate) return;
  last_listing = *retention;
  for (const liblock::protocol::RetentionMark& mark : retention->marks) {
    if (mark.in_effect) {
      checker_.mark_in_effect(now, mark.lockspace);
    } else {
      counters.add("storage.mark_pending");
    }
  }
  for (const liblock::protocol::FailureInfo& failure : retention->failures) {
    if (operations_.size() >= kRecoveryStepsMax) return;
    if (failure.cause == base::FailureCause::cold_start) {
      recover_cold_start(now, failure);
    } else if (winding_down_ || random_.chance(1, recovery_pace)) {
      recover(now, failure);
    } else if (is_unattended && random_.chance(1, 8)) {
      request_for_repair(now, failure);
    }
  }
}

bool Client::may_confirm(const liblock::protocol::FailureInfo& failure) const {
  return !is_unattended || std::ranges::none_of(last_listing.marks, [&](const auto& mark) {
    return mark.lockspace.name == failure.lockspace && mark.lockspace.members_only;
  });
}

void Client::recover(Duration now, const liblock::protocol::FailureInfo& failure) {
  if (failure.stage != base::FailureStage::repair && random_.chance(3, 4)) {
    if (failure.harmless || !may_confirm(failure)) return;
    return declare(
        now, failure,
        random_.chance(1, 2) ? Recover::Step::holder_stopped : Recover::Step::tokens_checked);
  }
  if (random_.chance(1, winding_down_ ? 2 : 4)) return declare(now, failure, Recover::Step::finish);
  const auto query =
      wire_.query(clock_now(now), liblock::protocol::RetainedLocksQuery{0, failure.id});
  if (query) listed_failures_[*query] = failure.id;
}

void Client::recover_cold_start(Duration now, const liblock::protocol::FailureInfo& failure) {
  if (failure.stage == base::FailureStage::fencing && may_confirm(failure) &&
      (winding_down_ || random_.chance(1, failure.awaited.empty() ? 2 : 2 * recovery_pace)))
    return declare(now, failure, Recover::Step::holder_stopped);
  if (failure.stage == base::FailureStage::repair && (winding_down_ || random_.chance(1, 4))) {
    checker_.cold_start_recovered(failure.lockspace, failure.id);
    counters.add("storage.cold_start_recovered");
    return declare(now, failure, Recover::Step::finish);
  }
  request_for_repair(now, failure);
}

void Client::request_for_repair(Duration now, const liblock::protocol::FailureInfo& failure) {
  if (winding_down_ || !requests_.empty()) return;
  Request request;
  request.resource = failure.lockspace != "default" ? "t" : random_.chance(1, 2) ? "a" : "file";
  request.mode = dlm::Mode::ex;
  if (random_.chance(1, 2)) request.range = draw_range();
  request.recovery = true;
  begin_one(now, request, false);
}

void Client::declare(Duration now, const liblock::protocol::FailureInfo& failure,
                     Recover::Step step) {
  if (const auto operation = wire_.recover(clock_now(now), {failure.lockspace, failure.id, step}))
    operates(*operation);
}

void Client::adopt(Duration now, const liblock::protocol::RetainedLocks& listed) {
  const base::SessionId failure = listed_failures_.extract(listed.query).mapped();
  for (const liblock::protocol::RetainedLock& lock : listed.locks) {
    if (requests_.size() >= kRecoveryStepsMax) return;
    Request request;
    request.resource = lock.resource;
    request.role = Role::repair;
    request.mode = lock.mode;
    request.range = lock.range;
    request.adopts = {failure, lock.id};
    begin_one(now, request, false);
  }
}

bool Client::is_repairing() const {
  return std::ranges::any_of(requests_, [](const auto& one) {
    return one.second.adopts || (one.second.recovery && one.second.granted);
  });
}

void Client::confirm_fencing(Duration now, const liblock::operations::ConfirmFencing& fencing) {
  if (const auto operation = wire_.confirm_fencing(clock_now(now), fencing)) operates(*operation);
}

bool Client::take_notes() {
  bool has_all = true;
  for (auto& [name, file] : std::exchange(passed_notes, {})) {
    if (wire_.take_note(name)) {
      notes_[name] = std::move(file);
    } else {
      has_all = false;
    }
  }
  return has_all;
}

void Client::write_notes() {
  while (const auto update = wire_.notes().poll_update()) {
    notes_.at(update->first)->state = update->second;
    if (update->second == base::NoteState::stopped) notes_.erase(update->first);
  }
}

void Client::end_work(bool everywhere, const std::set<std::string>& lockspaces) {
  if (!everywhere && (is_wrapper || outlives_socket())) return;
  for (const base::SessionId session : sessions_) {
    checker_.work_ended(
        session, [&](const std::string& name) { return everywhere || lockspaces.contains(name); });
  }
}

}  // namespace sim
