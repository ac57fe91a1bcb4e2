#include "lockd/state/barrier_rules.h"

#include <set>
#include <utility>

#include "base/mutant.h"
#include "lockd/state/shares.h"

namespace lockd {
namespace {

// That an arrival can take.
constexpr std::size_t kMostPlaces = 2;

barrier::By by(const Request& request) {
  return {request.session, request.id};
}

Status barrier_status(barrier::Status status) {
  switch (status) {
    case barrier::Status::ok:
      return Status::done;
    case barrier::Status::different:
      return Status::different;
    case barrier::Status::in_use:
      return Status::in_use;
    case barrier::Status::not_open:
      return Status::not_open;
    case barrier::Status::not_member:
      return Status::not_member;
    case barrier::Status::already_arrived:
      return Status::already_arrived;
    case barrier::Status::inside:
      return Status::inside;
    case barrier::Status::barrier_full:
      return Status::full;
    case barrier::Status::unknown_barrier:
    case barrier::Status::unknown_arrival:
    case barrier::Status::unknown_generation:
    case barrier::Status::unknown_outcome:
      return Status::not_found;
    case barrier::Status::too_many_barriers:
    case barrier::Status::session_full:
    case barrier::Status::too_many_places:
    case barrier::Status::too_many_bytes:
      return Status::too_many_arrivals;
    case barrier::Status::bad_name:
    case barrier::Status::bad_config:
    case barrier::Status::bad_attribute:
    case barrier::Status::bad_value:
      break;
  }
  return Status::invalid;
}

Status barrier_status(const barrier::Effect& outcome) {
  switch (outcome.kind) {
    case barrier::Effect::Kind::arrived:
    case barrier::Effect::Kind::ended:
      return Status::arrived;
    case barrier::Effect::Kind::done:
    case barrier::Effect::Kind::refused:
    case barrier::Effect::Kind::opened:
      break;
  }
  return barrier_status(outcome.status);
}

base::Buffer buffer_of(const std::string& text) {
  const base::Bytes bytes = base::bytes_of(text);
  return {bytes.begin(), bytes.end()};
}

}  // namespace

bool BarrierRules::admit_to(const Step& step, const Request& request, const barrier::Name& name) {
  if (!core_.admit(step, request)) return false;
  const std::optional<Status> refused =
      state_.refusal(*state_.find(request.session), name.lockspace);
  if (!refused || MUTANT("state_barrier_for_anybody")) return true;
  core_.answer(step, request, *refused);
  return false;
}

barrier::Create BarrierRules::creation_of(const Session& session, barrier::By creator,
                                          const barrier::Name& name,
                                          const BarrierSettings& settings) const {
  const barrier::User owner{session.at.node, session.uid};
  const bool has_room = MUTANT("shares_of_barriers_ignored") ||
                        lets_take(state_.limits().barriers.barriers, barriers_.barriers(), 1,
                                  session.uid == 0, [&] { return barriers_.barriers_of(owner); });
  return {creator,
          name,
          settings,
          settings.auto_delete,
          settings.patience,
          barriers_.needs_members(name) ? members_of(name.lockspace) : barrier::Membership{},
          owner,
          has_room,
          nullptr};
}

// What all use are places, and bytes of values; who needs none is always let in.
bool BarrierRules::lets_arrive(const Session& session, std::size_t places,
                               std::size_t bytes) const {
  if (MUTANT("shares_of_places_ignored")) return true;

  // A caller can have tens of thousands of waiting arrivals. Each has one place and no event yet,
  // so they are only counted. Their values are visited only if the longest ones would be too much.
  const auto held = [&](bool visits_waiting) {
    const auto& sessions = state_.session_table().of_user(session.at.node, session.uid);
    std::set<SessionId> participants = sessions;
    std::size_t waiting = 0;
    for (const SessionId id : sessions) {
      const HttpSession* http = http_.find(id);
      if (http == nullptr || http->participants.empty()) continue;
      const std::size_t before = participants.size();
      if (visits_waiting) participants.insert_range(http->participants);
      for (const auto& [event, number] : http->events) {
        if (const HttpRequest* request = http->find(number); request->is_arrival())
          participants.insert(request->participant);
      }
      // The new arrival is stored already, but has no place yet.
      if (!visits_waiting)
        waiting +=
            http->participants.size() - (participants.size() - before) - (id == session.id ? 1 : 0);
    }
    const barrier::Held visited = barriers_.held_by(participants);
    return barrier::Held{visited.places + waiting,
                         visited.bytes + waiting * base::kBarrierValueMax};
  };
  const bool root = session.uid == 0;
  const auto has_bytes = [&](bool visits_waiting) {
    return lets_take(state_.limits().barriers.value_bytes, barriers_.value_bytes(), bytes, root,
                     [&] { return held(visits_waiting).bytes; });
  };
  const bool has_places = lets_take(state_.limits().barriers.places, barriers_.places(), places,
                                    root, [&] { return held(false).places; });
  return (places == 0 || has_places) && (bytes == 0 || has_bytes(false) || has_bytes(true));
}

void BarrierRules::on(const Step& step, const BarrierCreate& create) {
  if (!admit_to(step, create.request, create)) return;
  barrier::Effects outcome;
  barriers_.create(
      creation_of(*state_.find(create.request.session), by(create.request), create, create.config),
      outcome);
  answer_with(step, create.request, outcome);
}

void BarrierRules::on(const Step& step, const BarrierChange& change) {
  if (!admit_to(step, change.request, change)) return;
  barrier::Effects outcome;
  barriers_.change({by(change.request), step.origin, change, change.attribute, change.value},
                   outcome);
  answer_with(step, change.request, outcome);
}

void BarrierRules::on(const Step& step, const BarrierArrive& arrive) {
  if (!admit_to(step, arrive.request, arrive)) return;
  answer_with(step, arrive.request,
              arrive_at(step, *state_.find(arrive.request.session), by(arrive.request), arrive,
                        arrive.config, arrive.value));
}

barrier::Effects BarrierRules::arrive_at(const Step& step, const Session& session,
                                         barrier::By arriving, const barrier::Name& name,
                                         const std::optional<BarrierSettings>& settings,
                                         const std::string& value) {
  // Generations and tokens are drawn from one counter [docs/concepts/barriers.md, "Generations"].
  barriers_.raise_generation_base(state_.locks().next_token());
  barrier::Effects outcome;
  const bool has_room = lets_arrive(session, kMostPlaces, value.size());
  barrier::Arrive arrival{arriving, step.origin, name, buffer_of(value), {}, has_room};
  if (settings) {
    arrival.renewal = {settings->auto_delete, settings->patience,
                       barrier::User{session.at.node, session.uid}};
  }
  const bool creates = settings && !barriers_.has(name, *settings);
  if (creates) {
    barrier::Create create = creation_of(session, arriving, name, *settings);
    create.first = &arrival;
    barriers_.create(create, outcome);
    if (outcome.front().kind == barrier::Effect::Kind::refused) return outcome;
    outcome.clear();
  }
  barriers_.arrive(arrival, outcome);
  if (creates && outcome.front().kind == barrier::Effect::Kind::refused &&
      !MUTANT("state_barrier_left_behind")) {
    barrier::Effects nobody_is_told;
    barriers_.remove({arriving, name, false}, nobody_is_told);
  }
  if (!MUTANT("state_barrier_counts_alone")) core_.raise_token_base(barriers_.next_generation());
  return outcome;
}

Status BarrierRules::add_participant(const Step& step, const Session& session,
                                     barrier::By participant, const HttpOperation& arrival) {
  if (arrival.parties == 0) return Status::invalid;
  BarrierSettings settings;
  settings.parties = arrival.parties;
  const barrier::Effects outcome = arrive_at(
      step, session, participant, {arrival.lockspace, arrival.resource}, settings, arrival.value);
  tell_barriers(std::span(outcome).subspan(1), step.effects);
  return barrier_status(outcome.front());
}

bool BarrierRules::withdraw_participant(SessionId participant, Effects& effects) {
  const barrier::Standing standing = barriers_.standing_of(participant).at(0);
  if (standing.kind != barrier::Standing::Kind::arrived) return false;
  barrier::Effects outcome;
  barriers_.withdraw({{participant, standing.request},
                      barriers_.find_open_step(standing.key).value().name,
                      standing.request},
                     outcome);
  tell_barriers(std::span(outcome).subspan(1), effects);
  return true;
}

void BarrierRules::remove_participant(const Session& session, SessionId participant,
                                      Effects& effects) {
  barrier::Effects told;
  barriers_.end_session(participant, session.at, told);
  tell_barriers(told, effects);
}

void BarrierRules::on(const Step& step, const BarrierLeave& leave) {
  if (!core_.admit(step, leave.request)) return;
  barrier::Effects outcome;
  const bool has_room = lets_arrive(*state_.find(leave.request.session), 0, leave.value.size());
  barriers_.leave({by(leave.request), leave.generation, buffer_of(leave.value), has_room}, outcome);
  answer_with(step, leave.request, outcome);
}

void BarrierRules::on(const Step& step, const BarrierWithdraw& withdraw) {
  if (!core_.admit(step, withdraw.request)) return;
  barrier::Effects outcome;
  barriers_.withdraw({by(withdraw.request), withdraw, withdraw.arrival}, outcome);
  switch (outcome.front().kind) {
    case barrier::Effect::Kind::done:
      // That is the answer to the arrival, too.
      core_.revise_reply(*state_.find(withdraw.request.session),
                         {withdraw.arrival, Status::cancelled});
      return core_.answer(step, withdraw.request, Status::cancelled);
    case barrier::Effect::Kind::ended:
      return core_.answer(step, withdraw.request, Status::too_late);
    default:
      return answer_with(step, withdraw.request, outcome);
  }
}

void BarrierRules::on(const Step& step, const BarrierCancel& cancel) {
  if (!admit_to(step, cancel.request, cancel)) return;
  barrier::Effects outcome;
  barriers_.cancel({by(cancel.request), cancel}, outcome);
  answer_with(step, cancel.request, outcome);
}

void BarrierRules::on(const Step& step, const BarrierDelete& removal) {
  if (!admit_to(step, removal.request, removal)) return;
  barrier::Effects outcome;
  barriers_.remove({by(removal.request), removal, removal.force}, outcome);
  answer_with(step, removal.request, outcome);
}

void BarrierRules::on(const Step& step, const BarrierAcknowledge& acknowledge) {
  for (const BarrierReceipt& receipt : acknowledge.receipts) {
    const Session* session = state_.find(receipt.session);
    if (!session || session->at != step.origin) continue;
    barriers_.acknowledge(receipt.session, receipt.key);
  }
}

void BarrierRules::on(const Step& step, const BarrierTimeOut& time_out) {
  barrier::Effects outcome;
  barriers_.time_out(time_out.key, outcome);
  tell_barriers(outcome, step.effects);
}

// Who is in a lockspace by now. A session that has ended is not, though its locks are not freed.
barrier::Membership BarrierRules::members_of(const std::string& name) const {
  barrier::Membership members;
  const Lockspace* lockspace = state_.lockspaces().find(name);
  if (!lockspace) return members;
  work_.others += lockspace->users.size();
  members.generation = lockspace->generation;
  for (const LockspaceMember& member : lockspace->members) {
    members.nodes.push_back(member.processor);
  }
  for (const SessionId user : lockspace->users) {
    const Session* session = state_.find(user);
    const bool lives = session && !session->ended();
    if (lives || MUTANT("state_barrier_awaits_the_dead")) members.sessions.push_back(user);
  }
  return members;
}

void BarrierRules::change_members(const std::string& lockspace, std::vector<Processor> failed,
                                  Effects& effects) {
  if (!barriers_.watches(lockspace) || MUTANT("state_barrier_members_untold")) return;
  barrier::Effects told;
  barriers_.change_members({lockspace, members_of(lockspace), std::move(failed)}, told);
  tell_barriers(told, effects);
}

void BarrierRules::add_member(const std::string& lockspace, SessionId session, Effects& effects) {
  if (MUTANT("state_barrier_members_untold")) return;
  barrier::Effects told;
  barriers_.add_member(lockspace, session, told);
  tell_barriers(told, effects);
}

void BarrierRules::remove_session(const Session& session, Effects& effects) {
  if (MUTANT("state_barrier_death_untold")) return;
  remove_participant(session, session.id, effects);
  const HttpSession* http = http_.find(session.id);
  while (http != nullptr && !http->participants.empty()) {
    const SessionId participant = *http->participants.begin();
    remove_participant(session, participant, effects);
    http_.erase(session.id, http_.find_arrival(participant)->request);
  }
}

void BarrierRules::answer_with(const Step& step, const Request& request,
                               const barrier::Effects& outcome) {
  core_.answer(step, request, barrier_status(outcome.front()));
  const bool again = outcome.front().kind == barrier::Effect::Kind::ended;
  tell_barriers(std::span(outcome).subspan(again ? 0 : 1), step.effects);
}

void BarrierRules::tell_barriers(std::span<const barrier::Effect> told, Effects& effects) {
  for (const barrier::Effect& one : told) {
    if (one.kind == barrier::Effect::Kind::opened) {
      effects.push_back(BarrierOpened{{}, one.key});
    } else if (const Session* session = state_.find(one.session)) {
      effects.push_back(
          BarrierEnded{session->at, session->id, session->generation, one.request, one.key});
    } else if (const HttpArrival* arrival = http_.find_arrival(one.session)) {
      const SessionId id = arrival->session;
      http_.add_event(id, one.request);
      effects.emplace_back(HttpChanged{{}, id});
    }
  }
}

}  // namespace lockd
