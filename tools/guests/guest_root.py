"""Installs the Debian system of the guests. It is the release of the host, from the host's apt sources."""

import hashlib
import os
import platform
import shutil
import subprocess
from pathlib import Path

PACKAGES = [
    "linux-image-amd64", "systemd-sysv", "udev", "dbus", "kmod", "zstd", "iproute2", "procps", "psmisc", "adduser",
    "openssh-server", "openssh-client", "python3",
    "corosync", "corosync-notifyd", "pacemaker", "pacemaker-cli-utils", "resource-agents", "pcs", "crmsh", "sbd",
    "dlm-controld", "gfs2-utils", "ctdb", "prometheus-hacluster-exporter",
    "lvm2-lockd", "fence-agents", "ipmitool", "chrony",
    # These two pull in the libraries that Ringlock needs, whose package names differ between releases.
    "libuv1-dev", "libmbedtls-dev", "libncursesw6",
]

# An emulated processor unpacks a small initial RAM disk much faster.
SMALL_INITRD = r"""
mkdir -p "$1/etc/initramfs-tools/conf.d"
printf '%s\n' MODULES=list COMPRESS=zstd >"$1/etc/initramfs-tools/conf.d/guest"
printf '%s\n' virtio_pci virtio_blk ext4 crc32c_generic >"$1/etc/initramfs-tools/modules"
"""


def _download_options() -> list[str]:
    """Returns the host's apt settings that matter for downloads, such as a proxy."""
    lines = [line for path in sorted(Path("/etc/apt/apt.conf.d").iterdir())
             for line in path.read_text(errors="replace").splitlines()]
    return [f"--aptopt={line}" for line in lines if line.startswith("Acquire::") and line.endswith(";")]


def installed_root(cache: Path) -> Path:
    """Returns a folder in `cache` that holds the system. The first call takes a few minutes."""
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    root = cache / f"root.{hashlib.sha256(repr((release, PACKAGES)).encode()).hexdigest()[:12]}"
    if root.exists():
        return root
    for outdated in cache.glob("root.*"):
        shutil.rmtree(outdated)
    unfinished = cache / "root.unfinished"
    sources = [path for path in ("/etc/apt/sources.list.d/debian.sources", "/etc/apt/sources.list") if os.path.exists(path)]
    # mmdebstrap starts no service. In a mount namespace of its own, an interrupted run leaves nothing mounted.
    subprocess.run(["unshare", "--mount", "mmdebstrap", "--variant=apt", f"--include={','.join(PACKAGES)}",
                    *_download_options(), "--dpkgopt=force-unsafe-io", f"--essential-hook={SMALL_INITRD}",
                    release, str(unfinished), *sources[:1]],
                   env={**os.environ, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, check=True, capture_output=True, text=True)
    return unfinished.rename(root)
