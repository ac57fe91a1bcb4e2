"""Bad requests and greedy clients are refused, and cost others nothing."""

import contextlib
import random

import pytest

import harness as h
from lock_api import ALICE, BOB, Response, await_queue, connect


@pytest.fixture
def small_web(node, start_web):
    """A server for ten holders. Bob has a lock there, and still has it after the test."""
    web = start_web(node, "--max-holders", "10")
    held = web.hold("bystander", headers=BOB)
    yield web
    assert web.release(held, headers=BOB)
    assert Response(web.read_url, "GET", "/health/ready").raw.status == 200


def raw_request(body):
    return (f"POST /v1/locks HTTP/1.1\r\nHost: x\r\nAuthorization: {ALICE['Authorization']}\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def test_bad_requests_get_a_reason(small_web):
    web = small_web
    for body in (b"", b"{", b"[]", b"name=a", b'{"name":"\xff"}', b'{"name":"\\ud800"}',
                 b'{"name":"a\\u0000b"}', b'{"name":"a"}\0x',
                 b'{"name":' + b"[" * 2000 + b"]" * 2000 + b',"a":1,"b":2}', b'{"name":"a","wait_ms":1e999}'):
        assert web.send("POST", "/v1/locks", body).refusal == (400, "invalid"), body
    for query in ("", "name=a%00b", "name=a%0Ab", "name=%ff"):
        assert web.send("GET", f"/v1/leader?{query}").refusal == (400, "invalid"), query
    for body in (b" " * 2_000_000, iter([b" " * 3000] * 3)):
        assert web.send("POST", "/v1/locks", body).refusal == (413, "too_large")
    assert web.send("POST", "/v1/locks", headers=ALICE | {"Content-Length": str(2 ** 40)}).refusal == (413, "too_large")
    assert web.send("GET", "/v1/%ff").refusal == (404, "not_found")
    assert web.send("DELETE", "/v1/holds/").refusal == (400, "invalid")
    wrong = web.send("GET", "/v1/locks")
    assert (wrong.raw.status, wrong.raw.getheader("Allow")) == (405, "POST")
    assert web.send("GET", "/health", headers={"Cookie": "x" * 9000}).raw.status == 431


def test_damaged_and_abandoned_requests(small_web, node, seed):
    choices = random.Random(seed)
    for _ in range(1500):
        request = bytearray(raw_request('{"name":"bystander"}') * choices.randint(1, 2))
        for _ in range(choices.randrange(3)):
            at = choices.randrange(len(request))
            request[at:at + choices.choice((0, 1, 20))] = choices.randbytes(1)
        with connect(small_web.url) as connection, contextlib.suppress(ConnectionError):
            connection.sendall(request)
    await_queue(node, "bystander", 0)


def test_a_greedy_caller_leaves_room_for_others(small_web):
    holds = [small_web.hold(f"lock {number}") for number in range(8)]
    assert small_web.take("more").refusal == (429, "limit")
    assert small_web.renew(holds[0]).first["state"] == "held"
    assert small_web.release(small_web.hold("other", headers=BOB), headers=BOB)
    assert small_web.release(holds[0])
    small_web.hold("more")


def test_too_many_candidates_are_refused(web, node):
    holds = []
    while (response := web.take(f"election {len(holds)}", "leader/campaign", value="v")).raw.status == 200:
        holds.append(response)
    assert (len(holds), response.refusal) == (820, (429, "limit"))
    web.hold("other", headers=BOB)
    assert all(map(web.release, holds))
    h.wait_until(lambda: node.counter(1, "sessions_here") == 1, "their sessions are closed")


def test_clients_that_never_read_or_write_keep_nobody_out(small_web, stack):
    deaf = stack.enter_context(connect(small_web.url))
    deaf.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while True:
            deaf.sendall(b"GET /v1/openapi.json HTTP/1.1\r\nHost: x\r\n\r\n" * 100)
    silent = [stack.enter_context(connect(small_web.url)) for _ in range(1500)]
    small_web.hold("a")
    silent[0].setblocking(False)
    assert silent[0].recv(1) == b"", "the oldest has made room"
