"""Runs a standard fence agent [rules 7, 8].

This file is also the program that runs under the lock of an attempt, so it imports no other module of the service."""

import json
import signal
import subprocess
import sys
import unicodedata
from typing import Mapping

LOCKED = "locked"
SUCCEEDED = "succeeded"

# After this exit code, "lockctl run" terminates all remaining processes before it releases the lock.
EXIT_INTERRUPTED = 128 + signal.SIGTERM


class AgentError(Exception):
    """The message contains no option's value."""

    @classmethod
    def for_exit_code(cls, program: str, code: int) -> "AgentError":
        return cls(f"{program} exited with {code}" if code > 0 else f"{program} was terminated by signal {-code}")


def encode_options(options: Mapping[str, str]) -> str:
    for name, value in options.items():
        if any(unicodedata.category(character) in ("Cc", "Cs", "Zl", "Zp") for character in value):
            raise AgentError(f"the value of {name} contains a line break or another control character; remove it")
    return "".join(f"{name}={value}\n" for name, value in options.items())


def run_agent(program: str, options: Mapping[str, str], timeout: float) -> None:
    """Raises AgentError unless the agent exits with 0."""
    try:
        code = subprocess.run([program], input=encode_options(options).encode(), stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL, timeout=timeout, check=False).returncode
    except subprocess.TimeoutExpired:
        raise AgentError(f"{program} did not finish within {timeout:g} s, and was killed") from None
    except OSError as error:
        raise AgentError(f"{program} cannot be run: {error.strerror}") from None
    if code != 0:
        raise AgentError.for_exit_code(program, code)


def _run_under_lock() -> None:
    """Reads the arguments of run_agent() as one line, prints the result, and keeps the lock until the input ends."""
    print(LOCKED, flush=True)
    if line := sys.stdin.readline():
        try:
            run_agent(**json.loads(line))
            print(SUCCEEDED, flush=True)
        except AgentError as error:
            print(error, flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    try:
        _run_under_lock()
    finally:
        sys.exit(EXIT_INTERRUPTED)  # This applies even if the service has died and the result cannot be printed.
