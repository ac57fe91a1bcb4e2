"""Byte ranges through the C and C++ interfaces, with real daemons (docs/concepts/ranges.md)."""

import os
import pathlib

import pytest

import harness as h
from agent_site import LONG, AgentSite
from lease_jobs import holders
from library_shell import (DEADLOCK, INVALID, NO_ORDER, NOTIFY, PERSISTENT, PROGRAMS, VALUE, WAIT_MS, refused,
                           started_shells)


@pytest.fixture
def start_shell():
    with started_shells() as start:
        yield start


@pytest.mark.short
def test_ranges_behind_an_agent_and_on_a_node(start_cluster, start_shell):
    site = start_cluster(kind=AgentSite)
    with site.agent():
        one, two = start_shell(site.outside), start_shell(site.socket(2))
        first = one.lock("file", "0:100", NOTIFY)
        two.lock("file", "100:", NO_ORDER)
        assert two("lock file 99:100") == two("share file -") == one("convert", first, "0:101", NOTIFY) == "none"
        two.send("lock file 60:70", 0, WAIT_MS)
        assert h.wait_until(lambda: one("wanted"), "the holder is notified") == "60:70"
        assert one("show file") == "0:100 100: ?60:70"
        assert one("convert", first, "0:60") == "0:60"
        assert int(two.answer()) > first

        # One thread can hold several ranges of a name, but cannot wait for itself.
        assert [one("range", lock) for lock in one("all file 70:80 file 80:90 other 0:1").split()] == ["70:80", "80:90", "0:1"]
        refused(one("lock file 75:76", 0, WAIT_MS), DEADLOCK)

        for command, reason in (("lock x 5:5", "empty"), ("lock x 0:0", "empty"), ("lock x 9:5", "reversed"),
                                ("all x 9:5", "reversed"), (f"convert {first} 7:7", "empty"),
                                ("all x 0:5 x 4:9", "overlapping"), (f"lock x 0:5 {VALUE}", "value block"),
                                (f"convert {first} - {VALUE}", "value block"), (f"lock x 0:5 {PERSISTENT}", "persistent")):
            refused(one(command), INVALID, reason)

        # A cached lock covers everything, so a range must not come from the cache.
        for _ in range(100):
            assert two("release", two.lock("cached")) == "0"
        two.lock("cached", "0:1")
        one.lock("cached", "1:2")
        assert one("lock cached 0:1") == "none"


@pytest.mark.timed
def test_ranges_survive_a_restart_and_a_short_partition(start_cluster, start_shell):
    cluster = start_cluster(3, {"timing": {"lease_ms": LONG}}, relayed=True)
    holder, waiter = start_shell(cluster.socket(3)), start_shell(cluster.socket(1))
    kept = holder.lock("kept", "10:20")
    faults = {"restart": (lambda: cluster.kill(3), lambda: cluster.start(3)),
              "partition": (lambda: cluster.relay.ask("partition 1,2 3"), lambda: cluster.relay.ask("heal"))}
    for name, (begin, end) in faults.items():
        lock = holder.lock(name, "-", NOTIFY)
        begin()
        h.wait_until(lambda: holders(cluster, 1, "kept")[0]["orphaned"], "node 3 is absent")
        assert waiter("release", waiter.lock("kept", "20:30")) == "0"
        waiter.send("lock", name, "5:6", 0, WAIT_MS)
        h.wait_until(lambda: cluster.status(1)["waiting"] == 1, "the request waits")
        end()
        assert h.wait_until(lambda: holder("wanted"), "the missed notification is repeated") == "5:6"
        assert holder("convert", lock, "0:5") == "0:5"
        assert int(waiter.answer()) > lock
        assert holder("range", kept) == holder("show kept") == "10:20"
        assert waiter("lock kept 19:20") == "none"


@pytest.mark.timed
def test_a_waiting_request_keeps_its_range_through_a_cold_start(start_cluster, start_shell):
    cluster = start_cluster(1)
    holder, waiter = start_shell(cluster.socket(1)), start_shell(cluster.socket(1))
    lock = holder.lock("file", "0:10")
    waiter.send("lock file 5:15", 0, WAIT_MS)
    h.wait_until(lambda: holder("show file") == "0:10 ?5:15", "the request waits")
    cluster.kill(1)
    cluster.start(1)
    assert int(waiter.answer()) > lock
    assert holder("range", lock) == "0:0"
    holder.lock("file", "0:5")
    assert holder("show file") == "5:15 0:5"


def test_an_old_program_is_notified_of_a_range_with_either_library(start_cluster, start_shell):
    cluster = start_cluster(1)
    waiter = start_shell(cluster.socket(1))
    for folder in (h.released(h.LAST_RELEASE, "liblock.so.0").folder, os.path.join(h.BUILD, "liblock")):
        old = start_shell(cluster.socket(1), "/usr/bin/env", f"LD_LIBRARY_PATH={folder}", os.path.join(PROGRAMS, "many_locks"))
        assert old("take 1") == "1"
        assert f"{os.path.realpath(folder)}/liblock.so" in pathlib.Path(f"/proc/{old.pid}/maps").read_text(encoding="utf-8")
        waiter.send("share inode/0 1:2", 0, WAIT_MS)
        h.wait_until(lambda: old("notified") == "1", "the old program is notified")
        old.kill()
        assert waiter("release", int(waiter.answer())) == "0"
