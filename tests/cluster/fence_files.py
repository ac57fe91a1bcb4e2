"""Writes to ranges of the resource "disk" through a fence file, with the current library."""

import ctypes
import os

import harness as h

STALE, WRITE = -19, 2  # LOCK_ERROR_STALE, LOCK_FENCE_WRITE


def enter_ranges(path: str, *writes: tuple[int, int, int], create: bool = False) -> list[int]:
    """Presents each start, end and token, and returns the results."""
    library, fence = ctypes.CDLL(os.path.join(h.BUILD, "liblock", "liblock.so")), ctypes.c_void_p()
    if create:
        h.check(library.lock_fence_create(os.fsencode(path), 16) == 0, f"{path} is created")
    h.check(library.lock_fence_open(os.fsencode(path), 0, ctypes.byref(fence)) == 0, f"{path} opens")
    entered, codes = ctypes.create_string_buffer(256), []
    for write in writes:
        start, end, token = map(ctypes.c_uint64, write)
        codes.append(library.lock_fence_enter_range(fence, None, b"disk", ctypes.c_size_t(4), start, end, WRITE, token, 0,
                                                    entered))
        if codes[-1] == 0:
            library.lock_fence_leave(fence, entered)
    library.lock_fence_close(fence)
    return codes
