"""Which lease a client gets, what it survives, and how a session ends without its client."""

import concurrent.futures
import signal

import pytest

import harness as h
from client_drivers import LIBRARIES, MILLISECOND, SESSIONS, Driver, expect_all, in_parallel, now_ns, take_all, take_over
from http_faults import MARGIN_MS, NEW_CLUSTER, SESSION_MS, STEADY, TIMING, UNKNOWN_PATH, revoke, start_refuser
from lock_api import await_queue


def holder(cluster, name):
    [only] = cluster.answer(1, "show", name)["holders"]
    return only


def lease_seconds(cluster, name):
    return cluster.answer(1, "revoke", name, "--dry-run")["holder"]["lease_seconds"]


def signal_all(clients, number):
    for client in clients:
        client.signal(number)


@pytest.mark.timed
def test_each_client_chooses_how_long_a_pause_it_survives(start_clients, start_cluster, start_web):
    cluster = start_cluster(1, h.merged(TIMING, NEW_CLUSTER))
    web = start_web(cluster)
    tolerant, strict = start_clients(LIBRARIES, web.url), start_clients(SESSIONS, web.url)
    take_all(tolerant + strict)
    assert {lease_seconds(cluster, client.name) for client in tolerant} == {15}
    assert {lease_seconds(cluster, client.name) for client in strict} == {SESSION_MS / 1000}
    deadlines = [client.deadline() for client in strict]
    signal_all(tolerant + strict, signal.SIGSTOP)
    for deadline, (granted, _) in zip(deadlines, in_parallel(lambda client: take_over(web, client.name), strict)):
        assert granted >= deadline + MARGIN_MS * MILLISECOND
    signal_all(tolerant + strict, signal.SIGCONT)
    expect_all(strict, 0, "valid")
    expect_all(strict, "error lost", "release")
    assert all(client.deadline() for client in tolerant)
    expect_all(tolerant, "ok", "release")


@pytest.mark.timed
def test_a_frozen_waiter_does_not_keep_the_lock_and_asks_again_when_it_wakes(start_clients, start_cluster, start_web):
    cluster = start_cluster(1, TIMING)
    web = start_web(cluster)
    clients, held = start_clients(SESSIONS, web.url), web.hold("a")
    for client in clients:
        client.send("take", "shared", "a", "forever", "-")
    await_queue(cluster, "a", len(clients))
    signal_all(clients, signal.SIGSTOP)
    web.release(held)
    _, token = take_over(web, "a")
    signal_all(clients, signal.SIGCONT)
    for client in clients:
        assert int(client.read()) > token, f"{client.name} ignores the grant to its expired session"


@pytest.mark.timed
def test_a_program_that_only_computes_keeps_its_lock(start_clients, start_cluster, start_web):
    clients = start_clients(SESSIONS, start_web(start_cluster(1, TIMING)).url)
    take_all(clients)
    expect_all(clients, "ok", "compute", SESSION_MS + 1000)
    assert all(client.deadline() for client in clients)
    expect_all(clients, "ok", "release")


@pytest.mark.timed
def test_show_names_each_client_and_revoke_ends_only_that_one(start_clients, start_cluster, start_web):
    cluster = start_cluster(1, STEADY)
    web = start_web(cluster)
    label = 'nightly "report" ü'
    hung, others = start_clients(SESSIONS, web.url, DRIVER_LABEL=label), start_clients(LIBRARIES, web.url)
    take_all(hung)
    for client, other in zip(hung, others):
        assert other.ask("many", other.name, 2) == "2"
        other.send("take", "exclusive", client.name, "forever", "-")
        await_queue(cluster, client.name, 1)
        shown = cluster.answer(1, "show", client.name)
        for one in shown["holders"] + shown["waiters"]:
            assert one["caller"] == "alice" and "127.0.0.1" in one["address"] and one["renewed_seconds_ago"] >= 0
        assert shown["holders"][0]["label"] == label and str(other.process.pid) in shown["waiters"][0]["label"]
        text = cluster.lockctl(1, "show", client.name).stdout
        assert all(part in text for part in ("alice", "nightly", "127.0.0.1")), text
    h.wait_until(lambda: holder(cluster, hung[0].name)["renewed_seconds_ago"] >= 1, "the last renewal ages")
    h.wait_until(lambda: holder(cluster, hung[0].name)["renewed_seconds_ago"] < 1, "the next renewal is shown")

    def replace(client, other):
        deadline = client.deadline()
        revoke(cluster, client.name)
        assert other.read().isdigit() and now_ns() > deadline
    in_parallel(lambda pair: replace(*pair), [*zip(hung, others)])
    expect_all(hung, "ok", "loss")
    expect_all(hung, "error lost", "release")
    expect_all(others, 2, "many-valid")
    expect_all(others, 2, "many-release")


@pytest.mark.timed
def test_a_cold_start_waits_for_the_sessions_and_keeps_minimum_holds(start_clients, start_cluster, start_web):
    cluster = start_cluster(3, TIMING)
    web = start_web(cluster)
    holders, waiters = (start_clients(SESSIONS, web.url) for _ in range(2))
    tokens = take_all(holders)
    for waiter in waiters:
        assert waiter.ask("once", f"{waiter.name} job", 600_000) == "true"
        waiter.send("take", "exclusive", waiter.name, "forever", "-")
        await_queue(cluster, waiter.name, 1)
    with concurrent.futures.ThreadPoolExecutor(2 * len(holders)) as pool:
        deadlines = pool.map(Driver.last_deadline, holders)
        grants = pool.map(lambda waiter: (int(waiter.read()), now_ns()), waiters)
        cluster.restart_with({})
        for token, deadline, (next_token, granted) in zip(tokens, deadlines, grants):
            assert granted >= deadline + MARGIN_MS * MILLISECOND and next_token > token
    expect_all(holders, "error lost", "release")
    for client in holders:
        assert client.ask("once", f"{client.name} job", 600_000) == "false"


@pytest.mark.timed
def test_the_default_lease_is_cut_to_the_limit_and_an_explicit_one_is_refused(start_clients, start_cluster, start_web):
    cluster = start_cluster(1, {"timing": {"lease_ms": 6000}})
    web = start_web(cluster)
    expect_all(start_clients(SESSIONS, web.url, DRIVER_LEASE_MS=15_000), "error unsupported", "take", "shared", "a", 5000, "-")
    clients = start_clients(LIBRARIES, web.url)
    take_all(clients)
    assert {lease_seconds(cluster, client.name) for client in clients} == {6}


@pytest.mark.timed
def test_a_session_passes_over_a_server_that_does_not_know_its_requests(start_clients, start_cluster, start_web, stack):
    cluster = start_cluster(1, STEADY)
    first, last = start_web(cluster), start_web(cluster)
    refuser = start_refuser(stack, *UNKNOWN_PATH)
    clients = start_clients(SESSIONS, first.url, refuser, last.url)
    take_all(clients)
    first.process.stop()
    expect_all(clients, "ok", "release")
    take_all(clients)
    in_parallel(Driver.await_renewal, clients)
