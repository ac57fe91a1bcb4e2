"""When `lockctl run` waits, when it refuses to, and when it stops a job that runs too long (docs/reference/commands.md)."""

import contextlib
import json
import os
import pty
import signal
import subprocess

import pytest

import harness as h
from agent_site import LONG, AgentSite
from harness import LOCKCTL
from lockctl_users import line, run, running

USAGE, UNAVAILABLE, BUSY, TIMED_OUT = 64, 69, 75, 124


@pytest.fixture
def node(start_cluster):
    return start_cluster(1, {"timing": {"lease_ms": LONG}})


# ---- Commands that cannot start ----

@pytest.mark.short
def test_only_a_command_that_starts_leaves_a_minimum_hold(node, tmp_path):
    scripts = {"unexecutable": ("#!/bin/sh\n", 126), "no-interpreter": ("#!/no/such/shell\n", 127), "dos": ("#!/bin/sh\r\n", 127),
               "good": ("#! /bin/sh -e\nexit 3", 3), "bare": ("exit 3", 3)}
    for name, (text, _) in scripts.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o644 if name == "unexecutable" else 0o755)
    (tmp_path / "directory").mkdir()
    for name, (_, code) in {**scripts, "missing": ("", 127), "directory": ("", 126)}.items():
        for command in (name, f"./{name}"):
            ended = run(node, 1, command, "-n", "--hold-at-least", "24h", "--return-at-once", "--", command,
                        cwd=tmp_path, env={"PATH": f"/nowhere:{tmp_path}"})
            assert ended.returncode == code, ended
            assert run(node, 1, command, "-n", "--", "true").returncode == (BUSY if code == 3 else 0), command


# ---- Nested calls ----

def nested(socket, words):
    """The arguments of `lockctl run WORDS`, in which RUN stands for another `lockctl run`."""
    call = [LOCKCTL, "--socket", socket, "run"]
    return [part for word in f"RUN {words}".split() for part in (call if word == "RUN" else [word])]


def check_names_ancestor(command):
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as outer:
        try:
            assert outer.wait(h.DEADLINE) == USAGE
            assert f"ancestor of this process, {outer.pid} (" in outer.stderr.read()
        finally:
            outer.kill()


@pytest.mark.parametrize("words", [
    "a -- RUN a --quiet --busy-code 0", "a -s -- RUN a", "a -- RUN b -- RUN a -s", "a -- timeout 1000 env -i RUN a",
    "a --slots 2 -- RUN a --slots 2 -- RUN a --slots 2", "a -- RUN a --slots 2"])
def test_a_run_that_would_wait_for_its_ancestor_fails(node, words):
    check_names_ancestor(nested(node.socket(1), f"{words} -- true"))


def test_the_ancestor_is_found_behind_an_agent_and_through_another_node(start_cluster):
    site = start_cluster(kind=AgentSite)
    with site.agent():
        check_names_ancestor(nested(site.outside, "a -- RUN a -- true"))
    check_names_ancestor(nested(site.socket(1), "a --") + nested(site.socket(2), "a -- true"))


def test_other_nested_calls_keep_their_results(node):
    for words, code in (("a -s -- RUN a -s", 0), ("a -- RUN a -m NL", 0), ("a -- RUN a -n", BUSY), ("a -- RUN a --wait 1s", BUSY),
                        ("a -- RUN a --lockspace other", 0), ("a --slots 2 -- RUN a --slots 2", 0)):
        assert h.run(*nested(node.socket(1), f"{words} -- true")).returncode == code, words


@contextlib.contextmanager
def at_terminal(command):
    """Yields the process and its messages. At a terminal, lockctl says after a second what it is waiting for."""
    master, slave = pty.openpty()
    with open(master, encoding="utf-8") as messages, subprocess.Popen(command, stdout=slave, stderr=slave) as process:
        os.close(slave)
        try:
            yield process, messages
        finally:
            process.kill()


@pytest.mark.parametrize("outer, rival, inner", [
    ("-m CR", "-m PW", "-m PR"), ("--slots 2", "--slots 2", "--slots 2"), ("--lockspace other", "", ""), (None, "", "")])
def test_a_nested_call_waits_for_an_unrelated_holder(node, start_cluster, outer, rival, inner):
    first = start_cluster(1) if outer is None else node
    with running(node, 1, "a", *rival.split(), "--", "sh", "-c", "echo held; cat") as holder:
        assert line(holder) == "held"
        command = nested(first.socket(1), f"a {outer or ''} --") + nested(node.socket(1), f"a {inner} -- true")
        with at_terminal(command) as (process, messages):
            assert "waiting for the lock" in messages.readline()
            holder.terminate()
            assert process.wait(h.DEADLINE) == 0


def test_a_background_process_waits_for_a_job_that_has_exited(node):
    script = """setsid -f sh -c 'while [ -e /proc/$0 ]; do sleep 0.05; done; exec "$@"' $PPID "$@\""""
    command = [*nested(node.socket(1), "a -n --hold-at-least 1h --"), "sh", "-c", script, "sh",
               *nested(node.socket(1), "a -- echo done")]
    with at_terminal(command) as (process, messages):
        assert "waiting for the lock" in messages.readline()
        process.send_signal(signal.SIGINT)
        assert "done\n" in messages


# ---- Outages at the start ----

@pytest.mark.timed
@pytest.mark.parametrize("option, stopped, how, reason", [
    ("", [1], signal.SIGTERM, "lockd"), ("-n", [1], signal.SIGKILL, "lockd"), ("-n", [2, 3], signal.SIGTERM, "a quorum")])
def test_a_job_waits_for_a_restart(cluster, option, stopped, how, reason):
    for number in stopped:
        cluster.stop(number, how)
    with at_terminal(nested(cluster.socket(1), f"a {option} -- true")) as (process, messages):
        assert f"waiting for {reason}" in messages.readline()
        process.send_signal(signal.SIGSTOP)  # The result must not depend on how fast the daemons start.
        cluster.start(*stopped)
        cluster.await_service([1])
        process.send_signal(signal.SIGCONT)
        assert process.wait(h.DEADLINE) == 0


def test_a_job_does_not_outwait_the_hold_of_another_machine(node):
    node.stop(1)
    with at_terminal(nested(node.socket(1), "a -n --hold-at-least 1s -- true")) as (process, messages):
        assert "no lock daemon answers" in messages.readline()
        assert process.wait(h.DEADLINE) == UNAVAILABLE


# ---- --max-time ----

@pytest.mark.timed
def test_max_time_stops_only_a_job_that_exceeds_it(node):
    assert run(node, 1, "a", "--max-time", "1h", "--", "sh", "-c", "exit 3").returncode == 3
    for options, script in (([], "sleep 1000"), ([], "kill -STOP $$"), (["--until-all-end"], "setsid sleep 1000 &")):
        ended = run(node, 1, "a", "-n", "--max-time", "200ms", *options, "--", "sh", "-c", script, start_new_session=True)
        assert ended.returncode == TIMED_OUT and "--max-time (200ms)" in ended.stderr
    report = json.loads(run(node, 1, "--json", "a", "--max-time", "1ms", "--", "sleep", "1000").stderr)
    assert (report["exit_code"], report["timed_out"], report["lost"]) == (TIMED_OUT, True, False)
    for wrong in ("0", "-1s", "soon"):
        assert run(node, 1, "a", f"--max-time={wrong}", "--", "true").returncode == USAGE


@pytest.mark.timed
def test_a_hung_job_is_killed_before_its_lock_is_released(node):
    with running(node, 1, "a", "--max-time", "100ms", "--", "sh", "-c", "setsid sleep 1000 & echo $!; wait",
                 before=["env", "--ignore-signal=TERM"]) as hung:
        worker = int(line(hung))
        with running(node, 1, "a", "--", "test", "!", "-e", f"/proc/{worker}") as successor:
            assert (hung.wait(h.DEADLINE), successor.wait(h.DEADLINE)) == (TIMED_OUT, 0)
