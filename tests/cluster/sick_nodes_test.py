"""Sick nodes do not separate the healthy ones or cost their programs a lock, and they come back when they are well.
tests/bench/sick_nodes runs all cases, and also measures how long locks are granted. It needs nft and network namespaces."""

import shutil

import pytest

from harness import BUILD, Unavailable
from sick_cases import CASES
from sick_runs import run_all

pytestmark = pytest.mark.timed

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


@pytest.fixture(scope="module")
def runs(request):
    """The Run of each case that pytest has selected. They run side by side, because each mostly waits."""
    names = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    return dict(zip(names, list(run_all([CASES[name] for name in names], [BUILD], SECONDS, JOBS))))


@pytest.mark.parametrize("name", SELECTION)
def test_healthy_nodes_go_on(runs, name):
    run = runs[name]
    if isinstance(run.outcome, Unavailable):
        raise run.outcome
    assert not problems_of(run), f"The logs are in {run.folder}."
    shutil.rmtree(run.folder)
