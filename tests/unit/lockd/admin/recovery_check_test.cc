// When `lockctl recover` refuses.
#include "lockd/admin/recovery_check.h"

#include <doctest/doctest.h>

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("recover refuses while it hears a lost node or any majority [safety rule 82]") {
  using base::NodeId;
  using Heard = liblock::protocol::OutsiderState;
  RecoveryCheck check;
  for (std::uint32_t node = 1; node <= 5; ++node) check.votes[NodeId{node}] = 1;
  check.survivors = {NodeId{1}, NodeId{2}};
  const auto refuses = [&](std::uint32_t node, Heard state, base::Duration ago = 1s) {
    return !check.objection({false, {NodeId{1}}, {{NodeId{node}, ago, state}}}, 2s).empty();
  };
  for (const Heard state : {Heard::recovering, Heard::no_quorum, Heard::quorum}) {
    CHECK(refuses(3, state));
    CHECK(refuses(9, state));  // It was added while this node was away.
    CHECK_FALSE(refuses(3, state, 3s));
    CHECK(refuses(2, state) == (state == Heard::quorum));
  }
  CHECK_FALSE(refuses(3, Heard::no_cluster));
  CHECK_FALSE(check.objection({true, {}, {}}, 0s).empty());
  CHECK_FALSE(check.objection({false, {NodeId{3}}, {}}, 0s).empty());
  check.votes[NodeId{1}] = 3;
  CHECK_FALSE(check.objection({}, 0s).empty());
}

TEST_CASE("a single survivor of a blocked cluster can recover although it is a majority") {
  using base::NodeId;
  RecoveryCheck check{{{NodeId{1}, 2}, {NodeId{2}, 1}}, {NodeId{1}}};
  CHECK_FALSE(check.objection({false, {NodeId{1}}, {}, false}, 0s).empty());
  CHECK(check.objection({false, {NodeId{1}}, {}, true}, 0s).empty());
  CHECK_FALSE(check.objection({false, {NodeId{1}, NodeId{2}}, {}, true}, 0s).empty());
  check.survivors.insert(NodeId{2});
  CHECK_FALSE(check.objection({false, {NodeId{1}}, {}, true}, 0s).empty());
}

}  // namespace
}  // namespace lockd::test
