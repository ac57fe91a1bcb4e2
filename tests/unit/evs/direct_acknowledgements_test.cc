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
  CHECK(direct.answer().value().received == 2);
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

TEST_CASE_FIXTURE(RingData, "in a large ring an answer goes only to the members that have asked") {
  config.collect_from_members = 3;
  DirectAcknowledgements direct(config, ring);
  for (const std::size_t sender : {1U, 2U}) {
    receive(sender);
    direct.on_asked(sender, sender);
    CHECK(direct.answer().value().to == bit(sender));
  }
  CHECK(!direct.on_announcement(1s, 3));
  CHECK(ring.stable() == 1);
  CHECK(direct.on_announcement(1s, 2));
  CHECK(ring.stable() == 2);
}

TEST_CASE_FIXTURE(RingData, "a packet is announced once, when all have acknowledged it") {
  config.collect_from_members = 3;
  DirectAcknowledgements direct(config, ring);
  REQUIRE(direct.ask(token));
  for (const std::size_t answering : {0U, 1U, 2U}) {
    CHECK(!direct.poll_announcement());
    direct.on_acknowledgement(1s, answering, 1);
  }
  CHECK(direct.poll_announcement() == Sequence{1});
  CHECK(!direct.poll_announcement());
}

}  // namespace
}  // namespace evs
