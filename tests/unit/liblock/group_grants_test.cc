// The library's rules in docs/internals/group-grants.md.
#include <doctest/doctest.h>

#include "liblock/group/contest.h"
#include "liblock/group/control.h"
#include "liblock/group/event_queue.h"
#include "tests/unit/liblock/group_grants_fixture.h"

namespace liblock::group::test {
namespace {

MemberConfig ranked_config() {
  MemberConfig config = small_config();
  config.has_rank = true;
  return config;
}

// Returns the text of the messages that were confirmed to the program.
std::string confirmed(const Program& program) {
  std::string text;
  bool is_quorate = false;
  for (const Event& event : program.events) {
    if (const auto* view = std::get_if<ViewPtr>(&event)) is_quorate = (*view)->quorate;
    const auto* message = std::get_if<Message>(&event);
    if (message != nullptr && is_quorate && message->safe && !message->transitional &&
        message->may_confirm)
      text += base::text_of(message->payload);
  }
  return text;
}

bool was_warned(const Program& program) {
  return std::ranges::any_of(program.all<ViewPtr>(),
                             [](const ViewPtr& view) { return view->may_have_lost; });
}

// A member without a state sends this.
Message foreign_write(const std::string& text) {
  const base::Bytes bytes = base::bytes_of(text);
  return {{}, true, false, false, false, {bytes.begin(), bytes.end()}};
}

// Two members have confirmed a state of many windows.
struct Keepers : GrantingGroup {
  explicit Keepers(const MemberConfig& config = small_config())
      : a(add(nullptr, config)), b(add(&a, config)) {
    a.rank = b.rank = 0;
    a.send(text);
    run();
    REQUIRE(confirmed(b) == text);
    a.events.clear();
    b.events.clear();
  }

  // Only `b` has the write "x", and neither has a daemon.
  void leave_a_behind() {
    disconnect(a);
    b.send("x");
    run();
    disconnect(b);
    run();
  }

  Program& a;
  Program& b;
  const std::string text = std::string(500, 't');
};

struct RankedKeepers : Keepers {
  RankedKeepers() : Keepers(ranked_config()) {}
};

TEST_CASE_FIXTURE(GrantingGroup, "a group gets a record only with its first safe message") {
  Program& founder = add(nullptr);
  founder.state = "s";
  Program& joiner = add(&founder);
  REQUIRE(founder.member.send(base::bytes_of("a"), false));
  run();
  CHECK(joiner.state == "sa");
  CHECK(was_warned(founder));
  CHECK(table.entries() == 0);
  holds_claims = true;
  for (Program* one : {&founder, &joiner}) one->member.handle(now(), foreign_write("x"));
  run();
  CHECK(founder.state == "sa");
  holds_claims = false;
  run();
  CHECK(table.entries() == 2);
  CHECK(confirmed(joiner) == "x");
  CHECK(joiner.all<ViewPtr>().back()->may_have_lost);
}

TEST_CASE_FIXTURE(Keepers, "an outdated copy confirms nothing until the newer one is back") {
  leave_a_behind();
  enter(a, nullptr);
  a.send("y");
  run();
  a.member.handle(now(), foreign_write("z"));
  run(3 * kTimeout);
  CHECK(a.state == text + "z");
  CHECK(confirmed(a).empty());
  enter(b, &a);
  run();
  CHECK(b.state == text + "xy");
  CHECK(confirmed(a) == "y");
  CHECK(!was_warned(a));
}

TEST_CASE_FIXTURE(Keepers, "a copy that has lost its daemon waits for the others of its grant") {
  Program* away = &a;
  SUBCASE("the other has confirmed more under the same grant") {
    holds_claims = true;
    leave_a_behind();
    holds_claims = false;
  }
  SUBCASE("both have lost their daemons at once") {
    disconnect(a);
    disconnect(b);
  }
  enter(*away, nullptr);
  away->send("y");
  run(kTimeout);
  CHECK(confirmed(*away).empty());
}

TEST_CASE_FIXTURE(Keepers, "the last holder of a grant continues alone after a restart") {
  leave_a_behind();
  enter(b, nullptr);
  b.send("y");
  run();
  CHECK(b.state == text + "xy");
  CHECK(!b.all<Message>().back().transitional);
}

TEST_CASE_FIXTURE(Keepers, "a copy that has seen the end of its grant continues alone") {
  form_ring({&a}, false);
  form_ring({&b}, true);
  holds_claims = true;
  b.member.handle(now(), foreign_write("x"));
  run();
  CHECK(confirmed(b).empty());
  holds_claims = false;
  run();
  CHECK(confirmed(b) == "x");
  form_ring({&b}, false);
  form_ring({&a}, true);
  a.send("y");
  run(kTimeout);
  CHECK(confirmed(a).empty());
}

TEST_CASE_FIXTURE(Keepers,
                  "a claim admits a grant for a repeated view that the member has missed") {
  ViewId repeated = a.view->id;
  repeated.retry = 9;
  const Granted granted{repeated, generation() + 1};
  a.member.handle(now(), Message{b.peer.id, true, true, false, true, encode_control(granted)});
  form_ring({&a}, true);
  auto request = a.member.poll_request();
  while (request && !std::holds_alternative<GrantClaim>(*request))
    request = a.member.poll_request();
  REQUIRE(request);
  CHECK(std::get<GrantClaim>(*request).last_seen == granted.generation);
}

TEST_CASE_FIXTURE(Keepers, "a newcomer cannot start while a copy is missing") {
  leave_a_behind();
  MemberConfig config = small_config();
  SUBCASE("it ends with the reason") {
    Program& newcomer = add(nullptr, config);
    run(2 * kTimeout);
    CHECK(newcomer.member.end() == Error::no_grant);
    CHECK(newcomer.member.refusal() == "a copy is missing");
    CHECK(newcomer.events.empty());
  }
  SUBCASE("it does not start from an outdated copy either") {
    enter(a, nullptr);
    Program& newcomer = add(&a, config);
    run(2 * kTimeout);
    CHECK(newcomer.member.end() == Error::no_grant);
    CHECK(newcomer.all<ViewPtr>().empty());
  }
  SUBCASE("it gives the copies up") {
    config.give_up_after = 2 * kTimeout;
    Program& newcomer = add(nullptr, config);
    newcomer.send("y");
    run(2 * kTimeout - 1s);
    CHECK(newcomer.events.empty());
    run(kTimeout);
    CHECK(confirmed(newcomer) == "y");
    CHECK(was_warned(newcomer));
  }
}

TEST_CASE_FIXTURE(Keepers, "a view says so when the only newer copy has ended") {
  leave_a_behind();
  end_entry(b);
  enter(a, nullptr);
  run();
  CHECK(was_warned(a));
}

TEST_CASE_FIXTURE(Keepers, "a view says so when a load has destroyed the newest state") {
  // Only `b` has "x". It then begins to load from a copy that the table does not list.
  holds_claims = true;
  disconnect(a);
  b.send("x");
  Program& unlisted = add(&b);
  run();
  disconnect(b);
  form_ring({&unlisted}, false);
  unlisted.hangs_at = 200;
  enter(b, &unlisted);
  run();
  REQUIRE(b.loading);
  disconnect(unlisted);
  disconnect(b);
  run();
  holds_claims = false;
  enter(a, nullptr);
  enter(b, &a);
  run();
  CHECK(b.state == text);
  CHECK(was_warned(a));
}

TEST_CASE_FIXTURE(Keepers, "a member that loads an older state after a broken load is told so") {
  leave_a_behind();
  enter(b, nullptr);
  Program& donor = add(&b);
  run();
  disconnect(b);
  donor.hangs_at = 200;
  enter(b, &donor);
  run();
  REQUIRE(b.loading);
  disconnect(donor);
  run();
  REQUIRE_FALSE(was_warned(b));
  enter(a, &b);
  run();
  CHECK(b.state == text);
  CHECK(was_warned(b));
}

TEST_CASE_FIXTURE(Keepers, "a copy that is set aside under a live grant is not whole") {
  holds_claims = true;
  b.is_busy = true;
  for (Program* one : {&a, &b})
    one->member.handle(now(),
                       Message{b.peer.id, false, false, false, true, encode_control(Retry{})});
  run();
  disconnect(b);
  a.send("x");
  run();
  disconnect(a);
  b.is_busy = holds_claims = false;
  enter(b, nullptr);
  b.send("y");
  run();
  CHECK(b.state == text);
}

TEST_CASE_FIXTURE(Keepers, "a whole copy that loads an open position is no longer whole") {
  Program& c = add(&a);
  run();
  form_ring({&c}, false);
  form_ring({&a, &b}, true);
  run();
  holds_claims = true;
  leave_a_behind();
  holds_claims = false;
  form_ring({&c}, true);
  enter(a, &c);
  run();
  disconnect(a);
  c.send("y");
  run();
  CHECK(c.state == text);
}

TEST_CASE_FIXTURE(GrantingGroup, "a slow founder does not need a second answer from a member") {
  has_table = false;
  Program& founder = add(nullptr);
  has_table = true;
  Program& early = add(&founder);
  run(50ms);
  early.is_stopped = true;
  add(&founder);
  founder.member.handle(now(), GrantVerdict{{}, GrantVerdict::Outcome::unlisted});
  founder.send("x");
  run();
  CHECK(confirmed(founder) == "x");
}

TEST_CASE_FIXTURE(GrantingGroup, "a newcomer waits for as long as its daemon has no table") {
  has_table = false;
  Program& a = add(nullptr);
  Program& b = add(&a);
  run(3 * small_config().timeout);
  for (Program* one : {&a, &b})
    one->member.handle(now(), GrantVerdict{{}, GrantVerdict::Outcome::unlisted});
  a.send("x");
  run();
  CHECK(confirmed(b) == "x");
}

TEST_CASE_FIXTURE(Keepers, "a grant is announced by a safe message") {
  form_ring({&a}, true);
  a.member.handle(now(),
                  GrantVerdict{a.view->id, GrantVerdict::Outcome::granted, generation() + 1});
  REQUIRE(a.member.next_outgoing() != nullptr);
  CHECK(a.member.next_outgoing()->safe);
}

TEST_CASE_FIXTURE(Keepers, "a state with a position creates a record after a cold start") {
  leave_a_behind();
  table = {};
  enter(a, nullptr);
  enter(b, &a);
  run();
  CHECK(table.entries() == 2);
  CHECK(a.state == text + "x");
}

TEST_CASE_FIXTURE(Keepers, "a donor that is overruled by an appeal stops saving at once") {
  leave_a_behind();
  enter(a, nullptr);
  enter(b, &a);
  b.is_stopped = true;
  for (int step = 0; step < 1000 && a.all<Save>().empty(); ++step) run(50ms);
  REQUIRE(!a.all<Save>().empty());
  b.is_stopped = false;
  run(100ms);
  CHECK(a.state == text + "x");
}

TEST_CASE_FIXTURE(Keepers, "a member that answers too late does not load a lower position") {
  leave_a_behind();
  SUBCASE("the table has a record") {}
  SUBCASE("it has none") {
    table = {};
  }
  enter(a, nullptr);
  enter(b, &a);
  b.is_stopped = true;
  a.send("y");
  run(kTimeout);
  CHECK(confirmed(a).empty());
  b.is_stopped = false;
  run(kTimeout);
  CHECK(a.state == text + "xy");
  CHECK(b.all<Load>().empty());
}

TEST_CASE_FIXTURE(Keepers, "a superseded member confirms nothing that was waiting") {
  leave_a_behind();
  holds_claims = true;
  enter(a, nullptr);
  run();
  a.member.handle(now(), foreign_write("z"));
  enter(b, &a);
  run();
  CHECK(a.all<Message>().size() == 1);
  CHECK(confirmed(a).empty());
}

TEST_CASE_FIXTURE(Keepers, "messages without a grant do not raise a position") {
  holds_claims = true;
  leave_a_behind();
  enter(a, nullptr, false);
  for (const char* write : {"1", "2", "3"}) a.send(write);
  run();
  enter(b, &a);
  run();
  CHECK(a.state == text + "x");
}

TEST_CASE_FIXTURE(Keepers, "a stopped member does not delay the side with the last grant") {
  form_ring({&a}, false);
  form_ring({&b}, true);
  run();
  a.is_stopped = true;
  form_ring({&a, &b}, true);
  const std::uint64_t before = generation();
  run(500ms);
  CHECK(generation() == before + 1);
}

TEST_CASE_FIXTURE(GrantingGroup,
                  "a stopped member that has been heard does not delay the first grant") {
  Program& first = add(nullptr);
  Program& stopped = add(&first);
  run();
  stopped.is_stopped = true;
  Program& third = add(&first);
  third.send("x");
  run();
  CHECK(confirmed(third) == "x");
}

TEST_CASE_FIXTURE(RankedKeepers, "a rank can discard confirmed writes, but a view says so") {
  form_ring({&a}, false);
  form_ring({&b}, true);
  b.send("x");
  run();
  a.rank = 1;
  SUBCASE("the sides meet in a majority") {}
  SUBCASE("they first meet in a minority") {
    form_ring({&a, &b}, false);
    run();
  }
  form_ring({&a, &b}, true);
  run();
  CHECK(b.state == text);
  CHECK(was_warned(b));
  a.send("y");
  run();
  CHECK(confirmed(a) == "y");
}

TEST_CASE_FIXTURE(RankedKeepers, "a state that wins by rank still waits for missing copies") {
  Program& third = add(&a, ranked_config());
  run();
  disconnect(a);
  run();
  disconnect(b);
  disconnect(third);
  a.rank = 1;
  enter(a, nullptr);
  enter(b, &a);
  a.send("y");
  run(kTimeout);
  CHECK(confirmed(a).empty());
}

TEST_CASE_FIXTURE(RankedKeepers, "the position decides if a busy program gives no rank") {
  leave_a_behind();
  b.is_busy = true;
  enter(a, nullptr);
  enter(b, &a);
  run(3s);
  CHECK(a.all<Superseded>().size() == 1);
  b.is_busy = false;
  run();
  CHECK(a.state == text + "x");
}

TEST_CASE_FIXTURE(GrantingGroup,
                  "a stored state competes only with one that has confirmed nothing") {
  MemberConfig config = ranked_config();
  config.is_stored = true;
  Program& first = add(nullptr, config);
  first.state = "old";
  first.rank = 1;
  std::string expected = "new";
  SUBCASE("nothing is confirmed") {}
  SUBCASE("a write is confirmed") {
    first.send("x");
    expected = "oldx";
  }
  run();
  Program& second = add(&first, config);
  second.state = "new";
  second.rank = 2;
  run();
  CHECK(first.state == expected);
  CHECK(second.state == expected);
  CHECK(first.all<Superseded>().size() + second.all<Superseded>().size() == 1);
}

TEST_CASE_FIXTURE(Keepers, "a member without a state does not confirm for the copies") {
  Program* neighbour = &a;
  SUBCASE("it sees a copy") {}
  SUBCASE("the table lists one") {
    leave_a_behind();
    neighbour = nullptr;
  }
  Program& client = add(neighbour, {});
  client.send("y");
  run();
  CHECK(client.all<Message>().size() == 1);
  CHECK(confirmed(client).empty());
}

TEST_CASE_FIXTURE(Keepers, "a member whose program is busy is not the donor") {
  a.is_busy = true;
  Program& joiner = add(&a);
  run();
  CHECK(joiner.state == text);
  CHECK(statuses[&joiner].complete_in == generation());
}

TEST_CASE_FIXTURE(Keepers, "a joiner pauses the senders, and lets them advance as time passes") {
  Program& joiner = add(&a);
  joiner.hangs_at = 100;
  run();
  CHECK(statuses[&joiner] == CopyStatus{});
  b.send(std::string(11'000, 'x'));
  run();
  CHECK(statuses[&joiner].needs_pause);
  run(kTimeout / 2);
  CHECK(!statuses[&joiner].needs_pause);
}

TEST_CASE_FIXTURE(Keepers, "a keeper whose program is behind returns, and loads later") {
  a.is_busy = true;
  b.send(std::string(11'000, 'x'));
  run();
  disconnect(a);
  run();
  CHECK(a.member.poll_connect(now()));
  enter(a, &b);
  run();
  CHECK(!b.saving);
  a.is_busy = false;
  run();
  CHECK(a.state == b.state);
  CHECK(a.all<Load>().size() == 1);
}

TEST_CASE_FIXTURE(Keepers, "a member that leaves finishes the save that it has begun") {
  disconnect(b);
  Program& joiner = add(&a);
  joiner.hangs_at = 100;
  run();
  a.member.leave();
  run();
  CHECK(!a.member.poll_exit());
  joiner.hangs_at = SIZE_MAX;
  run();
  CHECK(a.member.poll_exit());
  CHECK(joiner.state == text);
}

TEST_CASE_FIXTURE(Keepers, "members that enter together share one save and one grant") {
  const std::uint64_t before = generation();
  Programs joiners;
  while (joiners.size() < 40) joiners.push_back(&add(&a));
  run();
  CHECK(a.all<Save>().size() + b.all<Save>().size() == 1);
  CHECK(generation() == before + 1);
  for (const Program* joiner : joiners) CHECK(joiner->state == text);
  std::size_t members = 2;
  for (const ViewPtr& view : a.all<ViewPtr>()) CHECK(view->members.size() == ++members);
  CHECK(a.all<ViewPtr>().back()->members == a.view->members);
}

TEST_CASE("a queue stores only the differences between large views") {
  EventQueue queue;
  View view;
  std::size_t whole_bytes = 0;
  for (std::uint64_t number = 1; number <= 500; ++number) {
    view.joined = {{{{}, number}, 1, "", MemberRole::joiner}};
    view.members.push_back(view.joined.front());
    whole_bytes += memory_of(std::make_shared<const View>(view));
    queue.push(std::make_shared<const View>(view));
  }
  CHECK(queue.bytes() < whole_bytes / 20);
  ViewPtr last;
  while (!queue.empty()) last = std::get<ViewPtr>(queue.pop());
  CHECK(last->members == view.members);
  CHECK(queue.bytes() == 0);
}

TEST_CASE_FIXTURE(Keepers, "a member with a state ends in a view without grants") {
  Program& client = add(&a, {});
  holds_claims = true;
  form_ring({&a, &b, &client}, true);
  run();
  a.member.handle(now(), foreign_write("x"));
  has_outdated_member = true;
  Program& newcomer = add(&a);
  run();
  for (const Program* one : {&a, &b, &newcomer}) {
    CHECK(one->member.end() == Error::outdated_group);
    CHECK(confirmed(*one).empty());
    for (const ViewPtr& view : one->all<ViewPtr>()) CHECK(view->uses_grants);
  }
  client.send("y");
  run();
  CHECK(!client.member.end());
  CHECK(client.all<Message>().size() == 1);
}

// A member of version 0.11.0 keeps its state in a view without grants, and bids with it later.
TEST_CASE("writes from a view without grants win over an older granted state") {
  View view;
  for (const std::uint64_t number : {1U, 2U})
    view.members.push_back({{{}, number}, 1, "", MemberRole::rejoiner});
  Bid granted{view.id, Copy::outdated, 0, {}, {}, {}};
  granted.lineage.position.generation = 7;
  granted.history.quorate_epoch = 5;
  const auto winner_against_epoch = [&](std::uint64_t epoch) {
    Bid legacy{view.id, Copy::outdated, 0, {}, {}, {}};
    legacy.history.quorate_epoch = legacy.lineage.legacy_epoch = epoch;
    Contest contest(std::make_shared<const View>(view));
    contest.on_bid({view.members[0].id, false, false, false, true, {}}, granted);
    contest.on_bid({view.members[1].id, false, false, false, true, {}}, legacy);
    return contest.winner().value().donor.number;
  };
  CHECK(winner_against_epoch(6) == 2);
  CHECK(winner_against_epoch(4) == 1);
}

}  // namespace
}  // namespace liblock::group::test
