"""A Debian 12 machine with a real systemd, as a container of systemd-nspawn. It has no network but its own loopback."""

import os
import subprocess
import time

DEADLINE = 300  # Seconds for a boot or a command.

# In its own mount namespace, nspawn sees only version 2 of cgroups, and needs no systemd on the host.
BOOT = """
echo $$ >"$1/cgroup.procs"
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p /run/systemd
mount -t tmpfs tmpfs /run/systemd
exec systemd-nspawn --boot --quiet --register=no --keep-unit --console=pipe --link-journal=no --resolv-conf=off \\
  --private-network --directory "$2" --bind-ro "$3:/packages"
"""


def make_root(root, packages):
    """Installs a minimal Debian with these packages, from the host's apt sources."""
    sources = [path for path in ("/etc/apt/sources.list.d/debian.sources", "/etc/apt/sources.list") if os.path.exists(path)]
    included = ",".join(["systemd", "systemd-sysv", "dbus", *packages])
    subprocess.run(["mmdebstrap", "--variant=apt", f"--include={included}", "bookworm", root, *sources[:1]], check=True)


def wait_until(condition, what):
    end = time.monotonic() + DEADLINE
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"not within {DEADLINE} s: {what}")
        time.sleep(0.1)


class Container:
    """Runs in `root` for the length of a `with`. The host's folder `packages` is /packages inside."""

    def __init__(self, root, packages):
        self.root = root
        self.packages = packages
        self.process = None
        cgroups = subprocess.check_output(["findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET"],
                                          text=True).strip()
        self.cgroup = os.path.join(cgroups, f"ringlock-test.{os.getpid()}")

    def __enter__(self):
        try:
            self.boot()
        except BaseException:
            self.power_off()
            raise
        return self

    def __exit__(self, *_):
        self.power_off()

    def read_cgroup(self, name):
        try:
            with open(os.path.join(self.cgroup, name), encoding="ascii") as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def init_pid(self):
        return self.read_cgroup("payload/init.scope/cgroup.procs").partition("\n")[0]

    def boot(self):
        os.mkdir(self.cgroup)
        self.process = subprocess.Popen(["unshare", "--mount", "sh", "-ec", BOOT, "sh", self.cgroup, self.root, self.packages],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

        def is_up():
            if self.process.poll() is not None:
                raise RuntimeError(f"systemd-nspawn exited with {self.process.returncode}")
            return self.init_pid() and self.run("systemctl is-system-running")[1].strip() in ("running", "degraded")
        wait_until(is_up, "the container boots")

    def power_off(self):
        if not os.path.exists(self.cgroup):
            return
        with open(os.path.join(self.cgroup, "cgroup.kill"), "w", encoding="ascii") as file:
            file.write("1")
        if self.process:
            self.process.wait()
        wait_until(lambda: "populated 0" in self.read_cgroup("cgroup.events"), "the container's processes end")
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)

    def reboot(self):
        self.run("systemctl poweroff")
        self.process.wait(DEADLINE)
        self.power_off()
        self.boot()

    def run(self, command):
        """Runs a shell command as root, and returns its exit code and output."""
        ended = subprocess.run(["nsenter", "--target", self.init_pid(), "--mount", "--uts", "--ipc", "--net", "--pid", "--root",
                                "--wd", "bash", "-ec", command], check=False, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, timeout=DEADLINE,
                               env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"})
        return ended.returncode, ended.stdout
