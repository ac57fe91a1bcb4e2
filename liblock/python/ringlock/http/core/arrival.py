"""One wait at a barrier, from its arrival to its release. docs/reference/http-sessions.md has the rules."""

from __future__ import annotations

import math
import typing

from .claims import Claim
from .exchanges import Call
from .failover import ANSWER_SECONDS, RETRY_INTERVAL
from .failures import Failure, Reply, unavailable
from .session import Session

if typing.TYPE_CHECKING:
    from .machine import Machine


class Arrival(Call):
    """`result` receives an Outcome. If the call ends earlier, it still withdraws, so that the barrier does not break."""

    def __init__(self, machine: Machine, fields: Reply, wait: float, answer_timeout: float, now: float) -> None:
        super().__init__()
        self._machine, self._fields, self._answer_timeout = machine, fields, answer_timeout
        self._until, self._step_began, self._not_before = now + wait, now, now
        self._session: Session
        self._claim: Claim | None = None
        self._is_reading = self._is_exiting = False

    def advance(self, now: float) -> None:
        self.due = math.inf
        if (claim := self._claim) is None:
            self._arrive(now)
        elif claim.outcome:
            self._leave(claim.outcome, now)
        elif claim.failure and claim.failure.code != "gone":
            self._leave(claim.failure, now)
        elif claim.is_confirmed:
            self.finish(Failure("timeout", "the other participants have not arrived in time"))
        elif not self._session.lease.left(now):
            self._handle_end_of_session(claim, now)
        elif claim.token:
            self._read_outcome(claim, now)
        elif claim.is_queued and not claim.is_withdrawing:
            # Even the shortest wait has arrived first, because this participant may be the last.
            if now >= self._until:
                self._withdraw(claim, now)
            else:
                self.due = self._until
        elif claim.outage.failures and not self.result.is_settled:
            self._check_outage(claim, now)

    def end(self, now: float, failure: Failure) -> None:
        claim = self._claim
        if self.is_finished or claim is None or not claim.number or claim.is_removed or claim.token:
            self._leave(failure, now)
            return
        self.result.settle(failure)
        if not claim.is_withdrawing:
            self._withdraw(claim, now)
        self.wake()

    def prepare_exit(self, until: float, now: float) -> None:
        """The end of the process is a death. Without this, the arrival would count until the lease has expired."""
        if not self.result.is_settled and not (self._claim and (self._claim.token or self._claim.is_withdrawing)):
            self._is_exiting = True
            self._start_again(until, now)

    def _arrive(self, now: float) -> None:
        if now < self._not_before:
            self.due = self._not_before
        elif self._is_exiting:
            self.finish(Failure("closed", "the process is exiting"))
        else:
            self._session = self._machine.session(now)
            self._claim = Claim(self, {"op": "arrive", **self._fields})
            self._session.submit(self._claim, self._claim.operation)

    def _withdraw(self, claim: Claim, now: float) -> None:
        self._step_began, claim.failure = now, None
        self._session.submit(claim, {"op": "withdraw"})

    def _read_outcome(self, claim: Claim, now: float) -> None:
        if self.result.is_settled:
            self._leave(None, now)
        elif not self._is_reading:
            self._is_reading, self._step_began = True, now
            self._session.outcomes.add(claim)
        elif claim.outage.failures >= len(self._machine.servers.all):
            # The others may have passed, so even a limit at all servers is worth waiting for.
            self.due = max(self._until, self._step_began + self._answer_timeout)
            if now >= self.due:
                self._leave(_in_doubt(claim.outage.describe()), now)

    def _handle_end_of_session(self, claim: Claim, now: float) -> None:
        failure = unavailable("the session has expired or was revoked")
        if claim.number:
            self._leave(_in_doubt(failure), now)
        elif now >= self._limit():
            self._leave(failure, now)
        else:
            self._start_again(now + RETRY_INTERVAL, now)

    def _check_outage(self, claim: Claim, now: float) -> None:
        if failure := claim.outage.verdict(self._machine.servers, now, self._limit()):
            may_have_counted = claim.is_queued or (claim.number and failure.code == "unavailable")
            self.end(now, _in_doubt(failure) if may_have_counted else failure)
        else:
            self.due = now + RETRY_INTERVAL

    def _limit(self) -> float:
        """A wait without a limit outlasts any outage, but only if the URL has ever worked."""
        if self._until == math.inf and not self._machine.granted_lease:
            return self._step_began + self._answer_timeout
        return max(self._until, self._step_began + ANSWER_SECONDS)

    def _start_again(self, not_before: float, now: float) -> None:
        self._release(now)
        self._not_before = self.due = not_before

    def _leave(self, result: object, now: float) -> None:
        self._release(now)
        self.finish(result)

    def _release(self, now: float) -> None:
        if claim := self._claim:
            self._session.outcomes.remove(claim)
            self._session.claims.release(claim, False, now)
        self._claim = None


def _in_doubt(failure: Failure) -> Failure:
    return unavailable(f"the arrival may have been counted, so it is not repeated; {failure}")
