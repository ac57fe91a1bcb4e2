"""The packages refuse to replace a running daemon that is too old, and both remedies that they name work."""

import json
from pathlib import Path

import pytest

from corosync_steps import SET_UP, boot_with_corosync, check_uses_corosync, check_uses_ringlock
from lab import CONFIG, LONG_LEASE_MS, Lab, check_refused, holding, install
from machine import Machine

pytestmark = [pytest.mark.timed, pytest.mark.usefixtures("outdated")]

WITH_APT = "apt install /packages/current/*.deb"
WITH_DPKG = "dpkg --install /packages/current/*.deb"
MIGRATE = "runuser -u lockd -- lockd init --migrate"
RECORDS = "cd /var/lib/lockd; sha256sum record*"


def outdated_cluster(lab: Lab, count: int) -> list[Machine]:
    machines: list[Machine] = lab.boot(*range(1, count + 1), installed=False)
    for machine in machines:
        machine.do("apt install /packages/outdated/*.deb")
    lab.found(*range(1, count + 1), lease_ms=LONG_LEASE_MS)
    return machines


def token(machine: Machine) -> int:
    return int(machine.do("lockctl ready --wait 1m; lockctl run probe -- printenv LOCK_TOKEN"))


def test_an_outdated_cluster_is_refused_while_it_runs_and_is_migrated_when_it_has_stopped(lab: Lab) -> None:
    machines = outdated_cluster(lab, 3)
    first = machines[0]
    first.do("lockctl rules add deny user:alice lock 'billing/*'")
    before = token(first)
    with holding(first):
        for command in WITH_APT, WITH_DPKG:
            check_refused(first, command, "lockd 0.10.0 is running", "lockctl format confirm", MIGRATE)
        first.do("apt-get check")

    for machine in machines:
        machine.do("systemctl stop lockd")
    for machine in machines:
        records = machine.do(RECORDS)
        output = machine.do(WITH_APT)
        assert "lockd init --migrate" in output and '"systemctl start lockd"' in output, output
        assert (machine.show("lockd", "ActiveState"), machine.do(RECORDS)) == ("failed", records)
        assert not machine.do("dpkg --audit")
    for machine in machines:
        machine.do(f"{MIGRATE}; systemctl start lockd")
    for machine in machines:
        assert token(machine) > before
    assert "billing/*" in first.do("lockctl rules")
    first.await_success("""python3 -c 'import urllib.request as r; r.urlopen("http://127.0.0.1:7080/health/ready")'""")


@pytest.mark.usefixtures("previous")
def test_the_way_through_the_last_release_needs_a_confirmation_and_loses_no_lock(lab: Lab) -> None:
    machines = outdated_cluster(lab, 3)
    machine = machines[0]
    machine.do("lockctl format hold")
    with holding(machine):
        for node in machines:
            install(node, "previous")
        assert json.loads(machine.do("lockctl --json status"))["counters"]["outdated_format"] == 12
        check_refused(machine, WITH_APT, "the cluster has format 12", "lockctl format confirm", MIGRATE)
        machine.do("lockctl format confirm")
        machine.await_output("lockctl members", "format 13")
        assert "lockd was restarted, and is ready" in install(machine, "current")


def test_a_daemon_with_another_socket_is_noticed_and_a_node_that_was_updated_by_mistake_goes_back(lab: Lab) -> None:
    machine, = outdated_cluster(lab, 1)
    before = token(machine)
    machine.do(f"cp {CONFIG} good; sed -i '/^socket =/d; 1i socket = \"/run/lockd/other.sock\"' {CONFIG}")
    machine.do("systemctl restart lockd; ! lockctl status")
    check_refused(machine, WITH_APT, "lockd 0.10.0 is running")

    machine.do(f"systemctl stop lockd; cp good {CONFIG}; {WITH_APT}")
    go_back = "apt install --allow-downgrades /packages/outdated/*.deb"
    check_refused(machine, go_back, "RINGLOCK_FORCE_DOWNGRADE=1")
    machine.do(f"RINGLOCK_FORCE_DOWNGRADE=1 {go_back}")
    assert token(machine) > before


# Version 0.3.0 of ringlock-corosync switched a machine with two files of its own, and had the socket listen from the boot on.
# This gives those properties to the outdated package.
SWITCH_BY_PACKAGE = """
dpkg-deb --raw-extract /packages/outdated/ringlock-corosync_*.deb old
rm -r old/DEBIAN/{pre,post}{inst,rm} old/usr/lib/ringlock-corosync old/usr/sbin
sed -i 's/^Version:.*/Version: 0.3.0/' old/DEBIAN/control
sed -i '/^PartOf=/d; /^StopWhenUnneeded=/d; s/^WantedBy=.*/& sockets.target/' old/lib/systemd/system/lockd.socket
mkdir -p old/etc/ld.so.conf.d old/usr/lib/systemd/system/corosync.service.d
(cd old; find usr/lib -name ringlock-corosync -printf '/%p\\n') >old/etc/ld.so.conf.d/00-ringlock-corosync.conf
echo /etc/ld.so.conf.d/00-ringlock-corosync.conf >old/DEBIAN/conffiles
cp /share/corosync.conf old/usr/lib/systemd/system/corosync.service.d/ringlock.conf
dpkg-deb --build -Znone old old.deb
apt install ./old.deb /packages/outdated/ringlock{,-tools}_*.deb
adduser hacluster lockd
systemctl enable lockd.socket
"""
UNIT_OF_THE_PACKAGE = """[Unit]
Wants=lockd.service
After=lockd.service
ConditionPathExists=
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=
ExecStart=/bin/true
ExecStop=
"""


def switched_by_the_package(lab: Lab) -> Machine:
    machine: Machine = boot_with_corosync(lab)
    Path(lab.share, "corosync.conf").write_text(UNIT_OF_THE_PACKAGE)
    machine.do(f"systemctl stop corosync\n{SWITCH_BY_PACKAGE}")
    machine.do(f"{SET_UP}; systemctl daemon-reload; systemctl start corosync")
    check_uses_ringlock(machine)
    return machine


def test_a_machine_that_the_old_package_switched_stays_switched(lab: Lab) -> None:
    machine = switched_by_the_package(lab)
    # It depends on corosync.service as pacemaker.service does, so systemd stops it whenever it would stop Pacemaker.
    machine.do("systemd-run --unit dependent -p Requires=corosync.service -p After=corosync.service sleep infinity")
    dependent = machine.main_pid("dependent")
    check_refused(machine, WITH_APT, "lockd 0.10.0 is running")
    check_uses_ringlock(machine)
    assert not machine.do("find /etc/ld.so.conf.d /etc/systemd/system -type l -name '*ringlock.conf'")

    machine.do("systemctl stop lockd; systemctl is-active lockd.socket")
    install(machine, "current")
    machine.do(f"{MIGRATE}; systemctl start lockd")
    check_uses_ringlock(machine)
    assert machine.main_pid("dependent") == dependent
    assert "are ignored" in machine.do("ringlock-corosync enable; ringlock-corosync status")
    machine.reboot()
    check_uses_ringlock(machine)
    assert "does not use corosync.conf" in machine.do("! corosync-cfgtool -R")
    machine.do("test ! -L /etc/systemd/system/sockets.target.wants/lockd.socket")

    machine.do("systemctl stop corosync; apt remove ringlock-corosync; systemctl start corosync")
    check_uses_corosync(machine)
    assert not machine.do("find /etc/ld.so.conf.d /etc/systemd/system -name '*ringlock*.conf*' -o -name lockd.socket")


@pytest.mark.long_run
def test_a_machine_from_which_the_old_package_was_removed_is_not_switched_again(lab: Lab) -> None:
    """dpkg keeps the old package's file in /etc/ld.so.conf.d until the package is purged."""
    machine = switched_by_the_package(lab)
    machine.do("systemctl stop corosync lockd lockd.socket; systemctl disable lockd.socket; apt remove ringlock-corosync")
    machine.do("systemctl daemon-reload; systemctl start corosync")
    install(machine, "current")
    check_uses_corosync(machine)
    machine.reboot()
    check_uses_corosync(machine)
