#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "liblock/reports/lists.h"
#include "liblock/reports/members.h"
#include "liblock/reports/status.h"
#include "liblock/reports/waiting_features.h"
#include "tests/unit/has.h"
#include "tests/unit/tools/shown_locks.h"
#include "tools/lockctl/ask/evs_text.h"
#include "tools/lockctl/ask/leader.h"
#include "tools/lockctl/ask/reports.h"

using namespace tools::lockctl;
using nlohmann::json;
using protocol::NodeId;

TEST_CASE("the status says in its first line whether locks are granted here") {
  FullStatus full;
  protocol::Status& status = full.status;
  status.cluster = "demo";
  status.node = NodeId{2};
  status.state = "active";
  status.primary = true;
  status.voter = true;
  status.ring.nonce = 0xfedcba9876543210;
  status.counters = {{"datagrams_dropped", 3}};
  CHECK(text_of(full).find("node 2 of cluster demo: active, in the primary component\n") == 0);
  const json answer = json::parse(json_of(full));
  CHECK(answer["primary"] == true);
  CHECK(answer["ring"]["nonce"] == "fedcba9876543210");
  CHECK(answer["counters"]["datagrams_dropped"] == 3);
  status.primary = false;
  CHECK(text_of(full).find(", no quorum\n") != std::string::npos);
}

namespace {

FullStatus a_ring() {
  FullStatus full;
  full.status.counters = {{"activations", 4},
                          {"ring_token_losses", 1},
                          {"ring_token_retransmissions", 6},
                          {"ring_packets_sent", 900},
                          {"ring_packets_retransmitted", 7}};
  protocol::RingStatus& ring = full.ring;
  ring.ring = {16, NodeId{1}, 0xab};
  ring.rotation = std::chrono::microseconds(150);
  ring.rotation_average = std::chrono::microseconds(210);
  ring.rotation_longest = std::chrono::milliseconds(3);
  ring.highest = 40;
  ring.received = 39;
  ring.stable = 30;
  ring.delivered = 38;
  ring.stored = 10;
  ring.waiting_messages = 2;
  ring.waiting_bytes = 300;
  ring.waiting_bytes_max = 4000;
  ring.waiting_datagrams = 1;
  ring.personal_window = 41;
  ring.rotation_window = 121;
  ring.accelerated_window = 21;
  ring.outstanding_max = 1025;
  ring.peers = {{NodeId{1}, 0xaa, true, false, 39, false, {}, 1},
                {NodeId{2}, 0xbb, false, false, 30, true, std::chrono::milliseconds(5), 2},
                {NodeId{3}, 0, false, true, 0, true, std::chrono::seconds(2), 0}};
  return full;
}

}  // namespace

TEST_CASE("the status tells how the ring is in a few lines") {
  const std::string text = text_of(a_ring());
  for (const char* line :
       {"ring      16.1:ab, operational: nodes 1 2, without 3\n",
        "token     210us per rotation, longest 3ms\n",
        "lost      1 token; retransmitted 6 tokens and 7 packets of 900\n",
        "windows   41 packets per visit, 21 of them after the token; 121 per rotation, 1025 not "
        "yet received by all\n",
        "queues    2 messages (300 bytes) for the token, 1 datagram for the socket; 10 packets "
        "kept\n",
        "keys      1: nodes 1; 2: nodes 2; not heard: 3\n"}) {
    CAPTURE(text);
    CHECK(text.find(line) != std::string::npos);
  }
  CHECK(text.find("activations") == std::string::npos);
  FullStatus forming = a_ring();
  forming.ring.state = protocol::RingState::gather;
  forming.counters = true;
  CHECK(text_of(forming).find("token     none: a new ring is being formed\n") != std::string::npos);
  CHECK(text_of(forming).find("activations                 4\n") != std::string::npos);
}

TEST_CASE("the status gives the lease limit and the real waits") {
  using namespace std::chrono_literals;
  FullStatus full;
  full.status.primary = true;
  CHECK_FALSE(has(text_of(full), "limit"));
  CHECK(json::parse(json_of(full))["leases"].is_null());

  full.leases = protocol::Leases{0, true, 2s, 15s, 15s, 2010ms, 60s, {}};
  CHECK(has(text_of(full),
            "limit     15s, the longest lease that a program can choose\n"
            "waits     2.01s for a failover with the node's lease, 1m0s for a cold start\n"));
  CHECK(json::parse(json_of(full))["leases"] == json{{"per_session", true},
                                                     {"node_lease_seconds", 2},
                                                     {"limit_seconds", 15},
                                                     {"configured_limit_seconds", 15},
                                                     {"failover_wait_seconds", 2.01},
                                                     {"cold_start_wait_seconds", 60}});
  full.leases->limit = 30s;
  CHECK(has(text_of(full), "can choose; this node's lease_max_ms is 15s\n"));
  full.leases->per_session = false;
  full.leases->limit = 2s;
  full.status.primary = false;
  CHECK(has(text_of(full), "limit     unknown without a quorum; this node's"));
}

TEST_CASE("the status lists what waits for the next format") {
  constexpr base::Feature kNext{base::kOldestFormat + 1, base::kOldestProtocolVersion, "next"};
  constexpr base::Feature kPresent{base::kOldestFormat, base::kOldestProtocolVersion, "present"};
  const std::vector<Improvement> all = {{kNext, "fix", "It waits."},
                                        {kPresent, "fix", "It works."}};
  protocol::Status status;
  CHECK(waiting_features_text(status, all).empty());
  status.counters = {{"outdated_format", base::kOldestFormat}, {"format_held", 1}};
  CHECK(has(waiting_features_text(status, all), "holds the cluster at format 13"));
  CHECK(has(waiting_features_text(status, all), "It waits."));
  CHECK_FALSE(has(waiting_features_text(status, all), "It works."));
  CHECK(waiting_features_json(status, all)["pending"][0]["needs_format"] == 14);
  CHECK(has(waiting_features_text(status, {}), "holds the cluster format"));
  CHECK(waiting_features_json(status, {}).dump() == R"({"held":true,"pending":[]})");
}

TEST_CASE("the status says when lockd 0.11.0 runs a cluster below format 13") {
  FullStatus full;
  full.status.primary = true;
  full.status.daemon = "0.11.0";
  full.status.counters = {{"outdated_format", 12}};
  CHECK(has(text_of(full), "the cluster still uses format 12"));
  CHECK(has(text_of(full), "\"lockctl format confirm\""));
  SUBCASE("the format is supported") {
    full.status.counters[0].value = base::kOldestFormat;
  }
  SUBCASE("a current daemon is founding a cluster") {
    full.status.daemon = "0.12.0";
  }
  CHECK_FALSE(has(text_of(full), "still uses format"));
}

TEST_CASE("the ring in detail is a line for each node, and the counters of the ring") {
  FullStatus full = a_ring();
  full.only_ring = true;
  const std::string text = text_of(full);
  CAPTURE(text);
  CHECK(text.find("order    packets to 40 known, 39 received, 38 delivered, 30 stable\n") !=
        std::string::npos);
  CHECK(text.find("NODE          STATE   ACKNOWLEDGED  BEHIND  HEARD    KEY  INCARNATION\n"
                  "1 (this one)  member  39            1       -        1    aa\n"
                  "2             member  30            10      5ms ago  2    bb\n"
                  "3             barred  -             -       2s ago   -    -\n") !=
        std::string::npos);
  CHECK(text.find("ring_token_losses") != std::string::npos);
  CHECK(text.find("activations") == std::string::npos);
}

TEST_CASE("programs get all of the ring's state, and null for what is not known") {
  const json told = json::parse(json_of(a_ring()));
  CHECK(told["ring_state"] == "operational");
  CHECK(told["token"]["rotation_average_seconds"] == 0.00021);
  CHECK(told["order"]["stable"] == 30);
  CHECK(told["windows"]["accelerated"] == 21);
  CHECK(told["queues"]["bytes_max"] == 4000);
  CHECK(told["queues"]["packets_stored"] == 10);
  CHECK(told["peers"][1]["incarnation"] == "00000000000000bb");
  CHECK(told["peers"][1]["heard_seconds_ago"] == 0.005);
  CHECK(told["peers"][0]["heard_seconds_ago"].is_null());
  CHECK(told["peers"][2]["member"] == false);
  CHECK(told["peers"][2]["acknowledged"].is_null());
  CHECK(told["peers"][2]["key"].is_null());
  CHECK(told["peers"][2]["barred"] == true);
}

TEST_CASE("what happened to the ring is a line each, and what came again is counted") {
  RingLog log;
  CHECK(text_of(log) == "Nothing.\n");
  log.events = {{7,
                 std::chrono::seconds(5),
                 {},
                 1,
                 "token_lost",
                 {16, NodeId{1}, 3},
                 NodeId{3},
                 "none for 300ms"},
                {8,
                 std::chrono::milliseconds(4600),
                 std::chrono::seconds(2),
                 11,
                 "stranger_barred",
                 {20, NodeId{2}, 4},
                 {},
                 "a\x1b"}};
  CHECK(text_of(log) ==
        "AGO   RING  EVENT                            TIMES\n"
        "5s    16.1  token_lost       none for 300ms\n"
        "4.6s  20.2  stranger_barred  a\\x1b           11 in 2s\n");
  const json told = json::parse(json_of(log))["events"];
  CHECK(told[0]["number"] == 7);
  CHECK(told[0]["seconds_ago"] == 5.0);
  CHECK(told[0]["node"] == 3);
  CHECK(told[0]["ring"]["sequence"] == 16);
  CHECK(told[1]["times"] == 11);
  CHECK(told[1]["lasted_seconds"] == 2.0);
  CHECK(told[1]["node"].is_null());
}

TEST_CASE("why the ring changed is told in sentences") {
  Reasons reasons;
  CHECK(text_of(reasons) ==
        "The ring has not changed since this daemon started; it is the only node in it.\n");
  CHECK(json::parse(json_of(reasons))["changes"].empty());
  protocol::Why again;
  again.ring = {20, NodeId{2}, 4};
  again.ago = std::chrono::seconds(12);
  again.members = {NodeId{1}, NodeId{2}};
  again.trigger = "the token did not come for 300ms";
  protocol::Why fewer = again;
  fewer.ring.sequence = 16;
  fewer.took = std::chrono::milliseconds(700);
  fewer.changes = {{{NodeId{3}, base::Incarnation{0xab}}, false, "it said so"},
                   {{NodeId{2}, base::Incarnation{0xcd}}, true, "it is back"}};
  reasons.changes = {again, fewer};
  CHECK(text_of(reasons) ==
        "ring 20.2, formed 12s ago: nodes 1 2\n"
        "the previous ring ended: the token did not come for 300ms\n"
        "no node left or joined\n"
        "\n"
        "ring 16.2, formed 12s ago in 700ms: nodes 1 2\n"
        "the previous ring ended: the token did not come for 300ms\n"
        "node 3 left: it said so\n"
        "node 2 came: it is back\n");
  const json told = json::parse(json_of(reasons))["changes"];
  CHECK(told[0]["took_seconds"].is_null());
  CHECK(told[0]["members"].empty());
  CHECK(told[1]["took_seconds"] == 0.7);
  CHECK(told[1]["nodes"] == json::array({1, 2}));
  CHECK(told[1]["members"][0]["change"] == "left");
  CHECK(told[1]["members"][0]["incarnation"] == "00000000000000ab");
  CHECK(told[1]["members"][1]["change"] == "came");
  CHECK(told[1]["members"][1]["why"] == "it is back");
}

TEST_CASE("where large datagrams get lost stands in the status, and behind the reasons") {
  const std::vector<NarrowPath> paths = {{2, 1, "192.0.2.2:5500", true, false, 1404, 1184},
                                         {3, 2, "", true, true, 1404, 0}};
  FullStatus full = a_ring();
  full.narrow_paths = paths;
  CHECK(text_of(full).find("\n" + in_words(paths) + "\nvotes ") != std::string::npos);
  Reasons reasons;
  reasons.narrow_paths = paths;
  CHECK(text_of(reasons).ends_with("\n\n" + in_words(paths) + "\n"));
  for (const std::string& text : {json_of(full), json_of(reasons)}) {
    const json told = json::parse(text)["narrow_paths"];
    REQUIRE(told.size() == 2);
    CHECK(told[0] == json{{"node", 2},
                          {"link", 1},
                          {"address", "192.0.2.2:5500"},
                          {"to", true},
                          {"from", false},
                          {"datagram_bytes_lost", 1404},
                          {"datagram_bytes_that_fit", 1184}});
    CHECK(told[1]["datagram_bytes_that_fit"].is_null());
  }
}

TEST_CASE("members are listed with this one marked") {
  protocol::Member member;
  member.node = NodeId{1};
  member.self = true;
  member.state = protocol::MemberState::active;
  member.votes = 1;
  member.address = "127.0.0.1:7001";
  const MemberList listing{{member}, {}};
  CHECK(text_of(listing).find("1 (this one)  active  1      -        now        127.0.0.1:7001") !=
        std::string::npos);
  CHECK(json::parse(json_of(listing))["members"][0]["self"] == true);
}

TEST_CASE("members are listed with what their cluster knows of them, and who asks to be let in") {
  protocol::Member member;
  member.node = NodeId{2};
  member.state = protocol::MemberState::active;
  member.votes = 1;
  MemberList listing{{member}, protocol::ClusterView{}};
  protocol::ClusterView& cluster = *listing.cluster;
  cluster.version = 8;
  cluster.format = 2;
  cluster.settled = true;
  cluster.change = "node 4 was removed by root on node 1";
  cluster.nodes = {{NodeId{2}, true, false, false, "0.2.0", true, std::chrono::seconds(0),
                    "192.0.2.2:5500", "198.51.100.2:5500", 2},
                   {NodeId{5}, false, false, false, "0.1.9", true, std::chrono::seconds(3),
                    "192.0.2.5:5500", "", 0}};
  const std::string out = text_of(listing);
  CHECK(out.find("none (new disk)  0.2.0    now") != std::string::npos);
  MemberList forming = listing;
  forming.members.front().state = protocol::MemberState::member;
  CHECK(text_of(forming).find("new disk") == std::string::npos);
  CHECK(out.find(" 198.51.100.2:5500 (link 2 is broken)\n") != std::string::npos);
  CHECK(out.find("asking to join: node 5 from 192.0.2.5:5500, version 0.1.9\n") !=
        std::string::npos);
  CHECK(out.find("version 8 of the members, format 2: node 4 was removed by root on node 1\n") !=
        std::string::npos);
  const json told = json::parse(json_of(listing));
  CHECK(told["members"][0]["votes_with_its_disk"] == false);
  CHECK(told["members"][0]["broken_link"] == 2);
  CHECK(told["asking"][0]["node"] == 5);
  CHECK(told["members_version"] == 8);
}

TEST_CASE("members are listed with their names, if one has one") {
  protocol::Member member;
  member.node = NodeId{2};
  member.state = protocol::MemberState::active;
  member.address = "192.0.2.2:5500";
  MemberList listing{{member, member}, {}, protocol::Names{}};
  listing.members[1].node = NodeId{3};
  CHECK(text_of(listing).find("NAME") == std::string::npos);
  listing.names->names = {{NodeId{3}, "db3"}};
  CHECK(text_of(listing).find("LAST SEEN  NAME  ADDRESS") != std::string::npos);
  CHECK(text_of(listing).find("  db3   192.0.2.2:5500\n") != std::string::npos);
  CHECK(json::parse(json_of(listing))["members"][0]["name"].is_null());
  CHECK(json::parse(json_of(listing))["members"][1]["name"] == "db3");
  listing.names.reset();  // The query has got no answer.
  CHECK_FALSE(json::parse(json_of(listing))["members"][0].contains("name"));
}

TEST_CASE("what a command has done is told to programs, too") {
  RunReport report;
  report.name = "jobs";
  report.token = 18446744073709551615u;
  report.exit_code = 79;
  report.lost = true;
  CHECK(json::parse(json_of(report))["token"] == 18446744073709551615u);
  CHECK(json::parse(json_of(Failure{75, "busy"})) == json{{"error", "busy"}, {"exit_code", 75}});
}

TEST_CASE("a message to groups is one line, and safe to print") {
  const lock_evs_group groups[] = {{"chat"}, {"b"}};
  const std::string hello = "hello\n\x1b";
  lock_evs_delivery message{{2, 0xabc}, {16, 1, 0x1f}, 23,           4, LOCK_EVS_SAFE, groups,
                            2,          hello.data(),  hello.size(), 0};
  CHECK(text_of(message) == "message 23.4 from node 2 to chat b, safe: hello\\x0a\\x1b\n");
  const json told = json::parse(json_of(message));
  CHECK(told["type"] == "message");
  CHECK(told["sender"]["incarnation"] == "0000000000000abc");
  CHECK(told["ring"]["nonce"] == "000000000000001f");
  CHECK(told["sequence"] == 23);
  CHECK(told["index"] == 4);
  CHECK(told["groups"] == json::array({"chat", "b"}));
  CHECK(told["message"] == "hello\\x0a\\x1b");
  CHECK(told["escaped"] == true);
  message.message = "plain";
  message.message_len = 5;
  CHECK(json::parse(json_of(message))["escaped"] == false);
}

TEST_CASE("a configuration says who is there, who left and who joined") {
  const lock_evs_processor stay[] = {{2, 7}, {3, 8}};
  const lock_evs_processor left[] = {{1, 6}};
  const lock_evs_configuration transitional{1, {17, 2, 5}, stay, 2, left, 1, nullptr, 0};
  CHECK(text_of(transitional) == "transitional 17.2: nodes 2 3, left 1\n");
  const json told = json::parse(json_of(transitional));
  CHECK(told["kind"] == "transitional");
  CHECK(told["left"][0]["node"] == 1);
  CHECK(told["joined"].empty());
  const lock_evs_processor both[] = {{1, 9}, {2, 7}};
  const lock_evs_configuration regular{0, {20, 2, 5}, both, 2, nullptr, 0, both, 1};
  CHECK(text_of(regular) == "regular 20.2: nodes 1 2, joined 1\n");
  CHECK(members_text({2, 7}, regular) ==
        "ring 20.2\nNODE          INCARNATION\n1             9\n2 (this one)  7\n");
  CHECK(json::parse(members_json({2, 7}, regular))["self"]["node"] == 2);
}

TEST_CASE("what a leader says stays one line for people, and is whole for programs") {
  ShownLock lock = holder(1, base::LockMode::ex);
  lock.command = "a \"b\"\n\x1b[31m";
  const Leadership leadership{
      liblock::ElectedLeader{lock.command, lock.node, lock.pid, lock.uid, lock.token}};
  CHECK(text_of(leadership) == "a \"b\"\\x0a\\x1b[31m\n");
  const json answer = json::parse(json_of("web", leadership));
  CHECK(answer["value"] == lock.command);
  CHECK(answer["token"] == 101);
  CHECK(text_of(Leadership{}) == "\n");
  CHECK(json::parse(json_of("web", {}))["value"] == nullptr);
  CHECK(checked_leader_value(std::string(64, 'x')).empty());
  CHECK(checked_leader_value(std::string(65, 'x')).find("64 bytes") != std::string::npos);
  CHECK_FALSE(checked_leader_value("").empty());
}
