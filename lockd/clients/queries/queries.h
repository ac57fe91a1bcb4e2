// Answers to what people ask of a daemon: which locks there are, who holds and waits, how the
// daemon and the ring stand. They come from this node's own table at once, quorum or not, and say
// when that is not an active primary's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/histogram.h"
#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/queries/lease_queries.h"
#include "lockd/clients/queries/retention_queries.h"
#include "lockd/clients/queries/ring_queries.h"
#include "lockd/replica/replica.h"

namespace lockd {

struct QueriesConfig {
  struct Node {
    base::NodeId id{};
    std::uint32_t votes = 0;
    bool witness = false;
    std::string address;
  };
  std::vector<Node> nodes;  // Those of the file, sorted by id.
  std::string cluster;      // Its id, for people.

  // Where a node is reached first; may be empty, and then the members' own words count.
  std::function<std::string(base::NodeId)> address_of;
  std::string version;
  base::Duration lease{0};

  // By how many seconds the wall clock was set since the start. Times in the table are as if it
  // never had been, and people compare them with the clock as it is.
  std::function<std::int32_t()> clock_set = [] { return 0; };

  // Counters of the layers below, appended to those of the replica. May be empty.
  std::function<void(std::vector<liblock::protocol::Counter>&)> more_counters;

  // How long things take below, appended to what clients wait. May be empty.
  std::function<void(std::vector<liblock::protocol::Meter>&)> more_meters;

  RingQueriesConfig ring;
};

liblock::protocol::Meter meter_of(std::string name, const base::Histogram& times);

// A lockspace as its users are told of it.
liblock::protocol::LockspaceState state_of(const std::string& name, const Lockspace& lockspace);

class Queries {
 public:
  // `replica` must outlive this.
  Queries(QueriesConfig config, base::Processor self, const Replica& replica);

  // Without what the reader may not see.
  liblock::protocol::ListPage answer(const Reader& reader,
                                     const liblock::protocol::List& query) const;
  liblock::protocol::ShowPage answer(const Reader& reader,
                                     const liblock::protocol::Show& query) const;
  liblock::protocol::LocksPage answer(const Reader& reader,
                                      const liblock::protocol::LocksQuery& query) const;
  liblock::protocol::DeadlockAnswer answer(const Reader& reader,
                                           const liblock::protocol::DeadlockQuery& query) const;
  liblock::protocol::LockspacesPage answer(const Reader& reader,
                                           const liblock::protocol::LockspacesQuery& query) const;
  liblock::protocol::BarriersPage answer(const Reader& reader,
                                         const liblock::protocol::BarriersQuery& query) const;
  liblock::protocol::Ranges answer(const Reader& reader,
                                   const liblock::protocol::RangesQuery& query) const;
  liblock::protocol::Retention answer(const Reader& reader,
                                      const liblock::protocol::RetentionQuery& query) const {
    return lockd::answer(replica_, self_.node, reader, config_.clock_set(), query);
  }
  liblock::protocol::RetainedLocks answer(
      const Reader& reader, const liblock::protocol::RetainedLocksQuery& query) const {
    return lockd::answer(replica_, reader, query);
  }

  liblock::protocol::Status answer(Instant now, const liblock::protocol::StatusQuery& query) const;
  liblock::protocol::Meters answer(Instant now, const liblock::protocol::MetersQuery& query) const;
  liblock::protocol::Members answer(Instant now,
                                    const liblock::protocol::MembersQuery& query) const;
  liblock::protocol::RingStatus answer(Instant now,
                                       const liblock::protocol::RingStatusQuery& query) const {
    return lockd::answer(now, config_.ring, query);
  }
  liblock::protocol::RingLogPage answer(Instant now,
                                        const liblock::protocol::RingLogQuery& query) const {
    return lockd::answer(now, config_.ring, query);
  }
  liblock::protocol::Why answer(Instant now, const liblock::protocol::WhyQuery& query) const {
    return lockd::answer(now, config_.ring, query);
  }
  liblock::protocol::Leases answer(Instant now, const liblock::protocol::LeasesQuery& query) const {
    return lockd::answer(now, replica_, config_.clock_set(), query);
  }
  liblock::protocol::WaitTimes answer(Instant now,
                                      const liblock::protocol::WaitTimesQuery& query) const {
    return lockd::answer(now, replica_, query);
  }
  liblock::protocol::Ages answer(Instant /*now*/, const liblock::protocol::AgesQuery& query) const {
    return lockd::answer(replica_, config_.clock_set(), query);
  }
  liblock::protocol::Health answer(Instant now, const liblock::protocol::HealthQuery& query) const;
  liblock::protocol::Outsiders answer(Instant now,
                                      const liblock::protocol::OutsidersQuery& query) const;

  // For the victim.
  liblock::protocol::Deadlock describe(const dlm::Deadlock& deadlock) const;

 private:
  const Session* find_party(SessionId id) const;
  liblock::protocol::ShowPage page_of(const dlm::ResourceName& name,
                                      const std::vector<dlm::LockView>& locks) const;
  liblock::protocol::LockRef ref_to(const dlm::LockName& lock) const;
  std::vector<liblock::protocol::DeadlockStep> steps_of(const dlm::Deadlock& deadlock) const;
  std::vector<QueriesConfig::Node> nodes() const;
  liblock::protocol::ListItem item_of(const State& table, const dlm::ResourceView& resource,
                                      bool detailed) const;

  QueriesConfig config_;
  base::Processor self_;
  const Replica& replica_;
};

}  // namespace lockd
