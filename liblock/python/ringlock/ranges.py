"""Byte ranges, and the parts of a request, each of which is a name with an optional range."""

from __future__ import annotations

import operator

from .arguments import encode_name
from .library import RANGE_END

# These are the forms that a program passes.
Range = tuple[int, int | None]
Part = str | bytes | tuple[str | bytes, Range | None]

# These are the checked forms. A part that covers the whole resource is only its name.
Bounds = tuple[int, int]
EncodedPart = bytes | tuple[bytes, Bounds]

WHOLE = (0, RANGE_END)


def bounds_of(range: Range | None) -> Bounds:
    """Checks the numbers here, because ctypes would silently truncate them to 64 bits."""
    if range is None:
        return WHOLE
    if not isinstance(range, (tuple, list)) or len(range) != 2:
        raise TypeError(f"a range must be a pair (start, end), not {range!r}")
    start, end = operator.index(range[0]), RANGE_END if range[1] is None else operator.index(range[1])
    if not 0 <= start < end <= RANGE_END:
        raise ValueError(f"a range (start, end) needs 0 <= start < end < 2**64, but it is {range!r}; "
                         "the end is excluded, and None means the end of the resource")
    return start, end


def encode_part(part: Part, default: Bounds) -> EncodedPart:
    if isinstance(part, tuple):
        if len(part) != 2:
            raise TypeError(f"a name with a range must be a pair (name, (start, end)), not {part!r}")
        name, bounds = encode_name(part[0]), bounds_of(part[1])
    else:
        name, bounds = encode_name(part), default
    return name if bounds == WHOLE else (name, bounds)


def split(part: EncodedPart) -> tuple[bytes, Bounds]:
    return (part, WHOLE) if isinstance(part, bytes) else part


def overlap(one: Bounds, other: Bounds) -> bool:
    return one[0] < other[1] and other[0] < one[1]


def contains(outer: Bounds, inner: Bounds) -> bool:
    return outer[0] <= inner[0] and inner[1] <= outer[1]
