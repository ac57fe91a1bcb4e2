// How failures end [safety rules 103 to 106].
#include <doctest/doctest.h>

#include "tests/unit/lockd/state/retention_rig.h"

namespace lockd {
namespace {

using base::FailureStage;
namespace flag = base::lock_flag;
namespace operations = liblock::operations;

TEST_CASE_FIXTURE(RetentionRig, "a confirmation does not shorten the lease [safety rule 103]") {
  lock(holder, "a");
  close(holder, Close::Cause::lost);
  CHECK(state.lease_of(*state.find(last_failure())) == std::chrono::seconds(2));
  CHECK(recover(last_failure()) == Status::done);
  CHECK(!is_free("a"));
  let_time_pass();
  CHECK(is_free("a"));
}

TEST_CASE_FIXTURE(RetentionRig, "each further lost lock starts the wait again [safety rule 103]") {
  unlock(holder, lock(holder, "a"), flag::lost);
  const Mark first = mark_of({kOne, last_failure()});
  unlock(holder, lock(holder, "b"), flag::lost);
  apply(kTwo, Expire{first});
  CHECK(state.failures().all().size() == 1);
  CHECK(stage() == FailureStage::lease);
}

TEST_CASE_FIXTURE(RetentionRig, "a confirmation does not cover a later loss of the same holder") {
  unlock(holder, lock(holder, "a"), flag::lost);
  recover(last_failure());
  unlock(holder, lock(holder, "b"), flag::lost);
  let_time_pass();
  CHECK(is_free("a"));
  CHECK(!is_free("b"));
}

TEST_CASE_FIXTURE(RetentionRig, "a late confirmation frees no later failure [safety rule 104]") {
  lock(holder, "a");
  cut_off();
  let_time_pass();
  const std::uint64_t ticket = state.next_token();
  Client rebooted = program(kOne);
  lock(rebooted, "b");
  cut_off();
  SUBCASE("the second session has expired") {
    let_time_pass();
  }
  SUBCASE("it has not") {}
  CHECK(confirm_fencing(ticket) == Status::done);
  let_time_pass();
  CHECK(is_free("a"));
  CHECK(!is_free("b"));
  CHECK(confirm_fencing(ticket) == Status::not_found);
  CHECK(confirm_fencing(state.next_token() + 1) == Status::invalid);
}

TEST_CASE_FIXTURE(RetentionRig,
                  "fencing covers a session that has not expired, unless it resumes") {
  lock(holder, "a");
  CHECK(confirm_fencing(state.next_token()) == Status::not_found);
  cut_off();
  CHECK(confirm_fencing(state.next_token()) == Status::done);
  CHECK(!is_free("a"));
  bool resumes = false;
  SUBCASE("it stays away") {}
  SUBCASE("it resumes, and fails again") {
    resumes = resume(kOne, holder, 2) == Resumed::Outcome::resumed;
    REQUIRE(resumes);
    cut_off();
  }
  let_time_pass();
  CHECK(is_free("a") == !resumes);
}

TEST_CASE_FIXTURE(RetentionRig, "a machine behind an agent counts as itself [safety rule 104]") {
  for (const std::string name : {"web1", "web2", "caller:web1"}) {
    Client remote = program(kOne, kFirstUidOfAgents, name + ": writer");
    lock(remote, name);
  }
  Client local = program(kOne, 1000, "web1: only a label");
  lock(local, "local");
  cut_off();
  let_time_pass();
  confirm_fencing(state.next_token(), "web1");
  CHECK(is_free("web1"));
  CHECK(!is_free("local"));
  confirm_fencing(state.next_token());
  CHECK(is_free("local"));
  CHECK(!is_free("web2"));
  CHECK(confirm_fencing(state.next_token(), "caller:web1") == Status::not_found);
}

TEST_CASE_FIXTURE(RetentionRig,
                  "a confirmation covers one instance of an agent [safety rule 104]") {
  const std::vector<std::string> machines = {"web", "web/a", "web/b", "a"};
  for (const std::string& machine : machines) {
    Client remote = program(kOne, kFirstUidOfAgents, machine + ": writer");
    lock(remote, machine);
  }
  cut_off();
  let_time_pass();
  CHECK(confirm_fencing(state.next_token(), "web/c") == Status::not_found);
  for (const std::string& machine : machines) {
    CHECK(!is_free(machine));
    CHECK(confirm_fencing(state.next_token(), machine) == Status::done);
    CHECK(is_free(machine));
  }
}

TEST_CASE_FIXTURE(RetentionRig,
                  "a repair holds the locks until it releases them [safety rule 105]") {
  mark({"disk", false, true});
  const Reply old = lock(holder, "a");
  cut_off();
  let_time_pass();
  Client repairer = program(kTwo, 0);
  CHECK(adopt(repairer).status == Status::busy);
  CHECK(recover(last_failure(), Recover::Step::finish) == Status::busy);
  recover(last_failure(), Recover::Step::tokens_checked);
  CHECK(!is_free("a"));
  const Reply adopted = adopt(repairer);
  CHECK(adopted.token > old.token);
  CHECK(state.failures().all().empty());

  SUBCASE("the repairer exits") {
    close(repairer, Close::Cause::exited);
  }
  SUBCASE("it converts the lock and closes") {
    ask(repairer, operations::Convert{adopted.request, Mode::pw});
    close(repairer, Close::Cause::orderly);
  }
  SUBCASE("it withdraws the request without having seen the grant") {
    ask(repairer, operations::Release{adopted.request, {}, flag::force});
    recover(last_failure());
  }
  let_time_pass();
  CHECK(!is_free("a"));
  Client second = program(kTwo, 0);
  CHECK(unlock(second, adopt(second)) == Status::released);
  CHECK(is_free("a"));
}

TEST_CASE("a repair begins only when the failure has all its locks") {
  StateLimits limits;
  limits.purge_step = 1;
  RetentionRig rig(limits);
  rig.mark({"disk", false, true});
  for (const char* name : {"a", "b", "c", "d"}) rig.lock(rig.holder, name);
  rig.cut_off();
  rig.apply(kTwo, Expire{rig.mark_of(rig.holder)});
  rig.apply(kTwo, Purge{});
  rig.recover(rig.last_failure());
  CHECK(rig.stage() == FailureStage::lease);
  rig.purge();
  CHECK(rig.stage() == FailureStage::repair);
  CHECK(rig.state.locks().count_of(rig.last_failure()) == 4);
}

TEST_CASE_FIXTURE(RetentionRig, "an unknown failure, or one of another lockspace, is refused") {
  lock(holder, "a");
  close(holder, Close::Cause::lost);
  CHECK(recover(root.session) == Status::not_found);
  CHECK(ask(root, operations::Recover{"other", last_failure()}).status == Status::not_found);
}

TEST_CASE_FIXTURE(RetentionRig, "after a cold start only recovery gets locks [safety rule 106]") {
  const auto restart = [&] {
    state.start_cold(ring(5), state.next_token(), {});
    start();
    return last_failure();
  };
  const SessionId earlier = restart();
  const SessionId failure = restart();
  operations::Acquire check{"disk", "a"};
  check.recovery = true;
  std::vector<Reply> waiting{lock(holder, "a")};
  const Reply checking = ask(root, check);
  CHECK(checking.status == Status::queued);
  CHECK(recover(failure, Recover::Step::finish) == Status::busy);
  apply(kTwo, ColdEnd{ring(5)});
  const dlm::LockView granted = state.locks_of(root.session, 1).at(0);
  REQUIRE(granted.granted);
  ask(root, operations::Release{checking.request, granted.token});

  for (const base::LockFlags flags : {flag::no_order, flag::head_of_queue, flag::expedite})
    waiting.push_back(lock(holder, base::to_text(flags), Mode::nl, flags));
  waiting.push_back(ask(holder, operations::AcquireAll{0, {}, 0, {{"disk", "b"}}}));
  CHECK(acquire(holder, "in another lockspace").status == Status::granted);
  CHECK(recover(earlier, Recover::Step::finish) == Status::not_found);
  CHECK(stage() == FailureStage::fencing);
  SUBCASE("the holders are confirmed first") {
    recover(failure);
    CHECK(stage() == FailureStage::repair);
  }
  SUBCASE("one statement covers the holders and the data") {}
  let_time_pass();
  CHECK(!is_free("c"));
  CHECK(state.counts().waiting == waiting.size());

  CHECK(recover(failure, Recover::Step::finish) == Status::done);
  CHECK(is_free("c"));
  CHECK(state.counts().waiting == 0);
  CHECK(state.locks().locks() == waiting.size() + 1);
}

}  // namespace
}  // namespace lockd
