"""Tests tools/cluster, which starts daemons for the demos and tutorials, and lockbench."""

import json
import os
import subprocess
import sys

import pytest

import harness as h

CLUSTER = os.path.join(h.ROOT, "tools", "cluster")
DEMO = os.path.join(h.ROOT, "tools", "demos", "demo.py")
LOCKBENCH = os.path.join(h.BUILD, "tools", "lockbench")


def cluster_tool(*arguments, build=h.BUILD):
    return h.run(CLUSTER, *arguments, env={**os.environ, "RINGLOCK_BUILD": str(build)})


def succeeds(*arguments):
    ended = cluster_tool(*arguments)
    assert ended.returncode == 0, ended


def pid(folder, node):
    return int((folder / f"{node}.pid").read_text())


def take_a_lock(folder):
    h.call(h.LOCKCTL, "--socket", folder / "1.sock", "run", "a", "--", "true")


@pytest.fixture
def up(tmp_path_factory):
    """A function that runs `tools/cluster up`, and returns the folder. The clusters go down when the test ends."""
    folders = []

    def start(count):
        folders.append(tmp_path_factory.mktemp("ring"))
        succeeds("up", str(count), folders[-1])
        for node in range(1, count + 1):
            h.prefer(pid(folders[-1], node))
        return folders[-1]
    yield start
    for folder in folders:
        cluster_tool("down", folder)


@pytest.mark.short
def test_one_cluster_goes_down_and_another_keeps_running(up):
    other, folder = up(1), up(3)
    take_a_lock(folder)
    take_a_lock(other)
    pids = [pid(folder, node) for node in (1, 2, 3)]
    succeeds("down", folder)
    assert not any(os.path.exists(f"/proc/{daemon}/cwd") for daemon in pids)
    succeeds("status", other)
    take_a_lock(other)
    assert cluster_tool("status", folder).returncode == 1


def test_it_works_with_a_python_that_lacks_the_newer_system_calls(up, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(
        "import os, signal\n"
        "for name in ('pidfd_open', 'pidfd_send_signal', 'memfd_create', 'copy_file_range', 'getrandom'):\n"
        "    vars(os).pop(name, None), vars(signal).pop(name, None)\n")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    folder = up(1)
    succeeds("down", folder)
    assert cluster_tool("status", folder).returncode == 1


@pytest.mark.timed
def test_a_node_is_killed_once_and_started_once(up):
    folder = up(3)
    before = pid(folder, 2)
    succeeds("kill", folder, "2")
    ended = cluster_tool("status", folder)
    assert ended.returncode == 1 and "node 2: down" in ended.stdout
    assert cluster_tool("kill", folder, "2").returncode == 1
    succeeds("start", folder, "2")
    assert pid(folder, 2) != before
    assert cluster_tool("start", folder, "2").returncode == 1
    succeeds("status", folder)


def test_a_process_that_has_the_pid_of_a_dead_daemon_is_left_alone(up):
    folder = up(1)
    succeeds("kill", folder, "1")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as stranger:
        (folder / "1.pid").write_text(f"{stranger.pid}\n")
        assert cluster_tool("kill", folder, "1").returncode == 1
        succeeds("down", folder)
        assert stranger.poll() is None


def test_a_mistake_is_explained_and_changes_nothing(tmp_path):
    (tmp_path / "precious").touch()
    for arguments, why in ((("up", "3", tmp_path), "not empty"), (("up", "0", tmp_path), "1 to 32"),
                           (("up", "x", tmp_path), "1 to 32"), (("down", tmp_path), "no cluster"),
                           (("start", tmp_path, "1"), "no cluster"), (("kill", tmp_path, "x"), "no cluster")):
        ended = cluster_tool(*arguments)
        assert ended.returncode == 1 and why in ended.stderr, ended
    assert os.listdir(tmp_path) == ["precious"]


@pytest.mark.parametrize("words", ["", "up", "frobnicate x", "down a b"])
def test_wrong_usage_exits_with_64(words):
    assert cluster_tool(*words.split()).returncode == 64


def test_up_shows_why_a_daemon_did_not_start(tmp_path):
    for path, script in (("lockd/lockd", '[ "$1" = init ] || { echo "no luck" >&2; exit 1; }'),
                         ("tools/lockctl", '[ "$1" = keygen ] || exit 69')):
        program = tmp_path / "build" / path
        program.parent.mkdir(parents=True)
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
    ended = cluster_tool("up", "1", tmp_path / "ring", build=tmp_path / "build")
    assert ended.returncode == 1 and "no luck" in ended.stderr


@pytest.mark.timed
def test_lockbench_reports_every_figure():
    clusters = json.loads(h.call(LOCKBENCH, "--nodes", "1,3", "--clients", "1,4", "--seconds", "0.3", "--json"))["clusters"]
    assert [cluster["nodes"] for cluster in clusters] == [1, 3]
    for cluster in clusters:
        assert cluster["idle"]["resident_bytes"] > 0
        runs = [(cycles["clients"], cycles["locks"]) for cycles in cluster["cycles"]]
        assert runs == [(1, "distinct"), (4, "distinct"), (1, "one"), (4, "one")]
        for cycles in cluster["cycles"]:
            assert cycles["cycles_per_second"] > 0
            assert 0 < cycles["acquire"]["p50_ms"] <= cycles["acquire"]["p99_ms"] <= cycles["acquire"]["max_ms"]


@pytest.mark.timed
def test_lockbench_reports_the_memory_of_held_locks():
    hold = json.loads(h.call(LOCKBENCH, "--hold", "2000", "--nodes", "3", "--json"))["hold"][0]
    assert hold["locks"] == 2000 and hold["resident_bytes_after"] > 0


def test_lockbench_refuses_a_missing_daemon_and_too_many_nodes(tmp_path):
    assert h.run(LOCKBENCH, "--socket", tmp_path / "none").returncode == 69
    assert h.run(LOCKBENCH, "--nodes", "33").returncode == 64


# The programs of node 3 wait until the others have begun, and then until they have ended.
LATE_CLIENT = """#!/bin/sh
case $1 in
  */3.sock)
    until grep -q '[1-9]' "$2"; do sleep 0.05; done
    flock "$2.running" true
    exec "$0.real" "$@";;
  *) exec flock --shared --no-fork "$2.running" "$0.real" "$@";;
esac
"""


@pytest.mark.timed
def test_the_demo_succeeds_if_the_programs_of_the_killed_node_start_late(tmp_path):
    (tmp_path / "tools").mkdir()
    for path in ("lockd", "tools/lockctl"):
        (tmp_path / path).symlink_to(os.path.join(h.BUILD, path))
    client = tmp_path / "tools/demo_client"
    client.with_suffix(".real").symlink_to(os.path.join(h.BUILD, "tools", "demo_client"))
    client.write_text(LATE_CLIENT)
    client.chmod(0o755)
    ended = subprocess.run([sys.executable, DEMO], capture_output=True, text=True, check=False,
                           env={**os.environ, "RINGLOCK_BUILD": str(tmp_path)})
    assert ended.returncode == 0, ended.stdout + ended.stderr
