"""./tests/run reports every kind of skip, and CI accepts only those that are listed."""

import re
from pathlib import Path

import pytest

import harness as h
from runner.skips import Skip

CMAKE = r"""
cmake_minimum_required(VERSION 3.25)
project(sample NONE)
enable_testing()
include(cmake/pytest.cmake)
include(cmake/test-sizes.cmake)
ringlock_pytest(cases tests/cases_test.py)
ringlock_pytest(module tests/module_test.py)
ringlock_pytest(left_out tests/cases_test.py "--skip-all=this build is too small")
add_test(NAME script COMMAND sh -c "echo the script needs root && exit 77")
add_test(NAME silent COMMAND sh -c "exit 77")
set_tests_properties(script silent PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME early_test COMMAND sh -c "seq 9999 && echo 'a.cc:1: MESSAGE: not tested: there is no IPv6' && seq 9999")
add_test(NAME marked_test COMMAND echo "[doctest] test cases:  5 |  5 passed | 0 failed | 2 skipped")
add_test(NAME disabled COMMAND true)
set_tests_properties(disabled PROPERTIES DISABLED TRUE)
add_test(NAME passes COMMAND true)
set_tests_properties(passes PROPERTIES LABELS short)
ringlock_short_pytests(tests)
ringlock_full_test(extra true)
add_test(NAME fails COMMAND false)
add_custom_target(short_tests COMMAND touch built_short)
add_custom_target(everything ALL COMMAND touch built_all)
"""

CASES = """
import pytest
import harness

@pytest.mark.short
def test_passes():
    pass

@pytest.mark.parametrize("number", (1, 2))
def test_optional(number):
    harness.require_programs("no-such-program")
"""


@pytest.fixture(autouse=True)
def sample(project):
    project.write("CMakeLists.txt", CMAKE)
    project.write("tests/cases_test.py", CASES)
    project.write("tests/module_test.py", "import pytest\npytest.importorskip('no_such_module', reason='could not import it')")


def test_the_run_ends_with_the_counts_reasons_and_commands(project):
    ended = project.run("tests/run", "full", "-E", "fails")
    assert ended.returncode == 0, ended
    *summary, last = ended.stdout.partition("\nSkipped cases: ")[2].splitlines()
    assert [" ".join(line.split()) for line in summary] == [
        "12",
        "To run these too: ./tests/run full on a machine without this limitation",
        "1 the test gave no reason (silent)",
        "1 there is no IPv6 (early_test)",
        "To run these too: ./tests/run release",
        "2 the case is marked with doctest::skip in this build (marked_test)",
        "1 the test is disabled in this build (disabled)",
        "3 this build is too small (left_out)",
        "To run these too: sudo ./tests/run full",
        "1 the script needs root (script)",
        "To run these too: tools/install-deps --ci && ./tests/run full",
        "2 PATH has no no-such-program (cases)",
        "1 could not import it (module)"]
    assert "./tests/run long" in last


def test_ci_refuses_every_kind_of_skip(project):
    ended = project.run("tests/run", "full", "-E", "fails", RINGLOCK_REQUIRE_ALL="1")
    assert ended.stdout.endswith(": cases, disabled, early_test, left_out, marked_test, module, script, silent\n"), ended
    assert set(re.findall(r"(\w+) \(Failed\)", ended.stdout)) == {"cases", "left_out", "module"}  # pytest fails by itself.


@pytest.mark.parametrize("case, reason, code", [("script", "needs root", 0), ("script", "IPv6", 1), ("other", "needs root", 1)])
def test_ci_accepts_a_skip_only_for_the_listed_case_and_reason(project, case, reason, code):
    project.write("tests/allowed-skips.toml", f'[[skip]]\ncase = "{case}"\nreason = "{reason}"')
    ended = project.run("tests/run", "full", "-R", "script", RINGLOCK_REQUIRE_ALL="1")
    assert ended.returncode == code and "Skipped cases: 1" in ended.stdout, ended


def test_the_list_also_applies_to_pytest_alone(project):
    project.write("tests/allowed-skips.toml", '[[skip]]\ncase = "cases_test.py::test_optional[1]"\nreason = "PATH has no"')
    assert "1 failed, 1 passed, 1 skipped" in project.run("tests/pytest", "tests/cases_test.py", RINGLOCK_REQUIRE_ALL="1").stdout


@pytest.mark.parametrize("selection", ["fails", "no_such_test"])
def test_a_failure_of_ctest_fails_the_run(project, selection):
    assert project.run("tests/run", "release", "-R", selection).returncode == 8


def names_of_tests(ended):
    return set(re.findall(r"Test +#\d+: (\w+)", ended.stdout))


def test_the_short_run_builds_and_runs_only_the_short_tests(project):
    ended = project.run("tests/run", RINGLOCK_REQUIRE_ALL="1")
    assert ended.returncode == 0 and names_of_tests(ended) == {"passes", "short_tests_cases"}, ended
    assert "Skipped cases: 0\n`./tests/run full` adds" in ended.stdout and "The slowest were " in ended.stdout
    assert [path.name for path in project.root.glob("build/built_*")] == ["built_short"]


def test_the_full_run_adds_its_own_tests_to_the_suite_and_repeats_no_case(project):
    suite, full = (names_of_tests(project.run("tests/run", size, "-N")) for size in ("release", "full"))
    assert {"passes", "cases"} <= suite and "short_tests_cases" not in suite
    assert full == suite | {"extra"} != suite


def test_a_command_in_the_reason_comes_first():
    assert Skip("a", "root has no g++; run tools/install-deps --ci on Debian 12").command("./tests/run") == (
        "tools/install-deps --ci && ./tests/run on Debian 12")


@pytest.mark.no_sanitizer("excludes the tests of mutants")
def test_every_python_test_file_belongs_to_ctest_or_to_the_long_run():
    tests = Path(h.ROOT, "tests")
    lists = [*Path(h.BUILD, "tests").rglob("CTestTestfile.cmake"), tests / "long-run.toml", tests / "building/long-run"]
    named = "".join(path.read_text() for path in lists).replace("$here", "tests/building")
    named = re.sub(r'"-m" "(\w+)\.(\w+)"', r"tests/\1/\2.py", named)
    files = [str(path.relative_to(h.ROOT)) for path in tests.rglob("*_test.py") if path.parent.name != "guests"]
    assert files and not [name for name in files if name not in named]
