"""Uses the features of the newest cluster format, so that the samples contain them.

tests/unit/lockd/sent_before_test.cc and tests/cluster/released_test.py expect the names and numbers in this file."""

import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import harness as h
from client_recorder import recorded_socket
from fence_files import enter_ranges
from libdlm_shell import ALTMODE, ALTPR, CONVERT, EX, PERSISTENT, PR, libdlm
from lock_api import BOB, LockWeb, Session, keep, lock, release
from member_site import Site

SETTINGS = {"timing": {"lease_max_ms": 4000}}  # Each start of the stored cluster takes this long.
TOKEN_FLOOR = 2**51  # It is far ahead of the clock, so a cluster can learn it only from its records.
LIBRARY = os.path.join(h.BUILD, "liblock", "liblock.so")


class Workload:
    """Its programs keep running until `stack` is closed. None of them uses node 3."""

    def __init__(self, cluster: Site, folder: str, stack: contextlib.ExitStack) -> None:
        self.cluster, self.folder, self.stack = cluster, folder, stack
        self.socket = stack.enter_context(recorded_socket(cluster.socket(1), folder))
        self.environment = os.environ | {"LOCKD_SOCKET": self.socket, "RINGLOCK_LIBRARY": LIBRARY}

    def run(self) -> None:
        self.change_settings()
        self.retain_locks()
        self.use_libdlm()
        self.lock_ranges()
        self.transfer_state()
        self.open_http_sessions()  # This comes last, because nothing renews these sessions.

    def lockctl(self, *words: str) -> Any:
        return json.loads(h.call(h.LOCKCTL, "--json", *words, env=self.environment))

    def start(self, *command: str) -> "subprocess.Popen[bytes]":
        process = self.stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                            env=self.environment))
        self.stack.callback(process.terminate)
        return process

    def change_settings(self) -> None:
        self.lockctl("raise-tokens", "--above", str(TOKEN_FLOOR))
        self.lockctl("lockspace", "retain", "volumes", "--dead-writers", "--repair")
        h.call(h.LOCKCTL, "restore", "/dev/stdin", input=json.dumps(self.lockctl("export")), env=self.environment)
        self.cluster.await_service(self.cluster.nodes)

    def fail_with(self, name: str) -> str:
        """Lets a writer die, and returns the id of its failure."""
        self.cluster.lockctl(2, "run", name, "--lockspace", "volumes", "--range", "512:1024", "--", "sh", "-c", "kill -9 $$")
        failure, = h.wait_until(lambda: [one for one in self.lockctl("failures")["failures"] if one["stage"] == "repair"],
                                "the lock awaits its repair")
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
        fence.unlink(missing_ok=True)  # It exists if this commit has been recorded before.
        assert enter_ranges(str(fence), (0, 4096, 20), (4096, 8192, 10), create=True) == [0, 0]
        fence.chmod(0o644)

    def transfer_state(self) -> None:
        store = (sys.executable, os.path.join(h.ROOT, "examples", "replicated_store", "store.py"))
        output = self.start(*store).stdout
        assert output and output.readline()
        assert h.call(*store, "colour=red", env=self.environment) == "confirmed\n"

    def open_http_sessions(self) -> None:
        web = LockWeb(self.cluster.folder, self.socket)
        self.stack.enter_context(web.process)
        closed, alice, bob = Session(web), Session(web, label="nightly report"), Session(web, BOB)
        assert closed.outcomes(lock(1, "report")) + alice.outcomes(lock(1, "report")) == ["granted", "waiting"]
        closed.insist("DELETE")
        assert alice.events()
        assert alice.outcomes(lock(2, "invoice", "once"), keep(2, 3_600_000)) == ["granted", "kept"]
        alice.operate(release(2))
        alice.insist("PUT")
        self.lockctl("revoke", "hung", "--token", bob.operate(lock(1, "hung"))[0]["token"], "--wait", "0")
