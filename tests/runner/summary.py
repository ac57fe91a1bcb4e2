"""Runs CTest with the given arguments, and ends with a summary of the time taken and the cases that were skipped."""

import os
import re
import subprocess
import sys
import tempfile
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from . import skips
from .skips import Skip

OUTPUT_BYTES_MAX = 16 << 20  # CTest keeps this much of the end of each test's output.
SLOWEST_SHOWN = 10
LONG_RUN = "`./tests/run long --list` shows the tests that take hours."
FULL_RUN = "`./tests/run full` adds faults, earlier releases, packages, real consumers, mutants and sanitizers."


def doctest_skips(test: str, output: str) -> Iterator[Skip]:
    for reason in re.findall(r"MESSAGE: not (?:tested|tried): (.*)", output):
        yield Skip(test, reason)
    # A script may run doctest programs with a filter, and doctest also counts the cases outside a filter as skipped.
    if test.endswith("_test") and (totals := re.search(r"^\[doctest\] test cases:.* (\d+) skipped", output, re.MULTILINE)):
        yield from [Skip(test, "the case is marked with doctest::skip in this build")] * int(totals[1])


def skips_of(result: ElementTree.Element) -> list[Skip]:
    """The skips in one test of CTest's JUnit report."""
    test, output = result.attrib["name"], result.findtext("system-out", "")
    if result.get("status") == "disabled":
        return [Skip(test, "the test is disabled in this build")]
    found = [*skips.reported_in(output), *doctest_skips(test, output)]
    if not found and any(mark.get("message", "").startswith("SKIP_") for mark in result.iter("skipped")):
        return [Skip(test, output.strip().rpartition("\n")[2] or "the test gave no reason")]
    return found


def print_skips(skipped: list[tuple[str, Skip]], run: str) -> None:
    groups: defaultdict[str, defaultdict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for test, skip in skipped:
        groups[skip.command(run)][re.sub(r"; (run|install|see) .*", "", skip.reason)].append(test)
    print(f"\nSkipped cases: {len(skipped)}")
    for command, reasons in sorted(groups.items()):
        print(f"  To run these too: {command}")
        for reason, tests in sorted(reasons.items()):
            print(f"  {len(tests):5}  {reason} ({', '.join(sorted(set(tests)))})")


def print_times(results: list[ElementTree.Element], start: os.times_result) -> None:
    end = os.times()
    used = end.children_user + end.children_system - start.children_user - start.children_system
    times = sorted(((float(result.get("time", 0)), result.attrib["name"]) for result in results), reverse=True)
    slowest = ", ".join(f"{name} ({taken:.0f} s)" for taken, name in times[:SLOWEST_SHOWN])
    print(f"\nThe tests took {end.elapsed - start.elapsed:.0f} s, and used {used:.0f} s of processor time.")
    print(textwrap.fill(f"The slowest were {slowest}.", 100))


def main(arguments: list[str]) -> int:
    start = os.times()  # The build has already run as a child of this process.
    with tempfile.TemporaryDirectory(prefix="ringlock-ctest.") as folder:
        if "--output-junit" not in arguments[:-1]:
            arguments = ["--output-junit", f"{folder}/report.xml", *arguments]
        build, name = (arguments[arguments.index(option) + 1] for option in ("--test-dir", "--output-junit"))
        status = subprocess.call(["ctest", "--test-output-size-passed", str(OUTPUT_BYTES_MAX), "--test-output-size-failed",
                                  str(OUTPUT_BYTES_MAX), "--test-output-truncation", "head", *arguments])
        report = Path(build, name)
        results = list(ElementTree.parse(report).iter("testcase")) if report.exists() else []
    if not results:  # An option such as -N runs nothing.
        return status
    skipped = [(result.attrib["name"], skip) for result in results for skip in skips_of(result)]
    print_times(results, start)
    is_short = "Short" in arguments
    print_skips(skipped, "./tests/run" if is_short else "./tests/run full")
    print(FULL_RUN if is_short else LONG_RUN)
    if refused := sorted({test for test, skip in skipped if skip.is_failure()}):
        print(f"FAILED: {skips.REFUSAL} These tests skipped others: {', '.join(refused)}")
    return status or int(bool(refused))


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
