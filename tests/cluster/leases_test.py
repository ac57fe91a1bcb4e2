"""The leases of `lockctl run`, `lock` and `elect`, and the cluster's limit, with real daemons (docs/concepts/leases.md)."""

import json
import os
import signal
import time

import pytest

import harness as h
from admin_site import succeed
from lease_jobs import (BUSY, CONFIG, LONGEST, LOST, UNAVAILABLE, USAGE, LeaseSite, fails, found_with_old_nodes,
                        holders, lease_of)
from lockctl_users import ScriptCluster, run

pytestmark = pytest.mark.timed


def drop_packets(*matches):
    """Drops the packets that these nft expressions match, until deliver_packets()."""
    rules = "".join(f"; add rule ip outage input {match} drop" for match in matches)
    h.call("nft", "add table ip outage; add chain ip outage input { type filter hook input priority 0; }" + rules)


def deliver_packets():
    h.call("nft", "delete table ip outage")


def packets_of(cluster, node):
    host, port = cluster.endpoint(node)
    return f"ip daddr {host} udp dport {port}", f"ip daddr {host} udp sport {port}"


def set_limit(cluster, limit_ms, nodes=None):
    for node in nodes or cluster.nodes:
        cluster.configure(node, {"timing": {"lease_max_ms": limit_ms}})
        cluster.daemons[node].send_signal(signal.SIGHUP)


def allows(cluster, node, lease):
    ended = run(cluster, node, "probe", "--lease", lease, "--", "true")
    assert ended.returncode in (0, CONFIG), ended
    return ended.returncode == 0


def limit_notes(cluster, node, kind):
    """The texts of the doctor's "findings" or "hints" about the limit."""
    notes = json.loads(cluster.lockctl(node, "--json", "doctor").stdout).get(kind, [])
    return " ".join(f"{note['text']} {note['remedy']}" for note in notes if note["check"] == "lease_limit")


# ---- Outages ----

# The full length leaves less than two seconds to spare, so it needs an idle machine (tests/long-run.toml).
@pytest.mark.parametrize("lease, outage", [(600, 4), (15, 12)], ids=["short", "full_length"])
def test_a_job_survives_each_kind_of_outage(namespace, start_cluster, start_job, lease, outage):
    paused, cut, split = (start_cluster(3, {"timing": {"lease_max_ms": lease * 1000}}) for _ in range(3))
    site = start_cluster(lease * 1000, kind=LeaseSite)
    with site.agent():
        places = {"paused-node": paused.socket(1), "cut-node": cut.socket(1), "no-quorum": split.socket(1),
                  "paused-lockctl": site.socket(1), "cut-agent": site.outside}
        jobs = {name: start_job(socket, name, "--lease", f"{lease}s") for name, socket in places.items()}
        contested = {"paused-node": paused, "cut-node": cut, "paused-lockctl": site, "cut-agent": site}
        rivals = [start_job(cluster.socket(2), name, "--wait", "5m", wait=False) for name, cluster in contested.items()]
        agent_ports = "{" + ", ".join(map(str, site.ports)) + "}"
        drop_packets(*packets_of(cut, 1), f"ip daddr {split.endpoint(1)[0]} meta l4proto udp",
                     f"tcp dport {agent_ports}", f"tcp sport {agent_ports}")
        paused.pause(1)
        jobs["paused-node"].signal_all(signal.SIGSTOP)
        jobs["paused-lockctl"].send_signal(signal.SIGSTOP)
        time.sleep(outage)  # This is the fault, not a wait for an event.
        paused.resume(1)
        jobs["paused-node"].signal_all(signal.SIGCONT)
        jobs["paused-lockctl"].send_signal(signal.SIGCONT)
        deliver_packets()

        for socket in places.values():
            h.call(h.LOCKCTL, "--socket", socket, "run", "probe", "--wait", "2m", "--", "true")
        if lease < h.DEADLINE:
            time.sleep(lease - outage)  # Only a renewal carries a job beyond this point.
        for job in jobs.values():
            job.finish()
        for rival in rivals:
            assert rival.started().token > jobs[rival.name].token


@pytest.mark.parametrize("lease", [600, 15], ids=["short", "full_length"])
def test_the_default_lease_of_a_killed_node_expires_before_a_long_one(start_cluster, start_job, lease):
    cluster = start_cluster(3, LONGEST)
    long = start_job(cluster.socket(3), "long", "--lease", f"{lease}s")
    start_job(cluster.socket(3), "default", "--value", "leader", verb="elect")
    cluster.kill(3)
    killed = time.monotonic()
    start_job(cluster.socket(1), "default")
    print(f"the default session was freed after {time.monotonic() - killed:.2f} s")
    assert long.is_working() and [holder["token"] for holder in holders(cluster, 1, "long")] == [long.token]
    fails(run(cluster, 1, "long", "--wait", "200ms", "--busy-code", "0", "--", "true"), UNAVAILABLE, "old leases")
    if lease < h.DEADLINE:
        start_job(cluster.socket(1), "long")
        print(f"the session of {lease} s was freed after {time.monotonic() - killed:.2f} s")
        assert not long.is_working()


def test_a_job_survives_a_slow_restart_of_its_daemon(start_cluster, start_job):
    cluster = start_cluster(3, LONGEST)
    long = start_job(cluster.socket(1), "long", "--lease", "10m")
    short = start_job(cluster.socket(1), "short", "--lease", "0")
    cluster.stop(1)
    assert short.ended()[0] == LOST
    start_job(cluster.socket(2), "short")
    cluster.start(1)
    long.finish()


def test_new_jobs_wait_out_a_cold_start_and_the_lease_of_a_dead_node(start_cluster, start_job):
    limit = {"timing": {"lease_max_ms": 12_000}}  # This exceeds the ten seconds for which lockctl waits for a quorum.
    single, cluster = start_cluster(1, limit), start_cluster(3, limit)
    old = [start_job(single.socket(1), "a"), start_job(cluster.socket(3), "a"), start_job(cluster.socket(3), "b")]
    cluster.kill(3)
    single.stop(1)
    new = [start_job(single.socket(1), "a", wait=False)]
    single.spawn(1)
    h.wait_until(lambda: single.ask(1, "status"), "the daemon answers")
    h.wait_until(lambda: all(holder["orphaned"] for holder in holders(cluster, 1, "a")), "node 3 is known to be gone")
    once = ("-n", "--busy-code", "0", "--hold-at-least", "1h", "--return-at-once")
    new += [start_job(single.socket(1), "b", *once, wait=False), start_job(cluster.socket(1), "a", *once, wait=False),
            start_job(cluster.socket(1), "b", wait=False)]
    for job in new:
        job.started()
    assert [job.ended()[0] for job in old] == [LOST] * 3


@pytest.mark.parametrize("options", [("--grace", "800ms"), ("--on-lost", "freeze")])
def test_a_job_that_is_stopped_before_its_deadline_counts_as_a_lost_lock(start_cluster, start_job, options):
    cluster = start_cluster(2)
    job = start_job(cluster.socket(1), "backup", *options)
    cluster.kill(2)
    assert "the lock was lost" in next(line for line in job.stderr if "warning" not in line)
    cluster.await_log(1, "lock lost", "backup")
    if "freeze" in options:  # Otherwise lockctl is already exiting, and the signal could replace its exit code.
        job.terminate()
    assert job.ended()[0] == LOST
    assert (cluster.counter(1, "locks_lost"), cluster.counter(1, "sessions_lost")) == (1, 1)


# ---- Options ----

@pytest.mark.short
def test_each_command_gets_its_lease(start_cluster, start_job):
    cluster = start_cluster(1, {"timing": {"lease_ms": 10_000, "lease_max_ms": 60_000}}, kind=ScriptCluster)
    for number, (verb, options, lease) in enumerate([
            ("run", [], 15), ("lock", [], 15), ("elect", [], 10), ("run", ["--lease", "1m"], 60),
            ("lock", ["--lease", "20s"], 20), ("elect", ["--lease", "30"], 30), ("run", ["--lease", "0"], 10),
            ("lock", ["--lease", "1ms"], 10)]):
        name = f"lock{number}"
        if verb == "lock":
            assert cluster.of("script", 1, "lock", name, *options).returncode == 0
        else:
            start_job(cluster.socket(1), name, *options, *(["--value", "v"] if verb == "elect" else []), verb=verb)
        assert lease_of(cluster, 1, name) == lease, (verb, options)


def test_a_lease_that_cannot_be_granted_is_refused_with_the_remedy(start_cluster, start_job):
    site = start_cluster(12_000, kind=LeaseSite)
    with site.agent():
        for words in (["run", "a", "true"], ["elect", "a", "--value", "v", "true"], ["lock", "a"]):
            for lease, code, text in (("-1s", USAGE, "between 0 and 10m"), ("601s", USAGE, "between 0 and 10m"),
                                      ("soon", USAGE, "not a valid duration"), ("12001ms", CONFIG, "raise lease_max_ms")):
                fails(site.ask_outside(words[0], "--lease", lease, *words[1:]), code, text)
        fails(run(site, 1, "a", "-n", "--quiet", "--busy-code", "0", "--lease", "1m", "--", "true"), CONFIG, "12000 ms")
        start_job(site.outside, "a")
        assert lease_of(site, 1, "a") == 12


def test_a_grace_that_does_not_fit_into_the_lease_causes_a_warning(start_cluster):
    node = start_cluster(1, LONGEST)
    fails(run(node, 1, "a", "--grace", "30s", "--", "true"), 0, "warning: --grace 30s", "--lease 1m3s")
    for options in (["--lease", "1m3s"], ["--on-lost", "kill"]):
        assert run(node, 1, "a", "--grace", "30s", *options, "--", "true").stderr == ""
    assert json.loads(run(node, 1, "a", "--json", "--grace", "30s", "--", "true").stderr)["exit_code"] == 0


# ---- The limit ----

def test_the_limit_rises_and_falls_without_the_loss_of_a_lock(start_cluster, start_job):
    cluster = start_cluster(3, {"timing": {"lease_ms": 10_000}})
    jobs = [start_job(cluster.socket(node), f"job{node}") for node in cluster.nodes]
    assert not allows(cluster, 1, "11s")
    assert "lease_max_ms = 15000" in limit_notes(cluster, 1, "hints") and not limit_notes(cluster, 1, "findings")

    set_limit(cluster, 60_000, [2])
    h.wait_until(lambda: allows(cluster, 1, "1m"), "the limit has risen")
    h.wait_until(lambda: "the limit in force is 60000" in limit_notes(cluster, 1, "findings"), "node 1 differs")
    set_limit(cluster, 60_000)
    h.wait_until(lambda: not limit_notes(cluster, 1, "findings"), "the nodes agree")
    assert not limit_notes(cluster, 1, "hints")
    jobs.append(start_job(cluster.socket(1), "long", "--lease", "1m"))

    set_limit(cluster, None)
    h.wait_until(lambda: not allows(cluster, 1, "11s"), "the limit has fallen")
    assert h.wait_until(lambda: cluster.ask(2, "revoke", "long", "--dry-run"), "a quorum")["holder"]["lease_seconds"] == 60
    for job in jobs:
        job.finish()


def test_a_long_node_lease_that_was_undone_slows_no_failover(start_cluster, start_job):
    cluster = start_cluster(3)
    for lease_ms in (600_000, None):
        cluster.stop(3)
        cluster.configure(3, {"timing": {"lease_ms": lease_ms}})
        cluster.start(3)
    start_job(cluster.socket(1), "a", "--lease", "0")
    cluster.kill(1)
    assert run(cluster, 2, "a", "--wait", "1m", "--", "true").returncode == 0


def test_only_the_setup_that_generates_the_uuid_skips_the_wait_for_the_limit(admin_site, start_job):
    site = admin_site(0)
    succeed("setup", site.address(1), site.address(2), "--id", 1, *site.on(1))
    succeed("setup", "--from", site.path("1"), "--id", 2, *site.on(2))
    assert [os.path.exists(site.file(node, "state/record.new-uuid")) for node in (1, 2)] == [True, False]
    assert "lease_max_ms = 15000" in site.read(2, "lockd.toml")
    began = time.monotonic()
    site.start(1, 2)
    start_job(site.socket(2), "a")
    print(f"the first lock was granted after {time.monotonic() - began:.2f} s")
    assert lease_of(site, 1, "a") == 15

    site.kill(2)
    h.wait_until(lambda: not site.status(1)["primary"], "the quorum is lost")
    site.configure(1, LONGEST)
    recovered = succeed("recover", 1, *site.on(1))
    assert recovered["lease_limit_ms"] == 600_000
    site.daemons[1].wait(h.DEADLINE)
    site.spawn(1)
    h.wait_until(lambda: (site.ask(1, "status") or {}).get("state") == "cold", "the recovered node waits")


def test_an_ordinary_user_cannot_block_restarts(start_cluster):
    h.require_root("to act as another user")
    node = start_cluster(1, {"socket_mode": "0666"})
    node.open_to_users()
    words = ("restart", "--lockspace", "lockd", "-n", "--hold-at-least", "24h", "--return-at-once", "--", "true")
    fails(run(node, 1, *words, user=65534), 77, "reserved")
    assert [run(node, 1, *words).returncode for _ in range(2)] == [0, BUSY]


# ---- Beside the last release ----

def test_long_leases_work_beside_the_last_release_and_survive_the_update(start_cluster, start_job):
    cluster = start_cluster(0, {"timing": {"lease_ms": 10_000}})
    found_with_old_nodes(cluster, [3])
    jobs = [start_job(cluster.socket(1), "old", "--lease", "1m", version=h.released(h.LAST_RELEASE)),
            start_job(cluster.socket(3), "new", "--lease", "1m")]
    cluster.stop(3)
    cluster.versions = {}
    cluster.start(3)
    h.wait_until(lambda: cluster.answer(3, "members")["format"] == 14, "the cluster has the new format")
    assert [lease_of(cluster, 1, job.name) for job in jobs] == [60, 60]
    for job in jobs:
        job.finish()
