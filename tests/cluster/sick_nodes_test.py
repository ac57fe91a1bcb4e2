#!/usr/bin/env python3
"""Sick nodes do not separate the healthy ones or cost their programs a lock, and they come back when they are well.
tests/bench/sick_nodes runs all cases, and also measures how long locks are granted.

The test ends with 77, and says why, if there is no nft or no network namespace."""

import shutil
import sys

from bad_input_harness import BUILD
from sick_cases import CASES
from sick_runs import Unavailable, enter, run_all

SKIPPED = 77
SECONDS = 10
JOBS = 3
SELECTION = (
    "stop-1000-run-2500/3/1",
    "stop-490-run-10/5/4,5",
    "loss-90/3/3",
    "down-400-up-100/5/1",
    "kill-300-run-500/3/1",
    "dead-links/5/1-3,1-4,2-4,3-4",
    "votes-3-2+loss-90/5/1,2,3",
    "witness-well+stop-490-run-10/3/2",
    "two-networks+loss-90/3/1",
)


def problems_of(run):
    if isinstance(run.outcome, Exception):
        return [f"the case did not run to its end: {run.outcome}"]
    had_effect = run.outcome.rings or run.outcome.granting.share < 1
    return run.outcome.broken(run.case) + ([] if had_effect else ["the fault had no effect, so the case tests nothing"])


def main():
    try:
        enter()
    except Unavailable as reason:
        print(f"skipped: {reason}")
        return SKIPPED
    failed = False
    for run in run_all([CASES[name] for name in SELECTION], [BUILD], SECONDS, JOBS):
        if problems := problems_of(run):
            failed = True
            print(f"FAILED {run.case.name}: {'; '.join(problems)}. The logs are in {run.folder}. To repeat it:\n"
                  f"  tests/bench/sick_nodes --build {BUILD} --seconds {SECONDS} {run.case.name}", flush=True)
        else:
            print(f"ok {run.case.name}", flush=True)
            shutil.rmtree(run.folder)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
