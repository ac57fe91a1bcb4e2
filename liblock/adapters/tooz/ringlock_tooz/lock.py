"""A tooz lock, which keeps one Ringlock grant for each successful acquire()."""

import logging
import threading
from collections.abc import Callable

import ringlock
from tooz import locking

from .errors import translate_errors

_LOG = logging.getLogger(__name__)


class RinglockLock(locking.Lock):
    """Threads can share this object. An exclusive lock is not reentrant."""

    def __init__(self, name: bytes, request: Callable[[bool, float | None], ringlock.Held]) -> None:
        super().__init__(name)
        self._request = request
        self._mutex = threading.Lock()
        self._grants: dict[ringlock.Held, int] = {}  # The thread of each grant that has not been released, oldest first.

    def acquire(self, blocking: bool | float = True, shared: bool = False, timeout: float | None = None) -> bool:
        """`blocking` can also be a number of seconds, which takes precedence over `timeout`."""
        with translate_errors():
            try:
                held = self._request(shared, timeout if blocking is True else float(blocking))
            except ringlock.LockTimeoutError:
                return False
        with self._mutex:
            self._grants[held] = threading.get_ident()
        return True

    def release(self) -> bool:
        """Returns False if the lock was not acquired, or has been lost."""
        with self._mutex:
            if (held := self._callers_grant()) is None:
                return False
            del self._grants[held]
        was_held = held.is_held()
        with translate_errors():
            try:
                held.release()
            except ringlock.LostError:
                was_held = False
        if not was_held:
            _LOG.error("The lock %r was lost before its release, so another program may have held it meanwhile.", self.name)
        return was_held

    def is_still_owner(self) -> bool:
        """Call this before each step that the lock protects. It sends no request."""
        with self._mutex:
            held = self._callers_grant()
        return held is not None and held.is_held()

    @property
    def acquired(self) -> bool:
        """This is not in the base class, but most of tooz's own drivers have it."""
        return self.is_still_owner()

    @property
    def token(self) -> int | None:
        """The fencing token, or None if the lock was not acquired."""
        with self._mutex:
            held = self._callers_grant()
        return None if held is None else held.token

    def _callers_grant(self) -> ringlock.Held | None:
        """Prefers the thread's own grant, so that a thread that has lost the lock never acts on that of its successor."""
        own = [held for held, thread in self._grants.items() if thread == threading.get_ident()]
        if own:
            return own[-1]
        return next(iter(self._grants), None)
