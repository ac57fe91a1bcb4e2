#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

#include "dlm/mode.h"
#include "liblock/reports/blocking.h"
#include "liblock/reports/value.h"
#include "tests/unit/tools/shown_locks.h"
#include "tools/lockctl/ask/barrier_text.h"
#include "tools/lockctl/common/using_reports.h"

using namespace tools::lockctl;
using nlohmann::json;

namespace {

BarrierOutcome outcome(const char* ending) {
  BarrierOutcome outcome;
  outcome.lockspace = "default";
  outcome.name = "loaded";
  outcome.ending = ending;
  outcome.generation = 17;
  outcome.self = 5;
  outcome.ring.nonce = 0xab;
  outcome.members = {{5, 1, "a b"}, {4, 2, ""}, {6, 3, std::string("\xff\n", 2)}};
  return outcome;
}

}  // namespace

TEST_CASE("a barrier that was released is told by its generation, or by what all brought along") {
  CHECK(text_of(outcome("released"), false) == "17\n");
  CHECK(text_of(outcome("released"), true) == "1 a b\n2\n3 0xff0a\n");
}

TEST_CASE("programs get all of an outcome, and values if it was released") {
  const json released = json::parse(json_of(outcome("released")));
  CHECK(released["outcome"] == "released");
  CHECK(released["generation"] == 17);
  CHECK(released["session"] == 5);
  CHECK(released["membership"].is_null());
  CHECK(released["ring"]["nonce"] == "00000000000000ab");
  CHECK(released["members"][0] ==
        json({{"node", 1}, {"session", 5}, {"value", {{"text", "a b"}, {"hex", "612062"}}}}));
  CHECK(released["members"][2]["value"]["hex"] == "ff0a");

  BarrierOutcome broken = outcome("died");
  broken.membership = 3;
  broken.lost = {{9, 2}, {0, 3}};
  broken.losses = 2;
  const json told = json::parse(json_of(broken));
  CHECK(told["outcome"] == "broken");
  CHECK(told["ending"] == "died");
  CHECK(told["membership"] == 3);
  CHECK(told["members"][0]["value"].is_null());
  CHECK(told["lost"][0] == json({{"node", 2}, {"session", 9}}));
  CHECK(told["lost"][1]["session"].is_null());
  CHECK(told["losses"] == 2);
}

TEST_CASE("a barrier that was broken is told with the reason, and who died") {
  BarrierOutcome died = outcome("died");
  died.lost = {{9, 2}, {0, 3}};
  died.losses = 2;
  CHECK(reason_of(died) == "broken in generation 17: session 9 at node 2, node 3 died");
  died.losses = 100;
  CHECK(reason_of(died) == "broken in generation 17: session 9 at node 2, node 3 and 98 more died");
  CHECK(reason_of(outcome("timed_out")).find("time-out") != std::string::npos);
  CHECK(reason_of(outcome("cancelled")).find("cancelled") != std::string::npos);
  CHECK(reason_of(outcome("deleted")).find("deleted") != std::string::npos);
}

TEST_CASE("who is refused a barrier is told the limit, who uses it up, and what to do") {
  const lock_barrier_use barriers{
      sizeof barriers, LOCK_BARRIER_LIMIT_BARRIERS, 65'536, 53'000, 52'000, 2, 1000};
  const lock_barrier_use places{sizeof places, LOCK_BARRIER_LIMIT_PLACES, 100, 90, 0, 0, 0};
  const lock_barrier_use bytes{sizeof bytes, LOCK_BARRIER_LIMIT_BYTES, 100, 90, 80, 1, 0};
  const std::string text = reason_of({barriers, places});
  CHECK(text.find("53000 of 65536 barriers are taken, about 52000 of them by uid 1000 at node 2") !=
        std::string::npos);
  CHECK(text.find("90 of 100 participant places are taken.") != std::string::npos);
  CHECK(text.find("Delete unused barriers") != std::string::npos);
  CHECK(reason_of({bytes}).find("Try again") != std::string::npos);
}

TEST_CASE("what a job brings along is read back as it was written") {
  for (const std::string& bytes : {std::string(), std::string("a b"), std::string(256, 'x'),
                                   std::string("0x", 2), std::string("\0\xff", 2)}) {
    const auto read = parse_bytes(format_bytes(bytes), 256);
    REQUIRE(read.has_value());
    CHECK(*read == bytes);
  }
  CHECK(!parse_bytes(std::string(257, 'x'), 256).has_value());
  CHECK(!parse_bytes("0x" + std::string(514, '0'), 256).has_value());
}

using namespace tools::lockctl;
using base::LockMode;
using Places = std::vector<std::size_t>;

namespace {

Blocking only(const Showing& showing) {
  const auto blockings = blockings_of(showing);
  REQUIRE(blockings.size() == 1);
  return blockings[0];
}

}  // namespace

TEST_CASE(
    "a request is kept by every holder whose mode does not go with it, for all pairs of modes") {
  for (std::uint8_t held = 0; held < dlm::kModes; ++held) {
    for (std::uint8_t wanted = 0; wanted < dlm::kModes; ++wanted) {
      const auto has = *base::mode_of(held);
      const auto wants = *base::mode_of(wanted);
      const Blocking blocking = only(showing({holder(1, has), waiter(2, wants, 1)}));
      const bool free = dlm::compatible(has, wants);
      CHECK((blocking.rule == BlockRule::held_mode) == !free);
      CHECK(blocking.blockers == (free ? Places{} : Places{0}));
    }
  }
}

TEST_CASE("all holders in the way are named, the others are not") {
  const Blocking blocking = only(showing({holder(1, LockMode::nl), holder(2, LockMode::pr),
                                          holder(3, LockMode::pr), waiter(4, LockMode::ex, 1)}));
  CHECK(blocking.blockers == Places{1, 2});
  CHECK(blocking.sentence ==
        "node 4 pid 4 (p4) waits for EX, which conflicts with the PR of node 2 pid 2 (p2) and of 1 "
        "more.");
}

TEST_CASE(
    "a conversion does not stand against itself, but against the modes of other converting ones") {
  const auto blockings = blockings_of(showing(
      {converter(1, LockMode::pr, LockMode::ex, 1), converter(2, LockMode::pr, LockMode::ex, 2)}));
  REQUIRE(blockings.size() == 2);
  CHECK(blockings[0].rule == BlockRule::held_mode);
  CHECK(blockings[0].blockers == Places{1});
  CHECK(blockings[0].sentence ==
        "node 1 pid 1 (p1) holds PR, waits to convert it to EX, which conflicts with the PR of "
        "node "
        "2 pid 2 (p2).");
  CHECK(blockings[1].blockers == Places{0});
}

TEST_CASE("a conversion that would fit waits for the one before it") {
  const auto blockings =
      blockings_of(showing({converter(1, LockMode::nl, LockMode::ex, 1),
                            converter(2, LockMode::nl, LockMode::pr, 2), holder(3, LockMode::pr)}));
  REQUIRE(blockings.size() == 2);
  CHECK(blockings[0].rule == BlockRule::held_mode);
  CHECK(blockings[1].rule == BlockRule::conversion_before);
  CHECK(blockings[1].blockers == Places{0});
  CHECK(blockings[1].sentence ==
        "node 2 pid 2 (p2) holds NL, waits to convert it to PR, and the conversion of node 1 pid 1 "
        "(p1) to EX was requested earlier.");
}

TEST_CASE("a request that would fit waits for the conversions") {
  const auto blockings =
      blockings_of(showing({converter(1, LockMode::nl, LockMode::ex, 1), holder(2, LockMode::pr),
                            waiter(3, LockMode::pr, 1)}));
  REQUIRE(blockings.size() == 2);
  CHECK(blockings[1].rule == BlockRule::conversions_first);
  CHECK(blockings[1].blockers == Places{0});
  CHECK(
      blockings[1].sentence ==
      "node 3 pid 3 (p3) waits for PR, and conversions come first: that of node 1 pid 1 (p1) from "
      "NL to EX.");
}

TEST_CASE("a request that would fit waits for the one before it in the queue") {
  const auto blockings = blockings_of(
      showing({holder(1, LockMode::pr), waiter(2, LockMode::ex, 1), waiter(3, LockMode::pr, 2)}));
  REQUIRE(blockings.size() == 2);
  CHECK(blockings[1].rule == BlockRule::request_before);
  CHECK(blockings[1].blockers == Places{1});
  CHECK(blockings[1].sentence ==
        "node 3 pid 3 (p3) waits for PR, and is behind node 2 pid 2 (p2), which waits for EX at "
        "position "
        "1 in the queue.");
}

TEST_CASE("who waits without order is kept by modes only") {
  ShownLock without_order = waiter(3, LockMode::pr, 2);
  without_order.flags = base::lock_flag::no_order;
  const auto blockings =
      blockings_of(showing({holder(1, LockMode::pr), waiter(2, LockMode::ex, 1), without_order}));
  REQUIRE(blockings.size() == 2);
  CHECK(blockings[1].rule == BlockRule::elsewhere);
  without_order.wants = LockMode::cw;
  CHECK(
      blockings_of(showing({holder(1, LockMode::pr), waiter(2, LockMode::ex, 1), without_order}))[1]
          .rule == BlockRule::held_mode);
}

TEST_CASE("a mode that is as good counts too") {
  ShownLock content = waiter(3, LockMode::ex, 2);
  content.flags = base::lock_flag::or_pr;
  const Showing shown = showing({holder(1, LockMode::pr), waiter(2, LockMode::ex, 1), content});
  CHECK(blockings_of(shown)[1].rule == BlockRule::request_before);
  content.flags = base::lock_flag::or_cw;
  CHECK(blockings_of(showing({holder(1, LockMode::pr), content}))[0].rule == BlockRule::held_mode);
  CHECK(blockings_of(showing({holder(1, LockMode::cw), content}))[0].rule == BlockRule::elsewhere);
}

TEST_CASE("a holder that can not give the lock back is said to be gone") {
  ShownLock gone = holder(1, LockMode::ex);
  gone.orphaned = true;
  CHECK(only(showing({gone, waiter(2, LockMode::ex, 1)})).sentence.find("its lease must expire") !=
        std::string::npos);
  ShownLock orphan = holder(1, LockMode::ex);
  orphan.orphan = true;
  CHECK(only(showing({orphan, waiter(2, LockMode::ex, 1)})).sentence.find("adopted or dropped") !=
        std::string::npos);
  ShownLock nobody = holder(0, LockMode::ex);
  CHECK(only(showing({nobody, waiter(2, LockMode::ex, 1)})).sentence.find("earlier leases") !=
        std::string::npos);
}

TEST_CASE("conversions are told before requests, each queue in its order") {
  const auto blockings = blockings_of(showing(
      {converter(1, LockMode::pr, LockMode::ex, 2), converter(2, LockMode::pr, LockMode::ex, 1),
       waiter(3, LockMode::ex, 1), waiter(4, LockMode::ex, 2)}));
  Places waiters;
  for (const Blocking& blocking : blockings) waiters.push_back(blocking.waiter);
  CHECK(waiters == Places{1, 0, 2, 3});
}
