#!/usr/bin/env python3
"""Nodes in which programs that can restart a machine, such as pacemakerd, cannot restart the real one.

To its programs, each node looks like a separate machine with its own network, processes, host name, /run and logs. When run
as a program, this file is the guard that starts the dangerous program:

  harmless_node.py PROGRAM [ARGUMENT...]

The guard refuses to start it unless the guard's PID namespace is not the host's, /proc/sysrq-trigger is an ordinary empty
file, and CAP_SYS_BOOT is in none of its capability sets.
"""

import os
import stat
import subprocess
import sys
import typing

if typing.TYPE_CHECKING:
    from interfaces import Interfaces

# Who has one of these can harm the machine from within any namespace.
HARMFUL = ",".join(f"-{name}" for name in ("sys_boot", "sys_module", "sys_rawio", "sys_time"))
WITHOUT_HARMFUL = ("setpriv", f"--inh-caps={HARMFUL}", f"--ambient-caps={HARMFUL}", f"--bounding-set={HARMFUL}")

# The first process of a node, with /proc there already. When its standard input ends it ends, and the kernel ends the others.
# Pacemaker's way to the trigger also writes to /proc/sys, which is the machine's.
BOOT = """
mount -t tmpfs -o mode=755 tmpfs /run
touch /run/nothing
[ ! -e /proc/sysrq-trigger ] || mount --bind /run/nothing /proc/sysrq-trigger
mount --bind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount -t tmpfs tmpfs /dev/shm
hostname "$1"
ip link set lo up
echo up
exec 3<&0
cat <&3 >/dev/null &
wait $!
"""

TRIGGER = "/proc/sysrq-trigger"
MACHINE = "pid:[4026531836]"  # Its PID namespace has this number on every Linux (PID_NS_INIT_INO).
SYS_BOOT = 22
CAPABILITY_SETS = ("CapInh", "CapPrm", "CapEff", "CapBnd", "CapAmb")
REFUSED = 126  # As a shell says that a program is there and cannot be started.


class Failure(Exception):
    """A node, or something in it, did not go as it must."""


class HarmlessNode:
    """Node `number` of this network. It has nothing outside of itself: its files in memory end with it."""

    def __init__(self, number: int, interfaces: "Interfaces") -> None:
        self.number = number
        self.name = f"node{number}"
        self.address = interfaces.host(number)
        self.daemons: list[subprocess.Popen[bytes]] = []
        self.first = subprocess.Popen(
            [*interfaces.within(number), *WITHOUT_HARMFUL, "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork",
             "--kill-child", "--mount-proc", "sh", "-ec", BOOT, "sh", self.name], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.first.stdout is not None
        if self.first.stdout.readline() != b"up\n":
            self.end()
            raise Failure(f"{self.name} failed to start; see the messages above")

    def within(self, *command: str) -> list[str]:
        """What somebody outside starts, so that the command runs in this node."""
        place = f"/proc/{self.first.pid}/ns"
        return ["nsenter", *(f"--{kind}={place}/{file}" for kind, file in (
            ("mount", "mnt"), ("uts", "uts"), ("ipc", "ipc"), ("net", "net"), ("pid", "pid_for_children"))),
            *WITHOUT_HARMFUL, *command]

    def path(self, path: str) -> str:
        """Where somebody outside finds this file of the node."""
        return f"/proc/{self.first.pid}/root{path}"

    def write(self, path: str, content: str | bytes) -> None:
        with open(self.path(path), "wb") as file:
            file.write(content if isinstance(content, bytes) else content.encode())

    def do(self, *command: str) -> str:
        """What the command says; it must succeed."""
        ended = subprocess.run(self.within(*command), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if ended.returncode != 0:
            raise Failure(f"{self.name}: {' '.join(command)}: {(ended.stderr or ended.stdout).strip()}")
        return ended.stdout

    def start(self, log: str, *command: str) -> None:
        with open(self.path(log), "ab") as file:
            self.daemons.append(subprocess.Popen(self.within(*command), stdin=subprocess.DEVNULL, stdout=file, stderr=file))

    def start_dangerous(self, log: str, program: str, **environment: str) -> None:
        words = (f"{name}={value}" for name, value in environment.items())
        self.start(log, "env", *words, sys.executable, os.path.realpath(__file__), program)

    def check_alive(self) -> None:
        for daemon in self.daemons:
            if daemon.poll() is not None:
                raise Failure(f"{self.name}: a daemon exited with status {daemon.returncode}")

    def end(self) -> None:
        """All of its processes end, and all that they had mounted is gone."""
        self.first.communicate()
        for daemon in self.daemons:
            daemon.wait()


# ---- The guard ----

def lines_of(path: str) -> list[str]:
    with open(path, encoding="utf-8") as file:
        return file.read().splitlines()


def has_own_proc() -> bool:
    try:
        return os.readlink("/proc/self") == str(os.getpid())
    except FileNotFoundError:  # Who asks is not in its namespace.
        return False


def wrong_trigger() -> str:
    """The real one looks like an ordinary empty file, too. What tells them apart is the file system."""
    try:
        file = os.stat(TRIGGER)
    except FileNotFoundError:  # This kernel has none.
        return ""
    device = f"{os.major(file.st_dev)}:{os.minor(file.st_dev)}"
    mounts = [line.split(" - ") for line in lines_of("/proc/self/mountinfo")]
    kinds = {after.split()[0] for before, after in mounts if before.split()[2] == device}
    if not kinds or "proc" in kinds:
        return f"{TRIGGER} is not covered with another file"
    ordinary = stat.S_ISREG(file.st_mode) and file.st_size == 0
    return "" if ordinary else f"{TRIGGER} is covered, but not with an ordinary empty file"


def wrong_capabilities() -> str:
    sets = dict(line.split(":\t") for line in lines_of("/proc/self/status") if line.startswith("Cap"))
    having = [name for name in CAPABILITY_SETS if int(sets[name], 16) >> SYS_BOOT & 1]
    return f"CAP_SYS_BOOT is in {', '.join(having)}" if having else ""


def dangers() -> list[str]:
    if not has_own_proc():
        return ["/proc belongs to another PID namespace"]  # What it says is about others.
    namespace = "this is the machine's own PID namespace" if os.readlink("/proc/self/ns/pid") == MACHINE else ""
    return [*filter(None, (namespace, wrong_trigger(), wrong_capabilities()))]


def main(command: list[str]) -> int:
    if not command:
        print(__doc__, file=sys.stderr)
        return 64
    found = dangers()
    if found:
        print(f"{command[0]} was not started because it could restart the machine: {'; '.join(found)}", file=sys.stderr)
        return REFUSED
    os.execvp(command[0], command)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
