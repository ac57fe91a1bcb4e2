"""A confirmed write to a group is never lost silently, and one member cannot harm the others.

Most cases share a cluster, because a new one delays its first grant. Each has a group of its own."""

import itertools
import os
import signal
import subprocess
from pathlib import Path

import pytest

import harness as h
from agent_site import AgentSite
from group_site import GROUP, Members, common_log
from store_site import SavingCluster, Stores

pytestmark = pytest.mark.timed

MIB = 1 << 20
REFUSED = 75
NUMBERS = itertools.count(1)
BOTH_STOPS = pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["in order", "killed"])


@pytest.fixture(scope="module")
def shared_cluster():
    with SavingCluster(3, relayed=True) as cluster:
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    shared_cluster.relay.ask("heal")
    shared_cluster.start(*(node for node in shared_cluster.nodes if not shared_cluster.is_running(node)))
    await_whole(shared_cluster)
    yield shared_cluster
    shared_cluster.print_logs()


@pytest.fixture
def stores(cluster):
    with Stores(cluster, f"store{next(NUMBERS)}") as started:
        yield started


def await_whole(cluster):
    h.wait_until(lambda: all(cluster.serves(node) and cluster.status(node)["holders"] == 3 for node in cluster.nodes),
                 "all nodes have the table")


def restart(cluster, node):
    cluster.stop(node)
    cluster.start(node)
    await_whole(cluster)


def stop_all(cluster, how):
    for node in cluster.nodes:
        cluster.daemons[node].send_signal(how)
    for node in cluster.nodes:
        cluster.daemons[node].wait(h.DEADLINE)


def strand_old_copy(stores):
    """Returns two members. The first has a quorum, but lacks the write "new" of the second, whose daemon is down."""
    a, = stores.found(1)
    b = stores.enter(2, "newest")
    a.pause()
    restart(stores.cluster, 1)
    b.commit("new")
    stores.cluster.stop(2)
    a.resume()
    stores.await_states(3, a="incomplete", newest="absent")
    return a, b


def refusal_of_newcomer(stores, node, seconds=1):
    newcomer = stores.start(node, "newcomer", transfer_timeout=seconds)
    newcomer.send("from the newcomer")
    end = newcomer.first("ended")
    assert end["error"] == "TransferError" and not newcomer.confirmed()
    newcomer.kill()
    return end["text"]


def give_up(stores, node, *copy):
    return stores.cluster.lockctl(node, "groups", "give-up", stores.group, *copy).returncode


# ---- Restarts and partitions ----

def test_an_old_copy_confirms_nothing_until_the_newest_returns(cluster, stores):
    a, b = strand_old_copy(stores)
    stale = a.send("stale")
    advice = refusal_of_newcomer(stores, 3, seconds=3)
    assert "newest" in advice and str(b.process.pid) in advice and f"lockctl groups give-up {stores.group}" in advice
    assert a.confirmed() == {"first"}
    cluster.start(2)
    a.outcome(stale)
    assert stores.common_log(a, b)[:2] == ["first", "new"]


def test_daemons_can_restart_faster_than_the_state_is_saved(cluster, stores):
    a, b, c = copies = stores.found(1, 2, 3)
    for store in copies:
        store.tell("hold", "save")
    for node in (1, 2):
        cluster.stop(node)
        c.commit(f"without {node}")
        cluster.start(node)
        await_whole(cluster)
        c.await_view("abc")
    c.commit("only in one copy")
    cluster.stop(3)
    for store in (a, b):
        store.send(f"from {store.name}")
        store.tell("release", "save")
    refusal_of_newcomer(stores, 1)
    cluster.start(3)
    c.tell("release", "save")
    assert "only in one copy" in stores.common_log(a, b, c)


@BOTH_STOPS
def test_a_newcomer_that_is_first_after_a_restart_of_all_daemons_erases_nothing(cluster, stores, how):
    a, b, c = copies = stores.found(1, 2, 3)
    warnings = a.warnings()
    for store in copies:
        store.pause()
    stop_all(cluster, how)
    job = stores.start(1, "job")
    job.send("early")
    job.first("started")
    for node in cluster.nodes:
        cluster.spawn(node)
    job.first("entered")
    h.wait_until(lambda: (cluster.ask(1, "status") or {}).get("primary"), "the newcomer has a quorum")
    for store in copies:
        store.resume()
    job.commit("job")
    assert {"first", "job"} <= set(stores.common_log(a, b, c, job))
    assert (a.warnings() > warnings) == (how == signal.SIGKILL), "only a cold start can hide a loss"


@BOTH_STOPS
def test_the_newest_copy_continues_after_a_restart_of_all_daemons(cluster, stores, how):
    a, b = stores.found(1, 2)
    a.pause()
    restart(cluster, 1)
    b.commit("new")
    b.pause()
    stop_all(cluster, how)
    a.resume()
    a.send("stale")
    for node in cluster.nodes:
        cluster.spawn(node)
    h.wait_until(lambda: (cluster.ask(1, "status") or {}).get("primary"), "the old copy has a quorum")
    b.resume()
    assert stores.common_log(a, b)[:2] == ["first", "new"]


def test_a_newcomer_cannot_replace_the_only_copy_while_it_is_cut_off(cluster, stores):
    a, = stores.found(1)
    cluster.relay.ask("partition 1")
    a.await_view("a", quorate=False)
    assert not a.write("minority")
    cluster.await_service([2])
    b = stores.start(2, "b")
    early = b.send("early")
    stores.await_states(2, a="absent", b="incomplete")
    cluster.relay.ask("heal")
    b.outcome(early)
    assert stores.common_log(a, b)[0] == "first"


def test_a_short_partition_or_a_restart_is_not_reported_as_a_loss(cluster, stores):
    a, b, c = copies = stores.found(1, 2, 3)
    warnings = [store.warnings() for store in copies]
    cluster.relay.ask("partition 1")
    a.await_view("a", quorate=False)
    b.commit("majority")
    cluster.relay.ask("heal")
    assert stores.common_log(a, b, c) == ["first", "majority"]
    await_whole(cluster)
    restart(cluster, 2)
    b.first("disconnected")
    assert stores.common_log(a, b, c) == ["first", "majority"]
    assert [store.warnings() for store in copies] == warnings


def test_a_member_without_a_state_sees_no_confirmation_that_a_copy_might_lack(cluster, stores):
    a, = stores.found(1)
    early = stores.enter(2, "early", has_state=False)
    cluster.stop(1)
    early.await_view(["early"])
    late = stores.enter(3, "late", has_state=False)
    assert not early.write("unseen") and not late.write("also unseen")
    cluster.start(1)
    assert stores.common_log(a) == ["first"]


def test_a_copy_behind_an_agent_is_awaited_while_its_link_is_down(start_cluster):
    site = start_cluster(kind=AgentSite)
    with Stores(site, "store") as stores:
        with site.agent():
            a, = stores.found("agent")
        stores.await_states(1, a="absent")
        assert str(a.process.pid) in refusal_of_newcomer(stores, 1)
        b = stores.start(1, "b")
        with site.agent():
            assert stores.common_log(a, b) == ["first"]
            a.leave()
            stores.await_states(1, b="complete")


def test_members_that_return_together_share_a_few_saves(cluster):
    with Members(cluster) as members:
        keeper = members.enter(2, "keeper", rejoin=True)
        assert keeper.write("first").confirmed
        crowd = [members.start(1, f"m{number}", rejoin=True) for number in range(30)]
        common_log(keeper, *crowd)
        saves = []
        for replica in (keeper, *crowd):
            replica.before_save = lambda _: (saves.append(None), members.hang())
        restart(cluster, 1)
        h.wait_until(lambda: sum(entry["state"] == "incomplete" for entry in cluster.answer(2, "groups", GROUP)["members"])
                     == len(crowd), "all members have returned")
        members.unblocked.set()
        assert common_log(keeper, *crowd) == ["first"]
        assert len(saves) <= 5


# ---- Busy and slow members ----

@BOTH_STOPS
def test_a_member_that_does_not_rank_its_state_ends_nobody(cluster, stores, how):
    a, b, c = stores.found(1, 2, 3, has_rank=True)
    producer = stores.enter(2, "producer", has_state=False)
    a.become_busy()
    stop_all(cluster, how)
    producer.first("disconnected")
    cluster.start(1, 2, 3)
    producer.await_view(["a", "b", "c", "producer"])
    for number in range(44):
        producer.send(f"large {number}", MIB)
    b.commit("while one is busy")
    a.tell("release", "receive")
    producer.outcome(44)
    assert "first" in stores.common_log(a, b, c)


def test_the_majority_writes_while_a_busy_member_with_a_rank_function_rejoins(cluster, stores):
    a, b, c = stores.found(1, 2, 3, has_rank=True)
    a.become_busy()
    cluster.stop(1)
    b.await_view("bc")
    cluster.start(1)
    b.await_view("abc")
    b.commit("meanwhile")
    a.tell("release", "receive")
    assert stores.common_log(a, b, c) == ["first", "meanwhile"]


def test_the_donor_is_a_member_that_can_save_now(stores):
    a, b, c = stores.found(1, 2, 3)
    a.become_busy()
    b.become_busy()
    for node in (1, 2, 3):
        joiner = stores.enter(node, f"joiner {node}")
        assert set(joiner.log) == {"first"}
        joiner.leave()


def test_a_slow_joiner_slows_the_senders_and_enters(stores):
    a, = stores.found(1, padding_mib=32)
    b = stores.start(2, "b", held=["load"])
    b.first("loading")
    texts = [f"large {number}" for number in range(64)]
    for text in texts:
        a.send(text, MIB)
    a.first("slowed")
    b.tell("release", "load")
    assert stores.common_log(a, b) == ["first", *texts]
    assert not b.all("disconnected")


def test_the_only_copy_finishes_its_transfer_before_it_leaves(stores):
    a, = stores.found(1, padding_mib=32)
    b = stores.start(2, "b", held=["load"])
    b.first("loading")
    a.tell("leave")
    a.first("leaving")
    b.tell("release", "load")
    a.first("left")
    assert stores.common_log(b) == ["first"]


# ---- States on disk ----

def test_the_best_stored_state_wins_until_a_write_is_confirmed(stores):
    a = stores.enter(1, "a", log=["1"], stored=True, has_rank=True)
    b = stores.enter(2, "b", log=["1", "2", "3"], stored=True, has_rank=True)
    c = stores.enter(3, "c", log=["1", "2"], stored=True, has_rank=True)
    assert stores.common_log(a, b, c) == ["1", "2", "3"]
    assert a.all("superseded") and c.all("superseded") and not b.all("superseded")
    d = stores.enter(1, "d", log=list("123456789"), stored=True, has_rank=True)
    assert stores.common_log(a, b, c, d) == ["1", "2", "3"] and d.all("superseded")


# ---- Copies that are gone ----

@pytest.mark.parametrize("end", ["leaves", "is killed", "is killed while its daemon is stopped", "is killed after its daemon"])
def test_a_group_starts_afresh_when_its_last_copy(cluster, stores, end):
    a, = stores.found(1)
    if "daemon" in end:
        cluster.stop(1, signal.SIGTERM if "stopped" in end else signal.SIGKILL)
        a.first("disconnected")
    if end == "leaves":
        a.leave()
    else:
        a.kill()
    if "daemon" in end:
        cluster.start(1)
    b = stores.enter(2, "b")
    assert stores.common_log(b, lost=["first"]) == [] and b.warnings()
    stores.await_states(2, b="complete")


def test_a_living_copy_cannot_be_given_up(cluster, stores):
    a, = stores.found(1)
    copy = stores.listing(2)["a"]["copy"]
    assert give_up(stores, 2) == give_up(stores, 2, copy) == REFUSED
    a.pause()
    restart(cluster, 1)
    stores.await_states(2, a="running")
    assert give_up(stores, 2) == give_up(stores, 2, copy) == REFUSED
    a.resume()
    assert stores.common_log(a, stores.enter(2, "b")) == ["first"]


def test_giving_up_a_dead_copy_lets_an_older_one_continue_with_a_warning(stores):
    a, b = strand_old_copy(stores)
    b.kill()
    warnings = a.warnings()
    assert give_up(stores, 3, stores.listing(3)["newest"]["copy"]) == 0
    assert stores.common_log(a, lost=["new"]) == ["first"]
    assert a.warnings() > warnings
    stores.await_states(3, a="complete")


@pytest.mark.parametrize("options", [{"give_up_after": 0.3}, {"variables": {"LIBLOCK_GIVE_UP_AFTER_MS": "300"}}],
                         ids=["option", "variable"])
def test_a_newcomer_can_give_up_absent_copies_by_itself(cluster, stores, options):
    a, = stores.found(1)
    cluster.kill(1)
    a.kill()
    stores.await_states(2, a="absent")
    b = stores.enter(2, "b", **options)
    assert stores.common_log(b, lost=["first"]) == [] and b.warnings()
    stores.await_states(2, b="complete")


# ---- Tools ----

def test_lockctl_shows_and_awaits_complete_copies(cluster, stores):
    def wait(time):
        return cluster.lockctl(3, "groups", stores.group, "--wait", time).returncode

    a, = stores.found(1)
    a.tell("hold", "save")
    stores.enter(3, "client", has_state=False)
    b = stores.start(2, "b")
    stores.await_states(3, a="complete", b="incomplete", client="stateless")
    entry = stores.listing(3)["b"]
    assert (entry["group"], entry["node"], entry["pid"], entry["rejoins"]) == (stores.group, 2, b.process.pid, True)
    assert wait("200ms") == REFUSED
    a.tell("release", "save")
    assert wait(f"{h.DEADLINE}s") == 0
    assert [stores.listing(3)[name]["state"] for name in "ab"] == ["complete"] * 2


SYSTEMCTL = """#!/bin/sh
cd "$(dirname "$0")"
case $* in
  restart*) touch asked; while [ -e asked ]; do sleep 0.05; done;;
  *MainPID*) cat pid;;
esac
"""


def run_lockd_restart(cluster, node, folder, seconds):
    """Runs the package's script, with this test in the place of systemd. Returns the exit code."""
    places = {"/usr/share/ringlock-tools": folder, "/usr/sbin": Path(h.LOCKD).parent, "/run/systemd/system": folder / "none",
              "/etc/lockd/lockd.toml": cluster.config(node), "/etc/systemd": folder / "none"}
    for source in (Path(h.ROOT, "debian", name) for name in ("lockd-restart", "lib/functions.sh", "lib/since")):
        text = source.read_text()
        for installed, here in places.items():
            text = text.replace(installed, str(here))
        (folder / source.name).write_text(text)
    (folder / "systemctl").write_text(SYSTEMCTL)
    (folder / "systemctl").chmod(0o755)
    (folder / "pid").write_text(str(cluster.pid(node)))
    environment = {**os.environ, "PATH": f"{folder}:{Path(h.LOCKCTL).parent}:{os.environ['PATH']}",
                   "LOCKD_SOCKET": cluster.socket(node), "XDG_RUNTIME_DIR": str(folder)}
    with subprocess.Popen(["bash", folder / "lockd-restart", "--wait", str(seconds)], env=environment) as script:
        try:
            h.wait_until(lambda: script.poll() is not None or (folder / "asked").exists(), "lockd-restart decides")
            if script.poll() is None:
                restart(cluster, node)
                (folder / "pid").write_text(str(cluster.pid(node)))
                (folder / "asked").unlink()
            return script.wait(h.DEADLINE)
        finally:
            script.kill()
            (folder / "asked").unlink(missing_ok=True)


def test_lockd_restart_accepts_members_that_rejoin_once_another_node_has_their_state(cluster, stores, tmp_path):
    def check_refusal():
        assert cluster.lockctl(1, "may-stop").returncode == run_lockd_restart(cluster, 1, tmp_path, 1) == REFUSED
        assert not a.all("disconnected")

    a, = stores.found(1)
    a.tell("hold", "save")
    b = stores.start(2, "b")
    stores.await_states(1, a="complete", b="incomplete")
    check_refusal()
    a.tell("release", "save")
    once = stores.enter(1, "once", rejoin=False)
    stores.await_states(1, a="complete", b="complete", once="complete")
    check_refusal()
    once.leave()
    assert cluster.lockctl(1, "may-stop", "--wait", "1m").returncode == 0
    assert run_lockd_restart(cluster, 1, tmp_path, 60) == 0
    a.first("disconnected")
    assert stores.common_log(a, b) == ["first"]


# ---- Released programs ----

@pytest.mark.parametrize("founder", ["old", "new"])
def test_members_of_the_last_release_share_a_group_with_current_ones(cluster, stores, founder):
    versions = {"old": h.released(h.LAST_RELEASE, "python"), "new": h.TODAY}
    a, = stores.found(1, version=versions[founder])
    b = stores.enter(2, "b", version=versions["new" if founder == "old" else "old"])
    old, new = (a, b) if founder == "old" else (b, a)
    stores.await_states(3, a="complete", b="complete")
    old.commit("old")
    restart(cluster, 2)
    b.first("disconnected")
    stores.common_log(a, b)
    new.commit("new")
    assert stores.common_log(a, b) == ["first", "old", "new"]
    old.leave()
    new.await_view([new.name])
    new.commit("alone")
    stores.await_states(3, **{new.name: "complete"})
    cluster.stop(1 if new is a else 2)
    assert str(new.process.pid) in refusal_of_newcomer(stores, 3)


def test_a_group_keeps_its_writes_when_the_format_rises():
    with h.Cluster() as cluster, Stores(cluster, "updated") as stores:
        cluster.versions = dict.fromkeys((1, 2, 3), h.released(h.LAST_RELEASE))
        cluster.found((1, 2, 3))
        for node in (1, 2):
            cluster.stop(node)
            del cluster.versions[node]
            cluster.start(node)
        a, = stores.found(1)
        b = stores.enter(2, "b")
        cluster.stop(3)
        del cluster.versions[3]
        cluster.start(3)
        h.wait_until(lambda: cluster.answer(1, "members")["format"] == 14, "the format has risen")
        b.commit("second")
        stores.await_states(3, a="complete", b="complete")
        assert stores.common_log(a, b) == ["first", "second"]


def test_a_program_of_the_last_release_gets_grants_from_the_current_library(cluster, stores):
    options = {"version": h.released(h.LAST_RELEASE, "python"),
               "variables": {"RINGLOCK_LIBRARY": f"{h.BUILD}/liblock/liblock.so.0"}}
    a, = stores.found(1, **options)
    b = stores.enter(2, "b", **options)
    stores.await_states(3, a="complete", b="complete")
    restart(cluster, 1)
    a.first("disconnected")
    b.commit("second")
    assert stores.common_log(a, b) == ["first", "second"]
