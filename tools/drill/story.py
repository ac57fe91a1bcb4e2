#!/usr/bin/env python3
"""The first scenario of a report: a program holds a lock while five nodes split into groups of two and three. It runs before
the other programs of the chaos test start, and the text is generated from the recorded history. Its programs run this file:

  story.py NAME FOLDER SYSTEM BUILD ADDRESS LOCK LEASE_MS RESOURCE=SOCKET...

Each program acquires one lock, works while holding it, and stops when it cannot rely on the lock any longer. It prints
"asking" and "holding". When its standard input is closed, it releases the lock and exits. A LEASE_MS of 0 selects the usual
lease.
"""

import os
import select
import subprocess
import sys
import time
import typing

from history import ClientRecorder, Recorder, Refused, now
from local_cluster.daemon import prefer
from local_cluster.programs import PYTHON
from local_cluster.waiting import POLL_SECONDS
from nodes import END_SECONDS
from systems import SYSTEMS
from users import FIRST, becoming
from worker import Resource

LOCK = "backup"
SMALL, LARGE = (1, 2), (3, 4, 5)
HOLDER, NEXT = f"{SMALL[0]}.story.1", f"{LARGE[1]}.story.2"
SPLIT = "story"  # The fault in the history.
CALM_SECONDS = 0.8  # Before the split, and as long as the second program has the lock in it.
PATIENCE_SECONDS = 20  # For any grant.
ACQUIRE_SECONDS = 5
WORK_SECONDS = 0.02  # For each use of the resources.


class Moment(typing.NamedTuple):
    """A time in which a program relied on the lock, by the clock of histories."""
    client: str
    start: int
    end: int
    token: int


class Holder:
    def __init__(self, name: str, folder: str, lock: str, locks: typing.Any, resources: list[Resource]) -> None:
        self.recorder = ClientRecorder(folder, name)
        self.lock = lock
        self.locks = locks
        self.resources = resources

    def is_over(self, seconds: float) -> bool:
        return bool(select.select([sys.stdin], [], [], seconds)[0])

    def run(self) -> None:
        print("asking", flush=True)
        while not self.is_over(0) and not (self.locks.connect() and self.take()):
            self.is_over(WORK_SECONDS)
        self.recorder.record("end")  # Before others can have its lock.
        self.locks.close()

    def take(self) -> bool:
        """Whether it had the lock."""
        op = self.recorder.invoke(call="acquire", lock=self.lock, mode="EX")
        try:
            grant = self.locks.acquire(self.lock, "EX", ACQUIRE_SECONDS)
        except Refused as refused:
            self.recorder.record("return", op=op, result=str(refused))
            return False
        at, until = now(), self.locks.until(grant)
        if until <= at:
            self.recorder.record("return", op=op, result="lost")
            return False
        self.recorder.record("return", at, op=op, result="ok", token=grant.token, until=until)
        print("holding", flush=True)
        self.work(grant, until)
        return True

    def work(self, grant: typing.Any, until: int) -> None:
        while not self.is_over(WORK_SECONDS):
            at, told = now(), self.locks.until(grant)
            if told == 0:
                self.recorder.record("lost", at, lock=self.lock, token=grant.token)
                return
            if told != until:
                until = told
                self.recorder.record("valid", at, lock=self.lock, token=grant.token, until=until)
            for resource in self.resources:
                resource.use(self.recorder, "write", self.lock, grant.token)
        op = self.recorder.invoke(call="release", lock=self.lock, token=grant.token)
        self.recorder.record("return", op=op, result=self.locks.release(grant))


class Player:
    """Plays it on the nodes of a drill."""

    def __init__(self, build: str, system: str, nodes: typing.Any, recorder: Recorder, history: str,
                 resources: typing.Mapping[str, str]) -> None:
        self.build, self.system, self.nodes, self.recorder, self.history = build, system, nodes, recorder, history
        self.resources = [f"{name}={path}" for name, path in resources.items()]
        self.programs: list[subprocess.Popen[str]] = []
        self.names: list[str] = []
        self.began = time.monotonic()

    def play(self) -> None:
        try:
            if self.says(self.start(HOLDER), "holding"):
                self.began = time.monotonic()
                self.says(self.start(NEXT), "asking")
                time.sleep(CALM_SECONDS)
                self.split()
        finally:
            self.end()

    def split(self) -> None:
        self.recorder.write(event="fault", kind="partition", id=SPLIT, groups=[SMALL, LARGE])
        self.nodes.partition(SMALL, LARGE)
        if self.says(self.programs[-1], "holding"):
            time.sleep(CALM_SECONDS)
        self.nodes.heal()
        self.recorder.write(event="heal", id=SPLIT)

    def start(self, name: str, lock: str = LOCK, lease_ms: int = 0) -> subprocess.Popen[str]:
        node = int(name.split(".", maxsplit=1)[0])
        program = subprocess.Popen(
            [*becoming(FIRST), *PYTHON, os.path.realpath(__file__), name, self.history, self.system, self.build,
             self.nodes.address(node), lock, str(lease_ms), *self.resources], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True)
        if self.nodes.preferred:
            prefer(program.pid)
        assert program.stdout is not None
        os.set_blocking(program.stdout.fileno(), False)
        self.programs.append(program)
        self.names.append(name)
        return program

    def says(self, program: subprocess.Popen[str], word: str) -> bool:
        """Whether it does, before patience is over."""
        assert program.stdout is not None
        end = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < end:
            if program.stdout.readline() == word + "\n":
                return True
            time.sleep(POLL_SECONDS)
        return False

    def end(self) -> None:
        for program in self.programs:
            assert program.stdin is not None
            program.stdin.close()
        for number, program in enumerate(self.programs):
            try:
                program.wait(END_SECONDS)
            except subprocess.TimeoutExpired:
                before = now()
                program.kill()
                program.wait()
                self.recorder.write(event="fault", kind="kill_client", id=f"{SPLIT}{number}",
                                    client=self.names[number], **{"from": before})


Told = dict[str, typing.Any]
NODES = [{"id": node} for node in (*SMALL, *LARGE)]
BY_NAME = {HOLDER: SMALL[0], NEXT: LARGE[1]}


def listed(nodes: typing.Iterable[int]) -> str:
    *first, last = map(str, nodes)
    return f"{', '.join(first)} and {last}" if first else last


def tell(moments: typing.Sequence[Moment], split: int | None, tokens: bool) -> Told:
    """`zero`: the instant that all times are counted from. `wrong`: what was not as it should be; nothing if all was."""
    had = {name: [moment for moment in moments if moment.client == name] for name in (HOLDER, NEXT)}
    if not had[HOLDER] or split is None:
        return {"zero": None, "steps": [], "wrong": "No program got the lock, so the network was never split."}
    first, then = had[HOLDER][-1], next(iter(had[NEXT]), None)
    zero = had[HOLDER][0].start
    teller = Teller(zero, split, tokens)
    return {"zero": zero, "steps": [teller.calm(first), teller.split_up(first), teller.outcome(first, then)],
            "wrong": teller.wrong(first, then)}


class Teller:
    def __init__(self, zero: int, split: int, tokens: bool) -> None:
        self.zero, self.split, self.tokens = zero, split, tokens

    def seconds(self, at: int) -> float:
        return round((at - self.zero) / 1e9, 3)

    def lock(self, holders: typing.Iterable[Moment], waiting: bool) -> Told:
        return {"name": LOCK, "waiters": [{"node": BY_NAME[NEXT]}] if waiting else [],
                "holders": [{"node": BY_NAME[moment.client], "since": self.seconds(moment.start),
                             "token": str(moment.token) if self.tokens else None} for moment in holders]}

    def step(self, at: int, title: str, text: str, is_split: bool, lock: Told) -> Told:
        sides = [{"nodes": SMALL, "quorate": False, "name": "no majority"}, {"nodes": LARGE, "quorate": True, "name": "majority"}]
        whole = [{"nodes": SMALL + LARGE, "quorate": True}]
        return {"at": self.seconds(at), "title": title, "text": text,
                "network": {"nodes": NODES, "sides": sides if is_split else whole, "locks": [lock]}}

    def calm(self, first: Moment) -> Told:
        return self.step(self.zero, "Five nodes, one lock",
                         f"A program on node {SMALL[0]} holds the lock “{LOCK}”, and a program on node {LARGE[1]} waits "
                         "for it.", False, self.lock([first], True))

    def split_up(self, first: Moment) -> Told:
        return self.step(self.split, "The network splits",
                         f"Nodes {listed(SMALL)} cannot reach nodes {listed(LARGE)}, and the holder is on the minority side.",
                         True, self.lock([first] if first.end > self.split else [], True))

    def outcome(self, first: Moment, then: Moment | None) -> Told:
        stopped = f"The program on node {SMALL[0]} stopped by itself {self.after(self.split, first.end)} after the split"
        if then is None:
            return self.step(first.end, "The lock stays free", f"{stopped}, and no other program got the lock.", True,
                             self.lock([], True))
        if then.start < first.end:
            return self.step(then.start, "Two holders at once",
                             f"The program on node {LARGE[1]} got the lock {self.after(then.start, first.end)} before the "
                             f"one on node {SMALL[0]} stopped.", True, self.lock([first, then], False))
        token = ", with a higher fencing token" if self.tokens and then.token > first.token else ""
        return self.step(then.start, "The lock changes sides",
                         f"{stopped}, and only then, {self.after(first.end, then.start)} later, the program on node "
                         f"{LARGE[1]} got the lock{token}.", True, self.lock([then], False))

    def after(self, begin: int, end: int) -> str:
        return f"{(end - begin) / 1e9:.2f} s"

    def wrong(self, first: Moment, then: Moment | None) -> str:
        if first.end <= self.split:
            return "The first program lost the lock before the network split."
        if then is None:
            return "The majority side should have acquired the lock, but did not."
        if then.start < first.end:
            return "Two programs relied on the same lock at once."
        if self.tokens and then.token <= first.token:
            return "The second fencing token should be higher than the first one, but it is not."
        return ""


def main(name: str, folder: str, system: str, build: str, address: str, lock: str, lease_ms: str, *resources: str) -> None:
    locks = SYSTEMS[system].locks(build, address)
    if int(lease_ms) > 0:
        locks.ask_for_lease(int(lease_ms))
    Holder(name, folder, lock, locks, [Resource(*resource.split("=", 1)) for resource in resources]).run()


if __name__ == "__main__":
    main(*sys.argv[1:])
