"""Runs lockd-fencer with a fence agent and a lockctl whose progress a test controls."""

import contextlib
import json
import os
import socket
import sys
from pathlib import Path

import harness as h

FENCER = (sys.executable, "-B", f"{h.ROOT}/lockd/fencer/lockd-fencer")
PASSWORD = "hunter2 $(false) 'x"

# It reports its input to the test, which answers with the exit code. Its child shares the connection, and outlives it.
AGENT = """
import os, socket, sys
options = sys.stdin.read()
print(options, flush=True)
print(options, file=sys.stderr, flush=True)
test = socket.socket(socket.AF_UNIX)
test.connect(sys.argv[0] + ".sock")
if os.fork() == 0:
    os.setsid()
    os.read(os.pipe()[0], 1)
test.sendall(f"{options}socket={os.environ['LOCKD_SOCKET']}\\n\\n".encode())
sys.exit(int(test.recv(1)))
"""

# Files beside this wrapper delay the request for the lock, or make confirmations fail.
LOCKCTL = """#!/bin/sh
while [ "$1" = run ] && [ "$2" != fencers ] && [ -e "$0.delay" ]; do : >"$0.delayed"; sleep 0.05; done
if [ "$2" = fenced ] && [ -e "$0.refuse" ]; then exit 69; fi
exec "$REAL_LOCKCTL" "$@"
"""


class AgentRun:
    def __init__(self, connection):
        connection.settimeout(h.DEADLINE)
        self._connection = connection
        with connection.makefile() as lines:
            self.options = dict(line[:-1].split("=", 1) for line in iter(lines.readline, "\n"))

    def exit(self, code):
        self._connection.sendall(str(code).encode())

    def await_end(self):
        h.check(self._connection.recv(1) == b"", "the agent and its child have ended")


class FencerRig(contextlib.ExitStack):
    def __init__(self, folder):
        super().__init__()
        self.folder = Path(folder)
        for name, text in (("agent", f"#!{sys.executable} -S{AGENT}"), ("lockctl", LOCKCTL)):
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)
        self._listener = self.enter_context(socket.create_server(str(self.folder / "agent.sock"), family=socket.AF_UNIX))
        self._listener.settimeout(h.DEADLINE)

    def configure(self, controlled=(), dummies=(), timeout_ms=1_000_000, monitor=False):
        """The `controlled` nodes get the test's agent, and the `dummies` get the real fence_dummy."""
        text = f"delay_ms = 400\nretry_ms = 200\ntimeout_ms = {timeout_ms}\nmonitor = {json.dumps(monitor)}\n"
        for node in controlled:
            text += (f'[[node]]\nid = {node}\nfence_agent = "{self.folder}/agent"\n'
                     f"options = {{ plug = {node}, password = {json.dumps(PASSWORD)} }}\n")
        for node in dummies:
            h.require_files("/usr/sbin/fence_dummy")
            self.power(node).write_text("on")
            text += f'[[node]]\nid = {node}\nfence_agent = "/usr/sbin/fence_dummy"\noptions.status_file = "{self.power(node)}"\n'
        path = self.folder / "fencer.toml"
        path.write_text(text)
        path.chmod(0o600)
        return path

    def power(self, node):
        return self.folder / f"{node}.power"

    def environment(self, cluster, node):
        return {**os.environ, "LOCKD_SOCKET": cluster.socket(node), "REAL_LOCKCTL": h.LOCKCTL,
                "PATH": f"{self.folder}:{os.environ['PATH']}"}

    def check_agents(self, cluster, node):
        return h.run(*FENCER, "--config", self.folder / "fencer.toml", "--check-agents", env=self.environment(cluster, node))

    def start(self, cluster, node):
        service = self.enter_context(h.Daemon([*FENCER, "--config", self.folder / "fencer.toml"],
                                              cluster.path(f"fencer{node}.log"), env=self.environment(cluster, node)))
        service.await_log("watching")
        return service

    def await_agent(self):
        return AgentRun(self.enter_context(self._listener.accept()[0]))
