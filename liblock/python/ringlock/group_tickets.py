"""The tickets of groups and members, with their errors and their ways of waiting."""

from __future__ import annotations

import ctypes
import math
import os
import time
import typing

from . import library
from .errors import LockError, reworded
from .library import liblock
from .tickets import Steps, Ticket


class GroupTicket(Ticket):
    def __init__(self, group: str) -> None:
        super().__init__()
        self.group, self.closed, self._has_reported, self._process = group, False, False, os.getpid()

    def error(self, status: int) -> LockError:
        if self._process != os.getpid():
            return LockError(library.FORKED)
        if status == library.CANCELLED:
            return reworded(status, f"the group {self.group!r} was closed; join it again")
        advice = self.advice()
        return reworded(status, advice) if advice else super().error(status)

    def leave(self, deadline: float, raised: BaseException | None) -> Steps[None]:
        """Reports unsent messages once. If the program has `raised` an exception, the report becomes a note on it."""
        self.closed = True
        status = yield from self.outcome(self.end(), deadline)
        if self._has_reported or not liblock.lock_ticket_has_unsent(self.number):
            return
        self._has_reported = True
        cause = self.error(library.DAEMON_GONE if status == library.TIMEOUT else status)
        message = f"the last messages to the group {self.group!r} may not have been sent: {cause}"
        if raised is None or isinstance(raised, GeneratorExit):
            raise reworded(cause.code, message)
        raised.add_note(message)


class MemberTicket(GroupTicket):
    """Keeps the last item until `item.kind` is set to 0, so that an exception from a signal handler cannot lose it."""

    def __init__(self, group: str) -> None:
        super().__init__(group)
        self.item = library.Item(ctypes.sizeof(library.Item))
        self._buffer = ctypes.create_string_buffer(256)
        self.saves: set[tuple[int, int, object]] = set()  # The number, thread and asyncio task of each running save.

    def fail_save(self, number: int) -> None:
        liblock.lock_ticket_finish_task(self.number, library.SAVE, number, False, 0)

    def read(self) -> library.Item | None:
        item = self.item
        while not item.kind or item.data_len > len(self._buffer):
            if item.data_len > len(self._buffer):
                item.kind = 0
                self._buffer = ctypes.create_string_buffer(1 << (item.data_len - 1).bit_length())
            if liblock.lock_ticket_read(self.number, item, self._buffer, len(self._buffer)) not in (0, library.LIMIT):
                return None
        item.data = ctypes.string_at(self._buffer, item.data_len)
        return item

    def call(self, function: typing.Callable[..., int], *arguments: object, deadline: float = math.inf) -> Steps[int]:
        """Repeats a call on the member while it returns TRY_AGAIN. At the deadline, the result is TIMEOUT."""
        change = None
        while (status := function(self.number, *arguments)) == library.TRY_AGAIN:
            if time.monotonic() >= deadline:
                return library.TIMEOUT
            if change:
                yield change.number, max(deadline - time.monotonic(), 0)
            change = Ticket()
            if (status := liblock.lock_ticket_await_change(change.number, self.number)) < 0:
                break
        return status
