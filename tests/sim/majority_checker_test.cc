#include "tests/sim/majority_checker.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <utility>

using namespace std::chrono_literals;
using sim::Duration;
using sim::MajorityChecker;
using sim::MajorityPromise;
using sim::NodeSet;

namespace {

constexpr NodeSet kAll = 0b111;
constexpr NodeSet kHealthy = 0b011;

// Node 3 is sick from second 10 to second 70.
MajorityPromise usual_promise() {
  MajorityPromise promise;
  promise.nodes = 3;
  promise.majorities = {kHealthy};
  promise.from = 10s;
  promise.until = 70s;
  return promise;
}

// Three nodes that begin in one configuration.
struct History {
  explicit History(MajorityPromise promise = usual_promise()) : checker(std::move(promise)) {
    install(kAll);
  }

  void install(NodeSet members) {
    for (std::size_t node = 0; node < 3; ++node) {
      if (sim::contains(members, node)) checker.installed(now, node, members);
    }
  }

  // These nodes grant at each step.
  void run_until(Duration end, NodeSet granting = kAll, Duration step = 50ms) {
    while (now < end) {
      now += step;
      for (std::size_t node = 0; node < 3; ++node) {
        if (sim::contains(granting, node)) checker.granted(now, node);
      }
      checker.advance(now);
    }
  }

  std::string verdict() const { return checker.violation().value_or("kept"); }

  MajorityChecker checker;
  Duration now{};
};

}  // namespace

TEST_CASE("a sick node may leave, lose its locks and grant nothing") {
  History history;
  history.run_until(20s);
  history.install(kHealthy);
  history.install(0b100);
  history.checker.lost(history.now, 2);
  history.run_until(104s, kHealthy);
  history.install(kAll);
  history.run_until(200s, 0);
  CHECK(history.verdict() == "kept");
}

TEST_CASE("a configuration of a healthy node must have every healthy node") {
  History history;
  history.run_until(20s);
  history.install(0b101);
  CHECK(history.verdict() == "of {1,2}, node 1 was in the configuration {1,3} at 20.000 s");
}

TEST_CASE("a split before the faults counts only if it still stands when they begin") {
  History history;
  history.run_until(5s, 0);
  history.install(0b010);
  history.checker.lost(history.now, 1);
  std::string expected = "of {1,2}, node 2 was in the configuration {2} at 10.000 s";
  SUBCASE("it stands") {}
  SUBCASE("it is over") {
    history.install(kAll);
    expected = "kept";
  }
  history.run_until(11s);
  CHECK(history.verdict() == expected);
}

TEST_CASE("a healthy node must keep its locks until all nodes are back") {
  History history;
  history.run_until(20s);
  history.install(kHealthy);
  history.run_until(71s);
  history.checker.lost(history.now, 1);
  CHECK(history.verdict() == "of {1,2}, node 2 lost a lock at 71.000 s");
}

TEST_CASE("a gap of 100 ms is free, and a longer one counts in full") {
  History history;
  history.run_until(30s, kAll, 100ms);
  history.run_until(36s, kAll, 120ms);
  CHECK(history.verdict() == "kept");
  history.run_until(36120ms, kAll, 120ms);
  CHECK(history.verdict() == "of {1,2}, node 1 granted nothing for 6.120 s of the first 26.120 s");
}

TEST_CASE("a gap counts although no grant ends it, as far as the faults last") {
  History history;
  SUBCASE("six seconds before the end") {
    history.run_until(64s);
    history.run_until(80s, 0b001);
    CHECK(history.verdict() == "kept");
  }
  SUBCASE("more") {
    history.run_until(63950ms);
    history.run_until(80s, 0b001);
    CHECK(history.verdict() ==
          "of {1,2}, node 2 granted nothing for 6.050 s of the first 60.000 s");
  }
}

TEST_CASE("a single gap may be limited") {
  MajorityPromise promise = usual_promise();
  promise.gap_max = 2s;
  History history(promise);
  history.run_until(20s);
  history.run_until(22s, kAll, 2s);
  CHECK(history.verdict() == "kept");
  history.run_until(24001ms, kAll, 2001ms);
  CHECK(history.verdict() == "of {1,2}, node 1 granted nothing for 2.001 s on end");
}

TEST_CASE("a witness need not grant") {
  MajorityPromise promise = usual_promise();
  promise.witnesses = 0b010;
  History history(promise);
  history.run_until(80s, 0b001);
  CHECK(history.verdict() == "kept");
}

TEST_CASE("of several majorities one must keep the promise all the time") {
  MajorityPromise promise = usual_promise();
  promise.majorities = {0b011, 0b101};
  History history(promise);
  history.run_until(20s);
  history.install(0b101);
  history.run_until(30s, 0b101);
  CHECK(history.verdict() == "kept");
  history.install(0b011);
  CHECK(history.verdict() ==
        "of {1,2}, node 1 was in the configuration {1,3} at 20.000 s; "
        "of {1,3}, node 1 was in the configuration {1,2} at 30.000 s");
}

TEST_CASE("all nodes must be back 35 s after the faults") {
  History history;
  history.run_until(20s);
  history.install(kHealthy);
  history.run_until(105s);
  CHECK(history.verdict() == "kept");
  history.run_until(106s);
  CHECK(history.verdict() == "not all nodes are back 35.000 s after the faults");
}

TEST_CASE("a briefly absent node may drop out, but it may not lose a lock") {
  MajorityPromise promise = usual_promise();
  promise.briefly_absent = kAll & ~kHealthy;
  History history(promise);
  history.run_until(20s);
  history.install(kHealthy);
  history.install(promise.briefly_absent);
  history.run_until(30s, kHealthy);
  CHECK(history.verdict() == "kept");
  history.checker.lost(history.now, 2);
  CHECK(history.verdict() == "of {1,2}, node 3 lost a lock at 30.000 s");
}
