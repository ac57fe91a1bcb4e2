"""Only an explicit step switches a machine from corosync to Ringlock."""

import pytest

from corosync_steps import SET_UP, boot_with_corosync, check_uses_corosync, check_uses_ringlock, write_files
from lab import await_line, install

pytestmark = pytest.mark.timed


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
    machine.do(SET_UP)
    assert "systemctl stop corosync" in machine.do("ringlock-corosync enable", code=75)
    machine.do("runuser -u nobody -- /usr/sbin/ringlock-corosync enable", code=77)
    for mistake in ("", "enabel", "enable disable"):
        machine.do(f"ringlock-corosync {mistake}", code=64)
    check_uses_corosync(machine)

    machine.do("systemctl stop corosync")
    user = machine.spawn("exec env LD_PRELOAD=libcpg.so.4 dash -c 'echo loaded; read line'")
    await_line(user, "loaded")
    assert "dash (" in machine.do("ringlock-corosync enable", code=75)
    user.communicate("\n")
    machine.do("ringlock-corosync enable; lockd-restart; systemctl start corosync")
    check_uses_ringlock(machine)
    machine.do("ringlock-corosync enable; ringlock-corosync status")
    install(machine, "newer")
    machine.reboot()
    check_uses_ringlock(machine)

    machine.do("ringlock-corosync disable", code=75)
    machine.do("systemctl stop corosync; ringlock-corosync disable; ringlock-corosync disable; systemctl start corosync")
    check_uses_corosync(machine)
    machine.do("systemctl start lockd; lockctl ready --wait 1m")


# Like Pacemaker, it needs corosync.service, is in a process group, and keeps coming back after a failure.
DEPENDENT = """[Unit]
Requires=corosync.service
After=corosync.service
StartLimitIntervalSec=0
[Service]
ExecStart=/usr/bin/lockctl evs join --views services
ExecStop=/bin/sh -c 'lockctl status && touch /run/stopped-before-lockd'
Restart=always
RestartSec=0
"""


def test_lockd_follows_corosync_service_and_is_never_restarted_under_its_programs(lab):
    machines = first, second = lab.boot(1, 2)
    write_files(machines, token_ms=300)
    for machine in machines:
        machine.write("/etc/systemd/system/dependent.service", DEPENDENT)
        machine.do("ringlock-corosync enable; systemctl start corosync")
    first.do("lockctl ready --wait 1m; systemctl start dependent")
    second.await_output("lockctl evs groups", "services")

    pid = first.main_pid()
    assert "fenced. It is in use by: dependent.service." in install(first, "newer")
    first.do("lockd-restart", code=75)
    assert first.main_pid() == pid
    assert "would lose their quorum" in second.do("lockd-restart --wait 1", code=75)

    first.do("systemctl restart lockd; rm /run/stopped-before-lockd")
    assert first.main_pid() not in (0, pid)
    first.await_state("dependent", "active")
    second.await_output("lockctl evs groups", "services")

    second.do("corosync-cfgtool -k 1")
    first.await_state("lockd", "inactive")
    attempts = int(first.show("dependent", "NRestarts"))
    first.wait_until(lambda: int(first.show("dependent", "NRestarts")) > attempts + 3, "the program has tried again")
    assert first.main_pid() == 0
    first.do("systemctl restart corosync; lockctl ready --wait 1m; systemctl stop corosync")
    assert first.main_pid() == 0
    second.await_output("lockctl members", "absent")

    first.reboot()
    assert first.main_pid() == 0
    first.do("systemctl enable corosync")
    first.reboot()
    first.await_success("corosync-quorumtool -s")
