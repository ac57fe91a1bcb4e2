// What a node keeps through a short absence of its daemon [safety rule 85].
#include <doctest/doctest.h>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

// A program on node 1 has joined the lockspace "volume".
struct AbsenceRig : Bench {
  static constexpr std::uint64_t kBoot = 77;

  explicit AbsenceRig(std::uint32_t uid = 0) : program(client(kOne, 1, uid)) {
    apply(kOne, NodePresent{kBoot});
    join(program, JoinLockspace::Kind::create);
  }

  Status join(Client& by, JoinLockspace::Kind kind) {
    return reply(apply(by.at, JoinLockspace{by.request(by.next++), kind, 0640, "volume"})).status;
  }
  Status lock(Client& by, base::LockFlags flags, const std::string& name = "lv") {
    by.acknowledged = by.next - 1;
    return reply(apply(by.at,
                       Acquire{by.request(by.next++), "volume", name, dlm::Mode::ex, flags, {}, 0}))
        .status;
  }
  void exit() { apply(program.at, Close{program.session, program.generation}); }
  void leave_orphan() {
    lock(program, base::lock_flag::persistent);
    exit();
  }
  void stop() {
    depart({{daemon(1, lives), std::exchange(now_ring, ring(lives + 1))}});
    marks = state.orphans();
    REQUIRE(reload());
  }
  void start(std::uint64_t boot = kBoot) { apply(daemon(1, ++lives), NodePresent{boot}); }

  // The other nodes may send these before they see the node's return.
  void expire() {
    for (const Mark& mark : marks) apply(kTwo, Expire{mark});
    while (state.purge_pending()) apply(kTwo, Purge{});
    REQUIRE(reload());
  }
  void restart(std::uint64_t boot = kBoot) {
    stop();
    start(boot);
    expire();
  }

  Client successor() { return client(daemon(1, lives), 1, 0); }
  const Lockspace* volume() const { return state.lockspaces().find("volume"); }

  Client program;
  std::uint64_t lives = 1;
  std::vector<Mark> marks;
};

TEST_CASE_FIXTURE(AbsenceRig, "a node gets its orphans back one in each step [safety rule 145]") {
  constexpr std::uint64_t kPrograms = 20;
  for (std::uint64_t number = 2; number < 2 + kPrograms; ++number) {
    program = client(kOne, number, 0);
    lock(program, base::lock_flag::persistent, std::to_string(number));
    exit();
  }
  stop();
  const Command command{now_ring, NodePresent{kBoot}};
  Effects effects;
  std::size_t before = 0;
  for (const std::size_t records : state.apply_presence(daemon(1, ++lives), command, effects)) {
    CHECK(effects.size() <= before + records);
    before = effects.size();
  }
  CHECK(effects.size() == kPrograms);
  CHECK(before >= kPrograms - 1);
}

TEST_CASE("orphans and lockspaces survive any number of restarts [safety rule 85]") {
  AbsenceRig rig;
  rig.leave_orphan();
  for (std::size_t i = 0; i < 2 * NodeBoots::kDaemonsMax; ++i) rig.restart();
  REQUIRE(rig.volume() != nullptr);
  CHECK(rig.volume()->members == std::vector<LockspaceMember>{{daemon(1, rig.lives), 1, 1}});
  Client next = rig.successor();
  CHECK(rig.lock(next, base::lock_flag::adopt_orphan) == Status::granted);
}

TEST_CASE_FIXTURE(AbsenceRig,
                  "a node may restart many times before any wait ends [safety rule 85]") {
  lock(program, base::lock_flag::persistent);
  for (std::size_t i = 1; i < NodeBoots::kDaemonsMax; ++i) {
    stop();
    start();
  }
  expire();
  REQUIRE(volume() != nullptr);
  CHECK(volume()->members.size() == 1);
  Client next = successor();
  CHECK(lock(next, base::lock_flag::adopt_orphan) == Status::granted);
}

TEST_CASE_FIXTURE(AbsenceRig, "a lockspace without users keeps its permissions during a restart") {
  exit();
  stop();
  Client stranger = client(kTwo, 1, 1000);
  CHECK(lock(stranger, 0) == Status::not_permitted);
  start();
  expire();
  CHECK(lock(stranger, 0) == Status::not_permitted);
}

TEST_CASE("nothing survives a reboot or a long absence [safety rule 85]") {
  AbsenceRig rig;
  rig.leave_orphan();
  rig.restart();
  SUBCASE("a reboot") {
    rig.restart(AbsenceRig::kBoot + 1);
  }
  SUBCASE("a long absence") {
    rig.stop();
    rig.expire();
    rig.start();
  }
  CHECK(rig.state.counts().locks == 0);
  CHECK(rig.volume() == nullptr);
}

TEST_CASE_FIXTURE(AbsenceRig, "a program that exits during a restart leaves its orphans") {
  lock(program, base::lock_flag::persistent);
  lock(program, 0, "journal");
  stop();
  start();
  Client next = successor();
  CHECK(join(next, JoinLockspace::Kind::open) == Status::done);
  CHECK(volume()->gone.size() == 1);
  expire();
  REQUIRE(volume() != nullptr);
  CHECK(volume()->members == std::vector<LockspaceMember>{{next.at, 2, 1}});
  CHECK(state.counts().locks == 1);
  stop();
  expire();
  CHECK(state.counts().locks == 0);
}

TEST_CASE_FIXTURE(AbsenceRig, "a restart in the middle of a long close loses no orphan") {
  const std::size_t count = 2 * state.limits().purge_step;
  for (std::size_t i = 0; i < count; ++i)
    lock(program, base::lock_flag::persistent, std::to_string(i));
  lock(program, 0);
  exit();
  REQUIRE(state.purge_pending());
  restart();
  CHECK(state.counts().locks == count);
  CHECK(state.locks().orphans_of(program.session) == count);
}

TEST_CASE_FIXTURE(AbsenceRig, "orphans that are dropped during a restart do not return") {
  leave_orphan();
  stop();
  Client root = client(kTwo, 1, 0);
  std::string lockspace;
  SUBCASE("in all lockspaces") {}
  SUBCASE("in one") {
    lockspace = "volume";
  }
  apply(kTwo, DropOrphans{root.request(1), kOne.node, 0, lockspace});
  start();
  CHECK(state.counts().locks == 0);
}

TEST_CASE("an agent finds its orphans from another node") {
  AbsenceRig rig(kFirstUidOfAgents);
  rig.lock(rig.program, base::lock_flag::persistent, "dropped");
  rig.leave_orphan();
  rig.restart();
  Client root = rig.client(kTwo, 1, 0);
  Client moved = rig.client(kTwo, 2, kFirstUidOfAgents);
  CHECK(rig.lock(root, base::lock_flag::adopt_orphan) == Status::not_found);
  CHECK(rig.lock(moved, base::lock_flag::adopt_orphan) == Status::granted);
  rig.apply(kTwo, DropOrphans{moved.request(moved.next++), kTwo.node});
  CHECK(rig.state.counts().locks == 1);
}

}  // namespace
}  // namespace lockd
