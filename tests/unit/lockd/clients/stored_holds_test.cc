// Minimum holds on the disks of three daemons.
#include <doctest/doctest.h>

#include "lockd/record/legacy.h"
#include "lockd/replica/hold_log.h"
#include "tests/unit/lockd/clients/hold_rig.h"

namespace lockd::test {
namespace {

using protocol::Answer;

TEST_CASE("a hold is confirmed when a majority has stored it, and no grant waits for that") {
  HoldRig rig;
  rig.cluster.slow_hold_disks = {1, 2};
  const HoldRig::Job job = rig.ask_for_hold("a", 1h);
  CHECK_FALSE(job.reply());
  CHECK(RightsRig::take(*job.holder.client, "b").token != Token{});
  rig.cluster.slow_hold_disks = {1};
  rig.cluster.settle();
  CHECK(job.reply().value().answer == Answer::done);
}

TEST_CASE("a hold that no majority stores in time is removed, and the error says why") {
  HoldRig rig;
  rig.cluster.slow_hold_disks = {1, 2};
  HoldRig::Job job = rig.ask_for_hold("a", 1h);
  rig.pass_with(job, 4s);
  CHECK_FALSE(job.reply());
  rig.pass_with(job, 1s);
  const protocol::Reply reply = job.reply().value();
  CHECK(reply.answer == Answer::not_quorate);
  CHECK(reply.advice.starts_with("no majority of the nodes could store the minimum hold"));
  CHECK_FALSE(rig.left("a", 0));

  rig.cluster.slow_hold_disks.clear();
  rig.cluster.pass(2s);
  rig.start_cold({1, 2});
  CHECK_FALSE(rig.left("a", 1));
}

TEST_CASE("holds that arrive during a write share the next one, and wait until it has them") {
  HoldRig rig;
  rig.cluster.configure = [](std::size_t, ReplicaConfig& config) { config.holds_per_write = 8; };
  rig.restart_all();
  rig.cluster.pass(5s);
  rig.cluster.slow_hold_disks = {0, 1, 2};
  std::vector<HoldRig::Job> jobs;
  jobs.reserve(12);
  for (int job = 0; job < 12; ++job) jobs.push_back(rig.ask_for_hold(std::to_string(job), 1h));
  const auto confirmed_by_one_write = [&] {
    for (const std::size_t node : {0U, 1U}) rig.cluster.finish_hold_write(node);
    rig.cluster.settle();
    return std::ranges::count_if(jobs, [](const auto& job) { return job.reply().has_value(); });
  };
  CHECK(confirmed_by_one_write() == 1);
  CHECK(confirmed_by_one_write() == 8);
  CHECK(confirmed_by_one_write() == 3);
}

TEST_CASE("any majority restores a hold after a cold start [safety rule 148]") {
  HoldRig rig;
  rig.run_job("old", 1h);
  rig.kill({0});
  rig.run_job("a", 50s, 1);
  const base::Duration end = rig.cluster.now.boot + 50s;
  SUBCASE("both nodes that stored it") {
    rig.start_cold({2, 1}, 10s);
  }
  SUBCASE("one of them, beside a node that was absent") {
    rig.start_cold({2, 0}, 10s);
  }
  SUBCASE("twice") {
    rig.start_cold({2, 0}, 10s);
    rig.cluster.pass(100ms);
    rig.start_cold({0, 1}, 10s);
    rig.start({2});
  }
  rig.check_end("a", 2, end);
  CHECK(rig.left("old", 2));
  const base::Duration granted = rig.await_rival("a");
  CHECK(granted >= end);
  CHECK(granted <= end + 200ms);
}

TEST_CASE("nothing is granted or written until the holds are restored [safety rule 148]") {
  HoldRig rig;
  rig.run_job("a", 1h);
  rig.cluster.send_room = 4096;
  rig.start_cold({0, 1, 2});
  rig.cluster.pass(10s);
  CHECK(rig.table(0).cold());
  rig.cluster.send_room = evs::Config().send_queue_bytes_max;
  SUBCASE("the restoration goes on") {}
  SUBCASE("it begins again in the next ring") {
    rig.kill({0});
  }
  rig.cluster.pass(100ms);
  CHECK_FALSE(rig.table(1).cold());
  CHECK(rig.left("a", 1));
}

TEST_CASE("a restored hold that ends during the cold wait frees no lock [safety rule 151]") {
  HoldRig rig;
  rig.run_job("a", 1s);
  const base::Duration crashed = rig.cluster.now.boot;
  rig.start_cold({0, 1, 2});
  REQUIRE(rig.left("a", 0));
  CHECK(rig.await_rival("a") >= crashed + 2s);
}

TEST_CASE("a hold stays gone when a node returns that has missed its end") {
  HoldRig rig;
  rig.run_job("a", 1h);
  rig.kill({0});
  rig.cluster.slow_hold_disks = {2};
  const HoldRig::Job revocation = rig.ask_to_revoke("a", 1);
  CHECK_FALSE(revocation.reply());
  rig.cluster.slow_hold_disks.clear();
  rig.cluster.settle();
  CHECK(revocation.reply().value().answer == Answer::done);
  SUBCASE("in a cold start") {
    rig.start_cold({0, 1});
  }
  SUBCASE("and then has the newest files") {
    rig.start({0});
    rig.kill({1});
    rig.run_job("b", 1h);
    rig.start_cold({0, 1});
  }
  CHECK_FALSE(rig.left("a", 0));
}

TEST_CASE("a revocation that no majority stores says that the hold may return") {
  HoldRig rig;
  rig.run_job("a", 1h);
  rig.cluster.slow_hold_disks = {1, 2};
  HoldRig::Job revocation = rig.ask_to_revoke("a");
  rig.pass_with(revocation, 5s);
  CHECK(revocation.reply().value().advice.starts_with("the minimum hold has ended, but"));
}

TEST_CASE("a hold ends on time through rolling restarts [safety rule 149]") {
  HoldRig rig;
  rig.run_job("a", 1min);
  const base::Duration end = rig.cluster.now.boot + 1min;
  for (const std::size_t node : {0U, 1U, 2U, 0U, 1U, 2U}) {
    rig.kill({node});
    rig.cluster.pass(5s);
    rig.start({node});
    rig.check_end("a", node, end);
  }
}

TEST_CASE("a hold that begins while a node loads the table ends on time there") {
  HoldRig rig;
  rig.kill({2});
  rig.cluster.send_room = 4096;
  rig.start({2});
  rig.run_job("a", 1min);
  const base::Duration end = rig.cluster.now.boot + 1min;
  rig.cluster.pass(10s);
  rig.cluster.send_room = evs::Config().send_queue_bytes_max;
  rig.cluster.pass(20ms);
  rig.check_end("a", 2, end);
}

TEST_CASE("a hold is shortened only if all clocks have jumped forward [safety rule 149]") {
  HoldRig rig;
  rig.run_job("a", 1h);
  const base::Duration end = rig.cluster.now.boot + 1h;
  for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.kill(node);
  rig.cluster.clock_errors = {{0, 2h}, {2, 30min}};
  SUBCASE("one clock is right") {
    rig.start_cold({0, 1, 2}, 1min);
    rig.check_end("a", 0, end);

    // The others have stored the longer time.
    rig.cluster.pass(2s);
    rig.start_cold({0, 2});
    rig.check_end("a", 0, end);
  }
  SUBCASE("none is") {
    rig.start_cold({0, 2}, 1min);
    rig.check_end("a", 0, end - 30min);
  }
}

TEST_CASE("a clock that went back repeats a hold at most once [safety rule 149]") {
  HoldRig rig;
  rig.run_job("a", 50s);
  rig.cluster.pass(20s);
  for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.kill(node);
  rig.cluster.clock_errors = {{1, -std::chrono::years(50)}};
  const base::Duration end = rig.cluster.now.boot + 50s;
  for (int start = 0; start < 3; ++start) {
    rig.start_cold({0, 1, 2});
    rig.check_end("a", 0, end);
    rig.cluster.pass(10s);
  }
}

TEST_CASE("a clock that is set while the daemon runs does not shorten a later restoration") {
  HoldRig rig;
  rig.run_job("a", 1h);
  const base::Duration end = rig.cluster.now.boot + 1h;
  rig.cluster.clock_errors = {{0, 2h}, {1, 2h}, {2, 2h}};
  for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.set_wall_clock(node);
  rig.cluster.pass(61s);
  rig.start_cold({0, 1, 2});
  rig.check_end("a", 0, end);
}

TEST_CASE("a damaged file loses no hold that the other nodes have") {
  HoldRig rig;
  rig.run_job("a", 1h);
  rig.run_job("b", 1h);
  rig.cluster.kill(0);
  rig.cluster.hold_file(0, 0).at(20) ^= std::byte{1};
  rig.start_cold({0, 1, 2});
  CHECK(rig.left("a", 0));
  rig.cluster.pass(100ms);

  // The node has stored them again.
  rig.cluster.kill(1);
  rig.cluster.hold_file(1, 0).clear();
  rig.start_cold({0, 1});
  CHECK(rig.left("a", 0));
  CHECK(rig.left("b", 0));
}

TEST_CASE("a disk reports again after a restart, because it may have lost its file") {
  HoldRig rig;
  rig.cluster.slow_hold_disks = {0, 1};
  const HoldRig::Job job = rig.ask_for_hold("a", 1h);
  rig.kill({2});
  rig.cluster.hold_file(2, 0).clear();
  rig.cluster.finish_hold_write(0);
  rig.cluster.settle();
  CHECK_FALSE(job.reply());
}

TEST_CASE("a hold is confirmed although its node has loaded the table meanwhile") {
  HoldRig rig;
  rig.cluster.slow_hold_disks = {0, 1, 2};
  HoldRig::Job job = rig.ask_for_hold("a", 1h);
  rig.cluster.form({0});
  rig.cluster.form({1, 2});
  rig.cluster.slow_hold_disks.clear();
  rig.cluster.pass(20ms);
  rig.cluster.form_all();
  rig.pass_with(job, 200ms);
  CHECK(job.reply().value().answer == Answer::done);
}

TEST_CASE("a hold is confirmed although the ring changes during its write") {
  HoldRig rig;
  rig.cluster.slow_hold_disks = {0, 1, 2};
  const HoldRig::Job job = rig.ask_for_hold("a", 1h);
  rig.cluster.form_all();
  rig.cluster.slow_hold_disks.clear();
  rig.cluster.settle();
  CHECK(job.reply().value().answer == Answer::done);
}

TEST_CASE("no hold is written above the token ceiling [safety rule 147]") {
  HoldRig rig(kNewestFormat, 64);
  rig.cluster.disks_write = false;
  Client& client = *rig.open(0).client;
  const RightsRig::Lock lock = RightsRig::take(client, "a");
  for (int hold = 0; hold < 200; ++hold) {
    client.last_request = base::part_of(client.last_request, 1);
    client.send(
        protocol::KeepLock{{client.last_request, {}, rig.cluster.now}, {lock.request, 9000}});
  }
  const std::uint64_t ceiling = rig.cluster.record(0).token_ceiling;
  REQUIRE(rig.table(0).hold_storage().version() > ceiling);
  HoldLog log(0, 0);
  log.read({rig.cluster.hold_file(0, 0), rig.cluster.hold_file(0, 1)}, {}, {});
  CHECK(log.version() != 0);
  CHECK(log.version() <= ceiling);
}

TEST_CASE("a saved table deducts the downtime from its holds [safety rule 148]") {
  HoldRig rig;
  rig.run_job("a", 1min);
  const base::Duration end = rig.cluster.now.boot + 1min;
  const std::array saved{rig.cluster.stop(0), rig.cluster.stop(1), rig.cluster.stop(2)};
  rig.cluster.pass(20s);
  for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.start(node, saved.at(node));
  rig.cluster.form_all();
  REQUIRE_FALSE(rig.table(0).cold());
  rig.check_end("a", 0, end);
}

TEST_CASE("a recovered cluster keeps the stored holds [safety rule 148]") {
  CHECK(recovered_legacy({}, {}).keeps_holds);
}

TEST_CASE("a cluster in the previous format stores nothing until the update is confirmed") {
  HoldRig rig(kOldestFormat);
  rig.cluster.slow_hold_disks = {0, 1, 2};
  rig.run_job("a", 1min);
  rig.cluster.slow_hold_disks.clear();
  rig.cluster.pass(2s);
  CHECK(rig.cluster.hold_file(0, 0).size() == kEndOfHolds.size());

  rig.cluster.configure = [](std::size_t, ReplicaConfig& config) { config.reads = kNewestFormat; };
  for (const std::size_t node : {0U, 1U, 2U}) rig.start({node});
  REQUIRE(rig.cluster.daemon(0).poll_new_ring());
  rig.cluster.form_all();
  REQUIRE(rig.table(0).format() == kNewestFormat);
  rig.start_cold({0, 1});
  CHECK(rig.left("a", 0));
}

}  // namespace
}  // namespace lockd::test
