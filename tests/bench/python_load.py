"""Takes and releases locks from one Python thread, for tests/bench/locks_vs_peers, and prints the figures.

    python_load.py ringlock|redis|zookeeper known|fresh SECONDS ADDRESS

Each library is used as its documentation shows: a new lock object and a `with` statement for each cycle."""

import itertools
import os
import statistics
import sys
import time


def connect(library, address):
    if library == "ringlock":
        import ringlock
        return ringlock.Client(address).lock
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


def main(library, kind, seconds, address):
    lock = connect(library, address)
    names = (f"/python-{os.getpid()}-{number if kind == 'fresh' else 0}" for number in itertools.count())
    cycles(lock, names, 10 if library == "zookeeper" else 0.5)  # The JVM needs this long to compile its hot paths.
    cpu = time.process_time()
    times = cycles(lock, names, float(seconds))
    print(f"cycles_per_second={len(times) / sum(times)} cycle_p50_us={statistics.median(times) * 1e6} "
          f"client_us={(time.process_time() - cpu) / len(times) * 1e6}")


if __name__ == "__main__":
    main(*sys.argv[1:])
