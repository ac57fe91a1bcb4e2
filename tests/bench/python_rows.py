"""The rows of tests/bench/locks_vs_peers that compare the Python package with redis-py and kazoo."""

import collections
import os
import subprocess
from pathlib import Path

from local_cluster.programs import call
from lock_peers import SYSTEMS
from peer_runs import LOAD_SECONDS, Failure, Goal, in_turns, judge, medians, parse, running

HERE = Path(__file__).resolve().parent
PYTHON = "/usr/bin/python3"  # Debian's packages of the other clients are installed for this interpreter.
CYCLES = "cycles_per_second"
GOALS = {row: Goal((row,), ("redis",), CYCLES, ">=", ratio) for row, ratio in (("python_known", 5), ("python_fresh", 0.6))}
AWAITING = ("ringlock", "ringlock-alone", "redis", "zookeeper-tmpfs")
# The systems of each row.
ROWS = {"python_known": AWAITING, "python_fresh": AWAITING,
        "python_unawaited": ("ringlock", "ringlock-alone", "redis", "redlock")}


def load(bench, system, row, addresses):
    environment = {**os.environ, "PYTHONPATH": str(HERE.parents[1] / "liblock/python"),
                   "RINGLOCK_LIBRARY": os.path.join(bench.build, "liblock", "liblock.so")}
    words = system.name.split("-")[0], row.removeprefix("python_"), str(bench.seconds), *addresses
    ended = subprocess.run([PYTHON, "-B", HERE / "python_load.py", *words], env=environment, capture_output=True,
                           text=True, timeout=LOAD_SECONDS)
    if ended.returncode != 0:
        raise Failure(ended.stderr.strip())
    return parse(ended.stdout)


def measure(bench, rows, system_names, rounds):
    figures = {row: collections.defaultdict(list) for row in rows}

    def turn(system):
        with running(system, bench.build) as addresses:
            for row in rows:
                if system.name in ROWS[row]:
                    figures[row][system.name] += [load(bench, system, row, addresses)]

    print(call(PYTHON, "-B", HERE / "python_load.py", "--versions"), end="")
    in_turns([SYSTEMS[name] for name in system_names if any(name in ROWS[row] for row in rows)], rounds, turn)
    for row in rows:
        measured = {name: medians(of) for name, of in figures[row].items() if of}
        print(f"\n{row + ':':24} {'cycles/s':>9} {'cycle p50 (us)':>15} {'client CPU (us)':>16}")
        for name, of in measured.items():
            print(f"  {name:22} {of[CYCLES]:9.0f} {of['cycle_p50_us']:15.0f} {of['client_us']:16.0f}")
        if row in GOALS and (verdict := judge(GOALS[row], row, measured)):
            bench.report(verdict)
