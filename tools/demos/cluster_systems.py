"""The cluster stacks that Pacemaker can run on, with the node configuration and start command of each."""

import json
import os
import shutil
import subprocess

from harmless_node import Failure, HarmlessNode
from local_cluster.configuration import as_toml, new_cluster, node_configuration, node_entry
from local_cluster.programs import BUILD, LOCKCTL, LOCKD


class ClusterSystem:
    """Made once for all nodes of a cluster."""

    title: str
    log: str  # On each node.

    def __init__(self, token_ms: int | None = None) -> None:
        self.token_ms = token_ms  # Without it, the system has its default time-outs.

    def why_not(self) -> str:
        """What is missing to run it, in words; nothing if nothing is."""
        return ""

    def start(self, node: HarmlessNode, nodes: list[HarmlessNode]) -> None:
        raise NotImplementedError

    def is_complete(self, node: HarmlessNode, count: int) -> bool:
        """Whether this node sees a cluster of so many, with quorum."""
        raise NotImplementedError


class Corosync(ClusterSystem):
    """Debian's, encrypted."""

    title = "corosync"
    log = "/run/corosync.log"
    config = "/run/corosync.conf"

    def __init__(self, token_ms: int | None = None) -> None:
        super().__init__(token_ms)
        self.key = os.urandom(256)

    def why_not(self) -> str:
        return "" if shutil.which("corosync") else "corosync is not in PATH; run tools/install-deps --against pacemaker"

    def start(self, node: HarmlessNode, nodes: list[HarmlessNode]) -> None:
        node.write("/run/authkey", self.key)
        members = "".join(f" node {{\n  nodeid: {each.number}\n  name: {each.name}\n  ring0_addr: {each.address}\n }}\n"
                          for each in nodes)
        timing = f" token: {self.token_ms}\n token_coefficient: 0\n" if self.token_ms else ""
        node.write(self.config, (
            "totem {\n version: 2\n cluster_name: demo\n transport: knet\n crypto_cipher: aes256\n crypto_hash: sha256\n"
            f"{timing} keyfile: /run/authkey\n}}\nnodelist {{\n{members}}}\nquorum {{\n provider: corosync_votequorum\n}}\n"
            f"logging {{\n to_stderr: no\n to_syslog: no\n to_logfile: yes\n logfile: {self.log}\n timestamp: hires\n}}\n"))
        node.do("mount", "-t", "tmpfs", "tmpfs", "/var/lib/corosync")
        node.start("/run/corosync.out", "corosync", "-f", "-c", self.config)

    def is_complete(self, node: HarmlessNode, count: int) -> bool:
        asked = subprocess.run(node.within("corosync-quorumtool", "-s"), capture_output=True, text=True, check=False)
        answer = dict(line.split(":", 1) for line in asked.stdout.splitlines() if ":" in line)
        return answer.get("Quorate", "").strip() == "Yes" and answer.get("Nodes", "").strip() == str(count)


class Ringlock(ClusterSystem):
    """lockd, and the libraries that programs made for corosync find in the place of corosync's."""

    title = "Ringlock"
    log = "/run/lockd.log"
    config = "/run/lockd.toml"
    libraries = os.path.join(BUILD, "liblock", "corosync")

    def __init__(self, token_ms: int | None = None) -> None:
        super().__init__(token_ms)
        # The socket has its default path, and is open to all because most of Pacemaker's daemons do not run as root.
        self.settings = {**new_cluster("demo"), "key_file": "/run/key", "state_dir": "/run/state",
                         "socket": None, "socket_mode": "0666",
                         "timing": {"token_timeout_ms": token_ms, "lease_ms": 7 * token_ms} if token_ms else None}
        self.key = b""  # As the first node makes it.

    def why_not(self) -> str:
        if not os.path.exists(os.path.join(self.libraries, "libcpg.so.4")):
            return f"there is no libcpg.so.4 in {self.libraries}; run tools/build"
        return ""

    def start(self, node: HarmlessNode, nodes: list[HarmlessNode]) -> None:
        if not self.key:
            node.do(LOCKCTL, "keygen", "/run/key")
            with open(node.path("/run/key"), "rb") as file:
                self.key = file.read()
        node.write("/run/key", self.key)
        os.chmod(node.path("/run/key"), 0o600)
        entries = [node_entry(each.number, f"{each.address}:5500") for each in nodes]
        node.write(self.config, as_toml(node_configuration(node.number, entries, self.settings)))
        self.put_libraries(node)
        os.mkdir(node.path("/run/lockd"))
        node.do(LOCKD, "init", "--fresh", "--config", self.config)
        # corosync gives itself the processor before others, too. All nodes share those of one machine.
        node.start(self.log, "nice", "-n", "-10", LOCKD, "--config", self.config)

    def put_libraries(self, node: HarmlessNode) -> None:
        """As an administrator does for all programs of a machine (docs/tutorials/drop-ins.md). They are copied, because only
        root may be able to read the folder of the build."""
        os.mkdir(node.path("/run/ringlock"))
        for folder in (self.libraries, os.path.dirname(self.libraries)):
            for name in os.listdir(folder):
                if ".so." in name:
                    shutil.copy(os.path.join(folder, name), node.path("/run/ringlock"))
        node.write("/run/ld.so.conf", "/run/ringlock\ninclude /etc/ld.so.conf\n")
        node.do("ldconfig", "-X", "-f", "/run/ld.so.conf", "-C", "/run/ld.so.cache")
        node.do("mount", "--bind", "/run/ld.so.cache", "/etc/ld.so.cache")
        found = node.do("ldconfig", "-p").split("libcpg.so.4", 1)[-1].splitlines()[0]
        if "/run/ringlock/" not in found:
            raise Failure(f"{node.name}: programs would load a different libcpg.so.4:{found}")

    def is_complete(self, node: HarmlessNode, count: int) -> bool:
        asked = subprocess.run(node.within(LOCKCTL, "--json", "status"), capture_output=True, text=True, check=False)
        if asked.returncode != 0:
            return False
        status = json.loads(asked.stdout)
        members = sum(peer["member"] for peer in status["peers"])
        return bool(status["primary"] and members == count)
