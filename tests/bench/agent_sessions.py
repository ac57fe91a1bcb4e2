#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../../tools/python" "$0" "$@"'
"""Many programs behind one agent: what each costs the agent and the node, and whether all keep their locks when the node
of the agent dies. Three daemons, the agent and the programs run on this machine.

usage: agent_sessions.py [SESSIONS]      10,000 if it is not said; each holds a lock
"""

import os
import subprocess
import sys
import time

import harness as h
from agent_site import NODES, AgentSite
from evs_crew import resident_megabytes

OF_ONE_PROCESS = 1000
LEASE_MS = 60_000  # So that the programs, which share the machine with all others, do not have to hurry.
SECONDS = 600


def main():
    wanted = int(sys.argv[1]) if sys.argv[1:] else 10_000
    h.raise_descriptor_limit()
    with AgentSite(LEASE_MS) as site, site.agent() as agent:
        def raised():
            return site.lockctl(1, "members", "set-sessions", str(max(wanted, 256))).returncode == 0

        h.wait_until(raised, "one user may have so many sessions", SECONDS)
        node = site.where()
        processes = {"agent": agent.pid, "its node": site.pid(node), "another node": site.pid(node % len(NODES) + 1)}
        before = {name: resident_megabytes(pid) for name, pid in processes.items()}
        begin = time.monotonic()
        program = os.path.join(h.BUILD, "tests", "bench", "held_locks")
        holders = [subprocess.Popen([program, "hold", site.outside, str(count), str(count), str(first)],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                   for first, count in parts(wanted)]
        try:
            for holder in holders:
                h.check(holder.stdout.readline() == "held\n", "all locks are held")
            print(f"sessions={wanted} opened_seconds={time.monotonic() - begin:.1f}")
            for name, pid in processes.items():
                grown = resident_megabytes(pid) - before[name]
                print(f"{name}: {before[name]:.1f} MiB before, {grown * 2**20 / wanted:.0f} bytes for each session")

            site.kill(node)
            begin = time.monotonic()
            h.wait_until(lambda: site.where() is not None, "the agent is at another node", SECONDS)
            other = site.where()
            h.wait_until(lambda: site.status(other)["counters"]["sessions_resumed"] >= wanted, "all sessions go on", SECONDS)
            print(f"resumed_seconds={time.monotonic() - begin:.1f} after the node was killed")
            lost = 0
            for holder in holders:
                holder.stdin.write("?\n")
                holder.stdin.flush()
                lost += int(holder.stdout.readline().split()[1])
            print(f"RESULT sessions={wanted} locks_lost={lost}")
        finally:
            for holder in holders:
                holder.kill()
                holder.communicate()


def parts(wanted):
    """(first lock, how many) of each process."""
    return [(first, min(OF_ONE_PROCESS, wanted - first)) for first in range(0, wanted, OF_ONE_PROCESS)]


if __name__ == "__main__":
    main()
