"""Runs the drill's clients on a cluster of the harness, and lets the drill's judge check what they were told."""

import contextlib
import os
import signal
import types

import harness as h
from harness import check, wait_until

import lock_judge
from drill import SETTLE_LEASES, Clients, Resources
from history import Recorder

LEASE = 2.0  # Of the profile "default".
MARGIN = 0.2


def as_drill_nodes(cluster, ids):
    """What the classes of tools/drill need to know about a cluster. They call a node's socket its address."""
    return types.SimpleNamespace(ids=list(ids), build=cluster.build, folder=cluster.folder, config=cluster.config,
                                 address=cluster.socket, forwarded=True, preferred=True)


class Load:
    """Programs that take locks all the time, and use what these protect. At the end of the `with` they have to have been
    served, and the judge finds nothing: no lock held twice, no token that goes back, no lock lost but by a fault."""

    def __init__(self, site, nodes=None):
        self.site = site
        self.nodes = nodes or site.nodes
        self.history = os.path.join(site.folder, "history")
        os.makedirs(self.history)
        self.recorder = Recorder(self.history, "faults")
        self.faults = 0

    def __enter__(self):
        self.resources = Resources(self.site.folder, self.history, {"store": "checks"})
        self.resources.await_start()
        self.clients = Clients(h.BUILD, "ringlock", self.history, 1, as_drill_nodes(self.site, self.nodes), self.resources, 0)
        try:
            for node in self.nodes:
                self.add(node)
        except BaseException:
            self.end()
            raise
        return self

    def add(self, node):
        self.clients.start(f"{node}.1.1")
        self.await_grant(node)

    def await_grant(self, node):
        """Its program is granted a lock that it asks for from here on."""
        path = os.path.join(self.history, f"{node}.1.1.jsonl")
        before = os.path.getsize(path) if os.path.exists(path) else 0

        def granted():
            if not os.path.exists(path):
                return False
            with open(path, "rb") as file:
                file.seek(before)
                _, _, after = file.read().partition(b'"call":"acquire"')
                return b'"until"' in after
        wait_until(granted, f"the program of node {node} is granted a lock")

    def leave(self, node):
        """Its programs are ended first, as one does before a machine is taken out."""
        process = self.clients.processes.pop(f"{node}.1.1")
        process.terminate()
        check(process.wait(h.DEADLINE) == 0, f"the program of node {node} ends")

    def end(self):
        for name in self.clients.names():
            self.clients.signal(name, signal.SIGKILL)
        self.resources.end()

    @contextlib.contextmanager
    def fault(self, kind):
        """What may cost somebody a lock."""
        self.faults += 1
        number = self.faults
        self.recorder.write(event="fault", kind=kind, id=number)
        yield
        self.recorder.write(event="heal", id=number)

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self.clients.end()
                self.recorder.write(event="finish")
        finally:
            self.end()
        if kind is None:
            verdict = lock_judge.judge(self.history, SETTLE_LEASES * LEASE, MARGIN)
            told = {name: verdict.counters[name] for name in ("granted", "lost", "clients", "faults", "quiet_ms", "violations")}
            print("  judged: " + " ".join(f"{name}={count}" for name, count in told.items()), flush=True)
            check(verdict.ok, "\n".join(map(str, verdict.violations)))
            check(verdict.counters["granted"] > 0, "locks were granted")
