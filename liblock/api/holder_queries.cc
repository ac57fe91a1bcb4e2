#include "liblock/api/holder_queries.h"

#include <chrono>
#include <thread>
#include <utility>

#include "liblock/api/ask.h"
#include "liblock/api/clocks.h"

namespace liblock {
namespace {

constexpr Duration kRingChangeMax = std::chrono::seconds(2);
constexpr Duration kRingChangePollInterval = std::chrono::milliseconds(20);
constexpr Duration kLeaderReportInterval = std::chrono::milliseconds(200);

// A watch must withdraw its leader soon after the daemon has stopped answering.
constexpr Duration kWatchAnswerTimeout = std::chrono::seconds(1);

class HolderQueries {
 public:
  HolderQueries(lock_client* client, const QualifiedName& lock, Client::Timeout timeout = {})
      : client_(client), lock_(lock), timeout_(timeout) {}

  base::Result<protocol::Status, int> status() const {
    return query<protocol::Status>(protocol::StatusQuery{});
  }

  base::Result<protocol::ShowPage, int> holders() const {
    for (protocol::Show question{0, lock_.lockspace, lock_.name};;) {
      auto page = query<protocol::ShowPage>(question);
      if (!page || !holders_follow(*page)) return page;
      question.skip += static_cast<std::uint32_t>(page->locks.size());
    }
  }

  // Whether the node has a lease. The daemon is asked only when the last known one has expired.
  bool has_lease() {
    const Duration now = read_clocks().boot;
    if (now >= lease_until_) lease_until_ = now + lease_left();
    return now < lease_until_;
  }

  // Gives the succession a snapshot if it needs one. With `may_wait`, it retries while the ring
  // changes, so that a healthy cluster does not seem to have lost its leader.
  int update(Succession& succession, bool may_wait) {
    const Duration deadline = read_clocks().boot + kRingChangeMax;
    while (succession.needs_snapshot()) {
      const auto page = holders();
      if (!page) return page.error();
      succession.take(*page);
      if (!page->stale || !may_wait || !has_lease() || read_clocks().boot >= deadline) break;
      std::this_thread::sleep_for(kRingChangePollInterval);
    }
    return 0;
  }

 private:
  Duration lease_left() const {
    const auto meters = query<protocol::Meters>(protocol::MetersQuery{});
    return meters ? meters->lease_left : Duration{};
  }

  template <typename Reply>
  base::Result<Reply, int> query(const protocol::Request& question) const {
    Reply reply;
    const auto copy = [&](const Reply& received) {
      reply = received;
      return 0;
    };
    if (const int error = ask<Reply>(client_, question, copy, timeout_)) return base::error(error);
    return reply;
  }

  lock_client* client_;
  const QualifiedName& lock_;
  Client::Timeout timeout_;
  Duration lease_until_{};
};

void take_event(Succession& succession, const protocol::Response* event) {
  if (const auto* gap = std::get_if<protocol::WatchGap>(event)) succession.take(*gap);
  if (const auto* lock = std::get_if<protocol::LockWatched>(event)) succession.take(*lock);
  if (const auto* quorum = std::get_if<protocol::QuorumWatched>(event)) succession.take(*quorum);
}

}  // namespace

base::Result<bool, int> confirm_busy(lock_client* client, const QualifiedName& job,
                                     BusyCheck& check) {
  const HolderQueries queries(client, job);
  const auto page = queries.holders();
  if (page) return check.is_busy(*page);
  if (page.error() != LOCK_ERROR_PERMISSION) return base::error(page.error());
  const auto status = queries.status();
  if (!status) return base::error(status.error());
  return check.is_busy(*status);
}

base::Result<Leadership, int> find_leader(lock_client* client, const QualifiedName& election) {
  HolderQueries queries(client, election);
  Succession succession;
  if (const int error = queries.update(succession, true)) return base::error(error);
  return succession.evaluate(queries.has_lease());
}

int watch_leader(lock_client* client, const QualifiedName& election,
                 const std::function<bool(const Leadership&)>& report, const int* stop) {
  using protocol::WatchedEvent;
  constexpr int kFinished = 1;
  HolderQueries queries(client, election, kWatchAnswerTimeout);
  Succession succession;
  bool is_first = true;
  const auto on_event = [&](const protocol::Response* event) {
    take_event(succession, event);
    const int error = queries.update(succession, std::exchange(is_first, false));
    if (error != 0 && error != LOCK_ERROR_NO_DAEMON && error != LOCK_ERROR_DAEMON_GONE)
      return error;
    return report(succession.evaluate(queries.has_lease())) ? 0 : kFinished;
  };
  const protocol::WatchEvents events =
      bit_of(WatchedEvent::granted) | bit_of(WatchedEvent::converted) |
      bit_of(WatchedEvent::released) | bit_of(WatchedEvent::quorum);
  const int result = client->client.watch({0, events, election.lockspace, election.name},
                                          kLeaderReportInterval, on_event, stop);
  return result == kFinished ? 0 : result;
}

}  // namespace liblock
