"""Programs with more than 65,536 locks. RINGLOCK_MANY_LOCKS sets the size of a large session, and `-s` shows measurements."""

import contextlib
import os
import pathlib
import select
import subprocess
import time

import pytest

import harness as h
from agent_site import LONG
from library_shell import started_shells

pytestmark = pytest.mark.timed

LOCKS = int(os.environ.get("RINGLOCK_MANY_LOCKS", "66000"))
LIBRARIES = (pytest.param("liblock", marks=pytest.mark.long), "libdlm")  # libdlm uses liblock.


@pytest.fixture
def start_shell():
    with started_shells() as start:
        yield start


def peak_mib(process):
    return int(pathlib.Path(f"/proc/{process.pid}/status").read_text(encoding="ascii").split("VmHWM:")[1].split()[0]) // 1024


@contextlib.contextmanager
def measured(what, process):
    start = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - start:.2f} s, peak memory {peak_mib(process)} MiB")


def take_all(holder):
    for quarter in range(1, 5):
        with measured(f"quarter {quarter} of {LOCKS} locks", holder):
            assert int(holder("take", LOCKS // 4)) == quarter * LOCKS // 4


def preempt(cluster, node):
    """Pauses a daemon as briefly as a busy machine does."""
    cluster.pause(node)
    time.sleep(0.01)
    cluster.resume(node)


def await_locks(cluster, count):
    h.wait_until(lambda: cluster.status(1)["locks"] == count, f"the table has {count} locks")


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_large_session_survives_a_restart_and_closes_beside_other_clients(start_cluster, start_shell, library):
    # The lease must cover the time in which the restarted daemon loads the table.
    cluster = start_cluster(3, {"timing": {"lease_ms": int(os.environ.get("RINGLOCK_MANY_LOCKS_LEASE_MS", LONG))}})
    holder = start_shell(cluster.socket(3), "many_locks", library)
    take_all(holder)
    with measured("restart and resume", holder):
        cluster.stop(3)
        cluster.spawn(3)
        assert int(holder("take 1")) == LOCKS + 1
    assert holder("lost") == "0"

    other, waits = start_shell(cluster.socket(3)), []
    kept = other.lock("kept")
    await_locks(cluster, LOCKS + 2)

    def work():
        while not background.over.is_set():
            start = time.monotonic()
            other("release", other.lock("other", "0:1"))  # A range is never cached.
            waits.append(time.monotonic() - start)

    background = h.Background()
    background.add(work)
    with background, measured("close", holder):
        closed = holder("close")
        h.wait_until(lambda: cluster.status(1)["locks"] <= 2, "the locks are freed")
    print(f"another client locked and released {len(waits)} times meanwhile, in at most {1000 * max(waits):.0f} ms")
    assert closed == other("release", kept) == "0"


@pytest.mark.long
def test_a_large_session_resumes_at_another_daemon_within_the_default_lease(cluster, start_shell):
    holder = start_shell(f"{cluster.socket(3)}:{cluster.socket(2)}", "many_locks")
    take_all(holder)
    with measured("stop and resume", holder):
        cluster.stop(3)
        assert int(holder("take 1")) == LOCKS + 1
    assert holder("lost") == "0"


@pytest.mark.parametrize("library", LIBRARIES)
def test_every_lost_lock_is_reported(start_cluster, start_shell, library):
    cluster = start_cluster(1)
    holder = start_shell(cluster.socket(1), "many_locks", library)
    take_all(holder)
    cluster.pause(1)
    with measured("lease and loss", holder):
        h.wait_until(lambda: int(holder("lost")) == LOCKS, "all losses are reported")
    cluster.resume(1)
    with measured("release of the lost locks", holder):
        if library == "libdlm":
            last = f"inode/{LOCKS - 1}"
            h.wait_until(lambda: [lock["mode"] for lock in cluster.answer(1, "show", last)["holders"]] == ["NL"],
                         "the last lock is restored as a null lock")
        await_locks(cluster, LOCKS if library == "libdlm" else 0)
    assert int(holder("take 1")) == LOCKS + 1


@pytest.mark.long
@pytest.mark.parametrize("sessions", (64, 256))
def test_many_busy_sessions_keep_their_locks(cluster, sessions):
    command = [pathlib.Path(h.BUILD, "tests/bench/held_locks"), "hold", cluster.socket(2), "300000", str(sessions)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        try:
            deadline = time.monotonic() + 600
            while not select.select([holder.stdout], [], [], 0.05)[0] and time.monotonic() < deadline:
                preempt(cluster, 2)
            assert holder.communicate("?", h.DEADLINE)[0].splitlines() == ["held", "lost 0"]
        finally:
            holder.kill()


@pytest.mark.long
def test_a_resume_repeats_more_notifications_than_a_connection_can_buffer(start_cluster, start_shell):
    count = 12_500
    cluster = start_cluster(3, {"timing": {"lease_max_ms": LONG}})
    holder, waiter = (start_shell(cluster.socket(node), "many_locks", "liblock", str(LONG)) for node in (3, 1))
    assert int(holder("take", count)) == count
    cluster.stop(3)
    waiter("queue", count)
    h.wait_until(lambda: cluster.status(1)["waiting"] == count, "the requests wait")
    cluster.start(3)
    h.wait_until(lambda: int(holder("notified")) == count, "all notifications arrive")
    assert holder("lost") == "0"
