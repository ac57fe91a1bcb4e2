#!/usr/bin/env python3
"""Chaos test clients that die in the middle of a request. Each holds a lock that the next one is waiting for. DoomedClients
starts them by running this file:

  doomed.py NAME FOLDER SEED BUILD ADDRESS

The client prints "ready" once it holds the lock. A line on standard input selects the moment at which it kills itself, one of
MOMENTS, and its last output is the time just before its death. If the input ends without such a line, the client releases the
lock and exits.
"""

import contextlib
import fcntl
import json
import os
import random
import select
import signal
import stat
import subprocess
import sys
import termios
import time
import typing

from history import ClientRecorder, Refused, now
from local_cluster.programs import PYTHON
from local_cluster.waiting import Failure
from ringlock_locks import Locks, Requests
from users import FIRST, becoming

LOCK = "doomed"
MOMENTS = ("waiting", "answer", "unread")
ACQUIRE_SECONDS = 5
POLL_SECONDS = 0.05
PATIENCE_SECONDS = 0.5  # Where its daemon says nothing, it dies without having seen the moment.
ANSWER_SECONDS = 0.003  # Most answers are there by then.
BURST = 20  # Requests with long names: more than a daemon reads at once.
CROWD = 2  # So many are there at any time.
DEATH_SECONDS = 1  # Where its daemon stands still it is killed so, while it waits for an answer.
END_SECONDS = 40


class Doomed:
    def __init__(self, name: str, folder: str, seed: int, build: str, address: str) -> None:
        self.recorder = ClientRecorder(folder, name)
        self.random = random.Random(seed)
        self.locks = Locks(build, address)
        self.requests = Requests(build, lambda *_: None)
        self.asked = 0
        self.order: str | None = None  # Empty: to end.

    def run(self) -> None:
        while not self.ordered(0):
            if self.locks.connect():
                self.take()
            else:
                time.sleep(POLL_SECONDS)
        if self.order:
            self.die(getattr(self, self.order))
        self.recorder.record("end")  # Before others can have its lock.
        self.locks.close()

    def ordered(self, seconds: float) -> bool:
        if self.order is None and select.select([sys.stdin], [], [], seconds)[0]:
            self.order = sys.stdin.readline().strip()
        return self.order is not None

    def take(self) -> None:
        """Takes the lock, and holds it as long as it can."""
        op = self.recorder.invoke(call="acquire", lock=LOCK, mode="EX")
        try:
            grant = self.locks.acquire(LOCK, "EX", ACQUIRE_SECONDS)
        except Refused as refused:
            self.recorder.record("return", op=op, result=str(refused))
            return
        at, until = now(), self.locks.until(grant)
        if until <= at:
            self.recorder.record("return", op=op, result="lost")
            return
        self.recorder.record("return", at, op=op, result="ok", token=grant.token, until=until)
        print("ready", flush=True)
        while not self.ordered(POLL_SECONDS):
            at, until = now(), self.locks.until(grant)
            if until == 0:
                self.recorder.record("lost", at, lock=LOCK, token=grant.token)
                return
            self.recorder.record("valid", at, lock=LOCK, token=grant.token, until=until)

    def die(self, reached: typing.Callable[[], bool]) -> None:
        end = time.monotonic() + PATIENCE_SECONDS
        while not reached() and time.monotonic() < end:
            pass
        print(now(), flush=True)
        os.kill(os.getpid(), signal.SIGKILL)

    def ask(self, name: str) -> None:
        self.asked += 1
        self.recorder.invoke(call="acquire", lock=name, mode="EX")
        self.requests.ask(self.locks.client, name)

    # ---- Moments; whether it is there ----

    def waiting(self) -> bool:
        """It waits for a lock, as the daemon knows: for one that it has itself."""
        own = f"{LOCK} {self.recorder.name}"
        if self.asked == 0:
            self.ask(own)
            self.ask(own)
        return self.requests.waiting(self.locks.client, own) > 0

    def answer(self) -> bool:
        """The answer to a request is on its way."""
        self.ask(f"{LOCK} {self.recorder.name}")
        time.sleep(self.random.uniform(0, ANSWER_SECONDS))
        return True

    def unread(self) -> bool:
        """It has not read what the daemon said, and the daemon not what it said."""
        if self.asked == 0 or self.bytes(termios.FIONREAD) > 0:
            for _ in range(BURST):
                self.ask(f"{LOCK} {self.recorder.name} {self.asked} {'x' * 200}")
        return self.bytes(termios.FIONREAD) > 0 and self.bytes(termios.TIOCOUTQ) > 0

    def bytes(self, which: int) -> int:
        """What one side of the connection has sent, and the other one has not read."""
        connection = next((fd for fd in map(int, os.listdir("/proc/self/fd")) if is_socket(fd)), None)
        if connection is None:
            return 0
        count = bytearray(4)
        with contextlib.suppress(OSError):  # The library's thread closes the socket when the daemon fails.
            fcntl.ioctl(connection, which, count)
        return int.from_bytes(count, sys.byteorder)


def is_socket(fd: int) -> bool:
    try:
        return stat.S_ISSOCK(os.fstat(fd).st_mode)
    except OSError:
        return False  # The folder that is listed itself.


class Death(typing.NamedTuple):
    """In nanoseconds, as in histories."""
    last_alive: int
    lease_end: int


class DoomedClients:
    def __init__(self, build: str, history: str, nodes: typing.Any, seed: int) -> None:
        self.build, self.history, self.nodes = build, history, nodes
        self.random = random.Random(seed)
        self.started = 0
        self.processes: dict[str, subprocess.Popen[str]] = {}
        for _ in range(CROWD):
            self.start()

    def start(self) -> None:
        self.started += 1
        node = self.random.choice(self.nodes.ids)
        name = f"{node}.doomed.{self.started}"
        self.processes[name] = subprocess.Popen(
            [*becoming(FIRST), *PYTHON, os.path.realpath(__file__), name, self.history,
             str(self.random.getrandbits(32)), self.build, self.nodes.address(node)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ready(self) -> str | None:
        """The name of one that was granted the lock."""
        return next((name for name, process in self.processes.items()
                     if process.stdout and select.select([process.stdout], [], [], 0)[0]), None)

    def kill_asking(self, name: str, moment: str) -> Death:
        """In the middle of a request."""
        process = self.processes.pop(name)
        try:
            said, _ = process.communicate(moment + "\n", DEATH_SECONDS)
            last_alive = None
        except subprocess.TimeoutExpired:
            last_alive = now()
            process.kill()
            said, _ = process.communicate()
        last_alive = next((int(word) for word in said.split() if word.isdigit()), last_alive)
        if last_alive is None:
            raise Failure(f"client {name} exited with status {process.returncode}")
        self.start()
        with open(os.path.join(self.history, f"{name}.jsonl"), "rb") as file:
            lines = [json.loads(line) for line in file if line.endswith(b"\n")]
        return Death(last_alive, max((line.get("until", 0) for line in lines), default=0))

    def check_alive(self) -> None:
        for name, process in self.processes.items():
            if process.poll() is not None:
                raise Failure(f"client {name} exited with status {process.returncode}")

    def end(self) -> None:
        """They give back what they have."""
        for process in self.processes.values():
            assert process.stdin is not None
            process.stdin.close()
        for process in self.processes.values():
            try:
                process.wait(END_SECONDS)
            except subprocess.TimeoutExpired:
                pass  # The judge sees that it has no end.
        self.kill()

    def kill(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()


if __name__ == "__main__":
    _, own_name, history, chance, programs, daemon = sys.argv
    Doomed(own_name, history, int(chance), programs, daemon).run()
