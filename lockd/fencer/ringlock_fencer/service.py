"""Polls the cluster, and carries out the decisions of the policy with at most one task for each node."""

import asyncio
import contextlib
import sys
import time
from typing import Iterator

from . import lockctl
from .config import Config
from .devices import IGNORED_REBOOT, LIES, Power, read_power, stays_present
from .fence_agent import AgentError
from .policy import Policy, Target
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
        self._policy = Policy(config.devices, config.delay, config.reboot_returned)
        self._querying = asyncio.Lock()  # The policy must get the answers in order.
        self._quorate: bool | None = None
        self._quorum_lost_at = 0.0
        self._unconfirmed: set[int] = set()  # The ids of such failures in the latest answer.
        self._fenced_elsewhere: set[int] = set()  # The nodes whose busy lock has been logged.
        self._attempts: dict[int, asyncio.Task[None]] = {}
        self._running_agents: set[Target] = set()  # These attempts have not succeeded yet.
        self._problems: dict[int, str] = {}  # The values are words of liblock/reports/fencers.h.
        self._faults: dict[int, str] = {}  # These entries or devices are unsafe.
        self._mismatches: dict[int, str] = {}  # These entries may point to another machine.

    async def run(self) -> None:
        """Runs until it is cancelled."""
        async with asyncio.TaskGroup() as tasks:
            reports = Reports(tasks)
            for node, device in self._config.devices.items():
                if fault := device.fault():
                    log(f"the entry of node {node} is disabled, because {fault}")
                    self._faults[node], self._problems[node] = fault, "disabled"
                elif self._config.monitor:
                    tasks.create_task(self._monitor(node))
            while True:
                await self._observe()
                self._end_needless_attempts()
                due = self._policy.due()
                self._fenced_elsewhere.intersection_update(target.node for target in due)
                for target in due:
                    if not self._is_fencing(target.node):
                        self._attempts[target.node] = tasks.create_task(self._attempt(target))
                problems = self._problems | dict.fromkeys(self._mismatches, "disabled")
                reports.show({"running", *(f"{problem} {node}" for node, problem in problems.items())})
                await asyncio.sleep(min(POLL_SECONDS_MAX, self._config.delay / POLLS_PER_DELAY_MIN))

    def _is_fencing(self, node: int) -> bool:
        return node in self._attempts and not self._attempts[node].done()

    def _end_needless_attempts(self) -> None:
        """[rule 3]"""
        if not self._quorate and _now() - self._quorum_lost_at < OUTAGE_SECONDS_MAX:
            return
        for target in list(self._running_agents):
            # A node that leaves during its reboot is only obeying.
            if self._policy.suspects(target) or (target.present and self._policy.suspects(Target(target.node, False))):
                continue
            log(f"the attempt to fence node {target.node} is stopped, because "
                + ("the node no longer needs it" if self._quorate else "there is no quorum"))
            self._running_agents.remove(target)
            self._attempts[target.node].cancel()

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
            self._faults[node], self._problems[node] = LIES, "lying"
        elif known is not None and (power is Power.ON or known == "failing") and self._faults.get(node) != IGNORED_REBOOT:
            log(f"the device of node {node} works again")
            del self._problems[node]
            self._faults.pop(node, None)
        return node not in self._problems

    async def _observe(self) -> int | None:
        """Updates the policy, and returns a ticket if there is a quorum."""
        async with self._querying:
            try:
                listing = await lockctl.list_failures()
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
            self._unconfirmed = {failure.id for failure in listing.failures if not failure.harmless}
            self._compare_machines(listing)
            self._policy.faults = self._mismatches | self._faults
            for notice in self._policy.handle_failures(_now(), listing.failures):
                log(notice)
            if not self._config.monitor:  # Nothing else would end the report of a failed attempt.
                self._problems = {node: problem for node, problem in self._problems.items() if problem != "failing"
                                  or any(self._policy.suspects(Target(node, present)) for present in (False, True))}
            return listing.ticket

    def _compare_machines(self, listing: lockctl.Listing) -> None:
        """[rule 12]"""
        known, self._mismatches = self._mismatches, {}
        for node, device in self._config.devices.items():
            if mismatch := device.mismatch(listing.machines.get(node)):
                self._mismatches[node] = mismatch
                if known.get(node) != mismatch:
                    log(f"the entry of node {node} is disabled, because {mismatch}")

    async def _attempt(self, target: Target) -> None:
        node = target.node
        try:
            async with lockctl.fencing_lock(target, self._config.timeout) as lock:
                await self._fence(target, lock)
        except lockctl.LockBusy:
            if node not in self._fenced_elsewhere:
                log(f"another service is fencing node {node}, or its attempt must end first")
            self._fenced_elsewhere.add(node)
            return
        except (AgentError, lockctl.LockctlError) as error:
            log(f"fencing node {node} failed: {error}; its locks stay retained, and the service will try again in "
                f"{self._config.retry:g} s")
        self._policy.postpone(node, _now() + self._config.retry)

    async def _fence(self, target: Target, lock: lockctl.Lock) -> None:
        node = target.node
        member = (await lockctl.list_members()).get(node)
        ticket = await self._observe()  # [rule 4]
        failures = self._policy.due().get(target)
        if ticket is None or not failures or member is None:
            log(f"node {node} is no longer due for fencing")
            return
        device = self._config.devices[node]
        action = "reboot" if target.present else device.action
        log(f"fencing node {node} with {device.program} (action {action}, ticket {ticket})")
        with self._running_agent(target):
            await lock.run_agent(device.program, device.request(action, member.name), self._config.timeout)
        if target.present and await stays_present(node, member):  # [rule 11]
            self._faults[node], self._problems[node] = IGNORED_REBOOT, "lying"
        if node in self._faults:  # The device has lied meanwhile.
            raise AgentError(self._faults[node])
        self._problems.pop(node, None)
        await self._confirm(node, ticket, failures)

    @contextlib.contextmanager
    def _running_agent(self, target: Target) -> Iterator[None]:
        self._running_agents.add(target)
        try:
            yield
        except AgentError:
            self._problems.setdefault(target.node, "failing")
            raise
        finally:
            self._running_agents.discard(target)

    async def _confirm(self, node: int, ticket: int, failures: list[int]) -> None:
        """A rebooted node returns and is not fenced again, so the confirmation must outlast an outage [rule 5]."""
        while True:
            try:
                await lockctl.confirm_fencing(node, ticket)
                log(f"node {node} was fenced, and the cluster has accepted ticket {ticket}")
                return
            except lockctl.LockctlError as error:
                log(f"node {node} was fenced, but the confirmation with ticket {ticket} failed: {error}")
            await asyncio.sleep(self._config.retry)
            if self._unconfirmed.isdisjoint(failures):
                log(f"the failures of node {node} no longer need a confirmation")
                return
