"""close(), garbage collection, fork, pickling and interpreter exit beside running calls."""

import asyncio
import gc
import multiprocessing
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from python_steps import await_waiters, descriptors, run_program

pytestmark = pytest.mark.usefixtures("other")


def test_close_beside_running_calls(other):
    def work(lock, started):
        started.wait()
        with pytest.raises(ringlock.LockError, match="closed"):
            while True:
                with lock as held:
                    held.is_held()
                    lock.locked()

    for round in range(60):
        client, started = ringlock.Client(lazy=round % 2), threading.Barrier(5)
        with ThreadPoolExecutor(4) as pool:
            jobs = [pool.submit(work, lock, started)
                    for lock in (client.lock("a"), client.rlock("a"), client.lock("b"), client.elect("c", value="me"))]
            started.wait()
            for _ in range(round % 7):
                other.lock("a").locked()
            client.close()
        assert [job.result() for job in jobs] == [None] * 4
        other.lock_all(["a", "b", "c"]).acquire(h.DEADLINE).release()


def test_close_ends_waits_and_later_calls(other):
    client = ringlock.Client()
    held, lock = client.lock("own").acquire(), client.lock("busy")
    calls = [lock.acquire, lambda: asyncio.run(lock.acquire_async()), client.elect("busy", value="me").acquire]
    with other.lock("busy"), ThreadPoolExecutor(3) as pool:
        jobs = [pool.submit(call) for call in calls]
        await_waiters(other, "busy", 3)
        client.close()
        assert all("closed" in str(job.exception()) for job in jobs)
    assert not held.is_held() and held.release() is None
    for call in (*calls, lock.locked, client.barrier("b", 1).wait, client.once("job")(print), lambda: client.group("g")):
        with pytest.raises(ringlock.LockError, match="closed"):
            call()


@pytest.mark.parametrize("call", ["lock('a')", "rlock('a')", "elect('a', value='x')"])
def test_garbage_collection_keeps_an_acquired_lock(call):
    """The lock can never be released. In this process, its client would reconnect to the daemons of later tests."""
    run_program(f"""
        import gc, ringlock
        token = ringlock.Client().{call}.acquire().token
        gc.collect()
        assert [holder.token for holder in ringlock.lock("a").holders()] == [token]
    """)


def test_dropped_objects_close_their_descriptors():
    async def cancel_candidates():
        for steps in range(20):
            task = asyncio.create_task(ringlock.elect("web", value="me")(asyncio.Event().wait)())
            await asyncio.sleep(steps / 5000)
            task.cancel()
            await asyncio.wait([task])

    gc.collect()
    before = descriptors()
    for number in range(20):
        ringlock.Client().lock("a").acquire().release()
        ringlock.leaders("web"), ringlock.group(str(number))
    asyncio.run(cancel_candidates())
    h.wait_until(lambda: gc.collect() >= 0 and descriptors() <= before, "the descriptors are closed")


@pytest.mark.parametrize("name", [name for name in ringlock.__all__ if name.endswith("Error")])
def test_errors_can_be_pickled(name):
    error = getattr(ringlock, name)(-2, "some advice")
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), copy.code) == (type(error), str(error), -2)


@pytest.mark.filterwarnings("ignore:.*fork")
@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_locks_and_errors_cross_process_pools(other, method):
    locks = [ringlock.lock("a"), other.rlock("a"), other.semaphore("a", 2), other.elect("a", value="me"), other.once("a")]
    with locks[0] as held, multiprocessing.get_context(method).Pool(1) as pool:
        for lock in locks:
            with pytest.raises(ringlock.BusyError):
                pool.apply_async(lock.acquire, (0,)).get(h.DEADLINE)
        assert pool.apply(other.barrier("alone", 1).wait)[0].is_me
        with pytest.raises(TypeError, match="one process"):
            pickle.dumps(held)


BUSY_THREADS = """
    import asyncio, os, sys, threading, warnings, ringlock
    warnings.simplefilter("ignore")

    def cycle():
        while True:
            with ringlock.lock("cycled"), ringlock.Client() as client:
                client.lock("cycled").locked()

    held, group, changes = ringlock.lock("held").acquire(), ringlock.group(str(os.getpid())), ringlock.leaders("web")
    for call in (cycle, cycle, ringlock.lock("held").acquire, lambda: list(group), lambda: list(changes), held.lost.wait,
                 lambda: asyncio.run(ringlock.lock("held").acquire_async())):
        threading.Thread(target=call, daemon=True).start()
    while len(ringlock.lock("held").waiters()) < 2:
        pass
"""


def test_exit_beside_running_calls(other):
    for _ in range(5):
        run_program(BUSY_THREADS)
        other.lock_all(["held", "cycled"]).acquire(h.DEADLINE).release()


def test_fork_beside_running_calls():
    run_program(BUSY_THREADS + """
    for _ in range(30):
        with ringlock.rlock("block") as block:
            child = os.fork()
            if child == 0:
                assert not block.is_held() and ringlock.rlock("block").try_acquire() is None
            else:
                assert os.waitpid(child, 0)[1] == 0 and ringlock.lock("block").locked() and ringlock.lock("held").locked()
        if child == 0:
            held.release()
            os._exit(0)
    """)


def test_a_child_closes_the_connections_of_its_parent():
    run_program("""
        import os, stat, warnings, ringlock
        warnings.simplefilter("ignore")
        with ringlock.lock("a"), ringlock.group("g"):
            if os.fork() == 0:
                paths = [path for number in range(3, 100) if os.path.exists(path := f"/proc/self/fd/{number}")]
                os._exit(any(stat.S_ISSOCK(os.stat(path).st_mode) for path in paths))
            assert os.wait()[1] == 0
        """)
