"""The files through which a program saves and loads the state of a group."""

from __future__ import annotations

import asyncio
import ctypes
import io
import typing

from . import library
from .errors import reworded
from .group_tickets import MemberTicket
from .library import liblock
from .tickets import Steps
from .waiting import run, run_async

CHUNK_BYTES = 256 * 1024


class Transfer:
    """One stream of state. A call that does not complete may have lost bytes, so all later calls fail."""

    def __init__(self, ticket: MemberTicket, task: int) -> None:
        self._ticket, self._task = ticket, task
        self._buffer = ctypes.create_string_buffer(CHUNK_BYTES)
        self.is_intact = True
        self.has_ended = False  # The library has given the transfer up.
        self.written = 0

    def check(self) -> None:
        if self.has_ended or not self.is_intact:
            raise reworded(library.TRANSFER, "the state transfer has broken off; let this exception end the function")

    def begin_call(self) -> None:
        """The caller sets `is_intact` again as its last step."""
        self.check()
        self.is_intact = False

    def _copy(self, function: typing.Callable[..., int], data: object, size: int) -> Steps[int]:
        count = yield from self._ticket.call(function, self._task, data, size)
        if count < 0:
            self.has_ended = True
            self.check()
        return count

    def read(self, size: int) -> Steps[bytes]:
        count = (yield from self._copy(liblock.lock_ticket_read_state, self._buffer, min(size, CHUNK_BYTES))) if size else 0
        return ctypes.string_at(self._buffer, count)

    def write(self, data: memoryview) -> Steps[int]:
        chunk = bytes(data[:CHUNK_BYTES])
        count = (yield from self._copy(liblock.lock_ticket_write_state, chunk, len(chunk))) if chunk else 0
        self.written += count
        return count


class RawStateFile(io.RawIOBase):
    """The program receives this inside a BufferedReader or a BufferedWriter."""

    def __init__(self, transfer: Transfer) -> None:
        self._transfer = transfer

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def readinto(self, buffer: typing.Any) -> int:
        self._transfer.begin_call()
        data = run(self._transfer.read(len(buffer)))
        count = len(data)
        buffer[:count] = data
        self._transfer.is_intact = True
        return count

    def readall(self) -> bytes:
        self._transfer.begin_call()
        data = b"".join(iter(lambda: run(self._transfer.read(CHUNK_BYTES)), b""))
        self._transfer.is_intact = True
        return data

    def write(self, data: typing.Any) -> int:
        self._transfer.begin_call()
        count = run(self._transfer.write(data))
        self._transfer.is_intact = True
        return count


class AsyncStateFile:
    """The file that `save` or `load` receives if it is a coroutine function. Each call lets other tasks run."""

    def __init__(self, transfer: Transfer) -> None:
        self._transfer = transfer

    async def read(self, size: int = -1) -> bytes:
        """Reads `size` bytes, or all if that is negative. It returns fewer only at the end of a complete state."""
        self._transfer.begin_call()
        result = io.BytesIO()
        while result.write(await run_async(self._transfer.read(CHUNK_BYTES if size < 0 else size - result.tell()))):
            await asyncio.sleep(0)
        data = result.getvalue()
        self._transfer.is_intact = True
        return data

    async def write(self, data: bytes) -> None:
        self._transfer.begin_call()
        rest = memoryview(data).cast("B")
        while rest:
            rest = rest[await run_async(self._transfer.write(rest)):]
            await asyncio.sleep(0)
        self._transfer.is_intact = True
