"""`lockctl revoke` with real daemons (docs/reference/commands.md)."""

import json
import os
import signal
import subprocess

import pytest

import harness as h
from lease_jobs import BUSY, LONGEST, LOST, PERMISSION, UNAVAILABLE, USAGE, LeaseSite, fails, found_with_old_nodes, holders
from lockctl_users import ScriptCluster, Terminal, line, run

# These leases outlast every deadline of the tests, so only the exit of a holder can free its lock.
LONG = ("--lease", "10m")
REVOKED = "the lock was revoked by "

HUNG_HOLDER = """
import sys, ringlock
client = ringlock.Client(sys.argv[1], rights=False)
with client.lock("a") as first, client.lock("b"):
    print(first.token, flush=True)
    sys.stdin.read()
"""


@pytest.fixture
def node(start_cluster):
    return start_cluster(1, {**LONGEST, "socket_mode": "0666"}, kind=ScriptCluster)


def revoke(cluster, node, name, token, *options):
    return cluster.answer(node, "revoke", name, "--token", str(token), *options)


@pytest.mark.timed
def test_a_running_job_is_terminated_and_a_late_revoke_spares_the_next(start_cluster, start_job):
    site = start_cluster(kind=LeaseSite)
    with site.agent():
        for socket, verb, *options in ((site.socket(1), "run"), (site.outside, "run"), (site.socket(3), "elect", "--value", "v")):
            job = start_job(socket, "a", *LONG, *options, verb=verb)
            successor = start_job(site.socket(3), "a", *LONG, wait=False)
            fails(site.ask_outside("revoke", "a", "--token", str(job.token)), PERMISSION, "on a node")
            answer = revoke(site, 2, "a", job.token)
            assert answer["changed"] and answer["ended"] and not job.is_working()
            code, message = job.ended()
            assert code == LOST and REVOKED in message and "on node 2" in message

            successor.started()
            fails(site.lockctl(2, "revoke", "a", "--token", str(job.token), "--force"), LOST, "nothing was revoked",
                  f"now held with token {successor.token}")
            successor.finish()
            site.await_log(1, "lock revoked", str(job.token))
    fails(site.lockctl(2, "revoke", "a"), LOST, "no program holds a")


@pytest.mark.timed
def test_a_holder_that_cannot_be_notified_keeps_its_lock_until_its_deadline(start_cluster, start_job):
    cluster = start_cluster(3, LONGEST, relayed=True, kind=ScriptCluster)
    lease = ("--lease", "8s")
    hung, cut = start_job(cluster.socket(1), "hung", *lease), start_job(cluster.socket(3), "cut", *lease)
    token = int(cluster.of("script", 1, "lock", "kept", *lease).stdout)
    cluster.relay.ask("partition 1,2 3")
    h.wait_until(lambda: holders(cluster, 2, "cut")[0]["orphaned"], "node 3 is cut off")
    hung.send_signal(signal.SIGSTOP)
    for name, grant in (("cut", cut.token), ("hung", hung.token), ("kept", token)):
        assert revoke(cluster, 2, name, grant, "--wait", "0")["changed"]
    fails(cluster.lockctl(2, "revoke", "kept", "--wait", "1ms"), BUSY, "has not ended yet")
    assert not revoke(cluster, 2, "hung", hung.token)["changed"]
    for job in (hung, cut):
        start_job(cluster.socket(2), job.name)
        assert not job.is_working()
    hung.send_signal(signal.SIGCONT)
    code, message = hung.ended()
    assert code == LOST and REVOKED in message
    assert cut.ended()[0] == LOST

    h.wait_until(lambda: not cluster.keepers(), "the keeper has exited")
    for verb in ("held", "unlock"):
        fails(cluster.of("script", 1, verb, "kept"), LOST, REVOKED)
    fails(cluster.of("another", 1, "held", "kept"), LOST, "never taken")
    assert [cluster.of("script", 1, verb, "kept").returncode for verb in ("lock", "unlock")] == [0, 0]
    fails(cluster.of("script", 1, "held", "kept"), LOST, "never taken")


@pytest.mark.short
def test_a_script_learns_of_the_revocation_and_can_release_its_lock(node):
    token = int(node.of("script", 1, "lock", "a", *LONG).stdout)
    revoke(node, 1, "a", token, "--wait", "0")
    h.wait_until(lambda: REVOKED in node.of("script", 1, "held", "a").stderr, "the script is notified")
    fails(node.of("script", 1, "convert", "a", "-s"), LOST, REVOKED)
    assert not node.is_free("a")
    node.of("script", 1, "unlock", "a")
    node.wait_for_free("a")


@pytest.mark.timed
def test_a_program_with_other_locks_needs_force(start_cluster):
    node = start_cluster(1, {"timing": {"lease_ms": 4000}})
    environment = {**os.environ, "LD_LIBRARY_PATH": os.path.join(h.BUILD, "liblock")}
    with h.Daemon([*h.PYTHON, "-c", HUNG_HOLDER, node.socket(1)], node.path("holder.log"), text=True,
                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment) as holder:
        token = line(holder)
        refused = node.lockctl(1, "revoke", "a", "--token", token)
        fails(refused, BUSY, "--force")
        assert "other locks: 1" in refused.stdout and "lease:       4s" in refused.stdout
        assert revoke(node, 1, "a", token, "--force")["ended"]
        assert holders(node, 1, "b") == [] and holder.is_running()


def test_a_minimum_hold_ends(node, start_job):
    hold = ("-n", "--hold-at-least", "24h")
    assert run(node, 1, "a", *hold, "--return-at-once", "--", "true").returncode == 0
    shown = node.answer(1, "revoke", "a", "--dry-run")
    assert shown["holder"]["minimum_hold"] and not shown["changed"] and not node.is_free("a")
    revoke(node, 1, "a", shown["token"])

    # The hold of a job that still runs ends too.
    revoke(node, 1, "a", start_job(node.socket(1), "a", *LONG, *hold, "--return-at-once").token)
    job = start_job(node.socket(1), "a", *LONG, *hold)

    # So does a hold that lockctl itself keeps.
    job.stdin.close()
    h.wait_until(lambda: not os.path.exists(f"/proc/{job.guard}"), "the command has exited")
    revoke(node, 1, "a", job.token)
    code, message = job.ended()
    assert code == 0 and REVOKED in message and node.is_free("a")


def test_only_the_grant_that_was_confirmed_is_revoked(node, start_job):
    first = start_job(node.socket(1), "a", *LONG)
    fails(node.lockctl(1, "revoke", "a", input="y\n"), USAGE, f"--token {first.token}")
    with Terminal(node.user_environment(1)) as terminal:
        def ask():
            terminal.type("lockctl revoke a; echo code=$?.\n")
            return terminal.read_until("[y/N]")

        def answer(text, code):
            terminal.type(text + "\n")
            terminal.read_until(f"code={code}.")

        assert f"token {first.token}" in ask()
        answer("", USAGE)
        ask()
        first.finish()
        second = start_job(node.socket(1), "a", *LONG, "--json")
        answer("y", LOST)
        assert "already revoked" not in ask()
        answer("y", 0)
    code, report = second.ended()
    assert code == LOST and json.loads(report)["revocation"].startswith(REVOKED)


def test_one_of_several_holders_is_chosen_by_its_token(node, start_job):
    first, second = (start_job(node.socket(1), "a", "-s", "--lockspace", "other", *LONG) for _ in range(2))
    fails(node.lockctl(1, "revoke", "a", "--lockspace", "other"), USAGE, f"tokens {first.token}, {second.token}")
    fails(node.lockctl(1, "revoke", "a", "--token", str(second.token)), LOST)
    for token in ("-1", "1x", "", "18446744073709551616"):
        fails(node.lockctl(1, "revoke", "a", "--token", token), USAGE)
    revoke(node, 1, "a", second.token, "--lockspace", "other")
    assert second.ended()[0] == LOST
    first.finish()


def test_an_ordinary_user_is_refused(node, start_job):
    h.require_root("to act as another user")
    node.open_to_users()
    job = start_job(node.socket(1), "a", *LONG)
    fails(node.lockctl(1, "revoke", "a", "--token", str(job.token), user=65534), PERMISSION, "sudo")
    job.finish()


@pytest.mark.timed
def test_a_node_without_a_quorum_refuses(start_cluster):
    cluster = start_cluster(2)
    cluster.kill(2)
    h.wait_until(lambda: not cluster.status(1)["primary"], "the quorum is lost")
    fails(cluster.lockctl(1, "revoke", "a", "--token", "1"), UNAVAILABLE, "no quorum")


@pytest.mark.timed
def test_a_holder_of_the_last_release_is_revoked_through_either_version(start_cluster, start_job):
    cluster = start_cluster(0, {"timing": {"lease_ms": 4000}})
    found_with_old_nodes(cluster, [3])
    for at, through in ((1, 3), (3, 1)):
        job = start_job(cluster.socket(at), "a", version=h.released(h.LAST_RELEASE))
        assert revoke(cluster, through, "a", job.token)["ended"] and not job.is_working()
        assert job.ended()[0] == LOST
