"""The rows of tests/bench/locks_vs_peers that go through the HTTP lock API."""

import argparse
import collections
import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

import http_programs
from etcd_build import ETCD_VERSION
from http_programs import Command
from http_servers import serving
from lock_peers import SYSTEMS, System
from peer_runs import FAILURES, Goal, Judgement, Row, at_most, in_turns, judge, medians, parse, spread

import harness as h
from client_drivers import Driver

# A user without root cannot leave the network namespace of http_holders, so that row comes last.
ROWS = ("go", "node", "http_idle", "http_holders")
CYCLES, TIME = "cycles_per_second", "cycle_p50_us"
POINTS = {"fresh_1": (1, 1), "shared_64": (64, 1), "fresh_64": (64, 64)}  # The numbers of tasks and of clients.
GOALS = {"go": {"fresh_1": None, "shared_64": 5, "fresh_64": 3}, "node": {"fresh_1": None, "shared_64": 1}}
HOLDER_PROCESSES = 4  # Each has its own limit on open files.
WATCH_SECONDS = 17  # This is longer than a lease, so a client that cannot renew loses its lock.
SETTLE_SECONDS, IDLE_SECONDS = 10, 60


def processor_seconds(pid: int) -> float:
    user, kernel = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(kernel)) / os.sysconf("SC_CLK_TCK")


def ask_holders(loads: list[subprocess.Popen[bytes]]) -> list[dict[str, float]]:
    for load in loads:
        load.stdin.write(b"\n")
    answers = [parse(load.stdout.readline().decode()) for load in loads]
    h.check(all(answers), "a client did not get its lock")
    return answers


class HttpRows:
    """Each public method measures the row of its name, and builds its programs in `folder`."""

    def __init__(self, judgement: Judgement, build: str, options: argparse.Namespace) -> None:
        self.report, self.build, self.options = judgement.report, build, options

    def go(self, folder: Path) -> None:
        loads = {"ringlock": http_programs.ringlock_load(folder, "ringlock", "cycles"),
                 "etcd-tmpfs": http_programs.etcd_load(folder)}
        print(f"\ngo: beside etcd {ETCD_VERSION}, with {h.call('go', 'env', 'GOVERSION').strip()}")
        for transport in self.options.transports:
            self._compare("go", transport, loads)

    def node(self, folder: Path) -> None:
        command = http_programs.node_load(folder)
        print(f"\nnode: beside {' and '.join(http_programs.NODE_PEERS)}, with Node.js {h.call('node', '--version').strip()}")
        for transport in self.options.transports:
            self._compare("node", transport, {name: [*command, name] for name in ("ringlock", "redlock")})

    def _compare(self, language: str, transport: str, loads: dict[str, Command]) -> None:
        figures = {point: collections.defaultdict(list) for point in GOALS[language]}

        def turn(system: System) -> None:
            with serving(system.name, transport, self.build) as servers:
                for point, rounds in figures.items():
                    line = h.call(*loads[system.name], *map(str, (*POINTS[point], self.options.seconds)), *servers.urls,
                                  env=servers.client_environment())
                    rounds[system.name].append(parse(line))

        in_turns([SYSTEMS[name] for name in loads], self.options.rounds, turn)
        ours, peer = loads
        for point, rounds in figures.items():
            row = f"{language}, {point}, {transport}"
            h.check(all(len(rounds[name]) == self.options.rounds for name in loads), f"a round of {row} has failed")
            measured = {name: medians(rounds[name]) for name in loads}
            print(f"\n{row + ':':24} {'cycles/s':>9} {'to peer':>8} {'cycle p50 (us)':>15} {'spread':>7}")
            for name, one in measured.items():
                print(f"  {name:22} {one[CYCLES]:9.0f} {one[CYCLES] / measured[peer][CYCLES]:7.2f}x {one[TIME]:15.0f} "
                      f"{spread(rounds[name]):6.0f}%")
            if bound := GOALS[language][point]:
                self.report(judge(Goal((), (peer,), CYCLES, ">=", bound, ours), row, measured))

    def http_idle(self, folder: Path) -> None:
        commands = {language: http_programs.driver(folder, language) for language in ("go", "java", "node")}
        locks, clients = self.options.http_locks, []
        print(f"\nhttp_idle: the processor time of a process with one client and {locks} locks, over {IDLE_SECONDS} s")
        with contextlib.ExitStack() as stack:
            for transport in self.options.transports:
                servers = stack.enter_context(serving("ringlock", transport, self.build))
                credentials = {"token": "certificate", "folder": servers.certificates} if servers.certificates else {}
                for language, command in commands.items():
                    client = stack.enter_context(Driver(f"{language}, {transport}", command))
                    client.connect(*servers.urls, **credentials)
                    granted = client.ask("many", language, locks)
                    h.check(granted == str(locks), f"{client.name} got {granted} of {locks} locks")
                    clients.append(client)
            time.sleep(SETTLE_SECONDS)
            before = [processor_seconds(client.process.pid) for client in clients]
            time.sleep(IDLE_SECONDS)
            used = [processor_seconds(client.process.pid) - earlier for client, earlier in zip(clients, before)]
            for client, seconds in zip(clients, used):
                percent, valid = 100 * seconds / IDLE_SECONDS, int(client.ask("many-valid"))
                self.report(Row(f"http_idle, {client.name}, share of a core", f"{percent:.2f} %", "< 1 %",
                                percent < 1 and valid == locks, f"{valid} locks are valid"))

    def http_holders(self, folder: Path) -> None:
        command = http_programs.ringlock_load(folder, "holders")
        with h.own_namespace():
            # All clients have one address, and Linux searches for long once half of its ports are in use.
            Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("1024 65535")
            for transport in self.options.transports:
                self._hold(command, transport)

    def _hold(self, command: Command, transport: str) -> None:
        row, count = f"http_holders, {transport}", self.options.http_locks
        with serving("ringlock", transport, self.build) as servers, contextlib.ExitStack() as stack:
            nodes, loads = servers.nodes, []
            for daemon in nodes.processes.values():
                h.prefer(daemon.pid)  # Real clients would not compete with lockd for its processors.
            webs = [web.process for web in nodes.webs.values()]
            start, before = time.monotonic(), sum(web.resident_kib() for web in webs)
            for first in range(HOLDER_PROCESSES):
                loads.append(stack.enter_context(subprocess.Popen(
                    [*command, str(len(range(first, count, HOLDER_PROCESSES))), *servers.urls], bufsize=0,
                    env=servers.client_environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE)))
                stack.callback(loads[-1].kill)
            ask_holders(loads)
            print(f"\n{row}: {count} Go clients took one lock each in {time.monotonic() - start:.1f} s")
            self._watch(f"{row}, deadlines missed", loads)
            print(f"  lockd-web needs {(sum(web.resident_kib() for web in webs) - before) * 1.024 / count:.0f} KB per client")
            webs[0].kill()
            nodes.kill(1)
            self._watch(f"{row}, the same after a server and its node die", loads)
            h.check(status := nodes.ask(2, "status"), "node 2 does not answer")
            print(f"  the lock table has {status['locks']} locks")

    def _watch(self, what: str, loads: list[subprocess.Popen[bytes]]) -> None:
        end, margins = time.monotonic() + WATCH_SECONDS, []
        while time.monotonic() < end:
            time.sleep(0.5)
            answers = ask_holders(loads)
            margins += [answer["margin_seconds"] for answer in answers]
        self.report(at_most(what, sum(answer["lost"] for answer in answers), 0, "locks",
                            f"the nearest deadline was {min(margins):.1f} s away"))


def is_optimised(build: str) -> bool:
    cache = Path(build, "CMakeCache.txt")
    settings = cache.read_text().splitlines() if cache.exists() else []
    return "RINGLOCK_QUICK_TOOLS:BOOL=OFF" in settings and "CMAKE_BUILD_TYPE:STRING=Debug" not in settings


def measure(judgement: Judgement, build: str, rows: list[str], options: argparse.Namespace) -> None:
    if not is_optimised(build):
        print(f"WARNING: lockd-web in {build} may not be optimised. Build it with -DRINGLOCK_QUICK_TOOLS=OFF.")
    h.raise_descriptor_limit()
    for row in rows:
        with tempfile.TemporaryDirectory(prefix="ringlock-http-") as folder:
            try:
                getattr(HttpRows(judgement, build, options), row)(Path(folder))
            except (*FAILURES, h.Unavailable) as failure:
                judgement.report(Row(row, "-", "-", False, f"failed: {failure}"))
