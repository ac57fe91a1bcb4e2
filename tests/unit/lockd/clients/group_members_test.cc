// The stream of a group's members, from the ring through whole daemons to the library's Connection.
#include <doctest/doctest.h>

#include <algorithm>
#include <list>
#include <string>
#include <vector>

#include "base/cpg_name.h"
#include "liblock/evs/member_connection.h"
#include "lockd/agent/response_tracker.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test::members {
namespace {

namespace group = liblock::group;
using Why = group::ConnectionEnd::Why;
using base::MemberRole;

const base::GroupKey kStore{{std::byte{'s'}}};
const base::GroupKey kOther{{std::byte{'o'}}};

base::Buffer buffer_of(const std::string& text) {
  const base::Bytes bytes = base::bytes_of(text);
  return {bytes.begin(), bytes.end()};
}

base::Buffer encoded(const protocol::Response& response) {
  base::Buffer frame;
  protocol::encode(response, frame);
  return frame;
}

// Carries bytes between a state machine of the library and its daemon until both are idle.
template <typename Machine>
void carry(Machine& machine, Client& client) {
  for (;;) {
    for (const auto& response : std::exchange(client.received, {}))
      machine.handle_bytes(encoded(response));
    const base::Buffer bytes = machine.poll_transmit();
    if (bytes.empty()) return;
    client.send_bytes(bytes);
  }
}

struct Program {
  Client& client;
  group::Connection connection;
  group::ViewPtr view{};
  group::Message last{};

  // A view reads "[a0 b1 +b -c]", with each member's side. "?" is the transitional mark.
  std::string events() {
    carry(connection, client);
    std::string all;
    while (auto event = connection.poll_event()) {
      if (std::holds_alternative<group::GrantVerdict>(*event)) continue;
      all += all.empty() ? "" : " ";
      all += std::visit([this](const auto& one) { return this->note(one); }, *event);
    }
    return all;
  }

  std::string note(const group::ViewPtr& next) {
    view = next;
    std::string text;
    for (const auto& peer : view->members) text += " " + peer.name + std::to_string(peer.side);
    for (const auto& peer : view->joined) text += " +" + peer.name;
    for (const auto& peer : view->left) text += " -" + peer.name;
    text.front() = '[';
    return text + (view->transitional ? "]?" : "]");
  }
  std::string note(const group::Message& message) {
    last = message;
    return base::text_of(message.payload) + (message.transitional ? "?" : "");
  }
  static std::string note(const group::Receipt& receipt) {
    return receipt.delivered ? "delivered" : "undeliverable";
  }
  static std::string note(const group::GrantVerdict&) { return {}; }

  void send(const std::string& text, std::vector<base::MemberId> to = {}, bool control = false) {
    REQUIRE(connection.send({true, control, std::move(to), buffer_of(text)}));
    carry(connection, client);
  }
  base::MemberId id() const { return view->self; }
};

struct Rig {
  Cluster cluster;
  std::list<Program> programs;

  Rig() : cluster(3) { cluster.form_all(); }

  Program& start(std::size_t node, const std::string& name, MemberRole role = MemberRole::joiner,
                 const base::GroupKey& key = kStore) {
    const base::CopyId copy{role == MemberRole::stateless ? 0 : programs.size() + 1, 1};
    programs.push_back(
        {cluster.connect(node),
         {cluster.now,
          {.command = "test", .group = key, .pid = 1, .name = name, .role = role, .copy = copy}}});
    carry(programs.back().connection, programs.back().client);
    return programs.back();
  }

  void skip_events() {
    for (Program& program : programs) program.events();
  }

  Client& instance(std::size_t node, const Peer& peer = {1000, 1000, 4711}) {
    Client& client = cluster.connect(node, peer);
    client.hello(protocol::HelloKind::evs);
    return client;
  }

  static bool enters(Client& client, const base::GroupKey& key = kStore) {
    client.send(protocol::EvsEnter{1, key, 1, "raw", ""});
    return !client.next<protocol::EvsDenied>();
  }

  // Takes what an unheard node wants to send, as the ring's send queue would.
  std::vector<evs::Delivery> take_queue(std::size_t node) {
    std::vector<evs::Delivery> queue;
    Daemon& daemon = cluster.daemon(node);
    while (auto next = daemon.poll_multicast(evs::Config().send_queue_bytes_max))
      queue.push_back(
          {daemon.instances().processes().self(), {}, 1, 0, next->service, next->payload});
    REQUIRE(!queue.empty());
    return queue;
  }

  std::vector<evs::Delivery> queue_message(Program& sender, const std::string& text) {
    cluster.unheard = {sender.client.node()};
    sender.send(text);
    cluster.unheard.clear();
    return take_queue(sender.client.node());
  }

  void deliver(const std::vector<evs::Delivery>& queue, const std::vector<std::size_t>& nodes) {
    for (const std::size_t node : nodes) {
      for (evs::Delivery delivery : queue) {
        delivery.ring = cluster.daemon(node).instances().processes().ring();
        cluster.daemon(node).handle_event(cluster.now, std::move(delivery));
      }
    }
    cluster.settle();
  }

  void form_without_settling() {
    cluster.unheard = {2};
    cluster.form_all();
  }
};

struct Trio : Rig {
  Program& a = start(0, "a");
  Program& b = start(1, "b");
  Program& c = start(2, "c", MemberRole::stateless);

  Trio() { skip_events(); }
};

// The process groups of node 9, with one member. The test speaks for all other nodes.
struct LastNode {
  static base::Processor processor(std::uint32_t node) { return {base::NodeId{node}, {}}; }

  evs::ProcessGroups groups{processor(9)};
  std::uint64_t sequence = 0;

  LastNode() {
    groups.on_member_set();
    form({}, 1);
    enter();
    deliver_own();
  }

  void enter() {
    REQUIRE(groups.enter({evs::ReceiverId{sequence}, 0, {}, true}, {{kStore, 1}, "", ""}));
  }

  void deliver_own() {
    while (const auto word = groups.poll_word(SIZE_MAX)) groups.on_word(groups.self(), *word);
  }

  void form(const std::vector<evs::ProcessList>& lists, std::uint64_t attempt) {
    evs::ConfigurationChange change;
    change.configuration.id = {sequence += 4, base::NodeId{1}, 0};
    for (std::uint32_t i = 0; i < lists.size(); ++i)
      change.configuration.members.push_back(processor(i + 1));
    change.configuration.members.push_back(groups.self());
    groups.on_configuration(change);
    deliver_own();
    for (std::uint32_t i = 0; i < lists.size(); ++i)
      groups.on_word(processor(i + 1), encode(evs::ProcessWord{groups.ring(), lists[i], true}));
    groups.on_quorum(attempt);
  }

  template <typename Event>
  std::optional<Event> last() {
    std::optional<Event> found;
    while (const auto event = groups.poll_event()) {
      if (const auto* wanted = std::get_if<Event>(&*event)) found = *wanted;
    }
    return found;
  }
};

}  // namespace

// ---- Identity ----

TEST_CASE_FIXTURE(Rig, "members with one process id have ids that are never reused") {
  Program& a = start(0, "a");
  Program& b = start(0, "b");
  REQUIRE(a.events() == "[a0 +a] [a0 b1 +b]");
  REQUIRE(b.events() == "[a0 b1 +b]");
  b.send("bye");
  b.connection.exit();
  CHECK(b.events() == "bye [a0 -b]");
  CHECK(a.events() == "bye [a0 -b]");
  CHECK(a.last.sender == b.id());
  a.client.hang_up();
  Program& again = start(0, "a");
  REQUIRE(again.events() == "[a0 +a]");
  CHECK(std::set{a.id(), b.id(), again.id()}.size() == 3);
}

TEST_CASE_FIXTURE(Rig, "a message to several groups names the sender's member in each") {
  Program& a = start(0, "a");
  Program& b = start(0, "b", MemberRole::joiner, kOther);
  Client& raw = instance(1);
  REQUIRE(enters(raw, kOther));
  raw.send(protocol::EvsMulticast{{}, {kStore, kOther, kOther}, buffer_of("m")});
  CHECK(a.events() == "[a0 +a] m");
  CHECK(b.events() == "[b0 +b] [b0 raw1 +raw] m");
  CHECK(a.last.sender.number == 0);
  CHECK(b.last.sender == b.view->joined.at(0).id);
}

TEST_CASE_FIXTURE(Rig,
                  "two containers that send the short EvsEnter share a group unless it is a CPG") {
  CHECK(enters(instance(0, {1000, 1000, 51})));
  CHECK(enters(instance(0, {1000, 1000, 52})));
  CHECK_FALSE(enters(instance(0, {1000, 1000, 52})));
  const base::GroupKey cpg = base::cpg_key_of("crmd");
  CHECK(enters(instance(0, {1000, 1000, 51}), cpg));
  CHECK_FALSE(enters(instance(0, {1000, 1000, 52}), cpg));
  CHECK(start(0, "a", MemberRole::joiner, cpg).connection.end().value().why == Why::pid_in_use);
}

TEST_CASE("an instance recognises itself among equal process ids") {
  Rig rig;
  REQUIRE(Rig::enters(rig.instance(0)));
  Client& client = rig.cluster.connect(0);
  liblock::EvsMachine machine({}, "test");
  machine.handle_connected({});
  carry(machine, client);
  const auto enter = [&](const base::GroupKey& key) {
    const std::uint32_t query = *machine.enter_as_instance({0, key, 1, "new", ""});
    carry(machine, client);
    return machine.denial(query);
  };
  CHECK_FALSE(enter(kOther));
  CHECK(enter(kOther) == protocol::EvsDenial::there_already);
  REQUIRE_FALSE(enter(kStore));
  while (machine.has_event()) machine.take_event();
  REQUIRE(machine.exit(kStore));
  carry(machine, client);
  const auto view = std::get<protocol::EvsView>(machine.take_event());
  CHECK(view.left.at(0).is_self);
  CHECK_FALSE(view.members.at(0).is_self);
}

// ---- Views ----

TEST_CASE_FIXTURE(Trio, "each ring brings one view with its quorum and its sides") {
  CHECK(a.view->id == c.view->id);
  const group::ViewPtr first = a.view;
  cluster.form_all();
  CHECK(a.events() == "[a0 b0 c0]");
  CHECK(a.view->id > first->id);
  CHECK(a.view->epoch > first->epoch);
  skip_events();
  cluster.form({0, 2});
  cluster.form({1});
  CHECK(a.events() == "[a0 c0 -b]");
  CHECK(b.events() == "[b0 -a -c]");
  CHECK(a.view->quorate);
  CHECK_FALSE(b.view->quorate);
  cluster.form_all();
  CHECK(a.events() == "[a0 b1 c0 +b]");
  CHECK(b.events() == "[a0 b1 c0 +a +c]");
  CHECK(a.view->id == b.view->id);
  CHECK(a.view->epoch == b.view->epoch);
}

TEST_CASE_FIXTURE(Trio, "the sides survive a ring that never settles") {
  cluster.form({0});
  form_without_settling();
  cluster.unheard.clear();
  cluster.form_all();
  CHECK(b.events() == "[a0 b1 c1 +a -a]");
}

TEST_CASE_FIXTURE(Rig, "the first member waits until the quorum of the ring is known") {
  form_without_settling();
  const auto exchange = take_queue(2);
  deliver({exchange.begin(), exchange.end() - 1}, {0, 1, 2});
  REQUIRE(cluster.daemon(0).instances().processes().settled());
  Program& a = start(0, "a");
  deliver({exchange.back()}, {0, 1, 2});
  REQUIRE(a.events() == "[a0 +a]");
  CHECK(a.view->quorate);
}

TEST_CASE_FIXTURE(LastNode, "the epoch of views rises even if the attempt repeats or falls") {
  std::uint64_t epoch = 0;
  for (const std::uint64_t attempt : {8U, 8U, 7U}) {
    form({}, attempt);
    const std::uint64_t next = last<evs::WholeView>().value().epoch;
    CHECK(next > std::exchange(epoch, next));
  }
}

TEST_CASE_FIXTURE(LastNode, "a merge evicts the members that do not fit into a view") {
  evs::ProcessList full;
  for (std::uint64_t i = 1; i <= evs::kProcessLimits.in_group; ++i)
    full.processes.push_back({{kStore, 1, i}, "", ""});
  form({}, 2);
  enter();  // This one is ordered only after the merge.
  groups.leave(evs::ReceiverId{4}, kStore);
  form({full, full, full, full}, 3);
  CHECK(last<evs::Evicted>().value().receiver == evs::ReceiverId{4});
  deliver_own();
  CHECK(last<evs::Evicted>().value().receiver == evs::ReceiverId{8});
  CHECK(groups.members_of(kStore)->size() == evs::kViewMembersMax);
  CHECK(groups.usage(0, kStore).of_user == 0);
  CHECK(groups.enter({}, {{kStore, 2}, "", ""}).error() == evs::EnterError::too_many);
}

// ---- Messages ----

TEST_CASE_FIXTURE(Trio, "a direct message reaches one member and its sender gets a receipt") {
  a.send("for b", {b.id()});
  a.send("for a", {a.id()});
  CHECK(b.events() == "for b");
  CHECK(b.last.direct);
  CHECK(c.events().empty());
  b.client.hang_up();
  a.send("late", {b.id()});
  CHECK(a.events() == "delivered for a [a0 c0 -b] undeliverable");
  CHECK(a.view->cause == group::ViewCause::ended);
}

TEST_CASE_FIXTURE(Trio, "EVS instances receive their direct messages but no control messages") {
  Client& raw = instance(2);
  REQUIRE(enters(raw));
  Client& listener = instance(2);
  listener.send(protocol::EvsJoin{1, {kStore}});
  skip_events();
  const base::MemberId id = a.view->joined.at(0).id;
  a.send("offer", {}, true);
  a.send("chunk", {b.id(), id, b.id()}, true);
  a.send("direct", {id});
  CHECK(a.events() == "offer delivered");
  CHECK(b.events() == "offer chunk");
  CHECK(c.events().empty());
  CHECK(raw.next<protocol::EvsDelivery>().value().payload == buffer_of("direct"));
  CHECK_FALSE(listener.next<protocol::EvsDelivery>());
}

TEST_CASE_FIXTURE(Trio, "the messages of a ring that never settles stay on their own side") {
  cluster.form({0});
  skip_events();
  const auto of_a = queue_message(a, "from a");
  const auto of_b = queue_message(b, "from b");
  form_without_settling();
  deliver(of_a, {0, 1, 2});
  deliver(of_b, {0, 1, 2});
  CHECK(b.events().empty());
  cluster.unheard.clear();
  cluster.form_all();
  CHECK(a.events() == "from a? [a0 b1 c1 +b +c]");
  CHECK(b.events() == "from b? [a0 b1 c1 +a -a]");
  CHECK(c.events() == "from b? [a0 b1 c1 +a -a]");
}

TEST_CASE_FIXTURE(Trio, "a held message that one member gets unmarked reaches all the others") {
  Client& raw = instance(1);
  REQUIRE(enters(raw));
  skip_events();
  const auto write = queue_message(a, "write");
  form_without_settling();
  deliver(write, {0, 1, 2});
  const auto exchange = take_queue(2);
  cluster.break_ring(1);
  deliver(exchange, {0, 1, 2});
  CHECK(a.events() == "[a0 b0 raw0 c0] write");
  CHECK(b.events() == "[a0 b0 raw0 c0]? write?");
  CHECK(a.view->id != b.view->id);
  CHECK(a.view->epoch > b.view->epoch);
  CHECK(raw.next<protocol::EvsDelivery>());
}

TEST_CASE_FIXTURE(Trio, "a slow reader pauses the program's messages but not control messages") {
  c.client.reads = false;
  const base::Buffer large(GroupFlow::kBehindBytes);
  REQUIRE(a.connection.send({false, false, {c.id()}, large}));
  skip_events();
  a.send("offer", {}, true);
  a.send("write");
  CHECK(b.events() == "offer");
  for (std::size_t sent = 0; a.connection.send({false, false, {}, large}); sent += large.size()) {
    REQUIRE(sent < protocol::kEvsWindow);
    carry(a.connection, a.client);
  }
}

TEST_CASE_FIXTURE(Trio, "a control message overtakes its sender's paused messages") {
  c.client.reads = false;
  REQUIRE(a.connection.send({false, false, {c.id()}, base::Buffer(GroupFlow::kBehindBytes)}));
  skip_events();
  a.send("write");
  a.send("offer", {}, true);
  CHECK(b.events() == "offer");
}

// ---- Limits and bad input ----

TEST_CASE_FIXTURE(Rig, "many members share large messages and are listed across pages") {
  std::vector<Client*> clients;
  for (std::size_t i = 0; i < protocol::kProcessesMax + 2; ++i) {
    clients.push_back(&instance(0));
    clients.back()->send(group_enter(kStore, 1, ""));
    clients.back()->reads = false;
  }
  // Copies of these would exceed the budget for unread messages.
  std::vector<evs::Delivery> queue(8);
  for (evs::Delivery& delivery : queue) {
    evs::encode_group_message(std::span(&kStore, 1), base::Buffer(1 << 20), delivery.payload);
    delivery.payload.push_back(static_cast<std::byte>(PayloadKind::group));
  }
  deliver(queue, {0});
  CHECK(cluster.daemon(0).clients().statistics().slow_readers == 0);
  Client& reader = *clients.front();
  reader.reads = true;
  reader.send(protocol::EvsProcessesQuery{2, {}, true});
  for (std::size_t i = 0; i < queue.size(); ++i) CHECK(reader.next<protocol::GroupDelivery>());
  const auto page = reader.next<protocol::EvsProcesses>().value();
  reader.send(protocol::EvsProcessesQuery{3, page.processes.back().place, true});
  CHECK(reader.next<protocol::EvsProcesses>().value().processes.size() == 2);
}

TEST_CASE_FIXTURE(Rig,
                  "the output for many members keeps its order and can wait for a later turn") {
  Program& sender = start(1, "sender");
  for (int i = 0; i < 50; ++i) start(0, "m");
  skip_events();
  Program& last = programs.back();
  cluster.standing_still = {0};
  sender.send("one");
  sender.send("two", {last.id()});
  sender.send("three");
  sender.send("four");
  CHECK_FALSE(cluster.daemon(0).poll_output(false));
  CHECK(cluster.daemon(0).has_bulk_output());
  cluster.standing_still.clear();
  cluster.settle();
  CHECK(last.events() == "one two three four");
}

TEST_CASE("users share the memory for unsent messages") {
  InstancesConfig config;
  config.unsent_bytes_max = 10 * MemoryBudget::kStepBytes;
  Instances instances(config, {});
  const base::Buffer payload(MemoryBudget::kStepBytes);
  const protocol::EvsMulticastView message{{}, std::span(&kStore, 1), payload};
  REQUIRE(instances.open(ConnectionId{1}, 1000));
  REQUIRE(instances.open(ConnectionId{2}, 1001));
  for (int i = 0; i < 8; ++i) REQUIRE(instances.multicast(ConnectionId{1}, message));
  CHECK(instances.multicast(ConnectionId{1}, message).error() == MulticastError::memory);
  CHECK(instances.multicast(ConnectionId{2}, message));
  while (instances.poll_multicast(config.ring_queue_bytes_max)) continue;
  CHECK(instances.multicast(ConnectionId{1}, message));
}

TEST_CASE_FIXTURE(Trio, "invalid requests of a member end only its own connection") {
  a.client.send(group_enter(kOther, 1, ""));
  CHECK(a.client.next<protocol::EvsDenied>());
  CHECK_FALSE(enters(a.client, kOther));
  Client& outsider = instance(0);
  outsider.send(protocol::GroupSend{false, true, {}, {}});
  b.client.send(protocol::GroupSend{false, false, {a.id(), c.id()}, {}});
  c.client.send(
      protocol::GroupSend{false, true, {}, base::Buffer(protocol::kGroupControlBytesMax + 1)});
  for (Client* client : {&outsider, &b.client, &c.client})
    CHECK(client->next<protocol::Refused>().value().error == protocol::Refusal::malformed);
  cluster.settle();
  CHECK(a.events() == "[a0 c0 -b] [a0 -c]");
}

TEST_CASE_FIXTURE(Trio, "access rules apply to entering and to direct messages") {
  const base::AccessRule deny;
  cluster.set_rules({deny});
  a.send("denied", {b.id()});
  for (const Program* program : {&a, &start(0, "d")}) {
    CHECK(program->connection.end().value().refusal == protocol::Refusal::not_permitted);
    CHECK_FALSE(program->connection.end().value().may_retry());
  }
}

TEST_CASE_FIXTURE(Trio, "a view that does not fit the stream ends the connection") {
  using Cause = protocol::GroupChange::Cause;
  a.client.received.emplace_back(protocol::GroupView{});
  b.client.received.emplace_back(protocol::GroupChange{{}, false, Cause::left, {}});
  c.client.received.emplace_back(protocol::GroupChange{{}, false, Cause::entered, {a.id(), 1, ""}});
  for (Program& program : programs) {
    program.client.received.emplace_back(protocol::GroupReceipt{});
    CHECK(program.events().empty());
    CHECK(program.connection.end().value().why == Why::not_understood);
  }
}

TEST_CASE("a member message has one encoding and is refused if its header is cut") {
  const std::vector<base::MemberId> to{{{}, 0}, {{}, UINT64_MAX}};
  const std::vector senders{evs::kFirstMemberNumber + 128};
  base::Buffer bytes;
  evs::encode_member_message(std::span(&kStore, 1), {senders, true, to}, {}, bytes);
  evs::GroupMessage message;
  REQUIRE(evs::decode_member_message(bytes, message));
  CHECK(message.senders == senders);
  CHECK(message.to == to);
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    CHECK_FALSE(evs::decode_member_message(base::Bytes(bytes).first(bit / 8), message));
    base::Buffer changed = bytes;
    changed[bit / 8] ^= std::byte{1} << (bit % 8);
    if (!evs::decode_member_message(changed, message)) continue;
    base::Buffer again;
    evs::encode_member_message(message.groups, {message.senders, message.control, message.to},
                               message.payload, again);
    CHECK(again == changed);
  }
}

// ---- The end of a connection ----

TEST_CASE_FIXTURE(Trio, "a hung daemon is noticed but an idle or unread one is not") {
  base::Duration now = cluster.now.boot;
  for (int second = 1; second <= 20; ++second) {
    now += 1s;
    a.connection.handle_timeout(now, true);
    a.events();
    b.connection.handle_timeout(now, false);
    c.connection.handle_timeout(now, true);
    CHECK(c.connection.end().has_value() == (second >= 7));
  }
  CHECK(c.connection.end().value().why == Why::silent);
  // The program is stopped several times before it reads the answer.
  for (int i = 0; i < 3; ++i) a.connection.handle_timeout(now += 1h, true);
  CHECK_FALSE(a.connection.end());
  CHECK_FALSE(b.connection.end());
}

TEST_CASE("an agent may append a reason only between the frames of an instance") {
  ResponseTracker instance;
  ResponseTracker session;
  session.pass(encoded(protocol::Welcome{}));
  protocol::GroupDelivery delivery;
  delivery.payload.resize(300);
  for (const base::Buffer& frame : {encoded(protocol::EvsWelcome{}), encoded(delivery)}) {
    for (std::size_t i = 0; i < frame.size(); ++i) {
      instance.pass(base::Bytes(frame).subspan(i, 1));
      CHECK(instance.is_instance_between_frames() == (i + 1 == frame.size()));
    }
    session.pass(frame);
    CHECK_FALSE(session.is_instance_between_frames());
  }
}

}  // namespace lockd::test::members
