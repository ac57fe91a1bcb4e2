"""Host names that change or have several addresses, and link-local addresses."""

import json
import pathlib

import pytest

import harness
from harness import AGENT, LOCKCTL, Daemon, call, node_entry, wait_until

AGENT_PORT = 5600


@pytest.fixture
def set_hosts(namespace, tmp_path):
    """A function that replaces the text of /etc/hosts in the test's namespace."""
    hosts = tmp_path / "hosts"
    hosts.touch()
    call("mount", "--bind", str(hosts), "/etc/hosts")
    return lambda pairs: hosts.write_text("".join(f"{number} {name}\n" for number, name in pairs))


class NamedCluster(harness.Cluster):
    def endpoint(self, node):
        return f"node{node}.test.", 7000


@pytest.mark.timed
def test_a_node_with_a_new_address_returns_under_its_old_name(set_hosts, networks, start_cluster):
    def publish(last_octets):
        set_hosts((networks.address(octet), f"node{node}.test.") for node, octet in enumerate(last_octets, 1))

    publish([1, 2, 3])
    cluster = start_cluster(3, kind=NamedCluster, networks=networks)
    for octet in (33, 34):
        cluster.kill(3)
        publish([1, 2, octet])
        cluster.spawn(3, last_octet=octet)
        cluster.await_service([3])
    # The others log this if they cannot answer a node for ten seconds.
    assert "cannot be admitted to the ring" not in cluster.log(1)


class LinkLocalCluster(harness.Cluster):
    """The shared network is eth1 on node 1 and eth2 on node 2. The interface with the other name leads nowhere."""

    def address(self, node):
        return f"[fe80::{node}%eth{node}]:7000"

    def spawn(self, node):
        self.networks.add_host(node, links=[1])
        on_host = self.networks.on_host(node)
        commands = ["link set eth1 down", f"link set eth1 name eth{node}", f"link set eth{node} up",
                    f"address add fe80::{node}/64 dev eth{node} nodad",
                    f"link add eth{3 - node} up type veth peer name unplugged"]
        call(*on_host, "ip", "-batch", "-", input="\n".join(commands) + "\n")
        self.daemons[node] = Daemon([*on_host, *self.command(node)], self.path(f"{node}.log"))


def test_the_zone_of_a_link_local_address_counts_only_on_its_own_node(networks, start_cluster):
    if not pathlib.Path("/proc/net/if_inet6").exists():
        pytest.skip("this kernel has no IPv6")
    cluster = start_cluster(2, kind=LinkLocalCluster, networks=networks)
    assert cluster.lockctl(2, "run", "job", "--", "true").returncode == 0


class AgentCluster(harness.Cluster):
    """Node N is 127.0.L.N on network L, and accepts agents on network `agents_on`."""

    agents_on = 1

    def entry(self, node, seen_by):
        return node_entry(node, *(f"127.0.{link}.{node}:7000" for link in (1, 2)))

    def write(self, node, listed, votes=None):
        super().write(node, listed, votes)
        self.configure(node, {"agents": {"listen": f"127.0.{self.agents_on}.{node}:{AGENT_PORT}", "authority": "agents.pem"}})

    def start_with_agent(self, *setup_options):
        nodes = (1, 2, 3)
        for node in nodes:
            self.write(node, nodes)
            self.init(node, "--fresh")
        harness.write_configuration(self.path("lockd.toml"), harness.read_configuration(self.config(1)))
        config = self.config("agent")
        call(LOCKCTL, "setup", "agent", "web1", "--folder", self.folder, "--file", config, *setup_options)
        self.configure("agent", {"socket": "agent.sock"})
        self.start(*nodes)
        agent = Daemon([AGENT, "--config", config], self.path("agent.log"))
        agent.wait_until(lambda: self.serves("agent"), "the agent has a node")
        return agent


@pytest.mark.timed
def test_an_agent_tries_every_address_of_a_name(set_hosts, start_cluster):
    set_hosts((f"127.0.1.{node}", "locks.test") for node in (1, 2, 3))
    cluster = start_cluster(kind=AgentCluster)
    with cluster.start_with_agent("--node", f"locks.test:{AGENT_PORT}"):
        used = set()
        for _ in range(3):
            node = json.loads(call(LOCKCTL, "--socket", cluster.socket("agent"), "--json", "status"))["node"]
            used.add(node)
            cluster.kill(node)
            wait_until(lambda: cluster.serves("agent"), f"the agent has replaced node {node}")
            cluster.start(node)
        assert len(used) > 1


def test_an_agent_knows_the_second_network(namespace, start_cluster):
    cluster = start_cluster(kind=AgentCluster)
    cluster.agents_on = 2
    with cluster.start_with_agent():
        assert cluster.lockctl("agent", "run", "job", "--", "true").returncode == 0
