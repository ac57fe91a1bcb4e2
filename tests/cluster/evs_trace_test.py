"""Real daemons under faults, judged by their traces: groups with every guarantee and locks, while nodes are killed,
stopped, restarted, and cut off from each other; at the end the judge (evs_judge.py) finds nothing, and finds what is
then planted into the traces.

Each daemon has a network namespace, and bridges connect them. That needs no root, but a kernel that lets users have
namespaces; without them nothing is cut, and the test says so."""

import json
import os
import random
import resource
import signal

import pytest

import harness as h
import evs_judge
from harness import Background, check, wait_until

pytestmark = pytest.mark.timed

NODES = (1, 2, 3, 4, 5)
FAULTS = 10
PLANTED = 5  # Of each kind.


class TracedCluster(h.Cluster):
    """Each daemon writes a trace."""

    def trace(self, node):
        return self.path(f"{node}.evs")

    def command(self, node):
        return [*super().command(node), "--evs-trace", self.trace(node)]

    def end(self, node, how):
        check(self.stop(node, how) in (0, -how), f"node {node} ended with {self.daemons[node].returncode}")

    def ring(self, node):
        """(id, nodes) of the regular configuration that a node stands in, None if it does not answer."""
        answer = self.lockctl(node, "--json", "evs", "members")
        if answer.returncode != 0:
            return None
        members = json.loads(answer.stdout)
        return str(members["ring"]), tuple(member["node"] for member in members["members"])

    def wait_for_ring(self, nodes):
        nodes = tuple(sorted(nodes))

        def formed():
            rings = {self.ring(node) for node in nodes}
            return len(rings) == 1 and None not in rings and rings.pop()[1] == nodes
        wait_until(formed, f"a ring of {nodes}")


class Traffic(Background):
    """Programs that send to groups and take locks on every node, until they are told to end. That a node is gone, or
    has no quorum, is no reason to stop."""

    def __init__(self, cluster, seed):
        super().__init__()
        self.cluster = cluster
        for node in cluster.nodes:
            for what in (self.send, self.lock):
                self.add(what, node, random.Random(f"{seed} {node}"))

    def send(self, node, chance):
        while not self.over.is_set():
            lengths = [chance.choice((1, 10, 100, 1000, 5000)) for _ in range(chance.randint(1, 10))]
            if chance.random() < 0.05:
                lengths.append(chance.randint(100_000, 500_000))
            text = "".join(str(chance.random())[-1] * length + "\n" for length in lengths)
            guarantee = chance.choice(evs_judge.GUARANTEES)
            self.cluster.lockctl(node, "evs", "send", "-g", guarantee, "chat", input=text)
            self.over.wait(0.05)

    def lock(self, node, chance):
        while not self.over.is_set():
            self.cluster.lockctl(node, "run", "-n", f"lock {chance.randint(1, 3)}", "--", "true")
            self.over.wait(0.1)


def kill_some(cluster, chance):
    gone = chance.sample(NODES, chance.randint(1, 2))
    for node in gone:
        cluster.end(node, signal.SIGKILL)
    if chance.random() < 0.5:
        cluster.wait_for_ring(set(NODES) - set(gone))
    for node in gone:
        cluster.spawn(node)


def restart_one(cluster, chance):
    node = chance.choice(NODES)
    cluster.end(node, signal.SIGTERM)
    cluster.spawn(node)


def stop_one(cluster, chance):
    """Stopped for so long that the others go on without it."""
    node = chance.choice(NODES)
    process = cluster.daemons[node]
    process.send_signal(signal.SIGSTOP)
    try:
        cluster.wait_for_ring(set(NODES) - {node})
    finally:
        process.send_signal(signal.SIGCONT)


def cut(cluster, chance):
    away = chance.sample(NODES, chance.randint(1, 2))
    cluster.networks.part(1, away)
    if chance.random() < 0.7:
        cluster.wait_for_ring(away)
        cluster.wait_for_ring(set(NODES) - set(away))
    if chance.random() < 0.3:
        # From one partition into the other one, without having been together.
        other = chance.choice([node for node in NODES if node not in away])
        cluster.networks.part(1, [other])
        cluster.wait_for_ring([*away, other])
        away.append(other)
    if chance.random() < 0.3:
        cluster.end(away[0], signal.SIGKILL)
        cluster.spawn(away.pop(0))  # It comes up on the other side.
    cluster.networks.heal()


# What a delivery that is still to come can cure. S7.1 is among them: a safe message is delivered when all have it, and
# they deliver it, and note it, one after another.
UNFINISHED = ("L1", "L2", "L3", "S7.1")


def at_rest(cluster):
    """The traces when nothing is under way, with what the judge says. What can still come is waited for."""
    result = []

    def sizes():
        return [os.path.getsize(cluster.trace(node)) for node in NODES]

    def judged():
        before = sizes()
        lines = {node: evs_judge.lines_of(cluster.trace(node)) for node in NODES}
        if sizes() != before:
            return False  # One was read before a message, and another one after it.
        violations, counts = evs_judge.judge_lines(lines, rest=NODES)
        result[:] = [lines, violations, counts]
        return any(name not in UNFINISHED for name, _ in violations) or not violations
    try:
        wait_until(judged, "rest")
    except AssertionError:
        check(result and result[1], "the judge has judged")
    return result


def planted_is_found(lines, chance):
    """Changes what the last lives tell; from them, who run, nothing may be missing."""
    def change(what, wanted, alter):
        places = []
        for node, text in lines.items():
            begin = max(at for at, line in enumerate(text) if line.startswith("begin"))
            places += [(node, at) for at in range(begin + 1, len(text) - 1) if wanted(text[at], text[at + 1])]
        for node, at in chance.sample(places, PLANTED):
            text = list(lines[node])
            alter(text, at)
            violations, _ = evs_judge.judge_lines({**lines, node: text}, rest=NODES)
            check(violations, f"{what} in the trace of node {node}, line {at + 1}, and the judge finds nothing")
            print(f"{what}, node {node}, line {at + 1}: {sorted({name for name, _ in violations})}", flush=True)

    def deliver(line, following=None):
        del following
        return line.startswith("deliver ")

    def exchange(text, at):
        text[at], text[at + 1] = text[at + 1], text[at]

    def double(text, at):
        text.insert(at, text[at])

    def drop(text, at):
        del text[at]

    change("two deliveries exchanged", lambda line, following: deliver(line) and deliver(following), exchange)
    change("a delivery doubled", deliver, double)
    change("a delivery dropped", deliver, drop)
    change("a message given dropped", lambda line, _: line.startswith("give "), drop)
    change("a configuration dropped", lambda line, _: line.startswith(("regular ", "transitional ")), drop)


def test_faults_and_traffic(networks_if_possible, start_cluster, seed):
    chance = random.Random(seed)
    faults = [kill_some, restart_one, stop_one] + ([cut] if networks_if_possible else [])
    cluster = start_cluster(len(NODES), kind=TracedCluster, networks=networks_if_possible)
    cluster.wait_for_ring(NODES)
    with Traffic(cluster, seed):
        done = faults + [chance.choice(faults) for _ in range(FAULTS - len(faults))]
        chance.shuffle(done)
        for fault in done:
            print(fault.__name__, flush=True)
            fault(cluster, chance)
            cluster.wait_for_ring(NODES)
        # The last lives have something to tell too.
        for node in NODES:
            cluster.lockctl(node, "evs", "send", "chat", input="the end\n" * 20)
    lines, violations, counts = at_rest(cluster)
    print(" ".join(f"{name}={count}" for name, count in sorted(counts.items())), flush=True)
    check(not violations, f"seed {seed}: {violations[:10]}")
    for wanted in ("failed", "transitional", *("delivered_" + name for name in evs_judge.GUARANTEES)):
        check(counts[wanted] > 0, f"nothing of {wanted}: {counts}")
    for node in NODES:
        cluster.end(node, signal.SIGTERM)
    violations, counts = evs_judge.judge_files([cluster.trace(node) for node in NODES])
    check(not violations and counts["left"] >= len(NODES), f"at the end: {violations[:10]} {counts}")
    planted_is_found(lines, chance)
    if networks_if_possible is None:
        raise h.Unavailable("no link was cut, because this user cannot create network namespaces; the other faults passed")


def test_disk_fails(start_cluster):
    """A trace that can not grow: the daemon says so and goes on, and the judge does not take it for the whole."""
    cluster = start_cluster(kind=TracedCluster)
    cluster.write(1, [1])
    cluster.init(1, "--fresh")
    cluster.spawn(1, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (150_000, 150_000)))  # Its record is smaller.
    cluster.wait_for_ring([1])
    wait_until(lambda: evs_judge.judge_files([cluster.trace(1)], rest=[1])[0] == [], "the trace of the start is complete")
    for _ in range(8):
        ended = cluster.lockctl(1, "evs", "send", "chat", input="message\n" * 500)
        check(ended.returncode == 0, f"evs send: {ended}")
    cluster.await_log(1, "cannot write the ring trace")
    check(cluster.lockctl(1, "run", "-n", "lock", "--", "true").returncode == 0, "the daemon goes on")
    cluster.end(1, signal.SIGTERM)
    violations, _ = evs_judge.judge_files([cluster.trace(1)])
    check({name for name, _ in violations} == {"trace"}, f"{violations}")
    with open(cluster.trace(1), encoding="ascii") as file:
        check(file.read().endswith("\n"), "it ends with a whole line")
