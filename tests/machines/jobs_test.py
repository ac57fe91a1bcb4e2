"""Commands under a lock as systemd units: the units of docs/start/shell.md, and the limits of a unit."""

import re

import pytest

import pages
from lab import LONG_LEASE_MS

pytestmark = pytest.mark.timed

# It talks to systemd like a program for Type=notify, and fails if it cannot.
REPORTS = """#!/usr/bin/python3
import os, signal, socket
with open("/share/started", "a") as file:
    print(socket.gethostname(), file=file)
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1\\nSTATUS=making reports", os.environ["NOTIFY_SOCKET"])
signal.pause()
"""


def write_units(machine):
    """Each unit on the page begins with a comment that names its file."""
    for _, unit in pages.blocks(pages.page("docs/start/shell.md"), "ini"):
        machine.write(re.match(r"# (/etc/systemd/system/\S+)\n", unit)[1], unit)


def write_program(machine, path, text):
    machine.write(path, text)
    machine.do(f"chmod +x {path}")


def test_the_service_runs_on_one_machine_at_a_time(lab):
    machines = {machine.name: machine for machine in lab.cluster(3)}
    started = lab.share / "started"
    started.touch()

    def await_start(count):
        """Returns the machine on which the program has started for the `count`th time."""
        lab[1].wait_until(lambda: len(started.read_text().split()) >= count, "the program starts")
        names = started.read_text().split()
        assert len(names) == count
        machines[names[-1]].await_output("systemctl status reports", "making reports")
        return machines[names[-1]]

    for machine in machines.values():
        write_units(machine)
        write_program(machine, "/usr/local/bin/make-reports", REPORTS)
        machine.do("systemctl enable --now reports")
    first = await_start(1)
    assert [machine.show("reports", "ActiveState") for machine in machines.values()] == ["active"] * 3

    first.do("systemctl stop reports")
    assert first.show("reports", "ActiveState") == "inactive"
    second = await_start(2)
    third, = set(machines.values()) - {first, second}
    third.do("systemctl stop reports")  # It was waiting for the lock.
    assert third.show("reports", "ActiveState") == "inactive"

    first.reboot()
    assert not first.do("systemctl --failed --no-legend")
    assert (first.show("reports", "ActiveState"), first.show("reports", "NRestarts")) == ("active", "0")
    first.do("lockctl ready --wait 1m")
    second.cut_power()
    assert await_start(3) is first

    # Without a majority the program is ended, and it starts again with the majority.
    lab.networks.part(1, [int(first.name[-1])])
    first.await_output("journalctl -u reports", "the lock was lost; the command was terminated")
    lab.networks.heal()
    assert await_start(4) is first


def test_the_timer_runs_the_job_on_one_machine_and_fails_on_none(lab):
    machines = lab.cluster(3, lease_ms=LONG_LEASE_MS)
    for machine in machines:
        write_units(machine)
        write_program(machine, "/usr/local/bin/make-backup", "#!/bin/sh\nhostname >>/share/ran\n")
        machine.do("sed -i 's/^OnCalendar=.*/OnActiveSec=1s/' /etc/systemd/system/backup.timer; systemctl enable backup.timer")
    for machine in machines:
        machine.do("systemctl start backup.timer")
    lab[1].await_success("test -s /share/ran")
    winner = (lab.share / "ran").read_text().strip()
    for machine in machines:
        if machine.name != winner:
            machine.wait_until(lambda: machine.show("backup", "ExecMainCode") != "0", "the service has ended")
            machine.await_output("systemctl is-active backup", "inactive", "failed")
            assert machine.show("backup", "Result") == "success"
    assert (lab.share / "ran").read_text() == f"{winner}\n"


def test_only_a_service_that_systemd_restarts_terminates_what_its_command_leaves_behind(node):
    for number, (options, code, terminates) in enumerate([
            ("-p Restart=always", 0, True), ("-p Restart=on-failure", 1, True),
            ("-p Restart=on-failure -p Type=oneshot", 1, True), ("-p Restart=on-failure -p Type=oneshot", 0, False),
            ("-p Restart=no", 1, False), ("-p Type=oneshot", 0, False)]):
        node.do(f"systemd-run --no-block --unit job{number} -p RestartSec=1h {options} "
                f"lockctl run job{number} -- sh -c 'sleep 1000 & exit {code}'")
        if terminates:
            node.await_output(f"systemctl show job{number}", "SubState=auto-restart")
            node.do(f"lockctl run job{number} -n -- true")
        else:
            node.await_output(f"journalctl -u job{number}", "until its background processes have exited")
            node.do(f"lockctl run job{number} -n -- true", code=75)


# ---- Limits ----

# The kernel shows a limit only if the memory controller is enabled for the cgroups of the machine. Otherwise this script puts
# the file that the kernel would show at its usual place, and mounts the real cgroups at another one.
WITH_LIMIT = """#!/bin/sh -e
own=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
[ ! -e $own/memory.max ] || exec "$@"
exec unshare --mount sh -ec 'mount --bind /sys/fs/cgroup /mnt; mount -t tmpfs none /sys/fs/cgroup
  mkdir -p $0; echo 209715200 >$0/memory.max; exec "$@"' $own "$@"
"""
IN_LIMITED_UNIT = "systemd-run --quiet --pipe --wait -p MemoryMax=200M -p Delegate=yes"


def test_a_command_sees_the_memory_limit_of_its_unit(node):
    write_program(node, "/usr/local/bin/with-limit", WITH_LIMIT)
    write_program(node, "/usr/local/bin/read-limit",  # Java, Node.js and Go look at this place.
                  "#!/bin/sh\ncat /sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/memory.max\n")
    assert node.do(f"{IN_LIMITED_UNIT} with-limit lockctl run job -- read-limit") == "209715200\n"
    assert "/lockctl-" in node.do("systemd-run --quiet --pipe --wait -p Delegate=yes lockctl run job -- cat /proc/self/cgroup")


def test_a_lost_lock_ends_processes_of_other_users_in_a_unit_with_limits(node):
    write_program(node, "/usr/local/bin/with-limit", WITH_LIMIT)
    node.write("/etc/sudoers.d/alice", "alice ALL=NOPASSWD: ALL\nDefaults !pam_session, !use_pty\n")
    job = node.spawn(f"{IN_LIMITED_UNIT} -p User=alice "
                     "sudo with-limit setpriv --reuid alice --regid lockd --clear-groups "
                     "lockctl run job -- sudo setsid sh -c 'trap \"\" TERM; echo held; exec sleep 1000'")
    assert job.stdout.readline() == "held\n"
    assert "/lockctl-" not in node.do("cat /proc/$(pgrep -u root -x sleep)/cgroup")
    node.do("systemctl stop lockd")
    output = job.stdout.readline()
    assert "the lock was lost; the command was terminated in time" in output or "terminated too late" in output, output
    job.communicate()
    node.do("pgrep -u root -x sleep", code=1)
