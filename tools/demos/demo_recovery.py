#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../python" "$0" "$@"'
"""Shows how nodes that share a disk recover the journal of one that dies; started by tools/demo recovery, which builds first.

Three nodes use one file as their disk (examples/journal_recovery). One dies in the middle of a transaction, one is paused
and wakes too late, one is cut off, one dies while it recovers the journal of another. What they say is told as they say it.
At the end a checker judges the disk; exit code 0 only if nothing is wrong with it, and each of that has happened.
"""

import os
import shutil
import signal
import sys
import tempfile
import threading
import time

from journal_crew import RETAIN, Crew, Failure, poll, result
from local_cluster.waiting import Failure as NodesFailure
from ringlock_nodes import RinglockNodes

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
BUILD = os.environ.get("RINGLOCK_BUILD") or os.path.join(ROOT, "build")
PROGRAM = os.path.join(BUILD, "tests", "cluster", "journal_recovery")
NODES = (1, 2, 3)
SEED = 1
LATER = 30  # The transaction in which something happens: some come before.


class Story:
    """What happens, with the time since the start: what is done to them, and what they say themselves."""

    def __init__(self):
        self.start = time.monotonic()
        self.turn = threading.Lock()

    def line(self, text):
        with self.turn:
            print(f"{time.monotonic() - self.start:6.2f} s  {text}", flush=True)

    def tell(self, text):
        self.line(text)

    def hear(self, name, line):
        self.line(f"    {name}: {line}")

    def chapter(self, title):
        with self.turn:
            print(f"\n{title}", flush=True)


class Demonstration:
    def __init__(self, nodes, crew, story):
        self.nodes = nodes
        self.crew = crew
        self.story = story

    def stop_in(self, point, node=2):
        """Its program, anew: it will stand still in the middle of a transaction, or of a recovery."""
        process = self.crew.mount(node, "--stop-at", point)
        return process

    def others(self, node):
        return [self.crew.nodes[other] for other in NODES if other != node]

    def run(self):
        story = self.story
        story.chapter("Three nodes share a disk. Each has a journal on the disk and holds that journal's lock.")
        marked = self.nodes.cluster.lockctl(1, *RETAIN)
        if marked.returncode != 0:
            raise Failure(f"the lockspace could not be marked: {marked.stderr}")
        story.tell("the lockspace retains the locks of a failed program until another has repaired its data")
        for node in NODES:
            self.crew.mount(node, *(("--stop-at", f"second:{LATER}") if node == 2 else ()))
        self.killed()
        self.paused()
        self.cut_off()
        self.second_failure()
        story.chapter("All programs exit, and the checker verifies the disk's contents and the trace of all writes.")
        bad = self.crew.end()
        if bad:
            raise Failure(f"these programs did not exit cleanly: {bad}")
        code, lines = self.crew.check()
        print("\n".join(lines), flush=True)
        found = result(lines)
        return (code == 0 and found["recoveries"] == 5 and found["interrupted"] == 1 and found["refused"] >= 1
                and found["replayed"] >= 2 and found["dropped"] >= 1)

    def killed(self):
        self.story.chapter("A program dies during a transaction, after committing it and writing one of its two blocks.")
        victim = self.crew.nodes[2]
        others = self.others(2)
        since = [other.mark() for other in others]
        victim.wait_to_stand_still()
        self.story.tell("killed the program on node 2 (SIGKILL); its journal has a change that has not reached the block")
        victim.kill()
        self.crew.wait_for_recovery(others, since)

    def paused(self):
        self.story.chapter("The program restarts and is paused before a commit. To the others, it appears to be dead.")
        victim = self.stop_in(f"commit:{LATER}")
        others = self.others(2)
        since = [other.mark() for other in others]
        victim.wait_to_stand_still()
        self.story.tell("it has checked its deadline and is about to write; the others keep working on other blocks")
        self.crew.wait_for_recovery(others, since)
        self.story.tell("the program resumes, and its write reaches the disk")
        victim.send(signal.SIGCONT)
        victim.wait_for("REFUSED")
        victim.wait()

    def cut_off(self):
        self.story.chapter("The program restarts, and its node is cut off from the others. The program keeps running.")
        victim = self.stop_in(f"second:{LATER}")
        others = self.others(2)
        since = [other.mark() for other in others]
        victim.wait_to_stand_still()
        self.nodes.partition((1, 3), (2,))
        self.story.tell("node 2 cannot reach the other nodes, but it can still reach the disk")
        victim.send(signal.SIGCONT)
        victim.wait_for("LOST", or_text="REFUSED")
        victim.wait()
        self.crew.wait_for_recovery(others, since)
        self.nodes.heal()
        self.story.tell("the partition has healed")
        poll(lambda: self.nodes.serves(2), "node 2 is back")

    def second_failure(self):
        self.story.chapter("Two programs die, the second while it is recovering the journal of the first.")
        for node in (1, 3):
            self.crew.nodes[node].end()
            self.stop_in("replay:2", node)
        victim = self.stop_in(f"block:{LATER}")
        victim.wait_to_stand_still()
        self.story.tell("killed the program on node 2 (SIGKILL)")
        victim.kill()
        others = self.others(2)
        poll(lambda: any(other.stands_still() for other in others), "a node starts the recovery")
        first, last = sorted(others, key=lambda other: not other.stands_still())
        self.story.tell(f"killed the program on {first.name} (SIGKILL) after it replayed one of two blocks")
        first.kill()
        last.wait_to_stand_still()
        self.story.tell(f"{last.name} repeats the recovery, which is safe because replaying a block is idempotent")
        since = last.mark()
        last.send(signal.SIGCONT)
        self.crew.wait_for_recovery([last], [since])


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))  # So that nothing is left running.
    folder = tempfile.mkdtemp(prefix="ringlock-recovery.")
    story = Story()
    right = False
    try:
        with RinglockNodes(BUILD, folder, len(NODES), "default", SEED) as nodes, \
                Crew(PROGRAM, folder, nodes.address, story.hear) as crew:
            right = Demonstration(nodes, crew, story).run()
    except (Failure, NodesFailure) as failure:
        print(f"demo: {failure}", file=sys.stderr)
    except KeyboardInterrupt:
        print("demo: interrupted", file=sys.stderr)
    finally:
        if right:
            shutil.rmtree(folder)
        else:
            print(f"demo: the disk and the logs are in {folder}", file=sys.stderr)
    return 0 if right else 1


if __name__ == "__main__":
    sys.exit(main())
