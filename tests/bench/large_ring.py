#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../../tools/python" "$0" "$@"'
"""A large ring under load: it has to stay whole, and then to go on soon without a node that is killed.

Each node has a network namespace, a daemon with the default times, and a program of the drill that takes locks. The
judge of the drill reads their histories. The last line is RESULT. The exit code is 0 only if the configuration did not
change under load, no lock was lost, no promise was broken, and locks were granted again within a second of the kill.
"""

import argparse
import contextlib
import os
import shutil
import sys
import tempfile
import time

import interfaces
import lock_judge
from drill import SETTLE_LEASES, Clients, Resources
from evs_crew import resident_megabytes
from held_locks import FAULT_NS, Load, nanoseconds
from history import Recorder
from lock_peers import DirectRinglock
from nodes import START_SECONDS, wait_until
from peer_runs import longest, programs
from systems import SYSTEMS

SKIPPED = 77
GAP_US = 2000


class Machines(DirectRinglock):
    preferred = True

    def listen(self):
        self.interfaces = interfaces.Interfaces(self.ids)
        return {node: self.interfaces.address(node) for node in self.ids}

    def installs(self):
        return sum(self.ask(node, "status")["counters"]["ring_installs"] for node in self.ids)


def endure(nodes, seconds, seed):
    """The verdict on so many seconds of load."""
    system = SYSTEMS["ringlock"]
    history = os.path.join(nodes.folder, "history")
    os.makedirs(history)
    recorder = Recorder(history, "faults")
    with contextlib.ExitStack() as running:
        resources = Resources(nodes.folder, history, system.resources)
        running.callback(resources.end)
        resources.await_start()
        clients = Clients(nodes.build, system.name, history, seed, nodes, resources, of_node=1)
        running.callback(clients.end)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            nodes.check_alive()
            clients.check_alive()
            time.sleep(1)
    recorder.write(event="finish")
    return lock_judge.judge(history, SETTLE_LEASES * system.leases["default"])


def lose_one(nodes):
    """Kills the representative. How many seconds a program at another node waits for its next lock."""
    watcher = Load(nodes.build, "watch", nodes.address(nodes.ids[-1]), GAP_US)
    try:
        watcher.wait_for("granted", START_SECONDS)
        killed = nanoseconds()
        nodes.kill(nodes.ids[0])
        wait_until(lambda: all(nodes.led_by(node) == nodes.ids[1] for node in nodes.ids[1:]), "a ring without the dead node")
        gaps = [(int(words[1]), int(words[2])) for words in watcher.finish() if words[0] == "gap"]
    finally:
        watcher.kill()
    return longest(gaps, killed - FAULT_NS, nanoseconds()) / 1000


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=16, choices=range(3, 33), metavar="3..32", help="how many (16)")
    parser.add_argument("--minutes", type=float, default=60, help="time under load (60)")
    parser.add_argument("--seed", type=int, default=1, help="for the choices of the programs (1)")
    parser.add_argument("--built", action="store_true", help="take the programs as they are, and install nothing")
    options = parser.parse_args()
    build = programs(options.built or interfaces.INSIDE in os.environ, "lockd", "lockctl", "liblock", "held_locks")
    if not interfaces.enter():
        print("large_ring: this user can have no network namespaces; run it as root", file=sys.stderr)
        return SKIPPED
    folder = tempfile.mkdtemp(prefix="ringlock-large-")
    print(f"Logs and histories are in {folder}. They stay if the run fails.", flush=True)
    with Machines(build, folder, options.nodes, "default", options.seed) as nodes:
        before = nodes.installs()
        verdict = endure(nodes, 60 * options.minutes, options.seed)
        changes = nodes.installs() - before
        megabytes = max(resident_megabytes(process.pid) for process in nodes.processes.values())
        pause = lose_one(nodes)
    for violation in verdict.violations:
        print(violation)
    counted = verdict.counters
    print(f"RESULT nodes={options.nodes} minutes={options.minutes:g} granted={counted['granted']} locks_lost={counted['lost']} "
          f"violations={counted['violations']} configuration_changes={changes} megabytes={megabytes:.1f} "
          f"seconds_to_next_grant={pause:.2f}")
    if not verdict.ok or not counted["granted"] or counted["lost"] or changes or pause >= 1:
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
