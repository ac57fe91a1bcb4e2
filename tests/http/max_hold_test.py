"""A maximum hold ends one lock of a program that hangs, and leaves its other locks alone."""

from pathlib import Path
from typing import Any, Callable

import pytest

import harness as h
from agent_site import LONG
from client_drivers import MILLISECOND, SESSIONS, now_ns, take_over
from driver_slots import Slot, are_tokens, released_server
from http_faults import MARGIN_MS, NEW_CLUSTER, STEADY
from retention_site import SPACE, causes, retain

Start = Callable[..., Any]
HOLD_MS = 300


@pytest.fixture
def node(start_cluster: Start) -> Any:
    return start_cluster(1, {"timing": {"lease_ms": LONG, "lease_margin_ms": MARGIN_MS}})


@pytest.fixture(params=SESSIONS)
def driver(request: pytest.FixtureRequest, start_driver: Start) -> Any:
    return start_driver(request.param)


@pytest.mark.parametrize("server", ["current", "released"])
def test_others_get_the_lock_only_after_the_deadline_and_the_margin(server: str, driver: Any, node: Any, start_web: Start,
                                                                    tmp_path: Path) -> None:
    web = start_web(node, build=released_server(tmp_path) if server == "released" else h.BUILD)
    client = Slot(driver, "0", web.url)
    assert client.ask("many", "other", 1) == "1"
    client.do("max-hold", HOLD_MS)
    asked = now_ns()
    token = client.hold("a")
    assert int(client.ask("valid")) <= HOLD_MS
    deadline = max(driver.deadline(), asked + HOLD_MS * MILLISECOND)
    granted, next_token = take_over(web, "a")
    assert granted >= deadline + MARGIN_MS * MILLISECOND and next_token > token
    assert [client.ask("loss"), client.is_valid(), client.reason()] == ["ok", False, "max_hold"]
    assert client.ask("release") == "error lost"
    assert [client.ask("many-valid"), client.ask("many-release")] == ["1", "1"]


@pytest.mark.parametrize("kind, argument",
                         [("shared", "-"), ("semaphore", 2), ("leader", "me"), ("once", 0), ("all", "exclusive")])
def test_each_kind_of_lock_can_have_one(kind: str, argument: object, driver: Any, web: Any) -> None:
    client = Slot(driver, "0", web.url)
    client.do("max-hold", HOLD_MS)
    names = "a,b" if kind == "all" else "a"
    assert are_tokens(client.take(names, kind, "-" if kind == "once" else "forever", argument))
    assert [client.ask("loss"), client.reason()] == ["ok", "max_hold"]
    for name in names.split(","):
        take_over(web, name)
    client.do("shutdown", 60_000)


def test_it_starts_with_the_grant_and_not_with_the_wait(driver: Any, web: Any) -> None:
    client, held = Slot(driver, "0", web.url), web.hold("a")
    client.do("max-hold", 2000)
    client.do("background", "take", "exclusive", "a", "forever", "-")
    assert web.take("a", wait_ms=1000).refusal == (409, "timeout")
    released = now_ns()
    web.release(held)
    assert client.ask("result").isdigit()
    client.do("loss")
    assert now_ns() >= released + 2000 * MILLISECOND


def test_a_retaining_lockspace_keeps_only_a_lock_that_was_held_too_long(driver: Any, node: Any, web: Any) -> None:
    retain(node)
    client = Slot(driver, "0", web.url, SPACE)
    client.do("max-hold", 3_600_000)
    client.hold("timely")
    client.do("release")
    assert client.ask("why") == "none"
    client.do("max-hold", HOLD_MS)
    client.hold("late")
    assert [client.ask("loss"), client.ask("release")] == ["ok", "error lost"]
    client.hold("hung")
    assert causes(node, "timely", "late", "hung") == {"timely": "free", "late": "lost", "hung": "lost"}


@pytest.mark.timed
def test_renewals_do_not_move_it_and_the_release_waits_for_a_server(driver: Any, start_cluster: Start, start_web: Start) -> None:
    cluster = start_cluster(1, h.merged(STEADY, {"timing": {"lease_ms": 10_000}}))
    first, second = (start_web(cluster) for _ in range(2))
    driver.connect(first.url, second.url)
    assert driver.ask("many", "other", 1) == "1" and driver.ask("max-hold", 5000) == "ok" and driver.take("a").isdigit()
    first.process.stop()
    take_over(second, "a")
    assert driver.ask("why").startswith("max_hold")
    assert driver.ask("many-valid") == "1"


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["restart one", "restart all", "lose the quorum"])
def test_it_ends_a_set_of_locks_through_faults_of_the_cluster(fault: str, driver: Any, start_cluster: Start,
                                                              start_web: Start) -> None:
    cluster = start_cluster(3, NEW_CLUSTER)
    web = start_web(cluster)
    client = Slot(driver, "0", web.url)
    client.do("max-hold", 2000)
    tokens = client.take_all("a,b").split(",")
    if fault == "lose the quorum":
        for node in (2, 3):
            cluster.pause(node)
        client.do("loss")
        h.wait_until(lambda: web.send("GET", "/v1/holders?name=a").raw.status == 503, "node 1 has no quorum")
        for node in (2, 3):
            cluster.resume(node)
    else:
        nodes = [1] if fault == "restart one" else cluster.nodes
        cluster.kill(*nodes)
        cluster.start(*nodes)
    assert all(take_over(web, name)[1] > int(token) for name, token in zip("ab", tokens))
    assert [client.is_valid(), client.ask("release")] == [False, "error lost"]
    client.do("max-hold", "-")
    assert are_tokens(client.take_all("a,b")) and client.ask("holders", "a") != "none"


def test_it_must_be_positive(driver: Any, web: Any) -> None:
    client = Slot(driver, "0", web.url)
    for milliseconds in (0, -1):
        client.do("max-hold", milliseconds)
        assert client.take("a") == "error invalid"
