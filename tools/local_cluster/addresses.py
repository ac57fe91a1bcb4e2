"""Reserves loopback addresses and ports, so that the port of a stopped daemon stays free."""

import contextlib
import errno
import itertools
import random
import socket

from .waiting import Failure

PORT = 7000  # On a loopback address, node N uses this port plus N.
ATTEMPTS = 1000

# By default, Linux gives none of these ports to a socket that has not asked for it. tests/unit/evs_net/loop.h uses the same
# ports and the same claims.
RESERVABLE_PORTS = range(16384, 32768)
_port_claims: list[socket.socket] = []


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


def _claim_port(port: int) -> bool:
    """A claim is a name in the abstract socket namespace, which the kernel frees when its process exits."""
    with socket.socket(socket.AF_UNIX) as claim, socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        try:
            claim.bind(f"\0ringlock-port-{port}")
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        _port_claims.append(claim.dup())
        return True


def reserve_ports(count: int) -> list[int]:
    """Returns free TCP and UDP ports of 127.0.0.1. No other caller gets them until this process has exited."""
    first = random.SystemRandom().randrange(len(RESERVABLE_PORTS))
    candidates = itertools.chain(RESERVABLE_PORTS[first:], RESERVABLE_PORTS[:first])
    ports = list(itertools.islice(filter(_claim_port, candidates), count))
    if len(ports) < count:
        raise Failure(f"fewer than {count} ports from {RESERVABLE_PORTS[0]} to {RESERVABLE_PORTS[-1]} are free")
    return ports
