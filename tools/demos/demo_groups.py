#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../python" "$0" "$@"'
"""Runs five members of the tutorial's replicated store through a late join, a crash of the donor, a partition and a merge.
`tools/demo groups` builds Ringlock and starts this program.

All members write throughout. The exit code is 0 only if their copies end up equal, and contain every confirmed write."""

import contextlib
import hashlib
import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterable, NamedTuple

from local_cluster.cluster import Cluster
from local_cluster.programs import BUILD, ROOT
from local_cluster.waiting import Failure, check, wait_until

EXAMPLE = Path(ROOT, "examples", "replicated_store")
NODE_OF = {"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}
WRITES_PER_STEP = 10
CAUSES = {"entered": "a member entered", "left": "a member left", "ended": "a member died", "ring": "the ring changed",
          "retry": "the transfer restarts"}

Report = dict[str, Any]


class Outcome(NamedTuple):
    copies: int
    distinct: int
    confirmed: int
    lost_confirmed: int
    unconfirmed: int
    lost_unconfirmed: int

    def is_correct(self) -> bool:
        return self.distinct == 1 and self.confirmed > 0 and self.lost_confirmed == 0


def compare(copies: list[frozenset[str]], confirmed: set[str], unconfirmed: set[str]) -> Outcome:
    """All arguments consist of KEY=VALUE entries. A write counts as lost if any copy lacks it."""
    everywhere = frozenset.intersection(*copies)
    return Outcome(len(copies), len(set(copies)), len(confirmed), len(confirmed - everywhere), len(unconfirmed),
                   len(unconfirmed - everywhere))


class Story:
    """Prints events with the time since the start. A view appears once, however many members receive it."""

    def __init__(self) -> None:
        self.start = time.monotonic()
        self.mutex = threading.RLock()
        self.views: set[str] = set()

    def chapter(self, title: str) -> None:
        with self.mutex:
            print(f"\n{title}", flush=True)

    def tell(self, text: str) -> None:
        with self.mutex:
            print(f"{time.monotonic() - self.start:6.2f} s  {text}", flush=True)

    def show_view(self, view: Report) -> None:
        sides = " + ".join(f"[{' '.join(side)}]" for side in view["sides"])
        quorum = "transitional" if view["transitional"] else "quorum" if view["quorate"] else "no quorum"
        text = f"view {sides:18} {quorum:13} {CAUSES[view['cause']]:22} {view['id']}"
        with self.mutex:
            if text not in self.views:
                self.views.add(text)
                self.tell(text)


class MemberProcess:
    """Runs store_member.py, and collects its reports."""

    def __init__(self, cluster: Cluster, example: Path, name: str, story: Story) -> None:
        self.name = name
        self.reports: list[Report] = []
        environment = {**os.environ, "LOCKD_SOCKET": cluster.socket(NODE_OF[name]),
                       "RINGLOCK_LIBRARY": f"{BUILD}/liblock/liblock.so", "PYTHONPATH": f"{ROOT}/liblock/python:{example}"}
        command = [sys.executable, "-B", f"{ROOT}/tools/demos/store_member.py", cluster.parent, name, ",".join(NODE_OF)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, env=environment, start_new_session=True)
        self.reader = threading.Thread(target=self.read, args=(story,))
        self.reader.start()

    def read(self, story: Story) -> None:
        assert self.process.stdout
        with self.process.stdout as lines:
            for report in map(json.loads, lines):
                if report["kind"] == "view":
                    story.show_view(report)
                elif "text" in report:
                    story.tell(f"    {self.name} {report['text']}")
                self.reports.append(report)

    def reported(self, kind: str) -> list[Report]:
        return [report for report in self.reports if report["kind"] == kind]

    def is_with(self, names: Iterable[str], quorate: bool) -> bool:
        return any(sorted(sum(view["sides"], [])) == sorted(names) and view["quorate"] == quorate and not view["transitional"]
                   for view in self.reported("view")[-1:])

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()


class Demonstration:
    def __init__(self, cluster: Cluster, example: Path) -> None:
        self.cluster = cluster
        self.example = example
        self.folder = Path(cluster.parent)
        self.story = Story()
        self.started: list[MemberProcess] = []
        self.running: dict[str, MemberProcess] = {}

    def close(self) -> None:
        for member in self.started:
            member.kill()

    def start(self, name: str) -> None:
        self.running[name] = MemberProcess(self.cluster, self.example, name, self.story)
        self.started.append(self.running[name])

    def wait(self, condition: Callable[[], object], what: str) -> None:
        def happened() -> object:
            for member in self.running.values():
                check(member.process.poll() is None, f"member {member.name} exited with {member.process.returncode}")
            return condition()
        wait_until(happened, what)

    def await_writes(self, names: Iterable[str], quorate: bool = True) -> None:
        """Waits until exactly these members share a view, and each has written in it."""
        members = [self.running[name] for name in names]
        self.wait(lambda: all(member.is_with(names, quorate) for member in members), f"{', '.join(names)} share a view")
        goals = {member: len(member.reported("write")) + WRITES_PER_STEP for member in members}
        self.wait(lambda: all(len(member.reported("write")) >= goal for member, goal in goals.items()), "the members write")

    def join(self) -> None:
        self.story.chapter("Members a, b and c start on three of five nodes. Brackets show who was together before a view.")
        for names in ("a", "bc"):
            for name in names:
                self.start(name)
            self.await_writes(self.running)
        self.story.chapter("Member d joins late, and receives the state while the others keep writing.")
        self.start("d")
        self.await_writes(self.running)

    def crash_donor(self) -> None:
        self.story.chapter("Member e joins, and its donor crashes in the middle of the transfer.")
        (self.folder / "stall").touch()
        self.start("e")
        joiner = self.running["e"]
        self.wait(lambda: joiner.reported("loading") and any(member.reported("stalled") for member in self.started),
                  "e receives a part of the state")
        donor = next(member.name for member in self.started if member.reported("stalled"))
        self.story.tell(f"killing {donor} (SIGKILL)")
        self.running.pop(donor).kill()
        self.await_writes(self.running)
        check(joiner.reported("interrupted"), "e was not notified that its first state was incomplete")
        self.story.tell(f"restarting {donor} without its data")
        self.start(donor)
        self.await_writes(self.running)

    def partition_and_merge(self) -> None:
        assert self.cluster.relay
        self.story.chapter("The network cuts off a and b. Both sides keep writing, but only the majority confirms writes.")
        self.cluster.relay.ask("partition 1,2")
        self.await_writes("ab", quorate=False)
        self.await_writes("cde")
        self.story.chapter("The network heals. The state that had the quorum continues.")
        self.cluster.relay.ask("heal")
        self.await_writes(self.running)
        for name in "ab":
            check(self.running[name].reported("superseded"), f"{name} was not notified that its state is superseded")

    def finish(self) -> Outcome:
        self.story.chapter("The members stop writing, and their copies are compared.")
        (self.folder / "finish").touch()
        self.wait(lambda: all(member.reported("finished") for member in self.running.values()), "the members save their copies")
        copies = [frozenset((self.folder / f"{name}.copy").read_text().splitlines()) for name in NODE_OF]
        for name, copy in zip(NODE_OF, copies):
            digest = hashlib.sha256("\n".join(sorted(copy)).encode()).hexdigest()
            self.story.tell(f"{name} has {len(copy):,} keys, with checksum {digest[:16]}")
        writes = [write for member in self.started for write in member.reported("write")]
        return compare(copies, {write["entry"] for write in writes if write["confirmed"]},
                       {write["entry"] for write in writes if not write["confirmed"]})


def main(example: Path = EXAMPLE) -> int:
    """Runs the demo with the store.py in the folder `example`, and returns the exit code."""
    with Cluster(len(NODE_OF), relayed=True) as cluster, contextlib.closing(Demonstration(cluster, example)) as demo:
        demo.join()
        demo.crash_donor()
        demo.partition_and_merge()
        outcome = demo.finish()
    print("RESULT", *(f"{name}={value}" for name, value in outcome._asdict().items()))
    return 0 if outcome.is_correct() else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"demo: {failure}")
    except KeyboardInterrupt:
        sys.exit("demo: interrupted")
