"""One client in one process: its servers, its sessions and its calls."""

from __future__ import annotations

import math
import typing

from .acquisition import Acquisition
from .arrival import Arrival
from .channel import Channel
from .claims import Claim
from .exchanges import Call, Exchange, Promise
from .failures import Failure
from .queries import Query
from .servers import Servers, Url
from .session import Session, Terms

CLOSED = "this client was closed; create a new one"
_EXIT_SECONDS = 10.0  # If the process is still there after this time, its requests queue again.


class Machine:
    """The caller carries out the exchanges in `outbox`, and calls advance() when one has made progress or `due` has come."""

    def __init__(self, urls: typing.Sequence[Url], terms: Terms) -> None:
        self.servers, self._terms = Servers(urls), terms
        self.outbox: list[Exchange] = []
        self.sessions: list[Session] = []
        self.granted_lease = 0.0  # It is 0 until a session has been opened.
        self.due = math.inf
        self._current: Session | None = None
        self._calls: dict[Call, None] = {}
        self._is_closed = False
        self._drains: list[Promise] = []

    def start(self, call: Call, now: float) -> None:
        if self._is_closed:
            call.end(now, Failure("closed", CLOSED))
        elif isinstance(call, Acquisition) and self._would_deadlock(call, now):
            call.end(now, Failure("deadlock", "deadlock detected: this request would wait for a lock that its own owner holds"))
        else:
            self._calls[call] = None

    def end(self, call: Call, now: float) -> None:
        """Releases a lock, or withdraws any other call."""
        call.end(now, Failure("closed", "the call was cancelled"))

    def close(self, done: Promise, now: float) -> None:
        """Ends all calls and releases all locks. `done` is settled when nothing is left to send."""
        self._is_closed = True
        for call in self._calls:
            call.end(now, Failure("closed", CLOSED))
        self._drains.append(done)

    def prepare_exit(self, done: Promise, now: float) -> None:
        """Withdraws the waiting requests. Locks stay held, because a daemon thread may work until the process has ended."""
        for call in self._calls:
            if isinstance(call, Acquisition):
                call.postpone(now + _EXIT_SECONDS, now)
            elif isinstance(call, Arrival):
                call.prepare_exit(now + _EXIT_SECONDS, now)
        self._drains.append(done)

    def abandon(self, failure: Failure, now: float) -> None:
        """Gives up everything after an unexpected exception. The sessions expire in the cluster."""
        sessions, calls = self.sessions, self._calls
        self.sessions, self._calls, self._current, self.due = [], {}, None, math.inf
        self.outbox.clear()
        for session in sessions:
            session.lease.end(now, failure)
        for call in calls:
            call.finish(failure)

    def session(self, now: float) -> Session:
        """Returns the session for new requests, and replaces it if it has ended."""
        if not (self._current and self._current.lease.left(now)):
            self._current = Session(Channel(self.servers, self.outbox), self._terms)
            self.sessions.append(self._current)
        return self._current

    def pending_releases(self) -> list[Claim]:
        return [claim for session in self.sessions for claim in session.claims.unanswered if claim.is_releasing]

    def advance(self, now: float) -> None:
        for session in self.sessions:
            session.receive(now)
            self.granted_lease = session.channel.length or self.granted_lease
        for call in [call for call in self._calls if call.due <= now or isinstance(call, Query)]:
            if not call.is_finished:
                call.advance(now)
        self._calls = {call: None for call in self._calls if not call.is_finished}
        for session in self.sessions:
            session.lingers = session is self._current and not self._drains
        dues = [session.transmit(now) for session in self.sessions]
        self.sessions = [session for session in self.sessions if not session.is_finished]
        self.due = min([math.inf, *dues, *(call.due for call in self._calls)])
        while self._drains and not any(session.is_busy for session in self.sessions):
            self._drains.pop().settle()

    def _would_deadlock(self, call: Acquisition, now: float) -> bool:
        request = call.request
        if not request.waiter or not request.wait or request.at_least or request.value is not None:
            return False
        owners = {request.waiter, request.owner} - {0}
        return any(isinstance(other, Acquisition) and other.request.owner in owners and other.blocks(request, now)
                   for other in self._calls)
