"""A node keeps its programs' locks while it loads the table for longer than a lease (safety rules 122 to 125)."""

import subprocess

import pytest

import harness as h
from history import now
from member_site import Site
from promise_contests import NODES, Contest, PromiseCluster

pytestmark = pytest.mark.timed

LOADER = 3
LOCKS = 200_000
SLOW_KBIT = 3000  # The table needs about a minute.


class SlowCluster(PromiseCluster):
    """Three daemons without an agent, whose links go through the relay."""

    def __init__(self):
        super().__init__(lease_ms=6000, margin_ms=600, lease_max_ms=15_000)
        self.count, self.relayed = len(NODES), True

    def set_up(self):
        Site.set_up(self)
        self.await_whole()

    def limit_links(self, kbit):
        self.relay.ask(f"set * * rate_kbit={kbit}")

    def is_loading(self):
        return (self.ask(LOADER, "status") or {}).get("state") == "loading"

    def await_renewals(self, holders):
        """Waits until each lock has outlived any promise from before now, and checks that the load still goes on."""
        h.wait_until(self.is_loading, "the node loads the table")
        end = now() + self.lease
        h.wait_until(lambda: all([holder.is_held() for holder in holders]) and now() > end, "the locks outlive their lease")
        assert self.is_loading()


def test_locks_outlive_a_long_load(start_cluster):
    h.released(h.LAST_RELEASE, "liblock.so.0")
    cluster = start_cluster(kind=SlowCluster)
    command = [f"{h.BUILD}/tests/bench/held_locks", "hold", cluster.socket(1), str(LOCKS), "1"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as ballast:
        assert ballast.stdout.readline() == "held\n"
        program, released = cluster.program(LOADER), cluster.program(LOADER, library=h.LAST_RELEASE)
        kept = [Contest(cluster, holder, cluster.program(1), name) for holder, name in ((program, "new"), (released, "old"))]
        cached = Contest(cluster, program, cluster.program(2), "cached")
        for contest in kept:
            contest.take()
        h.wait_until(lambda: all(cluster.answer(1, "show", contest.name)["holders"] for contest in kept), "the table has them")
        cluster.limit_links(SLOW_KBIT)

        # The daemon is stopped first, so that it cannot publish the lock that the client takes from its own cache.
        cluster.warm_up(program, cached.name)
        for _ in range(3):
            program.release(program.acquire(cached.name))
        cluster.pause(LOADER)
        cached.take()
        cluster.kill(LOADER)
        cached.let_rival_ask()
        cluster.spawn(LOADER)
        cluster.await_renewals(kept)
        h.wait_until(lambda: not cached.is_held() and cached.rival_answer, "the unconfirmed lock passes to its rival")
        cached.check_promise()

        cluster.pause(LOADER)
        h.wait_until(lambda: cluster.members(1)["members"][LOADER - 1]["state"] == "absent", "the node is absent again")
        cluster.resume(LOADER)
        cluster.await_renewals(kept)

        cluster.limit_links(0)
        cluster.await_whole()
        for contest in kept:
            assert contest.is_held() and contest.holder.release(contest.grant) == 0
        assert ballast.communicate("\n")[0].split() == ["lost", "0"]
