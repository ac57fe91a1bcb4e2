"""Real daemons on two networks, while programs take locks: host names that come late, addresses that change, either
network cut, and link 1 of one node with link 2 of another.
It needs network namespaces."""

import pathlib
import signal

import pytest

import harness as h
from harness import LOCKD, Background, check, wait_until

pytestmark = pytest.mark.timed

NODES = (1, 2, 3)
NETWORKS = {1: "192.0.2.", 2: "198.51.100."}


class NamedCluster(h.Cluster):
    """Three daemons that know each other by name. None of them has been started."""

    def set_up(self):
        super().set_up()
        self.name_nodes(1, 2)
        h.call("mount", "--bind", self.path("hosts"), "/etc/hosts")
        for node in NODES:
            self.write(node, NODES)
            self.init(node, "--fresh")

    def entry(self, node, seen_by):
        return h.node_entry(node, f"node{node}.ring:5500")

    def list_node_3_at(self, address, in_file_of):
        self.configure(in_file_of, {"node": [self.entry(1, in_file_of), self.entry(2, in_file_of), h.node_entry(3, address)]})

    def name_nodes(self, *nodes, more=""):
        """In the place of a name service."""
        with open(self.path("hosts"), "w", encoding="ascii") as file:
            names = [f"{NETWORKS[1]}{node} node{node}.ring\n" for node in nodes]
            file.write(f"127.0.0.1 localhost\n{more}\n" + "".join(names))

    def cut(self, link, *nodes):
        self.networks.cut(link, nodes or NODES)

    def end(self, node):
        check(self.stop(node) == 0, f"node {node} ended with {self.daemons[node].returncode}")

    def json(self, node, *question):
        return self.ask(node, *question) or {}

    def members(self, node):
        """The nodes in the ring that this one stands in, and the ring."""
        answer = self.json(node, "evs", "members")
        return [member["node"] for member in answer.get("members", [])], str(answer.get("ring"))

    def wait_for_all(self):
        def together():
            rings = [self.members(node) for node in NODES]
            return all(ring == rings[0] and ring[0] == list(NODES) for ring in rings) and \
                all(self.json(node, "status")["primary"] for node in NODES)
        wait_until(together, "all are in one ring, and serve")

    def broken(self, node):
        return {(link["node"], link["link"]) for link in self.json(node, "status")["broken_links"]}


class Programs(Background):
    """One on each node that takes locks, again and again."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster
        self.granted = dict.fromkeys(NODES, 0)
        self.refused = dict.fromkeys(NODES, 0)
        for node in NODES:
            self.add(self.lock, node)

    def lock(self, node):
        while not self.over.is_set():
            if self.cluster.lockctl(node, "run", "-w", "1s", f"job {node % 2}", "--", "true").returncode == 0:
                self.granted[node] += 1
            else:
                self.refused[node] += 1

    def wait_for_more(self, nodes=NODES):
        before = dict(self.granted)
        wait_until(lambda: all(self.granted[node] >= before[node] + 5 for node in nodes), f"locks on {nodes}")


def names_come_late(cluster):
    """A name of another node that nobody knows stops neither start nor ring, and is told once."""
    for node in (1, 2):
        cluster.spawn(node)
    wait_until(lambda: cluster.members(1)[0] == [1, 2], "those who are known meet")
    for node in (1, 2):
        wait_until(lambda n=node: "node3.ring" in cluster.log(n), "the name is told")
    cluster.name_nodes(1, 2, more="127.0.1.1 node3.ring")
    refused = h.run(LOCKD, "--config", cluster.config(3))
    check(refused.returncode == 69 and "correct /etc/hosts" in refused.stderr, f"its own name is a loopback: {refused}")
    cluster.name_nodes(*NODES)
    cluster.spawn(3)
    cluster.wait_for_all()
    for node in (1, 2):
        check(cluster.log(node).count("cannot resolve a host name") == 1, f"told once: {cluster.log(node)}")


def files_are_read_again(cluster, programs):
    """A node moves to another port, node by node, the one that moves first; then a file is spoilt."""
    ring = cluster.members(1)
    for node in (3, 1, 2):
        cluster.list_node_3_at("node3.ring:5600", in_file_of=node)
        cluster.daemons[node].send_signal(signal.SIGHUP)
        wait_until(lambda n=node: "addresses reloaded" in cluster.log(n), "the file is read")
        programs.wait_for_more()
    check(cluster.members(1) == ring, "the ring stays")
    check("node3.ring:5600" in cluster.lockctl(1, "members").stdout, "the address is shown")

    config = pathlib.Path(cluster.config(1))
    good = config.read_text()
    config.write_text(good + "[timing\n")
    cluster.daemons[1].send_signal(signal.SIGHUP)
    wait_until(lambda: "configuration not reloaded" in cluster.log(1), "a spoilt file is told")
    config.write_text(good + "[log]\nlevel = \"debug\"\n")
    cluster.daemons[1].send_signal(signal.SIGHUP)
    wait_until(lambda: "take effect only after a restart" in cluster.log(1), "other keys are named")
    check('keys="[log] level"' in cluster.log(1), cluster.log(1))
    config.write_text(good)
    check(cluster.members(1) == ring, "the ring stays")


def second_links(cluster, programs):
    """People turn on the second link of each node, and are refused what can not be."""
    def set_addresses(at, node, *addresses):
        return cluster.lockctl(at, "members", "set-addresses", str(node), *addresses)

    first, second = "node2.ring:5500", f"{NETWORKS[2]}2:5500"
    for at, addresses, why in ((1, (first, second), "run this on node 2"),
                               (2, ("nobody.ring:5500",), "add it to DNS"),
                               (2, (first, f"{NETWORKS[2]}9:5500"), "does not belong to this machine"),
                               (2, (first, first), "specify one on each network"),
                               (2, ("node1.ring:5500",), "node 1 has the address"),
                               (2, ("node2.ring",), "expected an IP address or a host name with a port")):
        refused = set_addresses(at, 2, *addresses)
        check(refused.returncode == 75 and why in refused.stderr, f"{addresses}: {refused}")

    for node in NODES:
        installed = cluster.json(1, "status")["counters"]["ring_installs"]
        port = 5600 if node == 3 else 5500
        done = set_addresses(node, node, f"node{node}.ring:{port}", f"{NETWORKS[2]}{node}:5500")
        check(done.returncode == 0, f"{done}")
        cluster.wait_for_all()
        check(cluster.json(1, "status")["counters"]["ring_installs"] == installed + 1, "one new ring for the change")
    programs.wait_for_more()
    check(f"{NETWORKS[2]}3:5500" in cluster.lockctl(1, "members").stdout, "both addresses are shown")


def either_network(cluster, programs):
    """The ring does not notice, and people are told."""
    ring = cluster.members(1)
    for link in NETWORKS:
        cluster.cut(link)
        for node in NODES:
            others = {(other, link) for other in NODES if other != node}
            wait_until(lambda n=node, o=others: cluster.broken(n) == o, f"node {node} names link {link}")
        programs.wait_for_more()
        check(f"link {link} to node 2" in cluster.lockctl(1, "status").stdout, "the status names it")
        check(f"link {link} to node 2" in cluster.lockctl(1, "why").stdout, "the reasons name it")
        told = f"node=2 link={link}"
        broken = f"a link has failed; traffic continues on the other link {told}"
        wait_until(lambda t=broken: t in cluster.log(1), "the log has it")
        cluster.networks.heal()
        wait_until(lambda: not any(cluster.broken(node) for node in NODES), "both links work again")
        wait_until(lambda t=told: f"a link has recovered {t}" in cluster.log(1), "the log has it")
    check(cluster.members(1) == ring, "the ring stays")


def crosswise(cluster, programs):
    """The nodes 1 and 2 have no network in common, and node 3 reaches both: it goes on with one of them."""
    cluster.cut(1, 1)
    cluster.cut(2, 2)
    wait_until(lambda: cluster.members(3)[0] in ([1, 3], [2, 3]), "node 3 has one of them in its ring")
    with_it = cluster.members(3)[0]
    without = 3 - with_it[0]
    wait_until(lambda: not cluster.json(without, "status")["primary"], "the other one has no majority")
    refused = programs.refused[without]
    wait_until(lambda: programs.refused[without] > refused, "what was granted before is over")
    before = programs.granted[without]
    for _ in range(3):
        programs.wait_for_more(with_it)
    check(programs.granted[without] == before, f"node {without} grants nothing")
    wait_until(lambda: f"link {without} to node 3" in cluster.lockctl(without, "why", "job 0").stdout,
               "the reason names the broken link")
    cluster.networks.heal()
    cluster.wait_for_all()
    programs.wait_for_more()


def start_without_a_network(cluster, programs):
    """A machine that comes up with one of its networks only."""
    for link, other in ((1, 2), (2, 1)):
        cluster.end(3)
        cluster.spawn(3, [other])
        cluster.wait_for_all()
        programs.wait_for_more()
        check(f"link {link}: this machine does not have the address" in cluster.log(3), "it is told")


def machine_moves(cluster, programs):
    """A node comes back with other addresses, which a member has been told."""
    cluster.end(3)
    wait_until(lambda: cluster.members(1)[0] == [1, 2], "node 3 is gone")
    stays = cluster.answer(1, "members")["members"][2]["address"]
    cluster.answer(1, "members", "set-addresses", "3", stays)  # The machine will have only one network.
    moved = f"{NETWORKS[1]}33:5500"
    done = cluster.lockctl(1, "members", "set-addresses", "3", moved)
    check(done.returncode == 0, f"{done}")
    cluster.list_node_3_at(moved, in_file_of=3)
    cluster.spawn(3, [1], last_octet=33)
    cluster.wait_for_all()
    programs.wait_for_more()
    check("none of the addresses that the cluster has stored" in cluster.log(3), "it is told")
    shown = cluster.lockctl(3, "members").stdout
    check(moved in shown and f"{NETWORKS[2]}3:5500" not in shown, shown)


def test_names_addresses_and_links_change_under_load(networks, start_cluster):
    """Each part goes on with the cluster as the part before has left it."""
    cluster = start_cluster(kind=NamedCluster, networks=networks)
    names_come_late(cluster)
    with Programs(cluster) as programs:
        # No holder loses its lock by a change of addresses, or with a network.
        with h.holder(cluster, 1, "held 1"), h.holder(cluster, 2, "held 2"), h.holder(cluster, 3, "held 3"):
            for part in (files_are_read_again, second_links, either_network):
                print(part.__name__, flush=True)
                part(cluster, programs)
        for part in (crosswise, start_without_a_network, machine_moves):
            print(part.__name__, flush=True)
            part(cluster, programs)
    for node in NODES:
        check("large datagrams" not in cluster.log(node), f"what was cut had nothing to do with sizes: {cluster.log(node)}")
