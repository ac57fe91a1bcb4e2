#include "liblock/api/loss_alarm.h"

#include <doctest/doctest.h>
#include <poll.h>

#include <chrono>

TEST_CASE("the descriptor for losses stays readable from the deadline until the loss is taken") {
  const base::Duration far_future = std::chrono::hours(24 * 365 * 100);
  liblock::LossAlarm alarm;
  pollfd descriptor = {alarm.fd(), POLLIN, 0};
  alarm.set(base::Duration(1), base::Duration(1));  // This deadline passed soon after the boot.
  REQUIRE(::poll(&descriptor, 1, 120'000) == 1);

  alarm.set(far_future, base::Duration::zero());
  CHECK(::poll(&descriptor, 1, 0) == 1);
  alarm.lost({1, 1});
  alarm.set(far_future, std::nullopt);
  CHECK(::poll(&descriptor, 1, 0) == 1);

  CHECK(alarm.next().has_value());
  alarm.set(far_future, std::nullopt);
  CHECK(::poll(&descriptor, 1, 0) == 0);
}
