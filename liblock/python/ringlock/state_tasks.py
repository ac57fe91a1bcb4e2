"""Runs a program's save, load and rank functions, and reports their outcome to the library.

A success is reported last, so whatever interrupts a task makes it fail or time out."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
import io
import logging
import threading
import typing

from . import library
from .errors import TransferError
from .group_tickets import MemberTicket
from .library import liblock
from .member_events import Side, side_of
from .state_files import CHUNK_BYTES, AsyncStateFile, RawStateFile, Transfer

# The argument is a binary file, or an AsyncStateFile for a coroutine function.
StateFunction = typing.Callable[[typing.Any], object]
RankFunction = typing.Callable[[Side], int | typing.Awaitable[int]]

# A task that runs in the background. Its result is the exception that receive() must raise.
Job = concurrent.futures.Future[BaseException | None]

# An event loop keeps only weak references to its tasks.
_running: set[asyncio.Task[None]] = set()


class StateTask:
    name: str

    def __init__(self, ticket: MemberTicket, item: library.Item) -> None:
        self._ticket, self._kind, self._number = ticket, item.kind, item.number

    def _argument(self, is_async: bool) -> object:
        raise NotImplementedError

    def _complete(self, result: object) -> None:
        raise NotImplementedError

    def _absorb(self, error: Exception) -> bool:
        """Returns True if the member continues, so that receive() must not raise the error."""
        return False

    def _running_in(self, runner: object) -> typing.ContextManager[None]:
        return contextlib.nullcontext()

    def _finish(self, succeeded: bool, rank: int = 0) -> None:
        liblock.lock_ticket_finish_task(self._ticket.number, self._kind, self._number, succeeded, rank)

    def _returned(self, result: object) -> None:
        if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
            if inspect.iscoroutine(result):
                result.close()
            raise TypeError(f"{self.name} returned {type(result).__name__} instead of doing its work; pass a plain function, or "
                            "pass an `async def` and use receive_async()")
        self._complete(result)

    def _failed(self, error: BaseException) -> None:
        is_absorbed = isinstance(error, Exception) and self._absorb(error)
        self._finish(False)
        if is_absorbed:
            return
        if isinstance(error, (StopIteration, StopAsyncIteration)):  # It would silently end a loop over the member.
            raise RuntimeError(f"{self.name} raised {type(error).__name__}") from error
        raise error

    def log(self, error: BaseException | None) -> None:
        if error is not None:
            logging.getLogger("ringlock").error("%s has failed in the group %r", self.name, self._ticket.group, exc_info=error)

    def run(self, function: StateFunction) -> None:
        try:
            with self._running_in(None):
                self._returned(function(self._argument(False)))
        except BaseException as error:
            self._failed(error)

    async def _run_async(self, function: typing.Callable[[object], typing.Awaitable[object]]) -> None:
        try:
            with self._running_in(asyncio.current_task()):
                self._returned(await function(self._argument(True)))
        except BaseException as error:
            self._failed(error)

    def start(self, function: StateFunction) -> Job:
        """Runs a coroutine function in a new task, and any other in a new thread. A pool could fill up with donors that
        wait for joiners in the same process."""
        job: Job = concurrent.futures.Future()
        job.set_running_or_notify_cancel()  # Cancelling a wait for the job now has no effect on it.

        def in_thread() -> None:
            try:
                self.run(function)
            except BaseException as error:
                job.set_result(error)
            else:
                job.set_result(None)

        def task_done(task: asyncio.Task[None]) -> None:
            _running.discard(task)
            job.set_result(None if task.cancelled() else task.exception())

        if inspect.iscoroutinefunction(function):
            task = asyncio.get_running_loop().create_task(self._run_async(function))
            _running.add(task)
            task.add_done_callback(task_done)
        else:
            context = contextvars.copy_context()
            threading.Thread(target=context.run, args=[in_thread], name=f"ringlock {self.name}", daemon=True).start()
        return job


class SaveTask(StateTask):
    name = "save"

    def __init__(self, ticket: MemberTicket, item: library.Item, errors: list[Exception]) -> None:
        """A failure replaces the contents of `errors`, for the event that reports it."""
        super().__init__(ticket, item)
        self._transfer, self._errors = Transfer(ticket, item.number), errors
        self._file = io.BufferedWriter(RawStateFile(self._transfer), CHUNK_BYTES)

    @contextlib.contextmanager
    def _running_in(self, runner: object) -> typing.Iterator[None]:
        entry = self._number, threading.get_ident(), runner
        try:
            self._ticket.saves.add(entry)
            yield
        finally:
            self._ticket.saves.discard(entry)

    def _argument(self, is_async: bool) -> object:
        return AsyncStateFile(self._transfer) if is_async else self._file

    def _complete(self, result: object) -> None:
        if callable(result):
            self.start(result)
            return
        self._file.close()
        self._transfer.check()
        if not (self._transfer.written or result is None or result == 0):
            raise TypeError(f"save returned {type(result).__name__} and wrote nothing; write the state to its file")
        self._finish(True)

    def _absorb(self, error: Exception) -> bool:
        if not self._transfer.has_ended:
            self._errors[:] = [error]
        if not (self._transfer.has_ended and isinstance(error, TransferError)):
            self.log(error)
        return True

    def _finish(self, succeeded: bool, rank: int = 0) -> None:
        super()._finish(succeeded)
        self._file.raw.close()  # Garbage collection would otherwise flush the buffer.


class LoadTask(StateTask):
    name = "load"

    def __init__(self, ticket: MemberTicket, item: library.Item) -> None:
        super().__init__(ticket, item)
        self._transfer = Transfer(ticket, item.number)

    def _argument(self, is_async: bool) -> object:
        return AsyncStateFile(self._transfer) if is_async else io.BufferedReader(RawStateFile(self._transfer), CHUNK_BYTES)

    def _complete(self, result: object) -> None:
        self._transfer.check()
        self._finish(True)

    def _absorb(self, error: Exception) -> bool:
        if self._transfer.has_ended and not isinstance(error, TransferError):
            self.log(error)
        return self._transfer.has_ended


class RankTask(StateTask):
    name = "rank"

    def __init__(self, ticket: MemberTicket, item: library.Item) -> None:
        super().__init__(ticket, item)
        self._side = side_of(item)

    def _argument(self, is_async: bool) -> object:
        return self._side

    def _complete(self, result: object) -> None:
        if not isinstance(result, int):
            raise TypeError(f"rank must return an int, not {type(result).__name__}")
        if not 0 <= result < 1 << 64:
            raise ValueError(f"a rank must be from 0 to 2**64 - 1, not {result}")
        self._finish(True, result)
