// How the table keeps each session's lease.
#include <doctest/doctest.h>

#include <chrono>

#include "lockd/replica/snapshot_transfer.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Node 1 has a lease of 2 s, and node 2 one of 5 s.
struct LeaseBench : Bench {
  LeaseBench() { activate(); }

  void activate(const std::vector<Departure>& departures = {}, base::Duration limit = 15s) {
    leave_rings_of(departures);
    Activate message;
    message.departures = departures;
    message.set.format = kOldestFormat;
    message.set.members.push_back({.id = base::NodeId{1}, .name = "", .addresses = {}, .more = {}});
    message.leases = {limit, {{kOne.node, 2s}, {kTwo.node, 5s}}};
    Effects effects;
    base::finish(apply_activate(now_ring, message, state, effects));
    REQUIRE(reload());
  }

  void raise(const Client& by, base::Duration lease, bool or_less = false) {
    apply(by.at, RaiseLease{by.session, by.generation, lease, or_less});
    REQUIRE(reload());
  }

  void join(Client& by, const std::string& lockspace) {
    apply(by.at,
          JoinLockspace{by.request(by.next++), JoinLockspace::Kind::create, 0666, lockspace});
  }

  void expire(const Client& orphan) {
    apply(kTwo, Expire{mark_of(orphan)});
    while (state.purge_pending()) apply(kTwo, Purge{});
  }

  base::Duration lease_of(const Client& one) const {
    return state.lease_of(*state.find(one.session));
  }
};

TEST_CASE("a lease lies between the node's lease and the limit, and never falls [safety rule 87]") {
  LeaseBench bench;
  Client program = bench.client(kOne, 1);
  CHECK(bench.lease_of(program) == 2s);
  bench.raise(program, 16s);
  CHECK(bench.lease_of(program) == 2s);

  bench.resume(kTwo, program, 2);
  CHECK(bench.lease_of(program) == 5s);
  bench.resume(kOne, program, 3);
  CHECK(bench.lease_of(program) == 5s);

  bench.raise(program, 10s);
  CHECK(bench.lease_of(program) == 5s);  // The generation is out of date.
  program.generation = Generation{3};
  bench.raise(program, 3s);
  CHECK(bench.lease_of(program) == 5s);
  bench.raise(program, 16s, true);
  CHECK(bench.lease_of(program) == 15s);
}

TEST_CASE("the lease of an orphan does not change while it waits") {
  LeaseBench bench;
  const Client program = bench.client(kOne, 1);
  bench.apply(kOne, Detached{program.session, program.generation});
  bench.raise(program, 10s);
  CHECK(bench.lease_of(program) == 2s);
}

TEST_CASE("a session keeps its lease when the limit falls below it") {
  LeaseBench bench;
  bench.activate({}, 30s);
  const Client program = bench.client(kOne, 1);
  bench.raise(program, 30s);
  bench.activate();
  CHECK(bench.lease_of(program) == 30s);
  CHECK(bench.lease_of(bench.client(kOne, 2)) == 2s);
  CHECK(bench.state.longest_lease() == 30s);
  bench.apply(kOne, Close{program.session, program.generation});
  CHECK(bench.state.longest_lease() == 15s);
}

TEST_CASE("the lease from before a cold start counts until its wait is over") {
  Bench bench;
  bench.start_cold(ring(2), 1, 30s);
  CHECK(bench.state.longest_lease() == 30s);
  bench.apply(kOne, ColdEnd{ring(2)});
  CHECK(bench.state.longest_lease() == 15s);
}

// The lease is part of the digest.
TEST_CASE("the failure of a cold start has the lease from before it, as in 0.11.0") {
  ClusterSettings settings;
  settings.retaining = {{"disk"}};
  Bench bench;
  bench.start_cold(ring(2), 1, 30s, settings);
  const SessionId failure = bench.state.cold_failure_of(base::bytes_of("disk")).value();
  CHECK(bench.state.lease_of(*bench.state.find(failure)) == 30s);
}

TEST_CASE("a long lease delays the recovery of only the lockspaces that it uses [safety rule 88]") {
  LeaseBench bench;
  Client mount = bench.client(kOne, 1, 0);
  Client survivor = bench.client(kTwo, 1, 0);
  for (const char* name : {"journal", "default", "joined"}) {
    bench.join(mount, name);
    bench.join(survivor, name);
  }
  Client backup = bench.client(kOne, 2, 0);
  bench.raise(backup, 15s);
  bench.acquire(backup, "backup");
  bench.join(backup, "joined");
  bench.activate({{kOne, ring(1)}});

  for (const Mark& mark : bench.state.orphans()) {
    if (mark.session != backup.session) bench.expire({kOne, mark.session});
  }
  REQUIRE(bench.reload());
  const auto is_recovered = [&](const char* name) {
    return bench.state.lockspaces().find(name)->gone.empty();
  };
  CHECK(is_recovered("journal"));
  CHECK_FALSE(is_recovered("default"));
  CHECK_FALSE(is_recovered("joined"));
  bench.expire(backup);
  CHECK(is_recovered("default"));
  CHECK(is_recovered("joined"));
}

TEST_CASE("a slot waits only for the dead locks in joined lockspaces [safety rule 59]") {
  for (const std::string joined : {"journal", "default"}) {
    for (const bool closes_first : {false, true}) {
      CAPTURE(joined);
      CAPTURE(closes_first);
      LeaseBench bench;
      Client mount = bench.client(kOne, 1, 0);
      Client survivor = bench.client(kTwo, 1, 0);
      bench.join(mount, joined);
      bench.join(survivor, joined);
      Client large = bench.client(kOne, 2);
      for (std::size_t i = 0; i < 4 * StateLimits().purge_step; ++i)
        bench.acquire(large, std::to_string(i));
      if (closes_first) bench.apply(kOne, Close{large.session, large.generation});
      bench.activate({{kOne, ring(1)}});
      for (const Mark& mark : bench.state.orphans()) bench.apply(kTwo, Expire{mark});
      bench.apply(kTwo, Purge{});
      bench.resume(kTwo, survivor, 2);  // This looks for recovered slots too.

      REQUIRE(bench.state.locks().count_of(large.session) > 0);
      CHECK(bench.state.lockspaces().find(joined)->gone.empty() == (joined == "journal"));
      REQUIRE(bench.reload());
      while (bench.state.purge_pending()) bench.apply(kTwo, Purge{});
      CHECK(bench.state.lockspaces().find(joined)->gone.empty());
    }
  }
}

// Node 1 was cut off while two programs held locks, and has joined again in a new slot.
struct ReturnedBench : LeaseBench {
  ReturnedBench() {
    join(holder, "default");
    acquire(holder, "old");
    Client dead = client(kOne, 2, 0);
    acquire(dead, "journal");
    activate({{kOne, now_ring}});
    marks = state.orphans();
    admin = client(kOne, 3, 0);
    join(admin, "default");
  }

  void make_orphan(const Client& program, base::Duration lease, bool by_force) {
    if (lease > 2s) raise(program, lease);
    if (!by_force) apply(kOne, Detached{program.session, program.generation});
    for (int joins = 0; by_force && joins < 2; ++joins) {
      apply(kOne, LeaveLockspace{admin.request(admin.next++), true, "default"});
    }
    REQUIRE(state.find(program.session)->orphaned());
    REQUIRE(reload());
  }

  void expire_old_sessions() {
    for (const Mark& mark : marks) apply(kTwo, Expire{mark});
    while (state.purge_pending()) apply(kTwo, Purge{});
  }

  bool is_recovered() const { return state.lockspaces().gone().empty(); }

  Client holder = client(kOne, 1, 0);
  Client admin;
  std::vector<Mark> marks;
};

TEST_CASE("new sessions of a returned node do not delay its old slot [safety rule 85]") {
  for (const base::Duration lease : {2s, 15s}) {
    for (const bool by_force : {false, true}) {
      ReturnedBench bench;
      Client program = bench.client(kOne, 4, 0);
      bench.apply(kOne, JoinLockspace{program.request(program.next++), JoinLockspace::Kind::open, 0,
                                      "default"});
      bench.acquire(program, "new");
      bench.make_orphan(program, lease, by_force);
      CHECK_FALSE(bench.is_recovered());
      bench.expire_old_sessions();
      CHECK(bench.is_recovered());
    }
  }
}

TEST_CASE("a resumed session that becomes an orphan again delays its old slot [safety rule 85]") {
  for (const base::Duration lease : {2s, 15s}) {
    for (const bool by_force : {false, true}) {
      ReturnedBench bench;
      bench.resume(kOne, bench.holder, 2);
      bench.holder.generation = Generation{2};
      bench.make_orphan(bench.holder, lease, by_force);
      bench.expire_old_sessions();
      CHECK_FALSE(bench.is_recovered());
      bench.expire(bench.holder);
      CHECK(bench.is_recovered());
    }
  }
}

TEST_CASE("a revocation survives a snapshot, and the table refuses every resume [safety rule 93]") {
  LeaseBench bench;
  Client holder = bench.client(kOne, 1);
  const Reply granted = bench.acquire(holder, "a");
  Client root = bench.client(kTwo, 1, 0);
  bench.apply(kTwo,
              Revoke{root.request(root.next++), holder.session, granted.request, granted.token});
  REQUIRE(bench.reload());
  CHECK(bench.resume(kTwo, holder, 2) == Resumed::Outcome::revoked);
  CHECK(bench.state.find(holder.session)->attached());
  CHECK(bench.resume(kOne, holder, 2) == Resumed::Outcome::revoked);
  CHECK(bench.state.find(holder.session)->orphaned());
  CHECK(bench.state.locks().count_of(holder.session) == 1);
}

}  // namespace
}  // namespace lockd
