#include <doctest/doctest.h>
#include <map>
#include <optional>

#include "base/random.h"
#include "lockd/clients/locks/lock_times.h"

namespace lockd {
namespace {

TEST_CASE("the times of grants are those that a plain map would have") {
  base::Random random(1);
  GrantTimes times;
  std::map<base::RequestId, base::Duration> plain;
  for (int step = 0; step < 6000; ++step) {
    const base::RequestId lock{random.below(200)};
    const auto found = plain.find(lock);
    const auto expected = found == plain.end() ? std::nullopt : std::optional(found->second);
    REQUIRE(times.find(lock) == expected);
    // Full and nearly empty in turns.
    if (random.chance(step / 1000 % 2 == 0 ? 9 : 1, 10)) {
      times.add(lock, base::Duration(step));
      plain.try_emplace(lock, step);
    } else {
      REQUIRE(times.take(lock) == expected);
      plain.erase(lock);
    }
  }
  CHECK(times.size() == plain.size());
  while (times.size() > 0) {
    for (const base::Duration time : times.take_some()) {
      REQUIRE(time == plain.begin()->second);
      plain.erase(plain.begin());
    }
  }
  CHECK(plain.empty());
}

TEST_CASE("the holds of a large session are counted in steps, up to the time at which it ended") {
  constexpr std::uint64_t kLocks = 20'000;
  LockTimes times;
  SessionTimes session;
  for (std::uint64_t i = 1; i <= kLocks; ++i)
    times.grant({}, session, base::RequestId{i}, base::RequestId{i});
  times.release_all(base::Instant{} + std::chrono::microseconds(1), session);
  CHECK(times.holds().sum() < kLocks / 2);
  times.count_ended();
  times.count_ended();
  CHECK(times.holds().sum() == kLocks);
}

}  // namespace
}  // namespace lockd
