"""What benchmarks of systems beside each other share: what is made of figures, programs and packages, which systems can be
measured, turns in which nobody has the better hours of the machine, rows of a judgement, and networks to measure in."""

import collections
import contextlib
import os
import statistics
import subprocess
import tempfile
import time

from baseline import with_library
from lock_peers import addresses, load_program, peer_version, why_missing
from local_cluster.waiting import Failure

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
TMPFS, DISK = "/dev/shm", "/var/tmp"
LOAD_SECONDS = 120
LOAD_PERCENT_MAX = 85  # Of a core; above it is not certain who is slow.
FAILURES = (Failure, OSError, subprocess.SubprocessError)


# ---- Figures: medians, pauses, and whether a goal is reached. Pure ----

# A line of the judgement: figure and goal as they are printed.
Row = collections.namedtuple("Row", "what figure goal reached detail")

# ours / theirs of `key` has to be `how` than `bound`, at these points. Peers that are the same system with another
# setting count as one: the best of them.
Goal = collections.namedtuple("Goal", "points peers key how bound ours", defaults=("ringlock",))

HOLDS = {">=": lambda ratio, bound: ratio >= bound, ">": lambda ratio, bound: ratio > bound,
         "<=": lambda ratio, bound: ratio <= bound}


def parse(line):
    """{"a": 1.0, "b": 2.5} of "a=1 b=2.5"."""
    return {name: float(value) for name, value in (word.split("=") for word in line.split())}


def medians(rounds):
    """Of each figure by itself, over rounds that have the same ones."""
    return {key: statistics.median(figures[key] for figures in rounds) for key in rounds[0]}


def spread(rounds):
    """The difference between the fastest and the slowest round, in percent of the median."""
    rates = [figures["cycles_per_second"] for figures in rounds]
    return 100 * (max(rates) - min(rates)) / statistics.median(rates)


def machine():
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        model = next((line.partition(":")[2].strip() for line in file if line.startswith("model name")), os.uname().machine)
    return f"{model}, {len(os.sched_getaffinity(0))} cores, Linux {os.uname().release}"


def best(settings, key, how):
    """The name of the setting whose `key` is the best: the highest, or for "<=" the lowest. None if there is none."""
    choose = min if how == "<=" else max
    return choose(settings, key=lambda name: settings[name][key], default=None)


def judge(goal, point, measured):
    """A Row of {setting: figures}, where goal.ours is ours, or None if no such peer was measured."""
    theirs_by = {name: figures for name, figures in measured.items() if name in goal.peers}
    name = best(theirs_by, goal.key, goal.how)
    if name is None:
        return None
    theirs = theirs_by[name][goal.key]
    own = "" if goal.ours == "ringlock" else f" of {goal.ours}"
    what = f"{point}, {goal.key}{own} to {name}"
    bound = f"{goal.how} {goal.bound:g}x"
    if goal.ours not in measured:
        return Row(what, "-", bound, False, f"{goal.ours} was not measured")
    ours = measured[goal.ours][goal.key]
    ratio = ours / theirs if theirs else float("inf")
    return Row(what, f"{ratio:.2f}x", bound, HOLDS[goal.how](ratio, goal.bound), f"{ours:.0f} / {theirs:.0f}")


def at_most(what, figure, bound, unit, detail=""):
    return Row(what, f"{figure:.0f} {unit}", f"<= {bound:g} {unit}", figure <= bound, detail)


def longest(gaps, start, end):
    """The longest of the gaps [(from, to)] that touch the time from start to end, with all of its length; 0 if none
    does. Nanoseconds in, milliseconds out."""
    return max((to - since for since, to in gaps if to > start and since < end), default=0) / 1e6


def first_after(gaps, instant, within):
    """The gap that a fault at `instant` has made: the longest of those that go on at it or begin `within` a time after
    it; None if there is none."""
    return max((gap for gap in gaps if gap[1] > instant and gap[0] <= instant + within),
               key=lambda gap: gap[1] - gap[0], default=None)


def kind_of_files(path, mounts):
    """The kind of file system that holds the path, by the text of /proc/mounts."""
    kind, length = "unknown", -1
    for line in mounts.splitlines():
        _, place, name = line.split()[:3]
        if (path == place or path.startswith(place.rstrip("/") + "/")) and len(place) >= length:
            kind, length = name, len(place)
    return kind


# ---- Runs ----

class Judgement:
    def __init__(self):
        self.rows = []

    def report(self, row):
        self.rows.append(row)
        print(f"{'reached' if row.reached else 'MISSED '}  {row.what:62} {row.figure:>10}  goal {row.goal:11} "
              f"{row.detail}".rstrip(), flush=True)

    def end(self):
        """The last line; returns the exit code."""
        reached = sum(row.reached for row in self.rows)
        print(f"RESULT rows={len(self.rows)} reached={reached}")
        return 0 if reached == len(self.rows) else 1


def programs(as_they_are, *targets):
    """The folder of ours, optimised; with the packages of the others installed."""
    folder = os.environ.get("RINGLOCK_BUILD") or os.path.join(ROOT, "build-bench")
    if as_they_are:
        return folder
    installed = subprocess.run([os.path.join(ROOT, "tools", "install-deps"), "--bench"], check=False)
    if installed.returncode != 0:
        print("Not all packages are there; goes on with those that are.", flush=True)
    subprocess.run(["cmake", "--preset", "release", "-B", folder, "-DRINGLOCK_BENCH_PEERS=ON", "-DRINGLOCK_QUICK_TOOLS=OFF"],
                   cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    subprocess.run(["cmake", "--build", folder, "--target", *targets], check=True, stdout=subprocess.DEVNULL)
    return folder


def present(systems, build):
    """Those that can be measured; says what each promises, and why others are left out."""
    with open("/proc/mounts", encoding="utf-8") as file:
        mounts = file.read()
    kinds = {place: kind_of_files(place, mounts) for place in (TMPFS, DISK)}
    print(f"Files in memory are in {TMPFS} ({kinds[TMPFS]}), others in {DISK} ({kinds[DISK]}).")
    there = []
    for system in systems:
        missing = why_missing(system, build)
        if missing is None and system.tmpfs and kinds[TMPFS] != "tmpfs":
            missing = f"{TMPFS} is no tmpfs"
        if missing is None and not system.tmpfs and system.needs and kinds[DISK] == "tmpfs":
            missing = f"{DISK} is no disk"
        if missing is None:
            there.append(system)
            version = f"version {peer_version(system, build)}; " if system.needs else ""
            print(f"  {system.name:16} {version}{system.promise}")
        else:
            print(f"  {system.name:16} NOT MEASURED: {missing}")
    return there


@contextlib.contextmanager
def running(system, build, delay_ms=0, last_delay_ms=0):
    """The addresses of its servers, which run as long as this is open. With a delay, which takes nodes with a relay, each
    message between them is under way for so long. `last_delay_ms` applies to the links of the last address's node."""
    with tempfile.TemporaryDirectory(prefix="ringlock-peers-", dir=TMPFS if system.tmpfs else DISK) as folder:
        with system.nodes(build, folder, system.servers, "default", 1) as nodes:
            where = addresses(system, nodes)
            if delay_ms:
                nodes.set_links(f"delay_ms={delay_ms}")
            if last_delay_ms:
                last = next(node for node in nodes.ids if nodes.client_address(node) == where[-1])
                nodes.set_links_of(last, f"delay_ms={last_delay_ms}")
            yield where


def load(build, program, *words, release=None):
    """The line that the load program says."""
    command = [*with_library(release, load_program(build, program)), *map(str, words)]
    made = subprocess.run(command, capture_output=True, text=True, timeout=LOAD_SECONDS)
    if made.returncode != 0:
        raise Failure(f"{' '.join(map(str, words[:3]))}: {made.stderr.strip()}")
    return made.stdout


def in_turns(systems, rounds, turn):
    """Calls turn(system) for each in each round. Who else uses the machine does so to all; every other round is in the
    other order."""
    for number in range(rounds):
        for system in systems if number % 2 == 0 else reversed(systems):
            start = time.monotonic()
            what = f"{system.name}, {system.servers} servers" if system.servers > 1 else system.name
            try:
                turn(system)
            except FAILURES as failure:
                print(f"round {number + 1}: {what} failed: {failure}", flush=True)
            else:
                print(f"round {number + 1}: {what}, {time.monotonic() - start:.0f} s", flush=True)


def run(*command, text=None):
    made = subprocess.run(command, input=text, capture_output=True, text=True)
    if made.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {made.stderr.strip()}")
    return made.stdout


class Network:
    """A namespace for each node, joined by a bridge in another one. Needs root.

    Node i is reached at 10.77.0.i from the others, and has the namespace `namespaces[i - 1]`.
    """

    def __init__(self, nodes, megabits=None):
        mark = f"rl{os.getpid()}"
        self.switch = f"{mark}s"
        self.namespaces = [f"{mark}n{node}" for node in range(1, nodes + 1)]
        self.megabits = megabits

    @staticmethod
    def address(node):
        return f"10.77.0.{node}"

    def __enter__(self):
        try:
            run("ip", "netns", "add", self.switch)
            self.inside(self.switch, "ip", "link", "add", "bridge", "type", "bridge", "mcast_snooping", "0")
            self.inside(self.switch, "ip", "link", "set", "bridge", "up")
            for node, namespace in enumerate(self.namespaces, 1):
                self.add(node, namespace)
        except BaseException:
            self.__exit__()
            raise
        return self

    def add(self, node, namespace):
        run("ip", "netns", "add", namespace)
        port = f"port{node}"
        self.inside(self.switch, "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", namespace)
        self.inside(self.switch, "ip", "link", "set", port, "master", "bridge", "up")
        self.inside(namespace, "ip", "address", "add", f"{self.address(node)}/24", "brd", "+", "dev", "eth0")
        self.inside(namespace, "ip", "link", "set", "lo", "up")
        self.inside(namespace, "ip", "link", "set", "eth0", "up")
        self.inside(namespace, "ip", "route", "add", "multicast", "224.0.0.0/4", "dev", "eth0")
        for where, link in ((namespace, "eth0"), (self.switch, port)):
            if self.megabits:
                # A link carries so much in each direction.
                self.inside(where, "tc", "qdisc", "add", "dev", link, "root", "tbf", "rate", f"{self.megabits}mbit",
                            "burst", "32kb", "latency", "50ms")

    def lose(self, percent):
        """So many of the datagrams that arrive at a node get lost from now on."""
        for namespace in self.namespaces:
            self.inside(namespace, "nft", "flush", "ruleset")
            if percent:
                self.inside(namespace, "nft", "-f", "-", text=(
                    "table inet loss { chain input { type filter hook input priority 0; "
                    f"iifname eth0 meta l4proto udp numgen random mod 1000 < {round(percent * 10)} drop\n}}\n}}\n"))

    @staticmethod
    def inside(namespace, *command, text=None):
        return run(*Network.command(namespace, *command), text=text)

    @staticmethod
    def command(namespace, *command):
        return ["ip", "netns", "exec", namespace, *command]

    def __exit__(self, *_):
        for namespace in [*self.namespaces, self.switch]:
            with contextlib.suppress(RuntimeError):
                run("ip", "netns", "delete", namespace)
