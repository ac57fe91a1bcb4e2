"""Releases that are not awaited, in Python and in C++. A paused daemon shows whether a call waits for it."""

import asyncio
import contextlib
import functools
import os
import pickle
import subprocess
import sys

import pytest
import ringlock

import harness as h
from agent_site import LONG, AgentSite
from library_shell import LOST, WAIT_MS, started_shells
from ringlock.library import UNANSWERED_MAX

pytestmark = pytest.mark.timed

HOLDER = """
import os, sys, ringlock
client = ringlock.Client(sys.argv[1], wait_for_release=False)
client.answer_timeout = 100
with client.lock(sys.argv[2]):
    os.write(1, b"held\\n")
    input()
os.write(1, b"released\\n")
if sys.argv[3] == "close":
    client.close()
if sys.argv[3] != "exit":
    os._exit(0)
"""
ENDINGS = ("exit", "close", "abrupt")


def retain_dead_writers(cluster):
    assert cluster.lockctl(1, "lockspace", "retain", "default", "--dead-writers", "--repair").returncode == 0


@pytest.fixture(scope="module")
def site():
    """Its lease is so long that no client sends a keep-alive."""
    with AgentSite() as site, site.agent():
        retain_dead_writers(site)
        yield site


@pytest.fixture(params=["node", "agent", "released daemon"])
def socket(request, site, monkeypatch):
    if request.param != "released daemon":
        return site.socket(1) if request.param == "node" else site.outside
    monkeypatch.setenv("RINGLOCK_LOCKD", h.released_file(h.LAST_RELEASE, "lockd"))
    return request.getfixturevalue("other")._session.socket.decode()


@pytest.fixture
def client(site):
    with ringlock.Client(site.socket(1), rights=False, wait_for_release=False) as client:
        yield client
        client.lock("last").acquire().release()


@pytest.fixture
def start_shell():
    with started_shells() as start:
        yield start


@contextlib.contextmanager
def paused(cluster):
    cluster.pause(1)
    try:
        os.waitid(os.P_PID, cluster.pid(1), os.WSTOPPED | os.WNOWAIT)
        yield
    finally:
        cluster.resume(1)


def leave(held):
    with held:
        pass


async def leave_async(held):
    async with held:
        pass


def test_a_block_does_not_wait(site, client):
    async def in_task(outage):
        async with client.lock("task"):
            outage.enter_context(paused(site))

    with contextlib.ExitStack() as outage, pickle.loads(pickle.dumps(client.lock("pickled"))):
        with client.lock("a"), client.rlock("b"), client.lock_all(["c", "d"]), client.semaphore("e", 1) as held:
            asyncio.run(in_task(outage))
    assert held.released and not held.is_held() and not held.lost.is_set()
    with ringlock.Client(site.socket(2)) as other:
        other.lock_all(["task", *"abcde"]).acquire(h.DEADLINE).release()


def test_explicit_releases_elections_and_default_clients_wait(site, client):
    with ringlock.Client(site.socket(1), rights=False) as default:
        locks = client.lock("a"), client.lock("b"), client.elect("c", value="me"), default.lock("d")
        grants = [lock.acquire() for lock in locks]
        releases = ringlock.Held.release, lambda held: asyncio.run(held.release_async()), leave, leave
        client.answer_timeout = default.answer_timeout = 0.01
        with paused(site):
            for release, held in zip(releases, grants):
                with pytest.raises((ringlock.LockTimeoutError, ringlock.UnavailableError)):
                    release(held)
        client.answer_timeout = h.DEADLINE


def test_unconfirmed_releases_are_limited(site, client):
    *grants, last = [client.lock(f"many {number}").acquire() for number in range(UNANSWERED_MAX + 1)]
    client.answer_timeout = 0.01
    with paused(site):
        for held in grants:
            leave(held)
        with pytest.raises((ringlock.LockTimeoutError, ringlock.UnavailableError)):
            leave(last)
    client.answer_timeout = h.DEADLINE
    leave(client.lock("one more").acquire())
    assert ringlock.library.liblock.lock_ticket_wait(grants[0]._ticket.number, 0) == 0
    assert len(client._session._releases) == UNANSWERED_MAX


def test_close_warns_of_a_missing_confirmation(site, caplog):
    client = ringlock.Client(site.socket(1), wait_for_release=False)
    held = client.lock("unconfirmed").acquire()
    client.answer_timeout = 0.01
    with paused(site):
        leave(held)
        client.close()
    assert "not confirmed" in caplog.text


@pytest.mark.parametrize("rights", [False, True])
def test_the_same_client_finds_the_lock_free(socket, rights):
    with ringlock.Client(socket, rights=rights, wait_for_release=False) as client:
        # A retaining lockspace would cache nothing.
        lock = functools.partial(client.lock, f"{rights} {socket}", lockspace="plain")
        for timeout in [0, 0, None] * 50:
            with lock(timeout=timeout):
                pass
        assert not lock().locked()


def test_the_same_cpp_client_finds_the_lock_free(socket, start_shell):
    shell = start_shell(socket)
    for timeout in [WAIT_MS, 0, 0] * 20:
        assert shell("release-nowait", int(shell("lock", socket, "-", 0, timeout))) == "0"


def test_a_loop_of_cpp_scopes_soon_needs_no_daemon(ringlock_daemon, other, start_shell):
    shell = start_shell(ringlock_daemon.socket)

    def cycles_alone():
        shell("scopes", "lent", 100)
        with ringlock_daemon.paused():
            return all((token := shell("lock", "lent", "-", 0, 1)).isdigit() and shell("destroy", token) for _ in range(3))

    h.wait_until(cycles_alone, "the lock stays lent")


def test_a_block_in_a_tight_loop_waits_so_that_its_lock_can_be_cached(site):
    def waits():
        with ringlock.Client(site.socket(1), wait_for_release=False) as client:
            for _ in range(10):
                leave(client.lock("hot").acquire())  # The retaining lockspace keeps it uncached.
            return len(client._session._releases) < 10

    h.wait_until(waits, "a release is awaited")


def test_a_lost_lock_is_reported(ringlock_daemon, other, start_shell):
    shell = start_shell(ringlock_daemon.socket)
    with ringlock.Client(wait_for_release=False) as client:
        first, second, token = client.lock("a").acquire(), client.lock("b").acquire(), shell.lock("c")
        with ringlock_daemon.paused():
            h.wait_until(lambda: not second.is_held() and shell("range", token) == "0:0", "the locks are lost")
        with pytest.raises(ringlock.LostError):
            leave(first)
        with pytest.raises(ringlock.LostError):
            asyncio.run(leave_async(second))
    assert shell("release-nowait", token) == str(LOST)


def test_a_known_outage_is_reported(ringlock_daemon):
    with ringlock.Client(wait_for_release=False) as client:
        held = client.lock("a").acquire()
        client.answer_timeout = 0.1
        ringlock_daemon.close()
        with pytest.raises((ringlock.UnavailableError, ringlock.LostError)):
            leave(held)


def check_endings(cluster, socket, case, outage, endings):
    """Lets programs release their locks and end during the outage, and checks that no lock is retained and no value lost."""
    with contextlib.ExitStack() as stack:
        def start(ending):
            program = stack.enter_context(subprocess.Popen([sys.executable, "-c", HOLDER, socket, f"{case}-{ending}", ending],
                                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
            stack.callback(program.kill)
            assert program.stdout.readline() == b"held\n"
            return program

        programs, start_shell = [*map(start, endings)], stack.enter_context(started_shells())
        shell = start_shell(socket)
        token = shell.lock(case)
        # A waiter keeps the resource, and therefore its value.
        reader = start_shell(cluster.socket(2))
        reader.send("share", case, "-", 0, WAIT_MS)
        h.wait_until(lambda: cluster.answer(2, "show", case)["waiters"], "the reader waits")
        with outage:
            assert shell("release-nowait", token, ord("v")) == "0"
            shell.stdin.close()
            for program in programs:
                program.stdin.write(b"\n")
                assert program.stdout.readline() == b"released\n"
        assert [program.wait(h.DEADLINE) for program in (*programs, shell)] == [0] * (len(programs) + 1)
        assert reader.answer().isdigit()
        shown = cluster.answer(2, "show", case)
        assert (shown["value"]["text"], shown["value_invalid"]) == ("v", False)
    with ringlock.Client(cluster.socket(2)) as other:
        other.lock_all([f"{case}-{ending}" for ending in endings]).acquire(h.DEADLINE).release()


def test_a_program_can_end_at_once(site):
    check_endings(site, site.socket(1), "node", paused(site), ENDINGS)
    check_endings(site, site.outside, "agent", contextlib.nullcontext(), ENDINGS)


def test_a_program_can_end_at_once_beside_released_daemons(start_cluster):
    cluster = start_cluster(settings={"timing": {"lease_ms": LONG}})
    cluster.versions.update(dict.fromkeys((1, 2), h.released(h.LAST_RELEASE)))
    cluster.found((1, 2))
    check_endings(cluster, cluster.socket(1), "old", paused(cluster), ENDINGS)


def test_a_release_survives_a_restart(site):
    @contextlib.contextmanager
    def restart():
        with paused(site):
            yield
            site.kill(1)
            site.start(1)

    check_endings(site, site.socket(1), "restart", restart(), ("exit", "close"))


def test_a_release_survives_a_partition(start_cluster):
    cluster = start_cluster(3, settings={"timing": {"lease_ms": LONG}}, relayed=True)
    retain_dead_writers(cluster)

    @contextlib.contextmanager
    def partition():
        with paused(cluster):
            cluster.relay.ask("partition 1")
            yield
        h.wait_until(lambda: not cluster.status(1)["primary"], "the node has no quorum")
        cluster.relay.ask("heal")

    check_endings(cluster, cluster.socket(1), "partition", partition(), ("exit", "close"))
