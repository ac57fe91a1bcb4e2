#!/usr/bin/env python3
"""A client of a drill: takes locks, uses the resources under them, gives them back, and records all of it.

  worker.py [--leases MS,...] [--library FILE] NAME FOLDER SEED LOCKS SYSTEM BUILD ADDRESS RESOURCE=SOCKET...

Each choice is drawn from SEED. It works until SIGTERM, and then ends what it is at. Before each use it asks whether the
lock is still held; between that and the use it may be stopped for any time, as any program may.

LOCKS says which locks it takes:

  N            any of N locks, which all such workers share
  own:NAME     one lock again and again, so that its daemon caches or lends it. After a byte on its standard input,
               it writes a byte at its next cached grant and holds that lock for a while, so a fault can be aimed at it.
  rival:NAME   the lock of that worker, soon after each fault
  job:NAME     the lock NAME, for about a second at a time, or until it is lost if the job is made to hang (leases.py)

With --leases it often opens a new session, and asks for one of these leases. --library selects another liblock.
"""

import argparse
import json
import os
import random
import select
import signal
import socket
import sys
import time

from history import ClientRecorder, Refused, now
from leases import JobFiles
from systems import SYSTEMS

ACQUIRE_SECONDS = 5
SHARED_SHARE = 0.25
USES_MAX = 4
LONG_SHARE = 0.1  # Of the turns, in which a lock is kept for many uses.
LONG_USES = 100
LINGER_SECONDS = 0.02
KEEP_SHARE = 0.8  # Of the lost locks, those that are released only when the promise is over.
MARGIN_SECONDS_MAX = 0.25  # Longer than the margin of any profile of a drill.
AIMED_USES = 20
OWN_TURNS = 100  # With one name.
BRIEF_SECONDS = 0.01  # A cached lock that is held for much longer goes into the table, and is no longer cached.
OWN_USE_SHARE = 0.03  # Of the turns with an own lock, those that use the resources. The others hold it only briefly.
RIVAL_SECONDS = 1  # Between two turns of a rival, if no fault comes.
RIVAL_DELAY_SECONDS = 0.02, 0.1  # So that the fault does its harm first.
JOB_USES = 5, 20
JOB_STEP_SECONDS = 0.05
HUNG_USES = 200  # A hung job outlasts the longest lease of any profile.
NEW_SESSION_SHARE = 0.3  # Of the turns of a worker that chooses its lease.


class Worker:
    def __init__(self, name, folder, seed, locks, system, client, resources, leases_ms=()):
        self.random = random.Random(seed)
        self.choice = choice_of(locks, folder, self.random, SHARED_SHARE if system.shared else 0)
        self.locks = client
        self.resources = resources
        self.recorder = ClientRecorder(folder, name)
        self.over = False
        self.leases_ms = leases_ms
        self.lease = {}  # What the history says about the lease that it has asked for.

    def run(self):
        while not self.over:
            if self.leases_ms:
                self.choose_lease()
            if self.locks.connect():
                self.turn()
            else:
                time.sleep(0.05)
        self.recorder.record("end")  # Before others can have its locks.
        self.locks.close()

    def choose_lease(self):
        """The limit of the cluster changes, so it may refuse or lower the lease."""
        if self.locks.client is not None and self.random.random() >= NEW_SESSION_SHARE:
            return
        self.locks.close()
        lease_ms = self.random.choice(self.leases_ms)
        self.locks.ask_for_lease(lease_ms, or_less=self.random.random() < 0.5)
        self.lease = {"lease": lease_ms * 1_000_000}

    def turn(self):
        lock, mode = self.choice.next_lock()
        op = self.recorder.invoke(call="acquire", lock=lock, mode=mode)
        try:
            grant = self.locks.acquire(lock, mode, ACQUIRE_SECONDS)
        except Refused as refused:
            return self.recorder.record("return", op=op, result=str(refused))
        # What is asked right here is what the call returned with: no belief begins before this line.
        at, until = now(), self.locks.until(grant)
        if until <= at:
            self.recorder.record("return", op=op, result="lost")
            self.locks.release(grant)
            return
        self.recorder.record("return", at, op=op, result="ok", token=grant.token, until=until, **self.lease)
        self.use(lock, mode, grant, until)
        op = self.recorder.invoke(call="release", lock=lock, token=grant.token)
        self.recorder.record("return", op=op, result=self.locks.release(grant))

    def use(self, lock, mode, grant, until):
        uses = self.choice.uses(grant)
        if uses == 0:
            time.sleep(self.random.uniform(0, BRIEF_SECONDS))
        for _ in self.job_steps(grant, uses) if isinstance(self.choice, JobLock) else range(uses):
            until = self.look(lock, grant, until)
            if until == 0:
                return
            # A program that computes what it is about to write, or is not given the processor for a while.
            time.sleep(self.random.uniform(0, LINGER_SECONDS))
            for resource in self.resources:
                resource.use(self.recorder, "read" if mode == "PR" else "write", lock, grant.token)
        self.look(lock, grant, until)

    def job_steps(self, grant, uses):
        files = self.choice.files
        files.note_holder(grant.token, self.recorder.name)
        for step in range(HUNG_USES):
            if self.over or (step >= uses and not files.hangs(grant.token)):
                return
            yield step
            time.sleep(JOB_STEP_SECONDS)

    def look(self, lock, grant, until):
        """The deadline that the library tells now, or 0 if the lock is lost. `until` is the one that it told before."""
        at, told = now(), self.locks.until(grant)
        if told == 0:
            self.recorder.record("lost", at, lock=lock, token=grant.token)
            # A release ends the promise, so it would hide a grant that comes too early.
            if self.random.random() < KEEP_SHARE:
                time.sleep(max(0, (until - now()) / 1e9 + MARGIN_SECONDS_MAX))
        elif told != until:
            self.recorder.record("valid", at, lock=lock, token=grant.token, until=told)
        return told


class CommonLocks:
    """The locks that most workers compete for."""

    def __init__(self, count, chance, shared_share):
        self.names = [f"lock{number}" for number in range(count)]
        self.random = chance
        self.shared_share = shared_share

    def next_lock(self):
        return self.random.choice(self.names), "PR" if self.random.random() < self.shared_share else "EX"

    def uses(self, _grant):
        return LONG_USES if self.random.random() < LONG_SHARE else self.random.randint(1, USES_MAX)


class OwnLock:
    """A lock that nobody else uses for a while. Its name changes now and then, because a daemon is slower to cache a lock
    that other nodes have asked for. A symbolic link tells the rival the current name."""

    def __init__(self, name, folder, chance):
        self.name = name
        self.link = os.path.join(folder, name)
        self.random = chance
        self.turns = 0
        self.lock = None
        self.token = 0

    def next_lock(self):
        if self.turns % OWN_TURNS == 0:
            self.lock = f"{self.name}-{now()}"
            os.symlink(self.lock, os.path.join(os.path.dirname(self.link), self.lock))
            os.replace(os.path.join(os.path.dirname(self.link), self.lock), self.link)
        self.turns += 1
        return self.lock, "EX"

    def uses(self, grant):
        cached = grant.token == self.token + 1  # Between two ordered grants, other workers mostly get some tokens.
        self.token = grant.token
        if cached and select.select([sys.stdin], [], [], 0)[0] and os.read(sys.stdin.fileno(), 1024):
            os.write(sys.stdout.fileno(), b".")
            return AIMED_USES
        return self.random.randint(1, USES_MAX) if self.random.random() < OWN_USE_SHARE else 0


class RivalLock:
    """The current lock of another worker, soon after each fault. If the fault has hit the owner, the owner still has a
    promise for that lock."""

    def __init__(self, name, folder, chance):
        self.link = os.path.join(folder, name)
        self.faults = os.path.join(folder, "faults.jsonl")
        self.random = chance
        self.seen = 0

    def next_lock(self):
        end = time.monotonic() + RIVAL_SECONDS
        while os.path.getsize(self.faults) == self.seen and time.monotonic() < end:
            time.sleep(LINGER_SECONDS)
        time.sleep(self.random.uniform(*RIVAL_DELAY_SECONDS))
        self.seen = os.path.getsize(self.faults)
        return os.readlink(self.link) if os.path.islink(self.link) else os.path.basename(self.link), "EX"

    def uses(self, _grant):
        return 1


class JobLock:
    """A lock that is held for long enough to be revoked, or to be hit by a fault."""

    def __init__(self, name, folder, chance):
        self.name = name
        self.files = JobFiles(folder, name)
        self.random = chance

    def next_lock(self):
        return self.name, "EX"

    def uses(self, _grant):
        return self.random.randint(*JOB_USES)


def choice_of(locks, folder, chance, shared_share):
    kind, _, name = locks.partition(":")
    if name:
        return {"own": OwnLock, "rival": RivalLock, "job": JobLock}[kind](name, folder, chance)
    return CommonLocks(int(locks), chance, shared_share)


class Resource:
    """A resource as its client sees it. One that is gone is tried again at the next use."""

    def __init__(self, name, path):
        self.name = name
        self.path = path
        self.stream = None

    def use(self, recorder, call, lock, token):
        op = recorder.invoke(call=call, resource=self.name, lock=lock, token=token)
        recorder.record("return", op=op, result=self.ask(
            {"call": call, "lock": lock, "token": token, "client": recorder.name, "op": op}))

    def ask(self, request):
        try:
            if self.stream is None:
                connection = socket.socket(socket.AF_UNIX)
                connection.connect(self.path)
                self.stream = connection.makefile("rwb", buffering=0)
            self.stream.write(json.dumps(request).encode() + b"\n")
            answer = self.stream.readline()
        except OSError:
            answer = b""
        if answer == b"applied\n":
            return "ok"
        if answer == b"refused\n":
            return "refused"
        self.stream = None
        return "gone"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--leases", type=lambda text: [*map(int, text.split(","))], default=[])
    parser.add_argument("--library")
    parser.add_argument("words", nargs="+")
    options = parser.parse_args()
    name, folder, seed, locks, system, build, address, *resources = options.words
    system = SYSTEMS[system]
    client = system.locks(build, address, **({"library": options.library} if options.library else {}))
    worker = Worker(name, folder, int(seed), locks, system, client,
                    [Resource(*resource.split("=", 1)) for resource in resources], options.leases)

    def end(*_):
        worker.over = True

    signal.signal(signal.SIGTERM, end)
    worker.run()


if __name__ == "__main__":
    main()
