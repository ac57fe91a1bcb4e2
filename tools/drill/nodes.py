"""The nodes of a drill: daemons as children of this process, with the fault relay between them. What the daemons are, a
class of each system says (ringlock_nodes.py, etcd.py, redlock.py)."""

import os
import signal
import subprocess

from local_cluster.daemon import Daemon, end_of_log, prefer
from local_cluster.relay import Relay
from local_cluster.waiting import Failure, check, poll

START_SECONDS = 60
END_SECONDS = 10
LINES_TOLD = 20


def wait_until(condition, what, seconds=START_SECONDS):
    check(poll(condition, seconds), f"timed out after {seconds} s waiting for {what}")


class Nodes:
    """Daemons 1 to `count`. Use it as a context: at its end nothing of it runs. A system has to say:

      prepare()         what is there before the daemons are started, start_relay() among it
      command(node)     what starts a daemon; environment(node), if it needs one
      address(node)     where a client of this node connects
      answers(node)     whether the daemon, which runs, serves its clients
    """

    tcp = False  # Whether the nodes talk over connections, or by datagrams.
    first_service = "all nodes to become ready"
    preferred = False  # Whether the daemons get the processor before their clients.
    members = None  # What changes the members of the cluster, where that is possible.
    outside = None  # A machine that is no node, where the system has such.
    interfaces = None  # Of each node its own (interfaces.py), where the drill has a network of its own.
    forwarded = False  # Whether the links of that machine go through forwarders, so that they can be reset.

    def __init__(self, build, folder, count, seed):
        self.build = build
        self.folder = folder
        self.ids = list(range(1, count + 1))
        self.seed = seed
        self.processes = {}
        self.paused = set()
        self.stopping = set()  # Those that were asked to stop, and have not been started since.
        self.groups = None  # Of a partition that stands.
        self.relay = None

    def start_relay(self, own, listen="127.0.0.1"):
        """Between the addresses at which the daemons themselves listen for each other, {id: "HOST:PORT"}."""
        self.relay = Relay(self.build, os.path.join(self.folder, "relay.sock"), own, self.seed, self.tcp, listen)
        if self.preferred:
            prefer(self.relay.process.pid)

    def environment(self, _node):
        return None  # As it is.

    def client_address(self, node):
        """Where clients connect, if that is not where the node is asked how it is."""
        return self.address(node)

    def __enter__(self):
        try:
            self.prepare()
            for node in self.ids:
                self.start(node)
            wait_until(self.all_serve, self.first_service)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in self.ids:
            self.resume(node)
            if node in self.processes:
                self.processes[node].terminate()
        for process in self.processes.values():
            try:
                process.wait(END_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        if self.relay is not None:
            self.relay.end()

    # ---- What can happen to them ----

    def runs(self, node):
        return node in self.processes and self.processes[node].poll() is None

    def has_started(self, node):
        return self.runs(node)

    def start(self, node):
        if node in self.stopping:
            self.processes[node].wait(START_SECONDS)
            self.check_alive()
            self.stopping.discard(node)
        self.processes[node] = Daemon(self.command(node), os.path.join(self.folder, f"{node}.log"), preferred=False,
                                      env=self.environment(node), start_new_session=False)
        if self.preferred:
            prefer(self.processes[node].pid)

    def kill(self, node):
        self.paused.discard(node)
        self.processes[node].kill()
        self.processes[node].wait()

    def ask_to_stop(self, node):
        """An orderly stop, as in an update. The next start waits for its end."""
        self.stopping.add(node)
        self.processes[node].terminate()

    def pause(self, node):
        self.paused.add(node)
        self.processes[node].send_signal(signal.SIGSTOP)

    def resume(self, node):
        if node in self.paused:
            self.paused.discard(node)
            self.processes[node].send_signal(signal.SIGCONT)

    def partition(self, *groups):
        self.groups = groups
        self.relay.ask("partition " + " ".join(",".join(map(str, group)) for group in groups))

    def cut(self, source, to):
        self.relay.ask(f"cut {source} {to}")

    def set_links(self, settings):
        self.relay.ask(f"set * * {settings}")

    def set_links_of(self, node, settings):
        """Changes both directions of each link of this node."""
        self.relay.ask(f"set {node} * {settings}")
        self.relay.ask(f"set * {node} {settings}")

    def heal(self):
        self.groups = None
        self.relay.ask("reset")

    # ---- What they say ----

    def serves(self, node):
        return self.runs(node) and node not in self.paused and self.answers(node)

    def all_serve(self):
        self.check_alive()
        return all(self.serves(node) for node in self.ids)

    def check_alive(self):
        """A daemon that ended by itself has failed a check of its own."""
        for node, process in self.processes.items():
            if process.poll() not in (None, 0 if node in self.stopping else -signal.SIGKILL):
                last = end_of_log(process.log_path, LINES_TOLD)
                raise Failure(f"the daemon of node {node} exited with status {process.returncode}. The end of its log:\n{last}")
