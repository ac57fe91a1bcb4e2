"""Bad clients of a real daemon: none of them harms it, or anybody else's lock."""

import concurrent.futures
import contextlib
import os
import random
import socket
import struct
import tempfile
import threading

import pytest

import client_protocol as wire
import harness as h
from harness import check

RANDOM = random.Random()

SESSIONS_OF_A_USER = 256
CONNECTIONS_OF_A_USER = 1200
CONNECTIONS = 4096


@pytest.fixture(autouse=True)
def reseed(seed):
    """Each test draws the same bytes, whichever tests have run before it."""
    RANDOM.seed(seed)


def check_hangs_up(connection):
    """The daemon may have words first."""
    while connection.read() is not None:
        pass


@pytest.mark.timed
def test_garbage(start_cluster):
    cluster = start_cluster(1)
    with h.holder(cluster, 1, "precious"):
        good = wire.acquire(1, b"x")
        bad_streams = [
            b"\0\0\0\0",                                       # A frame of nothing.
            b"\xff\xff\xff\xff",                               # A frame of 4 GiB.
            struct.pack("<I", 24577) + bytes(24577),           # One byte more than a request may have.
            wire.frame(0),
            wire.frame(99),
            wire.frame(wire.WELCOME),                                # What only the daemon says.
            good,                                              # No Hello before it.
            wire.hello(7),
            wire.hello(wire.OPEN) + wire.hello(wire.OPEN),
            wire.hello(wire.QUERY) + good,                           # No session to have a lock in.
            wire.hello(wire.OPEN) + good[:4] + bytes(len(good) - 4),
            wire.hello(wire.OPEN) + struct.pack("<I", 30) + good[4:34],
            wire.hello(wire.OPEN) + wire.acquire(1, b""),
            wire.hello(wire.OPEN) + wire.acquire(1, bytes(256)),
            wire.hello(wire.OPEN) + wire.acquire(1, b"x", lockspace=b""),
            wire.hello(wire.OPEN) + wire.acquire(1, b"x", lockspace=bytes(65)),
            wire.hello(wire.OPEN) + wire.frame(wire.ACQUIRE, good[5:] + b"\0"),
        ]
        for stream in bad_streams:
            with wire.Connection(cluster.socket(1)) as connection:
                connection.send(stream)
                kinds = []
                while (message := connection.read()) is not None:
                    kinds.append(message[0])
                    last = message
                check(kinds and kinds[-1] == wire.REFUSED, f"{stream[:40]} is refused in words, not by {kinds}")
                check(last[1][0] == wire.MALFORMED_REFUSAL and len(last[1]) > 3, f"{stream[:40]} is said to be malformed")

        with wire.Connection(cluster.socket(1)) as connection:
            connection.send(wire.hello(wire.OPEN, version=77))
            reason, advice = connection.read_refusal()
            check(reason == wire.VERSION_REFUSAL and "version" in advice, f"the version is refused: {advice}")

        for _ in range(300):
            with wire.Connection(cluster.socket(1)) as connection:
                stream = RANDOM.choice([b"", wire.hello(wire.OPEN), wire.hello(wire.QUERY)]) + RANDOM.randbytes(RANDOM.randint(1, 300))
                try:
                    connection.send(stream)
                    connection.socket.shutdown(socket.SHUT_WR)
                except OSError:
                    pass  # It has hung up already.
                check_hangs_up(connection)
        # One bit of a good stream changed.
        whole = wire.hello(wire.OPEN) + good + wire.release(2, 1, 5, acknowledged=1)
        for _ in range(300):
            bad = bytearray(whole)
            bad[RANDOM.randrange(len(bad))] ^= 1 << RANDOM.randrange(8)
            with wire.Connection(cluster.socket(1)) as connection:
                try:
                    connection.send(bytes(bad))
                    connection.socket.shutdown(socket.SHUT_WR)
                except OSError:
                    pass
                check_hangs_up(connection)
        cluster.check_well()


def test_names(start_cluster):
    cluster = start_cluster(1)
    with wire.session(cluster, 1) as client:
        for request, name in enumerate([b"\0", bytes(range(256))[1:], b"\xff" * 255, b"a/b\n"], start=1):
            client.send(wire.acquire(request, name))
            check(client.read_reply()[:2] == (request, wire.GRANTED), f"{name[:8]} is a good name")
    for name in ["", "a\nb", "\x1b[2J", "n" * 256, "\udcff"]:
        ended = cluster.lockctl(1, "run", name, "--", "true")
        check(ended.returncode == 64, f"lockctl refuses {name[:8]!r} with 64, not {ended.returncode}")
        check("name" in ended.stderr and "\x1b" not in ended.stderr, f"lockctl says why: {ended.stderr!r}")
    check(cluster.lockctl(1, "run", "n" * 255, "--", "true").returncode == 0, "255 bytes are a good name")


def test_release_of_what_is_not_held(start_cluster):
    cluster = start_cluster(1)
    with wire.session(cluster, 1) as client, wire.session(cluster, 1) as other:
        def reply_to(connection, request):
            connection.send(request)
            return connection.read_reply()

        check(reply_to(client, wire.release(1, 77, 1))[1] == wire.NOT_HELD, "never acquired")
        _, answer, token, _ = reply_to(client, wire.acquire(2, b"mine"))
        check(answer == wire.GRANTED, "granted")
        check(reply_to(client, wire.release(3, 2, token + 1))[1] == wire.NOT_HELD, "held, but with another token")
        check(reply_to(other, wire.release(1, 2, token))[1] == wire.NOT_HELD, "held by another session")
        check(cluster.status(1)["locks"] == 1, "none of this released it")
        check(reply_to(client, wire.release(4, 2, token))[1] == wire.RELEASED, "released by its holder")
        check(reply_to(client, wire.release(5, 2, token))[1] == wire.NOT_HELD, "released already")


@pytest.mark.timed
def test_a_client_that_stops_reading(start_cluster):
    cluster = start_cluster(1)
    with h.holder(cluster, 1, "precious"), wire.session(cluster, 1) as reader:
        before = cluster.daemons[1].resident_kib()
        with wire.session(cluster, 1) as deaf:
            # More questions than all buffers between us can have answers.
            questions = b"".join(wire.frame(wire.STATUS, struct.pack("<I", n)) for n in range(1000))
            sent, request = 0, 0
            try:
                while sent < 1000:
                    deaf.send(questions)
                    sent += 1
                    request += 1
                    reader.send(wire.acquire(request, b"other %d" % request, acknowledged=request - 1))
                    check(reader.read_reply()[1] == wire.GRANTED, "others are served meanwhile")
            except (BrokenPipeError, ConnectionResetError):
                pass
            check(sent < 1000, "the daemon hangs up on a client that does not read")
        grown = cluster.daemons[1].resident_kib() - before
        check(grown < 16 * 1024, f"the daemon has grown by {grown} KiB")
        cluster.check_well()


def test_a_client_that_says_nothing(start_cluster):
    cluster = start_cluster(1)
    with wire.Connection(cluster.socket(1)) as silent, wire.Connection(cluster.socket(1)) as slow:
        slow.send(wire.hello(wire.OPEN)[:9])
        for connection in (silent, slow):
            check_hangs_up(connection)
        cluster.check_well()


def await_room_for_a_connection(cluster):
    """A daemon at its limit refuses queries until it has noticed that its clients have left."""
    cluster.daemons[1].wait_until(lambda: cluster.ask(1, "status"), "the daemon accepts connections again")


@pytest.mark.timed
def test_a_thousand_connections(start_cluster):
    cluster = start_cluster(1)
    with h.holder(cluster, 1, "precious"):
        connections = []

        def connect(kind):
            connection = wire.Connection(cluster.socket(1))
            connections.append(connection)
            connection.send(wire.hello(kind))
            return connection.read_until(wire.WELCOME) if kind == wire.QUERY else connection

        try:
            for _ in range(1000):
                connect(wire.QUERY)
            sessions = 1  # The holder's.
            while True:
                client = connect(wire.OPEN)
                kind, body = client.read()
                while kind == 68:
                    kind, body = client.read()
                if kind != wire.WELCOME:
                    break
                sessions += 1
                if sessions == 150:  # Leave room for the connections that are limited by themselves.
                    for connection in connections[:500]:
                        connection.socket.close()
            check(sessions == SESSIONS_OF_A_USER, f"{sessions} sessions of one user were opened")
            check(kind == wire.REFUSED and body[0] == wire.LIMIT_REFUSAL, "the next session is refused")
            advice = body[3:].decode()
            check("256 sessions" in advice and "close" in advice, f"the refusal says what to do: {advice}")

            refused = cluster.lockctl(1, "run", "other", "-n", "--", "true")
            check(refused.returncode != 0 and "limit" in refused.stderr, f"lockctl says so too: {refused.stderr}")
        finally:
            for connection in connections:
                connection.socket.close()
        # Everything is free again.
        h.wait_until(lambda: cluster.status(1)["sessions"] == 1, "the sessions end with their connections")
        check(cluster.lockctl(1, "run", "other", "-n", "--", "true").returncode == 0, "there is room again")

        connections = []
        try:
            for _ in range(CONNECTIONS_OF_A_USER):
                connection = wire.Connection(cluster.socket(1))
                connections.append(connection)
                try:
                    connection.send(wire.hello(wire.QUERY))
                except BrokenPipeError:
                    pass  # Refused before that; the reason can still be read.
                message = connection.read()
                if message is None or message[0] != wire.WELCOME:
                    break
            check(message is not None and message[0] == wire.REFUSED, "one user can not have all connections")
            advice = message[1][3:].decode()
            check("connections" in advice and "close" in advice, f"the refusal says what to do: {advice}")
            check(len(connections) > 1000, f"only after {len(connections)} connections")
        finally:
            for connection in connections:
                connection.socket.close()
        await_room_for_a_connection(cluster)
        cluster.check_well()


class Honest:
    """Somebody who takes and gives back locks as one should, while others misbehave."""

    def __init__(self, cluster, node=1):
        self.session, self.request, self.kept = wire.session(cluster, node), 0, None

    def __enter__(self):
        self.kept = self.acquire(b"kept")
        return self

    def __exit__(self, kind, *_):
        if kind is None:
            self.work(1)
            check(self.release(*self.kept) == wire.RELEASED, "what was kept all the time was held until now")
        self.session.socket.close()

    def acquire(self, name):
        self.request += 1
        self.session.send(wire.acquire(self.request, name, acknowledged=self.request - 1))
        request, answer, token, _ = self.session.read_reply()
        check((request, answer) == (self.request, wire.GRANTED), f"honest work goes on: {answer}")
        return request, token

    def release(self, lock, token):
        self.request += 1
        self.session.send(wire.release(self.request, lock, token, acknowledged=self.request - 1))
        return self.session.read_reply()[1]

    def work(self, cycles):
        for _ in range(cycles):
            check(self.release(*self.acquire(b"turn")) == wire.RELEASED, "released")


def send_what_goes(connection, data):
    """Sends without waiting for a reader. False when the other side has hung up."""
    connection.socket.setblocking(False)
    try:
        connection.socket.send(data)
    except BlockingIOError:
        pass
    except (BrokenPipeError, ConnectionResetError):
        return False
    finally:
        connection.socket.settimeout(h.DEADLINE)
    return True


@pytest.mark.timed
def test_ids_of_others(start_cluster):
    """A session's locks are its own, whoever knows their numbers and tokens; and its secret is not enough."""
    cluster = start_cluster(1)
    with wire.Connection(cluster.socket(1)) as victim, wire.session(cluster, 1) as thief:
        instance = os.urandom(16)
        victim.send(wire.frame(wire.HELLO, struct.pack("<HB", 1, wire.OPEN) + instance + wire.text(b"victim") + wire.STAMP))
        welcome = victim.read_until(wire.WELCOME)
        session, secret = struct.unpack_from("<Q", welcome, 7)[0], welcome[15:31]
        generation = struct.unpack_from("<Q", welcome, 31)[0]

        def reply_to(connection, request):
            connection.send(request)
            return connection.read_reply()

        _, answer, token, _ = reply_to(victim, wire.acquire(1, b"held"))
        check(answer == wire.GRANTED, "granted")
        with h.holder(cluster, 1, "wanted"):
            check(reply_to(victim, wire.acquire(2, b"wanted", no_queue=False))[1] == 2, "the victim waits, too")
            for request, attack, wanted in ((1, wire.release(1, 1, token), wire.NOT_HELD),
                                            (2, wire.release(2, 1, token, flags=wire.FORCE), wire.NOT_HELD),
                                            (3, wire.release(3, 2, 0, flags=wire.FORCE), wire.NOT_HELD),
                                            (4, wire.convert(4, 1, 0), wire.NOT_HELD),
                                            (5, wire.cancel(5, 2), wire.NOT_WAITING)):
                check(reply_to(thief, attack)[:2] == (request, wanted), f"request {request} of another session's lock")
            status = cluster.status(1)
            check((status["locks"], status["waiting"]) == (3, 1), f"nothing of that has had an effect: {status}")
            check(reply_to(victim, wire.cancel(3, 2))[1] == 4, "the victim has its wait")
        for how, hello in (("another secret", wire.resume(session, os.urandom(16), generation, instance)),
                           ("another process", wire.resume(session, secret, generation, os.urandom(16))),
                           ("another session", wire.resume(session + 1, secret, generation, instance))):
            with wire.Connection(cluster.socket(1)) as connection:
                connection.send(hello)
                message = connection.read()
                while message[0] == wire.STATE:
                    message = connection.read()
                check(message[0] == wire.REFUSED and message[1][0] == wire.LOST_REFUSAL, f"resumed with {how}: {message}")
        check(reply_to(victim, wire.release(4, 1, token))[1] == wire.RELEASED, "the victim has its lock and its connection")


@pytest.mark.timed
@pytest.mark.no_sanitizer("inflates the use of memory")
def test_halves_that_never_end(start_cluster):
    cluster = start_cluster(1)
    with Honest(cluster) as honest:
        before = cluster.daemons[1].resident_kib()
        whole = wire.acquire(1, b"x" * 255)
        longest = struct.pack("<I", 24576) + bytes([wire.ACQUIRE]) + bytes(24570)  # A byte is missing.
        halves = []
        try:
            for i in range(200):
                halves.append(wire.session(cluster, 1))
                halves[-1].send(longest if i % 2 else whole[:RANDOM.randrange(1, len(whole))])
                honest.work(1)
            grown = cluster.daemons[1].resident_kib() - before
            check(grown < 16 * 1024, f"the daemon has grown by {grown} KiB")
            status = cluster.status(1)
            check(status["sessions"] == 201, f"they count as what they are, sessions: {status['sessions']}")
            # Byte by byte is slow, but right.
            for byte in whole[len(whole) - 1:]:
                slow = wire.session(cluster, 1)
                halves.append(slow)
                for one in whole[:-1]:
                    slow.send(bytes([one]))
                slow.send(bytes([byte]))
                check(slow.read_reply()[1] == wire.GRANTED, "a request in pieces of one byte is a request")
        finally:
            for connection in halves:
                connection.socket.close()
        h.wait_until(lambda: cluster.status(1)["sessions"] == 1, "they end with their connections")
        cluster.check_well()


@pytest.mark.timed
@pytest.mark.no_sanitizer("inflates the use of memory")
def test_floods(start_cluster):
    """Of requests that nobody may have so many of, of questions, of connections, and of events for the deaf."""
    cluster = start_cluster(1)
    with Honest(cluster) as honest:
        before, first = cluster.daemons[1].resident_kib(), cluster.status(1)["counters"]
        acquires = b"".join(wire.acquire(n, b"flood %d" % (n % 7), no_queue=False) for n in range(1, 500))
        questions = b"".join(wire.frame(wire.STATUS, struct.pack("<I", n)) for n in range(500))
        alive = b"".join(wire.frame(wire.KEEPALIVE, struct.pack("<Q", 0) + wire.STAMP) for _ in range(500))
        kinds = [(wire.OPEN, acquires), (wire.OPEN, alive), (wire.QUERY, questions), (wire.OPEN, wire.watch() * 100),
                 (wire.QUERY, RANDOM.randbytes(4096))]
        flooders = [None] * len(kinds)
        deaf = wire.session(cluster, 1)
        deaf.send(wire.watch())
        ended = 0
        try:
            for _ in range(1500):
                for i, (kind, data) in enumerate(kinds):
                    if flooders[i] is None:
                        flooders[i] = wire.Connection(cluster.socket(1))
                        flooders[i].send(wire.hello(kind))
                        flooders[i].read_until(wire.WELCOME)
                    if not send_what_goes(flooders[i], data):
                        flooders[i].socket.close()
                        flooders[i] = None
                        ended += 1
                wire.Connection(cluster.socket(1)).socket.close()
                honest.work(1)
            grown = cluster.daemons[1].resident_kib() - before
            check(grown < 24 * 1024, f"the daemon has grown by {grown} KiB")
            check(ended > 20, f"flooders are hung up on: {ended}")
            now = cluster.status(1)["counters"]
            for name in ("connections_refused", "clients_malformed", "clients_slow", "watch_events_lost"):
                check(now[name] > first[name], f"{name} tells of it: {now[name]}")
            check(now["watchers"] >= 1, "who does not read what he watches is not hung up on")
        finally:
            for connection in [*flooders, deaf]:
                if connection is not None:
                    connection.socket.close()

        def only_honest_is_left():
            honest.work(1)  # A broken connection's session stays for more than a lease.
            return cluster.status(1)["sessions"] == 1

        h.wait_until(only_honest_is_left, "nothing is left of the flooders")
        cluster.check_well()


@pytest.mark.timed
@pytest.mark.no_sanitizer("inflates the use of memory")
def test_all_connections():
    """As many as the daemon takes, by four users: those that it has are served all the same."""
    h.require_root("to be several users")
    with h.Cluster(1) as cluster, Honest(cluster) as honest:
        cluster.open_to_users()
        os.chmod(cluster.socket(1), 0o666)
        before, connections, refused = cluster.daemons[1].resident_kib(), [], []
        try:
            for number in range(CONNECTIONS + 50):
                user = 40000 + number // 1100
                os.seteuid(user)
                try:
                    connection = wire.Connection(cluster.socket(1))
                finally:
                    os.seteuid(0)
                connections.append(connection)
                try:
                    connection.send(wire.hello(wire.QUERY))
                except BrokenPipeError:
                    pass
                message = connection.read()
                if message is None or message[0] != wire.WELCOME:
                    refused.append(message)
                if number % 200 == 0:
                    honest.work(5)
            check(len(refused) >= 50, f"{len(refused)} of {len(connections)} were refused")
            check(all(message and message[1][0] == wire.LIMIT_REFUSAL for message in refused), "with the reason")
            honest.work(100)
            grown = cluster.daemons[1].resident_kib() - before
            check(grown < 32 * 1024, f"the daemon has grown by {grown} KiB")
        finally:
            for connection in connections:
                connection.socket.close()
        await_room_for_a_connection(cluster)
        check(cluster.counter(1, "connections_refused") >= 50, "the refusals are counted")
        cluster.check_well()


def test_no_daemon():
    missing = "/nonexistent/lockd.sock"
    ended = h.run(h.LOCKCTL, "--socket", missing, "run", "x", "-n", "--", "true")
    check(ended.returncode == 69, f"no daemon is 69, not {ended.returncode}")
    check(missing in ended.stderr, f"lockctl says where it looked: {ended.stderr}")
    check(not os.path.exists(missing), "and nothing is made")


@contextlib.contextmanager
def server(path, answer):
    """Somebody else's program at a Unix socket; `answer` makes its answer of what it is sent."""
    def serve():
        with contextlib.suppress(OSError):
            while True:
                client, _ = listening.accept()
                with client, contextlib.suppress(OSError):
                    while data := client.recv(4096):
                        client.sendall(answer(data))

    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(path)
        listening.listen()
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield
        finally:
            listening.shutdown(socket.SHUT_RDWR)
            thread.join()


def test_sockets_that_are_no_daemons():
    """Each is told apart, with its path, and is as it was afterwards."""
    with tempfile.TemporaryDirectory() as folder:
        def at(name):
            return os.path.join(folder, name)

        with open(at("file"), "w", encoding="ascii") as file:
            file.write("precious")
        with socket.socket(socket.AF_UNIX) as dead:
            dead.bind(at("dead"))
        long = at("x" * 108)
        verbs = (["run", "a", "-n", "--", "true"], ["run", "a", "--", "true"], ["lock", "a"], ["ls"], ["status"],
                 ["watch"], ["barrier", "a", "-p", "2"], ["evs", "send", "a", "-m", "b"])

        def refused(path, code, why, verbs=verbs):
            with concurrent.futures.ThreadPoolExecutor() as pool:  # Some of them wait for a daemon to start.
                results = pool.map(lambda verb: h.run(h.LOCKCTL, "--socket", path, *verb), verbs)
            for verb, ended in zip(verbs, results):
                check(ended.returncode == code and why in ended.stderr, f"{path}, {verb}: {ended}")
                check(path in ended.stderr or path == long, f"it names the path: {ended}")

        refused(folder, 69, "is a directory")
        refused(at("file"), 69, "not a socket")
        refused(at("dead"), 69, "no process is listening")
        refused(at("missing"), 69, "no such socket")
        refused(long, 64, "at most 107 bytes")
        with server(at("http"), lambda _: b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"):
            refused(at("http"), 78, "not a lock daemon")
        with server(at("echo"), lambda data: data):
            refused(at("echo"), 78, "not a lock daemon")
        with server(at("silent"), lambda _: b""):
            refused(at("silent"), 69, "does not answer", [["run", "a", "-n", "--", "true"], ["ls"]])
        with open(at("file"), encoding="ascii") as file:
            check(file.read() == "precious", "nothing was written")
