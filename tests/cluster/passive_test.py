"""A query at a passive node sees the grants that another node has reported."""

import itertools
import struct
import time

import pytest

import client_protocol as p
import harness as h
from agent_site import NAME, AgentSite

pytestmark = pytest.mark.timed

# With these time-outs, even a slow client sends a burst, and a node becomes passive after 0.8 s.
TIMING = {"token_timeout_ms": 3000, "token_retransmit_ms": 100, "token_hold_ms": 100, "lease_ms": 300_000}
BURST_SECONDS = 1
QUERIES = 4  # The token can bring a passive node up to date by chance.
SHOWN = 71


class Burst:
    """A client that takes lock after lock at the last node."""

    def __init__(self, cluster, node):
        self.connection = p.session(cluster, node)
        self.requests = itertools.count(1)

    def run(self):
        """Returns the name and the token of the last lock."""
        end = time.monotonic() + BURST_SECONDS
        while True:
            request = next(self.requests)
            name = b"lock %d" % request
            self.connection.send(p.acquire(request, name, acknowledged=request - 1))
            _, answer, token, advice = self.connection.read_reply()
            assert answer == p.GRANTED, advice
            if time.monotonic() > end:
                return name, token


def passive_acknowledgements(cluster, node):
    return cluster.counter(node, "ring_acknowledgements_passive")


def check_queries(cluster, where, busy_node):
    """Queries node 1, through the socket of `where`, after each of several bursts during which it was passive."""
    burst = Burst(cluster, busy_node)
    with burst.connection, p.Connection(cluster.socket(where)) as reader:
        reader.send(p.hello(p.QUERY))
        reader.read_until(p.WELCOME)

        def query_passive_node():
            before = passive_acknowledgements(cluster, 1)
            name, token = burst.run()
            reader.send(p.frame(p.SHOW, struct.pack("<I", 1) + p.text(b"default") + p.text(name) + bytes(4)))
            shown = reader.read_until(SHOWN)
            was_passive = passive_acknowledgements(cluster, 1) > before
            if was_passive:  # An active node answers at once, from a table that can lag.
                assert struct.pack("<Q", token) in shown
            return was_passive

        for _ in range(QUERIES):
            h.wait_until(query_passive_node, "node 1 is passive during a burst")


@pytest.mark.parametrize("nodes", [3, 5])
def test_a_query_sees_the_last_grant_of_a_burst(start_cluster, nodes):
    check_queries(start_cluster(nodes, settings={"timing": TIMING}), 1, nodes)


def test_a_query_behind_an_agent_sees_the_last_grant_of_a_burst(start_cluster):
    site = start_cluster(kind=AgentSite, **TIMING)
    site.ports = site.ports[:1]
    site.write_agent("agent", NAME)
    with site.agent():
        check_queries(site, "agent", 3)


@pytest.mark.parametrize("greeting", [lambda: p.hello(p.INSTANCE), lambda: p.hello(p.QUERY) + p.watch(events=1 << 10)],
                         ids=["instance", "watcher"])
def test_a_node_with_a_listener_stays_active(start_cluster, greeting):
    cluster = start_cluster(3, settings={"timing": TIMING})
    burst = Burst(cluster, 3)
    with burst.connection, p.Connection(cluster.socket(1)) as listener:
        listener.send(greeting())
        assert listener.read()[0] != p.REFUSED
        before = {node: passive_acknowledgements(cluster, node) for node in (1, 2)}
        h.wait_until(lambda: burst.run() and passive_acknowledgements(cluster, 2) > before[2], "node 2 is passive")
        assert passive_acknowledgements(cluster, 1) == before[1]
