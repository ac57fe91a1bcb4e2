"""The life of a lock, from its request to its release. reference/http.md has the rules for several names and maximum holds."""

from __future__ import annotations

import dataclasses
import math
import typing

from .claims import Claim
from .exchanges import Call, Promise
from .failover import ANSWER_SECONDS, RETRY_INTERVAL
from .failures import Failure, Reply, unavailable
from .lease import SLEW, Lease, Loss
from .session import Session

if typing.TYPE_CHECKING:
    from .machine import Machine

_PATIENCE_MIN, _PATIENCE_MAX = 1.0, 32.0


@dataclasses.dataclass(frozen=True)
class Request:
    names: tuple[str, ...]  # They are sorted, and taken in this order.
    lockspace: str
    wait: float
    answer_timeout: float
    shared: bool = False
    slots: int = 0
    at_least: float = 0  # Only a job has a minimum hold.
    value: str | None = None  # Only a candidate has a value.
    max_hold: float = math.inf
    owner: int = 0
    waiter: int = 0

    def operation(self, index: int, is_try: bool) -> Reply:
        options = {"mode": self.shared and "shared", "slots": self.slots, "once": self.at_least > 0,
                   "try": is_try and not self.at_least, "value": self.value}
        return {"op": "lock" if self.value is None else "campaign", "name": self.names[index], "lockspace": self.lockspace,
                **{key: value for key, value in options.items() if value}}


class Acquisition(Call):
    """`result` receives the token of each name. Any thread may call left(), loss() and give_up()."""

    def __init__(self, machine: Machine, request: Request, now: float) -> None:
        super().__init__()
        self.request, self._machine, self._started = request, machine, now
        self.release = Promise()  # It receives None or a Failure.
        self.is_given_up = False
        self._final_loss: Loss | None = None
        self._lease: Lease | None = None  # It is set when the program gets the lock.
        self._hold_ends = math.inf
        self._session: Session
        self._claims: list[Claim] = []
        self._until = now + (request.wait or (request.answer_timeout if request.at_least else 0))
        self._not_before, self._patience, self._patience_ends = now, _PATIENCE_MIN, math.inf
        self._is_ending = False
        self._failure: Failure | None = None
        self._report_by = math.inf

    # ---- What the program may believe ----

    def left(self, now: float) -> float:
        if self._lease is None or self.is_given_up:
            return 0.0
        return max(min(self._lease.left(now), self._hold_ends - now), 0.0)

    def loss(self, now: float) -> Loss | None:
        if self._lease is None or self.is_given_up:
            return self._final_loss
        if self._hold_ends <= min(now, self._lease.deadline):
            return Loss("max_hold")
        return self._lease.loss(now)

    def give_up(self, now: float) -> None:
        """Records whether the program has finished in time. The release follows in end()."""
        if not self.is_given_up:
            self._final_loss = self.loss(now)
            self.is_given_up = True

    def blocks(self, request: Request, now: float) -> bool:
        """Returns whether this lock is held, and conflicts with the request."""
        own = self.request
        is_compatible = (own.shared and request.shared) or (own.slots and request.slots)
        return (own.lockspace == request.lockspace and not is_compatible
                and not set(own.names).isdisjoint(request.names) and self.left(now) > 0)

    # ---- Progress ----

    def advance(self, now: float) -> None:
        self.due = math.inf
        if self._is_ending:
            self._await_releases(now)
        elif self._lease is None:
            self._acquire(now)
        elif now >= (limit := self._hold_ends + self._session.channel.margin / SLEW):
            self.end(now, Failure("closed", "the maximum hold has ended"))
        else:
            self.due = limit

    def end(self, now: float, failure: Failure) -> None:
        self.give_up(now)
        if not self._is_ending:
            self._fail(failure, now)

    def postpone(self, until: float, now: float) -> None:
        """Leaves the queue for a while. A job never queues, and must not meet its own minimum hold."""
        if self._lease is None and not self._is_ending and not self.request.at_least:
            self._start_again(until, now)

    def _acquire(self, now: float) -> None:
        request = self.request
        if not self._claims:
            if now < self._not_before:
                self.due = self._not_before
                return
            self._session = self._machine.session(now)
            self._claim_next(now)
        claim = self._claims[-1]
        if claim.failure and claim.failure.code != "gone":
            self._handle_refusal(claim.failure, now)
        elif not self._session.lease.left(now):
            self._handle_end_of_session(claim, now)
        elif not claim.token:
            self._check_time(claim, now)
        elif len(self._claims) < len(request.names):
            self._claim_next(now)
        elif not request.at_least or claim.is_kept:
            self._hold_ends = now + request.max_hold
            self._lease = self._session.lease
            self.result.settle({name: claim.token for name, claim in zip(request.names, self._claims)})
            self.advance(now)
        elif claim.operation["op"] == "lock":
            self._session.submit(claim, {"op": "keep", "at_least_ms": math.ceil(request.at_least * 1000)})
        else:
            self._check_time(claim, now)

    def _claim_next(self, now: float) -> None:
        self._patience_ends = now + self._patience if self._claims else math.inf
        # The first request of a limited wait is never a try, however long this thread was delayed.
        is_try = not self.request.wait or (bool(self._claims) and now >= self._until)
        self._claims.append(claim := Claim(self, self.request.operation(len(self._claims), is_try)))
        self._session.submit(claim, claim.operation)

    def _handle_refusal(self, failure: Failure, now: float) -> None:
        if failure.code == "retry" and now + RETRY_INTERVAL < self._until:
            self._start_again(now + RETRY_INTERVAL, now)
        elif failure.code == "retry":
            self._fail(unavailable("the cluster is waiting for old leases to expire, or the lock is retained"), now)
        elif failure.code == "busy" and self.request.wait and not self.request.at_least:
            self._time_out(now)
        else:
            self._fail(failure, now)

    def _handle_end_of_session(self, claim: Claim, now: float) -> None:
        if self.request.at_least and claim.number:
            # Another attempt could meet the lock of this one, and then nobody would run the job.
            self._fail(unavailable("the job has not run here, because the session ended while it was requesting the lock"), now)
        elif now >= (self._until if self.request.wait else self._started + self.request.answer_timeout):
            self._fail(unavailable("the session ended before the lock was granted; check the servers and the network"), now)
        else:
            self._start_again(now + RETRY_INTERVAL, now)

    def _check_time(self, claim: Claim, now: float) -> None:
        if not claim.is_queued:
            # While the servers work, the request only waits for its turn in a batch.
            if claim.outage.failures:
                self._check_outage(claim, now)
        elif now >= self._until:
            self._time_out(now)
        elif now >= self._patience_ends:
            # Another program may hold this name, and wait for one of the earlier ones.
            self._patience = min(2 * self._patience, _PATIENCE_MAX)
            self._start_again(now, now)
        else:
            self.due = min(self._until, self._patience_ends)

    def _check_outage(self, claim: Claim, now: float) -> None:
        wait = self.request.wait
        # A wait without a limit outlasts any outage, but only if the URL has ever worked.
        is_impatient = not wait or (wait == math.inf and not self._machine.granted_lease)
        limit = self._started + self.request.answer_timeout if is_impatient else math.inf
        if failure := claim.outage.verdict(self._machine.servers, now, limit):
            self._fail(failure, now)
        elif wait and now >= max(self._until, self._started + ANSWER_SECONDS):
            self._fail(claim.outage.describe(), now)
        else:
            self.due = now + RETRY_INTERVAL

    def _start_again(self, not_before: float, now: float) -> None:
        self._release_all(now)
        self._claims, self._not_before, self.due = [], not_before, not_before

    # ---- The end ----

    def _time_out(self, now: float) -> None:
        self._fail(Failure("timeout", "the lock was not granted in time"), now)

    def _fail(self, failure: Failure, now: float) -> None:
        """An earlier attempt may have been granted even if the last one was refused, so all claims are released."""
        self._is_ending, self._failure = True, failure
        if self._lease is None:
            self._report_by = now if failure.code in ("unavailable", "unauthorized", "closed") else now + ANSWER_SECONDS
        self._release_all(now)
        self._await_releases(now)

    def _release_all(self, now: float) -> None:
        for claim in reversed(self._claims):
            self._session.claims.release(claim, self._final_loss is not None, now)

    def _await_releases(self, now: float) -> None:
        if now < self._report_by and not all(claim.is_removed for claim in self._claims):
            self.due = self._report_by
            return
        unconfirmed = [claim for claim in self._claims if claim.is_releasing and not claim.is_confirmed]
        outage = unconfirmed[0].outage.describe() if unconfirmed and self._session.is_failing else None
        # If the session is gone, so is the lock.
        is_gone = bool(outage and (loss := self._session.lease.loss(now)) and loss.reason in ("expired", "revoked"))
        self.release.settle(None if is_gone else outage)
        # Only the answer to its withdrawal shows that a wait has ended in a working cluster.
        self.finish(outage if outage and self._failure and self._failure.code == "timeout" else self._failure)
