// The part of lockd/state/state.h about barriers: who may ask, exactly once, and what the barrier
// table is told of sessions and members. What the requests do there is docs/barriers.md.
#include <utility>

#include "base/mutant.h"
#include "lockd/state/shares.h"
#include "lockd/state/state.h"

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
    case barrier::Status::too_many_lockspaces:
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

bool State::admit(const Step& step, const Request& request, const barrier::Name& name) {
  if (!admit(step, request)) return false;
  const std::optional<Status> refused = refusal(*sessions_.find(request.session), name.lockspace);
  if (!refused || MUTANT("state_barrier_for_anybody")) return true;
  answer(step, request, *refused);
  return false;
}

barrier::Create State::creation_of(const Request& request, const barrier::Name& name,
                                   const BarrierSettings& settings) const {
  const Session& session = *sessions_.find(request.session);
  const barrier::User owner{session.at.node, session.uid};
  const bool has_room = !has(feature::shares) || MUTANT("shares_of_barriers_ignored") ||
                        lets_take(limits_.barriers.barriers, barriers_.barriers(), 1,
                                  session.uid == 0, [&] { return barriers_.barriers_of(owner); });
  return {by(request),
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
bool State::lets_arrive(const Session& session, std::size_t places, std::size_t bytes) const {
  if (!has(feature::shares) || MUTANT("shares_of_places_ignored")) return true;
  const auto held = [&] {
    return barriers_.held_by(sessions_.of_user(session.at.node, session.uid));
  };
  const bool root = session.uid == 0;
  const bool has_places = lets_take(limits_.barriers.places, barriers_.places(), places, root,
                                    [&] { return held().places; });
  return (places == 0 || has_places) &&
         (bytes == 0 || lets_take(limits_.barriers.value_bytes, barriers_.value_bytes(), bytes,
                                  root, [&] { return held().bytes; }));
}

void State::on(const Step& step, const BarrierCreate& create) {
  if (!admit(step, create.request, create)) return;
  barrier::Effects outcome;
  barriers_.create(creation_of(create.request, create, create.config), outcome);
  answer(step, create.request, outcome);
}

void State::on(const Step& step, const BarrierChange& change) {
  if (!admit(step, change.request, change)) return;
  barrier::Effects outcome;
  barriers_.change({by(change.request), step.origin, change, change.attribute, change.value},
                   outcome);
  answer(step, change.request, outcome);
}

void State::on(const Step& step, const BarrierArrive& arrive) {
  if (!admit(step, arrive.request, arrive)) return;
  // Generations and tokens are drawn from one counter [docs/barriers.md, "Generations"].
  barriers_.raise_generation_base(locks_.next_token());
  barrier::Effects outcome;
  const Session& session = *sessions_.find(arrive.request.session);
  const bool has_room = lets_arrive(session, kMostPlaces, arrive.value.size());
  barrier::Arrive arrival{by(arrive.request),      step.origin, arrive,
                          buffer_of(arrive.value), {},          has_room};
  if (arrive.config) {
    arrival.renewal = {arrive.config->auto_delete, arrive.config->patience,
                       barrier::User{session.at.node, session.uid}};
  }
  const bool creates = arrive.config && !barriers_.has(arrive, *arrive.config);
  if (creates) {
    barrier::Create create = creation_of(arrive.request, arrive, *arrive.config);
    create.first = &arrival;
    barriers_.create(create, outcome);
    if (outcome.front().kind == barrier::Effect::Kind::refused) {
      return answer(step, arrive.request, outcome);
    }
    outcome.clear();
  }
  barriers_.arrive(arrival, outcome);
  if (creates && outcome.front().kind == barrier::Effect::Kind::refused &&
      !MUTANT("state_barrier_left_behind")) {
    barrier::Effects nobody_is_told;
    barriers_.remove({by(arrive.request), arrive, false}, nobody_is_told);
  }
  if (!MUTANT("state_barrier_counts_alone")) locks_.raise_token_base(barriers_.next_generation());
  answer(step, arrive.request, outcome);
}

void State::on(const Step& step, const BarrierLeave& leave) {
  if (!admit(step, leave.request)) return;
  barrier::Effects outcome;
  const bool has_room = lets_arrive(*sessions_.find(leave.request.session), 0, leave.value.size());
  barriers_.leave({by(leave.request), leave.generation, buffer_of(leave.value), has_room}, outcome);
  answer(step, leave.request, outcome);
}

void State::on(const Step& step, const BarrierWithdraw& withdraw) {
  if (!admit(step, withdraw.request)) return;
  barrier::Effects outcome;
  barriers_.withdraw({by(withdraw.request), withdraw, withdraw.arrival}, outcome);
  switch (outcome.front().kind) {
    case barrier::Effect::Kind::done:
      // That is the answer to the arrival, too.
      revise_reply(*sessions_.find(withdraw.request.session),
                   {withdraw.arrival, Status::cancelled});
      return answer(step, withdraw.request, Status::cancelled);
    case barrier::Effect::Kind::ended:
      return answer(step, withdraw.request, Status::too_late);
    default:
      return answer(step, withdraw.request, outcome);
  }
}

void State::on(const Step& step, const BarrierCancel& cancel) {
  if (!admit(step, cancel.request, cancel)) return;
  barrier::Effects outcome;
  barriers_.cancel({by(cancel.request), cancel}, outcome);
  answer(step, cancel.request, outcome);
}

void State::on(const Step& step, const BarrierDelete& removal) {
  if (!admit(step, removal.request, removal)) return;
  barrier::Effects outcome;
  barriers_.remove({by(removal.request), removal, removal.force}, outcome);
  answer(step, removal.request, outcome);
}

void State::on(const Step& step, const BarrierAcknowledge& acknowledge) {
  for (const BarrierReceipt& receipt : acknowledge.receipts) {
    const Session* session = sessions_.find(receipt.session);
    if (!session || session->at != step.origin) continue;
    barriers_.acknowledge(receipt.session, receipt.key);
  }
}

void State::on(const Step& step, const BarrierTimeOut& time_out) {
  barrier::Effects outcome;
  barriers_.time_out(time_out.key, outcome);
  tell_barriers(outcome, step.effects);
}

// Who is in a lockspace by now. A session that has ended is not, though its locks are not freed.
barrier::Membership State::members_of(const std::string& name) const {
  barrier::Membership members;
  const Lockspace* lockspace = lockspaces_.find(name);
  if (!lockspace) return members;
  work_.others += lockspace->users.size();
  members.generation = lockspace->generation;
  for (const LockspaceMember& member : lockspace->members) {
    members.nodes.push_back(member.processor);
  }
  for (const SessionId user : lockspace->users) {
    const Session* session = sessions_.find(user);
    const bool lives = session && !session->ended();
    if (lives || MUTANT("state_barrier_awaits_the_dead")) members.sessions.push_back(user);
  }
  return members;
}

void State::change_barrier_members(const std::string& lockspace, std::vector<Processor> failed,
                                   Effects& effects) {
  if (!barriers_.watches(lockspace) || MUTANT("state_barrier_members_untold")) return;
  barrier::Effects told;
  barriers_.change_members({lockspace, members_of(lockspace), std::move(failed)}, told);
  tell_barriers(told, effects);
}

void State::add_barrier_member(const std::string& lockspace, SessionId session, Effects& effects) {
  if (MUTANT("state_barrier_members_untold")) return;
  barrier::Effects told;
  barriers_.add_member(lockspace, session, told);
  tell_barriers(told, effects);
}

void State::end_at_barriers(const Session& session, Effects& effects) {
  if (MUTANT("state_barrier_death_untold")) return;
  barrier::Effects told;
  barriers_.end_session(session.id, session.at, told);
  tell_barriers(told, effects);
}

void State::answer(const Step& step, const Request& request, const barrier::Effects& outcome) {
  answer(step, request, barrier_status(outcome.front()));
  const bool again = outcome.front().kind == barrier::Effect::Kind::ended;
  tell_barriers(std::span(outcome).subspan(again ? 0 : 1), step.effects);
}

void State::tell_barriers(std::span<const barrier::Effect> told, Effects& effects) {
  for (const barrier::Effect& one : told) {
    if (one.kind == barrier::Effect::Kind::opened) {
      effects.push_back(BarrierOpened{{}, one.key});
    } else if (const Session* session = sessions_.find(one.session)) {
      effects.push_back(
          BarrierEnded{session->at, session->id, session->generation, one.request, one.key});
    }
  }
}

}  // namespace lockd
