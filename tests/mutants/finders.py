"""A finder is a simulator seed, a unit test case or a scenario. This module runs one, with and without a mutant."""
import os
import re
import resource
import signal
import subprocess
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

DEFAULT_MIX = "mix"
RUN_SECONDS = 60  # The limit on the processor time of one run. A run that reaches it has found nothing.
BLOCKED_SECONDS = 900


class Finder(NamedTuple):
    kind: str
    name: str  # The title of a case, "FILE NAME" for a scenario, or "WORKLOAD NUMBER" for a seed.

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


def processor_seconds() -> float:
    """Returns the time that all finished runs have used."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def limit_resources() -> None:
    resource.setrlimit(resource.RLIMIT_CPU, (RUN_SECONDS, RUN_SECONDS))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def run(*command: str | Path, mutant: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, env={**os.environ, "RINGLOCK_MUTANT": mutant}, capture_output=True, text=True,
                          errors="replace", preexec_fn=limit_resources, timeout=BLOCKED_SECONDS)


def reporting_checker(ended: subprocess.CompletedProcess[str]) -> str | None:
    """Returns the first property that the simulator reported. A crash, or a run that never settles, has none."""
    report = re.search(r"^VIOLATION (.+?): ", ended.stdout, re.MULTILINE)
    return report[1] if ended.returncode == 1 and report and report[1] != "rest" else None


class Programs:
    """The test programs of one build."""

    def __init__(self, root: Path, build: Path, unit_tests: list[Path]) -> None:
        self._scenarios = root / "tests/scenarios"
        self._simulator = build / "tests/sim/ringlock-sim"
        self._counting_simulator = build / "tests/sim/ringlock-sim-counted"
        self._player = build / "tests/scenarios/ringlock-scenario"
        self._passes: dict[Finder, bool] = {}
        for program in (self._simulator, self._counting_simulator, self._player, *unit_tests):
            if not program.exists():
                raise SystemExit(f"{program} does not exist. Run: cmake --build {build}")
        self.cases: dict[str, list[Path]] = {}
        for program in unit_tests:
            listed = ElementTree.fromstring(run(program, "--list-test-cases", "--reporters=xml").stdout)
            for case in listed.iter("TestCase"):
                self.cases.setdefault(case.attrib["name"], []).append(program)

    def finds(self, finder: Finder, mutant: str, checker: str | None = None) -> bool:
        """Returns whether the finder fails with the mutant and passes without it."""
        if not any(self._detected(finder, ended, checker) for ended in self._run(finder, mutant)):
            return False
        if finder not in self._passes:
            self._passes[finder] = all(ended.returncode == 0 for ended in self._run(finder, ""))
        return self._passes[finder]

    def broken(self) -> list[Finder]:
        """Returns the finders that have failed without a mutant."""
        return [finder for finder, passes in self._passes.items() if not passes]

    @staticmethod
    def _detected(finder: Finder, ended: subprocess.CompletedProcess[str], checker: str | None) -> bool:
        if finder.kind == "seed":
            reported = reporting_checker(ended)
            return reported is not None and checker in (None, reported)
        if finder.kind == "scenario":
            return ended.returncode == 1
        return ended.returncode not in (0, -signal.SIGKILL, -signal.SIGXCPU, -signal.SIGTERM)

    def _run(self, finder: Finder, mutant: str) -> list[subprocess.CompletedProcess[str]]:
        if finder.kind == "case":
            title = finder.name.replace("\\", "\\\\").replace(",", "\\,")
            return [run(program, "--abort-after=1", f"--test-case={title}", mutant=mutant)
                    for program in self.cases.get(finder.name, [])]
        options = ["--mutant", mutant] if mutant else []
        if finder.kind == "scenario":
            file, name = finder.name.split()
            return [run(self._player, self._scenarios / file, name, *options)]
        workload, seed = finder.name.split()
        if workload != DEFAULT_MIX:
            options += ["--workload", workload]
        ended = run(self._counting_simulator if workload == "ballast" else self._simulator, "--seed", seed, *options)
        if ended.returncode == 2:
            raise SystemExit(f"{ended.stderr}The simulator is older than the sources. Build it again.")
        return [ended]
