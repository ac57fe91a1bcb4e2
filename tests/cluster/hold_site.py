"""Clusters whose disks can fail or be slow, and scheduled jobs that run on them."""

import contextlib
import os
import resource
from collections.abc import Iterator
from pathlib import Path

import harness as h
from member_site import Site

SHIM = os.path.join(h.ROOT, "tests", "cluster", "slow_sync.c")


class SlowDiskSite(Site):
    """The syncs of a node block while slow_disks() names it, for at most `sync_ms`."""

    sync_ms = 1_000_000

    def set_up(self) -> None:
        h.call("cc", "-shared", "-fPIC", "-o", self.path("slow_sync.so"), SHIM)
        super().set_up()

    def environment(self, node: int) -> dict[str, str]:
        return super().environment(node) | {
            "LD_PRELOAD": self.path("slow_sync.so"), "SLOW_SYNC_WHILE": self.path(f"{node}.slow"),
            "SLOW_SYNC_MS": str(self.sync_ms), "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

    @contextlib.contextmanager
    def slow_disks(self, *nodes: int) -> Iterator[None]:
        marks = [Path(self.path(f"{node}.slow")) for node in nodes]
        for mark in marks:
            mark.touch()
        try:
            yield
        finally:
            for mark in marks:
                mark.unlink()


@contextlib.contextmanager
def failing_disks(cluster: h.Cluster, *nodes: int) -> Iterator[None]:
    def limit_files(size: int) -> None:
        for node in filter(cluster.is_running, nodes):
            resource.prlimit(cluster.pid(node), resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit_files(0)
    try:
        yield
    finally:
        limit_files(resource.RLIM_INFINITY)


def job_words(name: str, length: str = "1h") -> tuple[str, ...]:
    return "run", name, "-n", "--quiet", "--hold-at-least", length, "--return-at-once", "--", "echo", "ran"


def runs(cluster: h.Cluster, node: int, name: str, length: str = "1h") -> bool:
    """Starts a scheduled job, which must either run or be skipped quietly."""
    ended = cluster.lockctl(node, *job_words(name, length))
    h.check((ended.returncode, ended.stdout, ended.stderr) in ((0, "ran\n", ""), (75, "", "")), str(ended))
    return ended.returncode == 0


def crash_all(cluster: h.Cluster, *returning: int) -> None:
    cluster.kill(*filter(cluster.is_running, cluster.nodes))
    cluster.start(*returning)
