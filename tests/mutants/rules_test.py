"""Tests that planted_bugs_test.py cannot pass by accident. The arguments are BUILD_DIR and the lock table's model test."""
import contextlib
import io
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import planted_bugs_test
from mutants import finders
from mutants.finders import Finder, Programs
from mutants.requirements import Requirement

ROOT = Path(__file__).resolve().parents[2]
MUTANT = "canary_barriers"
HIT = Finder("seed", "barriers 1")
MISS = Finder("seed", "ring 1")  # This workload has no barriers.


class Rules(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = Path(folder.name, "finders.txt")
        self.build = Path(sys.argv[1])
        self.programs = Programs(ROOT, self.build, [Path(sys.argv[2])])

    def expect(self, code, words, stored, candidates, checker=None, later=(), long_run=False, refresh=False, extra=""):
        self.path.write_text("".join(f"{MUTANT} {finder}\n" for finder in stored) + extra)
        catalogue = SimpleNamespace(
            mutants={MUTANT}, for_every_run=lambda: [Requirement(MUTANT, "a test", candidates, checker=checker)],
            for_long_run=lambda: [Requirement(MUTANT, "the simulator", [finder]) for finder in later])
        with contextlib.redirect_stdout(io.StringIO()) as output:
            ended = planted_bugs_test.check(catalogue, self.programs, self.path, self.build, long_run, refresh)
        self.assertEqual(ended, code, output.getvalue())
        self.assertRegex(output.getvalue(), "(?s)" + words)

    def test_a_stale_seed_is_reported_with_the_command(self):
        self.expect(0, "stale: .*--refresh.*found=1.*long_run=0", [MISS], [MISS, HIT], later=[HIT])
        self.assertIn(str(MISS), self.path.read_text())

    def test_only_a_stored_seed_counts_once_the_budget_is_spent(self):
        with mock.patch.object(planted_bugs_test, "SUITE_SECONDS", 0):
            self.expect(0, "^RESULT.*found=1", [HIT], [MISS, HIT])
            self.expect(1, "NOT FOUND.*--refresh.*found=0", [MISS], [MISS, HIT])

    def test_entries_and_mutants_must_match(self):
        self.expect(1, "has no entry", [], [HIT])
        self.expect(1, "is not in the sources", [HIT], [HIT], extra=f"long_gone {HIT}\n")

    def test_a_refresh_keeps_only_what_finds_a_mutant(self):
        self.expect(0, "found=1", [MISS], [MISS, HIT], refresh=True, extra=f"long_gone {HIT}\n")
        self.assertEqual(self.path.read_text().splitlines()[1:], [f"{MUTANT} {HIT}"])

    def test_a_malformed_line_is_refused(self):
        with self.assertRaisesRegex(SystemExit, ":2: "):
            self.expect(1, "", [HIT], [HIT], extra="=======\n")

    def test_only_the_required_test_and_checker_count(self):
        self.expect(1, "NOT FOUND", [HIT], [MISS])
        self.expect(1, "NOT FOUND", [HIT], [HIT], checker="P1")

    def test_a_case_that_does_not_exist_finds_nothing(self):
        gone = Finder("case", "no such title")
        self.expect(1, "NOT FOUND", [gone], [gone])

    def test_the_long_run_requires_the_remaining_seeds(self):
        self.expect(0, "long_run=1", [HIT], [HIT], later=[MISS])
        self.expect(1, "NOT FOUND by the simulator", [HIT], [HIT], later=[MISS], long_run=True)

    def test_a_test_that_always_fails_finds_nothing(self):
        with mock.patch.object(finders, "run", return_value=subprocess.CompletedProcess([], 1, "VIOLATION ME: two")):
            for finder in (HIT, Finder("case", min(self.programs.cases)), Finder("scenario", "a.scenario b")):
                self.expect(1, f"NOT FOUND.*without a mutant: {finder.kind}", [finder], [finder])

    def test_a_crashed_simulator_or_an_endless_run_finds_nothing(self):
        case = Finder("case", min(self.programs.cases))
        for finder, code, output in ((HIT, -6, ""), (HIT, 1, "VIOLATION rest: busy"), (case, -9, "")):
            runs = [subprocess.CompletedProcess([], code, output), subprocess.CompletedProcess([], 0, "")]
            with mock.patch.object(finders, "run", side_effect=runs):
                self.expect(1, "NOT FOUND", [finder], [finder])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
