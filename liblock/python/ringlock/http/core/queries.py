"""The calls that hold no lock: connecting, asking a question, and watching an election."""

from __future__ import annotations

import collections
import math
import typing

from .claims import Claim
from .exchanges import Call, Exchange, Promise
from .failover import RETRY_INTERVAL, Attempts, Outage
from .failures import Failure, Reply, field, foreign, token_of, unavailable, unknown_request
from .session import OPEN, Session

if typing.TYPE_CHECKING:
    from .machine import Machine

_WATCH_PERIOD = 5.0  # A watch is opened again after this time, so that a frozen server is noticed.
_UNKNOWN_AFTER = 2.0  # After an outage of this length, a watch reports that it knows no leader.
_CHANGES_MAX = 1000  # A slow reader misses older changes.


class Holder(typing.NamedTuple):
    """A program that holds a lock, waits for it, or leads."""
    label: str
    token: int
    shared: bool = False
    node: int = 0
    pid: int = 0
    uid: int = 0
    since: int = 0
    caller: str = ""


def leader_in(reply: Reply) -> Holder | None:
    if reply.get("event") == "no_leader":
        return None
    if reply.get("event") != "leader":
        raise foreign()
    return Holder(field(reply, "value", str), token_of(reply))


def programs_in(key: str, reply: Reply) -> list[Holder]:
    return [Holder(field(one, "label", str), token_of(one), field(one, "mode", str) == "shared" and not one.get("semaphore"),
                   field(one, "node", int, 0), field(one, "pid", int, 0), field(one, "uid", int, 0),
                   min(field(one, "since", int, 0), 1 << 32), field(one, "caller", str, "")) for one in field(reply, key, list)]


class Connecting(Call):
    """Ends when the client's session is open."""

    def __init__(self, machine: Machine, limit: float) -> None:
        super().__init__()
        self._machine, self._limit, self._claim = machine, limit, Claim(self, OPEN)
        self._session: Session | None = None

    def advance(self, now: float) -> None:
        self.due = now + RETRY_INTERVAL
        if self._session is None:
            self._session = self._machine.session(now)
            if not self._session.channel.id:
                self._session.submit(self._claim, OPEN)
        if self._session.channel.id:
            self.finish()
        elif failure := self._claim.outage.verdict(self._machine.servers, now, self._limit):
            self.end(now, failure)
        elif not self._session.lease.left(now):
            self.end(now, foreign())

    def end(self, now: float, failure: Failure) -> None:
        if self._session:
            self._session.claims.remove(self._claim)
        self.finish(failure)


class Query(Call):
    """Asks one server after another. `result` receives what `parse` makes of the reply."""

    def __init__(self, machine: Machine, path: str, parse: typing.Callable[[Reply], object], limit: float) -> None:
        super().__init__()
        self._machine, self._path, self._parse, self._limit = machine, path, parse, limit
        self._attempts, self._outage = Attempts(machine.servers), Outage()
        self._exchange: Exchange | None = None
        self._earlier: list[Claim] | None = None

    def advance(self, now: float) -> None:
        # The answer must not show a lock that the program has released before it asked, unless that release is failing.
        earlier = self._machine.pending_releases() if self._earlier is None else self._earlier
        self._earlier = [claim for claim in earlier if not claim.is_removed and not claim.outage.failures and now < self._limit]
        if self._earlier:
            self.due = self._limit
            return
        if exchange := self._exchange:
            try:
                self._receive(exchange, now)
            except Failure as failure:
                self._exchange = None
                exchange.is_cancelled = True
                self._handle_failure(exchange, failure, now)
        if not self._exchange and not self.is_finished and now >= self._attempts.not_before:
            self._exchange = self._new_exchange(now)
            self._machine.outbox.append(self._exchange)
        self.due = math.inf if self._exchange else self._attempts.not_before

    def end(self, now: float, failure: Failure) -> None:
        if self._exchange:
            self._exchange.is_cancelled = True
        self.finish(failure)

    def _new_exchange(self, now: float) -> Exchange:
        return Exchange(self._attempts.server(now), "GET", self._path, now, self._attempts.timeout())

    def _receive(self, exchange: Exchange, now: float) -> None:
        if exchange.outcome is not None:
            self.finish(self._parse(exchange.reply()))
            self._attempts.worked(exchange, now)

    def _handle_failure(self, exchange: Exchange, failure: Failure, now: float) -> None:
        if failure.code == "not_found":
            failure = unknown_request(failure.message)
        self._attempts.failed(exchange, failure, now)
        self._outage.add(exchange.server, failure)
        if verdict := self._outage.verdict(self._machine.servers, now, self._limit):
            self._give_up(verdict)

    def _give_up(self, failure: Failure) -> None:
        self.finish(failure)


class Watch(Query):
    """Appends each new leader or None to `changes`. It then replaces `changed`, and settles the previous one."""

    def __init__(self, machine: Machine, path: str, now: float) -> None:
        super().__init__(machine, path, leader_in, now + _UNKNOWN_AFTER)
        self.changes: collections.deque[Holder | None] = collections.deque(maxlen=_CHANGES_MAX)
        self.changed = Promise()
        self._last: Holder | None = Holder("", -1)  # This differs from any first report.
        self._has_answered = False

    def finish(self, result: object = None) -> None:
        super().finish(result)
        self.changed.settle()

    def _new_exchange(self, now: float) -> Exchange:
        self._has_answered = False
        return Exchange(self._attempts.server(now), "GET", self._path, now, _WATCH_PERIOD, lines=[])

    def _receive(self, exchange: Exchange, now: float) -> None:
        while exchange.lines:
            if (line := exchange.lines.pop(0)).get("event") in ("leader", "no_leader"):
                self._report(leader_in(line))
                self._attempts.worked(exchange, now)
                self._has_answered = True
        if exchange.outcome is None:
            return
        if not self._has_answered:
            exchange.reply()
            raise unavailable("the response has no event")
        self._exchange, self._outage, self._limit = None, Outage(), now + _UNKNOWN_AFTER
        self._attempts.not_before = exchange.sent + RETRY_INTERVAL

    def _give_up(self, failure: Failure) -> None:
        """An outage ends only a watch that has never worked."""
        if failure.code == "unavailable" and self._last != Holder("", -1):
            self._report(None)
        else:
            self.finish(failure)

    def _report(self, leader: Holder | None) -> None:
        if leader != self._last:
            self._last = leader
            self.changes.append(leader)
            changed, self.changed = self.changed, Promise()
            changed.settle()
