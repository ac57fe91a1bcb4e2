#!/usr/bin/env python3
"""Installs, upgrades and removes the Debian packages on a machine that runs Debian's corosync, with the real apt and systemd.
It needs root, mmdebstrap and systemd-container, and is not part of CI (docs/corosync.md, "How the packages are tested")."""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile

from container import Container, make_root, wait_until

# The container is offline, so it comes with everything that our packages depend on.
DEBIAN_PACKAGES = ["corosync", "adduser", "procps", "libuv1", "libmbedtls14", "libmicrohttpd12", "libtomlplusplus3",
                   "libncursesw6"]

# Debian's corosync.conf has one node on the loopback address. In a container corosync must leave the scheduler alone.
PREPARE = """
printf 'system {\\n  sched_rr: no\\n  move_to_root_cgroup: no\\n}\\n' >>/etc/corosync/corosync.conf
adduser --quiet --system --no-create-home hacluster
rm -f /usr/sbin/policy-rc.d
systemctl restart corosync
"""

# Depends on corosync.service as pacemaker.service does, so systemd stops it whenever it would stop Pacemaker.
START_DEPENDENT = "systemd-run --unit dependent -p Requires=corosync.service -p After=corosync.service sleep infinity"

SET_UP = "lockctl setup --alone; lockctl ready --wait 1m"


def check(holds, what):
    if not holds:
        raise AssertionError(what)


def do(machine, command, code=0):
    ended, output = machine.run(command)
    check(ended == code, f"{command} exited with {ended} instead of {code}:\n{output}")
    return output


def install(machine, version):
    """The command of the README."""
    do(machine, f"cd /packages/{version}; apt install --yes --allow-downgrades ./ringlock*.deb")


def main_pid(machine, unit):
    return int(do(machine, f"systemctl show --property MainPID --value {unit}"))


def check_in_use(machine, ringlock):
    name = "Ringlock" if ringlock else "corosync"
    libraries = do(machine, "ldd /usr/sbin/corosync-quorumtool")
    check(("/ringlock-corosync/" in libraries) == ringlock, f"programs load the libraries of {name}:\n{libraries}")
    do(machine, "systemctl is-active corosync")
    check((machine.run("pgrep -x corosync")[0] != 0) == ringlock, f"corosync.service runs {name}")
    wait_until(lambda: machine.run("corosync-quorumtool -s")[0] == 0, f"corosync-quorumtool finds a quorum in {name}")
    if ringlock:
        do(machine, "systemctl is-active lockd.socket; id -nG hacluster | grep -w lockd")


def check_uses_corosync(machine):
    check_in_use(machine, ringlock=False)


def check_uses_ringlock(machine):
    check_in_use(machine, ringlock=True)


def switch_with_old_package(machine):
    do(machine, "systemctl stop corosync")
    install(machine, "old")
    do(machine, f"{SET_UP}; systemctl daemon-reload; systemctl start corosync")
    check_uses_ringlock(machine)


def installing_does_not_affect_corosync(machine):
    corosync = main_pid(machine, "corosync")
    install(machine, "new")
    check_uses_corosync(machine)
    do(machine, SET_UP)
    do(machine, "apt reinstall --yes /packages/new/ringlock*.deb")
    check(main_pid(machine, "corosync") == corosync, "corosync was not restarted")
    machine.reboot()
    check_uses_corosync(machine)
    do(machine, "lockctl ready --wait 1m")
    do(machine, "systemctl is-active lockd.socket", code=3)
    check("lockd" not in do(machine, "id -nG hacluster"), "hacluster has gained no group")
    check(do(machine, "ringlock-corosync status", code=1).startswith("disabled"), "the status says so")


def an_explicit_step_switches_over_and_back(machine):
    install(machine, "new")
    check("lockctl setup" in do(machine, "ringlock-corosync enable", code=75), "lockd has to be set up first")
    do(machine, SET_UP)
    check("systemctl stop corosync" in do(machine, "ringlock-corosync enable", code=75), "corosync has to be stopped first")
    do(machine, "runuser -u nobody -- /usr/sbin/ringlock-corosync enable", code=77)
    for mistake in ("", "enabel", "enable disable"):
        do(machine, f"ringlock-corosync {mistake}", code=64)
    check_uses_corosync(machine)

    do(machine, "systemctl stop corosync; ringlock-corosync enable; lockd-restart; systemctl start corosync")
    check_uses_ringlock(machine)
    do(machine, "ringlock-corosync enable; ringlock-corosync status; apt reinstall --yes /packages/new/ringlock*.deb")
    machine.reboot()
    check_uses_ringlock(machine)

    do(machine, "ringlock-corosync disable", code=75)
    do(machine, "systemctl stop corosync; ringlock-corosync disable; ringlock-corosync disable; systemctl start corosync")
    check_uses_corosync(machine)


def a_machine_that_the_old_package_switched_stays_switched(machine):
    switch_with_old_package(machine)
    do(machine, START_DEPENDENT)
    dependent = main_pid(machine, "dependent")
    install(machine, "new")
    check_uses_ringlock(machine)
    check(main_pid(machine, "dependent") == dependent, "a service that requires corosync.service keeps running")
    do(machine, "ringlock-corosync status")
    machine.reboot()
    check_uses_ringlock(machine)

    do(machine, "systemctl stop corosync; apt remove --yes ringlock-corosync; systemctl start corosync")
    check_uses_corosync(machine)
    left = do(machine, "find /etc/ld.so.conf.d /etc/systemd/system -name '*ringlock*.conf*' -o -name lockd.socket")
    check(not left, f"removing the package leaves nothing of the switch behind: {left}")


def a_machine_from_which_the_old_package_was_removed_is_not_switched_again(machine):
    """dpkg keeps the old package's file in /etc/ld.so.conf.d until the package is purged."""
    switch_with_old_package(machine)
    do(machine, "systemctl stop corosync; apt remove --yes ringlock-corosync; systemctl start corosync")
    install(machine, "new")
    check_uses_corosync(machine)
    machine.reboot()
    check_uses_corosync(machine)


def a_switched_machine_survives_a_downgrade(machine):
    switch_with_old_package(machine)
    install(machine, "new")
    do(machine, "dpkg --force-depends --install /packages/old/ringlock-corosync_*.deb")
    machine.reboot()
    check_uses_ringlock(machine)


TESTS = [installing_does_not_affect_corosync, an_explicit_step_switches_over_and_back,
         a_machine_that_the_old_package_switched_stays_switched,
         a_machine_from_which_the_old_package_was_removed_is_not_switched_again, a_switched_machine_survives_a_downgrade]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", help="the folder with the packages of version 0.3.0")
    parser.add_argument("new", help="the folder with the packages to test")
    parser.add_argument("tests", nargs="*", help="run only the tests whose names contain one of these words")
    parser.add_argument("--base", help="keep the Debian installation in this folder, and reuse it")
    options = parser.parse_args()
    if os.geteuid() != 0 or not shutil.which("systemd-nspawn") or not shutil.which("mmdebstrap"):
        sys.exit("run this as root, after: apt install mmdebstrap systemd-container")
    tests = [test for test in TESTS if not options.tests or any(word in test.__name__ for word in options.tests)]
    if not tests:
        parser.error("no test has such a name")

    with tempfile.TemporaryDirectory(prefix="ringlock-corosync.", dir="/var/tmp") as folder:
        base = options.base or os.path.join(folder, "base")
        if not os.path.exists(base):
            make_root(base, DEBIAN_PACKAGES)
        packages, root = os.path.join(folder, "packages"), os.path.join(folder, "root")
        shutil.copytree(options.old, os.path.join(packages, "old"))
        shutil.copytree(options.new, os.path.join(packages, "new"))
        for test in tests:
            subprocess.run(["cp", "-a", base, root], check=True)
            with Container(root, packages) as machine:
                do(machine, PREPARE)
                check_uses_corosync(machine)
                test(machine)
            shutil.rmtree(root)
            print(test.__name__, flush=True)


if __name__ == "__main__":
    main()
