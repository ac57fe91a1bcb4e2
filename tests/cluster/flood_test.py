"""A flood of requests costs nobody a lock, not even its own user. tests/bench/request_floods tries every request type."""

import select
from socket import SHUT_RD

import pytest

import harness as h
from client_protocol import QUERY, Connection, hello
from flood_site import USER, FloodSite

TURNS = 2500  # Each takes at least a millisecond, so together they outlast a lease.


@pytest.mark.timed
@pytest.mark.parametrize("behind_agent", [False, True])
def test_a_flood_of_queries_is_slowed_down(start_cluster, behind_agent):
    h.require_root("to act as another user")
    site = start_cluster(2200, kind=FloodSite)
    socket = site.outside if behind_agent else site.socket(site.node)
    programs = [site.program(socket, uid) for uid in (0, USER)]
    grants = [program.acquire(f"held {number}") for number, program in enumerate(programs)]
    epoch, turns = site.epoch(), site.counter(site.node, "client_budget_exhausted")

    def has_outlasted_a_lease():
        assert all(program.valid_until(grant) for program, grant in zip(programs, grants))
        return site.counter(site.node, "client_budget_exhausted") > turns + TURNS

    with site.flood(socket, "List", 40) as counts:
        h.wait_until(has_outlasted_a_lease, "the daemon has limited the flood for a lease")
    assert site.epoch() == epoch
    assert counts["connections"] == 40


def test_the_queries_of_a_client_that_cannot_read_are_dropped(cluster):
    with Connection(cluster.socket(1)) as connection:
        connection.socket.shutdown(SHUT_RD)
        connection.send(hello(QUERY))
        hang_ups = select.poll()
        hang_ups.register(connection.socket, select.POLLHUP)
        assert hang_ups.poll(1000 * h.DEADLINE)
