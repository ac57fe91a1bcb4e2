// Lost locks are counted and reported by name, and old ones can be found.
#include <doctest/doctest.h>

#include "tests/unit/has.h"
#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {
namespace {

TEST_CASE("a lost lock is reported once, with its name and cause") {
  LeaseRig rig;
  const Holder holder = rig.hold(0, "backup");
  std::string cause;
  SUBCASE("the client gives up during an outage") {
    for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.form({node});
    rig.cluster.pass(1s);
    holder.client->send(protocol::LocksLost{1, {holder.lock.request}});
    holder.client->send(protocol::LocksLost{1, {holder.lock.request}});
    cause = "no quorum";
  }
  SUBCASE("an old client says nothing during an outage") {
    for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.form({node});
    cause = "no quorum";
  }
  SUBCASE("the client hangs") {
    cause = "not renewed in time";
  }
  SUBCASE("its connection breaks") {
    holder.client->hang_up(HangUp::broken);
    cause = "connection broke";
  }
  rig.cluster.pass(5s);
  rig.cluster.form_all();
  rig.cluster.pass(5s);
  const auto reports = rig.events<LostLocks>();
  REQUIRE(reports.size() == 1);
  CHECK(reports[0].named.at(0).resource == "backup");
  CHECK(reports[0].named.at(0).token == holder.lock.token);
  CHECK(has(reports[0].cause, cause));
  CHECK(rig.counter(0, "locks_lost") == 1);
  CHECK(rig.counter(0, "sessions_lost") == 1);
}

TEST_CASE("the locks of a failed node are logged by the others, and counted by one") {
  LeaseRig rig;
  rig.hold(1, "taken", 15s);
  const Holder holder = rig.open(0, {3s});
  for (int lock = 0; lock < 40; ++lock) RightsRig::take(*holder.client, std::to_string(lock));
  for (int wait = 0; wait < 40; ++wait) holder.client->acquire("taken");
  rig.cluster.kill(0);
  rig.cluster.form_all();
  rig.cluster.pass(4s);
  const auto reports = rig.events<LostLocks>();
  REQUIRE(reports.size() == 2);
  CHECK(reports[0].count == 40);
  CHECK(reports[0].named.size() == protocol::kLostLocksNamedMax);
  CHECK(rig.counter(1, "locks_lost") + rig.counter(2, "locks_lost") == 40);
}

TEST_CASE("an exit, a release and an idle session are no loss") {
  LeaseRig rig;
  rig.hold(0, "exits").client->hang_up();
  rig.open(0);
  const Holder releases = rig.hold(0, "releases");
  for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.form({node});
  releases.client->release(releases.lock.request, releases.lock.token);
  rig.cluster.pass(5s);
  rig.cluster.form_all();
  CHECK(rig.events<LostLocks>().empty());
}

TEST_CASE("a client cannot claim to have lost more than it can have held") {
  LeaseRig rig;
  rig.hold(0, "a").client->send(protocol::LocksLost{1'000'000, {}});
  CHECK(rig.counter(0, "locks_lost") == 1);
}

TEST_CASE("the oldest holder and the oldest waiter are found in steps") {
  LeaseRig rig(10min);
  const auto now = [&] {
    return static_cast<std::uint32_t>(rig.cluster.now.boot / std::chrono::seconds(1));
  };
  Client& holder = *rig.open(0, {10min}).client;
  rig.ask(holder, protocol::Acquire{{}, {"default", "null", protocol::Mode::nl}});
  rig.cluster.pass(2s);
  const std::uint32_t granted = now();
  RightsRig::take(holder, "old");
  rig.cluster.pass(3s);
  const std::uint32_t queued = now();
  rig.open(1, {10min}).client->acquire("old");
  rig.cluster.pass(1s);
  for (int lock = 0; lock < 1500; ++lock) {
    holder.acknowledged = holder.last_request;
    RightsRig::take(holder, std::to_string(lock));
  }

  std::uint32_t held_since = now();
  std::uint32_t waiting_since = now();
  protocol::Ages ages;
  int pages = 0;
  for (ages.more = true; ages.more; ++pages) {
    ages = rig.query<protocol::Ages>(2, protocol::AgesQuery{1, ages.cursor});
    if (ages.held_since != 0) held_since = std::min(held_since, ages.held_since);
    if (ages.waiting_since != 0) waiting_since = std::min(waiting_since, ages.waiting_since);
  }
  CHECK(pages > 1);
  CHECK(held_since == granted);
  CHECK(waiting_since == queued);
}

}  // namespace
}  // namespace lockd::test
