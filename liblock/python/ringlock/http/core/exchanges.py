"""What the core hands out: exchanges for a transport to carry out, and promises for the program to wait on."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import typing

from .failures import Failure, Reply
from .servers import Server


@dataclasses.dataclass(eq=False)
class Exchange:
    """One attempt at a request. The transport sets `outcome`, at the latest when the time-out has passed."""

    server: Server
    method: str
    path: str
    sent: float  # The clock was read before any byte of the request left.
    timeout: float
    body: Reply | None = None
    secret: str = ""
    needs_new_connection: bool = False
    lines: list[Reply] | None = None  # With a list here, the transport appends each line of the response when it arrives.
    is_cancelled: bool = False
    outcome: Reply | Failure | None = None

    def reply(self) -> Reply:
        if isinstance(self.outcome, Failure):
            raise self.outcome
        assert self.outcome is not None
        return self.outcome


class Promise:
    """A result that is set once. Any thread may read it, and add a waker that does not block."""

    def __init__(self) -> None:
        self.is_settled = False
        self.value: typing.Any = None
        self.wakers: set[typing.Callable[[], object]] = set()

    def settle(self, value: object = None) -> None:
        if not self.is_settled:
            self.value = value
            self.is_settled = True
        for wake in self.wakers.copy():
            with contextlib.suppress(RuntimeError):  # The waiter is awake already, or its event loop is closed.
                wake()


class Call:
    """Something that the program has asked for. `result` receives a value or a Failure."""

    def __init__(self) -> None:
        self.result = Promise()
        self.due = -math.inf  # The machine calls advance() from this time on.
        self.is_finished = False

    def wake(self) -> None:
        self.due = -math.inf

    def finish(self, result: object = None) -> None:
        self.is_finished = True
        self.result.settle(result)

    def advance(self, now: float) -> None:
        """Makes what progress is possible, and sets `due`."""
        raise NotImplementedError

    def end(self, now: float, failure: Failure) -> None:
        """Gives up the call. If it has no result yet, it gets this failure."""
        raise NotImplementedError
