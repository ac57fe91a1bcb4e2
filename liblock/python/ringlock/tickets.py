"""Tickets, which name the operations of the library, and the steps in which an operation waits.

Each operation is written once, as a generator that yields its waits. waiting.py runs it in a thread, a greenlet or a task.
These generators have no `finally`. The public method that owns the ticket cleans up, so that one `try` covers everything."""

from __future__ import annotations

import ctypes
import functools
import operator
import time
import typing

from . import library
from .errors import LockError, error_of, reworded
from .http.core.exchanges import Promise
from .http.core.lease import Loss
from .library import PENDING, liblock

Result = typing.TypeVar("Result")

# A step yields a ticket's number and the longest time to wait, and receives the ticket's status. The number 0 only sleeps.
# Over HTTP, it yields a promise instead of the number.
Steps = typing.Generator[tuple[int | Promise, float], int, Result]

# These end an operation: normally, after an exception, and from a finalizer. The last one must not run any bytecode.
Enders = tuple[typing.Callable[[], int], typing.Callable[[], int], typing.Callable[[], object]]

# A __del__ written in Python would swallow an exception from a signal handler. This one calls the attribute `finalize`, which
# is a C function, without running any bytecode.
FINALIZER: typing.Any = property(operator.attrgetter("finalize"))


def refuse_pickling(_: object) -> typing.NoReturn:
    raise TypeError("a held lock, a group or a watch belongs to one process and cannot be pickled; pass the lock or its name")


class Ticket:
    """Owns one ticket, and frees it when it is collected. Freeing never releases a granted lock."""

    finalize: typing.Callable[[], object] = int
    __del__ = FINALIZER
    __reduce__ = refuse_pickling

    def __init__(self) -> None:
        self.number: int = liblock.lock_ticket_new()
        self.finalize = functools.partial(liblock.lock_ticket_free, self.number)

    def end(self) -> int:
        status: int = liblock.lock_ticket_end(self.number)
        return status

    def outcome(self, status: int, deadline: float) -> Steps[int]:
        """Waits while the status is pending. At the deadline it returns what was in the way."""
        while status == PENDING:
            status = yield self.number, max(deadline - time.monotonic(), 0)
            if status == PENDING and time.monotonic() >= deadline:
                status = liblock.lock_ticket_obstacle(self.number)
        return status

    def succeed(self, status: int, deadline: float) -> Steps[None]:
        """Waits for success. Otherwise it ends the operation and raises the error."""
        if status := (yield from self.outcome(status, deadline)):
            self.end()
            raise self.error(status)

    def error(self, status: int) -> LockError:
        if status == library.NOT_HELD:
            return LockError(library.CANCELLED, "this client was closed")
        advice = self.advice()
        return reworded(status, advice) if advice and status == library.NOT_QUORATE else error_of(status, advice)

    def advice(self) -> str:
        advice = ctypes.create_string_buffer(1024)
        liblock.lock_ticket_advice(self.number, advice, len(advice))
        return advice.value.decode(errors="replace")

    def read(self) -> library.Item | None:
        item = library.Item(ctypes.sizeof(library.Item))
        while True:
            data = ctypes.create_string_buffer(1 << max(item.data_len, 255).bit_length())
            status = liblock.lock_ticket_read(self.number, item, data, len(data))
            if status != library.LIMIT:
                item.data = data.raw[:item.data_len]
                return None if status else item

    def next_item(self, deadline: float) -> Steps[library.Item | int]:
        """Returns the next item of a stream, or the status with which the stream has ended, or TIMEOUT."""
        while (item := self.read()) is None:
            status = yield self.number, max(deadline - time.monotonic(), 0)
            if status < 0:
                return status
            if status == PENDING and time.monotonic() >= deadline:
                return library.TIMEOUT
        return item


class LockTicket(Ticket):
    """The ticket of a lock. HttpTicket has the same methods."""

    def enders(self) -> Enders:
        abort = functools.partial(liblock.lock_ticket_abort, self.number)
        return functools.partial(liblock.lock_ticket_end, self.number), abort, abort

    def share(self, other: LockTicket) -> int:
        return int(liblock.lock_ticket_share(self.number, other.number))

    def token(self, index: int) -> int:
        return int(liblock.lock_ticket_token(self.number, index))

    def valid_for(self) -> float:
        return int(liblock.lock_ticket_valid_for_ns(self.number)) / 1e9

    def revocation(self) -> str | None:
        text = ctypes.create_string_buffer(256)
        liblock.lock_ticket_revocation(self.number, text, len(text))
        return text.value.decode(errors="replace") or None

    def loss(self) -> Loss | None:
        """The library gives no other reason than a revocation."""
        return Loss("revoked", text) if (text := self.revocation()) else None

    def wait_briefly(self, seconds: float) -> None:
        liblock.lock_ticket_wait(self.number, int(seconds * 1000))
