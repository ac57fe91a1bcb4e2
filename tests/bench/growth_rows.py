"""The rows of tests/bench/locks_vs_peers for larger clusters, and for a cluster that is nearly idle."""

import collections
import concurrent.futures
import contextlib
import math
import os
import statistics
import time
from pathlib import Path

from peer_runs import Row, in_turns, load, medians, parse, running, spread

NODES = (3, 5, 9, 16, 32)
ETCD_NODES_MAX = 9
LOADS = {"fresh_1": (1, "fresh"), "handover_16": (16, "one")}
IDLE_SYSTEMS = ("ringlock", "etcd-tmpfs", "zookeeper-tmpfs", "postgres", "redis", "redlock")
IDLE_RUNS_PER_ROUND = 4  # One run takes ten locks, because the peers' sessions are not kept alive.


def server_seconds():
    """The processor time of this program's children, which are the servers while no load runs."""
    total = 0
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if int((process / "stat").read_text().rpartition(")")[2].split()[1]) == os.getpid():
                total += sum(int(path.read_text().split()[0]) for path in process.glob("task/*/schedstat"))
    return total / 1e9


def packets(system):
    """The datagrams that the machine has received. For etcd it is the TCP segments, which include those of its clients."""
    protocol, counter = ("Udp:", "InDatagrams") if system.name == "ringlock" else ("Tcp:", "InSegs")
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line.startswith(protocol))
    return int(values[names.index(counter)])


def growth(bench, systems, rounds):
    figures = collections.defaultdict(list)

    def turn(system):
        with running(system, bench.build) as addresses:
            for row, words in LOADS.items():
                received, used = packets(system), server_seconds()
                one = parse(load(bench.build, system.load, *words, bench.seconds, 0, 0, *addresses))
                shares = one["all_cycles"] * system.servers
                one |= {"packets": (packets(system) - received) / shares, "node_us": (server_seconds() - used) * 1e6 / shares}
                figures[row, system.name, system.servers].append(one)

    in_turns([system._replace(servers=nodes) for nodes in NODES for system in systems
              if system.name == "ringlock" or system.name == "etcd-tmpfs" and nodes <= ETCD_NODES_MAX], rounds, turn)
    print("\ngrowth: processor time and received packets are those of one node for one cycle, with its heartbeats")
    print(f"  {'':24} {'nodes':>5} {'cycles/s':>9} {'spread':>7} {'time (us)':>10} {'packets':>8}")
    rates = {}
    for (row, name, nodes), of in sorted(figures.items()):
        median = medians(of)
        rates[row, name, nodes] = median["cycles_per_second"]
        print(f"  {row:12}{name:12} {nodes:5} {median['cycles_per_second']:9.0f} {spread(of):6.0f}% {median['node_us']:10.0f} "
              f"{median['packets']:8.1f}")
    small, large = (rates.get(("handover_16", "ringlock", nodes), 0) for nodes in (3, 16))
    if small:
        bench.report(Row("growth, hand-overs with 16 nodes to those with 3", f"{large / small:.3f}x", ">= 0.167x",
                         6 * large >= small, f"{large:.0f} / {small:.0f}"))


def idle(bench, systems, rounds):
    """All systems run at the same time, and their clients ask at different moments of each second."""
    systems = [system for system in systems if system.name in IDLE_SYSTEMS]

    def sample(system, addresses):
        time.sleep(systems.index(system) / len(systems))
        return load(bench.build, system.load, 1, "idle", 10, 1_000_000, 1_000_000, *addresses).split()

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(IDLE_SYSTEMS)) as pool:
        addresses = [stack.enter_context(running(system, bench.build)) for system in systems]
        for system, where in zip(systems, addresses):
            if system.warm_up:
                load(bench.build, system.load, 64, "known", system.warm_up, 0, 0, *where)
        runs = [list(pool.map(sample, systems, addresses)) for _ in range(rounds * IDLE_RUNS_PER_ROUND)]
    print(f"\n{'idle, a lock each second:':26} {'locks':>5} {'acquire p50':>12} {'p99 (ms)':>9}")
    for system, of in zip(systems, zip(*runs)):
        times = sorted(float(word) for words in of for word in words)
        print(f"  {system.name:24} {len(times):5} {statistics.median(times):12.2f} "
              f"{times[math.ceil(0.99 * len(times)) - 1]:9.2f}")
