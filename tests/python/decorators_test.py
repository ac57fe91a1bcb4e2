"""A decorated function either does all its work under the lock, or is refused."""

import asyncio
import concurrent.futures
import contextlib
import functools
import io

import pytest
import ringlock

LOCKS = {"lock": ringlock.lock, "all": lambda name: ringlock.lock_all([name, "second"]), "once": ringlock.once,
         "semaphore": lambda name: ringlock.semaphore(name, 2), "leader": lambda name: ringlock.elect(name, value="me")}


def wrapped(function, finish=lambda result: result):
    return functools.wraps(function)(lambda *arguments: finish(function(*arguments)))


async def coroutine(work):
    return work()


def generator(work):
    yield work()


async def async_generator(work):
    yield work()


async def forgets_to_await(work):
    return coroutine(work)


class AsyncCallable:
    __call__ = staticmethod(coroutine)


class GeneratorCallable:
    __call__ = staticmethod(generator)


class Awaitable:
    def __init__(self, work):
        self.work = work

    def __await__(self):
        return coroutine(self.work).__await__()


PROTECTED = {
    "partial": functools.partial(coroutine), "callable": AsyncCallable(), "static": staticmethod(coroutine),
    "partial callable": functools.partial(AsyncCallable()), "finished generator": wrapped(generator, all),
    "finished coroutine": wrapped(coroutine, asyncio.run)}
REFUSED = {
    "generator": generator, "async generator": async_generator, "generator callable": GeneratorCallable(),
    "partial generator": functools.partial(generator), "wrapped coroutine": wrapped(coroutine),
    "wrapped generator": wrapped(generator), "wrapped async generator": wrapped(async_generator),
    "iterator": wrapped(generator, enumerate), "manager": contextlib.contextmanager(generator),
    "async manager": contextlib.asynccontextmanager(async_generator),
    "returned manager": lambda work: contextlib.contextmanager(generator)(work),
    "returned coroutine": lambda work: coroutine(work), "not awaited": forgets_to_await, "awaitable": Awaitable,
    "task": wrapped(coroutine, asyncio.create_task), "future": lambda work: concurrent.futures.Future()}


@pytest.mark.parametrize("kind", LOCKS)
def test_the_work_runs_under_the_lock(other, kind):
    for name, function in PROTECTED.items():
        result = LOCKS[kind](name)(function)(lambda: any(one.label != "minimum hold" for one in other.lock(name).holders()))
        assert (asyncio.run(result) if asyncio.iscoroutine(result) else result) is True, name


@pytest.mark.parametrize("kind", [*LOCKS, "rlock"])
def test_work_that_would_run_later_is_refused(other, kind):
    ran = []

    async def main():
        for name, function in REFUSED.items():
            with pytest.raises(TypeError, match="`with` statement|in a task"):
                result = LOCKS.get(kind, ringlock.rlock)(name)(function)(functools.partial(ran.append, name))
                if function is forgets_to_await:
                    await result
            assert kind == "once" or not await other.lock(name).locked_async()
            await asyncio.sleep(0)

    asyncio.run(main())
    assert ran == []


def test_ordinary_results_are_returned(other):
    lock, done, pool = ringlock.lock("a"), concurrent.futures.Future(), Awaitable(None)
    done.set_result(1)
    for result in (io.StringIO(), iter([1]), done, generator):
        assert lock(lambda function: function)(function=result) is result
    assert asyncio.run(lock(coroutine)(lambda: pool)) is pool
