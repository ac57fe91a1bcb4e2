"""A daemon under a real CPU quota."""

import os

import pytest

from harness import Cluster
from sick_faults import limited

pytestmark = pytest.mark.timed


def test_a_daemon_under_a_cpu_quota_does_not_poll():
    with limited(os.getpid(), quota_ms=400, period_ms=100), Cluster(1, {"network": {"busy_polling": True}}) as cluster:
        assert "busy polling is off because of a CPU quota" in cluster.log(1)
