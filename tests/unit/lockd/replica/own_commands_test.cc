#include "lockd/replica/own_commands.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

constexpr std::size_t kRoom = 4096;

Request numbered(std::uint64_t id) {
  return {SessionId{5}, Generation{1}, RequestId{id}, {}};
}

Acquire acquire_as(std::uint64_t id) {
  return {numbered(id), "default", "x", dlm::Mode::ex, 0, {}, 0};
}

Release take_back(std::uint64_t id, std::uint64_t lock) {
  return {numbered(id), RequestId{lock}, {}, base::lock_flag::force, std::nullopt};
}

// The commands that it wants to send in the next ring.
std::vector<Command::Body> sent(OwnCommands& own) {
  std::vector<Command::Body> bodies;
  while (const auto message = own.next(ring(2), false, kRoom)) {
    bodies.push_back(std::get<Ordered>(decode_ring_message(*message)->body).command.body);
  }
  return bodies;
}

}  // namespace

TEST_CASE("a request that is taken back before it is sent stands in nobody's way") {
  OwnCommands own(100, 100'000);
  own.add(acquire_as(1), 0);
  own.add(acquire_as(2), 0);
  own.add(take_back(3, 1), 0);
  const std::vector<Command::Body> bodies = sent(own);
  REQUIRE(bodies.size() == 2);
  CHECK(std::get<Acquire>(bodies[0]).request.id == RequestId{2});
  CHECK(std::get<Release>(bodies[1]).lock == RequestId{1});
}

TEST_CASE("so does one whose ring has gone; what was sent in this ring is on its way") {
  OwnCommands own(100, 100'000);
  own.add(acquire_as(1), 0);
  sent(own);
  own.add(take_back(2, 1), 0);
  CHECK(sent(own).size() == 1);
  own.send_unapplied_again();
  CHECK(sent(own).size() == 2);

  own.send_unapplied_again();
  own.add(acquire_as(3), 0);
  sent(own);
  own.send_unapplied_again();
  own.add(take_back(4, 3), 0);
  for (const Command::Body& body : sent(own)) {
    const auto* again = std::get_if<Acquire>(&body);
    CHECK((again == nullptr || again->request.id == RequestId{1}));
  }
}

TEST_CASE(
    "one of several locks that is taken back ends the request, and an ordinary release none") {
  OwnCommands own(100, 100'000);
  own.add(
      AcquireAll{numbered(1), 0, {}, 0, {{"default", "a", dlm::Mode::ex}, {"default", "b", {}}}},
      0);
  own.add(acquire_as(3), 0);
  own.add(Release{numbered(4), RequestId{3}, Token{7}, 0, std::nullopt}, 0);
  own.add(take_back(5, 2), 0);
  const std::vector<Command::Body> bodies = sent(own);
  REQUIRE(bodies.size() == 3);
  CHECK(std::get<Acquire>(bodies[0]).request.id == RequestId{3});
}

}  // namespace lockd
