"""A connection to the daemon. It is opened when an operation needs it, and again in a forked child."""

from __future__ import annotations

import atexit
import collections
import ctypes
import functools
import logging
import os
import time
import typing
import weakref

from . import library
from .errors import LockError, needs_daemon
from .http.remote import Remote
from .library import liblock
from .tickets import LockTicket, Steps, Ticket
from .waiting import run

# A WeakSet would run Python code during garbage collection, and could swallow an exception from a signal handler.
_sessions: dict[int, weakref.ref[Session]] = {}


class Session:
    """The connection closes when this object has been collected and no lock or request uses it."""

    def __init__(self, socket: bytes | None, label: bytes | None, rights: bool, lease_ms: int = 0, *, query_only: bool = False,
                 parent: Session | None = None) -> None:
        """A session with a `parent` serves one operation, and ends with that operation or with the parent. It has the
        parent's lease."""
        self.socket, self.label, self.rights, self._query_only, self._parent = socket, label, rights, query_only, parent
        self.lease_ms: int = parent.lease_ms if parent else lease_ms
        self.accepts_less: bool = parent is not None and parent.accepts_less  # The lease may be shorter than lease_ms.
        self._connection = Ticket()
        self.client: int = parent.client if parent else self._connection.number
        self.closed = False
        # These releases were not awaited. The library sends no more than this before the oldest has been confirmed.
        self._releases: collections.deque[Ticket] = collections.deque(maxlen=library.UNANSWERED_MAX)
        self._release_timeout, self._is_ending = 0.0, False
        self.last_path: bytes | None = None
        if not parent:
            _sessions[self.client] = weakref.ref(self, functools.partial(_sessions.pop, self.client))

    def __reduce__(self) -> tuple[object, ...]:
        state = {"closed": self.closed, "accepts_less": self.accepts_less}
        return Session, (self.socket, self.label, self.rights, self.lease_ms), state

    def granted_lease_ms(self) -> int:
        return int(liblock.lock_ticket_lease_ms(self._connection.number))

    def new_ticket(self) -> LockTicket:
        return LockTicket()

    def socket_path(self) -> bytes | None:
        """Chooses the path for a new connection."""
        path = self.socket if self.socket is not None else os.environb.get(b"LOCKD_SOCKET") or None
        (self._parent or self).last_path = path
        return path

    def check_open(self) -> None:
        """An operation that does not build on a connection calls this after it has started, because close() may have run."""
        if (self._parent or self).closed:
            liblock.lock_ticket_close(self.client)
            raise LockError(library.NOT_HELD, "this client was closed; create a new one")

    def connect(self, deadline: float) -> Steps[None]:
        self.check_open()
        options = library.Options(ctypes.sizeof(library.Options), self.socket_path(), self.label, query_only=self._query_only,
                                  no_rights=not self.rights, lease_ms=0 if self.accepts_less else self.lease_ms,
                                  preferred_lease_ms=self.lease_ms)
        status = liblock.lock_ticket_connect(self._connection.number, self.client, options)
        self.check_open()
        if status := (yield from self._connection.outcome(status, deadline)):
            raise self._connection.error(status)

    def start(self, function: typing.Callable[..., int], ticket: Ticket, deadline: float, *arguments: object) -> Steps[int]:
        """Starts an operation of the library on this connection, and returns its status."""
        while self.closed or (status := function(ticket.number, self._connection.number, *arguments)) == library.NOT_HELD:
            yield from self.connect(deadline)
        if self._parent:
            self._connection.finalize()
        return status

    def confirm_later(self, release: Ticket, timeout: float) -> bool:
        """Leaves a pending release to await_releases(). Returns False if the caller has to wait for it."""
        if not liblock.lock_ticket_release_sent(release.number):
            return False
        self._release_timeout = timeout
        self._releases.append(release)
        return not self._is_ending

    def await_releases(self) -> None:
        """Runs before the session ends, because only this client can repeat a release that an outage has dropped."""
        self._is_ending = True
        deadline = time.monotonic() + self._release_timeout
        for release in self._releases.copy():
            if (status := run(release.outcome(release.end(), deadline))) not in (0, library.NOT_HELD):
                logging.getLogger("ringlock").warning("the release of a lock was not confirmed: %s", release.error(status))
                break

    def disconnect(self) -> None:
        """Ends all operations and releases all locks. The next operation connects again."""
        liblock.lock_ticket_close(self.client)

    def close(self, stopped: bool = False) -> None:
        try:
            if stopped:
                liblock.lock_ticket_stopped(self._connection.number)
            self.await_releases()
        finally:
            self.closed = True
            self.disconnect()


@atexit.register
def _await_all_releases() -> None:
    for reference in _sessions.copy().values():
        if session := reference():
            session.await_releases()


def disconnect_all(socket: str) -> None:
    """Disconnects the sessions that last used this socket."""
    for reference in _sessions.copy().values():
        if (session := reference()) and session.last_path == os.fsencode(socket):
            session.disconnect()


class Connectable:
    """The part of a client that locks, barriers and groups use."""

    answer_timeout = 5.0  # How many seconds a call that has no time-out of its own waits for the daemon.
    _waits_for_release = True

    @property
    def _session(self) -> Session | Remote:
        raise NotImplementedError

    def _local_session(self, feature: str) -> Session:
        if isinstance(session := self._session, Remote):
            raise needs_daemon(feature)
        return session

    def _answer_deadline(self) -> float:
        return time.monotonic() + self.answer_timeout
