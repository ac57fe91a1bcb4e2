"""A cluster with many locks and the default time-outs, which an ordinary user floods with requests."""

import contextlib
import ctypes
import os
import subprocess

import harness as h
from agent_site import AgentSite
from promise_contests import TODAY, Program

from ringlock_locks import MODES, Request

FLOOD = os.path.join(h.BUILD, "tests", "bench", "request_flood")
USER = 65534
SESSION_LOCKS = 50_000
IGNORE_OUTCOME = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)(lambda *_: None)


class FloodSite(AgentSite):
    """It has `locks` locks with different names, and as many requests that wait for the lock "crowded"."""

    def __init__(self, locks):
        super().__init__(lease_ms=2000)
        self.locks = locks
        self.clients = 0
        self.stack = contextlib.ExitStack()

    def set_up(self):
        super().set_up()
        self.stack.enter_context(self.agent())
        self.node = self.where()
        self.open_to_users()
        for path in (self.outside, self.socket(self.node)):
            os.chmod(path, 0o666)
        names = [f"customers/account/{number}".encode() for number in range(self.locks)] + [b"crowded"] * self.locks
        for number, name in enumerate(names):
            if number % SESSION_LOCKS == 0:
                program = self.program(self.socket(self.node))
            request = Request(ctypes.sizeof(Request), None, name, len(name), MODES["EX"])
            error = program.call("lock_acquire_with_async", ctypes.byref(request), IGNORE_OUTCOME, None, None)
            h.check(error == 0, f"request {number} was refused with {error}")
            if number % 100 == 99:
                program.release(program.acquire("all earlier requests are answered"))
        self.await_calm()

    def tear_down(self):
        self.stack.close()
        super().tear_down()

    def await_calm(self):
        def is_calm():
            status = self.status(self.node)
            return status["locks"] < 2 * self.locks + 10 and status["counters"]["connections_open"] <= self.clients + 1
        h.wait_until(is_calm, "the locks and connections of the flood are gone")

    def program(self, socket, uid=0):
        self.clients += 1
        with h.effective_user(uid):
            return self.stack.enter_context(contextlib.closing(Program(TODAY, socket)))

    def epoch(self):
        return max(self.status(node)["epoch"] for node in self.nodes)

    @contextlib.contextmanager
    def flood(self, socket, kind, connections):
        """Yields a dictionary, which afterwards has the numbers of requests and connections."""
        counts = {}
        with subprocess.Popen([FLOOD, socket, kind, str(connections), str(USER)], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, text=True) as process:
            yield counts
            output, _ = process.communicate(timeout=h.DEADLINE)
        h.check(process.returncode == 0, f"request_flood exited with {process.returncode}")
        counts["requests"], counts["connections"] = map(int, output.split())
