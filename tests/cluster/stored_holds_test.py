"""A scheduled job runs once, through any failure of real daemons (docs/concepts/locks.md, "Minimum holds")."""

import json
import os
import signal
import time
from pathlib import Path

import pytest

import harness as h
from admin_site import succeed
from doctor_site import cluster_doctor
from hold_site import SlowDiskSite, crash_all, failing_disks, job_words, runs
from lease_jobs import BUSY, UNAVAILABLE, LeaseSite, fails, holders
from member_site import Site

pytestmark = pytest.mark.timed

BRIEF_WAITS = {"timing": {"table_wait_ms": 500}}
NOT_STORED = "no majority of the nodes could store the minimum hold"


@pytest.fixture
def cluster(start_cluster):
    return start_cluster(3, BRIEF_WAITS, kind=Site)


def revoke(cluster, node, name):
    return cluster.lockctl(node, "revoke", name, "--token", str(holders(cluster, node, name)[0]["token"]))


@pytest.mark.short
def test_a_hold_survives_the_crash_of_a_single_node(start_cluster):
    node = start_cluster(1, {"timing": {"lease_ms": 500}})
    assert runs(node, 1, "a")
    crash_all(node, 1)
    assert not runs(node, 1, "a") and runs(node, 1, "b")


@pytest.mark.parametrize("returning", [(1, 2), (1, 3), (2, 3)], ids=str)
def test_any_majority_has_the_holds_and_their_ends(cluster, returning):
    assert runs(cluster, 1, "revoked")
    cluster.kill(3)
    assert runs(cluster, 1, "kept")
    assert revoke(cluster, 2, "revoked").returncode == 0
    crash_all(cluster, *returning)
    assert not runs(cluster, returning[0], "kept") and runs(cluster, returning[1], "revoked")


def test_no_kind_of_restart_begins_a_hold_again(cluster):
    assert runs(cluster, 1, "a", "4m")
    end = time.monotonic() + 240

    def check_end():
        for node in cluster.nodes:
            asked = time.monotonic()
            hold, = (one for one in cluster.answer(node, "show", "a")["holders"] if one["command"] == "minimum hold")
            assert asked + hold["ends_in_seconds"] <= end + 2
    h.wait_until(lambda: holders(cluster, 1, "a")[0]["ends_in_seconds"] < 236, "some of the time has passed")
    for node in cluster.nodes:
        cluster.stop(node)
        cluster.start(node)
    check_end()
    for node in cluster.nodes:
        cluster.stop(node)
    cluster.start(*cluster.nodes)
    check_end()
    crash_all(cluster, *cluster.nodes)
    check_end()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL, signal.SIGINT], ids=lambda number: number.name)
def test_only_the_keyboard_ends_the_hold_of_a_running_job(start_cluster, start_job, number):
    node = start_cluster(1, {"timing": {"lease_ms": 1000}})
    job = start_job(node.socket(1), "a", "-n", "--hold-at-least", "1h")
    os.killpg(job.pid, number)
    job.wait(h.DEADLINE)
    crash_all(node, 1)
    assert runs(node, 1, "a") == (number == signal.SIGINT)


def test_a_hold_from_behind_an_agent_survives(start_cluster):
    site = start_cluster(kind=LeaseSite, limit_ms=2000)
    with site.agent():
        assert h.call(h.LOCKCTL, "--socket", site.outside, *job_words("a")) == "ran\n"
        crash_all(site, *site.nodes)
    assert not runs(site, 1, "a")


def test_a_minority_neither_runs_a_job_nor_loses_its_hold(cluster):
    assert runs(cluster, 3, "a")
    cluster.pause(1)
    cluster.pause(2)
    h.wait_until(lambda: not cluster.status(3)["primary"], "the quorum is lost")
    assert cluster.lockctl(3, *job_words("b")).returncode == UNAVAILABLE
    cluster.resume(1)
    cluster.resume(2)
    cluster.await_service(cluster.nodes)
    assert not runs(cluster, 3, "a") and runs(cluster, 3, "b")


# ---- Disks ----

def test_a_failed_disk_on_a_minority_stops_no_job_and_is_named(cluster):
    doctor = cluster_doctor(cluster)
    with failing_disks(cluster, 2):
        assert runs(cluster, 2, "a")
        h.wait_until(lambda: doctor.says("node 2", "cannot store minimum holds"), "the doctor names the node")
    h.wait_until(lambda: not doctor.says("cannot store minimum holds"), "the node has stored the hold")
    assert cluster.counter(2, "hold_writes_failed") > 0


@pytest.mark.parametrize("options", [(), ("--return-at-once",), ("--busy-code", "0")], ids=str)
def test_a_job_fails_loudly_if_no_majority_stores_its_hold(cluster, options):
    words = "run", "a", "-n", "--quiet", "--hold-at-least", "1h", *options, "--", "echo", "ran"
    with failing_disks(cluster, 2, 3):
        ended = cluster.lockctl(1, *words)
        fails(ended, UNAVAILABLE, "the command did not start", NOT_STORED)
        assert ended.stdout == "" and not holders(cluster, 1, "a")
    assert runs(cluster, 1, "a")


def test_hung_disks_delay_no_other_lock_and_no_error(start_cluster):
    site = start_cluster(3, kind=SlowDiskSite)
    assert runs(site, 1, "old")
    with site.slow_disks(1, 2, 3):
        ended = site.lockctl(1, "--json", *job_words("a"))
        assert ended.returncode == UNAVAILABLE and json.loads(ended.stdout or ended.stderr)["reason"] == "hold_not_stored"
        fails(revoke(site, 1, "old"), UNAVAILABLE, "a cold start may bring it back")
        assert all(site.grants(node) for node in site.nodes)


def test_the_members_change_only_when_the_new_ones_have_the_holds(cluster):
    with failing_disks(cluster, 2):
        assert runs(cluster, 1, "a")
        fails(cluster.lockctl(1, "members", "remove", "3", "--wait", "2s"), BUSY, "has yet to store the minimum holds")
        assert len(cluster.members(1)["members"]) == 3
    cluster.change(1, "remove", "3")
    cluster.change(2, "remove", "1")
    crash_all(cluster, 2)
    assert not runs(cluster, 2, "a")


def test_a_full_disk_stops_no_job(start_cluster):
    h.require_root("to mount a small disk")
    node = start_cluster(0, {"timing": {"lease_ms": 500}})
    os.mkdir(node.state(1))
    h.call("mount", "-t", "tmpfs", "-o", "size=8m,mode=700", "tmpfs", node.state(1))
    try:
        node.found([1])
        with pytest.raises(OSError, match="No space"):
            Path(node.state(1), "filler").write_bytes(bytes(8 << 20))
        names = [f"{number:0250}" for number in range(40)]
        assert all(runs(node, 1, name) for name in names)
        assert node.counter(1, "hold_writes_failed") == 0
    finally:
        h.run("umount", "--lazy", node.state(1))


@pytest.mark.parametrize("damage", ["flipped", "cut", "empty", "directory"])
def test_a_damaged_file_is_named_and_prevents_no_start(cluster, damage):
    cluster.kill(3)
    assert runs(cluster, 1, "a")
    cluster.kill(1, 2)
    file = Path(cluster.state(1), "holds.0")
    content = file.read_bytes()
    if damage == "directory":
        file.unlink()
        file.mkdir()
    else:
        flipped = content[:20] + bytes([content[20] ^ 1]) + content[21:]
        file.write_bytes({"flipped": flipped, "cut": content[:-9], "empty": b""}[damage])
    cluster.start(1, 2, 3)
    cluster.await_log(1, "may have lost minimum holds", str(file))
    assert not runs(cluster, 1, "a") and runs(cluster, 1, "b")


def test_a_recovered_cluster_keeps_the_holds(admin_site):
    site = admin_site(2)
    assert runs(site, 1, "a")
    site.kill(2)
    h.wait_until(lambda: not site.status(1)["primary"], "the quorum is lost")
    succeed("recover", 1, *site.on(1))
    site.daemons[1].wait(h.DEADLINE)
    site.spawn(1)
    site.await_service([1])
    assert not runs(site, 1, "a")


# ---- Beside the last release ----

def test_holds_are_stored_when_the_update_is_confirmed(start_cluster):
    site = start_cluster(0, BRIEF_WAITS, kind=Site)
    nodes, old = (1, 2, 3), h.released(h.LAST_RELEASE)

    def install(version):
        for node in nodes:
            site.stop(node)
            site.versions[node] = version
            site.start(node)
    site.versions = dict.fromkeys(nodes, old)
    site.found(nodes)
    Path(site.state(1), "format-hold").touch()
    assert runs(site, 1, "old")
    install(h.TODAY)
    assert runs(site, 1, "unconfirmed")
    assert all(Path(site.state(node), "holds.0").read_bytes() == b"RLKE" for node in nodes)
    install(old)
    install(h.TODAY)
    assert site.lockctl(1, "format", "confirm").returncode == 0
    h.wait_until(lambda: all(b"unconfirmed" in Path(site.state(node), "holds.0").read_bytes() for node in nodes), "the writes")
    crash_all(site, 2, 3)
    assert not runs(site, 2, "old") and not runs(site, 2, "unconfirmed")
