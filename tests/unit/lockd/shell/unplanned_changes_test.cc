#include "lockd/shell/ring/unplanned_changes.h"

#include <doctest/doctest.h>

#include <initializer_list>
#include <utility>
#include <vector>

namespace lockd {
namespace {

TEST_CASE("a ring change is unplanned only if a fault has caused it") {
  using Event = evs::TraceEvent;
  using Why = evs::Reason;
  using RingStep = std::pair<Event, Why>;
  evs::FlightRecorder recorder;
  UnplannedChanges changes;
  std::vector<base::NodeId> nodes = {base::NodeId{1}, base::NodeId{2}};
  base::RingId ring;
  const auto counted = [&](std::initializer_list<RingStep> steps) {
    ++ring.sequence;
    for (const auto& [event, why] : steps)
      recorder.record({}, {event, ring, 0, 0, why, {base::NodeId{2}, {}}});
    recorder.record({}, {Event::install_regular, ring});
    const std::uint64_t before = changes.count();
    changes.update(recorder, nodes);
    return changes.count() - before;
  };
  const RingStep departs{Event::member_departed, Why::none};
  const RingStep returns{Event::member_joined, Why::started_again};
  const RingStep rumour{Event::candidate_failed, Why::told};

  CHECK(counted({{Event::enter_gather, Why::asked}}) == 0);
  CHECK(counted({{Event::enter_gather, Why::join_came}}) == 0);
  CHECK(counted({{Event::enter_gather, Why::token_lost}}) == 1);
  CHECK(counted({{Event::token_awaited, Why::none}}) == 1);
  CHECK(counted({{Event::candidate_failed, Why::silent}}) == 1);

  CHECK(counted({rumour, departs}) == 0);
  CHECK(counted({rumour, departs, returns}) == 1);
  CHECK(counted({rumour, {Event::link_lossy, Why::none}, departs}) == 1);
  CHECK(counted({returns}) == 1);
  CHECK(counted({{Event::token_awaited, Why::none}, rumour, departs}) == 1);
  CHECK(counted({returns}) == 1);
  CHECK(counted({{Event::candidate_failed, Why::started_anew}, departs, returns}) == 1);

  CHECK(counted({{Event::candidate_failed, Why::said_so}, departs}) == 0);
  CHECK(counted({returns}) == 0);

  nodes.pop_back();
  CHECK(counted({{Event::candidate_failed, Why::nodes_changed}, departs}) == 0);
}

}  // namespace
}  // namespace lockd
