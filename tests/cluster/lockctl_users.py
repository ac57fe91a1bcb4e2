"""What the tests of lockctl stand on: commands under a lock (`lockctl run`), locks that scripts hold (`lockctl lock`), and the
shells and terminals of their users."""

import contextlib
import json
import os
import pty
import select
import signal
import subprocess
import time

import harness as h
from harness import LOCKCTL, check, wait_until

SHELLS = {"bash": ["bash"], "dash": ["dash"], "busybox": ["busybox", "sh"], "zsh": ["zsh"]}


# ---- Commands under a lock ----

def run(cluster, node, *arguments, **options):
    return h.run(LOCKCTL, "--socket", cluster.socket(node), "run", *arguments, **options)


@contextlib.contextmanager
def running(cluster, node, *arguments, before=(), **options):
    """lockctl run in the background, by way of the command `before`; killed at the end if it still runs."""
    process = subprocess.Popen([*before, LOCKCTL, "--socket", cluster.socket(node), "run", *arguments],
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options)
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        for stream in (process.stdin, process.stdout, process.stderr):
            stream.close()


def line(process):
    return process.stdout.readline().rstrip("\n")


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            return file.read().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def waiters(cluster, node, name):
    return json.loads(cluster.lockctl(node, "--json", "show", name).stdout)["waiters"]


class Terminal:
    """bash with a terminal, as a person uses it."""

    def __init__(self, environment):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execvpe("bash", ["bash", "--norc", "--noprofile", "-i"], {**os.environ, **environment, "PS1": "$ "})
        self.seen = ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.kill(self.pid, signal.SIGHUP)
        os.kill(self.pid, signal.SIGKILL)
        os.close(self.fd)
        os.waitpid(self.pid, 0)

    def type(self, text):
        os.write(self.fd, text.encode())

    def read_until(self, text):
        """Answers what came before it."""
        end = time.monotonic() + h.DEADLINE
        while text not in self.seen:
            check(time.monotonic() < end, f"deadline: {text!r} in {self.seen!r}")
            if select.select([self.fd], [], [], 1)[0]:
                self.seen += os.read(self.fd, 4096).decode(errors="replace")
        before, self.seen = self.seen.split(text, 1)
        return before


# ---- Locks that scripts hold ----

class ScriptCluster(h.Cluster):
    """Its users are those of this machine; what they hold is told apart by the sockets of the daemons."""

    def user_environment(self, node, session=None):
        environment = {**os.environ, "XDG_RUNTIME_DIR": self.parent, "LOCKD_SOCKET": self.socket(node),
                       "PATH": os.path.dirname(LOCKCTL) + ":" + os.environ["PATH"]}
        environment.pop("LOCKCTL_SESSION", None)
        return {**environment, "LOCKCTL_SESSION": session} if session else environment

    def of(self, session, node, *arguments):
        """lockctl as a script of that name would call it. All scripts end with this process."""
        arguments = [*arguments, "--follow", str(os.getpid())] if arguments[0] == "lock" else arguments
        return h.run(LOCKCTL, *arguments, env=self.user_environment(node, session))

    def sh(self, script, shell="sh", **options):
        """Runs a script. `shell` is a word, or the words of SHELLS."""
        shell = [shell] if isinstance(shell, str) else shell
        return h.run(*shell, "-c", script, env=self.user_environment(1), **options)

    def keepers(self):
        """What the keepers of this cluster's locks have in their folders."""
        found = []
        for folder in (f"/tmp/lockctl-{os.geteuid()}", os.path.join(self.parent, "lockctl")):
            for name in sorted(os.listdir(folder)) if os.path.isdir(folder) else []:
                path = os.path.join(folder, name)
                with contextlib.suppress(FileNotFoundError):
                    if name.endswith(".lock") and self.folder.encode() in read_bytes(path):
                        found.append(path)
        return found

    def is_free(self, name):
        return self.lockctl(1, "show", name).stdout == f"{name} is free.\n"

    def wait_for_free(self, name):
        wait_until(lambda: self.is_free(name), f"{name} is free")


def read_bytes(path):
    with open(path, "rb") as file:
        return file.read()


@contextlib.contextmanager
def waiting(cluster, session, node, *arguments):
    """lockctl in the background."""
    if arguments[0] == "lock":
        arguments = [*arguments, "--follow", str(os.getpid())]
    process = subprocess.Popen([LOCKCTL, *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                               env=cluster.user_environment(node, session))
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        process.stdout.close()
        process.stderr.close()


def succeeds(ended):
    check(ended.returncode == 0, f"it succeeds: {ended}")
    return ended.stdout


def fails(ended, code, why=""):
    check(ended.returncode == code and why in ended.stderr and ended.stdout == "", f"it fails with {code}: {ended}")


class TypedShell:
    """An interactive shell of any kind, and a person who types commands into it."""

    ARGUMENTS = {"bash": ["--norc", "-i"], "dash": ["-i"], "busybox": ["-i"], "zsh": ["-f", "-i"]}

    def __init__(self, cluster, name):
        self.said = b""
        self.command = [*SHELLS[name], *self.ARGUMENTS[name]]
        self.environment = {**cluster.user_environment(1), "PS1": "$ ", "TERM": "dumb"}

    def __enter__(self):
        self.pid, self.master = pty.fork()
        if self.pid == 0:
            os.execvpe(self.command[0], self.command, self.environment)
        return self

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal.SIGKILL)
        os.close(self.master)
        os.waitpid(self.pid, 0)

    def type(self, line):
        """Types a line, and answers what its command has said when it is over."""
        self.said = b""
        os.write(self.master, (line + "; echo \"over\" \"$?\"\n").encode())
        end = time.monotonic() + h.DEADLINE
        while b"over 0" not in self.said and b"over 7" not in self.said and b"over 6" not in self.said:
            check(time.monotonic() < end, f"deadline: {line}: {self.said}")
            if select.select([self.master], [], [], 1)[0]:
                self.said += os.read(self.master, 65536)
        return self.said.decode(errors="replace")
