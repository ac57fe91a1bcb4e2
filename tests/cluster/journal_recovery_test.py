"""examples/journal_recovery over real daemons: a node dies, stands still or is cut off at the worst moments, the others
recover its journal once and go on, and the checker finds nothing wrong.

In the tests marked `plants` the example is built outside the tree against what was installed, and with each rule removed:
the checker says what went wrong."""

import glob
import os
import re
import shlex
import shutil
import signal
import subprocess

import pytest

import harness as h
from harness import Cluster, check
from toolchain import CXX, FLAGS

from journal_crew import RETAIN, Crew, result

pytestmark = pytest.mark.timed

PROGRAM = os.environ.get("RINGLOCK_JOURNAL_RECOVERY") or os.path.join(h.BUILD, "tests", "cluster", "journal_recovery")
NODES = (1, 2, 3)
LATER = 20  # A stop is at this transaction, so that there were some before.


def crew(cluster, program=PROGRAM):
    marked = cluster.lockctl(1, *RETAIN)
    check(marked.returncode == 0, marked.stderr)
    return Crew(program, cluster.parent, cluster.socket)


def mount_all(crew_, **options):
    """They mount in turn, so each gets the journal with its node's number."""
    return [crew_.mount(node, *options.get(f"node{node}", ())) for node in NODES]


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
        crew_.wait_for_recovery((one, three), since)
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
        crew_.wait_for_recovery((one, three), since)
        cluster.start(2)
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1, replayed=1, dropped=0, interrupted=0, refused=0)


def paused(point):
    """It wakes when others have recovered its journal, and its write comes too late."""
    with Cluster(3) as cluster, crew(cluster) as crew_:
        one, two, three = mount_all(crew_, node2=("--stop-at", f"{point}:{LATER}"))
        since = one.mark(), three.mark()
        crew_.nodes[2].wait_to_stand_still(point)
        crew_.wait_for_recovery((one, three), since)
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
        crew_.wait_for_recovery((one, three), since)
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
        second.wait_for(f"journal/{1 if first is one else 3}: replayed 0, dropped 0")
        crew_.wait_for_work(second)
        if pause:
            first.send(signal.SIGCONT)
            check(first.wait() == 3, "\n".join(first.said[-5:]))
        judged(crew_, **wanted)
        return crew_.writes()


def test_recoverer_killed_before_it_replays():
    second_failure(1, False, recoveries=2, interrupted=1, replayed=1)


def test_recoverer_killed_in_the_middle():
    second_failure(2, False, recoveries=2, interrupted=1, replayed=1)


def test_a_survivor_keeps_working_on_other_blocks_while_the_recoverer_is_paused():
    writes = second_failure(2, True, recoveries=2, interrupted=1, replayed=1, refused=1)
    begun, taken_over = (at for at, line in enumerate(writes) if " journal 2 recovering " in line)
    retained = set(re.findall(r" block (\d+)", [line for line in writes if " intent 2 " in line][-1]))
    meanwhile = "".join(writes[begun:taken_over])
    intents = dict(re.findall(r" intent (\d+ \d+ \d+)(.*)", meanwhile))
    assert intents.keys() & re.findall(r" done (\d+ \d+ \d+)", meanwhile)
    assert len(retained) == 2 and retained.isdisjoint(re.findall(r" block (\d+)", "".join(intents.values())))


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
        crew_.wait_for_recovery((one, three), since)
        cluster.relay.ask("heal")
        crew_.mount(2).wait_for("is done")
        judged(crew_, recoveries=1)


def cold_start(cluster, crew_):
    """Leaves nothing but the disk, on which node 3 has an unfinished transaction."""
    mount_all(crew_, node3=("--stop-at", f"second:{LATER}"))
    crew_.nodes[3].wait_to_stand_still("second")
    for node in NODES:
        crew_.nodes[node].kill()
    cluster.kill(*NODES)
    for node in NODES:
        cluster.start(node)
    cold, = h.wait_until(lambda: (cluster.ask(1, "failures") or {}).get("failures"), "the cold start has a failure")
    cluster.answer(1, "failures", "confirm", str(cold["id"]))


@pytest.mark.parametrize("interrupted", [0, 1])
def test_all_journals_are_recovered_after_a_cold_start(cluster, interrupted):
    with crew(cluster) as crew_:
        cold_start(cluster, crew_)
        if interrupted:
            crew_.node(3, "--stop-at", "replay:2").wait_to_stand_still()
            crew_.nodes[3].kill()
        for racer in [crew_.node(1), crew_.node(2)]:
            racer.wait_for("is done")
        assert judged(crew_, recoveries=3, interrupted=interrupted)["replayed"] >= 1


def test_a_disk_error_retains_the_locks_in_use_and_idle_blocks_have_none(cluster):
    def locked():
        return set(re.findall(r"(?:journal|block)/\d+", cluster.lockctl(1, "ls", "--lockspace", "journal_recovery").stdout))

    with crew(cluster) as crew_:
        one = crew_.mount(1, "--pair", "4,7", "--stop-at", "second")
        one.wait_to_stand_still()
        assert locked() == {"journal/1", "block/4", "block/7"}
        crew_.disk.kill()
        one.send(signal.SIGCONT)
        assert one.wait() == 1
        h.wait_until(lambda: [failure["locks"] for failure in cluster.answer(2, "failures")["failures"]] == [3],
                     "its three locks are retained")
        crew_.serve()
        crew_.mount(2)
        judged(crew_, recoveries=1, replayed=1)


def test_it_refuses_a_lockspace_without_the_full_mark(cluster):
    with Crew(PROGRAM, cluster.parent, cluster.socket) as crew_:
        for option in (None, "--dead-writers", "--repair"):
            if option:
                assert cluster.lockctl(1, *RETAIN[:3], option).returncode == 0
            crew_.node(1).wait_for("run: lockctl " + " ".join(RETAIN))
            assert crew_.nodes[1].wait() == 1
        assert crew_.writes() == []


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


def fails(crew_, point, *options, dies=True):
    one, two, three = mount_all(crew_, node1=options, node2=("--stop-at", f"{point}:{LATER}", *options), node3=options)
    two.wait_to_stand_still()
    if dies:
        two.kill()
    crew_.wait_for_recovery((one, three), (0, 0))


def before_the_commit(_, crew_):
    fails(crew_, "commit")


def after_the_commit(_, crew_):
    fails(crew_, "second", *SAME_BLOCKS)


def it_wakes(_, crew_):
    fails(crew_, "second", dies=False)
    crew_.nodes[2].send(signal.SIGCONT)
    check(crew_.nodes[2].wait() == 3, "it notices, sooner or later")


def all_restart(cluster, crew_):
    cold_start(cluster, crew_)
    crew_.node(1).wait_for("is complete")


PLANTS = [
    ("the disk looks at no token", it_wakes, "was accepted after one with",
     [("disk_server.cc", "if (!inside) {", "if (false) {")]),
    ("retained locks are freed without a repair", after_the_commit, "while journal/2 has an unfinished transaction",
     [("recovery.cc", 'region.starts_with("journal/")', "false")]),
    ("a cold start checks no journal", all_restart, "was committed and never reached",
     [("recovery.cc", "if (!volume.repair->is_cold_start()) return tokens;", "return tokens;")]),
    ("a clean journal is recovered", all_restart, "is recovered a second time",
     [("recovery.cc", "if (header.is_clean()) return;", "")]),
    ("what was not committed is replayed", before_the_commit, "was not committed",
     [("journal.cc", "++replay.dropped;", "replay.committed.push_back(*intent);")]),
    ("a replay adds instead of writing what was to be", after_the_commit, "differs from its intent",
     [("recovery.cc", "text_of(block)", "text_of(Block{block.number, block.balance + 1, block.version + 1, block.by})")]),
    ("blocks are written before the commit", after_the_commit, "was not committed",
     [("transfer.cc", 'volume.write("commit",',
       'volume.write("early", {from, 0, from_token, text_of(intent.from)});\n  volume.write("commit",')]),
    ("a journal is never replayed", after_the_commit, "the replayed and dropped counts do not match",
     [("recovery.cc", "const Replay replay = replay_of(header, sectors);", "const Replay replay;")]),
]


def complaints(program, scenario):
    with Cluster(3) as cluster, crew(cluster, program) as crew_:
        scenario(cluster, crew_)
        crew_.end()
        code, lines = crew_.check()
        check(result(lines) and (code == 0) == (result(lines)["wrong"] == 0), "\n".join(lines))
        return lines


@pytest.fixture(scope="module")
def builder(tmp_path_factory):
    return Builder(h.BUILD, str(tmp_path_factory.mktemp("journal")), CXX, FLAGS)


@pytest.mark.plants
@pytest.mark.parametrize("scenario", dict.fromkeys(scenario for _, scenario, _, _ in PLANTS))
def test_the_checker_finds_nothing_in_the_example(builder, scenario):
    lines = complaints(builder.program, scenario)
    check(result(lines)["wrong"] == 0, "\n".join(lines))


@pytest.mark.plants
@pytest.mark.parametrize("number", range(len(PLANTS)), ids=[what for what, _, _, _ in PLANTS])
def test_the_checker_finds_a_removed_rule(builder, number):
    _, scenario, complaint, changes = PLANTS[number]
    lines = complaints(builder.plant(number, changes), scenario)
    check(any(complaint in line for line in lines), "not found:\n" + "\n".join(lines))
