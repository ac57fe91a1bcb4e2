"""Byte ranges and retained locks."""

import asyncio
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from python_steps import await_waiters, in_thread, run_program

END = 2**64 - 1


def is_free(client, bounds, name="disk", **options):
    held = client.lock(name, range=bounds, **options).try_acquire()
    if held:
        held.release()
    return held is not None


def test_only_overlapping_ranges_conflict(other):
    with ringlock.lock("disk", range=(10, 20)), ringlock.lock("disk", range=(2**63, None), shared=True):
        assert all(is_free(other, bounds) for bounds in [(0, 10), (20, 2**63)])
        assert not any(is_free(other, bounds) for bounds in [(0, 11), (19, 20), (END - 1, END), (0, None), None])
        assert is_free(other, (20, END), shared=True)
    assert is_free(other, None)


def test_tasks_wait_only_for_overlapping_ranges(other):
    async def main():
        first, second = ringlock.lock("disk", range=(0, 10)), ringlock.lock("disk", range=(10, 20))
        async with first as held:
            waiting = asyncio.create_task(ringlock.lock("disk", range=(5, 8)).acquire_async())
            await asyncio.to_thread(await_waiters, other, "disk")
            assert [info.range for info in await first.waiters_async()] == [(5, 8)]
            assert not await second.locked_async()
            async with second:
                assert [info.range for info in await second.holders_async()] == [(10, 20)]
        async with await waiting as later:
            assert later.token > held.token

    asyncio.run(main())


def test_a_pickled_lock_and_a_decorator_keep_the_range(other):
    lock = pickle.loads(pickle.dumps(ringlock.lock("disk", range=(0, 10))))
    assert repr(lock) == "<ringlock.Lock ('disk', (0, 10))>"
    assert lock(lambda: (is_free(other, (9, 10)), is_free(other, (10, 11))))() == (False, True)


def test_lock_all_takes_several_ranges_of_one_name(other):
    parts = [("disk", (0, 10)), ("disk", (20, 30)), "log", ("index", None)]
    with ringlock.lock_all(parts, range=(5, 6)) as held:
        assert held.name == "disk" and [*held.tokens] == parts
        assert {info.range: info.token for info in other.lock_all(["disk", "log", "index"]).holders()} == dict(
            zip([(0, 10), (20, 30), (5, 6), None], held.tokens.values()))
        assert is_free(other, (10, 20)) and not is_free(other, (29, 30))
    with pytest.raises(ringlock.LockError, match="overlap|disjoint"):
        ringlock.lock_all([("disk", (0, 10)), ("disk", (9, 20))]).acquire()


def test_queries_report_each_overlapping_lock_once(other):
    with ThreadPoolExecutor(1) as pool, ringlock.lock("disk", range=(10, None)):
        assert not other.lock("disk", range=(0, 10)).locked()
        [info] = other.lock_all([("disk", (10, 20)), ("disk", (30, 40))]).holders()
        assert len(info) == 7 and info.range == pickle.loads(pickle.dumps(info)).range == (10, END)
        pool.submit(other.lock("disk").acquire)
        await_waiters(other, "disk")
        assert [info.range for info in other.lock("disk", range=(0, 1)).waiters()] == [None]


@pytest.mark.parametrize("bounds", [(10, 20), None])
def test_an_rlock_is_reentered_within_its_range(other, bounds):
    outer, inner = ringlock.rlock("disk", range=bounds).acquire(), ringlock.rlock("disk", range=(12, 20)).acquire()
    assert inner.token == outer.token
    assert in_thread(ringlock.rlock("disk", range=(12, 20)).try_acquire) is None
    outer.release()
    assert not is_free(other, (10, 11))
    inner.release()
    assert is_free(other, None) and all(key[1][2] != b"disk" for key in ringlock.reentrant._holdings)


def test_an_rlock_is_not_reentered_beyond_its_range(other):
    with ringlock.rlock("disk", range=(10, 20)) as first:
        with ringlock.rlock("disk", range=(20, 30)) as second:
            assert second.token > first.token and not is_free(other, (25, 26))
        assert is_free(other, (25, 26))
        for bounds in [(9, 20), (19, 21), None]:
            with pytest.raises(ringlock.DeadlockError):
                ringlock.rlock("disk", range=bounds).acquire()


@pytest.mark.parametrize("create", [ringlock.lock, ringlock.rlock, lambda name, range: ringlock.lock_all([(name, range)])])
def test_a_bad_range_is_refused(create):
    for bounds in [(0, 0), (5, 5), (6, 5), (-1, 5), (0, -1), (0, 2**64 + 5), (END, None)]:
        with pytest.raises(ValueError, match="start < end"):
            create("disk", range=bounds)
    for bounds in [5, (1,), (1, 2, 3), "12", b"12", range(2), (0.5, 2), (None, 2)]:
        with pytest.raises(TypeError):
            create("disk", range=bounds)


def test_the_released_daemon_grants_a_range(monkeypatch, request):
    monkeypatch.setenv("RINGLOCK_LOCKD", h.released_file(h.LAST_RELEASE, "lockd"))
    other = request.getfixturevalue("other")
    with ringlock.lock("disk", range=(0, 10)):
        assert [info.range for info in other.lock("disk").holders()] == [(0, 10)]


@pytest.mark.timed
def test_a_lost_lock_is_retained_however_the_program_gives_it_up():
    with h.Cluster(1) as cluster:
        def take(name):
            client = ringlock.Client(cluster.socket(1), name=name)
            return client, client.lock(name, lockspace="volumes", range=(0, 10)).acquire()

        def failures():
            return {failure["label"]: failure["cause"] for failure in cluster.answer(1, "failures")["failures"]}

        assert cluster.lockctl(1, "lockspace", "retain", "volumes", "--dead-writers", "--repair").returncode == 0
        take("released in time")[1].release()
        take("closed in time")[0].close()
        run_program("""
            import sys, ringlock
            ringlock.Client(sys.argv[1], name="exit").lock("exit", lockspace="volumes").acquire()""", cluster.socket(1))
        h.wait_until(lambda: "exit" in failures(), "the lock of a program that has exited is retained")
        taken = {name: take(name) for name in ("release", "async", "block", "close", "nothing")}
        cluster.pause(1)
        assert all(held.lost.wait(h.DEADLINE) for _, held in taken.values())
        with pytest.raises(ringlock.LostError):
            taken["release"][1].release()
        with pytest.raises(ringlock.LostError):
            asyncio.run(taken["async"][1].release_async())
        with pytest.raises(KeyError), taken["block"][1]:
            raise KeyError
        taken["close"][0].close()
        cluster.resume(1)
        h.wait_until(lambda: failures() == {"exit": "died", **dict.fromkeys(taken, "lost")}, "only these locks are retained")
        with ringlock.Client(cluster.socket(1)) as other:
            for name in taken:
                assert not is_free(other, (9, 10), name, lockspace="volumes")
                assert is_free(other, (10, 20), name, lockspace="volumes")
        for client, _ in taken.values():
            client.close()
