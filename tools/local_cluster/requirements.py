"""Checks that this machine has what a test or a benchmark needs."""

import importlib.util
import os
import shutil
import sys
import unittest

INSTALL = "run tools/install-deps --ci"


class Unavailable(unittest.SkipTest):
    """This machine lacks something that the test needs. pytest skips the test, and reports the message."""


def require_programs(*names: str, remedy: str = INSTALL) -> None:
    if missing := [name for name in names if shutil.which(name) is None]:
        raise Unavailable(f"PATH has no {', '.join(missing)}; {remedy}")


def require_modules(*names: str) -> None:
    if missing := [name for name in names if importlib.util.find_spec(name) is None]:
        raise Unavailable(f"{sys.executable} has no {', '.join(missing)}; {INSTALL}")


def require_files(*paths: str) -> None:
    if missing := [path for path in paths if not os.path.exists(path)]:
        raise Unavailable(f"there is no {', '.join(missing)}; {INSTALL}")


def is_real_root() -> bool:
    """Whether this process can become other users, which the root of a one-user namespace cannot."""
    with open("/proc/self/uid_map", encoding="ascii") as file:
        return os.geteuid() == 0 and int(file.read().split()[2]) > 1


def require_root(why: str) -> None:
    if not is_real_root():
        raise Unavailable(f"the test needs root, {why}")
