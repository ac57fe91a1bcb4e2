"""Tests `lockd --dev`."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile

import pytest

import harness as h

NOBODY = 65534


@pytest.fixture
def folder():
    """A folder that every user can write to, with a path that is short enough for sockets."""
    with tempfile.TemporaryDirectory(prefix="ringlock-") as path:
        os.chmod(path, 0o1777)
        yield path


@pytest.fixture
def start_dev(folder, tmp_path):
    """A function that starts a node, and does not wait for it."""
    with contextlib.ExitStack() as stack:
        def start(*command, env=(), **options):
            return stack.enter_context(h.Daemon([*(command or [h.LOCKD]), "--dev"], tmp_path / "dev.log", text=True,
                                                stdout=subprocess.PIPE, env={"TMPDIR": folder, **dict(env)}, **options))
        yield start


def socket_of(node):
    name, _, path = node.stdout.readline().rstrip("\n").partition("=")
    assert name == "LOCKD_SOCKET", node.log()
    return path


def lockctl(path, *arguments, **options):
    return h.run(h.LOCKCTL, *arguments, env={**os.environ, "LOCKD_SOCKET": path}, **options)


@pytest.mark.short
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_it_grants_at_once_and_leaves_nothing_behind(start_dev, folder, how):
    node = start_dev()
    path = socket_of(node)
    assert path.startswith(folder)
    assert lockctl(path, "run", "job", "--try", "--", "true").returncode == 0
    assert node.stop(how) == 0
    assert os.listdir(folder) == [] and node.log() == "" and node.stdout.read() == ""


def test_a_signal_during_the_start_leaves_nothing_behind(start_dev, folder):
    node = start_dev()
    while not os.listdir(folder) and node.is_running():
        pass
    assert node.stop() == 0 and os.listdir(folder) == []


def test_several_run_side_by_side_with_locks_of_their_own(start_dev):
    paths = [socket_of(node) for node in [start_dev() for _ in range(4)]]
    nested = [word for path in paths for word in (h.LOCKCTL, "--socket", path, "run", "job", "--try", "--")]
    h.call(*nested, "true")
    assert lockctl(paths[0], "run", "job", "--", h.LOCKCTL, "run", "job", "--try", "--", "true").returncode == 75
    assert len({lockctl(path, "status").stdout.splitlines()[0] for path in paths}) == len(paths)


def test_it_needs_no_root_and_keeps_other_users_out(start_dev, folder):
    if not h.is_real_root():
        raise h.Unavailable("only root can become other users; the other tests run without root")
    lockd, client = shutil.copy(h.LOCKD, folder), shutil.copy(h.LOCKCTL, folder)
    path = socket_of(start_dev(lockd, user=NOBODY, group=NOBODY))
    command = [client, "--socket", path, "run", "job", "--", "true"]
    h.call(*command, user=NOBODY, group=NOBODY)
    assert h.run(*command, user=NOBODY - 1, group=NOBODY).returncode == 77


@pytest.mark.timed
def test_it_neither_joins_nor_takes_anything_from_a_real_node(start_cluster, start_dev, folder):
    cluster = start_cluster(1)
    cluster.stop(1)
    with socket.socket(socket.AF_UNIX) as activated:
        activated.bind(f"{folder}/activated.sock")
        activated.listen()
        node = start_dev("sh", "-c", 'LISTEN_PID=$$ exec "$@" 3<&0 </dev/null', "-", h.LOCKD, stdin=activated, env={
            "LISTEN_FDS": "1", "LOCKD_SOCKET": cluster.socket(1), "LOCKD_NODE_ID": "7",
            "LOCKD_BIND": cluster.address(1), "LOCKD_ADVERTISE": cluster.address(1)})
        path = socket_of(node)
    assert lockctl(path, "ready").returncode == 0
    for change in (["set-addresses", "1"], ["add", "2"]):
        refused = lockctl(path, "members", *change, cluster.address(1))
        assert refused.returncode == 75 and "no other node can join" in refused.stdout + refused.stderr
    cluster.start(1)


def test_a_tmpdir_that_is_too_long_for_a_socket_is_passed_over(start_dev, folder):
    long = os.path.join(folder, "x" * 100)
    os.mkdir(long)
    assert lockctl(socket_of(start_dev(env={"TMPDIR": long})), "ready").returncode == 0
    assert os.listdir(long) == []


@pytest.mark.parametrize("more", [["--config", "lockd.toml"], ["--bind", "127.0.0.1:5500"], ["--auto-init"], ["init"]])
def test_it_refuses_the_options_of_a_real_node(more):
    refused = h.run(h.LOCKD, "--dev", *more)
    assert refused.returncode == 64 and "--dev" in refused.stderr
