"""Installs the Debian system that all machines start from. It is the release of the host, from the host's apt sources."""

import os
import platform
from pathlib import Path

import harness as h
from cache import cached

INSTALL_SECONDS = 1200
PACKAGES = ["systemd", "systemd-sysv", "dbus", "procps", "iproute2", "openssh-server", "openssl", "sudo", "corosync",
            "needrestart",
            "libncursesw6", "libtinfo6"]  # Only some builds of lockctl depend on these two, and all share one root.

# mmdebstrap runs this inside the new system.
CUSTOMIZE = r"""
# The machines are offline, and nobody answers questions.
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/hostname
: >/etc/resolv.conf
: >/etc/machine-id
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/90assume-yes

# Root can log in on every other machine.
mkdir -p -m 700 /root/.ssh
ssh-keygen -q -t ed25519 -N '' -C test -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
printf '%s\n' 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel error' 'KexAlgorithms curve25519-sha256' \
  >/root/.ssh/config
useradd alice

# What a test does not ask for stays off, so that a boot is cheap.
systemctl disable ssh.service corosync.service
systemctl enable ssh.socket
systemctl mask console-getty.service systemd-logind.service apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer \
  e2scrub_all.timer e2scrub_reap.service fstrim.timer

# Debian's corosync.conf has one node on the loopback address. In a container corosync must leave the scheduler alone.
printf 'system {\n  sched_rr: no\n  move_to_root_cgroup: no\n}\n' >>/etc/corosync/corosync.conf
"""


def release():
    """The code name of the host's Debian release."""
    system = platform.freedesktop_os_release()
    if system["ID"] != "debian":
        raise h.Unavailable(f"the packages are tested on Debian, and this is {system['NAME']}")
    return system["VERSION_CODENAME"]


def base_root(dependencies):
    """Returns the folder of a system that also has these packages. No machine changes it."""
    h.require_programs("mmdebstrap")
    packages = ",".join(sorted({*PACKAGES, *dependencies}))
    sources = [path for path in map(Path, ("/etc/apt/sources.list.d/debian.sources", "/etc/apt/sources.list")) if path.exists()]
    settings = sorted(Path("/etc/apt/apt.conf.d").iterdir())
    # The settings of the host that matter for downloads, such as a proxy.
    options = [f"--aptopt={line}" for path in settings for line in path.read_text(errors="replace").splitlines()
               if line.startswith("Acquire::") and line.endswith(";")]

    def install(folder):
        # With a mount namespace of its own, an interrupted run leaves nothing mounted in the build folder.
        ended = h.run("unshare", "--mount", "mmdebstrap", "--variant=apt", f"--include={packages}", *options,
                      "--dpkgopt=force-unsafe-io", '--customize-hook=chroot "$1" sh -ec "$CUSTOMIZE"',
                      release(), folder, *sources[:1], timeout=INSTALL_SECONDS,
                      env={**os.environ, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "CUSTOMIZE": CUSTOMIZE})
        if ended.returncode != 0:
            last_lines = "\n".join(ended.stderr.splitlines()[-10:])
            raise h.Unavailable(f"mmdebstrap cannot install Debian; check that the host's apt sources work:\n{last_lines}")
    return cached("root", (release(), packages, CUSTOMIZE), install)
