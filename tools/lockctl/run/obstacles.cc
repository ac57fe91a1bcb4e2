#include "tools/lockctl/run/obstacles.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/fixed_phrases.h"
#include "liblock/api/handle.h"
#include "liblock/reports/blocking.h"
#include "liblock/reports/query.h"

namespace tools::lockctl {
namespace {

// A grant may arrive during a query, so the time-out is short.
constexpr int kObstacleQueryMs = 1000;

ShownLock as_last_waiter(const Wanted& wanted, const Showing& showing) {
  ShownLock lock;
  lock.waiting = true;
  lock.mode = lock.wants = static_cast<base::LockMode>(wanted.mode);
  lock.range = lock.wanted_range = wanted.range;
  lock.position = static_cast<std::uint32_t>(showing.locks.size() + 1);
  if (wanted.recovery) lock.flags |= base::lock_flag::recovery;
  if (wanted.recovery && showing.closed_by) lock.flags |= base::lock_flag::no_order;
  return lock;
}

// Several readers can have left equal locks, and a later one may be ready for repair first.
std::optional<ShownLock> find_adoptable(const Wanted& wanted, const Showing& showing) {
  for (const ShownLock& lock : showing.locks) {
    const ShownFailure* failure = showing.find_failure(lock.session);
    if (failure != nullptr && failure->stage == base::FailureStage::repair &&
        lock.mode == static_cast<base::LockMode>(wanted.mode) && lock.range == wanted.range)
      return lock;
  }
  return std::nullopt;
}

}  // namespace

std::optional<Showing> show_wanted(const Wanted& wanted) {
  auto query = Query::connect(wanted.socket, kObstacleQueryMs);
  if (!query) return std::nullopt;
  auto showing = query->locks_on(wanted.lockspace, wanted.name);
  if (!showing || showing->stale) return std::nullopt;
  query->add_failures({&*showing, 1});
  // No users are looked up, because a slow user database would delay the grant.
  const Directory directory(query->node_names(), {}, nullptr);
  for (ShownLock& lock : showing->locks) lock.identity = directory.identify(lock);
  return std::move(*showing);
}

Obstacles find_obstacles(lock_client* client, const Wanted& wanted) {
  auto showing = show_wanted(wanted);
  if (!showing) return {};
  std::vector<ShownLock>& locks = showing->locks;
  const auto session = client->client.session();
  const auto own =
      std::ranges::find_if(locks, [&](const auto& one) { return one.session == session; });
  const auto waiter = static_cast<std::size_t>(own - locks.begin());
  if (own == locks.end()) locks.push_back(as_last_waiter(wanted, *showing));
  if (locks[waiter].granted) return {};

  Obstacles obstacles;
  if (wanted.recovery) obstacles.adoptable = find_adoptable(wanted, *showing);
  const Blocking root = root_blocking_of(*showing, waiter);
  for (const std::size_t at : root.blockers) obstacles.holders.push_back(locks[at]);
  obstacles.failures = failures_behind(*showing, root);

  // A semaphore still makes progress while programs hold some of its permits.
  if (wanted.slots > 1 && !std::ranges::all_of(obstacles.holders, &ShownLock::is_retained))
    obstacles.failures.clear();
  return obstacles;
}

std::optional<ShownLock> find_background_holder(lock_client* client, const Wanted& wanted) {
  const auto is_background = [](const protocol::ShowLock& lock) {
    return !lock.orphaned && lock.command.ends_with(base::fixed_phrase::kOnlyBackground);
  };

  // The first page usually settles the matter, and needs no second connection.
  const auto answer = client->client.query(protocol::Show{0, wanted.lockspace_name(), wanted.name},
                                           std::chrono::milliseconds(kObstacleQueryMs));
  const auto* page = answer ? std::get_if<protocol::ShowPage>(&*answer) : nullptr;
  if (page == nullptr || std::ranges::none_of(page->locks, is_background)) return std::nullopt;
  const std::vector<ShownLock> holders = find_obstacles(client, wanted).holders;
  if (holders.empty() || !std::ranges::all_of(holders, is_background)) return std::nullopt;
  return holders.front();
}

bool lockspace_has_failures(lock_client* client, const Wanted& wanted) {
  const auto answer = client->client.query(protocol::RetentionQuery{0, wanted.lockspace_name()},
                                           std::chrono::milliseconds(kObstacleQueryMs));
  const auto* page = answer ? std::get_if<protocol::Retention>(&*answer) : nullptr;
  return page != nullptr && (!page->failures.empty() || value(page->next) != 0);
}

}  // namespace tools::lockctl
