"""Runs on a machine: it holds 100 locks, and competes for one more until it reads a line. It fails if it loses any of them."""

import os
import select
import socket
import sys
from pathlib import Path

import ringlock

name = f"{socket.gethostname()}/{os.getpid()}"
inside, last_token = Path("/share/inside"), Path("/share/token")


def take_turn():
    with ringlock.lock("contended") as held:
        inside.touch(exist_ok=False)
        assert not last_token.exists() or held.token > int(last_token.read_text()), "the fencing token has not risen"
        last_token.write_text(str(held.token))
        inside.unlink()


locks = [ringlock.lock(f"{name}/{number}").acquire() for number in range(100)]
take_turn()
print("held", flush=True)
while not select.select([sys.stdin], [], [], 0.1)[0]:
    take_turn()
take_turn()
sys.exit(sum(not lock.is_held() for lock in locks))
