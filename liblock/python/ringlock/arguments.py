"""Checks and conversions of the arguments that several calls share."""

from __future__ import annotations

import datetime
import enum
import fractions
import math

from . import library
from .errors import LockError

Timeout = float | datetime.timedelta | None


class Default(enum.Enum):
    """Marks an omitted time-out, because None means that there is no limit."""
    TIMEOUT = enum.auto()


def seconds_of(timeout: Timeout) -> float:
    """Returns a number from 0 to infinity. True and False mean what they mean to threading.Lock.acquire()."""
    if timeout is None or timeout is True:
        return math.inf
    if isinstance(timeout, datetime.timedelta):
        timeout = timeout.total_seconds()
    if not hasattr(timeout, "__float__"):
        raise TypeError(f"a time must be a number of seconds, a timedelta or None, not {timeout!r}")
    if timeout != timeout:
        raise ValueError("a time must not be NaN; use None to wait without a limit")
    return float(max(timeout, 0)) if timeout < 1e18 else math.inf


def lease_milliseconds(lease: float | datetime.timedelta | None) -> int:
    """Rounds up, so that no lease is shortened. Only None gives 0, which asks for no particular lease."""
    if lease is None:
        return 0
    seconds = lease.total_seconds() if isinstance(lease, datetime.timedelta) else lease
    if isinstance(seconds, bool) or not hasattr(seconds, "__float__"):
        raise TypeError(f"a lease must be a number of seconds, a timedelta or None, not {lease!r}")
    if not 0 <= seconds <= library.LEASE_SECONDS_MAX:
        raise ValueError(f"a lease must be from 0 to {library.LEASE_SECONDS_MAX} seconds, not {lease!r}; "
                         "use None for the node's lease")
    # In binary arithmetic, 4.03 s would become 4031 ms and exceed a limit of 4030 ms.
    return max(math.ceil(fractions.Fraction(repr(float(seconds))) * 1000), 1)


def encode_name(name: str | bytes) -> bytes:
    """The library checks the length."""
    if not isinstance(name, (str, bytes)):
        raise TypeError(f"a name must be str or bytes, not {type(name).__name__}")
    return name.encode() if isinstance(name, str) else name


def encode_message(data: bytes) -> bytes:
    data = bytes(memoryview(data))
    if len(data) > library.MESSAGE_BYTES_MAX:
        raise ValueError(f"a message can have at most {library.MESSAGE_BYTES_MAX} bytes, but this one has {len(data)}")
    return data


def encode_text(text: str, what: str) -> bytes:
    """Encodes a text that the library takes as a C string."""
    if not isinstance(text, str):
        raise TypeError(f"{what} must be str, not {type(text).__name__}")
    if "\0" in text:
        raise LockError(library.INVALID, f"{what} must not contain a NUL character")
    return text.encode()
