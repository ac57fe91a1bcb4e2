"""The clients leave servers and connections that fail, and sessions keep their locks and places when they do."""

import re
import select
import signal

import pytest

import harness as h
from client_drivers import LIBRARIES, SESSIONS, Driver, expect_all, in_parallel, take_all
from http_faults import NEW_CLUSTER, STEADY, WebSite, start_refuser
from lock_api import await_queue


@pytest.mark.timed
def test_calls_with_a_time_limit_avoid_a_silent_server(start_clients, node, web, start_web):
    clients = start_clients(SESSIONS, web.url, start_web(node).url)
    take_all(clients)
    expect_all(clients, "ok", "release")
    web.process.send_signal(signal.SIGSTOP)

    def call(client):
        answers = [client.ask("within", 2000, f"{client.name} {number}") for number in range(10)]
        assert sum(map(str.isdigit, answers)) >= 7, (client.name, answers)
    in_parallel(call, clients)


@pytest.mark.timed
def test_a_short_wait_at_a_silent_server_ends_before_a_long_wait_elsewhere(start_clients, node, web, start_web):
    clients, other = start_clients(SESSIONS, web.url), start_web(node)
    take_all(clients)
    held = other.hold("a")
    web.process.send_signal(signal.SIGSTOP)
    long_wait = other.take("a", wait_ms=4500)
    expect_all(clients, "error unavailable", "take", "exclusive", "b", 100, "-")
    assert not select.select([long_wait.connection.sock], [], [], 0)[0]
    other.release(held)


BAD_GATEWAY = 502, b'{"error":"Bad Gateway"}'
FULL = 429, b'{"error":"limit","message":"use another server"}'


def test_only_a_refusal_of_the_lock_api_is_final(start_clients, stack, web):
    # A client that is still loading its code can exceed its first time-out, and then rightly tries the next server.
    refusers = [start_refuser(stack, 403, b'{"error":"denied","message":"a rule forbids it"}') for _ in range(15)]
    clients = start_clients(SESSIONS, *refusers, web.url)
    expect_all(clients, "error denied", "take", "shared", "a", "forever", "-")
    for response in (BAD_GATEWAY, FULL, (504, b""), (403, b"<h1>Forbidden</h1>"), (200, b"<h1>Welcome</h1>")):
        print("The first server answers", response)
        url = start_refuser(stack, *response)
        for client in clients:
            client.connect(url, web.url)
        take_all(clients)
        expect_all(clients, "ok", "release")


def test_the_error_says_why_no_server_was_usable(start_clients, stack, capfd):
    clients = start_clients(SESSIONS, start_refuser(stack, *FULL), start_refuser(stack, *FULL))
    expect_all(clients, "error limit", "take", "exclusive", "a", 0, "-")
    url = start_refuser(stack, *BAD_GATEWAY)
    for client in clients:
        client.connect(url)
        capfd.readouterr()
        assert client.take("a", wait=0) == "error unavailable", client.name
        assert re.search(r"\b502\b", capfd.readouterr().err), client.name


@pytest.mark.timed
def test_a_renewal_on_a_dead_connection_is_repeated_on_another(start_driver, start_cluster, start_web, start_proxy):
    web = start_web(start_cluster(1, STEADY))

    def survive(client):
        proxy = start_proxy(web)
        client.connect(proxy.url)
        take_all([client])
        client.await_renewal()
        proxy.stall_next = b"PUT /v1/sessions/"
        h.wait_until(lambda: proxy.stall_next is None, f"a renewal of {client.name} is dropped")
        client.outlive_deadline()
        assert client.ask("release") == "ok", client.name
    in_parallel(survive, [start_driver(name) for name in SESSIONS])


def test_a_waiter_receives_bytes_and_keeps_its_place(start_driver, node, web, start_proxy):
    clients = {start_driver(name): start_proxy(web) for name in SESSIONS}
    held = web.hold("a")
    for client, proxy in clients.items():
        client.connect(proxy.url)
        client.send("take", "shared", "a", "forever", "-")
    await_queue(node, "a", len(clients))
    last = web.take("a")  # A client that asked again would be behind this request.
    for client, proxy in clients.items():
        h.wait_until(lambda: any(b'"events":[]' in data for _, data in proxy.responses), f"{client.name} receives bytes")
    web.release(held)
    assert all(client.read().isdigit() for client in clients)
    last.close()


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["kill web", "freeze web", "kill node", "kill agent"])
def test_holders_keep_their_locks_and_waiters_their_places(fault, start_clients, start_cluster, start_web, stack):
    site = start_cluster(NEW_CLUSTER, kind=WebSite).serve(start_web, stack)
    holders, waiters = (start_clients(LIBRARIES, site.web_hit_by(fault).url, site.safe_web.url) for _ in range(2))
    tokens = take_all(holders)
    latecomers = start_clients(LIBRARIES, site.safe_web.url)
    for length, clients in enumerate((waiters, latecomers), 1):
        for client in clients:
            client.send("take", "exclusive", client.name, "forever", "-")
            await_queue(site, client.name, length)
    with site.fault(fault):
        in_parallel(Driver.await_renewal, holders)
        for earlier, later in ((holders, waiters), (waiters, latecomers)):
            expect_all(earlier, "ok", "release")
            previous, tokens = tokens, [int(client.read()) for client in later]
            assert all(new > old for old, new in zip(previous, tokens))


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["kill web", "freeze web", "kill node"])
def test_a_limit_below_15_seconds_gives_sessions_that_survive_the_loss_of_a_server(fault, start_clients, start_cluster, start_web,
                                                                                   stack):
    site = start_cluster({"timing": {"lease_max_ms": 8000}}, kind=WebSite).serve(start_web, stack)
    clients = start_clients(LIBRARIES, site.web.url, site.safe_web.url)
    take_all(clients)
    for client in clients:
        assert site.answer(1, "revoke", client.name, "--dry-run")["holder"]["lease_seconds"] == 8, client.name
    with site.fault(fault):
        in_parallel(Driver.outlive_deadline, clients)
        for client in clients:
            assert site.safe_web.take(client.name, wait_ms=0).refusal == (409, "busy"), client.name
        expect_all(clients, "ok", "release")


@pytest.mark.timed
def test_a_session_moves_to_a_server_beside_an_agent(start_clients, start_cluster, start_web, stack):
    site = start_cluster(NEW_CLUSTER, kind=WebSite).serve(start_web, stack)
    clients = start_clients(LIBRARIES, site.web.url, site.outside_web.url)
    take_all(clients)
    with site.fault("kill web"):
        site.kill(site.where())  # The agent has to move as well.
        in_parallel(Driver.await_renewal, clients)
        expect_all(clients, "ok", "release")
        take_all(clients)
