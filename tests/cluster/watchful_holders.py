"""Programs that hold a lock through the C library, print "held", and print "lost" as soon as they learn of its loss."""

import os
import sys

import harness as h

HOLDER = os.path.join(h.BUILD, "tests/cluster/watchful_holder")
PYTHON = """import ringlock, sys
held = ringlock.Client(lease=int(sys.argv[2]) / 1000).lock(sys.argv[1]).acquire()
print("held", flush=True)
held.lost.wait()
print("lost", flush=True)
input()"""

# Only the guard's SIGKILL ends this job. The second process reports when it is gone.
JOB = """"$0" run "$1" --lease "$2"ms --grace 1s -- sh -c 'trap "" TERM; echo $$; exec sleep 1000' | {
read -r job; echo held; while [ -e /proc/$job/exe ]; do sleep 0.02; done; echo lost; }"""


def commands(lease_ms: int) -> dict[str, list[str]]:
    """Each program takes the lock that has its name."""
    return {"lost_token": [HOLDER, "lost_token", str(lease_ms), "token"],
            "lock_lost_fd": [HOLDER, "lock_lost_fd", str(lease_ms), "descriptor"],
            "python": [sys.executable, "-c", PYTHON, "python", str(lease_ms)],
            "lockctl": ["sh", "-c", JOB, h.LOCKCTL, "lockctl", str(lease_ms)]}


VARIABLES = {"RINGLOCK_LIBRARY": os.path.join(h.BUILD, "liblock/liblock.so"), "PYTHONDONTWRITEBYTECODE": "1",
             "PYTHONPATH": os.path.join(h.ROOT, "liblock/python")}
