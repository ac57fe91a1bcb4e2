#include "liblock/api/failure_queries.h"

#include <algorithm>
#include <chrono>

#include "base/callers.h"
#include "liblock/api/ask.h"
#include "liblock/api/clocks.h"
#include "liblock/api/copy_text.h"

namespace liblock {
namespace {

constexpr Duration kFailurePollInterval = std::chrono::milliseconds(100);

static_assert(LOCK_CAUSE_COLD_START == static_cast<int>(base::FailureCause::cold_start));
static_assert(LOCK_STAGE_REPAIR == static_cast<int>(base::FailureStage::repair));

lock_failure public_failure(const protocol::FailureInfo& from) {
  lock_failure failure{};
  failure.size = sizeof failure;
  failure.id = base::value(from.id);
  failure.cause = static_cast<lock_failure_cause>(from.cause);
  failure.stage = static_cast<lock_failure_stage>(from.stage);
  failure.harmless = from.harmless;
  failure.since = from.since;
  failure.holder = base::value(from.holder);
  failure.locks = from.locks;
  failure.node = base::value(from.node);
  failure.uid = from.uid;
  failure.pid = from.pid;
  copy_text(from.lockspace, failure.lockspace, sizeof failure.lockspace);
  copy_text(from.label, failure.label, sizeof failure.label);
  copy_text(from.instance, failure.instance, sizeof failure.instance);
  if (from.agent.starts_with(base::kCallerPrefix)) {
    copy_text(from.agent.substr(base::kCallerPrefix.size()), failure.caller, sizeof failure.caller);
  } else {
    copy_text(from.agent, failure.agent, sizeof failure.agent);
  }
  return failure;
}

template <typename Page, typename Query, typename Visit>
int visit_pages(lock_client* client, Query query, const Visit& visit) {
  for (;;) {
    const int error = ask<Page>(client, query, [&](const Page& page) -> int {
      if (!page.quorate) return LOCK_ERROR_NOT_QUORATE;
      // A listing that does not move on would never end.
      if (base::value(page.next) != 0 && page.next <= query.after) return LOCK_ERROR_PROTOCOL;
      query.after = page.next;
      return visit(page);
    });
    if (error != 0 || base::value(query.after) == 0) return error;
  }
}

}  // namespace

int visit_failures(lock_client* client, const std::string& lockspace, std::uint64_t after,
                   const std::function<int(const lock_failure&)>& visit) {
  const protocol::RetentionQuery query{0, lockspace, base::SessionId{after}};
  return visit_pages<protocol::Retention>(client, query, [&](const protocol::Retention& page) {
    for (const protocol::FailureInfo& failure : page.failures) {
      if (const int stop = visit(public_failure(failure))) return stop;
    }
    return 0;
  });
}

base::Result<lock_failure, int> find_failure(lock_client* client, const std::string& lockspace,
                                             std::uint64_t id) {
  lock_failure first{};
  const int result = visit_failures(client, lockspace, id - 1, [&](const lock_failure& failure) {
    first = failure;
    return 1;
  });
  if (result < 0) return base::error(result);
  if (result == 0 || first.id != id) return base::error(int{LOCK_ERROR_NOT_FOUND});
  return first;
}

int visit_retained_locks(lock_client* client, const lock_failure& failure,
                         const std::function<int(const lock_retained&)>& visit) {
  using protocol::RetainedLocks;
  const protocol::RetainedLocksQuery query{0, base::SessionId{failure.id}};
  return visit_pages<RetainedLocks>(client, query, [&](const RetainedLocks& page) -> int {
    if (!page.found) return LOCK_ERROR_NOT_FOUND;
    for (const protocol::RetainedLock& from : page.locks) {
      const lock_retained lock{.size = sizeof lock,
                               .failure = failure.id,
                               .id = base::value(from.id),
                               .lockspace = failure.lockspace,
                               .name = from.resource.c_str(),
                               .name_len = from.resource.size(),
                               .mode = static_cast<lock_mode>(from.mode),
                               .range = {from.range.start, from.range.end},
                               .grant = {}};
      if (const int stop = visit(lock)) return stop;
    }
    return 0;
  });
}

int read_retention(lock_client* client, const std::string& lockspace,
                   protocol::Retention& retention) {
  const protocol::RetentionQuery no_failures{0, lockspace, base::SessionId{UINT64_MAX}};
  return visit_pages<protocol::Retention>(client, no_failures,
                                          [&](const protocol::Retention& page) {
                                            retention = page;
                                            return 0;
                                          });
}

int retry_until_available(lock_client* client, const Waiting& how,
                          const std::function<int()>& attempt) {
  const Duration deadline = after(how.timeout).value_or(Duration::max());
  const bool waits = how.timeout != Duration::zero();
  for (Duration pause{0};;) {
    if (waits && !client->client.pause(pause, how.stop)) return LOCK_ERROR_CANCELLED;
    const int error = attempt();
    const bool may_pass = error == LOCK_ERROR_TIMEOUT || error == LOCK_ERROR_NOT_QUORATE ||
                          error == LOCK_ERROR_DAEMON_GONE;
    pause = std::min(kFailurePollInterval, deadline - read_clocks().boot);
    if (!may_pass || pause <= Duration::zero()) return error;
  }
}

}  // namespace liblock
