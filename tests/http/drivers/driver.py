"""Drives the Python package for the counter test. tests/http/client_drivers.py describes the commands."""

import sys
from pathlib import Path

import ringlock

client = ringlock.Client()
for line in sys.stdin:
    command, *words = line.split()
    try:
        if command == "take":
            held = client.lock(words[1]).acquire()
            result = held.token
        elif command == "valid":
            result = int(held.valid_for * 1000)
        elif command == "release":
            held.release()
            result = "ok"
        elif held.valid_for > 0:
            result = int(Path(words[0]).read_text()) + 1
            Path(words[0]).write_text(str(result))
        else:
            result = "error lost"
    except ringlock.LockError:
        result = "error lost"
    print(result, flush=True)
