// The rules of state transfer, merging and rejoining in docs/concepts/groups.md.
#include <doctest/doctest.h>

#include "base/random.h"
#include "liblock/group/control.h"
#include "tests/unit/liblock/group_grants_fixture.h"

namespace liblock::group::test {
namespace {

// Two members share a state of many windows.
struct Pair : GrantingGroup {
  explicit Pair(const MemberConfig& config = small_config())
      : a(add(nullptr, config)), b(add(&a, config)) {
    for (int i = 0; i < 300; ++i) text += std::to_string(i);
    a.send(text);
    run();
    REQUIRE(b.state == text);
    a.events.clear();
    b.events.clear();
  }

  // Only `b` keeps the quorum, and `a` writes more.
  void diverge() {
    form_ring({&a}, false);
    form_ring({&b}, true);
    a.send("a");
    a.send("a");
    b.send("b");
    run();
  }

  Program& a;
  Program& b;
  std::string text;
};

struct RankedPair : Pair {
  static MemberConfig config() {
    MemberConfig ranked = small_config();
    ranked.has_rank = true;
    return ranked;
  }
  RankedPair() : Pair(config()) {}
};

TEST_CASE_FIXTURE(Pair,
                  "a joiner gets the state as of its view and then exactly the later messages") {
  Program& joiner = add(&a);
  for (Program* one : {&a, &b, &joiner}) {
    one->member.handle(now(), Message{{}, false, false, false, false, {std::byte{'x'}}});
  }
  b.send("y");
  run();
  CHECK(joiner.state == text + "xy");
  CHECK(a.state == text + "xy");
  CHECK(joiner.all<Message>().size() == 2);
  CHECK(joiner.all<ViewPtr>().at(0)->id == joiner.view->id);
  CHECK(b.all<Load>().empty());
  CHECK(b.all<Save>().empty());
}

TEST_CASE_FIXTURE(Pair, "a dead donor is replaced without losing the joiner's direct messages") {
  a.hangs_at = 200;
  Program& joiner = add(&a);
  b.send("x");
  b.send("hello", joiner.peer.id);
  run();
  REQUIRE(joiner.loading);
  disconnect(a);
  run();
  CHECK(joiner.state == text + "x");
  CHECK(joiner.all<Load>().size() == 2);
  CHECK(joiner.all<ViewPtr>().at(0)->id == b.all<ViewPtr>().back()->id);
  CHECK(base::text_of(joiner.all<Message>().at(0).payload) == "hello");
}

TEST_CASE_FIXTURE(Pair, "a save that fails or hangs is reported and another donor steps in") {
  SUBCASE("it fails") {
    a.fails = true;
  }
  SUBCASE("it hangs") {
    a.hangs_at = 200;
  }
  Program& joiner = add(&a);
  run(2 * kTimeout);
  CHECK(joiner.state == text);
  a.hangs_at = SIZE_MAX;
  run();
  CHECK(a.all<SaveFailed>().at(0).why == (a.fails ? Error::save_failed : Error::save_timed_out));
  CHECK(!a.member.end());
}

TEST_CASE_FIXTURE(Pair, "the only member with a state does not wait for a better donor") {
  disconnect(b);
  a.fails = true;
  const Program& first = add(&a);
  const Program& second = add(&a);
  run(50ms);
  CHECK(first.member.end() == Error::save_failed);
  CHECK(second.member.end() == Error::save_failed);
}

TEST_CASE_FIXTURE(Pair, "a transfer that is cancelled at once is not blamed on the program") {
  disconnect(b);
  Program& joiner = add(&a);
  joiner.hangs_at = 100;
  run(50ms);
  REQUIRE(joiner.loading);
  a.hangs_at = 0;
  ViewId view{joiner.view->id};
  for (; view.retry < 2; ++view.retry) {
    joiner.member.handle(now(), Message{a.peer.id, false, false, true, true,
                                        encode_control(Abort{view, Abort::Why::cancelled})});
    run(50ms);
  }
  CHECK(joiner.member.end() == Error::no_answer);
}

TEST_CASE_FIXTURE(Pair, "a donor whose process is stopped is replaced") {
  a.hangs_at = 200;
  Program& joiner = add(&a);
  run();
  a.is_stopped = true;
  run(2 * kTimeout);
  CHECK(joiner.state == text);
}

TEST_CASE_FIXTURE(
    Pair, "a joiner that cannot get the state ends without a view and the others continue") {
  Program& joiner = add(&a);
  Error expected{};
  SUBCASE("no save works") {
    a.fails = b.fails = true;
    expected = Error::save_failed;
  }
  SUBCASE("its load fails") {
    joiner.fails = true;
    expected = Error::load_failed;
  }
  SUBCASE("its load hangs") {
    joiner.hangs_at = 100;
    expected = Error::load_timed_out;
  }
  SUBCASE("the others are stopped") {
    a.is_stopped = b.is_stopped = true;
    expected = Error::no_answer;
  }
  SUBCASE("it cannot keep up") {
    joiner.hangs_at = 100;
    b.send(std::string(kUnreadBytesMax, 'x'));
    text += std::string(kUnreadBytesMax, 'x');
    expected = Error::too_slow;
  }
  run(2 * kTimeout);
  joiner.hangs_at = SIZE_MAX;
  a.is_stopped = b.is_stopped = false;
  a.send("y");
  run();
  CHECK(joiner.member.end() == expected);
  CHECK(joiner.all<ViewPtr>().empty());
  CHECK(a.state == text + "y");
  CHECK(b.state == text + "y");
}

TEST_CASE_FIXTURE(Pair, "a joiner whose load hangs is blamed even if its donors give up first") {
  MemberConfig patient = small_config();
  patient.timeout = 10 * kTimeout;
  Program& joiner = add(&a, patient);
  joiner.hangs_at = 100;
  run(5 * kTimeout);
  CHECK(joiner.member.end() == Error::load_timed_out);
}

TEST_CASE_FIXTURE(Pair,
                  "a donor stays within one window of its joiner and gives up on a stopped one") {
  Program& joiner = add(&a);
  joiner.hangs_at = 100;
  run();
  REQUIRE(a.saving);
  CHECK(a.saved <= 100 + kWindowBytes);
  joiner.is_stopped = true;
  run(2 * kTimeout);
  CHECK(!a.saving);
  CHECK(a.all<SaveFailed>().empty());
}

TEST_CASE_FIXTURE(
    Pair, "after a merge the state with the latest quorum continues and the loser is warned") {
  diverge();
  a.events.clear();
  form_ring({&a, &b}, true);
  run();
  CHECK(a.state == text + "b");
  CHECK(b.state == text + "b");
  CHECK(std::holds_alternative<Superseded>(a.events.at(0)));
  CHECK(b.all<Superseded>().empty());
}

TEST_CASE_FIXTURE(RankedPair, "the program's rank overrides the quorum") {
  diverge();
  a.rank = 2;
  b.rank = 1;
  form_ring({&a, &b}, true);
  run();
  CHECK(a.state == text + "aa");
  CHECK(b.state == text + "aa");
}

TEST_CASE_FIXTURE(RankedPair, "a rank function that hangs ends only its own member") {
  diverge();
  b.rank = 1;
  form_ring({&a, &b}, true);
  b.send("x");
  run(2 * kTimeout);
  CHECK(a.member.end() == Error::rank_timed_out);
  CHECK(b.state == text + "bx");
}

TEST_CASE_FIXTURE(Pair,
                  "only the side with the latest quorum continues early without a silent side") {
  diverge();
  SUBCASE("the minority is silent") {
    a.is_stopped = true;
  }
  SUBCASE("the majority is silent") {
    b.is_stopped = true;
  }
  form_ring({&a, &b}, true);
  b.send("x");
  run(kTimeout / 2);
  if (a.is_stopped) CHECK(b.state == text + "bx");
  a.is_stopped = b.is_stopped = false;
  run();
  CHECK(a.state == text + "bx");
}

TEST_CASE_FIXTURE(Pair, "a merge that breaks up before the choice gives the old state no quorum") {
  diverge();
  form_ring({&a, &b}, true);
  a.member.handle(now(), Message{{}, true, false, false, false, {}});
  form_ring({&a}, false);
  form_ring({&b}, false);
  run();
  CHECK(a.all<Message>().back().transitional);
  form_ring({&a, &b}, true);
  run();
  CHECK(a.state == text + "b");
}

TEST_CASE_FIXTURE(Pair, "the sides of a merge choose again if the only bidder has left") {
  Program& c = add(&a);
  run();
  form_ring({&a}, false);
  form_ring({&b, &c}, true);
  a.send("a");
  b.send("b");
  run();
  form_ring({&a, &b, &c}, true);
  const Message decide{b.peer.id, false, false, false, true, encode_control(Decide{b.view->id})};
  a.is_stopped = b.is_stopped = true;
  run(100ms);
  disconnect(c);
  for (Program* one : {&a, &b}) one->member.handle(now(), decide);
  a.is_stopped = b.is_stopped = false;
  run();
  CHECK(a.state == b.state);
}

TEST_CASE_FIXTURE(Pair, "a load does not time out while the program is still in a save") {
  diverge();
  a.hangs_at = 10;
  Program& joiner = add(&a);
  run(100ms);
  REQUIRE(a.saving);
  joiner.is_stopped = true;
  Programs all = with(a);
  all.push_back(&b);
  form_ring(all, true);
  run(3 * kTimeout / 2);
  a.hangs_at = SIZE_MAX;
  run(3 * kTimeout);
  CHECK(a.state == text + "b");
}

TEST_CASE_FIXTURE(Pair, "a loser falls back on its old state only if it has not begun to load") {
  diverge();
  SUBCASE("it has not begun") {
    b.hangs_at = 16;
  }
  SUBCASE("it has begun") {
    b.hangs_at = 200;
  }
  form_ring({&a, &b}, true);
  run();
  disconnect(b);
  a.events.clear();
  run(2 * kTimeout);
  if (b.hangs_at < kWindowBytes) {
    CHECK(a.state == text + "aa");
    CHECK(a.all<ViewPtr>().size() == 1);
  } else {
    CHECK(a.member.end() == Error::no_state);
    CHECK(a.all<ViewPtr>().empty());
  }
}

TEST_CASE_FIXTURE(Pair, "a joiner that is cut off from all donors waits for the merge") {
  a.hangs_at = 200;
  Program& joiner = add(&a);
  run();
  form_ring({&a, &b}, true);
  form_ring({&joiner}, false);
  a.hangs_at = SIZE_MAX;
  run(3 * kTimeout);
  CHECK(joiner.all<ViewPtr>().empty());
  form_ring({&a, &b, &joiner}, true);
  run();
  CHECK(joiner.state == text);
}

TEST_CASE_FIXTURE(Pair,
                  "a member that rejoins gets the state and learns which outcomes are unknown") {
  const std::uint64_t in_flight = a.send("lost");
  a.member.pop_outgoing();
  const std::uint64_t queued = a.send("lost");
  disconnect(a);
  const std::uint64_t later = a.send("y");
  b.send("x");
  run();
  enter(a, &b);
  run();
  CHECK(a.all<Disconnected>().size() == 1);
  CHECK(a.all<UnknownOutcome>().at(0).numbers == std::vector{in_flight, queued});
  CHECK(a.all<Message>().at(0).number == later);
  CHECK(a.state == text + "xy");
}

TEST_CASE_FIXTURE(Pair, "after a cold start the newest copy wins even if it arrives last") {
  disconnect(a);
  b.send("x");
  run();
  disconnect(b);
  Program& empty = add(nullptr);
  for (Program* one : {&a, &b}) {
    run();
    enter(*one, &empty);
  }
  run();
  for (const Program* one : {&a, &b, &empty}) CHECK(one->state == text + "x");
}

// Without a safe message, the table has no record of the copies that may be newer.
TEST_CASE_FIXTURE(GrantingGroup,
                  "a state that is brought back waits for members with a newer one") {
  Program& a = add(nullptr);
  Program& b = add(&a);
  std::string text = "t";
  REQUIRE(a.member.send(base::bytes_of(text), false));
  run();
  disconnect(a);
  REQUIRE(b.member.send(base::bytes_of("x"), false));
  run();
  disconnect(b);
  a.events.clear();
  enter(a, nullptr, false);
  run(kTimeout);
  form_ring({&a}, true);
  bool is_safe = true;
  bool does_one_return = true;
  SUBCASE("one returns") {}
  SUBCASE("one returns, and the waiting message is not safe") {
    is_safe = false;
  }
  SUBCASE("none returns") {
    does_one_return = false;
  }
  REQUIRE(a.member.send(base::bytes_of("y"), is_safe));
  a.member.handle(now(), Message{{}, true, false, false, false, {}});
  run();
  CHECK(a.all<Message>().at(0).transitional);
  if (does_one_return) {
    enter(b, &a);
    text += "x";
  }
  run(2s);
  CHECK(a.state == text + "y");
  CHECK(!a.all<Message>().back().transitional);
}

TEST_CASE_FIXTURE(Pair,
                  "an empty joiner does not replace a holder that departs before it answers") {
  disconnect(b);
  Program& empty = add(&a);
  SUBCASE("the connection breaks") {}
  SUBCASE("the node crashes") {
    form_ring({&empty}, true);
  }
  disconnect(a);
  run();
  enter(a, &empty);
  run();
  CHECK(a.state == text);
  CHECK(empty.state == text);
}

// No state has had a grant, so only the history of their quorums can decide.
TEST_CASE_FIXTURE(GrantingGroup, "an unused state does not replace one that has had messages") {
  Program& a = add(nullptr);
  REQUIRE(a.member.send(base::bytes_of("t"), false));
  run();
  bool joins_in_time = false;
  SUBCASE("it starts after the holder has departed") {}
  SUBCASE("the holder departs before it answers") {
    joins_in_time = true;
  }
  if (!joins_in_time) disconnect(a);
  Program& empty = add(joins_in_time ? &a : nullptr);
  if (joins_in_time) disconnect(a);
  run();
  Program& passer = add(&empty);
  run();
  disconnect(passer);
  run();
  enter(a, &empty);
  run(kTimeout);
  CHECK(a.state == "t");
  CHECK(empty.state == "t");
}

TEST_CASE_FIXTURE(GrantingGroup, "a state wins over its own past even if the epochs have fallen") {
  bool is_safe = true;
  SUBCASE("it has had a grant") {}
  SUBCASE("it has never had one") {
    is_safe = false;
  }
  Program& a = add(nullptr);
  Program& b = add(&a);
  REQUIRE(a.member.send(base::bytes_of("t"), is_safe));
  run();
  form_ring({&a, &b}, true);
  run();
  disconnect(a);
  disconnect(b);
  forget_epochs();
  enter(b, nullptr);
  REQUIRE(b.member.send(base::bytes_of("x"), is_safe));
  run(kTimeout + 1s);
  enter(a, &b);
  run();
  CHECK(a.state == "tx");
}

TEST_CASE_FIXTURE(Pair, "a message to a member that has left is an error for its sender") {
  const std::uint64_t number = a.send("x", b.peer.id);
  disconnect(b);
  run();
  CHECK(a.all<Undeliverable>().at(0).number == number);
  CHECK(a.member.send({}, false, b.peer.id).error() == Error::no_such_member);
}

TEST_CASE_FIXTURE(Pair, "a flood during the wait for a silent minority does not end the majority") {
  diverge();
  a.is_stopped = true;
  form_ring({&a, &b}, true);
  for (int i = 0; i < 5; ++i) {
    run(50ms);
    b.member.handle(now(),
                    Message{{}, false, false, false, false, base::Buffer(kUnreadBytesMax / 4)});
  }
  run(kTimeout / 2);
  CHECK(!b.member.end());
  CHECK(b.all<Message>().size() == 6);
}

TEST_CASE_FIXTURE(Pair, "leaving fails if the program has not yet heard of a lost message") {
  a.send("lost");
  disconnect(a);
  enter(a, &b);
  a.member.leave();
  View last = *a.view;
  last.members.pop_back();
  a.member.handle(now(), std::make_shared<const View>(last));
  CHECK(a.member.end() == Error::disconnected);
}

TEST_CASE_FIXTURE(Pair, "a member leaves only after its messages") {
  a.send("x");
  a.member.leave();
  CHECK(!a.member.poll_exit());
  run();
  CHECK(a.member.poll_exit());
  CHECK(b.state == text + "x");
  CHECK(a.events.empty());
}

TEST_CASE("control messages have the kinds that version 0.11.0 gives them") {
  const std::vector<Control> in_order = {Decide{}, Retry{},   Credit{}, Chunk{},
                                         Abort{},  Resume{},  Bid{},    Accept{},
                                         Appeal{}, Granted{}, Refused{}};
  for (std::size_t i = 0; i < in_order.size(); ++i) {
    base::Buffer bytes = encode_control(in_order[i]);
    CHECK(std::to_integer<std::size_t>(bytes.at(0)) == i + 1);
    CHECK(decode_control(bytes).value().index() == in_order[i].index());
    for (const std::byte unknown : {std::byte{0}, std::byte{12}}) {
      bytes[0] = unknown;
      CHECK(!decode_control(bytes));
    }
  }
}

TEST_CASE_FIXTURE(Pair, "damaged control messages are counted and leave a current state alone") {
  base::Random random(1);
  const ViewId id = a.view->id;
  for (int i = 0; i < 500; ++i) {
    for (const Control& control :
         std::vector<Control>{Bid{id, Copy::current, 9, {}, {}, {}}, Decide{id}, Credit{id},
                              Chunk{id, 0, true, {}}, Abort{id}, Resume{id}}) {
      base::Buffer bytes = encode_control(control);
      bytes[random.below(bytes.size())] = static_cast<std::byte>(random.below(256));
      if (random.chance(1, 2)) bytes.resize(random.below(bytes.size()));
      for (Program* one : {&a, &b})
        one->member.handle(now(), Message{b.peer.id, false, false, false, true, bytes});
    }
  }
  a.send("x");
  run();
  CHECK(a.member.malformed() > 0);
  CHECK(a.state == text + "x");
  CHECK(b.state == text + "x");
}

}  // namespace
}  // namespace liblock::group::test
