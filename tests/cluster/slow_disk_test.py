"""Three real daemons, of which node 2 has a disk that stops answering (docs/operating.md, "Slow disks")."""

import contextlib
import os
import socket

import pytest

import client_protocol as wire
import harness as h
from harness import check, wait_until
from judged_load import LEASE
from member_site import Site
from web_server import Web

pytestmark = pytest.mark.timed

SHIM = os.path.join(h.ROOT, "tests", "cluster", "slow_sync.c")


class SlowSite(Site):
    def environment(self, node):
        more = {2: {"LD_PRELOAD": self.path("slow_sync.so"), "SLOW_SYNC_WHILE": self.path("slow"),
                    "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"},
                3: {"NOTIFY_SOCKET": self.path("systemd")}}
        return {**super().environment(node), **more.get(node, {})}

    @contextlib.contextmanager
    def slow_disk(self):
        with open(self.path("slow"), "x", encoding="ascii"):
            pass
        try:
            yield
        finally:
            os.remove(self.path("slow"))


@pytest.fixture
def cluster(start_cluster):
    made = start_cluster(kind=SlowSite)
    h.call("cc", "-shared", "-fPIC", "-o", made.path("slow_sync.so"), SHIM)
    made.found([1, 2, 3])
    return made


def test_a_restart_waits_for_the_disk_and_costs_no_lock(cluster):
    with h.holder(cluster, 1, "job"), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.settimeout(h.DEADLINE)
        with h.holder(cluster, 3, "local job"), cluster.slow_disk():
            cluster.daemons[3].terminate()
            cluster.await_log(3, "shutdown is waiting for a slow disk", "node 2")
            systemd.bind(cluster.path("systemd"))
            heard = b""
            while b"EXTEND_TIMEOUT_USEC=" not in heard or b"STATUS=shutdown is waiting for the slow disk of node 2" not in heard:
                heard += systemd.recv(4096)
            wait_until(lambda: cluster.ask(2, "status")["counters"]["disk_sync_microseconds"] > LEASE * 1e6,
                       "the write has taken longer than a lease")
            check(cluster.grants(3), "the node serves its programs while it waits")
        check(cluster.daemons[3].wait(h.DEADLINE) == 0, "the daemon ends when the disk answers again")
        cluster.spawn(3)
        cluster.await_service([1, 2, 3])


def test_a_second_signal_ends_the_wait_and_the_log_names_the_disk(cluster):
    with wire.session(cluster, 1):
        with cluster.slow_disk():
            cluster.daemons[3].terminate()
            cluster.await_log(3, "shutdown is waiting for a slow disk")
            cluster.stop(3)
            cluster.await_log(1, "no locks are granted or renewed until a slow disk responds", "node 2")
        cluster.await_service([1, 2])


def test_an_idle_node_warns_of_its_slow_disk(cluster):
    with Web(cluster.socket(2)) as web:
        with cluster.slow_disk():
            cluster.await_log(2, "the disk is slow", "2.state")
            wait_until(lambda: web.metric("disk_sync_seconds") > web.metric("lease_seconds") / 4, "the alert would fire")
            check(cluster.grants(2), "locks are granted meanwhile")
        cluster.await_log(2, "the disk is fast again")
