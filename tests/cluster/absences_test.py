"""What a libdlm program receives and keeps when its daemon is away for a moment (safety rules 84 and 85)."""

import contextlib
import errno

import pytest

import harness as h
from libdlm_shell import ALTMODE, ALTPR, CONVDEADLK, CONVERT, DEMOTED, EX, NL, NOQUEUE, ORPHAN, PERSISTENT, PR, libdlm
from promise_contests import OUTSIDE, PromiseCluster

pytestmark = pytest.mark.timed

LONG = {"lease_ms": 8000, "margin_ms": 800}


@contextlib.contextmanager
def restarted(cluster, node):
    cluster.stop(node)
    yield
    cluster.start(node)


@contextlib.contextmanager
def crashed(cluster, node):
    cluster.kill(node)
    yield
    cluster.start(node)


@contextlib.contextmanager
def paused(cluster, node):
    cluster.pause(node)
    h.wait_until(lambda: cluster.status(node % 3 + 1)["holders"] == 2, "the others go on without the node")
    yield
    cluster.resume(node)
    cluster.await_whole()


def await_orphan(cluster, name):
    h.wait_until(lambda: any(lock["orphan"] for lock in cluster.answer(2, "show", "--lockspace", "volume", name)["holders"]),
                 f"{name} is an orphan")


@pytest.mark.parametrize("absence, old", [(restarted, False), (paused, False), (restarted, True)])
def test_a_missed_grant_has_its_flags(start_cluster, absence, old):
    """With `old`, the program and one node are of the last release, so the cluster has the old format."""
    release = h.released(h.LAST_RELEASE, "libdlm.so.3.0", "liblock.so.0") if old else None
    cluster = start_cluster(kind=PromiseCluster, versions={3: release} if old else {}, **LONG)
    with libdlm(cluster, 1, libraries=old and release.folder) as late, libdlm(cluster, 1) as demoted, \
            libdlm(cluster, 2) as holder, libdlm(cluster, 2) as writer:
        assert holder("lock", "a", EX) == demoted("lock", "b", PR) == writer("lock", "b", PR) == [0, 0]
        late.begin("lock", "a", EX, ALTPR)
        writer.begin("lock", "b", EX, CONVERT)
        h.wait_until(lambda: cluster.status(1)["waiting"] == 2, "both requests wait")
        demoted.begin("lock", "b", EX, CONVERT | CONVDEADLK)
        assert writer.result() == [0, 0]
        cluster.await_whole()
        with absence(cluster, 1):
            assert holder("lock", "a", PR, CONVERT) == writer("lock", "b", NL, CONVERT) == [0, 0]
        assert late.result() == [0, ALTMODE]
        assert demoted.result() == [0, DEMOTED]


@pytest.mark.parametrize("absence", [restarted, crashed, paused])
def test_orphans_and_lockspaces_survive(start_cluster, absence):
    cluster = start_cluster(kind=PromiseCluster, **LONG)
    with libdlm(cluster, 1) as program:
        assert program("create", "unused") and program("create", "volume")
        assert program("lock", "before", EX, PERSISTENT) == [0, 0]
    await_orphan(cluster, "before")
    with libdlm(cluster, 1) as program:
        assert program("open", "volume") and program("lock", "during", EX, PERSISTENT) == [0, 0]
        with absence(cluster, 1):
            program.process.kill()
    h.wait_until(lambda: cluster.status(2)["orphaned"] == 0, "all waits for the node are over")
    await_orphan(cluster, "during")

    with libdlm(cluster, 1) as heir, libdlm(cluster, 2) as rival:
        assert heir("open", "unused") and heir("open", "volume") and rival("create", "volume")
        for name in ("before", "during"):
            assert rival("lock", name, EX, NOQUEUE)[0] == errno.EAGAIN
            assert heir("lock", name, EX, ORPHAN)[0] == 0


def test_an_agent_adopts_its_orphan_after_it_has_moved(start_cluster):
    cluster = start_cluster(kind=PromiseCluster, **LONG)
    with libdlm(cluster, OUTSIDE) as program:
        assert program("lock", "lv", EX, PERSISTENT) == [0, 0]
    with restarted(cluster, cluster.outside.linked_node()):
        cluster.await_agent()
    with libdlm(cluster, OUTSIDE) as heir:
        h.wait_until(lambda: heir("lock", "lv", EX, ORPHAN)[0] == 0, "the orphan is adopted")


def test_the_orphans_of_a_failed_node_are_logged(cluster):
    with libdlm(cluster, 1) as program:
        assert program("create", "volume") and program("lock", "lv7", EX, PERSISTENT) == [0, 0]
    await_orphan(cluster, "lv7")
    cluster.kill(1)
    cluster.await_log(2, "orphan locks were freed", "volume", "lv7", str(program.process.pid))
