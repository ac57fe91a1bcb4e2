"""Each procedure of docs/operating.md can be repeated after a typing error or an interruption, and then finishes its work."""

import itertools
import json
import os
import shutil
import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import harness as h
from admin_site import CONFIG, PERMISSION, REFUSED, AdminSite, fail, is_listening, succeed
from lease_jobs import found_with_old_nodes

NewSite = Callable[..., AdminSite]


class Interruptions:
    """Kills a command one step later in each round, until the command finishes first."""

    def __init__(self, library: Path) -> None:
        self.library = library
        self.step = 0
        self.finished = False

    def rounds(self, stride: int = 1) -> Iterator[int]:
        self.finished = False
        for step in itertools.count(1, stride):
            self.step = step
            yield step
            if self.finished:
                assert step > 1, "the command was never interrupted"
                return

    def run(self, *words: object) -> None:
        environment = {**os.environ, "LD_PRELOAD": str(self.library), "INTERRUPT_AFTER": str(self.step),
                       "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
        print(f"interrupting {words[0]} after step {self.step}")
        ended = h.run(h.LOCKCTL, *map(str, words), env=environment)
        assert ended.returncode in (0, -signal.SIGKILL), ended
        self.finished = ended.returncode == 0


@pytest.fixture
def interrupted(tmp_path: Path) -> Interruptions:
    library = tmp_path / "interrupt.so"
    h.call("cc", "-shared", "-fPIC", "-o", str(library), os.path.join(h.ROOT, "tests/cluster/interrupt.c"))
    return Interruptions(library)


def founding(site: AdminSite, *machines: int, own: int = 1) -> tuple[object, ...]:
    return "setup", *map(site.address, machines), "--id", own, *site.on(1)


def check_files(site: AdminSite, machine: int, *listed: int) -> None:
    """The machine can start, has the cluster and the key of machine 1, and lists these machines."""
    h.call(h.LOCKD, "--check-config", site.config(machine))
    config = h.read_configuration(site.config(machine))
    assert [node["addresses"] for node in config["node"]] == [[site.address(one)] for one in listed]
    assert config["cluster"] == h.read_configuration(site.config(1))["cluster"]
    key, copy = (Path(site.file(one, "key")).read_bytes() for one in (1, machine))
    assert copy == key or key.hex().encode() in copy  # A join writes the key as text.


def wipe(site: AdminSite, machine: int | str) -> None:
    shutil.rmtree(site.path(str(machine)), ignore_errors=True)


def export_file(site: h.Cluster, settings: dict[str, Any]) -> str:
    Path(site.path("export")).write_text(json.dumps(settings))
    return site.path("export")


# ---- Typing errors ----

def test_the_founders_can_be_corrected_until_the_cluster_exists(admin_site: NewSite) -> None:
    site = admin_site(0)
    wrong = succeed(*founding(site, 11, 2, 33, 4), "--name", "tpyo", "--invite")["tokens"]
    succeed("join", wrong["2"], *site.on(2))
    succeed("setup", "--from", site.path("1"), "--id", 4, *site.on(3))
    site.configure(2, {"log": {"level": "debug"}})
    for node in (1, 2):
        site.spawn(node)
        site.await_log(node, "no cluster yet")
    fail(CONFIG, "already set up", "setup", site.address(2), *site.on(2))
    fail(CONFIG, "would refuse", "setup", site.address(1), "a b", "--id", 1, *site.on(1))
    assert site.is_running(1) and site.is_running(2)
    fail(CONFIG, "the same address", *founding(site, 1, 2, 2))
    check_files(site, 1, 11, 2, 33, 4)

    tokens = succeed(*founding(site, 1, 2, 3), "--invite")["tokens"]
    fail(PERMISSION, "revoked", "join", wrong["3"], *site.on(33))
    assert succeed("join", tokens["2"], *site.on(2))["changed"]
    assert [succeed("setup", "--from", site.path("1"), "--id", 3, *site.on(3))["changed"] for _ in range(2)] == [True, False]
    for node in (1, 2, 3):
        check_files(site, node, 1, 2, 3)
    assert "log" in h.read_configuration(site.config(2))
    site.start(1, 2, 3)

    fail(CONFIG, "already set up", *founding(site, 1))
    assert site.stop(1) == 0
    members = Path(site.file(1, "members.toml"))
    text = members.read_text()
    members.write_text("")
    fail(CONFIG, "already set up", *founding(site, 1))
    members.write_text(text)
    os.remove(site.file(1, "state/record2"))
    fail(CONFIG, "already set up", *founding(site, 1))


@pytest.mark.timed
def test_a_machine_is_replaced_despite_mistakes(admin_site: NewSite) -> None:
    site = admin_site(3)
    for node, name in ((1, "db1"), (2, "db2"), (3, socket.gethostname())):
        succeed("members", "set-name", node, name, *site.at(1))
    site.kill(3)

    succeed("join", site.invite(1), "--address", site.address(44), *site.on(4))
    assert "lockctl members remove 4" in h.call(h.LOCKCTL, *site.joining(4, site.invite(1)))
    succeed("members", "remove", 4, *site.at(1))
    joined = succeed(*site.joining(4, site.invite(1, "--id", 4, "--votes", 2)))
    assert "node 3 is already called" in joined["warning"] and "set-name 4" in joined["warning"]
    assert [node.get("votes", 1) for node in h.read_configuration(site.config(4))["node"]] == [1, 1, 1, 2]
    site.spawn(4)
    assert "has no name" in succeed("members", "add", 4, site.address(4), *site.at(1))["text"]
    succeed("members", "remove", 3, *site.at(1))
    assert "asking to join" not in site.lockctl(1, "members").stdout
    succeed("members", "set-name", 4, socket.gethostname(), *site.at(1))

    fail(REFUSED, "timed out", "members", "add", 5, site.address(55), "--wait", "1ms", *site.at(1))
    fail(REFUSED, "set-addresses", "members", "add", 5, site.address(5), *site.at(1))
    succeed("members", "set-addresses", 5, site.address(5), *site.at(1))

    site.kill(4)
    h.wait_until(lambda: "lockctl recover" in site.lockctl(1, "members", "remove", "4", "--dry-run", "--wait", "1s").stderr,
                 "the refusal mentions recover")


def test_the_next_invitation_finishes_enabling_agents(admin_site: NewSite) -> None:
    site = admin_site(3)
    command = "invite", "--agent", "db7", *site.on(3)
    with socket.create_server((site.endpoint(2)[0], 5600)):
        fail(REFUSED, "node 2 failed", *command)
        assert "WARNING: node 2 may not admit" in succeed(*command)["remarks"][0]
    assert [succeed(*command)["remarks"] for _ in range(2)] == [["node 2 now admits agents too"], []]
    assert all(is_listening((site.endpoint(node)[0], 5600)) for node in site.nodes)


# ---- Interruptions ----

def test_an_interrupted_setup_is_finished(admin_site: NewSite, interrupted: Interruptions) -> None:
    site = admin_site(0)
    copying = "setup", "--from", site.path("1"), "--id", 2, *site.on(2)
    for machine, command in ((1, founding(site, 1, 2)), (2, copying)):
        for _ in interrupted.rounds():
            wipe(site, machine)
            interrupted.run(*command)
            succeed(*command)
            check_files(site, machine, 1, 2)
    assert "Start the daemon" in h.call(h.LOCKCTL, *map(str, copying))

    # The record of a finished set-up is never discarded.
    os.remove(site.config(2))
    for _ in range(2):
        fail(73, "already exists", *copying)


@pytest.mark.timed
@pytest.mark.long
def test_an_interrupted_correction_is_finished(admin_site: NewSite, interrupted: Interruptions) -> None:
    site = admin_site(0)
    right = founding(site, 1, 2)
    listing = "set-nodes", f"1={site.address(1)}", f"2={site.address(2)}", *site.on(1)
    for wrong, command in ((founding(site, 1, 22), right), (founding(site, 2, 1, own=2), right), (founding(site, 1), listing)):
        for _ in interrupted.rounds():
            succeed(*wrong)
            interrupted.run(*command)
            succeed(*command)
            check_files(site, 1, 1, 2)

    def joining(*machines: int) -> tuple[object, ...]:
        return "join", succeed(*founding(site, *machines), "--invite")["tokens"]["2"], *site.on(2)

    for _ in interrupted.rounds():
        succeed(*joining(1, 2, 3))
        interrupted.run(*joining(1, 2))
        succeed(*joining(1, 2))
        check_files(site, 2, 1, 2)
    site.start(1, 2)


@pytest.mark.timed
@pytest.mark.long
def test_an_interrupted_join_is_finished_with_a_new_token(admin_site: NewSite, interrupted: Interruptions) -> None:
    site = admin_site(1)
    for _ in interrupted.rounds():
        interrupted.run("invite", *site.on(1))
    for _ in interrupted.rounds():
        wipe(site, 2)
        interrupted.run(*site.joining(2, site.invite(1, "--id", 2)))
        assert succeed(*site.joining(2, site.invite(1, "--id", 2)))["node"] == 2
        check_files(site, 2, 1, 2)
    site.spawn(2)
    site.await_votes(2)

    for _ in interrupted.rounds():
        wipe(site, "db7")
        interrupted.run("join", site.invite(1, "--agent", "db7"), *site.on("db7"))
        succeed("join", site.invite(1, "--agent", "db7"), *site.on("db7"))
        h.call(h.AGENT, "--check-config", site.file("db7", "agent.toml"))


@pytest.mark.timed
@pytest.mark.long
def test_an_interrupted_replacement_keeps_the_settings(admin_site: NewSite, interrupted: Interruptions) -> None:
    site = admin_site(3)
    site.configure(3, {"limits": {"connections": 777}})
    for _ in interrupted.rounds():
        site.stop(3)
        h.wait_until(lambda: site.status(1)["votes"] == 2, "node 3 is missed")
        command = "join", site.invite(1, "--replace", 3), *site.on(3)
        interrupted.run(*command)
        if h.run(h.LOCKCTL, *command).returncode == PERMISSION:
            succeed("join", site.invite(1, "--replace", 3), *site.on(3))
        assert h.read_configuration(site.config(3))["limits"] == {"connections": 777}
        site.spawn(3)
        site.await_votes(3)


@pytest.mark.timed
@pytest.mark.long
def test_an_interrupted_change_of_the_members_is_finished(admin_site: NewSite, interrupted: Interruptions) -> None:
    site = admin_site(3)
    interrupted.step = 1
    for change in ("members set-votes 1 2", "members set-name 2 db2", "members set-sessions 99", "raise-tokens --above 7",
                   f"members set-addresses 1 {site.address(11)}", "rules add deny user:7 lock a", "members remove 3"):
        version = site.answer(1, "members")["members_version"]
        interrupted.run(*change.split(), *site.at(1))
        assert not interrupted.finished
        assert succeed(*change.split(), *site.at(1))["members_version"] == version + 1


@pytest.mark.timed
@pytest.mark.long
@pytest.mark.parametrize("secret", ["key", "state/agents.pem"])
def test_an_interrupted_change_of_a_secret_is_finished(admin_site: NewSite, interrupted: Interruptions, secret: str) -> None:
    site = admin_site(2)
    succeed("agents", "enable", *site.on(2))
    command = ("keys", "--rotate", *site.at(2)) if secret == "key" else ("agents", "enable", "--new-authority", *site.on(2))
    for _ in interrupted.rounds(stride=5):
        before = site.read(1, secret)
        interrupted.run(*command)
        h.wait_until(lambda: h.run(h.LOCKCTL, *command).returncode == 0, "the interrupted command blocks no others")
        assert site.read(1, secret) == site.read(2, secret) != before


@pytest.mark.timed
@pytest.mark.long
def test_an_interrupted_recovery_is_finished(admin_site: NewSite, interrupted: Interruptions,
                                             monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("INTERRUPT_IGNORES_PAUSES", "1")
    site = admin_site(1)
    succeed("agents", "ban", "db7", *site.at(1))
    for _ in interrupted.rounds():
        wipe(site, 2)
        site.add_node(2)
        site.kill(2)
        h.wait_until(lambda: site.status(1)["votes"] == 1, "node 1 is alone")
        interrupted.run("recover", 1, *site.on(1))
        assert "Start the daemon" in h.call(h.LOCKCTL, "recover", "1", *site.on(1))
        site.daemons[1].wait(h.DEADLINE)
        site.spawn(1)
        site.await_service([1])
        assert site.answer(1, "export")["banned_agents"] == ["db7"]


# ---- Restoring ----

def changed_since_export(site: h.Cluster) -> tuple[dict[str, Any], dict[str, Any]]:
    """Returns an export and the current settings. They differ in every part, and nodes 1 and 2 have swapped names."""
    for change in ("members set-name 1 a", "members set-name 2 b", "members set-name 3 c", "rules add deny user:7 lock x"):
        site.answer(1, *change.split())
    current = site.answer(1, "export")
    names = [{"node": node, "name": name} for node, name in enumerate("bac", 1)]
    return {**current, "rules": [], "names": names, "banned_agents": ["db7"], "sessions_per_user": 99}, current


@pytest.mark.timed
def test_a_restore_applies_completely_or_not_at_all(cluster: h.Cluster, interrupted: Interruptions) -> None:
    wanted, current = changed_since_export(cluster)
    mark = {"name": "data", "dead_writers": False, "repair": True}
    wanted |= {"ringlock_export": 2, "retaining_lockspaces": [mark]}
    at = "--socket", cluster.socket(1)
    for code, text, fault in ((REFUSED, "node 3 already has the name c", {"names": [{"node": 1, "name": "c"}]}),
                              (REFUSED, "Nothing was restored", {"banned_agents": [f"{n:064}" for n in range(40)]}),
                              (CONFIG, "more than 128 bans", {"banned_agents": [str(n) for n in range(129)]}),
                              (REFUSED, "cannot retain", {"retaining_lockspaces": [mark, {**mark, "name": "lockd"}]})):
        fail(code, text, "restore", export_file(cluster, wanted | fault), *at)
        assert cluster.answer(1, "export") == current

    version = cluster.answer(1, "members")["members_version"]
    interrupted.step = 1
    interrupted.run("restore", export_file(cluster, wanted), *at)
    assert not interrupted.finished
    h.wait_until(lambda: cluster.answer(2, "export") == wanted, "the restore takes effect without its command")
    assert succeed("restore", export_file(cluster, wanted), *at)["members_version"] == version + 1
    cluster.kill(1, 2, 3)
    cluster.start(1)
    assert cluster.answer(1, "export") == wanted


def test_a_restore_and_a_ban_work_beside_the_last_release(start_cluster: Callable[..., h.Cluster]) -> None:
    cluster = start_cluster(0)
    found_with_old_nodes(cluster, [3])
    wanted, current = changed_since_export(cluster)
    cluster.answer(1, "restore", export_file(cluster, wanted))
    h.wait_until(lambda: cluster.answer(3, "export") == wanted, "the old node has the settings")

    wanted |= {"rules": current["rules"], "names": [{"node": node, "name": name} for node, name in enumerate("dba", 1)]}
    assert cluster.answer(3, "restore", export_file(cluster, wanted))["changed"]
    assert cluster.answer(3, "export") == wanted
    assert cluster.answer(3, "agents", "ban", "db8")["changed"]
    assert cluster.answer(3, "agents")["banned"] == ["db7", "db8"]
