"""Who may use the default lockspace after a libdlm program has run, and `lockctl lockspace`."""

import errno
import os

import pytest

import harness as h
from libdlm_shell import EX, NL, PERSISTENT, libdlm
from promise_contests import PromiseCluster

USER = 65534


def joined(cluster):
    return [one["name"] for one in cluster.answer(1, "ls", "--lockspaces")["lockspaces"]]


def admit_users(cluster):
    h.require_root("to act as another user")
    cluster.open_to_users()
    os.chmod(cluster.socket(2), 0o666)


def user_can_lock(cluster):
    admit_users(cluster)
    with libdlm(cluster, 2, uid=USER) as program:
        error, _ = program("lock", "of the user", EX)
    assert error in (0, errno.EPERM)
    return error == 0


@pytest.mark.parametrize("operation", [("lock", "turn", EX), ("create", "default")])
def test_libdlm_leaves_the_default_lockspace_open(cluster, operation):
    assert user_can_lock(cluster)
    with libdlm(cluster, 1) as program:
        program(*operation)
    assert joined(cluster) == ["default"] and user_can_lock(cluster)


@pytest.mark.timed
def test_libdlm_leaves_it_open_when_it_rejoins_after_a_cold_start(cluster):
    with libdlm(cluster, 1) as creator:
        assert creator("create", "default")
    with libdlm(cluster, 1) as program:
        assert program("lock", "turn", NL) == [0, 0]
        cluster.restart_with({})
        h.wait_until(lambda: joined(cluster) == ["default"], "the program has joined again")
        assert user_can_lock(cluster)


@pytest.mark.parametrize("remedy", [("chmod", "666"), ("leave",)])
def test_lockctl_opens_a_default_lockspace_that_was_closed(cluster, remedy):
    with libdlm(cluster, 1) as program:
        assert program("create", "default")
    cluster.answer(1, "lockspace", "chmod", "600", "default")
    assert not user_can_lock(cluster)
    assert "lockctl lockspace chmod 666 default" in cluster.lockctl(1, "doctor").stdout
    assert cluster.answer(1, "lockspace", *remedy, "default")["changed"]
    assert user_can_lock(cluster)
    assert "lockspace" not in cluster.lockctl(1, "doctor").stdout


@pytest.mark.timed
def test_new_permissions_apply_to_a_lock_that_is_cached_in_the_client(start_cluster):
    cluster = start_cluster(kind=PromiseCluster, lease_ms=8000, margin_ms=800)
    admit_users(cluster)
    assert cluster.program(1).call("lock_join_lockspace", b"default", 1, 0o666) == 0
    with h.effective_user(USER):
        program = cluster.program(2)
    assert program.call("lock_chmod_lockspace", b"default", 0o777) != 0
    cluster.warm_up(program, "hot")
    cluster.answer(2, "lockspace", "chmod", "700", "default")
    assert program.attempt("hot")[0] != 0


def test_a_mistake_changes_nothing(cluster):
    with libdlm(cluster, 1) as program:
        assert program("create", "volume") and program("lock", "lv", EX, PERSISTENT) == [0, 0]
    before = cluster.answer(1, "ls", "--lockspaces")
    for words, code, advice in [(("chmod", "rw", "volume"), 64, "octal"), (("chmod", "1666", "volume"), 64, "octal"),
                                (("chmod", "666", "typo"), 64, "no node has joined"), (("leave", "volume"), 75, "--force")]:
        refused = cluster.lockctl(1, "lockspace", *words)
        assert refused.returncode == code and advice in refused.stderr
    assert not cluster.answer(2, "lockspace", "leave", "volume")["changed"]
    assert cluster.answer(1, "ls", "--lockspaces") == before
    assert cluster.answer(1, "lockspace", "leave", "--force", "volume")["changed"] and joined(cluster) == []
