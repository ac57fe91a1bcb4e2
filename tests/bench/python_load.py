"""Takes and releases locks from one Python thread, for tests/bench/locks_vs_peers, and prints the figures.

    python_load.py ringlock|redis|zookeeper known|fresh SECONDS ADDRESS...
    python_load.py ringlock|redis|redlock unawaited SECONDS ADDRESS...
    python_load.py --versions

Each library is used as its documentation shows: a new lock object and a `with` statement for each cycle. The
exception is PipelinedRedis, because redis-py's Lock always waits for a release."""

import contextlib
import importlib.metadata
import itertools
import os
import statistics
import sys
import time
from collections.abc import Iterator


class PipelinedRedis:
    """Uncontended locks on one Redis, or on a majority of several. A release is sent in one packet with the next request."""

    def __init__(self, addresses: tuple[str, ...]) -> None:
        import redis
        self.servers = [redis.Connection(*address.split(":")) for address in addresses]
        for server in self.servers:
            server.send_command("SCRIPT", "LOAD", redis.lock.Lock.LUA_RELEASE_SCRIPT)
            self.script = server.read_response()
        self.majority = len(addresses) // 2 + 1
        self.releases: list[tuple[object, ...]] = []
        self.unread = 0  # The replies of each server beyond the majority, which are read one cycle later.

    @contextlib.contextmanager
    def lock(self, name: str) -> Iterator[None]:
        value = os.urandom(20)
        commands = [*self.releases, ("SET", name, value, "NX", "PX", 30_000)]
        packed = self.servers[0].pack_commands(commands)
        for server in self.servers:
            server.send_packed_command(packed)
        for index, server in enumerate(self.servers):
            for _ in range(len(commands) if index < self.majority else self.unread):
                if not server.read_response():
                    sys.exit("Redis has refused a new name, or forgotten a lock.")
        self.unread = len(commands)
        yield
        self.releases = [("EVALSHA", self.script, 1, name, value)]


def connect(library, kind, addresses):
    address = addresses[0]
    if library == "ringlock":
        import ringlock
        return ringlock.Client(address, wait_for_release=kind != "unawaited").lock
    if kind == "unawaited":
        return PipelinedRedis(addresses).lock
    if library == "redis":
        import redis
        client = redis.Redis.from_url(f"redis://{address}")
        return lambda name: client.lock(name, timeout=30)
    import kazoo.client
    client = kazoo.client.KazooClient(address)
    client.start()
    return client.Lock


def cycles(lock, names, seconds):
    times, end = [], time.perf_counter() + seconds
    while (begin := time.perf_counter()) < end or len(times) < 2:
        with lock(next(names)):
            pass
        times.append(time.perf_counter() - begin)
    return times


def print_versions() -> None:
    peers = {f"{one.name} {one.version}" for name in ("redis", "hiredis", "kazoo")
             for one in importlib.metadata.distributions(name=name)}
    print(f"\nPython {sys.version.split()[0]}", *sorted(peers), sep=", ")


def main(library, kind, seconds, *addresses):
    lock = connect(library, kind, addresses)
    names = (f"/python-{os.getpid()}-{0 if kind == 'known' else number}" for number in itertools.count())
    cycles(lock, names, 10 if library == "zookeeper" else 0.5)  # The JVM needs this long to compile its hot paths.
    cpu = time.process_time()
    times = cycles(lock, names, float(seconds))
    print(f"cycles_per_second={len(times) / sum(times)} cycle_p50_us={statistics.median(times) * 1e6} "
          f"client_us={(time.process_time() - cpu) / len(times) * 1e6}")


if __name__ == "__main__":
    if sys.argv[1:] == ["--versions"]:
        print_versions()
    else:
        main(*sys.argv[1:])
