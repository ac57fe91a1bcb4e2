"""lockd-fencer with real daemons. docs/fencing.md has the rules."""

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
    agent = rig.await_agent()
    cluster.start(3)
    crash_with_lock(rig, cluster, 3, "later")
    (rig.folder / "lockctl.refuse").touch()
    agent.exit(0)
    service.await_log("the confirmation", "failed")
    (rig.folder / "lockctl.refuse").unlink()
    await_free(cluster, "earlier")
    assert retained(cluster).keys() == {"later"}
    rig.await_agent().exit(0)
    await_free(cluster, "later")


def test_the_checks_fence_nothing_and_say_what_is_wrong(rig):
    path = rig.configure(dummies=(1, 2))
    rig.power(2).write_text("off")
    path.write_text(path.read_text() + '[[node]]\nid = 3\nfence_agent = "/bin/false"\n')
    assert "1, 2, 3" in h.call(*FENCER, "--config", path, "--check-config")
    ended = h.run(*FENCER, "--config", path, "--check-agents")
    assert (ended.returncode, ended.stdout) == (69, "node 1: the power is on\nnode 2: the power is off\n")
    assert "node 3: /bin/false exited with 1" in ended.stderr and rig.power(1).read_text() == "on"
    assert h.run(*FENCER, "--config", path, "--verbose").returncode == 64
    assert h.run(*FENCER, "--config", rig.folder / "missing").returncode == 78
