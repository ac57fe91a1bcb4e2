"""The Go client installs as its README says, and its own tests pass against a real server."""

import os
import re
import shutil
from pathlib import Path

import pytest

import harness as h
from client_packages import SOURCES, go, require_go
from lock_api import TOKENS


@pytest.mark.parametrize("source", ["CHECKOUT", "URL"])
def test_the_commands_of_the_readme_install_the_client(source, tmp_path, web):
    require_go()
    h.require_programs("git")
    origin, project = tmp_path / "origin", tmp_path / "project"
    shutil.copytree(SOURCES / "go", origin / "liblock/go")
    for folder in (origin, project):
        h.call("git", "init", folder)
    h.call("git", "add", ".", cwd=origin)
    h.call("git", "-c", "user.name=Test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign", "-m", "Test", cwd=origin)
    shutil.copy(SOURCES / "go/example/main.go", project)
    go(project, "mod", "init", "application")

    blocks = re.findall(r"```sh\n(.*?)```", (SOURCES / "go/README.md").read_text(), re.S)
    commands, = (block for block in blocks if f"${source}" in block)
    h.call("sh", "-ec", commands, cwd=project, env=os.environ | {"CHECKOUT": str(origin), "URL": origin.as_uri()})
    go(project, "mod", "tidy")
    if source == "CHECKOUT":
        go(project, "mod", "vendor")
    shutil.rmtree(origin)
    assert "wrote the report" in go(project, "run", ".", RINGLOCK_URL=web.url, RINGLOCK_TOKEN=TOKENS["alice"])


def test_the_first_example_of_the_main_readme_runs_as_printed(namespace, tmp_path):
    require_go()
    program, commands = re.search(r"```go\n(.*?)```.*?```sh\n(.*?)```", Path(h.ROOT, "README.md").read_text(), re.S).groups()
    build, commands = commands.split("\n", 1)
    assert build.startswith("tools/build ")  # The tests use an existing build.
    (tmp_path / "build").symlink_to(h.BUILD)
    (tmp_path / "report.go").write_text(program)
    shutil.copytree(SOURCES / "go", tmp_path / "liblock/go")
    ended = h.run("sh", "-c", commands, cwd=tmp_path, timeout=300,
                  env=os.environ | {"GOCACHE": os.path.join(h.BUILD, "go-cache"), "CGO_ENABLED": "0"})
    assert re.search(r"writing the report with token \d+", ended.stderr), ended.stderr


@pytest.mark.timed
@pytest.mark.parametrize("race", [False, pytest.param(True, marks=pytest.mark.long)], ids=["plain", "race"])
def test_the_go_tests_pass_against_a_server(race, tmp_path, start_cluster, start_web):
    require_go()
    program = tmp_path / "tests"
    go(SOURCES / "go", "test", "-c", "-vet=off", f"-race={race}", "-o", program, CGO_ENABLED=str(int(race)), GOPATH=str(tmp_path))
    web = start_web(start_cluster(1, {"timing": {"lease_ms": 4000, "lease_max_ms": 15000}}))
    ended = h.run(program, "-test.v", "-test.parallel=32", "-test.timeout=150s", timeout=180,
                  env=os.environ | {"RINGLOCK_TEST_URL": web.url, "RINGLOCK_TOKEN": TOKENS["alice"]})
    print(ended.stdout, ended.stderr)
    assert ended.returncode == 0 and "SKIP" not in ended.stdout
