#include <doctest/doctest.h>
#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "base/random.h"
#include "evs/codec.h"
#include "lockd/clients/groups/group_flow.h"
#include "lockd/clients/locks/deadlock_patrol.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/queries/ring_queries.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Each of these owners has a lock and waits for that of the next one; the last wait closes the
// ring.
dlm::Table ring_of(std::uint64_t owners) {
  dlm::Table table;
  dlm::Effects effects;
  const auto want = [&](std::uint64_t owner, std::uint64_t request, std::uint64_t number) {
    const std::string name = std::to_string(number);
    table.acquire(dlm::Acquire{{base::SessionId{owner}, base::RequestId{request}},
                               {base::bytes_of("default"), base::bytes_of(name)},
                               dlm::Mode::ex,
                               0,
                               dlm::Owner{1},
                               0},
                  effects);
  };
  table.allow_looks(1);
  for (std::uint64_t i = 1; i <= owners; ++i) want(i, 1, i);
  for (std::uint64_t i = 1; i <= owners; ++i) want(i, 2, i % owners + 1);
  return table;
}

dlm::Wait wait_of(std::uint64_t owner) {
  return {{base::SessionId{owner}, base::RequestId{2}}, base::RequestId{2}};
}

Instant at(base::Duration boot) {
  Instant now;
  now.boot = boot;
  return now;
}

}  // namespace

TEST_CASE("the patrol finds a deadlock of many, after a while") {
  dlm::Table table = ring_of(5000);
  DeadlockPatrol patrol;
  CHECK_FALSE(patrol.due());
  patrol.add(at(1s), wait_of(5000));
  REQUIRE(patrol.due());
  CHECK_FALSE(patrol.search(at(1s), table));
  const auto found = patrol.search(at(*patrol.due()), table);
  REQUIRE(found);
  CHECK(found->victim == wait_of(5000).lock);
  CHECK(found->steps.size() == 5000);
  // As long as it waits it may be part of another one.
  REQUIRE(patrol.due());
  dlm::Effects effects;
  table.cancel(found->victim, dlm::Status::deadlock, effects);
  CHECK_FALSE(patrol.search(at(*patrol.due()), table));
  CHECK_FALSE(patrol.due());
}

TEST_CASE("the longer a search was, the longer the patrol rests, and it never has too much to do") {
  const dlm::Table table = ring_of(2000);
  const auto rest_after = [&](std::uint64_t owner) {
    DeadlockPatrol patrol;
    patrol.add(at(0s), wait_of(owner));
    patrol.add(at(0s), wait_of(1));
    const base::Duration begin = *patrol.due();
    patrol.search(at(begin), table);
    return *patrol.due() - begin;
  };
  CHECK(rest_after(3000) == 20ms);  // It does not wait any more.
  CHECK(rest_after(2000) > 30ms);

  const dlm::Table nobody_waits;
  DeadlockPatrol patrol;
  for (std::uint64_t i = 1; i <= DeadlockPatrol::kWaitsMax + 5; ++i) patrol.add(at(0s), wait_of(i));
  std::size_t searched = 0;
  for (; patrol.due(); ++searched) patrol.search(at(*patrol.due()), nobody_waits);
  CHECK(searched == DeadlockPatrol::kWaitsMax);
}

}  // namespace lockd

namespace lockd {
namespace {

using namespace std::chrono_literals;

constexpr ConnectionId kReader{1};
constexpr ConnectionId kOtherConnection{2};
constexpr base::Processor kFirst{base::NodeId{1}, base::Incarnation{11}};
constexpr base::Processor kSecond{base::NodeId{2}, base::Incarnation{22}};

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
  bool open() const { return paused_until({}) <= now.boot; }
};

}  // namespace

TEST_CASE("the times of grants are those that a plain map would have") {
  base::Random random(1);
  GrantTimes times;
  std::map<base::RequestId, base::Duration> plain;
  for (int step = 0; step < 6000; ++step) {
    const base::RequestId lock{random.below(200)};
    const auto found = plain.find(lock);
    const auto expected = found == plain.end() ? std::nullopt : std::optional(found->second);
    REQUIRE(times.find(lock) == expected);
    // Full and nearly empty in turns.
    if (random.chance(step / 1000 % 2 == 0 ? 9 : 1, 10)) {
      times.add(lock, base::Duration(step));
      plain.try_emplace(lock, step);
    } else {
      REQUIRE(times.take(lock) == expected);
      plain.erase(lock);
    }
  }
  times.for_each([&](base::Duration time) {
    REQUIRE(time == plain.begin()->second);
    plain.erase(plain.begin());
  });
  CHECK(plain.empty());
}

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
  flow.hear(flow.now, kFirst, {true});
  flow.hear(flow.now, kSecond, {true});
  CHECK_FALSE(flow.open());
  flow.hear(flow.now, kFirst, {false});
  CHECK_FALSE(flow.open());
  flow.hear(flow.now, kSecond, {false});
  CHECK(flow.open());
}

TEST_CASE("a word that is not repeated is over after a while") {
  Flow flow;
  flow.hear(flow.now, kFirst, {true});
  flow.pass(GroupFlow::kPause / 2);
  flow.hear(flow.now, kFirst, {true});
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
  flow.hear(flow.now, kFirst, {true});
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

}  // namespace lockd

// What the daemon answers about the ring below it, with a real member of a ring.
using namespace lockd;
namespace protocol = liblock::protocol;

namespace {

using std::chrono::seconds;

constexpr base::NodeId kSelf{1};
constexpr base::NodeId kOtherNode{2};

struct Fixture {
  static evs::Config config_of_node() {
    evs::Config config;
    config.self = kSelf;
    config.nodes = {kSelf, kOtherNode};
    config.readmission_pause_max = evs::Duration::zero();  // Everybody is always heard.
    return config;
  }

  Fixture() { queries.node = &node; }

  void drain() {
    while (node.poll_transmit()) {
    }
    while (node.poll_event()) {
    }
  }

  // Another life of node 2 calls, and is never heard again: the ring is left, and formed anew.
  void call() {
    const evs::PresenceMessage presence{
        {kOtherNode, base::Incarnation{++lives}}, {4, kOtherNode, lives}, {kSelf}};
    node.handle_datagram(now, kOtherNode, evs::encode(presence));
    drain();
    CHECK(node.state() == evs::NodeState::gather);
    while (node.state() != evs::NodeState::operational) {
      now = now + (node.next_timeout().value() - now.boot);
      node.handle_timeout(now);
      drain();
    }
  }

  std::uint64_t lives = 0;
  base::Instant now{seconds(100), seconds(100)};
  evs::Node node{config_of_node(), base::Incarnation{7}, base::Random(1), now};
  RingQueriesConfig queries;
};

}  // namespace

TEST_CASE("without a ring below there is nothing to tell") {
  const base::Instant now{seconds(1), seconds(1)};
  CHECK(answer(now, {}, protocol::RingStatusQuery{3}).peers.empty());
  CHECK(answer(now, {}, protocol::RingLogQuery{4, 0}).events.empty());
  CHECK_FALSE(answer(now, {}, protocol::WhyQuery{5, 0}).changed);
  CHECK(answer(now, {}, protocol::WhyQuery{5, 0}).query == 5);
  CHECK(answer(now, {}, protocol::HealthQuery{6}) == protocol::Health{6, {}, {}, {}});
}

TEST_CASE_FIXTURE(Fixture, "the ring's status has what the member and its driver know") {
  queries.key_of = [](base::NodeId id) -> std::uint16_t { return id == kSelf ? 5 : 0; };
  queries.waiting_datagrams = [] { return std::uint64_t{9}; };
  call();
  const auto status = answer(now + seconds(1), queries, protocol::RingStatusQuery{3});
  CHECK(status.query == 3);
  CHECK(status.state == protocol::RingState::operational);
  CHECK(status.ring == node.regular().id);
  CHECK(status.waiting_datagrams == 9);
  CHECK(status.personal_window == node.config().personal_window);
  CHECK(status.waiting_bytes_max == node.config().send_queue_bytes_max);
  REQUIRE(status.peers.size() == 2);
  CHECK(status.peers[0].self);
  CHECK(status.peers[0].incarnation == 7);
  CHECK(status.peers[0].key == 5);
  CHECK_FALSE(status.peers[0].heard);
  CHECK(status.peers[1].incarnation == 0);
  CHECK(status.peers[1].heard);
  CHECK(status.peers[1].heard_ago > seconds(1));
}

TEST_CASE_FIXTURE(Fixture, "the ring's log comes in pages, each event once") {
  for (int i = 0; i < 30; ++i) call();
  std::uint64_t last = 0;
  std::size_t pages = 0;
  for (bool more = true; more; ++pages) {
    const auto page = answer(now, queries, protocol::RingLogQuery{1, last});
    more = page.more;
    CHECK(page.events.size() <= protocol::kRingEventsMax);
    for (const protocol::RingEvent& event : page.events) {
      CHECK(event.number == last + 1);
      CHECK(event.ago >= base::Duration::zero());
      last = event.number;
    }
  }
  CHECK(last == node.recorder().records().back().number);
  CHECK(pages == (last + protocol::kRingEventsMax - 1) / protocol::kRingEventsMax);
}

TEST_CASE_FIXTURE(Fixture, "why the ring changed is answered for each change that is known") {
  CHECK_FALSE(answer(now, queries, protocol::WhyQuery{1, 0}).changed);
  call();
  call();
  const auto why = answer(now + seconds(2), queries, protocol::WhyQuery{1, 0});
  CHECK(why.changed);
  CHECK(why.ring == node.regular().id);
  CHECK(why.ago == seconds(2));
  CHECK(why.took >= node.config().consensus_timeout);
  CHECK(why.trigger == "node 2 was heard, which was in another ring; node 2 failed to join");
  CHECK(why.members == std::vector<base::NodeId>{kSelf});
  CHECK(why.changes.empty());
  CHECK(answer(now, queries, protocol::WhyQuery{1, 1}).changed);
  CHECK_FALSE(answer(now, queries, protocol::WhyQuery{1, 2}).changed);
}
