#include "evs/fast/sequencer.h"

#include <doctest/doctest.h>

#include "tests/unit/evs/ring_data.h"

namespace evs {
namespace {

constexpr Sequencer::Demand kFarApart{false, false, 10ms};

TEST_CASE_FIXTURE(RingData, "the floor leaves the token only where delays are long") {
  Sequencer sequencer(config, ring, statistics);
  sequencer.on_token(token, 3);
  sequencer.on_passing(token, {false, false, 100us});
  CHECK(!token.floor);
  sequencer.on_token(token, 6);
  sequencer.on_passing(token, kFarApart);
  REQUIRE(sequencer.is_here());
  sequencer.numbers()->sequence = 5;
  sequencer.on_token(token, 9);
  CHECK(!token.floor);
  CHECK(token.sequence == 5);
}

TEST_CASE_FIXTURE(RingData, "a floor that was handed on is not taken again [rule 17]") {
  Sequencer sequencer(config, ring, statistics);
  const Floor floor{4, 1, 0, 7};
  sequencer.on_floor(1s, floor, kFarApart);
  REQUIRE(sequencer.is_here());
  sequencer.on_wanted(2);
  sequencer.on_wanted(1);
  const Floor next = sequencer.hand_on(kFarApart).value().floor;
  CHECK(next.member == 1);
  CHECK(next.sequence == 7);
  sequencer.on_floor(1s, floor, kFarApart);
  CHECK(!sequencer.is_here());
}

}  // namespace
}  // namespace evs
