"""One virtual machine with Debian's kernel and systemd. Watchdogs and fencing in it cannot affect the host."""

import signal
import subprocess
import time
from pathlib import Path
from typing import Callable

DEADLINE_SECONDS = 400
POLL_SECONDS = 1
NETWORKS = (0, 1, 2)  # The first carries the host's commands, and the other two belong to the cluster.

# Most of these save time under emulation.
KERNEL_OPTIONS = ("root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off no_timer_check cryptomgr.notests "
                  "apparmor=0 init_on_alloc=0 systemd.default_timeout_start_sec=300")


class GuestError(Exception):
    pass


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise GuestError(f"this did not happen within {DEADLINE_SECONDS} s: {what}")
        time.sleep(POLL_SECONDS)


class Guest:
    """It shares /dev/vdb with the other guests. A reboot or a watchdog turns it off.

    `enter` is a command prefix that enters the network namespace of the lab, whose files are in `folder`."""

    def __init__(self, number: int, image: Path, folder: Path, enter: list[str], shares_host: bool = False) -> None:
        self._shares_host = shares_host
        self.number = number
        self.name = f"node{number}"
        self._image = image
        self._folder = folder
        self._enter = ["setpriv", "--pdeathsig", "KILL", *enter]
        self._qemu: subprocess.Popen[bytes] | None = None
        self._login: subprocess.Popen[bytes] | None = None
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", image / "disk", self.path("disk")],
                       check=True)

    def path(self, kind: str) -> Path:
        return self._folder / f"{self.name}.{kind}"

    def _devices(self) -> list[str]:
        devices = ["-device", "virtio-rng-pci", "-device", "i6300esb", "-serial", f"file:{self.name}.console",
                   "-device", "virtio-serial-pci", "-chardev", f"socket,id=power,path={self.name}.power",
                   "-device", "virtserialport,chardev=power,name=power"]
        # The host's page cache acts as the disk. All guests see the same data, and it survives the end of a guest.
        for index, disk in enumerate((f"{self.name}.disk", "shared,format=raw", "packages,format=raw,readonly=on")):
            devices += ["-drive", f"if=none,id=disk{index},cache=unsafe,file={disk}",
                        "-device", f"virtio-blk-pci,drive=disk{index},share-rw=on"]
        for net in NETWORKS:
            devices += ["-netdev", f"tap,id=net{net},ifname={self.name}.{net},script=no,downscript=no",
                        "-device", f"virtio-net-pci,netdev=net{net},mac=02:00:00:00:0{net}:0{self.number},romfile="]
        if self._shares_host:
            devices += ["-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap"]
        return devices

    def power_on(self) -> None:
        accelerator = (self._image / "accelerator").read_text()
        self._qemu = subprocess.Popen(
            [*self._enter, "qemu-system-x86_64", "-accel", accelerator, *(["-cpu", "host"] if accelerator == "kvm" else []),
             "-m", "1024", "-nodefaults", "-display", "none", "-no-reboot", "-kernel", self._image / "kernel",
             "-initrd", self._image / "initrd", "-append", f"{KERNEL_OPTIONS} systemd.hostname={self.name}", *self._devices()],
            cwd=self._folder, stdin=subprocess.DEVNULL, start_new_session=True)

    def await_boot(self) -> None:
        """Opens the connection that all commands share, because a login takes seconds."""
        def is_logged_in() -> bool:
            if not self.is_on():
                raise GuestError(f"{self.name} did not boot")
            if self._login is None or self._login.poll() is not None:
                self.path("ssh").unlink(missing_ok=True)
                self._login = subprocess.Popen(self._ssh("-M", "-N"), stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            return self.path("ssh").exists()
        wait_until(is_logged_in, f"{self.name} boots")

    def is_on(self) -> bool:
        return self._qemu is not None and self._qemu.poll() is None

    def cut_power(self) -> None:
        for process in (self._qemu, self._login):
            if process is not None:
                process.kill()
                process.wait()

    def freeze(self, seconds: float) -> None:
        """Stops the guest for a while, as an overloaded hypervisor does."""
        if self._qemu is not None:
            self._qemu.send_signal(signal.SIGSTOP)
            time.sleep(seconds)
            self._qemu.send_signal(signal.SIGCONT)

    def _ssh(self, *flags: str) -> list[str]:
        options = ["BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR",
                   "KexAlgorithms=curve25519-sha256", "ConnectTimeout=30"]
        return [*self._enter, "ssh", "-F", "none", "-i", str(self._image / "key"), "-S", str(self.path("ssh")),
                *(f"-o{option}" for option in options), *flags, f"root@203.0.113.{self.number}"]

    # Commands run in bash as root, and stop at the first error.

    def command(self, command: str) -> list[str]:
        """Returns a command line for the host that runs this command in the guest."""
        return [*self._ssh(), f"set -e; {command}"]

    def mount_host(self) -> None:
        """Makes the host's programs available to "chroot /mnt/host", if the lab shares them. Only /run is writable there."""
        self.do("mkdir /mnt/host; mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /mnt/host; "
                "for name in dev proc sys run; do mount --rbind /$name /mnt/host/$name; done")

    def spawn(self, command: str) -> "subprocess.Popen[str]":
        return subprocess.Popen(self.command(command), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, errors="replace")

    def run(self, command: str, text: str = "") -> tuple[int, str]:
        """Returns the exit code and the output. `text` is the input."""
        process = self.spawn(command)
        try:
            output, _ = process.communicate(text, timeout=DEADLINE_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            raise GuestError(f"{self.name}# {command}\ndid not finish within {DEADLINE_SECONDS} s") from None
        return process.returncode, output

    def do(self, command: str, text: str = "") -> str:
        code, output = self.run(command, text)
        if code != 0:
            raise GuestError(f"{self.name}# {command}\nexited with {code}:\n{output}")
        return output

    def await_success(self, command: str) -> None:
        def succeeds() -> bool:
            if not self.is_on():
                raise GuestError(f"{self.name} was turned off before this succeeded: {command}")
            return self.run(command)[0] == 0
        wait_until(succeeds, f"{self.name}# {command}")
