"""Finds out which `with` statement a call belongs to, and which thread or task runs it."""

from __future__ import annotations

import asyncio
import inspect
import opcode
import sys
import threading
import typing
from types import FrameType

ENTER_METHODS = ("__enter__", "__aenter__")
_GENERATOR = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
# A `with` statement begins with one of the first instructions. Only the second kind follows until its block is entered.
_BEGINS_WITH = {opcode.opmap.get(name) for name in ("BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL")}
_CONTINUES_WITH = {opcode.opmap.get(name) for name in (
    "CACHE", "EXTENDED_ARG", "CALL", "GET_AWAITABLE", "PUSH_NULL", "LOAD_CONST", "LOAD_COMMON_CONSTANT", "SEND")}


def caller() -> FrameType | None:
    """Returns the frame that called the calling function, or None if it was called from C alone."""
    try:
        return sys._getframe(2)
    except ValueError:
        return None


def callers(frame: FrameType | None) -> list[FrameType]:
    frames = []
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


def is_entering(frame: FrameType) -> bool:
    """Returns whether the frame is at the start of a `with` statement."""
    code, offset = frame.f_code.co_code, frame.f_lasti
    while offset > 0 and code[offset] in _CONTINUES_WITH:
        offset -= 2
    return code[offset] in _BEGINS_WITH


def is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & _GENERATOR)


def statement_of(frame: FrameType | None) -> FrameType | None:
    """Returns the frame of the `with` statement that decides when the block ends, or None if there is no such statement.

    It looks through context managers that wrap the lock, such as those made with @contextmanager."""
    found = None
    while frame is not None:
        if is_entering(frame):
            found = frame
            if not (is_generator(frame) and frame.f_back and frame.f_back.f_code.co_name in ENTER_METHODS):
                break
        elif frame.f_code.co_name not in ENTER_METHODS:
            break
        frame = frame.f_back
    return found


def current_thread() -> typing.Hashable:
    """Returns the running greenlet or the number of the thread. Patching by gevent or eventlet does not change the answer."""
    get_current = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    if get_current and get_current().parent is not None:
        return typing.cast(typing.Hashable, get_current())
    return threading.get_native_id()


def current_task() -> typing.Hashable:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


class Requester:
    """Identifies the owner and the waiter of a request, for deadlock detection (docs/reference/python.md, "Deadlocks").

    Addresses are safe as numbers here, because an object that owns a `with` block outlives the block."""

    def __init__(self, runner: object, statement: FrameType | None = None) -> None:
        self.generator = statement if statement and is_generator(statement) else None
        self.waiter = 2 * runner + 1 if isinstance(runner, int) else id(runner) if runner is not None else 0
        self.owner = id(self.generator) if self.generator else self.waiter if statement else 0
