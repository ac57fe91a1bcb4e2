// Groups: their messages, and the machine of a client.
#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/cpg_name.h"
#include "base/random.h"
#include "liblock/corosync/cpg_message.h"
#include "liblock/evs/evs_machine.h"
#include "liblock/protocol/codec.h"

namespace {

// The messages.

using namespace liblock::protocol;

std::vector<GroupKey> keys(std::size_t count) {
  std::vector<GroupKey> all(count);
  for (std::size_t i = 0; i < count; ++i) all[i].bytes[i % 32] = static_cast<std::byte>(i + 1);
  return all;
}

EvsDelivery delivery(std::size_t groups, std::size_t payload) {
  return {
      {NodeId{3}, base::Incarnation{44}}, {5, NodeId{1}, 6}, 17, 2, Guarantee::safe, keys(groups),
      base::Buffer(payload, std::byte{9})};
}

template <typename Message>
base::Buffer encoded(const Message& message) {
  base::Buffer frame;
  encode(message, frame);
  frame.erase(frame.begin(), frame.begin() + kFrameHeaderBytes);
  return frame;
}

TEST_CASE("messages to groups survive the wire, from the shortest to the longest") {
  for (const std::size_t groups : {std::size_t{1}, kEvsGroupsMax}) {
    for (const std::size_t payload : {std::size_t{0}, std::size_t{1}, kEvsPayloadBytesMax}) {
      const Request sent =
          EvsMulticast{Guarantee::fifo, keys(groups), base::Buffer(payload, std::byte{9})};
      const base::Buffer request = encoded(sent);
      CHECK(request.size() <= kEvsFrameBytesMax);
      REQUIRE(decode_request(request).has_value());
      CHECK(*decode_request(request) == sent);
      const Response told = delivery(groups, payload);
      const base::Buffer response = encoded(told);
      CHECK(response.size() <= kEvsFrameBytesMax);
      REQUIRE(decode_response(response).has_value());
      CHECK(*decode_response(response) == told);
      base::Buffer owned;
      base::Buffer borrowed;
      encode(told, owned);
      encode(decode_evs_delivery(response).value(), borrowed);
      CHECK(borrowed == owned);
    }
  }
}

TEST_CASE("the bytes of a message to a group are those of wire.md") {
  const base::Buffer content =
      encoded(Request{EvsMulticast{Guarantee::safe, keys(1), base::Buffer{std::byte{7}}}});
  base::Buffer expected = {std::byte{13}, std::byte{3}, std::byte{1}, std::byte{0}, std::byte{1}};
  expected.resize(4 + 32);
  expected.push_back(std::byte{7});
  CHECK(content == expected);
}

TEST_CASE("a message to no group, to too many, or over a MiB is refused") {
  const base::Buffer good = encoded(Request{EvsMulticast{Guarantee::safe, keys(2), {}}});
  for (std::size_t size = 0; size < good.size(); ++size) {
    CHECK_FALSE(decode_request(base::Bytes(good).first(size)).has_value());
  }
  base::Buffer bad = good;
  bad[1] = std::byte{4};  // Guarantee.
  CHECK_FALSE(decode_request(bad).has_value());
  bad = good;
  bad[2] = std::byte{0};  // Groups.
  CHECK_FALSE(decode_request(bad).has_value());
  bad = good;
  bad[3] = std::byte{2};
  bad.resize(4 + 512 * 32);
  CHECK_FALSE(decode_request(bad).has_value());
  bad = good;
  bad.resize(good.size() + kEvsPayloadBytesMax + 1);
  CHECK_FALSE(decode_request(bad).has_value());
}

TEST_CASE("only messages to groups may be longer than the others") {
  base::Buffer long_one = encoded(Request{Close{}});
  long_one.resize(kRequestBytesMax + 1);
  CHECK(decode_request(long_one).error() == DecodeError::too_long);
  base::Buffer longer = encoded(Response{EvsDone{1}});
  longer.resize(kResponseBytesMax + 1);
  CHECK(decode_response(longer).error() == DecodeError::too_long);
}

// The machine.

using namespace liblock;
using protocol::EvsConfiguration;
using protocol::EvsDelivery;
using protocol::EvsJoin;
using protocol::EvsLeave;
using protocol::EvsMulticast;

base::GroupKey key(const std::string& text) {
  base::GroupKey key;
  for (std::size_t i = 0; i < text.size(); ++i) key.bytes[i] = static_cast<std::byte>(text[i]);
  return key;
}

// A machine, with the daemon in the hands of the test.
struct EvsWire {
  EvsMachine machine{{}, "a test"};
  protocol::FrameCutter cutter{protocol::kEvsFrameBytesMax};

  std::vector<protocol::Request> sent() {
    std::vector<protocol::Request> all;
    cutter.append(machine.poll_transmit());
    for (auto content = cutter.next(); *content; content = cutter.next()) {
      all.push_back(*protocol::decode_request(**content));
    }
    return all;
  }

  void say(const protocol::Response& response) {
    base::Buffer bytes;
    protocol::encode(response, bytes);
    machine.handle_bytes(bytes);
  }

  void open() {
    machine.handle_connected({});
    sent();
    protocol::EvsWelcome welcome;
    welcome.self = {base::NodeId{2}, base::Incarnation{9}};
    say(welcome);
    say(EvsConfiguration{});
    REQUIRE(machine.open());
    machine.take_event();
  }

  EvsEnd::Why why() const { return machine.end().value().why; }
};

template <typename Event>
bool is(const EvsEvent& event) {
  return std::holds_alternative<Event>(event);
}

const std::vector<base::GroupKey> kChat = {key("chat")};

TEST_CASE("an instance is open when it has been welcomed and told the configuration") {
  EvsWire wire;
  wire.machine.handle_connected({});
  const auto sent = wire.sent();
  REQUIRE(sent.size() == 1);
  CHECK(std::get<protocol::Hello>(sent[0]).kind == protocol::HelloKind::evs);
  protocol::EvsWelcome welcome;
  welcome.self = {base::NodeId{2}, base::Incarnation{9}};
  wire.say(welcome);
  CHECK_FALSE(wire.machine.open());
  wire.say(EvsConfiguration{});
  CHECK(wire.machine.open());
  CHECK(wire.machine.self() == welcome.self);
  CHECK(is<EvsConfiguration>(wire.machine.next_event()));
}

TEST_CASE("an instance and a query connection refuse a daemon before protocol 12") {
  constexpr base::ProtocolVersion kOld = base::kOldestProtocolVersion - 1;
  protocol::EvsWelcome of_instance;
  protocol::Welcome of_query;
  of_instance.version = of_query.version = kOld;
  for (const auto kind : {protocol::HelloKind::evs, protocol::HelloKind::query}) {
    EvsMachine machine({}, "a test", kind);
    machine.handle_connected({});
    base::Buffer bytes;
    protocol::encode(kind == protocol::HelloKind::evs ? protocol::Response(of_instance) : of_query,
                     bytes);
    protocol::encode(protocol::Response(EvsConfiguration{}), bytes);
    machine.handle_bytes(bytes);
    CHECK_FALSE(machine.open());
    REQUIRE(machine.end());
    CHECK(machine.end()->refusal == protocol::Refusal::version);
    CHECK(machine.end()->advice.contains("update lockd to version 0.11.0 or later"));
  }
}

TEST_CASE("events come in the order of the stream") {
  EvsWire wire;
  wire.open();
  EvsDelivery delivery;
  delivery.groups = kChat;
  const base::Bytes hello = base::bytes_of("hello");
  delivery.payload.assign(hello.begin(), hello.end());
  wire.say(delivery);
  wire.say(EvsConfiguration{});
  delivery.sequence = 2;
  wire.say(delivery);
  CHECK(is<KeptDelivery>(wire.machine.take_event()));
  CHECK(is<EvsConfiguration>(wire.machine.take_event()));
  const EvsEvent last = wire.machine.take_event();
  const protocol::EvsDeliveryView& kept = std::get<KeptDelivery>(last).view();
  CHECK(kept.sequence == 2);
  CHECK(std::ranges::equal(kept.groups, delivery.groups));
  CHECK(base::text_of(kept.payload) == "hello");
  CHECK_FALSE(wire.machine.has_event());
}

TEST_CASE("deliveries of all sizes are aligned, and stay whole while others come and go") {
  EvsWire wire;
  wire.open();
  std::vector<EvsEvent> kept;
  for (std::size_t size = 0; size < 2200; size += 7) {
    EvsDelivery delivery;
    delivery.groups = kChat;
    delivery.payload.assign(size, static_cast<std::byte>(size));
    wire.say(delivery);
    wire.say(delivery);
    kept.push_back(wire.machine.take_event());
    wire.machine.take_event();
  }
  for (std::size_t i = 0; i < kept.size(); ++i) {
    const base::Bytes payload = std::get<KeptDelivery>(kept[i]).view().payload;
    CHECK(reinterpret_cast<std::uintptr_t>(payload.data()) % alignof(std::max_align_t) == 0);
    CHECK(std::ranges::equal(payload, base::Buffer(7 * i, static_cast<std::byte>(7 * i))));
  }
}

// A machine with trays, and a daemon that reads its requests when the test says so.
struct TrayWire : EvsWire {
  std::shared_ptr<protocol::Trays> trays = std::make_shared<protocol::Trays>();
  std::deque<protocol::Request> in_socket;
  std::vector<protocol::Request> heard;
  std::size_t posted = 0;
  std::uint64_t taken = 0;

  TrayWire() {
    open();
    machine.attach(trays);
  }

  // False if there is none.
  bool read_one() {
    for (protocol::Request& request : sent()) in_socket.push_back(std::move(request));
    if (in_socket.empty()) return false;
    if (const auto* post = std::get_if<protocol::EvsPosted>(&in_socket.front())) {
      ++posted;
      protocol::FrameCutter frames(protocol::Tray::kBytes);
      frames.append(trays->at(post->tray).take().value());
      trays->at(post->tray).give_back();
      while (frames.buffered() > 0) hear(protocol::decode_request(frames.next()->value()).value());
    } else {
      hear(in_socket.front());
    }
    in_socket.pop_front();
    return true;
  }

  void hear(const protocol::Request& request) {
    heard.push_back(request);
    if (const auto* message = std::get_if<EvsMulticast>(&request)) {
      taken += protocol::evs_cost(1, message->payload.size());
      say(protocol::EvsCredit{taken});
    }
  }
};

TEST_CASE("a burst of messages takes two requests on the socket, and a single message no tray") {
  TrayWire wire;
  for (const int count : {1, 1, 400}) {
    for (int i = 0; i < count; ++i) {
      REQUIRE(wire.machine.multicast(Guarantee::agreed, kChat, base::Buffer(100)).has_value());
    }
    int requests = 0;
    while (wire.read_one()) ++requests;
    CHECK(requests == std::min(count, 2));
  }
  CHECK(wire.posted == 1);
  CHECK(wire.heard.size() == 402);
}

TEST_CASE("whenever the daemon takes its trays, it gets all requests in their order") {
  for (std::uint64_t seed = 2; seed <= 8; ++seed) {
    CAPTURE(seed);
    base::Random random(seed);
    TrayWire wire;
    std::vector<protocol::Request> said;
    for (std::uint32_t step = 0; step < 600; ++step) {
      // With the higher seeds it is so slow that all trays are full.
      if (random.chance(1, seed * seed)) wire.read_one();
      if (random.chance(1, 20)) {
        said.emplace_back(EvsLeave{wire.machine.echo().value(), {}});
        continue;
      }
      base::Buffer payload(random.below(random.chance(1, 15) ? 40'000 : 200));
      base::ByteWriter(payload).u32(step);
      REQUIRE(wire.machine.multicast(Guarantee::agreed, kChat, payload).has_value());
      said.emplace_back(EvsMulticast{Guarantee::agreed, kChat, payload});
    }
    while (wire.read_one()) {
    }
    CHECK(wire.posted > 0);
    CHECK(wire.heard == said);
  }
}

TEST_CASE("a tray takes no frame between the daemon's take and its giving back") {
  const auto tray = std::make_unique<protocol::Tray>();
  const base::Bytes frame = base::bytes_of("frame");
  REQUIRE(tray->add(0, frame));
  CHECK_FALSE(tray->add(0, frame));
  CHECK_FALSE(tray->add(frame.size(), base::Buffer(protocol::Tray::kBytes - frame.size() + 1)));
  CHECK(base::text_of(tray->take().value()) == "frame");
  CHECK_FALSE(tray->add(frame.size(), frame));
  CHECK_FALSE(tray->add(0, frame));
  tray->give_back();
  CHECK_FALSE(tray->add(frame.size(), frame));
  CHECK(tray->add(0, base::Buffer(protocol::Tray::kBytes)));
}

TEST_CASE("a question has its answer, and what nobody has asked for ends the instance") {
  EvsWire wire;
  wire.open();
  const std::uint32_t echo = wire.machine.echo().value();
  const std::uint32_t query = wire.machine.question(protocol::MembersQuery{}).value();
  const auto sent = wire.sent();
  REQUIRE(sent.size() == 2);
  CHECK(sent[0] == protocol::Request{EvsLeave{echo, {}}});
  CHECK(sent[1] == protocol::Request{protocol::MembersQuery{query}});
  wire.say(protocol::EvsDone{echo});
  CHECK_FALSE(wire.machine.answered(query));
  const protocol::Response answer = protocol::Members{query, {}, {protocol::Member{}}};
  wire.say(answer);
  CHECK(wire.machine.answered(query));
  CHECK(wire.machine.take_answer(query) == answer);
  CHECK_FALSE(wire.machine.take_answer(query).has_value());
  CHECK_FALSE(wire.machine.end().has_value());
  wire.say(answer);
  CHECK(wire.why() == EvsEnd::Why::not_understood);
}

TEST_CASE("who only asks is welcomed like a client, and has no groups") {
  EvsMachine machine({}, "a test", protocol::HelloKind::query);
  machine.handle_connected({});
  protocol::Welcome welcome;
  welcome.node = base::NodeId{3};
  base::Buffer bytes;
  protocol::encode(protocol::Response{welcome}, bytes);
  machine.handle_bytes(bytes);
  CHECK(machine.open());
  CHECK(machine.self().node == base::NodeId{3});
  EvsWire wire;
  wire.open();
  wire.say(welcome);
  CHECK(wire.why() == EvsEnd::Why::not_understood);
}

// Groups and messages of corosync's programs.

TEST_CASE("a name of a CPG group has one key, and the key has one name") {
  const std::vector<std::string> names = {"",
                                          "a",
                                          std::string("a\0", 2),
                                          "a:b",
                                          std::string(26, 'x'),
                                          std::string(27, 'x'),
                                          "cpg",
                                          ":",
                                          std::string(127, 'y'),
                                          std::string(128, 'y')};
  std::set<base::GroupKey> keys;
  for (const std::string& name : names) {
    CAPTURE(name);
    CHECK(keys.insert(base::cpg_key_of(name)).second);
    CHECK(base::cpg_name_of(base::cpg_key_of(name), name) == name);
  }
  CHECK(base::cpg_name_of(base::cpg_key_of("short"), "") == "short");
  for (const char* other : {"chat", "cpg", "cpg:", "cpg05:short", "cpg#", "cpg99999:"}) {
    CHECK_FALSE(base::cpg_name_of(key(other), "").has_value());
  }
}

TEST_CASE("a long message is put together, and one without its beginning is not") {
  const base::Processor sender{base::NodeId{1}, base::Incarnation{1}};
  const auto piece = [](std::uint32_t message, std::uint32_t offset, std::string_view text) {
    base::Buffer bytes;
    corosync::CpgPiece{7, message, 6, offset, {}}.write_header(bytes);
    const base::Bytes rest = base::bytes_of(text);
    bytes.insert(bytes.end(), rest.begin(), rest.end());
    return bytes;
  };
  corosync::CpgAssembly assembly;
  const auto add = [&](const base::Buffer& bytes) -> std::string {
    const auto whole = assembly.add(sender, corosync::CpgPiece::read(bytes).value());
    return whole ? base::text_of(*whole) : "";
  };
  CHECK(add(piece(1, 0, "ab")).empty());
  CHECK(add(piece(2, 0, "AB")).empty());
  CHECK(add(piece(1, 2, "cd")).empty());
  CHECK(add(piece(2, 2, "CDEF")) == "ABCDEF");
  CHECK(add(piece(1, 4, "ef")) == "abcdef");
  CHECK(add(piece(3, 4, "ef")).empty());
  CHECK(add(piece(4, 0, "ab")).empty());
  CHECK(add(piece(4, 4, "ef")).empty());  // A piece is missing.
  CHECK(add(piece(5, 0, "ab")).empty());
  assembly.forget(sender, 7);
  CHECK(add(piece(5, 2, "cdef")).empty());
  CHECK_FALSE(corosync::CpgPiece::read(piece(6, 0, "abcdefg")).has_value());
  CHECK_FALSE(corosync::CpgPiece::read(piece(6, 7, "")).has_value());
  CHECK_FALSE(corosync::CpgPiece::read(base::bytes_of("too short")).has_value());
}

TEST_CASE("joining and leaving are asked of the daemon, and checked here") {
  EvsWire wire;
  wire.open();
  EvsMachine& machine = wire.machine;
  CHECK(machine.multicast_joined({}, {}).error() == EvsError::not_joined);
  CHECK(machine.join({}).error() == EvsError::invalid);
  CHECK(machine.leave(kChat).error() == EvsError::not_joined);
  const auto query = machine.join(kChat).value();
  CHECK_FALSE(machine.answered(query));
  CHECK(std::get<EvsJoin>(wire.sent().at(0)) == EvsJoin{query, kChat});
  wire.say(protocol::EvsDone{query});
  CHECK(machine.answered(query));

  REQUIRE(machine.multicast_joined(protocol::Guarantee::safe, base::bytes_of("x")).has_value());
  const auto message = std::get<EvsMulticast>(wire.sent().at(0));
  CHECK(message.groups == kChat);
  CHECK(message.guarantee == protocol::Guarantee::safe);

  const std::vector<base::GroupKey> two = {key("chat"), key("other")};
  CHECK(machine.leave(two).error() == EvsError::not_joined);
  CHECK(wire.sent().empty());
  const auto left = machine.leave(kChat).value();
  CHECK(std::get<EvsLeave>(wire.sent().at(0)) == EvsLeave{left, kChat});
  CHECK(machine.multicast_joined({}, {}).error() == EvsError::not_joined);
}

TEST_CASE("an instance is in 256 groups at most") {
  EvsWire wire;
  wire.open();
  std::vector<base::GroupKey> all;
  for (int i = 0; i < 257; ++i) all.push_back(key(std::to_string(i)));
  CHECK(wire.machine.join(all).error() == EvsError::invalid);
  REQUIRE(wire.machine.join(std::span(all).first(256)).has_value());
  CHECK(wire.machine.join(std::span(all).last(1)).error() == EvsError::limit);
  REQUIRE(wire.machine.join(std::span(all).first(256)).has_value());
}

TEST_CASE("a message that makes no sense is not sent") {
  EvsWire wire;
  wire.open();
  EvsMachine& machine = wire.machine;
  const base::Buffer longest(protocol::kEvsPayloadBytesMax);
  base::Buffer longer = longest;
  longer.push_back({});
  CHECK(machine.multicast({}, {}, {}).error() == EvsError::invalid);
  CHECK(machine.multicast({}, kChat, longer).error() == EvsError::invalid);
  CHECK(machine.multicast(static_cast<protocol::Guarantee>(4), kChat, {}).error() ==
        EvsError::invalid);
  CHECK(wire.sent().empty());
  CHECK(machine.multicast({}, kChat, longest).has_value());
}

TEST_CASE("when the window is used up the sender is told, and told when any message has room") {
  EvsWire wire;
  wire.open();
  EvsMachine& machine = wire.machine;
  const base::Buffer payload(protocol::kEvsPayloadBytesMax);
  std::uint64_t given = 0;
  while (machine.multicast({}, kChat, payload)) {
    given += protocol::evs_cost(1, payload.size());
  }
  CHECK(given == 2 * protocol::evs_cost(1, payload.size()));
  CHECK(machine.multicast({}, kChat, payload).error() == EvsError::try_again);
  CHECK_FALSE(machine.all_taken());
  wire.say(protocol::EvsCredit{given / 4});
  CHECK_FALSE(machine.has_event());
  wire.say(protocol::EvsCredit{given / 2});
  REQUIRE(machine.has_event());
  CHECK(is<EvsWritable>(machine.take_event()));
  CHECK(machine.multicast({}, kChat, payload).has_value());
  wire.say(protocol::EvsCredit{3 * given / 2});
  CHECK(machine.all_taken());
  CHECK_FALSE(machine.has_event());  // Nobody had been refused since.
}

TEST_CASE("nobody is told of room that was used up again before he could be told") {
  EvsWire wire;
  wire.open();
  EvsMachine& machine = wire.machine;
  const base::Buffer payload(protocol::kEvsPayloadBytesMax);
  while (machine.multicast({}, kChat, payload)) {
  }
  const std::uint64_t one = protocol::evs_cost(1, payload.size());
  wire.say(protocol::EvsCredit{one});
  REQUIRE(machine.multicast({}, kChat, payload).has_value());
  CHECK_FALSE(machine.has_event());
  wire.say(protocol::EvsCredit{2 * one});
  REQUIRE(machine.has_event());
  CHECK(is<EvsWritable>(machine.take_event()));
}

TEST_CASE("an instance ends for a reason, after what had come before") {
  SUBCASE("the daemon is gone") {
    EvsWire wire;
    wire.open();
    wire.say(EvsConfiguration{});
    wire.machine.handle_disconnected();
    CHECK(wire.why() == EvsEnd::Why::disconnected);
    CHECK(wire.machine.has_event());
    CHECK(wire.machine.multicast({}, kChat, {}).error() == EvsError::ended);
    CHECK(wire.machine.join(kChat).error() == EvsError::ended);
  }
  SUBCASE("refused") {
    EvsWire wire;
    wire.open();
    wire.say(protocol::Refused{protocol::Refusal::too_slow, "read more"});
    wire.machine.handle_disconnected();
    CHECK(wire.why() == EvsEnd::Why::refused);
    CHECK(wire.machine.end()->refusal == protocol::Refusal::too_slow);
    CHECK(wire.machine.end()->advice == "read more");
  }
  SUBCASE("bytes that are no message") {
    EvsWire wire;
    wire.open();
    wire.machine.handle_bytes(base::bytes_of("SSH-2.0-OpenSSH_9.2p1\r\n"));
    CHECK(wire.why() == EvsEnd::Why::not_understood);
  }
  SUBCASE("a message that is not for an instance") {
    EvsWire wire;
    wire.open();
    wire.say(protocol::Lost{});
    CHECK(wire.why() == EvsEnd::Why::not_understood);
  }
  SUBCASE("a delivery before the first configuration") {
    EvsWire wire;
    wire.machine.handle_connected({});
    wire.say(protocol::EvsWelcome{});
    EvsDelivery delivery;
    delivery.groups = kChat;
    wire.say(delivery);
    CHECK(wire.why() == EvsEnd::Why::not_understood);
  }
  SUBCASE("more credit than was used") {
    EvsWire wire;
    wire.open();
    wire.say(protocol::EvsCredit{1});
    CHECK(wire.why() == EvsEnd::Why::not_understood);
  }
}

TEST_CASE("events that nobody takes are bounded: first no more is wanted, then the instance ends") {
  EvsWire wire;
  wire.open();
  EvsDelivery delivery;
  delivery.groups = kChat;
  delivery.payload.assign(protocol::kEvsPayloadBytesMax, std::byte{1});
  std::size_t wanted = 0;
  std::size_t kept = 0;
  for (; !wire.machine.end(); ++kept) {
    wanted += wire.machine.wants_bytes() ? 1 : 0;
    wire.say(delivery);
    REQUIRE(kept < 100);
  }
  CHECK(wanted == 1);
  CHECK(kept == 16);
  CHECK(wire.why() == EvsEnd::Why::not_dispatched);
  while (wire.machine.has_event()) wire.machine.take_event();
  CHECK(wire.machine.wants_bytes());
}

}  // namespace
