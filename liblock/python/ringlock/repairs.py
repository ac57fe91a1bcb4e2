"""Repairs the data that a failed holder has left in a retaining lockspace."""

from __future__ import annotations

import ctypes
import dataclasses
import time
import typing

from . import library
from .arguments import Timeout, encode_name, encode_text, seconds_of
from .errors import LockError, error_of
from .held import ExceptionType
from .ranges import WHOLE, Range, bounds_of
from .recovery_library import CAUSES, MODES, RECOVERY, Grant, Outcome, blocking
from .session import Session

# A blocking call returns after this time, so that Python can handle signals.
_CALL_SECONDS = 0.2
_MAY_PASS = (library.TIMEOUT, library.NOT_QUORATE, library.NO_DAEMON, library.DAEMON_GONE, library.LOST)


@dataclasses.dataclass(frozen=True)
class RetainedLock:
    """A lock of a repair. `token` is the repair's own fencing token, and `range` is None for the whole resource."""

    name: bytes
    mode: str
    range: Range | None
    token: int


def _range_of(start: int, end: int) -> Range | None:
    return None if (start, end) == WHOLE else (start, None if end == library.RANGE_END else end)


class Repair:
    """Entering the block waits for a failure, and adopts all its locks. The end of the block frees them. After an exception
    they are retained again. All work of the repair must end within the block. The object has a connection of its own, and
    belongs to one thread."""

    failure = 0
    cause = ""
    node = 0
    locks: tuple[RetainedLock, ...] = ()

    def __init__(self, session: Session, lockspace: str, timeout: Timeout) -> None:
        self._session, self._lockspace, self._seconds = session, encode_text(lockspace, "a lockspace"), seconds_of(timeout)
        self._client, self._repair = ctypes.c_void_p(), ctypes.c_void_p()
        self._further: list[Grant] = []

    @property
    def is_cold_start(self) -> bool:
        """The cluster has forgotten its locks, so there are none to adopt, and all data must be checked."""
        return self.cause == "cold_start"

    @property
    def valid_for(self) -> float:
        """The number of seconds for which all locks are guaranteed to remain held."""
        return int(blocking.lock_repair_valid_for_ns(self._repair)) / 1e9 if self._repair else 0

    def is_held(self) -> bool:
        """Call this before each write."""
        return self.valid_for > 0

    def acquire(self, name: str | bytes, *, range: Range | None = None, timeout: Timeout = None) -> RetainedLock:
        """Takes a further exclusive lock for the rest of the block. It passes requests that may be waiting for this repair."""
        encoded, bounds = encode_name(name), bounds_of(range)
        request = library.Request(ctypes.sizeof(library.Request), self._lockspace, encoded, len(encoded), library.EXCLUSIVE,
                                  RECOVERY, range=ctypes.pointer(library.Range(*bounds)))
        outcome = Outcome(ctypes.sizeof(Outcome))

        def attempt(milliseconds: int) -> int:
            if not self.is_held():
                raise error_of(library.LOST if self._repair else library.NOT_HELD)
            return int(blocking.lock_acquire_with(self._client, request, milliseconds, outcome))

        self._repeat(attempt, seconds_of(timeout))
        self._further.append(outcome.grant)
        return RetainedLock(encoded, "EX", _range_of(*bounds), outcome.grant.token)

    def __enter__(self) -> Repair:
        if self._client:
            raise RuntimeError("this repair is in progress; call repair() again for another one")
        try:
            self._repeat(self._begin, self._seconds)
            failure = blocking.lock_repair_failure(self._repair).contents
            self.failure, self.cause, self.node = failure.id, CAUSES[failure.cause], failure.node
            self.locks = tuple(self._adopted())
        except BaseException:
            self._close()
            raise
        return self

    def __exit__(self, raised: ExceptionType, *_: object) -> None:
        try:
            if raised is None:
                self._commit()
        finally:
            self._close()

    def _begin(self, milliseconds: int) -> int:
        session = self._session
        session.check_open()
        if not self._client:
            options = library.Options(ctypes.sizeof(library.Options), session.socket_path(), session.label, no_rights=True,
                                      lease_ms=0 if session.accepts_less else session.lease_ms,
                                      preferred_lease_ms=session.lease_ms)
            if status := int(blocking.lock_connect(options, self._client)):
                return status
        return int(blocking.lock_repair_begin(self._client, self._lockspace, 0, milliseconds, None, self._repair))

    def _adopted(self) -> typing.Iterator[RetainedLock]:
        index = 0
        while found := blocking.lock_repair_lock(self._repair, index):
            lock = found.contents
            yield RetainedLock(ctypes.string_at(lock.name, lock.name_len), MODES[lock.mode],
                               _range_of(lock.range.start, lock.range.end), lock.grant.token)
            index += 1

    def _commit(self) -> None:
        status = 0
        for grant in self._further:
            status = status or blocking.lock_release(self._client, grant)
        if status := status or blocking.lock_repair_commit(self._repair):
            raise self._error(status)

    def _close(self) -> None:
        """The close of the connection retains the further locks."""
        repair, client = self._repair, self._client
        self._repair, self._client, self._further = ctypes.c_void_p(), ctypes.c_void_p(), []
        blocking.lock_repair_close(repair)
        blocking.lock_close_stopped(client)

    def _repeat(self, attempt: typing.Callable[[int], int], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while True:
            began = time.monotonic()
            interval = min(max(deadline - began, 0), _CALL_SECONDS)
            status = attempt(int(interval * 1000))
            if status == 0:
                return
            if status not in _MAY_PASS or time.monotonic() >= deadline:
                raise self._error(status)
            time.sleep(max(began + interval - time.monotonic(), 0))

    def _error(self, status: int) -> LockError:
        advice = ctypes.create_string_buffer(1024)
        if status != library.TIMEOUT:
            blocking.lock_advice(self._client, advice, len(advice))
        return error_of(status, advice.value.decode(errors="replace"))
