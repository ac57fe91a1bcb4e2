"""From nothing to the first lock by `lockctl setup`, the files of agents, and what systemd hears of the daemon."""

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import time

import pytest

import harness as h
from harness import AGENT, check

EX_USAGE, EX_CANNOT_CREATE, EX_CONFIG = 64, 73, 78


def setup(*words, **options):
    return h.run(h.LOCKCTL, "setup", *words, stdin=subprocess.DEVNULL, **options)


class Daemon(h.Daemon):
    """A lockd of a folder that `lockctl setup` has filled."""

    def __init__(self, folder, **environment):
        self.folder = folder
        super().__init__([h.LOCKD, "--config", os.path.join(folder, "lockd.toml")], os.path.join(folder, "log"),
                         env={**os.environ, **environment})

    def end(self):
        # It may not have begun to listen to signals.
        check(self.stop() in (0, -signal.SIGTERM), "a clean end")

    def lockctl(self, *words):
        return h.run(h.LOCKCTL, "--socket", os.path.join(self.folder, "lockd.sock"), *words)


def free_host():
    """One of 127/8 that nobody uses here; setup gives all nodes the same port."""
    return f"127.{os.getpid() % 250 + 1}.{os.getpid() // 250 % 250 + 1}"


@pytest.mark.short
def test_alone():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        folder = os.path.join(parent, "node")
        made = setup("--alone", "--folder", folder)
        check(made.returncode == 0 and "run hello" in made.stdout, f"{made}")
        before = read(folder, "lockd.toml")
        again = setup("--alone", "--folder", folder, "--json")
        check(json.loads(again.stdout)["changed"] is False and read(folder, "lockd.toml") == before, f"{again}")
        init = [h.LOCKD, "init", "--config", os.path.join(folder, "lockd.toml")]
        codes = [h.run(*init, *more).returncode for more in ([], ["--join"], ["--above", "7"])]
        check(codes == [0, EX_CANNOT_CREATE, EX_CANNOT_CREATE], f"only the same init can be repeated: {codes}")
        with Daemon(folder) as daemon:
            ready = daemon.lockctl("ready", "--wait", "1m")
            check(ready.returncode == 0, f"{ready}")
            first = daemon.lockctl("run", "hello", "--", "echo", "it works")
            check(first.stdout == "it works\n", f"{first}")
        again = setup("--alone", "--name", "other", "--folder", folder)
        check(again.returncode == EX_CONFIG and "already set up" in again.stderr, f"nothing is overwritten: {again}")


def test_three_machines_and_one_more():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        hosts = [f"{free_host()}.{number}" for number in (1, 2, 3, 4)]
        folders = [os.path.join(parent, str(number)) for number in (1, 2, 3, 4)]
        made = setup(*hosts[:3], "--id", "1", "--folder", folders[0])
        check(made.returncode == 0 and "lockctl setup --from" in made.stdout, f"{made}")
        for number in (2, 3):
            made = setup("--from", folders[0], "--id", str(number), "--folder", folders[number - 1])
            check(made.returncode == 0, f"{made}")
        with Daemon(folders[0]) as first, Daemon(folders[1]), Daemon(folders[2]):
            check(first.lockctl("ready", "--wait", "1m").returncode == 0, "three nodes grant locks")
            made = setup("--from", folders[0], "--join", hosts[3], "--folder", folders[3])
            check(made.returncode == 0, f"{made}")
            command = re.search(r"run on a member: lockctl (members add 4 .*)", made.stdout)
            check(command is not None, f"it says what to do: {made.stdout}")
            with Daemon(folders[3]) as fourth:
                added = first.lockctl(*command.group(1).split())
                check(added.returncode == 0 and "4 votes" in added.stdout, f"{added}")
                check(fourth.lockctl("ready", "--wait", "1m").returncode == 0, "the fourth grants locks")


def test_mistakes():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        folder = os.path.join(parent, "node")
        cases = [
            ([], EX_USAGE, "--alone"),
            (["198.51.100.1", "198.51.100.2"], EX_USAGE, "with --id"),
            (["127.0.0.1", "127.0.0.2"], EX_USAGE, "more than one"),
            (["a b", "--id", "1"], EX_CONFIG, "addresses"),
            (["127.0.0.9", "127.0.0.9", "--id", "1"], EX_CONFIG, "127.0.0.9:5500"),
            (["198.51.100.1", "198.51.100.2", "--id", "1"], EX_CONFIG, "198.51.100.1:5500"),
            (["--from", parent], EX_USAGE, "lockd.toml cannot be read"),
            (["--alone", "--id", "2"], EX_USAGE, "--id 2"),
        ]
        for words, code, said in cases:
            made = setup(*words, "--folder", folder)
            check(made.returncode == code and said in made.stderr, f"{words}: {made}")
            left = os.listdir(folder) if os.path.exists(folder) else []
            check(not left, f"{words}: nothing is left behind: {left}")


def agent(*words, code=0, **options):
    ended = setup("agent", *words, **options)
    check(ended.returncode == code, f"agent {words} ends with {code}: {ended}")
    return ended.stdout + ended.stderr


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


def write(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def mode(*path):
    return os.stat(os.path.join(*path)).st_mode & 0o777


def test_an_agent_gets_its_file():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        node, machine, config = (os.path.join(parent, name) for name in ("node", "machine", "node/lockd.toml"))
        hosts = [f"{free_host()}.{number}" for number in (11, 12)]
        check(setup(*hosts, "--id", "1", "--folder", node).returncode == 0, "setup")
        with open(config, "a", encoding="utf-8") as file:
            file.write("[log]  # Ours\nlevel = \"debug\"")  # Without an end of the line.
        before = read(config)
        said = agent("db7", "--folder", node, cwd=parent)
        check("--from agents.pem" in said and "lockd-restart" in said, f"it says what is left: {said}")
        check(read(config).startswith(before + "\n"), "the rest stays")
        check("\n[agents]\nlisten = \"0.0.0.0:5600\"\n" in read(config), f"lockd listens: {read(config)}")
        check(h.run(h.LOCKD, "--check-config", config).returncode == 0, "lockd takes it")
        check(mode(node, "agents.pem") == mode(parent, "db7.agent.toml") == 0o600, "secrets")
        written = read(parent, "db7.agent.toml")
        check(f'nodes = ["{hosts[0]}:5600", "{hosts[1]}:5600"]' in written, f"it knows the nodes: {written}")

        # The second one finds all that the first one has made.
        authority, before = read(node, "agents.pem"), read(config)
        made = json.loads(agent("db8", "--json", "--folder", node, "--node", "[2001:db8::1]:7", "--days", "3", cwd=parent))
        check(made["agent"] == "db8" and not made["new_authority"], f"{made}")
        check(2 < (made["expires"] - time.time()) / 86400 <= 3, f"three days: {made}")
        check('nodes = ["[2001:db8::1]:7"]' in read(parent, "db8.agent.toml"), "the nodes that were named")
        check((authority, before) == (read(node, "agents.pem"), read(config)), "nothing else changes")
        check("--force" in agent("db7", "--folder", node, cwd=parent, code=EX_USAGE), "no file is overwritten")
        check(read(parent, "db7.agent.toml") == written, "as it was")
        agent("db7", "--folder", node, "--force", cwd=parent)
        check(read(parent, "db7.agent.toml") != written, "another certificate")

        # On its machine.
        agent("--from", "db7.agent.toml", "--folder", machine, cwd=parent)
        check(mode(machine, "agent.toml") == 0o600 and 'socket = "lockd.sock"' in read(machine, "agent.toml"), "its own file")
        check(h.run(AGENT, "--check-config", os.path.join(machine, "agent.toml")).returncode == 0, "lockd-agent takes it")
        with open(os.path.join(machine, "agent.toml"), "a", encoding="utf-8") as file:
            file.write("[log]  # Ours\nlevel = \"debug\"\n")
        agent("db7", "--folder", node, "--force", cwd=parent)
        agent("--from", "db7.agent.toml", "--folder", machine, cwd=parent)
        renewed = read(machine, "agent.toml")
        check("# Ours" in renewed and read(parent, "db7.agent.toml").split("key = ")[1].split("authority")[0] in renewed,
              f"a new certificate, and the rest stays: {renewed}")
        other = agent("--from", "db8.agent.toml", "--folder", machine, cwd=parent, code=EX_CONFIG)
        check("is the agent db7" in other and read(machine, "agent.toml") == renewed, f"not by mistake: {other}")
        agent("--from", "db8.agent.toml", "--folder", machine, "--force", cwd=parent)
        check('name = "db8"' in read(machine, "agent.toml"), "only if it was meant")


def test_members_share_the_authority():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        hosts = [f"{free_host()}.{number}" for number in (21, 22, 23)]
        first, second, third = (os.path.join(parent, number) for number in "123")
        check(setup(*hosts, "--id", "1", "--folder", first).returncode == 0, "setup")
        check(setup("--from", first, "--id", "2", "--folder", second).returncode == 0, "before there was an agent")
        agent("db7", "--folder", first, cwd=parent)
        check(setup("--from", first, "--id", "3", "--folder", third).returncode == 0, "after it")
        agent("--from", os.path.join(first, "agents.pem"), "--folder", second)
        for node in (second, third):
            check(read(node, "agents.pem") == read(first, "agents.pem") and mode(node, "agents.pem") == 0o600, "one authority")
            check(h.run(h.LOCKD, "--check-config", os.path.join(node, "lockd.toml")).returncode == 0, "lockd takes it")
        check("already has" in agent("--from", os.path.join(first, "agents.pem"), "--folder", second), "it can be repeated")
        os.remove(os.path.join(first, "agents.pem"))
        agent("db8", "--folder", first, cwd=parent)
        again = agent("--from", os.path.join(first, "agents.pem"), "--folder", second, code=EX_CONFIG)
        check("--force" in again, f"it is not replaced by mistake: {again}")


def test_a_configuration_that_somebody_else_writes_stays():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        for name, change in (
                ("link", lambda path: (os.rename(path, path + ".kept"), os.symlink("lockd.toml.kept", path))),
                ("table", lambda path: write(path, read(path) + "[agents]\nrefuse = [\"db9\"]\n"))):
            node = os.path.join(parent, name)
            config = os.path.join(node, "lockd.toml")
            check(setup("--alone", "--folder", node).returncode == 0, "setup")
            change(config)
            before = read(config), os.path.islink(config)
            said = agent("db7", "--folder", node, "--force", cwd=parent)
            check("  add to " in said and "listen = \"0.0.0.0:5600\"" in said, f"{name}: it says what is missing: {said}")
            check("127.0.0.1" in said and "--node" in said, f"{name}: nobody reaches that address: {said}")
            check((read(config), os.path.islink(config)) == before, f"{name}: unchanged")


def test_mistakes_with_agents():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        node, nowhere = os.path.join(parent, "node"), os.path.join(parent, "nowhere")
        check(setup("--alone", "--folder", node).returncode == 0, "setup")
        write(os.path.join(parent, "other"), "name = 3\n")
        before = read(node, "lockd.toml")
        for words, code, said in (
                ([], EX_USAGE, "--from FILE"),
                (["a b", "--folder", node], EX_USAGE, "letters"),
                (["x,OU=node", "--folder", node], EX_USAGE, "letters"),
                (["../x", "--folder", node], EX_USAGE, "letters"),
                (["db7", "--folder", nowhere], EX_CONFIG, "on a member"),
                (["db7", "--folder", node, "--file", "no/such/folder"], EX_CANNOT_CREATE, "no/such/folder"),
                (["--from", "missing", "--folder", nowhere], EX_USAGE, "missing cannot be read"),
                (["--from", "other", "--folder", nowhere], EX_CONFIG, "not an agent configuration file")):
            answer = agent(*words, code=code, cwd=parent)
            check(said in answer, f"{words}: {answer}")
            check(sorted(os.listdir(parent)) == ["node", "other"], f"{words}: nothing is left behind: {os.listdir(parent)}")
            check(read(node, "lockd.toml") == before and "agents.pem" not in os.listdir(node), f"{words}: no change")
        agent("db7", "--folder", node, cwd=parent)
        answer = agent("--from", "db7.agent.toml", "--folder", node, cwd=parent, code=EX_CONFIG)
        check("is a cluster node" in answer, f"it has locks already: {answer}")
        answer = agent("--from", "node/agents.pem", "--folder", nowhere, cwd=parent, code=EX_USAGE)
        check("for members" in answer, f"an agent signs nothing: {answer}")


def test_what_systemd_hears():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        folder = os.path.join(parent, "node")
        check(setup(free_host() + ".9", "--folder", folder).returncode == 0, "setup")
        address = os.path.join(parent, "notify")
        manager.bind(address)
        manager.settimeout(h.DEADLINE)

        def hear(*words):
            heard = []
            while not all(word in heard for word in words):
                heard = manager.recv(4096).decode().split("\n")
            return heard

        with Daemon(folder, NOTIFY_SOCKET=address, WATCHDOG_USEC="200000") as daemon:
            hear("READY=1")
            hear("WATCHDOG=1", "STATUS=locks are granted; 1 votes present, 1 needed")
            daemon.send_signal(signal.SIGHUP)
            hear("RELOADING=1")
            hear("READY=1")
        hear("STOPPING=1")


COROSYNC = """totem {{
  cluster_name: ha
  token: 3000
}}
nodelist {{
  node {{
    nodeid: 7
    name: db7
    ring0_addr: {0}.7
  }}
  node {{
    nodeid: 9
    quorum_votes: 2
    ring0_addr: {0}.9
  }}
}}
"""


def import_corosync(*words, code=0):
    ended = h.run(h.LOCKCTL, "import", *words)
    check(ended.returncode == code, f"import {words}: {ended}")
    return ended


def test_a_cluster_of_corosync_is_taken_over():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as parent:
        old, new, folder = (os.path.join(parent, name) for name in ("corosync.conf", "new.toml", "node"))
        write(old, COROSYNC.format(free_host()))
        looked = import_corosync("--node", "9", old)
        check("totem.token: " in looked.stderr and "totem.token" not in looked.stdout, f"remarks are apart: {looked}")
        made = import_corosync("--node", "9", "--output", new, old)
        check(read(new) == looked.stdout and f"lockctl setup --config {new}" in made.stdout, f"the same in a file: {made}")
        shown = h.run(h.LOCKD, "--print-config", new)
        for line in ("node_id = 9", "name = 'ha'", "id = 7", "name = 'db7'", "votes = 2"):
            check(shown.returncode == 0 and f"\n{line}  #" in "\n" + shown.stdout, f"lockd accepts it, with {line}: {shown}")
        check("already exists" in import_corosync(old, "--output", new, code=EX_CANNOT_CREATE).stderr, "it overwrites nothing")
        made = setup("--config", new, "--id", "7", "--folder", folder)
        check(made.returncode == 0 and "lockctl setup --from" in made.stdout, f"{made}")
        check("node_id = 7\n" in read(folder, "lockd.toml") and 'name = "db7"' in read(folder, "lockd.toml"), "it is node 7")
        # Nothing is written if it can not be taken over.
        fresh = os.path.join(parent, "fresh.toml")
        for text, words, code, said in ((None, [], EX_USAGE, "cannot be read"), ("x = 1\n", [], EX_CONFIG, "line 1: "),
                                        (COROSYNC.format("192.0.2"), ["--node", "8"], EX_USAGE, "it has 7, 9"),
                                        (COROSYNC.format("192.0.2").replace("nodeid: 7", "nodeid: x"), [], EX_CONFIG, "nodeid")):
            write(old, text) if text else os.remove(old)
            ended = import_corosync(old, "--output", fresh, *words, code=code)
            check(said in ended.stderr and ended.stderr.count("\n") == 1 and not os.path.exists(fresh), f"{text}: {ended}")


def test_the_default_file():
    """Without --config it is /etc/lockd/lockd.toml. Nothing there is touched, whatever it is."""
    if os.path.exists("/etc/lockd/lockd.toml"):
        raise h.Unavailable("the test needs a machine without /etc/lockd/lockd.toml")
    for words in ((), ("--check-config",), ("--print-config",), ("init",)):
        ended = h.run(h.LOCKD, *words)
        check(ended.returncode == EX_CONFIG and "/etc/lockd/lockd.toml: is missing; run \"lockctl setup\"" in ended.stderr,
              f"{words}: {ended}")
