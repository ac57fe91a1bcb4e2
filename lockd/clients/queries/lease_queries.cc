#include "lockd/clients/queries/lease_queries.h"

#include <algorithm>
#include <cstddef>

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// One answer visits about this many resources and locks, in steps that cannot be cut short.
constexpr std::size_t kVisitsPerAnswer = 2048;
constexpr std::size_t kResourcesPerStep = 16;

// Holders are in the order of their grants, and waiters in that of the queue. So the oldest of
// each is among the first, behind any null locks or requests that have jumped the queue.
constexpr std::size_t kLocksPerList = 16;

void keep_earlier(std::uint32_t& earliest, std::uint32_t since) {
  if (earliest == 0 || since < earliest) earliest = since;
}

}  // namespace

protocol::Leases answer(Instant now, const Replica& replica, std::int32_t clock_set,
                        const protocol::LeasesQuery& query) {
  const State* table = replica.last_table();
  const LeaseStatus status = replica.leases();
  protocol::Leases leases{
      query.query,  table != nullptr,     status.node_lease,      status.configured_limit,
      status.limit, status.failover_wait, status.cold_start_wait, {}};
  for (const SessionId id : query.sessions) {
    protocol::SessionLease& shown = leases.sessions.emplace_back();
    shown.hold_left = replica.hold_left(now, id);
    const Session* session = table != nullptr ? table->find(id) : nullptr;
    if (session == nullptr) continue;
    shown = {table->lease_of(*session), session->lease_state.revoked.has_value(),
             static_cast<std::uint32_t>(table->locks().count_of(id))};
    if (const HttpSession* http = table->http_sessions().find(id))
      shown.http = {http->address, http->renewed_second + static_cast<std::uint32_t>(clock_set)};
  }
  return leases;
}

protocol::WaitTimes answer(Instant now, const Replica& replica,
                           const protocol::WaitTimesQuery& query) {
  protocol::WaitTimes times{query.query, {}, {}};
  if (const std::optional<ColdStart> cold = replica.cold_start(now))
    times.cold_start = {cold->ring, cold->left, cold->table_wait_left, cold->awaited};
  for (const SessionId id : query.sessions) times.sessions.push_back({replica.wait_left(now, id)});
  return times;
}

protocol::Ages answer(const Replica& replica, std::int32_t clock_set,
                      const protocol::AgesQuery& query) {
  protocol::Ages ages{query.query};
  const State* table = replica.last_table();
  if (table == nullptr) return ages;
  std::size_t visits = 0;
  const auto look_at_lock = [&](const dlm::LockView& lock) {
    ++visits;
    const Session* session = table->find(lock.lock.session);
    if (lock.since == 0 || session == nullptr || session->kind() == SessionKind::failure) return;
    const std::uint32_t since = lock.since + static_cast<std::uint32_t>(clock_set);
    if (lock.waiting) {
      keep_earlier(ages.waiting_since, since);
    } else if (lock.mode != dlm::Mode::nl) {
      keep_earlier(ages.held_since, since);
    }
  };
  const auto look_at_resource = [&](const dlm::ResourceView& resource) {
    const dlm::Table& locks = table->locks();
    locks.visit_locks(resource.name, 0, std::min(resource.holders, kLocksPerList), look_at_lock);
    if (resource.waiters > 0)
      locks.visit_locks(resource.name, resource.holders, kLocksPerList, look_at_lock);
  };
  dlm::Table::Cursor cursor{query.cursor, false};
  for (; visits < kVisitsPerAnswer && !cursor.end; visits += kResourcesPerStep)
    cursor = table->locks().visit_resources(cursor, kResourcesPerStep, look_at_resource);
  ages.more = !cursor.end;
  ages.cursor = cursor.position;
  return ages;
}

}  // namespace lockd
