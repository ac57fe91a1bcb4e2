"""Configures, starts, queries and stops the daemons of one cluster."""

import glob
import os
import shutil
import signal
import sys
import tempfile
from typing import Any, Iterable, Sequence

from .addresses import PORT, claim_loopback_address
from .configuration import Table, merged, new_cluster, node_configuration, node_entry, write_configuration
from .daemon import NICENESS, Daemon, prefer, print_log
from .folder import ClusterFolder
from .networks import Networks
from .programs import BUILD
from .relay import Relay
from .waiting import check, wait_until


class Cluster(ClusterFolder):
    """Daemons in a temporary folder. Use it in a `with`.

    The `with` starts nodes 1 to `count`, and waits until they grant locks. With a count of 0 the test adds nodes itself.
    The end of the `with` stops all daemons and removes the folder, unless RINGLOCK_KEEP is set. After an exception it
    prints the end of each *.log file in the folder.

    settings  Additions to each node's configuration, such as {"timing": {"lease_ms": 500}}.
    networks  Networks on which each daemon gets a host of its own. Without them, all share a loopback address.
    relayed   Whether the nodes reach each other through the fault relay (tools/relay), which is then `relay`.
    key       A key file to use instead of a new one.
    build     The build folder whose programs are used."""

    def __init__(self, count: int = 0, settings: Table | None = None, networks: Networks | None = None, relayed: bool = False,
                 key: str | None = None, build: str = BUILD) -> None:
        super().__init__("", build)  # The `with` creates the folder.
        check(os.path.exists(self.programs.lockd), f"{self.programs.lockd} does not exist; run tools/build")
        self.keep = bool(os.environ.get("RINGLOCK_KEEP"))
        self.count = count
        self.settings = merged(new_cluster("local"), settings or {})
        self.networks = networks
        self.relayed = relayed
        self.relay: Relay | None = None
        self.key = key
        self.parent = ""  # The temporary folder. Tests can put their own files here.
        self.daemons: dict[int, Daemon] = {}  # The latest Daemon of each node that has been started.

    def __enter__(self) -> "Cluster":
        self._claim = claim_loopback_address(self.count)
        self.parent = tempfile.mkdtemp(prefix="ringlock-")
        self.folder = os.path.join(self.parent, "cluster")
        try:
            os.mkdir(self.folder)
            self.set_up()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        try:
            if kind is not None:
                self.print_logs()
            self.tear_down()
        finally:
            self._claim.close()
            if not self.keep:
                shutil.rmtree(self.parent, ignore_errors=True)

    def set_up(self) -> None:
        """A subclass can extend this. If it fails, tear_down() is still called."""
        if self.key:
            os.chmod(shutil.copy(self.key, self.path("key")), 0o600)
        else:
            self.create_key()
        nodes = range(1, self.count + 1)
        if self.relayed:
            self.relay = Relay(self.build, self.path("relay.sock"), {node: self.address(node) for node in nodes},
                               own_session=True)
            # The relay carries the datagrams of all daemons, so it needs as much processor time as all of them.
            prefer(self.relay.process.pid, NICENESS)
        self.found(nodes)

    def tear_down(self) -> None:
        # The files are about to be removed, so an orderly stop would only cost time.
        for node in self.daemons:
            self.daemons[node].stop(signal.SIGKILL)
        if self.relay:
            self.relay.end()

    def print_logs(self) -> None:
        for path in sorted(glob.glob(os.path.join(glob.escape(self.folder), "*.log"))):
            print_log(path)
        if self.keep:
            print(f"The files of the cluster are kept in {self.folder}", file=sys.stderr)

    # Files and addresses

    @property
    def nodes(self) -> list[int]:
        """The nodes that have been started at some time."""
        return sorted(self.daemons)

    def endpoint(self, node: int) -> tuple[str, int]:
        """The host and port at which the node listens for other nodes."""
        return (self.networks.address(node), PORT) if self.networks else (self._claim.getsockname()[0], PORT + node)

    def address(self, node: int) -> str:
        return "%s:%d" % self.endpoint(node)

    def open_to_users(self) -> None:
        """Lets other users reach the folder. The modes of the sockets still apply."""
        for folder in (self.parent, self.folder):
            os.chmod(folder, 0o755)

    def log(self, node: int) -> str:
        return self.daemons[node].log()

    def pid(self, node: int) -> int:
        return self.daemons[node].pid

    # Configuration

    def entry(self, node: int, seen_by: int) -> Table:
        """The [[node]] entry of `node` in the configuration of `seen_by`."""
        return node_entry(node, self.relay.links[seen_by, node] if self.relay and node != seen_by else self.address(node))

    def write(self, node: int, listed: Iterable[int], votes: dict[int, int] | None = None) -> None:
        """Writes a new configuration that lists these nodes. `votes` has the votes of nodes that do not have one."""
        entries = [merged(self.entry(other, node), {"votes": (votes or {}).get(other)}) for other in listed]
        write_configuration(self.config(node), node_configuration(node, entries, self.settings))

    def found(self, nodes: Sequence[int], *options: str, fresh: bool = True) -> None:
        """Creates a cluster of these nodes, and waits until it grants locks. Unless it is `fresh`, that takes a lease."""
        for node in nodes:
            self.write(node, nodes)
            self.init(node, *options, *(["--fresh"] if fresh else []))
        for node in nodes:
            self.spawn(node)
        self.await_service(nodes)

    # Processes

    def is_running(self, node: int) -> bool:
        return node in self.daemons and self.daemons[node].is_running()

    def spawn(self, node: int, links: Iterable[int] | None = None, last_octet: int | None = None, **options: Any) -> None:
        """Starts the daemon, and does not wait for it. The arguments are those of Networks.add_host() and of Popen."""
        check(not self.is_running(node), f"node {node} is already running")
        if self.networks:
            self.networks.add_host(node, links, last_octet)
        prefix = self.networks.on_host(node) if self.networks else []
        self.daemons[node] = Daemon([*prefix, *self.command(node)], self.path(f"{node}.log"), env=self.environment(node),
                                    **options)

    def start(self, *nodes: int) -> None:
        """Starts these daemons. Waits until they grant locks if most nodes are running, and otherwise until they answer."""
        for node in nodes:
            self.spawn(node)
        if 2 * sum(map(self.is_running, self.nodes)) > len(self.nodes):
            self.await_service(nodes)
            return
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.ask(node, "status") is not None, f"node {node} answers")

    def stop(self, node: int, how: int = signal.SIGTERM) -> int:
        """Sends the signal, waits for the exit, and returns the exit code."""
        code = self.daemons[node].stop(how)
        if self.networks:
            self.networks.remove_host(node)
        return code

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            check(self.is_running(node), f"node {node} has already exited with {self.daemons[node].returncode}")
            self.stop(node, signal.SIGKILL)

    def pause(self, node: int) -> None:
        self.daemons[node].send_signal(signal.SIGSTOP)

    def resume(self, node: int) -> None:
        self.daemons[node].send_signal(signal.SIGCONT)

    def restart_with(self, changes: Table) -> None:
        """Kills all daemons, changes their configurations, and waits until they grant locks again."""
        self.kill(*self.nodes)
        for node in self.nodes:
            self.configure(node, changes)
        self.start(*self.nodes)

    # Waiting

    def await_service(self, nodes: Iterable[int]) -> None:
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.serves(node), f"node {node} grants locks")

    def await_log(self, node: int, *parts: str) -> None:
        self.daemons[node].await_log(*parts)

    def check_well(self) -> None:
        """Checks that all daemons are still running, and waits until they are in the primary component."""
        for node in self.nodes:
            check(self.is_running(node), f"node {node} has exited with {self.daemons[node].returncode}")
            wait_until(lambda: bool(self.status(node)["primary"]), f"node {node} is in the primary component")
