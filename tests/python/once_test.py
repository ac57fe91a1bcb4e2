"""Jobs that run once, from Python and from lockctl."""

import asyncio
import contextlib
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from hold_site import SlowDiskSite

HOUR = 3600


def labels(cluster, node, name):
    with ringlock.Client(cluster.socket(node)) as client:
        return [holder.label for holder in client.lock(name).holders()]


@pytest.mark.short
@pytest.mark.parametrize("fails", [False, True])
def test_a_job_runs_once_in_every_form(other, fails):
    runs, once = [], ringlock.once("job", at_least=HOUR)

    def job():
        runs.append(1)
        return 1 / (not fails)

    async def job_async():
        return job()

    for _ in range(5):
        ringlock.lock("job").acquire().release()  # The lock is now cached in the client.
    with pytest.raises(ZeroDivisionError) if fails else contextlib.nullcontext():
        assert asyncio.run(once(job_async)()) == 1
    assert once(job)() is None and other.once("job")(job)() is None and asyncio.run(once(job_async)()) is None
    with pytest.raises(ringlock.SkippedError, match="has just run"), once:
        job()
    with pytest.raises(ringlock.SkippedError):
        ringlock.once("outer")(once.acquire)()
    assert runs == [1]


@pytest.mark.timed
def test_a_job_that_outlasts_the_time_keeps_its_lock(other):
    with ringlock.once("job", at_least=0.01) as held:
        h.wait_until(lambda: not other.lock("job").waiters(), "the minimum hold ends")
        assert held.is_held() and other.once("job").try_acquire() is None
    assert other.once("job", at_least=0.2)(lambda: "ran")() == "ran"
    ringlock.lock("job").acquire(h.DEADLINE).release()


def test_many_jobs_at_once(other):
    async def main():
        return await asyncio.gather(*(ringlock.once(str(number // 2), HOUR)(asyncio.sleep)(0, 1) for number in range(400)))
    assert asyncio.run(main()).count(1) == 200


@pytest.mark.timed
def test_the_hold_outlives_its_process_its_node_and_a_cold_start(cluster):
    program = "import os, sys, ringlock; ringlock.Client(sys.argv[1]).once('job', 3600)(os.kill)(os.getpid(), 9)"
    assert h.run(sys.executable, "-c", program, cluster.socket(1)).returncode == -signal.SIGKILL
    h.wait_until(lambda: labels(cluster, 2, "job") == ["minimum hold"], "the cluster has the lock")
    cluster.kill(1)
    cluster.start(1)
    cluster.await_service([1, 2, 3])
    assert labels(cluster, 1, "job") == ["minimum hold"]

    def attempt(node):
        client = ringlock.Client(cluster.socket(node), lazy=True)
        while True:
            with contextlib.suppress(ringlock.UnavailableError):
                return [client.once(name, HOUR)(lambda name=name: name)() for name in ("job", "new")]

    cluster.kill(1, 2, 3)
    for node in (1, 2, 3):
        cluster.spawn(node)  # The jobs begin before the cluster grants locks.
    with ThreadPoolExecutor(3) as pool:
        assert [name for ran in pool.map(attempt, [1, 2, 3]) for name in ran if name] == ["new"]


def test_the_released_daemon_runs_a_job_once(start_cluster):
    old = h.released(h.LAST_RELEASE)

    class OldCluster(h.Cluster):
        def version(self, node):
            return old

    with ringlock.Client(start_cluster(1, kind=OldCluster).socket(1)) as client:
        assert [client.once("job", HOUR)(lambda: "ran")() for _ in range(2)] == ["ran", None]


def test_lockctl_returns_at_once(other):
    def run(*options):
        return h.run(h.LOCKCTL, "run", "job", "-n", "--return-at-once", *options, "--", "sh", "-c", "exit 4").returncode

    for wrong in ([], ["--hold-at-least=25h"], ["--hold-at-least=1s", "--shared"], ["--hold-at-least=1s", "--slots=2"]):
        assert run(*wrong) == 64
    assert [run("--hold-at-least=24h") for _ in range(2)] == [4, 75]
    assert "minimum hold" in h.call(h.LOCKCTL, "ls") and other.once("job").try_acquire() is None


@pytest.mark.parametrize("at_least", [0, -1, None, True, float("inf"), 24 * HOUR + 1, "5"])
def test_bad_times(at_least):
    with pytest.raises((ValueError, TypeError), match="seconds"):
        ringlock.once("job", at_least=at_least)


@pytest.mark.timed
def test_a_job_waits_for_the_disks_beyond_its_timeout_and_fails_if_they_do(start_cluster):
    node = start_cluster(1, kind=SlowDiskSite)
    with ringlock.Client(node.socket(1)) as client:
        client.lock("first").acquire().release()
        job = client.once("job", at_least=HOUR, timeout=1)(lambda: "ran")
        with node.slow_disks(1), pytest.raises(ringlock.UnavailableError, match="could store the minimum hold"):
            job()
        assert [job(), job()] == ["ran", None]
