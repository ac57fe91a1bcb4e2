// A daemon vouches for exactly those of its holders that can no longer write.
#include "tests/unit/lockd/clients/recovery_rig.h"

namespace lockd::test {
namespace {

using base::NoteState;

TEST_CASE("a note proves what its state and the lockspace's options allow [safety rule 133]") {
  for (const bool trusts : {false, true}) {
    for (const bool exits : {false, true}) {
      for (const NoteState state :
           {NoteState::unknown, NoteState::received, NoteState::ends_at_exit, NoteState::job_ended,
            NoteState::stopped}) {
        CAPTURE(trusts);
        CAPTURE(exits);
        CAPTURE(state);
        RecoveryRig rig(
            base::RetainingLockspace{.name = "default", .repair = true, .trust_exits = trusts});
        RecoveryRig::Program program = rig.run(state);
        rig.take_away();
        if (exits) program.note.reset();
        rig.bring_back();
        const bool has_ended =
            state == NoteState::job_ended || (state == NoteState::ends_at_exit && exits);
        CHECK(rig.failure().harmless == (state == NoteState::stopped || (trusts && has_ended)));
      }
    }
  }
}

TEST_CASE("lost and copied notes prove nothing [safety rules 131, 133]") {
  RecoveryRig rig;
  const auto before_the_grant = rig.host().copy();
  const RecoveryRig::Program program = rig.run();
  const auto restore = [&](const auto& folder) {
    rig.take_away();
    rig.host().folder = folder;
    rig.bring_back();
  };
  SUBCASE("the folder is deleted") {
    restore(std::nullopt);
  }
  SUBCASE("an earlier copy is restored") {
    restore(before_the_grant);
  }
  SUBCASE("a later copy is restored") {
    restore(rig.host().copy());
  }
  SUBCASE("the folder is deleted while the daemon runs") {
    rig.cluster.form({0, 2});
    rig.cluster.form({RecoveryRig::kHost});
    rig.cluster.pass(3s);
    rig.host().folder.reset();
    rig.host().is_full = true;
    rig.cluster.form_all();
  }
  SUBCASE("the folder is deleted, and no note can be written") {
    rig.host().is_full = true;
    restore(std::nullopt);
  }
  SUBCASE("the folder is deleted from a disk, which has no markers") {
    rig.host().in_memory = false;
    restore(std::nullopt);
  }
  SUBCASE("only the note is deleted while the daemon runs") {
    rig.host().remove_note({program.welcome.session, "default"});
    rig.pass(10s);
    REQUIRE(rig.failure().stage == base::FailureStage::fencing);
    CHECK_FALSE(rig.failure().harmless);
    return;  // After a cold start, nothing shows that the note has existed.
  }
  rig.pass(3s);
  CHECK_FALSE(rig.failure().harmless);
  rig.start_cold();
  CHECK(rig.failure().awaited == std::vector{RecoveryRig::kHostId});
}

TEST_CASE("a new boot id needs a machine id and an unlocked note [safety rule 133]") {
  for (const bool has_id : {false, true}) {
    for (const bool is_faked : {false, true}) {
      RecoveryRig rig(std::nullopt);
      if (!has_id) rig.machine_ids[RecoveryRig::kHost] = 0;
      rig.start_cold();
      REQUIRE(rig.mark(RecoveryRig::recipe()).empty());
      const RecoveryRig::Program program = rig.run(NoteState::received);
      rig.take_away();
      is_faked ? void(++rig.host().boot) : rig.host().reboot();
      rig.bring_back();
      CHECK(rig.failure().harmless == (has_id && !is_faked));
    }
  }
}

TEST_CASE("a grant that was never reported needs no fencing [safety rule 133]") {
  RecoveryRig rig;
  const Holder first = rig.hold(0, "a");
  rig.open(RecoveryRig::kHost).client->acquire("a");
  rig.cluster.standing_still = {RecoveryRig::kHost};
  RightsRig::give(*first.client, first.lock);
  rig.take_away();
  rig.cluster.standing_still.clear();
  REQUIRE_FALSE(rig.failure().harmless);
  rig.bring_back();
  CHECK(rig.failure().harmless);
}

TEST_CASE("a cold start waits until each machine has accounted for its holders [safety rule 134]") {
  for (const bool repair : {false, true}) {
    base::RetainingLockspace options = RecoveryRig::recipe();
    options.repair = repair;
    RecoveryRig rig(options);
    const std::uint64_t early_ticket = rig.listing().ticket;
    RecoveryRig::Program program = rig.run();
    rig.start_cold();
    rig.start_cold();
    CHECK(rig.confirm_fencing(early_ticket) == protocol::Answer::not_found);
    CHECK(rig.failure().awaited == std::vector{RecoveryRig::kHostId});
    CHECK(rig.failure().targets == RecoveryRig::Targets{{RecoveryRig::kHostId, true}});

    liblock::operations::Acquire recovery{"default", "a", dlm::Mode::ex};
    recovery.recovery = true;
    CHECK(rig.order(recovery) == protocol::Answer::busy);
    using liblock::operations::Recover;
    CHECK(rig.order(Recover{"default", rig.failure().id, Recover::Step::finish}) ==
          protocol::Answer::busy);

    SUBCASE("the holder exits") {
      program.note.reset();
    }
    SUBCASE("the machine is fenced") {
      CHECK(rig.confirm_fencing(rig.listing().ticket) == protocol::Answer::done);
    }
    SUBCASE("the machine reboots") {
      rig.take_away();
      rig.host().reboot();
      rig.bring_back();
    }
    rig.pass(1s);
    CHECK(rig.listing().failures.size() == (repair ? 1 : 0));
    CHECK(rig.order(recovery) == protocol::Answer::granted);
  }
}

TEST_CASE("other lockspaces need a person after a cold start [safety rule 134]") {
  RecoveryRig rig(base::RetainingLockspace{.name = "default", .trust_exits = true});
  rig.start_cold();
  CHECK(rig.failure().stage == base::FailureStage::fencing);
  CHECK(rig.failure().targets.empty());
}

TEST_CASE("only complete notes account for a machine [safety rules 131, 134]") {
  RecoveryRig rig(std::nullopt);
  SUBCASE("a machine without an id") {
    rig.machine_ids[RecoveryRig::kHost] = 0;
  }
  SUBCASE("a folder on a disk") {
    rig.host().in_memory = false;
  }
  rig.start_cold();
  REQUIRE(rig.mark(RecoveryRig::recipe()).empty());
  rig.start_cold();
  CHECK(rig.failure().awaited == std::vector{RecoveryRig::kHostId});
}

TEST_CASE("no marker hides a holder that has no note [safety rule 131]") {
  RecoveryRig rig;
  RecoveryRig::Program program;
  SUBCASE("the file system is full") {
    rig.host().is_full = true;
    program = rig.run();
  }
  SUBCASE("the lock is older than the mark") {
    REQUIRE(rig.mark(RecoveryRig::recipe(), false).empty());
    program = rig.run();
    REQUIRE(rig.mark(RecoveryRig::recipe()).empty());
    CHECK(rig.passed != nullptr);
  }
  SUBCASE("the folder is deleted") {
    program = rig.run();
    rig.host().folder.reset();
  }
  SUBCASE("the folder is deleted, and the disk is from an earlier boot that made no record") {
    program = rig.run();
    rig.host().folder.reset();
    rig.host().boot_on_disk.reset();
  }
  SUBCASE("the disk is from an earlier boot, and the marker is gone") {
    rig.host().is_full = true;
    program = rig.run();
    rig.host().is_full = false;
    rig.host().boot_on_disk = 1;
  }
  rig.start_cold();
  CHECK(rig.failure().awaited == std::vector{RecoveryRig::kHostId});
}

TEST_CASE("notes go with their sessions and failures [safety rule 131]") {
  RecoveryRig rig;
  const RecoveryRig::Program closes = rig.run();
  const RecoveryRig::Program fails = rig.run();
  closes.client->send(protocol::Close{});
  rig.pass(3s);
  CHECK(rig.host().open_folder().value().notes ==
        std::vector<base::NoteName>{{fails.welcome.session, "default"}});
  rig.confirm_fencing(rig.listing().ticket);
  rig.pass(1s);
  CHECK(rig.host().open_folder().value().notes.empty());
}

}  // namespace
}  // namespace lockd::test
