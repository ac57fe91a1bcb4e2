"""Runs `lockctl doctor` and the commands that it prints, and provides nodes that have their own disks and users."""

import contextlib
import json
import os
from pathlib import Path
from typing import Any, Callable, Iterator

import harness as h
from admin_site import AdminSite

ACCOUNT_FILES = {"user": ("passwd", "{0}:x:{1}:{1}::/:/bin/false\n"), "group": ("group", "{0}:x:{1}:\n")}


class Doctor:
    """The doctor on `node`. `shell` runs a command line on a node, and returns the exit code and the output."""

    def __init__(self, shell: Callable[[Any, str], tuple[int, str]], node: Any = 1) -> None:
        self.shell = shell
        self.node = node

    def report(self) -> Any:
        code, output = self.shell(self.node, "lockctl --json doctor")
        report = json.loads(output)
        h.check(code == ["ok", "warning", "critical"].index(report["severity"]), f"the exit code is {code}: {output}")
        return report

    def says(self, *parts: str) -> list[Any]:
        """The findings and hints whose text has all these parts."""
        report = self.report()
        return [one for one in notes_in(report) if all(part in one["text"] for part in parts)]

    def unchecked(self) -> dict[int, str]:
        return {one["node"]: one["reason"] for one in self.report().get("unchecked", [])}

    def cure(self, name: str, check: str = "") -> str:
        """Waits for a problem with this command, runs the command as printed, and waits until the problem is gone.

        Returns the text of the problem. `check` selects among several."""
        def offers(report: Any) -> list[Any]:
            return [(one, command) for one in notes_in(report) for command in one["commands"]
                    if command["name"] == name and check in ("", one["check"])]

        problem, command = h.wait_until(lambda: offers(self.report()), f"the doctor recommends {name}")[0]
        h.wait_until(lambda: f'"{command["command"]}"' in self.shell(self.node, "lockctl doctor")[1], "the text has the command")
        for node in command["nodes"] or [self.node]:
            code, output = self.shell(node, command["command"])
            h.check(code == 0, f"{command['command']} exited with {code} on node {node}: {output}")

        def is_cured() -> bool:
            report = self.report()
            return (report["severity"] != "critical" and "unchecked" not in report and not offers(report)
                    and all(one["text"] != problem["text"] for one in notes_in(report)))
        h.wait_until(is_cured, f"this is gone: {problem['text']}")
        return str(problem["text"])


def notes_in(report: Any) -> list[Any]:
    return [*report["findings"], *report.get("hints", [])]


def cluster_doctor(cluster: h.Cluster, node: Any = 1) -> Doctor:
    def shell(where: Any, line: str) -> tuple[int, str]:
        path = os.pathsep.join([os.path.dirname(h.LOCKCTL), *os.get_exec_path()])
        ended = h.run("sh", "-c", line, env={**os.environ, "PATH": path, "LOCKD_SOCKET": cluster.socket(where)})
        return ended.returncode, ended.stdout + ended.stderr
    return Doctor(shell, node)


class DoctorSite(AdminSite):
    """Each daemon has a mount namespace with its own users and groups. Node 3 has a disk of 2 MB."""

    def set_up(self) -> None:
        os.mkdir(self.path("3"))
        h.call("mount", "-t", "tmpfs", "-o", "size=2m,mode=755", "tmpfs", self.path("3"))
        for node in range(1, self.count + 1):
            for kind in ACCOUNT_FILES:
                self.set_accounts(node, kind)
        super().set_up()

    def tear_down(self) -> None:
        super().tear_down()
        h.run("umount", "--lazy", self.path("3"))

    def command(self, node: int) -> list[str]:
        script = 'mount --bind "$0.passwd" /etc/passwd; mount --bind "$0.group" /etc/group; exec "$@"'
        return ["unshare", "--mount", "sh", "-ec", script, self.path(str(node)), *super().command(node)]

    def inside(self, node: int) -> list[str]:
        """The prefix for a command that sees the mounts of this daemon."""
        return ["nsenter", "--mount", "--target", str(self.pid(node))]

    def set_accounts(self, node: int, kind: str, **numbers: int) -> None:
        file, line = ACCOUNT_FILES[kind]
        Path(self.path(f"{node}.{file}")).write_text("".join(line.format(*one) for one in {"root": 0, **numbers}.items()))

    def late_clock(self) -> dict[str, str]:
        """The environment of a daemon whose wall clock is an hour late."""
        library = self.path("late_clock.so")
        h.call("cc", "-shared", "-fPIC", "-o", library, os.path.join(h.ROOT, "tests", "cluster", "late_clock.c"))
        return {"LD_PRELOAD": library, "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    @contextlib.contextmanager
    def restoring(self, node: int, name: str) -> Iterator[Path]:
        """Restores the content of a node's file at the end of the `with`."""
        path = Path(self.file(node, name))
        content = path.read_bytes()
        try:
            yield path
        finally:
            path.write_bytes(content)
