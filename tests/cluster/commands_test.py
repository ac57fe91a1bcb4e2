"""What happens to commands under `lockctl run` (docs/reference/commands.md), against real daemons: all that they start is ended
before anybody else gets their lock, their daemons otherwise live on, signals find them, and cron is quiet."""

import contextlib
import ctypes
import json
import os
import signal
import subprocess
import sys
import time

import pytest

import harness as h
from agent_site import AgentSite
from harness import LOCKCTL, Cluster, check, wait_until
from lockctl_users import Terminal, is_running, line, run, running, waiters

LOST, OUTLIVED = 79, 80

# Prints which of the processes run whose numbers are in a file. A zombie does not.
WHO_LIVES = """
import sys
def lives(pid):
    try:
        return open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[0] not in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return False
print("alive", *[pid for pid in open(sys.argv[1]).read().split() if lives(pid)], flush=True)
"""

# The same for the processes that can still execute an instruction of their own. One that has received SIGKILL cannot,
# although on a busy machine it may take seconds to disappear. The numbers of the fields are those of proc(5).
WHO_CAN_ACT = """
import glob, sys
def can_act(thread):
    try:
        field = dict(enumerate(open(thread).read().rsplit(")", 1)[1].split(), 3))
    except (FileNotFoundError, ProcessLookupError):
        return False
    exiting, kill_pending, killed = int(field[9]) & 4, int(field[31]) & 1 << 8, field[52] == "9"
    return not (exiting or kill_pending or killed)
pids = open(sys.argv[1]).read().split()
print("alive", *[pid for pid in pids if any(map(can_act, glob.glob(f"/proc/{pid}/task/*/stat")))], flush=True)
"""

# Turns into a daemon as the books have it, writes its number, and does not want to end.
DAEMON = """
import os, signal, sys, time
if os.fork() == 0:
    os.setsid()
    if os.fork() != 0:
        os._exit(0)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    with open(sys.argv[1], "a") as file:
        file.write(f"{os.getpid()}\\n")
    time.sleep(1000)
"""


def numbers(path):
    """The whole lines of a file, which may not be there yet."""
    try:
        with open(path, encoding="ascii") as file:
            return [int(pid) for pid in file.read().rpartition("\n")[0].split()]
    except FileNotFoundError:
        return []


@contextlib.contextmanager
def noted(cluster, name="pids"):
    """A file for the numbers of processes. Those that still run are ended with the `with`."""
    path = cluster.path(name)
    try:
        yield path
    finally:
        for pid in numbers(path):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


def without_cgroups():
    """A command that runs another one where no cgroup of version 2 is to be seen."""
    script = "for d in $(awk '$3 == \"cgroup2\" {print $2}' /proc/mounts); do umount -l $d || exit; done; exec \"$@\""
    return ["unshare", "-m", "sh", "-c", script, "sh"]


def with_cgroups(cluster):
    """The same where there is one, mounted for this command alone."""
    folder = cluster.path("cgroup")
    os.makedirs(folder, exist_ok=True)
    return [*without_cgroups()[:-2], without_cgroups()[-2].replace("exec", f"mount -t cgroup2 none {folder} && exec"), "sh"]


WAYS = ("without_cgroups", "with_cgroups", "unchanged_mounts")


def command_for(cluster, name):
    """The words to put before lockctl so that it finds its command's processes in one of the WAYS."""
    if name == "unchanged_mounts":
        return []
    way = with_cgroups(cluster) if name == "with_cgroups" else without_cgroups()
    tried = h.run(*way, "true")
    if tried.returncode != 0:
        pytest.skip(f"this user cannot change the cgroup mounts ({tried.stderr.strip()}); run the test as root")
    groups = h.call(*way, LOCKCTL, "--socket", cluster.socket(1), "run", "tried", "--", "cat", "/proc/self/cgroup")
    check(("/lockctl-" in groups) == (name == "with_cgroups"), f"{name}: {groups}")
    return way


def lose(cluster, path, process, name="a"):
    """Kills the daemon of node 3. Returns the noted processes that can act under the next holder, and the exit code."""
    with running(cluster, 1, "--wait", "60s", name, "--", sys.executable, "-c", WHO_CAN_ACT, path) as other:
        wait_until(lambda: waiters(cluster, 1, name), "another waits")
        cluster.kill(3)
        alive = line(other).split()[1:]
        check(other.wait(timeout=h.DEADLINE) == 0, "the next holder ran")
    code = process.wait(timeout=h.DEADLINE)
    return [int(pid) for pid in alive], code


@pytest.mark.short
@pytest.mark.timed
@pytest.mark.parametrize("name", WAYS)
def test_all_that_it_started_ends_with_the_lock(cluster, name):
    way = command_for(cluster, name)
    with noted(cluster, name) as path:
        script = f"""
            note='echo $$ >> {path}; exec sleep 1000'
            sh -c "$note" &
            setsid sh -c "$note" &
            setsid sh -c "trap '' TERM; $note" &
            set -m; sh -c "$note" & set +m
            {sys.executable} -c '{DAEMON}' {path}
            wait"""
        count = 5
        if name != "unchanged_mounts":
            h.require_root("to start a process as another user")
            script = f"touch {path}; chmod 666 {path}; chmod 755 {cluster.parent} {cluster.folder}; " \
                     f"su nobody -s /bin/sh -c 'echo $$ >> {path}; sleep 1000' & {script}"
            count += 1
        with running(cluster, 3, "a", "--", "sh", "-c", script, before=way) as process:
            wait_until(lambda p=path, n=count: len(numbers(p)) == n, "all have started")
            check(all(map(is_running, numbers(path))), "all run")
            alive, code = lose(cluster, path, process)
            check(alive == [], f"{name}: the next has the lock, and {alive} of {numbers(path)} live")
            check(code == LOST, f"{name}: {code}")
            check("terminated in time" in process.stderr.read(), "it says so")


@pytest.mark.timed
@pytest.mark.parametrize("name", WAYS)
def test_hundreds_end_in_time(cluster, name):
    """In sessions of their own, and none of them wants to."""
    way = command_for(cluster, name)
    for on_lost in ("term", "kill"):
        with noted(cluster, f"{name}-{on_lost}") as path:
            many = f"""
import os, signal, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
for _ in range(300):
    if os.fork() == 0:
        os.setsid()
        with open("{path}", "a") as file:
            file.write(f"{{os.getpid()}}\\n")
        time.sleep(1000)
time.sleep(1000)"""
            with running(cluster, 3, "--on-lost", on_lost, "a", "--", sys.executable, "-c", many, before=way) as process:
                wait_until(lambda p=path: len(numbers(p)) == 300, "all have started")
                alive, code = lose(cluster, path, process)
                check((alive, code) == ([], LOST), f"{name}, {on_lost}: {len(alive)} can act, {code}")
                check(not any(map(is_running, numbers(path))), "lockctl exits last")
        cluster.start(3)


@pytest.mark.timed
def test_threads_hide_no_process(cluster):
    """The main thread has exited, so the process looks like a zombie. Another thread has started a child."""
    program = """
import ctypes, os, subprocess, sys, threading, time
def work():
    child = subprocess.Popen(["sleep", "1000"], start_new_session=True)
    with open(sys.argv[1], "a") as file:
        print(os.getpid(), child.pid, file=file)
    time.sleep(1000)
threading.Thread(target=work).start()
ctypes.CDLL(None).pthread_exit(None)"""
    with noted(cluster) as path:
        with running(cluster, 3, "a", "--", "setsid", "--fork", "--wait", sys.executable, "-c", program, path,
                     before=command_for(cluster, "without_cgroups")) as process:
            wait_until(lambda: numbers(path) and state(numbers(path)[0]) == "Z", "the main thread has exited")
            assert lose(cluster, path, process) == ([], LOST)


@pytest.mark.timed
def test_a_killed_process_that_is_slow_to_exit_is_no_survivor(cluster):
    """A tracer holds the process at the start of its exit, as a lack of processor time would."""
    ptrace, seize, detach, trace_exit = ctypes.CDLL(None).ptrace, 0x4206, 17, 0x40
    with running(cluster, 3, "--on-lost", "kill", "a", "--", "sh", "-c", "echo $$; read x") as process:
        pid = int(line(process))
        if ptrace(seize, pid, None, ctypes.c_void_p(trace_exit)) != 0:
            raise h.Unavailable("this user may not use ptrace")
        try:
            cluster.kill(3)
            os.waitpid(pid, 0)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(1.5)  # lockctl reports a process that it cannot kill after a second.
        finally:
            ptrace(detach, pid, None, None)
        assert process.wait(h.DEADLINE) == LOST


@pytest.mark.timed
@pytest.mark.parametrize("name", WAYS)
def test_whoever_of_us_is_killed_or_stopped(cluster, name):
    """The daemon that the command has started is dead before the next has the lock."""
    way = command_for(cluster, name)
    for number, whom in ((signal.SIGKILL, "lockctl"), (signal.SIGKILL, "guard"), (signal.SIGSTOP, "lockctl")):
        with noted(cluster, f"{name}-{whom}-{number}") as path:
            script = f"{sys.executable} -c '{DAEMON}' {path}; sleep 1000"
            with running(cluster, 3, "a", "--", "sh", "-c", script, before=way) as process:
                wait_until(lambda p=path: numbers(p), "the daemon runs")
                os.kill(process.pid if whom == "lockctl" else below(process.pid)[0], number)
                after = run(cluster, 1, "--wait", "60s", "a", "--", sys.executable, "-c", WHO_LIVES, path)
                check(after.stdout == "alive\n", f"{name}: {whom} {number}: {after}")


@pytest.mark.timed
def test_an_interactive_shell_takes_its_jobs_along(cluster):
    with Terminal({"LOCKD_SOCKET": cluster.socket(3), "L": LOCKCTL}) as terminal:
        with noted(cluster) as path:
            terminal.type(f"$L run a -- bash --norc -i\nsleep 1000 &\necho $! >> {path}; echo r''uns\n")
            terminal.read_until("runs\r\n")
            with running(cluster, 1, "--wait", "60s", "a", "--", sys.executable, "-c", WHO_LIVES, path) as other:
                wait_until(lambda: waiters(cluster, 1, "a"), "another waits")
                cluster.kill(3)
                check(line(other) == "alive", "its background job is dead")
            terminal.read_until("terminated in time")
            terminal.type("echo co''de-$?\n")  # The terminal is the first shell's again.
            terminal.read_until("code-79")


@pytest.mark.timed
def test_who_can_not_be_ended_is_named():
    """Without root's rights, what became another user's process can not be killed."""
    h.require_root("to be somebody who may change to another user only")
    with Cluster(3) as cluster:
        cluster.open_to_users()
        somebody = ["setpriv", "--reuid", "12345", "--regid", "0", "--clear-groups", "--inh-caps", "+setuid",
                    "--ambient-caps", "+setuid", "--bounding-set", "-all,+setuid"]
        other = "setpriv --reuid 12346 --inh-caps -all --ambient-caps -all sh -c 'echo $$; exec sleep 1001'"
        for options in ([], ["--json"]):
            with running(cluster, 3, *options, "a", "--", "sh", "-c", f"{other} & wait", before=somebody) as process:
                pid = int(line(process))
                try:
                    cluster.kill(3)
                    check(process.wait(timeout=h.DEADLINE) == OUTLIVED, f"80: {process.returncode}")
                    said = process.stderr.readline()  # Not to the end: the survivor has it too.
                    if options:
                        report = json.loads(said)
                        check(report["still_running"] == [pid] and report["exit_code"] == OUTLIVED, said)
                    else:
                        check(f"{pid} (sleep 1001)" in said and "in time" not in said, said)
                finally:
                    os.kill(pid, signal.SIGKILL)
            cluster.start(3)


@pytest.mark.timed
@pytest.mark.parametrize("name", ["without_cgroups", "with_cgroups"])  # Only these have a private /proc to unmount.
@pytest.mark.no_sanitizer("needs /proc")
def test_what_is_hidden_is_ended_by_the_cgroup_or_told(cluster, name):
    """The command takes /proc away, so that nobody finds what it has started."""
    way = command_for(cluster, name)
    with noted(cluster, name) as path:
        script = f"{sys.executable} -c '{DAEMON}' {path}; umount -l /proc && sleep 1000"
        with running(cluster, 3, "a", "--", "sh", "-c", script, before=way) as process:
            first = os.path.join(f"/proc/{process.pid}/root", "proc/1")
            wait_until(lambda p=path, f=first: numbers(p) and not os.path.exists(f), "hidden")
            alive, code = lose(cluster, path, process)
            ended = name == "with_cgroups"
            check((alive == [], code) == (ended, LOST if ended else OUTLIVED), f"{name}: {alive} {code}")


def below(pid):
    """The children of a process that has one thread."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
        return [int(child) for child in file.read().split()]


def is_in_cgroup_of_lockctl(pid):
    with open(f"/proc/{pid}/cgroup", encoding="ascii") as file:
        return "/lockctl-" in file.read()


@pytest.mark.parametrize("name", WAYS)
def test_the_daemons_that_it_leaves_behind_live_on(start_cluster, name):
    cluster = start_cluster(1)
    way = command_for(cluster, name)
    with noted(cluster, name) as path:
        script = f"{sys.executable} -c '{DAEMON}' {path}; setsid sleep 1000 & echo $! >> {path}; exit 3"
        # So that lockctl is there for longer than its command.
        options = ["-n", "--hold-at-least", "1h"]
        with running(cluster, 1, *options, "a", "--", "sh", "-c", script, before=way) as process:
            wait_until(lambda p=path: len(numbers(p)) == 2 and not below(process.pid), "they are not lockctl's")
            wait_until(lambda p=path: not any(map(is_in_cgroup_of_lockctl, numbers(p))), "they are where lockctl is")
            process.terminate()
            process.wait(timeout=h.DEADLINE)
            check(all(map(is_running, numbers(path))), f"{name}: they live on")


@pytest.mark.short
def test_the_lock_is_held_until_all_end(start_cluster):
    cluster = start_cluster(1)
    with noted(cluster) as path:
        script = f"{sys.executable} -c '{DAEMON}' {path}; exit 3"
        for by_signal in (False, True):
            with running(cluster, 1, "--until-all-end", "a", "--", "sh", "-c", script) as process:
                wait_until(lambda: any(map(is_running, numbers(path))), "the daemon runs")
                pid = numbers(path)[-1]
                wait_until(lambda: below(below(process.pid)[0]) == [pid], "the command has ended")
                check(run(cluster, 1, "-n", "a", "--", "true").returncode == 75, "its lock is held")
                if by_signal:  # Any but SIGTERM, which it ignores.
                    process.send_signal(signal.SIGUSR1)
                else:
                    os.kill(pid, signal.SIGKILL)
                check(process.wait(timeout=h.DEADLINE) == 3, "the command's own exit code")
                check(not is_running(pid), "the daemon has ended")
            check(run(cluster, 1, "-n", "a", "--", "true").returncode == 0, "the lock is free")


# ---- Interrupted jobs ----

# Writes its pid, reports each SIGTERM, and works until its input ends.
WORKER = """
import os, signal, sys
signal.signal(signal.SIGTERM, lambda *_: os.write(1, b"terminating\\n"))
signal.signal(signal.SIGHUP, signal.SIG_IGN)
with open(sys.argv[1], "a") as file:
    print(os.getpid(), file=file)
sys.stdin.read()
"""


@pytest.fixture(params=["run", "elect", "agent"])
def job(request, start_cluster):
    """Starts a shell that waits for a worker. The lease outlasts the test, so only lockctl can free the lock."""
    class Job:
        site = start_cluster(kind=AgentSite)
        path = site.path("pids")

        def start(self, before_shell=(), before_worker=()):
            verb = ["elect", "--value", "me"] if request.param == "elect" else ["run"]
            command = [LOCKCTL, "--socket", self.site.outside if self.agent else self.site.socket(3), *verb, "a", "--",
                       *before_shell, "sh", "-c", '"$@"; true', "sh", *before_worker, sys.executable, "-c", WORKER, self.path]
            earlier = len(numbers(self.path))
            self.process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                                text=True, start_new_session=True))
            stack.callback(self.process.kill)
            self.worker, = wait_until(lambda: numbers(self.path)[earlier:], "the worker runs")
            self.guard = below(self.process.pid)[-1]
            self.shell, = below(self.guard)

        def reconnect(self):
            if self.agent:
                self.agent.stop(signal.SIGTERM)
                stack.enter_context(self.site.agent())
            else:
                self.site.stop(3)
                self.site.start(3)
            wait_until(lambda: any(self.site.counter(node, "sessions_resumed") for node in self.site.nodes), "lockctl resumes")

        def check_held(self):
            assert run(self.site, 1, "--wait", "300ms", "a", "--", "true").returncode == 75

        def check_ends_before_next_holder(self):
            assert run(self.site, 1, "a", "--", sys.executable, "-c", WHO_LIVES, self.path).stdout == "alive\n"

    with noted(Job.site), contextlib.ExitStack() as stack:
        Job.agent = stack.enter_context(Job.site.agent()) if request.param == "agent" else None
        yield Job()


def suspend(*pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
        wait_until(lambda p=pid: state(p) == "T", "it is stopped")


@pytest.mark.timed
def test_a_job_dies_when_lockctl_and_its_guard_are_both_killed(job):
    for wrapper in ([], ["timeout", "1000"]):
        job.start(before_shell=wrapper)
        with open(f"/proc/{job.guard}/cmdline", encoding="ascii") as file:
            title = file.read().rstrip("\0")
        suspend(job.process.pid)
        os.kill(job.guard, signal.SIGKILL)
        job.process.kill()
        job.check_ends_before_next_holder()
        assert title == "lock-guard"


@pytest.mark.timed
def test_a_slow_guard_keeps_the_lock_after_a_reconnect(job):
    job.start()
    job.reconnect()
    suspend(job.process.pid)
    # SIGSTOP would not do, because the kernel continues a stopped process group that becomes orphaned.
    ptrace, seize, interrupt, detach = ctypes.CDLL(None).ptrace, 0x4206, 0x4207, 17
    if ptrace(seize, job.guard, None, None) != 0:
        raise h.Unavailable("this user may not use ptrace")
    try:
        ptrace(interrupt, job.guard, None, None)
        os.waitpid(job.guard, 0)
        job.process.kill()
        job.check_held()
    finally:
        ptrace(detach, job.guard, None, None)
    job.check_ends_before_next_holder()


@pytest.mark.timed
def test_an_interrupted_job_keeps_the_lock_until_its_worker_exits(job):
    for whom, number, wrapper in (("lockctl", signal.SIGTERM, []), ("lockctl", signal.SIGTERM, ["setsid"]),
                                  ("lockctl", signal.SIGHUP, []), ("shell", signal.SIGKILL, []), ("shell", signal.SIGUSR1, [])):
        job.start(before_worker=wrapper)
        os.kill(job.process.pid if whom == "lockctl" else job.shell, number)
        wait_until(lambda: not is_running(job.shell), "the shell has exited")
        job.check_held()
        assert line(job.process) == "terminating"
        job.process.stdin.close()
        assert (job.process.wait(h.DEADLINE), job.process.stdout.read()) == (128 + number, "")


@pytest.mark.timed
@pytest.mark.parametrize("job", ["run"], indirect=True)
def test_the_worker_of_an_interrupted_job_is_killed_in_the_end(job):
    job.start()
    job.process.terminate()
    job.check_ends_before_next_holder()
    assert job.process.wait(h.DEADLINE) == 128 + signal.SIGTERM


# ---- Signals ----

# Writes the number of each signal that comes, how it was sent, and its value if it has one.
RECORDER = """
import ctypes, signal, sys
signals = signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
print("up", flush=True)
buffer = (ctypes.c_int * 32)()
mask = (ctypes.c_ulong * 16)(2 ** 64 - 1)
while True:
    number = ctypes.CDLL(None).sigwaitinfo(mask, buffer)
    queued = buffer[2] == -1
    print(number, buffer[4] if queued else "", buffer[6] if queued else "", flush=True)
    if number == signal.SIGTERM:
        sys.exit(5)
"""

IGNORED = {signal.SIGCHLD, signal.SIGCONT, signal.SIGURG, signal.SIGWINCH}
STOPS = {signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU}


def state(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        return file.read().rsplit(")", 1)[1].split()[0]


@pytest.mark.timed
def test_signals_do_what_they_would_do_by_way_of_env(start_cluster):
    cluster = start_cluster(1)
    under_lock = [LOCKCTL, "--socket", cluster.socket(1), "run", "a", "--"]
    sleeper = ["sh", "-c", "echo $$; exec sleep 1000"]
    for number in sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}):
        # In a session of its own there is no shell that could continue a stopped job: the system does not stop it.
        for alone in (False, True) if number in STOPS else (False,):
            results = []
            for way in (["env"], under_lock):
                apart = {"start_new_session": True} if alone else {"preexec_fn": os.setpgrp}
                with subprocess.Popen([*way, *sleeper], stdout=subprocess.PIPE, text=True, **apart) as process:
                    try:
                        pid = int(line(process))
                        process.send_signal(number)
                        if number in STOPS and not alone:
                            wait_until(lambda p=pid: state(p) == "T", f"{number!r} stops the command")
                            wait_until(lambda p=process: state(p.pid) == "T", f"{number!r}: whoever waits sees that")
                            process.send_signal(signal.SIGCONT)
                            wait_until(lambda p=pid: state(p) == "S", f"{number!r}: it goes on")
                        if number in IGNORED | STOPS:
                            process.terminate()
                        code = process.wait(timeout=h.DEADLINE)
                        results.append(128 - code if code < 0 else code)
                    finally:
                        process.kill()
            ended_by = signal.SIGTERM if number in IGNORED | STOPS else number
            # ^C ends who waits for the command, too, if that has a terminal.
            check(results == [128 + ended_by] * 2, f"{number!r}, alone: {alone}: {results}")


@pytest.mark.timed
def test_signals_are_not_lost_nor_changed(start_cluster):
    cluster = start_cluster(1)
    with running(cluster, 1, "a", "--", sys.executable, "-c", RECORDER) as process:
        check(line(process) == "up", "it runs")
        for number in sorted(signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM}):
            process.send_signal(number)
            # A stop that no shell could end is taken back at once.
            check(line(process).split() == [str(int(number))], f"{number!r} comes")
        libc = ctypes.CDLL(None, use_errno=True)
        for value in (7, 8, 9):
            check(libc.sigqueue(process.pid, signal.SIGRTMIN + 3, ctypes.c_void_p(value)) == 0, "it is queued")
        for value in (7, 8, 9):
            check(line(process) == f"{signal.SIGRTMIN + 3} {os.getpid()} {value}".replace(" ", " "), f"{value} comes in its turn")
        process.terminate()
        check(process.wait(timeout=h.DEADLINE) == 5, "its own exit code")


@pytest.mark.timed
def test_an_ignored_signal_is_the_commands_affair(start_cluster):
    """As after nohup: the command may handle it all the same."""
    cluster = start_cluster(1)
    ignoring = {"preexec_fn": lambda: [signal.signal(number, signal.SIG_IGN) for number in (signal.SIGHUP, signal.SIGCHLD)]}
    with running(cluster, 1, "a", "--", sys.executable, "-c", RECORDER, **ignoring) as process:
        check(line(process) == "up", "it runs")
        process.send_signal(signal.SIGHUP)
        check(line(process).split() == ["1"], "it comes")
        process.terminate()
        check(process.wait(timeout=h.DEADLINE) == 5, "how it ended is heard, though children are ignored")
    with running(cluster, 1, "a", "--", "grep", "SigIgn", "/proc/self/status", **ignoring) as process:
        ignored = int(line(process).split()[1], 16)
        check(ignored & 1 and ignored >> (signal.SIGCHLD - 1) & 1, "the command ignores what we did")


@pytest.mark.timed
def test_a_key_sends_its_signal_once(start_cluster):
    cluster = start_cluster(1)
    with Terminal({"LOCKD_SOCKET": cluster.socket(1), "L": LOCKCTL}) as terminal:
        recorder = cluster.path("recorder.py")
        with open(recorder, "w", encoding="ascii") as file:
            file.write(RECORDER)
        # The terminal is the command's own; in a pipeline it is everybody's.
        for pipe in ("", " | (trap '' INT; cat)"):
            terminal.type(f"$L run a -- {sys.executable} {recorder}{pipe}\n")
            terminal.read_until("up\r\n")
            terminal.type("\x03")
            terminal.read_until("2")
            holders = json.loads(cluster.lockctl(1, "--json", "show", "a").stdout)["holders"]
            os.kill(holders[0]["pid"], signal.SIGTERM)
            between = terminal.read_until("15")
            check(not any(letter.isdigit() for letter in between), f"nothing between: {between!r}")
            terminal.read_until("$ ")


# ---- Cron ----

@pytest.mark.timed
def test_quiet_says_nothing_but_errors():
    with Cluster(1) as cluster:
        with h.holder(cluster, 1, "busy"):
            ended = run(cluster, 1, "--quiet", "-n", "busy", "--", "true")
            check((ended.returncode, ended.stderr) == (75, ""), f"{ended}")
            ended = run(cluster, 1, "--quiet", "-E", "0", "--wait", "100ms", "busy", "--", "true")
            check((ended.returncode, ended.stderr) == (0, ""), f"{ended}")
            with Terminal({"LOCKD_SOCKET": cluster.socket(1), "L": LOCKCTL}) as terminal:
                for option, waits in (("", True), ("--quiet", False)):
                    terminal.type(f"$L run {option} --wait 1500ms busy -- true; echo co''de-$?\n")
                    said = terminal.read_until("code-75")
                    check(("waiting" in said, "held by" in said) == (waits, waits), said)
        ended = run(cluster, 1, "--quiet", "free", "--", "sh", "-c", "echo out; echo error >&2")
        check((ended.returncode, ended.stdout, ended.stderr) == (0, "out\n", "error\n"), f"{ended}")
        ended = run(cluster, 1, "--quiet", "free", "--", "no-such-command")
        check(ended.returncode == 127 and "no-such-command" in ended.stderr, f"{ended}")
    ended = h.run(LOCKCTL, "--socket", "/nonexistent/socket", "run", "--quiet", "-n", "a", "--", "true")
    check(ended.returncode == 69 and "/nonexistent/socket" in ended.stderr, f"{ended}")


@pytest.mark.timed
def test_a_short_job_that_all_start_together_runs_once(cluster):
    with noted(cluster, "ran") as path:
        command = ["-n", "--hold-at-least", "3s", "job", "--", "sh", "-c", f"echo $$ >> {path}; exit 4"]
        with contextlib.ExitStack() as all_of_them:
            jobs = [all_of_them.enter_context(running(cluster, node, *command)) for node in (1, 2, 3)]
            wait_until(lambda: numbers(path), "one has run")
            ended = time.monotonic()
            late = run(cluster, 1, *command)
            codes = sorted(job.wait(timeout=h.DEADLINE) for job in jobs)
            check((codes, late.returncode, len(numbers(path))) == ([4, 75, 75], 75, 1), f"{codes} {late} {numbers(path)}")
            check(time.monotonic() - ended > 2, "it was held meanwhile")
        check(run(cluster, 2, *command[:2], "1ms", *command[3:]).returncode == 4, "then it is free")


def test_who_holds_on_can_be_ended(start_cluster):
    cluster = start_cluster(1)
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        with running(cluster, 1, "-n", "--hold-at-least", "1h", number.name, "--", "echo", "ran") as process:
            check(line(process) == "ran", "it runs")
            wait_until(lambda p=process: not below(p.pid), "the command has ended")
            check(run(cluster, 1, "-n", number.name, "--", "true").returncode == 75, "the lock is held")
            process.send_signal(number)
            check(process.wait(timeout=h.DEADLINE) == -number, f"it dies of {number!r}")
        is_free = run(cluster, 1, "-n", number.name, "--", "true").returncode == 0
        check(is_free == (number in (signal.SIGINT, signal.SIGQUIT)), "only the keyboard ends the hold")
    # Who ends the command does not mean to wait.
    with running(cluster, 1, "-n", "--hold-at-least", "1h", "a", "--", "sh", "-c", "echo up; exec sleep 1000") as process:
        check(line(process) == "up", "it runs")
        process.terminate()
        check(process.wait(timeout=h.DEADLINE) == 128 + signal.SIGTERM, "it ends with its command")
