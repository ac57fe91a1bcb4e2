#include <doctest/doctest.h>
#include <chrono>
#include <optional>

#include "lockd/clients/groups/group_flow.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

constexpr ConnectionId kReader{1};
constexpr ConnectionId kOtherConnection{2};
constexpr base::Processor kFirst{base::NodeId{1}, base::Incarnation{11}};
constexpr base::Processor kSecond{base::NodeId{2}, base::Incarnation{22}};

constexpr base::GroupKey kGroup{{std::byte{1}}};

constexpr std::size_t kMuch = GroupFlow::kBehindBytes;
constexpr std::size_t kSome = GroupFlow::kCaughtUpBytes + 1;
constexpr std::size_t kLittle = GroupFlow::kCaughtUpBytes;

struct Flow : GroupFlow {
  Instant now{1000s, 1000s};
  void pass(base::Duration time) {
    now = now + time;
    handle_timeout(now);
  }

  // Whether a word is due, and if so whether it is a pause.
  std::optional<bool> word() {
    const auto readers = poll_word(now);
    return readers ? std::optional(!readers->empty()) : std::nullopt;
  }
  bool open() const { return paused_until(std::span(&kGroup, 1)) <= now.boot; }
};

TEST_CASE("a reader that is behind is told of once, and once more when it has caught up") {
  Flow flow;
  CHECK_FALSE(flow.word().has_value());
  flow.watch(flow.now, kReader, {kMuch - 1, 0});
  CHECK_FALSE(flow.word().has_value());
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK(flow.word() == true);
  CHECK_FALSE(flow.word().has_value());
  flow.watch(flow.now, kReader, {kSome, 0});
  CHECK_FALSE(flow.word().has_value());
  flow.watch(flow.now, kReader, {kLittle, 0});
  CHECK(flow.word() == false);
  CHECK_FALSE(flow.word().has_value());
  CHECK_FALSE(flow.next_timeout().has_value());
}

TEST_CASE("the word is repeated before it is over, as long as anybody is behind") {
  Flow flow;
  flow.watch(flow.now, kReader, {kMuch, 0});
  flow.watch(flow.now, kOtherConnection, {kMuch, 0});
  CHECK(flow.word() == true);
  CHECK(*flow.next_timeout() < flow.now.boot + GroupFlow::kPause);
  flow.watch(flow.now, kReader, {0, 0});
  flow.pass(*flow.next_timeout() - flow.now.boot);
  CHECK(flow.word() == true);
  flow.forget(kOtherConnection);
  CHECK(flow.word() == false);
}

TEST_CASE("a reader that does not catch up is not waited for any more, until it has") {
  Flow flow;
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK(flow.word() == true);
  flow.pass(GroupFlow::kPatience);
  flow.watch(flow.now, kReader, {2 * kMuch, 0});
  CHECK(flow.word() == false);
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK_FALSE(flow.word().has_value());
  flow.watch(flow.now, kReader, {kLittle, 0});
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK(flow.word() == true);
}

TEST_CASE("a reader that goes on reading is waited for, however long it takes") {
  Flow flow;
  std::uint64_t taken = 7;
  flow.watch(flow.now, kReader, {kMuch, taken});
  for (int i = 0; i < 20; ++i) {
    flow.pass(GroupFlow::kPatience / 2);
    taken += GroupFlow::kProgressBytes / 2;
    flow.watch(flow.now, kReader, {3 * kMuch, taken});
    CHECK(flow.waits(flow.now));
  }
  // Who takes a little now and then holds up the others no more than who stands still.
  for (int i = 0; i < 4; ++i) {
    flow.pass(GroupFlow::kPatience / 2);
    flow.watch(flow.now, kReader, {3 * kMuch, ++taken});
  }
  CHECK_FALSE(flow.waits(flow.now));
}

TEST_CASE("one word to pause closes the way, and it opens when all have said to go on") {
  Flow flow;
  CHECK(flow.open());
  flow.hear(flow.now, kFirst, {{kGroup}});
  flow.hear(flow.now, kSecond, {{kGroup}});
  CHECK_FALSE(flow.open());
  flow.hear(flow.now, kFirst, {});
  CHECK_FALSE(flow.open());
  flow.hear(flow.now, kSecond, {});
  CHECK(flow.open());
}

TEST_CASE("a word that is not repeated is over after a while") {
  Flow flow;
  flow.hear(flow.now, kFirst, {{kGroup}});
  flow.pass(GroupFlow::kPause / 2);
  flow.hear(flow.now, kFirst, {{kGroup}});
  flow.pass(GroupFlow::kPause / 2);
  CHECK_FALSE(flow.open());
  CHECK(flow.next_timeout() == flow.now.boot + GroupFlow::kPause / 2);
  flow.pass(GroupFlow::kPause / 2);
  CHECK(flow.open());
  CHECK_FALSE(flow.next_timeout().has_value());
}

TEST_CASE("in a new configuration nothing is paused, and who is still behind says so again") {
  Flow flow;
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK(flow.word() == true);
  flow.hear(flow.now, kFirst, {{kGroup}});
  flow.forget_words();
  CHECK(flow.open());
  CHECK(flow.word() == true);
}

TEST_CASE("a word that nobody takes asks for no more time-outs") {
  Flow flow;
  flow.watch(flow.now, kReader, {kMuch, 0});
  CHECK(flow.word() == true);
  flow.pass(GroupFlow::kPause);
  CHECK_FALSE(flow.next_timeout().has_value());
  CHECK(flow.word() == true);
}

}  // namespace
}  // namespace lockd
