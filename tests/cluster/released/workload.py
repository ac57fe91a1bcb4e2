"""Uses the features of the newest cluster format, so that the samples contain them.

tests/unit/lockd/sent_before_test.cc and tests/cluster/migration_test.py expect the names and numbers in this file."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import harness as h
from client_recorder import recorded_socket
from fence_files import enter_ranges
from libdlm_shell import ALTMODE, ALTPR, CONVERT, EX, PERSISTENT, PR, libdlm
from lock_api import BOB, LockWeb, Session, arrive, campaign, keep, lock, release
from member_site import Site

SETTINGS = {"timing": {"lease_max_ms": 4000}}  # Each start of the stored cluster takes this long.
TOKEN_FLOOR = 2**51  # It is far ahead of the clock, so a cluster can learn it only from its records.
LIBRARY = os.path.join(h.BUILD, "liblock", "liblock.so")

# It takes the lock LOCKSPACE/NAME. A line of input raises an exception while it has the lock.
HOLDER = """
import sys, ringlock
with ringlock.lock(sys.argv[2], lockspace=sys.argv[1]):
    print("held", flush=True)
    if input():
        sys.exit("this exception retains the lock")
"""


class Workload:
    """Its programs keep running until `stack` is closed. Node 3 can be restarted meanwhile."""

    def __init__(self, cluster: Site, folder: str, stack: contextlib.ExitStack) -> None:
        self.cluster, self.folder, self.stack = cluster, folder, stack
        self.socket = stack.enter_context(recorded_socket(cluster.socket(1), folder))
        self.environment = os.environ | {"LOCKD_SOCKET": self.socket, "RINGLOCK_LIBRARY": LIBRARY}

    def run(self) -> None:
        self.start_cold()
        self.change_settings()
        self.add_callers()
        self.fail_on_a_member()
        self.retain_locks()
        self.use_libdlm()
        self.lock_ranges()
        self.transfer_state()
        self.end_waits()
        self.copy_notes()
        self.start(h.LOCKCTL, "run", "renewed", "--", "cat", node=3)  # Node 3 renews this lease while it loads the table.
        h.wait_until(lambda: self.lockctl("show", "renewed")["holders"], "node 3 has a holder")
        self.open_http_sessions()  # This comes last, because nothing renews these sessions.

    def lockctl(self, *words: str) -> Any:
        return json.loads(h.call(h.LOCKCTL, "--json", *words, env=self.environment))

    def start(self, *command: str, node: int | None = None) -> "subprocess.Popen[bytes]":
        """A program that uses a node directly is not recorded, but its daemon knows its machine and keeps notes for it."""
        environment = self.environment | ({"LOCKD_SOCKET": self.cluster.socket(node)} if node else {})
        process = self.stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                            env=environment))
        self.stack.callback(process.terminate)
        return process

    def start_python(self, *arguments: str, node: int | None = None) -> "subprocess.Popen[bytes]":
        """Waits for the program's first line."""
        process = self.start(sys.executable, "-B", *arguments, node=node)
        assert process.stdout and process.stdout.readline()
        return process

    def failures(self, lockspace: str, **fields: object) -> list[Any]:
        return [one for one in self.lockctl("failures")["failures"] if one.items() >= (fields | {"lockspace": lockspace}).items()]

    def start_cold(self) -> None:
        """Leaves a failure that awaits node 2, where a holder from before the cold start is still running."""
        self.lockctl("lockspace", "retain", "archive", "--members-only")
        self.cluster.await_service(self.cluster.nodes)
        self.start_python("-c", HOLDER, "archive", "tape", node=2)
        self.cluster.kill(1, 2, 3)
        for node in (1, 2):
            self.cluster.spawn(node)
        h.wait_until(lambda: (self.cluster.ask(1, "status") or {}).get("cold_start"), "the majority waits for the table")
        h.call(h.LOCKCTL, "cold-start", "end", "--holders-stopped", env=self.environment)
        self.cluster.start(3)
        h.wait_until(lambda: self.failures("archive", awaited_nodes=[2]), "the other nodes have vouched for their holders")

    def add_callers(self) -> None:
        """The file `caller.env` gets the environment of a client. Its token is valid only in this cluster."""
        Path(self.folder, "caller.env").write_text(h.call(h.LOCKCTL, "callers", "add", "billing", env=self.environment))
        self.lockctl("callers", "enable", "--port", "8443", "--name", "locks.example.org")
        self.lockctl("callers", "authority", "add")
        self.cluster.await_service(self.cluster.nodes)

    def fail_on_a_member(self) -> None:
        """Leaves one failure after an exception, and one for which the holder's daemon has vouched."""
        self.lockctl("lockspace", "retain", "disks", "--dead-writers", "--repair", "--exceptions", "--trust-exits",
                     "--members-only")
        self.cluster.await_service(self.cluster.nodes)
        self.start_python("-c", HOLDER, "disks", "aborted", node=2).communicate(b"raise\n")
        self.start_python("-c", HOLDER, "disks", "killed", node=2).kill()
        h.wait_until(lambda: len(self.failures("disks", stage="repair")) == 2, "both locks await their repair")

    def end_waits(self) -> None:
        """Ends a minimum hold early, and asks to end the wait for a holder. Only `doctor` asks for the old clients."""
        h.call(h.LOCKCTL, "run", "nightly", "-n", "--hold-at-least", "100ms", "--", "true", env=self.environment)
        h.run(h.LOCKCTL, "doctor", env=self.environment)
        token = str(self.lockctl("show", "disk")["holders"][0]["token"])
        refused = h.run(h.LOCKCTL, "revoke", "disk", "--token", token, "--holder-stopped", env=self.environment)
        assert refused.returncode == 75, refused  # The holder is connected.

    def copy_notes(self) -> None:
        for notes in Path(self.cluster.folder).glob("2.sock.*.*"):
            shutil.copytree(notes, Path(self.folder, notes.name))
        Path(self.folder, "2.state").mkdir()
        shutil.copy(Path(self.cluster.state(2), "boot"), Path(self.folder, "2.state"))

    def change_settings(self) -> None:
        self.lockctl("raise-tokens", "--above", str(TOKEN_FLOOR))
        self.lockctl("lockspace", "retain", "volumes", "--dead-writers", "--repair")
        self.lockctl("rules", "add", "deny", "user:4242", "lock", "billing/*")
        self.lockctl("members", "set-name", "2", "second")
        self.lockctl("members", "set-sessions", "500")
        h.call(h.LOCKCTL, "restore", "/dev/stdin", input=json.dumps(self.lockctl("export")), env=self.environment)
        self.cluster.await_service(self.cluster.nodes)

    def fail_with(self, name: str) -> str:
        """Lets a writer die, and returns the id of its failure."""
        self.cluster.lockctl(2, "run", name, "--lockspace", "volumes", "--range", "512:1024", "--", "sh", "-c", "kill -9 $$")
        failure, = h.wait_until(lambda: self.failures("volumes", stage="repair"), "the lock awaits its repair")
        return str(failure["id"])

    def retain_locks(self) -> None:
        self.lockctl("failures", "recovered", self.fail_with("repaired"))
        self.lockctl("failures", "show", self.fail_with("block"))
        ticket = h.call(h.LOCKCTL, "failures", "ticket", env=self.environment).strip()
        self.lockctl("failures", "fenced", "--agent", "db7", "--ticket", ticket)

    def use_libdlm(self) -> None:
        """Leaves a lockspace, an orphan lock, and the stored result of a request that had to wait."""
        waiter = self.stack.enter_context(libdlm(self.cluster, 1))
        with libdlm(self.cluster, 2) as holder:
            assert holder("create", "files") and waiter("create", "files")
            assert holder("lock", "orphan", EX, PERSISTENT) == holder("lock", "queued", EX) == [0, 0]
            waiter.begin("lock", "queued", EX, ALTPR)  # The table does not store a grant without flags.
            h.wait_until(lambda: self.lockctl("status")["waiting"], "the request waits")
            assert holder("lock", "queued", PR, CONVERT) == [0, 0]
            assert waiter.result() == [0, ALTMODE]
        h.call(h.LOCKCTL, "lockspace", "chmod", "660", "files", env=self.environment)

    def lock_ranges(self) -> None:
        for span, role in (("0:4096", "holders"), ("1024:8192", "waiters")):
            self.start(h.LOCKCTL, "run", "disk", "--range", span, "--lease", "3s", "--label", "writer", "--", "cat")
            h.wait_until(lambda: self.lockctl("show", "disk")[role], f"{span} is among the {role}")
        fence = Path(self.folder, "ranges.fence")
        assert enter_ranges(str(fence), (0, 4096, 20), (4096, 8192, 10), create=True) == [0, 0]
        fence.chmod(0o644)

    def transfer_state(self) -> None:
        """Leaves a group with a grant and two copies. The one on node 2 has a note."""
        store = os.path.join(h.ROOT, "examples", "replicated_store", "store.py")
        self.start_python(store)
        self.start_python(store, node=2)
        lost = self.start_python(store, node=3)
        assert h.call(sys.executable, "-B", store, "colour=red", env=self.environment) == "confirmed\n"
        self.cluster.kill(3)
        lost.kill()
        self.cluster.await_service([1, 2])
        h.call(h.LOCKCTL, "groups", "give-up", "store", env=self.environment)
        self.cluster.start(3)
        h.call(h.LOCKCTL, "groups", "store", "--wait", "60s", env=self.environment)

    def open_http_sessions(self) -> None:
        web = LockWeb(self.cluster.folder, self.socket)
        self.stack.enter_context(web.process)
        closed, alice, bob = Session(web), Session(web, label="nightly report"), Session(web, BOB)
        assert closed.outcomes(lock(1, "report")) + alice.outcomes(lock(1, "report")) == ["granted", "waiting"]
        closed.insist("DELETE")
        assert alice.events()
        assert alice.outcomes(lock(2, "invoice", "once"), keep(2, 3_600_000)) == ["granted", "kept"]
        alice.operate(release(2))
        party = Session(web)
        party.operate(arrive(1, "start", 1, "ready"))
        assert party.insist("GET", "/barriers/1").first["values"] == ["ready"]
        assert party.outcomes(campaign(2, "leader", "10.0.0.7"), arrive(3, "finish", 2, "first")) == ["granted", "waiting"]
        alice.insist("PUT")
        self.lockctl("revoke", "hung", "--token", bob.operate(lock(1, "hung"))[0]["token"], "--wait", "0")
