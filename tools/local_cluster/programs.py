"""Finds Ringlock's programs, and runs commands. RINGLOCK_BUILD names the build folder; the default is build/."""

import os
import resource
import shlex
import subprocess
import sys
from typing import Any

from .waiting import DEADLINE, check

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
BUILD = os.path.abspath(os.environ.get("RINGLOCK_BUILD") or os.path.join(ROOT, "build"))
LOCKD = os.path.join(BUILD, "lockd", "lockd")
AGENT = os.path.join(BUILD, "lockd", "lockd-agent")
LOCKCTL = os.path.join(BUILD, "tools", "lockctl")

# Runs a Python program of this checkout with the current interpreter.
PYTHON = ("/usr/bin/env", f"RINGLOCK_PYTHON={sys.executable}", os.path.join(ROOT, "tools", "python"))


def run(*command: str, timeout: float = DEADLINE, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end, and returns the CompletedProcess with its output as text."""
    return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=timeout, **options)


def call(*command: str, **options: Any) -> str:
    """Runs a command that must succeed, and returns its standard output."""
    ended = run(*command, **options)
    check(ended.returncode == 0, f"{shlex.join(map(str, command))} exited with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
    return ended.stdout


class Version:
    """The programs of a released version in `folder`, or else those of a build."""

    def __init__(self, name: str, folder: "str | None" = None, build: str = BUILD) -> None:
        self.name = name
        self.lockd = os.path.join(folder or os.path.join(build, "lockd"), "lockd")
        self.lockctl = os.path.join(folder or os.path.join(build, "tools"), "lockctl")
        self.folder = folder

    @property
    def environment(self) -> dict[str, str]:
        return {**os.environ, **({"LD_LIBRARY_PATH": self.folder} if self.folder else {})}

    def ask(self, socket: str, *words: str) -> subprocess.CompletedProcess[str]:
        return run(self.lockctl, "--socket", socket, *words, env=self.environment)


TODAY = Version("today's")


def raise_descriptor_limit() -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
