// Minimum holds, in the replicated state and among three daemons.
#include <doctest/doctest.h>

#include "tests/unit/lockd/clients/rights_rig.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

Status keep_for(Bench& bench, Client& client, const Reply& lock, std::uint32_t milliseconds) {
  const KeepLock keep{client.request(client.next++), lock.request, milliseconds};
  const Status status = only<Replied>(bench.apply(client.at, keep)).at(0).reply.status;
  if (status != Status::storing) return status;
  return Bench::reply(bench.apply(kOne, HoldsStored{bench.state.hold_storage().version()})).status;
}

TEST_CASE("a minimum hold goes before waiters, and each interval counts once") {
  Bench bench;
  bench.use(kNewestFormat);
  Client holder = bench.client(kOne, 1);
  Client rival = bench.client(kTwo, 1);
  const Reply lock = bench.acquire(holder, "a");
  const Reply queued = bench.acquire(rival, "a");
  const std::uint32_t time = MinimumHold::kIntervalMillisecondsMax + 7;
  CHECK(keep_for(bench, rival, queued, time) == Status::no_such_lock);
  CHECK(keep_for(bench, holder, lock, time) == Status::done);
  CHECK(only<Settled>(bench.release_effects(holder, lock)).empty());
  REQUIRE(bench.reload());

  const SessionId hold = bench.state.minimum_holds().all().begin()->first;
  const std::uint64_t digest = bench.state.digest();
  CHECK(only<Settled>(bench.apply(kOne, HoldTick{hold, time})).empty());
  CHECK(bench.state.digest() != digest);
  CHECK(bench.apply(kTwo, HoldTick{hold, time}).empty());
  CHECK(only<Settled>(bench.apply(kTwo, HoldTick{hold, 7})).at(0).reply.status == Status::granted);
  CHECK(bench.state.minimum_holds().all().empty());
}

TEST_CASE("a program ends its own minimum hold, but only while it has the lock") {
  Bench bench;
  bench.use(kNewestFormat);
  Client holder = bench.client(kOne, 1);
  Client rival = bench.client(kTwo, 1);
  const Reply lock = bench.acquire(holder, "a");
  const Reply queued = bench.acquire(rival, "a");
  CHECK(keep_for(bench, holder, lock, 1000) == Status::done);
  CHECK(keep_for(bench, rival, queued, KeepLock::kEnd) == Status::no_such_lock);
  CHECK(keep_for(bench, holder, lock, KeepLock::kEnd) == Status::done);
  CHECK(bench.state.minimum_holds().all().empty());
  CHECK(only<Settled>(bench.release_effects(holder, lock)).size() == 1);
}

TEST_CASE("a minimum hold needs an exclusive lock and a time within the limit") {
  Bench bench;
  bench.use(kNewestFormat);
  Client client = bench.client(kOne, 1);
  const Reply lock = bench.acquire(client, "a");
  CHECK(keep_for(bench, client, lock, 0) == Status::invalid);
  CHECK(keep_for(bench, client, lock, KeepLock::kMillisecondsMax + 1) == Status::invalid);
  CHECK(keep_for(bench, client, bench.acquire(client, "b", dlm::Mode::pr), 1) == Status::invalid);
  CHECK(bench.state.minimum_holds().all().empty());
}

TEST_CASE("minimum holds count against their user's share of locks") {
  StateLimits limits;
  limits.locks.locks = 100;
  Bench bench(limits);
  bench.use(kNewestFormat);
  Client greedy = bench.client(kOne, 1, 1000);
  const Reply lock = bench.acquire(greedy, "a");
  while (keep_for(bench, greedy, lock, 1000) == Status::done) greedy.acknowledged = greedy.next - 1;
  bench.apply(kOne, Close{greedy.session, greedy.generation});
  Client again = bench.client(kOne, 2, 1000);
  Client modest = bench.client(kOne, 3, 1001);
  CHECK(bench.acquire(modest, "b").status == Status::granted);
  CHECK(bench.acquire(modest, "c").status == Status::granted);
  CHECK(bench.acquire(again, "d").status == Status::too_many_locks);
}

}  // namespace
}  // namespace lockd

namespace lockd::test {
namespace {

protocol::Reply lock_and_keep(Cluster& cluster, std::uint32_t milliseconds) {
  cluster.form_all();
  cluster.pass(5s);
  Client& client = cluster.open(0);
  const base::RequestId lock = RightsRig::take(client, "a").request;
  const base::RequestId request = base::part_of(lock, 1);
  client.send(protocol::KeepLock{{request, {}, cluster.now}, {lock, milliseconds}});
  return client.answer(request).value();
}

TEST_CASE("a minimum hold lasts its time and ends, although every node is restarted") {
  Cluster cluster(3);
  REQUIRE(lock_and_keep(cluster, 400'000).answer == protocol::Answer::done);
  const auto locks = [&] { return cluster.daemon(0).replica().table()->counts().locks; };
  cluster.pass(301s);
  for (const std::size_t node : {0U, 1U, 2U}) {
    cluster.kill(node);
    cluster.start(node);
    cluster.form_all();
    cluster.pass(1s);
  }
  cluster.pass(95s);
  CHECK(locks() == 1);
  cluster.pass(10s);
  CHECK(locks() == 0);
}

}  // namespace
}  // namespace lockd::test
