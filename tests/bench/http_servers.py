"""The servers of the HTTP rows. With TLS, every system checks P-256 certificates on both sides."""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Iterator
from typing import NamedTuple

from lock_peers import CERTIFICATES, SYSTEMS, DirectEtcd, DirectRedis, DirectRinglock, TlsEtcd, TlsRedis, addresses
from peer_runs import TMPFS

import harness as h
from local_cluster.configuration import LONG_LEASES, new_cluster
from lock_api import TOKENS, LockWeb, tls_options
from nodes import Nodes

TRANSPORTS = ("plain", "tls")


class WebRinglock(DirectRinglock):
    """A cluster with the settings of `lockctl setup`, and a lockd-web on each node."""

    settings = h.merged(new_cluster("bench"), LONG_LEASES)

    def web_options(self) -> tuple[str, ...]:
        return ()

    def __enter__(self) -> "WebRinglock":
        self.webs: dict[int, LockWeb] = {}
        super().__enter__()
        try:
            options = self.web_options()
            for node in self.ids:
                web = self.webs[node] = LockWeb(self.folder, self.address(node), *options, build=self.build)
                restore_priority(web.process.pid)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        for web in self.webs.values():
            web.process.end()
        super().__exit__(*error)

    def client_address(self, node: int) -> str:
        return self.webs[node].address


class TlsWebRinglock(WebRinglock):
    def web_options(self) -> tuple[str, ...]:
        folder = os.path.join(self.folder, CERTIFICATES)
        os.mkdir(folder)
        options = tls_options(folder)
        shutil.copy(f"{folder}/ca.pem", f"{folder}/authority.pem")
        return options


KINDS = {"ringlock": (WebRinglock, TlsWebRinglock), "etcd-tmpfs": (DirectEtcd, TlsEtcd), "redlock": (DirectRedis, TlsRedis)}


def restore_priority(pid: int) -> None:
    """The harness raises the priority of its daemons, which would favour them in a comparison."""
    h.prefer(pid, session_niceness=0)
    for thread in os.listdir(f"/proc/{pid}/task"):
        os.setpriority(os.PRIO_PROCESS, int(thread), os.getpriority(os.PRIO_PROCESS, 0))


class Servers(NamedTuple):
    nodes: Nodes
    urls: list[str]  # The leader comes first, if the system has one.
    certificates: str  # This folder is "" without TLS.

    def client_environment(self) -> dict[str, str]:
        return os.environ | {"LOAD_CERTIFICATES": self.certificates,
                             "RINGLOCK_TOKEN": "" if self.certificates else TOKENS["alice"]}


@contextlib.contextmanager
def serving(name: str, transport: str, build: str) -> Iterator[Servers]:
    tls = transport == "tls"
    scheme = ("redis" if name == "redlock" else "http") + ("s" if tls else "")
    with tempfile.TemporaryDirectory(prefix="ringlock-peers-", dir=TMPFS) as folder:
        with KINDS[name][tls](build, folder, 3, "default", 1) as nodes:
            urls = [f"{scheme}://{address.partition(',')[0]}" for address in addresses(SYSTEMS[name], nodes)]
            yield Servers(nodes, urls, os.path.join(folder, CERTIFICATES) if tls else "")
