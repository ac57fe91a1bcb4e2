"""Tests the harness itself, and what conftest.py prints after a failure."""

import os
import shutil
import socket

import pytest

import harness as h
from harness import timing
from local_cluster import addresses

TESTS = os.path.join(h.ROOT, "tests")

SAMPLE = """
import pathlib
import subprocess

import harness as h


def test_is_stalled():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        for state in ("t (tracing stop)", "S (sleeping)"):
            h.wait_until(lambda: state in pathlib.Path(f"/proc/{child.pid}/status").read_text(), state)


def test_fails(start_cluster, seed):
    start_cluster(1)
    assert seed != 42
"""


@pytest.fixture
def run_sample(tmp_path):
    for name in ("conftest.py", "pytest.ini"):
        shutil.copy(os.path.join(TESTS, name), tmp_path)
    (tmp_path / "sample_test.py").write_text(SAMPLE)

    def run(*arguments):
        return h.run(os.path.join(TESTS, "pytest"), tmp_path / "sample_test.py", *arguments,
                     env={**os.environ, "PYTHONPATH": f"{TESTS}:{h.ROOT}/tools"})
    return run


def test_a_failure_prints_the_logs_and_the_command_that_repeats_it(run_sample):
    ended = run_sample("-k", "test_fails", "--seed=42")
    assert ended.returncode == 1
    assert "ring formed" in ended.stdout
    assert "sample_test.py::test_fails --seed=42" in ended.stdout


def test_a_stall_stops_and_continues_the_processes_of_a_test(run_sample):
    h.require_root("to trace other processes")
    ended = run_sample("--stall=0.4", "--seed=42")
    assert "1 failed, 1 passed" in ended.stdout and "test_fails --seed=42 --stall=0.4" in ended.stdout


def timeouts_of(cluster):
    return h.read_configuration(cluster.config(1)).get("timing")


def test_a_test_that_is_not_timed_has_long_timeouts_and_no_faults(start_cluster):
    cluster = start_cluster(1)
    assert timeouts_of(cluster) == timing.LONG_TIMEOUTS
    for action in (lambda: cluster.kill(1), lambda: cluster.pause(1), lambda: start_cluster(2, relayed=True),
                   lambda: start_cluster(1, {"timing": {"lease_ms": 2000}})):
        with pytest.raises(AssertionError, match="pytest.mark.timed"):
            action()
    assert cluster.serves(1)


def test_a_test_that_is_not_timed_cannot_break_a_network(networks):
    for action in (networks.cut, networks.part):
        with pytest.raises(AssertionError, match="pytest.mark.timed"):
            action(1, [1])


@pytest.mark.timed
def test_a_timed_test_has_the_production_timeouts(start_cluster):
    assert timeouts_of(start_cluster(1)) is None


def test_a_reserved_port_is_given_to_nobody_else(monkeypatch):
    ports = h.reserve_ports(50) + h.reserve_ports(50)
    with open("/proc/sys/net/ipv4/ip_local_port_range", encoding="ascii") as file:
        assert len(set(ports)) == len(ports) and max(ports) < int(file.read().split()[0])
    rival = f"from local_cluster import addresses as a; a.RESERVABLE_PORTS = {ports}; a.reserve_ports(1)"
    refused = h.run(*h.PYTHON, "-c", rival)
    assert "fewer than 1 ports" in refused.stderr

    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(type=kind) as stranger, pytest.raises(AssertionError, match="fewer than 1 ports"):
            stranger.bind(("127.0.0.1", 0))
            monkeypatch.setattr(addresses, "RESERVABLE_PORTS", [stranger.getsockname()[1]])
            h.reserve_ports(1)


@pytest.mark.timed
def test_a_daemon_that_exits_ends_the_wait_for_it():
    with pytest.raises(AssertionError, match="(?s)exited with 78.*no_such_setting"), h.Cluster(1) as cluster:
        cluster.restart_with({"timing": {"no_such_setting": 1}})


@pytest.mark.timed
def test_daemons_run_before_other_work(start_cluster):
    if h.run("nice", "-n", "-20", "true").stderr:
        pytest.skip("this user cannot raise priorities")
    cluster = start_cluster(2, relayed=True)
    for pid in (cluster.pid(1), cluster.relay.process.pid):
        assert os.getpriority(os.PRIO_PROCESS, pid) < 0
        if os.path.exists(f"/proc/{pid}/autogroup"):
            assert "nice -" in h.call("cat", f"/proc/{pid}/autogroup") and os.getsid(pid) == pid


def test_a_namespace_is_left_with_its_interfaces_and_mounts(tmp_path):
    if not h.is_real_root():
        pytest.skip("only root can return from a namespace")
    h.require_programs("ip", remedy="install iproute2")
    before = h.call("ip", "-brief", "link", "show", "type", "bridge")
    with h.own_namespace():
        h.call("ip", "link", "add", "left-behind", "type", "bridge")
        h.call("mount", "-t", "tmpfs", "none", tmp_path)
    assert h.call("ip", "-brief", "link", "show", "type", "bridge") == before
    assert not os.path.ismount(tmp_path)


@pytest.mark.timed
def test_daemons_on_hosts_of_their_own_can_be_separated(networks, start_cluster):
    cluster = start_cluster(3, networks=networks)
    networks.part(1, [3])
    h.wait_until(lambda: not cluster.serves(3), "node 3 loses the quorum")
    networks.heal()
    cluster.await_service([1, 2, 3])
