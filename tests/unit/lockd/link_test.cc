#include "lockd/agent_link/link.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "tests/unit/has.h"

using namespace lockd;
using namespace std::chrono_literals;

namespace {

LinkHello hello_of_node(base::Duration lease = 2s) {
  return {kLinkVersion, "1.0", base::NodeId{3}, lease, true};
}

LinkHello hello_of_agent() {
  return {kLinkVersion, "1.0", {}, {}, false};
}

// One end, and what it has heard.
struct End {
  End(Link::Side side, const LinkHello& hello) : link(side, hello, 0s) {}

  void hear() {
    while (const auto event = link.poll_event()) {
      if (const auto* hello = std::get_if<LinkHello>(&*event)) {
        greeted = *hello;
        if (hello->node == base::NodeId{} && lets_in) link.let_in();
      }
      if (const auto* opened = std::get_if<ChannelOpened>(&*event)) claims.push_back(opened->by);
      if (const auto* writable = std::get_if<ChannelWritable>(&*event))
        writables.push_back(writable->channel);
      if (const auto* ended = std::get_if<ChannelEnded>(&*event)) ends[ended->channel] = ended->how;
      if (const auto* bytes = std::get_if<ChannelBytes>(&*event)) {
        text[bytes->channel] += base::text_of(bytes->bytes);
        if (reads) link.make_room(bytes->channel, bytes->bytes.size());
      }
    }
  }

  Link link;
  bool lets_in = true;
  bool reads = true;
  std::optional<LinkHello> greeted;
  std::vector<Claim> claims;
  std::vector<ChannelId> writables;
  std::map<ChannelId, HangUp> ends;
  std::map<ChannelId, std::string> text;
};

// Both ends, joined by a wire that cuts bytes anywhere.
struct Joined {
  explicit Joined(bool lets_in = true) {
    node.lets_in = lets_in;
    carry();
  }

  void carry() {
    while (carry(agent, node) || carry(node, agent)) {
    }
  }
  bool carry(End& from, End& to) const {
    const base::Bytes all = from.link.unsent();
    if (all.empty()) return false;
    const std::size_t some = std::min(all.size(), portion);
    to.link.receive(all.first(some));
    from.link.sent(some);
    to.hear();
    return true;
  }

  std::size_t portion = 7;
  End agent{Link::Side::agent, hello_of_agent()};
  End node{Link::Side::node, hello_of_node()};
};

// What a hostile end sends: a frame with this type and these fields.
base::Buffer frame(std::uint8_t type, const std::vector<std::uint8_t>& fields) {
  base::Buffer bytes;
  base::ByteWriter out(bytes);
  out.u32(static_cast<std::uint32_t>(fields.size() + 1));
  out.u8(type);
  for (const std::uint8_t one : fields) out.u8(one);
  return bytes;
}

base::Buffer of_channel(std::uint8_t type, std::uint8_t channel,
                        const std::vector<std::uint8_t>& more = {}) {
  std::vector<std::uint8_t> fields{channel, 0, 0, 0, 0, 0, 0, 0};
  fields.insert(fields.end(), more.begin(), more.end());
  return frame(type, fields);
}

// What an end says that lets in whoever comes.
base::Buffer greeting(const LinkHello& hello) {
  const Link link(Link::Side::agent, hello, 0s);
  return {link.unsent().begin(), link.unsent().end()};
}

bool end_link(End& victim, const base::Buffer& bytes) {
  victim.link.receive(bytes);
  victim.hear();
  return victim.link.over().has_value() && victim.link.malformed();
}

}  // namespace

TEST_CASE("both ends of a link greet each other, and clients' bytes go both ways in their order") {
  Joined joined;
  REQUIRE(joined.agent.greeted);
  CHECK(*joined.agent.greeted == hello_of_node());
  CHECK(joined.agent.link.serves());
  REQUIRE(joined.node.greeted);
  CHECK(joined.node.greeted->program == "1.0");

  const ChannelId one = joined.agent.link.open({1000, 100, 42});
  const ChannelId other = joined.agent.link.open({0, 0, 43});
  CHECK(joined.agent.link.write(one, base::bytes_of("first ")) == 6);
  CHECK(joined.agent.link.write(other, base::bytes_of("hers")) == 4);
  CHECK(joined.agent.link.write(one, base::bytes_of("second")) == 6);
  joined.carry();
  CHECK(joined.node.claims == std::vector<Claim>{{1000, 100, 42}, {0, 0, 43}});
  CHECK(joined.node.text ==
        std::map<ChannelId, std::string>{{one, "first second"}, {other, "hers"}});
  CHECK(joined.node.link.write(other, base::bytes_of("answer")) == 6);
  joined.carry();
  CHECK(joined.agent.text == std::map<ChannelId, std::string>{{other, "answer"}});
}

TEST_CASE("a client that does not read holds up no other, and goes on when it reads") {
  Joined joined;
  joined.portion = 100'000;
  joined.agent.reads = false;
  const ChannelId idle = joined.agent.link.open({});
  const ChannelId busy = joined.agent.link.open({});
  joined.carry();
  const std::string much(3 * Link::kWindow, 'x');
  CHECK(joined.node.link.write(idle, base::bytes_of(much)) == Link::kWindow);
  CHECK(joined.node.link.write(idle, base::bytes_of("more")) == 0);
  joined.carry();
  CHECK(joined.agent.text[idle].size() == Link::kWindow);
  CHECK(joined.node.link.write(busy, base::bytes_of("quick")) == 5);
  joined.carry();
  CHECK(joined.agent.text[busy] == "quick");
  CHECK(joined.node.writables.empty());

  joined.agent.link.make_room(idle, Link::kWindow);
  joined.carry();
  CHECK(joined.node.writables == std::vector{idle});
  CHECK(joined.node.link.write(idle, base::bytes_of(much)) == Link::kWindow);
}

TEST_CASE("a node hears whether a client has closed its socket, or only its connection ended") {
  Joined joined;
  const ChannelId gone = joined.agent.link.open({});
  const ChannelId broken = joined.agent.link.open({});
  joined.agent.link.write(gone, base::bytes_of("last words"));
  joined.agent.link.hang_up(gone, HangUp::closed_by_client);
  joined.agent.link.hang_up(broken, HangUp::broken);
  joined.carry();
  CHECK(joined.node.text[gone] == "last words");
  CHECK(joined.node.ends ==
        std::map<ChannelId, HangUp>{{gone, HangUp::closed_by_client}, {broken, HangUp::broken}});
  CHECK(joined.node.link.channels() == 0);
}

TEST_CASE("the end of a link is not the end of its clients [safety rule 71]") {
  Joined joined;
  const ChannelId one = joined.agent.link.open({});
  const ChannelId other = joined.agent.link.open({});
  joined.carry();
  joined.node.link.end("the connection was cut");
  joined.node.hear();
  CHECK(joined.node.ends ==
        std::map<ChannelId, HangUp>{{one, HangUp::broken}, {other, HangUp::broken}});
  CHECK(joined.node.link.over() == "the connection was cut");
  CHECK(joined.node.link.write(one, base::bytes_of("too late")) == 0);
}

TEST_CASE("both ends can have done with a channel at the same time") {
  Joined joined;
  const ChannelId channel = joined.agent.link.open({});
  joined.carry();
  joined.agent.link.write(channel, base::bytes_of("for nobody"));
  joined.agent.link.hang_up(channel, HangUp::closed_by_client);
  joined.node.link.write(channel, base::bytes_of("for nobody"));
  joined.node.link.hang_up(channel, HangUp::broken);
  joined.carry();
  CHECK_FALSE(joined.agent.link.over());
  CHECK_FALSE(joined.node.link.over());
  CHECK(joined.node.ends.empty());
  CHECK(joined.agent.link.channels() + joined.node.link.channels() == 0);
}

TEST_CASE("an agent notices a silent node within a lease, a node a silent agent after one") {
  for (const base::Duration lease : {700ms, 2000ms, 60000ms}) {
    End agent(Link::Side::agent, hello_of_agent());
    agent.link.receive(greeting(hello_of_node(lease)));
    agent.hear();
    End node(Link::Side::node, hello_of_node(lease));
    const auto silent_for = [](End& end) {
      base::Duration now{};
      while (!end.link.over()) end.link.handle_timeout(now = end.link.next_timeout());
      return now;
    };
    const base::Duration of_agent = silent_for(agent);
    CHECK(of_agent > lease / 4);
    CHECK(of_agent < lease / 2);
    CHECK(silent_for(node) >= lease - 100ns);
  }
}

TEST_CASE("ends that stood still, and have something to read, are not taken for dead") {
  Joined joined;
  base::Duration now{};
  for (int i = 0; i < 100; ++i) {
    now += 5s;
    joined.agent.link.handle_timeout(now);
    joined.node.link.handle_timeout(now);
    joined.carry();
  }
  CHECK_FALSE(joined.agent.link.over());
  CHECK_FALSE(joined.node.link.over());
  joined.node.link.set_serves(false);
  joined.node.link.handle_timeout(now + 5s);
  joined.carry();
  CHECK_FALSE(joined.agent.link.serves());
}

TEST_CASE("an agent that is not let in hears why, and so does one that is to go") {
  for (const bool lets_in : {false, true}) {
    Joined joined(lets_in);
    CHECK(joined.agent.greeted.has_value() == lets_in);
    joined.node.link.refuse("its certificate is refused");
    joined.carry();
    REQUIRE(joined.agent.link.over());
    CHECK(joined.agent.link.over()->find("its certificate is refused") != std::string::npos);
    CHECK_FALSE(joined.agent.link.malformed());
  }
}

TEST_CASE(
    "bytes that no agent sends end the link, and all its clients lose their connection only") {
  const std::vector<std::pair<const char*, base::Buffer>> cases = {
      {"no length", base::Buffer(4)},
      {"too long", base::Buffer(4, std::byte{255})},
      {"no such message", frame(77, {})},
      {"a message of nodes", of_channel(7, 1)},
      {"another message of nodes", frame(9, {0, 0})},
      {"greets twice", greeting(hello_of_agent())},
      {"too short", frame(3, {1, 0, 0})},
      {"too long for its kind", of_channel(5, 1, {0})},
      {"a channel that was not opened", of_channel(5, 2)},
      {"channel 0", of_channel(3, 0, {1})},
      {"opens the same channel again", of_channel(2, 1, std::vector<std::uint8_t>(12))},
      {"leaves a channel out", of_channel(2, 3, std::vector<std::uint8_t>(12))},
      {"carries nothing", of_channel(3, 1)},
      {"room for nothing", of_channel(4, 1, {0, 0, 0, 0})},
      {"room for more than was sent", of_channel(4, 1, {1, 0, 0, 0})},
      {"no truth value", frame(8, {2})},
  };
  for (const auto& wrong : cases) {
    const char* const what = wrong.first;
    CAPTURE(what);
    Joined joined;
    const ChannelId channel = joined.agent.link.open({});
    joined.carry();
    CHECK(end_link(joined.node, wrong.second));
    CHECK(joined.node.ends == std::map<ChannelId, HangUp>{{channel, HangUp::broken}});
  }
}

TEST_CASE("bytes that no node sends end the link") {
  const std::vector<std::pair<const char*, base::Buffer>> cases = {
      {"opens a channel", of_channel(2, 2, std::vector<std::uint8_t>(12))},
      {"says that a client has gone", of_channel(5, 1)},
      {"says that a client's connection broke", of_channel(6, 1)},
      {"closes what was not opened", of_channel(7, 2)},
  };
  for (const auto& wrong : cases) {
    const char* const what = wrong.first;
    CAPTURE(what);
    Joined joined;
    joined.agent.link.open({});
    joined.carry();
    CHECK(end_link(joined.agent, wrong.second));
  }
}

TEST_CASE("who says something else first, or is the same end, is none") {
  const auto is_refused = [](Link::Side side, const base::Buffer& bytes) {
    Link link(side, side == Link::Side::node ? hello_of_node() : hello_of_agent(), 0s);
    link.receive(bytes);
    while (link.poll_event()) {
    }
    return link.malformed();
  };
  CHECK(is_refused(Link::Side::node, frame(8, {0})));
  CHECK(is_refused(Link::Side::node, of_channel(2, 1, std::vector<std::uint8_t>(12))));
  CHECK(is_refused(Link::Side::node, greeting(hello_of_node())));
  CHECK(is_refused(Link::Side::agent, greeting(hello_of_agent())));
  CHECK(is_refused(Link::Side::node, greeting({0, "", {}, {}, false})));
  LinkHello later = hello_of_agent();
  later.version = kLinkVersion + 1;
  base::Buffer longer = greeting(later);
  longer.push_back(std::byte{7});
  longer[0] = std::byte{static_cast<unsigned char>(longer.size() - 4)};
  CHECK_FALSE(is_refused(Link::Side::node, longer));
}

TEST_CASE("a link before version 4 is refused with its cause and remedy [safety rule 144]") {
  // In version 1, the node's id, its lease and its state follow the program's version.
  const auto old_hello = [](std::uint8_t version, std::uint8_t node) {
    std::vector<std::uint8_t> fields{version, 0, 5, 0, '0', '.', '9', '.', '0', node, 0, 0, 0};
    fields.resize(fields.size() + (version < 3 ? 9 : 13));
    return frame(1, fields);
  };
  for (std::uint8_t version = 1; version < kOldestLinkVersion; ++version) {
    End node(Link::Side::node, hello_of_node());
    CHECK_FALSE(end_link(node, old_hello(version, 0)));
    CHECK_FALSE(node.greeted);
    CHECK(has(node.link.over().value(), "lockd-agent 0.9.0 is too old"));
    End refused(Link::Side::agent, hello_of_agent());
    end_link(refused, {node.link.unsent().begin(), node.link.unsent().end()});
    CHECK(has(refused.link.over().value(), "update the agent to version 0.11.0"));

    End agent(Link::Side::agent, hello_of_agent());
    CHECK_FALSE(end_link(agent, old_hello(version, 3)));
    CHECK_FALSE(agent.greeted);
    CHECK(has(agent.link.over().value(), "update the node to version 0.11.0"));
  }
}

TEST_CASE("the name of an instance cannot contain a separator") {
  for (const std::string instance : {"", "web-0", "web: 0", "web/0"}) {
    const Link agent(Link::Side::agent, {kLinkVersion, "", {}, {}, false, 0, instance}, 0s);
    End node(Link::Side::node, hello_of_node());
    node.link.receive(agent.unsent());
    node.hear();
    const bool is_valid = instance.empty() || instance == "web-0";
    CHECK(node.link.malformed() == !is_valid);
    if (is_valid) CHECK(node.greeted.value().instance == instance);
  }
}

TEST_CASE("an agent is sent the members and a certificate") {
  Link agent(Link::Side::agent, hello_of_agent(), 0s);
  End node(Link::Side::node, hello_of_node());
  node.link.receive(agent.unsent());
  node.hear();
  const std::vector<std::string> addresses = {"192.0.2.1:5600", "node2.example:5600"};
  node.link.tell(MemberAddresses{addresses});
  node.link.tell(RenewedCertificate{"text"});
  agent.receive(node.link.unsent());
  CHECK(std::holds_alternative<LinkHello>(agent.poll_event().value()));
  CHECK(std::get<MemberAddresses>(agent.poll_event().value()).addresses == addresses);
  CHECK(std::get<RenewedCertificate>(agent.poll_event().value()).pem == "text");
  CHECK_FALSE(agent.poll_event());
  agent.receive(frame(10, {1, 0, 1, 0, 'x'}));
  CHECK_FALSE(agent.poll_event());
  CHECK(has(agent.over().value(), "an address is not valid"));
  node.link.receive(frame(11, {0, 0}));
  node.hear();
  CHECK(node.link.malformed());
}

TEST_CASE("an end that sends beyond its room, or does not read, is given up") {
  Joined joined;
  joined.portion = 100'000;
  joined.node.reads = false;
  const ChannelId channel = joined.agent.link.open({});
  CHECK(joined.agent.link.write(channel, base::bytes_of(std::string(Link::kWindow, 'x'))) ==
        Link::kWindow);
  joined.carry();
  CHECK(end_link(joined.node, of_channel(3, 1, {1})));

  Joined other;
  other.portion = 100'000;
  const std::string much(Link::kWindow, 'x');
  for (std::size_t sent = 0; sent <= Link::kUnsentMax && !other.agent.link.over();
       sent += much.size())
    other.agent.link.write(other.agent.link.open({}), base::bytes_of(much));
  CHECK(other.agent.link.over() == "the peer is not reading its data");
}
