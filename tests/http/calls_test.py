"""Notification, jobs, barriers and bursts of requests work alike in all clients."""

import concurrent.futures
import contextlib
import os
import select
import shutil
from pathlib import Path

import pytest

import harness as h
from client_drivers import HTTP_ONLY_SESSIONS, LIBRARIES, SESSIONS, expect_all, in_parallel, take_all
from http_faults import NEW_CLUSTER, STEADY
from lock_api import await_queue, certify, tls_options

DAY_MS = 86_400_000


@pytest.fixture
def clients(start_clients, web):
    return start_clients(SESSIONS, web.url)


@pytest.fixture
def full_clients(start_clients, web):
    if not HTTP_ONLY_SESSIONS:
        pytest.skip("RINGLOCK_LANGUAGES leaves them out")
    return start_clients(HTTP_ONLY_SESSIONS, web.url)


def test_a_holder_is_notified_of_a_waiter_and_keeps_its_lock(full_clients, web):
    clients = full_clients
    for client in clients:
        assert client.take(client.name, "notify").isdigit()
        client.send("wanted")
    held = web.hold("other")
    assert web.take("other", wait_ms=300).refusal == (409, "timeout") and web.release(held)
    for client in clients:
        assert not select.select([client.process.stdout], [], [], 0)[0], f"nobody waits for the lock of {client.name}"
        waiter = web.take(client.name)
        assert client.read() == "ok" and client.deadline()
        assert client.ask("release") == "ok" and waiter.first["event"] == "granted"


def test_a_holder_is_notified_of_a_waiter_that_came_before_the_grant(full_clients, node, web):
    for client in full_clients:
        held = web.hold(client.name)
        client.send("take", "notify", client.name, "forever", "-")
        await_queue(node, client.name, 1)
        waiter = web.take(client.name)
        await_queue(node, client.name, 2)
        web.release(held)
        assert client.read().isdigit() and client.ask("wanted") == "ok"
        waiter.close()


def test_once_can_return_the_lock(clients, web):
    for client in clients:
        held = web.hold(client.name)
        assert client.take(client.name, "once", "-", 0) == "skipped", client.name
        web.release(held)
        for minimum_hold in (0, 600_000):
            assert client.take(client.name, "once", "-", minimum_hold).isdigit() and client.deadline(), client.name
            assert web.take(client.name, "once").refusal == (409, "busy")
            assert client.ask("release") == "ok"
        assert client.take(client.name, "once", "-", 0) == "skipped", client.name


def test_a_very_long_wait_is_accepted(clients, node, web):
    held = web.hold("a")
    for client in clients:
        client.send("take", "shared", "a", 60 * DAY_MS, "-")  # This does not fit into 32 bits.
    await_queue(node, "a", len(clients))
    web.release(held)
    assert all(client.read().isdigit() for client in clients)


def test_all_clients_meet_at_a_barrier(clients):
    for client in clients:
        assert client.ask("barrier", client.name, 2, "alone", 100) == "error timeout", client.name
    answers = in_parallel(lambda client: client.ask("barrier", "b", len(clients), client.name, "forever").split(), clients)
    [values] = {values for _, values in answers}
    assert [values.split(",")[int(index)] for index, _ in answers] == SESSIONS


def test_a_bad_certificate_is_reported_after_one_attempt(start_driver, node, start_web, start_proxy, tmp_path):
    web = start_web(node, *tls_options(tmp_path))
    folder = shutil.copytree(tmp_path, tmp_path / "client")
    certify(folder, "ca", "another authority", is_authority=True)
    for client in [start_driver(name) for name in SESSIONS]:
        proxy = start_proxy(web)
        client.connect(proxy.url.replace("http:", "https:"), token="certificate", folder=folder)
        assert client.take("a").startswith("error "), client.name
        assert proxy.accepted == 1, client.name


def connections(client):
    """Counts the TCP sockets that the process had open at one moment."""
    process, files = Path(f"/proc/{client.process.pid}"), set()
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            files.add(os.readlink(descriptor))
    lines = [line for table in (process / "net").glob("tcp*") for line in table.read_text().splitlines()]
    return len(files & {f"socket:[{line.split()[9]}]" for line in lines})


@pytest.mark.timed
@pytest.mark.parametrize("language", LIBRARIES)
def test_a_burst_over_tls_succeeds_on_four_connections(language, start_driver, start_cluster, start_web, tmp_path):
    cluster, options, count = start_cluster(1, NEW_CLUSTER), tls_options(tmp_path), 300
    webs = [start_web(cluster, *options) for _ in range(3)]
    clients = holder, waiter = start_driver(language), start_driver(language)
    for client in clients:
        client.connect(*(web.url for web in webs), token="certificate", folder=tmp_path)

    def hand_over():
        expect_all([holder], count, "many", "a", count)
        waiter.send("many", "a", count)
        await_queue(cluster, f"a{count - 1}", 1)
        webs[0].process.stop()
        take_all([holder])
        holder.await_renewal()
        expect_all([holder], count, "many-release")
        expect_all([waiter], count)
        expect_all([waiter], count, "many-valid")

    counts = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        work = pool.submit(hand_over)
        h.wait_until(lambda: counts.extend(map(connections, clients)) or work.done(), "the waiter has all locks")
    work.result()
    assert 0 < max(counts) <= 4


def test_connections_to_a_server_that_was_left_are_closed(start_clients, node, web, start_web):
    useless = [start_web(node, socket=node.path("none")).url for _ in range(4)]
    clients = start_clients(SESSIONS, *useless, web.url)
    take_all(clients)
    for client in clients:
        # The Java client keeps an idle connection to each server for 50 s, even if it has left that server.
        assert connections(client) <= 4 + (len(useless) if client.name == "java-sessions" else 0), client.name


@pytest.mark.timed
def test_one_renewal_covers_all_locks(start_driver, start_cluster, start_web, start_proxy):
    web, count = start_web(start_cluster(1, STEADY)), 1500  # This exceeds the window of request numbers.

    def hold(client):
        proxy = start_proxy(web)
        client.connect(proxy.url)
        take_all([client])
        expect_all([client], count, "many", client.name, count)
        proxy.requests.clear()
        client.outlive_deadline()
        assert len(proxy.requests) < 20, client.name
        expect_all([client], count, "many-valid")
        expect_all([client], count, "many-release")
    in_parallel(hold, [start_driver(name) for name in SESSIONS])
