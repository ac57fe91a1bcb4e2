"""A client that is shut down withdraws its requests, and keeps its locks until the program releases them."""

import signal

import pytest

import harness as h
from client_drivers import HTTP_ONLY_SESSIONS, SESSIONS
from lock_api import await_queue


@pytest.mark.parametrize("name", HTTP_ONLY_SESSIONS)
def test_a_shutdown_ends_the_waits_and_lets_the_holders_finish(name, start_clients, node, web):
    [client] = start_clients([name], web.url)
    taken = web.hold("taken")
    assert client.take("own").isdigit()
    for kind in ("exclusive", "leader", "barrier", "watch"):
        assert client.ask("begin", kind, "taken") == "ok"
    await_queue(node, "taken", 2)
    assert client.ask("shutdown", 300) == "error timeout"
    assert client.ask("outcomes") == "closed,closed,closed,closed"
    assert client.take("later") == client.ask("leader", "e") == "error closed"
    await_queue(node, "taken", 0)
    assert client.deadline() and web.take("own", wait_ms=0).refusal == (409, "busy")
    assert client.ask("release") == client.ask("shutdown", 60_000) == "ok"
    assert web.release(taken)


@pytest.mark.parametrize("name", SESSIONS)
def test_a_program_that_exits_after_a_shutdown_is_not_elected(name, start_clients, node, web, start_proxy):
    proxy = start_proxy(web)
    [client] = start_clients([name], proxy.url)
    leader = web.hold("e", path="leader/campaign", value="first")
    assert client.ask("begin", "leader", "e") == "ok"
    await_queue(node, "e", 1)
    proxy.stall_next = b'"release"'
    assert client.ask("shutdown", 60_000) == "ok"
    client.signal(signal.SIGKILL)
    assert proxy.stall_next is None, "the first withdrawal is lost"
    web.release(leader)
    web.hold("e", wait_ms=0)


@pytest.mark.parametrize("name", HTTP_ONLY_SESSIONS)
def test_a_job_whose_minimum_hold_is_being_set_is_not_given_up(name, start_clients, web, start_proxy):
    proxy = start_proxy(web)
    [client] = start_clients([name], proxy.url)
    proxy.stall_next = b'"keep"'
    assert client.ask("begin", "once", "job") == "ok"
    h.wait_until(lambda: proxy.stall_next is None, "the client asks for the minimum hold")
    assert client.ask("shutdown", 1) == "error timeout"
    assert client.ask("outcomes") == "ok"
