"""`lockctl keys --rotate`, also when it is refused or interrupted."""

import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

import harness as h
from admin_site import CONFIG, REFUSED, fail, succeed

ROTATE = "keys", "--rotate"


def key_files(site):
    return [site.read(node, "key") for node in site.nodes]


def check_one_key_everywhere(site):
    text, = set(key_files(site))
    assert text.count("\nkey ") == 1
    site.kill(*site.nodes)
    site.start(*site.nodes)
    site.await_votes(len(site.nodes))


@contextlib.contextmanager
def stuck_rotation(site):
    """Yields a command that has given the new key to nodes 1 and 2, and waits for the disk of node 3."""
    h.call("cc", "-shared", "-fPIC", "-o", site.path("slow_sync.so"), os.path.join(h.ROOT, "tests/cluster/slow_sync.c"))
    site.environments[3] = {"LD_PRELOAD": site.path("slow_sync.so"), "SLOW_SYNC_WHILE": site.path("slow"),
                            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    site.stop(3)
    site.start(3)
    Path(site.path("slow")).touch()
    with subprocess.Popen([h.LOCKCTL, *site.at(1), *ROTATE], stderr=subprocess.PIPE, text=True) as command:
        try:
            h.wait_until(lambda: os.path.exists(site.file(3, "state/key.pending.new")), "node 3 writes the key")
            yield command
        finally:
            command.kill()


@pytest.mark.short
@pytest.mark.timed
def test_all_members_get_a_new_key_and_a_node_with_the_old_one_has_a_way_back(admin_site):
    site = admin_site(3)
    old = site.read(3, "key")
    with h.holder(site, 3, "held"):
        assert [succeed(*ROTATE, *site.at(node))["in_use"] for node in (2, 3)] == [2, 3]
    site.await_audit("key 2 is now in use", "root on node 2")
    check_one_key_everywhere(site)

    site.stop(3)
    Path(site.file(3, "key")).write_text(old)
    site.spawn(3)
    site.await_log(3, "cannot be decrypted")
    assert "new disk" not in site.lockctl(3, "members").stdout
    succeed("join", site.invite(1, "--replace", 3), *site.on(3))
    site.spawn(3)
    site.await_votes(3)


def test_nothing_changes_unless_every_member_is_ready(admin_site):
    site = admin_site(3)
    before = key_files(site)
    site.stop(3)
    fail(REFUSED, "node 3 is unreachable; start it or remove it", *ROTATE, *site.at(1))
    site.start(3)
    h.call("mount", "--bind", "-o", "ro", site.file(3, "key"), site.file(3, "key"))
    try:
        fail(CONFIG, "node 3 cannot write its key file", *ROTATE, *site.at(1))
    finally:
        h.call("umount", site.file(3, "key"))
    assert key_files(site) == before


@pytest.mark.timed
def test_a_second_change_is_refused_while_one_is_running(admin_site):
    site = admin_site(3)
    with stuck_rotation(site) as first:
        fail(REFUSED, "another command, started by root on node 1", *ROTATE, *site.at(2))
        assert site.token(2)
        assert not any("use 2" in text for text in key_files(site))
        os.remove(site.path("slow"))
        assert first.wait(h.DEADLINE) == 0
    check_one_key_everywhere(site)


def test_a_change_stops_if_a_node_has_joined_meanwhile(admin_site):
    site = admin_site(3)
    with stuck_rotation(site) as first:
        succeed(*site.joining(4, site.invite(1)))
        os.remove(site.path("slow"))
        assert first.wait(h.DEADLINE) == REFUSED and "membership changed" in first.stderr.read()
    assert not any("use 2" in text for text in key_files(site))


@pytest.mark.timed
@pytest.mark.parametrize("victim", ["node", "command"])
def test_an_interrupted_change_is_finished_by_the_next_one(admin_site, victim):
    site = admin_site(3)
    with stuck_rotation(site) as first:
        if victim == "node":
            site.kill(3)
            assert first.wait(h.DEADLINE) == REFUSED and '"lockctl keys --rotate" again' in first.stderr.read()
    os.remove(site.path("slow"))
    if victim == "node":
        site.start(3)
    h.wait_until(lambda: site.ask(2, *ROTATE), "the key is changed")
    check_one_key_everywhere(site)


@pytest.mark.timed
def test_a_change_begins_from_any_mix_of_keys_in_use(admin_site):
    site = admin_site(3)
    site.kill(1, 2, 3)
    succeed("keys", site.file(1, "key"), "--add")
    for node in (2, 3):
        shutil.copy(site.file(1, "key"), site.file(node, "key"))
    assert [succeed("keys", site.file(1, "key"), "--use", 2)["changed"] for _ in range(2)] == [True, False]
    site.start(1, 2, 3)
    assert succeed(*ROTATE, *site.at(3))["in_use"] == 3
    check_one_key_everywhere(site)


@pytest.mark.timed
def test_a_key_file_that_a_crash_has_torn_is_completed_at_the_start(admin_site):
    site = admin_site(2)
    site.kill(2)
    whole = site.read(2, "key")
    shutil.copy(site.file(2, "key"), site.file(2, "state/key.pending"))
    Path(site.file(2, "key")).write_text(whole[:40])
    h.call(h.LOCKD, "--check-config", site.config(2))
    site.start(2)
    assert site.read(2, "key") == whole and not os.path.exists(site.file(2, "state/key.pending"))
