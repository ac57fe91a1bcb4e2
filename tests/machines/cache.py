"""Keeps what is expensive to make in the build folder, for all tests and later runs."""

import fcntl
import hashlib
import shutil
from pathlib import Path

import harness as h

FOLDER = Path(h.BUILD, "machines")


def fingerprint(paths):
    """Changes when one of these files changes."""
    return [(str(path), path.stat().st_size, path.stat().st_mtime_ns) for path in sorted(paths) if path.is_file()]


def cached(name, inputs, make):
    """Returns a folder that `make(folder)` has created. It is made again if `inputs` have changed, and only one is kept.

    Tests that run at the same time wait for each other here."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    folder = FOLDER / f"{name}.{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}"
    with open(FOLDER / f"{name}-lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            for outdated in FOLDER.glob(f"{name}.*"):
                shutil.rmtree(outdated)
            unfinished = FOLDER / f"{name}.unfinished"
            make(unfinished)
            unfinished.rename(folder)
    return folder
