#include "lockd/clients/connections/client_scheduler.h"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <utility>

namespace lockd {
namespace {

// Each byte is a request, which takes ten microseconds times its value.
struct SchedulerRig : ClientScheduler::Driver {
  base::Instant read_clocks() override { return {time, time}; }
  std::size_t serve_request(base::Instant, ConnectionId id, base::Bytes bytes) override {
    time += std::chrono::microseconds(10) * std::to_integer<int>(bytes[0]);
    time += std::exchange(preemption[id], {});
    served[id] += std::to_integer<char>(bytes[0]);
    return 1;
  }
  void serve_hang_up(base::Instant, ConnectionId id, HangUp) override { served[id] += "."; }
  void set_reading(ConnectionId id, bool on) override { paused[id] = !on; }

  ConnectionId send(const Peer& peer, const std::string& requests) {
    const ConnectionId id{++last};
    scheduler.add(id, peer);
    scheduler.receive(id, base::bytes_of(requests));
    return id;
  }

  void turns(int count) {
    for (; count > 0; --count) scheduler.finish_turn();
  }

  const std::string costly = std::string(1000, 30);
  const std::string cheap = std::string(100'000, 1);
  ClientScheduler scheduler{*this};
  base::Duration time{};
  std::uint64_t last = 0;
  std::map<ConnectionId, std::string> served;
  std::map<ConnectionId, bool> paused;
  std::map<ConnectionId, base::Duration> preemption;  // It happens during the next request.
};

TEST_CASE_FIXTURE(SchedulerRig, "a turn exceeds its budget by at most one request") {
  for (std::uint32_t user = 0; user < 100; ++user) send({user}, costly);
  for (base::Duration start{}; scheduler.full_turns() < 100; start = time) {
    turns(1);
    REQUIRE(time - start >= ClientScheduler::kTurnBudget);
    REQUIRE(time - start <= ClientScheduler::kTurnBudget + std::chrono::microseconds(300));
  }
}

TEST_CASE_FIXTURE(SchedulerRig, "waiting requests get as much time as the rest of the turn") {
  send({1000}, cheap);
  turns(1);
  for (const auto& [rest, budget] : {std::pair{7, 7}, {0, 1}, {500, 10}, {2, 2}}) {
    const int rest_ms = rest;  // Clang 14 cannot capture a structured binding.
    CAPTURE(rest_ms);
    time += std::chrono::milliseconds(rest);
    const base::Duration start = time;
    turns(1);
    CHECK(time - start == std::chrono::milliseconds(budget));
  }
}

TEST_CASE_FIXTURE(SchedulerRig, "time in which the loop may sleep does not raise the budget") {
  send({1000}, cheap);
  turns(1);
  SUBCASE("the backlog has ended") {}
  SUBCASE("the scheduler is paused") {
    scheduler.set_paused(true);
    turns(1);
  }
  while (scheduler.has_backlog()) turns(1);
  time += std::chrono::seconds(1);
  const base::Duration start = time;
  scheduler.set_paused(false);
  send({1000}, cheap);
  turns(1);
  CHECK(time - start == ClientScheduler::kTurnBudget);
}

TEST_CASE_FIXTURE(SchedulerRig, "users and agents get equal time, whatever their connections") {
  for (std::uint32_t i = 0; i < 100; ++i) {
    send({1000}, costly);
    send(peer_behind("many users", i, 1), costly);
    send(peer_behind("two users", 1, 1), costly);
  }
  const ConnectionId local = send({1001}, cheap);
  const ConnectionId remote = send(peer_behind("two users", 2, 1), cheap);
  turns(400);
  const auto all = static_cast<double>(time / std::chrono::microseconds(10));
  CHECK(static_cast<double>(served[local].size()) == doctest::Approx(all / 4).epsilon(0.05));
  CHECK(static_cast<double>(served[remote].size()) == doctest::Approx(all / 8).epsilon(0.05));
}

TEST_CASE_FIXTURE(SchedulerRig, "an idle connection is served soon, but has saved up no time") {
  const ConnectionId flood = send({1000}, cheap);
  turns(100);
  const std::size_t before = served[flood].size();
  const ConnectionId late = send({1000}, cheap);
  turns(1);
  CHECK(served[late].size() >= 40);
  CHECK(served[flood].size() - before >= 40);
}

TEST_CASE("the wait after a preemption is not multiplied by the number of busy clients") {
  Peer (*peer)(std::uint32_t) = [](std::uint32_t) { return Peer{1000}; };
  SUBCASE("connections of one user") {}
  SUBCASE("local users") {
    peer = [](std::uint32_t number) { return Peer{1000 + number}; };
  }
  SUBCASE("users behind an agent") {
    peer = [](std::uint32_t number) { return peer_behind("agent", number, 1); };
  }
  for (const std::uint32_t others : {1U, 30U, 300U}) {
    for (const bool others_come_later : {false, true}) {
      CAPTURE(others);
      CAPTURE(others_come_later);
      SchedulerRig rig;
      const auto start_others = [&] {
        for (std::uint32_t i = 1; i <= others; ++i) rig.send(peer(i), rig.cheap.substr(0, 5000));
      };
      const ConnectionId id = rig.send(peer(0), rig.cheap);
      const auto wait_for_slice = [&] {
        const base::Duration start = rig.time;
        for (rig.served[id].clear(); rig.served[id].empty(); rig.turns(1))
          REQUIRE(rig.scheduler.has_backlog());
        return rig.time - start;
      };

      if (!others_come_later) start_others();
      rig.preemption[id] = std::chrono::milliseconds(100);
      wait_for_slice();
      if (others_come_later) start_others();
      CHECK(wait_for_slice() <= ClientScheduler::kCatchUpMax + others * ClientScheduler::kSlice +
                                    2 * ClientScheduler::kTurnBudget);
    }
  }
}

TEST_CASE_FIXTURE(SchedulerRig, "a paused scheduler buffers input, and lets the loop sleep") {
  scheduler.set_paused(true);
  const ConnectionId id = send({1000}, "\1\2");
  scheduler.hang_up(id, HangUp::broken);
  turns(1);
  CHECK(served.empty());
  CHECK_FALSE(scheduler.has_backlog());
  scheduler.set_paused(false);
  turns(1);
  CHECK(served[id] == "\1\2.");
}

TEST_CASE_FIXTURE(SchedulerRig, "delayed input keeps its order, and a hang-up comes after it") {
  const ConnectionId id = send({1000}, "release");
  scheduler.receive(id, base::bytes_of(" and exit"));
  scheduler.hang_up(id, HangUp::closed_by_client);
  while (scheduler.has_backlog()) turns(1);
  CHECK(served[id] == "release and exit.");
}

TEST_CASE_FIXTURE(SchedulerRig, "a flooding connection is not read until its input is served") {
  const ConnectionId id = send({1000}, cheap);
  const ConnectionId closed = send({1001}, cheap);
  CHECK(paused[id]);
  scheduler.remove(closed);
  while (scheduler.has_backlog()) turns(1);
  CHECK(served[id] == cheap);
  CHECK(served[closed].empty());
  CHECK_FALSE(paused[id]);
}

}  // namespace
}  // namespace lockd
