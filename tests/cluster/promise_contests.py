"""What promise_test.py stands on: three real daemons with an agent, and programs that record what liblock promises them."""

import ctypes
import os
import threading
import time

import harness as h
from harness import check, wait_until
from judged_load import as_drill_nodes
from member_site import Site

from history import now
from ringlock_locks import MODES, Grant, Options, load_file
from ringlock_nodes import OUTSIDE, Outside

NODES = (1, 2, 3)
MS = 1_000_000
TODAY = "today's library"
USES_BEFORE = 6  # After so many uses in a row, a lock is cached.


def library_path(name):
    """`name` is TODAY or the commit of a release."""
    return os.path.join(h.BUILD, "liblock", "liblock.so") if name == TODAY else h.released_file(name, "liblock.so.0.*")


class PromiseCluster(Site):
    """Three daemons, and an agent whose link can be reset. The agent's socket is that of the node OUTSIDE.
    It uses only daemons of today's version."""

    def __init__(self, lease_ms, margin_ms, versions=(), lease_max_ms=None):
        # A busy machine must not break the ring. A daemon that stops in good order does not need the time-out.
        super().__init__(settings={"timing": {"lease_ms": lease_ms, "lease_margin_ms": margin_ms, "token_timeout_ms": 600,
                                              "lease_max_ms": lease_max_ms},
                                   "network": {"busy_polling": False}})
        self.versions.update(versions)
        self.lease, self.margin = lease_ms * MS, margin_ms * MS
        self.outside = None
        self.programs_open = []

    def set_up(self):
        super().set_up()
        for node in NODES:
            self.write(node, NODES)
            self.init(node, "--fresh")
        self.outside = Outside(as_drill_nodes(self, NODES), {node: "127.0.0.1" for node in NODES if node not in self.versions})
        for node in NODES:
            self.spawn(node)
        self.await_whole()
        self.outside.start()
        self.await_agent()

    def tear_down(self):
        if self.outside is not None:
            self.outside.close()
        super().tear_down()
        for program in self.programs_open:
            program.close()

    def await_whole(self):
        self.await_service(NODES)
        wait_until(lambda: self.members(1)["settled"] and self.ask(1, "status")["holders"] == len(NODES),
                   "all nodes have the table")

    def await_agent(self):
        wait_until(lambda: self.lockctl(OUTSIDE, "run", "-n", "probe", "--", "true").returncode == 0, "the agent serves")

    def program(self, *nodes, library=TODAY, lease_ms=0):
        """A program that uses the first of these nodes, and the others when that one is gone."""
        self.programs_open.append(Program(library, ":".join(map(self.socket, nodes)), lease_ms))
        return self.programs_open[-1]

    def has_cached(self, program, name):
        """Takes and releases the lock, and says whether it was cached. Tokens from the order only grow, over all locks, so a
        lower token than that of an earlier grant comes from a cache."""
        earlier = self.token(NODES[0])
        grant = program.acquire(name)
        program.release(grant)
        return grant.token < earlier

    def warm_up(self, program, name):
        """Uses the lock until the next grant is a cached one."""
        for _ in range(USES_BEFORE):
            program.release(program.acquire(name))
        wait_until(lambda: self.has_cached(program, name), "the daemon caches the lock")


class Program:
    """One client of liblock, with default options apart from its lease."""

    def __init__(self, library_name, address, lease_ms=0):
        self.library_name = library_name
        self.library = load_file(library_path(library_name))
        self.client = ctypes.c_void_p()
        self.threads = []
        options = Options(ctypes.sizeof(Options), address.encode(), b"promise_test", h.DEADLINE * 1000, lease_ms=lease_ms)
        error = self.library.lock_connect(ctypes.byref(options), ctypes.byref(self.client))
        check(error == 0, f"{library_name} connects to {address}: {error}")

    def call(self, function, *arguments):
        return getattr(self.library, function)(self.client, *arguments)

    def attempt(self, name):
        """The error or 0, and the grant."""
        grant = Grant()
        return self.call("lock_acquire", None, name.encode(), len(name), MODES["EX"], h.DEADLINE * 1000,
                         ctypes.byref(grant)), grant

    def acquire(self, name):
        error, grant = self.attempt(name)
        check(error == 0, f"{self.library_name} acquires {name}: {self.library.lock_strerror(error).decode()}")
        return grant

    def release(self, grant):
        return self.call("lock_release", ctypes.byref(grant))

    def valid_until(self, grant):
        """0 if the lock is not held. The clock is read first, so the result is never later than the promise."""
        before = now()
        valid = self.call("lock_valid_for_ns", ctypes.byref(grant))
        return before + valid if valid > 0 else 0

    def in_background(self, work):
        self.threads.append(threading.Thread(target=work))
        self.threads[-1].start()

    def close(self):
        self.call("lock_interrupt", 1)
        for thread in self.threads:
            thread.join()
        self.call("lock_close")


class Contest:
    """A holder with its promises, and a rival that wants the same lock. The holder does not release a lock that it has lost,
    because that would end the promise."""

    def __init__(self, cluster, holder, rival, name):
        self.cluster, self.holder, self.rival, self.name = cluster, holder, rival, name
        self.title = f"{name}, with {holder.library_name}"
        self.grant = None
        self.promised = 0  # The latest deadline that the holder was told.
        self.released = None
        self.rival_answer = None  # The error or 0, and the instant.

    def take(self):
        self.grant = self.holder.acquire(self.name)
        check(self.is_held(), f"{self.title}: the lock is held")

    def is_held(self):
        until = self.holder.valid_until(self.grant)
        self.promised = max(self.promised, until)
        return until > 0

    def let_rival_ask(self):
        def ask():
            error, _ = self.rival.attempt(self.name)
            self.rival_answer = error, now()
        self.rival.in_background(ask)

    def is_decided(self, since):
        """Whether the rival has its answer. The holder releases the lock once it has a promise that was made after `since`."""
        renewed = since + self.cluster.lease - self.cluster.margin
        if self.released is None and self.is_held() and self.promised > renewed:
            self.released = now()
            self.holder.release(self.grant)
        return self.rival_answer is not None

    def check_promise(self):
        error, granted = self.rival_answer
        check(error == 0, f"{self.title}: the rival was answered {error}")
        early = min(self.promised + self.cluster.margin, self.released or float("inf")) - granted
        check(early <= 0, f"{self.title}: the rival was granted the lock {early / MS:.1f} ms before the end of the promise")
        late = (granted - self.promised) / MS
        outcome = "kept" if self.released else f"lost, and granted again {late:.0f} ms after the deadline"
        print(f"  {self.title}: {outcome}", flush=True)


def decide(contests, kept=False):
    """To be called right after a fault. Waits until each rival has its lock, and compares the grants with the promises. With
    `kept` each holder must still have its lock after the fault."""
    since = now()
    for contest in contests:
        contest.let_rival_ask()
    end = time.monotonic() + h.DEADLINE
    while not all([contest.is_decided(since) for contest in contests]):
        check(time.monotonic() < end, "deadline: each rival gets its lock")
        time.sleep(0.002)
    for contest in contests:
        contest.check_promise()
        check(contest.released or not kept, f"{contest.title}: the holder has lost its lock")
