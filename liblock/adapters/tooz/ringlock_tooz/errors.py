"""Translates the exceptions of Ringlock into those that users of tooz catch."""

import contextlib
from collections.abc import Iterator

import ringlock
import tooz
from tooz import coordination


@contextlib.contextmanager
def translate_errors() -> Iterator[None]:
    try:
        yield
    except ringlock.UnavailableError as error:
        raise coordination.ToozConnectionError(str(error)) from error
    except ringlock.LockError as error:
        raise tooz.ToozError(str(error)) from error
