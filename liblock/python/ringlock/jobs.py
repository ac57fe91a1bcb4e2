"""Jobs that several machines start and only one runs."""

from __future__ import annotations

import datetime
import logging
import math
import time

from . import library
from .arguments import Timeout, encode_name, seconds_of
from .decorators import Function, call, call_async, decorate
from .errors import BusyError, SkippedError, UnavailableError
from .held import Held
from .http.remote import Remote
from .library import liblock
from .locks import Lock
from .session import Connectable, Session
from .statements import Requester
from .tickets import Steps, Ticket

_RETRY_INTERVAL = 0.1
_log = logging.getLogger("ringlock")


class Once(Lock):
    """A lock that is not waited for, and that the cluster keeps for a minimum time."""

    def __init__(self, client: Connectable, name: str | bytes, at_least: float | datetime.timedelta, lockspace: str,
                 timeout: float | datetime.timedelta | None, max_hold: Timeout = None) -> None:
        super().__init__(client, name, False, lockspace, timeout, max_hold=max_hold)
        self._at_least = seconds_of(at_least)
        if not 0 < self._at_least <= library.KEEP_SECONDS_MAX:
            raise ValueError(f"at_least must be more than 0 and at most {library.KEEP_SECONDS_MAX} seconds, not {at_least!r}")

    def _take(self, held: Held, seconds: float, requester: Requester) -> Steps[Held]:
        if isinstance(session := self._client._session, Remote):
            return self._take_over_http(session, held, seconds)
        return self._take_locally(session, held, seconds, requester)

    def _skipped(self) -> SkippedError:
        return SkippedError(library.BUSY, f"the job {self.name!r} is running elsewhere, or has just run")

    def _take_over_http(self, remote: Remote, held: Held, seconds: float) -> Steps[Held]:
        try:
            return (yield from self._request_over_http(remote, held, seconds, at_least=self._at_least))
        except BusyError:
            raise self._skipped() from None

    def _take_locally(self, session: Session, held: Held, seconds: float, requester: Requester) -> Steps[Held]:
        check, deadline = Ticket(), time.monotonic() + (seconds or self._client.answer_timeout)
        while not (yield from self._try(session, held, deadline, requester)):
            if (yield from self._is_busy(session, check, deadline)):
                raise self._skipped()
            if time.monotonic() + _RETRY_INTERVAL >= deadline:
                raise UnavailableError(library.NOT_QUORATE, "the cluster is waiting for old leases to expire")
            yield 0, _RETRY_INTERVAL
        keeping = Ticket()
        status = liblock.lock_ticket_keep(keeping.number, held._ticket.number, math.ceil(self._at_least * 1000))
        # Giving up now could leave a hold without a job, so the disks get their full time.
        yield from keeping.succeed(status, max(deadline, time.monotonic() + self._client.answer_timeout))
        return held

    def _is_busy(self, session: Session, check: Ticket, deadline: float) -> Steps[bool]:
        name = encode_name(self.name)
        status = yield from session.start(liblock.lock_ticket_confirm_busy, check, deadline, self._lockspace, name, len(name))
        status = yield from check.outcome(status, deadline)
        if status not in (0, library.TRY_AGAIN, library.TIMEOUT):
            raise check.error(status)
        return status == 0

    def _try(self, session: Session, held: Held, deadline: float, requester: Requester) -> Steps[bool]:
        try:
            yield from self._request(session, held, 0, requester, deadline)
        except BusyError:
            held._ticket.finalize()  # The next attempt uses the same number.
            return False
        return True

    def __call__(self, function: Function) -> Function:
        """Decorates a job. A call that is skipped returns None."""
        def job(*arguments: object, **options: object) -> object:
            held = None
            try:
                with self as held:
                    return call(function, *arguments, **options)
            except SkippedError as error:
                return _skip(error, held)

        async def job_async(*arguments: object, **options: object) -> object:
            held = None
            try:
                async with self as held:
                    return await call_async(function, *arguments, **options)
            except SkippedError as error:
                return _skip(error, held)

        return decorate(function, job, job_async)


def _skip(error: SkippedError, held: Held | None) -> object:
    if held is not None:
        raise error  # It came from the job itself.
    _log.info("%s", error)
    return None
