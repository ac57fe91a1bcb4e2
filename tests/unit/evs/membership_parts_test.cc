// The parts that decide who may be a member: candidates, who is barred, and why somebody came.
#include <doctest/doctest.h>

#include <algorithm>

#include "base/random.h"
#include "evs/acquaintances.h"
#include "evs/candidates.h"
#include "evs/readmission.h"
#include "tests/unit/evs/test_ring.h"

namespace evs {
namespace {

// Candidates: whom the members agree on.

const Processor kA = processor(1);
const Processor kB = processor(2, 5);
const Processor kC = processor(3);

TEST_CASE("one alone is in consensus with itself") {
  const Candidates candidates(kB);
  CHECK(candidates.consensus());
  CHECK(candidates.alive() == std::vector{kB});
}

TEST_CASE("consensus is reached when all who have not failed have said the same") {
  Candidates candidates(kB);
  CHECK(candidates.propose(kA));
  CHECK_FALSE(candidates.propose(kA));
  CHECK(candidates.fail(kC));
  CHECK_FALSE(candidates.consensus());
  CHECK_FALSE(candidates.merge(kA, candidates.sets()));
  CHECK(candidates.consensus());
  CHECK(candidates.alive() == std::vector{kA, kB});
}

TEST_CASE("who says something else is not in consensus") {
  Candidates candidates(kB);
  candidates.propose(kA);
  candidates.propose(kC);
  CHECK_FALSE(candidates.merge(kA, {{kA, false}, {kB, false}}));
  CHECK_FALSE(candidates.consensus());
}

TEST_CASE("a change of the sets ends the consensus so far") {
  Candidates candidates(kB);
  candidates.propose(kA);
  candidates.merge(kA, candidates.sets());
  REQUIRE(candidates.consensus());
  SUBCASE("by a newcomer") {
    CHECK(candidates.merge(kC, {{kC, false}}));
  }
  SUBCASE("by somebody failed whom nobody had named") {
    CHECK(candidates.fail(kC));
  }
  SUBCASE("by being forgotten") {
    candidates.forget_consensus();
  }
  CHECK_FALSE(candidates.consensus());
}

TEST_CASE("sets only grow: nobody is dropped and nobody who failed recovers") {
  base::Random random(3);
  for (int run = 0; run < 200; ++run) {
    Candidates candidates(kB);
    for (int step = 0; step < 20; ++step) {
      const std::vector<Candidate> before = candidates.sets();
      std::vector<Candidate> others;
      for (std::uint32_t node = 1; node <= 6; ++node) {
        if (random.chance(1, 2))
          others.push_back({processor(node, node == 2 ? 5 : 1), random.chance(1, 4)});
      }
      const Processor sender = processor(static_cast<std::uint32_t>(random.between(3, 6)));
      const bool changed = candidates.merge(sender, others);
      CHECK(changed == (candidates.sets() != before));
      CHECK(std::is_sorted(candidates.sets().begin(), candidates.sets().end()));
      CHECK_FALSE(candidates.has_failed(kB));
      for (const Candidate& known : before) {
        const bool kept = std::any_of(
            candidates.sets().begin(), candidates.sets().end(), [&](const Candidate& candidate) {
              return candidate.processor == known.processor && candidate.failed >= known.failed;
            });
        CHECK(kept);
      }
    }
  }
}

TEST_CASE("the sender's failed and proposed are taken over") {
  Candidates candidates(kB);
  CHECK(candidates.merge(kA, {{kA, false}, {kB, false}, {kC, true}, {processor(4), false}}));
  CHECK(candidates.has_failed(kC));
  CHECK(candidates.alive() == std::vector{kA, kB, processor(4)});
}

TEST_CASE("who takes me to have failed fails for me, and what else he thinks does not matter") {
  Candidates candidates(kB);
  CHECK(candidates.merge(kA, {{kA, false}, {kB, true}, {kC, true}, {processor(4), false}}));
  CHECK(candidates.has_failed(kA));
  CHECK_FALSE(candidates.has_failed(kC));
  CHECK(candidates.alive() == std::vector{kB});
  CHECK(candidates.consensus());
}

TEST_CASE("a node's later life fails its earlier one") {
  Candidates candidates(kB);
  const Processor earlier = processor(1, 8);
  const Processor later = processor(1, 3);  // Lives are random numbers, so later is not larger.
  candidates.propose(earlier);
  CHECK(candidates.merge(later, {{later, false}}));
  CHECK(candidates.has_failed(earlier));
  CHECK(candidates.alive() == std::vector{later, kB});
}

TEST_CASE("a former life of my own node has failed from the start") {
  Candidates candidates(kB);
  const Processor former = processor(2, 1);
  CHECK(candidates.merge(kA, {{kA, false}, {former, false}}));
  CHECK(candidates.has_failed(former));
  CHECK(candidates.alive() == std::vector{kA, kB});
}

TEST_CASE("I never fail for myself") {
  Candidates candidates(kB);
  CHECK_FALSE(candidates.fail(kB));
  CHECK(candidates.alive() == std::vector{kB});
}

TEST_CASE("who stays silent fails, who agreed stays") {
  Candidates candidates(kB);
  candidates.propose(kA);
  candidates.propose(kC);
  candidates.merge(kA, candidates.sets());
  for (const Processor& silent : candidates.silent()) candidates.fail(silent);
  CHECK_FALSE(candidates.has_failed(kA));
  CHECK(candidates.has_failed(kC));
  CHECK_FALSE(candidates.consensus());  // The sets changed: it has to be said again.
  candidates.merge(kA, candidates.sets());
  CHECK(candidates.consensus());
}

TEST_CASE("no more processors are named than a Join can carry") {
  Candidates candidates(kB);
  for (std::uint64_t life = 1; candidates.sets().size() < kCandidatesMax; ++life) {
    CHECK(candidates.propose(processor(9, life)));
  }
  CHECK_FALSE(candidates.propose(processor(10)));
  CHECK_FALSE(candidates.fail(processor(10)));
  CHECK_FALSE(candidates.has_failed(processor(10)));
  candidates.merge(processor(10), {{processor(11), true}});
  CHECK(candidates.sets().size() == kCandidatesMax);
  CHECK(candidates.fail(processor(9, 1)));  // Those who are named can still fail.
}

TEST_CASE("the hindmost is the first in the ring's order who passed on the fewest tokens") {
  const auto hindmost = [](std::uint32_t of_a, std::uint32_t own, std::uint32_t of_c) {
    Candidates candidates(kB);
    candidates.propose(kA);
    candidates.propose(kC);
    candidates.merge(kC, candidates.sets(), of_c);
    candidates.merge(kA, candidates.sets(), of_a);
    REQUIRE(candidates.consensus());
    return candidates.hindmost(own);
  };
  CHECK(hindmost(0, 0, 0) == kA);
  CHECK(hindmost(1, 0, 0) == kB);
  CHECK(hindmost(1, 1, 0) == kC);
  CHECK(hindmost(2, 2, 2) == kA);
  CHECK(hindmost(7, 3, 5) == kB);
}

TEST_CASE("the hindmost is never one who has failed") {
  Candidates candidates(kB);
  candidates.propose(kA);
  candidates.fail(kC);
  candidates.merge(kA, candidates.sets(), 9);
  REQUIRE(candidates.consensus());
  CHECK(candidates.hindmost(10) == kA);
}

TEST_CASE("reset goes back to this processor alone") {
  Candidates candidates(kB);
  candidates.propose(kA);
  candidates.fail(kC);
  candidates.reset();
  CHECK(candidates.sets() == std::vector<Candidate>{{kB, false}});
  CHECK(candidates.consensus());
}

// Readmission: who broke rings waits before it is heard again.

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr base::NodeId kStranger{3};
constexpr std::size_t kMajority = 3;
constexpr std::size_t kMinority = 2;

struct Readmitting {
  Config config;
  Readmission readmission{config};
  Duration now = seconds(1000);

  Readmitting() {
    for (std::uint32_t id = 1; id <= 4; ++id) config.nodes.push_back(base::NodeId{id});
  }

  // A ring of 1, 2 and 4, in which 3 was named too.
  void strike(std::uint64_t life = 1) {
    readmission.installed(
        now, RingId{}, {{processor(1)}, {processor(2)}, {processor(3, life), true}, {processor(4)}},
        {processor(1), processor(2), processor(4)});
  }

  // How long the stranger is barred from now on.
  Duration pause(std::size_t members) const {
    Duration least{0};
    while (readmission.barred(now + least, kStranger, members)) least += milliseconds(1);
    return least;
  }
};

TEST_CASE_FIXTURE(Readmitting,
                  "who broke two rings is heard, who breaks more is not for a growing pause") {
  CHECK_FALSE(readmission.barred(now, kStranger, kMajority));
  strike();
  strike();
  CHECK(pause(kMajority) == Duration(0));
  Duration expected = config.readmission_pause;
  for (int i = 0; i < 4; ++i) {
    strike();
    CHECK(pause(kMajority) == expected);
    now += expected;
    expected *= 2;
  }
}

TEST_CASE_FIXTURE(Readmitting,
                  "a pause has a bound, and a lower one for a ring without a majority") {
  for (int i = 0; i < 100; ++i) strike();
  CHECK(pause(kMajority) == config.readmission_pause_max);
  CHECK(pause(kMinority) == config.readmission_pause_max / 5);
}

TEST_CASE_FIXTURE(Readmitting,
                  "a restart does not shorten the pause, and two lives of a node count once") {
  strike(1);
  strike(2);
  readmission.installed(now, RingId{}, {{processor(3, 3), true}, {processor(3, 4), true}},
                        {processor(1)});
  CHECK(pause(kMajority) == config.readmission_pause);
}

TEST_CASE_FIXTURE(Readmitting,
                  "members are not barred, nor is a node whose present life is a member") {
  for (int i = 0; i < 10; ++i) {
    readmission.installed(now, RingId{}, {{processor(3, 1), true}, {processor(3, 2)}},
                          {processor(3, 2)});
  }
  CHECK(pause(kMajority) == Duration(0));
}

TEST_CASE_FIXTURE(Readmitting, "a long time without another break is forgiveness") {
  for (int i = 0; i < 10; ++i) strike();
  now += 2 * config.readmission_pause_max;
  strike();
  CHECK(pause(kMajority) == config.readmission_pause_max);
  now += 2 * config.readmission_pause_max + milliseconds(1);
  strike();
  CHECK(pause(kMajority) == Duration(0));
}

TEST_CASE_FIXTURE(Readmitting, "with a longest pause of zero every node is always heard") {
  config.readmission_pause_max = Duration(0);
  for (int i = 0; i < 10; ++i) strike();
  CHECK(pause(kMajority) == Duration(0));
}

TEST_CASE_FIXTURE(Readmitting, "nodes that are not configured are not remembered") {
  for (int i = 0; i < 10; ++i) {
    readmission.installed(now, RingId{}, {{processor(1)}, {processor(9), true}}, {processor(1)});
  }
  CHECK_FALSE(readmission.barred(now, base::NodeId{9}, kMajority));
}

// Each of two lonely nodes calls the other when it does not bar it and its Presence is due. They
// meet if the other does not bar it then either; else the caller is alone again, with a strike.
TEST_CASE_FIXTURE(Readmitting, "two that bar each other do not take turns for ever") {
  constexpr Duration kRound = milliseconds(360);
  constexpr Duration kPresence = milliseconds(200);
  constexpr int kCallsMax = 20;  // Of both. Shorter by a third at most would not suffice.
  const base::NodeId other{1};
  base::Random random(7);

  struct Node {
    Readmission readmission;
    Duration calls_at{};
  };
  const auto alone = [&](Node& node, Duration at) {
    const Processor self = processor(2);
    node.readmission.installed(at, RingId{1, self.node, random.u64()},
                               {{processor(1), true}, {self}}, {self});
    node.calls_at = at;
    while (node.readmission.barred(node.calls_at, other, 1)) node.calls_at += milliseconds(10);
    node.calls_at += kPresence;
  };

  for (Duration lag{0}; lag < seconds(3); lag += milliseconds(10)) {
    CAPTURE(lag.count());
    Node nodes[2] = {{Readmission(config)}, {Readmission(config)}};
    for (int strikes = 0; strikes < 10; ++strikes) {
      alone(nodes[0], now);
      alone(nodes[1], now + lag);
    }
    int calls = 0;
    for (bool met = false; !met && calls < kCallsMax; ++calls) {
      const bool second = nodes[1].calls_at < nodes[0].calls_at;
      Node& caller = nodes[second ? 1 : 0];
      const Node& called = nodes[second ? 0 : 1];
      const Duration over = caller.calls_at + kRound;
      met = called.calls_at < over || !called.readmission.barred(over, other, 1);
      if (!met) alone(caller, over);
    }
    CHECK(calls < kCallsMax);
  }
}

// Acquaintances: why somebody came, as far as one can know.

base::Processor life(std::uint32_t node, std::uint64_t incarnation) {
  return {base::NodeId{node}, base::Incarnation{incarnation}};
}

struct Fixture {
  std::vector<base::NodeId> nodes = {base::NodeId{1}, base::NodeId{2}, base::NodeId{3}};
  Acquaintances acquaintances{nodes};
};

TEST_CASE_FIXTURE(Fixture, "who is there when a member starts is met at its start") {
  CHECK(acquaintances.met(life(2, 7)).reason == Reason::met_at_start);
  CHECK(acquaintances.met(life(3, 8)).reason == Reason::met_at_start);
  acquaintances.settled(1);
  CHECK(acquaintances.met(life(1, 9)).reason == Reason::met_at_start);
}

TEST_CASE_FIXTURE(Fixture,
                  "later a stranger has started, if its messages showed that it was alone") {
  acquaintances.settled(2);
  acquaintances.alone(life(2, 7));
  acquaintances.alone(life(3, 8));
  CHECK(acquaintances.met(life(2, 7)).reason == Reason::started);
  // Not this life of it.
  CHECK(acquaintances.met(life(3, 9)).reason == Reason::not_known);
}

TEST_CASE_FIXTURE(Fixture, "the same life is back, another one was started again") {
  CHECK(acquaintances.met(life(2, 7)).reason == Reason::met_at_start);
  acquaintances.settled(2);
  CHECK(acquaintances.met(life(2, 7)).reason == Reason::back_again);
  const auto arrival = acquaintances.met(life(2, 8));
  CHECK(arrival.reason == Reason::started_again);
  CHECK(arrival.former == life(2, 7));
}

TEST_CASE_FIXTURE(Fixture,
                  "when a node was heard last is kept, and who is not configured is nobody") {
  CHECK_FALSE(acquaintances.last_heard(base::NodeId{2}).has_value());
  acquaintances.heard(seconds(5), base::NodeId{2});
  acquaintances.heard(seconds(6), base::NodeId{99});
  acquaintances.alone(life(99, 1));
  CHECK(acquaintances.last_heard(base::NodeId{2}) == seconds(5));
  CHECK_FALSE(acquaintances.last_heard(base::NodeId{99}).has_value());
  CHECK(acquaintances.met(life(99, 1)).reason == Reason::not_known);
}

}  // namespace
}  // namespace evs
