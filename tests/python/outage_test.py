"""An outage is reported as an outage, and no call hangs in one."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from python_steps import await_waiters, run_program

OUTAGES = {"killed": lambda cluster: cluster.kill(1), "frozen": lambda cluster: cluster.pause(1),
           "no majority": lambda cluster: cluster.kill(2, 3)}


@pytest.mark.timed
@pytest.mark.parametrize("outage", OUTAGES)
def test_every_call_reports_an_outage(cluster, outage):
    with ringlock.Client(cluster.socket(1), rights=False) as client, ThreadPoolExecutor(10) as pool:
        lock, unconnected = client.lock("free", timeout=1.5), ringlock.Client(cluster.socket(1), lazy=True)
        client.lock("warm").acquire().release()
        OUTAGES[outage](cluster)
        client.answer_timeout = 1.5
        calls = [lock.acquire, lock.try_acquire, lock.locked, lambda: asyncio.run(lock.acquire_async()),
                 unconnected.lock("free", timeout=1.5).acquire, client.elect("web", value="me", timeout=1.5).acquire,
                 client.once("job", timeout=1.5)(print), lambda: client.barrier("b", 2).wait(timeout=1.5)]
        errors = [type(job.exception(h.DEADLINE)) for job in [pool.submit(call) for call in calls]]
        assert errors == [ringlock.UnavailableError] * len(calls)
        if outage == "frozen":
            cluster.resume(1)
            client.lock("free").acquire(h.DEADLINE).release()


@pytest.mark.timed
def test_a_first_call_names_the_missing_quorum(cluster):
    cluster.kill(2, 3)
    h.wait_until(lambda: not cluster.status(1)["primary"], "the node has no quorum")
    for call in (lambda client: client.leader("web"), lambda client: client.lock("a").try_acquire()):
        with ringlock.Client(cluster.socket(1), lazy=True) as client, pytest.raises(ringlock.UnavailableError) as raised:
            client.answer_timeout = 1.5
            call(client)
        assert raised.value.code == ringlock.library.NOT_QUORATE


@pytest.mark.timed
def test_an_outage_is_reported_if_the_library_gives_up_just_after_the_deadline(ringlock_daemon, monkeypatch):
    liblock = ringlock.library.liblock
    obstacle = liblock.lock_ticket_obstacle

    def obstacle_after_failure(ticket):
        liblock.lock_ticket_wait(ticket, h.DEADLINE * 1000)
        return obstacle(ticket)

    with ringlock.Client() as client, ringlock_daemon.paused(), pytest.raises(ringlock.UnavailableError):
        monkeypatch.setattr(liblock, "lock_ticket_obstacle", obstacle_after_failure)
        client.answer_timeout = 0.1
        client.leader("web")


@pytest.mark.timed
def test_a_queued_request_reports_a_daemon_that_freezes(ringlock_daemon, other):
    other.lock("a").acquire()
    with ThreadPoolExecutor(1) as pool:
        waits = pool.submit(ringlock.lock("a").acquire, 5)
        await_waiters(other, "a")
        with ringlock_daemon.paused():
            assert isinstance(waits.exception(), ringlock.UnavailableError)


@pytest.mark.parametrize("raised", [None, KeyError])
@pytest.mark.parametrize("in_task", [False, True])
def test_a_failed_release_is_raised_unless_the_block_has_failed(ringlock_daemon, raised, in_task):
    client = ringlock.Client()

    def work():
        client.answer_timeout = 0.1
        ringlock_daemon.close()
        if raised:
            raise raised

    async def work_async():
        work()

    with pytest.raises(raised or (ringlock.UnavailableError, ringlock.LostError)):
        asyncio.run(client.lock("a")(work_async)()) if in_task else client.lock("a")(work)()


@pytest.mark.short
@pytest.mark.timed
def test_a_task_awaits_a_loss(ringlock_daemon):
    async def main():
        async with ringlock.lock("a") as held:
            lost = asyncio.ensure_future(held.lost)
            assert not (await asyncio.wait([lost], timeout=0.01))[0]
            with ringlock_daemon.paused():
                await lost
                assert not held.is_held()

    with pytest.raises(ringlock.LostError):
        asyncio.run(main())


@pytest.mark.timed
def test_a_grant_that_expires_before_its_task_runs_is_not_handed_out(ringlock_daemon, other):
    async def main():
        with other.lock("a"):
            waits = asyncio.create_task(ringlock.lock("a").acquire_async())
            while not await other.lock("a").waiters_async():
                pass
        assert ringlock.lock("a").locked()
        ringlock_daemon.lose_locks()
        await waits

    with pytest.raises(ringlock.LostError):
        asyncio.run(main())


def test_importing_and_declaring_need_no_daemon(monkeypatch, tmp_path):
    monkeypatch.setenv("LOCKD_SOCKET", str(tmp_path / "absent"))
    assert run_program("""
        import os, ringlock
        ringlock.lock("a"), ringlock.rlock("a"), ringlock.once("a")(print), ringlock.barrier("b", 2)
        print(len(os.listdir("/proc/self/task")))
        """) == "1\n"
