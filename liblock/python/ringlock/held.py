"""A granted lock, and the event of its loss."""

from __future__ import annotations

import asyncio
import math
import threading
import time
import typing

from . import blocks, library
from .http.core.lease import Loss
from .library import PENDING
from .session import Connectable
from .statements import caller
from .tickets import Steps
from .waiting import run, run_async

ExceptionType = type[BaseException] | None

# A waiter wakes at the lock's deadline. It also looks this often, because the daemon can end a session earlier.
_LOSS_INTERVAL = 0.1
_INTERRUPTED_RELEASE_SECONDS = 0.1


class LossEvent(threading.Event):
    """Is set when the lock is lost, but not when it is released. A thread calls wait(), and a task awaits the event."""

    def __init__(self, held: Held) -> None:
        super().__init__()
        self._held = held

    def is_set(self) -> bool:
        if self._held._is_lost():
            self.set()
        return super().is_set()

    def _interval(self) -> float:
        # A time daemon can slow the timer by a tenth.
        return min(0.9 * self._held.valid_for, _LOSS_INTERVAL) if not self._held.released else _LOSS_INTERVAL

    def wait(self, timeout: float | None = None) -> bool:
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        while not self.is_set() and (left := deadline - time.monotonic()) > 0:
            super().wait(min(left, self._interval()))
        return self.is_set()

    async def wait_async(self) -> bool:
        while not self.is_set():
            await asyncio.sleep(self._interval())
        return True

    def __await__(self) -> typing.Generator[typing.Any, None, bool]:
        return self.wait_async().__await__()


class Held:
    """A lock that was granted. `token` is the fencing token, which is higher than that of every earlier holder."""

    token = 0
    released = False
    _lost: LossEvent | None = None
    _was_lost = False
    _must_confirm = False  # If this is set, the release is awaited even without `wait_for_release`.

    def __init__(self, client: Connectable, name: str | bytes) -> None:
        self.name = name
        self.tokens: dict[typing.Any, int] = {}  # The keys are the names or pairs that lock_all() was given.
        self._client = client
        self._ticket: typing.Any = client._session.new_ticket()  # It is a LockTicket or an HttpTicket, to match the session.
        self._end, self._abort, self._drop = self._ticket.enders()

    def __repr__(self) -> str:
        state = "released" if self.released else "held" if self.is_held() else "lost"
        return f"<ringlock.Held {self.name!r} token={self.token} {state}>"

    @property
    def valid_for(self) -> float:
        """The number of seconds for which the lock is guaranteed to remain held. It is renewed in the background."""
        return float(self._ticket.valid_for())

    def is_held(self) -> bool:
        """Call this before each step that the lock protects. It only reads the clock."""
        return self.valid_for > 0

    @property
    def lost(self) -> LossEvent:
        if self._lost is None:
            self._lost = LossEvent(self)
        return self._lost

    @property
    def revocation(self) -> str | None:
        """Says who has revoked the lock, or is None. A revoked lock is held until its deadline, and is then lost."""
        return typing.cast(str | None, self._ticket.revocation())

    @property
    def loss(self) -> Loss | None:
        """Says why the lock was lost. It is None while the lock is held, and after a release in time."""
        return (self._ticket.loss() or Loss("unknown")) if self._is_lost() else None

    def _is_lost(self) -> bool:
        return (not self.is_held() and not self.released) or self._was_lost

    def release(self) -> None:
        """Releases the lock, and raises LostError if it had been lost. It does nothing the second time, or in a forked child."""
        self._must_confirm = True
        self._leave(None)

    async def release_async(self) -> None:
        self._must_confirm = True
        await leave_async([self], None)

    def _begin_release(self, raised: ExceptionType) -> int:
        """Returns the status that is to be reported."""
        again, self.released = self.released, True
        status = self._abort() if raised else self._end()
        self._was_lost |= status == library.LOST
        return 0 if again or (status == PENDING and self._confirm_later()) else status

    def _confirm_later(self) -> bool:
        client = self._client
        if client._waits_for_release or self._must_confirm:
            return False
        return client._session.confirm_later(self._ticket, client.answer_timeout)

    def _confirm(self, status: int, raised: ExceptionType) -> Steps[None]:
        status = yield from self._ticket.outcome(status, self._client._answer_deadline())
        if status not in (0, library.NOT_HELD) and raised is None:
            raise self._ticket.error(status)

    def _leave(self, raised: ExceptionType) -> None:
        """Ends a block. A failed release never replaces the block's exception, and an outage does not delay Ctrl-C."""
        status = self._begin_release(raised)
        if status and (raised is None or issubclass(raised, Exception)):
            run(self._confirm(status, raised))
        elif status == PENDING:
            self._ticket.wait_briefly(_INTERRUPTED_RELEASE_SECONDS)

    def __enter__(self) -> Held:
        blocks.pair(caller(), self, self, self._drop)
        return self

    async def __aenter__(self) -> Held:
        blocks.pair(caller(), self, self, self._drop)
        return self

    if typing.TYPE_CHECKING:
        def __exit__(self, *raised: object) -> None: ...
        async def __aexit__(self, *raised: object) -> None: ...
    else:
        __exit__ = blocks.Exit(lambda _block, held, raised=None, *_: held._leave(raised))
        __aexit__ = blocks.Exit(lambda _block, held, raised=None, *_: leave_async([held], raised))


def leave_async(grants: list[Held], raised: ExceptionType) -> typing.Coroutine[typing.Any, typing.Any, None]:
    """Begins the releases now, and returns a coroutine that waits for their confirmation."""
    return _confirm_async([(held, held._begin_release(raised)) for held in grants], raised)


async def _confirm_async(releases: list[tuple[Held, int]], raised: ExceptionType) -> None:
    for held, status in releases:
        if status and (raised is None or issubclass(raised, Exception)):
            await run_async(held._confirm(status, raised))
