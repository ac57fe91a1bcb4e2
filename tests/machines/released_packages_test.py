"""Upgrades from the packages of the last release."""

import contextlib

import pytest

import harness as h
from lab import LONG_LEASE_MS, files_of_ringlock, holding, install

pytestmark = [pytest.mark.timed, pytest.mark.usefixtures("previous")]


@pytest.mark.parametrize("lease_ms", [LONG_LEASE_MS, pytest.param(None, marks=pytest.mark.long_run, id="default")])
def test_a_cluster_is_upgraded_under_held_locks_rebooted_and_removed(lab, lease_ms):
    machines = first, _, third = lab.boot(1, 2, 3, installed=False)
    for machine in machines:
        install(machine, "previous")
    lab.found(1, 2, 3, lease_ms=lease_ms)
    version = f'"{h.call(h.LOCKCTL, "--version").split()[-1]}"'
    assert version not in first.do("lockctl --json members")
    with contextlib.ExitStack() as stack:
        for machine in machines:
            stack.enter_context(holding(machine, machine.name))
        for machine in machines:
            assert "lockd was restarted, and is ready" in install(machine, "current")
        first.wait_until(lambda: first.do("lockctl --json members").count(version) == 3, "all nodes run the new version")

    with holding(first):
        third.reboot()
        third.do("lockctl ready --wait 1m")
        third.do("lockctl run job -n -- true", code=75)
        third.do("systemctl disable lockd")
        third.reboot()
        third.do("lockctl status", code=69)
        third.do("apt purge 'ringlock*'")
        assert not files_of_ringlock(third)
