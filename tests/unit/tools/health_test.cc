// How lockctl and the metrics show links and nodes on probation.
#include "liblock/reports/health.h"

#include <doctest/doctest.h>

#include "liblock/reports/members.h"
#include "liblock/reports/status.h"
#include "lockd/web/metrics.h"
#include "tests/unit/has.h"

namespace liblock::reports {
namespace {

using namespace std::chrono_literals;

protocol::Health health_with_a_sick_node() {
  protocol::Health health;
  health.links = {{base::NodeId{2}, protocol::LinkGrade::steady, 0, 1, 210us, false},
                  {base::NodeId{3}, protocol::LinkGrade::poor, 75, {}, {}, false}};
  health.probation = {
      {base::NodeId{3}, "bad_links", "it was sick", 2, 4200ms, 8s, base::NodeId{2}}};
  return health;
}

MemberList members_with(const protocol::Health& health) {
  MemberList list{std::vector<protocol::Member>(3), {}, {}, health};
  for (std::uint32_t i = 0; i < 3; ++i) list.members[i].node = base::NodeId{i + 1};
  return list;
}

const std::string kProbationNote =
    "node 3 has been on probation for 4.2s because it was sick. It has relapsed 2 times. It can "
    "rejoin 8s after its link to node 2 recovers.\n";

TEST_CASE("status and why end with the links and the nodes on probation") {
  const std::string expected =
      "\nLINK TO  GRADE   LOSS IN  LOSS OUT  ROUND TRIP\n"
      "node 2   steady  0%       1%        210us\n"
      "node 3   poor    75%      -         -\n" +
      kProbationNote;
  FullStatus full;
  full.health = health_with_a_sick_node();
  CHECK(text_of(full).ends_with(expected));
  full.only_ring = true;
  CHECK(has(text_of(full), expected));
  CHECK(text_of(Reasons{{}, {}, {}, full.health}).ends_with(expected));
}

TEST_CASE("members adds the links below its table, whose columns scripts may rely on") {
  const protocol::Health health = health_with_a_sick_node();
  CHECK(text_of(members_with(health)) == text_of(members_with({})) + health_section(health));
  CHECK(has(text_of(members_with(health)), kProbationNote));
}

TEST_CASE("the note on a probation says what the node still waits for") {
  protocol::Health health = health_with_a_sick_node();
  protocol::PeerProbation& probation = health.probation[0];
  probation.relapses = 1;
  probation.blocked_by = {};
  CHECK(health_notes(health).ends_with(". It has relapsed once. It can rejoin in 8s.\n"));
  probation.relapses = 0;
  probation.remaining = 0s;
  CHECK(health_notes(health).ends_with("because it was sick.\n"));
  probation.blocked_by = base::NodeId{1};
  CHECK(health_notes(health).ends_with("sick. It can rejoin when its link to node 1 recovers.\n"));
}

TEST_CASE("a node with different time-outs is named") {
  protocol::Health health = health_with_a_sick_node();
  CHECK_FALSE(has(health_notes(health), "time-outs"));
  health.links[0].other_timeouts = true;
  CHECK(has(health_notes(health), "node 2 uses different time-outs. Set the same [timing]"));
}

TEST_CASE("status, members and why give programs the same links and probation") {
  FullStatus full;
  full.health = health_with_a_sick_node();
  for (const std::string& text : {json_of(full), json_of(members_with(full.health)),
                                  json_of(Reasons{{}, {}, {}, full.health})}) {
    const Json answer = Json::parse(text);
    CHECK(answer["links"] == Json::parse(R"([
        {"node": 2, "grade": "steady", "loss_in_percent": 0, "loss_out_percent": 1,
         "round_trip_seconds": 0.00021, "other_timeouts": false},
        {"node": 3, "grade": "poor", "loss_in_percent": 75, "loss_out_percent": null,
         "round_trip_seconds": null, "other_timeouts": false}])"));
    CHECK(answer["probation"] == Json::parse(R"([
        {"node": 3, "reason": "bad_links", "why": "it was sick", "relapses": 2,
         "elapsed_seconds": 4.2, "remaining_seconds": 8.0, "blocked_by": 2}])"));
  }
}

TEST_CASE("the metrics have each link and each probation, and omit unknown values") {
  lockd::web::Reading reading;
  reading.status.emplace().health = health_with_a_sick_node();
  const std::string text = lockd::web::metrics_of(reading);
  for (const std::string line : {
           R"(link_grade{member="3"} 1)",
           R"(link_loss_ratio{member="2",direction="out"} 0.01)",
           R"(link_loss_ratio{member="3",direction="in"} 0.75)",
           R"(link_round_trip_seconds{member="2"} 0.00021)",
           R"(member_on_probation{member="2"} 0)",
           R"(member_on_probation{member="3"} 1)",
           R"(probation_elapsed_seconds{member="3",reason="bad_links"} 4.2)",
           R"(probation_remaining_seconds{member="3"} 8)",
           R"(probation_relapses{member="3"} 2)",
       }) {
    CAPTURE(line);
    CHECK(has(text, "\nringlock_" + line + "\n"));
  }
  CHECK_FALSE(has(text, R"(member="3",direction="out")"));
  CHECK_FALSE(has(text, R"(link_round_trip_seconds{member="3"})"));
}

TEST_CASE("nothing is shown about links if the daemon sends no heartbeats") {
  CHECK_FALSE(has(text_of(FullStatus{}), "LINK TO"));
  CHECK_FALSE(has(text_of(members_with({})), "LOSS"));
  CHECK(Json::parse(json_of(FullStatus{}))["links"] == Json::array());
  lockd::web::Reading reading;
  reading.status.emplace();
  CHECK_FALSE(has(lockd::web::metrics_of(reading), "ringlock_link_"));
}

}  // namespace
}  // namespace liblock::reports
