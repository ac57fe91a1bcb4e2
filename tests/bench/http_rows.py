"""The rows of tests/bench/locks_vs_peers that go through the HTTP lock API."""

import collections
import contextlib
import os
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from lock_peers import SYSTEMS
from peer_runs import Goal, at_most, in_turns, judge, medians, parse, running

import client_packages
import harness as h
from lock_api import TOKENS, LockWeb, Response

HERE = Path(__file__).resolve().parent
ROWS = ("go", "node", "http_holders")
CYCLES, TIME = "cycles_per_second", "cycle_p50_us"
GOALS = {1: Goal((), ("etcd-tmpfs",), TIME, "<=", 0.5), 64: Goal((), ("etcd-tmpfs",), CYCLES, ">=", 3)}
ENVIRONMENT = os.environ | {"RINGLOCK_TOKEN": TOKENS["alice"]}
HOLDERS = int(os.environ.get("HTTP_HOLDERS", 10_000))
HOLDER_LEASE_MS = int(os.environ.get("HTTP_LEASE_MS", 10_000))  # Two cores cannot run so many clients with a shorter one.
HOLDER_PROCESSES = 2


def build_go(folder, system):
    """Debian ships etcd's client as sources for GOPATH."""
    shutil.copytree(client_packages.SOURCES / "go", folder / "src/ringlock", dirs_exist_ok=True)
    client_packages.go(folder, "build", "-o", system, *(HERE / f"http_load/{name}.go" for name in ("cycles", system)),
                       GO111MODULE="off", GOPATH=f"{folder}:/usr/share/gocode")
    return [folder / system]


def loads_of(language, folder):
    if language == "go":
        return {"ringlock": build_go(folder, "ringlock"), "etcd-tmpfs": build_go(folder, "etcd")}
    client_packages.install_node(folder)
    h.call("npm", "install", "--no-audit", "redlock@4.2.0", "ioredis@5", cwd=folder)
    script = shutil.copy(HERE / "http_load/cycles.mjs", folder)
    return {system: ["node", script, system] for system in ("ringlock", "redlock")}


def compare(bench, language, folder, rounds):
    loads = loads_of(language, folder)
    figures = {(names, clients): collections.defaultdict(list) for names in ("known", "fresh") for clients in GOALS}

    def turn(system):
        with running(system, bench.build) as addresses, contextlib.ExitStack() as stack:
            if system.name == "ringlock":
                for i, socket in enumerate(addresses):
                    web = LockWeb(folder, socket, build=bench.build)
                    stack.enter_context(web.process)
                    h.prefer(web.process.pid, session_niceness=0)  # No server in a comparison gets a higher priority.
                    addresses[i] = web.url
            for (names, clients), of in figures.items():
                line = h.call(*loads[system.name], names, str(clients), str(bench.seconds), *addresses, env=ENVIRONMENT)
                of[system.name].append(parse(line))

    in_turns([SYSTEMS[name] for name in loads], rounds, turn)
    for (names, clients), of in figures.items():
        row, measured = f"{language}, {names}_{clients}", {name: medians(all_rounds) for name, all_rounds in of.items()}
        print(f"\n{row + ':':24} {'cycles/s':>9} {'cycle p50 (us)':>15}")
        for name, one in measured.items():
            print(f"  {name:22} {one[CYCLES]:9.0f} {one[TIME]:15.0f}")
        if verdict := judge(GOALS[clients], row, measured):
            bench.report(verdict)


def answer_ms(url, path):
    time.sleep(0.05)
    start = time.monotonic()
    h.check(Response(url, "GET", path).raw.status == 200, f"{path} succeeds")
    return 1000 * (time.monotonic() - start)


def hold_many(bench, folder):
    command = build_go(folder, "ringlock")
    with h.own_namespace(), contextlib.ExitStack() as stack:
        # All clients have one address, and Linux searches for long once half of its ports are in use.
        Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("1024 65535")
        cluster = stack.enter_context(h.Cluster(3, {"timing": {"lease_ms": HOLDER_LEASE_MS}}, build=bench.build))
        web = LockWeb(folder, cluster.socket(1), build=bench.build)
        before = stack.enter_context(web.process).resident_kib()
        loads = [stack.enter_context(subprocess.Popen([*command, "hold", str(HOLDERS // HOLDER_PROCESSES), "0", web.url],
                                                      env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
                 for _ in range(HOLDER_PROCESSES)]
        h.check(all(load.stdout.readline() for load in loads), "all clients get their locks")
        print(f"\nhttp_holders: {HOLDERS} Go clients hold and renew one lock each, with a lease of {HOLDER_LEASE_MS} ms")
        for url, path in ((web.read_url, "/health/ready"), (web.url, "/health")):
            times = [answer_ms(url, path) for _ in range(200)]
            print(f"  {path}: median {statistics.median(times):.1f} ms, longest {max(times):.1f} ms")
        print(f"  locks in the table: {cluster.status(2)['locks']}")
        bench.report(at_most("http_holders, memory of each", (web.process.resident_kib() - before) * 1.024 / HOLDERS, 32, "KB"))
        for load in loads:
            load.stdin.close()
        bench.report(at_most("http_holders, deadlines missed", sum(int(load.stdout.read()) for load in loads), 0, "locks"))


def measure(bench, row, rounds):
    with tempfile.TemporaryDirectory(prefix="ringlock-http-") as folder:
        if row == "http_holders":
            hold_many(bench, Path(folder))
        else:
            compare(bench, row, Path(folder), rounds)
