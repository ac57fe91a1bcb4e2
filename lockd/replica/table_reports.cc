#include "lockd/replica/table_reports.h"

#include "base/fixed_phrases.h"

namespace lockd {

SessionProcess process_of(const State& table, SessionId session) {
  const Session* found = table.find(session);
  if (found == nullptr) return {};
  return {found->at.node, found->uid, found->pid, found->program};
}

LostLocks granted_locks_of(const State& table, SessionId session) {
  constexpr std::size_t kNamedMax = 16;
  const std::size_t all = table.locks().count_of(session);
  LostLocks locks{process_of(table, session), {}, all - table.locks().orphans_of(session)};

  // Waiting requests come first, and few sessions have many of them.
  std::vector<dlm::LockView> views = table.locks_of(session, 2 * kNamedMax);
  if (views.size() < all && views.back().waiting) views = table.locks_of(session, all);
  for (const dlm::LockView& view : views) {
    if (!view.granted) {
      --locks.count;
    } else if (!view.orphan && locks.named.size() < kNamedMax) {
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
  }
}

void TableReports::report_expiry(SessionId id) {
  const State& table = epoch_.table->state;
  const Session* session = table.find(id);
  if (session == nullptr || session->house()) return;
  if (const std::size_t orphans = table.locks().orphans_of(id); orphans > 0) {
    const dlm::ResourceName one = table.locks_of(id, 1).front().on;
    reports_.emplace_back(ExpiredOrphans{session->at.node, session->pid, session->program, orphans,
                                         base::text_of(one.lockspace),
                                         base::text_of(one.resource)});
  }
  LostLocks lost = granted_locks_of(table, id);
  if (lost.count == 0) return;
  lost.cause = revocation_of(table, id);
  if (const HttpSession* http = table.http_sessions().find(id);
      http != nullptr && lost.cause.empty())
    lost.cause = "its HTTP client at " + http->address + " stopped renewing, and its lease expired";
  if (lost.cause.empty()) lost.cause = "its node failed or was cut off, and its lease expired";
  statistics_.locks_expired += counts_for_ring() ? lost.count : 0;
  reports_.emplace_back(std::move(lost));
}

}  // namespace lockd
