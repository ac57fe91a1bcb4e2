"""Chaos test checks that harmless faults cost no other client a lock, and that clients leave no state behind when they
exit."""

import collections
import os
import subprocess
import time
import typing

import history
from doomed import LOCK, MOMENTS
from leases import Revocation
from nodes import START_SECONDS, Failure, wait_until
from users import FIRST, becoming

ROUNDS = 3  # While the greedy user has all that he gets.
FILL_SECONDS = 180  # A loaded machine gives him little time.
NEW_LOCK_SECONDS = 30
REVOCATIONS_MAX = 10
LOOKS = 5  # At the descriptors of a daemon.


class Harmless:
    """A time in which nothing goes wrong but this: another user takes all that he is given, and clients die in the middle of
    requests. Where leases are mixed, a grant is also revoked and the limit changes. All that went wrong before is over, so
    that a loss has no excuse."""

    def __init__(self, drill: typing.Any) -> None:
        self.drill = drill
        self.at_once: collections.Counter[str] = collections.Counter()  # By moment: whose lock was free before its lease.

    def run(self) -> collections.Counter[str]:
        """What the greedy user had, if there can be one."""
        revocation = self.administer()
        self.drill.faults.greedy_user(time.monotonic(), float("inf"))
        deadline = time.monotonic() + FILL_SECONDS
        taken = None
        rounds = 0
        while rounds < ROUNDS:
            self.drill.faults.end_due(time.monotonic())
            for moment in MOMENTS:
                self.kill(moment)
            for node in self.drill.nodes.ids:
                self.take_new_lock(node)
            self.drill.check_alive()
            taken = self.drill.greedy.taken() if self.drill.greedy else collections.Counter[str]()
            rounds += taken is not None
            if taken is None and time.monotonic() > deadline:
                raise Failure(f"the greedy user did not reach the quota within {FILL_SECONDS} s")
        self.await_freed(revocation)
        self.drill.faults.heal()
        for moment in MOMENTS:
            # One can be late by chance, not all.
            if self.at_once[moment] == 0:
                raise Failure(f"the locks of killed clients ({moment}) were not released until their leases expired")
        return taken or collections.Counter()

    def administer(self) -> Revocation | None:
        """Lowers the limit for a moment, and begins a revocation."""
        if "set_limit" in self.drill.faults.kinds:
            self.drill.lower_limit(0)
            self.drill.faults.end_due(time.monotonic())
        return self.revoke() if "revoke" in self.drill.faults.kinds else None

    def revoke(self) -> Revocation:
        revocation: Revocation | None = self.drill.faults.revoke(time.monotonic(), float("inf"))
        if revocation is None:
            raise Failure("a job has never held its lock")
        return revocation

    def await_freed(self, revocation: Revocation | None) -> None:
        """A revocation can miss its grant by chance, so it is repeated."""
        tries = 1
        while revocation is not None:
            wait_until(revocation.has_ended, "a revoked lock to be freed")
            if revocation.process.returncode == 0:
                return
            if tries == REVOCATIONS_MAX:
                raise Failure(f"{tries} revocations in a row have failed; see revoke.log")
            revocation, tries = self.revoke(), tries + 1

    def kill(self, moment: str) -> None:
        """While somebody waits for what it has."""
        doomed = self.drill.doomed
        wait_until(lambda: doomed.ready() and self.is_waited_for(), "a doomed client to hold a contended lock")
        death = self.drill.faults.kill_asking(time.monotonic(), moment)
        wait_until(doomed.ready, "the lock to pass to the next client")
        self.at_once[moment] += history.now() < death.lease_end

    def is_waited_for(self) -> bool:
        shown = self.drill.nodes.ask(self.drill.nodes.ids[0], "show", LOCK)
        return shown is not None and len(shown["waiters"]) > 0

    def take_new_lock(self, node: int) -> None:
        """By a name that nobody has used, in a lockspace that nobody has used."""
        name = f"new {node} {time.monotonic_ns()}"
        lockctl = [*becoming(FIRST), os.path.join(self.drill.build, "tools", "lockctl"), "--socket",
                   self.drill.nodes.address(node)]
        ended = subprocess.run([*lockctl, "run", "--wait", f"{NEW_LOCK_SECONDS}s", "--lockspace", name, name, "--", "true"],
                               capture_output=True, text=True, check=False)
        if ended.returncode != 0:
            raise Failure(f"node {node} did not grant a new lock while the greedy user was active: {ended.stderr}")


class Leftovers:
    """What is left of clients in the daemons when they have ended: nothing may be. Made before there are clients."""

    def __init__(self, nodes: typing.Any) -> None:
        self.nodes = nodes
        # Somebody asks the daemons now and then, so that there can be one more for a moment.
        self.descriptors = {node: min(self.count_descriptors(node) for _ in range(LOOKS)) for node in nodes.ids}

    def count_descriptors(self, node: int) -> int:
        return len(os.listdir(f"/proc/{self.nodes.processes[node].pid}/fd"))

    def await_none(self) -> None:
        try:
            wait_until(lambda: not self.found(), "all client state to be released")
        except Failure as failure:
            raise Failure(f"state remains {START_SECONDS} s after the clients exited: {', '.join(self.found())}") from failure

    def found(self) -> list[str]:
        found = []
        for node in self.nodes.ids:
            status = self.nodes.ask(node, "status")
            if status is None:
                found.append(f"node {node} does not answer")
                continue
            counts = {name: status[name] for name in ("sessions", "locks", "waiting", "resources")}
            counts["connections"] = status["counters"]["connections_open"] - 1  # Ours.
            counts["descriptors"] = self.count_descriptors(node) - self.descriptors[node]
            found += [f"node {node}: {count} {name}" for name, count in counts.items() if count > 0]
        return found
