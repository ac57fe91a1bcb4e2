// Links between nodes and agents: TLS, who is let in, and what becomes of the clients.
#include <doctest/doctest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <ctime>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "evs/net/address.h"
#include "lockd/agent/agent.h"
#include "lockd/agent/config.h"
#include "lockd/shell/agents/agent_listener.h"
#include "lockd/shell/tls/authority.h"
#include "lockd/shell/tls/tls.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kSecondsOfDay = std::int64_t{24} * 60 * 60;

std::int64_t today() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::seconds>(since).count();
}

const Authority& the_authority() {
  static const Authority made = *Authority::create("demo");
  return made;
}

Identity identity_of(Role role, const std::string& name,
                     const Authority& authority = the_authority(), std::int64_t from = today()) {
  return *authority.issue(role, name, from, 100);
}

// ---- TLS ----

// Both ends of a connection without a network.
struct Ends {
  Ends(const Identity& of_agent, const Identity& of_node, const TlsResumption& resumption = {},
       std::string_view ticket_secret = "secret")
      : agent(*TlsIdentity::create(of_agent, Role::agent), resumption),
        node(*TlsIdentity::create(of_node, Role::node, ticket_secret)) {
    carry();
  }

  void carry() {
    while (carry(agent, node, heard_by_node) || carry(node, agent, heard_by_agent)) {
    }
  }
  static bool carry(Tls& from, Tls& to, std::string& heard) {
    const base::Bytes all = from.unsent();
    if (all.empty()) return false;
    const std::size_t some = std::min<std::size_t>(all.size(), 1000);
    to.receive(all.first(some));
    from.sent(some);
    for (base::Bytes said = to.read(); !said.empty(); said = to.read())
      heard += base::text_of(said);
    return true;
  }

  Tls agent;
  Tls node;
  std::string heard_by_agent;
  std::string heard_by_node;
};

TEST_CASE("both ends of a link know each other by their certificates, and nobody else reads it") {
  Ends ends(identity_of(Role::agent, "db7"), identity_of(Role::node, "3"));
  REQUIRE(ends.node.peer());
  REQUIRE(ends.agent.peer());
  CHECK(ends.node.peer()->name == "db7");
  CHECK(ends.agent.peer()->name == "3");
  const std::string much(100'000, 'x');
  ends.agent.write(base::bytes_of(much));
  CHECK(!has(base::text_of(ends.agent.unsent()), "xxxxxxxx"));
  ends.node.write(base::bytes_of("an answer"));
  ends.carry();
  CHECK(ends.heard_by_node == much);
  CHECK(ends.heard_by_agent == "an answer");
}

TEST_CASE("who shows a wrong certificate is at no end of a link") {
  const Authority other = *Authority::create("demo");
  const Identity node = identity_of(Role::node, "3");
  const Identity agent = identity_of(Role::agent, "db7");
  struct Case {
    const char* what;
    Identity agent;
    Identity node;
    bool node_complains;
    const char* why;
  };
  Identity stranger = identity_of(Role::agent, "db7", other);
  stranger.authority = agent.authority;  // It trusts the node all the same.
  Identity strange_node = identity_of(Role::node, "3", other);
  strange_node.authority = node.authority;
  const std::int64_t long_ago = today() - 200 * kSecondsOfDay;
  const std::int64_t later = today() + 20 * kSecondsOfDay;
  const std::vector<Case> cases = {
      {"a node as an agent", node, node, true, "certificate of a node, not of an agent"},
      {"an agent as a node", agent, agent, false, "certificate of an agent, not of a node"},
      {"an agent of another cluster", stranger, node, true, "not correctly signed"},
      {"a node of another cluster", agent, strange_node, false, "not correctly signed"},
      {"an agent of former days", identity_of(Role::agent, "db7", the_authority(), long_ago), node,
       true, "expired"},
      {"an agent of the future", identity_of(Role::agent, "db7", the_authority(), later), node,
       true, "future"},
  };
  for (const Case& one : cases) {
    CAPTURE(one.what);
    Ends ends(one.agent, one.node);
    const Tls& judge = one.node_complains ? ends.node : ends.agent;
    const Tls& judged = one.node_complains ? ends.agent : ends.node;
    CHECK(!judge.peer());
    REQUIRE(judge.failure());
    CHECK_MESSAGE(has(*judge.failure(), one.why), *judge.failure());
    REQUIRE(judged.failure());
    CHECK(has(*judged.failure(), "rejected this machine's certificate"));
  }
}

TEST_CASE("bytes that are no TLS end the connection") {
  Tls node(*TlsIdentity::create(identity_of(Role::node, "3"), Role::node));
  node.receive(base::bytes_of("GET / HTTP/1.1\r\n\r\n"));
  CHECK(node.read().empty());
  CHECK(node.failure());
  Identity mixed = identity_of(Role::agent, "db7");
  mixed.key = identity_of(Role::agent, "db7").key;
  const auto made = TlsIdentity::create(mixed, Role::agent);
  REQUIRE(!made);
  CHECK(has(made.error(), "does not belong"));
}

TEST_CASE("an agent resumes its session at every node that has the same secret") {
  const Identity agent = identity_of(Role::agent, "db7");
  const Ends first(agent, identity_of(Role::node, "1"));
  CHECK_FALSE(first.node.is_resumed());
  TlsResumption resumption = first.agent.resumption();
  for (const std::string secret : {"secret", "secret", "another", ""}) {
    CAPTURE(secret);
    Ends next(agent, identity_of(Role::node, "2"), resumption, secret);
    REQUIRE(next.node.peer());
    REQUIRE(next.agent.peer());
    CHECK(next.node.is_resumed() == (secret == "secret"));
    CHECK(next.agent.is_resumed() == (secret == "secret"));
    CHECK(next.node.peer()->name == "db7");
    CHECK(next.node.peer()->serial == first.node.peer()->serial);
    next.agent.write(base::bytes_of("hello"));
    next.carry();
    CHECK(next.heard_by_node == "hello");
    resumption = next.agent.resumption();
  }
}

TEST_CASE("a session ticket ends with the certificate in it") {
  const Identity node = identity_of(Role::node, "1");
  const Identity lasting = identity_of(Role::agent, "db7");
  // On a busy machine the certificate can expire before the first handshake is done.
  for (std::int64_t seconds_left = 1;; seconds_left *= 2) {
    const std::int64_t end = today() + seconds_left;
    const Identity expiring =
        identity_of(Role::agent, "db7", the_authority(), end - 100 * kSecondsOfDay);
    const Ends first(expiring, node);
    if (!first.agent.peer() && today() > end) continue;
    while (std::time(nullptr) <= end) poll(nullptr, 0, 50);
    const Ends resumed(lasting, node, first.agent.resumption());
    CHECK(resumed.node.is_resumed());
    CHECK_FALSE(resumed.node.peer());
    CHECK(has(resumed.node.failure().value(), "expired"));
    // The agent itself makes a full handshake, and so hears that it is refused.
    CHECK(has(Ends(expiring, node, first.agent.resumption()).agent.failure().value(),
              "rejected this machine's certificate"));
    return;
  }
}

TEST_CASE("the certificate of a node is valid for as long as the authority") {
  const Subject node = subject_of(the_authority().issue_for_node("1").value().certificate).value();
  CHECK(node.role == Role::node);
  CHECK(node.begins <= today() - kSecondsOfDay);
  CHECK(node.expires - node.begins == (20 * 365 + 6) * kSecondsOfDay);
}

TEST_CASE("an agent uses a renewed certificate only if it is its own, valid, and ends later") {
  const Identity old =
      identity_of(Role::agent, "db7", the_authority(), today() - 80 * kSecondsOfDay);
  const Subject subject = subject_of(old.certificate).value();
  const auto objection = [&](const std::string& certificate) {
    const auto renewed = renewed_identity(old, subject, certificate, today());
    return renewed ? "" : renewed.error();
  };
  const auto renewed_at = [&](std::int64_t now) {
    return the_authority().renew(old.certificate, now);
  };
  const std::int64_t now = today();
  CHECK(objection(renewed_at(now).value()).empty());
  CHECK(subject_of(renewed_at(now).value()).value().expires == now + 100 * kSecondsOfDay);
  CHECK(has(objection(renewed_at(now + 2 * kSecondsOfDay).value()), "compare the clocks"));
  CHECK(has(objection(old.certificate), "does not expire later"));
  CHECK(has(objection(identity_of(Role::agent, "db7").certificate), "does not belong"));
  CHECK(has(objection("nonsense"), "cannot be read"));
  CHECK(has(renewed_at(now + 21 * kSecondsOfDay).error(), "expired"));
  CHECK_FALSE(the_authority().renew(identity_of(Role::node, "1").certificate, now));
}

// ---- The order of handshakes ----

// Each process has loopback addresses of its own. The port is not one that the kernel gives to
// outgoing connections, so nothing else can be using it.
std::string host_of_node(unsigned node) {
  const auto pid = static_cast<unsigned>(getpid());  // It has at most 22 bits.
  return "127." + std::to_string(node << 6U | pid >> 16U) + "." + std::to_string(pid >> 8U & 255U) +
         "." + std::to_string(pid & 255U);
}

std::string address_of_node(unsigned node) {
  return host_of_node(node) + ":25600";
}

liblock::Descriptor connect_by_tcp(const std::string& text) {
  const evs::net::Address address = evs::net::Address::parse(text).value();
  liblock::Descriptor fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  REQUIRE(connect(fd.get(), address.get(), address.size()) == 0);
  return fd;
}

TEST_CASE("resumed handshakes go first, and then the newest of the full ones") {
  const std::string text = address_of_node(3);
  const evs::net::Address address = evs::net::Address::parse(text).value();
  liblock::Descriptor listening(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  REQUIRE(setsockopt(listening.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0);
  REQUIRE(bind(listening.get(), address.get(), address.size()) == 0);
  REQUIRE(listen(listening.get(), 10) == 0);
  const Identity node = identity_of(Role::node, "1");
  const Identity agent = identity_of(Role::agent, "db7");
  Handshakes handshakes(
      std::move(listening), *TlsIdentity::create(node, Role::node, "secret"),
      {[](SecuredConnection) {}, [](const auto&, const auto& cause) { FAIL(cause); }});

  std::vector<liblock::Descriptor> sockets;
  for (const TlsResumption& resumption : {Ends(agent, node).agent.resumption(), {}, {}, {}}) {
    const Tls tls(*TlsIdentity::create(agent, Role::agent), resumption);
    sockets.push_back(connect_by_tcp(text));
    REQUIRE(send(sockets.back().get(), tls.unsent().data(), tls.unsent().size(), 0) > 0);
  }
  const auto answered_after_turn = [&] {
    REQUIRE(handshakes.turn(-1));
    std::string answered;
    for (const liblock::Descriptor& one : sockets) {
      pollfd polled{one.get(), POLLIN, 0};
      answered += poll(&polled, 1, 0) == 1 ? 'x' : '-';
    }
    return answered;
  };
  CHECK(answered_after_turn() == "----");
  CHECK(answered_after_turn() == "x--x");
  CHECK(answered_after_turn() == "x-xx");
  CHECK(answered_after_turn() == "xxxx");
}

// ---- A node, an agent and programs ----

// What a daemon hears of its clients.
struct NodeHears : ClientServer::Listener {
  void on_connect(ConnectionId id, const Peer& peer) override {
    last = id;
    peers[id] = peer;
  }
  void on_bytes(ConnectionId id, base::Bytes bytes) override { text[id] += base::text_of(bytes); }
  void on_hang_up(ConnectionId id, HangUp how) override { ends[id] = how; }
  void on_writable(ConnectionId) override { ++writable; }

  ConnectionId last{};
  std::map<ConnectionId, Peer> peers;
  std::map<ConnectionId, std::string> text;
  std::map<ConnectionId, HangUp> ends;
  int writable = 0;
};

struct Program {
  explicit Program(const std::string& path) : fd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0);
  }
  ~Program() { hang_up(); }
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  void say(const std::string& words) const {
    REQUIRE(send(fd, words.data(), words.size(), MSG_NOSIGNAL) ==
            static_cast<ssize_t>(words.size()));
  }
  // Whether the other end has hung up; what came before that is in `heard`.
  bool is_over() {
    std::array<char, 65536> bytes;
    const ssize_t size = recv(fd, bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size > 0) heard.append(bytes.data(), static_cast<std::size_t>(size));
    return size == 0 || (size < 0 && errno == ECONNRESET);
  }
  bool hears(const std::string& words) {
    is_over();
    return has(heard, words.c_str());
  }
  void hang_up() {
    if (fd >= 0) close(fd);
    fd = -1;
  }

  int fd;
  std::string heard;
};

// Nodes that let agents in, on one loop with everybody else.
struct Place : Loop {
  Place() {
    folder.write("agents.pem", the_authority().pem());
    REQUIRE(chmod((folder.path() + "/agents.pem").c_str(), 0600) == 0);
  }
  ~Place() {
    agent.reset();
    nodes.clear();
  }

  Config config_of(std::uint32_t node) {
    Config config;
    config.self = base::NodeId{node};
    config.lease = 2s;
    config.agents_listen = addresses[node];
    config.agents_authority = folder.path() + "/agents.pem";
    return config;
  }
  void start_node(std::uint32_t node, bool serves = true) {
    auto opened = AgentListener::open(loop, config_of(node), daemons[node], log);
    REQUIRE_MESSAGE(opened, opened.error());
    nodes[node] = std::move(*opened);
    nodes[node]->set_serves(serves);
  }

  AgentConfig agent_config(const Identity& identity = identity_of(Role::agent, "db7")) {
    AgentConfig config;
    config.name = "db7";
    for (const std::uint32_t node : known) config.nodes.push_back(addresses[node]);
    config.socket = socket;
    config.identity = identity;
    config.state_file = folder.path() + "/state";
    return config;
  }
  void start_agent(const Identity& identity = identity_of(Role::agent, "db7")) {
    agent.reset();
    auto started = Agent::start(loop, agent_config(identity), log);
    REQUIRE_MESSAGE(started, started.error());
    agent = std::move(*started);
  }

  // The node where the agent is.
  std::uint32_t where() {
    for (const auto& [node, listener] : nodes) {
      if (listener->agents() > 0 && has(agent->status(), addresses[node].c_str())) return node;
    }
    return 0;
  }
  AgentState stored(const Identity& identity) const {
    return load_agent_state(folder.path() + "/state",
                            subject_of(identity.certificate).value().serial);
  }
  std::uint64_t counter(std::uint32_t node, const std::string& name) {
    std::vector<liblock::protocol::Counter> counters;
    nodes[node]->add_counters(counters);
    const auto found = std::ranges::find(counters, name, &liblock::protocol::Counter::name);
    return found == counters.end() ? 0 : found->value;
  }
  bool is_linked() { return where() != 0; }

  TemporaryFolder folder;
  std::string socket = folder.path() + "/lockd.sock";
  Log log{STDERR_FILENO, LogLevel::error, LogFormat::text};
  std::vector<std::string> addresses{"", address_of_node(1), address_of_node(2)};
  std::vector<std::uint32_t> known{1, 2};  // To the agent.
  std::map<std::uint32_t, NodeHears> daemons;
  std::map<std::uint32_t, std::unique_ptr<AgentListener>> nodes;
  std::unique_ptr<Agent> agent;
};

TEST_CASE_FIXTURE(Place,
                  "a client behind an agent is a client of the node, and never a local user") {
  start_node(1);
  start_agent();
  Program program(socket);
  program.say("hello");
  NodeHears& daemon = daemons[1];
  REQUIRE(run_until([&] { return daemon.text[daemon.last] == "hello"; }));
  const Peer& peer = daemon.peers[daemon.last];
  CHECK(AgentListener::owns(daemon.last));
  CHECK(peer.agent == "db7");
  CHECK(peer.uid >= kFirstUidOfAgents);
  CHECK(peer.claimed_uid == getuid());
  CHECK(peer.pid == static_cast<std::uint32_t>(getpid()));

  CHECK(nodes[1]->write(daemon.last, base::bytes_of("welcome")) == 7);
  nodes[1]->flush();
  REQUIRE(run_until([&] { return program.hears("welcome"); }));
  CHECK(nodes[1]->clients() == 1);
  program.say("farewell");
  program.hang_up();
  REQUIRE(run_until([&] { return daemon.ends.contains(daemon.last); }));
  CHECK(daemon.ends[daemon.last] == HangUp::closed_by_client);
  CHECK(daemon.text[daemon.last] == "hellofarewell");
  CHECK(nodes[1]->clients() == 0);
}

TEST_CASE_FIXTURE(Place, "a short message overtakes the floods of other clients on a full link") {
  start_node(1);
  start_agent();
  ClientServer::raise_descriptor_limit();
  NodeHears& daemon = daemons[1];
  std::vector<std::unique_ptr<Program>> programs;
  while (programs.size() < 400) {
    programs.push_back(std::make_unique<Program>(socket));
    REQUIRE(run_until([&] { return daemon.peers.size() == programs.size(); }));
  }
  const std::unique_ptr<Program> quiet = std::move(programs.back());
  programs.pop_back();
  const std::string flood(60'000, 'x');
  for (const auto& program : programs) program->say(flood);
  const std::size_t total = programs.size() * flood.size();
  const auto received = [&] {
    std::size_t bytes = 0;
    for (const auto& [id, text] : daemon.text) bytes += text.size();
    return bytes;
  };
  REQUIRE(run_until([&] { return received() > total / 10; }));
  quiet->say("k");
  REQUIRE(run_until([&] { return daemon.text[daemon.last] == "k"; }));
  CHECK(received() < total / 4);

  // Input that waits for its turn still arrives before the end of its connection.
  for (const auto& program : programs) program->hang_up();
  REQUIRE(run_until([&] { return daemon.ends.size() == programs.size(); }));
  CHECK(received() == total + 1);
}

TEST_CASE_FIXTURE(Place, "a node hangs up on a client after what it has sent") {
  start_node(1);
  start_agent();
  Program program(socket);
  program.say("hello");
  NodeHears& daemon = daemons[1];
  REQUIRE(run_until([&] { return !daemon.text[daemon.last].empty(); }));
  nodes[1]->write(daemon.last, base::bytes_of("no"));
  nodes[1]->close(daemon.last);
  nodes[1]->flush();
  REQUIRE(run_until([&] { return program.is_over(); }));
  CHECK(program.heard == "no");
  CHECK(daemon.ends.empty());
}

TEST_CASE_FIXTURE(Place,
                  "when a node stops its clients are not taken for gone, and come to another") {
  start_node(1);
  start_node(2);
  start_agent();
  Program program(socket);
  program.say("hello");
  REQUIRE(run_until([&] { return is_linked() && daemons[where()].text.size() == 1; }));
  const std::uint32_t first = where();
  const std::uint32_t second = 3 - first;
  nodes[first]->stop();
  CHECK(daemons[first].ends[daemons[first].last] == HangUp::broken);
  REQUIRE(run_until([&] { return program.is_over(); }));
  Program again(socket);  // As liblock does.
  again.say("hello again");
  REQUIRE(run_until([&] { return daemons[second].text[daemons[second].last] == "hello again"; }));
  CHECK(counter(second, "agent_handshakes_resumed") > 0);
}

TEST_CASE_FIXTURE(Place, "connections that say nothing do not keep an agent out") {
  start_node(1);
  known = {1};
  ClientServer::raise_descriptor_limit();
  std::vector<liblock::Descriptor> idle;
  while (idle.size() < Handshakes::kPendingMax + 10) idle.push_back(connect_by_tcp(addresses[1]));
  start_agent();
  REQUIRE(run_until([&] { return is_linked(); }));
  CHECK(counter(1, "agents_refused") >= 10);
}

TEST_CASE_FIXTURE(Place, "an agent follows the members, and remembers them") {
  known = {1};
  start_node(1);
  start_node(2);
  const Identity identity = identity_of(Role::agent, "db7");
  const AddressBook book({{base::NodeId{1}, {host_of_node(1) + ":5500"}},
                          {base::NodeId{2}, {host_of_node(2) + ":5500"}},
                          {base::NodeId{3}, {host_of_node(3) + ":5500"}}});
  MemberSet set;
  set.members.emplace_back().id = base::NodeId{1};
  nodes[1]->set_members(set, book);
  start_agent(identity);
  REQUIRE(run_until([&] { return stored(identity).members == std::vector{addresses[1]}; }));

  set.members.front().id = base::NodeId{2};
  set.members.emplace_back().id = base::NodeId{3};
  set.members.back().witness = true;
  nodes[1]->set_members(set, book);
  REQUIRE(run_until([&] { return stored(identity).members == std::vector{addresses[2]}; }));
  CHECK(stored(identity).members_reachable);
  nodes.erase(1);
  REQUIRE(run_until([&] { return where() == 2; }));
  start_agent(identity);
  REQUIRE(run_until([&] { return has(agent->status(), "connected to node 2"); }));

  CHECK(stored(identity_of(Role::agent, "db7")).members.empty());
  folder.write("state", "members = [");
  CHECK(stored(identity).members.empty());
}

TEST_CASE_FIXTURE(Place, "an agent behind a gateway goes on preferring its configured addresses") {
  start_node(1);
  known = {1};
  MemberSet set;
  set.members.emplace_back().id = base::NodeId{1};
  nodes[1]->set_members(set, AddressBook({{base::NodeId{1}, {"127.0.0.9:5500"}}}));
  const Identity identity = identity_of(Role::agent, "db7");
  start_agent(identity);
  REQUIRE(run_until([&] { return !stored(identity).members.empty(); }));
  CHECK_FALSE(stored(identity).members_reachable);
}

TEST_CASE_FIXTURE(Place, "a certificate is renewed in its last third, and a ban still covers it") {
  start_node(1);
  known = {1};
  const Identity identity =
      identity_of(Role::agent, "db7", the_authority(), today() - 70 * kSecondsOfDay);
  const Subject old = subject_of(identity.certificate).value();
  CHECK_FALSE(old.is_due_for_renewal(today() - 10 * kSecondsOfDay));
  start_agent(identity);
  const auto renewed_end = static_cast<std::uint64_t>(today() + 99 * kSecondsOfDay);
  REQUIRE(run_until(
      [&] { return is_linked() && counter(1, "agent_certificate_expires") > renewed_end; }));
  REQUIRE(run_until([&] { return !stored(identity).certificate.empty(); }));
  CHECK(start_of(agent_config(identity)).identity->subject().expires > old.expires);
  nodes[1]->refuse({old.serial});
  REQUIRE(run_until([&] { return has(agent->status(), "refuse lists"); }));
}

TEST_CASE_FIXTURE(Place, "clients wait at the agent until there is a node") {
  start_agent();
  Program program(socket);
  program.say("early");
  Program gone(socket);
  gone.say("for nobody");
  gone.hang_up();
  REQUIRE(run_until([&] { return has(agent->status(), "refused"); }));
  start_node(2);
  REQUIRE(run_until([&] { return daemons[2].text[daemons[2].last] == "early"; }));
  CHECK(daemons[2].peers.size() == 1);
}

TEST_CASE_FIXTURE(Place, "an agent leaves a node that grants no locks for one that does") {
  start_node(1, false);
  start_node(2, false);
  start_agent();
  Program program(socket);
  program.say("hello");
  REQUIRE(run_until([&] { return is_linked() && !daemons[where()].text.empty(); }));
  CHECK(has(agent->status(), "is not granting locks"));  // Better than none.
  const std::uint32_t first = where();
  nodes[3 - first]->set_serves(true);
  REQUIRE(run_until([&] { return where() == 3 - first; }));
  REQUIRE(run_until([&] { return nodes[first]->agents() == 0; }));
  CHECK(daemons[first].ends[daemons[first].last] == HangUp::broken);
  CHECK(program.is_over());
}

TEST_CASE_FIXTURE(Place, "an agent that is refused hears why, and one that is let in ends") {
  start_node(1);
  known = {1};
  start_agent();
  Program program(socket);
  program.say("hello");
  NodeHears& daemon = daemons[1];
  REQUIRE(run_until([&] { return !daemon.text[daemon.last].empty(); }));
  nodes[1]->refuse({"db8"});
  CHECK(nodes[1]->agents() == 1);
  nodes[1]->refuse({"db7"});
  REQUIRE(run_until([&] { return daemon.ends.contains(daemon.last); }));
  CHECK(daemon.ends[daemon.last] == HangUp::broken);
  REQUIRE(run_until([&] { return has(agent->status(), "refuse lists db7"); }));
  REQUIRE(run_until([&] { return counter(1, "agents_refused") > 0; }));
  CHECK(nodes[1]->agents() == 0);
  nodes[1]->refuse({});
  REQUIRE(run_until([&] { return nodes[1]->agents() == 1; }));
}

TEST_CASE_FIXTURE(Place, "machines that share one certificate leave links for other agents") {
  nodes[1] = AgentListener::open(loop, config_of(1), daemons[1], log, 3).value();
  nodes[1]->set_serves(true);
  known = {1};
  std::vector<std::unique_ptr<Agent>> agents;
  const auto is_let_in = [&](const std::string& name) {
    socket += "x";
    agents.push_back(Agent::start(loop, agent_config(identity_of(Role::agent, name)), log).value());
    const auto says = [&](const char* words) { return has(agents.back()->status(), words); };
    REQUIRE(run_until([&] { return says("connected to node") || says("refused this agent"); }));
    return says("connected to node");
  };
  CHECK(is_let_in("web"));
  CHECK(is_let_in("web"));
  CHECK_FALSE(is_let_in("web"));
  CHECK(has(agents.back()->status(), "reserved for other agents"));
  CHECK(is_let_in("db7"));
  CHECK_FALSE(is_let_in("db8"));
}

TEST_CASE_FIXTURE(Place, "one client that does not read holds up no other") {
  start_node(1);
  start_agent();
  Program idle(socket);
  idle.say("idle");
  NodeHears& daemon = daemons[1];
  REQUIRE(run_until([&] { return daemon.text[daemon.last] == "idle"; }));
  const ConnectionId of_idle = daemon.last;
  const std::string much(100'000, 'x');
  // Until neither the socket nor the channel has any room.
  std::size_t sent = 0;
  REQUIRE(run_until([&] {
    const std::size_t taken = nodes[1]->write(of_idle, base::bytes_of(much));
    nodes[1]->flush();
    sent += taken;
    return taken == 0 && sent > 2 * Link::kWindow;
  }));
  Program busy(socket);
  busy.say("busy");
  REQUIRE(run_until([&] { return daemon.text[daemon.last] == "busy"; }));
  nodes[1]->write(daemon.last, base::bytes_of("quick"));
  nodes[1]->flush();
  REQUIRE(run_until([&] { return busy.hears("quick"); }));
  REQUIRE(run_until([&] {
    idle.is_over();
    return idle.heard.size() == sent && daemon.writable > 0;
  }));
}

TEST_CASE_FIXTURE(Place, "what a node needs to let agents in is checked, with a remedy") {
  Config config = config_of(1);
  CHECK(AgentListener::check(config).has_value());
  REQUIRE(chmod(config.agents_authority.c_str(), 0644) == 0);
  CHECK(has(AgentListener::check(config).error(), "chmod 600"));
  REQUIRE(chmod(config.agents_authority.c_str(), 0600) == 0);
  config.agents_authority += ".none";
  CHECK(has(AgentListener::check(config).error(), "lockctl setup agent"));
  start_node(1);
  CHECK(has(AgentListener::check(config_of(1)).error(), "in use"));
}

// ---- The agent's configuration ----

struct Written : TemporaryFolder {
  std::string path_of(const std::string& text, mode_t mode = 0600) const {
    write("agent.toml", text);
    REQUIRE(chmod((path() + "/agent.toml").c_str(), mode) == 0);
    return path() + "/agent.toml";
  }
};

std::string text_of_agent(const Identity& identity, const std::string& before = "") {
  return before + "name = \"db7\"\nnodes = [\"192.0.2.1:5600\", \"node2.example:5600\"]\n" +
         "certificate = \"\"\"\n" + identity.certificate + "\"\"\"\nkey = \"\"\"\n" + identity.key +
         "\"\"\"\nauthority = \"\"\"\n" + identity.authority + "\"\"\"\n[log]\nlevel = \"debug\"\n";
}

TEST_CASE_FIXTURE(Written, "an agent has all that it needs in one file") {
  const auto config = load_agent_config(path_of(text_of_agent(identity_of(Role::agent, "db7"))));
  REQUIRE_MESSAGE(config, config.error());
  CHECK(config->nodes == std::vector<std::string>{"192.0.2.1:5600", "node2.example:5600"});
  CHECK(config->socket == "/run/lockd/lockd.sock");
  CHECK(config->socket_mode == 0660);
  CHECK(config->log_level == LogLevel::debug);
}

TEST_CASE_FIXTURE(Written,
                  "a configuration that can not work is refused with the key and a remedy") {
  const Identity good = identity_of(Role::agent, "db7");
  const auto error_of = [&](const std::string& text, mode_t mode = 0600) {
    const auto config = load_agent_config(path_of(text, mode));
    return config ? "" : config.error();
  };
  CHECK(has(error_of(text_of_agent(good), 0640), "chmod 600"));
  CHECK(has(error_of(text_of_agent(identity_of(Role::agent, "db8"))), "was issued to \"db8\""));
  CHECK(has(error_of(text_of_agent(identity_of(Role::node, "1"))), "belongs to a node"));
  Identity mixed = good;
  mixed.key = identity_of(Role::agent, "db7").key;
  CHECK(has(error_of(text_of_agent(mixed)), "does not belong"));
  CHECK(has(error_of(text_of_agent(good, "sokket = \"a\"\n")), "did you mean \"socket\""));
  CHECK(has(error_of("name = \"db7\"\nnodes = [\"here\"]\n"), "nodes contains \"here\""));
  CHECK(has(error_of("name = "), "is not valid TOML"));
  CHECK(has(load_agent_config(path() + "/none").error(), "lockctl setup agent NAME"));
}

TEST_CASE("the end of a certificate is told 30 days before") {
  const Subject subject{Role::agent, "db7", "1", 100 * kSecondsOfDay, -630 * kSecondsOfDay};
  CHECK(advice_on_end(subject, 69 * kSecondsOfDay).empty());
  CHECK(has(advice_on_end(subject, 71 * kSecondsOfDay),
            "expires in 29 days; run \"lockctl setup agent db7\""));
  CHECK(has(advice_on_end(subject, 101 * kSecondsOfDay), "has expired"));
}

}  // namespace
}  // namespace lockd
