#include "lockd/clients/locks/barrier_outcomes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

protocol::BarrierOutcome part_of(const barrier::Outcome& outcome, SessionId after) {
  protocol::BarrierOutcome part;
  part.ending = outcome.ending;
  part.ring = outcome.ring;
  part.membership = outcome.membership + (MUTANT("canary_barriers") ? 1 : 0);
  part.losses = outcome.losses;
  for (const barrier::Lost& lost : outcome.lost) part.lost.push_back({lost.session, lost.at});
  part.members_total = static_cast<std::uint32_t>(outcome.members.size());
  auto member = std::upper_bound(
      outcome.members.begin(), outcome.members.end(), after,
      [](SessionId session, const barrier::Member& one) { return session < one.session; });
  for (; member != outcome.members.end(); ++member) {
    if (part.members.size() == protocol::kBarrierMembersMax) break;
    part.members.push_back({member->session, member->at, base::text_of(member->value)});
  }
  return part;
}

}  // namespace

// ---- What a client says ----

// Whatever is not owed to this session, or not known here at present, is passed over: then it was
// confirmed before, or will be told again.
void BarrierOutcomes::on(Instant now, ConnectionId id, const protocol::BarrierConfirm& confirm) {
  SessionSlot* slot = connections_.require_session(now, id);
  if (slot == nullptr) return;
  const State* table = replica_.table();
  const barrier::OutcomeKey key{confirm.generation, confirm.step};
  slot->told.erase(key);
  if (table == nullptr) return ignore_message_of(*slot);
  if (!table->barriers().is_owed(slot->id, key)) return;
  receipts_.insert({slot->id, key});
  if (!receipts_due_) receipts_due_ = now.boot + config_.receipts_collected;
}

// A receipt must not overtake the commands of its session. None is ordered while other commands of
// the daemon wait for room, so there are no more of these than outcomes.
void BarrierOutcomes::order_receipts(Instant now) {
  receipts_due_ = now.boot + config_.receipts_collected;
  if (outbox_.queues().daemon_lacks_room()) return;
  BarrierAcknowledge acknowledge;
  const auto submit = [&] {
    if (!MUTANT("sessions_outcome_kept_for_ever")) outbox_.submit(now, acknowledge);
    acknowledge.receipts.clear();
  };
  for (auto next = receipts_.begin(); next != receipts_.end();) {
    const auto receipt = next++;
    if (outbox_.queues().has_commands_of(receipt->session)) continue;
    acknowledge.receipts.push_back(receipts_.extract(receipt).value());
    if (acknowledge.receipts.size() == kReceiptsMax) submit();
  }
  if (!acknowledge.receipts.empty()) submit();
  if (receipts_.empty()) receipts_due_.reset();
}

// ---- What it is told ----

// An outcome whose arrival has not been answered on this attachment is told behind that answer. So
// it was told already, if this is the last arrival.
void BarrierOutcomes::on(Instant now, SessionSlot& slot, const BarrierEnded& ended) {
  if (slot.unanswered.count(ended.request) != 0 || slot.told.count(ended.key) != 0) return;
  tell(now, slot, ended.key, ended.request);
}

void BarrierOutcomes::on(Instant now, ConnectionId id, const protocol::BarrierMore& more) {
  const SessionSlot* slot = connections_.require_session(now, id);
  if (slot == nullptr) return;
  const State* table = replica_.table();
  const barrier::OutcomeKey key{more.generation, more.step};
  if (table == nullptr) return ignore_message_of(*slot);
  if (slot->phase != SessionSlot::Phase::attached) return;  // A resume repeats the outcome.
  tell_part(now, *slot, key, table->barriers().request_of(slot->id, key).value_or(RequestId{}),
            more.after);
}

// The client repeats its message when it gets the outcome again.
void BarrierOutcomes::ignore_message_of(const SessionSlot& slot) {
  if (!MUTANT("barrier_message_lost_between_epochs")) ignored_.insert(slot.id);
}

void BarrierOutcomes::tell(Instant now, SessionSlot& slot, barrier::OutcomeKey key,
                           RequestId request) {
  // Of a session that a later command has ended, before anything was told, nothing is kept any
  // more.
  const bool owed = replica_.table()->barriers().is_owed(slot.id, key);
  if (!slot.connection || (!owed && !MUTANT("sessions_outcome_told_of_nothing"))) return;
  slot.told.insert(key);
  tell_part(now, slot, key, request, {});
}

void BarrierOutcomes::tell_part(Instant now, const SessionSlot& slot, barrier::OutcomeKey key,
                                RequestId request, SessionId after) {
  const barrier::Table& barriers = replica_.table()->barriers();
  protocol::BarrierOutcome part;
  if (barriers.is_owed(slot.id, key)) part = part_of(*barriers.find_outcome(key), after);
  part.request = request;
  part.generation = key.generation;
  part.step = key.step;
  answers_.tell(now, slot, part);
}

// Those that were not told, or not confirmed: on another attachment, or with another table.
void BarrierOutcomes::tell_all(Instant now, SessionSlot& slot) {
  if (MUTANT("sessions_outcome_untold_at_resume")) return;
  slot.told.clear();
  for (const barrier::Standing& standing : replica_.table()->barriers().standing_of(slot.id)) {
    const bool answered = slot.unanswered.count(standing.request) == 0;
    if (standing.kind != barrier::Standing::Kind::owed || !answered) continue;
    tell(now, slot, standing.key, standing.request);
  }
}

std::optional<BarrierAsked> asked_of(const Command::Body& body, RequestId request) {
  if (std::holds_alternative<BarrierArrive>(body)) return BarrierAsked{request, {}};
  const auto* leave = std::get_if<BarrierLeave>(&body);
  if (leave == nullptr) return std::nullopt;
  return BarrierAsked{request, leave->generation};
}

// It has arrived, now or when it was asked before: how does it stand now? If the step has ended
// already, that is told at once. Of a session that a later command has ended the table knows
// nothing any more: its arrival may have counted, so it is not told that it was taken back.
void BarrierOutcomes::answer(Instant now, SessionSlot& slot, const ArrivalAnswered& arrival) {
  const auto& [asked, status] = arrival;
  std::optional<barrier::Standing> found;
  for (const barrier::Standing& standing : replica_.table()->barriers().standing_of(slot.id)) {
    const bool leave =
        standing.key.step == barrier::Step::leave && standing.key.generation == asked.left;
    const bool inside = standing.kind == barrier::Standing::Kind::inside;
    if ((standing.request == asked.request || leave) && !inside) found = standing;
  }
  const Session* session = replica_.table()->find(slot.id);
  const bool lives =
      (session != nullptr && !session->ended()) || MUTANT("sessions_arrival_of_the_dead_stale");
  const bool over = !found && status == Status::already_answered && lives;
  answers_.answer(now, slot, asked.request,
                  over || MUTANT("sessions_arrival_told_stale") ? protocol::Answer::stale
                                                                : protocol::Answer::arrived);
  if (found && found->kind == barrier::Standing::Kind::owed) {
    tell(now, slot, found->key, asked.request);
  }
}

}  // namespace lockd
