// The daemon's side of the promise: nobody gets a lock before its holder's deadline and the margin
// have passed, whatever happens to the holder's connection or session.
#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include "tests/unit/has.h"
#include "tests/unit/lockd/clients/rights_rig.h"

namespace lockd::test {
namespace {

// A program at the first node that holds the lock "a", and one at the third node that wants it.
struct Promise {
  Promise() : cluster(3) {
    cluster.form_all();
    cluster.pass(5s);
    holder = &cluster.open(0, 0, 1, kCaches);
    welcome = holder->next<protocol::Welcome>().value();
    rival = &cluster.open(2, 0, 2);
  }

  void hold(bool cached) {
    if (cached) RightsRig::earn(*holder, "a");
    lock = RightsRig::take(*holder, "a");
    REQUIRE(lock.under_right == cached);
    renew();
  }

  void renew() {
    holder->received.clear();
    holder->keepalive();
    const protocol::LeaseNote note = holder->next<protocol::State>().value().note;
    deadline = note.echo.boot + note.remaining;
  }

  Client& resume_at(std::size_t node, bool answers_welcome = true) {
    Client& again = cluster.connect(node, 0, 1);
    again.last_request = holder->last_request;
    again.library = holder->library;
    again.answers_welcome = answers_welcome;
    again.resume(welcome);
    REQUIRE(again.next<protocol::Welcome>().value().resumed);
    holder = &again;
    return again;
  }

  bool confirmed() const {
    holder->send(protocol::ConfirmHold{lock.request});
    return holder->next<protocol::HoldSettled>().value().kept;
  }

  template <typename Request>
  protocol::Reply ask(Client& client, Request request) {
    const base::RequestId id = send(client, std::move(request));
    return client.answer(id).value();
  }

  template <typename Request>
  base::RequestId send(Client& client, Request request) {
    request.request = client.last_request = base::RequestId{base::value(client.last_request) + 1};
    request.acknowledged = client.acknowledged;
    request.stamp = cluster.now;
    client.send(request);
    return request.request;
  }

  // The holder uses a lockspace, which another program at its node leaves by force.
  protocol::Reply leave_by_force() {
    Client& leaver = cluster.open(0, 0, 3);
    ask(leaver, protocol::JoinLockspace{{}, {protocol::JoinKind::create, 0666, "space"}});
    ask(*holder, protocol::JoinLockspace{{}, {protocol::JoinKind::open, 0, "space"}});
    return ask(leaver, protocol::LeaveLockspace{{}, {true, "space"}});
  }

  // The rival gets the lock, but only after the margin.
  void check_rival_waits() {
    const base::RequestId wait = rival->acquire("a");
    const base::Duration earliest = deadline + cluster.config().lease_margin;
    for (;;) {
      const auto reply = rival->answer(wait);
      if (reply && reply->answer == protocol::Answer::granted) break;
      REQUIRE(cluster.now.boot < earliest + 5s);
      cluster.pass(10ms);
      rival->keepalive();
    }
    CHECK(cluster.now.boot >= earliest);
  }

  Cluster cluster;
  Client* holder = nullptr;
  Client* rival = nullptr;
  protocol::Welcome welcome;
  RightsRig::Lock lock;
  base::Duration deadline{};
};

TEST_CASE("the end of a forwarder frees no lock before its deadline [safety rule 86]") {
  Promise promise;
  promise.holder->send(protocol::ProcessId{0x7fffffff});
  promise.hold(false);
  SUBCASE("on the first connection") {}
  SUBCASE("before a resumed client has stated its process id") {
    promise.resume_at(1, false);
  }
  promise.holder->hang_up();
  promise.check_rival_waits();
}

TEST_CASE("a session whose connection broke is closed only after the margin [safety rule 10]") {
  for (const auto phase : {0ms, 60ms, 120ms, 180ms}) {
    Promise promise;
    promise.cluster.pass(phase);
    promise.hold(false);
    promise.holder->hang_up(HangUp::broken);
    promise.check_rival_waits();
  }
}

TEST_CASE("a cached lock is confirmed after a broken connection, at any daemon [safety rule 67]") {
  for (const std::size_t node : {0U, 1U}) {
    Promise promise;
    promise.hold(true);
    promise.holder->hang_up(HangUp::broken);
    promise.resume_at(node);
    CHECK(promise.confirmed());
  }
}

TEST_CASE(
    "a cached lock whose holder has moved leaves a placeholder for a lease [safety rule 67]") {
  Promise promise;
  promise.hold(true);
  promise.resume_at(1);
  CHECK_FALSE(promise.confirmed());
  SUBCASE("its daemon removes it") {}
  SUBCASE("it survives a change of the ring") {
    promise.cluster.form_all();
  }
  SUBCASE("it ends with the wait for its daemon") {
    promise.cluster.kill(0);
    promise.cluster.form({1, 2});
  }
  promise.check_rival_waits();
}

TEST_CASE("a cached lock whose daemon was killed is not confirmed, and blocks others") {
  Promise promise;
  promise.hold(true);
  promise.cluster.kill(0);
  promise.cluster.form({1, 2});
  promise.resume_at(1);
  CHECK_FALSE(promise.confirmed());
  promise.check_rival_waits();
}

TEST_CASE("a client that claims a lock that it never had, or claims it twice, gains nothing") {
  Promise promise;
  promise.hold(true);
  for (int claim = 0; claim < 2; ++claim) {
    promise.rival->send(protocol::ConfirmHold{promise.lock.request});
    CHECK_FALSE(promise.rival->next<protocol::HoldSettled>().value().kept);
    const protocol::Release release{{}, {promise.lock.request, promise.lock.token, 0, {}}};
    CHECK(promise.ask(*promise.rival, release).answer == protocol::Answer::not_held);
  }
  promise.holder->hang_up(HangUp::broken);
  promise.resume_at(0);
  CHECK(promise.confirmed());
  CHECK(promise.confirmed());
  CHECK(promise.cluster.daemon(1).replica().table()->counts().locks == 1);

  Client& without_session = promise.cluster.connect(0);
  without_session.send(protocol::ConfirmHold{promise.lock.request});
  CHECK(without_session.next<protocol::Refused>().value().error == protocol::Refusal::malformed);
}

TEST_CASE("a daemon that stops while the ring changes still publishes its cached locks") {
  Promise promise;
  promise.hold(true);
  promise.cluster.daemon(0).prepare_stop(promise.cluster.now);
  promise.cluster.settle();  // The stop then has no announcement to wait for.
  promise.cluster.break_ring(0);
  promise.cluster.daemon(0).stop(promise.cluster.now);
  promise.cluster.pass(400ms);
  REQUIRE_FALSE(promise.cluster.daemon(0).has_dismissed_clients());
  promise.cluster.form_all();
  promise.cluster.pass(10ms);
  REQUIRE(promise.cluster.daemon(0).may_leave(promise.cluster.now));
  promise.cluster.kill(0);
  promise.cluster.form({1, 2});
  promise.resume_at(1);
  CHECK(promise.confirmed());
}

TEST_CASE("the locks that a forced leave ends wait for their deadline [safety rule 72]") {
  for (const bool cached : {false, true}) {
    Promise promise;
    promise.hold(cached);
    CHECK(promise.leave_by_force().answer == protocol::Answer::done);
    CHECK(promise.holder->next<protocol::Lost>().has_value());
    promise.check_rival_waits();
  }
}

TEST_CASE("a conversion that is granted after a forced leave frees nothing [safety rule 72]") {
  Promise promise;
  Client& reader = promise.cluster.open(1, 0, 4);
  const protocol::Acquire shared{{}, {"default", "a", protocol::Mode::pr}};
  const protocol::Reply own = promise.ask(*promise.holder, shared);
  const protocol::Reply other = promise.ask(reader, shared);
  promise.renew();
  const protocol::Convert convert{{}, {own.request, protocol::Mode::ex, 0, 0, {}}};
  REQUIRE(promise.ask(*promise.holder, convert).answer == protocol::Answer::queued);
  promise.leave_by_force();
  reader.release(other.request, other.token);
  promise.check_rival_waits();
}

// ---- Old libraries ----

// Sends a frame of a type that the codec does not know any more, with fields of zeros.
void send_retired(Client& client, std::uint8_t type, std::uint8_t field_bytes) {
  base::Buffer frame;
  base::ByteWriter writer(frame);
  writer.u32(1U + field_bytes);
  writer.u8(type);
  frame.resize(frame.size() + field_bytes);
  client.send_bytes(frame);
}

// The program, the log and the counter all report the refusal.
void check_refused_as_old(Cluster& cluster, Client& client) {
  const auto refused = client.next<protocol::Refused>();
  REQUIRE(refused);
  CHECK(refused->error == protocol::Refusal::version);
  CHECK(has(refused->advice, "too old for this daemon"));
  CHECK(has(refused->advice, "update the library"));
  CHECK(client.closed);
  CHECK(std::ranges::count_if(cluster.events, [&](const DaemonEvent& event) {
          const auto* logged = std::get_if<ClientRefused>(&event);
          return logged != nullptr && logged->advice == refused->advice;
        }) == 1);
  Client& query = cluster.connect(client.node());
  query.hello(protocol::HelloKind::query);
  query.send(protocol::StatusQuery{});
  const std::vector counters = query.next<protocol::Status>().value().counters;
  CHECK(std::ranges::count(counters, protocol::Counter{"clients_outdated", 1}) == 1);
}

TEST_CASE("an old library is refused, and its locks wait for the margin [safety rule 144]") {
  Promise promise;
  promise.hold(false);
  promise.holder->hang_up(HangUp::broken);
  Client& old = promise.resume_at(1, false);
  SUBCASE("it releases a lock, which it may have lost") {
    old.release(promise.lock.request, promise.lock.token);
  }
  SUBCASE("it renews its lease") {
    old.keepalive();
  }
  SUBCASE("it closes its session") {
    old.send(protocol::Close{});
  }
  SUBCASE("it sends UNDER-RIGHTS") {
    send_retired(old, 42, 9);
  }
  SUBCASE("it sends the short CAPABILITIES") {
    send_retired(old, 57, 10);
  }
  check_refused_as_old(promise.cluster, old);

  // The program hangs up when it is refused, which must not look like its exit.
  promise.cluster.daemon(1).handle_hang_up(promise.cluster.now, old.connection(),
                                           HangUp::closed_by_client);
  promise.check_rival_waits();
}

TEST_CASE("a new session uses nothing before it has sent CAPABILITIES [safety rule 144]") {
  const protocol::AskedHeader first{RequestId{1}, {}, {}};
  const std::vector<protocol::Request> requests{
      protocol::Acquire{first, {"default", "a"}},
      protocol::JoinLockspace{first, {protocol::JoinKind::create, 0666, "space"}},
      protocol::BarrierCancel{first, {{"default", "barrier"}}},
      protocol::BarrierConfirm{},
      protocol::BarrierMore{},
      protocol::ConfirmHold{RequestId{1}}};
  for (const protocol::Request& request : requests) {
    Cluster cluster(1);
    Client& old = cluster.connect(0, 0);
    old.answers_welcome = false;
    old.hello();
    const std::uint64_t commands = cluster.daemon(0).replica().last_command();
    old.send(request);
    CHECK(cluster.daemon(0).replica().last_command() == commands + 1);  // It is DETACHED.
    CHECK(cluster.daemon(0).replica().table()->sessions().rbegin()->second.orphaned());
    check_refused_as_old(cluster, old);
  }
}

TEST_CASE("a member that sends the short GROUP-ENTER is refused [safety rule 144]") {
  Cluster cluster(1);
  Client& old = cluster.connect(0);
  old.hello(protocol::HelloKind::evs);
  send_retired(old, 156, 43);
  check_refused_as_old(cluster, old);
}

TEST_CASE("what 0.11.0 sends before or without CAPABILITIES is accepted [safety rule 144]") {
  Promise promise;
  promise.hold(false);
  Client& resumed = promise.resume_at(1, false);
  resumed.send(protocol::LocksLost{1, {promise.lock.request}});
  resumed.introduce();
  RightsRig::give(resumed, promise.lock);

  for (const protocol::HelloKind kind : {protocol::HelloKind::query, protocol::HelloKind::evs}) {
    Client& client = promise.cluster.connect(1);
    client.hello(kind);
    client.send(protocol::ProcessId{client.pid});
    client.keepalive();
    client.send(protocol::OldClientsQuery{7});
    CHECK(client.next<protocol::OldClients>().value().query == 7);
    client.send(protocol::Close{});
  }
  CHECK(promise.cluster.daemon(1).clients().statistics().connections_refused == 0);
}

// ---- Limits and permissions ----

TEST_CASE("the retry of a cached grant is granted, even if the table would refuse a new lock") {
  RightsRig rig;
  Client& client = rig.cluster.open(0, 1000, 1, kCaches);
  RightsRig::earn(client, "a");
  const base::RequestId before = client.last_request;
  const RightsRig::Lock first = RightsRig::take(client, "a");
  REQUIRE(first.under_right);
  rig.cluster.pass(50ms);
  rig.cluster.open(0, 0, 2).send(protocol::JoinLockspace{
      {base::RequestId{1}, {}, rig.cluster.now}, {protocol::JoinKind::create, 0600, "default"}});

  client.last_request = before;
  CHECK(RightsRig::take(client, "a").token == first.token);
  CHECK(client.answer(client.acquire("b")).value().answer == protocol::Answer::not_permitted);
}

TEST_CASE("a session that nears its limit loses its loans first [safety rule 68]") {
  RightsRig rig;
  Borrower borrower(rig, 0, 1);
  for (int i = 0; i < 1025; ++i) {
    RightsRig::take(borrower.client, std::to_string(i));
    borrower.client.acknowledged = borrower.client.last_request;
  }
  CHECK_FALSE(borrower.take(1));
}

TEST_CASE("the table refuses an adoption that the daemon could not check") {
  for (const std::uint32_t heir : {1000U, 1001U, 0U}) {
    Promise promise;
    Client& owner = promise.cluster.open(0, 1000, 3);
    Client& adopter = promise.cluster.open(0, heir, 4);
    protocol::Acquire acquire{{}, {"default", "a", dlm::Mode::ex, base::lock_flag::persistent}};
    REQUIRE(promise.ask(owner, acquire).answer == protocol::Answer::granted);

    // The lock becomes an orphan only after the daemon has looked at the request.
    promise.cluster.unheard = {0};
    owner.hang_up();
    acquire.flags = base::lock_flag::adopt_orphan | base::lock_flag::any_user;
    CHECK(promise.ask(adopter, acquire).answer == protocol::Answer::invalid);
    acquire.flags = base::lock_flag::adopt_orphan;
    const base::RequestId request = promise.send(adopter, acquire);
    promise.cluster.unheard.clear();
    promise.cluster.settle();
    CHECK(adopter.answer(request).value().answer ==
          (heir == 1001 ? protocol::Answer::not_permitted : protocol::Answer::granted));
  }
}

}  // namespace
}  // namespace lockd::test
