"""The programs of docs/tutorials/shared-file.md survive random faults, and no person acts."""

import contextlib
import os
import random
import signal
import sys
import tempfile

import pytest

import harness as h

pytestmark = pytest.mark.timed

FAULTS = 100
NODES = (1, 2, 3)
RECIPE = ("--dead-writers", "--exceptions", "--repair", "--trust-exits", "--members-only")


class Bank(contextlib.ExitStack):
    """Each node has a teller and a repair loop, and the first one has an auditor."""

    def __init__(self, cluster, chance):
        super().__init__()
        self.cluster, self.chance, self.programs = cluster, chance, {}
        h.call(*self.command("create"), env=self.environment(1))

    def command(self, action, *options):
        return [sys.executable, "-B", f"{h.ROOT}/examples/bank/bank.py", action, self.cluster.path("bank"), *options]

    def environment(self, node):
        return {**os.environ, "LOCKD_SOCKET": self.cluster.socket(node), "PYTHONPATH": f"{h.ROOT}/liblock/python",
                "RINGLOCK_LIBRARY": f"{h.BUILD}/liblock/liblock.so"}

    def start(self, action, node, *options):
        command = self.command(action, "--teller", str(node), *options)
        daemon = h.Daemon(command, self.cluster.path(f"{action}{node}.log"), env=self.environment(node))
        self.programs[action, node] = self.enter_context(daemon)

    def run(self, action, node, *options):
        return h.run(*self.command(action, *options), env=self.environment(node))

    def await_work(self):
        """An audit needs the whole file, and each teller needs its journal."""
        assert all(program.is_running() for program in self.programs.values())
        for node in NODES:
            h.wait_until(lambda node=node: self.cluster.serves(node), f"node {node} grants locks")
        assert h.wait_until(lambda: self.run("audit", 2, "--times", "1").stdout, "an audit succeeds") == "total 1600\n"

    def await_absence(self, node):
        other = node % len(NODES) + 1
        h.wait_until(lambda: (self.cluster.ask(other, "status") or {}).get("state") == "active"
                     and self.cluster.answer(other, "members")["members"][node - 1]["state"] == "absent", "the node is absent")
        return other

    @contextlib.contextmanager
    def expiring(self, node):
        """A lock of that node passes to another one only after all its leases."""
        with self.probe(node):
            yield
            assert self.cluster.lockctl(self.await_absence(node), "run", "probe", "--", "true").returncode == 0

    def probe(self, node):
        holder = h.Daemon([h.LOCKCTL, "--socket", self.cluster.socket(node), "run", "probe", "--lease", "0", "--", "sh", "-c",
                           "echo held; exec sleep 1000"], self.cluster.path(f"probe{self.chance.getrandbits(64)}"))
        self.enter_context(holder).await_log("held")
        return holder

    # The faults

    def exception(self, node):
        assert "between two writes" in self.run("transfer", node, "--times", "1", "--fail-every", "1").stderr

    def killed_teller(self, node):
        self.programs["transfer", node].stop(signal.SIGKILL)
        self.start("transfer", node)

    def killed_repair(self, node):
        self.exception(node)
        self.programs["repair", node].stop(signal.SIGKILL)
        self.start("repair", node)

    def short_outage(self, node):
        with self.expiring(node):
            self.cluster.pause(node)
        self.cluster.resume(node)

    def outage_with_killed_teller(self, node):
        with self.expiring(node):
            self.cluster.kill(node)
        self.programs["transfer", node].stop(signal.SIGKILL)
        self.cluster.start(node)
        self.start("transfer", node)

    def restart_of_one(self, node):
        self.cluster.stop(node, self.chance.choice([signal.SIGTERM, signal.SIGKILL]))
        self.cluster.start(node)

    def restart_of_all(self, _, how=signal.SIGTERM):
        for node in NODES:
            self.cluster.daemons[node].send_signal(how)
        for node in NODES:
            self.cluster.daemons[node].wait(h.DEADLINE)
        self.cluster.start(*NODES)

    def crash_of_all(self, node):
        self.restart_of_all(node, signal.SIGKILL)


def test_every_audit_is_right(start_cluster, seed, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")
    h.require_files("/etc/machine-id")
    cluster = start_cluster(len(NODES), {"cluster": {"profile": "fast"}})
    cluster.answer(1, "lockspace", "retain", "bank", *RECIPE)
    chance = random.Random(seed)
    kinds = [Bank.exception, Bank.killed_teller, Bank.killed_repair, Bank.short_outage, Bank.outage_with_killed_teller,
             Bank.restart_of_one, Bank.restart_of_all, Bank.crash_of_all]
    faults = kinds + chance.choices(kinds, k=FAULTS - len(kinds))
    chance.shuffle(faults)
    with Bank(cluster, chance) as bank:
        for node in NODES:
            bank.start("transfer", node)
            bank.start("repair", node)
        bank.start("audit", 1)
        for number, fault in enumerate(faults):
            bank.await_work()
            node = chance.choice(NODES)
            print(number, fault.__name__, node)
            fault(bank, node)
        bank.await_work()
        totals = [line for line in bank.programs["audit", 1].log().splitlines() if line.startswith("total")]
        assert len(totals) > FAULTS and set(totals) == {"total 1600"}
        repairs = "".join(bank.programs["repair", node].log() for node in NODES)
        assert all(f"repaired: {cause}" in repairs for cause in ("died", "lost", "cold_start"))
        print(len(totals), "audits were right, with", repairs.count("repaired"), "repairs")
