// What the table decides from the reports of the members' disks, and how it restores holds.
#include <doctest/doctest.h>

#include <initializer_list>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

MemberSet set_of(std::uint64_t id, std::initializer_list<std::uint32_t> nodes) {
  MemberSet set;
  set.format = kNewestFormat;
  set.id = id;
  set.after = id - 1;
  for (const std::uint32_t node : nodes) set.members.emplace_back().id = base::NodeId{node};
  return set;
}

// The nodes 1, 2 and 3 are members.
struct StorageBench : Bench {
  explicit StorageBench(const StateLimits& limits = {}) : Bench(limits) {
    state.begin_membership(set_of(1, {1, 2, 3}), {});
    job = client(kOne, 1);
  }

  void begin_hold(const std::string& name) {
    const Reply lock = acquire(job, name);
    const Effects effects = apply(job.at, KeepLock{job.request(job.next++), lock.request, 1000});
    REQUIRE(only<Replied>(effects).at(0).reply.status == Status::storing);
  }

  std::vector<Replied> stored_at(std::uint32_t node, std::byte store = {}) {
    return only<Replied>(apply(daemon(node), HoldsStored{state.hold_storage().version(), {store}}));
  }

  Client job;
};

TEST_CASE("only the disks of the member set count for a hold") {
  StorageBench bench;
  bench.begin_hold("a");
  CHECK(bench.stored_at(1).empty());
  CHECK(bench.stored_at(4).empty());
  CHECK(bench.stored_at(2, std::byte{9}).empty());
  REQUIRE(bench.reload());
  CHECK(bench.stored_at(3).at(0).reply.status == Status::done);
}

TEST_CASE("the members change only when a majority of the new ones has the holds") {
  StorageBench bench;
  bench.begin_hold("a");
  bench.stored_at(1);
  bench.stored_at(2);
  bench.apply(kOne, ChangeMembers{set_of(2, {2, 3, 4})});
  CHECK(bench.state.next_members() == nullptr);
  SUBCASE("they store them") {
    bench.stored_at(3);
    CHECK(bench.state.next_members() != nullptr);

    // A later hold needs both majorities.
    bench.begin_hold("b");
    bench.stored_at(1);
    CHECK(bench.stored_at(2).empty());
    CHECK(bench.state.next_members() != nullptr);
    CHECK(bench.stored_at(4).size() == 1);
  }
  SUBCASE("they do not, and the change is given up instead of the next hold") {
    bench.begin_hold("b");
    bench.stored_at(1);
    bench.stored_at(2);
    const auto replies =
        only<Replied>(bench.apply(kTwo, HoldsOverdue{bench.state.hold_storage().version()}));
    CHECK(replies.at(0).reply.status == Status::done);
    CHECK(bench.state.membership()->wanted == nullptr);
  }
}

TEST_CASE("a change that keeps the voters does not wait for the disks") {
  StorageBench bench;
  bench.begin_hold("a");
  bench.stored_at(1);
  bench.stored_at(2);
  bench.state.begin_membership(set_of(1, {1, 2, 3}), {});
  bench.apply(kOne, ChangeMembers{set_of(2, {1, 2, 3})});
  CHECK(bench.state.next_members() != nullptr);
}

TEST_CASE("one report answers a bounded number of holds, and later steps the rest") {
  StateLimits limits;
  limits.purge_step = 2;
  StorageBench bench(limits);
  for (const char* name : {"a", "b", "c"}) bench.begin_hold(name);
  bench.stored_at(1);
  CHECK(bench.stored_at(2).size() == 2);
  REQUIRE(bench.state.purge_pending());
  CHECK(only<Replied>(bench.apply(kOne, Purge{})).size() == 1);
  CHECK_FALSE(bench.state.purge_pending());
}

TEST_CASE("a restored hold goes before waiters, but lets a repair pass [safety rule 151]") {
  Bench bench;
  MemberSet set = set_of(1, {1});
  set.settings.retaining = {{"default", true, true}};
  bench.state.start_cold(ring(2), 1000, {});
  bench.state.begin_membership(set, {});
  bench.state.set_lease_terms(*Bench().state.lease_terms());
  bench.state.begin_restoring_holds();
  Client waiter = bench.client(kOne, 1, 0);
  Client repairer = bench.client(kOne, 2, 0);
  Reply queued{};
  SUBCASE("the waiter comes first") {
    queued = bench.acquire(waiter, "a");
  }
  SUBCASE("it comes later") {}
  const SessionId hold{7};
  bench.apply(kOne, RestoreHolds{{{{hold, base::NodeId{1}, 0, 0, "default", "a"}, 1000}}, true});
  if (queued.request == RequestId{}) queued = bench.acquire(waiter, "a");
  bench.apply(kOne, ColdEnd{ring(2)});
  REQUIRE(bench.reload());

  Acquire repair{repairer.request(repairer.next++), "default", "a", dlm::Mode::ex, 0, {}, 0};
  repair.recovery = true;
  const Reply granted = Bench::reply(bench.apply(kOne, repair));
  REQUIRE(granted.status == Status::granted);
  bench.release(repairer, granted);
  const SessionId failure = bench.state.cold_failure_of(base::bytes_of("default")).value();
  bench.apply(kOne,
              Recover{repairer.request(repairer.next++),
                      {.lockspace = "default", .failure = failure, .step = Recover::Step::finish}});
  CHECK(bench.state.find_lock(hold, MinimumHold::kRequest).value().granted);
  CHECK_FALSE(bench.state.find_lock(waiter.session, queued.request).value().granted);
}

TEST_CASE("a stored hold whose id is in use is not restored") {
  Bench bench;
  bench.state.start_cold(ring(2), 1000, {});
  bench.use(kNewestFormat);
  bench.state.set_lease_terms(*Bench().state.lease_terms());
  bench.state.begin_restoring_holds();
  for (const SessionId id : {kNobody, bench.client(kOne, 1).session, SessionId{5000}})
    bench.apply(kOne, RestoreHolds{{{{id, base::NodeId{1}, 0, 0, "default", "a"}, 1000}}, false});
  CHECK(bench.state.minimum_holds().all().empty());
  CHECK(bench.reload());
}

}  // namespace
}  // namespace lockd
