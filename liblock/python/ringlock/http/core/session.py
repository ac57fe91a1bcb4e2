"""A session, which holds any number of locks under one lease. It opens itself, sends one batch at a time, and closes itself."""

from __future__ import annotations

import dataclasses
import math
import re

from .channel import Channel
from .claims import Batch, Claim, Claims, results_of
from .exchanges import Exchange
from .failover import RETRY_INTERVAL, TIMEOUT_MIN, Attempts, Outage
from .failures import Failure, Reply, field, foreign
from .outcomes import Outcomes
from .poller import Poller
from .renewer import Renewer

# A claim with this operation is never sent. It is removed when the session is open.
OPEN: Reply = {"op": "open"}
_RELEASE_SECONDS = 3.0  # After a loss, a release is repeated for this long.


@dataclasses.dataclass(frozen=True)
class Terms:
    """What a new session asks for. With a `lease_ms` of 0 it gets 15 s, or the cluster's limit if that is lower."""
    label: str
    lease_ms: int = 0
    accepts_less: bool = False
    spread: float = 0.0


class Session:
    def __init__(self, channel: Channel, terms: Terms) -> None:
        self.channel, self.lease, self.claims = channel, channel.lease, Claims()
        self.outcomes = Outcomes(channel)
        self.lingers = True  # It stays open without claims until it has been idle from one renewal to the next.
        self.is_finished = False
        self._terms, self._attempts, self._poller = terms, Attempts(channel.servers), Poller(channel)
        self._renewer: Renewer | None = None
        self._exchange: Exchange | None = None
        self._batch: Batch = []
        self._was_used = self._has_stopped = False

    @property
    def is_failing(self) -> bool:
        return self._attempts.failures > 0

    @property
    def is_busy(self) -> bool:
        return bool(self._exchange or self.claims.unanswered)

    def submit(self, claim: Claim, operation: Reply) -> None:
        self._was_used = True
        self.claims.submit(claim, operation)

    # ---- Input ----

    def receive(self, now: float) -> None:
        if self._renewer and (last_event := self._renewer.receive(now)) is not None:
            self._poller.check(last_event, now)
            if not self.claims.all and not self._was_used:
                self.lease.end(now)
            self._was_used = False
        for number, event in self._poller.receive(now):
            self.claims.on_event(number, event)
        self.outcomes.receive(now)
        if (exchange := self._exchange) and exchange.outcome is not None:
            self._exchange = None
            if exchange.method == "DELETE":
                self.is_finished = True  # If it has failed, the session expires.
            else:
                self._receive_answer(exchange, now)
        self._stop_if_ended(now)

    def _receive_answer(self, exchange: Exchange, now: float) -> None:
        try:
            reply = self.channel.reply_to(exchange, now)
            if self.channel.id:
                self._receive_results(reply, now)
            else:
                self._open(reply, exchange.sent, now)
        except Failure as failure:
            if failure.code == "unsupported" and self._terms.lease_ms and self._terms.accepts_less:
                self._terms = dataclasses.replace(self._terms, lease_ms=0)
            else:
                self._receive_failure(exchange, failure, now)
            return
        if self.is_failing:
            for claim in self.claims.all:
                claim.outage = Outage()
        self._attempts.worked(exchange, now)
        self._poller.check(0, now)

    def _open(self, reply: Reply, sent: float, now: float) -> None:
        identifier, secret = field(reply, "id", str), field(reply, "secret", str)
        lease_ms, valid_ms = field(reply, "lease_ms", int), field(reply, "valid_ms", int)
        # These two become parts of later requests.
        if not (re.fullmatch(r"[\w-]+", identifier, re.ASCII) and re.fullmatch("[!-~]+", secret) and 0 < valid_ms <= lease_ms):
            raise foreign()
        channel = self.channel
        channel.id, channel.secret, channel.length = identifier, secret, lease_ms / 1000
        channel.margin = (lease_ms - valid_ms) / 1000
        self.lease.extend(sent, valid_ms, now)
        self._renewer = Renewer(channel, self._terms.spread, now)
        for claim in [claim for claim in self.claims.all if claim.operation is OPEN]:
            self.claims.remove(claim)

    def _receive_results(self, reply: Reply, now: float) -> None:
        results = results_of(self._batch, reply)
        for result in results:
            if result.failure and result.failure.code == "gone":
                self.lease.end(now, result.failure)
        if self.claims.answer(self._batch, results, self.lease.left(now) > 0):
            self._attempts.not_before = now + RETRY_INTERVAL

    def _receive_failure(self, exchange: Exchange, failure: Failure, now: float) -> None:
        self._attempts.failed(exchange, failure, now)
        is_hopeless = failure.is_final or failure.code == "gone"
        for claim in [*self.claims.unanswered]:
            claim.outage.add(exchange.server, failure)
            claim.call.wake()
            if claim.is_releasing and not self.lease.left(now) and (is_hopeless or now >= claim.released_at + _RELEASE_SECONDS):
                self.claims.remove(claim)

    def _stop_if_ended(self, now: float) -> None:
        if self._has_stopped or self.lease.left(now):
            return
        self._has_stopped = True
        self._poller.cancel()
        if self._renewer:
            self._renewer.cancel()
        for claim in self.claims.all:
            claim.call.wake()
            if not claim.is_releasing:
                self.claims.unanswered.pop(claim, None)

    # ---- Output ----

    def transmit(self, now: float) -> float:
        """Returns the time at which it has to be called again."""
        if not self.claims.all and not (self.lingers and self.channel.id):
            self.lease.end(now)
        self._stop_if_ended(now)
        due = self._send(now)
        if self._renewer and not self._has_stopped:
            self._renewer.transmit(now)
            due = min(due, self._renewer.due, self.lease.deadline, self._poller.transmit(bool(self.claims.waiting), now),
                      self.outcomes.transmit(now))
        return due

    def _send(self, now: float) -> float:
        channel, attempts = self.channel, self._attempts
        if self._has_stopped and not self.claims.all:
            self._close(now)
        elif self.claims.unanswered and not self._exchange:
            if now < attempts.not_before:
                return attempts.not_before
            if channel.id:
                self._batch, body = self.claims.next_batch()
            else:
                body = {"label": self._terms.label, **({"lease_ms": self._terms.lease_ms} if self._terms.lease_ms else {})}
            route = "/operations?keep=async" if any(claim.is_keeping for claim, _ in self._batch) else "/operations"
            self._exchange = channel.send(attempts.server(now), "POST", route, now, attempts.timeout(), body)
        return math.inf

    def _close(self, now: float) -> None:
        """The program has none of the session's locks. One remains in the cluster only if its release was given up."""
        if self._exchange and self._exchange.method != "DELETE":
            self._exchange.is_cancelled, self._exchange = True, None
        if not self.channel.id:
            self.is_finished = True
        elif not self._exchange and not self.is_finished:
            self._exchange = self.channel.send(self.channel.servers.first(now), "DELETE", "?lost=true", now, TIMEOUT_MIN)
