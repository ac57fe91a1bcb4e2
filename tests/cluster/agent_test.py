"""Programs of a machine that is no node use the locks of a cluster through lockd-agent: three daemons, an agent, and what
becomes of locks when one of them dies, also while programs on all machines work under one lock."""

import contextlib
import json
import os
import signal
import struct
import subprocess
import sys

import pytest

import client_protocol as wire
import harness as h
from agent_site import NAME, NODES, AgentSite, read
from harness import LOCKCTL, check, wait_until


class Holder:
    """lockctl run, whose command says its token and goes on until it is told to end."""

    def __init__(self, path, name):
        self.process = subprocess.Popen([LOCKCTL, "--socket", path, "run", name, "--", "sh", "-c",
                                         "echo $LOCK_TOKEN $$; cat"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        self.token, self.command = map(int, self.process.stdout.readline().split())
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        for stream in (self.process.stdin, self.process.stdout, self.process.stderr):
            stream.close()

    def end(self):
        """Its exit code: 79 if the lock was ever lost."""
        self.process.stdin.close()
        return self.process.wait(timeout=h.DEADLINE)


@pytest.mark.short
def test_programs_work_unchanged():
    with AgentSite() as site, site.agent():
        check(site.succeed("run", "job", "--", "echo", "done") == "done\n", "a command runs under a lock")
        token = int(site.succeed("lock", "precious", "--follow", str(os.getpid())))
        (held, command), = site.held(1, "precious")
        check(held == token and command.startswith(f"{NAME}: "), f"a node knows who holds it: {command}")
        check("precious" in site.succeed("ls"), "it is listed")
        busy = site.lockctl(2, "run", "precious", "-n", "--", "true")
        check(busy.returncode == 75, f"it is busy for others: {busy}")
        site.succeed("unlock", "precious")
        check(site.held(1, "precious") == [], "it is free")
        status = json.loads(site.succeed("--json", "status"))
        check(status["counters"]["agents"] == 1 and status["counters"]["agent_clients"] >= 1, f"{status['counters']}")
        check(status["node"] == site.where(), "the status is that of the node")
        check(status["agent"] and not site.status(1)["agent"], "but it says that this is an agent")
        check("this machine is an agent" in site.succeed("status"), "to people too")

        reader = subprocess.Popen([LOCKCTL, "--json", "--socket", site.outside, "evs", "join", "chat"],
                                  stdout=subprocess.PIPE, text=True)
        try:
            check('"configuration"' in reader.stdout.readline(), "a configuration comes first")
            check(site.lockctl(3, "evs", "send", "chat", "-m", "from a node").returncode == 0, "a node sends")
            while "from a node" not in reader.stdout.readline():
                pass
            site.succeed("evs", "send", "chat", "-m", "from outside")
            while "from outside" not in reader.stdout.readline():
                pass
        finally:
            reader.kill()
            reader.communicate()


@pytest.mark.short
@pytest.mark.timed
def test_a_lock_outlives_the_node_of_the_agent():
    with AgentSite(20_000) as site, site.agent(), Holder(site.outside, "precious") as holder:
        first = site.where()
        site.kill(first)
        wait_until(lambda: site.where() is not None, "the agent is at another node")
        second = site.where()
        check(second != first, "another one")
        check(site.counter(second, "agent_handshakes_resumed") > 0, "which knows the session ticket of the first")
        wait_until(lambda: site.status(second)["counters"]["sessions_resumed"] > 0, "the session goes on there")
        (token, _), = site.held(second, "precious")
        check(token == holder.token, "with the same token")
        check(site.succeed("run", "other", "--", "echo", "done") == "done\n", "and others work as before")
        check(holder.end() == 0, "nobody has heard of a loss")


@pytest.mark.timed
def test_a_lock_outlives_a_node_that_stands_still():
    """Nothing ends the connection: the agent has to notice by itself, while its clients still have time."""
    with AgentSite(30_000) as site, site.agent(), Holder(site.outside, "precious") as holder:
        first = site.where()
        others = [node for node in NODES if node != first]
        os.kill(site.pid(first), signal.SIGSTOP)
        try:
            wait_until(lambda: any(site.status(node)["counters"]["sessions_resumed"] for node in others),
                       "the session goes on at another node")
            (token, _), = site.held(others[0], "precious")
            check(token == holder.token, "with the same token")
        finally:
            os.kill(site.pid(first), signal.SIGCONT)
        site.check_well()
        check(holder.end() == 0, "nobody has heard of a loss")


@pytest.mark.timed
def test_a_lock_outlives_the_agent():
    with AgentSite(60_000) as site:
        with site.agent() as agent:
            holder = Holder(site.outside, "precious")
            with holder:
                before = site.where()
                agent.kill()
                agent.wait()
                wait_until(lambda: site.where() is None, "the node knows that the agent has gone")
                (token, _), = site.held(before, "precious")
                check(token == holder.token, "its client has the lock all the same")
                with site.agent():
                    wait_until(lambda: any(site.status(node)["counters"]["sessions_resumed"] for node in NODES),
                               "the session goes on")
                    (token, _), = site.held(1, "precious")
                    check(token == holder.token, "with the same token")
                    check(holder.end() == 0, "nobody has heard of a loss")


@pytest.mark.timed
def test_nobody_gets_the_lock_of_a_client_without_an_agent_too_early():
    with AgentSite(6_000) as site, site.agent() as agent, Holder(site.outside, "precious") as holder:
        agent.kill()
        agent.wait()
        # Its command has ended before another one begins.
        script = f"kill -0 {holder.command} 2>/dev/null && echo both || echo alone"
        other = site.lockctl(2, "run", "precious", "--", "sh", "-c", script)
        check(other.stdout == "alone\n", f"one holder at a time: {other}")
        check(holder.process.wait(timeout=h.DEADLINE) == 79, "the first one knows that it has lost the lock")


def test_the_lock_of_a_client_that_dies_is_free_at_once():
    with AgentSite() as site, site.agent():
        with wire.Connection(site.outside) as client:
            client.send(wire.hello(wire.OPEN))
            client.read_until(wire.WELCOME)
            client.send(wire.acquire(1, b"precious"))
            check(client.read_reply()[1] == wire.GRANTED, "granted")
            check(len(site.held(1, "precious")) == 1, "held")
        check(site.lockctl(2, "run", "precious", "--", "echo", "next").stdout == "next\n", "the next one gets it")


def test_one_that_does_not_read_holds_up_no_other():
    with AgentSite() as site, site.agent():
        with wire.Connection(site.outside) as idle:
            idle.send(wire.hello(wire.QUERY))
            idle.read_until(wire.WELCOME)
            idle.send(b"".join(wire.frame(wire.STATUS, struct.pack("<I", n)) for n in range(1000)))
            wait_until(lambda: site.status(site.where())["counters"]["clients_slow"] == 1, "the node gives it up")
            check(site.succeed("run", "job", "--", "echo", "done") == "done\n", "others go on")


def test_an_agent_is_refused_and_let_in_again():
    with AgentSite() as site, site.agent(), Holder(site.outside, "precious") as holder:
        def refuse(names):
            for node in NODES:
                site.configure(node, {"agents": {"refuse": names}})
                os.kill(site.pid(node), signal.SIGHUP)

        refuse([NAME])
        wait_until(lambda: f"refuse lists {NAME}" in read(site.path("agent.log")), "the agent hears why")
        wait_until(lambda: site.where() is None, "it is out")
        check(site.held(1, "precious")[0][0] == holder.token, "the lock waits for its deadline")
        refuse([])
        wait_until(lambda: site.where() is not None, "it is in again")
        check(holder.end() == 0, "and its client goes on")


def test_rules_know_programs_by_their_agent():
    """A rule for a user of the nodes is none for who claims to be him elsewhere."""
    with AgentSite() as site, site.agent():
        user = os.geteuid()
        for who, name in (("agent:db7", "agent/*"), (f"user:{user}@db7", "user/*"), (f"user:{user + 1}@db7", "*")):
            changed = site.lockctl(1, "rules", "add", "deny", who, "lock", name, "--wait", "100s")
            check(changed.returncode == 0, f"{changed}")
        for number, name in ((1, "agent/a"), (2, "user/a")):
            wait_until(lambda n=number, a=name: f"rule {n} denies it" in site.ask_outside("run", a, "--", "true").stderr,
                       f"{name} is denied")
        site.succeed("run", "other", "--", "true")


@pytest.mark.timed
def test_without_a_cluster_a_program_hears_why():
    with AgentSite(2_000) as site:
        for node in NODES:
            site.kill(node)
        agent = site.start_agent()
        try:
            wait_until(lambda: os.path.exists(site.outside), "the agent listens")
            answer = site.ask_outside("status")
            check(answer.returncode == 69 and "cannot reach any node" in answer.stderr, f"{answer}")
        finally:
            agent.kill()
            agent.wait()


# ---- Workers ----

COUNTS = 12  # Of each worker.

# Each line of the file has a number, the token, and who wrote it. One append is one write.
SHELL = """
counted=0
while [ $counted -lt $COUNTS ]; do
  $LOCKCTL run counter --quiet --on-lost kill -- \
    sh -c 'last=$(tail -n 1 "$FILE" | cut -d " " -f 1); echo "$((last + 1)) $LOCK_TOKEN $WORKER" >> "$FILE"' &&
    counted=$((counted + 1))
done
"""

PYTHON = """
import os
import ringlock

counted, number = 0, os.environ["COUNTS"]
while counted < int(number):
    try:
        with ringlock.lock("counter", timeout=5) as held, open(os.environ["FILE"], "r+", encoding="ascii") as file:
            last = int(file.readlines()[-1].split()[0])
            if held.is_held():
                file.write(f"{last + 1} {held.token} {os.environ['WORKER']}\\n")
                file.flush()
                counted += 1
    except (ringlock.LockError, TimeoutError):
        pass  # Lost, or nobody to ask for now.
"""


@contextlib.contextmanager
def workers(site, file):
    """Twelve shells and Python programs count in one file under one lock: on nodes, and four of them by the agent."""
    running = []
    try:
        for number in range(12):
            path = site.outside if number % 3 == 2 else site.socket(NODES[number % 3])
            program = [sys.executable, "-c", PYTHON] if number % 2 else ["sh", "-c", SHELL]
            environment = {**os.environ, "LOCKD_SOCKET": path, "WORKER": str(number), "FILE": file, "COUNTS": str(COUNTS),
                           "LOCKCTL": LOCKCTL, "PYTHONPATH": os.path.join(h.ROOT, "liblock", "python"),
                           "RINGLOCK_LIBRARY": os.path.join(h.BUILD, "liblock", "liblock.so")}
            running.append(subprocess.Popen(program, env=environment, start_new_session=True))
        yield running
    finally:
        for worker in running:
            worker.kill()
            worker.wait()


@pytest.mark.timed
@pytest.mark.workers
def test_nothing_is_counted_twice():
    """No number is lost or used twice, and the tokens of the lock only grow."""
    with AgentSite(lease_ms=2000) as site, contextlib.ExitStack() as agents:
        file = site.path("counter")
        with open(file, "w", encoding="ascii") as begin:
            begin.write("0 0 nobody\n")
        agent = agents.enter_context(site.agent())
        with workers(site, file) as running:
            for turn in range(3):
                seen = len(read(file).splitlines())
                wait_until(lambda n=seen: len(read(file).splitlines()) >= n + 5, "they count")
                node = NODES[turn]
                site.kill(node)
                agent.kill()
                agent.wait()
                site.start(node)
                agent = agents.enter_context(site.agent())
            for worker in running:
                wait_until(lambda one=worker: one.poll() is not None, "all have counted")
                check(worker.returncode == 0, f"a worker ended with {worker.returncode}")
        lines = [[int(word) for word in line.split()] for line in read(file).splitlines()[1:]]
        check([number for number, _, _ in lines] == list(range(1, len(lines) + 1)), f"each number once: {lines}")
        tokens = [token for _, token, _ in lines]
        check(all(before < after for before, after in zip(tokens, tokens[1:])), f"tokens grow: {tokens}")
        for worker in range(12):
            counted = sum(1 for _, _, by in lines if by == worker)
            check(counted >= COUNTS, f"worker {worker} has counted {counted} times, and knows of {COUNTS}")


def test_instances_of_one_agent_spread_over_the_nodes_and_are_named_in_their_locks():
    def environment(instance):
        return {**os.environ, "LOCKD_AGENT_INSTANCE": instance}

    with AgentSite() as site, contextlib.ExitStack() as stack:
        refused = h.run(h.AGENT, "--check-config", site.path("agent.toml"), env=environment("web: 0"))
        assert refused.returncode == 78 and "LOCKD_AGENT_INSTANCE" in refused.stderr
        value = "v" * 64
        for number, instance in enumerate([*(f"web-{n}" for n in range(8)), "long" * 60 + "-8"]):
            pod = f"pod{number}"
            agent = h.Daemon([h.AGENT, "--config", site.write_agent(pod, NAME)], site.path(f"{pod}.log"),
                             env=environment(instance))
            stack.enter_context(agent).await_log("connected to a node")
            elect = [LOCKCTL, "--socket", site.path(f"{pod}.sock"), "elect", pod, "--value", value, "--", "sleep", "infinity"]
            with h.Daemon(elect, site.path("elect.log")) as leader:
                [(_, command)] = leader.wait_until(lambda: site.held(1, pod), "the candidate leads")
                assert command == f"{NAME}/{instance[-60:]}: {value}"
                assert site.lockctl(1, "leader", pod).stdout.split()[0] == value
        assert all(site.status(node)["counters"]["agents"] for node in NODES)
