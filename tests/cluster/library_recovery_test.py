"""Recovery through the C and C++ interfaces, with real daemons (liblock/recovery.h)."""

import signal

import pytest

import harness as h
from library_shell import BUSY, INVALID, LOST, NOT_FOUND, RECOVERY, WAIT_MS, refused, started_shells

pytestmark = pytest.mark.timed

LEASE, FENCING, REPAIR = range(3)
CAUSE_LOST, CAUSE_DIED, CAUSE_COLD_START = 0, 4, 5
SHORT_LEASE = {"timing": {"lease_ms": 1000, "token_timeout_ms": 140}}


@pytest.fixture
def start_shell():
    with started_shells() as start:
        yield start


def mark(cluster):
    cluster.answer(1, "lockspace", "retain", "default", "--repair", "--dead-writers", "--exceptions")
    return cluster


def await_failure(shell, stage, cause):
    failure, found = map(int, shell("await", stage, WAIT_MS).split())
    assert found == cause
    return failure


@pytest.mark.short
def test_one_of_several_racers_gets_all_locks_and_only_a_commit_frees_them(start_cluster, start_shell):
    cluster = start_cluster(1, SHORT_LEASE)
    writer, other, *racers = (start_shell(cluster.socket(1)) for _ in range(5))
    assert other("retains") == "0"
    mark(cluster)
    assert other("retains") == "1"
    assert other("await", LEASE, 1) == other("repair 1") == other("try-repair 1") == "none"
    assert other("confirm 1") == other("recovered 1") == other("stopped-repair") == "0"
    refused(other("locks 1"), NOT_FOUND)

    ranges = [f"{start}:{start + 1}" for start in range(1100)]  # They need several pages and batches.
    for first in range(0, len(ranges), 50):
        writer("all", *(f"file {part}" for part in ranges[first:first + 50]))
    locks = {f"file@{part}" for part in ranges}
    writer.kill()
    failure = await_failure(other, REPAIR, CAUSE_DIED)
    assert set(other("locks", failure).split()) == locks
    for racer in racers:
        racer.send("try-repair", failure)
    (winner, adopted), = [(racer, answer) for racer in racers if (answer := racer.answer()) != "none"]
    assert set(adopted.split()) == locks

    winner("give-up")
    await_failure(other, REPAIR, CAUSE_DIED)
    assert other("lock file 7:8") == "none" and other("failures") == "1"
    assert set(winner("repair", WAIT_MS).split()) == locks
    assert other("lock file 7:8") == "none"
    assert winner("commit") == "done"
    assert other("failures") == "0" and cluster.status(1)["locks"] == 0


def test_a_repair_that_died_halfway_is_continued_with_all_locks(start_cluster, start_shell):
    cluster = mark(start_cluster(1, SHORT_LEASE))
    writer, first, second = (start_shell(cluster.socket(1)) for _ in range(3))
    writer.lock("journal")
    token = writer.lock("block")
    writer.kill()
    failure = await_failure(first, REPAIR, CAUSE_DIED)
    first.lock(f"ringlock.repair/{failure}", "-", RECOVERY)
    assert int(first("adopt", failure)) > token
    assert second("repair 0") == "none"
    first.kill()
    assert sorted(second("repair", WAIT_MS).split()) == ["block@0:", "journal@0:"]
    assert second("commit") == "done"
    assert second("failures") == "0" and cluster.status(1)["locks"] == 0


def test_an_exception_in_cpp_leaves_all_its_write_locks_to_one_repair(start_cluster, start_shell):
    cluster = mark(start_cluster(1, SHORT_LEASE))
    writer, repairer = start_shell(cluster.socket(1)), start_shell(cluster.socket(1))
    assert writer("throw") == "caught"
    assert sorted(repairer("repair", WAIT_MS).split()) == ["block@0:", "journal@0:"]
    assert repairer("commit") == "done" and repairer("failures") == "0"
    writer.lock("clean-up")


def test_a_fenced_node_is_recovered_step_by_step(start_cluster, start_shell):
    cluster = mark(start_cluster(3, SHORT_LEASE))
    shell = start_shell(cluster.socket(1))
    early = shell("ticket")
    writer = start_shell(cluster.socket(3))
    writer.lock("a")
    cluster.kill(3)
    failure = await_failure(shell, FENCING, CAUSE_LOST)
    assert shell("repair 0") == "none"
    refused(shell("adopt", failure), BUSY)
    refused(shell("recovered", failure), BUSY)
    refused(shell("fenced 0 1"), INVALID, "node")
    assert shell("fenced 3", early) == "0"
    assert shell("fenced 3", shell("ticket")) == "1"
    assert shell("destroy", int(shell("adopt", failure))) == "1"
    again = await_failure(shell, FENCING, CAUSE_LOST)
    assert again > failure and shell("lock a -") == "none"
    assert shell("confirm", again) == shell("recovered", again) == "1"
    assert shell("abandon", shell.lock("a")) == shell("recovered", again) == "0"
    assert shell("failures") == "1"


def test_one_program_at_a_time_repairs_after_a_cold_start(start_cluster, start_shell):
    cluster = mark(start_cluster(1, SHORT_LEASE))
    first, second = start_shell(cluster.socket(1)), start_shell(cluster.socket(1))
    assert first("failures") == second("failures") == "0"
    first.send("repair", WAIT_MS)
    cluster.kill(1)
    cluster.spawn(1)
    cold = await_failure(second, FENCING, CAUSE_COLD_START)
    assert second("repair 0") == "none" and second("confirm", cold) == "1"
    assert first.answer() == "cold"
    assert second("repair 0") == second("lock a -") == "none"
    assert first("release", first.lock("a", "0:9", RECOVERY)) == "0"

    first.send_signal(signal.SIGSTOP)
    h.wait_until(lambda: second("failures") == "2", "the repair has lost its lease")
    first.send_signal(signal.SIGCONT)
    refused(first("commit"), LOST)
    assert second("confirm", cluster.answer(1, "failures")["failures"][1]["id"]) == "1"
    assert second("repair", WAIT_MS) == "cold"
    assert second("commit") == "done"
    first.lock("a")
    assert second("failures") == "0"
