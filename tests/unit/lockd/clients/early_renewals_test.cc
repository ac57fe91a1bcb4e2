// A node renews its sessions while it loads the table, but never longer than the others would wait.
#include <doctest/doctest.h>

#include <chrono>

#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLoader = 1;
constexpr base::Duration kNodePromise = 1800ms;

struct LoadRig : LeaseRig {
  using LeaseRig::LeaseRig;

  void leave() {
    cluster.form({0, 2});
    cluster.form({kLoader});
  }

  void begin_load() {
    cluster.send_room = ReplicaConfig().chunk_bytes;
    cluster.form_all();
    REQUIRE(cluster.daemon(kLoader).replica().phase() == ReplicaPhase::loading);
  }

  void restart_and_load() {
    cluster.kill(kLoader);
    cluster.start(kLoader);
    begin_load();
  }

  void finish_load() {
    cluster.send_room = evs::kMessageBytesMax;
    cluster.pass(50ms);
    REQUIRE(cluster.daemon(kLoader).replica().phase() == ReplicaPhase::active);
  }

  void keep_alive(Holder& holder, base::Duration time) {
    for (const base::Duration end = cluster.now.boot + time; cluster.now.boot < end;) {
      REQUIRE(renew(holder) > kNodePromise / 2);
      cluster.pass(200ms);
    }
  }

  const Session* session_of(const Holder& holder) {
    return cluster.daemon(0).replica().table()->find(holder.welcome.session);
  }
};

TEST_CASE("a session outlives a long load with a second absence [safety rule 122]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  for (int absence = 0; absence < 2; ++absence) {
    rig.leave();
    CHECK(LoadRig::renew(holder) == (absence == 0 ? kNodePromise : 0s));
    rig.begin_load();
    rig.keep_alive(holder, 6s);
  }
  const base::RequestId request = holder.client->acquire("b");
  CHECK_FALSE(holder.client->answer(request));
  rig.finish_load();
  CHECK(holder.client->answer(request).value().answer == protocol::Answer::granted);
  rig.keep_alive(holder, 3s);
  CHECK(rig.cluster.daemon(0).replica().table()->counts().locks == 2);
}

TEST_CASE("a client that reconnects during a load gets the table's lease [safety rule 124]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a", 6s);
  rig.restart_and_load();
  holder.client->library.lease = {15s};
  rig.resume(holder, kLoader, false);
  const protocol::Welcome welcome = holder.client->next<protocol::Welcome>().value();
  CHECK(welcome.resumed);
  CHECK_FALSE(welcome.primary);
  CHECK(welcome.note.remaining == kNodePromise);

  holder.client->introduce();
  CHECK(LoadRig::renew(holder) == kNodePromise + 4s);
  rig.keep_alive(holder, 8s);
  rig.cluster.kill(kLoader);
  rig.cluster.form_all();
  rig.check_rival_waits_for(holder, "a", 1s);
}

TEST_CASE("a renewal counts from the token before its CHECK, and only once [safety rule 123]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  rig.leave();
  rig.begin_load();
  const base::Duration began = rig.cluster.now.boot;
  SUBCASE("the token stops") {
    rig.cluster.token_moves = false;
    rig.cluster.pass(1s);
    CHECK(rig.cluster.now.boot + LoadRig::renew(holder) == began + kNodePromise);
  }
  SUBCASE("the answer is late, and no other follows") {
    rig.cluster.unheard = {0};
    rig.cluster.pass(500ms);
    rig.cluster.unheard = {0, kLoader};
    rig.cluster.pass(1s);
    rig.cluster.unheard = {kLoader};
    rig.cluster.pass(100ms);
    const base::Duration deadline = rig.cluster.now.boot + LoadRig::renew(holder);
    CHECK(deadline > began + kNodePromise);
    CHECK(deadline <= began + 500ms + kNodePromise);
  }
}

TEST_CASE("a session that has moved is neither renewed nor taken back [safety rules 122, 124]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  Holder left_behind = holder;
  rig.leave();
  rig.resume(holder, 2);
  rig.begin_load();
  CHECK(LoadRig::renew(left_behind) == 0s);
  rig.finish_load();
  CHECK(left_behind.client->closed);
  CHECK(rig.session_of(holder)->at.node == base::NodeId{3});
}

TEST_CASE("a revoked session is not renewed during a load [safety rule 124]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  rig.leave();
  rig.begin_load();
  const liblock::operations::Revoke grant{holder.welcome.session, holder.lock.request,
                                          holder.lock.token};
  REQUIRE(rig.ask(*rig.open(0).client, protocol::Revoke{{}, grant}).answer ==
          protocol::Answer::done);
  CHECK(LoadRig::renew(holder) == 0s);
  rig.cluster.pass(1s);
  CHECK(LoadRig::renew(holder) == 0s);
}

TEST_CASE("a session with an unpublished lock waits for the table [safety rule 122]") {
  RightsRig rig;
  Borrower borrower(rig, kLoader, 1);
  Client& other = rig.open(kLoader, 2);
  RightsRig::take(other, "b");
  SUBCASE("the client has cached the lock") {
    REQUIRE(borrower.take(1));
  }
  SUBCASE("the daemon has cached the lock") {
    REQUIRE(RightsRig::take(borrower.client, "a").under_right);
  }
  rig.cluster.form({0, 2});
  rig.cluster.form({kLoader});
  rig.cluster.send_room = ReplicaConfig().chunk_bytes;
  rig.cluster.form_all();
  rig.cluster.pass(400ms);
  const auto loader =
      rig.cluster.daemon(kLoader).status(rig.cluster.now).configuration.members.at(kLoader);
  const auto is_attached_there = [&](const Session& session) {
    return session.attached() && session.at == loader && session.kind() == SessionKind::program;
  };
  CHECK(std::ranges::count_if(rig.table(0).sessions() | std::views::values, is_attached_there) ==
        1);
}

TEST_CASE("a cached lock is confirmed only by the loaded table [safety rule 125]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  rig.restart_and_load();
  rig.resume(holder, kLoader);
  holder.client->send(protocol::ConfirmHold{holder.lock.request});
  CHECK_FALSE(holder.client->next<protocol::HoldSettled>());
  rig.finish_load();
  CHECK(holder.client->next<protocol::HoldSettled>().value().kept);
}

TEST_CASE("a request that the table may have granted is not denied without it [safety rule 125]") {
  LoadRig rig;
  Holder holder = rig.hold(kLoader, "a");
  rig.cluster.set_rules(
      {{false, base::AccessRule::Who::everyone, 0, "", base::Access::lock, "", "*"}});
  rig.restart_and_load();
  const auto repeat_request = [&] {
    Client& client = rig.cluster.connect(kLoader, 1000, holder.process);
    client.resume(holder.welcome);
    if (rig.cluster.daemon(kLoader).replica().table() == nullptr &&
        !client.next<protocol::Welcome>())
      rig.finish_load();
    return client.answer(client.acquire("a"));
  };
  CHECK_FALSE(repeat_request());
  CHECK(repeat_request().value().answer == protocol::Answer::granted);
}

TEST_CASE("a session is closed a whole lease after its RESUME is reported [safety rule 125]") {
  LoadRig rig;
  Holder holder = rig.hold(0, "a");
  rig.restart_and_load();
  rig.cluster.unheard = {kLoader};
  Holder attempt = holder;
  rig.resume(attempt, kLoader);
  attempt.client->hang_up(HangUp::broken);
  rig.keep_alive(holder, 5s);
  LoadRig::renew(holder);
  rig.cluster.unheard.clear();
  rig.finish_load();
  rig.check_rival_waits_for(holder, "a");
}

}  // namespace
}  // namespace lockd::test
