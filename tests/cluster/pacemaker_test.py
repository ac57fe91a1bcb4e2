"""tools/demo pacemaker: the guard that keeps pacemakerd from restarting the machine, and the demonstration in its short form.

Pacemaker runs on Ringlock, or on corosync if RINGLOCK_PACEMAKER_ON=corosync is set.
Without root, namespaces or Pacemaker it is skipped, and says so."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import time

import pytest

import harness as h
from harness import check, wait_until

from demo_pacemaker import NODES
from harmless_node import MACHINE, REFUSED, WITHOUT_HARMFUL, HarmlessNode
from interfaces import Interfaces

pytestmark = pytest.mark.timed

DEMOS = os.path.join(h.ROOT, "tools", "demos")
SECONDS = 500  # For a demonstration; it takes 20 where nobody else uses the machine.
GUARD = [sys.executable, os.path.join(DEMOS, "harmless_node.py")]
SYSTEM = os.environ.get("RINGLOCK_PACEMAKER_ON") or "ringlock"
START = ["echo", "started"]  # In the place of pacemakerd.

# The same guard, which takes another file for the trigger: not every kernel has that.
GUARD_OF = [sys.executable, "-c", "import sys, harmless_node; harmless_node.TRIGGER = sys.argv[1]; "
            "sys.exit(harmless_node.main(sys.argv[2:]))"]


@pytest.fixture(autouse=True)
def as_root_in_a_namespace():
    h.require_root("as pacemakerd does")
    with h.own_namespace():
        yield


# ---- The guard ----

def refused(why, *command):
    ended = h.run(*command, *START, env={**os.environ, "PYTHONPATH": DEMOS})
    check(ended.returncode == REFUSED and ended.stdout == "" and why in ended.stderr, f"{why}: {ended}")


def test_guard_refuses():
    """It starts the program in a node of the demonstration, and nowhere where one of the conditions is missing."""
    interfaces = Interfaces([1])
    node = HarmlessNode(1, interfaces)
    try:
        ended = h.run(*node.within(*GUARD, *START))
        check(ended.returncode == 0 and ended.stdout == "started\n", f"a node of the demonstration: {ended}")
        check(h.run(*node.within(*GUARD)).returncode == 64, "nothing to start")

        bare = [word for word in node.within() if word not in WITHOUT_HARMFUL]
        refused("CAP_SYS_BOOT is in CapPrm, CapEff, CapBnd", *bare, *GUARD)
        refused("CAP_SYS_BOOT is in CapBnd", *bare, "setpriv", "--reuid=65534", "--clear-groups", *GUARD)
        refused("is not covered", *node.within(*GUARD_OF, "/proc/version"))
        refused("not with an ordinary empty file", *node.within(*GUARD_OF, "/etc/passwd"))
        outside = [word for word in node.within(*GUARD) if not word.startswith("--pid=")]
        refused("/proc belongs to another PID namespace", *outside)
    finally:
        node.end()
        interfaces.end()


def test_guard_refuses_the_initial_pid_namespace():
    if os.readlink("/proc/self/ns/pid") != MACHINE:
        raise h.Unavailable("the test needs the initial PID namespace; run it outside a container")
    refused("the machine's own PID namespace", *WITHOUT_HARMFUL, *GUARD)


def test_guard_refuses_an_uncovered_trigger():
    if not os.path.exists("/proc/sysrq-trigger"):
        raise h.Unavailable("this kernel has no /proc/sysrq-trigger")
    refused("/proc/sysrq-trigger is not covered", *WITHOUT_HARMFUL, "unshare", "--pid", "--fork", "--mount-proc", *GUARD)


# ---- The demonstration ----

class Demonstration:
    """It runs in a namespace of its own. Who descends from it is known by a mark."""

    def __init__(self, system):
        name, value = "RINGLOCK_DEMONSTRATION", f"{os.getpid()}.{time.monotonic_ns()}"
        self.mark = f"{name}={value}".encode()
        self.process = subprocess.Popen([*h.PYTHON, os.path.join(DEMOS, "demo_pacemaker.py"), "--only", system],
                                        text=True, stdout=subprocess.PIPE, env={**os.environ, name: value})

    def left(self):
        """The processes that are still there."""
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            # Some have ended meanwhile, and some are nobody's business.
            with contextlib.suppress(OSError), open(f"/proc/{pid}/environ", "rb") as file:
                if self.mark in file.read().split(b"\0"):
                    found.append(pid)
        return found

    def end(self, code):
        """What it says until its end. Nothing of it is left then."""
        said, _ = self.process.communicate(timeout=SECONDS)
        check(self.process.returncode == code, f"the demonstration ended with {self.process.returncode}: {said}")
        wait_until(lambda: not self.left(), "the end of all processes of the demonstration")
        return said

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.terminate()
            self.process.communicate()


@pytest.fixture
def system():
    h.require_programs("pacemakerd", "crm_resource", remedy="run tools/install-deps --against pacemaker")
    h.require_files("/usr/lib/ocf/resource.d/pacemaker/Dummy")
    test_guard_refuses()  # Pacemaker must not be started behind a broken guard.
    for test in (test_guard_refuses_the_initial_pid_namespace, test_guard_refuses_an_uncovered_trigger):
        with contextlib.suppress(h.Unavailable):  # This machine does not have that danger.
            test()
    return SYSTEM


def test_service_moves(system):
    with Demonstration(system) as demonstration:
        said = demonstration.end(0)
    print(said)
    check(re.search(rf"^RESULT {system}_seconds=\d+\.\d\d$", said, re.MULTILINE), "there is a result")
    lost = re.search(r"^(node\d) is cut off", said, re.MULTILINE)[1]
    place = re.findall(r"the service runs on (node\d)", said)
    check(len(place) == 2 and place[0] == lost and place[1] != lost, "the service ran there, and runs elsewhere")
    check(f"the service has stopped on {lost}" in said, "and nowhere else")


def test_interrupted(system):
    with Demonstration(system) as demonstration:
        while "starting Pacemaker" not in (line := demonstration.process.stdout.readline()):
            check(line, "the demonstration begins")
        check(len(demonstration.left()) > len(NODES), "there are daemons")
        demonstration.process.terminate()
        demonstration.end(128 + signal.SIGTERM)
