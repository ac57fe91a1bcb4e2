"""Configures, starts, queries and stops the daemons of one cluster."""

import errno
import glob
import json
import os
import random
import shutil
import signal
import socket
import sys
import tempfile
import uuid

from .configuration import merged, node_configuration, node_entry, read_configuration, write_configuration
from .daemon import NICENESS, Daemon, prefer, print_log
from .programs import BUILD, TODAY, Version, call, run
from .waiting import check, wait_until

from nodes import Relay  # programs.py has put tools/drill on the path.

PORT = 7000  # On a loopback address, node N uses this port plus N.


def _claim_loopback_address():
    """Returns a socket that reserves an address for one cluster, so that the ports of a stopped daemon stay free."""
    while True:
        claim = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        try:
            claim.bind(("127." + ".".join(str(random.SystemRandom().randint(1, 254)) for _ in range(3)), PORT))
            return claim
        except OSError as error:
            claim.close()
            if error.errno != errno.EADDRINUSE:
                raise


class Cluster:
    """Daemons in a temporary folder, where node N has N.toml, N.state, N.sock and N.log. Use it in a `with`.

    The `with` starts nodes 1 to `count`, and waits until they grant locks. With a count of 0 the test adds nodes itself.
    The end of the `with` stops all daemons and removes the folder, unless RINGLOCK_KEEP is set. After an exception it
    prints the end of each *.log file in the folder.

    settings  Additions to each node's configuration, such as {"timing": {"lease_ms": 500}}.
    networks  Networks on which each daemon gets a host of its own. Without them, all share a loopback address.
    relayed   Whether the nodes reach each other through the fault relay (tools/relay), which is then `relay`.
    key       A key file to use instead of a new one.
    build     The build folder whose programs are used."""

    def __init__(self, count=0, settings=None, networks=None, relayed=False, key=None, build=BUILD):
        self.build = build
        self.programs = TODAY if build == BUILD else Version(build, build=build)
        check(os.path.exists(self.programs.lockd), f"{self.programs.lockd} does not exist; run tools/build")
        self.keep = bool(os.environ.get("RINGLOCK_KEEP"))
        self.count = count
        self.settings = merged({"cluster": {"name": "local", "uuid": str(uuid.uuid4())}}, settings or {})
        self.networks = networks
        self.relayed = relayed
        self.relay = None
        self.key = key
        self.parent = None  # The temporary folder. Tests can put their own files here.
        self.daemons = {}  # The latest Daemon of each node that has been started.
        self.versions = {}  # The Version of each node that does not run the programs of the build.

    def __enter__(self):
        self._claim = _claim_loopback_address()
        self.parent = tempfile.mkdtemp(prefix="ringlock-")
        self.folder = os.path.join(self.parent, "cluster")
        try:
            os.mkdir(self.folder)
            self.set_up()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is not None:
                self.print_logs()
            self.tear_down()
        finally:
            self._claim.close()
            if not self.keep:
                shutil.rmtree(self.parent, ignore_errors=True)

    def set_up(self):
        """A subclass can extend this. If it fails, tear_down() is still called."""
        if self.key:
            os.chmod(shutil.copy(self.key, self.path("key")), 0o600)
        else:
            call(self.programs.lockctl, "keygen", self.path("key"))
        nodes = range(1, self.count + 1)
        if self.relayed:
            self.relay = Relay(self.build, self.path("relay.sock"), {node: self.address(node) for node in nodes},
                               own_session=True)
            # The relay carries the datagrams of all daemons, so it needs as much processor time as all of them.
            prefer(self.relay.process.pid, NICENESS)
        self.found(nodes)

    def tear_down(self):
        # The files are about to be removed, so an orderly stop would only cost time.
        for node in self.daemons:
            self.daemons[node].stop(signal.SIGKILL)
        if self.relay:
            self.relay.end()

    def print_logs(self):
        for path in sorted(glob.glob(os.path.join(glob.escape(self.folder), "*.log"))):
            print_log(path)
        if self.keep:
            print(f"The files of the cluster are kept in {self.folder}", file=sys.stderr)

    # Files and addresses

    @property
    def nodes(self):
        """The nodes that have been started at some time."""
        return sorted(self.daemons)

    def path(self, name):
        return os.path.join(self.folder, name)

    def config(self, node):
        return self.path(f"{node}.toml")

    def socket(self, node):
        return self.path(f"{node}.sock")

    def state(self, node):
        return self.path(f"{node}.state")

    def endpoint(self, node):
        """The host and port at which the node listens for other nodes."""
        return (self.networks.address(node), PORT) if self.networks else (self._claim.getsockname()[0], PORT + node)

    def address(self, node):
        return "%s:%d" % self.endpoint(node)

    def open_to_users(self):
        """Lets other users reach the folder. The modes of the sockets still apply."""
        for folder in (self.parent, self.folder):
            os.chmod(folder, 0o755)

    def log(self, node):
        return self.daemons[node].log()

    def pid(self, node):
        return self.daemons[node].pid

    # Configuration

    def entry(self, node, seen_by):
        """The [[node]] entry of `node` in the configuration of `seen_by`."""
        return node_entry(node, self.relay.links[seen_by, node] if self.relay and node != seen_by else self.address(node))

    def write(self, node, listed, votes=None):
        """Writes a new configuration that lists these nodes. `votes` has the votes of nodes that do not have one."""
        entries = [merged(self.entry(other, node), {"votes": (votes or {}).get(other)}) for other in listed]
        write_configuration(self.config(node), node_configuration(node, entries, self.settings))

    def configure(self, node, changes):
        """Changes the node's configuration file as merged() does. The daemon sees that after a restart or a SIGHUP."""
        write_configuration(self.config(node), merged(read_configuration(self.config(node)), changes))

    def init(self, node, *options):
        version = self.version(node)
        return call(version.lockd, "init", *options, "--config", self.config(node), env=version.environment)

    def found(self, nodes, *options, fresh=True):
        """Creates a cluster of these nodes, and waits until it grants locks. Unless it is `fresh`, that takes a lease."""
        for node in nodes:
            self.write(node, nodes)
            self.init(node, *options, *(["--fresh"] if fresh else []))
        for node in nodes:
            self.spawn(node)
        self.await_service(nodes)

    # Processes

    def version(self, node):
        return self.versions.get(node, self.programs)

    def command(self, node):
        return [self.version(node).lockd, "--config", self.config(node)]

    def environment(self, node):
        return self.version(node).environment

    def is_running(self, node):
        return node in self.daemons and self.daemons[node].is_running()

    def spawn(self, node, links=None, last_octet=None, **options):
        """Starts the daemon, and does not wait for it. The arguments are those of Networks.add_host() and of Popen."""
        check(not self.is_running(node), f"node {node} is already running")
        if self.networks:
            self.networks.add_host(node, links, last_octet)
        prefix = self.networks.on_host(node) if self.networks else []
        self.daemons[node] = Daemon([*prefix, *self.command(node)], self.path(f"{node}.log"), env=self.environment(node),
                                    **options)

    def start(self, *nodes):
        """Starts these daemons. Waits until they grant locks if most nodes are running, and otherwise until they answer."""
        for node in nodes:
            self.spawn(node)
        if 2 * sum(map(self.is_running, self.nodes)) > len(self.nodes):
            self.await_service(nodes)
            return
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.ask(node, "status"), f"node {node} answers")

    def stop(self, node, how=signal.SIGTERM):
        """Sends the signal, waits for the exit, and returns the exit code."""
        code = self.daemons[node].stop(how)
        if self.networks:
            self.networks.remove_host(node)
        return code

    def kill(self, *nodes):
        for node in nodes:
            check(self.is_running(node), f"node {node} has already exited with {self.daemons[node].returncode}")
            self.stop(node, signal.SIGKILL)

    def pause(self, node):
        self.daemons[node].send_signal(signal.SIGSTOP)

    def resume(self, node):
        self.daemons[node].send_signal(signal.SIGCONT)

    def restart_with(self, changes):
        """Kills all daemons, changes their configurations, and waits until they grant locks again."""
        self.kill(*self.nodes)
        for node in self.nodes:
            self.configure(node, changes)
        self.start(*self.nodes)

    # Queries

    def lockctl(self, node, *arguments, **options):
        return run(self.programs.lockctl, "--socket", self.socket(node), *arguments, **options)

    def ask(self, node, *question):
        """The JSON answer of lockctl, or None if lockctl fails."""
        answer = self.lockctl(node, "--json", *question)
        return json.loads(answer.stdout) if answer.returncode == 0 else None

    def answer(self, node, *question):
        """The JSON answer of lockctl, which must succeed."""
        return json.loads(call(self.programs.lockctl, "--socket", self.socket(node), "--json", *question))

    def status(self, node):
        return self.answer(node, "status")

    def counter(self, node, name):
        return self.status(node)["counters"][name]

    def serves(self, node):
        """Whether the node is in the primary component, and does not have to wait for old leases."""
        status = self.ask(node, "status")
        return status is not None and status["primary"] and status["state"] == "active"

    def await_service(self, nodes):
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.serves(node), f"node {node} grants locks")

    def await_log(self, node, *parts):
        self.daemons[node].await_log(*parts)

    def check_well(self):
        """Checks that all daemons are still running, and waits until they are in the primary component."""
        for node in self.nodes:
            check(self.is_running(node), f"node {node} has exited with {self.daemons[node].returncode}")
            wait_until(lambda: self.status(node)["primary"], f"node {node} is in the primary component")
