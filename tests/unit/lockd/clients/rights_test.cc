// Locks that a daemon grants by itself: to whom, what of it the other nodes have to know, and what
// becomes of it when they want the lock, or when the daemon is cut off.
#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "tests/unit/lockd/clients/rights_rig.h"

namespace lockd::test {
namespace {

using protocol::Answer;

using Rig = RightsRig;

// Whether the lock is kept, which the client has to hear before any new time.
bool outcome_before_new_time(const Client& client) {
  for (const protocol::Response& response : client.received) {
    const auto* state = std::get_if<protocol::State>(&response);
    if (state != nullptr) CHECK(state->note.remaining == base::Duration{0});
    const auto* outcome = std::get_if<protocol::HoldSettled>(&response);
    if (outcome != nullptr) return outcome->kept;
  }
  FAIL("nothing was told of the lock");
  return false;
}

std::uint64_t applied(Cluster& cluster) {
  return cluster.daemon(1).replica().statistics().applied;
}

}  // namespace

TEST_CASE("what one node uses again and again it grants without a word to the others") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  const std::uint64_t before = applied(rig.cluster);
  base::Token last{};
  for (int i = 0; i < 100; ++i) {
    const Rig::Lock lock = rig.take(client, "a");
    CHECK(lock.under_right);
    CHECK(lock.token > last);
    last = lock.token;
    rig.give(client, lock);
  }
  CHECK(applied(rig.cluster) == before);
  CHECK(rig.table(1).counts().locks == 0);
  CHECK(rig.table(1).counts().resources == 0);

  // Each has so many tokens; the next one brings new ones.
  for (std::uint64_t i = 0; i < 2 * dlm::kTokensOfRight; ++i) {
    const Rig::Lock lock = rig.take(client, "a");
    CHECK(lock.token > last);
    last = lock.token;
    rig.give(client, lock);
  }
  CHECK(rig.rights(0).given >= 2);
}

TEST_CASE("who asks at another node waits for a turn of the ring, and then for the holder") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  CHECK(rig.take(other, "a").token > base::Token{});  // Nobody had it.
  other.hang_up();

  rig.earn(client, "a", 4);
  const Rig::Lock held = rig.take(client, "a");
  REQUIRE(held.under_right);
  Client& third = rig.open(1, 3);
  const base::RequestId wait = third.acquire("a");
  CHECK(third.answer(wait).value().answer == Answer::queued);
  CHECK(client.next<protocol::HoldSettled>().value().kept);
  CHECK(rig.table(2).counts().locks == 2);
  rig.give(client, held);
  const protocol::Reply told = third.answer(wait).value();
  CHECK(told.answer == Answer::granted);
  CHECK(told.token > held.token);
}

TEST_CASE("a lock that goes to and fro earns its next right with more uses") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  rig.give(other, rig.take(other, "a"));
  rig.earn(client, "a", 3);
  CHECK(rig.rights(0).given == 1);
  rig.earn(client, "a", 1);
  CHECK(rig.rights(0).given == 2);
}

TEST_CASE("names that are used once earn no rights, however many there are") {
  Rig rig;
  Client& client = rig.open(0, 1);
  for (int i = 0; i < 6000; ++i) rig.earn(client, std::to_string(i), 1);
  CHECK(rig.rights(0).given == 0);
}

TEST_CASE("a try at another node gets what only a right stands against") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  CHECK(other.answer(other.acquire("a", true)).value().answer == Answer::granted);

  rig.earn(client, "b");
  const Rig::Lock held = rig.take(client, "b");
  REQUIRE(held.under_right);
  CHECK(client.answer(client.acquire("b", true)).value().answer == Answer::busy);
  CHECK(other.answer(other.acquire("b", true)).value().answer == Answer::busy);
}

TEST_CASE("a lock that is held for long, or converted, is in the table of all") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  Rig::Lock held = rig.take(client, "a");
  CHECK(rig.table(1).counts().locks == 0);
  rig.cluster.pass(50ms);
  CHECK(rig.table(1).counts().locks == 1);
  CHECK(client.next<protocol::HoldSettled>().value().kept);
  rig.give(client, held);

  rig.earn(client, "a");
  held = rig.take(client, "a");
  REQUIRE(held.under_right);
  const base::RequestId converts{base::value(client.last_request) + 1};
  client.last_request = converts;
  client.send(protocol::Convert{
      converts, client.acknowledged, rig.cluster.now, held.request, protocol::Mode::pr, 0, 0, {}});
  CHECK(client.answer(converts).value().answer == Answer::granted);
  CHECK(rig.table(1).counts().locks == 1);
}

TEST_CASE("two clients of a node who want one lock meet in the table") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& second = rig.open(0, 2);
  rig.earn(client, "a");
  const Rig::Lock held = rig.take(client, "a");
  REQUIRE(held.under_right);
  const base::RequestId wait = second.acquire("a");
  CHECK(second.answer(wait).value().answer == Answer::queued);
  rig.give(client, held);
  CHECK(second.answer(wait).value().answer == Answer::granted);
}

TEST_CASE("a program that does not know of rights is served through the order") {
  Rig rig;
  Client& client = rig.cluster.open(0, 0, 1);
  rig.earn(client, "a", 4);
  CHECK(rig.rights(0).given == 0);
  Client& other = rig.open(0, 2);
  rig.earn(other, "a");
  REQUIRE(rig.rights(0).given == 1);
  CHECK_FALSE(rig.take(client, "a").under_right);
}

TEST_CASE(
    "a request that the order may have already is not granted under a right [safety rule 64]") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  client.last_request = base::RequestId{base::value(client.last_request) + 1};
  client.introduce();
  client.last_request = client.acknowledged;
  const Rig::Lock lock = rig.take(client, "a");
  CHECK_FALSE(lock.under_right);
  rig.give(client, lock);
  rig.earn(client, "a");
  CHECK(rig.take(client, "a").under_right);
}

TEST_CASE("a client that is gone frees what it held under a right") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  REQUIRE(rig.take(client, "a").under_right);
  client.hang_up();
  rig.take(other, "a");
}

TEST_CASE("unused rights are given back") {
  Rig rig;
  Client& client = rig.open(0, 1);
  for (int i = 0; i < 300; ++i) rig.earn(client, std::to_string(i));
  CHECK(rig.table(1).counts().rights == 300);
  rig.cluster.pass(6s);
  CHECK(rig.table(1).counts().rights == 0);
  CHECK(rig.rights(0).unused == 300);
}

TEST_CASE("the rights of a node that dies are free when its clients have stopped") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  REQUIRE(rig.take(client, "a").under_right);
  rig.cluster.kill(0);
  rig.cluster.form({1, 2});
  CHECK(other.answer(other.acquire("a", true)).value().answer == Answer::busy);
  const base::RequestId wait = other.acquire("a");
  rig.cluster.pass(1500ms);
  CHECK(other.answer(wait).value().answer == Answer::queued);
  CHECK_FALSE(other.answer(wait).has_value());
  rig.cluster.pass(1s);
  CHECK(other.answer(wait).value().answer == Answer::granted);
}

TEST_CASE("who comes back in time keeps what was held under a right") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  const Rig::Lock held = rig.take(client, "a");
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  rig.cluster.pass(500ms);
  client.received.clear();
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  CHECK(outcome_before_new_time(client));
  CHECK(rig.table(1).counts().locks == 1);
  rig.give(client, held);
}

TEST_CASE("nothing is granted under a right when the lease is over") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  rig.cluster.token_moves = false;
  rig.cluster.pass(rig.cluster.config().lease);
  CHECK_FALSE(client.answer(client.acquire("a")).has_value());
}

TEST_CASE("an answer from the table waits until its token is reserved") {
  Rig rig(dlm::kTokensOfRight / 2);
  Client& holder = rig.open(0, 1);
  Client& waiter = rig.open(0, 2);
  rig.earn(holder, "a", 1);
  const Rig::Lock earns_right = rig.take(holder, "a");
  const Rig::Lock wanted = rig.take(holder, "b");
  const base::RequestId wait = waiter.acquire("b");
  REQUIRE(waiter.answer(wait).value().answer == Answer::queued);

  // The request comes again. Behind it a right uses up all tokens, and the lock becomes free.
  rig.cluster.disks_write = false;
  rig.cluster.unheard = {0};
  waiter.acknowledged = std::exchange(waiter.last_request, {});
  waiter.acquire("b");
  holder.release(earns_right.request, earns_right.token);
  holder.release(wanted.request, wanted.token);
  rig.cluster.unheard.clear();
  rig.cluster.pass(50ms);
  CHECK_FALSE(waiter.answer(wait).has_value());
  rig.cluster.disks_write = true;
  rig.cluster.settle();
  CHECK(waiter.answer(wait).value().answer == Answer::granted);
}

TEST_CASE("a value that is written under a right reaches all nodes") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& reader = rig.open(1, 2);
  protocol::Acquire keeps_value;
  keeps_value.request = reader.last_request = base::RequestId{1};
  keeps_value.mode = protocol::Mode::nl;
  keeps_value.lockspace = "default";
  keeps_value.resource = "a";
  reader.send(keeps_value);
  rig.earn(client, "a");
  const Rig::Lock held = rig.take(client, "a");
  REQUIRE(held.under_right);
  const dlm::ValueBlock value{std::byte{7}};
  const base::RequestId writes{base::value(client.last_request) + 1};
  client.send(protocol::Release{writes, client.acknowledged, rig.cluster.now, held.request,
                                held.token, base::lock_flag::value_block, value});
  CHECK(client.answer(writes).value().answer == Answer::released);
  const auto resource = rig.table(2).locks().find({base::bytes_of("default"), base::bytes_of("a")});
  CHECK((resource && resource->value && *resource->value == value));
}

TEST_CASE("a PUBLISH counts when a majority has it, and is sent again until then") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  const Rig::Lock held = rig.take(client, "a");
  REQUIRE(held.under_right);
  rig.cluster.unheard = {0};
  rig.cluster.pass(50ms);
  CHECK_FALSE(client.next<protocol::HoldSettled>().has_value());
  std::size_t locks = 1;
  SUBCASE("a minority has applied it") {
    rig.cluster.break_ring_while_sending(0);
    rig.cluster.form({1, 2});
  }
  SUBCASE("it is lost with the ring, and so is the release behind it") {
    client.release(held.request, held.token);
    while (rig.cluster.daemon(0).poll_multicast(evs::kMessageBytesMax)) {
    }
    locks = 0;
  }
  rig.cluster.unheard.clear();
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  CHECK(rig.table(1).counts().locks == locks);
  CHECK(rig.table(1).counts().rights == 0);
}

TEST_CASE("a right that ended alone takes its locks along, and the client hears that first") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a");
  rig.take(client, "a");
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  const SessionId house = *rig.table(1).houses().begin();
  rig.cluster.daemon(1).order(rig.cluster.now, Expire{*rig.table(1).find(house)->mark()});
  rig.cluster.settle();
  client.received.clear();
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  CHECK_FALSE(outcome_before_new_time(client));
  CHECK(rig.rights(0).lost == 1);
}

TEST_CASE("a daemon grants nothing from a cache entry that ended while it was away") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  const SessionId house = *rig.table(1).houses().begin();
  rig.cluster.daemon(1).order(rig.cluster.now, Expire{*rig.table(1).find(house)->mark()});
  rig.cluster.settle();
  rig.take(other, "a");
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  Client& newcomer = rig.open(0, 3);
  CHECK(newcomer.answer(newcomer.acquire("a")).value().answer == Answer::queued);
}

TEST_CASE("who has gone on at another daemon is not put into the table [safety rule 67]") {
  Rig rig;
  Client& client = rig.open(0, 1);
  const protocol::Welcome welcome = client.next<protocol::Welcome>().value();
  rig.earn(client, "a");
  REQUIRE(rig.take(client, "a").under_right);
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  Client& elsewhere = rig.cluster.connect(1, 0, 1);
  elsewhere.resume(welcome);
  REQUIRE(elsewhere.next<protocol::Welcome>().value().resumed);
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  CHECK(rig.table(1).locks().count_of(welcome.session) == 0);
}

TEST_CASE("who has gone on at another daemon gets nothing under a right [safety rule 64]") {
  Rig rig(dlm::kTokensOfRight / 2);
  Client& client = rig.open(0, 1);
  const protocol::Welcome welcome = client.next<protocol::Welcome>().value();
  rig.earn(client, "a");

  // Another right uses up all tokens, so the daemon tells nothing of what its table has since.
  Client& other = rig.open(0, 2);
  rig.earn(other, "b", 1);
  const Rig::Lock earns_right = rig.take(other, "b");
  rig.cluster.disks_write = false;
  other.release(earns_right.request, earns_right.token);
  rig.cluster.connect(1, 0, 1).resume(welcome);
  REQUIRE(rig.table(0).find(welcome.session)->at.node == base::NodeId{2});
  CHECK_FALSE(client.answer(client.acquire("a")).has_value());
}

TEST_CASE("a right that expired while its node was cut off is lost, before any new time is told") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  rig.take(client, "a");
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  const base::RequestId wait = other.acquire("a");
  rig.cluster.pass(5s);
  CHECK(other.answer(wait).value().answer == Answer::queued);
  CHECK(other.answer(wait).value().answer == Answer::granted);
  client.received.clear();
  rig.cluster.form_all();
  rig.cluster.pass(100ms);
  for (const protocol::Response& response : client.received) {
    const auto* state = std::get_if<protocol::State>(&response);
    if (state != nullptr) CHECK(state->note.remaining == base::Duration{0});
    if (std::holds_alternative<protocol::Lost>(response)) return;
  }
  FAIL("the client was not told");
}

TEST_CASE("what one client uses again and again it is lent, until somebody else asks") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  const std::uint64_t before = applied(rig.cluster);
  for (std::uint64_t i = 0; i < 100; ++i) {
    REQUIRE(borrower.take(i));
    REQUIRE(borrower.give());
  }
  const base::Token last = borrower.lock(0).token;
  rig.cluster.pass(1s);
  CHECK(applied(rig.cluster) == before);

  Client& other = rig.open(1, 2);
  SUBCASE("at another node") {
    const Rig::Lock lock = rig.take(other, "a");
    CHECK(lock.token > last);
  }
  SUBCASE("at the same node") {
    Client& neighbour = rig.open(0, 3);
    const Rig::Lock lock = rig.take(neighbour, "a");
    CHECK(lock.under_right);
    CHECK(lock.token > last);
  }
  SUBCASE("for a lock under the same right, through the daemon") {
    const Rig::Lock lock = rig.take(borrower.client, "a");
    CHECK(lock.token > last);
  }
  CHECK_FALSE(borrower.take(100));
}

TEST_CASE("new rules of who may do what find no lock lent, so all are asked for again") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  REQUIRE(borrower.take(1));
  REQUIRE(borrower.give());
  rig.cluster.set_rules({{false, base::AccessRule::Who::user, 1000}});
  CHECK_FALSE(borrower.take(2));
}

TEST_CASE("who holds what he was lent keeps it when another one asks") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  Client& other = rig.open(1, 2);
  REQUIRE(borrower.take(1));
  CHECK(other.answer(other.acquire("a", true)).value().answer == Answer::busy);
  const base::RequestId wait = other.acquire("a");
  CHECK(other.answer(wait).value().answer == Answer::queued);
  CHECK(borrower.client.next<protocol::HoldSettled>().value().kept);
  CHECK_FALSE(borrower.give());
  rig.give(borrower.client, borrower.lock(1));
  const protocol::Reply told = other.answer(wait).value();
  CHECK(told.answer == Answer::granted);
  CHECK(told.token > borrower.lock(1).token);
}

TEST_CASE("a lent lock that is held for long is in the table of all") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  REQUIRE(borrower.take(1));
  rig.cluster.pass(100ms);
  CHECK(rig.table(1).counts().locks == 1);
  rig.give(borrower.client, borrower.lock(1));
}

TEST_CASE("a client that is gone frees what it was lent") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  REQUIRE(borrower.take(1));
  borrower.client.hang_up();
  rig.take(rig.open(1, 2), "a");
}

TEST_CASE("unused loans end, and their places are lent again") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  const std::uint32_t place = borrower.lent.place;
  rig.cluster.pass(6s);
  CHECK_FALSE(borrower.take(1));
  borrower.borrow("b");
  CHECK(borrower.lent.place == place);
  CHECK(borrower.take(2));
}

TEST_CASE("a right whose tokens are used up is followed by one with more") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  CHECK(borrower.lent.tokens < dlm::kTokensOfRight);
  for (std::uint64_t i = 0; i < borrower.lent.tokens; ++i) {
    REQUIRE(borrower.take(i));
    REQUIRE(borrower.give());
  }
  borrower.client.received.clear();
  borrower.borrow("a");
  CHECK(borrower.lent.tokens > dlm::kTokensOfRight);
}

TEST_CASE("whatever a client writes into its places harms no other lock") {
  Rig rig;
  Borrower borrower(rig, 0, 1);
  Client& other = rig.open(1, 2);
  base::Random random(11);
  base::Token last{};
  for (int i = 0; i < 300; ++i) {
    auto* bytes =
        reinterpret_cast<std::byte*>(rig.cluster.places.at(borrower.client.connection()).get());
    for (std::size_t at = 0; at < sizeof(protocol::LentPlaces); ++at) {
      if (random.chance(1, 4)) bytes[at] = static_cast<std::byte>(random.below(256));
    }
    if (random.chance(1, 2)) rig.cluster.pass(30ms);
    const Rig::Lock lock = rig.take(other, "b");
    CHECK(lock.token > last);
    last = lock.token;
    rig.give(other, lock);
    rig.earn(borrower.client, std::to_string(i), 4);
    borrower.client.received.clear();
  }
}

TEST_CASE("a daemon that leaves gives its rights back first, and loses nothing") {
  Rig rig;
  Client& client = rig.open(0, 1);
  Client& other = rig.open(1, 2);
  rig.earn(client, "a");
  rig.earn(client, "b");
  rig.take(client, "a");
  rig.cluster.daemon(0).stop(rig.cluster.now);
  rig.cluster.settle();
  CHECK(client.next<protocol::HoldSettled>().value().kept);
  CHECK(client.next<protocol::Lost>().value().reason == protocol::LostReason::shutdown);
  CHECK(rig.cluster.daemon(0).may_leave(rig.cluster.now));
  CHECK(rig.table(1).counts().rights == 0);
  rig.take(other, "b");
}

TEST_CASE("a daemon that stops returns the entry of a release that is still under way") {
  Rig rig;
  Client& client = rig.open(0, 1);
  rig.earn(client, "a", 1);
  const Rig::Lock lock = rig.take(client, "a");
  rig.cluster.daemon(0).prepare_stop(rig.cluster.now);
  rig.cluster.settle();  // The stop then has no announcement to wait for.
  rig.cluster.unheard.insert(0);
  client.release(lock.request, lock.token);
  rig.cluster.daemon(0).stop(rig.cluster.now);
  CHECK_FALSE(rig.cluster.daemon(0).has_dismissed_clients());
  rig.cluster.unheard.clear();
  rig.cluster.settle();
  CHECK(rig.cluster.daemon(0).may_leave(rig.cluster.now));
  CHECK(rig.table(1).counts().rights == 0);
}

TEST_CASE("daemons that stop together wait for each other's cache entries") {
  Rig rig;
  rig.earn(rig.open(0, 1), "a");
  for (const std::size_t node : {1UL, 2UL}) rig.cluster.daemon(node).prepare_stop(rig.cluster.now);
  rig.cluster.settle();
  rig.cluster.daemon(2).stop(rig.cluster.now);
  CHECK_FALSE(rig.cluster.daemon(2).may_leave(rig.cluster.now));
  rig.cluster.daemon(0).stop(rig.cluster.now);
  rig.cluster.settle();
  CHECK(rig.cluster.daemon(2).may_leave(rig.cluster.now));
  CHECK(rig.table(1).counts().rights == 0);
}

}  // namespace lockd::test
