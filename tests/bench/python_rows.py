"""The rows of tests/bench/locks_vs_peers that compare the Python package with redis-py and kazoo."""

import collections
import os
import subprocess
from pathlib import Path

from lock_peers import SYSTEMS
from peer_runs import LOAD_SECONDS, Failure, Goal, in_turns, judge, medians, parse, running

HERE = Path(__file__).resolve().parent
CYCLES = "cycles_per_second"
GOALS = {row: Goal((row,), ("redis",), CYCLES, ">=", ratio) for row, ratio in (("python_known", 5), ("python_fresh", 1))}
MEASURED = ("ringlock", "ringlock-alone", "redis", "zookeeper-tmpfs")


def load(bench, system, row, address):
    environment = {**os.environ, "PYTHONPATH": str(HERE.parents[1] / "liblock/python"),
                   "RINGLOCK_LIBRARY": os.path.join(bench.build, "liblock", "liblock.so")}
    words = system.name.split("-")[0], row.removeprefix("python_"), str(bench.seconds), address
    # Debian's packages of the other clients are installed for this interpreter.
    ended = subprocess.run(["/usr/bin/python3", "-B", HERE / "python_load.py", *words], env=environment, capture_output=True,
                           text=True, timeout=LOAD_SECONDS)
    if ended.returncode != 0:
        raise Failure(ended.stderr.strip())
    return parse(ended.stdout)


def measure(bench, rows, system_names, rounds):
    figures = {row: collections.defaultdict(list) for row in rows}

    def turn(system):
        with running(system, bench.build) as addresses:
            for row in rows:
                figures[row][system.name] += [load(bench, system, row, addresses[0])]

    in_turns([SYSTEMS[name] for name in system_names if name in MEASURED], rounds, turn)
    for row in rows:
        measured = {name: medians(of) for name, of in figures[row].items() if of}
        print(f"\n{row + ':':24} {'cycles/s':>9} {'cycle p50 (us)':>15} {'client CPU (us)':>16}")
        for name, of in measured.items():
            print(f"  {name:22} {of[CYCLES]:9.0f} {of['cycle_p50_us']:15.0f} {of['client_us']:16.0f}")
        if verdict := judge(GOALS[row], row, measured):
            bench.report(verdict)
