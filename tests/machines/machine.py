"""One Debian machine with a real systemd, as a container of systemd-nspawn.

The container has only the devices that systemd-nspawn creates, so it has no watchdog and no disk."""

import contextlib
import os
import subprocess
import time
from pathlib import Path

import harness as h

ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
REBOOTS = 133  # The exit code of systemd-nspawn.
POLL_SECONDS = 0.1  # Each look into a machine starts processes.

# In a mount namespace of its own, systemd-nspawn sees only version 2 of cgroups, and needs no systemd on the host.
BOOT = """
echo $$ >"$1/cgroup.procs"
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p /run/systemd
mount -t tmpfs tmpfs /run/systemd
mount -t overlay overlay -o "lowerdir=$2,upperdir=$3/changes,workdir=$3/work" "$3/root"
root=$3/root
shift 3
exec systemd-nspawn --boot --quiet --register=no --keep-unit --console=pipe --link-journal=no --resolv-conf=off \\
  --timezone=off --directory "$root" "$@"
"""

# A command runs in a cgroup of the machine, like one in a login session.
ENTER = """
mkdir -p "$1"
echo $$ >"$1/cgroup.procs"
exec nsenter --target "$2" --all --root --wd bash -ec "cd; $3"
"""


def cgroup_root():
    found = h.run("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET").stdout.strip()
    if not found or not os.access(found, os.W_OK):
        raise h.Unavailable("containers need a cgroup file system of version 2 that is mounted for writing")
    return Path(found)


class DoesNotBoot(Exception):
    pass


class Machine:
    """Its root is an overlay on the folders `layers`, of which the first is on top. What it writes goes to the folder `disk`.

    `options` are added to those of systemd-nspawn."""

    def __init__(self, name, layers, disk, options):
        self.name = name
        self.layers = layers
        self.disk = disk
        self.options = options
        self.cgroup = cgroup_root() / f"ringlock-test.{os.getpid()}.{name}"
        self.container = None
        self.init = None  # The process id of its systemd, as the host sees it.
        for folder in ("changes/etc", "work", "root"):
            (disk / folder).mkdir(parents=True)
        (disk / "changes/etc/hostname").write_text(f"{name}\n")
        (disk / "changes/etc/hosts").write_text(f"127.0.0.1 localhost\n127.0.1.1 {name}\n")  # As Debian's installer writes it.

    # Power

    def power_on(self):
        self.cgroup.mkdir()
        uptime = str(-int(time.monotonic()))  # The clocks of a machine begin near zero.
        self.container = h.Daemon(
            ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--time", "--monotonic", uptime, "--boottime", uptime,
             "--fork", "--kill-child", "sh", "-ec", BOOT, "sh", self.cgroup, ":".join(map(str, self.layers)), self.disk,
             f"--machine={self.name}", *self.options], self.disk / "console", env=ENVIRONMENT)

    def await_boot(self):
        def has_init():
            if not self.container.is_running():
                raise DoesNotBoot(f"systemd-nspawn exited with {self.container.returncode}: {self.container.log()}")
            with contextlib.suppress(FileNotFoundError):
                self.init = (self.cgroup / "payload/init.scope/cgroup.procs").read_text().partition("\n")[0]
            return self.init and os.path.exists(os.path.join("/proc", self.init, "root", "run/systemd/private"))
        h.wait_until(has_init, f"systemd runs on {self.name}")
        h.prefer(int(self.init))
        self.await_output("systemctl is-system-running --wait", "running", "degraded")

    def cut_power(self):
        """The disk stays as it is."""
        if self.container is None:
            return
        (self.cgroup / "cgroup.kill").write_text("1")
        self.container.kill()
        self.container.wait()
        h.wait_until(lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text(), f"{self.name} has no processes")
        for folder, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(folder)
        self.container = self.init = None

    def shut_down(self, how="poweroff"):
        self.run(f"systemctl {how}")  # The command itself can be killed before it exits.
        code = self.container.wait(h.DEADLINE)
        h.check(code == (REBOOTS if how == "reboot" else 0), f"systemd-nspawn exited with {code}: {self.container.log()}")
        self.cut_power()

    def reboot(self):
        self.shut_down("reboot")
        self.power_on()
        self.await_boot()

    # Commands. They run in bash as root, and stop at the first error.

    def spawn(self, command):
        """Starts a command, with pipes for its input and for its output and errors."""
        return subprocess.Popen(["sh", "-ec", ENTER, "sh", self.cgroup / "payload/test", self.init, command], env=ENVIRONMENT,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                errors="replace", start_new_session=True)

    def run(self, command, text=""):
        """Returns the exit code and the output. `text` is the input."""
        process = self.spawn(command)
        output, _ = process.communicate(text, timeout=h.DEADLINE)
        return process.returncode, output

    def do(self, command, code=0, text=""):
        """Returns the output of a command that must exit with this code."""
        __tracebackhide__ = True
        actual, output = self.run(command, text)
        h.check(actual == code, f"{self.name}# {command}\nexited with {actual} instead of {code}:\n{output}")
        return output

    def write(self, path, text):
        self.do(f'mkdir -p "$(dirname {path})"; cat >{path}', text=text)

    def wait_until(self, condition, what):
        __tracebackhide__ = True
        return h.wait_until(lambda: condition() or time.sleep(POLL_SECONDS), f"on {self.name}, {what}")

    def await_success(self, command):
        __tracebackhide__ = True
        self.wait_until(lambda: self.run(command)[0] == 0, f"{command} succeeds")

    def await_output(self, command, *choices):
        """Repeats the command until its output contains one of these texts."""
        __tracebackhide__ = True

        def is_there():
            output = self.run(command)[1]
            return any(choice in output for choice in choices)
        self.wait_until(is_there, f"{command} prints {' or '.join(choices)}")

    # systemd

    def show(self, unit, name):
        """A property of a unit."""
        return self.do(f"systemctl show --value --property {name} {unit}").strip()

    def main_pid(self, unit="lockd"):
        return int(self.show(unit, "MainPID"))

    def await_state(self, unit, state):
        __tracebackhide__ = True
        self.wait_until(lambda: self.show(unit, "ActiveState") == state, f"{unit} is {state}")

    def override(self, unit, settings):
        """Adds settings to the [Service] section of a unit."""
        self.write(f"/etc/systemd/system/{unit}.service.d/test.conf", f"[Service]\n{settings}\n")
        self.do("systemctl daemon-reload")

    def journal_from_now(self, unit="lockd"):
        """Returns the command that prints what the unit logs from now on."""
        cursor = self.do("journalctl --sync; journalctl --lines 1 --show-cursor --quiet").rpartition("-- cursor: ")[2].strip()
        return f"journalctl --unit {unit} --cursor '{cursor}'"
