"""What is particular to Python over HTTP: its lease, its time-outs during outages, the interpreter lock and green threads."""

import asyncio
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock

import harness as h
from driver_slots import released_server
from http_faults import NEW_CLUSTER, TIMING, revoke
from lock_api import TOKENS, await_queue, tls_options
from python_steps import run_program

pytestmark = pytest.mark.timed


def connect(*webs, **options):
    return ringlock.Client(url=[web.url for web in webs], token=TOKENS["alice"], **options)


@pytest.mark.parametrize("released", [False, True], ids=["current", "released"])
@pytest.mark.parametrize("limit, expected", [(60, 15), (8, 8)])
def test_the_lease_is_15_seconds_or_the_limit(limit, expected, released, start_cluster, start_web, tmp_path):
    cluster = start_cluster(0, {"timing": {"lease_ms": 4000, "lease_max_ms": limit * 1000}})
    if released:
        cluster.versions[1] = h.released(h.LAST_RELEASE)
    cluster.found([1])
    web = start_web(cluster, build=released_server(tmp_path) if released else h.BUILD)
    with connect(web) as client, client.lock("a"), client.elect("e", value="me"):
        leases = [cluster.answer(1, "revoke", name, "--dry-run")["holder"]["lease_seconds"] for name in "ae"]
        assert [client.lease, *leases] == [expected] * 3
    for options, lease in (({"lease": 6}, 6), ({"preferred_lease": 20}, min(limit, 20))):
        with connect(web, **options) as client:
            assert client.lease == lease
    with pytest.raises(ringlock.UnsupportedError, match="lease_max_ms"):
        connect(web, lease=limit + 1)


def test_a_time_out_tells_a_busy_lock_from_an_outage_and_an_unlimited_wait_outlasts_it(start_cluster, start_web):
    cluster = start_cluster(1, TIMING)
    web = start_web(cluster)
    with connect(web) as client, ringlock.Client(cluster.socket(1)) as local, ThreadPoolExecutor(2) as pool:
        client.answer_timeout = 0.5
        with local.lock("a"):
            with pytest.raises(ringlock.LockTimeoutError):
                client.lock("a").acquire(0.1)
            assert not local.lock("a").waiters()
            own, changes = client.lock("own").acquire(), client.leaders("a")
            assert next(changes)
            unlimited, limited = pool.submit(client.lock("a").acquire), pool.submit(client.lock("a").acquire, 2)
            await_queue(cluster, "a", 2)
            web.process.send_signal(signal.SIGSTOP)
            for call in (limited.result, client.lock("b").try_acquire, client.once("job", timeout=1)(print)):
                with pytest.raises(ringlock.UnavailableError):
                    call()
            assert own.lost.wait(h.DEADLINE)
            with pytest.raises(ringlock.LostError, match="unreachable.*does not answer"):
                own.release()
            assert next(changes) is None and not unlimited.done()
            web.process.send_signal(signal.SIGCONT)
            assert next(changes)
        assert unlimited.result().is_held()


@pytest.mark.parametrize("raised", [None, KeyError])
def test_an_unconfirmed_release_is_raised_unless_the_block_has_failed_and_is_repeated(raised, start_cluster, start_web):
    cluster = start_cluster(1, {"timing": {"lease_max_ms": 600_000}})
    web = start_web(cluster)
    with connect(web, lease=600) as client:
        client.answer_timeout = 0.2
        with pytest.raises(raised or ringlock.UnavailableError), client.lock("a"):
            web.process.stop()
            if raised:
                raise raised
        web.start()
        h.wait_until(lambda: not cluster.answer(1, "show", "a")["holders"], "the release arrives")


def test_a_grant_that_is_lost_before_its_task_runs_is_not_handed_out(start_cluster, start_web):
    cluster = start_cluster(1, TIMING)

    async def main():
        with other.lock("a"):
            waits = asyncio.create_task(client.lock("a").acquire_async())
            while not await other.lock("a").waiters_async():
                pass
        witness = client.lock("witness").acquire()
        h.wait_until(lambda: any(call.result.is_settled and call.request.names == ("a",)
                                 for call in [*client._session._link().transport.machine._calls]), "the client has the grant")
        revoke(cluster, "a", "--force")
        witness.lost.wait()
        await waits

    with connect(web := start_web(cluster)) as client, connect(web) as other, pytest.raises(ringlock.LostError, match="revoked"):
        asyncio.run(main())


@pytest.mark.parametrize("fault", ["restart one", "restart all", "partition"])
def test_a_holder_keeps_its_lock_and_a_waiter_its_place(fault, start_cluster, start_web, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")  # The daemons save their table only on a memory file system.
    cluster = start_cluster(3, NEW_CLUSTER, relayed=fault == "partition")
    webs = [start_web(cluster, node) for node in cluster.nodes]
    with connect(*webs) as holder, connect(*webs) as waiter, ThreadPoolExecutor(1) as pool:
        with holder.lock("a") as held:
            waits = pool.submit(waiter.lock("a").acquire)
            await_queue(cluster, "a", 1)
            if fault == "partition":
                cluster.relay.ask("partition 1 2,3")
            else:
                nodes = [1] if fault == "restart one" else cluster.nodes
                for node in nodes:
                    cluster.stop(node)
                cluster.start(*nodes)
            h.wait_until(lambda left=[held.valid_for]: left.append(held.valid_for) or left[-1] > left[-2], "the holder renews")
            assert not waits.done()
        assert waits.result().token > held.token
        if fault == "partition":
            cluster.relay.ask("heal")


def test_a_call_that_holds_the_interpreter_lock_for_a_lease_loses_the_lock(start_cluster, start_web):
    run_program("""
        import ctypes, sys, ringlock
        client = ringlock.Client(url=sys.argv[1], token=sys.argv[2])
        held = client.lock("a").acquire()
        ctypes.PyDLL(None).usleep(int(client.lease * 1e6))
        assert not held.is_held() and held.lost.is_set() and held.loss.reason == "paused"
        assert client.lock("a").acquire().token > held.token and not held.is_held()
    """, start_web(start_cluster(1, TIMING)).url, TOKENS["alice"])


@pytest.mark.parametrize("patch_first", [True, False])
@pytest.mark.parametrize("library, patch", [("gevent", "import gevent.monkey; gevent.monkey.patch_all()"),
                                            ("eventlet", "eventlet.monkey_patch()")])
def test_a_greenlet_that_computes_keeps_its_lock_over_tls(library, patch, patch_first, start_cluster, start_web, tmp_path):
    h.require_modules(library)
    url = start_web(start_cluster(1, TIMING), 1, *tls_options(tmp_path)).url
    steps = [f"import {library}; {patch}", "import ringlock"]
    run_program(f"""
        import warnings; warnings.simplefilter("ignore")
        {steps[not patch_first]}
        {steps[patch_first]}
        import os, ssl, sys, time
        os.environ["RINGLOCK_CA"] = "".join(open(sys.argv[3]).read().splitlines()[1:-1])
        with ringlock.Client(url=sys.argv[1], token=sys.argv[2]) as client, client.lock("a"):
            end = time.monotonic() + client.lease
            while time.monotonic() < end:
                pass
    """, url, TOKENS["alice"], tmp_path / "ca.pem")
