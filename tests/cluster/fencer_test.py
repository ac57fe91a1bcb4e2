"""lockd-fencer with real daemons. docs/operate/fencing.md has the rules."""

import json
import os
import select
import subprocess
import tempfile

import pytest

import harness as h
from agent_site import AgentSite
from fencer_rig import FENCER, PASSWORD, FencerRig

# Holders expire quickly, while the lock of an attempt survives a busy machine.
FAST = {"cluster": {"profile": "fast", "lease_max_ms": 15000}}


@pytest.fixture
def rig(start_cluster):
    """It depends on start_cluster so that the services stop before the daemons."""
    with tempfile.TemporaryDirectory() as folder, FencerRig(folder) as made:
        yield made


def retaining(cluster):
    command = ("lockspace", "retain", "disks", "--dead-writers")
    h.wait_until(lambda: cluster.lockctl(1, *command).returncode == 0, "the lockspace retains locks")
    return cluster


def hold(rig, socket, name):
    """Returns the fencing token."""
    command = [h.LOCKCTL, "--socket", socket, "run", name, "--lockspace", "disks", "--label", name, "--lease", "0",
               "--", "sh", "-c", "echo $LOCK_TOKEN; cat"]
    holder = rig.enter_context(h.Daemon(command, rig.folder / "holders.log", stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    assert select.select([holder.stdout], [], [], h.DEADLINE)[0]
    return str(int(holder.stdout.readline()))


def retained(cluster, node=1):
    """Maps the name of each retained lock to the cause."""
    answer = h.wait_until(lambda: cluster.ask(node, "failures"), "there is a quorum")
    return {failure["label"]: failure["cause"] for failure in answer["failures"]}


def crash_with_lock(rig, cluster, node, name):
    hold(rig, cluster.socket(node), name)
    cluster.kill(node)
    h.wait_until(lambda: name in retained(cluster), f"{name} is retained")


def await_free(cluster, name, node=1):
    assert cluster.lockctl(node, "run", name, "--lockspace", "disks", "--", "true").returncode == 0


@pytest.mark.timed
def test_only_a_crashed_node_is_fenced(rig, start_cluster):
    cluster = retaining(start_cluster(kind=AgentSite, lease_ms=2000))
    rig.configure(dummies=(1, 2, 3))
    with cluster.agent():
        victim = cluster.where()
        hold(rig, cluster.outside, "remote")
    survivor, other = {1, 2, 3} - {victim}
    token = hold(rig, cluster.socket(victim), "revoked")
    h.call(h.LOCKCTL, "--socket", cluster.socket(survivor), "revoke", "revoked", "--lockspace", "disks", "--token", token)
    hold(rig, cluster.socket(other), "stopped")
    cluster.stop(other)
    spared = {"remote": "lost", "revoked": "revoked", "stopped": "stopped"}
    h.wait_until(lambda: retained(cluster, survivor) == spared, "all three locks are retained")
    service = rig.start(cluster, survivor)
    service.await_log("agent db7 is not fenced", "lockctl failures fenced --agent db7 --ticket")
    cluster.start(other)
    assert "will be fenced" not in service.log()

    hold(rig, cluster.socket(victim), "crashed")
    cluster.kill(victim)
    await_free(cluster, "crashed", survivor)
    assert [rig.power(node).read_text() for node in (victim, survivor, other)] == ["off", "on", "on"]
    assert retained(cluster, survivor).keys() == {"remote", "stopped"}


@pytest.mark.timed
def test_an_agent_that_hangs_or_fails_frees_nothing_and_holds_up_no_other_node(rig, start_cluster):
    cluster = retaining(start_cluster(5, FAST))
    rig.configure(controlled=(4, 5))
    service = rig.start(cluster, 1)
    crash_with_lock(rig, cluster, 5, "five")
    hanging = rig.await_agent()
    assert hanging.options.items() >= {"action": "off", "plug": "5", "password": PASSWORD}.items()
    crash_with_lock(rig, cluster, 4, "four")
    for code in (1, 2, 0):
        agent = rig.await_agent()
        assert agent.options["plug"] == "4" and retained(cluster).keys() == {"four", "five"}
        agent.exit(code)
        agent.await_end()
    await_free(cluster, "four")
    assert service.stop() == 0
    hanging.await_end()

    rig.configure(controlled=(5,), timeout_ms=400)
    service = rig.start(cluster, 1)
    for _ in range(2):
        rig.await_agent().await_end()
    service.await_log("fencing node 5 failed", "did not finish")
    assert retained(cluster).keys() == {"five"}
    assert "hunter2" not in service.log()


@pytest.mark.timed
def test_services_take_turns_even_if_the_node_of_one_fails(rig, start_cluster):
    cluster = retaining(start_cluster(5))
    rig.configure(controlled=(5,))
    rig.start(cluster, 4)
    crash_with_lock(rig, cluster, 5, "five")
    first = rig.await_agent()
    rig.start(cluster, 1).await_log("another service is fencing node 5")
    cluster.kill(4)
    first.await_end()
    second = rig.await_agent()
    assert second.options["socket"] == cluster.socket(1) and retained(cluster).keys() == {"five"}
    second.exit(0)
    await_free(cluster, "five")


@pytest.mark.timed
def test_a_node_that_returns_at_the_last_moment_is_spared(rig, start_cluster):
    cluster = retaining(start_cluster(3, FAST))
    rig.configure(dummies=(3,))
    (rig.folder / "lockctl.delay").touch()
    service = rig.start(cluster, 1)
    crash_with_lock(rig, cluster, 3, "three")
    h.wait_until((rig.folder / "lockctl.delayed").exists, "the service has decided to fence")
    cluster.kill(2)
    service.await_log("fencing is suspended: there is no quorum")
    cluster.start(3)
    (rig.folder / "lockctl.delay").unlink()
    service.await_log("node 3 is no longer due")
    assert rig.power(3).read_text() == "on"


@pytest.mark.short
@pytest.mark.timed
def test_a_late_confirmation_is_repeated_and_does_not_cover_a_later_failure(rig, start_cluster):
    cluster = retaining(start_cluster(3, FAST))
    rig.configure(controlled=(3,))
    service = rig.start(cluster, 1)
    crash_with_lock(rig, cluster, 3, "earlier")
    (rig.folder / "lockctl.refuse").touch()
    rig.await_agent().exit(0)
    service.await_log("the confirmation", "failed")
    cluster.start(3)
    crash_with_lock(rig, cluster, 3, "later")
    (rig.folder / "lockctl.refuse").unlink()
    await_free(cluster, "earlier")
    assert retained(cluster).keys() == {"later"}
    rig.await_agent().exit(0)
    await_free(cluster, "later")


@pytest.mark.timed
@pytest.mark.parametrize("reason", ["the node returns", "the quorum is lost"])
def test_an_attempt_ends_with_its_reason(rig, start_cluster, reason):
    # With this lease the lock of the attempt lasts, so the service must stop the agent itself.
    cluster = retaining(start_cluster(3, {"timing": {"lease_ms": 8000}}))
    rig.configure(controlled=(3,))
    service = rig.start(cluster, 1)
    crash_with_lock(rig, cluster, 3, "three")
    agent = rig.await_agent()
    if reason == "the node returns":
        cluster.start(3)
    else:
        cluster.kill(2)
    agent.await_end()
    service.await_log("node 3 is stopped", "no longer needs" if reason == "the node returns" else "no quorum")


def fencers(cluster):
    found = (cluster.ask(1, "failures") or {}).get("fencers") or {"running": None, "problems": []}
    return found["running"], [(one["service"], one["node"], one["problem"]) for one in found["problems"]]


def findings(cluster):
    report = json.loads(cluster.lockctl(1, "--json", "doctor").stdout)
    return " ".join(json.dumps(finding) for finding in report["findings"] if finding["check"] == "fencers")


@pytest.mark.timed
def test_a_device_that_calls_a_running_node_off_frees_nothing(rig, start_cluster):
    cluster = retaining(start_cluster(3, FAST))
    rig.configure(dummies=(3,), monitor=True)
    rig.power(3).write_text("off")
    ended = rig.check_agents(cluster, 1)
    assert ended.returncode == 69 and "although the node is running" in ended.stderr
    service = rig.start(cluster, 1)
    h.wait_until(lambda: fencers(cluster) == ([1], [(1, 3, "lying")]), "the service reports the device")
    assert "false answer about the running node" in findings(cluster)
    crash_with_lock(rig, cluster, 3, "three")
    service.await_log("node 3 is not fenced, because its device reports")
    assert rig.check_agents(cluster, 1).returncode == 0 and retained(cluster).keys() == {"three"}
    rig.power(3).write_text("on")
    await_free(cluster, "three")
    assert rig.power(3).read_text() == "off"


@pytest.mark.timed
def test_the_cluster_shows_services_that_are_absent_disabled_or_failing(rig, start_cluster):
    cluster = retaining(start_cluster(3, FAST))
    assert fencers(cluster) == ([], []) and "No fencing service" in cluster.lockctl(1, "failures").stdout
    assert findings(cluster) == ""
    path = rig.configure(controlled=(3,))
    path.write_text(path.read_text() + '[[node]]\nid = 2\nfence_agent = "/bin/true"\noptions.missing_as_off = true\n')
    assert [h.run(*FENCER, "--config", path, check).returncode for check in ("--check-syntax", "--check-config")] == [0, 78]
    service = rig.start(cluster, 1)
    h.wait_until(lambda: fencers(cluster) == ([1], [(1, 2, "disabled")]), "the service reports the entry")
    assert "its entry is disabled" in findings(cluster) and "running on nodes 2 and 3" in findings(cluster)

    crash_with_lock(rig, cluster, 3, "three")
    rig.await_agent().exit(1)
    h.wait_until(lambda: (1, 3, "failing") in fencers(cluster)[1], "the service reports the failed attempt")
    rig.await_agent().exit(0)
    h.wait_until(lambda: fencers(cluster) == ([1], [(1, 2, "disabled")]), "the report ends")

    cluster.kill(1)
    cluster.start(1)
    h.wait_until(lambda: fencers(cluster)[0] == [1], "the service reports to the new daemon")
    assert service.stop() == 0
    h.wait_until(lambda: fencers(cluster) == ([], []), "the reports end with the service")


def test_the_check_sends_what_fencing_sends(rig, start_cluster):
    cluster = start_cluster(1)
    cluster.answer(1, "members", "set-name", "1", "db1")
    path = rig.configure()
    script = rig.folder / "script"
    script.write_text('#!/bin/sh\ncat >"$0.input"\n')
    script.chmod(0o700)
    path.write_text(f'[[node]]\nid = 1\nfence_agent = "{script}"\noptions = {{ plug = 4, missing_as_off = false }}\n')
    assert rig.check_agents(cluster, 1).returncode == 0
    assert (rig.folder / "script.input").read_text() == "nodename=db1\nplug=4\naction=status\n"


def test_the_check_refuses_an_option_that_the_agent_ignores(rig, start_cluster):
    path = rig.configure(dummies=(1,))
    path.write_text(path.read_text().replace("status_file", "statusfile"))
    ended = rig.check_agents(start_cluster(1), 1)
    assert ended.returncode == 78 and "ignores the option statusfile" in ended.stderr


def test_the_checks_fence_nothing_and_say_what_is_wrong(rig):
    path = rig.configure(dummies=(1, 2))
    rig.power(2).write_text("off")
    path.write_text(path.read_text() + '[[node]]\nid = 3\nfence_agent = "/bin/false"\n')
    assert "1, 2, 3" in h.call(*FENCER, "--config", path, "--check-config")
    without_daemon = {**os.environ, "LOCKD_SOCKET": str(rig.folder / "none")}
    ended = h.run(*FENCER, "--config", path, "--check-agents", env=without_daemon)
    assert (ended.returncode, ended.stdout) == (69, "node 1: the power is on\nnode 2: the power is off\n")
    assert "node 3: /bin/false exited with 1" in ended.stderr and rig.power(1).read_text() == "on"
    assert h.run(*FENCER, "--config", path, "--verbose").returncode == 64
    assert h.run(*FENCER, "--config", rig.folder / "missing").returncode == 78
