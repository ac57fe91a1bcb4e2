#include <doctest/doctest.h>
#include <chrono>
#include <string>

#include "lockd/clients/locks/deadlock_patrol.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Each of these owners has a lock and waits for that of the next one; the last wait closes the
// ring.
dlm::Table ring_of(std::uint64_t owners) {
  dlm::Table table;
  dlm::Effects effects;
  const auto want = [&](std::uint64_t owner, std::uint64_t request, std::uint64_t number) {
    const std::string name = std::to_string(number);
    table.acquire(dlm::Acquire{{base::SessionId{owner}, base::RequestId{request}},
                               {base::bytes_of("default"), base::bytes_of(name)},
                               dlm::Mode::ex,
                               0,
                               dlm::Owner{1},
                               0},
                  effects);
  };
  table.allow_looks(1);
  for (std::uint64_t i = 1; i <= owners; ++i) want(i, 1, i);
  for (std::uint64_t i = 1; i <= owners; ++i) want(i, 2, i % owners + 1);
  return table;
}

dlm::Wait wait_of(std::uint64_t owner) {
  return {{base::SessionId{owner}, base::RequestId{2}}, base::RequestId{2}};
}

Instant at(base::Duration boot) {
  Instant now;
  now.boot = boot;
  return now;
}

TEST_CASE("the patrol finds a deadlock of many, after a while") {
  dlm::Table table = ring_of(5000);
  DeadlockPatrol patrol;
  CHECK_FALSE(patrol.due());
  patrol.add(at(1s), wait_of(5000), 0);
  REQUIRE(patrol.due());
  CHECK_FALSE(patrol.search(at(1s), table));
  const auto found = patrol.search(at(*patrol.due()), table);
  REQUIRE(found);
  CHECK(found->victim == wait_of(5000).lock);
  CHECK(found->steps.size() == 5000);
  // As long as it waits it may be part of another one.
  REQUIRE(patrol.due());
  dlm::Effects effects;
  table.cancel(found->victim, dlm::Status::deadlock, effects);
  CHECK_FALSE(patrol.search(at(*patrol.due()), table));
  CHECK_FALSE(patrol.due());
}

TEST_CASE("the longer a search was, the longer the patrol rests, and it never has too much to do") {
  const dlm::Table table = ring_of(2000);
  const auto rest_after = [&](std::uint64_t owner) {
    DeadlockPatrol patrol;
    patrol.add(at(0s), wait_of(owner), 0);
    patrol.add(at(0s), wait_of(1), 0);
    const base::Duration begin = *patrol.due();
    patrol.search(at(begin), table);
    return *patrol.due() - begin;
  };
  CHECK(rest_after(3000) == 20ms);  // It does not wait any more.
  CHECK(rest_after(2000) > 30ms);

  const dlm::Table nobody_waits;
  DeadlockPatrol patrol;
  for (std::uint64_t i = 1; i <= DeadlockPatrol::kWaitsMax + 5; ++i)
    patrol.add(at(0s), wait_of(i), 0);
  std::size_t searched = 0;
  for (; patrol.due(); ++searched) patrol.search(at(*patrol.due()), nobody_waits);
  CHECK(searched == DeadlockPatrol::kWaitsMax);
}

TEST_CASE("a user with many waits does not delay the search for another user's deadlock") {
  const dlm::Table table = ring_of(100);
  DeadlockPatrol patrol;
  for (std::uint64_t i = 1; i <= DeadlockPatrol::kWaitsMax; ++i)
    patrol.add(at(0s), wait_of(1000 + i), 1);
  patrol.add(at(0s), wait_of(100), 2);
  CHECK_FALSE(patrol.search(at(*patrol.due()), table));
  CHECK(patrol.search(at(*patrol.due()), table));
}

}  // namespace
}  // namespace lockd
