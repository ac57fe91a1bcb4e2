#include "liblock/api/hot_locks.h"

#include <doctest/doctest.h>

namespace {

using liblock::HotLocks;

struct LockLoop {
  // Returns whether the release should be awaited.
  bool cycle(const std::string& name) {
    const base::RequestId lock{++last};
    const base::RequestId release{++last};
    hot.on_request(now, name, lock);
    hot.on_release(now, lock, release);
    CHECK(hot.is_hot(lock) == (hot.release_before(name) == release));
    return hot.is_hot(lock);
  }

  HotLocks hot;
  base::Duration now{};
  std::uint64_t last = 0;
};

TEST_CASE("a lock is hot only if it is requested again at once") {
  LockLoop loop;
  for (int i = 0; i < 100; ++i) CHECK_FALSE(loop.cycle(std::to_string(i)));
  CHECK(loop.cycle("99"));
  loop.now += 2 * HotLocks::kPauseMax;
  CHECK_FALSE(loop.cycle("99"));
}

TEST_CASE("a lock that is never lent is hot for only a small part of its cycles") {
  LockLoop loop;
  std::size_t waits = 0;
  for (std::size_t i = 0; i < HotLocks::kPeriod * 3 / 2; ++i) waits += loop.cycle("a") ? 1 : 0;
  CHECK(waits == 2 * HotLocks::kWaitingRepeats);
  loop.hot.on_lent(loop.now, "a");
  CHECK(loop.cycle("a"));
}

}  // namespace
