#include "tools/lockctl/setup/cluster_file.h"

#include <doctest/doctest.h>

#include "tests/unit/has.h"
#include "tests/unit/tools/own_settings.h"

namespace tools::lockctl {
namespace {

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

}  // namespace
}  // namespace tools::lockctl
