"""Stops the processes of a test at seeded moments, as an overloaded machine would. pytest's option --stall uses it.

The work is done by a child process, because a thread would keep the test from entering a user namespace."""

import contextlib
import ctypes
import os
import random
import select
import subprocess
import sys

RUNNING_SECONDS_MAX = 0.6
PTRACE_SEIZE, PTRACE_INTERRUPT = 0x4206, 0x4207


@contextlib.contextmanager
def stalling(seed, longest):
    """For the length of the `with`, the descendants of this process are stopped now and then, for up to `longest` seconds."""
    command = [sys.executable, "-I", "-S", __file__, seed, str(longest)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as child:
        try:
            yield
        finally:
            child.communicate(b"end")  # A forked process may keep the pipe open, so closing it would not be enough.


def descendants(ancestor):
    children = {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/stat", "rb") as file:
            children.setdefault(int(file.read().rpartition(b")")[2].split()[1]), []).append(pid)
    found = [ancestor]
    for parent in found:
        found += children.get(parent, [])
    return sorted(set(found) - {ancestor, os.getpid()})


def ends_within(seconds):
    return bool(select.select([sys.stdin], [], [], seconds)[0])


def stall(pids, seconds):
    """Stops the processes as a debugger would, because shells and `lockctl run` would notice a SIGSTOP and react to it."""
    if tracer := os.fork():
        os.waitpid(tracer, 0)
        return
    ptrace = ctypes.CDLL(None).ptrace
    for pid in pids:
        with contextlib.suppress(OSError):  # The process may have exited.
            for thread in map(int, os.listdir(f"/proc/{pid}/task")):
                for request in (PTRACE_SEIZE, PTRACE_INTERRUPT):
                    ptrace(request, thread, None, None)
    ends_within(seconds)
    os._exit(0)  # The processes continue when their tracer exits.


def main(seed, longest):
    test, times, victims = os.getppid(), random.Random(seed), random.Random(seed)
    while not ends_within(times.uniform(0, RUNNING_SECONDS_MAX)):
        stall([pid for pid in descendants(test) if victims.random() < 0.5], times.choice((longest / 10, longest)))


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
