"""Starts the program of held_locks.cc."""

import contextlib
import os
import subprocess
from typing import Iterator

from local_cluster.programs import BUILD
from local_cluster.waiting import check


@contextlib.contextmanager
def held_locks(first_line: str, *arguments: object, user: int | None = None) -> Iterator["subprocess.Popen[str]"]:
    """Waits for the program's first line, and kills the program at the end."""
    command = [os.path.join(BUILD, "tests/bench/held_locks"), *map(str, arguments)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, user=user) as process:
        try:
            check(process.stdout is not None and process.stdout.readline().strip() == first_line, "the load did not start")
            yield process
        finally:
            process.kill()
