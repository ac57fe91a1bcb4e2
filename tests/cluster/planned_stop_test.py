"""An orderly restart of any daemons loses nothing (docs/operate/restarts.md)."""

import os
import shutil
import signal
import stat
import subprocess
import tempfile
import tomllib
from pathlib import Path

import pytest

import harness as h
import retention_site
from lease_jobs import BUSY, CONFIG, LONGEST, LeaseSite, fails, holders

pytestmark = pytest.mark.timed

LONG = ("--lease", "10m")


@pytest.fixture
def in_memory(monkeypatch):
    """The sockets of the next cluster lie on a memory file system, as they do in /run."""
    monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")


@pytest.fixture
def on_disk(monkeypatch):
    if h.call("stat", "--file-system", "--format=%T", "/var/tmp").strip() == "tmpfs":
        pytest.skip("/var/tmp is not on a disk")
    monkeypatch.setattr(tempfile, "tempdir", "/var/tmp")


def saved_file(cluster, node):
    return Path(cluster.socket(node) + ".table")


def stop_all(cluster):
    for daemon in cluster.daemons.values():
        daemon.send_signal(signal.SIGTERM)
    assert [daemon.wait(h.DEADLINE) for daemon in cluster.daemons.values()] == [0] * len(cluster.nodes)


def restart_all(cluster):
    """A cold start would outlast the deadline of the tests, because leases may last ten minutes."""
    stop_all(cluster)
    cluster.start(*cluster.nodes)


def await_cold(cluster, node):
    cluster.daemons[node].wait_until(lambda: (cluster.ask(node, "status") or {}).get("state") == "cold", "the start is cold")


def queue(cluster, name):
    return [waiter["pid"] for waiter in cluster.answer(1, "show", name)["waiters"]]


@pytest.mark.parametrize("count", [1, 2, pytest.param(3, marks=pytest.mark.short), 5])
def test_locks_queues_and_holds_survive_a_restart_of_all_daemons(in_memory, start_cluster, start_job, count):
    cluster = start_cluster(count, LONGEST)
    job = start_job(cluster.socket(1), "a", *LONG)
    waiters = []
    for node in (count, 1):
        waiters.append(start_job(cluster.socket(node), "a", *LONG, wait=False))
        h.wait_until(lambda: len(queue(cluster, "a")) == len(waiters), "the job waits")
    once = ("run", "once", "-n", "--hold-at-least", "1h", "--return-at-once", "--", "true")
    assert cluster.lockctl(count, *once).returncode == 0

    for _ in range(3):
        restart_all(cluster)
        assert queue(cluster, "a") == [waiter.pid for waiter in waiters]
        assert cluster.lockctl(1, *once).returncode == BUSY
        assert cluster.lockctl(count, "run", "other", "--", "true").returncode == 0
        assert not any(saved_file(cluster, node).exists() for node in cluster.nodes)
    job.finish()
    for waiter in waiters:
        waiter.started().finish()


@pytest.mark.parametrize("returning", [(1, 2), (1, 3), (2, 3)], ids=str)
def test_daemons_that_stop_in_turn_can_return_in_any_order(in_memory, start_cluster, start_job, returning):
    cluster = start_cluster(3, LONGEST)
    job = start_job(cluster.socket(returning[0]), "a", *LONG)
    for node in cluster.nodes:
        cluster.stop(node)
    assert saved_file(cluster, 1).stat().st_size < 100, "the first node relies on the others"
    cluster.start(*returning)
    job.finish()
    assert not holders(cluster, returning[1], "a")


def test_jobs_behind_an_agent_and_of_the_last_release_survive(in_memory, start_cluster, start_job):
    site = start_cluster(kind=LeaseSite)
    with site.agent():
        jobs = [start_job(site.outside, "a", *LONG), start_job(site.socket(2), "b", *LONG, version=h.released(h.LAST_RELEASE))]
        restart_all(site)
        for job in jobs:
            h.wait_until(lambda: not holders(site, 1, job.name)[0]["orphaned"], "the job resumes its session")
            job.finish()


def test_a_retaining_lockspace_stays_open_and_keeps_its_failures(in_memory, start_cluster, start_job):
    cluster = start_cluster(3, LONGEST)
    retention_site.retain(cluster, "--dead-writers", "--repair")
    job = start_job(cluster.socket(2), "a", *retention_site.IN_SPACE)
    job.signal_all(signal.SIGKILL)
    failure = h.wait_until(lambda: retention_site.failures(cluster), "the lock is retained")[0]
    restart_all(cluster)
    assert [one["id"] for one in retention_site.failures(cluster)] == [failure["id"]]
    assert retention_site.can_lock(cluster, "b")


def test_a_majority_waits_for_the_node_that_has_the_table(start_cluster, start_job):
    cluster = start_cluster(3, h.merged(LONGEST, {"timing": {"table_wait_ms": 600_000}}))
    job = start_job(cluster.socket(3), "a", *LONG)
    cluster.pause(3)
    cluster.kill(1, 2)
    for node in 1, 2:
        cluster.spawn(node)
    cold = h.wait_until(lambda: (cluster.ask(1, "status") or {}).get("cold_start"), "the table is awaited")
    assert cold["awaited_nodes"] == [3] and 500 < cold["table_wait_seconds"] <= 600
    assert "waiting for node 3" in cluster.lockctl(2, "ready").stderr
    cluster.resume(3)
    cluster.await_service(cluster.nodes)
    job.finish()


def test_a_table_on_disk_is_saved_only_on_request(on_disk, start_cluster, start_job):
    cluster = start_cluster(1, {**LONGEST, "saved_table": "locks.table"})
    job = start_job(cluster.socket(1), "a", *LONG)
    cluster.stop(1)
    assert stat.S_IMODE(os.stat(cluster.path("locks.table")).st_mode) == 0o600
    cluster.start(1)
    job.finish()

    cluster.stop(1)
    cluster.configure(1, {"saved_table": None})
    shutil.copy(cluster.path("locks.table"), saved_file(cluster, 1))
    cluster.spawn(1)
    await_cold(cluster, 1)
    assert not saved_file(cluster, 1).exists()
    assert "does not save the lock table" in cluster.lockctl(1, "status").stdout
    cluster.stop(1)
    assert not saved_file(cluster, 1).exists()


def test_saving_can_be_turned_off(in_memory, start_cluster):
    cluster = start_cluster(1, {"saved_table": False})
    cluster.stop(1)
    assert not saved_file(cluster, 1).exists()
    for wrong in "key", 7:
        cluster.configure(1, {"saved_table": wrong})
        ended = h.run(h.LOCKD, "--check-config", cluster.config(1))
        assert ended.returncode == 78 and "saved_table" in ended.stderr


@pytest.mark.parametrize("place", ["in_memory", "on_disk"])
@pytest.mark.parametrize("reloads", [False, True])
def test_naming_a_file_loses_no_lock(request, start_cluster, start_job, place, reloads):
    request.getfixturevalue(place)
    cluster = start_cluster(1, LONGEST)
    job = start_job(cluster.socket(1), "a", *LONG)
    for name in "first.table", "second.table":
        cluster.configure(1, {"saved_table": name})
        if reloads:
            cluster.daemons[1].send_signal(signal.SIGHUP)
            cluster.await_log(1, "addresses reloaded")
        restart_all(cluster)
    job.finish()


@pytest.mark.parametrize("value", [True, False, "other.table"])
def test_every_start_removes_the_file_beside_the_socket(in_memory, start_cluster, start_job, value):
    cluster = start_cluster(1, {**LONGEST, "saved_table": "locks.table"})
    job = start_job(cluster.socket(1), "a", *LONG)
    cluster.stop(1)
    cluster.configure(1, {"saved_table": value})
    cluster.start(1)
    assert not saved_file(cluster, 1).exists()
    job.finish()


@pytest.mark.parametrize("name", ["missing/locks.table", "directory.table"])
def test_a_place_that_cannot_be_written_is_reported_before_the_stop(on_disk, start_cluster, name):
    cluster = start_cluster(1)
    os.mkdir(cluster.path("directory.table"))
    cluster.configure(1, {"saved_table": name})
    fails(h.run(h.LOCKD, "--check-config", cluster.config(1)), CONFIG, "saved_table", "cannot be written")
    fails(cluster.lockctl(1, "may-stop", "--restart"), CONFIG, "saved_table")
    assert "saved_table" in cluster.lockctl(1, "doctor").stdout
    cluster.stop(1)
    fails(h.run(h.LOCKD, "--check-config", cluster.config(1)), CONFIG, "saved_table")
    cluster.start(1)
    assert "does not save the lock table" in cluster.lockctl(1, "status").stdout


@pytest.mark.no_sanitizer("needs a large address space")
def test_a_file_that_does_not_fit_into_memory_prevents_no_start(in_memory, start_cluster):
    cluster = start_cluster(1)
    cluster.stop(1)
    os.truncate(saved_file(cluster, 1), 1500 << 20)
    with subprocess.Popen(["prlimit", f"--as={1 << 30}", h.LOCKD, "--config", cluster.config(1)], stderr=subprocess.PIPE,
                          text=True) as daemon:
        try:
            assert any("does not fit into memory" in line for line in daemon.stderr)
            h.wait_until(lambda: cluster.ask(1, "status"), "the daemon answers")
        finally:
            daemon.kill()


def test_no_shipped_configuration_saves_the_table_on_a_disk():
    for path in h.call("git", "-C", h.ROOT, "ls-files", "*lockd*.toml").split():
        assert not isinstance(tomllib.loads(Path(h.ROOT, path).read_text()).get("saved_table"), str), path


def flip_a_bit(cluster, file):
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)


def make_stale(cluster, file):
    content = file.read_bytes()
    cluster.start(1)
    cluster.stop(1)
    file.write_bytes(content)


def make_foreign(cluster, file):
    with h.Cluster(1) as other:
        other.stop(1)
        shutil.copy(saved_file(other, 1), file)


def replace_with(create):
    def spoil(cluster, file):
        file.rename(file.with_name("elsewhere"))
        create(file)
    return spoil


SPOILERS = {
    "damaged": flip_a_bit,
    "empty": lambda cluster, file: os.truncate(file, 0),
    "huge": lambda cluster, file: os.truncate(file, 1 << 40),
    "stale": make_stale,
    "foreign": make_foreign,
    "readable": lambda cluster, file: file.chmod(0o644),
    "link": replace_with(lambda file: file.symlink_to("elsewhere")),
    "pipe": replace_with(os.mkfifo),
    "directory": replace_with(os.mkdir),
}


@pytest.mark.parametrize("how", SPOILERS)
def test_a_bad_file_is_ignored_and_the_start_is_cold(in_memory, start_cluster, how):
    cluster = start_cluster(1, LONGEST)
    cluster.stop(1)
    assert stat.S_IMODE(saved_file(cluster, 1).stat().st_mode) == 0o600
    SPOILERS[how](cluster, saved_file(cluster, 1))
    cluster.spawn(1)
    await_cold(cluster, 1)
    cluster.await_log(1, "the saved lock table was ignored")
    assert cluster.stop(1) == 0


def test_a_check_or_a_failed_start_leaves_the_file_alone(in_memory, start_cluster):
    cluster = start_cluster(1, LONGEST)
    cluster.stop(1)
    for option in "--check-config", "--inventory":
        h.call(h.LOCKD, option, cluster.config(1))
    os.mkdir(cluster.socket(1))
    assert h.run(h.LOCKD, "--config", cluster.config(1)).returncode != 0
    os.rmdir(cluster.socket(1))
    cluster.start(1)


def test_a_table_that_does_not_fit_is_left_to_the_other_nodes(namespace, in_memory, start_cluster, start_job, tmp_path):
    h.call("mount", "-t", "tmpfs", "-o", "size=4k", "small", str(tmp_path))
    try:
        cluster = start_cluster(2, LONGEST)
        cluster.configure(1, {"saved_table": str(tmp_path / "locks.table")})
        cluster.stop(1)
        cluster.start(1)
        jobs = [start_job(cluster.socket(2), f"{number:0200}", *LONG) for number in range(20)]
        restart_all(cluster)
        assert "the lock table could not be saved" in Path(cluster.path("1.log")).read_text()
        for job in jobs:
            job.finish()
    finally:
        h.call("umount", "--lazy", str(tmp_path))


def test_may_stop_says_whether_the_others_can_go_on(cluster):
    assert cluster.answer(1, "may-stop", "--wait", "1m")["may_stop"]
    cluster.stop(3)
    h.wait_until(lambda: "node 3 is absent" in cluster.lockctl(1, "may-stop").stderr, "node 1 is needed")
    assert cluster.lockctl(1, "may-stop").returncode == BUSY
    cluster.spawn(3)
    assert cluster.answer(1, "may-stop", "--wait", "1m")["may_stop"]


def test_may_stop_refuses_a_node_that_could_not_return(cluster):
    for path, spoiled in (cluster.config(1), b"sokcet = 1\n"), (cluster.path("key"), os.urandom(32)):
        good = Path(path).read_bytes()
        Path(path).write_bytes(spoiled + good if path == cluster.config(1) else spoiled)
        for options in [], ["--restart"]:
            fails(cluster.lockctl(1, "--json", "may-stop", "--wait", "1m", *options), CONFIG, '"reason":"start"')
        Path(path).write_bytes(good)
    assert cluster.answer(1, "may-stop")["may_stop"]


@pytest.mark.parametrize("saves, count, refusal", [(True, 1, None), (False, 0, None), (False, 1, "cannot save it"),
                                                   (True, 200_001, "before lockd has saved and loaded it")])
def test_a_single_daemon_may_restart_if_it_can_save_its_table_in_time(in_memory, start_cluster, saves, count, refusal):
    cluster = start_cluster(1, {**LONGEST, "saved_table": saves})
    fails(cluster.lockctl(1, "may-stop"), BUSY, "no majority")
    script = f"""import ringlock
clients = [ringlock.Client(lease=600, rights=False) for _ in range(5)]
locks = [clients[number % 5].lock(str(number)).acquire() for number in range({count})]
print(flush=True)
input()"""
    environment = {**os.environ, "LOCKD_SOCKET": cluster.socket(1), "LD_LIBRARY_PATH": f"{h.BUILD}/liblock"}
    with subprocess.Popen([*h.PYTHON, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as holder:
        try:
            assert holder.stdout.readline()
            fails(cluster.lockctl(1, "may-stop", "--restart"), BUSY if refusal else 0, refusal or "")
        finally:
            holder.kill()


@pytest.mark.parametrize("count", [2, 3, 4])
def test_a_daemon_saves_no_table_while_all_others_stay(in_memory, start_cluster, start_job, count):
    cluster = start_cluster(count, LONGEST)
    job = start_job(cluster.socket(1), "a", *LONG)
    for node in cluster.nodes:
        cluster.stop(node)
        assert saved_file(cluster, node).stat().st_size < 100
        cluster.start(node)
        h.wait_until(lambda: cluster.lockctl(node % count + 1, "may-stop", "--restart").returncode == 0, "all have the table")
    job.finish()
