// Byte ranges in the client machine.
#include "tests/unit/liblock/machine_wire.h"

namespace liblock_test {
namespace {

LockRequest range_request(base::Range range, LockFlags flags = 0) {
  LockRequest request{"default", "file", Mode::ex, flags};
  request.range = range;
  return request;
}

TEST_CASE("a lock has its new range only once the conversion is granted") {
  Wire wire;
  wire.open();
  const RequestId lock = *wire.machine.acquire(wire.now, range_request({10, 20}));
  wire.reply(lock, Answer::granted, 1);
  CHECK(wire.only_event<Granted>().range == base::Range{10, 20});

  const LockConversion wider{Mode::ex, 0, 0, {}, base::Range{0, 30}};
  wire.reply(*wire.machine.convert(wire.now, lock, wider), Answer::timed_out);
  CHECK(wire.machine.grant(lock)->range() == base::Range{10, 20});
  wire.reply(*wire.machine.convert(wire.now, lock, wider), Answer::granted, 2);
  wire.reply(*wire.machine.convert(wire.now, lock, {Mode::ex, 0, 0, {}}), Answer::granted, 3);
  CHECK(wire.machine.grant(lock)->range() == base::Range{0, 30});

  const LockConversion with_value{Mode::ex, base::lock_flag::value_block, 0, {}, base::Range{}};
  CHECK(wire.machine.convert(wire.now, lock, with_value).error() == CallError::invalid);
  CHECK(wire.machine.keep(wire.now, {lock, 1000}).error() == CallError::invalid);
}

TEST_CASE("requests that the wire cannot express are refused") {
  Wire wire;
  LockRequest permit = range_request({0, 1});
  permit.slots = 2;
  CHECK(wire.machine.acquire(wire.now, permit).error() == CallError::invalid);
  permit.range = {};
  permit.recovery = true;
  CHECK(wire.machine.acquire(wire.now, permit).error() == CallError::invalid);
}

TEST_CASE("a conversion leaves out a range that does not change") {
  Wire wire;
  wire.open();
  const RequestId lock = wire.hold("file", 1);
  REQUIRE(wire.machine.convert(wire.now, lock, {Mode::pr, 0, 0, {}, base::Range{}}).has_value());
  wire.drain();
  CHECK_FALSE(wire.only_sent<protocol::Convert>().grown());
}

}  // namespace
}  // namespace liblock_test
