"""Holds a lock during a test, and checks that it is never lost."""

import contextlib
import subprocess

from local_cluster.daemon import prefer
from local_cluster.programs import LOCKCTL
from local_cluster.waiting import DEADLINE, check


@contextlib.contextmanager
def holder(cluster, node, name):
    """Holds the lock with `lockctl run` for the length of the `with`, which fails if the lock was lost."""
    command = [LOCKCTL, "--socket", cluster.socket(node), "run", name, "--", "sh", "-c", "echo held; cat"]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
    try:
        prefer(process.pid)  # It would lose the lock if it got no processor time to renew the lease.
        check(process.stdout.readline() == "held\n", "the lock is granted")
        yield
        check(process.poll() is None, f"the holder of {name} ended with {process.poll()}")
        process.stdin.close()
        check(process.wait(timeout=DEADLINE) == 0, f"the holder of {name} ended with {process.returncode}")
    finally:
        process.kill()
        process.wait()
        process.stdout.close()
