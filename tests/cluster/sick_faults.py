"""The faults that make nodes sick. Each one is a context manager that takes the cluster (sick_runs.py) and the sick
nodes, and it lasts as long as its `with`. The firewall rules apply only to the network namespace of that cluster."""

import contextlib
import itertools
import os
import re
import subprocess
import threading

from harness import Unavailable, call

NETWORKS = (1, 2)
LARGE_BYTES = 600
CGROUPS = "/sys/fs/cgroup"


def host(node, network=1):
    return f"127.0.{network}.{node}"


@contextlib.contextmanager
def in_background(work):
    """Runs work(over) in a thread. `over` is an event that is set at the end of the `with`."""
    over, errors = threading.Event(), []

    def run():
        try:
            work(over)
        except Exception as error:  # The thread that started it raises it again.
            errors.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
    if errors:
        raise errors[0]


def recurring(fault, faulty_ms, well_ms):
    """The fault comes and goes."""
    def during(cluster, sick):
        def repeat(over):
            while not over.is_set():
                with fault(cluster, sick):
                    over.wait(faulty_ms / 1000)
                over.wait(well_ms / 1000)
        return in_background(repeat)
    return during


def together(*faults):
    @contextlib.contextmanager
    def during(cluster, sick):
        with contextlib.ExitStack() as stack:
            for fault in faults:
                stack.enter_context(fault(cluster, sick))
            yield
    return during


def no_fault(_cluster, _sick):
    return contextlib.nullcontext()


# ---- Processes ----

@contextlib.contextmanager
def stopped(cluster, sick):
    for node in sick:
        cluster.pause(node)
    try:
        yield
    finally:
        for node in sick:
            cluster.resume(node)


@contextlib.contextmanager
def killed(cluster, sick):
    for node in sick:
        cluster.kill(node)
    yield
    for node in sick:
        cluster.spawn(node)


def write(folder, name, value):
    with open(os.path.join(folder, name), "w", encoding="ascii") as file:
        file.write(str(value))


def cpu_cgroup(pid):
    """The folder of the cgroup that limits the processor time of this process, and the version of that cgroup."""
    with open(f"/proc/{pid}/cgroup", encoding="utf-8") as file:
        paths = {name: path for _, names, path in (line.rstrip("\n").split(":", 2) for line in file) for name in names.split(",")}
    return (f"{CGROUPS}/cpu{paths['cpu']}", 1) if "cpu" in paths else (CGROUPS + paths.get("", ""), 2)


@contextlib.contextmanager
def limited(pid, quota_ms, period_ms):
    """The process shares a new cgroup and its quota with a busy loop, as in a container with a busy program."""
    home, version = cpu_cgroup(pid)
    group = os.path.join(home, f"ringlock-sick-{pid}")
    with contextlib.ExitStack() as undo:
        try:
            os.mkdir(group)
            undo.callback(os.rmdir, group)
            if version == 1:
                write(group, "cpu.cfs_period_us", period_ms * 1000)
                write(group, "cpu.cfs_quota_us", quota_ms * 1000)
            else:
                write(group, "cpu.max", f"{quota_ms * 1000} {period_ms * 1000}")
        except OSError as error:
            raise Unavailable(f"a CPU quota needs root, and the cpu controller for the children of {home} ({error})") from None
        loop = subprocess.Popen(["sh", "-c", "while :; do :; done"])
        undo.callback(loop.wait)
        undo.callback(loop.kill)
        write(group, "cgroup.procs", loop.pid)
        write(group, "cgroup.procs", pid)
        undo.callback(write, home, "cgroup.procs", pid)
        yield


def cpu_quota(quota_ms, period_ms):
    @contextlib.contextmanager
    def during(cluster, sick):
        with contextlib.ExitStack() as stack:
            for node in sick:
                stack.enter_context(limited(cluster.pid(node), quota_ms, period_ms))
            yield
    return during


# ---- Networks ----

def nft(commands):
    call("nft", "-f", "-", input=commands)


tables = itertools.count(1)


@contextlib.contextmanager
def dropping(matches):
    """The receiver drops each datagram that fits one of these nftables expressions, so the sender sees no error."""
    table = f"ip sick{next(tables)}"
    rules = "".join(f"{match} drop\n" for match in matches)
    nft(f"table {table} {{\nchain input {{\ntype filter hook input priority 0;\n{rules}}}\n}}\n")
    try:
        yield
    finally:
        nft(f"delete table {table}\n")


INBOUND, OUTBOUND = ("daddr",), ("saddr",)
BOTH_WAYS = INBOUND + OUTBOUND


def chance(percent):
    return "" if percent == 100 else f"numgen random mod 100 < {percent}"


def dropped_at_sick(condition, ways):
    return lambda _cluster, sick: dropping(
        f"ip {way} {host(node, network)} {condition}" for node in sick for way in ways for network in NETWORKS)


def loss(percent, ways=BOTH_WAYS):
    return dropped_at_sick(chance(percent), ways)


def large_loss(ways):
    """Only large datagrams are lost, as on a path whose MTU is too small."""
    return dropped_at_sick(f"ip length > {LARGE_BYTES}", ways)


def loss_on_network(percent):
    """All links of the first network lose datagrams."""
    return lambda _cluster, _sick: dropping([f"ip daddr {host(0)}/24 {chance(percent)}"])


def directions(links):
    """The (from, to) pairs of a list such as "1-3,2>4", in which > stands for one direction."""
    for one, way, other in re.findall(r"(\d+)([->])(\d+)", links):
        yield int(one), int(other)
        if way == "-":
            yield int(other), int(one)


def dead_links(links):
    return lambda _cluster, _sick: dropping(f"ip saddr {host(source)} ip daddr {host(to)}" for source, to in directions(links))


def delay(milliseconds):
    """All links are slow. The cluster must have the relay."""
    @contextlib.contextmanager
    def during(cluster, _sick):
        cluster.relay.ask(f"set * * delay_ms={milliseconds}")
        yield
        cluster.relay.ask("reset")
    return during


# ---- Traffic ----

MESSAGE_BYTES = 1000
MESSAGE_SECONDS = 0.2
LOAD_CLIENTS = 64
LOAD_SECONDS = 5  # For one run of lock_load.


def large_messages(cluster, _sick):
    """Programs on all nodes send messages that fill a datagram, because lock requests alone make only small ones."""
    def send(over):
        while not over.wait(MESSAGE_SECONDS):
            for node, sender in [*senders.items()]:
                if sender is None or sender.poll() is not None:  # A sick node can end the sessions of its programs.
                    sender = senders[node] = subprocess.Popen(
                        [cluster.programs.lockctl, "--socket", cluster.socket(node), "evs", "send", "large"],
                        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, bufsize=0)
                    os.set_blocking(sender.stdin.fileno(), False)
                with contextlib.suppress(BrokenPipeError):
                    sender.stdin.write(b"x" * MESSAGE_BYTES + b"\n")
        for sender in filter(None, senders.values()):
            sender.kill()
            sender.wait()

    senders = dict.fromkeys(cluster.nodes)
    return in_background(send)


def full_load(cluster, _sick):
    """Clients on all nodes take and release locks as fast as they are served."""
    program = os.path.join(cluster.build, "tests", "bench", "lock_load")
    if not os.path.exists(program):
        raise Unavailable(f"there is no {program}; build the target lock_load")

    def load(over):
        while not over.is_set():
            subprocess.run([program, str(LOAD_CLIENTS), "fresh", str(LOAD_SECONDS), "1", "1",
                            *map(cluster.socket, cluster.nodes)], stdout=subprocess.DEVNULL, check=True)
    return in_background(load)
