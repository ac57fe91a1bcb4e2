"""The programs of docs/start/go.md, java.md and node.md run as printed, against `lockd --dev --http`."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import harness as h
from client_drivers import HTTP_ONLY_LIBRARIES
from client_packages import BUILD_SECONDS, SOURCES, VERSION, go, require_go

GO_VARIABLES = {"GOCACHE": os.path.join(h.BUILD, "go-cache"), "CGO_ENABLED": "0", "GOPROXY": "off", "GOFLAGS": "-buildvcs=false"}


def section(language, heading):
    page = Path(h.ROOT, "docs/start", f"{language}.md").read_text()
    return page.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def commands(text):
    return re.search(r"```sh\n(.*?)```", text, re.S)[1]


def save_program(text, folder):
    """Saves the program under the name that the text gives it."""
    name, program = re.search(r"\sas\s`([\w.]+)`.*?```\w+\n(.*?)```", text, re.S).groups()
    (folder / name).write_text(program)


@pytest.fixture
def project(language, installed, tmp_path):
    """A folder with the client and the page's first program."""
    folder = tmp_path / "project"
    folder.mkdir()
    install = section(language, "Install")
    if language == "go":
        require_go()
        go(folder, "mod", "init", "application")
        from_checkout = commands(install.partition("`CHECKOUT`")[2])
        h.call("sh", "-ec", from_checkout, cwd=folder, env=os.environ | {"CHECKOUT": str(SOURCES.parent)})
    elif language == "java":
        assert f"<version>{VERSION}</version>" in install
        driver = installed("java")[0]
        shutil.copy(driver[driver.index("-cp") + 1].split(":")[0], folder)
    else:
        assert f"ringlock-{VERSION}.tgz" in install
        shutil.copytree(Path(installed("node")[0][1]).with_name("node_modules"), folder / "node_modules")
    save_program(section(language, "Take a lock"), folder)
    return folder


@pytest.fixture
def exported(tmp_path):
    """The last two variables that the temporary server prints."""
    with h.Daemon([h.LOCKD, "--dev", "--http", "127.0.0.1:0"], tmp_path / "log", stdout=subprocess.PIPE, text=True,
                  env=os.environ | {"TMPDIR": str(tmp_path)}) as daemon:
        yield dict([daemon.stdout.readline().strip().split("=") for _ in range(3)][1:])


@pytest.mark.parametrize("language", HTTP_ONLY_LIBRARIES)
def test_two_copies_of_the_first_program_take_turns(language, project, exported):
    output = h.call("sh", "-c", commands(section(language, "Take a lock")), cwd=project,
                    env=os.environ | GO_VARIABLES | exported, timeout=BUILD_SECONDS)
    turns = re.fullmatch(2 * r"writing the report with token (\d+)\ndone\n", output)
    assert turns and int(turns[1]) < int(turns[2]), output


@pytest.mark.parametrize("language", [language for language in HTTP_ONLY_LIBRARIES if language != "java"])  # Java's needs JUnit.
def test_the_unit_test_passes_without_a_server(language, project):
    text = section(language, "Test without a server")
    save_program(text, project)
    output = h.call("sh", "-c", re.search(r"and run `(.*?)`", text)[1], cwd=project, env=os.environ | GO_VARIABLES,
                    timeout=BUILD_SECONDS)
    assert re.search(r"^PASS$|\bpass 1$", output, re.M), output
