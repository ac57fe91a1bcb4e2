"""The lock API and its clients list the holders of a lock."""

import signal
import subprocess
from typing import Any, Callable

import pytest

import harness as h
from client_drivers import SESSIONS
from driver_slots import Slot
from http_faults import UNKNOWN_PATH, start_refuser
from lock_api import ALICE, BOB, Session, add_rule, await_queue, keep, lock, release

Start = Callable[..., Any]


def query(web: Any, name: str, headers: dict[str, str] = ALICE) -> Any:
    return web.send("GET", f"/v1/holders?name={name}", headers=headers)


def brief(entries: list[dict[str, Any]]) -> list[tuple[Any, ...]]:
    return [(entry["token"], entry["mode"], entry["label"], entry.get("caller")) for entry in entries]


def test_the_api_lists_holders_and_waiters(node: Any, web: Any) -> None:
    assert query(web, "a").first == {"holders": [], "waiters": [], "more": False}
    session = Session(web, BOB, label="report")
    token = session.operate(lock(1, "a", mode="shared"))[0]["token"]
    stream = web.hold("a", mode="shared")
    assert session.outcomes(lock(2, "a"), lock(3, "s", slots=2)) == ["waiting", "granted"]
    found = query(web, "a").first
    assert sorted(brief(found["holders"])) == sorted([(token, "shared", "report", "bob"),
                                                      (stream.first["token"], "shared", "lockd-web for alice", "alice")])
    assert brief(found["waiters"]) == [("0", "exclusive", "report", "bob")]
    assert all(entry["node"] == 1 and entry["since"] > 0 and "semaphore" not in entry for entry in found["holders"])
    assert [(entry["mode"], entry["semaphore"]) for entry in query(web, "s").first["holders"]] == [("shared", True)]
    assert query(web, "a&lockspace=other").first["holders"] == []
    assert query(web, "").refusal == query(web, "a%0Ab").refusal == (400, "invalid")


def test_a_local_program_cannot_pose_as_a_caller(node: Any, web: Any) -> None:
    command = [h.LOCKCTL, "--socket", node.socket(1), "run", "--label", "caller:bob: x", "a", "--", "cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE):
        holder, = h.wait_until(lambda: query(web, "a").first["holders"], "the program has the lock")
        assert holder["label"] == "caller:bob: x" and "caller" not in holder and holder["pid"] > 0


def test_a_lock_that_no_program_holds_has_no_holders(web: Any) -> None:
    assert Session(web).outcomes(lock(1, "kept"), keep(1, 600_000), release(1))[-1] == "released"
    assert web.take("kept", wait_ms=0).refusal == (409, "busy")
    for _ in range(20):  # The node now caches this lock.
        web.release(web.hold("cached"))
    for name in ("kept", "cached"):
        h.wait_until(lambda: query(web, name).first == {"holders": [], "waiters": [], "more": False}, f"{name} has no holders")
    held = web.hold("cached")
    h.wait_until(lambda: [entry["token"] for entry in query(web, "cached").first["holders"]] == [held.first["token"]],
                 "the holder of a cached lock is listed")


def test_a_long_list_is_cut_and_says_so(web: Any) -> None:
    session = Session(web)
    for first in range(1, 257, 64):
        assert set(session.outcomes(*(lock(first + i, "a", mode="shared") for i in range(64)))) == {"granted"}
    found = query(web, "a").first
    assert len({entry["token"] for entry in found["holders"]}) == 256 and not found["more"]
    assert session.outcomes(lock(257, "a")) == ["waiting"]
    assert query(web, "a").first == found | {"more": True}


def test_the_access_rules_apply(node: Any, web: Any, start_clients: Start) -> None:
    held = web.hold("secret")
    add_rule(node, "deny caller:alice read secret")
    refused = query(web, "secret")
    assert refused.refusal == (403, "denied") and set(refused.first) == {"error", "message"}
    assert query(web, "secret", BOB).first["holders"][0]["token"] == held.first["token"]
    for client in start_clients(SESSIONS, web.url):
        assert client.ask("holders", "secret") == "error denied", client.name


@pytest.mark.timed
def test_a_node_without_a_quorum_names_no_holders(start_cluster: Start, start_web: Start) -> None:
    cluster = start_cluster(2)
    web = start_web(cluster)
    Session(web)
    h.wait_until(lambda: query(web, "a").raw.status == 200, "the query works")
    cluster.stop(2, signal.SIGKILL)
    h.wait_until(lambda: not cluster.answer(1, "status")["primary"], "node 1 has no quorum")
    assert query(web, "a").refusal == (503, "unavailable")


@pytest.mark.parametrize("name", SESSIONS)
def test_a_client_lists_the_holders_but_not_the_waiters(name: str, node: Any, web: Any, start_driver: Start) -> None:
    client, session = Slot(start_driver(name), "0", web.url), Session(web, label="Zürich report")
    lock_name = "100% a/../b?&name=ü"
    assert client.ask("holders", lock_name) == "none"
    token = session.operate(lock(1, lock_name), lock(2, lock_name))[0]["token"]
    await_queue(node, lock_name, 1)
    assert client.ask("holders", lock_name) == f"{token} exclusive Zürich report"
    assert Slot(client.driver, "1", web.url, "other").ask("holders", lock_name) == "none"


@pytest.mark.parametrize("name", SESSIONS)
def test_a_client_asks_all_servers_before_it_calls_them_too_old(name: str, web: Any, start_driver: Start, stack: Any) -> None:
    old, client = start_refuser(stack, *UNKNOWN_PATH), start_driver(name)
    client.connect(old, web.url)
    assert client.ask("holders", "a") == "none"
    client.connect(old)
    assert client.ask("holders", "a") == "error unsupported"
    message = client.ask("message").lower()
    assert all(words in message for words in ("does not know", "update", "0.11.0")), message
