"""Starts programs that answer each command with one line, such as library_shell.cc."""

import contextlib
import os
import select
import subprocess
from typing import Callable, Iterator

import harness as h

PROGRAMS = os.path.join(h.BUILD, "tests", "cluster")
WAIT_MS = 100_000
VALUE, PERSISTENT, NO_ORDER, RECOVERY, NOTIFY = 0x8, 0x80, 0x2000, 0x800000, 0x1000000
BUSY, LOST, INVALID, VERSION, DEADLOCK, NOT_FOUND = -1, -7, -9, -12, -23, -25


class Shell(subprocess.Popen):
    """Calling it sends a command and returns the answer."""

    def __init__(self, socket: str, program: str = "library_shell", *arguments: str) -> None:
        super().__init__([os.path.join(PROGRAMS, program), *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                         env={**os.environ, "LOCKD_SOCKET": socket, "LIBDLM_ON_LOST": "ignore"}, start_new_session=True)
        h.prefer(self.pid)

    def send(self, *words: object) -> None:
        print(*words, file=self.stdin, flush=True)

    def answer(self) -> str:
        h.check(select.select([self.stdout], [], [], h.DEADLINE)[0], "the program does not answer")
        line = self.stdout.readline()
        h.check(line, "the program has exited")
        return line.strip()

    def __call__(self, *words: object) -> str:
        self.send(*words)
        return self.answer()

    def lock(self, name: str, part: str = "-", flags: int = 0) -> int:
        """Waits for an exclusive lock, and returns its token."""
        return int(self("lock", name, part, flags, WAIT_MS))


@contextlib.contextmanager
def started_shells() -> Iterator[Callable[..., Shell]]:
    """Gives a function that takes the arguments of Shell. The end of the `with` kills the programs."""
    with contextlib.ExitStack() as stack:
        def start(*arguments: str) -> Shell:
            shell = stack.enter_context(Shell(*arguments))
            stack.callback(shell.kill)
            return shell
        yield start


def refused(answer: str, error: int, text: str = "") -> None:
    __tracebackhide__ = True
    h.check(answer.startswith(f"error {error} ") and text in answer, f"expected error {error} with {text!r}: {answer}")
