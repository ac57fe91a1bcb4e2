"""Describes a skipped case: how a test reports it, which command runs it, and whether CI accepts it."""

import os
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

ALLOWED = Path(__file__).resolve().parents[1] / "allowed-skips.toml"
REFUSAL = f"RINGLOCK_REQUIRE_ALL=1 allows only the skips in tests/{ALLOWED.name}."
EXIT_CODE = 77  # CTest reports this exit code as a skip.

# The first pattern that matches a reason gives the command. RUN stands for the run that has skipped the case.
COMMANDS = (
    (r"; run ((?:sudo )?\./tests/run.*)", r"\1"),
    (r"; run ((?:tools/install-deps|git) .*?)( on Debian \d+)?$", r"\1 && RUN\2"),
    (r"tests/cluster/released/programs", "RUN in a clone with the whole Git history"),
    (r"has no packages", "tools/install-deps --package && RUN"),
    (r"; install |could not import", "tools/install-deps --ci && RUN"),
    (r"\broot\b|this user|we may write|namespaces|loop device", "sudo RUN"),
    (r"this build", "./tests/run release"),
)


def all_are_required() -> bool:
    return os.environ.get("RINGLOCK_REQUIRE_ALL") == "1"


@dataclass(frozen=True)
class Skip:
    case: str
    reason: str

    def line(self) -> str:
        """The line with which a test reports this skip."""
        return " ".join(f"Skipped [{self.case}]: {self.reason}".split())

    def command(self, run: str) -> str:
        for pattern, command in COMMANDS:
            if found := re.search(pattern, self.reason):
                return found.expand(command.replace("RUN", run))
        return f"{run} on a machine without this limitation"

    def is_failure(self) -> bool:
        if not all_are_required():
            return False
        allowed = tomllib.loads(ALLOWED.read_text(encoding="utf-8"))["skip"]
        return not any(entry["case"] == self.case and entry["reason"] in self.reason for entry in allowed)


def reported_in(output: str) -> list[Skip]:
    return [Skip(case, reason) for case, reason in re.findall(r"^Skipped \[(.*?)\]: (.*)$", output, re.MULTILINE)]
