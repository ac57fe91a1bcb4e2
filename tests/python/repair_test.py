"""Exceptions and repairs in a retaining lockspace."""

import asyncio
import contextlib

import pytest
import ringlock

import harness as h

SPACE = {"lockspace": "bank"}


@pytest.fixture
def bank():
    with h.Cluster(1, {"cluster": {"profile": "fast"}}) as cluster, ringlock.Client(cluster.socket(1), name="writer") as client:
        cluster.answer(1, "lockspace", "retain", "bank", "--dead-writers", "--repair", "--exceptions")
        cluster.await_service([1])
        yield cluster, client


def failures(cluster):
    return [(one["cause"], one["locks"]) for one in cluster.answer(1, "failures")["failures"]]


def repaired(client):
    with client.repair("bank", timeout=h.DEADLINE) as repair:
        assert repair.is_held() and repair.cause == "died"
        return {(lock.name, lock.mode, lock.range) for lock in repair.locks}


def fail_in_block(client):
    with client.lock("a", **SPACE):
        raise OSError


def fail_in_held(client):
    with client.lock("a", **SPACE).acquire():
        raise KeyboardInterrupt


def fail_in_decorator(client):
    client.lock("a", **SPACE)(lambda: 1 / 0)()


def fail_in_rlock(client):
    with client.rlock("a", **SPACE), client.rlock("a", **SPACE):
        raise OSError


def fail_in_stack(client):
    with contextlib.ExitStack() as stack:
        stack.enter_context(client.lock_all(["a"], **SPACE))
        raise OSError


def fail_in_task(client):
    async def work():
        async with client.lock("a", **SPACE):
            raise OSError
    asyncio.run(work())


@pytest.mark.timed
def test_each_kind_of_block_retains_its_lock_after_an_exception(bank):
    cluster, client = bank
    for fail in (fail_in_block, fail_in_held, fail_in_decorator, fail_in_rlock, fail_in_stack, fail_in_task):
        with pytest.raises((OSError, KeyboardInterrupt, ZeroDivisionError)):
            fail(client)
        assert repaired(client) == {(b"a", "EX", None)}, fail
    with pytest.raises(OSError), client.lock("a", shared=True, **SPACE), client.lock("a"):
        raise OSError
    assert failures(cluster) == []
    with pytest.raises(ringlock.LockTimeoutError), client.repair("bank", timeout=0):
        pass


@pytest.mark.timed
def test_a_repair_gets_all_locks_and_frees_them_only_if_it_succeeds(bank):
    cluster, client = bank
    with pytest.raises(OSError), client.lock("journal", **SPACE), client.lock("disk", range=(10, 20), **SPACE) as block:
        raise OSError
    with pytest.raises(KeyError), client.repair("bank", timeout=h.DEADLINE) as repair:
        assert repair.acquire("disk", range=(50, None)).token > block.token
        raise KeyError
    assert not repair.is_held()
    assert repaired(client) == {(b"journal", "EX", None), (b"disk", "EX", (10, 20)), (b"disk", "EX", (50, None))}
    assert failures(cluster) == [] and cluster.status(1)["locks"] == 0


@pytest.mark.timed
def test_a_program_that_catches_its_exception_delays_the_repair_without_a_deadlock(bank):
    cluster, client = bank
    with client.lock("journal", **SPACE):
        with pytest.raises(OSError):
            fail_in_block(client)
        with pytest.raises(ringlock.DeadlockError, match="release those first"):
            client.lock("a", **SPACE).acquire()
        assert [one["stage"] for one in cluster.answer(1, "failures")["failures"]] == ["lease"]
    assert repaired(client) == {(b"a", "EX", None)}


@pytest.mark.timed
def test_a_repair_waits_through_a_cold_start_for_the_confirmation(bank):
    cluster, client = bank
    cluster.kill(1)
    with pytest.raises(ringlock.UnavailableError), client.repair("bank", timeout=0):
        pass
    cluster.start(1)
    cold, = h.wait_until(lambda: [one for one in cluster.answer(1, "failures")["failures"] if one["stage"] != "lease"],
                         "the old leases have expired")
    with pytest.raises(ringlock.LockTimeoutError), client.repair("bank", timeout=0):
        pass
    cluster.answer(1, *cold["remedy"].split()[1:])
    with client.repair("bank", timeout=h.DEADLINE) as repair:
        assert repair.is_cold_start and repair.locks == ()
    assert failures(cluster) == []
