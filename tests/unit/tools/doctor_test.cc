// What `lockctl doctor` finds, and the file of `lockctl export`.
#include "tools/lockctl/doctor/diagnosis.h"

#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "tests/unit/has.h"
#include "tools/lockctl/ask/settings.h"

namespace tools::lockctl {
namespace {

Examination three_healthy_nodes() {
  Examination seen;
  protocol::Status& status = seen.status.status;
  status.primary = true;
  status.state = "active";
  status.votes = 3;
  status.quorum = 2;
  status.lease = std::chrono::seconds(2);
  status.counters = {{"disk_sync_microseconds", 500'000}, {"agent_certificate_expires", 1'209'600}};
  seen.members.cluster.emplace().format = base::kOldestFormat;
  seen.members.cluster->version = 1;
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    protocol::Member& member = seen.members.members.emplace_back();
    protocol::ClusterNode& node = seen.members.cluster->nodes.emplace_back();
    member.node = node.node = protocol::NodeId{id};
    member.votes = 1;
    member.state = protocol::MemberState::active;
    node.member = node.has_disk = true;
    node.program = "1.0";
  }
  seen.status.health.links.emplace_back().loss_in_percent = 10;
  return seen;
}

TEST_CASE("the doctor hints at long leases, and warns only of a limit that differs") {
  using std::chrono::seconds;
  Examination seen = three_healthy_nodes();
  seen.leases.node_lease = seen.leases.configured_limit = seen.leases.limit = seconds(2);
  CHECK(diagnose(seen).hints.empty());
  seen.leases.per_session = true;
  CHECK(diagnose(seen).hints.size() == 1);
  CHECK(diagnose(seen).worst() == Severity::ok);
  CHECK(text_of(diagnose(seen)).starts_with("ok: no problems were found\nhint: "));
  seen.leases.limit = seconds(5);
  CHECK(diagnose(seen).worst() == Severity::warning);
  seen.leases.configured_limit = seconds(5);
  CHECK(text_of(diagnose(seen)) == "ok: no problems were found\n");
}

TEST_CASE("the doctor finds each fault, and nothing else") {
  CHECK(diagnose(three_healthy_nodes()).worst() == Severity::ok);
  struct Case {
    std::string checks;
    const char* words;
    std::function<void(Examination&)> harm;
  };
  const std::vector<Case> cases = {
      {"quorum ", "critical: this node grants no locks",
       [](Examination& seen) { seen.status.status.primary = false; }},
      {"members votes ", "if node 1 or node 2 fails",
       [](Examination& seen) {
         seen.members.members[2].state = protocol::MemberState::absent;
         seen.members.cluster->nodes[2].program = "0.9";
         seen.status.health.links[0].loss_in_percent = 100;
         seen.status.status.votes = 2;
       }},
      {"votes votes ", "members replace 3",
       [](Examination& seen) {
         seen.members.cluster->nodes[2].has_disk = false;
         seen.status.status.votes = 2;
       }},
      {"votes ", "if node 1 fails",
       [](Examination& seen) {
         seen.members.members[0].votes = seen.status.status.quorum = 3;
         seen.status.status.votes = 5;
       }},
      {"two_clusters ", "critical: this node hears a second cluster",
       [](Examination& seen) {
         seen.status.status.counters.push_back({"other_cluster_heard", 1});
       }},
      {"", "hint: the fencing tokens are 1 s ahead",
       [](Examination& seen) {
         seen.status.status.counters.push_back({"tokens_ahead_seconds", 1});
       }},
      {"disk ", "faster one", [](Examination& seen) { ++seen.status.status.counters[0].value; }},
      {"links ", "loses 11 %",
       [](Examination& seen) { seen.status.health.links[0].loss_out_percent = 11; }},
      {"links ", "link 2 to node 3",
       [](Examination& seen) {
         seen.status.status.counters.push_back({"broken_link_of_node_3", 2});
       }},
      {"distance ", "set lease_ms = 2500",
       [](Examination& seen) {
         seen.status.status.counters.push_back({"lease_needed_ms", 2500});
       }},
      {"packet_size ", "large datagrams",
       [](Examination& seen) { seen.status.narrow_paths.emplace_back(); }},
      {"configuration ", "different time-outs",
       [](Examination& seen) { seen.status.health.links[0].other_timeouts = true; }},
      {"configuration ", "reload",
       [](Examination& seen) {
         seen.status.status.counters.push_back({"reload_failed", 1});
       }},
      {"versions ", "1.0, 1.1",
       [](Examination& seen) { seen.members.cluster->nodes[1].program = "1.1"; }},
      {"certificates ", "13 days left", [](Examination& seen) { seen.now = 1; }},
      {"clock ", "NTP", [](Examination& seen) { seen.clock_is_synchronised = false; }},
  };
  for (const Case& one : cases) {
    Examination seen = three_healthy_nodes();
    one.harm(seen);
    const Diagnosis diagnosis = diagnose(seen);
    std::string checks;
    for (const Finding& finding : diagnosis.findings) checks += finding.check + " ";
    CHECK(checks == one.checks);
    CHECK_MESSAGE(has(text_of(diagnosis), one.words), text_of(diagnosis));
  }
}

Examination three_inspected_nodes() {
  Examination seen = three_healthy_nodes();
  seen.status.status.node = protocol::NodeId{1};
  for (const protocol::Member& member : seen.members.members)
    seen.inspected.push_back({member.node});
  return seen;
}

TEST_CASE("the doctor names a member only if it is far from all others") {
  // The arguments are the round trips in milliseconds between nodes 1 and 2, 1 and 3, and 2 and 3.
  const auto report = [](int one_two, int one_three, int two_three) {
    Examination seen = three_inspected_nodes();
    const auto add = [&](std::size_t from, std::uint32_t to, int milliseconds) {
      protocol::PeerLink& link = seen.inspected[from - 1].facts.links.emplace_back();
      link.node = protocol::NodeId{to};
      if (milliseconds >= 0) link.round_trip = std::chrono::milliseconds(milliseconds);
    };
    add(1, 2, one_two);
    add(1, 3, one_three);
    add(2, 3, two_three);
    CHECK(diagnose(seen).worst() == Severity::ok);
    return text_of(diagnose(seen));
  };
  CHECK(has(report(2, 75, 70), "hint: node 3 sets the pace"));
  CHECK(has(report(2, 75, 70), "takes 70 ms"));
  CHECK(has(report(20, 20, 10), "hint: node 1 sets the pace"));
  CHECK(!has(report(1, 19, 19), "pace"));
  CHECK(!has(report(40, 70, 70), "pace"));
  CHECK(!has(report(2, 70, 2), "pace"));
  CHECK(!has(report(70, -1, -1), "pace"));
}

TEST_CASE("the doctor judges the counters and the clock of another node") {
  CHECK(text_of(diagnose(three_inspected_nodes())) == "ok: no problems were found\n");
  for (const char* name : {"disk_probe_failing", "disk_sync_microseconds", "reload_failed",
                           "other_cluster_heard", "agent_certificate_expires",
                           "broken_link_of_node_2", "datagram_bytes_lost_to_node_2_by_link_1"}) {
    Examination seen = three_inspected_nodes();
    seen.inspected[2].facts.counters = {{name, 1}};
    const Diagnosis diagnosis = diagnose(seen);
    REQUIRE(diagnosis.findings.size() == 1);
    CHECK(value(diagnosis.findings[0].node) == 3);
  }
  Examination seen = three_inspected_nodes();
  seen.inspected[1].facts.clock_is_synchronised = false;
  CHECK(has(text_of(diagnose(seen)), "not synchronised on node 2"));
}

TEST_CASE("the doctor shows the progress of a node that loads the table") {
  Examination seen = three_inspected_nodes();
  seen.status.status.counters.push_back({"snapshot_bytes_loaded", 2048});
  CHECK(has(text_of(diagnose(seen)), "loading the lock table, and has received 2 KiB"));
}

TEST_CASE("the doctor does not vouch for a node that it has not checked") {
  Examination seen = three_healthy_nodes();
  seen.unchecked = {{protocol::NodeId{2}, UncheckedNode::Reason::permission, "why"}};
  CHECK(diagnose(seen).worst() == Severity::ok);
  CHECK(text_of(diagnose(seen)).starts_with("incomplete: "));
  CHECK(has(text_of(diagnose(seen)), "not checked: node 2: why\n"));
  seen.unchecked[0].reason = UncheckedNode::Reason::no_answer;
  CHECK(diagnose(seen).worst() == Severity::warning);
}

TEST_CASE("the doctor recommends a recovery only where it can work") {
  Examination seen = three_inspected_nodes();
  seen.status.status.primary = false;
  seen.status.status.votes = 1;
  seen.members.cluster->nodes[1].has_disk = false;
  seen.members.members[2].state = protocol::MemberState::absent;
  seen.members.cluster->nodes[2].program = "0.11.0";
  seen.members.cluster->format = base::kOldestFormat + 1;
  CHECK(has(text_of(diagnose(seen)), "\"lockctl recover 1\""));
  CHECK_FALSE(has(text_of(diagnose(seen)), "lockctl members"));
  SUBCASE("a witness cannot survive alone") {
    seen.members.members[0].witness = true;
  }
  SUBCASE("the absent node is running") {
    seen.outsiders = {{protocol::NodeId{3}}};
    CHECK(has(text_of(diagnose(seen)), "downgraded"));
    seen.members.cluster->format = base::kOldestFormat;
    CHECK_FALSE(has(text_of(diagnose(seen)), "downgraded"));
  }
  CHECK_FALSE(has(text_of(diagnose(seen)), "lockctl recover"));
}

TEST_CASE("the doctor names a running member whose lockd is older than 0.11.0") {
  Examination seen = three_healthy_nodes();
  seen.members.members[2].state = protocol::MemberState::absent;
  seen.members.cluster->nodes[2].program = "0.10.0";
  CHECK_FALSE(has(text_of(diagnose(seen)), "0.10.0"));
  seen.outsiders = {{protocol::NodeId{3}}};
  CHECK(has(text_of(diagnose(seen)), "warning: node 3 runs lockd 0.10.0, which is no longer"));
  CHECK(has(text_of(diagnose(seen)), "lockd init --migrate"));
  CHECK_FALSE(has(text_of(diagnose(seen)), "is absent"));

  // Only the daemon knows that a node of version 0.11.0 uses an older format.
  seen.members.cluster->nodes[2].program = "0.11.0";
  seen.status.advice = "the advice of the daemon";
  CHECK(has(text_of(diagnose(seen)), "node 3 is absent\n  what to do: the advice of the daemon"));
  seen.members.members[2].state = protocol::MemberState::active;
  CHECK(has(text_of(diagnose(seen)), "hint: the advice of the daemon\n"));
}

TEST_CASE("the doctor warns when lockd 0.11.0 runs a cluster below format 13") {
  Examination seen = three_healthy_nodes();
  seen.status.status.daemon = "0.11.0";
  seen.status.status.counters.push_back({"outdated_format", 12});
  seen.members.cluster->format = 12;
  seen.members.cluster->nodes[2].program = "0.10.0";
  const std::string text = text_of(diagnose(seen));
  CHECK(has(text, "warning: the cluster still uses format 12"));
  CHECK(has(text, "node 3 runs lockd 0.10.0"));
  CHECK(has(text, "\"lockctl format confirm\""));
  CHECK_FALSE(has(text, "--migrate"));
}

TEST_CASE("an export keeps every byte, and a damaged one is refused") {
  using Who = base::AccessRule::Who;
  const Settings settings{
      "demo 01",
      {{false, Who::user_at_agent, 1000, "web3", base::Access::read, "space", "a\"\xff*"},
       {true, Who::everyone, 0, "", base::Access::everything, "", "é\n"}},
      {{1, "db1"}},
      512};
  const std::string file = file_of(settings);
  CHECK(settings_in(file).value() == settings);
  for (std::size_t size = 0; size + 1 < file.size(); ++size)
    CHECK_FALSE(settings_in(file.substr(0, size)));
  const auto error_with = [&](const std::string& old, const std::string& other) {
    return settings_in(std::string(file).replace(file.find(old), old.size(), other)).error();
  };
  CHECK(has(error_with("export\": 1", "export\": 4"), "newer version"));
  CHECK(has(error_with("1000", "-1"), "id must be a whole number"));
  CHECK(has(error_with("512", "16385"), "up to 16384"));
  CHECK(has(error_with("\"read\"", "\"write\""), "what cannot be \"write\""));
  CHECK(has(error_with("web3", std::string(65, 'x')), "longer than 64"));
  CHECK(has(error_with("db1", "d b"), "not a valid node name"));
  CHECK(has(error_with("\"rules\"", "\"rulez\""), "'rules' not found"));
}

}  // namespace
}  // namespace tools::lockctl
