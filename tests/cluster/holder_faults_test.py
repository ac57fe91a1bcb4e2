"""A holder learns of its loss in time although its clock is slewed, or its memory has run out [safety rule 108]."""

import os
import select

import pytest

import harness as h
import watchful_holders
from client_drivers import Driver, in_parallel

pytestmark = [pytest.mark.timed, pytest.mark.no_sanitizer("intercepts functions that the holders replace")]

LEASE_MS = 20_000
TIMING = {"timing": {"lease_ms": 3000, "lease_margin_ms": 500, "lease_max_ms": LEASE_MS}}
SLEWED = {"LD_PRELOAD": os.path.join(h.BUILD, "tests/cluster/libslewed_clock.so")}


@pytest.fixture
def start_holder(start_cluster):
    """A function that starts one of watchful_holders.py at a node, and waits until it has its lock."""
    holders = []

    def start(cluster, node, name, lease_ms, **variables):
        command = watchful_holders.commands(lease_ms)[name]
        holders.append(Driver(name, command, LOCKD_SOCKET=cluster.socket(node), **watchful_holders.VARIABLES, **variables))
        assert holders[-1].read() == "held"
        return holders[-1]
    yield start
    for holder in holders:
        holder.__exit__(None, None, None)


def test_no_timer_sleeps_past_the_deadline_on_a_slewed_clock(start_cluster, start_holder):
    cluster = start_cluster(3, TIMING)
    # A library that runs checks its deadline in steps. They hold with a larger slew, which stands in for a longer lease.
    holders = [start_holder(cluster, 3, name, LEASE_MS, **SLEWED, SLEW_PERCENT=10 if name == "lock_lost_fd" else 40)
               for name in watchful_holders.commands(LEASE_MS)]
    cluster.pause(3)

    def knows_at_next_grant(holder):
        h.call(h.LOCKCTL, "--socket", cluster.socket(1), "run", holder.name, "--", "true")
        return bool(select.select([holder.process.stdout], [], [], 0)[0]) and holder.read() == "lost"
    assert dict(zip(watchful_holders.commands(LEASE_MS), in_parallel(knows_at_next_grant, holders))) == \
        {holder.name: True for holder in holders}


def test_slew_and_suspend_add_up(start_cluster, start_holder, tmp_path):
    """After 115 s, the boot clock has counted 105 s and the raw one 100 s."""
    cluster = start_cluster(1, h.merged(TIMING, {"timing": {"lease_max_ms": 110_000}}))
    flag = tmp_path / "suspended"
    holder = start_holder(cluster, 1, "lost_token", 110_000, **SLEWED, SLEW_PERCENT=10, SLEW_SUSPEND_FLAG=flag)
    cluster.pause(1)
    assert int(holder.ask("valid")) > 105_000
    flag.touch()
    assert holder.ask("valid") in ("0", "lost")


def test_a_holder_without_memory_learns_of_its_loss_and_goes_on(start_cluster, start_holder):
    cluster = start_cluster(1, TIMING)
    holder = start_holder(cluster, 1, "lost_token", 3000)
    assert holder.ask("starve") == "ok"
    cluster.pause(1)
    assert holder.read() == "lost"
    assert holder.ask("valid") == "0" and holder.ask("feed") == "ok"
    cluster.resume(1)
    h.call(h.LOCKCTL, "--socket", cluster.socket(1), "run", "lost_token", "--", "true")
    holder.process.stdin.close()
    assert holder.process.wait(h.DEADLINE) == 0
