"""Talks to the cluster by running lockctl."""

import asyncio
import contextlib
import dataclasses
import json
import math
import os
import sys
from asyncio.subprocess import PIPE, Process
from typing import Any, AsyncContextManager, AsyncIterator, Mapping

from . import fence_agent
from .entry import Machine
from .policy import Failure, Target

ANSWER_SECONDS = 30


class LockctlError(Exception):
    pass


class LockBusy(Exception):
    """Another attempt is in the way."""


@dataclasses.dataclass(frozen=True)
class Member:
    name: str | None
    incarnation: str | None  # It names the daemon's current run, and is None while the node is absent.


@dataclasses.dataclass(frozen=True)
class Listing:
    ticket: int
    failures: list[Failure]
    machines: dict[int, Machine]


async def _spawn(*arguments: str) -> Process:
    try:
        return await asyncio.create_subprocess_exec("lockctl", *arguments, stdin=PIPE, stdout=PIPE, stderr=PIPE,
                                                    start_new_session=True)
    except OSError as error:
        raise LockctlError(f"lockctl cannot be run: {error.strerror}") from None


def _error(process: Process, output: bytes) -> LockctlError:
    text = output.decode(errors="replace")
    with contextlib.suppress(ValueError, KeyError, TypeError):
        text = str(json.loads(text)["error"])
    return LockctlError(" ".join(text.split()) or f"lockctl exited with {process.returncode}")


async def _call(*arguments: str) -> bytes:
    process = await _spawn(*arguments)
    try:
        async with asyncio.timeout(ANSWER_SECONDS):
            output, errors = await process.communicate()
    except TimeoutError:
        raise LockctlError(f"lockctl did not answer within {ANSWER_SECONDS} s") from None
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.communicate()
    if process.returncode != 0:
        raise _error(process, errors or output)
    return output


@contextlib.asynccontextmanager
async def _answer(*arguments: str) -> AsyncIterator[Any]:
    output = await _call(*arguments, "--json")
    try:
        yield json.loads(output)
    except (ValueError, KeyError, TypeError):
        raise LockctlError("the answer of lockctl is not understood; install the same version of both programs") from None


def _failure(entry: Mapping[str, Any]) -> Failure:
    fields = {field.name: entry[field.name] for field in dataclasses.fields(Failure)}
    fields["fencing_targets"] = tuple(Target(one["node"], one["present"]) for one in entry["fencing_targets"])
    return Failure(**fields)


async def list_failures() -> Listing:
    """Raises LockctlError without a quorum."""
    async with _answer("failures") as answer:
        if not answer["quorate"]:
            raise LockctlError("there is no quorum")
        return Listing(int(answer["ticket"]), [_failure(entry) for entry in answer["failures"]],
                       {one["node"]: Machine(one["machine"], one["replaced"]) for one in answer["machines"]})


async def list_members() -> dict[int, Member]:
    async with _answer("members") as answer:
        return {one["node"]: Member(one["name"], None if one["state"] == "absent" else one["incarnation"])
                for one in answer["members"]}


async def lease_seconds() -> float:
    async with _answer("status") as answer:
        return float(answer["lease_seconds"])


async def confirm_fencing(node: int, ticket: int) -> None:
    await _call("failures", "fenced", "--node", str(node), "--ticket", str(ticket))


class Lock:
    """An agent runs below "lockctl run", which kills it if the lock is lost [rule 3]."""

    def __init__(self, process: Process) -> None:
        assert process.stdin is not None and process.stdout is not None
        self._process = process
        self._input = process.stdin
        self._output = process.stdout

    async def await_grant(self) -> None:
        await self._read_line()

    async def await_loss(self) -> None:
        """Raises LockctlError when the lock is lost."""
        await self._read_line()

    async def run_agent(self, program: str, options: Mapping[str, str], timeout: float) -> None:
        """Returns only if the agent has succeeded. The options travel through a pipe, where other users cannot see them."""
        self._input.write(json.dumps({"program": program, "options": options, "timeout": timeout}).encode() + b"\n")
        if (result := await self._read_line()) != fence_agent.SUCCEEDED:
            raise fence_agent.AgentError(result)

    async def release(self) -> None:
        self._input.close()
        await self._process.communicate()

    async def _read_line(self) -> str:
        if line := await self._output.readline():
            return line.decode(errors="replace").strip()
        self._input.close()
        _, errors = await self._process.communicate()
        raise LockBusy() if self._process.returncode == os.EX_TEMPFAIL else _error(self._process, errors)


@contextlib.asynccontextmanager
async def _locked(name: str, *options: str) -> AsyncIterator[Lock]:
    """With the node's own lease, the lock ends soon after the quorum."""
    process = await _spawn("run", name, "--lockspace", "lockd", "--lease", "0", "--on-lost", "kill", *options, "--",
                           sys.executable, "-I", "-S", fence_agent.__file__)
    lock = Lock(process)
    try:
        await lock.await_grant()
        yield lock
    except asyncio.CancelledError:
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        raise
    finally:
        await lock.release()


@contextlib.asynccontextmanager
async def fencing_lock(target: Target, timeout: float) -> AsyncIterator[Lock]:
    """Holds the node's lock, or raises LockBusy or LockctlError. `timeout` is the agent's limit in seconds. A reboot excludes
    all other attempts [rule 11]."""
    # If this service hangs, lockctl frees the locks after the time for the agent, the queries and the confirmation.
    options = ("--try", "--label", "lockd-fencer", "--max-time", f"{math.ceil(timeout) + 5 * ANSWER_SECONDS}s")
    async with (_locked("fence", *options, *([] if target.present else ["--shared"])),
                _locked(f"fence.{target.node}", *options) as lock):
        yield lock


def report_lock(label: str) -> AsyncContextManager[Lock]:
    return _locked("fencers", "--shared", "--label", label)
