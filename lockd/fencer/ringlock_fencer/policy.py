"""Decides which nodes to fence, and when. This module is pure: the caller passes in the failures and the time in seconds."""

import shlex
from dataclasses import dataclass
from typing import Collection, Iterable

# Nothing is known about the time between two answers. Only this much of it counts, and a long gap restarts the delay.
INTERVAL_SECONDS_MAX = 2.0
GAP_SECONDS_MAX = 30.0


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

    @property
    def is_unconfirmed_loss(self) -> bool:
        return self.cause == "lost" and not self.harmless


class Policy:
    """It keeps at most one entry for each failure of the latest answer, and one for each configured node."""

    def __init__(self, nodes: Collection[int], delay: float) -> None:
        self._nodes = nodes
        self._delay = delay
        self._observed = 0.0
        self._suspects: list[Failure] = []
        self._absence: dict[int, float] = {}  # The key is a failure's id, so a later failure gets a delay of its own.
        self._postponed: dict[int, float] = {}
        self._notices: set[str] = set()
        self.faults: dict[int, str] = {}  # The caller enters why a node's entry must not be used.

    def handle_failures(self, now: float, failures: Iterable[Failure]) -> list[str]:
        """Takes the answer of a daemon that has a quorum, and returns the notices that are new [rules 1, 2]."""
        elapsed, self._observed = now - self._observed, now
        before = self._absence if elapsed < GAP_SECONDS_MAX else {}
        losses = [(failure, self._refusal(failure)) for failure in failures if failure.is_unconfirmed_loss]
        self._suspects = [failure for failure, refusal in losses if refusal is None]
        self._absence = {failure.id: before[failure.id] + min(elapsed, INTERVAL_SECONDS_MAX) if failure.id in before else 0
                         for failure in self._suspects}
        known = self._notices
        self._notices = {refusal or f"node {failure.node} is absent and has retained locks; it will be fenced unless it "
                                    f"returns within {self._delay:g} s" for failure, refusal in losses}
        return sorted(self._notices - known)

    def handle_outage(self) -> None:
        """The daemon has no quorum, or has not answered [rule 2]."""
        self._suspects = []
        self._absence = {}

    def suspects(self, node: int) -> bool:
        """Whether the latest answer still gives a reason to fence the node, whatever the delay."""
        return any(failure.node == node for failure in self._suspects)

    def postpone(self, node: int, until: float) -> None:
        self._postponed[node] = until

    def due(self) -> dict[int, list[Failure]]:
        """Returns the nodes to fence according to the latest answer, each with the failures that justify it."""
        nodes: dict[int, list[Failure]] = {}
        for failure in self._suspects:
            if self._absence[failure.id] >= self._delay and self._observed >= self._postponed.get(failure.node, 0):
                nodes.setdefault(failure.node, []).append(failure)
        return nodes

    def _refusal(self, failure: Failure) -> str | None:
        confirm = 'make sure that the holders in "lockctl failures" have stopped, and run "lockctl failures confirm ID"'
        if failure.caller is not None:
            return f"HTTP caller {failure.caller} is not fenced, because it belongs to no machine; {confirm}"
        if failure.agent is not None:  # [rule 6]
            agent = "/".join(filter(None, (failure.agent, failure.agent_instance)))
            return (f"the machine of agent {agent} is not fenced, because the cluster cannot tell whether it is absent; "
                    f"{_manual_fencing('--agent', agent)}")
        refused = f"node {failure.node} is not fenced, because"
        if failure.presence == "stopped":
            return f"{refused} its daemon was stopped in an orderly way; {confirm}"
        if failure.presence != "absent":
            return f"{refused} it is not an absent member; {confirm}"
        by_hand = _manual_fencing("--node", str(failure.node))
        if failure.node not in self._nodes:
            return f"{refused} the configuration has no entry for it; {by_hand}"
        if failure.node in self.faults:
            return f"{refused} {self.faults[failure.node]}; to free its locks now, {by_hand}"
        return None


def _manual_fencing(*machine: str) -> str:
    return ('run "lockctl failures ticket", power the machine off, and then run '
            f'"lockctl failures fenced {shlex.join(machine)} --ticket TICKET"')
