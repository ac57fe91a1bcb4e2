"""Creates the files of a cluster, and queries its daemons. It does not own their processes."""

import json
import os
import subprocess
from typing import Any, Callable, Sequence

from .configuration import Table, merged, node_configuration, node_entry, read_configuration, write_configuration
from .programs import BUILD, TODAY, Version, call, run
from .waiting import DEADLINE


class ClusterFolder:
    """A folder with the file `key`, in which node N has N.toml, N.state, N.sock and N.log."""

    def __init__(self, folder: str, build: str = BUILD, answer_seconds: float = DEADLINE) -> None:
        self.folder = folder
        self.build = build
        self.answer_seconds = answer_seconds  # After this time, a call of lockctl() raises TimeoutExpired.
        self.programs = TODAY if build == BUILD else Version(build, build=build)
        self.versions: dict[int, Version] = {}  # The nodes that do not run the programs of the build.

    # Files

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def config(self, node: int) -> str:
        return self.path(f"{node}.toml")

    def socket(self, node: int) -> str:
        return self.path(f"{node}.sock")

    def state(self, node: int) -> str:
        return self.path(f"{node}.state")

    def create_key(self) -> None:
        call(self.programs.lockctl, "keygen", self.path("key"))

    def create_files(self, nodes: Sequence[int], address: Callable[[int, int], str], settings: Table) -> None:
        """Writes the key, configurations and records of a new cluster. Node B reaches node A at address(A, B)."""
        self.create_key()
        for node in nodes:
            entries = [node_entry(other, address(other, node)) for other in nodes]
            write_configuration(self.config(node), node_configuration(node, entries, settings))
            self.init(node, "--fresh")

    def configure(self, node: int, changes: Table) -> None:
        """Changes the node's configuration file as merged() does. The daemon sees that after a restart or a SIGHUP."""
        write_configuration(self.config(node), merged(read_configuration(self.config(node)), changes))

    def init(self, node: int, *options: str) -> str:
        version = self.version(node)
        return call(version.lockd, "init", *options, "--config", self.config(node), env=version.environment)

    # Programs

    def version(self, node: int) -> Version:
        return self.versions.get(node, self.programs)

    def command(self, node: int) -> list[str]:
        return [self.version(node).lockd, "--config", self.config(node)]

    def environment(self, node: int) -> dict[str, str]:
        return self.version(node).environment

    # Queries

    def lockctl(self, node: int, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        options.setdefault("timeout", self.answer_seconds)
        return run(self.programs.lockctl, "--socket", self.socket(node), *arguments, **options)

    def ask(self, node: int, *question: str) -> Any:
        """The JSON answer of lockctl, or None if lockctl fails."""
        answer = self.lockctl(node, "--json", *question)
        return json.loads(answer.stdout) if answer.returncode == 0 else None

    def answer(self, node: int, *question: str) -> Any:
        """The JSON answer of lockctl, which must succeed."""
        return json.loads(call(self.programs.lockctl, "--socket", self.socket(node), "--json", *question))

    def status(self, node: int) -> Any:
        return self.answer(node, "status")

    def counter(self, node: int, name: str) -> Any:
        return self.status(node)["counters"][name]

    def serves(self, node: int) -> bool:
        """Whether the node is in the primary component, and does not have to wait for old leases."""
        status = self.ask(node, "status")
        return status is not None and status["primary"] and status["state"] == "active"
