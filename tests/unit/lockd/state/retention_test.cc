// Which locks are retained [safety rules 100 and 101].
#include <doctest/doctest.h>

#include "tests/unit/lockd/state/retention_rig.h"

namespace lockd {
namespace {

using base::FailureCause;
namespace flag = base::lock_flag;
namespace operations = liblock::operations;

TEST_CASE("time alone never frees a retained lock [safety rule 101]") {
  RetentionRig rig;
  rig.ask(rig.holder, operations::JoinLockspace{JoinLockspace::Kind::create, 0666, "disk"});
  const Reply grant = rig.lock(rig.holder, "a", dlm::Mode::pr, flag::persistent);
  const auto force_leave = [&] {
    Client local = rig.program(kOne, 0);
    REQUIRE(rig.ask(local, operations::LeaveLockspace{true, "disk"}).status == Status::done);
  };
  FailureCause expected = FailureCause::lost;
  SUBCASE("its node is cut off") {
    rig.cut_off();
  }
  SUBCASE("its daemon drops it") {
    rig.apply(kOne, Detached{rig.holder.session, rig.holder.generation});
  }
  SUBCASE("it is released after a loss") {
    CHECK(rig.unlock(rig.holder, grant, flag::lost) == Status::released);
  }
  SUBCASE("its session is closed after a loss") {
    rig.close(rig.holder, Close::Cause::lost);
  }
  SUBCASE("it is an orphan, and somebody purges it while its node is absent") {
    rig.close(rig.holder, Close::Cause::exited);
    rig.cut_off();
    for (const char* lockspace : {"disk", ""})
      rig.ask(rig.root, operations::DropOrphans{kOne.node, 0, lockspace});
  }
  SUBCASE("its daemon stops") {
    rig.apply(kOne, NodeStopping{});
    rig.cut_off();
    expected = FailureCause::stopped;
  }
  SUBCASE("its daemon does not stop after all, and then fails") {
    rig.apply(kOne, NodeStopping{});
    rig.apply(kOne, NodePresent{1});
    rig.cut_off();
  }
  SUBCASE("it is revoked") {
    expected = FailureCause::revoked;
    REQUIRE(rig.revoke(rig.holder, grant) == Status::done);
    SUBCASE("and released") {
      rig.unlock(rig.holder, grant);
    }
    SUBCASE("and closed") {
      rig.close(rig.holder, Close::Cause::orderly);
    }
    SUBCASE("and cut off") {
      rig.cut_off();
    }
  }
  SUBCASE("it is revoked as an orphan") {
    expected = FailureCause::revoked;
    rig.close(rig.holder, Close::Cause::exited);
    rig.revoke(rig.holder, grant);
  }
  SUBCASE("its node is forced to leave") {
    expected = FailureCause::evicted;
    SUBCASE("while it runs") {}
    SUBCASE("after its exit") {
      rig.close(rig.holder, Close::Cause::exited);
    }
    force_leave();
  }
  for (int i = 0; i < 3; ++i) rig.let_time_pass();
  CHECK(!rig.is_free("a"));
  CHECK(rig.is_free("a", dlm::Mode::pr));
  CHECK(rig.is_free("b"));
  CHECK(rig.cause() == expected);
  CHECK(rig.recover(rig.last_failure()) == Status::done);
  CHECK(rig.is_free("a"));
  CHECK(rig.state.failures().all().empty());
}

TEST_CASE_FIXTURE(RetentionRig, "a lock that is given up while it is valid is not retained") {
  const Reply grant = lock(holder, "a");
  SUBCASE("a release") {
    unlock(holder, grant);
  }
  SUBCASE("a close") {
    close(holder, Close::Cause::orderly);
  }
  SUBCASE("an exit") {
    close(holder, Close::Cause::exited);
  }
  CHECK(is_free("a"));
}

TEST_CASE_FIXTURE(RetentionRig, "only what the program may have used is retained") {
  const Reply first = lock(root, "granted too late");
  lock(holder, "granted too late");
  lock(holder, "null", Mode::nl);
  acquire(holder, "in another lockspace");
  cut_off();
  unlock(root, first);
  let_time_pass();
  CHECK(state.locks().locks() == 0);
}

TEST_CASE_FIXTURE(RetentionRig, "a mark that follows the failure retains no unreported grant") {
  use(kNewestFormat, {});
  const Reply first = lock(root, "granted too late");
  const Reply held = lock(holder, "held");
  lock(holder, "granted too late");
  SUBCASE("its node is cut off") {
    cut_off();
  }
  SUBCASE("it is revoked") {
    revoke(holder, held);
  }
  mark({"disk"});
  unlock(root, first);
  cut_off();
  let_time_pass();
  CHECK(!is_free("held"));
  CHECK(is_free("granted too late"));
}

TEST_CASE_FIXTURE(RetentionRig, "a revoked program leaves only the locks that it has heard of") {
  const Reply held = lock(holder, "a", Mode::pr);
  revoke(holder, held);
  ask(holder, operations::Convert{held.request, Mode::ex});
  lock(holder, "b");
  cut_off();
  let_time_pass();
  CHECK(!is_free("a"));
  CHECK(is_free("b"));
}

TEST_CASE_FIXTURE(RetentionRig, "a new mark is not in effect during the wait of a cold start") {
  start_cold(ring(5), state.next_token());
  mark({"disk"});
  CHECK(state.has_cached_locks_in("disk"));
  apply(kTwo, ColdEnd{ring(5)});
  CHECK(!state.has_cached_locks_in("disk"));
}

TEST_CASE_FIXTURE(RetentionRig, "a grant during an absence is retained if the program resumed") {
  const Reply first = lock(root, "a");
  lock(holder, "a");
  cut_off();
  unlock(root, first);
  REQUIRE(resume(kOne, holder, 2) == Resumed::Outcome::resumed);
  holder.generation = Generation{2};
  close(holder, Close::Cause::lost);
  CHECK(!is_free("a"));
}

TEST_CASE_FIXTURE(RetentionRig, "a lock that is converted after its holder failed is retained") {
  const Reply other = lock(root, "a", Mode::pr);
  REQUIRE(ask(holder, operations::Convert{lock(holder, "a", Mode::pr).request, Mode::ex}).status ==
          Status::queued);
  cut_off();
  SUBCASE("before the expiry") {}
  SUBCASE("between the expiry and the purge") {
    apply(kTwo, Expire{mark_of(holder)});
  }
  unlock(root, other);
  let_time_pass();
  CHECK(!is_free("a"));
}

TEST_CASE_FIXTURE(RetentionRig, "the write locks of a dead process are retained on request") {
  mark({"disk", true, true});
  for (const Mode mode : {Mode::cr, Mode::cw, Mode::pr, Mode::pw, Mode::ex})
    lock(holder, std::string(base::to_string(mode)), mode);
  lock(holder, "persistent", Mode::ex, flag::persistent);
  close(holder, Close::Cause::exited);
  let_time_pass();
  for (const char* name : {"CR", "PR"}) CHECK(is_free(name));
  for (const char* name : {"CW", "PW", "EX"}) CHECK(!is_free(name));
  CHECK(cause() == FailureCause::died);
  CHECK(stage() == base::FailureStage::repair);
  Client next = program(kOne);
  CHECK(lock(next, "persistent", Mode::ex, flag::adopt_orphan).status == Status::granted);
}

TEST_CASE_FIXTURE(RetentionRig, "nothing but recovery takes a retained lock") {
  lock(holder, "a", Mode::ex, flag::persistent);
  close(holder, Close::Cause::lost);
  let_time_pass();
  Client local = program(kOne, 0);
  CHECK(lock(local, "a", Mode::ex, flag::adopt_orphan).status == Status::not_found);
  ask(local, operations::DropOrphans{kOne.node});
  const dlm::LockView kept = state.locks_of(last_failure(), 1).at(0);
  CHECK(ask(root, operations::Revoke{last_failure(), kept.lock.acquired_by, kept.token, true})
            .status == Status::not_permitted);
  CHECK(resume(kOne, {kOne, last_failure()}, 9, 0, 0) == Resumed::Outcome::lost);
  cut_off();
  let_time_pass();
  CHECK(!is_free("a"));
}

TEST_CASE_FIXTURE(RetentionRig, "a retained permit occupies one place of its semaphore") {
  const operations::Acquire permit{"disk", "pool", Mode::ex, flag::no_queue, {}, 0, 2};
  ask(holder, permit);
  close(holder, Close::Cause::lost);
  CHECK(ask(root, permit).status == Status::granted);
  CHECK(ask(root, permit).status == Status::busy);
}

TEST_CASE_FIXTURE(RetentionRig, "a retaining lockspace has no cached locks [safety rule 100]") {
  mark({"other"});
  unlock(holder, lock(holder, "a"), flag::keep);
  mark({"disk"});
  CHECK(state.has_cached_locks_in("disk"));
  unlock(holder, lock(holder, "b"), flag::keep);
  const SessionId house = *state.houses().begin();
  apply(kOne, Publish{house, {{state.locks_of(house, 1).at(0).lock.acquired_by, {}}}});
  CHECK(!state.has_cached_locks_in("disk"));
}

TEST_CASE("retained locks count against the share of their user, but failures are not sessions") {
  StateLimits limits;
  limits.locks.locks = 100;
  limits.sessions.sessions_per_user_max = 1;
  RetentionRig rig(limits);
  int held = 0;
  while (rig.lock(rig.holder, std::to_string(held)).status == Status::granted) ++held;
  CHECK(held == 79);
  rig.close(rig.holder, Close::Cause::lost);
  Client same = rig.program(kOne);
  Client other = rig.program(kOne, 1001);
  CHECK(rig.lock(same, "more").status == Status::too_many_locks);
  CHECK(rig.lock(other, "more").status == Status::granted);
}

// Otherwise a node that loads a snapshot in between would never store the report.
TEST_CASE_FIXTURE(RetentionRig, "a deadlock behind a dead waiter is reported by the same command") {
  const auto request = [&](Client& by, const char* name, base::LockFlags flags = 0) {
    return ask(by, operations::Acquire{"other", name, Mode::ex, flags, dlm::Owner{1}});
  };
  Client first = program(kTwo);
  Client second = program(kTwo);
  const Reply held = request(root, "a");
  request(holder, "a");
  request(first, "a");
  request(second, "b");
  REQUIRE(request(second, "a", flag::no_order).status == Status::queued);
  REQUIRE(request(first, "b").status == Status::queued);
  cut_off();
  apply(kTwo, Expire{mark_of(holder)});
  CHECK(only<Deadlocked>(release_effects(root, held)).size() == 1);
}

TEST_CASE_FIXTURE(RetentionRig, "a machine behind an agent cannot share the slot of its node") {
  Client remote = program(kOne, kFirstUidOfAgents, "web1: writer");
  const auto join = [&](const char* name) {
    return ask(remote, operations::JoinLockspace{JoinLockspace::Kind::create, 0666, name}).status;
  };
  CHECK(join("disk") == Status::not_permitted);
  CHECK(join("other") == Status::done);
}

}  // namespace
}  // namespace lockd
