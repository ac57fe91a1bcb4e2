#include "lockd/replica/table_reports.h"

#include <algorithm>

#include "base/fixed_phrases.h"

namespace lockd {

std::size_t retained_locks_in(const State& table) {
  std::size_t locks = 0;
  for (const auto& [id, failure] : table.failures().all()) locks += table.locks().orphans_of(id);
  return locks;
}

SessionProcess process_of(const State& table, SessionId session) {
  const Session* found = table.find(session);
  if (found == nullptr) return {};
  return {found->at.node, found->uid, found->pid, found->program};
}

LostLocks granted_locks_of(const State& table, SessionId session) {
  constexpr std::size_t kNamedMax = 16;
  constexpr std::size_t kWaitingSkippedMax = 4096;
  const std::size_t waiting = table.locks().waiting_of(session);
  LostLocks locks{process_of(table, session),
                  {},
                  table.locks().count_of(session) - table.locks().orphans_of(session) - waiting};
  if (waiting > kWaitingSkippedMax) return locks;

  // Waiting requests come first.
  for (const dlm::LockView& view : table.locks_of(session, waiting + 2 * kNamedMax)) {
    if (view.granted && !view.orphan && locks.named.size() < kNamedMax) {
      locks.named.push_back(
          {base::text_of(view.on.lockspace), base::text_of(view.on.resource), view.token});
    }
  }
  return locks;
}

std::string revocation_of(const State& table, SessionId session) {
  const Session* found = table.find(session);
  if (found == nullptr || !found->lease_state.revoked) return {};
  const Revocation& author = *found->lease_state.revoked;
  return std::string(base::fixed_phrase::kRevoked) + " by " +
         (author.uid == 0 ? "root" : "uid " + std::to_string(author.uid)) + " on node " +
         base::to_string(author.node);
}

void TableReports::on_effect(const Effect& effect) {
  if (const auto* ended = std::get_if<SessionEnded>(&effect)) {
    if (ended->reason == SessionEnded::Reason::expired) report_expiry(ended->session);
  } else if (const auto* revoked = std::get_if<GrantRevoked>(&effect)) {
    const State& table = epoch_.table->state;
    reports_.emplace_back(RevokedGrant{{revoked->lockspace, revoked->resource, revoked->token},
                                       process_of(table, revoked->holder),
                                       process_of(table, revoked->by)});
    statistics_.revocations += counts_for_ring() ? 1 : 0;
  } else if (const auto* changed = std::get_if<FailureChanged>(&effect)) {
    using Kind = FailureChanged::Kind;
    if (changed->kind == Kind::created) return report_failure(changed->failure);
    if (changed->kind == Kind::extended || changed->kind == Kind::waited) return;
    reports_.emplace_back(RecoveryStep{changed->failure, changed->kind,
                                       process_of(epoch_.table->state, changed->by)});
  }
}

void TableReports::on_cold_start() {
  for (const auto& [id, failure] : epoch_.table->state.failures().all()) report_failure(id);
}

void TableReports::report_failure(SessionId id) {
  const State& table = epoch_.table->state;
  if (const Failure* failure = table.failures().find(id))
    reports_.emplace_back(
        NewFailure{id, failure->lockspace, failure->cause, process_of(table, id)});
}

void TableReports::report_expiry(SessionId id) {
  const State& table = epoch_.table->state;
  const Session* session = table.find(id);
  if (session == nullptr || session->kind() == SessionKind::cache) return;
  if (const std::size_t orphans = table.locks().orphans_of(id); orphans > 0) {
    const dlm::ResourceName one = table.locks_of(id, 1).front().on;
    const bool some_retained = std::ranges::any_of(table.retaining(), [&](const auto& mark) {
      return table.locks().holds_in(id, base::bytes_of(mark.name));
    });
    reports_.emplace_back(ExpiredOrphans{session->at.node, session->pid, session->program, orphans,
                                         base::text_of(one.lockspace), base::text_of(one.resource),
                                         some_retained});
  }

  // If the daemon is present, only the connection has failed, and that daemon reports the loss.
  const bool is_own = session->at == self_;
  if (!is_own && std::ranges::binary_search(ring_.regular().members, session->at)) return;
  LostLocks lost = granted_locks_of(table, id);
  if (lost.count == 0) return;
  lost.cause = revocation_of(table, id);
  if (const HttpSession* http = table.http_sessions().find(id);
      http != nullptr && lost.cause.empty())
    lost.cause = "its HTTP client at " + http->address + " stopped renewing, and its lease expired";
  if (lost.cause.empty() && is_own)
    lost.cause = "the connection broke, and the program did not return in time";
  if (lost.cause.empty()) lost.cause = "its node failed or was cut off, and its lease expired";
  statistics_.locks_expired += is_own || counts_for_ring() ? lost.count : 0;
  reports_.emplace_back(std::move(lost));
}

}  // namespace lockd
