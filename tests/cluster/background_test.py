"""The processes that a command leaves behind when it exits by itself (docs/reference/commands.md, "Background processes")."""

import contextlib
import os
import signal
import subprocess

import pytest

import harness as h
from lease_jobs import BUSY, LeaseSite, holders
from lockctl_users import Terminal, is_running, line, run

pytestmark = pytest.mark.timed

# The worker ends with the input of lockctl.
WORKER = "sh -c 'echo $$; exec cat' <&3"
WAYS = {"plain": f"{WORKER} &", "nohup": f"nohup {WORKER} &", "own group": f"timeout 1000 {WORKER} &",
        "orphan": f"({WORKER} &);", "beside a daemon": f"setsid -f cat <&3 >/dev/null; {WORKER} &"}
NOTICE = "held only by the background processes of an earlier run"


@pytest.fixture
def site(start_cluster):
    return start_cluster(kind=LeaseSite)


@contextlib.contextmanager
def job_with_worker(socket, *words, way=WAYS["plain"], before=(), code=3):
    """Yields lockctl and the pid of the worker, once the command has exited."""
    script = f"exec 3<&0; echo $$; {way} read -r go <&4; exit {code}"
    go, release = os.pipe()
    command = [h.LOCKCTL, "--socket", socket, *words, "--lease", "10m", "--", *before, "bash", "-c", f"exec 4<&{go}; {script}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          pass_fds=[go], start_new_session=True) as process:
        os.close(go)
        try:
            shell, worker = int(line(process)), int(line(process))
            os.close(release)
            h.wait_until(lambda: not is_running(shell), "the command exits")
            yield process, worker
        finally:
            process.kill()


def try_quietly(site, *options):
    return run(site, 2, "a", "--quiet", *(options or ["-n"]), "--", "true")


def await_notice(site):
    h.wait_until(lambda: NOTICE in try_quietly(site).stderr, "a later run mentions the background processes")


def check_finishes(site, process):
    process.stdin.close()
    assert process.wait(h.DEADLINE) == 3
    assert try_quietly(site).returncode == 0


@pytest.mark.parametrize("way", [pytest.param("plain", marks=pytest.mark.short), *list(WAYS)[1:]])
def test_a_background_process_keeps_the_lock_and_is_named(site, way):
    with job_with_worker(site.socket(1), "run", "a", way=WAYS[way]) as (process, worker):
        assert f"{worker} (cat)" in process.stderr.readline()
        for options in ["-n"], ["--wait", "100ms"]:
            ended = try_quietly(site, *options)
            assert ended.returncode == BUSY and NOTICE in ended.stderr and f"pid {process.pid}" in ended.stderr
        check_finishes(site, process)


def test_the_children_of_a_command_with_its_own_session_are_no_daemons(site):
    with job_with_worker(site.socket(1), "run", "a", before=["setsid"]) as (process, _):
        await_notice(site)
        check_finishes(site, process)


def test_a_process_that_becomes_a_daemon_later_frees_the_lock(site):
    way = "sh -c 'echo $$; read -r go; exec setsid cat' <&3 &"
    with job_with_worker(site.socket(1), "run", "a", way=way) as (process, worker):
        await_notice(site)
        print(file=process.stdin, flush=True)
        assert process.wait(h.DEADLINE) == 3 and is_running(worker)


def test_the_lock_and_the_notice_survive_restarts_behind_an_agent(site):
    with site.agent(), job_with_worker(site.outside, "run", "a") as (process, _):
        for node in site.nodes:
            site.stop(node)
            site.start(node)
        await_notice(site)
        check_finishes(site, process)


def test_a_waiter_says_what_it_waits_for(site):
    with job_with_worker(site.socket(1), "run", "a") as (process, _), \
            subprocess.Popen([h.LOCKCTL, "--socket", site.socket(2), "run", "a", "--quiet", "--", "true"],
                             stderr=subprocess.PIPE, text=True) as waiter:
        said = waiter.stderr.readline()
        process.stdin.close()
        assert NOTICE in said and waiter.wait(h.DEADLINE) == 0


def test_a_later_run_is_quiet_during_a_minimum_hold_or_beside_a_running_job(site, start_job):
    with job_with_worker(site.socket(1), "run", "a", "-n", "--hold-at-least", "1h") as (process, _):
        process.stderr.readline()
        assert (try_quietly(site).returncode, try_quietly(site).stderr) == (BUSY, "")
        process.send_signal(signal.SIGINT)
        process.wait(h.DEADLINE)
    with job_with_worker(site.socket(1), "run", "a", "--shared"):
        await_notice(site)
        start_job(site.socket(3), "a", "--shared")
        assert (try_quietly(site).returncode, try_quietly(site).stderr) == (BUSY, "")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_wait_ends_the_processes_and_is_no_success(site, number):
    with job_with_worker(site.socket(1), "run", "a", code=0) as (process, worker):
        await_notice(site)
        process.send_signal(number)
        assert process.wait(h.DEADLINE) == 128 + number and not is_running(worker)


def test_a_lost_lock_or_the_time_limit_ends_the_processes(site):
    with job_with_worker(site.socket(1), "run", "a") as (process, worker):
        site.answer(2, "revoke", "a", "--token", str(holders(site, 2, "a")[0]["token"]))
        assert process.wait(h.DEADLINE) == 79 and not is_running(worker)
    ended = run(site, 1, "b", "--max-time", "100ms", "--", "sh", "-c", "sleep 1000 &")
    assert ended.returncode == 124


@pytest.mark.parametrize("way", [WAYS["plain"], f"setsid {WORKER} &"])
def test_a_leader_leaves_nothing_behind(site, way):
    with job_with_worker(site.socket(1), "elect", "a", "--value", "me", way=way) as (process, worker):
        assert process.wait(h.DEADLINE) == 3 and not is_running(worker)


def test_the_wait_can_be_suspended_at_a_terminal(site):
    with Terminal({"LOCKD_SOCKET": site.socket(1), "L": h.LOCKCTL}) as terminal:
        terminal.type("$L run a --lease 10m -- sh -c 'sleep 1000 &'\n")
        terminal.read_until("background processes")
        terminal.type("\x1a")
        terminal.read_until("Stopped")
        terminal.type("kill %1; wait; echo do''ne\n")
        terminal.read_until("done")
    assert try_quietly(site, "--wait", "1m").returncode == 0
