"""The numbered requests of a session, and the batches that carry their operations (rule 5 of docs/reference/http-sessions.md)."""

from __future__ import annotations

import json
import typing

from .exchanges import Call
from .failover import Outage
from .failures import Failure, Reply, failure_in, field, foreign, token_of, unavailable, unknown_request

_BATCH_OPERATIONS_MAX, _BATCH_WITH_VALUES_MAX = 64, 32
_BATCH_BYTES_MAX = 32_000  # This leaves room for the fields around the operations.


class Outcome(typing.NamedTuple):
    """The values of a barrier's participants, and the position of this one among them."""
    position: int
    values: list[str]


class Claim:
    """One request for one name, or one arrival. It wakes its call whenever it changes."""

    def __init__(self, call: Call, operation: Reply) -> None:
        self.call = call
        self.operation = operation  # This is the latest operation that the call has asked for.
        self.number = 0  # It stays 0 until the claim may have been sent.
        self.outage = Outage()
        self.released_at = 0.0
        self.token = 0
        self.is_queued = self.is_kept = self.is_removed = self.is_confirmed = False
        self.failure: Failure | None = None
        self.outcome: Outcome | None = None

    @property
    def is_releasing(self) -> bool:
        return bool(self.operation["op"] == "release")

    @property
    def is_withdrawing(self) -> bool:
        return bool(self.operation["op"] == "withdraw")

    @property
    def is_keeping(self) -> bool:
        return bool(self.operation["op"] == "keep") and not self.is_kept and not self.failure


Batch = list[tuple[Claim, Reply]]


class Result(typing.NamedTuple):
    state: str
    token: int = 0
    failure: Failure | None = None


def result_of(result: Reply) -> Result:
    """Reads the result of an operation, or an event."""
    if "error" in result:
        return Result("failed", failure=failure_in(result))
    state = field(result, "state", str)
    return Result(state, token_of(result) if state == "granted" else 0)


def results_of(batch: Batch, reply: Reply) -> list[Result]:
    """Raises Failure unless the reply answers exactly this batch."""
    results = field(reply, "results", list)
    if [field(result, "lock", int) for result in results] != [claim.number for claim, _ in batch]:
        raise foreign()
    return [result_of(result) for result in results]


class Claims:
    """Each table has at most one entry for each name that the program waits for, holds, or has released without an answer."""

    def __init__(self) -> None:
        self.all: dict[Claim, None] = {}
        self.unanswered: dict[Claim, None] = {}
        self.waiting: set[Claim] = set()
        self._numbered: dict[int, Claim] = {}
        self._last_number = self._acknowledged = 0

    def submit(self, claim: Claim, operation: Reply) -> None:
        """Replaces an unanswered operation, and keeps its place."""
        claim.operation, claim.outage = operation, Outage()
        self.all[claim] = self.unanswered[claim] = None

    def release(self, claim: Claim, is_lost: bool, now: float) -> None:
        if not claim.number:
            self.remove(claim)
        elif not claim.is_removed and not claim.is_releasing:
            self.waiting.discard(claim)
            claim.released_at = now
            self.submit(claim, {"op": "release", "lost": True} if is_lost else {"op": "release"})

    def remove(self, claim: Claim) -> None:
        self.all.pop(claim, None)
        self.unanswered.pop(claim, None)
        self.waiting.discard(claim)
        self._numbered.pop(claim.number, None)
        claim.is_removed = True
        claim.call.wake()

    def next_batch(self) -> tuple[Batch, Reply]:
        """Claims keep their places until they are answered, so a batch covers every number above the acknowledged one."""
        batch: Batch = []
        operations, size, count_max = [], 0, _BATCH_OPERATIONS_MAX
        for claim in self.unanswered:
            operation = claim.operation | {"lock": claim.number or self._last_number + 1}
            size += len(json.dumps(operation, ensure_ascii=False).encode())
            count_max = _BATCH_WITH_VALUES_MAX if "value" in operation else count_max
            if len(batch) >= count_max or size > _BATCH_BYTES_MAX:
                break
            if not claim.number:
                claim.number = self._last_number = self._last_number + 1
                self._numbered[claim.number] = claim
            batch.append((claim, claim.operation))
            operations.append(operation)
        return batch, {"acknowledged": self._acknowledged, "operations": operations}

    def answer(self, batch: Batch, results: list[Result], is_alive: bool) -> bool:
        """Returns whether a release was refused, and has to be repeated."""
        self._acknowledged, repeats = self._last_number, False
        for (claim, sent), result in zip(batch, results):
            if claim.is_removed or sent is not claim.operation:
                continue
            if not claim.is_releasing:
                self._apply(claim, result)
            elif result.failure and is_alive:
                repeats = True
            else:
                claim.is_confirmed = result.state == "released"
                self.remove(claim)
        return repeats

    def on_event(self, number: int, event: Result) -> None:
        if event.state == "granted":
            self.grant(number, event.token)
        elif (claim := self._numbered.get(number)) and claim.is_keeping:
            self._apply(claim, event)

    def grant(self, number: int, token: int) -> None:
        """Accepts results and events in any order, and any number of times."""
        if (claim := self._numbered.get(number)) and not claim.token and not claim.is_releasing:
            claim.token = token
            self.waiting.discard(claim)
            claim.call.wake()

    def _apply(self, claim: Claim, result: Result) -> None:
        self.unanswered.pop(claim, None)
        claim.call.wake()
        if result.state == "granted":
            self.grant(claim.number, result.token)
        elif result.state == "kept":
            claim.is_kept = True
            self.waiting.discard(claim)
        elif claim.token and not claim.is_keeping:
            pass  # An event has overtaken this result.
        elif result.state == "waiting":
            claim.is_queued = not claim.token  # Otherwise its minimum hold waits for the disks.
            self.waiting.add(claim)
        elif result.state == "released" and claim.is_withdrawing:
            claim.is_confirmed = True
            self.remove(claim)
        elif result.state in ("busy", "retry"):
            claim.failure = Failure(result.state, "the lock is already held")
            self.remove(claim)
        elif result.failure and result.failure.code == "invalid" and ("value" in claim.operation or claim.is_withdrawing):
            claim.failure = unknown_request(result.failure.message)  # The client has checked the arguments.
        else:
            claim.failure = result.failure or unavailable(f"the server has reported the request as {result.state!r}; try again")
