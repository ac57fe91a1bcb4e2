"""An exception at any instruction reaches the caller and leaves no lock behind."""

import asyncio
import contextlib
import dis
import gc
import itertools
import os
import sys

import pytest
import ringlock

import harness as h
from python_steps import run_program

# The coroutine of __aexit__ is dropped if the exception comes between its creation and its first step.
pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
PACKAGE = os.path.dirname(ringlock.__file__)


class Interrupt(BaseException):
    pass


class Interrupter:
    """Raises at one instruction of the package or of the scenario, and in the next round at the next one.

    Instructions are counted by their call stack, because the number of waits differs between rounds."""

    def __init__(self, scenario):
        self.code, self.done, self.place = scenario.__code__, set(), None

    def trace(self, frame, event, _):
        stack, outer = [], frame
        while outer and outer.f_code is not self.code:
            stack.append((outer.f_code, outer.f_lasti))
            outer = outer.f_back
        if event == "call":
            frame.f_trace_lines, frame.f_trace = False, self.trace
            frame.f_trace_opcodes = outer is frame or bool(outer and frame.f_code.co_filename.startswith(PACKAGE))
        elif event == "opcode" and outer and (key := (*stack, outer.f_lasti)) not in self.done and not is_excluded(frame):
            self.done.add(key)
            self.place = f"{frame.f_code.co_filename}:{frame.f_lineno}, offset {frame.f_lasti}"
            raise Interrupt
        return self.trace

    def interrupt(self, call):
        """Returns the exception, whose traceback keeps all frames alive, or None if no instruction was left."""
        self.place = None
        sys._getframe().f_trace_opcodes = True  # Python 3.12 needs this before settrace().
        gc.disable()  # It would close the generators of earlier rounds, and Python ignores any exception in a finalizer.
        sys.settrace(self.trace)
        try:
            call()
        except Interrupt as error:
            return error
        finally:
            sys.settrace(None)
            gc.enable()
        assert self.place is None, f"the exception at {self.place} was swallowed"
        return None


def is_excluded(frame):
    """docs/reference/python.md names these instructions. A `with` statement has none."""
    name, instruction = frame.f_code.co_name, dis.opname[frame.f_code.co_code[frame.f_lasti]]
    return name.startswith("hand_over") or (name in ("acquire", "acquire_async", "try_acquire") and instruction == "RETURN_VALUE")


def plain(lock):
    with lock:
        pass


def failing(lock):
    try:
        with lock:
            raise KeyError
    except (KeyError, ringlock.LockError):
        pass


def nested(lock):
    with lock, lock:
        pass


async def in_task(lock):
    async with lock:
        pass


def hand_over(lock):
    return lock.acquire()


def hand_over_try(lock):
    return lock.try_acquire()


async def hand_over_async(lock):
    return await lock.acquire_async()


def interrupt_everywhere(scenario, make_lock, check):
    interrupter = Interrupter(scenario)
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        def call():
            held = scenario(lock)
            if held := (loop.run_until_complete(held) if asyncio.iscoroutine(held) else held):
                held.release()

        for number in itertools.count():
            lock = make_lock(f"lock {number}")
            if (error := interrupter.interrupt(call)) is None:
                break
            h.wait_until(lambda: check(lock), f"nothing is left after {error!r} at {interrupter.place}", 20)
    print(f"{number} instructions")
    assert number > 200


LOCKS = {"new": ringlock.lock, "cached": lambda _: ringlock.lock("same"), "rlock": ringlock.rlock,
         "several": lambda name: ringlock.lock_all([name, "second"]), "once": lambda name: ringlock.once(name, 0.001),
         "election": lambda name: ringlock.elect(name, value="me")}


@pytest.mark.parametrize("scenario, kind", [
    (plain, "cached"), (failing, "several"), (nested, "rlock"), (plain, "election"), (plain, "once"), (in_task, "new"),
    (hand_over, "new"), (hand_over_try, "rlock"), (hand_over_async, "new")])
def test_an_exception_at_every_instruction(other, scenario, kind):
    def is_free(lock):
        # The same client asks, so that its request comes after the interrupted one and the lock stays cached.
        with contextlib.suppress(ringlock.LockError), ringlock.lock_all([*lock._names], timeout=1):
            return True
    interrupt_everywhere(scenario, LOCKS[kind], is_free)


@pytest.mark.timed
def test_an_exception_at_every_instruction_of_a_wait_that_times_out(other):
    with other.lock("busy"):
        interrupt_everywhere(failing, lambda _: ringlock.lock("busy", timeout=0.002), lambda lock: not lock.waiters())


def test_a_cancellation_at_every_step(other):
    async def main():
        for steps in range(200):
            lock = ringlock.lock(f"lock {steps}")
            task = asyncio.create_task(in_task(lock))
            for _ in range(steps):
                await asyncio.sleep(0)
            cancelled = task.cancel()
            await asyncio.wait([task])
            assert task.cancelled() == cancelled and not await lock.locked_async()
    asyncio.run(main())


def test_real_signals(other, seed):
    run_program("""
        import itertools, random, signal, sys, ringlock
        random.seed(sys.argv[1])
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        for round in range(500):
            try:
                signal.setitimer(signal.ITIMER_REAL, random.uniform(0.0001, 0.002))
                while True:
                    with ringlock.lock(str(round)):
                        pass
            except KeyboardInterrupt:
                assert not ringlock.lock(str(round)).locked()
        """, str(seed))


def test_real_signals_lose_no_event_of_a_member(other, seed):
    run_program("""
        import random, signal, sys, ringlock
        random.seed(sys.argv[1])

        def interrupt(_, frame):
            if frame.f_globals is not globals():
                raise KeyboardInterrupt

        signal.signal(signal.SIGALRM, interrupt)
        with ringlock.member("g") as member:
            member.receive()
            sent, received = [member.send(bytes(size)) for size in range(2000)], []
            while len(received) < len(sent) and sent[-1] not in received[-1:]:
                try:
                    signal.setitimer(signal.ITIMER_REAL, random.uniform(0.000001, 0.00005))
                    received.append(member.receive(60).number)
                except KeyboardInterrupt:
                    pass
            signal.setitimer(signal.ITIMER_REAL, 0)
        assert received == sent
        """, str(seed))
