"""Upgrades from the packages of version 0.3.0."""

import contextlib

import pytest

import harness as h
from corosync_steps import SET_UP, boot_with_corosync, check_uses_corosync, check_uses_ringlock
from lab import LONG_LEASE_MS, files_of_ringlock, holding, install

pytestmark = [pytest.mark.timed, pytest.mark.usefixtures("released")]


@pytest.mark.parametrize("lease_ms", [LONG_LEASE_MS, pytest.param(None, marks=pytest.mark.long_run, id="default")])
def test_a_cluster_is_upgraded_under_held_locks_rebooted_and_removed(lab, lease_ms):
    machines = first, _, third = lab.boot(1, 2, 3, installed=False)
    for machine in machines:
        install(machine, "released")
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
        third.do("systemctl disable lockd")  # The old packages had enabled the socket by itself.
        third.reboot()
        third.do("lockctl status", code=69)
        third.do("apt purge 'ringlock*'")
        assert not files_of_ringlock(third)


def switched_by_the_old_package(lab):
    machine = boot_with_corosync(lab)
    machine.do("systemctl stop corosync")
    install(machine, "released")
    machine.do(f"{SET_UP}; systemctl daemon-reload; systemctl start corosync")
    check_uses_ringlock(machine)
    return machine


def test_a_machine_that_the_old_package_switched_stays_switched(lab):
    machine = switched_by_the_old_package(lab)
    # It depends on corosync.service as pacemaker.service does, so systemd stops it whenever it would stop Pacemaker.
    machine.do("systemd-run --unit dependent -p Requires=corosync.service -p After=corosync.service sleep infinity")
    dependent = machine.main_pid("dependent")
    install(machine, "current")
    check_uses_ringlock(machine)
    assert machine.main_pid("dependent") == dependent
    assert "are ignored" in machine.do("ringlock-corosync enable; ringlock-corosync status")
    machine.reboot()
    check_uses_ringlock(machine)
    assert "does not use corosync.conf" in machine.do("! corosync-cfgtool -R")

    machine.do("systemctl stop corosync; apt remove ringlock-corosync; systemctl start corosync")
    check_uses_corosync(machine)
    assert not machine.do("find /etc/ld.so.conf.d /etc/systemd/system -name '*ringlock*.conf*' -o -name lockd.socket")


@pytest.mark.long_run
def test_a_machine_from_which_the_old_package_was_removed_is_not_switched_again(lab):
    """dpkg keeps the old package's file in /etc/ld.so.conf.d until the package is purged."""
    machine = switched_by_the_old_package(lab)
    machine.do("systemctl stop corosync; apt remove ringlock-corosync; systemctl start corosync")
    install(machine, "current")
    check_uses_corosync(machine)
    machine.reboot()
    check_uses_corosync(machine)


@pytest.mark.long_run
def test_a_switched_machine_survives_a_downgrade(lab):
    machine = switched_by_the_old_package(lab)
    install(machine, "current")
    machine.do("RINGLOCK_FORCE_DOWNGRADE=1 dpkg --force-depends --install /packages/released/ringlock-corosync_*.deb")
    machine.reboot()
    check_uses_ringlock(machine)
