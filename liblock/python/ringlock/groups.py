"""Process groups, whose members receive the same messages and views in the same order."""

from __future__ import annotations

import ctypes
import math
import time
import typing

from . import library
from .arguments import Timeout, encode_message, encode_text, seconds_of
from .errors import reworded
from .group_tickets import GroupTicket
from .library import liblock
from .session import Connectable
from .tickets import Steps
from .waiting import run, run_async

_SEND_RETRY_INTERVAL = 0.002


class Member(typing.NamedTuple):
    node: int
    pid: int
    name: str


class _MessageFields(typing.NamedTuple):
    data: bytes
    node: int


class Message(_MessageFields):
    """A message and the node of its sender. The marks are not elements of the tuple, because programs unpack it."""

    transitional = False  # The view was breaking up, so other members may never receive the message, even if it is safe.
    quorate = True  # The ring was known to have a quorum.


class View(typing.NamedTuple):
    """The members from this point in the order on, and how they have changed."""
    members: tuple[Member, ...]
    joined: tuple[Member, ...]
    left: tuple[Member, ...]


def _view_of(data: bytes) -> View:
    size = ctypes.sizeof(library.Process)
    processes = [library.Process.from_buffer_copy(data, offset) for offset in range(0, len(data), size)]

    def members(*changes: int) -> tuple[Member, ...]:
        return tuple(Member(one.node, one.pid, one.name.decode(errors="replace")) for one in processes if one.change in changes)

    return View(members(0, 1), members(1), members(-1))


def _message_of(item: library.Item) -> Message:
    message = Message(item.data, item.node)
    message.transitional, message.quorate = bool(item.flags & library.IS_TRANSITIONAL), bool(item.flags & library.IS_QUORATE)
    return message


class Group:
    """This process as a member of a group. It joins when it is created, and `with` or `async with` waits for the join."""

    view: View | None = None  # The last view that was received.

    def __init__(self, client: Connectable, name: str, member: str | None) -> None:
        self._client, self.name, self._ticket = client, name, GroupTicket(name)
        session, label = client._local_session("groups"), None if member is None else encode_text(member, "the name of a member")
        session.check_open()
        status = liblock.lock_ticket_enter_group(self._ticket.number, session.client, session.socket_path(),
                                                 encode_text(name, "the name of a group"), label)
        session.check_open()
        if status < 0:
            raise self._ticket.error(status)

    @property
    def quorate(self) -> bool:
        """Whether the ring is known to have a quorum now."""
        return bool(liblock.lock_ticket_quorate(self._ticket.number))

    def _send(self, data: bytes, safe: bool, timeout: Timeout) -> Steps[None]:
        data, deadline = encode_message(data), time.monotonic() + seconds_of(timeout)
        while status := liblock.lock_ticket_send(self._ticket.number, library.SAFE if safe else library.AGREED, data, len(data)):
            if status != library.TRY_AGAIN:
                raise self._ticket.error(status)
            if time.monotonic() >= deadline:
                raise reworded(library.TIMEOUT, "there was no room for the message in time; check that all members, including "
                                                "this one, receive their messages. To send data without receiving it, use the "
                                                "direct messages or the state transfer of Client.member()")
            yield 0, _SEND_RETRY_INTERVAL

    def send(self, data: bytes, *, safe: bool = False, timeout: Timeout = 30) -> None:
        """Sends a message to all members, including this one. All nodes have a `safe` message, unless it is marked."""
        run(self._send(data, safe, timeout))

    async def send_async(self, data: bytes, *, safe: bool = False, timeout: Timeout = 30) -> None:
        await run_async(self._send(data, safe, timeout))

    def _event(self, item: library.Item | int, end: type[Exception] | None = None) -> Message | View:
        if item == library.TIMEOUT:
            raise reworded(library.TIMEOUT, "no message or view arrived in time")
        if end and item == library.CANCELLED:
            raise end
        if isinstance(item, int):
            raise self._ticket.error(item)
        if item.kind == library.MESSAGE:
            return _message_of(item)
        view = self.view = _view_of(item.data)
        return view

    def receive(self, timeout: Timeout = None) -> Message | View:
        """Returns the next message or view. The first is the view in which this process joins."""
        return self._event(run(self._ticket.next_item(time.monotonic() + seconds_of(timeout))))

    async def receive_async(self, timeout: Timeout = None) -> Message | View:
        return self._event(await run_async(self._ticket.next_item(time.monotonic() + seconds_of(timeout))))

    def __iter__(self) -> Group:
        return self

    def __next__(self) -> Message | View:
        return self._event(run(self._ticket.next_item(math.inf)), StopIteration)

    def __aiter__(self) -> Group:
        return self

    async def __anext__(self) -> Message | View:
        return self._event(await run_async(self._ticket.next_item(math.inf)), StopAsyncIteration)

    def _await_join(self) -> Steps[Group]:
        if self.view is None and (status := (yield from self._ticket.outcome(library.PENDING, self._client._answer_deadline()))):
            self._ticket.end()
            raise self._ticket.error(status)
        return self

    def _leave(self, raised: BaseException | None = None) -> Steps[None]:
        return self._ticket.leave(self._client._answer_deadline(), raised)

    def close(self) -> None:
        """Leaves the group after the messages that were sent, and ends all loops over it. Raises if some may be unsent."""
        run(self._leave())

    def __enter__(self) -> Group:
        return run(self._await_join())

    def __exit__(self, _kind: object = None, raised: BaseException | None = None, *_: object) -> None:
        run(self._leave(raised))

    async def __aenter__(self) -> Group:
        return await run_async(self._await_join())

    async def __aexit__(self, _kind: object = None, raised: BaseException | None = None, *_: object) -> None:
        await run_async(self._leave(raised))
