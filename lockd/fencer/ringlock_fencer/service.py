"""Polls the cluster, and carries out the decisions of the policy with at most one task for each node."""

import asyncio
import contextlib
import sys
import time
from typing import Iterator

from . import lockctl
from .config import Config
from .devices import LIES, Power, read_power
from .fence_agent import AgentError
from .policy import Failure, Policy
from .reports import Reports

POLL_SECONDS_MAX = 1.0
POLLS_PER_DELAY_MIN = 4
MONITOR_SECONDS = 60

# The quorum pauses at each change of the ring. An agent is killed only after a longer outage.
OUTAGE_SECONDS_MAX = 1.0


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
        self._quorum_lost_at = 0.0
        self._unconfirmed: set[int] = set()  # The ids of such failures in the latest answer.
        self._fenced_elsewhere: set[int] = set()  # The nodes whose busy lock has been logged.
        self._attempts: dict[int, asyncio.Task[None]] = {}
        self._running_agents: set[int] = set()  # The attempts on these nodes have not succeeded yet.
        self._problems: dict[int, str] = {}  # The values are words of liblock/reports/fencers.h.

    async def run(self) -> None:
        """Runs until it is cancelled."""
        async with asyncio.TaskGroup() as tasks:
            reports = Reports(tasks)
            for node, device in self._config.devices.items():
                if fault := device.fault():
                    log(f"the entry of node {node} is disabled, because {fault}")
                    self._policy.faults[node], self._problems[node] = fault, "disabled"
                elif self._config.monitor:
                    tasks.create_task(self._monitor(node))
            while True:
                await self._observe()
                self._end_needless_attempts()
                due = self._policy.due()
                self._fenced_elsewhere.intersection_update(due)
                for node in due:
                    if not self._is_fencing(node):
                        self._attempts[node] = tasks.create_task(self._attempt(node))
                reports.show({"running", *(f"{problem} {node}" for node, problem in self._problems.items())})
                await asyncio.sleep(min(POLL_SECONDS_MAX, self._config.delay / POLLS_PER_DELAY_MIN))

    def _is_fencing(self, node: int) -> bool:
        return node in self._attempts and not self._attempts[node].done()

    def _end_needless_attempts(self) -> None:
        """[rule 3]"""
        if not self._quorate and _now() - self._quorum_lost_at < OUTAGE_SECONDS_MAX:
            return
        for node in [node for node in self._running_agents if not self._policy.suspects(node)]:
            log(f"the attempt to fence node {node} is stopped, because "
                + ("the node no longer needs it" if self._quorate else "there is no quorum"))
            self._running_agents.remove(node)
            self._attempts[node].cancel()

    async def _monitor(self, node: int) -> None:
        while True:
            is_sound = False
            with contextlib.suppress(lockctl.LockctlError):
                is_sound = not self._is_fencing(node) and await self._check_device(node)
            await asyncio.sleep(MONITOR_SECONDS if is_sound else min(MONITOR_SECONDS, self._config.retry))

    async def _check_device(self, node: int) -> bool:
        """Only the answer "on" clears a device that has lied [rule 10]."""
        member = (await lockctl.list_members()).get(node)
        known = self._problems.get(node)
        try:
            power = await read_power(node, member, self._config.devices[node], self._config.timeout)
        except AgentError as error:
            if known is None:
                log(f"the power status of node {node} cannot be read: {error}")
                self._problems[node] = "failing"
            return False
        if power is Power.FALSELY_OFF and known != "lying":
            log(f"the entry of node {node} is not used, because {LIES}")
            self._policy.faults[node], self._problems[node] = LIES, "lying"
        elif known is not None and (power is Power.ON or known == "failing"):
            log(f"the device of node {node} works again")
            del self._problems[node]
            self._policy.faults.pop(node, None)
        return node not in self._problems

    async def _observe(self) -> int | None:
        """Updates the policy, and returns a ticket if there is a quorum."""
        async with self._querying:
            try:
                ticket, failures = await lockctl.list_failures()
            except lockctl.LockctlError as error:
                self._policy.handle_outage()
                if self._quorate is not False:
                    log(f"fencing is suspended: {error}")
                    self._quorum_lost_at = _now()
                self._quorate = False
                return None
            if not self._quorate:
                log("the cluster has a quorum; watching for failed nodes")
            self._quorate = True
            self._unconfirmed = {failure.id for failure in failures if failure.is_unconfirmed_loss}
            for notice in self._policy.handle_failures(_now(), failures):
                log(notice)
            if not self._config.monitor:  # Nothing else would end the report of a failed attempt.
                self._problems = {node: problem for node, problem in self._problems.items()
                                  if problem != "failing" or self._policy.suspects(node)}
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

    async def _fence(self, node: int, lock: lockctl.Lock) -> None:
        ticket = await self._observe()  # [rule 4]
        failures = self._policy.due().get(node)
        if ticket is None or not failures:
            log(f"node {node} is no longer due for fencing")
            return
        device = self._config.devices[node]
        log(f"fencing node {node} with {device.program} (action {device.action}, ticket {ticket})")
        with self._running_agent(node):
            await lock.run_agent(device.program, device.request(device.action, failures[0].node_name), self._config.timeout)
        if node in self._policy.faults:  # The device has lied meanwhile.
            raise AgentError(self._policy.faults[node])
        self._problems.pop(node, None)
        await self._confirm(node, ticket, failures)

    @contextlib.contextmanager
    def _running_agent(self, node: int) -> Iterator[None]:
        self._running_agents.add(node)
        try:
            yield
        except AgentError:
            self._problems.setdefault(node, "failing")
            raise
        finally:
            self._running_agents.discard(node)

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
