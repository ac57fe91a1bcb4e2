"""A job of any HTTP client starts only when its minimum hold is stored."""

import pytest

import harness as h
from client_drivers import CLIENTS, HTTP_ONLY_SESSIONS, RELEASED, in_parallel
from hold_site import SlowDiskSite, crash_all
from lock_api import Session, keep, lock

pytestmark = pytest.mark.timed

HOUR_MS = 3_600_000
NAMES = [*CLIENTS, *RELEASED]


@pytest.fixture
def node(start_cluster):
    return start_cluster(1, {"timing": {"lease_max_ms": 6000}, "socket_mode": "0666"}, kind=SlowDiskSite)


def once(clients):
    return set(in_parallel(lambda client: client.ask("once", client.name, HOUR_MS), clients))


def test_a_job_runs_once_although_its_daemon_crashes(node, web, start_clients):
    assert once(start_clients(NAMES, web.url)) == {"true"}
    crash_all(node, 1)
    assert once(start_clients(NAMES, web.url)) == {"false"}


def test_a_hold_that_is_not_stored_is_an_error_and_no_skip(node, web, start_clients):
    clients = start_clients(NAMES, web.url)
    with node.slow_disks(1):
        assert once(clients) == {"error unavailable"}
    for client in clients:
        if client.name in HTTP_ONLY_SESSIONS:
            assert "could store the minimum hold" in client.ask("message")
        h.wait_until(lambda: not node.answer(1, "show", client.name)["holders"], "the lock is released")
    assert once(clients) == {"true"}


@pytest.mark.parametrize("name", HTTP_ONLY_SESSIONS)
def test_the_other_locks_of_a_client_do_not_wait_for_the_disks(name, node, web, start_clients):
    client, = start_clients([name], web.url)
    with node.slow_disks(1):
        assert client.ask("begin", "once", "job") == "ok"
        h.wait_until(lambda: node.answer(1, "show", "job")["waiters"], "the hold has begun")
        assert client.take("other").isdigit()
        assert node.answer(1, "show", "job")["waiters"], "the hold is still waiting for the disk"


def test_a_keep_can_report_its_outcome_in_an_event(node, web):
    session = Session(web)
    with node.slow_disks(1):
        results = session.send("POST", "/operations?keep=async", {"operations": [lock(1, "a", "once"), keep(1, HOUR_MS)]}).first
        assert [result["state"] for result in results["results"]] == ["granted", "waiting"]
    assert [(event["lock"], event["state"]) for event in session.events()] == [(1, "kept")]
