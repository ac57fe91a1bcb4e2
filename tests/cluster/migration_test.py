"""The stored cluster of every release opens, after `lockd init --migrate` if it needs that. Old records, daemons and libraries
are refused safely [safety rule 142]."""

import contextlib
import itertools
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import harness as h
from cluster_api import Caller, Servers, exported
from lease_jobs import Job, fails
from member_site import Site
from released.samples import FOLDER, NODES, RECORDED, describe, files_in, having, stored_cluster, stored_files

OLDEST_FORMAT, NEWEST_FORMAT = 13, 14
OLD_SAMPLES = [sample for sample, recorded in RECORDED.items() if recorded["format"] < OLDEST_FORMAT]
OLD_RELEASES = [h.FIRST_RELEASE, h.OUTDATED_RELEASE]
REMEDY = "lockd init --migrate"
EX_USAGE, EX_UNAVAILABLE, EX_CONFIG = 64, 69, 78
NO_CHECK_TIME = 0x200000  # With this flag of OpenSSL, a stored certificate never expires.


def migrate(cluster: Site, node: int, *options: str, **how: Any) -> subprocess.CompletedProcess[str]:
    return h.run(h.LOCKD, "init", "--migrate", *options, "--config", cluster.config(node), **how)


def check_as_recorded(cluster: Site, sample: str) -> None:
    recorded = RECORDED[sample]
    assert cluster.token(3) > recorded["token"]
    final = OLDEST_FORMAT if recorded["held"] else NEWEST_FORMAT
    h.wait_until(lambda: cluster.members(1)["format"] == final and cluster.members(1)["settled"], f"the format is {final}")
    cluster.await_service(NODES)
    found = describe(cluster)
    assert found == {name: recorded[name] for name in found}
    assert cluster.status(1)["update"]["held"] == recorded["held"]

    # The start was cold, so each retaining lockspace awaits a confirmation.
    failures = cluster.answer(1, "failures")["failures"]
    assert sorted((one["lockspace"], one["cause"]) for one in failures) == [
        (mark["name"], "cold_start") for mark in recorded["export"].get("retaining_lockspaces", [])]


def test_every_format_and_every_archive_has_recorded_values() -> None:
    assert {recorded["format"] for recorded in RECORDED.values()} == set(range(1, OLDEST_FORMAT + 1))
    archives = Path(h.ROOT, "tests/cluster/released").glob("*.tar.xz")
    assert set(RECORDED) == {archive.name.removesuffix(".tar.xz") for archive in archives} >= set(h.RELEASES)


@pytest.mark.timed
@pytest.mark.parametrize("sample", [pytest.param(sample, marks=[pytest.mark.short] * (sample in h.RELEASES))
                                    for sample in RECORDED])
def test_a_stored_cluster_goes_on(sample: str) -> None:
    with stored_cluster(sample) as cluster:
        check_as_recorded(cluster, sample)


@pytest.mark.timed
@pytest.mark.parametrize("sample", having("caller.env"))
def test_a_stored_caller_keeps_its_token_and_its_authority(sample: str) -> None:
    caller = Caller(exported((FOLDER / sample / "caller.env").read_text()))
    caller.tls.verify_flags |= NO_CHECK_TIME
    with stored_cluster(sample) as cluster, Servers(cluster) as servers:
        servers.start(1)
        assert caller.verdict(servers.url(1)) == 200
        with contextlib.closing(caller.hold(servers.url(1), "report")):
            assert "caller:billing" in cluster.lockctl(1, "show", "report").stdout


@pytest.mark.parametrize("sample", having("export.json"))
def test_a_stored_export_can_be_restored(start_cluster: Callable[..., Site], sample: str) -> None:
    cluster = start_cluster(3, kind=Site)
    cluster.answer(1, "restore", "--other-cluster", str(FOLDER / sample / "export.json"))
    restored, recorded = cluster.answer(1, "export"), RECORDED[sample]["export"]
    for part in ("rules", "names", "sessions_per_user", "retaining_lockspaces"):
        assert restored[part] == recorded[part]


@pytest.mark.timed
def test_a_migrated_cluster_stays_held_until_it_is_confirmed() -> None:
    with stored_cluster(h.OUTDATED_RELEASE) as cluster:
        cluster.stop(1)
        cluster.versions[1] = h.released(h.LAST_RELEASE)
        cluster.start(1)
        cluster.stop(1)
        del cluster.versions[1]
        cluster.start(1)
        assert cluster.members(1)["format"] == OLDEST_FORMAT
        assert cluster.answer(1, "format", "confirm")["format"] == NEWEST_FORMAT


@pytest.mark.timed
def test_a_majority_starts_and_the_last_node_joins_after_its_own_migration() -> None:
    with stored_files("c52185b-rules") as cluster:
        for nodes in (1, 2), (3,):
            for node in nodes:
                cluster.init(node, "--migrate", "--moved")
                cluster.spawn(node)
            cluster.await_service(nodes)
        cluster.stop(1)
        cluster.await_service([2, 3])


# ---- Records ----

@pytest.mark.short
@pytest.mark.parametrize("sample", OLD_SAMPLES)
def test_an_old_record_is_refused_and_not_changed(sample: str) -> None:
    with stored_files(sample) as cluster:
        if RECORDED[sample]["format"] > 1:
            cluster.init(1, "--moved")
        before = files_in(cluster.state(1))
        for options in ["--config"], ["--auto-init", "--config"], ["--check-config"]:
            fails(h.run(h.LOCKD, *options, cluster.config(1)), EX_CONFIG, f"cluster format {RECORDED[sample]['format']},", REMEDY)
        assert "already exists" in cluster.init(1)
        assert files_in(cluster.state(1)) == before

        assert "was migrated" in cluster.init(1, "--migrate")
        h.call(h.LOCKD, "--check-config", cluster.config(1))
        after = files_in(cluster.state(1))
        assert "needs no migration" in cluster.init(1, "--migrate")
        assert files_in(cluster.state(1)) == after


def test_a_copy_is_migrated_only_if_it_was_moved() -> None:
    with stored_files(h.OUTDATED_RELEASE) as cluster:
        before = files_in(cluster.state(1))
        fails(h.run(*cluster.command(1)), EX_CONFIG, REMEDY)
        fails(migrate(cluster, 1), EX_CONFIG, "was copied", "lockd init --migrate --moved")
        fails(migrate(cluster, 1, "--join"), EX_USAGE)
        assert files_in(cluster.state(1)) == before
        assert "was migrated" in cluster.init(1, "--migrate", "--moved")

        Path(cluster.state(1), "record2").write_bytes(before["record2"])
        fails(migrate(cluster, 1, "--moved"), EX_CONFIG, "is older than one", "lockd init --join")


def test_a_migration_without_a_record_creates_nothing() -> None:
    with stored_files(h.OUTDATED_RELEASE) as cluster:
        shutil.rmtree(cluster.state(1))
        assert "nothing to migrate" in cluster.init(1, "--migrate")
        assert not os.path.exists(cluster.state(1))


@pytest.mark.timed
@pytest.mark.parametrize("sample", OLD_RELEASES)
def test_a_migration_that_is_killed_can_be_repeated(sample: str, tmp_path: Path) -> None:
    library = str(tmp_path / "interrupt.so")
    h.call("cc", "-shared", "-fPIC", "-o", library, os.path.join(h.ROOT, "tests/cluster/interrupt.c"))
    for step in itertools.count(1):
        with stored_files(sample) as cluster:
            environment = {**os.environ, "LD_PRELOAD": library, "INTERRUPT_AFTER": str(step),
                           "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
            for node in NODES:
                Path(cluster.state(node), "record.new-uuid").touch()
            codes = {migrate(cluster, node, "--moved", env=environment).returncode for node in NODES}
            if codes == {0}:
                break
            assert codes == {-signal.SIGKILL}
            for node in NODES:
                cluster.init(node, "--migrate", "--moved")
                cluster.spawn(node)
            cluster.await_service(NODES)
            check_as_recorded(cluster, sample)
    assert step > 2


# ---- Programs of old releases ----

class MixedSite(Site):
    """Each node is asked by the lockctl of its own release."""

    def lockctl(self, node: int, *arguments: str, **_: Any) -> subprocess.CompletedProcess[str]:
        return self.version(node).ask(self.socket(node), *arguments)

    def update(self, *nodes: int) -> None:
        for node in nodes:
            self.stop(node)
        for node in nodes:
            del self.versions[node]
            self.init(node, "--migrate")
            self.spawn(node)


def found_old(start_cluster: Callable[..., MixedSite], release: str) -> MixedSite:
    cluster = start_cluster(kind=MixedSite)
    cluster.versions.update(dict.fromkeys(NODES, h.released(release)))
    cluster.found(NODES, fresh=False)
    return cluster


@pytest.mark.timed
@pytest.mark.parametrize("release", OLD_RELEASES)
def test_a_node_that_was_updated_by_mistake_can_go_back(start_cluster: Callable[..., MixedSite], release: str) -> None:
    cluster = found_old(start_cluster, release)
    fails(h.run(h.LOCKD, "--check-config", cluster.config(3)), EX_CONFIG, REMEDY)
    fails(migrate(cluster, 3), EX_UNAVAILABLE, "in use by another lockd")
    cluster.stop(3)
    fails(h.run(h.LOCKD, "--config", cluster.config(3)), EX_CONFIG, REMEDY)
    cluster.start(3)
    cluster.stop(1)
    cluster.await_service([2, 3])  # So node 3 has kept its vote.


@pytest.mark.timed
@pytest.mark.parametrize("migrated", [(3,), (2, 3)], ids=["minority", "majority"])
@pytest.mark.parametrize("release", OLD_RELEASES)
def test_old_daemons_beside_migrated_ones_are_named_and_never_cause_two_holders(
        start_cluster: Callable[..., MixedSite], start_job: Callable[..., Job], release: str, migrated: tuple[int, ...]) -> None:
    cluster = found_old(start_cluster, release)
    old = start_job(cluster.socket(1), "jobs", version=cluster.version(1))
    cluster.update(*migrated)
    cluster.daemons[3].wait_until(lambda: cluster.ask(3, "status") is not None, "node 3 answers")

    # The command fails if the old holder's command is still running when the lock is granted.
    script = f"! grep -qs '^State:.[^Z]' /proc/{old.command}/status && echo $LOCK_TOKEN"
    with subprocess.Popen([h.LOCKCTL, "--socket", cluster.socket(3), "run", "jobs", "--wait", f"{h.DEADLINE}s", "--", "sh", "-c",
                           script], stdout=subprocess.PIPE, text=True) as rival:
        try:
            # The first release sends no notices, so only a node that has shared a ring with it can name it.
            naming = any if release == h.FIRST_RELEASE else all
            h.wait_until(lambda: naming(REMEDY in cluster.log(node) and REMEDY in cluster.lockctl(node, "status").stdout
                                        for node in migrated), "the log and the status have the remedy")
            if release != h.FIRST_RELEASE and len(migrated) > 1:
                cluster.await_service(migrated)  # In format 1, the founding needs all nodes.
            cluster.update(*(node for node in NODES if node not in migrated))
            token, _ = rival.communicate(timeout=h.DEADLINE)
        finally:
            rival.kill()
    assert rival.returncode == 0 and int(token) > old.token
    cluster.await_service(NODES)


@pytest.mark.timed
@pytest.mark.parametrize("release", OLD_RELEASES)
def test_an_old_daemon_grants_nothing_with_a_migrated_record(start_cluster: Callable[..., MixedSite], release: str) -> None:
    cluster = found_old(start_cluster, release)
    cluster.update(*NODES)
    cluster.await_service(NODES)
    cluster.stop(1)
    cluster.versions[1] = h.released(release)
    cluster.spawn(1)
    h.wait_until(lambda: not cluster.is_running(1) or "below 13" in cluster.log(2), "it exits, or is named")
    cluster.await_service([2, 3])
    assert not cluster.grants(1)


def test_an_old_library_gets_no_lock(start_cluster: Callable[..., Site], tmp_path: Path) -> None:
    cluster = start_cluster(1, kind=Site)
    ended = h.released(h.FIRST_RELEASE).ask(cluster.socket(1), "run", "-n", "jobs", "--", "touch", str(tmp_path / "ran"))
    assert ended.returncode != 0 and not (tmp_path / "ran").exists(), ended
    cluster.await_log(1, "library that is too old", "0.11.0")
    assert cluster.lockctl(1, "run", "-n", "jobs", "--", "true").returncode == 0


def test_an_old_library_cannot_enter_a_group(start_cluster: Callable[..., Site]) -> None:
    """Its sessions cannot be told from those of the last release, so only this is refused."""
    cluster, old = start_cluster(1, kind=Site), h.released(h.OUTDATED_RELEASE, "python", "liblock.so.0")
    variables = {"LOCKD_SOCKET": cluster.socket(1), "RINGLOCK_LIBRARY": f"{old.folder}/liblock.so.0",
                 "PYTHONPATH": f"{old.folder}/python"}
    program = "import ringlock; ringlock.member('store', 'old', save=print, load=print).receive()"
    assert h.run(sys.executable, "-B", "-c", program, env=os.environ | variables).returncode != 0
    cluster.await_log(1, "library that is too old", "0.11.0")


def frames(data: bytes) -> list[bytes]:
    found = []
    while data:
        end = 4 + int.from_bytes(data[:4], "little")
        found.append(data[:end])
        data = data[end:]
    return found


@pytest.mark.short
@pytest.mark.parametrize("sample", having("client"))
def test_the_recorded_request_of_an_old_library_is_not_granted(start_cluster: Callable[..., Site], sample: str) -> None:
    """The sample is `lockctl run jobs -- true`. Only its HELLO and its ACQUIRE are sent."""
    cluster, recorded = start_cluster(1, kind=Site), (FOLDER / sample / "client").read_bytes()
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(h.DEADLINE)
        client.connect(cluster.socket(1))
        hello, acquire = frames(recorded)[:2]
        client.sendall(hello)
        answers = client.recv(65536)
        client.sendall(acquire)
        while more := client.recv(65536):  # The daemon closes the connection.
            answers += more
    welcome, reply = 65, 67
    types = [frame[4] for frame in frames(answers)]
    assert types[0] == welcome and reply not in types
    assert not cluster.answer(1, "show", "jobs")["holders"]
