"""./tests/run long lists its parts, resumes, and ends with a summary."""

import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

import harness as h
from runner import long_run

PARTS = """
[first]
about = "the first part"
run = "echo first >>ran; echo 'Skipped [a]: a reason'; echo 'Skipped cases: 2'"

[second]
about = "the second part"
run = "echo second >>ran; [[ ! -e fault ]] || . ./fault; true"

[third]
about = "the third part"
run = "echo third >>ran"
"""
ALL = ["first", "second", "third"]


@pytest.fixture
def run(project):
    """Starts the long run, checks its exit code and which parts it has run, and returns its output."""
    def start(*arguments, runs, code=0):
        project.write("ran", "")
        ended = project.run("tests/run", "long", *arguments)
        assert (ended.returncode, (project.root / "ran").read_text().split()) == (code, runs), ended
        return " ".join((ended.stdout + ended.stderr).split())
    project.write("tests/long-run.toml", PARTS)
    project.commit()
    return start


def test_only_a_failed_part_is_repeated(project, run):
    project.write("fault", "false")
    summary = run(runs=ALL, code=1)
    assert "second FAILED" in summary and "2 of 3" in summary and "skipped cases: 3" in summary
    project.write("fault", "")
    assert "3 of 3" in run(runs=["second"])
    assert run(runs=[]).count("in an earlier run") == 3
    run("--again", "third", runs=["third"])


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_run_stops_its_part_and_resumes_there(project, run, number):
    project.write("fault", "sh -c 'echo $$ >pid.new; mv pid.new pid; exec sleep 600'")
    pid = project.root / "pid"
    with subprocess.Popen(["tests/run", "long"], cwd=project.root, env=project.environment, stdout=subprocess.PIPE) as process:
        try:
            h.wait_until(pid.exists, "the second part runs")
            assert "another long run" in run("third", runs=[], code=2)
        finally:
            process.send_signal(number)
        assert b"1 of 3" in process.communicate()[0] and process.returncode == 130
    h.wait_until(lambda: not os.path.exists(f"/proc/{int(pid.read_text())}/cwd"), "the part's program has ended")
    project.write("fault", "")
    run(runs=["second", "third"])


def test_a_killed_run_resumes(project, run):
    project.write("fault", "kill -KILL $PPID")
    run(runs=["first", "second"], code=-signal.SIGKILL)
    project.write("fault", "")
    run(runs=["second", "third"])


def test_results_apply_only_to_the_same_sources(project, run):
    run(runs=ALL)
    project.commit()
    run(runs=ALL)
    project.write("tests/pytest.ini", "")
    project.write("fault", "echo >>tests/pytest.ini")
    assert "the sources changed" in run(runs=ALL, code=1)


def test_parts_are_listed_and_selected(run):
    run("third", runs=["third"])
    assert "the second part [not run] third the third part [passed" in run("--list", runs=[])
    assert "The parts are: first, second, third" in run("first", "fourth", runs=[], code=2)


def test_a_part_that_cannot_run_here_does_not_pass(project, run):
    project.write("tests/long-run.toml", PARTS + 'needs = ["no-such-program"]')
    assert "third skipped, because it needs no-such-program" in run(runs=["first", "second"], code=1)


def test_the_real_parts_are_documented_and_name_existing_files():
    page = Path(h.ROOT, "docs/internals/testing.md").read_text().partition("## The long run")[2].partition("\n## ")[0]
    for part in long_run.read_parts().values():
        assert f"`{part.name}`" in page
        h.call("bash", "-n", "-c", part.run)
        for name in re.findall(r"(?<!build/)\b(?:tests|tools)/[\w./-]+", part.run):
            assert Path(h.ROOT, name).exists()


@pytest.mark.parametrize("folder", ["adapters", "containers", "guests", "release"])
def test_the_tests_outside_ci_still_match_their_helpers(folder, pytestconfig, tmp_path):
    """A helper that changes its name or parameters would otherwise break them unnoticed."""
    h.require_programs("mypy")
    ended = h.run("mypy", "--check-untyped-defs", "--ignore-missing-imports", "--no-site-packages", "--cache-dir", tmp_path,
                  *Path(h.ROOT, "tests", folder).glob("*.py"), cwd=tmp_path,
                  env=os.environ | {"MYPYPATH": ":".join(map(str, pytestconfig.getini("pythonpath")))})
    assert ended.returncode in (0, 1) and "source files" in ended.stdout, ended
    assert not re.findall(r".*(?:\[call-arg]|error: Module .*\[attr-defined])", ended.stdout)
