"""examples/journal_recovery over real daemons: a node dies, stands still or is cut off at the worst moments, the others
recover its journal once and go on, and the checker finds nothing wrong.

In the tests marked `plants` the example is built outside the tree against what was installed, and with each rule removed:
the checker says what went wrong."""

import functools
import glob
import json
import os
import shlex
import shutil
import signal
import subprocess

import pytest

import harness as h
from harness import Cluster, check
from toolchain import CXX, FLAGS

from journal_crew import Crew, poll, result

PROGRAM = os.environ.get("RINGLOCK_JOURNAL_RECOVERY") or os.path.join(h.BUILD, "tests", "cluster", "journal_recovery")
NODES = (1, 2, 3)
LATER = 20  # A stop is at this transaction, so that there were some before.


def crew(cluster):
    return Crew(PROGRAM, cluster.parent, cluster.socket)


def mount_all(crew_, **options):
    """One after the other: so each node's slot, and its journal, is its own number."""
    return [crew_.mount(node, *options.get(f"node{node}", ())) for node in NODES]


def go_on(nodes, since):
    for node, mark in zip(nodes, since):
        node.wait_for("recovery", mark)
        node.wait_for("is complete", mark)
        mark = next(i for i in range(mark, len(node.said)) if "is complete" in node.said[i])
        node.wait_for("is done", mark)


def judged(crew_, **wanted):
    """Everybody leaves, and the disk is well."""
    bad = crew_.end()
    check(not bad, f"did not leave in good order: {bad}")
    code, lines = crew_.check()
    found = result(lines)
    check(code == 0 and found["wrong"] == 0, "the checker:\n" + "\n".join(lines))
    for name, number in wanted.items():
        check(found[name] == number, f"{name} is {number}: {lines[-1]}")
    return found


def killed(point, **wanted):
    with Cluster(3) as cluster, crew(cluster) as crew_:
        one, _, three = mount_all(crew_, node2=("--stop-at", f"{point}:{LATER}"))
        since = one.mark(), three.mark()
        crew_.nodes[2].wait_to_stand_still(point)
        crew_.nodes[2].kill()
        go_on((one, three), since)
        # It comes back, to a journal that is in order.
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1, interrupted=0, refused=0, **wanted)


def test_killed_before_the_intent():
    killed("intent", replayed=0, dropped=0)


def test_killed_before_the_commit():
    killed("commit", replayed=0, dropped=1)


def test_killed_after_the_commit():
    killed("block", replayed=1, dropped=0)


def test_killed_between_the_blocks():
    killed("second", replayed=1, dropped=0)


def test_killed_before_it_was_called_done():
    killed("done", replayed=1, dropped=0)


def test_killed_with_its_node(cluster):
    """As by the power: the locks stay the dead node's until its lease is over."""
    with crew(cluster) as crew_:
        one, _, three = mount_all(crew_, node2=("--stop-at", f"second:{LATER}"))
        since = one.mark(), three.mark()
        crew_.nodes[2].wait_to_stand_still("second")
        cluster.kill(2)
        crew_.nodes[2].kill()
        one.wait_for("node 2 failed", since[0])
        go_on((one, three), since)
        cluster.start(2)
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1, replayed=1, dropped=0, interrupted=0, refused=0)


def paused(point):
    """It wakes when others have recovered its journal, and its write comes too late."""
    with Cluster(3) as cluster, crew(cluster) as crew_:
        one, two, three = mount_all(crew_, node2=("--stop-at", f"{point}:{LATER}"))
        since = one.mark(), three.mark()
        crew_.nodes[2].wait_to_stand_still(point)
        go_on((one, three), since)
        two.send(signal.SIGCONT)
        two.wait_for("REFUSED by the disk")
        check(two.wait() == 3, "it says so, and ends")
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1, interrupted=0, refused=1)


def test_paused_before_the_commit():
    paused("commit")


def test_paused_between_the_blocks():
    paused("second")


def test_stopped_anywhere(cluster):
    """By its own clock its session is over; or a write was just on its way."""
    with crew(cluster) as crew_:
        one, two, three = mount_all(crew_)
        two.wait_for("is done")
        since = one.mark(), three.mark()
        two.send(signal.SIGSTOP)
        go_on((one, three), since)
        two.send(signal.SIGCONT)
        check(two.wait() == 3, "\n".join(two.said[-5:]))
        judged(crew_, recoveries=1)


def second_failure(times, pause, **wanted):
    """Who recovers dies over it, or stands still."""
    with Cluster(3) as cluster, crew(cluster) as crew_:
        stop = ("--stop-at", f"replay:{times}")
        one, two, three = mount_all(crew_, node1=stop, node2=("--stop-at", f"second:{LATER}"), node3=stop)
        two.wait_to_stand_still("second")
        two.kill()
        h.wait_until(lambda: one.stands_still() or three.stands_still(), "one of them recovers, and stands still")
        first, second = (one, three) if one.stands_still() else (three, one)
        if not pause:
            first.kill()
        # It takes over, comes to the same point, and goes on.
        second.wait_to_stand_still()
        second.send(signal.SIGCONT)
        second.wait_for("journal/2: replayed 1, dropped 0")
        mark = second.mark()
        second.wait_for(f"journal/{1 if first is one else 3}: replayed 0, dropped 0")
        second.wait_for("is done", mark)
        if pause:
            first.send(signal.SIGCONT)
            check(first.wait() == 3, "\n".join(first.said[-5:]))
        judged(crew_, **wanted)


def test_recoverer_killed_before_it_replays():
    second_failure(1, False, recoveries=2, interrupted=1, replayed=1)


def test_recoverer_killed_in_the_middle():
    second_failure(2, False, recoveries=2, interrupted=1, replayed=1)


def test_recoverer_paused():
    """Even who recovers may come too late."""
    second_failure(2, True, recoveries=2, interrupted=1, replayed=1, refused=1)


def test_cut_off():
    with Cluster(3, relayed=True) as cluster, crew(cluster) as crew_:
        one, two, three = mount_all(crew_, node2=("--stop-at", f"second:{LATER}"))
        since = one.mark(), three.mark()
        crew_.nodes[2].wait_to_stand_still("second")
        cluster.relay.ask("partition 1,3 2")
        # It goes on at once, alone: what it has begun it may bring to an end while its lease lasts.
        two.send(signal.SIGCONT)
        two.wait_for("LOST", or_text="REFUSED")
        check(two.wait() == 3, "\n".join(two.said[-5:]))
        one.wait_for("node 2 failed", since[0])
        go_on((one, three), since)
        cluster.relay.ask("heal")
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1)


def test_all_at_once(cluster):
    """Of the whole cluster nothing is left but the disk. Who comes back first recovers all journals."""
    with crew(cluster) as crew_:
        mount_all(crew_, node3=("--stop-at", f"second:{LATER}"))
        crew_.nodes[3].wait_to_stand_still("second")
        for node in NODES:
            crew_.nodes[node].kill()
        for node in NODES:
            cluster.kill(node)
        for node in NODES:
            cluster.start(node)
        one = crew_.mount(1)
        one.wait_for("is done")
        for node in NODES:
            one.wait_for(f"journal/{node}: replayed")
        one.wait_for("journal/3: replayed 1, dropped 0")
        judged(crew_, recoveries=3)


def test_come_and_go(cluster):
    """Who leaves in good order leaves nothing to recover."""
    with crew(cluster) as crew_:
        one, two, three = mount_all(crew_)
        for _ in range(3):
            two.wait_for("is done")
            check(two.end() == 0, "it leaves")
            two = crew_.mount(2)
        judged(crew_, recoveries=0, refused=0)


# ---- Removed rules ----

SOURCES = os.path.join(h.ROOT, "examples", "journal_recovery")
SAME_BLOCKS = ("--pair", "1,2")


class Builder:
    """The example as a stranger would build it, and with a line of it changed."""

    def __init__(self, tree, folder, cxx, flags):
        self.folder, self.cxx, self.flags = folder, cxx, flags
        prefix = os.path.join(folder, "prefix")
        self.run("cmake", f"-DCMAKE_INSTALL_PREFIX={prefix}", "-P", os.path.join(tree, "liblock", "cmake_install.cmake"))
        config = [at for at, _, names in os.walk(prefix) if "liblock.pc" in names][0]
        self.environment = {**os.environ, "PKG_CONFIG_PATH": config}
        self.made = os.path.join(folder, "made")
        self.run("cmake", "-S", os.path.dirname(SOURCES), "-B", self.made, f"-DCMAKE_CXX_COMPILER={cxx}",
                 f"-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror {flags}")
        self.run("cmake", "--build", self.made, "--target", "journal_recovery")
        self.program = os.path.join(self.made, "journal_recovery")
        self.library = os.path.dirname(config)

    def run(self, *command):
        ended = subprocess.run(command, capture_output=True, text=True, env=getattr(self, "environment", None))
        check(ended.returncode == 0, f"{command}: {ended.stdout}{ended.stderr}")
        return ended.stdout

    def plant(self, number, changes):
        """The program with these changes, [(file, old, new)]."""
        folder = os.path.join(self.folder, f"plant{number}")
        shutil.copytree(SOURCES, folder)
        objects = {os.path.basename(path)[:-2]: path
                   for path in glob.glob(f"{self.made}/CMakeFiles/journal_recovery.dir/journal_recovery/*.o")}
        for name, old, new in changes:
            path = os.path.join(folder, name)
            with open(path, encoding="utf-8") as file:
                text = file.read()
            check(text.count(old) == 1, f"{name} has '{old}' once")
            with open(path, "w", encoding="utf-8") as file:
                file.write(text.replace(old, new))
        for name in {name for name, _, _ in changes}:
            objects[name] = os.path.join(folder, name + ".o")
            self.run(self.cxx, "-std=c++20", *shlex.split(self.flags), *self.words("--cflags"), "-c",
                     os.path.join(folder, name), "-o", objects[name])
        program = os.path.join(folder, "journal_recovery")
        self.run(self.cxx, *shlex.split(self.flags), *objects.values(), *self.words("--libs"), "-pthread",
                 f"-Wl,-rpath,{self.library}", "-o", program)
        return program

    def words(self, what):
        return shlex.split(self.run("pkg-config", what, "liblock"))


def recovered(crew, since, nodes=(1, 3)):
    """When the recovery of node 2's journal is over for these."""
    for node, mark in zip(nodes, since):
        crew.nodes[node].wait_for("is complete", mark)


def marks(crew, nodes=(1, 3)):
    return [crew.nodes[node].mark() for node in nodes]


def dies(crew, point, *options, others_wait=lambda: True):
    mount_all(crew, node1=options, node2=("--stop-at", f"{point}:{LATER}", *options), node3=options)
    since = marks(crew)
    crew.nodes[2].wait_to_stand_still()
    poll(others_wait, "the others wait for its locks")
    crew.nodes[2].kill()
    recovered(crew, since)


def before_the_commit(crew):
    dies(crew, "commit")


def after_the_commit(crew):
    dies(crew, "second")


def others_want_its_blocks(crew):
    """They wait for the locks that the dead one had, and are granted them before anything is recovered."""
    def both_wait():
        shown = crew.lockctl("--json", "show", "--lockspace", "journal_recovery", "block/1")
        return len(json.loads(shown.stdout)["waiters"]) == 2
    dies(crew, "block", *SAME_BLOCKS, others_wait=both_wait)


def it_wakes(crew):
    mount_all(crew, node2=("--stop-at", f"second:{LATER}"))
    two = crew.nodes[2]
    since = marks(crew)
    two.wait_to_stand_still()
    recovered(crew, since)
    two.send(signal.SIGCONT)
    check(two.wait() == 3, "it notices, sooner or later")


def one_recovers_slowly(crew):
    """The first node, if it is the one who recovers, stands still before it writes anything again."""
    mount_all(crew, node1=("--stop-at", "replay"), node2=("--stop-at", f"second:{LATER}"))
    one, two, three = (crew.nodes[node] for node in (1, 2, 3))
    since = marks(crew)
    two.wait_to_stand_still()
    two.kill()
    poll(lambda: one.stands_still() or three.find("journal/2: replayed") or not one.runs(), "somebody recovers")
    if crew.planted:
        three.wait_for("is done", three.mark())
    one.send(signal.SIGCONT)
    if not crew.planted:
        recovered(crew, since)


PLANTS = [
    ("the disk looks at no token", it_wakes, "was accepted after one with",
     [("disk_server.cc", "if (!inside) {", "if (false) {")]),
    ("one recovers, and the others go on", one_recovers_slowly, "is committed while journal/2 is being recovered",
     [("recovery.cc", "const lock_barrier where = barrier();", "round_ = Round{volume_.generation + 1, {\n"
       "      volume_.owned.is_held() ? volume_.journal : 0}};\n  return;\n  const lock_barrier where = barrier();"),
      ("recovery.cc", "void Recovery::leave() {", "void Recovery::leave() {\n  return;"),
      ("node.cc", "} else if (!watch_.orphaned().empty()) {",
       "} else if (!watch_.orphaned().empty() && (volume_.journal == 1 || !volume_.owned.is_held())) {")]),
    ("what a lock's value says of its last owner is ignored", others_want_its_blocks, "over version",
     [("transfer.cc", "if ((lock.notes() & LOCK_NOTE_VALUE_INVALID) != 0) return false;", "(void)lock;"),
      ("transfer.cc", "kPatience(500)", "kPatience(60'000)")]),
    ("each recovers what others have recovered", after_the_commit, "is recovered a second time",
     [("recovery.cc", "if (!is_clean(lock->notes(), lock->value())) lock->convert", "lock->convert"),
      ("recovery.cc", "  if (is_clean(lock->notes(), lock->value())) {\n    if (suspects", "  if (false) {\n    if (suspects"),
      ("recovery.cc", "|| header->state == State::recovered)", "|| false)")]),
    ("what was not committed is replayed", before_the_commit, "was not committed",
     [("journal.cc", "++replay.dropped;", "replay.committed.push_back(*intent);")]),
    ("a replay adds instead of writing what was to be", after_the_commit, "differs from its intent",
     [("recovery.cc", "text_of(block));", "text_of(Block{block.number, block.balance + 1, block.version + 1, block.by}));")]),
    ("blocks are written before the commit", after_the_commit, "was not committed",
     [("transfer.cc", 'volume.write("commit", volume.owned, journal, mark_at, text_of(Mark{intent.name, false}));',
       'volume.write("early", from_lock, block_region(transfer.from), 0, text_of(intent.from));\n'
       '  volume.write("commit", volume.owned, journal, mark_at, text_of(Mark{intent.name, false}));')]),
    ("a journal is never replayed", after_the_commit, "the replayed and dropped counts do not match",
     [("recovery.cc", "const Replay replay = replay_of(dead.header, sectors);", "const Replay replay;")]),
]


def complaints(program, scenario, planted):
    with Cluster(3) as cluster, Crew(program, cluster.parent, cluster.socket) as crew:
        crew.planted = planted
        crew.lockctl = functools.partial(cluster.lockctl, 1)
        scenario(crew)
        crew.end()
        code, lines = crew.check()
        check(result(lines) and (code == 0) == (result(lines)["wrong"] == 0), "\n".join(lines))
        return lines


@pytest.fixture(scope="module")
def builder(tmp_path_factory):
    return Builder(h.BUILD, str(tmp_path_factory.mktemp("journal")), CXX, FLAGS)


@pytest.mark.plants
@pytest.mark.parametrize("scenario", dict.fromkeys(scenario for _, scenario, _, _ in PLANTS))
def test_the_checker_finds_nothing_in_the_example(builder, scenario):
    lines = complaints(builder.program, scenario, False)
    check(result(lines)["wrong"] == 0, "\n".join(lines))


@pytest.mark.plants
@pytest.mark.parametrize("number", range(len(PLANTS)), ids=[what for what, _, _, _ in PLANTS])
def test_the_checker_finds_a_removed_rule(builder, number):
    _, scenario, complaint, changes = PLANTS[number]
    lines = complaints(builder.plant(number, changes), scenario, True)
    check(any(complaint in line for line in lines), "not found:\n" + "\n".join(lines))
