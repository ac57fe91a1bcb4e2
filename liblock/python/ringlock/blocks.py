"""Connects the end of a `with` block to the grant that its beginning received.

Python tells __exit__ nothing about the block, and an exception from a signal handler can arrive before its first line.
But a `with` statement looks up __exit__ before it calls __enter__, and keeps the result until the block has ended. So
__exit__ is a descriptor here, which returns a new callable for each block:

- __enter__ finds that callable by the frame that they share, and gives it the grant.
- When the statement drops the callable, its finalizer releases the grant. No bytecode is involved, so no exception can
  prevent that."""

from __future__ import annotations

import functools
import typing
import weakref
from types import FrameType

from .statements import caller, callers, is_entering
from .tickets import FINALIZER

Grant = typing.TypeVar("Grant")


class Block:
    """One execution of a `with` statement. ExitStack looks up __exit__ in the same order, and has blocks too."""

    grant: typing.Any = None

    def __init__(self, manager: object, frame: FrameType | None) -> None:
        self.manager, self.key = manager, id(frame)
        self.is_statement = manager is not None and frame is not None and is_entering(frame)

    def take_grant(self, manager: object) -> typing.Any:
        """Returns the grant once. It returns None if __enter__ was not called for this block."""
        grant, self.grant = self.grant, None
        return grant if manager is self.manager else None


class ExitCall(functools.partial):  # type: ignore[type-arg]
    """The callable of one block. No Python frame refers to it, so a traceback cannot keep it alive."""

    finalize: typing.Callable[[], object] = int
    __del__ = FINALIZER


# The callables whose __enter__ comes next, by the address of their frame. An entry keeps its frame, so that the address is
# not used again.
_unpaired: dict[int, tuple[weakref.ref[ExitCall], Block, FrameType | None]] = {}


class Exit:
    """The descriptor for __exit__ or __aexit__. Its function takes the block, the context manager and the exception."""

    def __init__(self, function: typing.Callable[..., object]) -> None:
        self._function = function

    def __get__(self, manager: object, _: object = None) -> ExitCall:
        frame = caller()
        block = Block(manager, frame)
        call = ExitCall(self._function, block) if manager is None else ExitCall(self._function, block, manager)
        if block.is_statement or (manager is None and frame and frame.f_code.co_name in _PAIRING_FUNCTIONS):
            _unpaired[block.key] = weakref.ref(call, functools.partial(_unpaired.pop, block.key)), block, frame
        return call


# These functions of contextlib and unittest imitate a `with` statement.
_PAIRING_FUNCTIONS = ("enter_context", "enter_async_context", "_enter_context", "enterAsyncContext")


def pair(frame: FrameType | None, manager: object, grant: object, release: typing.Callable[[], object]) -> bool:
    """Gives the grant to the block that this frame is entering. Returns False if __enter__ was called directly."""
    entry = _unpaired.pop(id(frame), None)
    if entry is None or entry[1].manager not in (None, manager):
        return False
    call, block, _ = entry
    block.manager, block.grant = manager, grant
    if block.is_statement:
        setattr(call(), "finalize", release)
    return True


class DirectEntries(typing.Generic[Grant]):
    """The grants of one lock object whose __enter__ was called directly, usually by a class that wraps it."""

    def __init__(self) -> None:
        self._frames: dict[Grant, list[FrameType]] = {}
        self._unmatched_exits: list[None] = []

    def __reduce__(self) -> tuple[object, ...]:
        return DirectEntries, ()

    def add(self, grant: Grant, frames: list[FrameType]) -> None:
        self._frames[grant] = frames

    def discard(self, grant: Grant) -> None:
        self._frames.pop(grant, None)

    def take(self, frame: FrameType | None) -> list[Grant]:
        """Returns the latest grant that shares the nearest caller with this exit.

        If there is none, any choice could release the grant of a running block. Then the grants are returned together when
        all their blocks have ended."""
        entries = [*self._frames.copy().items()][::-1]
        if not entries:
            raise RuntimeError("__exit__ was called without a matching __enter__")
        taken = self._nearest(entries, frame)
        if taken:
            self.discard(taken[0])
        else:
            self._unmatched_exits.append(None)
        rest = [*self._frames]
        if rest and len(self._unmatched_exits) >= len(rest):
            del self._unmatched_exits[:len(rest)]
            taken += [grant for grant in rest if self._frames.pop(grant, None) is not None]
        return taken

    @staticmethod
    def _nearest(entries: list[tuple[Grant, list[FrameType]]], frame: FrameType | None) -> list[Grant]:
        for candidate in callers(frame):
            for grant, frames in entries:
                if candidate in frames:
                    return [grant]
        return []
