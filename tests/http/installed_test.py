"""The clients, installed or from their sources, run their examples against `lockd --dev --http`."""

import os
import re
import signal
import socket
import subprocess
import sys
import urllib.parse
from pathlib import Path
from typing import Any

import pytest

import harness as h
from client_drivers import HTTP_ONLY_LIBRARIES, LIBRARIES
from client_packages import (BUILD_SECONDS, JAVA, SOURCES, copy_sources, fetch_node_tools, go, require_go, require_java,
                             require_node)

PYTHON_EXAMPLE = """
import os, ringlock
with ringlock.Client(url=os.environ["RINGLOCK_URL"]) as client, client.lock("report") as held:
    print("wrote the report with token", held.token)
"""


@pytest.fixture
def dev(tmp_path):
    with h.Daemon([h.LOCKD, "--dev", "--http", "127.0.0.1:0"], tmp_path / "log", stdout=subprocess.PIPE, text=True,
                  env={**os.environ, "TMPDIR": str(tmp_path)}) as daemon:
        daemon.variables = dict(daemon.stdout.readline().strip().split("=") for _ in range(3))
        yield daemon


def example_from_sources(language: str, folder: Path) -> list[object]:
    """Returns the command of an example. It makes no package, which would take most of the time."""
    if language == "go":
        require_go()
        return ["go", "-C", SOURCES / "go", "run", "-buildvcs=false", "./example"]
    if language == "java":
        require_java()
        sources = [*SOURCES.glob("java/src/main/java/ringlock/*.java"), SOURCES / "java/Example.java"]
        h.call("javac", *(f"-J{option}" for option in JAVA[1:]), "-d", folder, *sources, timeout=BUILD_SECONDS)
        return [*JAVA, "-cp", folder, "Example"]
    if language == "node":
        require_node()
        fetch_node_tools(package := copy_sources("node", folder))
        h.call("node", package / "build.js", timeout=BUILD_SECONDS)
        return ["node", package / "example.mts"]
    return ["env", f"PYTHONPATH={SOURCES / 'python'}", sys.executable, "-c", PYTHON_EXAMPLE]


@pytest.mark.short
@pytest.mark.parametrize("language", LIBRARIES)
def test_each_client_takes_a_lock(language: str, dev: Any, tmp_path: Path) -> None:
    environment = os.environ | dev.variables | {"CGO_ENABLED": "0"}
    output = h.call(*example_from_sources(language, tmp_path), env=environment, timeout=BUILD_SECONDS)
    assert re.fullmatch(r"wrote the report with token \d+\n", output)


@pytest.mark.parametrize("language", HTTP_ONLY_LIBRARIES)
def test_the_example_runs_and_exits(language, installed, dev):
    assert re.fullmatch(r"wrote the report with token \d+\n", h.call(*installed(language)[1], env=os.environ | dev.variables))
    ended = h.run(*installed(language)[1], env=os.environ | {"RINGLOCK_URL": ""})
    assert ended.returncode != 0 and "set RINGLOCK_URL" in ended.stderr


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_the_web_server_ends_with_the_dev_node(dev, how):
    url = urllib.parse.urlsplit(dev.variables["RINGLOCK_URL"])
    second = h.run(h.LOCKD, "--dev", "--http", url.netloc)
    assert second.returncode == 69 and "in use" in second.stderr
    with socket.create_connection((url.hostname, url.port), timeout=30) as connection:
        connection.sendall(b"HEAD /health HTTP/1.1\r\nHost: x\r\n\r\n")
        assert connection.recv(4096).startswith(b"HTTP/1.1 200")
        dev.stop(how)
        assert connection.recv(1) == b""


def test_the_unit_tests_of_go_pass(tmp_path):
    require_go()
    print(go(copy_sources("go", tmp_path), "test", "-vet=off", "."))


def test_go_counts_time_in_suspend(tmp_path):
    require_go()
    h.require_namespaces("--time")
    print(go(copy_sources("go", tmp_path), "test", "-vet=off", "-exec", "unshare --time --fork --boottime 86400", "."))


def test_python_counts_time_in_suspend(installed):
    h.require_namespaces("--time")
    program = "import time; from ringlock.http import native; print(native.clock() - time.monotonic())"
    python, _, driver = installed("python")[0]
    assert float(h.call("unshare", "--time", "--fork", "--boottime", "86400", python, "-c", program, cwd=driver.parent)) > 86_000
