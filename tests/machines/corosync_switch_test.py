"""Only an explicit step switches a machine from corosync to Ringlock."""

import pytest

import pages
from corosync_steps import SET_UP, boot_with_corosync, check_uses_corosync, check_uses_ringlock
from lab import install

pytestmark = pytest.mark.required_in_ci


def test_installing_and_upgrading_do_not_affect_corosync(lab):
    machine = boot_with_corosync(lab)
    corosync = machine.main_pid("corosync")
    install(machine, "current")
    check_uses_corosync(machine)
    machine.do(SET_UP)
    install(machine, "newer")
    assert machine.main_pid("corosync") == corosync
    machine.reboot()
    check_uses_corosync(machine)
    machine.do("lockctl ready --wait 1m")
    assert machine.show("lockd.socket", "ActiveState") == "inactive"
    assert "lockd" not in machine.do("id -nG hacluster")
    assert machine.do("ringlock-corosync status", code=1).startswith("disabled")


def test_an_explicit_step_switches_over_and_back(lab):
    machine = boot_with_corosync(lab)
    install(machine, "current")
    assert "lockctl setup" in machine.do("ringlock-corosync enable", code=75)
    machine.do(SET_UP)
    assert "systemctl stop corosync" in machine.do("ringlock-corosync enable", code=75)
    machine.do("runuser -u nobody -- /usr/sbin/ringlock-corosync enable", code=77)
    for mistake in ("", "enabel", "enable disable"):
        machine.do(f"ringlock-corosync {mistake}", code=64)
    check_uses_corosync(machine)

    machine.do(pages.first_block(pages.section("docs/corosync.md", "### Switch a machine over"), "sh"))
    check_uses_ringlock(machine)
    machine.do("ringlock-corosync enable; ringlock-corosync status")
    install(machine, "newer")
    machine.reboot()
    check_uses_ringlock(machine)

    machine.do("ringlock-corosync disable", code=75)
    machine.do("systemctl stop corosync; ringlock-corosync disable; ringlock-corosync disable; systemctl start corosync")
    check_uses_corosync(machine)
    machine.do("lockctl ready --wait 1m")
