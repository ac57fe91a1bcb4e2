#include "lockd/state/http_rules.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/mutant.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

// The result is never 0.
std::uint64_t hash_of_arguments(const HttpOperation& lock) {
  std::uint64_t hash = dlm::mix(lock.lockspace.size(), lock.slots);
  hash = dlm::mix(hash, 4 * static_cast<std::uint64_t>(lock.wait) + (lock.shared ? 2 : 0) +
                            (lock.notify ? 1 : 0));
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
  if (!has(feature::http_sessions) || terms == nullptr) return refuse(Status::invalid);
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
  session.program = std::string(base::kCallerPrefix) + open.caller +
                    std::string(base::kAgentSeparator) + open.label;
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
      session != nullptr ? operate(*session, command, step.effects) : Status::session_lost;
  step.effects.emplace_back(HttpApplied{step.origin, command.ticket, status});
}

Status HttpRules::operate(const Session& session, const OperateHttp& command, Effects& effects) {
  const HttpOperation& operation = command.operation;
  http_.erase_ended(session.id, session.acknowledged, command.acknowledged);
  sessions_.acknowledge(session.id, command.acknowledged);
  const std::uint64_t ahead = base::value(operation.lock) - base::value(session.acknowledged);
  if (operation.lock > session.acknowledged && ahead > state_.limits().sessions.unacknowledged_max)
    return Status::too_many_requests;
  if (operation.kind == HttpOperation::Kind::release)
    return release_lock(session, operation.lock, command.lost, effects);
  if (session.lease_state.revoked) return Status::session_lost;
  if (operation.kind == HttpOperation::Kind::keep) return keep_lock(session, operation, effects);
  return take_lock(session, command, effects);
}

Status HttpRules::take_lock(const Session& session, const OperateHttp& command, Effects& effects) {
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
  if (operation.lock <= http.refused_up_to || !http_.has_room_for(http.caller)) {
    http_.refuse_up_to(session.id, operation.lock);
    return Status::too_many_locks;
  }

  const dlm::Acquire acquire = acquire_of(session.id, operation);
  const std::optional<Status> refused =
      command.denied ? Status::not_permitted : state_.refusal(session, operation.lockspace);
  const Status status = refused ? *refused : core_.acquire_new(session, acquire);
  const bool is_live = status == Status::granted || status == Status::queued;
  if (is_live || !MUTANT("http_refusal_forgotten")) {
    http_.put(session.id, operation.lock,
              {arguments, is_live ? std::nullopt : std::optional(status)});
  }
  core_.settle(1, effects);
  return status;
}

Status HttpRules::keep_lock(const Session& session, const HttpOperation& operation,
                            Effects& effects) {
  const HttpRequest* known = http_.find(session.id)->find(operation.lock);
  if (known == nullptr) return Status::no_such_lock;
  if (known->kept && !MUTANT("http_keep_repeated")) return Status::done;
  const Status status =
      hold_rules_.begin_hold(session, {operation.lock, operation.at_least_ms}, effects);
  HttpRequest request = *known;
  request.kept = status == Status::done;
  http_.put(session.id, operation.lock, request);
  core_.settle(0, effects);
  return status;
}

Status HttpRules::release_lock(const Session& session, RequestId lock, bool lost,
                               Effects& effects) {
  const HttpRequest* known = http_.find(session.id)->find(lock);
  if (known == nullptr && MUTANT("http_early_release_forgotten")) return Status::released;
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
