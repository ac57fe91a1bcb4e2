"""Systems with groups that are measured beside each other, each with a daemon in every namespace of a network."""

import os
import re
import signal
import tempfile

from baseline import with_library
from evs_crew import Crew, resident_megabytes
from local_cluster.configuration import merged, new_cluster
from local_cluster.daemon import Daemon
from local_cluster.folder import ClusterFolder
from local_cluster.programs import call


class System:
    """Started in a network, and ended, with `with`. A setting is how the daemons are configured and how its programs
    send: as much as the daemon takes, or with a window of own messages under way."""

    def __init__(self, build, network):
        self.build = build
        self.network = network
        self.scratch = tempfile.TemporaryDirectory(prefix="evs-bench-")
        self.folder = self.scratch.name
        self.daemons = []

    @property
    def nodes(self):
        return range(1, len(self.network.namespaces) + 1)

    def __enter__(self):
        try:
            self.prepare()
            for node in self.nodes:
                self.daemons.append(self.start(node))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for daemon in self.daemons:
            daemon.send_signal(signal.SIGKILL)
            daemon.wait()
        self.scratch.cleanup()

    def spawn(self, node, *command):
        return Daemon(self.network.command(self.network.namespaces[node - 1], *command),
                      os.path.join(self.folder, f"{node}.log"), preferred=False, start_new_session=False)

    def crew(self):
        return Crew([self.network.command(self.network.namespaces[node - 1], *self.member(node, len(self.nodes)))
                     for node in self.nodes], os.path.join(self.folder, "crew.log"))

    def resident_megabytes(self):
        return max(resident_megabytes(daemon.pid) for daemon in self.daemons)


class Ringlock(System):
    """Ours, with its default encryption."""

    name = "ringlock"

    def __init__(self, build, network, multicast=False, offload=True, release=None):
        super().__init__(build, network)
        self.multicast = multicast
        self.offload = offload
        self.cluster = ClusterFolder(self.folder, build)
        self.release = release
        if release:
            self.cluster.versions = dict.fromkeys(self.nodes, release)

    def prepare(self):
        settings = {"cluster": {"multicast": "239.192.0.1:5501" if self.multicast else None},
                    "network": {"offload": self.offload}}
        self.cluster.create_files(self.nodes, lambda node, _: f"{self.network.address(node)}:5500",
                                  merged(new_cluster("bench"), settings))

    def start(self, node):
        return self.spawn(node, *self.cluster.command(node))

    def member(self, node, count):
        program = os.path.join(self.build, "tests", "bench", "evs_load_shared")
        return [*with_library(self.release, program), os.path.join(self.folder, f"{node}.sock"), str(count)]


class RinglockByCpg(Ringlock):
    """With the program that is made for corosync: it finds our libcpg instead of corosync's."""

    name = "ringlock by libcpg"

    def member(self, node, count):
        return ["env", f"LD_LIBRARY_PATH={self.build}/liblock/corosync", f"LOCKD_SOCKET={self.folder}/{node}.sock",
                os.path.join(self.build, "tests", "bench", "evs_load_corosync"), "-", str(count)]


class Corosync(System):
    """Debian's, over knet, encrypted; or over udpu, in the clear."""

    def __init__(self, build, network, realtime=True, clear=False):
        super().__init__(build, network)
        self.realtime = realtime
        self.clear = clear

    @staticmethod
    def version() -> str:
        return re.findall(r"\d+\.[\d.]+", call("corosync", "-v"))[0]

    @property
    def name(self):
        return "corosync" + (" clear" if self.clear else "") + ("" if self.realtime else " sched_rr: no")

    def prepare(self):
        with open(os.path.join(self.folder, "authkey"), "wb") as file:
            file.write(os.urandom(256))
        crypto = "transport: udpu" if self.clear else (
            f"transport: knet\n crypto_cipher: aes256\n crypto_hash: sha256\n keyfile: {self.folder}/authkey")
        nodes = "".join(f" node {{\n  ring0_addr: {self.network.address(node)}\n  nodeid: {node}\n  name: n{node}\n }}\n"
                        for node in self.nodes)
        for node in self.nodes:
            with open(os.path.join(self.folder, f"{node}.conf"), "w", encoding="utf-8") as file:
                file.write(f"totem {{\n version: 2\n cluster_name: bench\n {crypto}\n}}\nnodelist {{\n{nodes}}}\n"
                           f"system {{\n sched_rr: {'yes' if self.realtime else 'no'}\n}}\n"
                           f"logging {{\n to_stderr: no\n to_logfile: yes\n logfile: {self.folder}/{node}.corosync.log\n}}\n")

    def start(self, node):
        # Each with folders of its own in place of those that are compiled in.
        places = " && ".join(f"mount -t tmpfs tmpfs {place}" for place in ("/run", "/var/lib/corosync"))
        return self.spawn(node, "unshare", "--mount", "sh", "-c",
                          f"{places} && exec corosync -f -c {self.folder}/{node}.conf")

    def member(self, node, count):
        return [os.path.join(self.build, "tests", "bench", "evs_load_corosync"), "-", str(count)]
