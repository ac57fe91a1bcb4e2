#include "evs/fast/token_retention.h"

#include <doctest/doctest.h>

#include "tests/unit/evs/ring_data.h"

namespace evs {
namespace {

TEST_CASE_FIXTURE(RingData, "retention pays after eight small packets in quick succession") {
  TokenRetention retention(config, ring);
  for (int i = 0; i < 8; ++i) {
    CHECK(!retention.pays(1s, 0, 10, 2s));
    retention.on_packet(1s, {0, 1, 10, false}, false);
  }
  CHECK(retention.pays(1s, 0, 10, 2s));
  CHECK(!retention.pays(1s, 0, config.datagram_bytes_max, 2s));
  CHECK(!retention.pays(1s + retention.time(), 0, 10, 2s));
  CHECK(!retention.interrupt());
}

TEST_CASE_FIXTURE(RingData, "a member interrupts another that sends alone, once") {
  TokenRetention retention(config, ring);
  for (int i = 0; i < 8; ++i) retention.on_packet(1s, {1, 1, 10, false}, false);
  CHECK(retention.interrupt());
  CHECK(!retention.interrupt());
}

}  // namespace
}  // namespace evs
