"""Runs the command of the init container in docs/operate/containers.md before each daemon, as a pod does."""

import re
from pathlib import Path
from typing import Any, Callable

import pytest

import harness as h
from installation import documented
from pods import Pods

pytestmark = pytest.mark.timed

NODES = (1, 2, 3)


def run_init_container(pods: Pods, node: int) -> None:
    [command] = re.findall(r"command: \[lockd, (.*)\]", documented("initContainers"))
    h.call(*pods.lockd(node, *command.split(", ")))


def files_of(pods: Pods, node: int) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path(pods.state(node)).glob("record*")}


def test_outdated_volumes_are_refused_until_they_are_migrated(networks: Any, start_cluster: Callable[..., Pods]) -> None:
    old = h.released(h.OUTDATED_RELEASE).folder
    pods = start_cluster(3, networks, kind=Pods)
    pods.program = f"{old}/lockd"
    pods.spawn_all(*NODES)
    for node in NODES:
        lockctl = (f"{old}/lockctl", "--socket", pods.socket(node))
        h.call(*lockctl, "ready", "--wait", "1m")
    before = int(h.call(*lockctl, "run", "probe", "--", "printenv", "LOCK_TOKEN"))
    pods.kill(*NODES)

    pods.program = h.LOCKD
    stored = files_of(pods, 3)
    refused = h.run(*pods.command(3))
    assert refused.returncode == 78 and "lockd init --migrate" in refused.stderr
    assert files_of(pods, 3) == stored

    def start_all() -> None:
        for node in NODES:
            run_init_container(pods, node)
        pods.spawn_all(*NODES)
        pods.await_service(NODES)
        assert pods.token(1) > before and all(pods.status(node)["voter"] for node in NODES)

    start_all()
    pods.kill(*NODES)
    start_all()  # The init container runs again whenever its pod restarts.

    pods.lose_volume(3)
    run_init_container(pods, 3)
    assert not files_of(pods, 3)
    pods.spawn_all(3)
    pods.await_advice(1, "lockctl members replace 3")
