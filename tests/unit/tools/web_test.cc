#include <doctest/doctest.h>
#include <algorithm>

#include "tests/unit/has.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/corosync_file.h"
#include "tools/lockctl/top/screen.h"
#include "tools/web/access.h"
#include "tools/web/metrics.h"

namespace tools::web {
namespace {

TEST_CASE("the steps of a histogram add up, and its ends are plain numbers") {
  Exposition out;
  out.histogram("x_seconds", "Help.", {"x", 3'000'000, {500, 25'000}, {1, 2, 4}});
  CHECK(out.text() ==
        "# HELP ringlock_x_seconds Help.\n# TYPE ringlock_x_seconds histogram\n"
        "ringlock_x_seconds_bucket{le=\"0.0005\"} 1\nringlock_x_seconds_bucket{le=\"0.025\"} 3\n"
        "ringlock_x_seconds_bucket{le=\"+Inf\"} 7\nringlock_x_seconds_sum 3\n"
        "ringlock_x_seconds_count 7\n");
}

TEST_CASE("the value of a label can not become another line") {
  Exposition out;
  out.metric("info", MetricType::gauge, "Help.");
  out.sample(1.0, {{"cluster", "a\"b\\\n} 7"}});
  CHECK(has(out.text(), "ringlock_info{cluster=\"a\\\"b\\\\\\n} 7\"} 1\n"));
}

TEST_CASE("a daemon that does not answer is a metric too") {
  CHECK(has(metrics_of({}), "ringlock_up 0\n"));
}

TEST_CASE("who may ask") {
  const auto verdict = [](const Access& access, const std::string& host, const std::string& token,
                          bool certified = false) {
    return judge(access, {"/", host, token, certified, {}});
  };
  const Access open;
  for (const char* host : {"", "localhost:7080", "127.0.0.1:7080", "[::1]:7080", "192.0.2.1"})
    CHECK(verdict(open, host, "") == Verdict::welcome);
  for (const char* host : {"evil.example", "localhost.evil.example:7080", "[evil"})
    CHECK(verdict(open, host, "") == Verdict::wrong_host);
  CHECK(verdict({"", false, {"node1.example"}}, "node1.example:1", "") == Verdict::welcome);

  const Access token{"secret", false, {}};
  CHECK(verdict(token, "evil.example", "secret") == Verdict::welcome);
  for (const char* wrong : {"", "secre", "secret2", "Secret"})
    CHECK(verdict(token, "localhost", wrong) == Verdict::needs_token);
  const Access certificates{"", true, {}};
  CHECK(verdict(certificates, "localhost", "") == Verdict::needs_certificate);
  CHECK(verdict(certificates, "localhost", "", true) == Verdict::welcome);
  const Access both{"secret", true, {}};
  CHECK(verdict(both, "localhost", "secret") == Verdict::needs_certificate);
  CHECK(verdict(both, "localhost", "", true) == Verdict::needs_token);
  CHECK(verdict(both, "localhost", "secret", true) == Verdict::welcome);
  CHECK(verdict(open, "LOCALHOST:7080", "") == Verdict::welcome);
}

}  // namespace
}  // namespace tools::web

namespace tools::lockctl {
namespace {

ShownLock lock(const std::string& command, bool granted) {
  ShownLock lock;
  lock.granted = granted;
  lock.waiting = !granted;
  lock.mode = protocol::Mode::ex;
  lock.node = protocol::NodeId{2};
  lock.command = command;
  lock.since = 1000;
  lock.now = 1090;
  return lock;
}

TopView view() {
  TopView view;
  view.status.cluster = "prod 0123";
  view.status.node = protocol::NodeId{1};
  view.found = 1;
  view.locks = {{"default", "backup", {lock("tar", true), lock("rsync", false)}}};
  return view;
}

std::string all(const TopView& view, std::size_t height = 30) {
  std::string text;
  for (const Line& line : lines_of(view, height)) text += line.text + "\n";
  return text;
}

TEST_CASE("the screen says how it stands, who holds what, and what has happened") {
  TopView seen = view();
  seen.happenings = {{1, 0, Weight::trouble, "Node 3 left the ring"}};
  const std::string text = all(seen);
  CHECK(has(text, "Ringlock prod, node 1: locks are granted\n"));
  CHECK(has(text, "backup  EX    1m30s     1        tar on node 2\n"));
  CHECK(has(text, "Node 3 left the ring\n"));
  seen.why_not_ready = "no quorum";
  CHECK(lines_of(seen, 30)[0].look == Line::Look::alarm);
  seen.silence = "no daemon";
  CHECK(all(seen) == "no daemon\n");
}

TEST_CASE("it has as many lines as the terminal, however many locks there are") {
  TopView seen = view();
  seen.locks.assign(500, seen.locks[0]);
  seen.found = 100'000;
  seen.happenings.assign(50, {1, 0, Weight::news, "x"});
  for (const std::size_t height : {1U, 5U, 24U, 200U})
    CHECK(lines_of(seen, height).size() == height);
  CHECK(has(all(seen, 24), "1 to " + std::to_string(room_for_locks(24)) + " of 100000 locks"));
}

TEST_CASE("names can not write to the terminal") {
  TopView seen = view();
  seen.locks[0].name = "\x1b[2J\n";
  seen.locks[0].locks[0].command = "\x1b]0;x";
  seen.choice.search = "\x1b";
  CHECK(std::ranges::count(all(seen), '\x1b') == 0);
}

const OwnPart kOwn = {4, "key", "/var/lib/lockd", "/run/lockd/lockd.sock"};

TEST_CASE("an address gets the usual port if it has none") {
  CHECK(with_port("192.0.2.1") == "192.0.2.1:5500");
  CHECK(with_port("192.0.2.1:1") == "192.0.2.1:1");
  CHECK(with_port("node1.example") == "node1.example:5500");
  CHECK(with_port("2001:db8::1") == "[2001:db8::1]:5500");
  CHECK(with_port("[2001:db8::1]") == "[2001:db8::1]:5500");
  CHECK(with_port("[2001:db8::1]:7") == "[2001:db8::1]:7");
  CHECK(host_of("2001:db8::1") == "2001:db8::1");
  CHECK(host_of("[2001:db8::1]:7") == "2001:db8::1");
  CHECK(host_of("node1.example:7") == "node1.example");
}

TEST_CASE("a file names its nodes, whatever they are called") {
  const std::vector<ClusterNode> nodes = {{1, {"192.0.2.1:5500"}}, {2, {"a\"\\b:1", "x:2"}}};
  const std::string file =
      new_cluster_file("lockctl setup", "my \"cluster\"\n[x]", "u", nodes, kOwn);
  const auto read = nodes_in(file);
  REQUIRE(read);
  CHECK(*read == nodes);
  CHECK(has(file, "node_id = 4\n"));
}

TEST_CASE("another node's file becomes ours, and all else in it stays") {
  const std::string other =
      "# Ours\nsocket_mode = \"0666\"\nnode_id = 1  # the first\nkey_file = \"\"\"\nk\n\"\"\"\n"
      "state_dir = \"s\"\n[cluster]\nname = \"c\"\n[[node]]\nid = 1\naddresses = [\"a:1\"]\n"
      "[timing]\nlease_ms = 3000\n";
  const std::string file = adopted_file(other, kOwn);
  CHECK(file ==
        "socket = \"/run/lockd/lockd.sock\"\n# Ours\nsocket_mode = \"0666\"\nnode_id = 4\n"
        "key_file = \"key\"\nstate_dir = \"/var/lib/lockd\"\n[cluster]\nname = \"c\"\n[[node]]\n"
        "id = 1\naddresses = [\"a:1\"]\n[timing]\nlease_ms = 3000\n");
}

TEST_CASE("a file that is no configuration is refused with its line") {
  CHECK(has(nodes_in("node_id = 1\n[[node").error(), "line 2: "));
  CHECK(has(nodes_in("node_id = 1\n").error(), "no [[node]]"));
}

TEST_CASE("a node's file says where agents reach the nodes that serve programs") {
  const std::string file =
      "key_file = \"k\"\n[cluster]\nname = \"c\"\n[[node]]\nid = 1\naddresses = [\"a:1\", "
      "\"b:1\"]\n"
      "[[node]]\nid = 2\naddresses = [\"[::1]:1\"]\n[[node]]\nid = 3\naddresses = [\"w:1\"]\n"
      "witness = true\n";
  const auto nodes = nodes_in(file);
  REQUIRE(nodes);
  CHECK(links_to(*nodes, "0.0.0.0:7") == std::vector<std::string>{"a:7", "b:7", "[::1]:7"});
  CHECK(listen_for(*nodes) == "[::]:5600");
  CHECK(listen_for({{1, {"192.0.2.1:5500"}}}) == "0.0.0.0:5600");
  const AgentsPart none = agents_in(file);
  CHECK(!none.there);
  CHECK(none.cluster == "c");
  CHECK(none.key_file == "k");
  const AgentsPart some = agents_in(file + agents_entry("1.2.3.4:5", "x.pem"));
  CHECK(some.there);
  CHECK(some.listen == "1.2.3.4:5");
  CHECK(some.authority == "x.pem");
  CHECK(agents_in(file + agents_entry("1.2.3.4:5", "")).authority.empty());
}

const AgentPart kAgent = {"db7", {"a:1", "b\"\\:2"}, "C1\nC2\n", "K\n", "a \"\"\" that\nends\n"};

TEST_CASE("the file of an agent is read as it was written") {
  const auto read = agent_in(new_agent_file(kAgent));
  REQUIRE_MESSAGE(read, read.error());
  CHECK(read->name == kAgent.name);
  CHECK(read->nodes == kAgent.nodes);
  CHECK(read->certificate == kAgent.certificate);
  CHECK(read->key == kAgent.key);
  CHECK(read->authority == kAgent.authority);
  CHECK(has(agent_in("name = 3").error(), "not an agent configuration file"));
  CHECK(has(agent_in("a = 1\nname =").error(), "line 2: "));
}

TEST_CASE("an agent's file gets another certificate, and all else in it stays") {
  const std::string old =
      "name = \"db7\"\n# Ours\nsocket_mode = \"0666\"\nnodes = [\n  \"x:1\",\n]\ncertificate = "
      "\"\"\"\n"
      "old\n\"\"\"\nkey = \"old\"\nauthority = \"old\"\n[log]\nlevel = \"debug\"\n";
  const AgentPart fresh = {"db7", {"y:1"}, "c\n", "k\n", "a\n"};
  CHECK(
      renewed_agent_file(old, fresh) ==
      "name = \"db7\"\n# Ours\nsocket_mode = \"0666\"\nnodes = [\"y:1\"]\ncertificate = \"\"\"\nc\n"
      "\"\"\"\nkey = \"\"\"\nk\n\"\"\"\nauthority = \"\"\"\na\n\"\"\"\n[log]\nlevel = \"debug\"\n");
}

// ---- A cluster of corosync ----

base::Result<CorosyncCluster, std::string> imported(const std::string& file) {
  return read_corosync(file).and_then(cluster_of);
}

std::string nodelist(const std::vector<std::string>& nodes) {
  std::string file = "nodelist {\n";
  for (const std::string& node : nodes) file += "node {\n" + node + "}\n";
  return file + "}\n";
}

const std::string kTwoNodes =
    nodelist({"nodeid: 1\nring0_addr: 192.0.2.1\n", "nodeid: 2\nring0_addr: 192.0.2.2\n"});

// What is said of a setting; empty: nothing.
std::string said_of(const CorosyncCluster& cluster, const std::string& key) {
  for (const LeftOut& one : cluster.left_out) {
    if (std::ranges::find(one.keys, key) != one.keys.end()) return one.why;
  }
  return "";
}

TEST_CASE("nodes, names, votes and two networks of corosync are taken over") {
  const auto cluster = imported(R"(# Ours
totem {
	version: 2
  cluster_name:  ha.1
  interface {
    linknumber: 0
  }
}
nodelist {
  node {
    ring0_addr: db2.example
    ring2_addr: 2001:db8::2
    ring1_addr: 198.51.100.2
    nodeid: 20
    quorum_votes: 2
  }
  node {
    name: db1
    nodeid: 3
    ring0_addr: 192.0.2.1
    ring1_addr: 198.51.100.1
    ring2_addr: 2001:db8::1
  }
}
quorum {
  provider: corosync_votequorum
  expected_votes: 3
}
)");
  REQUIRE_MESSAGE(cluster, cluster.error());
  CHECK(cluster->name == "ha.1");
  const std::vector<ClusterNode> nodes = {
      {3, {"192.0.2.1:5500", "198.51.100.1:5500"}, false, 1, "db1"},
      {20, {"db2.example:5500", "198.51.100.2:5500"}, false, 2, "db2.example"}};
  CHECK(cluster->nodes == nodes);
  CHECK(has(said_of(*cluster, "nodelist.node.ring1_addr"),
            "lockctl members set-addresses 20 db2.example:5500 198.51.100.2:5500"));
  CHECK(has(said_of(*cluster, "nodelist.node.ring2_addr"), "at most two links"));
  CHECK(has(said_of(*cluster, "nodelist"), "both nodes are needed"));
  CHECK(has(said_of(*cluster, "totem.token"), "3000 ms"));
  CHECK(cluster->left_out.size() == 4);
}

TEST_CASE("each setting without a counterpart is named, with what to do instead") {
  const auto cluster = imported(
      "totem {\ncrypto_cipher: none\ntoken: 10000\ninterface {\nmcastport: 5405\nttl: 1\n}\n}\n"
      "quorum {\ntwo_node: 1\nwait_for_all: 1\nauto_tie_breaker: 0\nexpected_votes: 5\n"
      "device {\nmodel: net\nnet {\nhost: arbiter\n}\n}\n}\n"
      "logging {\ndebug: on\nto_syslog: yes\n}\nnozzle {\nname: n0\n}\n" +
      kTwoNodes);
  REQUIRE_MESSAGE(cluster, cluster.error());
  const std::pair<const char*, const char*> expected[] = {
      {"totem.cluster_name", "called ringlock"},
      {"totem.crypto_cipher", "always encrypted"},
      {"totem.token", "the token time-out is 10000 ms"},
      {"totem.interface.mcastport", "UDP port 5500"},
      {"totem.interface.ttl", "multicast"},
      {"quorum.two_node", ""},
      {"quorum.wait_for_all", ""},
      {"quorum.auto_tie_breaker", ""},
      {"quorum.expected_votes", "which is 2"},
      {"quorum.device", "takes the place of the quorum device. Let arbiter vote"},
      {"logging.debug", ""},
      {"logging.to_syslog", "journalctl"},
      {"nozzle.name", "no equivalent"},
  };
  for (const auto& [key, words] : expected) {
    const std::string said = said_of(*cluster, key);
    INFO(said);
    CHECK(has(said, words));
    CHECK(said.empty() == std::string(words).empty());
  }
  CHECK(cluster->debug);
}

TEST_CASE("import says that two_node does not apply to Ringlock's own locks") {
  const auto cluster = imported("totem {\nversion: 2\n}\nquorum {\ntwo_node: 1\n}\n" + kTwoNodes);
  REQUIRE_MESSAGE(cluster, cluster.error());
  CHECK(has(said_of(*cluster, "quorum.two_node"), "own locks still need both nodes"));
}

TEST_CASE("corosync and lockd never want the same port") {
  const auto cluster = imported("totem {\ninterface {\nmcastport: 5501\n}\n}\n" + kTwoNodes);
  REQUIRE_MESSAGE(cluster, cluster.error());
  CHECK(cluster->nodes[0].addresses == std::vector<std::string>{"192.0.2.1:5700"});
}

TEST_CASE("a file of corosync means the same however it was saved") {
  const std::string plain = "totem {\n  cluster_name: ha\n}\n" + kTwoNodes;
  const auto expected = imported(plain);
  REQUIRE_MESSAGE(expected, expected.error());
  std::string windows = "\xef\xbb\xbf" + plain;
  for (std::size_t at = 0; (at = windows.find('\n', at)) != std::string::npos; at += 2)
    windows.insert(at, "\r");
  std::string pasted = plain + "# the end";
  pasted.replace(pasted.find("  "), 2, "\xc2\xa0\t");
  for (const std::string& file : {windows, pasted}) {
    const auto read = imported(file);
    REQUIRE_MESSAGE(read, read.error());
    CHECK(read->name == "ha");
    CHECK(read->nodes == expected->nodes);
    CHECK(read->uuid == expected->uuid);
  }
  CHECK(expected->uuid.size() == 36);
  CHECK(expected->uuid[14] == '8');
  CHECK(imported("totem {\ncluster_name: b\n}\n" + kTwoNodes)->uuid != expected->uuid);
}

TEST_CASE("what can not be taken over from corosync is refused, with the line and the remedy") {
  const std::string totem = "totem {\ncluster_name: a\n}\n";
  const std::pair<std::string, const char*> wrong[] = {
      {"", "is not a corosync.conf"},
      {"node_id = 1\n", "line 1: expected a section"},
      {"<cluster name=\"a\"/>\n", "is this a corosync.conf?"},
      {std::string("t\0o\0", 4), "save it as UTF-8"},
      {"totem {\nversion: 2\n", "line 1: this section has no closing }"},
      {"totem {\n}\n}\n", "line 3: this } does not close any section"},
      {"totem { version: 2 }\n", "line 1: the text after \"{\""},
      {totem, "no nodelist"},
      {totem + nodelist({"nodeid: 0\n"}), "line 6: nodeid is \"0\""},
      {totem + nodelist({"nodeid: 1 # one\n"}), "a number from 1 to 4294967295"},
      {totem + nodelist({"nodeid: 1\nring0_addr: 192.0.2\n"}), "line 7: ring0_addr is"},
      {totem + nodelist({"nodeid: 1\nring0_addr: a:5405\n"}), "line 7: ring0_addr is"},
      {totem + kTwoNodes + kTwoNodes, "as does the node in line 6"},
      {totem + "totem {\ncluster_name: b\n}\n" + kTwoNodes, "two clusters, \"a\" and \"b\""},
      {totem + nodelist({"nodeid: 1\nring0_addr: a\n", "nodeid: 2\nring0_addr: a\n"}),
       "the same address"},
  };
  for (const auto& [file, words] : wrong) {
    const auto read = imported(file);
    REQUIRE_FALSE(read);
    CHECK_MESSAGE(has(read.error(), words), read.error());
  }
}

TEST_CASE("text of a corosync.conf stays text") {
  const auto cluster = imported("totem {\ncluster_name: a\"\\n[x]\nevil\x1b[2J: \x1b[2J\n}\n" +
                                nodelist({"nodeid: 1\nname: b\"]\nring0_addr: a\n",
                                          "nodeid: 2\nname: c d\nring0_addr: b\n"}));
  REQUIRE_MESSAGE(cluster, cluster.error());
  CHECK(cluster->name == "a-n-x-");
  CHECK(cluster->nodes[0].name == "b\"]");
  CHECK(cluster->nodes[1].name.empty());
  const auto read = nodes_in(
      new_cluster_file("lockctl import", cluster->name, cluster->uuid, cluster->nodes, kOwn));
  REQUIRE_MESSAGE(read, read.error());
  CHECK(*read == cluster->nodes);
}

}  // namespace
}  // namespace tools::lockctl
