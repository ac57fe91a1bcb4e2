"""Redlock for the workers of a drill, as it is published: the same key with a value of one's own in a majority of
independent Redis servers, for a while.

What a client believes: from before the first server was asked, for the time to live less the drift (a hundredth of it
and 2 ms). An extension counts if a majority makes it before the lock is over; it is tried when half of the time is
over.

Redlock has no tokens. For the history, which wants a number of each grant, it is the instant at which the client
counted its majority, by the clock that all histories of one machine are written by. No two machines have such a clock,
so that this is nothing that a resource could be given to compare.
"""

import os
import random
import socket
import time

import history
from local_cluster.addresses import reserve_ports
from nodes import Nodes
from history import Refused


TTL_MS = 2000
DRIFT_MS = TTL_MS // 100 + 2
SERVER_SECONDS = 0.05  # What a server gets for an answer, much less than the lock lasts.
RETRY_SECONDS = (0.05, 0.2)

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"
EXTEND = ("if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) "
          "else return 0 end")


class Grant:
    def __init__(self, name, value, token, until):
        self.name = name
        self.value = value
        self.token = token
        self.until = until


class Locks:
    """One client of all servers."""

    def __init__(self, _build, addresses):
        self.servers = [Redis(address, SERVER_SECONDS) for address in addresses.split(",")]
        self.majority = len(self.servers) // 2 + 1

    def connect(self):
        return True  # Each server by itself, when it is asked.

    def count(self, wanted, *command):
        """How many servers answer as it is wanted; asked one after another, as it is published."""
        good = 0
        for server in self.servers:
            try:
                good += server.ask(*command) == wanted
            except (OSError, RedisError):
                pass
        return good

    def acquire(self, name, _mode, seconds):
        deadline = time.monotonic() + seconds
        while True:
            value = os.urandom(20).hex()
            until = self.lasts_until()
            good = self.count(b"OK", "SET", name, value, "NX", "PX", TTL_MS)
            now = history.now()
            if good >= self.majority and now < until:
                return Grant(name, value, now, until)
            self.count(1, "EVAL", RELEASE, 1, name, value)
            pause = random.uniform(*RETRY_SECONDS)
            if time.monotonic() + pause >= deadline:
                raise Refused("timeout")
            time.sleep(pause)

    def lasts_until(self):
        """Until when a lock may be relied on that is asked for now."""
        return history.now() + (TTL_MS - DRIFT_MS) * 1_000_000

    def until(self, grant):
        """The instant until which the lock may be relied on, 0 if it is not held. Extends it."""
        until = self.lasts_until()
        if 0 < grant.until - history.now() < TTL_MS * 1_000_000 // 2:
            good = self.count(1, "EVAL", EXTEND, 1, grant.name, grant.value, TTL_MS)
            if good >= self.majority and history.now() < grant.until:
                grant.until = until
        return grant.until if history.now() < grant.until else 0

    def release(self, grant):
        good = self.count(1, "EVAL", RELEASE, 1, grant.name, grant.value)
        return "ok" if good >= self.majority else "gone"

    def close(self):
        for server in self.servers:
            server.close()


PING_SECONDS = 1


class RedisNodes(Nodes):
    """The servers do not talk to each other. A client is on a node: it reaches that node's server directly, and the
    others as the network between the nodes allows. They save as they do when nothing is configured, which is Debian's
    way too: a snapshot now and then, so that a server that is killed forgets."""

    saving = ()
    tcp = True
    first_service = "all servers to respond"

    def __init__(self, build, folder, count, _profile, seed):
        super().__init__(build, folder, count, seed)
        self.ports = dict(zip(self.ids, reserve_ports(count)))

    def own_address(self, node):
        return f"127.0.0.1:{self.ports[node]}"

    def prepare(self):
        self.start_relay({node: self.own_address(node) for node in self.ids})
        for node in self.ids:
            os.mkdir(self.data(node))

    def data(self, node):
        return os.path.join(self.folder, f"{node}.redis")

    def command(self, node):
        return ["redis-server", "--port", str(self.ports[node]), "--bind", "127.0.0.1", "--dir", self.data(node),
                *self.saving]

    def address(self, node):
        """All servers, as they are reached from this node."""
        return ",".join(self.own_address(peer) if peer == node else self.relay.links[node, peer] for peer in self.ids)

    def answers(self, node):
        redis = Redis(self.own_address(node), PING_SECONDS)
        try:
            return redis.ask("PING") == b"PONG"
        except (OSError, RedisError):
            return False
        finally:
            redis.close()


class SavingRedisNodes(RedisNodes):
    """As whoever published Redlock advises where servers may crash: each write is on the disk before it is answered."""

    saving = ("--appendonly", "yes", "--appendfsync", "always")


class RedisError(Exception):
    """The server answered with an error, or with what is not understood here."""


class Redis:
    """A server at "HOST:PORT". It is connected when it is asked, and again after a failure."""

    def __init__(self, address, seconds):
        host, port = address.rsplit(":", 1)
        self.address = host, int(port)
        self.seconds = seconds  # For each step: connecting, sending, a piece of the answer.
        self.connection = None
        self.stream = None

    def ask(self, *words):
        """The answer: bytes, a number or None. OSError if there is none in time: what the command did is not known, and
        its answer may come when nobody listens any more."""
        try:
            if self.connection is None:
                self.connection = socket.create_connection(self.address, self.seconds)
                self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.stream = self.connection.makefile("rb")
            encoded = [str(word).encode() for word in words]
            self.connection.sendall(b"*%d\r\n" % len(encoded) +
                                    b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded))
            return self.answer()
        except OSError:
            self.close()
            raise

    def answer(self):
        line = self.stream.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the server closed the connection")
        kind, rest = line[:1], line[1:-2]
        if kind == b"+":
            return rest
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            return self.stream.read(size + 2)[:-2] if size >= 0 else None
        if kind != b"-":
            self.close()
        raise RedisError(rest.decode(errors="replace"))

    def close(self):
        if self.connection is not None:
            self.stream.close()
            self.connection.close()
        self.connection = None
