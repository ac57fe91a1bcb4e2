"""A cluster that admits agents, with the certificate and the configuration of one agent."""

import contextlib
import json
import os

import harness as h
from harness import AGENT, LOCKCTL, check, wait_until

NAME = "db7"
NODES = (1, 2, 3)
NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")

# Longer than a loaded machine stands still, and than these tests wait for anything: what is free again was freed.
LONG = 300_000


def openssl(folder, *words):
    ended = h.run("openssl", *words, cwd=folder)
    check(ended.returncode == 0, f"openssl {words}: {ended.stderr}")


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def write(path, text):
    with open(path, "w", encoding="utf-8", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(text)


class AgentSite(h.Cluster):
    """Nodes that let agents in, and the files of an agent."""

    agent_address = "127.0.0.1"

    def __init__(self, lease_ms=LONG, **timing):
        super().__init__(settings={"timing": {"lease_ms": lease_ms, **timing}})

    def set_up(self):
        super().set_up()
        self.sign()
        self.listen()

    def sign(self):
        openssl(self.folder, "req", "-x509", *NEW_KEY, "-days", "20", "-subj", "/OU=authority/CN=demo", "-keyout", "ca.key",
                "-out", "ca.pem")
        write(self.path("agents.pem"), read(self.path("ca.key")) + read(self.path("ca.pem")))
        self.sign_agent(NAME)

    def sign_agent(self, name):
        openssl(self.folder, "req", *NEW_KEY, "-subj", f"/OU=agent/CN={name}", "-keyout", f"{name}.key", "-out", "agent.csr")
        openssl(self.folder, "x509", "-req", "-in", "agent.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial",
                "-days", "20", "-out", f"{name}.pem")

    def listen(self):
        self.ports = h.reserve_ports(len(NODES))
        for node in NODES:
            self.write(node, NODES)
            self.configure(node, {"agents": {"listen": f"{self.agent_address}:{self.ports[node - 1]}",
                                             "authority": "agents.pem"}})
            self.init(node, "--fresh")
        self.start(*NODES)
        wait_until(lambda: all(self.status(node)["holders"] == 3 for node in NODES), "all nodes have the table")
        self.write_agent("agent", NAME)

    def write_agent(self, machine, name):
        """Writes the configuration of an agent whose socket is MACHINE.sock, and returns its path."""
        pem = {part: read(self.path(file)) for part, file in
               (("certificate", f"{name}.pem"), ("key", f"{name}.key"), ("authority", "ca.pem"))}
        path = self.path(f"{machine}.toml")
        h.write_configuration(path, {"name": name, "nodes": [f"{self.agent_address}:{port}" for port in self.ports],
                                     "socket": f"{machine}.sock", **pem})
        os.chmod(path, 0o600)
        return path

    @property
    def outside(self):
        """The socket of the agent."""
        return self.path("agent.sock")

    @contextlib.contextmanager
    def agent(self):
        process = self.start_agent()
        try:
            wait_until(lambda: process.poll() is not None or self.where() is not None, "the agent is linked")
            check(process.poll() is None, f"the agent runs: {read(self.path('agent.log'))}")
            yield process
        finally:
            process.kill()
            process.wait()

    def start_agent(self):
        return h.Daemon([AGENT, "--config", self.path("agent.toml")], self.path("agent.log"))

    def where(self):
        """The node that has the agent."""
        for node in NODES:
            answer = self.lockctl(node, "--json", "status")
            if answer.returncode == 0 and json.loads(answer.stdout)["counters"].get("agents"):
                return node
        return None

    def ask_outside(self, *words):
        """lockctl on the machine of the agent."""
        environment = {**os.environ, "XDG_RUNTIME_DIR": self.parent, "LOCKCTL_SESSION": "a script"}
        return h.run(LOCKCTL, "--socket", self.outside, *words, env=environment)

    def succeed(self, *words):
        answer = self.ask_outside(*words)
        check(answer.returncode == 0, f"lockctl {words}: {answer}")
        return answer.stdout

    def held(self, node, name):
        """(token, command) of who holds the lock, as a node knows it."""
        answer = self.lockctl(node, "--json", "show", name)
        check(answer.returncode == 0, f"show {name}: {answer}")
        return [(lock["token"], lock["command"]) for lock in json.loads(answer.stdout)["holders"]]
