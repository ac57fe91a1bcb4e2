"""The declarations of liblock/ticket.h, which documents each function. None of them calls back into Python."""

from __future__ import annotations

import ctypes
import os
import typing
from ctypes import POINTER, c_char, c_char_p, c_int, c_int32, c_int64, c_size_t, c_uint, c_uint32, c_uint64, c_void_p

NULL_MODE, SHARED, EXCLUSIVE = 0, 3, 5
TRY = 0x1
AGREED, SAFE = 2, 3
SLOTS_MAX, PARTS_MAX, KEEP_SECONDS_MAX, MESSAGE_BYTES_MAX = 65535, 64, 86400, 1 << 20
LEASE_SECONDS_MAX = 600
UNANSWERED_MAX = 128
ID_TEXT_BYTES = 96
RANGE_END = (1 << 64) - 1

# The statuses of a ticket.
PENDING = 1
BUSY, TIMEOUT, CANCELLED, NOT_QUORATE, NO_DAEMON, DAEMON_GONE, LOST, NOT_HELD, INVALID, LIMIT, PERMISSION = range(-1, -12, -1)
VERSION, FORKED, TRY_AGAIN, IN_USE, DEADLOCK, IN_PROGRESS, BROKEN = -12, -14, -16, -20, -23, -24, -27
NOT_FOUND, DIFFERENT, TRANSFER = -25, -28, -29

# The kinds of items.
HOLDER, WAITER, NO_LEADER, PARTICIPANT, SELF, MESSAGE, VIEW = range(7)
MEMBER_VIEW, SAVE, LOAD, RANK, SUPERSEDED, SAVE_FAILED, UNDELIVERABLE, UNKNOWN_OUTCOME, DISCONNECTED = range(7, 16)

# The flags of items.
IS_TRANSITIONAL, IS_QUORATE, IS_SAFE, IS_DIRECT, IS_CONFIRMED, MAY_HAVE_LOST = 1, 2, 4, 8, 16, 32


class Options(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("socket_path", c_char_p), ("command", c_char_p), ("answer_timeout_ms", c_int),
                ("query_only", c_int), ("quorum_now", c_int), ("unused", c_int), ("no_thread", c_int), ("silence_ms", c_int),
                ("no_rights", c_int), ("lease_ms", c_int64), ("preferred_lease_ms", c_int64)]


class Range(ctypes.Structure):
    _fields_ = [("start", c_uint64), ("end", c_uint64)]


class Request(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("lockspace", c_char_p), ("name", c_char_p), ("name_len", c_size_t), ("mode", c_int),
                ("flags", c_uint), ("owner", c_uint64), ("patience_ms", c_uint), ("notify", c_void_p), ("notify_arg", c_void_p),
                ("stop", c_void_p), ("slots", c_uint), ("unused", c_uint), ("range", POINTER(Range)), ("notify_range", c_void_p)]


class Barrier(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("lockspace", c_char_p), ("name", c_char_p), ("name_len", c_size_t), ("parties", c_uint),
                ("unit", c_int), ("on_death", c_int), ("flags", c_uint), ("patience_ms", c_uint)]


class MemberOptions(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("socket_path", c_char_p), ("name", c_char_p), ("answer_timeout_ms", c_uint),
                ("transfer_timeout_ms", c_uint), ("rejoin", c_int), ("shares_state", c_int), ("ranks_state", c_int),
                ("unused", c_int), ("stored", c_int), ("give_up_after_ms", c_uint)]


class MemberId(ctypes.Structure):
    _fields_ = [("node", c_uint32), ("incarnation", c_uint64), ("number", c_uint64)]


class ViewId(ctypes.Structure):
    _fields_ = [("sequence", c_uint64), ("representative", c_uint32), ("nonce", c_uint64), ("number", c_uint64),
                ("retry", c_uint64)]


class Item(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("kind", c_int), ("mode", c_int), ("node", c_uint32), ("pid", c_uint32), ("uid", c_uint32),
                ("since", c_uint32), ("token", c_uint64), ("data_len", c_size_t), ("range", Range), ("member", MemberId),
                ("number", c_uint64), ("flags", c_uint64)]
    data: bytes


class Process(ctypes.Structure):
    _fields_ = [("node", c_uint32), ("pid", c_uint32), ("change", c_int32), ("name", c_char * 68)]


class View(ctypes.Structure):
    _fields_ = [("id", ViewId), ("epoch", c_uint64), ("messages", c_uint64), ("cause", c_int)]


class Peer(ctypes.Structure):
    _fields_ = [("id", MemberId), ("process", Process), ("side", c_uint32), ("shares_state", c_int32)]


_TICKET = c_size_t
_BYTES = (c_char_p, c_size_t)
_FUNCTIONS: dict[str, tuple[object, tuple[object, ...]]] = {
    "lock_strerror": (c_char_p, (c_int,)),
    "lock_ticket_new": (_TICKET, ()),
    "lock_ticket_obstacle": (c_int, (_TICKET,)),
    "lock_ticket_advice": (c_size_t, (_TICKET, *_BYTES)),
    "lock_ticket_end": (c_int, (_TICKET,)),
    "lock_ticket_abort": (c_int, (_TICKET,)),
    "lock_ticket_release_sent": (c_int, (_TICKET,)),
    "lock_ticket_free": (None, (_TICKET,)),
    "lock_ticket_connect": (c_int, (_TICKET, _TICKET, POINTER(Options))),
    "lock_ticket_lease_ms": (c_uint64, (_TICKET,)),
    "lock_ticket_close": (None, (_TICKET,)),
    "lock_ticket_stopped": (None, (_TICKET,)),
    "lock_ticket_acquire": (c_int, (_TICKET, _TICKET, POINTER(Request), c_size_t, c_uint64)),
    "lock_ticket_share": (c_int, (_TICKET, _TICKET)),
    "lock_ticket_keep": (c_int, (_TICKET, _TICKET, c_uint)),
    "lock_ticket_token": (c_uint64, (_TICKET, c_size_t)),
    "lock_ticket_valid_for_ns": (c_uint64, (_TICKET,)),
    "lock_ticket_revocation": (c_size_t, (_TICKET, *_BYTES)),
    "lock_ticket_read": (c_int, (_TICKET, POINTER(Item), *_BYTES)),
    "lock_ticket_arrive": (c_int, (_TICKET, _TICKET, POINTER(Barrier), *_BYTES)),
    "lock_ticket_show": (c_int, (_TICKET, _TICKET, c_char_p, *_BYTES)),
    "lock_ticket_confirm_busy": (c_int, (_TICKET, _TICKET, c_char_p, *_BYTES)),
    "lock_ticket_find_leader": (c_int, (_TICKET, _TICKET, c_char_p, *_BYTES)),
    "lock_ticket_watch_leader": (c_int, (_TICKET, _TICKET, c_char_p, *_BYTES)),
    "lock_ticket_enter_group": (c_int, (_TICKET, _TICKET, c_char_p, c_char_p, c_char_p)),
    "lock_ticket_send": (c_int, (_TICKET, c_int, *_BYTES)),
    "lock_ticket_quorate": (c_int, (_TICKET,)),
    "lock_ticket_has_unsent": (c_int, (_TICKET,)),
    "lock_ticket_enter_member": (c_int, (_TICKET, _TICKET, c_char_p, POINTER(MemberOptions))),
    "lock_ticket_member_self": (c_int, (_TICKET, POINTER(MemberId))),
    "lock_ticket_member_send": (c_int, (_TICKET, POINTER(MemberId), c_int, *_BYTES, POINTER(c_uint64))),
    "lock_ticket_await_change": (c_int, (_TICKET, _TICKET)),
    "lock_ticket_read_state": (c_int, (_TICKET, c_uint64, *_BYTES)),
    "lock_ticket_write_state": (c_int, (_TICKET, c_uint64, *_BYTES)),
    "lock_ticket_finish_task": (c_int, (_TICKET, c_int, c_uint64, c_int, c_uint64)),
    "lock_group_member_id_text": (c_size_t, (POINTER(MemberId), *_BYTES)),
    "lock_group_view_id_text": (c_size_t, (POINTER(ViewId), *_BYTES)),
    "lock_ticket_open_channel": (c_int, (_TICKET,)),
    "lock_ticket_subscribe": (c_int, (_TICKET, _TICKET)),
    "lock_ticket_next": (_TICKET, (_TICKET,)),
}


class Missing:
    """Takes the place of a library that cannot be loaded, because a program that uses HTTP needs none."""

    def __init__(self, message: str) -> None:
        self._message = message

    def __getattr__(self, name: str) -> typing.NoReturn:
        raise (ImportError if name.startswith("lock_") else AttributeError)(vars(self).get("_message"))


def _load() -> ctypes.CDLL:
    bundled = os.path.join(os.path.dirname(__file__), "liblock.so.0")
    path = os.environ.get("RINGLOCK_LIBRARY") or (bundled if os.path.exists(bundled) else "liblock.so.0")
    try:
        # Only the wait releases the GIL. Beside a busy thread, getting it back takes longer than any of the other calls.
        library = ctypes.PyDLL(path)
        setattr(library, "lock_ticket_wait", ctypes.CFUNCTYPE(c_int, _TICKET, c_uint)(("lock_ticket_wait", library)))
        for name, (result, arguments) in _FUNCTIONS.items():
            function = getattr(library, name)
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        advice = "Install the package liblock0 in version 0.11.0 or later, or set RINGLOCK_LIBRARY to the path of the library."
        if os.environ.get("RINGLOCK_LIBRARY"):
            raise ImportError(f"{error}. {advice}") from None
        return typing.cast(ctypes.CDLL, Missing(
            f"A connection to a local daemon needs liblock: {error}. {advice} To use HTTP instead, pass url= to Client, or set "
            "RINGLOCK_URL on a machine that is not a node or an agent."))
    return library


liblock = _load()
is_missing = isinstance(liblock, Missing)
