"""Decides when to fence the nodes that the daemon names.

This module is pure: the caller passes in the failures and the time in seconds."""

import shlex
from dataclasses import dataclass
from typing import Collection, Iterable

# Nothing is known about the time between two answers. Only this much of it counts, and a long gap restarts the delay.
INTERVAL_SECONDS_MAX = 2.0
GAP_SECONDS_MAX = 30.0

CONFIRM = 'make sure that the holders in "lockctl failures" have stopped, and run "lockctl failures confirm ID"'


@dataclass(frozen=True)
class Target:
    """A node that the daemon considers due for fencing, or for a reboot if it is present [rules 1, 11]."""

    node: int
    present: bool


@dataclass(frozen=True)
class Failure:
    """The fields of `lockctl failures --json` that matter for fencing."""

    id: int
    cause: str
    harmless: bool
    presence: str | None
    node: int
    node_name: str | None
    agent: str | None
    caller: str | None
    agent_instance: str | None = None
    fencing_targets: tuple[Target, ...] = ()

    @property
    def is_unconfirmed_loss(self) -> bool:
        return self.cause == "lost" and not self.harmless


class Policy:
    """It keeps one entry for each target of each failure in the latest answer, and one for each configured node."""

    def __init__(self, nodes: Collection[int], delay: float, reboot_returned: bool = False) -> None:
        self._nodes = nodes
        self._delay = delay
        self._reboot_returned = reboot_returned
        self._observed = 0.0
        # A later failure gets a delay of its own, and so does a node that returns or leaves.
        self._waited: dict[tuple[int, Target], float] = {}
        self._postponed: dict[int, float] = {}
        self._notices: set[str] = set()
        self.faults: dict[int, str] = {}  # The caller enters why a node's entry must not be used.

    def handle_failures(self, now: float, failures: Iterable[Failure]) -> list[str]:
        """Takes the answer of a daemon that has a quorum, and returns the notices that are new [rules 1, 2]."""
        elapsed, self._observed = now - self._observed, now
        before = self._waited if elapsed < GAP_SECONDS_MAX else {}
        known, self._notices, self._waited = self._notices, set(), {}
        for failure in failures:
            if failure.is_unconfirmed_loss and not failure.fencing_targets:
                self._notices.add(_why_no_target(failure))
            for target in failure.fencing_targets:
                refusal = self._refusal(target)
                self._notices.add(refusal or self._announcement(target))
                if refusal is None:
                    key = (failure.id, target)
                    self._waited[key] = before[key] + min(elapsed, INTERVAL_SECONDS_MAX) if key in before else 0
        return sorted(self._notices - known)

    def handle_outage(self) -> None:
        """The daemon has no quorum, or has not answered [rule 2]."""
        self._waited = {}

    def suspects(self, target: Target) -> bool:
        """Whether the latest answer still gives a reason for this attempt, whatever the delay."""
        return any(one == target for _, one in self._waited)

    def postpone(self, node: int, until: float) -> None:
        self._postponed[node] = until

    def due(self) -> dict[Target, list[int]]:
        """Returns the targets according to the latest answer, each with the ids of the failures that justify it."""
        targets: dict[Target, list[int]] = {}
        for (failure, target), waited in self._waited.items():
            if waited >= self._delay and self._observed >= self._postponed.get(target.node, 0):
                targets.setdefault(target, []).append(failure)
        return targets

    def _announcement(self, target: Target) -> str:
        delay = f"{self._delay:g} s"
        if target.present:
            return f"node {target.node} has holders that may still run; it will be rebooted unless they stop within {delay}"
        return f"node {target.node} is absent and has retained locks; it will be fenced unless it returns within {delay}"

    def _refusal(self, target: Target) -> str | None:
        refused = f"node {target.node} is not fenced, because"
        by_hand = _manual_fencing("--node", str(target.node))
        if target.present and not self._reboot_returned:
            return f"{refused} it is not an absent member, and reboot_returned is off; {CONFIRM}"
        if target.node not in self._nodes:
            return f"{refused} the configuration has no entry for it; {by_hand}"
        if target.node in self.faults:
            return f"{refused} {self.faults[target.node]}; to free its locks now, {by_hand}"
        return None


def _why_no_target(failure: Failure) -> str:
    if failure.caller is not None:
        return f"HTTP caller {failure.caller} is not fenced, because it belongs to no machine; {CONFIRM}"
    if failure.agent is not None:  # [rule 6]
        agent = "/".join(filter(None, (failure.agent, failure.agent_instance)))
        return (f"the machine of agent {agent} is not fenced, because the cluster cannot tell whether it is absent; "
                f"{_manual_fencing('--agent', agent)}")
    reasons: dict[str | None, str] = {"stopped": "its daemon was stopped in an orderly way",
                                      "present": "it is not an absent member"}
    reason = reasons.get(failure.presence, "the holder did not run on that member's machine")
    return f"node {failure.node} is not fenced, because {reason}; if the locks stay retained, {CONFIRM}"


def _manual_fencing(*machine: str) -> str:
    return ('run "lockctl failures ticket", power the machine off, and then run '
            f'"lockctl failures fenced {shlex.join(machine)} --ticket TICKET"')
