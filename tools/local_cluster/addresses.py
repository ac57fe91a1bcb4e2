"""Gives each cluster a loopback address of its own, so that the port of a stopped daemon stays free."""

import contextlib
import errno
import random
import socket

from .waiting import Failure

PORT = 7000  # On a loopback address, node N uses this port plus N.
ATTEMPTS = 1000


def claim_loopback_address(count: int) -> socket.socket:
    """Finds an address at which the ports of nodes 1 to `count` are free. The returned socket reserves it while it is open."""
    for _ in range(ATTEMPTS):
        host = "127." + ".".join(str(random.SystemRandom().randint(1, 254)) for _ in range(3))
        with contextlib.ExitStack() as stack:
            probes = [stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)) for _ in range(count + 1)]
            try:
                for port, probe in enumerate(probes, PORT):
                    probe.bind((host, port))
                return probes[0].dup()
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
    raise Failure("found no free loopback address")
