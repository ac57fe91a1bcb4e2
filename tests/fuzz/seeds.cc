// Writes inputs for each fuzz target, made by the real encoders, into folders named after the
// targets: a fuzzer that begins with nothing would take long to come past a version, a type and a
// count.
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "evs/codec.h"
#include "evs/frame.h"
#include "evs/group_message.h"
#include "evs/net/handshake.h"
#include "evs/net/sealer.h"
#include "liblock/group/control.h"
#include "liblock/protocol/codec.h"
#include "lockd/daemon.h"
#include "lockd/members/notice.h"
#include "lockd/paths/sizes.h"
#include "lockd/replica/ring_message.h"
#include "tests/fuzz/fuzz.h"

namespace {

using base::Buffer;

class Seeds {
 public:
  explicit Seeds(std::filesystem::path folder) : folder_(std::move(folder)) {}

  void write(const std::string& target, const Buffer& bytes) {
    const std::filesystem::path folder = folder_ / target;
    std::filesystem::create_directories(folder);
    std::ofstream out(folder / ("seed" + std::to_string(++written_)), std::ios::binary);
    out.write(reinterpret_cast<const char*>(bytes.data()),
              static_cast<std::streamsize>(bytes.size()));
  }

 private:
  std::filesystem::path folder_;
  int written_ = 0;
};

constexpr base::RingId kRing{4, base::NodeId{1}, 7};
constexpr base::Processor kOne{base::NodeId{1}, base::Incarnation{10}};
constexpr base::Processor kTwo{base::NodeId{2}, base::Incarnation{11}};
constexpr base::Processor kThree{base::NodeId{3}, base::Incarnation{12}};

Buffer buffer(base::Bytes bytes) {
  return {bytes.begin(), bytes.end()};
}

Buffer text(const char* t) {
  return buffer(base::bytes_of(t));
}

void of_records(Seeds& seeds) {
  fuzz::FakeAead aead;
  const base::NodeId sender{2};
  evs::net::Salt salt{};
  salt.fill(std::byte{2});
  evs::net::Sealer sealer(aead, evs::net::ClusterKey{}, sender, salt);
  evs::net::Handshake handshake{base::NodeId{1}, {}, 1};
  handshake.challenger.fill(std::byte{1});

  // A ring message that waits for the proof, the answer that proves, and another message.
  Buffer row;
  fuzz::Output out(row);
  Buffer datagram;
  for (const auto type : {evs::net::RecordType::ring, evs::net::RecordType::challenge,
                          evs::net::RecordType::answer, evs::net::RecordType::ring}) {
    const Buffer plain = type == evs::net::RecordType::ring ? text("a message of the ring")
                                                            : buffer(evs::net::encode(handshake));
    sealer.seal(type, plain, datagram);
    seeds.write("record", datagram);
    out.u8(1).piece(datagram);
  }
  out.u8(10).piece(datagram);  // Again: a replay.
  seeds.write("record", row);
  seeds.write("record", buffer(evs::net::encode(handshake)));
}

std::vector<evs::Message> ring_messages() {
  evs::TokenMessage token;
  token.ring = kRing;
  token.hop = 1;
  token.sequence = 3;
  token.acknowledged = {2, 3};
  token.requests = {2};
  token.done = token.recovered = 3;
  evs::TokenMessage alone = token;
  alone.floor = evs::Floor{1, 1, 1, 4};
  evs::JoinMessage join;
  join.sender = kTwo;
  join.ring_sequence = 4;
  join.candidates = {{kOne, false}, {kTwo, false}, {kThree, true}};
  join.heard = {base::NodeId{1}};
  evs::CommitMessage commit;
  commit.ring = kRing;
  commit.members = {kOne, kTwo};
  commit.entries.resize(2);
  commit.entries[0] = {kRing, 3, 2, 1, true};

  evs::SendQueue queue(64 * 1024);
  queue.push(evs::Service::safe, text("short"));
  queue.push(evs::Service::safe, Buffer(90, std::byte{'x'}));
  evs::PacketMessage whole{kRing, 1, 1, true, false, queue.pack(60).payload};
  evs::PacketMessage second{kRing, 2, 1, true, false, queue.pack(100).payload};
  second.asks = true;
  evs::PacketMessage exchanged{kRing, 3, 0, false, true, evs::encode_exchange(whole)};
  return {
      token,
      evs::TokenReceiptMessage{kRing, 1},
      evs::WakeMessage{kRing},
      whole,
      second,
      exchanged,
      evs::AcknowledgementMessage{kRing, 2},
      alone,
      evs::FloorMessage{kRing, {2, 1, 0, 3}},
      evs::FloorWantedMessage{kRing},
      evs::StableMessage{kRing, 2},
      evs::HeartbeatMessage{kThree,
                            3,
                            50'000,
                            360'000,
                            7,
                            true,
                            true,
                            {{base::NodeId{1}, evs::LinkGrade::steady, 0, 5}},
                            4},
      join,
      commit,
      evs::PresenceMessage{kThree, {6, base::NodeId{3}, 9}, {base::NodeId{1}, base::NodeId{2}}}};
}

void of_the_ring(Seeds& seeds) {
  Buffer all;
  fuzz::Output row(all);
  Buffer payloads;
  fuzz::Output frames(payloads);
  for (const evs::Message& message : ring_messages()) {
    const Buffer bytes = evs::encode(message);
    seeds.write("ring_message", bytes);
    Buffer one;
    fuzz::Output(one).u8(6).piece(bytes).u8(0x3f).u8(0).u8(1).u8(50).u8(0x38);
    seeds.write("ring_node", one);
    row.u8(6).piece(bytes).u8(0x18);
    if (const auto* packet = std::get_if<evs::PacketMessage>(&message))
      frames.piece(packet->payload);
  }
  seeds.write("ring_node", all);
  Buffer loss;
  fuzz::Output out(loss);
  // Messages, a changed datagram, a lost one, and time until the token is missed.
  out.u8(2).piece(base::bytes_of("agreed")).u8(0x9a).piece(base::bytes_of("safe")).u8(0x38);
  out.u8(3).u8(30).u8(2).u8(1).u8(2).u8(3).u8(4).u8(0x38).u8(0x84);
  for (int i = 0; i < 20; ++i) out.u8(1).u8(100).u8(0x38);
  seeds.write("ring_node", loss);

  const base::GroupKey groups[] = {base::GroupKey{}, {{std::byte{'g'}}}};
  Buffer to_groups;
  evs::encode_group_message(groups, base::bytes_of("hello"), to_groups);
  evs::SendQueue queue(64 * 1024);
  queue.push(evs::Service::agreed, to_groups);
  const base::MemberId member{kOne, evs::kFirstMemberNumber};
  Buffer direct;
  evs::encode_member_message(std::span(groups, 1), {{&member.number, 1}, true, {&member, 1}}, {},
                             direct);
  queue.push(evs::Service::agreed, direct);
  queue.push(evs::Service::agreed, liblock::group::encode_control(liblock::group::Bid{}));
  queue.push(evs::Service::agreed, liblock::group::encode_control(liblock::group::Chunk{}));
  while (!queue.empty()) frames.piece(queue.pack(50).payload);
  seeds.write("frames", payloads);
  Buffer both;
  fuzz::Output packed(both);
  packed.u8(2).piece(to_groups).u8(3).piece(base::bytes_of("safe")).u8(1).piece({});
  for (int i = 0; i < 10; ++i) packed.u8(130);
  seeds.write("frames", both);
}

std::vector<lockd::Command> commands() {
  using namespace lockd;
  const SessionId session{1};
  const Generation generation{1};
  const auto request = [&](std::uint64_t id) {
    return Request{session, generation, RequestId{id}, RequestId{0}};
  };
  Open open;
  open.number = OpenNumber{1};
  open.uid = 1000;
  open.program = "a program";
  Open with_groups = open;
  with_groups.number = OpenNumber{2};
  with_groups.groups = {20, 30};
  const dlm::LockName first{session, RequestId{1}};
  const dlm::LockName second{session, RequestId{2}};
  std::vector<Command> all;
  for (Command::Body body : std::vector<Command::Body>{
           open,
           with_groups,
           Acquire{request(1), "default", "jobs", dlm::Mode::ex, false},
           Acquire{request(2), "default", "jobs", dlm::Mode::pr, true},
           Acquire{request(3), "default", "jobs", dlm::Mode::cr, false},
           EndDeadlock{session, generation, RequestId{2}, RequestId{2}, {{second, first}}},
           Publish{SessionId{3},
                   {{RequestId{9}, {}},
                    {RequestId{10},
                     {{session, generation, RequestId{2}, Token{11}, dlm::Mode::ex, {}}}}}},
           DropOrphans{request(16), kOne.node, 0, "default"},
           lockd::OnlyBackground{SessionId{5}, kFirstGeneration},
           HoldsStored{9, {}},
           HoldsOverdue{9},
           RestoreHolds{{{{SessionId{4}, kOne.node, 0, 7, "default", "a"}, 500}}, true},
           ClaimGroup{
               {}, {}, {}, 0, false, {kOne, 7}, 0, {{{5, 1, true}, {kOne, 7}, 7, "p", true}}},
           UpdateCopies{{}, {{{5, 1, true}, {kOne, 7}, 9}}, {{6, 9}}},
           Cancel{request(4), RequestId{3}},
           Release{request(5), RequestId{1}, Token{2}},
           BarrierCreate{request(6), "default", "b", {{2, {}, {}, true}, false, 500}},
           BarrierChange{request(7), "default", "b", barrier::Attribute::patience, 600},
           BarrierArrive{request(8), "default", "b", {}, "\1"},
           BarrierArrive{
               request(9), "default", "alone", BarrierSettings{{1, {}, {}, true}, true, 0}, {}},
           BarrierLeave{request(10), barrier::Generation{5}, "\2"},
           BarrierAcknowledge{{{session, {barrier::Generation{5}, barrier::Step::enter}}}},
           BarrierTimeOut{{barrier::Generation{4}, barrier::Step::enter}},
           BarrierArrive{request(11), "default", "b", {}, {}},
           BarrierWithdraw{request(12), "default", "b", RequestId{11}},
           BarrierArrive{request(13), "default", "b", {}, {}},
           BarrierCancel{request(14), "default", "b"},
           BarrierDelete{request(15), "default", "b", true},
           Detached{session, generation},
           Resume{session, Generation{2}, {}, {}},
           Expire{{session, generation, kRing}},
           Purge{},
           ColdEnd{kRing},
           Close{session, Generation{2}}}) {
    all.push_back({kRing, std::move(body)});
  }
  return all;
}

std::vector<lockd::RingMessage> replica_messages() {
  using namespace lockd;
  Exchange exchange;
  exchange.record = RecordClaim{};
  exchange.record->attempts.resize(1);
  exchange.table = TableClaim{};
  exchange.table->departures = {{kThree, kRing}};
  exchange.delivered.resize(1);
  Activate activate;
  activate.number = 2;
  activate.donor = Label{};
  activate.departures = {{kThree, kRing}};
  activate.voters = {kOne, kTwo};
  MemberSet set;
  set.format = kOldestFormat;
  set.founded = kRing;
  set.change = "node 3 was added";
  set.members = {{kOne.node, {1}, 1, false, false, "one", true, {"a:1", "b:1"}, text("later")},
                 {kThree.node, {}, 2, true, true, "", false, {}, {}}};
  Activate with_set = activate;
  with_set.set = set;
  with_set.reads = {{kOne.node, kOldestFormat}};
  Exchange of_sets = exchange;
  of_sets.sets = SetsClaim{};
  of_sets.sets->program = "0.11.0";
  of_sets.sets->addresses = {"a:1"};
  of_sets.sets->has_record = true;
  of_sets.sets->set = of_sets.sets->wanted = std::make_shared<const MemberSet>(set);
  of_sets.sets->labelled = Attempt{};
  std::vector<RingMessage> all;
  for (RingMessage::Body body : std::vector<RingMessage::Body>{
           exchange, Exchange{}, Persisted{5}, activate, with_set, ExchangeWithSets{of_sets},
           Confirmed{}, Want{}, Want{Want::Rest{{kRing, 1}, 16}}, Snapshot{1},
           Chunk{{kRing, 1}, 2, true, 0, Buffer(32, std::byte{1})}, Ready{{kRing, 1}, 2},
           DigestVote{4, 5}, Raise{100}, Raised{100}, HoldClaim{7}, CollectHolds{},
           StoredHoldTimes{{{SessionId{4}, 500}}, true}, HoldTimes{{{SessionId{4}, 500}}}}) {
    all.push_back({kRing, std::move(body)});
  }
  std::uint64_t number = 0;
  for (Command& command : commands()) all.push_back({kRing, Ordered{++number, std::move(command)}});
  return all;
}

void of_strangers(Seeds& seeds) {
  lockd::Notice notice{kThree, "0.11.0", 13, 13, kRing, 7, 3, true, false, {}};
  seeds.write("replica_message", lockd::encode(notice));
  notice.members = {{kOne.node, "a:1"}, {kTwo.node, ""}};
  seeds.write("replica_message", lockd::encode(notice));
  const lockd::PathQuestion question{1, 7, 512};
  seeds.write("replica_message", lockd::encode(question));
  const lockd::PathAnswer answer{question, {lockd::Passage::narrow, 1404, 1184}};
  seeds.write("replica_message", lockd::encode(answer));
}

void of_replicas(Seeds& seeds) {
  Buffer row;
  fuzz::Output out(row);
  for (const lockd::RingMessage& message : replica_messages()) {
    const Buffer bytes = lockd::encode(message);
    seeds.write("replica_message", bytes);
    Buffer one;
    fuzz::Output(one).u8(0x16).u8(4).piece(bytes).u8(7).u8(10);
    seeds.write("daemon", one);
    out.u8(4).piece(bytes);
  }
  seeds.write("daemon", row);

  // A table with a session, a holder, one who waits, an orphan: its image, and the commands.
  lockd::State cold;
  cold.start_cold(kRing, 1, {});
  lockd::State warm;
  lockd::MemberSet set;
  set.format = lockd::kOldestFormat;
  set.members = {{kOne.node, {1}, 1, false, false, "one", true, {}, {}}};
  for (lockd::State* table : {&cold, &warm}) {
    table->begin_membership(set, {});
    table->set_lease_terms({std::chrono::seconds(15), {}});
  }
  lockd::Effects effects;
  Buffer with_commands;
  fuzz::Output on_empty(with_commands);
  on_empty.piece({});
  for (const lockd::Command& command : commands()) {
    Buffer bytes;
    lockd::encode(command, bytes);
    seeds.write("replica_message", bytes);
    on_empty.u8(0).piece(bytes);
    for (lockd::State* table : {&cold, &warm}) {
      table->apply(kOne, command, effects);
      Buffer image;
      table->serialize(image);
      Buffer input;
      fuzz::Output(input).piece(image).u8(0).piece(bytes).u8(0).piece({});
      seeds.write("snapshot", input);
    }
  }
  seeds.write("snapshot", with_commands);
}

// The content of a frame.
template <typename Message>
Buffer content(const Message& message) {
  Buffer frame;
  liblock::protocol::encode(message, frame);
  return buffer(base::Bytes(frame).subspan(liblock::protocol::kFrameHeaderBytes));
}

void of_requests(Seeds& seeds) {
  using namespace liblock::protocol;
  const base::Instant stamp{std::chrono::seconds(1000), std::chrono::seconds(900)};
  const GroupKey group{};
  Hello query;
  Hello open;
  open.kind = HelloKind::open;
  open.command = "fuzz";
  open.stamp = stamp;
  Hello resume = open;
  resume.kind = HelloKind::resume;
  resume.resume.session = SessionId{1};
  Hello evs;
  evs.kind = HelloKind::evs;
  BarrierConfig two_steps;
  two_steps.parties = 1;
  two_steps.two_steps = true;
  const std::vector<std::vector<Request>> conversations = {
      {query,
       List{1, "default", "", 0},
       Show{2, "default", "jobs", 0},
       StatusQuery{3},
       MembersQuery{4},
       ClusterQuery{9},
       RulesQuery{9},
       Show{3, "default", "jobs", 0, true},
       NamesQuery{9},
       NameMember{10, kThree.node, "db3", true, 1, false, "a:1", "b:1", 7, true},
       ChangeMember{10, MemberChange::add, kThree.node, 1, false, "a:1", 7, true, "b:1"},
       RingLogQuery{5, 6},
       DeadlockQuery{7, 0},
       LastCallQuery{7, SessionId{1}},
       EvsGroupsQuery{8, group},
       EvsProcessesQuery{8, {group, kThree, 7}},
       MetersQuery{9},
       HealthQuery{9},
       ChangeBan{9, {"db7"}, false, 3, true},
       BansQuery{9},
       CorosyncCall{9, CorosyncAction::set_expected, 1},
       AdminCall{9, AdminCallKind::close, NodeId{2}, 7, 1, "data"},
       Capabilities{RequestId{9}, true, true},
       LeasesQuery{9, {SessionId{1}}},
       AgesQuery{9, 0},
       WaitTimesQuery{9, {SessionId{3}}},
       EndColdStart{9, {}},
       EndSessionWait{9, SessionId{3}, true},
       OldClientsQuery{9},
       liblock::protocol::OnlyBackground{},
       LocksQuery{9, "default", "jobs", {0, 10}},
       ConfirmHold{RequestId{9}},
       LockspacesQuery{8, "a"}},
      {open, Capabilities{RequestId{0}, true, true, true, {std::chrono::seconds(15), true}},
       Revoke{RequestId{1}, RequestId{0}, stamp, SessionId{1}, RequestId{1}, Token{2}, true},
       LocksLost{1, {RequestId{1}}}},
      {open, Watch{1, kAllWatchEvents, "default", "j", true},
       Acquire{RequestId{1}, RequestId{0}, stamp, "default", "jobs", Mode::ex, 0, base::Owner{1},
               0},
       Release{RequestId{2}, RequestId{1}, stamp, RequestId{1}, Token{2}, 0, {}},
       Watch{2, 0, "", "", false}, Close{}},
      {open,
       Acquire{RequestId{1}, RequestId{0}, stamp, "default", "jobs", Mode::ex, 0, base::Owner{1},
               0},
       Acquire{RequestId{2}, RequestId{0}, stamp, "default", "jobs", Mode::pr, 0x1000008,
               base::Owner{2}, 50},
       Cancel{RequestId{3}, RequestId{0}, stamp, RequestId{2}}, Keepalive{RequestId{0}, stamp},
       Release{RequestId{4}, RequestId{1}, stamp, RequestId{1}, Token{2}, 0, {}}, Close{}},
      {open, JoinLockspace{RequestId{1}, RequestId{0}, stamp, JoinKind::create, 0640, "default"},
       AcquireAll{RequestId{2},
                  RequestId{0},
                  stamp,
                  0,
                  base::Owner{1},
                  50,
                  {{"default", "a", Mode::ex}, {"default", "b", Mode::pr}}},
       Convert{RequestId{4}, RequestId{0}, stamp, RequestId{2}, Mode::nl, 0x8, 0,
               base::ValueBlock{}},
       Convert{RequestId{5}, RequestId{0}, stamp, RequestId{3}, Mode::ex, 0x40, 50, {}},
       Release{RequestId{6}, RequestId{0}, stamp, RequestId{3}, Token{2}, 0x20008,
               base::ValueBlock{}},
       DropOrphans{RequestId{7}, RequestId{0}, stamp, NodeId{1}, 2},
       DropOrphans{RequestId{7}, RequestId{0}, stamp, NodeId{1}, 2, "default"},
       LeaveLockspace{RequestId{8}, RequestId{0}, stamp, true, "default"}},
      {open, BarrierCreate{RequestId{1}, RequestId{0}, stamp, "default", "loaded", two_steps},
       BarrierArrive{RequestId{2}, RequestId{1}, stamp, "default", "loaded", two_steps, "value"},
       BarriersQuery{1, "", "", ""}, BarrierMore{BarrierGeneration{2}, BarrierStep::enter, {}},
       BarrierConfirm{BarrierGeneration{2}, BarrierStep::enter},
       BarrierLeave{RequestId{3}, RequestId{2}, stamp, BarrierGeneration{2}, "value"},
       BarrierDelete{RequestId{4}, RequestId{3}, stamp, "default", "loaded", true}},
      {open,
       BarrierArrive{RequestId{1}, RequestId{0}, stamp, "default", "loaded", two_steps, "value"},
       BarrierArrive{RequestId{2}, RequestId{1}, stamp, "default", "other", {}, ""},
       BarrierWithdraw{RequestId{3}, RequestId{2}, stamp, "default", "loaded", RequestId{1}},
       BarrierChange{RequestId{4}, RequestId{3}, stamp, "default", "loaded",
                     BarrierAttribute::parties, 1},
       BarrierCancel{RequestId{5}, RequestId{4}, stamp, "default", "loaded"}, Close{}},
      {resume, Keepalive{RequestId{0}, stamp}},
      {evs, EvsJoin{1, {group}}, EvsMulticast{Guarantee::safe, {group}, text("hello")},
       EvsLeave{2, {group}}, EvsFollow{3}, EvsEnter{4, group, 7, "program", "group"},
       EvsExit{5, group}, EvsPosted{0}},
      {evs, GroupEnter{1, group, 7, "member", base::MemberRole::joiner},
       GroupSend{true, true, {}, text("offer")},
       GroupSend{false, false, {{kOne, evs::kFirstMemberNumber}}, text("direct")},
       EvsProcessesQuery{2, {}, true}, EvsExit{3, group}},
      {evs,
       GroupEnter{.query = 1,
                  .group = group,
                  .pid = 7,
                  .name = "member",
                  .role = base::MemberRole::joiner,
                  .copy = {5, 1, true}},
       GrantClaim{{}, GrantClaim::Purpose::create, {}, 0, false, true, {{kOne, 7}}},
       CopyStatus{9, true}, CopiesQuery{2, {}, {}}, GiveUpCopies{3, group, 5}},
      {query, StopNode{1, NodeId{2}, "reason"}, ChangeKey{2, false, {"key", 2, "v"}},
       ChangeKey{3, true, {"key", 0, ""}}, KeysQuery{4, ""}},
      {query, CallersQuery{1, WebServer{1, false, "https://a:1"}, "key"},
       ChangeCallers{2,
                     1,
                     {{{"billing"}},
                      {{"cron"}},
                      base::ApiListener{true, 1, {{"a"}}},
                      base::ApiAuthority{"new", "key"}}}}};
  for (const auto& conversation : conversations) {
    Buffer whole;
    fuzz::Output out(whole);
    for (const Request& request : conversation) {
      const Buffer bytes = content(request);
      seeds.write("client_request", bytes);
      out.u8(0).piece(bytes);
    }
    out.u8(2).u8(0x87).u8(200);
    seeds.write("daemon", whole);
  }
}

// An arrival at a barrier with two steps, and all that can be told of it.
void of_barriers(Seeds& seeds, const liblock::protocol::Welcome& welcome) {
  using namespace liblock::protocol;
  const Reply arrived{RequestId{1}, Answer::arrived, Mode::nl, Token{0}, 0, {}, welcome.note, ""};
  const Reply too_late{RequestId{2}, Answer::too_late, Mode::nl, Token{0}, 0, {}, welcome.note, ""};
  BarrierOutcome first;
  first.request = RequestId{1};
  first.generation = BarrierGeneration{5};
  first.ring = kRing;
  first.members_total = 2;
  first.members = {{SessionId{1}, kOne, "value"}};
  BarrierOutcome rest = first;
  rest.members = {{SessionId{2}, kTwo, ""}};
  BarrierOutcome broken = first;
  broken.request = {};
  broken.step = BarrierStep::leave;
  broken.ending = BarrierEnding::participant_died;
  broken.losses = 1;
  broken.lost = {{SessionId{2}, kTwo}};
  broken.members_total = 1;
  Buffer whole;
  fuzz::Output out(whole);
  const auto say = [&out](const Response& response) { out.u8(0).piece(content(response)); };
  out.u8(0).u8(0);
  out.u8(8).u8(192).u8(17);
  for (const Response& response : {Response(welcome), Response(arrived), Response(first)}) {
    seeds.write("client_response", content(response));
    say(response);
    seeds.write("client_machine", whole);
  }
  out.u8(8 + 3).u8(192).u8(0);
  for (const Response& response :
       {Response(too_late), Response(rest), Response(broken), Response(rest), Response(broken)}) {
    seeds.write("client_response", content(response));
    say(response);
    seeds.write("client_machine", whole);
  }
  Buffer leaves = whole;
  fuzz::Output(leaves).u8(8 + 2).u8(192).u8(5).u8(8 + 4).u8(192).u8(3).u8(7).u8(200);
  seeds.write("client_machine", leaves);
  BarriersPage page{1, true, false, {}, false, {}, {}};
  page.items = {{"default", "loaded", {}, BarrierRound{BarrierGeneration{5}, 1, 1}, {}}};
  seeds.write("client_response", content(Response(page)));
}

void of_responses(Seeds& seeds) {
  using namespace liblock::protocol;
  const LeaseNote note{{std::chrono::seconds(1000), std::chrono::seconds(900)},
                       std::chrono::seconds(1)};
  Welcome welcome;
  welcome.session = SessionId{1};
  welcome.generation = 1;
  welcome.lease = std::chrono::seconds(2);
  welcome.primary = true;
  welcome.note = note;
  of_barriers(seeds, welcome);
  const Reply granted{RequestId{1}, Answer::granted, Mode::ex, Token{2}, 0, {}, note, ""};
  const Reply limit{RequestId{1}, Answer::limit, Mode::nl, Token{0}, 0, {}, note, "advice"};
  const Reply converted{
      RequestId{2}, Answer::granted, Mode::pr, Token{3}, 4, base::ValueBlock{}, note, ""};
  const Reply done{RequestId{2}, Answer::done, Mode::nl, Token{0}, 0, {}, note, ""};
  const LockRef ref{SessionId{1}, RequestId{1}, NodeId{1}, 100, "a command"};
  const Deadlock deadlock{RequestId{2}, {{ref, Mode::ex, ref, Mode::pr, "default", "jobs"}}};
  const LockspaceState lockspace{"default", 2, false, {{NodeId{1}, 1}}, {{NodeId{2}, 2}}};
  Status status;
  status.cluster = "c";
  status.counters = {{"name", 1}};
  EvsConfiguration configuration;
  configuration.ring = kRing;
  configuration.members = configuration.joined = {kOne, kTwo};
  EvsDelivery delivery;
  delivery.sender = kTwo;
  delivery.groups = {GroupKey{}};
  delivery.payload = text("hello");
  ListPage list;
  list.items = {{"default", "jobs", 1, 1, Mode::ex, Token{2}, NodeId{1}, false, "a command"}};
  ShowPage show;
  show.locks.resize(1);
  Members members;
  members.members.resize(1);
  ClusterView cluster;
  cluster.version = 3;
  cluster.change = "node 3 was added";
  cluster.nodes.resize(2);
  cluster.nodes[0].address = "a:1";
  const Response of_locks[] = {
      welcome,
      cluster,
      ChangeAnswer{1, ChangeOutcome::done, 4, "done"},
      Names{1, 3, {{kOne.node, "db1"}}},
      granted,
      converted,
      Blocks{RequestId{1}, Token{2}, Mode::ex},
      deadlock,
      done,
      lockspace,
      State{true, 1, note},
      limit,
      Lost{LostReason::expired},
      list,
      show,
      status,
      members,
      LastCall{1, true, base::Duration{5}},
      HoldSettled{RequestId{1}, true},
      Margin{std::chrono::milliseconds(205)},
      Meters{1, base::Duration{5}, {{"lock_wait", 7, {500, 1000}, {1, 2, 3}}}},
      EvsGroups{1, {GroupKey{}}},
      EvsProcesses{1, {{{GroupKey{}, kThree, 7}, "program", "group"}}},
      DeadlockAnswer{1, true, SessionId{1}, RequestId{2}, deadlock.steps},
      LockspacesPage{1, false, false, {{lockspace, 1, 2, 0640}}},
      WatchGap{1, true, 0},
      LockWatched{1, WatchedEvent::waits, 9, "default", "jobs", Mode::pr, Mode::ex, Token{5},
                  Answer::queued, SessionId{6}, RequestId{7}, NodeId{3}, 100, 200, "a command"},
      DeadlockWatched{1, 9, SessionId{1}, RequestId{2}, deadlock.steps},
      SessionWatched{1, 9, SessionChange::orphaned, SessionId{6}, NodeId{3}, 100, 200, "a command"},
      LockspaceWatched{1, 9, lockspace},
      ConfigurationWatched{1, 9, false, kRing, {NodeId{1}}, {}, {}},
      QuorumWatched{1, 9, true, "active", 4, 2, 3},
      Refused{Refusal::session_lost, "advice"}};
  const Response of_groups[] = {
      EvsWelcome{base::kNewestProtocolVersion, kOne, kEvsWindow},
      configuration,
      EvsDone{1},
      delivery,
      EvsCredit{133},
      EvsDenied{2, EvsDenial::leaving},
      EvsView{{}, {}, EvsCause::left, {}, {{kThree, 7, "p"}}, {}},
      EvsSettled{},
      EvsQuorum{{}, true},
      GroupView{{}, false, 1, 7, {{{kOne, 7}, 7, "p"}}},
      GroupChange{{}, false, GroupChange::Cause::entered, {{kThree, 7}, 7, "q"}},
      GroupDelivery{{kThree, 7}, true, false, false, false, {}},
      GroupChange{{}, false, GroupChange::Cause::left, {{kThree, 7}, 7, "q"}, true},
      GrantVerdict{{}, GrantVerdict::Outcome::refused, 0, false, "advice"},
      Copies{1, true, {{{}, {kOne, 7}, 5, 7, "p", CopyState::complete, true, 9}}},
      CallerList{1, 2, true, true, Duration{3}, Duration{4}, {{}, {{"a"}}, {{"billing"}}}},
      GroupReceipt{true},
      Refused{Refusal::too_slow, "advice"}};
  Buffer locks;
  fuzz::Output to_locks(locks);
  to_locks.u8(0).u8(0).u8(4);
  for (const Response& response : of_locks) {
    const Buffer bytes = content(response);
    seeds.write("client_response", bytes);
    to_locks.u8(0).piece(bytes);
    Buffer after_welcome;
    fuzz::Output(after_welcome).u8(0).u8(0).u8(4).u8(0).piece(content(Response(welcome)));
    Buffer after_grant = after_welcome;
    fuzz::Output to_holder(after_grant);
    to_holder.u8(0).piece(content(Response(granted)));
    to_holder.u8(8 + 2).u8(3).u8(0x8);
    to_holder.u8(8 + 4).u8(3).u8(0x8);
    to_holder.u8(0).piece(bytes).u8(8 + 3).u8(2).u8(7).u8(100).u8(4);
    seeds.write("client_machine", after_grant);
    fuzz::Output(after_welcome).u8(6).u8(1).u8(0).piece(bytes).u8(5).u8(7).u8(100).u8(4);
    seeds.write("client_machine", after_welcome);
  }
  seeds.write("client_machine", locks);
  Buffer groups;
  fuzz::Output to_groups(groups);
  to_groups.u8(1);
  for (const Response& response : of_groups) {
    const Buffer bytes = content(response);
    seeds.write("client_response", bytes);
    to_groups.u8(0).piece(bytes).u8(6).u8(5).piece(base::bytes_of("hello"));
  }
  seeds.write("client_machine", groups);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::fprintf(stderr,
                 "fuzz_seeds FOLDER: writes inputs to begin with, a folder for each target\n");
    return 2;
  }
  Seeds seeds(argv[1]);
  of_records(seeds);
  of_the_ring(seeds);
  of_replicas(seeds);
  of_strangers(seeds);
  of_requests(seeds);
  of_responses(seeds);
  return 0;
}
