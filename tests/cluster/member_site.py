"""What the tests of changing members stand on: machines that come, go, lose their disks and get other programs, users who
take locks on all of them, and the judge of what they were told (tools/drill).

Each daemon is on a machine of its own (machines.py). Where users can have no namespaces, and where nobody called
machines.enter(), all talk over loopback addresses."""

import contextlib
import os
import random
import shutil
import signal
import sys
import tempfile
import uuid

import bad_input_harness as h
import machines
from bad_input_harness import check, wait_until

sys.path.append(os.path.join(h.ROOT, "tools", "drill"))

import lock_judge  # noqa: E402
from drill import SETTLE_LEASES, Clients, Resources  # noqa: E402
from history import Recorder  # noqa: E402
from nodes import Nodes  # noqa: E402
from ringlock_nodes import RinglockNodes  # noqa: E402

PORT = 7000  # And the id of the node, where all have one address.
NETWORK = "192.0.2."
LEASE = 2.0  # Of the profile "default".
MARGIN = 0.2


class Version:
    """The programs of one version; without a folder they are today's."""

    def __init__(self, name, folder=None):
        self.name = name
        self.lockd = os.path.join(folder, "lockd") if folder else h.LOCKD
        self.lockctl = os.path.join(folder, "lockctl") if folder else h.LOCKCTL
        self.environment = {**os.environ, **({"LD_LIBRARY_PATH": folder} if folder else {})}

    def ask(self, path, *words):
        return h.run(self.lockctl, "--socket", path, *words, env=self.environment)


TODAY = Version("today's")


class Site(RinglockNodes):
    """Machines in one folder: node I has I.toml, I.state, I.sock and I.log. What is started ends with the `with`."""

    def __init__(self, folder, key=None, cluster=None):
        super().__init__(h.BUILD, folder, 0, "default", 1)
        self.host = f"127.{random.randint(1, 254)}.{random.randint(0, 254)}.{random.randint(1, 254)}"
        self.networks = machines.Networks({1: NETWORK}) if os.environ.get(machines.INSIDE) else None
        self.cluster = cluster or uuid.uuid4()
        self.version = {}
        if key:
            os.chmod(shutil.copy(key, os.path.join(folder, "key")), 0o600)
        else:
            check(h.run(h.LOCKCTL, "keygen", os.path.join(folder, "key")).returncode == 0, "there is a key")

    def __enter__(self):
        return Nodes.__enter__(self)

    def __exit__(self, kind=None, *_):
        Nodes.__exit__(self)
        if self.networks:
            self.networks.end()
        for node in self.ids if kind else ():
            with open(os.path.join(self.folder, f"{node}.log"), encoding="utf-8", errors="replace") as file:
                sys.stderr.write(f"--- the last words of node {node}\n" + "".join(file.readlines()[-15:]))

    # ---- What is done on a machine ----

    def prepare(self):
        """They are made one by one."""

    def programs(self, node):
        return self.version.get(node, TODAY)

    def command(self, node):
        return [self.programs(node).lockd, "--config", self.config(node)]

    def environment(self, node):
        return self.programs(node).environment

    def where(self, node):
        return f"{NETWORK}{node}:{PORT}" if self.networks else f"{self.host}:{PORT + node}"

    def path(self, name):
        return os.path.join(self.folder, name)

    def socket(self, node):
        return self.address(node)

    def state(self, node):
        return os.path.join(self.folder, f"{node}.state")

    def write(self, node, listed, votes=()):
        """Its configuration; `listed` are the nodes in it, `votes` those that have others than one."""
        nodes = "".join(f'[[node]]\nid = {other}\naddresses = ["{self.where(other)}"]\nvotes = {dict(votes).get(other, 1)}\n'
                        for other in listed)
        with open(self.config(node), "w", encoding="utf-8") as file:
            file.write(f'node_id = {node}\nkey_file = "key"\nstate_dir = "{node}.state"\nsocket = "{node}.sock"\n'
                       f'[cluster]\nname = "members"\nuuid = "{self.cluster}"\n{nodes}')

    def init(self, node, *how):
        version = self.programs(node)
        return self.done(h.run(version.lockd, "init", *how, "--config", self.config(node), env=version.environment))

    def start(self, node):
        if node not in self.ids:
            self.ids.append(node)
        if self.networks is None:
            super().start(node)
            return
        self.networks.forget(node)
        with open(self.path(f"{node}.log"), "ab") as log:
            self.processes[node] = self.networks.start(node, self.command(node), log, environment=self.environment(node))

    def stop(self, node):
        """As a service is stopped."""
        self.processes[node].terminate()
        self.processes[node].wait(h.DEADLINE)

    def lose_disk(self, node):
        shutil.rmtree(self.state(node))

    def log(self, node):
        with open(os.path.join(self.folder, f"{node}.log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    # ---- What its people do ----

    def lockctl(self, node, *words):
        return h.run(h.LOCKCTL, "--socket", self.address(node), *words)

    def done(self, ended):
        check(ended.returncode == 0, f"{' '.join(ended.args)}: {ended.returncode} {ended.stdout} {ended.stderr}")
        return ended.stdout

    def change(self, node, *words):
        """Asks a member for a change, and waits until it is done."""
        return self.done(self.lockctl(node, "members", *words, "--wait", f"{h.DEADLINE - 20}s"))

    def refuses(self, node, remedy, *words):
        """The change is refused, and the one sentence names the remedy."""
        ended = self.lockctl(node, "members", *words)
        check(ended.returncode == 75 and remedy in ended.stderr and ended.stderr.count("\n") == 1,
              f"members {' '.join(words)}: {remedy!r} is not in {ended}")

    def await_refusal(self, node, remedy, *words):
        """The same, as soon as the node knows how it stands."""
        wait_until(lambda: remedy in self.lockctl(node, "members", *words, "--wait", "0s").stderr, f"{words}: {remedy}")
        self.refuses(node, remedy, *words)

    def members(self, node):
        answer = self.ask(node, "members")
        check(answer is not None, f"node {node} tells the members")
        return answer

    def found(self, nodes, *how, fresh=True):
        """`fresh` says that nobody can hold a lock from before, so that none has to be waited for."""
        for node in nodes:
            self.write(node, nodes)
            self.init(node, *how, *(["--fresh"] if fresh else []))
            self.start(node)
        self.await_service(nodes)

    def join(self, node, by, *words):
        """A machine with an empty disk is let in."""
        self.write(node, sorted({*self.ids, node}))
        self.init(node, "--join")
        self.start(node)
        told = self.change(by, "add", str(node), self.where(node), *words)
        self.await_service([node])
        return told

    def is_here(self, node, by):
        return any(member["node"] == node and member["state"] != "absent" for member in self.members(by)["members"])

    def replace(self, node, by):
        """Its vote goes to the disk that it has."""
        wait_until(lambda: self.is_here(node, by), f"node {node} is in the ring")
        self.change(by, "replace", str(node))
        self.await_service([node])

    def await_service(self, nodes):
        for node in nodes:
            wait_until(lambda n=node: self.grants(n), f"node {node} grants locks")

    def grants(self, node):
        return self.serves(node) and self.lockctl(node, "run", "-n", f"probe{node}", "--", "true").returncode == 0

    def token(self, node):
        return int(self.done(self.lockctl(node, "run", "tokens", "--", "sh", "-c", "echo $LOCK_TOKEN")))


class Load:
    """Programs that take locks all the time, and use what these protect. At the end of the `with` they have to have been
    served, and the judge finds nothing: no lock held twice, no token that goes back, no lock lost but by a fault."""

    def __init__(self, site, nodes=None):
        self.site = site
        self.nodes = nodes or list(site.ids)
        self.history = os.path.join(site.folder, "history")
        os.makedirs(self.history)
        self.recorder = Recorder(self.history, "faults")
        self.faults = 0

    def __enter__(self):
        self.resources = Resources(self.site.folder, self.history, {"store": "checks"})
        self.resources.await_start()
        self.clients = Clients(h.BUILD, "ringlock", self.history, 1, self.site, self.resources, 0)
        try:
            for node in self.nodes:
                self.add(node)
        except BaseException:
            self.end()
            raise
        return self

    def add(self, node):
        self.clients.start(f"{node}.1.1")
        self.await_grant(node)

    def await_grant(self, node):
        """Its program is granted a lock that it asks for from here on."""
        path = os.path.join(self.history, f"{node}.1.1.jsonl")
        before = os.path.getsize(path) if os.path.exists(path) else 0

        def granted():
            if not os.path.exists(path):
                return False
            with open(path, "rb") as file:
                file.seek(before)
                _, _, after = file.read().partition(b'"call":"acquire"')
                return b'"until"' in after
        wait_until(granted, f"the program of node {node} is granted a lock")

    def leave(self, node):
        """Its programs are ended first, as one does before a machine is taken out."""
        process = self.clients.processes.pop(f"{node}.1.1")
        process.terminate()
        check(process.wait(h.DEADLINE) == 0, f"the program of node {node} ends")

    def end(self):
        for name in self.clients.names():
            self.clients.signal(name, signal.SIGKILL)
        self.resources.end()

    @contextlib.contextmanager
    def fault(self, kind):
        """What may cost somebody a lock."""
        self.faults += 1
        number = self.faults
        self.recorder.write(event="fault", kind=kind, id=number)
        yield
        self.recorder.write(event="heal", id=number)

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self.clients.end()
                self.recorder.write(event="finish")
        finally:
            self.end()
        if kind is None:
            verdict = lock_judge.judge(self.history, SETTLE_LEASES * LEASE, MARGIN)
            told = {name: verdict.counters[name] for name in ("granted", "lost", "clients", "faults", "quiet_ms", "violations")}
            print("  judged: " + " ".join(f"{name}={count}" for name, count in told.items()), flush=True)
            check(verdict.ok, "\n".join(map(str, verdict.violations)))
            check(verdict.counters["granted"] > 0, "locks were granted")


@contextlib.contextmanager
def site(**options):
    with tempfile.TemporaryDirectory(prefix="ringlock-") as folder, Site(folder, **options) as made:
        yield made
