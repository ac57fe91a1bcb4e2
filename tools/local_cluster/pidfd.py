"""Refers to a process by a file descriptor, which stays valid when its ID is reused.

Portable builds of Python lack os.pidfd_open() and signal.pidfd_send_signal(), so this module makes the system calls."""

import ctypes
import os

SYS_PIDFD_SEND_SIGNAL = 424
SYS_PIDFD_OPEN = 434


def _system_call(*arguments: int) -> int:
    result: int = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_process(pid: int) -> int:
    """Raises ProcessLookupError if there is no such process."""
    return _system_call(SYS_PIDFD_OPEN, pid, 0)


def send_signal(process: int, signal: int) -> None:
    _system_call(SYS_PIDFD_SEND_SIGNAL, process, signal, 0, 0)
