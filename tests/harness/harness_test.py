"""Tests the harness itself, and what conftest.py prints after a failure."""

import os
import shutil

import pytest

import harness as h

TESTS = os.path.join(h.ROOT, "tests")

SAMPLE = """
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


def test_a_daemon_that_exits_ends_the_wait_for_it():
    with pytest.raises(AssertionError, match="(?s)exited with 78.*no_such_setting"), h.Cluster(1) as cluster:
        cluster.restart_with({"timing": {"no_such_setting": 1}})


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


def test_daemons_on_hosts_of_their_own_can_be_separated(networks, start_cluster):
    cluster = start_cluster(3, networks=networks)
    networks.part(1, [3])
    h.wait_until(lambda: not cluster.serves(3), "node 3 loses the quorum")
    networks.heal()
    cluster.await_service([1, 2, 3])
