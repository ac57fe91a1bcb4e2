"""Simulates hosts on networks that can fail. A network is a bridge, and a host is a network namespace with a port on it."""

import subprocess
from typing import Iterable

from .programs import call
from .waiting import check

PREFIXES = {1: "192.0.2.", 2: "198.51.100."}  # RFC 5737 reserves them for documentation.


def _ip(*commands: str, prefix: Iterable[str] = ()) -> None:
    call(*prefix, "ip", "-batch", "-", input="".join(f"{command}\n" for command in commands))


class Networks:
    """The networks with the numbers `links`. Use it only inside own_namespace(), and in a `with`.

    Network L is the bridge netL. On it, host N has the interface ethL with an address that ends in N."""

    def __init__(self, links: Iterable[int] = (1,)) -> None:
        self.links = tuple(links)
        self.ports: dict[tuple[int, int], str] = {}  # The bridge's end of the cable, by (link, node).
        self.keepers: dict[int, subprocess.Popen[bytes]] = {}  # A namespace exists as long as a process is in it.
        self.mtu = 1500
        self.bridges = [f"{name}{link}" for link in self.links for name in ("net", "apart")]
        _ip(*(f"link add {bridge} up type bridge mcast_snooping 0" for bridge in self.bridges))

    def __enter__(self) -> "Networks":
        return self

    def __exit__(self, *_: object) -> None:
        for node in list(self.keepers):
            self.remove_host(node)
        _ip(*(f"link delete {bridge}" for bridge in self.bridges))

    @staticmethod
    def address(node: int, link: int = 1) -> str:
        return f"{PREFIXES[link]}{node}"

    def add_host(self, node: int, links: Iterable[int] | None = None, last_octet: int | None = None) -> None:
        """Creates the host of a node, on these networks or on all. It replaces the node's earlier host."""
        self.remove_host(node)
        keeper = self.keepers[node] = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        check(keeper.stdout and keeper.stdout.readline(), f"the namespace of node {node} is created")
        octet = last_octet or node
        outside, inside = [], ["link set lo up"]
        for link in self.links if links is None else links:
            port = self.ports[link, node] = f"port{link}.{node}"
            # The host comes back with the same hardware address, so the ARP caches of the others stay valid.
            outside += [f"link add {port} type veth peer name eth{link} address 02:00:00:00:{link:02x}:{octet:02x} "
                        f"netns {keeper.pid}", f"link set {port} master net{link} mtu {self.mtu} up"]
            inside += [f"address add {self.address(octet, link)}/24 dev eth{link}", f"link set eth{link} up"]
        _ip(*outside)
        _ip(*inside, prefix=self.on_host(node))

    def remove_host(self, node: int) -> None:
        if keeper := self.keepers.pop(node, None):
            _ip(*(f"link delete {self.ports.pop((link, node))}" for link in self.links if (link, node) in self.ports))
            keeper.kill()
            keeper.communicate()

    def namespace(self, node: int) -> str:
        """The path of the host's network namespace."""
        return f"/proc/{self.keepers[node].pid}/ns/net"

    def on_host(self, node: int) -> list[str]:
        """The words to put before a command so that it runs on this host."""
        return ["nsenter", f"--net={self.namespace(node)}"]

    def cut(self, link: int, nodes: Iterable[int]) -> None:
        """Pulls the cables of these nodes."""
        _ip(*(f"link set {self.ports[link, node]} down" for node in nodes))

    def part(self, link: int, nodes: Iterable[int]) -> None:
        """Splits the network: these nodes reach each other, and no other node."""
        _ip(*(f"link set {self.ports[link, node]} master apart{link}" for node in nodes))

    def limit_packets(self, mtu: int) -> None:
        """Makes all networks drop larger packets silently, also those of later hosts."""
        self.mtu = mtu
        _ip(*(f"link set {port} mtu {mtu}" for port in self.ports.values()))

    def heal(self) -> None:
        """Undoes cut() and part()."""
        _ip(*(f"link set {port} master net{link} up" for (link, _), port in self.ports.items()))
