"""Polls for the outcomes of waiting requests, by rule 6 of docs/reference/http-sessions.md."""

from __future__ import annotations

import math

from .channel import Channel
from .claims import Result, result_of
from .exchanges import Exchange
from .failover import RETRY_INTERVAL, attempt_timeout
from .failures import Failure, field

_TIMEOUT = 25.0  # A server answers within 10 s.
_EVENT_ALLOWANCE = 0.25  # An event that a renewal has announced may take this long to arrive.


class Poller:
    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._exchange: Exchange | None = None
        self._after = self._failures = 0
        self._not_before, self._restart = -math.inf, math.inf

    def receive(self, now: float) -> list[tuple[int, Result]]:
        """Returns each event with the number of its request."""
        channel, exchange = self._channel, self._exchange
        if exchange is None or exchange.outcome is None:
            return []
        self.cancel()
        try:
            events = field(channel.reply_to(exchange, now), "events", list)
            results = [(field(event, "lock", int), result_of(event)) for event in events]
            after = max([self._after, *(field(event, "number", int) for event in events)])
        except Failure:
            channel.servers.leave(exchange.server, now)
            self._not_before = now + attempt_timeout(self._failures, channel.servers) / 10
            self._failures += 1
            return []
        if after == self._after:
            self._not_before = exchange.sent + RETRY_INTERVAL
        self._after, self._failures = after, 0
        return results

    def check(self, last_event: int, now: float) -> None:
        """Restarts a poll at a server that the client has left, or one that does not deliver this event."""
        if self._exchange and self._exchange.server is not self._channel.servers.preferred:
            self.cancel()
        elif self._exchange and last_event > self._after:
            self._restart = min(self._restart, now + _EVENT_ALLOWANCE)

    def transmit(self, is_needed: bool, now: float) -> float:
        """Returns the time at which it has to be called again."""
        if now >= self._restart:
            self.cancel()
        if is_needed and not self._exchange:
            if now < self._not_before:
                return self._not_before
            self._exchange = self._channel.send(self._channel.servers.first(now), "GET", f"/events?after={self._after}", now,
                                                _TIMEOUT)
        return self._restart

    def cancel(self) -> None:
        if self._exchange:
            self._exchange.is_cancelled = True
        self._exchange, self._restart = None, math.inf
