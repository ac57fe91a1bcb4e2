// What a member tells of itself: its status, its flight recorder, and why the ring changed.
#include <doctest/doctest.h>

#include <string>

#include "evs/explanation.h"
#include "evs/flight_recorder.h"
#include "evs/flight_text.h"
#include "evs/node_status.h"
#include "tests/unit/evs/formed_ring.h"
#include "tests/unit/has.h"

namespace evs {
namespace {

// The status.

using std::chrono::milliseconds;

TEST_CASE("rotations are told as the last, an average and the longest") {
  RotationTimes times;
  times.add(milliseconds(16));
  CHECK(times.average == milliseconds(16));
  times.add(milliseconds(32));
  CHECK(times.last == milliseconds(32));
  CHECK(times.average == milliseconds(17));
  times.add(milliseconds(1));
  CHECK(times.last == milliseconds(1));
  CHECK(times.average == milliseconds(16));
  CHECK(times.longest == milliseconds(32));
}

TEST_CASE("a busy ring's rotation is as long as the way round") {
  TestRing ring(3);
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  for (int i = 0; i < 200; ++i) {
    for (Number number : {1U, 2U, 3U}) CHECK(ring.multicast(number, Service::agreed, "work"));
    ring.run_for(3 * TestRing::kLatency);
  }
  const NodeStatus status = ring.node(2).status(ring.now());
  CHECK(status.rotation.last == 3 * TestRing::kLatency);
  CHECK(status.rotation.average < 4 * TestRing::kLatency);
  CHECK(status.rotation.longest >= status.rotation.last);
}

TEST_CASE("each node is told with how far it has acknowledged and when it was heard") {
  TestRing ring(4);
  for (Number number : {1U, 2U, 3U}) ring.start(number);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  CHECK(ring.multicast(1, Service::safe, "one"));
  REQUIRE(ring.run_until([&] { return ring.delivered(1, "one"); }));
  ring.run_for(milliseconds(500));

  const NodeStatus before = ring.node(1).status(ring.now());
  REQUIRE(before.peers.size() == 4);
  CHECK(before.highest == before.stable);
  CHECK(before.delivered == before.received);
  for (std::size_t i : {0U, 1U, 2U}) {
    CHECK(before.peers[i].acknowledged == before.highest);
    CHECK(before.peers[i].member == ring.node(static_cast<Number>(i + 1)).self());
  }
  CHECK_FALSE(before.peers[0].heard.has_value());
  CHECK(before.peers[1].heard.has_value());
  CHECK_FALSE(before.peers[3].member.has_value());
  CHECK_FALSE(before.peers[3].heard.has_value());

  // What node 3 does not acknowledge is not stable, and kept.
  ring.stop(3);
  const Duration stopped = ring.now().boot;
  CHECK(ring.multicast(1, Service::agreed, "two"));
  ring.run_for(milliseconds(100));
  const NodeStatus after = ring.node(1).status(ring.now());
  CHECK(after.highest == before.highest + 1);
  CHECK(after.delivered == after.highest);
  CHECK(after.stable == before.highest);
  CHECK(after.peers[2].acknowledged == before.highest);
  CHECK(after.stored == 1);
  CHECK(*after.peers[2].heard >= ring.now().boot - stopped);
  CHECK(*after.peers[2].heard < milliseconds(201));
}

TEST_CASE("what waits for the token is told") {
  TestRing ring(2);
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  ring.cut(1, 2);
  ring.run_for(milliseconds(100));
  CHECK(ring.node(1).status(ring.now()).waiting_messages == 0);
  // The token may rest here; the first message sends it off.
  for (int i = 0; i < 5; ++i) CHECK(ring.multicast(1, Service::agreed, "0123456789"));
  const NodeStatus status = ring.node(1).status(ring.now());
  CHECK(status.waiting_messages >= 4);
  CHECK(status.waiting_bytes >= 10 * status.waiting_messages);
}

// The flight recorder.

using std::chrono::seconds;

const std::vector<base::NodeId> kThreeNodes = {base::NodeId{1}, base::NodeId{2}, base::NodeId{3}};

TraceRecord about(std::uint32_t node, TraceEvent event = TraceEvent::candidate_failed) {
  TraceRecord record;
  record.event = event;
  record.processor = {base::NodeId{node}, base::Incarnation{0xab}};
  return record;
}

std::vector<std::string> told(TestRing& ring, Number number, TraceEvent event) {
  std::vector<std::string> texts;
  for (const FlightRecord& record : ring.node(number).recorder().records()) {
    if (record.what.event == event) texts.push_back(describe(ring.config.nodes, record.what));
  }
  return texts;
}

TEST_CASE("the recorder keeps the last records, numbered, and answers them in order") {
  FlightRecorder recorder;
  CHECK(recorder.records().empty());
  const std::size_t many = FlightRecorder::kRecordsMax + 10;
  for (std::uint32_t i = 1; i <= many; ++i) recorder.record(seconds(i), about(i));
  const auto all = recorder.records();
  REQUIRE(all.size() == FlightRecorder::kRecordsMax);
  CHECK(all.front().number == 11);
  CHECK(all.front().at == seconds(11));
  CHECK(all.back().number == many);
  CHECK(all.back().what.processor.node == base::NodeId{many});
  CHECK(recorder.records(many).empty());
  CHECK(recorder.records(many - 2).size() == 2);
  CHECK(recorder.records(5, 3).back().number == 13);
}

TEST_CASE("what comes again and again is counted, so that it pushes nothing else out") {
  FlightRecorder recorder;
  recorder.record(seconds(1), about(9));
  for (int i = 2; i < 5000; ++i) {
    // Two strangers that are barred call in turn.
    recorder.record(seconds(i), about(2, TraceEvent::stranger_barred));
    recorder.record(seconds(i), about(3, TraceEvent::stranger_barred));
  }
  const auto all = recorder.records();
  REQUIRE(all.size() == 3);
  CHECK(all[1].times == 4998);
  CHECK(all[1].at == seconds(2));
  CHECK(all[1].last_at == seconds(4999));
  // Behind others it is news again.
  for (std::uint32_t i = 10; i < 10 + FlightRecorder::kLookBack; ++i)
    recorder.record(seconds(6000), about(i));
  recorder.record(seconds(6001), about(2, TraceEvent::stranger_barred));
  CHECK(recorder.records().back().times == 1);
}

TEST_CASE("what happens at each visit of the token is left out") {
  FlightRecorder recorder;
  for (TraceEvent event :
       {TraceEvent::token_accepted, TraceEvent::token_released, TraceEvent::token_held,
        TraceEvent::message_numbered, TraceEvent::packet_missing}) {
    recorder.record(seconds(1), TraceRecord{event, {}});
  }
  CHECK(recorder.records().empty());

  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.run_for(seconds(1));
  const auto before = ring.node(1).recorder().records().back().number;
  for (int i = 0; i < 1000; ++i) {
    CHECK(ring.multicast(1, Service::safe, "work"));
    ring.run_for(milliseconds(1));
  }
  CHECK(ring.node(1).recorder().records().back().number == before);
}

TEST_CASE("a start, and a ring that forms, are told from the first configuration on") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  const auto records = ring.node(1).recorder().records();
  CHECK(records.front().what.event == TraceEvent::install_regular);
  CHECK(describe(kThreeNodes, records.front().what) == "nodes 1");
  CHECK(told(ring, 1, TraceEvent::install_regular).back() == "nodes 1 2 3");
  CHECK_FALSE(told(ring, 1, TraceEvent::consensus).empty());
  CHECK_FALSE(told(ring, 1, TraceEvent::candidate_proposed).empty());
}

TEST_CASE("a token that nobody answers is told with who should have") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.run_for(seconds(1));
  ring.kill(3);
  // Not at rest, so that the token is under way.
  CHECK(ring.multicast(1, Service::agreed, "work"));
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  // It waits as long as the others, a moment later.
  const auto awaited = told(ring, 2, TraceEvent::token_awaited);
  REQUIRE(awaited.size() == 1);
  CAPTURE(awaited[0]);
  CHECK(awaited[0].find(
            "no token for 300ms, not acknowledged by node 3, retransmitted 149 times") == 0);
  CHECK(told(ring, 1, TraceEvent::token_lost) == std::vector<std::string>{"no token for 300ms"});
  const auto failed = told(ring, 1, TraceEvent::candidate_failed);
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].find("node 3: it did not agree in time") == 0);
}

TEST_CASE("an acknowledgement that stands still is told long before the member is named") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.run_for(seconds(1));
  // Node 3 receives no packets, but tokens.
  ring.fate = [](Number, Number to, const Message& message) {
    return to == 3 && std::holds_alternative<PacketMessage>(message) ? Fate::drop : Fate::deliver;
  };
  CHECK(ring.multicast(1, Service::agreed, "one"));
  const auto stands = [&] { return told(ring, 1, TraceEvent::acknowledgement_stands); };
  REQUIRE(ring.run_until([&] { return !stands().empty(); }));
  CHECK(ring.node(1).statistics().failures_to_receive == 0);
  CHECK(stands()[0].find("node 3: stuck at ") == 0);
  SUBCASE("it moves on") {
    ring.fate = nullptr;
    REQUIRE(
        ring.run_until([&] { return !told(ring, 1, TraceEvent::acknowledgement_moves).empty(); }));
    CHECK(told(ring, 1, TraceEvent::acknowledgement_moves)[0].find("node 3: advanced to ") == 0);
    CHECK(stands().size() == 1);
  }
  SUBCASE("it does not") {
    REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
    const auto failed = told(ring, 1, TraceEvent::candidate_failed);
    REQUIRE_FALSE(failed.empty());
    CHECK((failed[0].find("node 3: a member is not receiving messages") == 0 ||
           told(ring, 2, TraceEvent::candidate_failed)[0].find(
               "node 3: a member is not receiving messages") == 0));
  }
}

TEST_CASE("packets sent again are told when they are many") {
  TestRing ring(2);
  form(ring, {1, 2});
  base::Random random(7);
  ring.fate = [&](Number, Number, const Message& message) {
    return std::holds_alternative<PacketMessage>(message) && random.chance(1, 2) ? Fate::drop
                                                                                 : Fate::deliver;
  };
  const std::string text(1000, 'x');
  for (int i = 0; i < 1000; ++i) {
    for (Number number : {1U, 2U}) CHECK(ring.multicast(number, Service::agreed, text));
    ring.run_for(milliseconds(1));
  }
  CHECK_FALSE(told(ring, 1, TraceEvent::retransmissions).empty());
}

// Why the ring changed, in words.

Explanation ask(TestRing& ring, Number number) {
  return explain(ring.config.nodes, ring.node(number).recorder().records());
}

// "left: why" or "came: why" of this node; empty if there is none.
std::string why(const Explanation& explained, Number number, bool came) {
  for (const MemberChange& change : explained.changes) {
    if (change.processor.node == base::NodeId{number} && change.came == came) return change.why;
  }
  return "";
}
std::string left(TestRing& ring, Number at, Number number) {
  return why(ask(ring, at), number, false);
}
std::string came(TestRing& ring, Number at, Number number) {
  return why(ask(ring, at), number, true);
}

bool begins(const std::string& text, const std::string& with) {
  CAPTURE(text);
  CHECK(text.substr(0, with.size()) == with);
  return text.substr(0, with.size()) == with;
}

TEST_CASE("before anything has changed there is nothing to explain") {
  CHECK_FALSE(explain({}, {}).changed);
  TestRing ring(2);
  ring.start(1);
  ring.run_for(seconds(1));
  CHECK_FALSE(ask(ring, 1).changed);
}

TEST_CASE("a member that dies with the token left because the token was not passed on") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.kill(3);
  CHECK(ring.multicast(1, Service::agreed, "the token is under way"));
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  begins(
      left(ring, 2, 3),
      "token not passed on for 300ms, retransmitted 149 times, nothing was received from it for ");
  CHECK(left(ring, 2, 3).find(", its acknowledgement was stuck at ") != std::string::npos);
  CHECK(left(ring, 2, 3).find(", 1 behind") != std::string::npos);
  // It is only the one before in the ring who knows that.
  begins(left(ring, 1, 3), "the token did not arrive for 300ms, nothing was received from it for ");
  const Explanation explained = ask(ring, 2);
  CHECK(explained.trigger ==
        "node 1 asked for a new ring; on this node, the token did not arrive for 300ms; node 3 did "
        "not "
        "acknowledge it, retransmitted 149 times");
  CHECK(ask(ring, 1).trigger == "the token did not arrive for 300ms");
  CHECK(explained.members == std::vector<base::NodeId>{base::NodeId{1}, base::NodeId{2}});
  CHECK(explained.ring == ring.node(2).regular().id);
  CHECK(explained.took > milliseconds(300));
  CHECK(explained.took < seconds(2));
  CHECK(explained.changes.size() == 1);
}

TEST_CASE("a member that takes its leave said so, to all who hear it") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.leave(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  CHECK(left(ring, 1, 3) == "it announced that it was leaving");
  CHECK(left(ring, 2, 3) == "it announced that it was leaving");
  CHECK(ask(ring, 1).trigger == "node 3 announced that it was leaving");
}

TEST_CASE("a farewell that comes after the news of it still says why") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.fate = [](Number from, Number to, const Message& message) {
    const auto* join = std::get_if<JoinMessage>(&message);
    return from == 3 && to == 2 && join != nullptr && join->leaving ? Fate::hold : Fate::deliver;
  };
  ring.leave(3);
  REQUIRE(ring.run_until([&] { return ring.node(2).state() == NodeState::gather; }));
  ring.release_held();
  ring.fate = nullptr;
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  const std::string text = left(ring, 2, 3);
  CAPTURE(text);
  // Should the ring be formed by then, it is too late.
  CHECK(
      (text == "it announced that it was leaving" || text.find("node 1 declared it failed") == 0));
}

TEST_CASE("a farewell that never came: a quiet member is not said to have been silent") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.run_for(milliseconds(100));
  ring.fate = [](Number from, Number to, const Message& message) {
    const auto* join = std::get_if<JoinMessage>(&message);
    return from == 3 && to == 2 && join != nullptr && join->leaving ? Fate::drop : Fate::deliver;
  };
  ring.leave(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  const std::string text = left(ring, 2, 3);
  CAPTURE(text);
  CHECK(text.find("node 1 declared it failed") == 0);
}

TEST_CASE("who starts came because its daemon started; for itself it has found the others") {
  TestRing ring(3);
  form(ring, {1, 2});
  ring.run_for(std::chrono::milliseconds(500));
  CHECK(came(ring, 1, 2).find("this daemon discovered it at start-up") == 0);
  ring.start(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  for (Number number : {1U, 2U}) {
    const Explanation explained = ask(ring, number);
    begins(why(explained, 3, true), "its daemon started (boot ");
    CHECK(explained.changes.size() == 1);
  }
  CHECK(ask(ring, 1).trigger == "node 3 was discovered in another ring");
  begins(came(ring, 3, 1), "this daemon discovered it at start-up (boot ");
  begins(came(ring, 3, 2), "this daemon discovered it at start-up (boot ");
}

TEST_CASE("two rings that meet do not know why they had not met before") {
  TestRing ring(4);
  for (Number left_side : {1U, 2U}) {
    for (Number right_side : {3U, 4U}) ring.cut(left_side, right_side);
  }
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}) && ring.formed({3, 4}); }));
  ring.mend_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }));
  begins(came(ring, 1, 3),
         "reason unknown: either its daemon started or it had been disconnected (boot ");
  begins(came(ring, 4, 2),
         "reason unknown: either its daemon started or it had been disconnected (boot ");
}

TEST_CASE("a fast restart is told as the end of one life and the start of another") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.start(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  begins(left(ring, 1, 3), "its daemon exited and was restarted");
  begins(came(ring, 1, 3), "its daemon restarted (boot ");
  CHECK(came(ring, 1, 3).find(", previously boot ") != std::string::npos);
}

TEST_CASE("a member that stood still is back with the boot of before") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.stop(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  CHECK(left(ring, 1, 3).find("nothing was received from it for ") != std::string::npos);
  ring.run_for(seconds(1));
  ring.go_on(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  begins(came(ring, 1, 3), "it is back (boot ");
  begins(came(ring, 3, 1), "it is back (boot ");

  // The change before is still known, and the start is none.
  const auto records = ring.node(1).recorder().records();
  const Explanation before = explain(ring.config.nodes, records, 1);
  CHECK(before.members.size() == 2);
  CHECK_FALSE(why(before, 3, false).empty());
  const auto changes = static_cast<std::size_t>(ring.node(1).statistics().installs) - 1;
  CHECK(explain(ring.config.nodes, records, changes - 1).changed);
  CHECK_FALSE(explain(ring.config.nodes, records, changes).changed);
  CHECK_FALSE(explain(ring.config.nodes, records, changes + 1).changed);
}

TEST_CASE("a member that receives nothing is told with where its acknowledgement stood") {
  TestRing ring(3);
  form(ring, {1, 2, 3});
  ring.fate = [](Number, Number to, const Message& message) {
    return to == 3 && std::holds_alternative<PacketMessage>(message) ? Fate::drop : Fate::deliver;
  };
  CHECK(ring.multicast(1, Service::agreed, "one"));
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  const std::string stood = "it was not receiving messages: its acknowledgement was stuck at ";
  const bool one_says = left(ring, 1, 3).find(stood) == 0;
  const bool two_says = left(ring, 2, 3).find(stood) == 0;
  CHECK((one_says || two_says));
  for (Number number : {1U, 2U}) {
    const std::string text = left(ring, number, 3);
    CAPTURE(text);
    CHECK((text.find(stood) == 0 || text.find("declared it failed") != std::string::npos));
  }
}

TEST_CASE("a ring that forms again with the same members has a cause and no changes") {
  TestRing ring(2);
  form(ring, {1, 2});
  CHECK(ring.multicast(1, Service::agreed, "not at rest"));
  // The token is lost, the Joins are not.
  ring.fate = [](Number, Number, const Message& message) {
    return std::holds_alternative<TokenMessage>(message) ? Fate::drop : Fate::deliver;
  };
  REQUIRE(ring.run_until([&] { return ring.node(1).state() == NodeState::gather; }));
  ring.fate = nullptr;
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  CHECK(ask(ring, 1).changed);
  CHECK(ask(ring, 1).changes.empty());
  CHECK(ask(ring, 2).changes.empty());
}

// Forms a ring of all nodes, and runs it until each link has a full history of heartbeats.
void form_with_heartbeats(TestRing& ring) {
  ring.config.heartbeats = true;
  form(ring);
  ring.run_for(seconds(4));
}

TEST_CASE("every healthy node names the member that loses most datagrams") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    TestRing ring(3);
    form_with_heartbeats(ring);
    base::Random random(seed);
    ring.fate = [&](Number from, Number to, const Message&) {
      return (from == 3 || to == 3) && random.chance(3, 4) ? Fate::drop : Fate::deliver;
    };
    for (int i = 0; i < 2000 && !ring.formed({1, 2}); ++i) {
      CHECK(ring.multicast(1, Service::safe, "work"));
      ring.run_for(milliseconds(5));
    }
    REQUIRE(ring.formed({1, 2}));
    for (Number number : {1U, 2U}) {
      const std::string trigger = ask(ring, number).trigger;
      CAPTURE(trigger);
      CHECK(has(trigger, "; the link to node 3 had "));
      CHECK(has(left(ring, number, 3), "; the link to it had "));
    }
  }
}

TEST_CASE("a member that breaks the ring and stays in it is named") {
  TestRing ring(3);
  form_with_heartbeats(ring);
  ring.stop(3);
  REQUIRE(ring.run_until([&] { return ring.node(1).state() == NodeState::gather; }));
  ring.go_on(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  const Explanation explained = ask(ring, 1);
  CAPTURE(explained.trigger);
  CHECK(explained.changes.empty());
  CHECK(has(explained.trigger, "; the link to node 3 had "));
}

TEST_CASE("a node that breaks the ring by a failed attempt to join it is named") {
  TestRing ring(3);
  form_with_heartbeats(ring);
  ring.cut_off(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}) && ring.formed({3}); }));
  ring.mend_all();
  REQUIRE(ring.run_until([&] { return ring.node(1).state() == NodeState::gather; }));
  ring.cut_off(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  for (Number number : {1U, 2U}) {
    const Explanation explained = ask(ring, number);
    CAPTURE(explained.trigger);
    CHECK(explained.changes.empty());
    CHECK(has(explained.trigger, "; node 3 failed to join; the link to node 3 had "));
  }
}

TEST_CASE("no link is blamed if none lost heartbeats") {
  TestRing ring(3);
  form_with_heartbeats(ring);
  ring.form_anew(2);
  ring.run_for(seconds(1));
  CHECK(told(ring, 1, TraceEvent::link_lossy).empty());
  CHECK(ask(ring, 1).trigger == "node 2 asked for a new ring");
}

// Explains a change that consists of these records.
Explanation explain_change(std::vector<TraceRecord> events) {
  events.insert(events.begin(), TraceRecord{TraceEvent::install_regular, {}});
  events.push_back(events.front());
  std::vector<FlightRecord> records;
  for (const TraceRecord& event : events) records.push_back({records.size() + 1, {}, {}, 1, event});
  return explain(kThreeNodes, records);
}

TEST_CASE("the reason for a change names the sick node and its link") {
  TraceRecord gather = about(3, TraceEvent::enter_gather);
  TraceRecord failed = about(3);
  TraceRecord lossy = about(3, TraceEvent::link_lossy);
  lossy.sequence = 75;
  lossy.span = milliseconds(2);
  const TraceRecord departed = about(3, TraceEvent::member_departed);

  SUBCASE("on the node that removed it") {
    gather.reason = failed.reason = Reason::bad_links;
    const Explanation explained = explain_change({failed, gather, lossy, departed});
    CHECK(explained.trigger ==
          "node 3 held up the ring while its links were worse than the majority's; the link to "
          "node 3 had 75% inbound loss, 0% outbound, round trip 2ms");
    CHECK(why(explained, 3, false) ==
          "it disrupted the ring while its links were worse than the majority's; the link to it "
          "had 75% inbound loss, 0% outbound, round trip 2ms");
  }
  SUBCASE("unless the node left on purpose") {
    gather.reason = Reason::member_leaves;
    failed.reason = Reason::said_so;
    const Explanation explained = explain_change({gather, failed, lossy, departed});
    CHECK(explained.trigger == "node 3 announced that it was leaving");
    CHECK(why(explained, 3, false) == "it announced that it was leaving");
  }
  SUBCASE("on a node that only received a Join") {
    gather = about(2, TraceEvent::enter_gather);
    gather.reason = Reason::join_came;
    failed.reason = Reason::told;
    failed.teller = base::NodeId{2};
    CHECK(explain_change({gather, failed, departed}).trigger ==
          "node 2 asked for a new ring without node 3");
    lossy.index = kUnknownLoss;
    lossy.span = kNever;
    CHECK(explain_change({gather, failed, lossy, departed}).trigger ==
          "node 2 asked for a new ring without node 3; the link to node 3 had 75% inbound loss");
    CHECK(explain_change({gather, about(2, TraceEvent::link_lossy), lossy}).trigger ==
          "node 2 asked for a new ring; the links to nodes 2 and 3 were losing heartbeats");
    CHECK(explain_change({gather, about(2, TraceEvent::member_joined)}).trigger ==
          "node 2 asked to join the ring");
    CHECK(explain_change({gather, about(3, TraceEvent::member_joined)}).trigger ==
          "node 2 asked for a new ring with node 3");
    CHECK(explain_change({gather, failed, failed, lossy}).trigger ==
          "node 2 asked for a new ring; node 3 failed to join; the link to node 3 had 75% inbound "
          "loss");
  }
}

TEST_CASE("what is not recorded is called not known") {
  const std::vector<base::NodeId> nodes = {base::NodeId{1}, base::NodeId{2}, base::NodeId{3}};
  const auto record = [](std::uint64_t number, TraceEvent event) {
    FlightRecord one;
    one.number = number;
    one.at = seconds(number);
    one.what.event = event;
    one.what.members = 3;
    one.what.processor = {base::NodeId{3}, base::Incarnation{5}};
    return one;
  };
  // The configuration before, and what came behind it, were overwritten.
  Explanation explained = explain(
      nodes, {record(600, TraceEvent::member_departed), record(601, TraceEvent::install_regular)});
  CHECK(explained.changed);
  CHECK(explained.trigger == "unknown");
  CHECK(explained.took == Duration::zero());
  CHECK(why(explained, 3, false) == "reason unknown");

  // A stranger of whom nothing says since when it runs.
  FlightRecord joined = record(602, TraceEvent::member_joined);
  joined.what.reason = Reason::not_known;
  explained = explain(nodes, {record(601, TraceEvent::install_regular), joined,
                              record(603, TraceEvent::install_regular)});
  CHECK(why(explained, 3, true) ==
        "reason unknown: either its daemon started or it had been disconnected (boot 5)");

  // One that missed a ring and came back at once.
  joined.what.reason = Reason::back_again;
  explained = explain(
      nodes, {record(601, TraceEvent::install_regular), record(602, TraceEvent::member_departed),
              joined, record(604, TraceEvent::install_regular)});
  CHECK(why(explained, 3, false) == "it was temporarily in another ring and has returned");
}

}  // namespace
}  // namespace evs
