"""Runs real daemons while some of them are sick, and measures what happens to the healthy ones. Each cluster has a
process and a network namespace of its own. The cases are in sick_cases.py, and the promise is in docs/safety.md."""

import concurrent.futures
import contextlib
import ctypes
import dataclasses
import multiprocessing
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import typing
import uuid

from bad_input_harness import ROOT

sys.path.append(os.path.join(ROOT, "tools", "drill"))

import interfaces  # noqa: E402
from nodes import START_SECONDS, Failure, wait_until  # noqa: E402
from probe import Service, probing, worst_service  # noqa: E402
from ringlock_locks import Locks  # noqa: E402
from ringlock_nodes import RinglockNodes  # noqa: E402
from sick_faults import Unavailable, host, no_fault  # noqa: E402

PORT = 5500
CLONE_NEWNET = 0x40000000
NICENESS = -5  # The programs that measure run before others, and the daemons before them.
RETURN_SECONDS = 30  # A node that keeps relapsing is promised to be back after 11 s.


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    nodes: int
    fault: typing.Callable = no_fault
    sick: tuple = ()  # If there is none and no `majorities`, the ring must not change at all.
    majorities: tuple = ()  # Where only links are dead, the promise holds for one of these sets of nodes.
    votes: dict = dataclasses.field(default_factory=dict)  # Of the nodes that do not have one vote.
    witnesses: tuple = ()
    token_timeouts_ms: dict = dataclasses.field(default_factory=dict)  # Of the nodes that do not have the default.
    two_networks: bool = False
    relayed: bool = False
    busy_polling: bool = False  # It is off because several clusters share the processors.

    def healthy_sets(self):
        return self.majorities or (tuple(node for node in range(1, self.nodes + 1) if node not in self.sick),)

    def is_all_healthy(self):
        return not self.sick and not self.majorities


class Outcome(typing.NamedTuple):
    """What happened to one set of healthy nodes. Each figure is that of its worst node."""
    splits: int  # Regular configurations that lacked a healthy node.
    rings: int  # All new regular configurations.
    lost: int  # Nodes whose holder lost its lock.
    granting: Service
    back: float | None  # Seconds from the end of the fault until all nodes serve in one ring, if they ever do.

    def broken(self, case):
        """The broken promises about membership and locks, which do not depend on the speed of the machine."""
        return [text for is_broken, text in (
            (self.splits, "healthy nodes were separated"),
            (self.lost, "a program on a healthy node lost its lock"),
            (self.back is None, "not all nodes came back"),
            (case.is_all_healthy() and self.rings, "the ring changed although no node was sick")) if is_broken]


class Cluster(RinglockNodes):
    """The daemons of a case. They keep no rights, so each grant needs the ring."""

    preferred = True

    def __init__(self, build, folder, case):
        super().__init__(build, folder, case.nodes, "default", 1)
        self.case = case

    def lockctl(self):
        return os.path.join(self.build, "tools", "lockctl")

    def new_client(self, node):
        return Locks(self.build, self.address(node))

    def prepare(self):
        subprocess.run([self.lockctl(), "keygen", os.path.join(self.folder, "key")], check=True)
        own = {node: f"{host(node)}:{PORT}" for node in self.ids}
        if self.case.relayed:
            self.start_relay(own)
        cluster = uuid.uuid4()
        for node in self.ids:
            peers = "".join(self.entry(peer, self.relay.links[node, peer] if self.relay and peer != node else own[peer])
                            for peer in self.ids)
            timeout = self.case.token_timeouts_ms.get(node)
            with open(self.config(node), "w", encoding="utf-8") as file:
                file.write(f'node_id = {node}\nkey_file = "key"\nstate_dir = "{node}.state"\nsocket = "{node}.sock"\n'
                           f'[cluster]\nname = "sick"\nuuid = "{cluster}"\n{peers}[locks]\nkeep_rights = false\n'
                           f"[network]\nbusy_polling = {str(self.case.busy_polling).lower()}\n" +
                           (f"[timing]\ntoken_timeout_ms = {timeout}\n" if timeout else ""))
            subprocess.run([self.lockd(), "init", "--fresh", "--config", self.config(node)], check=True, capture_output=True)

    def entry(self, node, address):
        return (f'[[node]]\nid = {node}\naddresses = ["{address}"]\nvotes = {self.case.votes.get(node, 1)}\n'
                f"witness = {str(node in self.case.witnesses).lower()}\n")

    def add_second_network(self):
        for node in self.ids:
            addresses = [f"{host(node, network)}:{PORT}" for network in (1, 2)]
            wait_until(lambda: self.is_whole() and self.ask(node, "members", "set-addresses", str(node), *addresses) is not None,
                       f"the change of the addresses of node {node}")

    def rings(self, node):
        """The members of each regular configuration that this node has installed."""
        with open(os.path.join(self.folder, f"{node}.log"), encoding="utf-8", errors="replace") as log:
            return [set(map(int, re.findall(r"\d+", members)))
                    for members in re.findall(r'ring formed.* members="?([\d, ]+)', log.read())]

    def is_whole(self):
        self.check_alive()
        return all(self.rings(node)[-1:] == [set(self.ids)] for node in self.ids) and self.all_serve()

    def seconds_until_whole(self):
        began = time.monotonic()
        while not self.is_whole():
            if time.monotonic() - began > RETURN_SECONDS:
                return None
            time.sleep(0.05)
        return time.monotonic() - began

    def save_ring_logs(self):
        for node in filter(self.runs, self.ids):
            with open(os.path.join(self.folder, f"{node}.ring-log"), "wb") as file:
                subprocess.run([self.lockctl(), "--socket", self.address(node), "ring-log"], stdout=file, stderr=file,
                               check=False, timeout=START_SECONDS)


@contextlib.contextmanager
def started(build, folder, case):
    """The cluster of a case, with all nodes in one ring."""
    with Cluster(build, folder, case) as cluster:
        if case.two_networks:
            cluster.add_second_network()
        wait_until(cluster.is_whole, "a ring of all nodes")
        yield cluster


def measure(build, folder, case, seconds):
    """The outcome for the healthy nodes. If several sets can be called healthy, it is that of the best one."""
    watched = {node for healthy in case.healthy_sets() for node in healthy}
    with started(build, folder, case) as cluster, probing(watched - set(case.witnesses), cluster.new_client) as probes:
        before = {node: len(cluster.rings(node)) for node in watched}
        with case.fault(cluster, case.sick):
            began = time.monotonic()
            time.sleep(seconds)
            ended = time.monotonic()
        back = cluster.seconds_until_whole()
        cluster.save_ring_logs()
        rings = {node: cluster.rings(node)[before[node]:] for node in watched}

    def outcome(healthy):
        served = [probes[node] for node in healthy if node in probes]
        return Outcome(max(sum(not ring >= set(healthy) for ring in rings[node]) for node in healthy),
                       max(len(rings[node]) for node in healthy), sum(probe.has_lost for probe in served),
                       worst_service(served, began, ended), back)

    return min(map(outcome, case.healthy_sets()), key=lambda one: (one.lost, one.splits, -one.granting.share))


def enter():
    """Starts this program again in a namespace. Raises Unavailable if the machine lacks something."""
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if shutil.which("nft") is None:
        raise Unavailable("there is no nft in PATH; install the package nftables")
    if not interfaces.enter():
        raise Unavailable("this user cannot create network namespaces; run it as root")
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, NICENESS)


def enter_new_network():
    """Moves this process into an empty network namespace."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    interfaces.call("ip", "link", "set", "lo", "up")


class Run(typing.NamedTuple):
    case: Case
    build: str
    folder: str  # It has the logs and the output of `lockctl ring-log`. The caller removes it.
    outcome: Outcome | Exception


_planned = []  # The workers inherit it, because a fault is a closure and cannot be sent to them.


def _work(number, seconds):
    case, build = _planned[number]
    folder = tempfile.mkdtemp(prefix="ringlock-sick-")
    try:
        enter_new_network()
        return folder, measure(build, folder, case, seconds)
    except (Failure, Unavailable, OSError, subprocess.SubprocessError) as error:
        return folder, error


def run_all(cases, builds, seconds, jobs):
    """Yields a Run for each case with each build, in that order. Up to `jobs` clusters run at the same time."""
    _planned[:] = [(case, build) for case in cases for build in builds]
    with concurrent.futures.ProcessPoolExecutor(jobs, multiprocessing.get_context("fork")) as pool:
        results = pool.map(_work, range(len(_planned)), [seconds] * len(_planned))
        for planned, result in zip(_planned, results):
            yield Run(*planned, *result)
