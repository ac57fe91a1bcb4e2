// The queries about failures and retained locks.
#include "liblock/reports/query.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "liblock/api/ask.h"
#include "liblock/api/lock_pages.h"

namespace liblock::reports {
namespace {

// This bounds the queries for one display. Further failures are shown only by their ids.
constexpr std::size_t kFailurePagesMax = 16;

protocol::SessionId predecessor_of(protocol::SessionId id) {
  return protocol::SessionId{value(id) - 1};
}

void attach_failure(Showing& showing, const ShownFailure& failure) {
  if (showing.find_failure(failure.id) == nullptr) showing.failures.push_back(failure);
}

// The result is empty if the reports cannot be read, for example because a rule hides them.
std::optional<Fencers> ask_fencers(lock_client* client) {
  Fencers fencers;
  const auto take = [&](protocol::LocksPage& answer) {
    for (const protocol::ShowLock& lock : answer.page.locks) {
      if (lock.granted && !lock.orphaned) fencers.add_report(lock.node, lock.command);
    }
    return 0;
  };
  if (visit_lock_pages(client, {0, kFencersLockspace, kFencersLock}, take) != 0)
    return std::nullopt;
  return fencers;
}

}  // namespace

base::Result<FailureList, Failure> Query::failures(const std::string& lockspace,
                                                   protocol::SessionId after,
                                                   std::size_t enough) const {
  FailureList list;
  protocol::RetentionQuery question{0, lockspace, after};
  const auto take = [&](const protocol::Retention& page) -> int {
    // The ticket must not be newer than any of the failures that are listed with it.
    if (question.after == after) {
      list.ticket = page.ticket;
      list.machines = page.machines;
    }
    list.quorate = page.quorate;
    list.marks = page.marks;
    for (const protocol::FailureInfo& one : page.failures) list.failures.push_back({one});
    if (value(page.next) != 0 && page.next <= question.after) return LOCK_ERROR_PROTOCOL;
    question.after = page.next;
    return 0;
  };
  do {
    if (const int error = liblock::ask<protocol::Retention>(client(), question, take))
      return base::error(failure(error));
  } while (value(question.after) != 0 && list.failures.size() < enough);

  const protocol::Names nodes = list.failures.empty() ? protocol::Names{} : node_names();
  for (ShownFailure& one : list.failures) {
    one.node_name = name_in(nodes, one.node);
    one.repair = std::ranges::any_of(list.marks, [&](const protocol::RetentionMark& mark) {
      return mark.lockspace.name == one.lockspace && mark.lockspace.repair;
    });
  }
  if (list.quorate && !list.marks.empty() && enough == SIZE_MAX)
    list.fencers = ask_fencers(client());
  return list;
}

base::Result<std::optional<ShownFailure>, Failure> Query::find_failure(
    protocol::SessionId id) const {
  const auto list = failures("", predecessor_of(id), 0);
  if (!list) return base::error(list.error());
  if (!list->quorate) return base::error(failure(LOCK_ERROR_NOT_QUORATE));
  if (list->failures.empty() || list->failures.front().id != id) return std::nullopt;
  return std::optional(list->failures.front());
}

base::Result<std::vector<protocol::RetainedLock>, Failure> Query::retained_locks(
    protocol::SessionId id) const {
  std::vector<protocol::RetainedLock> locks;
  protocol::RetainedLocksQuery question{0, id};
  const auto take = [&](const protocol::RetainedLocks& page) -> int {
    if (!page.quorate) return LOCK_ERROR_NOT_QUORATE;
    if (value(page.next) != 0 && page.next <= question.after) return LOCK_ERROR_PROTOCOL;
    std::ranges::copy(page.locks, std::back_inserter(locks));
    question.after = page.next;
    return 0;
  };
  do {
    if (const int error = liblock::ask<protocol::RetainedLocks>(client(), question, take))
      return base::error(failure(error));
  } while (value(question.after) != 0);
  return locks;
}

void Query::add_failures(std::span<Showing> locks) const {
  // The failures of a cold start are older than all others, so they are on the first page.
  static_assert(base::kRetainingLockspacesMax <= protocol::kFailuresPerPage);
  const FailureList oldest = failures("", {}, 0).value_or(FailureList{});
  std::map<protocol::SessionId, ShownFailure> known;
  const auto remember = [&](const FailureList& list) {
    for (const ShownFailure& one : list.failures) known.emplace(one.id, one);
  };
  remember(oldest);
  std::size_t pages = 1;
  for (Showing& showing : locks) {
    for (const ShownFailure& one : oldest.failures) {
      if (!one.is_cold_start() || one.lockspace != showing.lockspace) continue;
      showing.closed_by = one.id;
      attach_failure(showing, one);
    }
    for (ShownLock& lock : showing.locks) {
      if (!lock.is_retained()) continue;
      if (oldest.quorate && !known.contains(lock.session) && ++pages <= kFailurePagesMax)
        remember(failures("", predecessor_of(lock.session), 0).value_or(FailureList{}));
      const auto found = known.find(lock.session);
      if (found == known.end()) continue;
      const ShownFailure& one = found->second;
      attach_failure(showing, one);
      lock.pid = one.pid;
      lock.command = one.agent.empty() ? one.label
                                       : one.agent + std::string(base::kAgentSeparator) + one.label;
    }
  }
}

}  // namespace liblock::reports
