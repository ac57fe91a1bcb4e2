"""Starts corosync_program.py and corosync's own tools with Ringlock's libraries, on a node of a test cluster."""

import contextlib
import json
import os
import queue
import subprocess
import sys
import threading

import corosync_program
import harness as h
from harness import check

LIBRARIES = os.path.join(h.BUILD, "liblock", "corosync")


def environment(cluster, node):
    return {**os.environ, "LD_LIBRARY_PATH": LIBRARIES, "LOCKD_SOCKET": cluster.socket(node),
            "PATH": f"{os.path.dirname(h.LOCKCTL)}:{os.environ['PATH']}"}


def tool(cluster, node, program, *words):
    """Runs one of corosync's tools. Returns its exit code, and its output with single spaces between the words."""
    h.require_programs(program)
    ended = h.run(program, *words, env=environment(cluster, node))
    return ended.returncode, " ".join((ended.stdout + ended.stderr).split())


class Program:
    """One process with the libraries."""

    def __init__(self, cluster, node):
        self.process = subprocess.Popen([sys.executable, corosync_program.__file__], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, env=environment(cluster, node))
        self.pid = self.process.pid
        self.said = queue.Queue()
        self.events = []
        threading.Thread(target=lambda: [self.said.put(json.loads(line)) for line in self.process.stdout], daemon=True).start()

    def hear(self):
        try:
            return self.said.get(timeout=h.DEADLINE)
        except queue.Empty:
            raise AssertionError(f"deadline: {self.events[-5:]}") from None

    def ask(self, request):
        """What the request gives. What was called back before is in `events`."""
        self.begin(request)
        while (said := self.hear())[0] != "=":
            self.events.append(said)
        return said[1]

    def expect(self, request, result):
        answer = self.ask(request)
        check(answer == result, f"{request}: {answer}, not {result}")

    def watch_until(self, *handles, done):
        """Dispatches until an event is so, and answers all events since the last time."""
        self.begin(f"watch({', '.join(handles)})")
        while not any(done(event) for event in self.events):
            said = self.hear()
            check(said[0] != "=", f"it ended with {said}, after {self.events[-5:]}")
            self.events.append(said)
        self.stop_watching()
        events, self.events = self.events, []
        return events

    def begin(self, request):
        self.process.stdin.write(request + "\n")
        self.process.stdin.flush()

    def stop_watching(self):
        self.begin("")
        while (said := self.hear())[0] != "=":
            self.events.append(said)

    def end(self):
        self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def programs(cluster, *nodes):
    started = []
    try:
        for node in nodes:
            started.append(Program(cluster, node))
        yield started
    finally:
        for one in started:
            one.end()
