"""Porcupine checks the history of a register that a group replicates, through overlapping faults in which no program exits.

The seed reproduces the choices, but not the timing. Go fetches Porcupine from its proxy."""

import collections
import itertools
import json
import random
import signal
import time
from pathlib import Path

import pytest

import harness as h
from client_packages import BUILD_SECONDS, require_go
from store_site import SavingCluster, Stores

pytestmark = [pytest.mark.timed, pytest.mark.long]

FAULTS = 200
NODES = (1, 2, 3, 4, 5)
PLACES = (1, 2, 3, 3)  # A majority can thus have only old copies, or none.
GAP_SECONDS = (0.1, 1.5)
FAULT_SECONDS = (0.1, 4)


@pytest.fixture(scope="module")
def is_linearizable(tmp_path_factory):
    require_go()
    program = tmp_path_factory.mktemp("checker") / "register_checker"
    h.call("go", "build", "-buildvcs=false", "-o", program, cwd=Path(__file__).with_name("register_checker"),
           timeout=BUILD_SECONDS)

    def judge(history):
        verdict = h.run(program, input="\n".join(map(json.dumps, history)))
        assert verdict.returncode in (0, 1), verdict.stderr
        return verdict.returncode == 0
    return judge


def operation(call, end, value, expected, previous):
    """An operation without a value is a read. If `previous` is None, the operation is indeterminate."""
    return {"call": call, "return": end, "value": value, "expected": expected, "previous": previous or "",
            "confirmed": previous is not None}


def read(call, end, previous):
    return call, end, "", "", previous


@pytest.mark.parametrize("later, verdict", [
    pytest.param([(3, 4, "b", "a", "a"), read(5, 6, "b")], True, id="sequential"),
    pytest.param([(3, 4, "b", "a", "a"), (5, 6, "c", "a", "b"), read(7, 8, "b")], True, id="failed swap"),
    pytest.param([(3, 4, "b", "a", "a"), (5, 6, "c", "a", "a")], False, id="lost write"),
    pytest.param([(3, 4, "b", "a", "a"), (3, 4, "c", "a", None), read(5, 6, "c")], False, id="lost behind an unconfirmed write"),
    pytest.param([(3, 4, "b", "a", "a"), read(5, 6, "a")], False, id="stale read"),
    pytest.param([(3, 6, "b", "a", "a"), read(4, 5, "a")], True, id="concurrent read"),
    pytest.param([(3, 4, "b", "a", None), read(5, 6, "a")], True, id="unconfirmed and lost"),
    pytest.param([(3, 4, "b", "a", None), (3, 4, "c", "b", None), read(5, 6, "a"), read(7, 8, "c")], True, id="late"),
    pytest.param([(3, 4, "b", "a", None), read(5, 6, "b"), read(7, 8, "a")], False, id="unconfirmed, read and lost"),
    pytest.param([read(3, 4, "b"), (5, 6, "b", "a", None)], False, id="read before its call")])
def test_the_checker_judges_small_histories(is_linearizable, later, verdict):
    assert is_linearizable([operation(*fields) for fields in [(1, 2, "a", "", ""), *later]]) == verdict


class Faults:
    """Starts faults at random, and ends each after a random time.

    The promise excuses a copy that misses the window of a cold start. Whenever a majority may have lost the table, all faults
    therefore end, and the next waits until every member confirms writes. The nodes' long `table_wait_ms` rules out other cold
    starts."""

    def __init__(self, cluster, stores, seed):
        self.cluster, self.stores, self.random = cluster, stores, random.Random(seed)
        self.active = {}  # Each victim has the time at which its fault ends, and the function that ends it.
        self.without_table = set()
        self.counts = collections.Counter()

    def run(self):
        kinds = {self.stop_daemon: 6, self.kill_daemon: 6, self.pause_daemon: 6, self.pause_program: 6, self.partition: 8,
                 self.stop_all: 0.5, self.kill_all: 0.5}
        # Every kind occurs, whatever the seed.
        schedule = [*kinds, *self.random.choices(list(kinds), kinds.values(), k=FAULTS - len(kinds))]
        self.random.shuffle(schedule)
        for fault in schedule:
            self.pass_time(self.random.uniform(*GAP_SECONDS))
            self.without_table -= {node for node in self.without_table - self.active.keys() if self.cluster.serves(node)}
            self.counts.update([fault.__name__, *["overlapping"] * bool(self.active)])
            fault()
            if 2 * len(self.without_table) > len(NODES):
                self.counts["possible cold starts"] += 1
                self.recover()
        self.recover()

    def pass_time(self, seconds):
        until = time.monotonic() + seconds
        for victim, (due, _) in sorted(self.active.items(), key=lambda entry: entry[1][0]):
            if due < until:
                time.sleep(max(0, due - time.monotonic()))
                self.end(victim)
        time.sleep(max(0, until - time.monotonic()))

    def claim(self, victim, remedy):
        self.end(victim)
        self.active[victim] = time.monotonic() + self.random.uniform(*FAULT_SECONDS), remedy

    def end(self, victim):
        if victim in self.active:
            self.active.pop(victim)[1]()

    def end_all(self):
        for victim in list(self.active):
            self.end(victim)

    def recover(self):
        self.end_all()
        self.cluster.await_service(NODES)
        for store in self.stores:
            sent = store.sent
            store.wait(lambda: store.sent > sent + 1 and store.outcomes[store.sent - 1]["confirmed"], "confirms writes again")

    def stop(self, nodes, how):
        for node in nodes:
            self.claim(node, lambda node=node: self.cluster.spawn(node))
        for node in nodes:
            h.check(self.cluster.is_running(node), f"node {node} has exited by itself")
            self.cluster.daemons[node].send_signal(how)
        for node in nodes:
            self.cluster.daemons[node].wait(h.DEADLINE)
        self.without_table.update(nodes)

    def stop_daemon(self):
        self.stop([self.random.choice(NODES)], signal.SIGTERM)

    def kill_daemon(self):
        self.stop([self.random.choice(NODES)], signal.SIGKILL)

    def stop_all(self):
        self.stop(NODES, signal.SIGTERM)

    def kill_all(self):
        self.stop(NODES, signal.SIGKILL)

    def pause_daemon(self):
        node = self.random.choice(NODES)
        self.claim(node, lambda: self.cluster.resume(node))
        self.cluster.pause(node)

    def pause_program(self):
        store = self.random.choice(self.stores)
        self.claim(store, store.resume)
        store.pause()

    def partition(self):
        self.claim("network", lambda: self.cluster.relay.ask("heal"))
        self.cluster.relay.ask("partition " + ",".join(map(str, self.random.sample(NODES, self.random.choice((1, 2, 2))))))


def use_register(store, choices, history, over):
    for number in itertools.count():
        if over.wait(choices.uniform(0, 0.05)):
            return
        value, expected = (f"{store.name}{number}", "".join(store.log[-1:])) if choices.random() < 0.7 else ("", "")
        call = time.monotonic_ns()
        outcome = store.outcome(store.send(f"{value} after {expected}" if value else "?"))
        previous = outcome["previous"] if outcome["confirmed"] else None
        history.append(operation(call, time.monotonic_ns(), value, expected, previous))


def with_lost_write(history):
    """Returns the history with one more confirmed swap in its middle, which has left no trace."""
    swaps = [one for one in history if one["confirmed"] and one["value"] and one["previous"] == one["expected"]]
    return [*history, {**swaps[len(swaps) // 2], "value": "lost"}]


def test_the_register_is_linearizable_through_overlapping_faults(is_linearizable, start_cluster, seed, tmp_path):
    cluster = start_cluster(len(NODES), {"timing": {"table_wait_ms": 60_000}}, kind=SavingCluster, relayed=True)
    history = []
    with Stores(cluster, "register") as stores:
        clients = [stores.enter(node, name) for node, name in zip(PLACES, "abcd")]
        faults, background = Faults(cluster, clients, seed), h.Background()
        for store in clients:
            background.add(use_register, store, random.Random(f"{seed} {store.name}"), history, background.over)
        with background:
            try:
                faults.recover()
                faults.run()
            finally:
                faults.end_all()
        (tmp_path / "history").write_text("\n".join(map(json.dumps, history)))
        confirmed = sum(one["confirmed"] for one in history)
        print(f"{tmp_path}/history has {confirmed} confirmed and {len(history) - confirmed} indeterminate operations.",
              dict(faults.counts))
        assert is_linearizable(history)
        stores.common_log(*clients)
    assert FAULTS < confirmed < len(history) and faults.counts["overlapping"] > FAULTS // 2
    assert not is_linearizable(with_lost_write(history))
