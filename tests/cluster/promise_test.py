"""Once liblock has said that a lock is valid until T, no conflicting lock is granted before T plus the margin, unless the
program gives the lock up (docs/internals/safety.md). The tests compare recorded promises with recorded grants, on real daemons.

Most tests run a second time, with the library of the last release."""

import os
import signal
import subprocess
import sys
import time

import pytest

import harness as h
from harness import check, wait_until
from promise_contests import NODES, TODAY, Contest, PromiseCluster, decide, library_path

from ringlock_nodes import OUTSIDE

pytestmark = pytest.mark.timed

# Where a lock must be kept, the lease leaves a busy machine time to recover. Where the test waits for its end, it is short.
LONG = {"lease_ms": 8000, "margin_ms": 800}
SHORT = {"lease_ms": 2500, "margin_ms": 500}

OPEN, CREATE = 0, 1  # enum lock_join_kind
PUBLISH_SECONDS = 0.1  # By then a daemon has begun to put a cached lock into the table.
STALLED_ACQUIRE = os.path.join(h.BUILD, "tests", "cluster", "stalled_acquire")
CLOCK_READINGS = 10  # More than the acquire of a lent lock makes.


@pytest.fixture(params=[[TODAY], [h.LAST_RELEASE]], ids=["current", "released"])
def libraries(request):
    for name in request.param:
        library_path(name)  # If it is missing, the test is skipped before it starts a cluster.
    return request.param


def contests_at(cluster, nodes, rival_node, name, libraries):
    """One for each library. Each holder has used its lock before, and does not hold it yet."""
    contests = [Contest(cluster, cluster.program(*nodes, library=library), cluster.program(rival_node), f"{name} {number}")
                for number, library in enumerate(libraries)]
    for contest in contests:
        cluster.warm_up(contest.holder, contest.name)
    return contests


def take(contests):
    """The first library takes its lock last, so that its cached lock is not yet in the table when the fault follows."""
    for contest in reversed(contests):
        contest.take()


def other_than(node):
    return next(other for other in reversed(NODES) if other != node)


# ---- A broken connection ----

def test_a_lock_behind_an_agent_outlives_the_connection(libraries):
    def reset_link(cluster, _):
        cluster.outside.reset_link()

    def restart_agent(cluster, _):
        cluster.outside.kill()
        cluster.outside.start()

    def stop_node(cluster, node):
        cluster.stop(node)

    with PromiseCluster(**LONG) as cluster:
        for fault in (reset_link, restart_agent, stop_node):
            cluster.await_agent()
            node = cluster.outside.linked_node()
            contests = contests_at(cluster, [OUTSIDE], other_than(node), fault.__name__, libraries)
            take(contests)
            fault(cluster, node)
            decide(contests, kept=True)


def test_a_lent_lock_outlives_an_orderly_stop(libraries):
    with PromiseCluster(**LONG) as cluster:
        contests = contests_at(cluster, [1, 2], 3, "stop", libraries)
        take(contests)
        cluster.stop(1)
        decide(contests, kept=True)


@pytest.mark.parametrize("seconds", [0, PUBLISH_SECONDS])
def test_the_promise_outlives_a_killed_daemon(seconds, libraries):
    """The daemon dies before it has told the other nodes of the cached lock, or before it knows that they have heard. The
    holder resumes its session at the next daemon."""
    with PromiseCluster(**SHORT) as cluster:
        contests = contests_at(cluster, [1, 2], 2, f"kill after {seconds} s", libraries)
        take(contests)
        cluster.pause(3)  # From now on, no command of node 1 becomes safe.
        time.sleep(seconds)
        cluster.kill(1)
        cluster.resume(3)
        decide(contests)


@pytest.mark.parametrize("node", [1, OUTSIDE])
def test_the_promise_outlives_a_forwarding_process(node):
    h.require_programs("socat")
    with PromiseCluster(**SHORT) as cluster:
        command = ["socat", "-d", "-d", f"UNIX-LISTEN:{cluster.socket('forwarded')}", f"UNIX-CONNECT:{cluster.socket(node)}"]
        with h.Daemon(command, cluster.path("socat.log")) as socat:
            socat.await_log("listening on")
            contests = contests_at(cluster, ["forwarded"], 2, "forwarded", [TODAY])
            take(contests)
            socat.stop(signal.SIGKILL)
            decide(contests)


def test_a_program_in_a_pid_namespace_is_not_taken_for_a_forwarded_one():
    """The daemon knows it by another process id. Its lock is free long before this lease ends."""
    h.require_root("for a pid namespace")
    h.require_namespaces("--pid", "--mount-proc")
    with PromiseCluster(lease_ms=4000 * h.DEADLINE, margin_ms=500) as cluster:
        command = ["unshare", "--pid", "--mount-proc", "--kill-child", h.LOCKCTL, "--socket", cluster.socket(1), "run", "job",
                   "--", "sh", "-c", "echo held; exec sleep infinity"]
        with h.Daemon(command, cluster.path("container.log")) as container:
            container.await_log("held")
            container.stop(signal.SIGKILL)
        cluster.program(2).acquire("job")


# ---- The margin ----

def test_the_margin_is_kept_when_the_agent_dies(libraries):
    with PromiseCluster(**SHORT) as cluster:
        contests = contests_at(cluster, [OUTSIDE], other_than(cluster.outside.linked_node()), "dead agent", libraries)
        take(contests)
        await_table(cluster, contests)
        cluster.outside.kill()
        decide(contests)


def test_the_margin_is_kept_when_the_agent_comes_back_at_the_deadline(libraries):
    """The library can reach its daemon again just when it has given the lock up for lost."""
    with PromiseCluster(**SHORT) as cluster:
        for number, library in enumerate(libraries):
            cluster.await_agent()
            contests = contests_at(cluster, [OUTSIDE], other_than(cluster.outside.linked_node()), f"slow agent {number}",
                                   [library])
            take(contests)
            await_table(cluster, contests)
            cluster.outside.agent.send_signal(signal.SIGSTOP)
            wait_until(lambda of=contests[0]: not of.is_held(), "the lock is lost")
            cluster.outside.agent.send_signal(signal.SIGCONT)
            decide(contests)


def await_table(cluster, contests):
    for contest in contests:
        wait_until(lambda of=contest: (cluster.ask(1, "show", of.name) or {}).get("holders"), "the lock is in the table")


# ---- Long leases and revocation ----

LONG_JOB = os.path.join(h.BUILD, "tests", "cluster", "long_job")


def test_a_long_lease_keeps_its_promise():
    """One holder is revoked, and the other one loses its daemon."""
    with PromiseCluster(**SHORT, lease_max_ms=5000) as cluster:
        contests = [Contest(cluster, cluster.program(node, lease_ms=5000), cluster.program(3), name)
                    for node, name in ((2, "revoked"), (1, "orphaned"))]
        take(contests)
        command = [h.LOCKCTL, "--socket", cluster.socket(3), "revoke", "revoked", "--token", str(contests[0].grant.token)]
        with h.Daemon(command, cluster.path("revoke.log")):
            cluster.kill(1)
            for contest in contests:
                contest.let_rival_ask()
            # Nobody releases, so each lock must last as long as its latest promise.
            wait_until(lambda: [contest.is_held() or not contest.rival_answer for contest in contests] == [False, False],
                       "each rival gets its lock")
        for contest in contests:
            contest.check_promise()


def long_job(cluster, node, seconds, lease):
    return h.run(LONG_JOB, str(seconds), str(lease), env={**os.environ, "LOCKD_SOCKET": cluster.socket(node)})


@pytest.mark.parametrize("node", [1, OUTSIDE])
def test_a_cpp_program_chooses_its_lease_and_learns_of_a_revocation(node):
    with PromiseCluster(**SHORT, lease_max_ms=4000) as cluster:
        assert long_job(cluster, node, 0, 1).stdout == "the lease is 2500 ms\nit is my turn\ndone\n"
        for lease, remedy in ((-1, "between 0 and 600000 ms"), (601, "between 0 and 600000 ms"), (5, "raise lease_max_ms")):
            refused = long_job(cluster, node, 0, lease)
            assert (refused.returncode, refused.stdout) == (1, "") and remedy in refused.stderr

        environment = {**os.environ, "LOCKD_SOCKET": cluster.socket(node)}
        with h.Daemon([LONG_JOB, "3600", "4"], cluster.path("job.log"), preferred=False, env=environment) as job:
            job.await_log("it is my turn")
            holders = wait_until(lambda: cluster.answer(2, "show", "jobs")["holders"], "the lock is in the table")
            h.call(h.LOCKCTL, "--socket", cluster.socket(2), "revoke", "jobs", "--token", str(holders[0]["token"]))
            assert job.wait(h.DEADLINE) == 1
            assert job.log().startswith("the lease is 4000 ms\nit is my turn\nthe lock was lost\nthe lock was revoked by ")


PYTHON_CLIENT = "import ringlock, sys; print(ringlock.Client(sys.argv[1], lease=float(sys.argv[2])).lease)"


def python_client(cluster, node, lease):
    environment = {**os.environ, "PYTHONPATH": os.path.join(h.ROOT, "liblock", "python"),
                   "RINGLOCK_LIBRARY": library_path(TODAY)}
    return h.run(sys.executable, "-c", PYTHON_CLIENT, cluster.socket(node), str(lease), env=environment)


def test_a_python_program_gets_at_least_the_lease_of_its_node():
    with PromiseCluster(**SHORT, lease_max_ms=4000, versions={3: h.released(h.LAST_RELEASE)}) as cluster:
        for node in (1, 3):
            assert [float(python_client(cluster, node, lease).stdout) for lease in (1, 3)] == [2.5, 3]


# ---- A forced leave ----

def leave_by_force(cluster, contests):
    """The holders use a lockspace that their node leaves by force. Their locks are in another lockspace."""
    admin = cluster.program(1)
    check(admin.call("lock_join_lockspace", b"scratch", CREATE, 0o666) == 0, "the lockspace is created")
    for contest in contests:
        check(contest.holder.call("lock_join_lockspace", b"scratch", OPEN, 0) == 0, "the lockspace is opened")
    take(contests)
    return admin.call("lock_leave_lockspace", b"scratch", 1)


def test_a_forced_leave_keeps_the_promises(libraries):
    with PromiseCluster(**SHORT) as cluster:
        contests = contests_at(cluster, [1], 2, "forced leave", libraries)
        error = leave_by_force(cluster, contests)
        check(error == 0, f"the node leaves: {error}")
        decide(contests)


# ---- Lent locks ----

def test_a_program_that_stalls_in_an_acquire_leaves_no_lock_behind():
    """Each program stands still at another place in the call, until its deadline is over but its session is not."""
    with PromiseCluster(lease_ms=3000, margin_ms=1000) as cluster:
        programs = {f"stall {reading}": subprocess.Popen([STALLED_ACQUIRE, cluster.socket(1), f"stall {reading}", str(reading)],
                                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                    for reading in range(1, CLOCK_READINGS + 1)}
        try:
            said = {name: program.stdout.readline().strip() for name, program in programs.items()}
            check(set(said.values()) == {"released"}, f"each program can use its lock again: {said}")
            check(cluster.ask(1, "status")["counters"]["rights_lent"] >= len(programs), "the locks were lent")
            rival = cluster.program(2)
            for name in programs:
                rival.acquire(name)
        finally:
            for program in programs.values():
                program.kill()
                program.communicate()
