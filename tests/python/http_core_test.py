"""The rules of the HTTP client in virtual time. The test plays the servers, and needs no socket and no thread."""

import json
import math
import random

import pytest
from ringlock.http.core.acquisition import Acquisition, Request
from ringlock.http.core.arrival import Arrival
from ringlock.http.core.exchanges import Promise
from ringlock.http.core.failures import Failure, decode, silence
from ringlock.http.core.machine import Machine
from ringlock.http.core.responses import Response
from ringlock.http.core.servers import Url
from ringlock.http.core.session import Terms

OPENED = {"id": "7", "secret": "s", "lease_ms": 11_000, "valid_ms": 10_000}
RENEWED = {"valid_ms": 10_000, "last_event": 0}
PASSED = {"index": 1, "values": ["other", "v"]}
GONE = Failure("gone", "the session has expired")


class Scene:
    def __init__(self):
        self.machine, self.now = Machine([Url(name, host=name) for name in "ab"], Terms("me")), 0.0

    def advance(self, now=None):
        self.now = self.now if now is None else now
        self.machine.advance(self.now)

    def start(self, *names, wait=math.inf, **options):
        call = Acquisition(self.machine, Request(names, "default", wait, 5, **options), self.now)
        self.machine.start(call, self.now)
        self.advance()
        return call

    def open(self, method, route=""):
        return [one for one in self.machine.outbox
                if one.outcome is None and not one.is_cancelled and one.method == method and route in one.path]

    def answer(self, method, outcome, now=None, route=""):
        exchange = self.open(method, route)[0]
        exchange.outcome = outcome
        self.advance(now)
        return exchange

    def operations(self):
        return [operation for one in self.open("POST", "/operations") for operation in one.body["operations"]]

    def results(self, *states, now=None):
        results = [{"lock": one["lock"], "state": state, "token": "9"} for one, state in zip(self.operations(), states)]
        self.answer("POST", {"results": results}, now)

    def hold(self, **options):
        call = self.start("x", **options)
        self.answer("POST", OPENED)
        self.results("granted")
        return call

    def arrive(self, wait=math.inf):
        call = Arrival(self.machine, {"name": "b", "parties": 2, "value": "v"}, wait, 5, self.now)
        self.machine.start(call, self.now)
        self.advance()
        return call

    def refuse(self, code):
        self.answer("POST", {"results": [{"lock": one["lock"], "error": code} for one in self.operations()]})

    def end(self, call):
        self.machine.end(call, self.now)
        self.advance()


@pytest.fixture
def scene():
    return Scene()


def test_a_deadline_is_nine_tenths_of_the_promise_from_before_its_own_request(scene):
    call = scene.start("x")
    scene.answer("POST", OPENED, now=0.5)
    scene.results("granted", now=1)
    assert call.left(1) == 8
    scene.advance(4)
    scene.advance(5)
    slow, second = scene.open("PUT")
    assert slow.server is not second.server and second.needs_new_connection
    scene.answer("PUT", RENEWED, now=5.5)
    assert call.left(5.5) == 4 + 9 - 5.5 and second.is_cancelled


def test_a_shorter_promise_does_not_shorten_the_deadline(scene):
    call = scene.hold()
    scene.advance(3)
    scene.answer("PUT", RENEWED | {"valid_ms": 1000})
    assert call.left(3) == 6


@pytest.mark.parametrize("reply", [{}, *(RENEWED | {"valid_ms": wrong} for wrong in ("9", 11_001, -1, True, 10 ** 400))])
def test_a_foreign_reply_renews_nothing(scene, reply):
    call = scene.hold()
    scene.advance(3)
    scene.answer("PUT", reply)
    assert call.left(3) == 6 and call.loss(9).reason == "unreachable"


@pytest.mark.parametrize("reader_first", [False, True])
def test_nothing_revives_a_lease_that_any_thread_has_seen_expire(scene, reader_first):
    call = scene.hold()
    scene.advance(3)
    if reader_first:
        assert call.left(9) == 0
    scene.answer("PUT", RENEWED, now=8.9 if reader_first else 9)
    assert call.left(8.95) == 0
    scene.advance(20)
    assert not scene.open("PUT")


def test_a_lost_session_stays_open_until_the_program_has_released_its_lock_as_lost(scene):
    call = scene.hold()
    scene.advance(3)
    scene.answer("PUT", GONE)
    assert call.loss(3).reason == "expired"
    scene.advance(100)
    assert not scene.open("DELETE") and not scene.operations() and scene.machine.due == math.inf
    scene.end(call)
    assert scene.operations() == [{"op": "release", "lock": 1, "lost": True}]
    scene.results("released")
    assert scene.open("DELETE", "/v1/sessions/7?lost=true")


def test_a_grant_to_an_expired_session_is_not_handed_out(scene):
    call = scene.start("x")
    scene.answer("POST", OPENED)
    scene.results("granted", now=9)
    assert not call.result.is_settled and scene.operations() == [{"op": "release", "lock": 1}]
    scene.advance(9.2)
    assert [one.path for one in scene.open("POST")].count("/v1/sessions") == 1


def test_a_batch_is_repeated_at_the_next_server_and_acknowledged_only_when_answered(scene):
    scene.hold()
    scene.start("y")
    first = scene.answer("POST", silence(), now=1)
    scene.answer("POST", {"results": [{"lock": 1, "state": "granted", "token": "9"}]}, now=1.5)
    scene.advance(2)
    third, = scene.open("POST")
    assert third.body == first.body and third.body["acknowledged"] == 1
    assert [one.server.address for one in scene.machine.outbox[-3:]] == ["a", "b", "a"]


def test_a_request_that_may_have_been_sent_is_released_and_its_grant_ignored(scene):
    scene.hold()
    call, unsent = scene.start("y"), scene.start("z")
    scene.end(unsent)
    scene.end(call)
    scene.results("granted")
    assert call.left(0) == 0 and scene.operations() == [{"op": "release", "lock": 2}]


def test_an_event_may_overtake_its_result(scene):
    scene.hold()
    waiter = scene.start("y")
    scene.results("waiting")
    call = scene.start("z")
    scene.answer("GET", {"events": [{"number": 4, "lock": 3, "state": "granted", "token": "12"}]})
    scene.results("waiting")
    assert call.result.value == {"z": 12} and call.left(0) and scene.open("GET", "after=4")
    scene.end(waiter)
    scene.answer("GET", {"events": []}, now=1)
    assert not scene.open("GET"), "nothing waits any more"


def test_a_poll_that_misses_an_announced_event_is_started_again(scene):
    scene.hold()
    scene.start("y")
    scene.results("waiting")
    first, = scene.open("GET")
    scene.advance(3)
    scene.answer("PUT", RENEWED | {"last_event": 1})
    scene.advance(scene.machine.due)
    assert first.is_cancelled and scene.open("GET")


def test_a_maximum_hold_is_released_after_the_margin_on_a_slow_clock(scene):
    call = scene.hold(max_hold=1)
    assert call.left(0) == 1 and call.loss(0.99) is None and call.loss(1).reason == "max_hold"
    scene.advance(2.11)
    assert not scene.operations()
    scene.advance(2.12)
    assert scene.operations() == [{"op": "release", "lock": 1, "lost": True}]


def test_a_batch_stays_within_the_limits_of_the_server(scene):
    scene.hold()
    for number in range(200):
        scene.start(f"{number:03}" + '"' * 252)
    sizes = []
    while operations := scene.operations():
        assert len(json.dumps(scene.open("POST")[0].body, separators=(",", ":"))) <= 32_768
        sizes.append(len(operations))
        scene.results(*["granted"] * len(operations))
    assert sum(sizes) == 200 and 32 < max(sizes) <= 64


def test_a_batch_with_a_campaign_or_an_arrival_has_at_most_32_operations(scene):
    scene.hold()
    for number in range(100):
        scene.start(f"lock {number}")
        if number in (40, 70):
            scene.arrive() if number == 40 else scene.start("e", value="me")
    sizes = []
    while operations := scene.operations():
        sizes.append(len(operations))
        scene.results(*["waiting"] * len(operations))
    assert sizes == [1, 40, 32, 29]


@pytest.mark.parametrize("op", ["campaign", "arrive"])
def test_an_operation_that_the_server_does_not_know_is_released_and_fails_with_the_remedy(scene, op):
    scene.hold()
    call = scene.start("e", value="me too") if op == "campaign" else scene.arrive()
    assert [one["op"] for one in scene.operations()] == [op]
    scene.refuse("invalid")
    assert scene.operations() == [{"op": "release", "lock": 2}]
    scene.results("released")
    assert call.result.value.code == "unsupported" and "update lockd-web" in call.result.value.message


def test_outcomes_are_read_one_at_a_time_at_any_server_and_released_afterwards(scene):
    scene.hold()
    calls = [scene.arrive(), scene.arrive()]
    scene.results("granted")
    scene.results("granted")
    servers = []
    for failure in (Failure("not_found", "no such route"), {"lock": 2, "state": "waiting"}, PASSED | {"index": 2}):
        assert len(scene.open("GET")) == 1 and not scene.operations()
        servers.append(scene.answer("GET", failure, scene.now + 0.5, "/barriers/2").server.address)
    scene.answer("GET", PASSED, route="/barriers/2")
    assert servers == ["a", "b", "a"] and scene.operations() == [{"op": "release", "lock": 2}]
    scene.answer("GET", Failure("broken", "a participant has died"), route="/barriers/3")
    assert calls[0].result.value == (1, ["other", "v"]) and calls[1].result.value.code == "broken"


@pytest.mark.parametrize("is_too_late", [False, True])
def test_a_wait_ends_with_a_withdrawal(scene, is_too_late):
    scene.hold()
    call = scene.arrive(wait=0)
    scene.results("waiting")
    assert scene.operations() == [{"op": "withdraw", "lock": 2}]
    scene.results("granted" if is_too_late else "released")
    if is_too_late:
        scene.answer("GET", PASSED, route="/barriers/2")
    assert call.result.value == (1, ["other", "v"]) if is_too_late else call.result.value.code == "timeout"


def test_a_withdrawal_outlives_a_call_that_an_outage_has_ended(scene):
    scene.hold()
    call = scene.arrive(wait=0)
    scene.results("waiting")
    for now in (1, 2):
        scene.answer("POST", silence(), now)
    assert "may have been counted" in call.result.value.message and scene.operations() == [{"op": "withdraw", "lock": 2}]
    scene.results("granted")
    assert scene.operations() == [{"op": "release", "lock": 2}] and not scene.open("GET", "/barriers")


def test_an_arrival_is_not_repeated_in_another_session(scene):
    scene.hold()
    sent, unsent = scene.arrive(), scene.arrive()
    scene.answer("POST", GONE)
    assert "may have been counted" in sent.result.value.message
    scene.advance(1)
    assert not unsent.result.is_settled and "/v1/sessions" in [one.path for one in scene.open("POST")]


def test_the_exit_of_the_process_releases_a_waiting_arrival(scene):
    scene.hold()
    scene.arrive()
    scene.results("waiting")
    scene.machine.prepare_exit(done := Promise(), scene.now)
    scene.advance()
    assert scene.operations() == [{"op": "release", "lock": 2}] and not done.is_settled
    scene.results("released")
    scene.advance(1)
    assert done.is_settled and not scene.operations()


@pytest.mark.parametrize("change", [{"id": "../leader"}, {"id": ""}, {"secret": "s\r\nHeader: x"}, {"valid_ms": 0},
                                    {"lease_ms": None}])
def test_a_foreign_reply_opens_no_session(scene, change):
    scene.start("x")
    scene.answer("POST", OPENED | change)
    assert [one.path for one in scene.open("POST")] == ["/v1/sessions"]


def read(data, choices):
    response = Response()
    while not response.is_complete:
        size = choices.randint(1, 9)
        response.feed(data[:size])
        data = data[size:]
    return response


@pytest.mark.parametrize("data, is_reusable", [
    (b'HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n{"a":1}', True),
    (b'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200\r\nconnection: Close\r\ncontent-length:7\r\n\r\n{"a":1}', False),
    (b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x\r\n{"\r\n5\r\na":1}\r\n0\r\nTrailer: x\r\n\r\n', True),
    (b'HTTP/1.0 200 OK\n\n{"a":1}', False)])
def test_a_response_is_read_in_any_pieces_and_a_damaged_one_is_only_a_failure(data, is_reusable, seed):
    choices = random.Random(seed)
    response = read(data, choices)
    assert decode(response.status, response.body) == {"a": 1} and response.is_reusable == is_reusable
    failures = 0
    for _ in range(2000):
        at = choices.randrange(len(data))
        try:
            response = read(data[:at] + choices.randbytes(choices.randrange(3)) + data[at + choices.randint(1, 3):], choices)
            decode(response.status, response.body)
        except Failure:
            failures += 1
    assert failures > 200


def test_an_endless_or_deeply_nested_response_is_a_failure():
    response = Response()
    with pytest.raises(Failure, match="too long"):
        while True:
            response.feed(b"x" * 65536)
    with pytest.raises(Failure, match="did not come from the lock API"):
        decode(200, b"[" * 100_000)
