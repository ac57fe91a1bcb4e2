"""Polls the cluster, and carries out the decisions of the policy with at most one task for each node."""

import asyncio
import sys
import time

from . import lockctl
from .config import Config
from .fence_agent import AgentError
from .policy import Failure, Policy

POLL_SECONDS_MAX = 1.0
POLLS_PER_DELAY_MIN = 4


def log(message: str) -> None:
    escaped = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in message)
    print(escaped, file=sys.stderr, flush=True)


def _now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # A suspension of this machine must appear as a gap.


class Service:
    def __init__(self, config: Config) -> None:
        self._config = config
        self._policy = Policy(config.devices, config.delay)
        self._querying = asyncio.Lock()  # The policy must get the answers in order.
        self._quorate: bool | None = None
        self._unconfirmed: set[int] = set()  # The ids of such failures in the latest answer.
        self._fenced_elsewhere: set[int] = set()  # The nodes whose busy lock has been logged.

    async def run(self) -> None:
        """Runs until it is cancelled."""
        attempts: dict[int, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as tasks:
            while True:
                await self._observe()
                due = self._policy.due()
                self._fenced_elsewhere.intersection_update(due)
                for node in due:
                    if node not in attempts or attempts[node].done():
                        attempts[node] = tasks.create_task(self._attempt(node))
                await asyncio.sleep(min(POLL_SECONDS_MAX, self._config.delay / POLLS_PER_DELAY_MIN))

    async def _observe(self) -> int | None:
        """Updates the policy, and returns a ticket if there is a quorum."""
        async with self._querying:
            try:
                ticket, failures = await lockctl.list_failures()
            except lockctl.LockctlError as error:
                self._policy.handle_outage()
                if self._quorate is not False:
                    log(f"fencing is suspended: {error}")
                self._quorate = False
                return None
            if not self._quorate:
                log("the cluster has a quorum; watching for failed nodes")
            self._quorate = True
            self._unconfirmed = {failure.id for failure in failures if failure.is_unconfirmed_loss}
            for notice in self._policy.handle_failures(_now(), failures):
                log(notice)
            return ticket

    async def _attempt(self, node: int) -> None:
        try:
            async with lockctl.fencing_lock(node, self._config.timeout) as lock:
                await self._fence(node, lock)
        except lockctl.LockBusy:
            if node not in self._fenced_elsewhere:
                log(f"another service is fencing node {node}")
            self._fenced_elsewhere.add(node)
            return
        except (AgentError, lockctl.LockctlError) as error:
            log(f"fencing node {node} failed: {error}; its locks stay retained, and the service will try again in "
                f"{self._config.retry:g} s")
        self._policy.postpone(node, _now() + self._config.retry)

    async def _fence(self, node: int, lock: lockctl.FencingLock) -> None:
        ticket = await self._observe()  # [rule 4]
        failures = self._policy.due().get(node)
        if ticket is None or not failures:
            log(f"node {node} is no longer due for fencing")
            return
        device = self._config.devices[node]
        name = failures[0].node_name
        defaults = {"nodename": name} if name else {}
        log(f"fencing node {node} with {device.program} (action {device.action}, ticket {ticket})")
        await lock.run_agent(device.program, defaults | device.options | {"action": device.action})
        await self._confirm(node, ticket, failures)

    async def _confirm(self, node: int, ticket: int, failures: list[Failure]) -> None:
        """A rebooted node returns and is not fenced again, so the confirmation must outlast an outage [rule 5]."""
        while True:
            try:
                await lockctl.confirm_fencing(node, ticket)
                log(f"node {node} was fenced, and the cluster has accepted ticket {ticket}")
                return
            except lockctl.LockctlError as error:
                log(f"node {node} was fenced, but the confirmation with ticket {ticket} failed: {error}")
            await asyncio.sleep(self._config.retry)
            if self._unconfirmed.isdisjoint(failure.id for failure in failures):
                log(f"the failures of node {node} no longer need a confirmation")
                return
