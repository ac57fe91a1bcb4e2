#include "lockd/state/http_rules.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/mutant.h"
#include "base/session_text.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

// The result is never 0.
std::uint64_t hash_of_arguments(const HttpOperation& lock) {
  std::uint64_t hash = dlm::mix(lock.lockspace.size(), lock.slots);
  hash = dlm::mix(hash, 4 * static_cast<std::uint64_t>(lock.wait) + (lock.shared ? 2 : 0) +
                            (lock.notify ? 1 : 0));
  if (lock.kind != HttpOperation::Kind::lock) {
    hash = dlm::mix(dlm::mix(hash, static_cast<std::uint64_t>(lock.kind)), lock.parties);
    hash = dlm::hash_bytes(dlm::mix(hash, lock.value.size()), base::bytes_of(lock.value));
  }
  hash = dlm::hash_bytes(hash, base::bytes_of(lock.lockspace));
  return dlm::hash_bytes(hash, base::bytes_of(lock.resource)) | 1;
}

dlm::Acquire acquire_of(SessionId session, const HttpOperation& lock) {
  dlm::Acquire acquire{{session, lock.lock},
                       {base::bytes_of(lock.lockspace), base::bytes_of(lock.resource)},
                       lock.shared ? dlm::Mode::pr : dlm::Mode::ex};
  if (lock.wait != HttpOperation::Wait::queue) acquire.flags |= base::lock_flag::no_queue;
  if (lock.notify) acquire.flags |= base::lock_flag::notify;
  acquire.slots = lock.slots;
  return acquire;
}

}  // namespace

// ---- The life of a session ----

void HttpRules::on(const Step& step, const OpenHttp& open) {
  const auto refuse = [&](Status status) {
    step.effects.emplace_back(HttpApplied{step.origin, open.ticket, status});
  };
  const LeaseTerms* terms = state_.lease_terms();
  base::Duration lease = std::chrono::milliseconds(open.lease_ms);
  if (open.or_less) lease = std::min(lease, terms->limit);
  if (lease > terms->limit && !MUTANT("http_lease_exceeds_limit")) return refuse(Status::invalid);
  if (!state_.lets_open(step.origin.node, open.uid)) return refuse(Status::full);

  Session session;
  session.secret.bits = open.secret;
  session.at = session.opened_by = Processor{step.origin.node, kNoDaemon};
  session.number = kNumberOfHttpSessions;
  session.standing = Unattached{};
  session.uid = session.gid = open.uid;
  session.program = base::text_of_caller(open.caller, open.label);
  session.lease_state.length = std::max(lease, terms->lease_of(step.origin.node));
  const SessionId id = core_.add_session(std::move(session));
  http_.add(id, {open.caller, open.address});
  renew_session(step, id);
  step.effects.emplace_back(HttpChanged{{}, id});
  step.effects.emplace_back(HttpApplied{step.origin, open.ticket, Status::done, id});
}

void HttpRules::on(const Step& step, const RenewHttp& renew) {
  for (const auto& [ticket, credentials] : renew.renewals) {
    const Session* session = state_.find_http(credentials);
    const bool renews = session != nullptr &&
                        (!session->lease_state.revoked || MUTANT("http_revoked_session_renewed"));
    if (renews) renew_session(step, session->id);
    step.effects.emplace_back(
        HttpApplied{step.origin, ticket, renews ? Status::done : Status::session_lost});
  }
}

// An EXPIRE that is on its way misses the new mark [safety rule 96].
void HttpRules::renew_session(const Step& step, SessionId id) {
  if (!MUTANT("http_renewal_keeps_mark")) sessions_.raise_generation(id);
  http_.set_renewed(id, step.second);
  step.effects.emplace_back(HttpRenewed{{}, *sessions_.find(id)->mark()});
}

void HttpRules::on(const Step& step, const CloseHttp& close) {
  const Session* session = state_.find_http(close.credentials);
  step.effects.emplace_back(HttpApplied{step.origin, close.ticket,
                                        session != nullptr ? Status::done : Status::session_lost});
  if (session == nullptr) return;
  core_.close_session(*session, close.lost ? Close::Cause::lost : Close::Cause::orderly,
                      step.effects);
}

// ---- Its requests [safety rule 98] ----

void HttpRules::on(const Step& step, const OperateHttp& command) {
  const Session* session = state_.find_http(command.credentials);
  const Status status =
      session != nullptr ? operate(step, *session, command) : Status::session_lost;
  step.effects.emplace_back(HttpApplied{step.origin, command.ticket, status});
}

Status HttpRules::operate(const Step& step, const Session& session, const OperateHttp& command) {
  const HttpOperation& operation = command.operation;
  Effects& effects = step.effects;
  http_.erase_ended(session.id, session.acknowledged, command.acknowledged);
  sessions_.acknowledge(session.id, command.acknowledged);
  const std::uint64_t ahead = base::value(operation.lock) - base::value(session.acknowledged);
  if (operation.lock > session.acknowledged && ahead > state_.limits().sessions.unacknowledged_max)
    return Status::too_many_requests;
  if (operation.kind == HttpOperation::Kind::release)
    return release_lock(session, operation.lock, command.lost, effects);
  if (session.lease_state.revoked) return Status::session_lost;
  if (operation.keeps()) return keep_lock(session, operation, effects);
  if (operation.kind == HttpOperation::Kind::withdraw)
    return withdraw(session, operation.lock, effects);
  return start_request(step, session, command);
}

Status HttpRules::start_request(const Step& step, const Session& session,
                                const OperateHttp& command) {
  const HttpOperation& operation = command.operation;
  const HttpSession& http = *http_.find(session.id);
  const std::uint64_t arguments = hash_of_arguments(operation);
  if (const HttpRequest* known = http.find(operation.lock)) {
    const bool differs = known->arguments != 0 && known->arguments != arguments;
    return differs && !MUTANT("http_arguments_ignored") ? Status::different
                                                        : Status::already_answered;
  }
  if (operation.lock <= session.acknowledged && !MUTANT("http_acknowledged_executed"))
    return Status::already_answered;
  const bool is_campaign = operation.kind == HttpOperation::Kind::campaign;
  if (operation.lock <= http.refused_up_to ||
      !http_.has_room_for(http.caller, is_campaign ? HttpSessions::kWeightOfCandidate : 1)) {
    http_.refuse_up_to(session.id, operation.lock);
    return Status::too_many_locks;
  }

  const std::optional<Status> refused =
      command.denied ? Status::not_permitted : state_.refusal(session, operation.lockspace);
  if (!refused) {
    return operation.takes_lock() ? take_lock(session, operation, step.effects)
                                  : arrive(step, session, operation);
  }
  if (!MUTANT("http_refusal_forgotten"))
    http_.put(session.id, operation.lock, {arguments, refused});
  core_.settle(1, step.effects);
  return *refused;
}

Status HttpRules::take_lock(const Session& session, const HttpOperation& operation,
                            Effects& effects) {
  const Status status = core_.acquire_new(session, acquire_of(session.id, operation));
  HttpRequest request{hash_of_arguments(operation)};
  if (status != Status::granted && status != Status::queued) {
    request.ended = status;
  } else if (operation.kind == HttpOperation::Kind::campaign) {
    request.leader_value = operation.value;
  }
  if (!request.ended || !MUTANT("http_refusal_forgotten"))
    http_.put(session.id, operation.lock, request);
  core_.settle(1, effects);
  return status;
}

// The request is stored first, because the last arrival gets its event at once.
Status HttpRules::arrive(const Step& step, const Session& session, const HttpOperation& operation) {
  const std::uint64_t arguments = hash_of_arguments(operation);
  Status status = Status::too_many_arrivals;
  if (http_.find(session.id)->participants.size() < HttpSessions::kArrivalsPerSessionMax) {
    const SessionId participant{base::value(locks_.draw_token())};
    http_.put(session.id, operation.lock, {.arguments = arguments, .participant = participant});
    status =
        barrier_rules_.add_participant(step, session, {participant, operation.lock}, operation);
  }
  if (status == Status::arrived) return status;
  // Status::different is reserved for a number that is used twice.
  if (status == Status::different) status = Status::in_use;
  http_.put(session.id, operation.lock, {arguments, status});
  return status;
}

Status HttpRules::withdraw(const Session& session, RequestId number, Effects& effects) {
  const HttpRequest* known = http_.find(session.id)->find(number);
  if (known != nullptr && !known->ended) {
    if (!known->is_arrival()) return Status::different;
    if (!barrier_rules_.withdraw_participant(known->participant, effects)) return Status::too_late;
  }
  end_request(session, number, Status::released, effects);
  return Status::released;
}

Status HttpRules::keep_lock(const Session& session, const HttpOperation& operation,
                            Effects& effects) {
  const HttpRequest* known = http_.find(session.id)->find(operation.lock);
  if (known == nullptr) return Status::no_such_lock;
  if (known->kept && !MUTANT("http_keep_repeated")) return known->hold_status;
  const Status status = hold_rules_.begin_hold(session, operation.lock,
                                               {operation.lock, operation.at_least_ms}, effects);
  HttpRequest request = *known;
  request.kept = status == Status::done || status == Status::storing;
  if (status == Status::storing) {
    request.hold_status = status;
    request.reports_hold = operation.kind == HttpOperation::Kind::keep_async;
  }
  http_.put(session.id, operation.lock, request);
  core_.settle(0, effects);
  return status;
}

Status HttpRules::release_lock(const Session& session, RequestId lock, bool lost,
                               Effects& effects) {
  const HttpRequest* known = http_.find(session.id)->find(lock);
  if (known == nullptr && MUTANT("http_early_release_forgotten")) return Status::released;
  if (known != nullptr && known->is_arrival())
    barrier_rules_.remove_participant(session, known->participant, effects);
  end_request(session, lock, Status::released, effects);
  const dlm::Release release{{session.id, lock}, {}, base::lock_flag::force, {}};
  locks_.release(release, changes_,
                 retention_rules_.retainer_at_release(session, release,
                                                      lost ? base::lock_flag::lost : 0, effects));
  core_.settle(1, effects);
  return Status::released;
}

void HttpRules::end_request(const Session& session, RequestId lock, Status why, Effects& effects) {
  effects.emplace_back(HttpChanged{{}, session.id});
  if (lock <= session.acknowledged) return http_.erase(session.id, lock);
  const HttpSession& http = *http_.find(session.id);
  const HttpRequest* known = http.find(lock);
  if (known == nullptr && !http_.has_room_for(http.caller))
    return http_.refuse_up_to(session.id, lock);
  HttpRequest request = known != nullptr ? *known : HttpRequest{};
  request.ended = why;
  request.event = 0;
  request.leader_value.reset();
  request.participant = {};
  http_.put(session.id, lock, request);
}

// A request has no time-out and no owner. So it leaves the queue without a grant only if it is a
// try that has waited for a cached lock [safety rule 99].
void HttpRules::record_change(const Session& session, const dlm::Effect& change, Effects& effects) {
  using Kind = dlm::Effect::Kind;
  const RequestId lock = change.lock.acquired_by;
  if (change.kind == Kind::cancelled) return end_request(session, lock, Status::busy, effects);
  if (change.kind != Kind::granted && change.kind != Kind::blocks) return;
  if (!MUTANT("http_event_forgotten")) http_.add_event(session.id, lock);
  effects.emplace_back(HttpChanged{{}, session.id});
}

}  // namespace lockd
