"""Each scenario runs against a real cluster and against the client's stand-in, and expects the same answers."""

from typing import Any, Callable

import pytest

import harness as h
from client_drivers import SESSIONS
from driver_slots import Slot, are_tokens
from http_faults import STEADY, revoke

LABEL = "the program"
HOUR = 3_600_000


class World:
    def __init__(self, driver: Any, cluster: Any = None, url: str = "stand-in") -> None:
        self.driver, self.cluster, self.url = driver, cluster, url
        self.a, self.b, self.c = (Slot(driver, name, url) for name in "abc")

    def lose(self, name: str) -> None:
        if self.cluster:
            revoke(self.cluster, name, "--force")
            h.wait_until(lambda: self.c.ask("holders", name) == "none", "the revocation is complete")
        else:
            assert self.c.ask("lose", name) == "true"


@pytest.fixture(params=SESSIONS)
def driver(request: pytest.FixtureRequest, start_driver: Callable[..., Any]) -> Any:
    return start_driver(request.param, DRIVER_LABEL=LABEL, RINGLOCK_URL="not a URL")


@pytest.fixture(params=["stand-in", "cluster"])
def world(request: pytest.FixtureRequest, driver: Any, start_cluster: Callable[..., Any], start_web: Callable[..., Any]) -> World:
    if request.param == "stand-in":
        return World(driver)
    cluster = start_cluster(1, STEADY) if request.node.get_closest_marker("timed") else request.getfixturevalue("node")
    return World(driver, cluster, start_web(cluster).url)


def test_a_lock_excludes_others_and_its_own_client(world: World) -> None:
    a, b = world.a, world.b
    first = a.hold("x")
    assert [a.take("x", wait=0), b.take("x", wait=0), b.take("x", "shared", 0)] == ["error busy"] * 3
    assert [b.take("x", wait=50), b.ask("cancel", "x")] == ["error timeout", "true"]
    assert Slot(world.driver, "d", world.url, "other").hold("x", wait=0)
    assert a.is_valid() and a.ask("why") == "none"
    a.do("release")
    assert not a.is_valid() and a.ask("why") == "none"
    assert b.hold("x") > first


def test_nobody_overtakes_a_waiter(world: World) -> None:
    a, b, c = world.a, world.b, world.c
    first = a.hold("x", "notify")
    b.do("background", "take", "shared", "x", "forever", "-")
    a.do("wanted")
    c.do("background", "take", "exclusive", "x", "forever", "-")
    a.do("release")
    second = int(b.ask("result"))

    def is_refused() -> bool:
        if (answer := a.take("x", "shared", 0)).isdigit():
            a.do("release")
        return answer == "error busy"
    h.wait_until(is_refused, "a shared try fails behind the exclusive waiter")
    b.do("release")
    assert first < second < int(c.ask("result"))


def test_shared_locks_and_semaphores(world: World) -> None:
    a, b, c = world.a, world.b, world.c
    tokens = a.hold("x", "shared"), b.hold("x", "shared", 0)
    assert c.ask("holders", "x") == ";".join(f"{token} shared {LABEL}" for token in tokens)
    assert [c.take("x", wait=0), c.take("x", "semaphore", 0, 5)] == ["error busy"] * 2
    tokens = a.hold("s", "semaphore", 0, 2), b.hold("s", "semaphore", 0, 3)
    mode = "exclusive" if world.driver.name.startswith("python") else "shared"  # Python reports slots as it does with a daemon.
    assert c.ask("holders", "s") == ";".join(f"{token} {mode} {LABEL}" for token in tokens)
    assert [c.take("s", "semaphore", 0, 3), c.take("s", "shared", 0)] == ["error busy"] * 2
    a.do("release")
    assert c.take("s", "semaphore", 0, 1) == "error busy"
    assert c.hold("s", "semaphore", 0, 3)


def test_a_job_is_skipped_while_it_runs_and_during_its_minimum_hold(world: World) -> None:
    a, b = world.a, world.b
    assert a.hold("running", "once", "-", 0) and b.ask("once", "running", 0) == "false"
    a.do("release")
    for _ in range(2):
        if world.driver.name.startswith("python"):  # Its shortest minimum hold is 1 ms, so wait for the end of that.
            assert b.hold("running")
            b.do("release")
        assert b.ask("once", "running", 0) == "true"
    assert [a.ask("once", "kept", HOUR), b.ask("once", "kept", HOUR), b.take("kept", wait=0)] == ["true", "false", "error busy"]
    assert b.ask("holders", "kept") == "none"
    assert a.ask("once", "brief", 200) == "true" and b.hold("brief")


def test_an_election_has_one_leader(world: World) -> None:
    a, b, c = world.a, world.b, world.c
    assert c.ask("leader", "e") == "none"
    token = a.hold("e", "leader", argument="first")
    assert b.take("e", "leader", 50, "second") == "error timeout"
    b.do("background", "take", "leader", "e", "forever", "second")
    assert [c.ask("leader", "e"), c.ask("holders", "e")] == [f"{token} first", f"{token} exclusive first"]
    a.do("release")
    assert f"{b.ask('result')} second" == c.ask("leader", "e")


def test_a_barrier_opens_when_all_have_arrived(world: World) -> None:
    a, b = world.a, world.b
    assert a.ask("barrier", "x", 2, "early", 50) == "error timeout"
    a.do("background", "barrier", "x", 2, "a", "forever")
    assert (b.ask("barrier", "x", 2, "b", "forever"), a.ask("result")) in [("1 a,b", "0 a,b"), ("0 b,a", "1 b,a")]
    assert a.ask("barrier", "x", 4097, "a", 50) == "error invalid"
    # In Python, 0 stands for a dynamic barrier, which needs a daemon.
    code = "unsupported" if world.driver.name.startswith("python") else "invalid"
    assert a.ask("barrier", "x", 0, "a", 50) == f"error {code}"


def test_several_names_are_taken_together_or_not_at_all(world: World) -> None:
    a, b, c = world.a, world.b, world.c
    a.hold("y", "notify")
    assert [b.take_all("y,x", 0), c.ask("holders", "x")] == ["error busy", "none"]
    b.do("background", "take", "all", "y,x", "forever", "exclusive")
    a.do("wanted")
    a.do("release")
    assert are_tokens(tokens := b.ask("result"))
    assert [c.ask("holders", name) for name in "yx"] == [f"{token} exclusive {LABEL}" for token in tokens.split(",")]


def test_a_maximum_hold_ends_only_its_own_lock(world: World) -> None:
    a, b = world.a, world.b
    other = a.hold("other")
    a.do("max-hold", 200)
    first = a.hold("x")
    assert int(a.ask("valid")) <= 200
    assert b.hold("x") > first
    assert [a.ask("loss"), a.reason(), a.ask("release")] == ["ok", "max_hold", "error lost"]
    assert b.ask("holders", "other") == f"{other} exclusive {LABEL}"


@pytest.mark.timed
def test_a_revocation_takes_all_locks_of_one_client(world: World) -> None:
    a, b = world.a, world.b
    first = a.hold("x")
    a.hold("y")
    b.hold("z")
    world.lose("x")
    assert not a.is_valid() and b.is_valid()
    assert [a.ask("loss"), a.reason(), a.ask("release")] == ["ok", "revoked", "error lost"]
    assert b.hold("y") and a.hold("x") > first and a.is_valid()


def test_wrong_arguments_are_refused(world: World) -> None:
    a = world.a
    for name in ("a\nb", "x" * 256):
        assert [a.take(name), a.take_all(f"x,{name}"), a.ask("leader", name), a.ask("holders", name)] == ["error invalid"] * 4
    assert [a.take("x", "semaphore", 0, 0), a.take("x", "leader", 0, "v" * 65)] == ["error invalid"] * 2


def test_a_shutdown_ends_the_waits_and_waits_for_the_locks(world: World) -> None:
    a, b = world.a, world.b
    a.hold("x", "notify")
    b.do("background", "take", "exclusive", "x", "forever", "-")
    a.do("wanted")
    b.do("shutdown", 60_000)
    assert [b.ask("result"), b.take("y")] == ["error closed"] * 2
    if world.driver.name.startswith("python"):
        return  # Its close() releases the locks instead.
    assert a.ask("shutdown", 50) == "error timeout" and a.is_valid()
    a.do("release")
    a.do("shutdown", 60_000)


def test_a_free_lock_cannot_be_lost(driver: Any) -> None:
    a = Slot(driver, "a", "stand-in")
    a.hold("x")
    assert a.ask("lose", "y") == "false" and a.is_valid()
