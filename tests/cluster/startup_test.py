"""Signals and crashes while a daemon is starting or becoming active."""

import contextlib
import os
import signal
import tempfile

import pytest

import harness as h
from admin_site import REFUSED, fail, succeed
from agent_site import AgentSite


@pytest.fixture(scope="module")
def preloaded(tmp_path_factory):
    """An environment with signal_after.c."""
    library = str(tmp_path_factory.mktemp("preload") / "signal_after.so")
    h.call("cc", "-shared", "-fPIC", "-o", library, os.path.join(h.ROOT, "tests", "cluster", "signal_after.c"))
    return {**os.environ, "LD_PRELOAD": library, "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


@pytest.mark.parametrize("program", ["lockd", "lockd-agent"])
def test_signals_are_handled_as_soon_as_a_socket_is_open(preloaded, program):
    with AgentSite() as site:
        site.stop(3)
        command = site.command(3) if program == "lockd" else [h.AGENT, "--config", site.path("agent.toml")]
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            environment = {**preloaded, "SIGNAL_AFTER_LISTEN": f"{number:d}"}
            with h.Daemon(command, site.path(f"{number.name}.log"), env=environment) as daemon:
                if number == signal.SIGHUP:
                    daemon.await_log("reloaded")
                    daemon.terminate()
                assert daemon.wait(h.DEADLINE) == 0


def crash_after_each_attempt(site, preloaded, times):
    """Starts all daemons up to so many times. Returns whether one of them found its record full."""
    environment = {**preloaded, "SIGNAL_AFTER_SYNC": f"{signal.SIGKILL:d}"}
    logs = tempfile.mkdtemp(dir=site.path(""))  # The logs of an earlier call may report a full record.
    for starts in range(times):
        with contextlib.ExitStack() as stack:
            daemons = [stack.enter_context(h.Daemon(site.command(node), f"{logs}/{node}-{starts}.log", env=environment))
                       for node in range(1, site.count + 1)]
            h.wait_until(lambda daemons=daemons: any(not one.is_running() or "record is full" in one.log() for one in daemons),
                         "a daemon crashes or gives up")
            for daemon in daemons:
                daemon.kill()
            if any("record is full" in daemon.log() for daemon in daemons):
                return True
    return False


@pytest.mark.timed
def test_a_single_node_needs_no_help_after_any_number_of_crashes(preloaded, admin_site):
    site = admin_site(1)
    token = site.token(1)
    site.stop(1)
    assert not crash_after_each_attempt(site, preloaded, 20)
    site.start(1)
    assert site.token(1) > token


@pytest.mark.timed
def test_a_node_can_be_recovered_after_crashes_have_filled_its_voting_record(preloaded, admin_site):
    site = admin_site(2)
    token = site.token(1)
    for node in (1, 2):
        site.kill(node)
    assert crash_after_each_attempt(site, preloaded, 200)
    for node in (1, 2):
        site.spawn(node)
    h.wait_until(lambda: "record is full" in site.lockctl(1, "ready").stderr, "lockctl names the cause")
    assert "lockctl recover" in site.lockctl(1, "ready").stderr
    site.stop(2)
    assert succeed("recover", 1, *site.on(1))["changed"]
    site.start(1)
    assert not succeed("recover", 1, *site.on(1))["changed"]
    previous, token = token, site.token(1)
    assert token > previous

    # The recovered cluster is a single node, which needs no further recovery.
    site.stop(1)
    assert not crash_after_each_attempt(site, preloaded, 20)
    site.start(1)
    assert site.token(1) > token


def interrupt_change(site, preloaded):
    """Crashes the cluster while its last node is being given most of the votes, and restarts the other nodes."""
    *others, last = range(1, site.count + 1)
    site.stop(1)
    site.environments[1] = {**preloaded, "SIGNAL_AFTER_SYNC": f"{signal.SIGKILL:d}", "SYNCED_TEXT": "got 5 votes"}
    site.start(1)
    for node in others[1:]:
        site.stop(node)  # It would know that the attempt has failed.
    succeed("members", "set-votes", 1, 3, *site.at(1))  # No epoch begins without node 1.
    site.lockctl(1, "members", "set-votes", str(last), "5")
    h.wait_until(lambda: not site.is_running(1), "node 1 crashes after it has recorded the attempt")
    del site.environments[1]
    site.kill(last)
    for node in others:
        site.spawn(node)
    for node in others:
        h.wait_until(lambda node=node: f"Start node {last}." in site.lockctl(node, "status").stdout, "lockctl names the node")


@pytest.mark.timed
def test_an_interrupted_change_waits_for_the_new_majority(preloaded, admin_site):
    site = admin_site(2)
    token = site.token(1)
    interrupt_change(site, preloaded)
    site.start(2)
    assert site.token(1) > token
    assert "interrupted" not in site.lockctl(1, "status").stdout


@pytest.mark.timed
def test_the_old_majority_can_be_recovered_if_a_node_is_lost_during_a_change(preloaded, admin_site):
    site = admin_site(3)
    token = site.token(1)
    interrupt_change(site, preloaded)
    fail(REFUSED, "name only that node", "recover", 1, 2, *site.on(1))
    fail(REFUSED, "node 2 is running", "recover", 1, *site.on(1))
    site.stop(2)
    h.wait_until(lambda: site.status(1)["votes"] == 3, "node 1 is alone")
    assert succeed("recover", 1, *site.on(1))["changed"]
    site.start(1)
    assert site.token(1) > token
