"""The fixture ringlock_daemon works in every test of a run, and leaves no daemon behind."""

import os
import signal
import sys

import pytest

import harness as h

TWICE = """
import multiprocessing, pytest, ringlock

client = ringlock.Client(lazy=True)
context, pools = multiprocessing.get_context("forkserver"), []

def holders():
    with ringlock.lock("worker", timeout=60):
        return len(ringlock.lock("job").holders())

@pytest.mark.parametrize("round", [1, 2])
def test(ringlock_daemon, round):
    client.rlock("job", timeout=60).acquire()
    pools.append(context.Pool(1))
    assert [pool.apply(holders) for pool in pools] == [1] * round
"""

KILLED = """
import contextlib, os

def test(ringlock_daemon):
    with {block}:
        print(ringlock_daemon._process.pid, os.path.realpath(ringlock_daemon.socket), ringlock_daemon.socket, flush=True)
        os._exit(1)
"""


def run_tests(folder, text):
    (folder / "test_it.py").write_text(text)
    return h.run(sys.executable, "-m", "pytest", "-qs", "-p", "ringlock.testing", cwd=folder).stdout


def test_a_lazy_client_a_fork_server_and_its_workers_reach_the_daemon_of_each_test(tmp_path):
    output = run_tests(tmp_path, TWICE)
    assert "2 passed" in output, output


@pytest.mark.timed
@pytest.mark.parametrize("block", ["contextlib.nullcontext()", "ringlock_daemon.paused()"])
def test_the_daemon_stops_if_pytest_exits_without_cleaning_up(tmp_path, block):
    pid, socket, link = run_tests(tmp_path, KILLED.format(block=block)).split()
    try:
        h.wait_until(lambda: not os.path.exists(socket), "the daemon has stopped")
    finally:
        if os.path.exists(socket):
            os.kill(int(pid), signal.SIGKILL)
        os.unlink(link)
        os.rmdir(os.path.dirname(link))
