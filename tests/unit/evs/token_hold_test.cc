#include "evs/fast/token_hold.h"

#include <doctest/doctest.h>

#include "tests/unit/evs/ring_data.h"

namespace evs {
namespace {

TEST_CASE_FIXTURE(RingData, "the token rests only at its origin, after an idle rotation") {
  TokenHold hold(config, ring);
  hold.take(1s, token, 0);
  CHECK(!hold.may_rest(0));
  hold.on_passing(hold.give_up(), false);
  hold.take(2s, token, 0);
  CHECK(hold.may_rest(0));
  SUBCASE("another origin") {
    hold.token().origin = 1;
  }
  SUBCASE("a member asks for it") {
    hold.on_wake();
  }
  SUBCASE("a packet arrives") {
    hold.on_new_packet();
  }
  CHECK(!hold.may_rest(0));
}

TEST_CASE_FIXTURE(RingData, "keeping the token never moves its deadline back") {
  TokenHold hold(config, ring);
  hold.take(1s, token, 0);
  hold.keep_until(9s);
  CHECK(hold.until() == 1s + config.token_hold_max);
}

}  // namespace
}  // namespace evs
