"""Which grant a block releases, who may enter an rlock again, and what counts as a deadlock."""

import asyncio
import contextlib
import contextvars
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from python_steps import await_waiters, in_thread, run_program

pytestmark = pytest.mark.usefixtures("other")


class Wrapper:
    def __init__(self, lock):
        self.lock = lock

    def __enter__(self):
        return self.lock.__enter__()

    def __exit__(self, *raised):
        return self.lock.__exit__(*raised)


def with_statement(lock):
    with lock as held:
        yield held


def with_exit_stack(lock):
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(lock)


def with_wrapper(lock):
    return with_statement(Wrapper(lock))


@pytest.mark.parametrize("block", [with_statement, with_exit_stack, with_wrapper])
@pytest.mark.parametrize("end", [lambda steps: next(steps, None), lambda steps: in_thread(next, steps, None)])
def test_a_block_releases_its_own_grant_wherever_it_ends(block, end):
    lock = ringlock.semaphore("slots", 3)
    for order in itertools.permutations(range(3)):
        blocks = [block(lock) for _ in order]
        grants = [next(steps) for steps in blocks]
        for count, index in enumerate(order, 1):
            end(blocks[index])
            assert {at for at, held in enumerate(grants) if not held.is_held()} == set(order[:count])


def test_a_block_ends_in_another_task():
    lock = ringlock.lock("readers", shared=True)

    async def block():
        async with lock as held:
            yield held

    async def main():
        first, stack = block(), contextlib.AsyncExitStack()
        grants = [await anext(first), await stack.enter_async_context(lock)]
        async with lock as last:
            await asyncio.ensure_future(anext(first, None))
            assert [held.is_held() for held in grants] == [False, True]
            await asyncio.create_task(stack.aclose())
            assert not grants[1].is_held() and last.is_held()
    asyncio.run(main())


def test_direct_exits_that_cannot_be_matched_release_nothing_early():
    lock = ringlock.lock("readers", shared=True)
    grants = [in_thread(lock.__enter__) for _ in range(2)]
    in_thread(lock.__exit__, None, None, None)
    assert all(held.is_held() for held in grants)
    in_thread(lock.__exit__, None, None, None)
    assert not lock.locked()
    with pytest.raises(RuntimeError, match="without a matching"):
        lock.__exit__(None, None, None)


def test_a_dropped_exit_stack_keeps_its_lock():
    held = contextlib.ExitStack().enter_context(ringlock.lock("a"))
    assert held.is_held()


@pytest.mark.parametrize("make", [ringlock.lock, ringlock.rlock])
def test_jobs_of_one_pool_thread_take_turns(other, make):
    first, second = (contextlib.contextmanager(with_statement)(make("a")) for _ in range(2))
    with ThreadPoolExecutor(1) as pool:
        token = pool.submit(first.__enter__).result().token
        waits = pool.submit(second.__enter__)
        h.wait_until(lambda: waits.done() or other.lock("a").waiters(), "the second job has asked")
        first.__exit__(None, None, None)
        assert waits.result().token > token


def test_an_rlock_in_a_generator_belongs_to_its_driver_and_context():
    lock = ringlock.rlock("a")

    def drive():
        for held in with_statement(lock):
            with lock.acquire(0) as again:
                assert again.token == held.token
            assert contextvars.Context().run(lock.try_acquire) is None
    in_thread(drive)


def test_locks_from_acquire_take_turns(other):
    lock = ringlock.lock("a")
    with ThreadPoolExecutor(1) as pool:
        held = pool.submit(lock.acquire).result()
        waits = pool.submit(lock.acquire)
        await_waiters(other, "a")
        held.release()
        waits.result().release()

    async def work():
        async with await asyncio.create_task(lock.acquire_async()) as held:
            return await asyncio.sleep(0, held.token)

    async def main():
        return await asyncio.gather(*(work() for _ in range(50)))
    assert len(set(asyncio.run(main()))) == 50


@pytest.mark.parametrize("wrap", [lambda lock: lock, Wrapper, contextlib.contextmanager(with_statement)])
def test_a_nested_block_is_a_deadlock(wrap):
    lock = ringlock.lock("a", timeout=20)
    with wrap(lock) as held:
        with pytest.raises(ringlock.DeadlockError), wrap(lock):
            pass
        for call in (lock.acquire, lock(print), with_statement(lock).__next__):
            with pytest.raises(ringlock.DeadlockError):
                call()
        assert held.is_held() and lock.try_acquire() is None


def test_a_nested_block_in_a_task_or_a_generator_is_a_deadlock():
    lock = ringlock.lock("a", timeout=20)

    async def task():
        async with lock, lock:
            pass

    def generator():
        with lock, lock:
            yield

    for call in (lambda: asyncio.run(task()), generator().__next__):
        with pytest.raises(ringlock.DeadlockError):
            call()


def test_a_cycle_between_blocks_is_a_deadlock():
    both_hold = threading.Barrier(2)

    def work(first, second):
        with ringlock.lock(first):
            both_hold.wait()
            with ringlock.lock(second, timeout=20):
                pass

    with ThreadPoolExecutor(2) as pool:
        jobs = [pool.submit(work, *names) for names in ("ab", "ba")]
    assert {type(job.exception()) for job in jobs} == {type(None), ringlock.DeadlockError}


def test_a_thread_does_not_depend_on_an_event_loop(other):
    async def main():
        with other.lock("busy"):
            waits = asyncio.create_task(ringlock.lock("busy").acquire_async())
            while not await other.lock("busy").waiters_async():
                pass
            for number in range(100):  # This blocks the loop.
                in_thread(lambda: ringlock.lock(str(number)).acquire(h.DEADLINE).release())
        assert (await waits).is_held()
    asyncio.run(main())


@pytest.mark.parametrize("patch_first", [True, False])
@pytest.mark.parametrize("library, patch, join", [("gevent", "import gevent.monkey; gevent.monkey.patch_all()", "get"),
                                                  ("gevent", "", "get"), ("eventlet", "eventlet.monkey_patch()", "wait")])
def test_greenlets_take_turns(library, patch, join, patch_first):
    h.require_modules(library)
    steps = [f"import {library}; {patch}", "import ringlock; locks = ringlock.lock('a'), ringlock.rlock('b'); locks[0].locked()"]
    run_program(f"""
        import warnings; warnings.filterwarnings("ignore", r"\\s*Eventlet is deprecated")
        {steps[not patch_first]}
        {steps[patch_first]}
        inside = []

        def work(lock):
            with lock:
                inside.append(lock)
                {library}.sleep(0.002)
                try:
                    with lock:
                        assert lock is locks[1]
                except ringlock.DeadlockError:
                    assert lock is locks[0]
                assert inside.count(lock) == 1
                inside.remove(lock)

        for job in [{library}.spawn(work, lock) for lock in locks * 20]:
            job.{join}()
        with locks[0]:
            def times_out():
                try:
                    locks[0].acquire(0.05)
                except ringlock.LockError as error:
                    return error
            assert {library}.spawn(times_out).{join}()
        """)
