"""Jobs under `lockctl run`, and clusters that allow long leases, for the tests of leases and of revocation."""

import contextlib
import os
import signal
import subprocess

import harness as h
from agent_site import AgentSite
from lockctl_users import is_running

USAGE, UNAVAILABLE, BUSY, PERMISSION, CONFIG, LOST = 64, 69, 75, 77, 78, 79
LONGEST = {"timing": {"lease_max_ms": 600_000}}


class LeaseSite(AgentSite):
    """Three nodes with the usual lease and a higher limit, and the files of an agent."""

    def __init__(self, limit_ms=600_000):
        super().__init__(lease_ms=2000)
        self.settings = h.merged(self.settings, {"timing": {"lease_max_ms": limit_ms}})


class Job(subprocess.Popen):
    """A command under a lock, which runs until finish(). The end of a `with` kills it."""

    def __init__(self, socket, name, *options, verb="run", version=h.TODAY):
        super().__init__([version.lockctl, "--socket", socket, verb, name, *options, "--", "sh", "-c",
                          "echo $LOCK_TOKEN $$ $PPID; exec cat"], env=version.environment, text=True, start_new_session=True,
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        h.prefer(self.pid)
        self.name = name

    def __exit__(self, *error):
        if self.poll() is None:
            self.kill()
            with contextlib.suppress(AttributeError, ProcessLookupError):
                os.kill(self.guard, signal.SIGCONT)
        super().__exit__(*error)

    def started(self):
        """Waits until the command runs, and returns this job."""
        words = self.stdout.readline().split()
        h.check(words, words or f"{self.name} did not start: {self.ended()}")
        self.token, self.command, self.guard = map(int, words)
        return self

    def signal_all(self, number):
        for pid in (self.pid, self.guard, self.command):
            with contextlib.suppress(ProcessLookupError):  # The end of one process can end the next.
                os.kill(pid, number)

    def is_working(self):
        return is_running(self.command)

    def ended(self):
        """Waits for lockctl, and returns its exit code and its messages."""
        return self.wait(h.DEADLINE), self.stderr.read()

    def finish(self):
        """Lets the command exit, and checks that it has had its lock all the time."""
        self.stdin.close()
        ended = self.ended()
        h.check(ended == (0, ""), f"{self.name} ended with {ended}")


@contextlib.contextmanager
def started_jobs():
    """Gives a function that takes the arguments of Job. Unless `wait` is false, it returns when the command runs."""
    with contextlib.ExitStack() as stack:
        def start(*arguments, wait=True, **options):
            job = stack.enter_context(Job(*arguments, **options))
            return job.started() if wait else job
        yield start


def holders(cluster, node, name):
    return cluster.answer(node, "show", name)["holders"]


def lease_of(cluster, node, name):
    """The lease of the lock's only holder, in seconds."""
    return cluster.answer(node, "revoke", name, "--dry-run")["holder"]["lease_seconds"]


def fails(ended, code, *texts):
    __tracebackhide__ = True
    h.check(ended.returncode == code and all(text in ended.stderr for text in texts), f"expected {code} and {texts}: {ended}")


def found_with_old_nodes(cluster, old_nodes):
    """Starts nodes 1 to 3 of an empty cluster, which allow long leases. Those in `old_nodes` run the last release."""
    nodes = (1, 2, 3)
    cluster.versions = dict.fromkeys(old_nodes, h.released(h.LAST_RELEASE))
    for node in nodes:
        cluster.write(node, nodes)
        cluster.configure(node, LONGEST)
        cluster.init(node, "--fresh")
    cluster.start(*nodes)
