"""Guests with two cluster networks, a shared disk and a power switch. The networks are in an isolated namespace."""

import concurrent.futures
import contextlib
import shutil
import socket
import subprocess
import tempfile
import threading
from pathlib import Path
from typing import Iterable

from guest import NETWORKS, Guest, GuestError
from guest_bmc import running_bmc
from guest_image import image, make_disk

JOURNAL_LINES = 60


def on_all(guests: Iterable[Guest], command: str, text: str = "") -> list[str]:
    """Runs a command on these guests at the same time, and returns their outputs."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return [running.result() for running in [pool.submit(guest.do, command, text) for guest in guests]]


class GuestLab:
    """Use it in a `with`, as root. Guest N has the addresses 192.0.2.N and 198.51.100.N.

    `packages` maps names to folders with Debian packages, which the guests find in /packages. With `shares_host`, they can
    read the files of the host."""

    def __init__(self, packages: dict[str, Path], shares_host: bool = False) -> None:
        self._shares_host = shares_host
        self.guests: list[Guest] = []
        self.fenced: list[tuple[int, int]] = []  # Each entry has the guest that asked, and its victim.
        self._packages = packages
        self._power = threading.Lock()
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> "GuestLab":
        with contextlib.ExitStack() as stack:
            self._image = image()
            self._folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ringlock-guests.")))
            # The namespace exists for as long as this process reads its input.
            keeper = stack.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            if keeper.stdout is None or not keeper.stdout.readline():
                raise GuestError("a network namespace cannot be created; run this as root")
            self._keeper = keeper.pid
            self._enter = ["nsenter", f"--net=/proc/{keeper.pid}/ns/net"]
            self._ip(*(f"link add net{net} up type bridge" for net in NETWORKS), "address add 203.0.113.254/24 dev net0")
            self._make_disks()
            self._cleanup = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def _ip(self, *commands: str) -> None:
        subprocess.run([*self._enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)

    def _make_disks(self) -> None:
        with open(self._folder / "shared", "wb") as shared:
            shared.truncate(512 * 1024 * 1024)
        (self._folder / "debs").mkdir()
        for name, source in self._packages.items():
            (self._folder / "debs" / name / "storage").mkdir(parents=True)
            for package in ("ringlock", "ringlock-tools", "ringlock-corosync"):
                found = sorted(source.glob(f"{package}_*.deb"))
                if not found:
                    raise GuestError(f"{source} has no package {package}; tools/package builds it")
                shutil.copy(found[-1], self._folder / "debs" / name)
            # Only the test of lvmlockd installs these, and older versions do not have all of them.
            for package in ("ringlock-fencer", "liblock0", "liblock-compat"):
                for path in sorted(source.glob(f"{package}_*.deb"))[-1:]:
                    shutil.copy(path, self._folder / "debs" / name / "storage")
        make_disk(self._folder / "packages", self._folder / "debs", "512M")

    def attach_host(self, address: str) -> None:
        """Gives the caller this address on the first cluster network. It must be in a network namespace of its own."""
        commands = [f"link add lab up type veth peer name host netns {self._keeper}", f"address add {address}/24 dev lab"]
        subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)
        self._ip("link set host up master net1")

    def boot(self, count: int) -> list[Guest]:
        """Adds so many guests, and returns them once they accept commands."""
        first = len(self.guests) + 1
        added = [Guest(number, self._image, self._folder, self._enter, self._shares_host)
                 for number in range(first, first + count)]
        self.guests += added
        for guest in added:
            self._ip(*(f"tuntap add {guest.name}.{net} mode tap" for net in NETWORKS))
            self.connect(guest, NETWORKS)
            listener = self._cleanup.enter_context(socket.create_server(str(guest.path("power")), family=socket.AF_UNIX))
            self._cleanup.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=self._serve_power_switch, args=(guest, listener), daemon=True).start()
            self._cleanup.callback(guest.cut_power)
            guest.power_on()
        for guest in added:
            guest.await_boot()
        return added

    def _serve_power_switch(self, guest: Guest, listener: socket.socket) -> None:
        """A fenced guest stays off. Of two guests that fence each other, only the first succeeds."""
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            with connection, contextlib.suppress(OSError):
                for line in connection.makefile():
                    with self._power:
                        if guest.is_on():
                            self.guests[int(line) - 1].cut_power()
                            self.fenced.append((guest.number, int(line)))
                    connection.sendall(b"off\n")

    def start_bmc(self, guest: Guest) -> None:
        """Lets the other guests power this one off through IPMI."""
        self._cleanup.enter_context(running_bmc(guest, self._enter))

    def disconnect(self, guest: Guest, networks: Iterable[int] = (1, 2)) -> None:
        self._ip(*(f"link set {guest.name}.{net} nomaster" for net in networks))

    def connect(self, guest: Guest, networks: Iterable[int] = (1, 2)) -> None:
        self._ip(*(f"link set {guest.name}.{net} up master net{net}" for net in networks))

    def journals(self) -> str:
        """The last lines that each guest has logged."""
        return "".join(f"--- {guest.name}\n" + (guest.run(f"journalctl --lines {JOURNAL_LINES}")[1] if guest.is_on()
                                                else guest.path("console").read_text(errors="replace")[-2000:])
                       for guest in self.guests)
