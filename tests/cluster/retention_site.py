"""Marks a lockspace as retaining, starts holders in it, and looks at their failures."""

import contextlib
import resource
from typing import Any, Iterator

import harness as h
from libdlm_shell import EX, Shell, libdlm

SPACE = "disk"
IN_SPACE = ("--lockspace", SPACE)


def retain(cluster: h.Cluster, *options: str) -> None:
    cluster.answer(1, "lockspace", "retain", SPACE, *options)
    cluster.await_service(cluster.nodes)


def failures(cluster: h.Cluster) -> list[dict[str, Any]]:
    return h.wait_until(lambda: cluster.ask(1, "failures"), "node 1 lists the failures")["failures"]


def fate(cluster: h.Cluster, name: str) -> dict[str, Any] | None:
    """Waits until the lock's holder has gone. Returns the failure that retains the lock, or None if it is free."""
    def settled() -> list[dict[str, Any] | None]:
        shown = cluster.ask(1, "show", name, *IN_SPACE)
        if shown is None:
            return []
        sessions = [int(holder["session"]) for holder in shown["holders"] if holder["mode"] != "NL"]
        return [failure for failure in failures(cluster) if failure["id"] in sessions] if sessions else [None]
    return h.wait_until(settled, f"{name} is retained or free")[0]


def causes(cluster: h.Cluster, *names: str) -> dict[str, str]:
    return {name: (fate(cluster, name) or {"cause": "free"})["cause"] for name in names}


def await_stage(cluster: h.Cluster, stage: str) -> None:
    h.wait_until(lambda: {failure["stage"] for failure in failures(cluster)} == {stage}, f"all failures wait for {stage}")


def can_lock(cluster: h.Cluster, name: str, *options: str) -> bool:
    return cluster.lockctl(1, "run", "-n", name, *IN_SPACE, *options, "--", "true").returncode == 0


@contextlib.contextmanager
def dlm_holder(cluster: h.Cluster, node: int, name: str, mode: int = EX, flags: int = 0,
               release: str | None = None) -> Iterator[Shell]:
    libraries = release and h.released(release, "libdlm.so.3.0", "liblock.so.0").folder
    with libdlm(cluster, node, libraries=libraries) as program:
        resource.prlimit(program.process.pid, resource.RLIMIT_CORE, (0, 0))
        h.prefer(program.process.pid)
        h.check(program("open", SPACE) or program("create", SPACE), "the lockspace is opened")
        h.check(program("start_thread") == 0 and program("lock", name, mode, flags)[0] == 0, f"{name} is granted")
        yield program
