"""Every wait has a visible end, an administrator can end it, and `lockctl run` waits by simple rules (operate/restarts.md)."""

import os
import re
import signal
import subprocess
import time

import pytest

import harness as h
from lease_jobs import BUSY, LONGEST, UNAVAILABLE, USAGE, LeaseSite, fails, holders
from web_server import Web

pytestmark = pytest.mark.timed

LONG = ("--lease", "10m")
MINUTES = r"(10m\d*s?|9m\d+s)"


@pytest.fixture
def long_cluster(start_cluster):
    return start_cluster(3, LONGEST)


def start_cold(cluster, *nodes):
    cluster.kill(*cluster.nodes)
    for node in nodes:
        cluster.spawn(node)
    for node in nodes:
        h.wait_until(lambda: (cluster.ask(node, "status") or {}).get("cold_start"), f"node {node} reports the wait")


def await_orphan(cluster, name):
    h.wait_until(lambda: (shown := cluster.ask(1, "show", name)) and not shown["stale"] and shown["holders"][0]["orphaned"],
                 "the holder is unreachable")


def test_a_cold_start_shows_its_end_everywhere(long_cluster):
    cluster = long_cluster
    with Web(cluster.socket(1)) as web:
        assert web.metric("table_lost_timestamp_seconds") == 0, "a founding loses nothing"
    start_cold(cluster, 1, 2, 3)
    h.wait_until(lambda: cluster.status(1)["state"] == "cold", "the epoch begins")
    for words in ("status",), ("ready",), ("show", "a"), ("why", "a"), ("cold-start",):
        ended = cluster.lockctl(1, *words)
        assert re.search(f"ends in {MINUTES}", ended.stdout + ended.stderr) and "is free" not in ended.stdout, ended
    first = cluster.status(1)["cold_start"]["ends_in_seconds"]
    h.wait_until(lambda: cluster.status(1)["cold_start"]["ends_in_seconds"] < first, "the time runs down")
    with Web(cluster.socket(1)) as web:
        assert re.search(f"ends in {MINUTES}", web.api("overview")["why_not_ready"])
        assert abs(web.metric("table_lost_timestamp_seconds") - time.time()) < 600


@pytest.mark.parametrize("nodes", [pytest.param((1, 2, 3), marks=pytest.mark.short), (1, 2)], ids=["all", "majority"])
def test_root_ends_a_cold_start(start_cluster, start_job, nodes):
    cluster = start_cluster(3, h.merged(LONGEST, {"timing": {"table_wait_ms": 600_000}}))
    assert not cluster.answer(1, "cold-start", "end", "--holders-stopped")["changed"]
    start_cold(cluster, *nodes)
    job = start_job(cluster.socket(1), "a", wait=False)
    fails(cluster.lockctl(2, "cold-start", "end"), USAGE, "at the same time as the next holder", "--holders-stopped")
    h.wait_until(lambda: cluster.ask(2, "cold-start", "end", "--holders-stopped"), "the wait is ended")
    job.started().finish()
    for node in nodes:
        cluster.await_log(node, "administrative action", "declared stopped", "on node 2")


def test_root_frees_the_lock_of_a_dead_holder_but_not_of_a_connected_one(long_cluster, start_job):
    cluster = long_cluster
    job = start_job(cluster.socket(3), "a", *LONG)
    statement = ("revoke", "a", "--token", str(job.token), "--holder-stopped")
    fails(cluster.lockctl(1, *statement), BUSY, "nothing was revoked", "is connected")
    assert not holders(cluster, 1, "a")[0]["revoked"]

    cluster.kill(3)
    job.signal_all(signal.SIGKILL)
    await_orphan(cluster, "a")
    successor = start_job(cluster.socket(2), "a", wait=False)
    assert 500 < holders(cluster, 1, "a")[0]["ends_in_seconds"] <= 602
    h.wait_until(lambda: re.search(f"must expire first, which takes {MINUTES}", cluster.lockctl(1, "why", "a").stdout),
                 "why gives the time")
    fails(cluster.lockctl(1, "revoke", "a", "--holder-stopped"), USAGE, "--token")
    ended = cluster.lockctl(1, *statement)
    assert ended.returncode == 0 and re.search(f"process {job.pid} on node 3.* at the same time", ended.stdout), ended
    successor.started().finish()
    for node in 1, 2:
        cluster.await_log(node, "administrative action", "declared stopped", "on node 1")


def test_only_an_administrator_on_a_node_ends_a_wait(start_cluster):
    site = start_cluster(kind=LeaseSite)
    start_cold(site, 1, 2, 3)
    with site.agent():
        fails(site.ask_outside("cold-start", "end", "--holders-stopped"), BUSY, "only root")
    assert site.status(1)["cold_start"]


def test_a_waiter_is_as_patient_as_its_lease(long_cluster, start_job):
    cluster = long_cluster
    job = start_job(cluster.socket(1), "a", *LONG)
    patient = start_job(cluster.socket(1), "a", *LONG, wait=False)
    h.wait_until(lambda: cluster.answer(1, "show", "a")["waiters"], "the job waits")
    cluster.kill(2, 3)
    h.wait_until(lambda: not cluster.status(1)["primary"], "the quorum is lost")
    assert cluster.lockctl(1, "run", "a", "--lease", "12s", "--", "true").returncode == UNAVAILABLE
    cluster.start(2, 3)
    job.finish()
    patient.started().finish()


def test_a_try_does_not_wait_for_a_long_lease(long_cluster, start_job):
    start_job(long_cluster.socket(3), "a", *LONG)
    long_cluster.kill(3)
    await_orphan(long_cluster, "a")
    fails(long_cluster.lockctl(1, "run", "a", "-n", "--", "true"), UNAVAILABLE, "old leases")


def test_a_try_waits_for_the_table_like_for_a_cold_start(start_cluster, start_job):
    cluster = start_cluster(3, {"timing": {"table_wait_ms": 9000}})
    start_cold(cluster, 1, 2)
    start_job(cluster.socket(1), "a", "-n").finish()


def test_a_cron_job_runs_once_although_its_machine_fails(start_cluster, tmp_path):
    cluster = start_cluster(3)
    line = ("run", "a", "-n", "--quiet", "--hold-at-least", "1h", "--", "sh", "-c", f"echo >>{tmp_path}/runs; echo ran")
    with subprocess.Popen([h.LOCKCTL, "--socket", cluster.socket(3), *line], stdout=subprocess.PIPE, text=True) as first:
        try:
            assert first.stdout.readline() == "ran\n"
            cluster.kill(3)
            cluster.await_service([1, 2])
            h.wait_until(lambda: holders(cluster, 1, "a")[0]["command"] == "minimum hold", "the lease expires")
            assert cluster.lockctl(1, *line).returncode == BUSY
            assert first.poll() is None, "lockctl exits only when the hold has ended"
        finally:
            first.kill()
    assert (tmp_path / "runs").read_text() == "\n"


def test_an_interrupted_or_finished_lockctl_leaves_no_hold(cluster, start_job):
    for is_finished in False, True:
        job = start_job(cluster.socket(1), "a", "-n", "--hold-at-least", "1h")
        assert [waiter["command"] for waiter in cluster.answer(1, "show", "a")["waiters"]] == ["minimum hold"]
        if is_finished:
            job.stdin.close()
            h.wait_until(lambda: not job.is_working(), "the command exits")
        os.kill(job.pid, signal.SIGINT)
        job.ended()
        assert not holders(cluster, 1, "a")
    for options in (), ("--shared",), ("--slots", "2"), ():
        assert cluster.lockctl(2, "run", "a", "-n", "--hold-at-least", "300ms", *options, "--", "true").returncode == 0
    assert cluster.lockctl(2, "run", "a", "-n", "--hold-at-least", "1h", "--", "/missing").returncode == 127
    assert not holders(cluster, 2, "a")
