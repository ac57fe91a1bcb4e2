"""Waits for events, with a deadline."""

import threading
import time
from typing import Callable, TypeVar

DEADLINE = 120  # Seconds for one event. It is generous, because the machine may be busy.
POLL_SECONDS = 0.02
POLL_SECONDS_MAX = 0.2

Result = TypeVar("Result")


class Failure(AssertionError):
    """A command has failed, or an expected event has not happened. Tools print the message, and tests fail with it."""


def check(condition: object, what: object) -> None:
    """An assertion for helper modules, in which pytest does not explain a failed `assert`."""
    __tracebackhide__ = True
    if not condition:
        raise Failure(what)


def poll(condition: Callable[[], Result], seconds: float, interval: float = POLL_SECONDS, interval_max: float = 0) -> Result:
    """Calls `condition` until it returns a true value or the time is up, and returns its last value.

    Up to `interval_max`, the interval grows to a tenth of the time that has passed."""
    __tracebackhide__ = True
    start = time.monotonic()
    while not (result := condition()) and (waited := time.monotonic() - start) < seconds:
        time.sleep(max(interval, min(waited / 10, interval_max)))
    return result


def wait_until(condition: Callable[[], Result], what: str, seconds: float = DEADLINE) -> Result:
    """Calls `condition` until it returns a true value, and returns that value. `what` describes the event."""
    __tracebackhide__ = True
    result = poll(condition, seconds, interval_max=POLL_SECONDS_MAX)  # Many conditions start a program.
    check(result, f"this did not happen within {seconds} s: {what}")
    return result


class Background:
    """Threads that run for the length of a `with`. Each must return soon after `over` is set."""

    def __init__(self) -> None:
        self.over = threading.Event()
        self.threads: list[threading.Thread] = []

    def add(self, work: Callable[..., object], *arguments: object) -> None:
        self.threads.append(threading.Thread(target=work, args=arguments))

    def __enter__(self) -> "Background":
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.over.set()
        for thread in self.threads:
            thread.join()
