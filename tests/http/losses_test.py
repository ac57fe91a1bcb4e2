"""The clients allow for a slewed clock, say why a lock was lost, and report what happens to their renewals."""

import json
import re
import signal

import pytest

import harness as h
from client_drivers import SESSIONS, Driver, expect_all, in_parallel, take_all
from http_faults import STEADY, TIMING, revoke, set_token
from lock_api import ALICE, Session


@pytest.mark.parametrize("clock, share", [(None, 0.9), ("unknown", 0.9), ("raw", 1), ("shortened", 1)])
def test_the_server_promises_a_tenth_less_unless_the_client_allows_for_slew(clock, share, web):
    headers = ALICE | ({"Ringlock-Clock": clock} if clock else {})
    whole = Session(web, ALICE | {"Ringlock-Clock": "raw"}).opened["valid_ms"]
    session, stream = Session(web, headers), web.hold("a", headers=headers)
    assert session.opened["valid_ms"] == session.insist("PUT").first["valid_ms"] == int(whole * share)
    for reply in (stream, web.renew(stream, headers=headers)):
        assert (reply.first["valid_ms"] > 0.9 * whole) == (share == 1)


def test_each_deadline_is_shortened_once(start_driver, web, start_proxy):
    whole = Session(web, ALICE | {"Ringlock-Clock": "raw"}).opened["valid_ms"]

    def observe(client):
        proxy = start_proxy(web)
        client.connect(proxy.url)
        take_all([client])
        assert 0 < int(client.ask("valid")) <= 0.9 * whole, client.name
        promised = max(map(int, re.findall(rb'"valid_ms":(\d+)', b"".join(data for _, data in proxy.responses))))
        assert promised > 0.9 * whole, client.name
    in_parallel(observe, [start_driver(name) for name in SESSIONS])


def test_the_api_says_that_a_lock_was_revoked(node, web):
    session, stream = Session(web), web.hold("stream")
    assert session.outcomes({"op": "lock", "lock": 1, "name": "session"}) == ["granted"]
    for name in ("session", "stream"):
        revoke(node, name, "--force")
    assert stream.next_event() == {"event": "lost", "reason": "revoked"}
    replies = session.send("PUT").first, session.operate({"op": "lock", "lock": 2, "name": "a"})[0], web.renew(stream).first
    assert [(reply["error"], reply["reason"]) for reply in replies] == [("gone", "revoked")] * 3, json.dumps(replies)
    assert web.take("stream", wait_ms=50).refusal == (409, "timeout"), "the lock waits for its deadline"


@pytest.mark.timed
@pytest.mark.parametrize("reason, detail", [("revoked", "revoked"), ("refused", "unknown caller"),
                                            ("unreachable", "does not answer"), ("paused", "")])
def test_a_loss_has_a_reason_and_the_last_error(reason, detail, start_clients, start_cluster, start_web):
    cluster = start_cluster(1, STEADY if reason == "revoked" else TIMING)
    web = start_web(cluster)
    clients = start_clients(SESSIONS, web.url)
    take_all(clients)
    in_parallel(Driver.await_renewal, clients)
    expect_all(clients, "none", "why")
    if reason == "revoked":
        for client in clients:
            revoke(cluster, client.name, "--force")
    elif reason == "refused":
        set_token(web, "another-token-0123456789")
    elif reason == "unreachable":
        web.process.send_signal(signal.SIGSTOP)
    else:
        for client in clients:
            client.signal(signal.SIGSTOP)
        web.hold(clients[-1].name)
        for client in clients:
            client.signal(signal.SIGCONT)
    expect_all(clients, "ok", "loss")
    for client in clients:
        assert re.match(f"{reason} .*({detail})", why := client.ask("why")), (client.name, why)
        if reason in ("refused", "unreachable"):
            h.wait_until(lambda: client.ask("events") == "renewal_failed", f"{client.name} reports its failed renewals")


def test_a_lock_that_is_released_in_time_has_no_loss(start_clients, web):
    clients = start_clients(SESSIONS, web.url)
    take_all(clients)
    expect_all(clients, "ok", "release")
    expect_all(clients, "ok", "shutdown", 60_000)
    expect_all(clients, "none", "why")
    expect_all(clients, "", "events")
