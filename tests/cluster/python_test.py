"""The package of liblock/python as programs use it: threads, forks, signals, tasks, and daemons that die."""

import asyncio
import contextlib
import datetime
import multiprocessing
import os
import pickle
import re
import signal
import subprocess
import sys
import threading
import time

import pytest

import harness as h
from harness import check, wait_until
from promise_contests import PromiseCluster

from ringlock_nodes import OUTSIDE

PACKAGE = os.path.join(h.ROOT, "liblock", "python")
os.environ["RINGLOCK_LIBRARY"] = os.path.join(h.BUILD, "liblock", "liblock.so")

import ringlock  # noqa: E402


def raises(error, call, *arguments):
    try:
        call(*arguments)
    except error as raised:
        return raised
    raise AssertionError(f"{call} raised no {error.__name__}")


def waiting(cluster, name):
    """How many wait for this lock."""
    return cluster.lockctl(1, "show", name).stdout.count("\nwaits")


def program(cluster, node, *lines):
    """A Python program that uses the daemon of this node, with its standard output."""
    environment = {**os.environ, "LOCKD_SOCKET": cluster.socket(node), "PYTHONPATH": PACKAGE}
    return subprocess.Popen([sys.executable, "-c", "\n".join(lines)], env=environment, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


@pytest.mark.timed
def test_one_after_the_other(cluster):
    with ringlock.Client(cluster.socket(1)) as client, ringlock.Client(cluster.socket(2)) as other:
        with client.lock("a") as held:
            check(held.is_held() and 0 < held.valid_for < 5 and not held.lost.is_set(), f"{held}")
            check(other.lock("a").try_acquire() is None, "somebody has it")
            raises(TimeoutError, other.lock("a").acquire, 0.1)
            error = raises(ringlock.LockTimeoutError, other.lock("a").acquire, datetime.timedelta(milliseconds=50))
            check("not granted in time" in str(error), str(error))
        check(not held.is_held() and not held.lost.is_set(), "given back is not lost")
        with other.lock("a", timeout=5) as later:
            check(later.token > held.token, "tokens grow")
        with client.lock("readers", shared=True), other.lock("readers", shared=True, timeout=5):
            check(client.lock("readers").try_acquire() is None, "no writer beside readers")
        for name in ("", "x" * 256):
            check("255" in str(raises(ringlock.LockError, client.lock(name).acquire)), f"a name of {len(name)} letters")
        held = client.lock(b"\0 any \xff bytes").acquire()
        held.release()
        held.release()


def test_slots(cluster):
    with ringlock.Client(cluster.socket(1)) as client, ringlock.Client(cluster.socket(2)) as other:
        with client.semaphore("gpu", 2) as one, other.semaphore("gpu", 2, timeout=5) as two:
            check(one.token != two.token and one.is_held() and two.is_held(), "both have a slot, and a token")
            raises(ringlock.BusyError, client.semaphore("gpu", 2).acquire, 0)
            raises(ringlock.BusyError, client.lock("gpu").acquire, 0)
            shown = cluster.lockctl(1, "show", "gpu").stdout
            check(shown.count("\nholds") == 2 and "SLOT" in shown, shown)
        with client.lock("gpu", timeout=5):
            raises(ringlock.BusyError, other.semaphore("gpu", 2).acquire, 0)
        raises(ValueError, client.semaphore, "gpu", 0)


def test_one_object_for_many_threads(start_cluster):
    cluster = start_cluster(1)
    with ringlock.Client(cluster.socket(1)) as client:
        lock, found = client.lock("counter"), [0]

        def work():
            for _ in range(50):
                with lock:
                    seen = found[0]
                    time.sleep(0)
                    found[0] = seen + 1

        threads = [threading.Thread(target=work) for _ in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        check(found[0] == 400, f"{found}: an increment was lost")
        with lock:
            check(isinstance(raises(ringlock.LockError, lock.acquire), ringlock.DeadlockError), "it waits for itself")


@pytest.mark.timed
def test_a_lock_is_lost(cluster):
    with ringlock.Client(cluster.socket(1)) as client:
        lock = client.lock("a")
        held = lock.__enter__()
        told = held.lost
        cluster.kill(1)
        check(told.wait(h.DEADLINE), "the event is set")
        check(not held.is_held() and told.is_set(), f"{held}")
        raises(ringlock.LostError, lock.__exit__, None, None, None)
        with ringlock.Client(cluster.socket(2)) as other:
            other.lock("a").acquire(h.DEADLINE).release()


@pytest.fixture
def leasing(start_cluster):
    """Three nodes and an agent. The limit is a number that binary arithmetic would round up."""
    return start_cluster(2000, 200, lease_max_ms=4030, kind=PromiseCluster)


def test_a_lease_that_makes_no_sense_is_refused_before_connecting():
    for lease in (-1, -1e-9, datetime.timedelta(microseconds=-1), 600.0001, 2 ** 64 + 5, 10 ** 400, float("inf"), float("nan")):
        with pytest.raises(ValueError, match="from 0 to 600 seconds"):
            ringlock.Client(lazy=True, lease=lease)
    for lease in ("15s", True, [15]):
        with pytest.raises(TypeError, match="seconds, a timedelta or None"):
            ringlock.Client(lazy=True, lease=lease)


@pytest.mark.timed
def test_a_client_gets_the_lease_that_it_asks_for(leasing):
    for socket in map(leasing.socket, (1, OUTSIDE)):
        for lease, granted in ((None, None), (0, 2), (1e-9, 2), (3, 3), (3.0001, 3.001), (4.03, 4.03),
                               (datetime.timedelta(seconds=3, microseconds=1), 3.001)):
            with ringlock.Client(socket, lease=lease) as client:
                assert client.lease == granted
        for lazy in (False, True):
            with pytest.raises(ringlock.LockError, match="limit of 4030 ms.*raise lease_max_ms") as raised:
                ringlock.Client(socket, lease=4.0301, lazy=lazy).lock("a").acquire()
            assert raised.value.code == ringlock.library.INVALID

        with ringlock.Client(socket, lease=4.03) as client, client.as_candidate("me") as candidate:
            with pickle.loads(pickle.dumps(client)) as copy:
                for lock in (client.lock("a"), candidate.lock("a"), copy.lock("a"), client.elect("a", value="me")):
                    with lock as held:
                        wait_until(lambda: held.valid_for > 2, f"{lock} is valid for longer than the node's lease")


@pytest.mark.timed
def test_a_long_lease_outlasts_the_default_one(start_cluster):
    cluster = start_cluster(2000, 200, lease_max_ms=300_000, kind=PromiseCluster)
    for node in (1, OUTSIDE):
        cluster.await_agent()
        with ringlock.Client(cluster.socket(node), lease=300) as patient, ringlock.Client(cluster.socket(node)) as hasty:
            kept, lost = patient.lock("kept").acquire(), hasty.lock(f"lost {node}").acquire()
            paused = cluster.outside.agent if node == OUTSIDE else cluster.daemons[node]
            paused.send_signal(signal.SIGSTOP)
            try:
                assert lost.lost.wait(h.DEADLINE) and lost.revocation is None
                deadline = time.monotonic() + kept.valid_for
            finally:
                paused.send_signal(signal.SIGCONT)
            wait_until(lambda: time.monotonic() + kept.valid_for > deadline + 1, "the long lease is renewed")
            kept.release()


@pytest.mark.timed
@pytest.mark.parametrize("node", [1, OUTSIDE])
def test_the_holder_of_a_revoked_lock_is_told_so(leasing, node):
    with ringlock.Client(leasing.socket(node), lease=3) as client:
        outer, inner = client.rlock("job").acquire(), client.rlock("job").acquire()
        pair = client.lock_all(["a", "b"]).acquire()
        assert outer.revocation is None
        h.call(h.LOCKCTL, "--socket", leasing.socket(2), "revoke", "job", "--token", str(outer.token), "--force")
        assert not outer.is_held() and "revoked by" in outer.revocation
        for call in (client.rlock("job").acquire, inner.release, outer.release, pair.release):
            with pytest.raises(ringlock.LostError, match="the lock was revoked by .* on node 2"):
                call()
        assert all("revoked by" in held.revocation for held in (outer, inner, pair))
        with client.lock("job", timeout=h.DEADLINE) as again:
            assert again.revocation is None and client.lease == 3


@pytest.mark.timed
def test_a_holder_that_wakes_after_its_revocation_is_told_so(leasing):
    program = """import os, ringlock, signal, sys
try:
    with ringlock.Client(sys.argv[1]).lock("hung") as held:
        print(held.token, flush=True)
        os.kill(os.getpid(), signal.SIGSTOP)
except ringlock.LostError as error:
    print(error)"""
    with subprocess.Popen([sys.executable, "-B", "-c", program, leasing.socket(1)], cwd=PACKAGE, stdout=subprocess.PIPE,
                          text=True) as holder:
        try:
            os.waitid(os.P_PID, holder.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            h.call(h.LOCKCTL, "--socket", leasing.socket(2), "revoke", "hung", "--token", holder.stdout.readline().strip())
        finally:
            holder.send_signal(signal.SIGCONT)
        assert "revoked by" in holder.stdout.read()


def test_forked_children(start_cluster):
    cluster = start_cluster(1)
    with ringlock.Client(cluster.socket(1)) as client:
        forks = multiprocessing.get_context("fork")
        answers = forks.Queue()
        held = client.lock("a").acquire()

        def child():
            answers.put((held.is_held(), client.lock("a").try_acquire() is None))
            held.release()
            answers.put(client.lock("b").acquire().token > 0)

        process = forks.Process(target=child)
        process.start()
        check(answers.get(timeout=h.DEADLINE) == (False, True), "the lock is the parent's")
        check(answers.get(timeout=h.DEADLINE), "the child has locks of its own")
        process.join()
        check(held.is_held(), "a child can not give it back")
        held.release()


def test_ctrl_c(start_cluster):
    cluster = start_cluster(1)
    with ringlock.Client(cluster.socket(1)) as client:
        held = client.lock("a").acquire()
        for wait in ("ringlock.lock('a').acquire()", "ringlock.barrier('b', 2).wait()",
                     "asyncio.run(ringlock.lock('a').acquire_async())"):
            waits = program(cluster, 1, "import asyncio, ringlock", "print('ready', flush=True)", "try:", f"  {wait}",
                            "except KeyboardInterrupt:", "  print('ended', flush=True)", "  input()")
            waits.stdin = None
            check(waits.stdout.readline() == "ready\n", f"{wait} begins")
            if "barrier" not in wait:
                wait_until(lambda: waiting(cluster, "a") == 1, "it waits")
            else:
                wait_until(lambda: "1 arrived" in cluster.lockctl(1, "ls", "--barriers").stdout, "it is there")
            waits.send_signal(signal.SIGINT)
            check(waits.stdout.readline() == "ended\n", f"{wait} ends: {waits.stderr.read() if waits.poll() else ''}")
            wait_until(lambda: waiting(cluster, "a") == 0, "nobody waits any more")
            waits.kill()
            waits.wait()
        held.release()


def test_tasks(start_cluster):
    cluster = start_cluster(2)
    with ringlock.Client(cluster.socket(1)) as client, ringlock.Client(cluster.socket(2)) as other:
        lock, inside = client.lock("a"), []

        async def work(number):
            for _ in range(10):
                async with lock as held:
                    inside.append(number)
                    await asyncio.sleep(0)
                    check(held.is_held() and inside == [number], f"{inside}")
                    inside.pop()

        async def give_up():
            async with other.lock("a"):
                waits = asyncio.create_task(lock.acquire_async())
                await asyncio.sleep(0.05)
                waits.cancel()
                try:
                    await waits
                except asyncio.CancelledError:
                    pass
                try:
                    await lock.acquire_async(0.05)
                except TimeoutError:
                    return
            raise AssertionError("no time-out")

        async def all_of_them():
            await asyncio.gather(*(work(number) for number in range(8)))
            await give_up()
            async with asyncio.timeout(h.DEADLINE):
                async with lock:
                    pass

        asyncio.run(all_of_them())


@contextlib.contextmanager
def candidate(cluster, node, value):
    process = program(cluster, node, "import ringlock, time", f"with ringlock.elect('web', value={value!r}) as lead:",
                      "  print(lead.token, flush=True)", "  time.sleep(1000)")
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


@pytest.mark.timed
def test_leaders_does_not_keep_a_leader_that_it_cannot_confirm(cluster):
    with ringlock.Client(cluster.socket(3)) as client, candidate(cluster, 1, "one:80") as leader:
        leader.stdout.readline()
        changes = client.leaders("web")
        check(next(changes).value == "one:80", "it leads")
        cluster.kill(1, 2)
        check(next(changes) is None, "the node has no majority")


def test_leaders(cluster):
    with ringlock.Client(cluster.socket(3)) as client, contextlib.ExitStack() as stack:
        changes = client.leaders("web")
        check(client.leader("web") is None and next(changes) is None, "nobody leads")
        first = stack.enter_context(candidate(cluster, 1, "one:80"))
        token = int(first.stdout.readline())
        leader = next(changes)  # This node can apply the grant a moment after the candidate's node.
        check(leader == client.leader("web") and leader[:4] == ("one:80", 1, first.pid, token), f"{leader}")
        check(abs(leader.since.timestamp() - time.time()) < h.DEADLINE, f"{leader}")
        second = stack.enter_context(candidate(cluster, 2, "two:80"))
        wait_until(lambda: waiting(cluster, "web") == 1, "another candidate")
        first.kill()
        check(next(changes) is None and next(changes).value == "two:80", "each in turn")

        async def hear():
            told = []
            async for leader in client.leaders("web"):
                told.append(leader and leader.value)
                if len(told) == 1:
                    second.kill()
                if len(told) == 2:
                    return told

        check(asyncio.run(hear()) == ["two:80", None], "a task hears it, too")
        check(next(changes) is None, "the next change")

        ended = threading.Timer(0.1, changes.close)
        ended.start()
        check(list(changes) == [], "who closes it ends the loops over it")
        wait_until(lambda: cluster.counter(3, "watchers") == 0, "and no watch is left")

        async def lead():
            async with client.elect("web", value="a \"b\"\n東京") as held:
                return held, client.leader("web").value

        held, value = asyncio.run(lead())
        check(value == "a \"b\"\n東京" and held.released and client.leader("web") is None, "a task leads")
        with client.elect("web", value="one"):
            raises(TimeoutError, client.elect("web", value="two").acquire, 0.05)
            check(client.elect("web", value="two").try_acquire() is None, "one leads")
        wait_until(lambda: cluster.status(3)["sessions"] == 1, "a candidate's session ends with it")
        for wrong in ("", "x" * 65, "a\0b"):
            check("64 bytes" in str(raises(ringlock.LockError, lambda text=wrong: client.elect("web", value=text))), wrong)
        # A program that ends while it listens ends well.
        ends = program(cluster, 3, "import ringlock", "changes = ringlock.leaders('web')", "print(next(changes))")
        said, wrong = ends.communicate(timeout=h.DEADLINE)
        check((ends.returncode, said, wrong) == (0, "None\n", ""), f"{ends.returncode} {said} {wrong}")


@pytest.mark.timed
def test_taken_again(cluster):
    with ringlock.Client(cluster.socket(1)) as client, ringlock.Client(cluster.socket(2)) as other:
        with client.rlock("a") as outer:
            with client.rlock("a") as inner, client.rlock("a"):
                check(inner.token == outer.token and inner.is_held(), "the same lock")
            check(outer.is_held() and other.lock("a").try_acquire() is None, "still held")
            check(client.rlock("a", lockspace="b").acquire().token != outer.token, "another lockspace is another lock")
            errors = []

            def elsewhere():
                errors.append(raises(TimeoutError, client.rlock("a").acquire, 0.05))
                errors.append(raises(RuntimeError, outer.release))

            thread = threading.Thread(target=elsewhere)
            thread.start()
            thread.join()
            check(len(errors) == 2 and "only that one can release it" in str(errors[1]), f"{errors}")
            check(outer.is_held(), "nothing has happened to it")
        check(other.lock("a").acquire(h.DEADLINE).release() is None, "the last release frees it")

        async def two_tasks():
            with client.rlock("a"):
                async def another():
                    raises(ringlock.DeadlockError, client.rlock("a").acquire)
                await asyncio.create_task(another())
            try:
                async with client.rlock("a"):
                    check(False, "tasks share a thread")
            except TypeError as error:
                check("client.lock()" in str(error), f"{error}")

        asyncio.run(two_tasks())

        outer, inner = client.rlock("a").acquire(), client.rlock("a").acquire()
        told = [outer.lost, inner.lost]
        cluster.kill(1)
        check(all(event.wait(h.DEADLINE) for event in told), "each level hears that it is lost")
        raises(ringlock.LostError, client.rlock("a").acquire)
        raises(ringlock.LostError, inner.release)
        raises(ringlock.LostError, outer.release)
        cluster.start(1)
        client.rlock("a").acquire(h.DEADLINE).release()


def test_barriers(start_cluster):
    cluster = start_cluster(2)
    with ringlock.Client(cluster.socket(1)) as client, ringlock.Client(cluster.socket(2)) as other:
        found = []
        thread = threading.Thread(target=lambda: found.append(other.barrier("loaded", 2).wait(b"second")))
        thread.start()
        told = client.barrier("loaded", 2).wait(b"first", h.DEADLINE)
        thread.join()
        check({(one.node, one.value) for one in told} == {(1, b"first"), (2, b"second")}, f"{told}")
        check([one.value for one in told if one.is_me] == [b"first"], f"{told}")
        check([one.value for one in found[0]] == [one.value for one in told], f"{found}")
        raises(TimeoutError, client.barrier("loaded", 2).wait, b"", 0.1)


def test_errors_say_what_to_do():
    check("lockd is running" in str(raises(ConnectionError, ringlock.Client, "/nobody/there")), "no daemon")
    with h.Cluster(1) as cluster:
        client = ringlock.Client(cluster.socket(1))
        waits = threading.Thread(target=lambda: raises(ringlock.LockError, client.barrier("alone", 2).wait))
        waits.start()
        wait_until(lambda: "1 arrived" in cluster.lockctl(1, "ls", "--barriers").stdout, "it is there")
        client.close()
        waits.join()
        client.close()
        check("closed" in str(raises(ringlock.LockError, client.lock("a").acquire)), "closed")
    told = subprocess.run([sys.executable, "-c", "import ringlock"], capture_output=True, text=True,
                          env={**os.environ, "PYTHONPATH": PACKAGE, "RINGLOCK_LIBRARY": "/no/library"})
    check("install the package liblock0" in told.stderr.lower(), told.stderr)


def test_examples_of_the_tutorial(start_cluster):
    """Each block of the page is a program, and prints what its comments say."""
    with open(os.path.join(h.ROOT, "docs", "tutorials", "locks.md"), encoding="utf-8") as file:
        blocks = re.findall(r"^```python\n(.*?)^```$", file.read(), re.M | re.S)
    check(len(blocks) >= 4, f"{len(blocks)} examples")
    cluster = start_cluster(1)
    for block in blocks:
        ended = program(cluster, 1, block)
        said, wrong = ended.communicate(timeout=h.DEADLINE)
        expected = re.findall(r"print\(.*\)  # (.*)$", block, re.M)
        check(ended.returncode == 0 and said.splitlines() == expected, f"{block}\n{said}{wrong}")
