#include <doctest/doctest.h>

#include <algorithm>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

namespace flag = base::lock_flag;
using Kind = JoinLockspace::Kind;

Effects join(Bench& bench, Client& c, Kind kind, std::uint16_t permissions = 0) {
  return bench.apply(c.at, JoinLockspace{c.request(c.next++), kind, permissions, "space"});
}

Effects leave(Bench& bench, Client& c, bool force = false) {
  return bench.apply(c.at, LeaveLockspace{c.request(c.next++), force, "space"});
}

Reply acquire_in_space(Bench& bench, Client& c, const std::string& name, dlm::Mode mode,
                       dlm::LockFlags flags = 0) {
  return Bench::reply(
      bench.apply(c.at, Acquire{c.request(c.next++), "space", name, mode, flags, {}, 0}));
}

const Lockspace& space(const Bench& bench) {
  return *bench.state.lockspaces().find("space");
}

}  // namespace

TEST_CASE("only root and the owner change the permissions of a lockspace") {
  Bench bench;
  Client owner = bench.client(kOne, 1, 1000);
  Client other = bench.client(kTwo, 1, 1001);
  const auto set = [&](Client& by, std::uint16_t permissions) {
    return Bench::reply(
               bench.apply(by.at, SetPermissions{by.request(by.next++), permissions, "space"}))
        .status;
  };
  CHECK(set(owner, 0666) == Status::not_found);
  join(bench, owner, Kind::create);
  CHECK(set(other, 0666) == Status::not_permitted);
  CHECK(set(owner, 01666) == Status::invalid);
  CHECK(set(owner, 0666) == Status::done);
  REQUIRE(bench.reload());
  CHECK(acquire_in_space(bench, other, "x", dlm::Mode::ex).status == Status::granted);
}

TEST_CASE("a persistent lock outlives its process as an orphan, and is adopted in its own mode") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  const Reply kept = acquire_in_space(bench, a, "x", dlm::Mode::pr, flag::persistent);
  const Reply lost = acquire_in_space(bench, a, "y", dlm::Mode::ex);
  bench.apply(kOne, Close{a.session, a.generation});
  REQUIRE(bench.reload());
  CHECK(bench.state.find_lock(a.session, kept.request)->orphan);
  CHECK_FALSE(bench.state.find_lock(a.session, lost.request).has_value());

  Client elsewhere = bench.client(kTwo, 1);
  CHECK(acquire_in_space(bench, elsewhere, "x", dlm::Mode::pr, flag::adopt_orphan).status ==
        Status::not_found);
  Client heir = bench.client(kOne, 2);
  CHECK(acquire_in_space(bench, heir, "x", dlm::Mode::ex, flag::adopt_orphan).status ==
        Status::busy);
  const Reply adopted =
      acquire_in_space(bench, heir, "x", dlm::Mode::pr, flag::adopt_orphan | flag::persistent);
  CHECK(adopted.status == Status::granted);
  CHECK(adopted.token > kept.token);
  CHECK_FALSE(bench.state.find_lock(a.session, kept.request).has_value());
}

TEST_CASE("an orphan of a node that departs waits like the rest, and then ends") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client b = bench.client(kTwo, 1);
  acquire_in_space(bench, a, "x", dlm::Mode::ex, flag::persistent);
  bench.apply(kOne, Close{a.session, a.generation});
  CHECK(acquire_in_space(bench, b, "x", dlm::Mode::ex).status == Status::queued);
  CHECK(bench.state.orphans().empty());
  bench.depart({{kOne, ring(1)}});
  REQUIRE(bench.state.orphans().size() == 1);
  CHECK(only<Settled>(bench.apply(kTwo, Purge{})).empty());
  REQUIRE(bench.reload());
  CHECK(bench.resume(kTwo, a, 2) == Resumed::Outcome::lost);  // It had ended before.
  bench.apply(kTwo, Expire{bench.mark_of(a)});
  CHECK(only<Settled>(bench.apply(kTwo, Purge{})).at(0).session == b.session);
  CHECK(bench.state.find(a.session) == nullptr);
}

TEST_CASE("orphans are dropped by their user or root, of one process or of all of a node") {
  Bench bench;
  Client a = bench.client(kOne, 1, 1000);
  Client b = bench.client(kOne, 2, 1001);
  acquire_in_space(bench, a, "x", dlm::Mode::ex, flag::persistent);
  acquire_in_space(bench, b, "y", dlm::Mode::ex, flag::persistent);
  bench.apply(kOne, Close{a.session, a.generation});
  bench.apply(kOne, Close{b.session, b.generation});
  const auto drop = [&](Client& by, std::uint32_t pid) {
    return Bench::reply(
               bench.apply(by.at, DropOrphans{by.request(by.next++), base::NodeId{1}, pid}))
        .status;
  };
  Client other_node = bench.client(kTwo, 1, 1000);
  CHECK(drop(other_node, 8) == Status::done);  // No such process.
  CHECK(bench.state.counts().locks == 2);
  CHECK(drop(other_node, 0) == Status::not_permitted);  // Its own are gone, the other's not.
  CHECK(bench.state.counts().locks == 1);
  Client root = bench.client(kTwo, 2, 0);
  CHECK(drop(root, 7) == Status::done);
  CHECK(bench.state.counts().locks == 0);
  CHECK(bench.state.find(b.session) == nullptr);
}

TEST_CASE("nodes join a lockspace, are counted, have slots, and leave with the last leave") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client b = bench.client(kTwo, 1);
  CHECK(Bench::reply(join(bench, a, Kind::open)).status == Status::not_found);
  CHECK(Bench::reply(join(bench, a, Kind::create_new)).status == Status::done);
  CHECK(Bench::reply(join(bench, a, Kind::create_new)).status == Status::exists);
  CHECK(Bench::reply(join(bench, a, Kind::create)).status == Status::done);
  const std::vector<LockspaceChanged> told = only<LockspaceChanged>(join(bench, b, Kind::create));
  CHECK(told.size() == 2);  // Both of its users.
  REQUIRE(bench.reload());
  CHECK(space(bench).generation == 2);
  CHECK(space(bench).member(base::NodeId{1})->slot == 1);
  CHECK(space(bench).member(base::NodeId{1})->uses == 2);
  CHECK(space(bench).member(base::NodeId{2})->slot == 2);

  CHECK(Bench::reply(leave(bench, a)).status == Status::done);
  CHECK(space(bench).generation == 2);
  CHECK(Bench::reply(leave(bench, a)).status == Status::done);
  CHECK(space(bench).member(base::NodeId{1}) == nullptr);
  CHECK(Bench::reply(leave(bench, a)).status == Status::not_found);
  CHECK(Bench::reply(leave(bench, b)).status == Status::done);
  CHECK(bench.state.lockspaces().find("space") == nullptr);
}

TEST_CASE("the slot of a failed member is nobody else's before its locks are freed") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client b = bench.client(kTwo, 1);
  join(bench, a, Kind::create);
  acquire_in_space(bench, a, "x", dlm::Mode::ex);
  bench.depart({{kOne, ring(1)}});
  join(bench, b, Kind::create);
  CHECK(space(bench).member(base::NodeId{2})->slot == 2);
}

TEST_CASE(
    "a failed member that is back in the same life is a member again once a session resumes") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client lost = bench.client(kOne, 2);
  Client b = bench.client(kTwo, 1);
  join(bench, a, Kind::create);
  join(bench, b, Kind::create);
  acquire_in_space(bench, a, "x", dlm::Mode::ex);
  bench.depart({{kOne, ring(1)}});
  CHECK(space(bench).gone.size() == 1);
  // It is back, in the same life: with a session of before, and with another one.
  Client fresh = bench.client(kOne, 3);
  acquire_in_space(bench, fresh, "y", dlm::Mode::ex);
  const Effects resumed =
      bench.apply(kOne, Resume{a.session, Generation{2}, secret(1), instance(1)});
  CHECK(only<LockspaceChanged>(resumed).size() == 2);
  CHECK(space(bench).member(kOne.node) != nullptr);
  CHECK(bench.state.find(lost.session)->orphaned());
  CHECK(space(bench).gone.empty());
}

TEST_CASE("a node does not leave what its sessions lock, but by force, which ends them") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client b = bench.client(kOne, 2);
  join(bench, a, Kind::create);
  join(bench, b, Kind::open);
  acquire_in_space(bench, b, "x", dlm::Mode::ex);
  CHECK(Bench::reply(leave(bench, a)).status == Status::busy);
  const Effects effects = leave(bench, a, true);
  CHECK(only<SessionEnded>(effects).at(0).session == b.session);
  CHECK(only<Replied>(effects).at(0).reply.status == Status::done);
  CHECK(bench.state.counts().locks == 1);  // Its program may still rely on it [safety rule 72].
  bench.apply(kTwo, Expire{bench.mark_of(b)});
  bench.apply(kTwo, Purge{});
  CHECK(bench.state.counts().locks == 0);
}

TEST_CASE("a joined lockspace lets in whom its permissions let write") {
  Bench bench;
  Client owner = bench.client(kOne, 1, 1000);
  Client other = bench.client(kOne, 2, 1001);
  Client root = bench.client(kOne, 3, 0);
  CHECK(acquire_in_space(bench, other, "x", dlm::Mode::nl).status ==
        Status::granted);  // Not joined yet.
  join(bench, owner, Kind::create, 0600);
  CHECK(acquire_in_space(bench, other, "x", dlm::Mode::nl).status == Status::not_permitted);
  CHECK(Bench::reply(join(bench, other, Kind::open)).status == Status::not_permitted);
  CHECK(acquire_in_space(bench, owner, "x", dlm::Mode::nl).status == Status::granted);
  CHECK(acquire_in_space(bench, root, "x", dlm::Mode::nl).status == Status::granted);
  const AcquireAll all{other.request(other.next++),
                       0,
                       {},
                       0,
                       {{"elsewhere", "x", dlm::Mode::nl}, {"space", "y", dlm::Mode::nl}}};
  CHECK(Bench::reply(bench.apply(kOne, all)).status == Status::not_permitted);
}

TEST_CASE("users hear of a failed member at once, and of its recovery when its locks are freed") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  Client b = bench.client(kTwo, 1);
  join(bench, a, Kind::create);
  join(bench, b, Kind::create);
  acquire_in_space(bench, a, "x", dlm::Mode::ex);
  CHECK(only<LockspaceChanged>(bench.depart({{kOne, ring(1)}})).size() == 1);
  REQUIRE(bench.reload());
  CHECK(space(bench).generation == 3);
  REQUIRE(space(bench).gone.size() == 1);
  CHECK(space(bench).gone[0].slot == 1);
  bench.expire_daemons();
  CHECK(only<LockspaceChanged>(bench.apply(kTwo, Expire{bench.mark_of(a)})).empty());
  const std::vector<LockspaceChanged> told = only<LockspaceChanged>(bench.apply(kTwo, Purge{}));
  REQUIRE(told.size() == 1);
  CHECK(told[0].session == b.session);
  CHECK(space(bench).gone.empty());
  CHECK(space(bench).generation == 3);
}

namespace {

Processor life(std::uint32_t node, std::uint64_t incarnation) {
  return daemon(node, incarnation);
}

// Node 2 looks on while node 1 fails and comes back.
struct Comeback {
  Comeback() {
    p = bench.client(life(1, 1), 1);
    onlooker = bench.client(kTwo, 1);
    join(bench, p, Kind::create);
    join(bench, onlooker, Kind::create);
  }

  Effects fail(std::uint64_t incarnation) {
    Effects effects = bench.depart({{life(1, incarnation), ring(incarnation)}});
    bench.expire_daemons();
    return effects;
  }

  // Its effects, after a snapshot on the way.
  Effects resume(Client& c, const Processor& at) {
    REQUIRE(bench.reload());
    c.at = at;
    c.generation = Generation{base::value(c.generation) + 1};
    return bench.apply(at, Resume{c.session, c.generation, secret(1), instance(1)});
  }

  // Its lease is over, and all that it held is freed.
  Effects expire(const Client& c) {
    Effects effects = bench.apply(kTwo, Expire{bench.mark_of(c)});
    while (bench.state.purge_pending()) {
      const Effects more = bench.apply(kTwo, Purge{});
      effects.insert(effects.end(), more.begin(), more.end());
    }
    return effects;
  }

  Effects release(Client& c, const Reply& granted) { return bench.release_effects(c, granted); }

  std::size_t told(const Effects& effects) const {
    const auto changes = only<LockspaceChanged>(effects);
    return static_cast<std::size_t>(std::count_if(
        changes.begin(), changes.end(),
        [&](const LockspaceChanged& change) { return change.session == onlooker.session; }));
  }

  // 0: node 1 is no member.
  std::uint32_t slot() const {
    const LockspaceMember* member = space(bench).member(base::NodeId{1});
    return member ? member->slot : 0;
  }
  bool recovered() const { return space(bench).gone.empty(); }

  Bench bench;
  Client p;
  Client onlooker;
};

}  // namespace

TEST_CASE("a session that is resumed brings its node back, with its slot and its joins") {
  Comeback c;
  join(c.bench, c.p, Kind::create);
  acquire_in_space(c.bench, c.p, "x", dlm::Mode::ex);
  CHECK(c.told(c.fail(1)) == 1);
  CHECK(c.slot() == 0);
  CHECK(space(c.bench).generation == 3);
  CHECK(c.told(c.resume(c.p, life(1, 2))) == 1);
  REQUIRE(c.slot() == 1);
  CHECK(c.recovered());
  CHECK(space(c.bench).generation == 4);
  CHECK(space(c.bench).member(base::NodeId{1})->processor == life(1, 2));
  CHECK(space(c.bench).member(base::NodeId{1})->uses == 2);
  CHECK(c.told(c.fail(2)) == 1);
  CHECK(c.told(c.resume(c.p, life(1, 3))) == 1);
  CHECK(c.slot() == 1);
}

TEST_CASE("the slot that a node comes back to is its own, also when a lower one is free") {
  Comeback c;
  Client third = c.bench.client(daemon(3), 1);
  join(c.bench, third, Kind::create);
  CHECK(Bench::reply(leave(c.bench, c.onlooker)).status == Status::done);
  c.bench.depart({{daemon(3), ring(1)}});
  c.resume(third, daemon(3, 2));
  REQUIRE(space(c.bench).member(base::NodeId{3}) != nullptr);
  CHECK(space(c.bench).member(base::NodeId{3})->slot == 3);
}

TEST_CASE("of several sessions one is enough, and who stays away ends like one on a member") {
  Comeback c;
  Client late = c.bench.client(life(1, 1), 2);
  Client other = c.bench.client(life(1, 1), 3);
  acquire_in_space(c.bench, late, "x", dlm::Mode::ex);
  c.fail(1);
  CHECK(c.told(c.resume(other, life(1, 2))) == 0);  // Has nothing to do with the lockspace.
  CHECK(c.slot() == 0);
  CHECK(c.told(c.resume(c.p, life(1, 2))) == 1);
  CHECK(c.slot() == 1);
  CHECK(c.recovered());
  CHECK(c.told(c.expire(late)) == 0);
}

TEST_CASE("who locks in a lockspace that its node has joined brings the node back, too") {
  Comeback c;
  Client user = c.bench.client(life(1, 1), 2);
  acquire_in_space(c.bench, user, "x", dlm::Mode::ex);
  c.fail(1);
  c.resume(user, life(1, 2));
  CHECK(c.slot() == 1);
}

TEST_CASE("a failed member is not recovered while a lock of an earlier life of its node is held") {
  Comeback c;
  acquire_in_space(c.bench, c.p, "x", dlm::Mode::ex);
  c.fail(1);
  c.resume(c.p, life(1, 2));
  c.fail(2);
  Client q = c.bench.client(life(1, 3), 1);
  join(c.bench, q, Kind::create);
  c.fail(3);
  c.resume(q, life(1, 4));
  CHECK_FALSE(c.recovered());
  CHECK(c.slot() == 3);
  CHECK(c.told(c.expire(c.p)) == 1);
  CHECK(c.recovered());
}

TEST_CASE("nor while the lock is of a session that was late already when its node came back") {
  const auto history = [](bool comes_back) {
    Comeback c;
    Client late = c.bench.client(life(1, 1), 2);
    acquire_in_space(c.bench, late, "x", dlm::Mode::ex);
    c.fail(1);
    c.resume(c.p, life(1, 2));
    c.fail(2);
    CHECK(c.told(c.expire(c.p)) == 0);
    CHECK_FALSE(c.recovered());
    CHECK(c.told(comes_back ? c.resume(late, life(1, 3)) : c.expire(late)) == 1);
    CHECK(c.recovered());
    CHECK(c.slot() == (comes_back ? 1 : 0));
  };
  history(true);
  history(false);
}

TEST_CASE("a failed slot waits for a late session that had come from another failed node") {
  Comeback c;
  Client moved = c.bench.client(daemon(3), 1);
  join(c.bench, moved, Kind::create);
  acquire_in_space(c.bench, moved, "there", dlm::Mode::ex);
  c.bench.depart({{daemon(3), ring(9)}});
  c.resume(moved, life(1, 1));
  acquire_in_space(c.bench, moved, "here", dlm::Mode::ex);
  c.fail(1);
  c.resume(c.p, life(1, 2));
  c.fail(2);
  c.resume(moved, life(1, 3));
  CHECK(c.slot() == 1);
}

TEST_CASE(
    "who comes back at another node keeps the failed member until he has given up his locks") {
  Comeback c;
  const Reply held = acquire_in_space(c.bench, c.p, "x", dlm::Mode::ex);
  c.fail(1);
  CHECK(c.told(c.resume(c.p, daemon(3))) == 0);
  CHECK(c.slot() == 0);
  CHECK(space(c.bench).member(base::NodeId{3}) == nullptr);
  CHECK_FALSE(c.recovered());
  REQUIRE(c.bench.reload());
  CHECK(c.told(c.release(c.p, held)) == 1);
  CHECK(c.recovered());
}

TEST_CASE("a node that has joined anew keeps its new slot, and gets the joins of before") {
  Comeback c;
  const Reply held = acquire_in_space(c.bench, c.p, "x", dlm::Mode::ex);
  c.fail(1);
  Client q = c.bench.client(life(1, 2), 1);
  join(c.bench, q, Kind::create);
  CHECK(c.slot() == 3);
  CHECK(c.told(c.resume(c.p, life(1, 2))) == 0);
  REQUIRE(c.slot() == 3);
  CHECK(space(c.bench).member(base::NodeId{1})->uses == 2);
  REQUIRE(space(c.bench).gone.size() == 1);
  CHECK(space(c.bench).gone[0].slot == 1);
  CHECK(c.told(c.release(c.p, held)) == 1);
  CHECK(c.recovered());
  CHECK(Bench::reply(leave(c.bench, c.p)).status == Status::done);
  CHECK(c.slot() == 3);
}

TEST_CASE("a barrier of all nodes waits again for one that came back") {
  Comeback c;
  const barrier::Name name{"space", "b"};
  const BarrierSettings all{{0, barrier::Unit::node, barrier::OnDeath::shrink, false}, false, 0};
  c.bench.apply(kTwo, BarrierCreate{c.onlooker.request(c.onlooker.next++), name, all});
  const auto awaited = [&] { return c.bench.state.barriers().awaited(name).nodes; };
  c.fail(1);
  CHECK(awaited() == std::vector<Processor>{kTwo});
  c.resume(c.p, life(1, 2));
  CHECK(awaited() == std::vector<Processor>{life(1, 2), kTwo});
}

}  // namespace lockd
