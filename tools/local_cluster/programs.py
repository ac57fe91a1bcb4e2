"""Finds the programs under test, and runs commands. RINGLOCK_BUILD names the build folder; the default is build/."""

import os
import resource
import shlex
import shutil
import subprocess
import sys
import unittest

from .waiting import DEADLINE, check

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
BUILD = os.path.abspath(os.environ.get("RINGLOCK_BUILD") or os.path.join(ROOT, "build"))
LOCKD = os.path.join(BUILD, "lockd", "lockd")
AGENT = os.path.join(BUILD, "lockd", "lockd-agent")
LOCKCTL = os.path.join(BUILD, "tools", "lockctl")

# Tests use the drill's relay, clients and judge. The folder comes last, because its resource.py would hide Python's.
sys.path.append(os.path.join(ROOT, "tools", "drill"))


class Unavailable(unittest.SkipTest):
    """This machine lacks something that the test needs. pytest skips the test, and reports the message."""


def require_programs(*names, remedy="run tools/install-deps --ci"):
    if missing := [name for name in names if shutil.which(name) is None]:
        raise Unavailable(f"PATH has no {', '.join(missing)}; {remedy}")


def run(*command, timeout=DEADLINE, **options):
    """Runs a command to its end, and returns the CompletedProcess with its output as text."""
    return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=timeout, **options)


def call(*command, **options):
    """Runs a command that must succeed, and returns its standard output."""
    ended = run(*command, **options)
    check(ended.returncode == 0, f"{shlex.join(map(str, command))} exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
    return ended.stdout


class Version:
    """The programs of a released version in `folder`, or else those of a build."""

    def __init__(self, name, folder=None, build=BUILD):
        self.name = name
        self.lockd = os.path.join(folder or os.path.join(build, "lockd"), "lockd")
        self.lockctl = os.path.join(folder or os.path.join(build, "tools"), "lockctl")
        self.folder = folder

    @property
    def environment(self):
        return {**os.environ, **({"LD_LIBRARY_PATH": self.folder} if self.folder else {})}

    def ask(self, socket, *words):
        return run(self.lockctl, "--socket", socket, *words, env=self.environment)


TODAY = Version("today's")
RELEASED = os.environ.get("RINGLOCK_RELEASED") or os.path.join(BUILD, "released")


def released(commit):
    """The Version of a release. Raises Unavailable if its programs are not there."""
    if not os.path.exists(os.path.join(RELEASED, commit)):
        raise Unavailable(f"the programs of {commit} are not in {RELEASED}; see tests/cluster/released/programs")
    return Version(commit, os.path.join(RELEASED, commit))


def copy_checkout(folder):
    """Copies the files that git tracks, with their uncommitted changes, into a new folder."""
    os.mkdir(folder)
    for path in filter(None, call("git", "ls-files", "-z", cwd=ROOT).split("\0")):
        if os.path.isfile(os.path.join(ROOT, path)):
            os.makedirs(os.path.dirname(os.path.join(folder, path)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, path), os.path.join(folder, path))


def raise_descriptor_limit():
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
