// One holder's locks form one failure, also after an exception [safety rules 126 to 128].
#include <doctest/doctest.h>

#include "tests/unit/lockd/state/retention_rig.h"

namespace lockd {
namespace {

struct AbortRig : RetentionRig {
  static constexpr base::LockFlags kAborted = base::lock_flag::aborted;
  static constexpr base::LockFlags kLost = base::lock_flag::lost;
  static constexpr base::LockFlags kMore = base::lock_flag::more;
  using Stage = base::FailureStage;
  using Cause = base::FailureCause;

  AbortRig() { mark({"disk", true, true, true}); }

  std::size_t locks_of_only_failure() {
    purge();
    REQUIRE(state.failures().all().size() == 1);
    return state.locks().count_of(last_failure());
  }

  Reply lock_range(Client& by, base::Range range, Mode mode = Mode::ex, bool recovery = false) {
    liblock::operations::Acquire request{"disk", "file", mode};
    request.range = range;
    request.recovery = recovery;
    return ask(by, request);
  }

  Reply as_owner(std::uint64_t owner, const std::string& name, base::LockFlags flags = 0) {
    liblock::operations::Acquire request{"disk", name, Mode::ex};
    request.owner = dlm::Owner{owner};
    request.flags = flags;
    return ask(holder, request);
  }
};

TEST_CASE_FIXTURE(AbortRig, "a failure waits for the last lock of its holder [safety rule 126]") {
  const Reply block = lock(holder, "block");
  const Reply journal = lock(holder, "journal");
  unlock(holder, block, kLost | kMore);
  recover(last_failure());
  let_time_pass();
  CHECK(stage() == Stage::lease);
  SUBCASE("it is released") {
    unlock(holder, journal, kLost);
  }
  SUBCASE("the session closes") {
    close(holder, Close::Cause::lost);
  }
  SUBCASE("the session expires") {
    cut_off();
    let_time_pass();
  }
  CHECK(locks_of_only_failure() == 2);
  let_time_pass();
  CHECK(stage() == Stage::fencing);
}

TEST_CASE_FIXTURE(AbortRig, "an orderly close adds the write locks to a waiting failure") {
  mark({"disk", false, true});
  const Reply block = lock(holder, "block");
  lock(holder, "journal");
  lock(holder, "read", Mode::pr);
  unlock(holder, block, kLost | kAborted | kMore);
  close(holder, Close::Cause::orderly);
  CHECK(locks_of_only_failure() == 2);
  let_time_pass();
  CHECK(stage() == Stage::repair);
  CHECK(is_free("read"));
}

TEST_CASE_FIXTURE(AbortRig,
                  "an exception retains a write lock if the mark says so [safety rule 127]") {
  unlock(holder, lock(holder, "read", Mode::pr), kAborted);
  CHECK(is_free("read"));
  unlock(holder, lock(holder, "write"), kAborted);
  CHECK(cause() == Cause::died);
  let_time_pass();
  CHECK(stage() == Stage::repair);
  CHECK(!is_free("write"));
  mark({"disk", true, true});
  unlock(holder, lock(holder, "other"), kAborted);
  CHECK(is_free("other"));
}

TEST_CASE_FIXTURE(AbortRig, "a loss after an exception needs a confirmation and a new wait") {
  const Reply block = lock(holder, "block");
  const Reply journal = lock(holder, "journal");
  unlock(holder, block, kAborted | kMore);
  let_time_pass();
  SUBCASE("the lock is lost") {
    unlock(holder, journal, kLost);
  }
  SUBCASE("the session is lost") {
    close(holder, Close::Cause::lost);
  }
  CHECK(locks_of_only_failure() == 2);
  CHECK(cause() == Cause::lost);
  CHECK(stage() == Stage::lease);
  let_time_pass();
  CHECK(stage() == Stage::fencing);
}

TEST_CASE_FIXTURE(AbortRig,
                  "a program that catches its exception cannot wait for its own failure") {
  const Reply block = lock_range(holder, {10, 20});
  const Reply journal = lock(holder, "journal");
  unlock(holder, block, kAborted | kMore);
  CHECK(lock_range(holder, {19, 30}, Mode::pr).status == Status::deadlock);
  CHECK(ask(holder, liblock::operations::AcquireAll{0, {}, 0, {{"disk", "file"}}}).status ==
        Status::deadlock);
  CHECK(unlock(holder, lock_range(holder, {20, 30}), kMore) == Status::released);
  let_time_pass();
  CHECK(stage() == Stage::lease);
  unlock(holder, journal);
  let_time_pass();
  CHECK(stage() == Stage::repair);
  CHECK(is_free("journal"));
  CHECK(lock_range(holder, {19, 30}).status == Status::queued);
}

TEST_CASE_FIXTURE(AbortRig, "an owner that delays a repair for a whole lease stops waiting") {
  const Reply journal = as_owner(1, "journal");
  const Reply block = as_owner(2, "block");
  REQUIRE(as_owner(1, "block").status == Status::queued);
  REQUIRE(as_owner(3, "block").status == Status::queued);
  unlock(holder, block, kAborted | kMore);
  CHECK(state.locks().waiters() == 2);
  let_time_pass();
  CHECK(state.locks().waiters() == 1);
  unlock(holder, journal, kAborted);
  let_time_pass();
  CHECK(locks_of_only_failure() == 2);
  CHECK(stage() == Stage::repair);
}

TEST_CASE_FIXTURE(AbortRig, "an owner that delays a repair loses its conversion, not its lock") {
  const Reply block = as_owner(2, "block");
  liblock::operations::Acquire request{"disk", "block", Mode::nl};
  request.owner = dlm::Owner{1};
  const Reply converting = ask(holder, request);
  as_owner(1, "journal");
  REQUIRE(ask(holder, liblock::operations::Convert{converting.request, Mode::ex}).status ==
          Status::queued);
  unlock(holder, block, kAborted | kMore);
  CHECK(state.locks().waiters() == 1);
  let_time_pass();
  CHECK(state.locks().waiters() == 0);
  CHECK(unlock(holder, converting, kMore) == Status::released);
}

TEST_CASE_FIXTURE(AbortRig, "an owner that delays a repair is found among many locks and waits") {
  const Reply block = as_owner(2, "block");
  const std::size_t many = state.limits().purge_step + 1;
  SUBCASE("other owners hold many locks") {
    for (std::size_t i = 0; i < many; ++i)
      REQUIRE(as_owner(3, std::to_string(i)).status == Status::granted);
  }
  SUBCASE("many owners wait, and hold nothing") {
    for (std::size_t i = 0; i < many; ++i)
      REQUIRE(as_owner(3 + i, "block").status == Status::queued);
  }
  SUBCASE("the owner has many waits that are exempt from the detection") {
    for (std::size_t i = 0; i < many; ++i) {
      REQUIRE(as_owner(1, "block", base::lock_flag::no_deadlock_wait).status == Status::queued);
    }
  }
  const std::size_t harmless_waits = state.locks().waiters();
  as_owner(1, "journal");
  REQUIRE(as_owner(1, "block").status == Status::queued);
  unlock(holder, block, kAborted | kMore);
  let_time_pass();
  CHECK(state.locks().waiters() == harmless_waits);
}

TEST_CASE_FIXTURE(AbortRig, "a recovery request passes waiters, but no lock [safety rule 128]") {
  lock_range(holder, {100, 200});
  close(holder, Close::Cause::exited);
  Client backup = program(kOne);
  CHECK(lock_range(backup, {}, Mode::pr).status == Status::queued);
  CHECK(lock_range(root, {0, 10}, Mode::ex, true).status == Status::granted);
  CHECK(lock_range(root, {150, 160}, Mode::ex, true).status == Status::queued);
  CHECK(lock_range(root, {20, 30}).status == Status::queued);
}

}  // namespace
}  // namespace lockd
