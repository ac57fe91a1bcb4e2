#include "lockd/clients/queries/retention_queries.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "base/session_text.h"
#include "lockd/clients/recovery/fencing_targets.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// One answer skips at most this many failures of other lockspaces.
constexpr std::size_t kFailuresVisitedMax = 4096;

// The label of a failure is shown if the reader may see one of its first so many locks.
constexpr std::size_t kLocksForLabel = 16;

// The label that the failed holder has chosen may mention a hidden name.
bool may_see_label(const State& table, const Reader& reader, SessionId id) {
  const std::string& lockspace = table.failures().find(id)->lockspace;
  if (reader.may_see_everything(lockspace)) return true;
  const auto is_visible = [&](const dlm::LockView& lock) {
    return reader.may_see(lockspace, base::text_of(lock.on.resource));
  };
  return std::ranges::any_of(
      table.locks().orphans_in(id, base::bytes_of(lockspace), Token{}, kLocksForLabel), is_visible);
}

protocol::FailureInfo describe_failure(const State& table, SessionId id, std::int32_t clock_set) {
  const Failure& failure = *table.failures().find(id);
  const Session& session = *table.find(id);
  const base::SessionText text = base::parse_session_text(session.uid, session.program);
  const std::string_view instance =
      text.caller ? "" : base::parse_owner(text.owner).instance.value_or("");
  return {.id = id,
          .lockspace = failure.lockspace,
          .cause = failure.cause,
          .stage = table.stage_of(id),
          .harmless = failure.harmless,
          .since = failure.since == 0 ? 0 : failure.since + static_cast<std::uint32_t>(clock_set),
          .locks = static_cast<std::uint32_t>(table.locks().orphans_of(id)),
          .holder = failure.holder,
          .node = session.at.node,
          .agent = std::string(session.agent()),
          .presence = presence_of_holder(table, id),
          .uid = session.uid,
          .pid = session.pid,
          .label = std::string(text.label),
          .instance = std::string(instance.substr(0, base::kAgentNameBytesMax)),
          .awaited = failure.awaited};
}

// A ticket or an id above the recorded ceiling could be drawn again after a cold start.
const State* reportable_table(const Replica& replica) {
  return replica.table() != nullptr && replica.tokens_reserved() ? replica.table() : nullptr;
}

}  // namespace

protocol::Retention answer(const Replica& replica, base::NodeId self, const Reader& reader,
                           std::int32_t clock_set, const protocol::RetentionQuery& query) {
  const auto is_shown = [&](const std::string& lockspace) {
    return (query.lockspace.empty() || query.lockspace == lockspace) &&
           reader.may_see(lockspace, {});
  };
  const State* table = reportable_table(replica);
  protocol::Retention page{query.query, table != nullptr};
  page.detailed = query.detailed;
  if (const MemberSetPtr set = replica.member_set()) {
    for (const base::RetainingLockspace& mark : set->settings.retaining) {
      // A holder needs the mark of its lockspace even if it may not read the locks.
      if (is_shown(mark.name) || query.lockspace == mark.name)
        page.marks.push_back({mark, table != nullptr && !table->has_cached_locks_in(mark.name)});
    }
  }
  if (table == nullptr) return page;
  page.ticket = table->next_token();
  if (query.detailed) {
    for (const Member& member : table->membership()->in_force->members)
      page.machines.push_back({member.id, member.machine, member.replaced});
  }
  const std::vector<Disk> here = replica.members().disks;
  const auto& failures = table->failures().all();
  std::size_t visited = 0;
  for (auto at = failures.upper_bound(query.after); at != failures.end(); ++at) {
    if (page.failures.size() == protocol::kFailuresPerPage || ++visited > kFailuresVisitedMax) {
      page.next = std::prev(at)->first;
      break;
    }
    if (!is_shown(at->second.lockspace)) continue;
    page.failures.push_back(describe_failure(*table, at->first, clock_set));
    page.failures.back().targets = fencing_targets(*table, at->first, self, here);
    if (!may_see_label(*table, reader, at->first)) page.failures.back().label.clear();
  }
  return page;
}

protocol::RetainedLocks answer(const Replica& replica, const Reader& reader,
                               const protocol::RetainedLocksQuery& query) {
  const State* table = reportable_table(replica);
  const Failure* failure = table != nullptr ? table->failures().find(query.failure) : nullptr;
  protocol::RetainedLocks page{query.query, table != nullptr, failure != nullptr};
  if (failure == nullptr) return page;

  // The id of a retained lock is its token.
  const std::vector<dlm::LockView> locks =
      table->locks().orphans_in(query.failure, base::bytes_of(failure->lockspace),
                                Token{base::value(query.after)}, protocol::kRetainedLocksPerPage);
  for (const dlm::LockView& lock : locks) {
    const std::string resource = base::text_of(lock.on.resource);
    if (reader.may_see(failure->lockspace, resource))
      page.locks.push_back({lock.lock.acquired_by, resource, lock.mode, lock.range});
  }
  if (locks.size() == protocol::kRetainedLocksPerPage) page.next = locks.back().lock.acquired_by;
  return page;
}

}  // namespace lockd
