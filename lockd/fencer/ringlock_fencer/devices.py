"""Compares the power status that a device reports with the cluster's members [rule 10]."""

import asyncio
import contextlib
import enum
import os
import signal
from asyncio.subprocess import DEVNULL, PIPE

from . import lockctl
from .entry import Device
from .fence_agent import AgentError, encode_options

POWER_ON, POWER_OFF = 0, 2  # These are the exit codes of an agent's action "status".
LIES = "its device reports that the power is off, although the node is running; correct the entry"
IGNORED_REBOOT = "its device reported a reboot, but the node kept running; correct the entry, and restart the service"


class Power(enum.Enum):
    ON = "on"
    OFF = "off"
    FALSELY_OFF = "falsely off"


async def _is_on(device: Device, node_name: str | None, timeout: float, verbose: bool) -> bool:
    request = encode_options(device.request("status", node_name)).encode()
    output = None if verbose else DEVNULL
    try:
        agent = await asyncio.create_subprocess_exec(device.program, stdin=PIPE, stdout=output, stderr=output,
                                                     start_new_session=True)
    except OSError as error:
        raise AgentError(f"{device.program} cannot be run: {error.strerror}") from None
    try:
        async with asyncio.timeout(timeout):
            await agent.communicate(request)
    except TimeoutError:
        raise AgentError(f"{device.program} did not finish within {timeout:g} s, and was killed") from None
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(agent.pid, signal.SIGKILL)
        code = await agent.wait()
    if code not in (POWER_ON, POWER_OFF):
        raise AgentError.for_exit_code(device.program, code)
    return code == POWER_ON


async def stays_present(node: int, before: lockctl.Member | None) -> bool:
    """A node that has just lost its power stays in the ring for less than a lease."""
    if before is None or before.incarnation is None:
        return False
    with contextlib.suppress(lockctl.LockctlError):
        await asyncio.sleep(await lockctl.lease_seconds())
        return (await lockctl.list_members()).get(node) == before
    return False


async def read_power(node: int, member: lockctl.Member | None, device: Device, timeout: float, verbose: bool = False) -> Power:
    """Raises AgentError if the agent cannot read the status. `member` is None if the daemon does not know the node."""
    if await _is_on(device, member.name if member else None, timeout, verbose):
        return Power.ON
    return Power.FALSELY_OFF if await stays_present(node, member) else Power.OFF
