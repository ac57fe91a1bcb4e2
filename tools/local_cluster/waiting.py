"""Waits for events, with a deadline."""

import threading
import time

DEADLINE = 120  # Seconds for one event. It is generous, because the machine may be busy.
POLL_SECONDS = 0.02


def check(condition, what):
    """An assertion for helper modules, in which pytest does not explain a failed `assert`."""
    __tracebackhide__ = True
    if not condition:
        raise AssertionError(what)


def wait_until(condition, what, seconds=DEADLINE):
    """Calls `condition` until it returns a true value, and returns that value. `what` describes the event."""
    __tracebackhide__ = True
    end = time.monotonic() + seconds
    while not (result := condition()):
        check(time.monotonic() < end, f"this did not happen within {seconds} s: {what}")
        time.sleep(POLL_SECONDS)
    return result


class Background:
    """Threads that run for the length of a `with`. Each must return soon after `over` is set."""

    def __init__(self):
        self.over = threading.Event()
        self.threads = []

    def add(self, work, *arguments):
        self.threads.append(threading.Thread(target=work, args=arguments))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()
