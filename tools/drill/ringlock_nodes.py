"""Runs Ringlock daemons as the nodes of a chaos test, with the features that are tested only on Ringlock: membership changes
and a machine outside the cluster."""

import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
import typing
import uuid

from forwarder import Forwarder
from interfaces import INSIDE, Interfaces
from local_cluster.configuration import as_toml
from local_cluster.daemon import Daemon
from local_cluster.folder import ClusterFolder
from local_cluster.programs import run
from local_cluster.addresses import reserve_ports
from nodes import END_SECONDS, Nodes

OUT = -1  # In place of votes.
ASK_SECONDS = 2
POLL_SECONDS = 0.1
OUTSIDE = 0  # What the programs of the machine outside are called by, in place of a node.
NAME = "outside"
PORT = 5600


class RinglockNodes(Nodes):  # type: ignore[misc]  # Older files have no types.
    first_service = "the first primary component"
    outside: "Outside | None"
    lease_max: float | None = None  # The limit with which the cluster starts, in seconds.

    def __init__(self, build: str, folder: str, count: int, profile: str, seed: int) -> None:
        super().__init__(build, folder, count, seed)
        self.profile = profile
        self.cluster = ClusterFolder(folder, build, END_SECONDS)

    def __enter__(self) -> "RinglockNodes":
        super().__enter__()
        self.members = MemberChanges(self)
        return self

    def __exit__(self, *error: object) -> None:
        if self.members is not None:
            self.members.end()
        super().__exit__(*error)
        if self.outside is not None:
            self.outside.close()
        if self.interfaces is not None:
            self.interfaces.end()

    def prepare(self) -> None:
        own = self.own = self.listen()
        identity: dict[str, object] = {"name": "drill", "uuid": str(uuid.UUID(int=self.seed, version=4)), "profile": self.profile}
        if self.lease_max is not None:
            identity["lease_max_ms"] = round(self.lease_max * 1000)
        self.cluster.create_files(self.ids, lambda node, by: own[node] if node == by else str(self.relay.links[by, node]),
                                  {"cluster": identity})
        hosts = {node: "127.0.0.1" if self.interfaces is None else self.interfaces.host(node) for node in self.ids}
        self.outside = Outside(self, hosts)

    def listen(self) -> dict[int, str]:
        """Where each node is, with the relay between them."""
        if os.environ.get(INSIDE):
            self.interfaces = Interfaces(self.ids)
            own = {node: self.interfaces.address(node) for node in self.ids}
            self.start_relay(own, self.interfaces.relay)
        else:
            own = {node: f"127.0.0.1:{port}" for node, port in zip(self.ids, reserve_ports(len(self.ids)))}
            self.start_relay(own)
        return own

    def config(self, node: int) -> str:
        return self.cluster.config(node)

    def address(self, node: int) -> str:
        return self.cluster.socket(node)

    def command(self, node: int) -> list[str]:
        within = [] if self.interfaces is None else self.interfaces.within(node)
        return [*within, *self.cluster.command(node)]

    def set_lease_max(self, seconds: float) -> None:
        """Changes the limit in all files, and reloads the daemons. One that is starting or stopping may miss the change."""
        for node in self.ids:
            with open(self.config(node), encoding="utf-8") as file:
                text = re.sub(r"(?m)^lease_max_ms = .*$", f"lease_max_ms = {round(seconds * 1000)}", file.read())
            with open(f"{self.config(node)}.new", "w", encoding="utf-8") as file:
                file.write(text)
            os.replace(f"{self.config(node)}.new", self.config(node))
            if node not in self.stopping and node not in self.members.busy and self.has_started(node):
                self.processes[node].send_signal(signal.SIGHUP)

    def led_by(self, node: int) -> int | None:
        """The representative of the primary component that it stands in, or None."""
        status = self.ask(node, "status")
        stands = status is not None and status["ring_state"] == "operational" and status["primary"]
        return status["ring"]["representative"] if stands else None

    def answers(self, node: int) -> bool:
        """Whether it is an active member of a primary component."""
        return self.cluster.serves(node)

    def has_started(self, node: int) -> bool:
        """Whether it takes clients. Before that it ends where it has no room on its disk, or not its address."""
        with socket.socket(socket.AF_UNIX) as stream:
            stream.setblocking(False)
            return self.runs(node) and stream.connect_ex(self.address(node)) == 0

    def ask(self, node: int, *question: str) -> typing.Any:
        """An answer of lockctl, or None."""
        return self.cluster.ask(node, *question)


class MemberChanges(threading.Thread):
    """The members of the cluster while a drill goes on: faults say what is wanted, and this thread asks for it until it is so,
    whatever happens to the nodes and the network meanwhile."""

    def __init__(self, nodes: typing.Any) -> None:
        super().__init__(daemon=True)
        self.nodes = nodes
        self.wanted = {node: 1 for node in nodes.ids}  # Its votes, or OUT.
        self.empty: set[int] = set()  # Were removed, and have had their records made anew since.
        self.next_init: dict[int, float] = {}  # When a refused "lockd init" may be repeated.
        self.busy: set[int] = set()  # Are out, or on their way; nobody else may stop or start them.
        self.over = threading.Event()

    def want(self, node: int, votes: int) -> None:
        if votes == OUT:
            self.busy.add(node)
        self.wanted[node] = votes
        if self.ident is None:  # Its questions cost processor time, which a benchmark would miss.
            self.start()

    def end(self) -> None:
        self.over.set()
        if self.is_alive():
            self.join()

    def run(self) -> None:
        while not self.over.wait(POLL_SECONDS):
            try:
                self.step()
            except subprocess.TimeoutExpired:
                pass  # The node that was asked stands still. Perhaps another one answers next time.

    def step(self) -> None:
        """One change at most, asked of a node that serves."""
        by = next((node for node in self.nodes.ids if self.nodes.serves(node)), None)
        listing = None if by is None else self.nodes.ask(by, "members")
        if by is None or listing is None:
            return
        votes = {member["node"]: member["votes"] for member in listing["members"]}
        for node, wanted in self.wanted.items():
            if votes.get(node, OUT) == wanted:
                if wanted != OUT and self.nodes.serves(node):
                    self.busy.discard(node)
                continue
            if wanted == OUT:
                self.empty.discard(node)
                self.ask(by, "remove", node)
            elif node in votes:
                self.ask(by, "set-votes", node, wanted)
            else:
                self.let_in(by, node)
            return

    def let_in(self, by: int, node: int) -> None:
        if node not in self.empty and time.monotonic() >= self.next_init.get(node, 0):
            # "lockd init" refuses to replace the record until the daemon has learned of its removal.
            self.nodes.kill(node)
            init = run(self.nodes.cluster.programs.lockd, "init", "--join", "--config", self.nodes.config(node))
            self.nodes.start(node)
            if init.returncode == 0:
                self.empty.add(node)
            else:
                self.next_init[node] = time.monotonic() + ASK_SECONDS
        self.ask(by, "add", node, self.nodes.own[node])

    def ask(self, by: int, *words: object) -> None:
        """What is refused is asked for again."""
        self.nodes.ask(by, "members", *map(str, words), "--wait", f"{ASK_SECONDS}s")


class Outside:
    """A machine that is no node: its programs use the locks through an agent, which goes on at another node when one dies or
    is cut off. `nodes` have their configurations already, and have not been started. `hosts`: where each can be reached."""

    def __init__(self, nodes: typing.Any, hosts: dict[int, str]) -> None:
        self.nodes = nodes
        self.agent: Daemon | None = None
        self.folder = os.path.join(nodes.folder, NAME)
        ports = reserve_ports(len(hosts)) if len(set(hosts.values())) == 1 else [PORT] * len(hosts)
        addresses = {node: f"{host}:{port}" for (node, host), port in zip(hosts.items(), ports)}
        self.forwarders = {node: Forwarder(address) for node, address in addresses.items()} if nodes.forwarded else {}
        dialled = [forwarder.address for forwarder in self.forwarders.values()] or [*addresses.values()]
        os.mkdir(self.folder)
        shutil.copy(nodes.config(nodes.ids[0]), os.path.join(self.folder, "lockd.toml"))
        shutil.copy(os.path.join(nodes.folder, "key"), self.folder)
        subprocess.run([os.path.join(nodes.build, "tools", "lockctl"), "setup", "agent", NAME, "--folder", self.folder, "--file",
                        self.config, *(word for address in dialled for word in ("--node", address))],
                       check=True, stdout=subprocess.DEVNULL)
        for node, address in addresses.items():
            with open(nodes.config(node), "a", encoding="utf-8") as file:
                file.write(as_toml({"agents": {"listen": address, "authority": f"{NAME}/agents.pem"}}))
        with open(self.config, encoding="utf-8") as file:
            text = re.sub(r"(?m)^socket = .*$", f'socket = "{nodes.address(OUTSIDE)}"', file.read())
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(text)

    @property
    def config(self) -> str:
        return os.path.join(self.folder, "agent.toml")

    def start(self) -> None:
        self.agent = Daemon([os.path.join(self.nodes.build, "lockd", "lockd-agent"), "--config", self.config],
                            os.path.join(self.folder, "log"), self.nodes.preferred, start_new_session=False)

    def end(self) -> None:
        if self.agent is not None:
            self.agent.terminate()
            self.agent.wait(END_SECONDS)
            self.agent = None

    def kill(self) -> None:
        if self.agent is not None:
            self.agent.kill()
        self.end()

    def linked_node(self) -> int | None:
        """The node that the agent is connected to, if the link goes through a forwarder."""
        return next((node for node, forwarder in self.forwarders.items() if forwarder.in_use()), None)

    def reset_link(self) -> None:
        for forwarder in self.forwarders.values():
            forwarder.reset()

    def close(self) -> None:
        self.kill()
        for forwarder in self.forwarders.values():
            forwarder.close()
