#!/usr/bin/env python3
"""The greedy user of a chaos test (GreedyUser), who is not the user whose programs are checked. The greedy programs exhaust
their quotas on some nodes and are then killed. Each runs this file:

  greedy.py NAME FOLDER BUILD ADDRESS LOCKS CHAIN LOCKSPACES

The program opens sessions, watches and other connections until they are refused, and acquires up to LOCKS locks in LOCKSPACES
lockspaces. The owner of each lock waits for the next lock, forming wait chains of length CHAIN, some of which end at a lock
that all greedy programs request. The program then prints what it holds as JSON and keeps requesting more. It makes all
requests through liblock and releases nothing until it is killed.
"""

import collections
import ctypes
import dataclasses
import json
import os
import random
import select
import subprocess
import sys
import typing

from history import ClientRecorder, now
from local_cluster.programs import PYTHON
from local_cluster.waiting import Failure
from ringlock_locks import LIMIT, Requests
from users import GREEDY, becoming

WANTED = "wanted"
SPACE = "greedy"
POLL_MS = 100
RENEW_NS = 250_000_000
NODES = 2
DESCRIPTORS = 16384  # A connection of liblock has four.
# The test is about the daemons' quotas, not about the processors that all its processes share. Hundreds of keep-alive
# threads would starve the other clients even at a low priority, so one thread serves all sessions. It can fall behind, and
# therefore asks for the longest lease.
OPTIONS = {"no_thread": 1, "preferred_lease_ms": 600_000}


class Greedy:
    """Lock i has the owner i + 1, and belongs to session i modulo their number. Requests for locks are numbered by them;
    those of their owners, for others, follow."""

    def __init__(self, recorder: typing.Any, build: str, address: str, locks: int, chain: int, lockspaces: int) -> None:
        self.recorder = recorder
        self.address = address
        self.locks, self.chain, self.lockspaces = locks, chain, lockspaces
        self.requests = Requests(build, self.on_outcome)
        self.library = self.requests.library
        self.sessions: list[ctypes.c_void_p] = []
        self.poller = select.poll()
        self.by_descriptor: dict[int, ctypes.c_void_p] = {}
        self.answered = 0
        self.renewed = now()
        self.held: set[int] = set()
        self.operations: dict[int, int] = {}  # Of the requests for what all want.
        self.best: tuple[ctypes.c_void_p, typing.Any] | None = None  # That, when it is held.

    def run(self) -> None:
        self.open_sessions()
        watches = self.watch()
        connections = len(self.sessions) + watches
        while self.connect(query_only=True) is not None:
            connections += 1
        self.take_locks()
        waits = self.wait_for_others()
        print(json.dumps({"sessions": len(self.sessions), "watches": watches, "connections": connections,
                          "locks": len(self.held), "waits": waits}), flush=True)
        while True:
            self.dispatch()
            self.connect()

    # ---- Connections ----

    def connect(self, query_only: bool = False) -> ctypes.c_void_p | None:
        """None: there is no more for this user."""
        while True:
            error, client = self.requests.connect(self.address, SPACE, query_only, **OPTIONS)
            if error == 0:
                return client
            if error == LIMIT:
                return None  # Otherwise it is not served just now.

    def open_sessions(self) -> None:
        while (client := self.connect()) is not None:
            self.sessions.append(client)
            descriptor = self.library.lock_fd(client)
            self.by_descriptor[descriptor] = client
            self.poller.register(descriptor, select.POLLIN)

    def watch(self) -> int:
        """How many watches he may have."""
        count = 0
        while (client := self.connect(query_only=True)) is not None and self.requests.watch(client):
            count += 1
        return count

    # ---- Locks ----

    def session_of(self, lock: int) -> ctypes.c_void_p:
        return self.sessions[lock % len(self.sessions)]

    def ask(self, lock: int, owner: int, number: int) -> None:
        if self.requests.ask(self.session_of(owner), f"{self.recorder.name} {lock}", f"{SPACE} {lock % self.lockspaces}",
                             number, owner + 1) != 0:
            self.answered += 1
        self.renew()

    def take_locks(self) -> None:
        for lock in range(self.locks):
            self.ask(lock, lock, lock)
        while self.answered < self.locks:
            self.dispatch()

    def wait_for_others(self) -> int:
        """How many requests wait then. From the ends of the chains on, so that they grow."""
        waits = 0
        for lock in sorted(self.held, reverse=True):
            number = self.locks + lock
            if (lock + 1) % self.chain == 0:
                if lock // self.chain >= self.chain:
                    continue  # Those who wait for one lock are a chain, too.
                self.operations[number] = self.recorder.invoke(call="acquire", lock=WANTED, mode="EX")
                self.requests.ask(self.session_of(lock), WANTED, SPACE, number, lock + 1)
            elif lock + 1 in self.held:
                self.ask(lock + 1, lock, number)
            else:
                continue
            waits += 1
        return waits

    def on_outcome(self, number: int, error: int, grant: typing.Any) -> None:
        if number < self.locks:
            self.answered += 1
            if error == 0:
                self.held.add(number)
        elif number in self.operations:
            client = self.session_of(number - self.locks)
            at, until = now(), self.until(client, grant) if error == 0 else 0
            if until > at:
                self.best = client, type(grant)(grant.id, grant.token)
                self.recorder.record("return", at, op=self.operations[number], result="ok", token=grant.token, until=until)
            else:
                self.recorder.record("return", at, op=self.operations[number], result="error")

    def until(self, client: ctypes.c_void_p, grant: typing.Any) -> int:
        before = int(now())
        valid = int(self.library.lock_valid_for_ns(client, ctypes.byref(grant)))
        return before + valid if valid > 0 else 0

    def renew(self) -> None:
        """Without its threads, the library sends keep-alives only when it is called."""
        if now() >= self.renewed + RENEW_NS:
            for client in self.sessions:
                self.library.lock_dispatch(client)
            self.renewed = now()

    def dispatch(self) -> None:
        self.renew()
        for descriptor, _ in self.poller.poll(POLL_MS):
            self.library.lock_dispatch(self.by_descriptor[descriptor])
        if self.best is not None:
            at, until = now(), self.until(*self.best)
            if until > 0:
                self.recorder.record("valid", at, lock=WANTED, token=self.best[1].token, until=until)


@dataclasses.dataclass(frozen=True)
class Greed:
    """What he takes at each node where he is. Sessions, watches and connections he has as many as he may."""
    locks: int = 10_000  # And as many requests that wait.
    chain: int = 5_000   # So many of these wait for each other, one behind the other.
    lockspaces: int = 1_100


class GreedyUser:
    def __init__(self, build: str, history: str, nodes: typing.Any, seed: int, greed: Greed) -> None:
        self.build, self.history, self.nodes, self.greed = build, history, nodes, greed
        self.random = random.Random(seed)
        self.started = 0
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.told: dict[str, collections.Counter[str]] = {}

    def start(self) -> None:
        for node in self.random.sample(self.nodes.ids, min(NODES, len(self.nodes.ids))):
            self.started += 1
            name = f"{node}.greedy.{self.started}"
            self.processes[name] = subprocess.Popen(
                ["prlimit", f"--nofile={DESCRIPTORS}:{DESCRIPTORS}", *becoming(GREEDY), *PYTHON,
                 os.path.realpath(__file__), name, self.history, self.build, self.nodes.address(node),
                 *map(str, dataclasses.astuple(self.greed))],
                stdout=subprocess.PIPE)

    def taken(self) -> collections.Counter[str] | None:
        """What his programs have together, as soon as none of them gets any more."""
        for name, process in self.processes.items():
            assert process.stdout is not None
            if name in self.told or not select.select([process.stdout], [], [], 0)[0]:
                continue
            line = process.stdout.readline()
            if not line:
                raise Failure(f"the greedy program {name} exited with status {process.wait()}")
            self.told[name] = collections.Counter(json.loads(line))
        if len(self.told) < len(self.processes):
            return None
        return sum(self.told.values(), collections.Counter[str]())

    def kill(self) -> dict[str, int]:
        """His programs, each with an instant before its death."""
        before = {name: now() for name in self.processes}
        for process in self.processes.values():
            process.kill()
        for process in self.processes.values():
            process.communicate()
        self.processes, self.told = {}, {}
        return before


if __name__ == "__main__":
    _, own_name, history, programs, daemon, *numbers = sys.argv
    Greedy(ClientRecorder(history, own_name), programs, daemon, *map(int, numbers)).run()
