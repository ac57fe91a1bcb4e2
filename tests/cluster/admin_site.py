"""A cluster that is set up with tokens, as an administrator does it. Each machine is a folder and a loopback address."""

import json
import os
import shutil
import socket

import harness as h
from harness import timing

PORT = 5500
USAGE, UNAVAILABLE, REFUSED, PERMISSION, CONFIG = 64, 69, 75, 77, 78


def succeed(*words, **options):
    """Runs lockctl, and returns its JSON."""
    return json.loads(h.call(h.LOCKCTL, "--json", *map(str, words), **options))


def fail(code, text, *words):
    """Runs lockctl, which must fail with this exit code and print this text."""
    __tracebackhide__ = True
    ended = h.run(h.LOCKCTL, *map(str, words))
    h.check(ended.returncode == code and text in ended.stderr, f"expected {code} and {text!r}: {ended}")


def is_listening(endpoint):
    with socket.socket() as probe:
        return probe.connect_ex(endpoint) == 0


class AdminSite(h.Cluster):
    """It needs a network namespace of its own. Agents have names where nodes have numbers."""

    def set_up(self):
        self.agents = {}
        self.environments = {}
        nodes = range(1, self.count + 1)
        if not nodes:
            return
        words = ("setup", *map(self.address, nodes), "--id", 1, *self.on(1))
        succeed(*words)
        self.configure(1, {"cluster": {"lease_max_ms": None}})  # Otherwise each recovery would take 15 seconds.
        self.configure(1, {name: table for name, table in self.settings.items() if name != "cluster"})
        for node, token in succeed(*words, "--invite").get("tokens", {}).items():
            succeed("join", token, *self.on(node))
        if not timing.is_timed:  # A new cluster would wait for one lease, which is long in these tests.
            h.wait_until(lambda: not is_listening(self.endpoint(1)), "the process that has served the tokens exits")
            for node in nodes:
                shutil.rmtree(self.state(node))
                self.init(node, "--fresh")
        self.start(*nodes)

    def tear_down(self):
        for agent in self.agents.values():
            agent.end()
        super().tear_down()

    def endpoint(self, node):
        return f"127.0.1.{node}", PORT

    def file(self, machine, name):
        return self.path(os.path.join(str(machine), name))

    def read(self, machine, name):
        with open(self.file(machine, name), encoding="latin-1") as file:
            return file.read()

    def config(self, node):
        return self.file(node, "lockd.toml")

    def socket(self, machine):
        return self.file(machine, "lockd.sock")

    def state(self, node):
        return self.file(node, "state")

    def environment(self, node):
        return {**super().environment(node), **self.environments.get(node, {})}

    def on(self, machine):
        """The option for commands that use the files of a machine."""
        return "--folder", self.path(str(machine))

    def at(self, machine):
        """The option for commands that use only its socket."""
        return "--socket", self.socket(machine)

    def invite(self, by, *options):
        return succeed("invite", *options, *self.on(by))["token"]

    def joining(self, node, token):
        """The command with which a new node joins."""
        return "join", token, "--address", self.address(node), *self.on(node)

    def add_node(self, node, by=1):
        assert succeed(*self.joining(node, self.invite(by)))["node"] == node
        self.spawn(node)
        self.await_votes(node)

    def await_votes(self, count):
        h.wait_until(lambda: (status := self.status(1))["primary"] and status["votes"] == status["votes_configured"] == count,
                     f"the cluster has {count} votes")

    def add_agent(self, name, by=1):
        succeed("join", self.invite(by, "--agent", name), *self.on(name))
        self.start_agent(name)
        succeed("ready", "--wait", "1m", *self.at(name))

    def start_agent(self, name):
        if name in self.agents:
            self.agents[name].end()
        self.agents[name] = h.Daemon([h.AGENT, "--config", self.file(name, "agent.toml")], self.path(f"{name}.log"))

    def token(self, machine):
        """The fencing token of a new lock."""
        return int(h.call(h.LOCKCTL, *self.at(machine), "run", "token", "--", "sh", "-c", "echo $LOCK_TOKEN"))

    def await_audit(self, *parts):
        for node in filter(self.is_running, self.nodes):
            self.await_log(node, *parts)
