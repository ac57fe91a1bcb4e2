"""The lock services that tests/bench/locks_vs_peers measures beside each other: servers on this machine, which reach each other
directly. Some are reached by TLS with certificates on both sides, as an agent of Ringlock reaches its nodes."""

import collections
import os
import re
import shutil
import socket
import subprocess

import ringlock_nodes
from etcd import EtcdNodes
from etcd_build import etcd_program
from local_cluster.configuration import new_cluster
from local_cluster.programs import Version, call
from messages_only_nodes import AcknowledgingToAll, AcknowledgingToSender
from local_cluster.addresses import reserve_ports
from nodes import Nodes, wait_until
from postgres_server import PostgresServer, postgres_program
from redlock import RedisNodes
from ringlock_nodes import Outside, RinglockNodes

ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar"
ANSWER_SECONDS = 2
CERTIFICATES = "tls"  # The folder that peers/stream.h describes, and server.pem and server.key.


class DirectRinglock(RinglockNodes):
    """With the default profile."""
    settings = {}

    def listen(self):
        return {node: f"127.0.0.1:{port}" for node, port in zip(self.ids, reserve_ports(len(self.ids)))}

    def prepare(self):
        own = self.listen()
        self.cluster.create_files(self.ids, lambda node, _: own[node], {**new_cluster("bench"), **self.settings})


class OrderedRinglock(DirectRinglock):
    settings = {"locks": {"keep_rights": False}}


class PollingRinglock(DirectRinglock):
    settings = {**OrderedRinglock.settings, "network": {"busy_polling": True}}


class FarRinglock(RinglockNodes):
    """Behind the relay, and without rights: a lock under a right would not cross the network."""

    def prepare(self):
        super().prepare()
        for node in self.ids:
            self.cluster.configure(node, OrderedRinglock.settings)


class AgentRinglock(DirectRinglock):
    """Whose clients are all behind one agent."""

    def prepare(self):
        super().prepare()
        self.outside = Outside(self, {node: "127.0.0.1" for node in self.ids})

    def __enter__(self):
        super().__enter__()
        self.outside.start()
        try:
            wait_until(lambda: self.answers(ringlock_nodes.OUTSIDE), "the agent's first answer")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *error):
        if self.outside is not None:
            self.outside.end()
        super().__exit__(*error)

    def client_address(self, _node):
        return self.address(ringlock_nodes.OUTSIDE)


class CurrentEtcd(EtcdNodes):
    def command(self, node: int) -> list[str]:
        return [etcd_program(self.build), *super().command(node)[1:]]

    def __exit__(self, *error: object) -> None:
        for node in self.processes:
            self.kill(node)  # An orderly stop waits for seconds to transfer the leadership.
        super().__exit__(*error)


class DirectEtcd(CurrentEtcd):
    def prepare(self):
        pass

    def environment(self, node):
        return {name: value for name, value in os.environ.items()
                if not name.startswith("ETCD_") and not name.lower().endswith("_proxy")}

    def peer_url(self, node):
        return f"http://127.0.0.1:{self.peer_ports[node]}"


class DirectRedis(RedisNodes):
    """Which save nothing."""

    saving = ("--save", "", "--appendonly", "no")

    def prepare(self):
        for node in self.ids:
            os.mkdir(self.data(node))

    def address(self, node):
        return self.own_address(node)


class FarRedis(DirectRedis):
    """As they are reached through the relay: several from the machine of the first one, a single one from another."""

    def prepare(self):
        super().prepare()
        own = {node: self.own_address(node) for node in self.ids}
        self.client = 1
        if len(own) == 1:
            self.client = 2
            own[self.client] = f"127.0.0.1:{reserve_ports(1)[0]}"  # Nobody asks there.
        self.start_relay(own)

    def address(self, node):
        return self.own_address(node) if node == self.client else self.relay.links[self.client, node]


def make_certificates(folder: str) -> str:
    made = os.path.join(folder, CERTIFICATES)
    os.mkdir(made)

    def certificate(name: str, *options: str) -> None:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                        "-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *options],
                       cwd=made, check=True, capture_output=True)

    certificate("authority")
    for name in ("server", "client"):
        certificate(name, "-CA", "authority.pem", "-CAkey", "authority.key", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-addext", "basicConstraints=critical,CA:FALSE")
    return made


class TlsEtcd(DirectEtcd):
    def prepare(self) -> None:
        super().prepare()
        self.certificates = make_certificates(self.folder)
        self.tls_ports = dict(zip(self.ids, reserve_ports(len(self.ids))))

    def client_urls(self, node: int) -> str:
        return f"https://127.0.0.1:{self.tls_ports[node]}"

    def command(self, node: int) -> list[str]:
        own = os.path.join(self.certificates, "server")
        return [*super().command(node), "--cert-file", f"{own}.pem", "--key-file", f"{own}.key", "--client-cert-auth",
                "--trusted-ca-file", os.path.join(self.certificates, "authority.pem"),
                # With TLS, etcd uses its fast gRPC server only if HTTP has a port of its own.
                "--listen-client-http-urls", f"http://{self.address(node)}"]

    def client_address(self, node: int) -> str:
        return f"127.0.0.1:{self.tls_ports[node]},{self.certificates}"


class TlsRedis(DirectRedis):
    def prepare(self) -> None:
        super().prepare()
        self.certificates = make_certificates(self.folder)
        self.tls_ports = dict(zip(self.ids, reserve_ports(len(self.ids))))

    def command(self, node: int) -> list[str]:
        own = os.path.join(self.certificates, "server")
        return [*super().command(node), "--tls-port", str(self.tls_ports[node]), "--tls-cert-file", f"{own}.pem",
                "--tls-key-file", f"{own}.key", "--tls-ca-cert-file", os.path.join(self.certificates, "authority.pem")]

    def client_address(self, node: int) -> str:
        return f"127.0.0.1:{self.tls_ports[node]},{self.certificates}"


class ZooKeeperNodes(Nodes):
    """From Debian's package zookeeper, with the times of its sample configuration."""

    tcp = True
    first_service = "the first leader"

    def __init__(self, build, folder, count, _profile, seed):
        super().__init__(build, folder, count, seed)
        ports = reserve_ports(3 * count)
        self.client_ports, self.quorum_ports, self.election_ports = (
            dict(zip(self.ids, ports[at:at + count])) for at in (0, count, 2 * count))

    def prepare(self):
        servers = "".join(f"server.{node}=127.0.0.1:{self.quorum_ports[node]}:{self.election_ports[node]}\n"
                          for node in self.ids)
        for node in self.ids:
            data = os.path.join(self.folder, f"{node}.data")
            os.mkdir(data)
            with open(os.path.join(data, "myid"), "w", encoding="ascii") as file:
                file.write(f"{node}\n")
            with open(os.path.join(self.folder, f"{node}.cfg"), "w", encoding="ascii") as file:
                file.write(f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={data}\nclientPortAddress=127.0.0.1\n"
                           f"clientPort={self.client_ports[node]}\nadmin.enableServer=false\n{servers}")

    def command(self, node):
        return ["java", "-cp", ZOOKEEPER_JAR, "-Dzookeeper.jmx.log4j.disable=true",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain", os.path.join(self.folder, f"{node}.cfg")]

    def address(self, node):
        return f"127.0.0.1:{self.client_ports[node]}"

    def mode(self, node):
        """"leader" or "follower", or nothing if it does not serve."""
        try:
            with socket.create_connection(("127.0.0.1", self.client_ports[node]), ANSWER_SECONDS) as stream:
                stream.sendall(b"srvr")
                with stream.makefile("rb") as lines:
                    words = lines.read().decode(errors="replace").split()
        except OSError:
            return None
        return words[words.index("Mode:") + 1] if "Mode:" in words else None

    def answers(self, node):
        return self.mode(node) is not None

    def led_by(self, _node):
        return next((node for node in self.ids if self.runs(node) and self.mode(node) == "leader"), None)


# load: its load program, below tests/bench/ in the build. tmpfs: where its files are. leads: whether one of the servers leads;
# the first client is there then, as others need longer. pauses: settings of the time between two tries, in ms. warm_up:
# seconds of load before the first figure. needs: the program that has to be there. promise: what its users get.
# release: the Version of Ringlock, unless it is the current one.
System = collections.namedtuple("System", "name load nodes servers tmpfs leads pauses warm_up needs promise release",
                                defaults=(None,))

# The kinds of cycle that each load program supports. lock_load/main.cc describes them.
CYCLE_KINDS = {
    "lock_load": ("known", "fresh", "one", "unawaited", "hasty", "threads", "shared"),
    "lock_load_messages": ("fresh", "unawaited"),
    "lock_load_etcd": ("known", "fresh", "one"),
    "lock_load_zookeeper": ("known", "fresh", "one"),
    "lock_load_postgres": ("known", "fresh", "one"),
    "lock_load_redis": ("known", "fresh", "one", "unawaited"),
}

NO_PAUSE = ((0, 0),)
# Client libraries wait for some 200 ms when nothing is configured; the others are for whoever polls hard.
REDIS_PAUSES = ((50, 200), (5, 20), (0.5, 2))

SYSTEMS = {system.name: system for system in (
    System("ringlock", "lock_load", DirectRinglock, 3, True, False, NO_PAUSE, 0, None,
           "safe when any one node of three fails, or is cut off; turns in the order of asking; fencing tokens; "
           "deadlines by monotonic clocks; sealed (ChaCha20-Poly1305); the table is in the memory of every node, and "
           "forgotten when all fail"),
    System("ringlock-ordered", "lock_load", OrderedRinglock, 3, True, False, NO_PAUSE, 0, None,
           "the same without rights: each lock is in the table of all nodes before it is granted"),
    System("ringlock-polling", "lock_load", PollingRinglock, 3, True, False, NO_PAUSE, 0, None,
           "the same with busy polling"),
    System("ringlock-alone", "lock_load", OrderedRinglock, 1, True, False, NO_PAUSE, 0, None,
           "one node without rights, which shows what the other two cost: when it fails there are no locks"),
    System("messages-all", "lock_load_messages", AcknowledgingToAll, 3, True, False, NO_PAUSE, 0, None,
           "the speed limit: three processes only pass the messages, and each acknowledges to every other"),
    System("messages-sender", "lock_load_messages", AcknowledgingToSender, 3, True, False, NO_PAUSE, 0, None,
           "the same, but they acknowledge only to the sender"),
    System("etcd-tmpfs", "lock_load_etcd", DirectEtcd, 3, True, True, NO_PAUSE, 0, "etcd",
           "safe when any one node of three fails; fencing by revision; turns in order by its lock service; each "
           "change is written and flushed by a majority, here into memory; not sealed"),
    System("etcd-disk", "lock_load_etcd", DirectEtcd, 3, False, True, NO_PAUSE, 0, "etcd",
           "the same, and it survives the loss of power of all nodes"),
    System("zookeeper-tmpfs", "lock_load_zookeeper", ZooKeeperNodes, 3, True, True, NO_PAUSE, 10, "java",
           "safe when any one node of three fails; fencing by transaction number; turns in the order of asking; each "
           "change is written and flushed by a majority, here into memory; not sealed"),
    System("zookeeper-disk", "lock_load_zookeeper", ZooKeeperNodes, 3, False, True, NO_PAUSE, 10, "java",
           "the same, and it survives the loss of power of all nodes"),
    System("postgres", "lock_load_postgres", PostgresServer, 1, True, False, NO_PAUSE, 0, "postgres",
           "advisory locks in the memory of one server, which are not replicated; waiters are queued; no tokens; a lock "
           "lasts as long as its connection; not encrypted"),
    System("redis", "lock_load_redis", DirectRedis, 1, True, False, REDIS_PAUSES, 0, "redis-server",
           "one server: when it fails there are no locks, and what it granted is forgotten; no tokens; no order; "
           "deadlines by its clock alone; saves nothing; not sealed"),
    System("redlock", "lock_load_redis", DirectRedis, 3, True, False, REDIS_PAUSES, 0, "redis-server",
           "three servers that know nothing of each other, held with a majority; safe as long as no server restarts, "
           "no clock jumps and no client stops; no tokens; no order; saves nothing; not sealed"),
)}


# With a relay between all of them, which can delay what it carries.
FAR = {"ringlock-ordered": FarRinglock, "etcd-tmpfs": CurrentEtcd, "redis": FarRedis, "redlock": FarRedis}


# Whose clients are on a machine outside the cluster, which they reach by TLS.
OUTSIDE = {"ringlock": AgentRinglock, "etcd-tmpfs": TlsEtcd, "redis": TlsRedis}


def released_system(release: Version) -> System:
    class ReleasedRinglock(DirectRinglock):
        def prepare(self) -> None:
            self.cluster.versions = dict.fromkeys(self.ids, release)
            super().prepare()

    return SYSTEMS["ringlock"]._replace(name=release.name, nodes=ReleasedRinglock, release=release,
                                        promise=f"Ringlock's daemon and library from {release.folder}")


def far(system, servers):
    """The same on so many machines that are far apart."""
    return system._replace(nodes=FAR[system.name], servers=1 if system.servers == 1 else servers)


def far_point(nodes, clients, delay_ms):
    return f"{nodes} nodes, {clients} client{'s' * (clients > 1)}, {delay_ms} ms"


def load_program(build, name):
    return os.path.join(build, "tests", "bench", name)


def server_program(name: str, build: str) -> str:
    return {"etcd": etcd_program(build), "postgres": postgres_program("postgres")}.get(name, name)


def peer_version(system: System, build: str) -> str:
    if system.nodes is ZooKeeperNodes:
        text = call("java", "-cp", ZOOKEEPER_JAR, "org.apache.zookeeper.Version")
    else:
        text = call(server_program(system.needs, build), "--version")
    return next(iter(re.findall(r"\d+\.[\d.]+", text)), "unknown")


def why_missing(system, build):
    """In words, or None if it is there."""
    if system.needs is not None and shutil.which(server_program(system.needs, build)) is None:
        return f"{system.needs} is not installed"
    if system.nodes is ZooKeeperNodes and not os.path.exists(ZOOKEEPER_JAR):
        return f"{ZOOKEEPER_JAR} is not there; Debian's package libzookeeper-java has it"
    if not os.path.exists(load_program(build, system.load)):
        return f"{system.load} is not built; it needs cmake -DRINGLOCK_BENCH_PEERS=ON, and tools/install-deps --bench"
    return None


def addresses(system, nodes):
    """Where the clients connect, the first one first."""
    ids = list(nodes.ids)
    if system.leads:
        wait_until(lambda: nodes.led_by(1) is not None, f"a leader of {system.name}")
        leader = nodes.led_by(1)
        ids.sort(key=lambda node: (node != leader, node))
    return [nodes.client_address(node) for node in ids]
