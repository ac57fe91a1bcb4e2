"""The isolated network of a chaos test. Each node has a network namespace with one interface, attached to the same bridge as
the fault relay. An interface can be removed and restored."""

import itertools
import os
import shutil
import subprocess
import sys

NETWORK = "198.18"  # For tests of networks (RFC 2544), and only in namespaces here.
RELAY = 254  # The end of its address.
PORT = 5500


class Interfaces:
    """Only within a namespace of one's own (enter). Several can be side by side there."""

    numbers = itertools.count(1)

    def __init__(self, nodes: list[int]) -> None:
        self.number = next(self.numbers)
        self.bridge = f"drill{self.number}"
        self.keepers: dict[int, subprocess.Popen[bytes]] = {}  # A namespace is there as long as a process in it.
        call("ip", "link", "add", self.bridge, "type", "bridge")
        call("ip", "addr", "add", f"{self.relay}/24", "dev", self.bridge)
        call("ip", "link", "set", self.bridge, "up")
        for node in nodes:
            self.add(node)

    @property
    def relay(self) -> str:
        return self.host(RELAY)

    def host(self, node: int) -> str:
        return f"{NETWORK}.{self.number}.{node}"

    def address(self, node: int) -> str:
        return f"{self.host(node)}:{PORT}"

    def port(self, node: int) -> str:
        return f"{self.bridge}.{node}"

    def add(self, node: int) -> None:
        # It says when it is in its namespace, and ends with the drill, however that ends.
        keeper = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE)
        self.keepers[node] = keeper
        assert keeper.stdout is not None
        keeper.stdout.readline()
        port = self.port(node)
        call("ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", str(keeper.pid))
        call("ip", "link", "set", port, "master", self.bridge, "up")
        self.give_address(node)
        call(*self.within(node), "ip", "link", "set", "eth0", "up")

    def within(self, node: int) -> list[str]:
        """What stands before a command that is to run on the machine of this node."""
        return ["nsenter", f"--net=/proc/{self.keepers[node].pid}/ns/net"]

    def give_address(self, node: int) -> None:
        call(*self.within(node), "ip", "addr", "add", f"{self.host(node)}/24", "dev", "eth0")

    def take(self, node: int, address_too: bool) -> None:
        """The interface is there no more for whoever sends; and nobody has the address, if that goes too."""
        call(*self.within(node), "ip", "link", "set", "eth0", "down")
        if address_too:
            call(*self.within(node), "ip", "addr", "flush", "dev", "eth0")

    def give_back(self, node: int, address_too: bool) -> None:
        if address_too:
            self.give_address(node)
        call(*self.within(node), "ip", "link", "set", "eth0", "up")

    def cut(self, node: int) -> None:
        """Its cable is pulled at the other end: the interface knows nothing of it, and nothing arrives."""
        call("ip", "link", "set", self.port(node), "nomaster")

    def end(self) -> None:
        for keeper in self.keepers.values():
            keeper.communicate()  # Its end of input is its end.
        call("ip", "link", "delete", self.bridge)


INSIDE = "RINGLOCK_INSIDE_NAMESPACE"
BY_ROOT, BY_ANYBODY = "-nm", "-rnm"  # Options of unshare. In the second one there is no user but its root.


def call(*command: str) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)


def enter() -> bool:
    """The program begins anew in a namespace, unless it is in one already. False where it can have none."""
    if os.environ.get(INSIDE):
        call("ip", "link", "set", "lo", "up")
        return True
    if not all(shutil.which(tool) for tool in ("ip", "unshare", "nsenter")):
        return False
    for how in (BY_ROOT, BY_ANYBODY):
        probe = ["unshare", how, "sh", "-c", "ip link add probe type bridge && unshare -n true"]
        if subprocess.run(probe, check=False, stderr=subprocess.DEVNULL).returncode == 0:
            os.execvpe("unshare", ["unshare", how, sys.executable, os.path.abspath(sys.argv[0])] + sys.argv[1:],
                       {**os.environ, INSIDE: "1"})
    return False
