// What counts as a stall, and how much of it a suspect may cause.
#include "evs/stall_budget.h"

#include <doctest/doctest.h>

namespace evs {
namespace {

using namespace std::chrono_literals;

struct Budget {
  bool stalls_at(Sequence delivered, Sequence highest) {
    sample.delivered = delivered;
    sample.highest = highest;
    return budget.is_stalled(now += 50ms, sample);
  }

  int intervals_left(bool relapsed) {
    int intervals = 1;
    while (budget.charge({suspect}, relapsed).empty() && intervals < 100) ++intervals;
    return intervals;
  }

  Processor suspect{base::NodeId{1}, {}};
  Config config;
  StallBudget budget{config};
  StallBudget::Sample sample;
  Duration now{};
};

TEST_CASE_FIXTURE(Budget, "a ring stalls if it has work and delivers nothing") {
  CHECK_FALSE(stalls_at(0, 3));
  CHECK(stalls_at(0, 3));
  CHECK(stalls_at(0, 5));
  CHECK_FALSE(stalls_at(3, 1000));
  for (Sequence delivered = 100; delivered < 1000; delivered += 100) {
    CHECK_FALSE(stalls_at(delivered, 1000));
  }
}

TEST_CASE_FIXTURE(Budget,
                  "work that outlasts a quarter of the interval is slow, unless the ring is busy") {
  for (const auto& [more, slow] : {std::pair(1u, true), std::pair(100u, false)}) {
    const Sequence start = sample.delivered;
    CHECK_FALSE(stalls_at(start, start + 1));
    CHECK(budget.recheck_at() == now + 12'500us);
    budget.recheck(sample);
    CHECK_FALSE(stalls_at(start + more, start + more));
    CHECK(budget.was_slow() == slow);
    CHECK_FALSE(budget.recheck_at().has_value());
  }
}

TEST_CASE_FIXTURE(Budget, "a message that does not get its number is a stall") {
  sample.has_queued = true;
  CHECK_FALSE(stalls_at(0, 0));
  CHECK(stalls_at(0, 0));
  ++sample.packets_sent;
  CHECK_FALSE(stalls_at(0, 1));
}

TEST_CASE_FIXTURE(Budget, "a new suspect does not pay for the stalls of another one") {
  CHECK(intervals_left(false) == 11);
  suspect.node = base::NodeId{2};
  CHECK(intervals_left(false) == 4);
}

TEST_CASE_FIXTURE(Budget, "a stall without suspects is charged soon after its end, or not at all") {
  const auto stall_twice = [&] {
    const Sequence start = sample.highest;
    CHECK_FALSE(stalls_at(start, start + 1));
    CHECK(stalls_at(start, start + 1));
    CHECK(stalls_at(start, start + 1));
    CHECK_FALSE(stalls_at(start + 1, start + 1));
    CHECK(budget.has_unpaid_stall());
  };
  stall_twice();
  for (int i = 0; i < 4; ++i) stalls_at(sample.highest, sample.highest);
  CHECK_FALSE(budget.has_unpaid_stall());

  stall_twice();
  budget.forgive();
  CHECK_FALSE(budget.has_unpaid_stall());

  stall_twice();
  ++sample.ring.sequence;
  stalls_at(sample.highest, sample.highest);
  CHECK_FALSE(budget.has_unpaid_stall());

  stall_twice();
  CHECK(budget.charge({suspect}, false).empty());
  CHECK_FALSE(budget.has_unpaid_stall());
  CHECK(intervals_left(false) == 9);
}

TEST_CASE_FIXTURE(Budget, "the late charge for its first stall does not remove a suspect") {
  CHECK(intervals_left(false) == 11);
  const Processor other{base::NodeId{2}, {}};
  for (const Sequence start : {0u, 1u}) {
    CHECK_FALSE(stalls_at(start, start + 1));
    for (int i = 0; i < 4; ++i) CHECK(stalls_at(start, start + 1));
    CHECK_FALSE(stalls_at(start + 1, start + 1));
    CHECK(budget.charge({other}, false).size() == start);
  }
}

TEST_CASE_FIXTURE(Budget, "the budget lasts 550 ms, and less after a failure or a relapse") {
  CHECK(intervals_left(false) == 11);
  budget.forgive();
  CHECK(intervals_left(false) == 6);
  budget.forgive();
  CHECK(intervals_left(true) == 2);
  for (int i = 0; i < 1200; ++i) budget.refill();
  CHECK(intervals_left(false) == 11);
}

}  // namespace
}  // namespace evs
