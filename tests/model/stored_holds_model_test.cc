#include "tests/model/stored_holds_model.h"

#include <doctest/doctest.h>

namespace model::holds {
namespace {

TEST_CASE("a confirmed hold survives and a confirmed end stays, in every state of the model") {
  const Verdict verdict = explore(Flaw::none, 3);
  MESSAGE(verdict.states, " states");
  CHECK(verdict.fault == "");
}

TEST_CASE("the model needs each of its rules") {
  for (const Flaw flaw :
       {Flaw::one_disk_confirms, Flaw::end_confirmed_at_once, Flaw::reported_before_written,
        Flaw::wanted_set_ignored, Flaw::members_change_at_once, Flaw::any_log_restores,
        Flaw::versions_start_again}) {
    CAPTURE(flaw);
    CHECK(explore(flaw, 3).fault != "");
  }
}

}  // namespace
}  // namespace model::holds
