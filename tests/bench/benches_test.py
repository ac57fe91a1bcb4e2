"""The benchmarks of systems beside each other: what they make of figures that are known. And they measure Ringlock alone, for a
moment, of which no time is judged."""

import contextlib
import importlib.machinery
import importlib.util
import io
import os
import subprocess
import tempfile
import unittest

import pytest
from harness import BUILD, PYTHON, Version, check

import baseline
import held_locks
from nodes import Failure, wait_until
from peer_runs import Goal, at_most, best, first_after, judge, kind_of_files, longest, medians, parse

HERE = os.path.dirname(os.path.realpath(__file__))


def bench(script, *options, path=None):
    environment = {**os.environ, "RINGLOCK_BUILD": path or BUILD, "PATH": path or os.environ["PATH"]}
    return subprocess.run([*PYTHON, os.path.join(HERE, script), "--built", *options], text=True, capture_output=True,
                          env=environment)


def run(program, *words):
    return subprocess.run([os.path.join(BUILD, "tests", "bench", program), *words], text=True, capture_output=True,
                          stdin=subprocess.DEVNULL)


# ---- Figures that are known ----

MS = 1_000_000


class Figures(unittest.TestCase):
    def test_a_line_of_lock_load_is_read(self):
        self.assertEqual(parse("cycles_per_second=12.5 cycle_p50_us=3.0\n"),
                         {"cycles_per_second": 12.5, "cycle_p50_us": 3.0})

    def test_each_figure_has_a_median_of_its_own(self):
        rounds = [{"a": 1, "b": 9}, {"a": 3, "b": 7}, {"a": 2, "b": 8}]
        self.assertEqual(medians(rounds), {"a": 2, "b": 8})
        self.assertEqual(medians(rounds[:2]), {"a": 2, "b": 8})

    def test_the_best_is_the_fastest_or_the_one_with_the_shortest_time(self):
        settings = {"one": {"rate": 5}, "two": {"rate": 7}}
        self.assertEqual(best(settings, "rate", ">="), "two")
        self.assertEqual(best(settings, "rate", "<="), "one")
        self.assertIsNone(best({}, "rate", ">="))


class Judgement(unittest.TestCase):
    measured = {"ringlock": {"rate": 200, "time": 3}, "a": {"rate": 10, "time": 9}, "b": {"rate": 20, "time": 10}}

    def test_ours_is_compared_with_the_best_of_them(self):
        row = judge(Goal((), ("a", "b"), "rate", ">=", 10), "here", self.measured)
        self.assertEqual((row.what, row.figure, row.goal), ("here, rate to b", "10.00x", ">= 10x"))
        self.assertEqual((row.reached, row.detail), (True, "200 / 20"))
        self.assertFalse(judge(Goal((), ("b",), "rate", ">", 10), "here", self.measured).reached)

    def test_of_times_the_best_is_the_shortest(self):
        row = judge(Goal((), ("a", "b"), "time", "<=", 0.3), "here", self.measured)
        self.assertEqual((row.what, row.figure, row.reached), ("here, time to a", "0.33x", False))
        self.assertTrue(judge(Goal((), ("a", "b"), "time", "<=", 0.34), "here", self.measured).reached)

    def test_who_was_not_measured_is_not_judged(self):
        self.assertIsNone(judge(Goal((), ("c",), "rate", ">=", 1), "here", self.measured))

    def test_a_goal_is_missed_if_ours_has_no_figure(self):
        row = judge(Goal((), ("a",), "rate", ">=", 1), "here", {"a": {"rate": 10}})
        self.assertFalse(row.reached)

    def test_a_limit_may_be_met_exactly(self):
        self.assertTrue(at_most("", 300, 300, "bytes").reached)
        self.assertFalse(at_most("", 300.1, 300, "bytes").reached)


class Pauses(unittest.TestCase):
    gaps = [(10 * MS, 12 * MS), (100 * MS, 800 * MS), (900 * MS, 905 * MS)]

    def test_a_gap_counts_whole_if_the_time_touches_it(self):
        self.assertEqual(longest(self.gaps, 0, 1000 * MS), 700)
        self.assertEqual(longest(self.gaps, 700 * MS, 701 * MS), 700)
        self.assertEqual(longest(self.gaps, 800 * MS, 1000 * MS), 5)
        self.assertEqual(longest(self.gaps, 12 * MS, 100 * MS), 0)

    def test_a_fault_has_made_the_gap_that_goes_on_or_begins_soon(self):
        self.assertEqual(first_after(self.gaps, 99 * MS, 50 * MS), self.gaps[1])
        self.assertEqual(first_after(self.gaps, 101 * MS, 50 * MS), self.gaps[1])
        self.assertEqual(first_after(self.gaps, 11 * MS, 200 * MS), self.gaps[1])
        self.assertIsNone(first_after(self.gaps, 20 * MS, 50 * MS))


class Files(unittest.TestCase):
    mounts = "/dev/a / ext4 rw 0 0\ntmpfs /dev/shm tmpfs rw 0 0\n/dev/b /dev/shmooth xfs rw 0 0\n"

    def test_a_folder_lies_on_the_innermost_mount(self):
        self.assertEqual(kind_of_files("/var/tmp", self.mounts), "ext4")
        self.assertEqual(kind_of_files("/dev/shm", self.mounts), "tmpfs")
        self.assertEqual(kind_of_files("/dev/shm/x", self.mounts), "tmpfs")
        self.assertEqual(kind_of_files("/dev/shmooth/x", self.mounts), "xfs")
        self.assertEqual(kind_of_files("/dev/shmoo", self.mounts), "ext4")

    def test_a_mount_over_another_hides_it(self):
        self.assertEqual(kind_of_files("/x", self.mounts + "tmpfs / tmpfs rw 0 0\n"), "tmpfs")


# ---- tests/bench/locks_vs_peers ----

POINTS = ["known_1", "unawaited_64", "handover_16"]
LOCKS = 2000


def test_locks_vs_peers_asks_of_who_asks_wrongly():
    for options, words in ((["--rows", "nonsense"], "there is no nonsense"), (["--systems", "dlm"], "there is no dlm"),
                           (["--seconds", "60"], "--seconds is from"), (["--held", "many"], "--held"),
                           (["--held", "3"], "--held"), (["--release", HERE], "or a folder with lockd")):
        told = bench("locks_vs_peers", *options)
        check(told.returncode == 2 and words in told.stderr, f"{options}: {told}")
    for program, *arguments in (("held_locks",), ("held_locks", "watch", "here", "soon"),
                                ("held_locks", "hold", "here", "10000001", "1"), ("lock_load",),
                                ("lock_load", "1", "known", "1", "0", "0"),
                                ("lock_load", "0", "known", "1", "0", "0", "here"),
                                ("lock_load", "1", "known", "1", "2", "1", "here"),
                                ("lock_load", "1", "any", "1", "0", "0", "here")):
        told = run(program, *arguments)
        check(told.returncode == 64 and told.stderr.startswith(f"{program}: "), f"{program} {arguments}: {told}")
    told = run("lock_load", "1", "known", "1", "0", "0", "/nobody/there")
    check(told.returncode == 69 and "lock_load: /nobody/there: " in told.stderr, f"nobody there: {told}")


def test_locks_vs_peers_says_who_is_missing():
    with tempfile.TemporaryDirectory() as nothing:
        told = bench("locks_vs_peers", "--systems", "etcd-disk,zookeeper-tmpfs,redis", "--rows", "known_1", path=nothing)
    for words in ("etcd is not installed", "java is not installed", "redis-server is not installed"):
        check(f"NOT MEASURED: {words}" in told.stdout, f"{words}: {told}")
    check(told.stdout.endswith("RESULT rows=0 reached=0\n") and told.returncode == 0, f"nobody to judge: {told}")


def test_locks_vs_peers_measures_cycles():
    told = bench("locks_vs_peers", "--systems", "ringlock", "--rows", ",".join(POINTS), "--seconds", "0.2", "--rounds", "1")
    lines = [line.split() for line in told.stdout.splitlines()]
    figures = [line for line in lines if line[:1] == ["ringlock"] and any(word.endswith("%") for word in line)]
    check(len(figures) == len(POINTS) and told.returncode == 0, f"{told}")
    check(all(float(line[1]) > 0 for line in figures), f"cycles: {figures}")
    # Of one client nobody takes over; of several that wait for the same lock each time another one.
    cycles, handovers = float(figures[2][1]), float(figures[2][2])
    check(float(figures[0][2]) == 0 and abs(handovers - cycles) < 0.1 * cycles + 20, f"hand-overs: {figures}")


def test_locks_vs_peers_measures_a_distant_node():
    told = bench("locks_vs_peers", "--systems", "ringlock-ordered", "--rows", "witness", "--seconds", "0.3", "--rounds", "1")
    rates = [float(line.split()[1]) for line in told.stdout.splitlines() if line.startswith("  ringlock-ordered") and "%" in line]
    check(len(rates) == 3 and all(rates) and told.returncode == 0, f"{told}")


def test_locks_vs_peers_notices_if_the_library_of_a_release_is_not_used(tmp_path):
    (tmp_path / "liblock.so.0.9.0").write_text("The loader ignores this file, and uses the current library.")
    with pytest.raises(Failure, match="does not use the library"):
        baseline.with_library(Version("damaged", str(tmp_path)), os.path.join(BUILD, "tests", "bench", "lock_load"))


def test_locks_vs_peers_measures_held_locks():
    held_locks.CALM_SECONDS = 0.3
    found = held_locks.measure(BUILD, LOCKS, tempfile.gettempdir())
    check(found.locks == LOCKS and sorted(found.bytes_per_lock) == [1, 2, 3], f"{found}")
    check(found.waits["kill"] > 0 and found.waits["kill_holder"] > 0, f"nobody noticed who died: {found}")
    check(found.expire_seconds > found.waits["kill_holder"] / 1000, f"free before a new configuration: {found}")


@pytest.mark.no_sanitizer("inflates the use of memory")
def test_locks_vs_peers_memory_comes_back():
    with held_locks.Cluster(BUILD, 100_000, None) as cluster:
        idle = max(held_locks.resident(cluster.nodes).values())  # This differs between distributions.
        holder = cluster.load("hold", cluster.nodes.address(held_locks.HOLDS), cluster.locks, held_locks.SESSIONS)
        holder.wait_for("held", held_locks.TAKE_SECONDS)
        holder.kill()
        limit = idle + 21 * cluster.locks  # A held lock takes about 150 bytes.
        wait_until(lambda: max(held_locks.resident(cluster.nodes).values()) < limit, "the return of the memory")


# ---- tests/bench/barriers_vs_zookeeper ----

def imported():
    loader = importlib.machinery.SourceFileLoader("barriers_vs_zookeeper", os.path.join(HERE, "barriers_vs_zookeeper"))
    module = importlib.util.module_from_spec(importlib.util.spec_from_loader("barriers_vs_zookeeper", loader))
    loader.exec_module(module)
    return module


barriers = imported()


def figures(use_ms, load_percent=10):
    of = {f"{step}_{part}_us": 1.0 for step in barriers.STEPS for part in ("p50", "p99")}
    return {**of, "uses": 9.0, "use_p50_us": 1000.0 * use_ms, "load_percent": float(load_percent)}


class Known(barriers.Bench):
    """Whose systems have taken so long in each round."""

    def __init__(self, rounds):
        super().__init__("no programs", 1)
        self.known = {key: list(of) for key, of in rounds.items()}
        self.turns = []

    def turn(self, system, points):
        self.turns.append((system.name, system.servers))
        for point in points:
            known = self.known.get((point, system.name))
            if known and barriers.POINTS[point][1] == system.servers:
                self.rounds.setdefault((point, system.name), []).append(known.pop(0))


def judged(rounds, points, count, systems=tuple(barriers.SYSTEMS)):
    made = Known(rounds)
    told = io.StringIO()
    with contextlib.redirect_stdout(told):
        made.beside([barriers.SYSTEMS[name] for name in systems], points, count)
        code = made.end()
    return made, told.getvalue(), code


class Arithmetic(unittest.TestCase):
    def test_medians_of_the_rounds_are_compared_with_the_faster_zookeeper(self):
        made, told, code = judged({("3_over_3", "ringlock"): [figures(1), figures(9), figures(2)],
                                   ("3_over_3", "zookeeper-tmpfs"): [figures(10), figures(10), figures(40)],
                                   ("3_over_3", "zookeeper-disk"): [figures(30), figures(20), figures(11)]},
                                  ["3_over_3"], 3)
        row = made.rows[0]
        self.assertEqual((row.what, row.figure, row.goal), ("3_over_3, use_p50_us to zookeeper-tmpfs", "0.20x", "<= 0.2x"))
        self.assertEqual((row.reached, row.detail, code), (True, "2000 / 10000", 0))
        self.assertTrue(told.endswith("RESULT rows=1 reached=1\n"))

    def test_a_row_that_is_slower_is_missed(self):
        made, told, code = judged({("8_over_5", "ringlock"): [figures(2.1)],
                                   ("8_over_5", "zookeeper-disk"): [figures(10)]}, ["8_over_5"], 1)
        self.assertEqual((made.rows[0].reached, code), (False, 1))
        self.assertTrue(told.endswith("RESULT rows=1 reached=0\n"))

    def test_a_row_is_missed_if_only_zookeeper_was_measured(self):
        made, _, code = judged({("64_over_3", "zookeeper-disk"): [figures(10)]}, ["64_over_3"], 1)
        self.assertEqual(([row.reached for row in made.rows], code), ([False], 1))

    def test_without_zookeeper_nothing_is_judged(self):
        made, told, code = judged({("64_over_3", "ringlock"): [figures(10, 86)]}, ["64_over_3"], 1)
        self.assertEqual((made.rows, code), ([], 0))
        self.assertIn("the parties are at their limit", told)

    def test_systems_take_turns_the_other_way_round_each_time(self):
        made, _, _ = judged({}, ["3_over_3", "64_over_5"], 2, ("ringlock", "zookeeper-disk"))
        forth = [(name, servers) for servers in (3, 5) for name in ("ringlock", "zookeeper-disk")]
        self.assertEqual(made.turns, forth + forth[::-1])


class Programs(unittest.TestCase):
    def test_whoever_asks_wrongly_is_told(self):
        for options, words in ((["--rows", "4_over_3"], "there is no 4_over_3"), (["--systems", "etcd"], "there is no etcd"),
                               (["--seconds", "60"], "--seconds is from"), (["--rounds", "0"], "--rounds at least 1")):
            told = bench("barriers_vs_zookeeper", *options)
            self.assertEqual(told.returncode, 2)
            self.assertIn(words, told.stderr)
        for words in ((), ("3", "1"), ("0", "1", "here"), ("3", "soon", "here")):
            told = run("barrier_load", *words)
            self.assertEqual(told.returncode, 64, words)
            self.assertTrue(told.stderr.startswith("barrier_load: "), told.stderr)

    def test_nobody_there_is_a_failure(self):
        told = run("barrier_load", "3", "1", "/nobody/there")
        self.assertEqual(told.returncode, 69)
        self.assertIn("barrier_load: /nobody/there: ", told.stderr)

    def test_who_is_missing_is_named(self):
        with tempfile.TemporaryDirectory() as nothing:
            told = bench("barriers_vs_zookeeper", "--systems", "zookeeper-tmpfs", "--rows", "3_over_3", path=nothing)
        self.assertIn("NOT MEASURED: java is not installed", told.stdout)
        self.assertTrue(told.stdout.endswith("RESULT rows=0 reached=0\n"))
        self.assertEqual(told.returncode, 0)

    def test_uses_of_ours_are_measured(self):
        told = bench("barriers_vs_zookeeper", "--systems", "ringlock", "--rows", "3_over_3,64_over_3", "--seconds", "0.2",
                     "--rounds", "1")
        lines = [line.split() for line in told.stdout.splitlines()]
        measured = [line for line in lines if line[:1] == ["ringlock"] and line[-1].endswith("%")]
        self.assertEqual((len(measured), told.returncode), (2, 0), told)
        self.assertTrue(all(float(line[1]) > 0 for line in measured), told)
