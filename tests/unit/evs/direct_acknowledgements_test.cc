#include "evs/fast/direct_acknowledgements.h"

#include <doctest/doctest.h>

#include "tests/unit/evs/ring_data.h"

namespace evs {
namespace {

TEST_CASE_FIXTURE(RingData, "a request is answered once, and only when no gap is left") {
  DirectAcknowledgements direct(config, ring);
  receive(2);
  direct.on_asked(1, 2);
  CHECK(!direct.answer());
  receive(1);
  CHECK(direct.answer() == Sequence{2});
  CHECK(!direct.answer());
}

TEST_CASE_FIXTURE(RingData, "only a member without gaps on a quiet ring asks") {
  DirectAcknowledgements direct(config, ring);
  token.sequence = 1;
  CHECK(!direct.ask(token));
  receive(1);
  CHECK(direct.ask(token));
  token.rotation_packets = config.acknowledge_packets_max + 1;
  CHECK(!direct.ask(token));
}

}  // namespace
}  // namespace evs
