"""Reads the outcomes of a session's arrivals one after another, so that it needs only one connection."""

from __future__ import annotations

import math

from .channel import Channel
from .claims import Claim, Outcome
from .exchanges import Exchange
from .failover import Attempts, Outage
from .failures import Failure, Reply, field, foreign


def _outcome_in(reply: Reply) -> Outcome:
    """A server that lags behind answers "waiting", which counts as a failure like any other reply."""
    index, values = field(reply, "index", int), field(reply, "values", list)
    if index >= len(values) or not all(isinstance(value, str) for value in values):
        raise foreign()
    return Outcome(index, values)


class Outcomes:
    """It sets the `outcome` or the `failure` of each claim, and wakes its call."""

    def __init__(self, channel: Channel) -> None:
        self._channel, self._attempts = channel, Attempts(channel.servers)
        self._queue: dict[Claim, None] = {}  # Each arrival is here at most once. The exchange belongs to the first.
        self._exchange: Exchange | None = None

    def add(self, claim: Claim) -> None:
        self._queue[claim], claim.outage = None, Outage()

    def remove(self, claim: Claim) -> None:
        if self._exchange and claim is next(iter(self._queue)):
            self._exchange.is_cancelled, self._exchange = True, None
        self._queue.pop(claim, None)

    def receive(self, now: float) -> None:
        if (exchange := self._exchange) is None or exchange.outcome is None:
            return
        self._exchange, claim = None, next(iter(self._queue))
        try:
            claim.outcome = _outcome_in(exchange.reply())
        except Failure as failure:
            if not failure.is_final:
                self._handle_failure(exchange, failure, now)
                return
            claim.failure = failure
        self._attempts.worked(exchange, now)
        self.remove(claim)
        claim.call.wake()

    def transmit(self, now: float) -> float:
        """Returns the time at which it has to be called again."""
        if self._queue and not self._exchange:
            if now < self._attempts.not_before:
                return self._attempts.not_before
            route = f"/barriers/{next(iter(self._queue)).number}"
            self._exchange = self._channel.send(self._attempts.server(now), "GET", route, now, self._attempts.timeout())
        return math.inf

    def _handle_failure(self, exchange: Exchange, failure: Failure, now: float) -> None:
        if failure.code == "gone":
            self._channel.lease.end(now, failure)
        self._attempts.failed(exchange, failure, now)
        for claim in self._queue:
            claim.outage.add(exchange.server, failure)
            claim.call.wake()
