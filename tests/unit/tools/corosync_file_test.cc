#include "tools/lockctl/setup/corosync_file.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "tests/unit/has.h"
#include "tests/unit/tools/own_settings.h"

namespace tools::lockctl {
namespace {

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
