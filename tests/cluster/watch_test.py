"""What programs hear as it happens, from real daemons: events of locks and daemons (lockctl watch, lockctl ls --lockspaces), and
who leads (lockctl elect, lockctl leader)."""

import contextlib
import json
import queue
import struct
import subprocess
import threading

import pytest

import client_protocol as wire
import harness as h
from harness import LOCKCTL, check, wait_until
from lockctl_users import is_running, line, waiters

JOIN, LEAVE = 20, 21
DONE = 15


class Watcher:
    """lockctl watch in the background; its lines come as they are printed."""

    def __init__(self, cluster, node, *arguments):
        self.process = subprocess.Popen([LOCKCTL, "--socket", cluster.socket(node), "watch", *arguments],
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.lines = queue.Queue()
        self.thread = threading.Thread(target=self.read)
        self.thread.start()

    def read(self):
        for text in self.process.stdout:
            self.lines.put(text)

    def next(self):
        line = self.lines.get(timeout=h.DEADLINE)
        check(line.endswith("\n"), f"a whole line: {line!r}")
        return json.loads(line)

    def until(self, event, **fields):
        """The next event of this type that has these fields, and the types of those before it."""
        before = []
        while True:
            one = self.next()
            if one["event"] == event and all(one[name] == value for name, value in fields.items()):
                return one, before
            before.append(one["event"])

    def __enter__(self):
        check(self.next() == {"event": "resync"}, "the stream begins")
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.thread.join()
        self.process.stdout.close()
        self.process.stderr.close()


def succeeds(ended):
    check(ended.returncode == 0, f"it succeeds: {ended}")
    return ended.stdout


def run(cluster, node, name, *options):
    return cluster.lockctl(node, "run", *options, name, "--", "true")


@pytest.mark.short
@pytest.mark.timed
def test_what_happens_to_a_lock(cluster):
    with Watcher(cluster, 2) as watcher:
        quorum = watcher.next()
        check(quorum["event"] == "quorum" and quorum["primary"] and quorum["votes"] >= quorum["quorum"], f"{quorum}")
        with h.holder(cluster, 1, "jobs"):
            opened, _ = watcher.until("session", change="opened")
            check(opened["node"] == 1 and opened["command"] == "sh", f"{opened}")
            granted = watcher.next()
            shown = json.loads(succeeds(cluster.lockctl(3, "--json", "show", "jobs")))["holders"][0]
            check(granted["event"] == "granted" and granted["lockspace"] == "default", f"{granted}")
            for name in ("mode", "token", "session", "request", "node", "pid", "uid", "command"):
                check(granted[name] == shown[name], f"{name}: {granted}, {shown}")
            check(granted["time"] == shown["since"], f"its time: {granted}, {shown}")
            check(run(cluster, 3, "jobs", "-n").returncode == 75, "busy")
            denied, _ = watcher.until("denied")
            check((denied["name"], denied["wants"], denied["reason"], denied["token"]) == ("jobs", "EX", "busy", None),
                  f"{denied}")
            check(run(cluster, 3, "jobs", "--wait", "100ms").returncode == 75, "waited in vain")
            waits, _ = watcher.until("waits")
            check((waits["wants"], waits["mode"], waits["node"]) == ("EX", None, 3), f"{waits}")
            cancelled, _ = watcher.until("cancelled")
            check(cancelled["reason"] in ("cancelled", "timed out"), f"{cancelled}")
        released, _ = watcher.until("released")
        check(released["token"] == granted["token"] and released["command"] == granted["command"], f"{released}")
        watcher.until("session", change="closed", session=granted["session"])


def test_filters(start_cluster):
    cluster = start_cluster(1)
    with contextlib.ExitStack() as stack:
        def watch(*arguments):
            return stack.enter_context(Watcher(cluster, 1, *arguments))

        exact = watch("--name", "db/a", "--type", "granted,released")
        prefix = watch("--prefix", "db/", "--type", "granted", "--type", "released")
        space = watch("--lockspace", "web", "--type", "granted,released")
        few = watch("--type", "granted", "--count", "2")
        for name in ("other", "db/a", "db/ab"):
            succeeds(run(cluster, 1, name))
        succeeds(cluster.lockctl(1, "run", "--lockspace", "web", "db/a", "--", "true"))

        def told(watcher, count):
            events = [watcher.next() for _ in range(count)]
            return [(event["event"], event["lockspace"], event["name"]) for event in events]

        pairs = [(event, "default", name) for name in ("db/a", "db/ab") for event in ("granted", "released")]
        web = [(event, "web", "db/a") for event in ("granted", "released")]
        check(told(exact, 4) == pairs[:2] + web, "one name, in all lockspaces")
        check(told(prefix, 6) == pairs + web, "names that begin so")
        check(told(space, 2) == web, "one lockspace")
        # The line that begins the stream is one of them.
        check(told(few, 1) == [("granted", "default", "other")] and few.process.wait(h.DEADLINE) == 0, "so many events")


@pytest.mark.timed
def test_what_happens_to_daemons(cluster):
    with Watcher(cluster, 1) as watcher:
        with contextlib.suppress(AssertionError), h.holder(cluster, 3, "jobs"):
            granted, _ = watcher.until("granted")
            cluster.kill(3)
            gone, _ = watcher.until("configuration", kind="transitional")
            check(gone["left"] == [3] and gone["members"] == [1, 2], f"{gone}")
            orphaned, before = watcher.until("session", change="orphaned")
            check("configuration" in before and orphaned["session"] == granted["session"], f"{before} {orphaned}")
            watcher.until("quorum", primary=True)
            released, before = watcher.until("released", token=granted["token"])
            check(released["node"] == 3 and "session" in before, f"{released} {before}")
        # Itself gone and back.
        cluster.kill(1)
        cluster.start(1)
        _, before = watcher.until("resync")
        watcher.until("quorum", primary=True)
        succeeds(run(cluster, 2, "again"))
        watcher.until("granted", name="again")


@pytest.mark.timed
def test_without_a_majority(cluster):
    with Watcher(cluster, 1, "--type", "quorum") as watcher:
        check(watcher.next()["primary"], "well")
        cluster.kill(2, 3)
        lost, _ = watcher.until("quorum", primary=False)
        check(lost["state"] != "active", f"{lost}")
        # Between the two deaths there may have been a majority again.
        h.wait_until(lambda: cluster.status(1)["votes"] == 1 and not cluster.status(1)["primary"], "node 1 is alone")
        with Watcher(cluster, 1) as other:
            check(not other.until("quorum")[0]["primary"], "a new one hears that at once")


@pytest.mark.timed
def test_a_watcher_that_does_not_read(start_cluster):
    cluster = start_cluster(1)
    with h.holder(cluster, 1, "precious"), Watcher(cluster, 1, "--type", "granted") as reader:
        before = cluster.daemons[1].resident_kib()
        # Stopped, it reads nothing: neither its pipe nor its socket.
        deaf = subprocess.Popen([LOCKCTL, "--socket", cluster.socket(1), "watch"], stdout=subprocess.PIPE, text=True)
        try:
            check(json.loads(deaf.stdout.readline()) == {"event": "resync"}, "it watches")
            with wire.session(cluster, 1) as client:
                request = 0
                while cluster.counter(1, "watch_events_lost") == 0:
                    for _ in range(500):
                        client.send(wire.acquire(request + 1, b"x" * 200, acknowledged=request))
                        _, answer, token, _ = client.read_reply()
                        check(answer == wire.GRANTED, "others are served meanwhile")
                        client.send(wire.release(request + 2, request + 1, token, acknowledged=request + 1))
                        check(client.read_reply()[1] == wire.RELEASED, "and give back")
                        request += 2
            check(cluster.daemons[1].resident_kib() - before < 16 * 1024, "the daemon keeps little for it")
            lost = next(json.loads(line) for line in deaf.stdout if '"lost"' in line)
            check(lost["count"] > 0 and set(lost) == {"event", "count"}, f"{lost}")
            succeeds(run(cluster, 1, "after"))
            next(line for line in deaf.stdout if '"after"' in line)
        finally:
            deaf.kill()
            deaf.wait()
            deaf.stdout.close()
        names = {reader.until("granted")[0]["name"] for _ in range(request // 2)}
        check(names == {"x" * 200}, "who reads is told all")


def test_exit_codes(start_cluster):
    cluster = start_cluster(1)
    with contextlib.ExitStack() as stack:
        missing = h.run(LOCKCTL, "--socket", "/nonexistent/lockd.sock", "watch")
        check(missing.returncode == 69 and "/nonexistent/lockd.sock" in missing.stderr, f"no daemon: {missing}")
        for wrong in (["--type", "nothing"], ["--name", ""], ["--name", "a", "--prefix", "b"], ["--count", "0"], ["a"]):
            check(cluster.lockctl(1, "watch", *wrong).returncode == 64, f"usage: {wrong}")
        for query in range(64):
            watcher = stack.enter_context(wire.Connection(cluster.socket(1)))
            watcher.send(wire.hello(wire.QUERY) + wire.watch(query))
            watcher.read_until(wire.WELCOME)
            watcher.read()
        check(cluster.counter(1, "watchers") == 64, "they are counted")
        full = cluster.lockctl(1, "watch")
        check(full.returncode == 69 and "watchers" in full.stderr, f"one too many: {full}")


@pytest.mark.timed
def test_lockspaces(cluster):
    with contextlib.ExitStack() as stack:
        def ask(node, *options):
            return json.loads(succeeds(cluster.lockctl(node, "--json", "ls", "--lockspaces", *options)))

        def say(session, kind, request, rest):
            session.send(wire.frame(kind, struct.pack("<QQ", request, request - 1) + wire.STAMP + rest))
            while True:
                message = session.read()
                check(message is not None, "the daemon goes on")
                if message[0] == wire.REPLY:
                    return struct.unpack_from("<QB", message[1])[1]

        check(ask(1) == {"lockspaces": [], "stale": False}, "nobody has joined one")
        watcher = stack.enter_context(Watcher(cluster, 1, "--type", "lockspace", "--lockspace", "web"))
        join = struct.pack("<BH", 1, 0o640) + wire.text(b"web")
        sessions = {node: stack.enter_context(wire.session(cluster, node)) for node in (2, 3)}
        for members, node in enumerate((2, 3), start=1):
            check(say(sessions[node], JOIN, 1, join) == DONE, "joined")
            event = watcher.next()
            check(event["event"] == "lockspace" and len(event["members"]) == members, f"{event}")
        check(say(sessions[2], JOIN, 2, struct.pack("<BH", 1, 0) + wire.text(b"other")) == DONE, "another one")
        for node in (1, 2, 3):
            shown = ask(node)["lockspaces"]
            check([space["name"] for space in shown] == ["other", "web"], f"by name: {shown}")
            web = shown[1]
            check(web["members"] == [{"node": 2, "slot": 1}, {"node": 3, "slot": 2}], f"{web}")
            check(web["recovered"] and web["failed"] == [] and web["generation"] == 2, f"{web}")
        text = succeeds(cluster.lockctl(1, "ls", "--lockspaces"))
        check("web" in text and "2:1" in text and "3:2" in text and "rw-r-----" in text, text)
        cluster.kill(3)
        failed = watcher.next()
        check(failed["failed"] == [{"node": 3, "slot": 2}] and not failed["recovered"], f"{failed}")
        recovered = watcher.next()
        check(recovered["failed"] == [] and recovered["recovered"], f"{recovered}")
        wait_until(lambda: ask(1)["lockspaces"][1]["members"] == [{"node": 2, "slot": 1}], "and so it is shown")
        check(say(sessions[2], LEAVE, 3, b"\0" + wire.text(b"web")) == DONE, "left")
        check(watcher.next()["members"] == [], "the last one has left")
        check([space["name"] for space in ask(1)["lockspaces"]] == ["other"], "and it is gone")
        cluster.kill(2)
        wait_until(lambda: ask(1)["stale"], "without a majority it is what was known last")


# ---- Elections ----

# What people type and what programs say must come out as it went in.
VALUES = ["10.0.0.1:80", "two words", "it's \"quoted\" $(id) `id` \\n", "first\nsecond\n", "Zürich → 東京 🔒", "-x", "\x1b[31mred",
          "x" * 64]


@contextlib.contextmanager
def candidate(cluster, node, name, value, *options, command=("sh", "-c", "echo $$ $LOCK_TOKEN; exec sleep 1000")):
    process = subprocess.Popen([LOCKCTL, "--socket", cluster.socket(node), "elect", name, f"--value={value}", *options, "--",
                                *command], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        yield process
    finally:
        process.terminate()
        process.communicate(timeout=h.DEADLINE)


class LeaderWatcher:
    """lockctl leader --watch; its lines come as they are printed."""

    def __init__(self, cluster, node, name, *options):
        self.process = subprocess.Popen([LOCKCTL, "--socket", cluster.socket(node), *options, "leader", name, "--watch"],
                                        stdout=subprocess.PIPE, text=True)
        self.lines = queue.Queue()
        self.thread = threading.Thread(target=lambda: [self.lines.put(text) for text in self.process.stdout])
        self.thread.start()

    def next(self):
        return self.lines.get(timeout=h.DEADLINE).removesuffix("\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.thread.join()
        self.process.stdout.close()


@pytest.mark.short
@pytest.mark.timed
@pytest.mark.elect
def test_the_next_one_leads(cluster):
    with contextlib.ExitStack() as stack:
        nobody = cluster.lockctl(3, "leader", "web")
        check(nobody.returncode == 1 and nobody.stdout == "" and "there is no leader for web" in nobody.stderr, f"{nobody}")
        watchers = [stack.enter_context(LeaderWatcher(cluster, node, "web")) for node in (2, 3)]
        programs = stack.enter_context(LeaderWatcher(cluster, 3, "web", "--json"))
        check([watcher.next() for watcher in watchers] == ["", ""], "nobody leads, and that is said first")
        check(json.loads(programs.next())["value"] is None, "to programs too")

        first = stack.enter_context(candidate(cluster, 1, "web", "one:80"))
        pid, token = map(int, line(first).split())
        second = stack.enter_context(candidate(cluster, 2, "web", "two:80"))
        wait_until(lambda: len(waiters(cluster, 3, "web")) == 1, "the second candidate waits")
        for node in (1, 2, 3):
            check(cluster.lockctl(node, "leader", "web").stdout == "one:80\n", f"node {node} knows the leader")
        told = json.loads(cluster.lockctl(3, "--json", "leader", "web").stdout)
        check((told["value"], told["node"], told["token"], told["stale"]) == ("one:80", 1, token, False), f"{told}")
        check(told["since"] > 0 and told["pid"] > 0, f"{told}")
        check(cluster.lockctl(3, "elect", "web", "--value", "three:80", "-n", "--", "true").returncode == 75, "not another one")

        cluster.kill(1)
        next_pid, next_token = map(int, line(second).split())
        check(next_token > token and next_pid != pid, "the next leader has a higher token")
        check(first.wait(h.DEADLINE) == 79 and not is_running(pid), "the first one's command was ended before")
        for watcher in watchers:
            check([watcher.next() for _ in range(3)] == ["one:80", "", "two:80"], "each leader in turn")
        values = [None]
        while values[-1] != "two:80":
            value = json.loads(programs.next())["value"]  # Or it is the quorum that changed.
            values += [value] if value != values[-1] else []
        check(values == [None, "one:80", None, "two:80"], f"{values}")


@pytest.mark.elect
def test_text_stays_text(start_cluster):
    cluster = start_cluster(1)
    for value in VALUES:
        with candidate(cluster, 1, "web", value) as leader:
            line(leader)
            told = cluster.lockctl(1, "--json", "leader", "web").stdout
            check(json.loads(told)["value"] == value, f"{value!r}: {told}")
            plain = cluster.lockctl(1, "leader", "web").stdout
            check(plain.count("\n") == 1 and "\x1b" not in plain, f"{value!r} is one line: {plain!r}")
        wait_until(lambda: cluster.lockctl(1, "leader", "web").returncode == 1, "nobody leads any more")
    for wrong in ("", "x" * 65, "é" * 33):
        refused = cluster.lockctl(1, "elect", "web", f"--value={wrong}", "--", "echo", "never")
        check(refused.returncode == 64 and "1 to 64 bytes" in refused.stderr and refused.stdout == "", f"{refused}")


@pytest.mark.timed
@pytest.mark.elect
def test_readers_wait(start_cluster):
    cluster = start_cluster(1)
    late = cluster.lockctl(1, "leader", "web", "--wait", "100ms")
    check(late.returncode == 1, f"nobody came: {late}")
    reader = subprocess.Popen([LOCKCTL, "--socket", cluster.socket(1), "leader", "web", "--wait", "1h"],
                              stdout=subprocess.PIPE, text=True)
    wait_until(lambda: cluster.counter(1, "watchers") == 1, "it waits")
    with candidate(cluster, 1, "web", "here"):
        check(reader.communicate(timeout=h.DEADLINE)[0] == "here\n" and reader.returncode == 0, "it hears of the leader")
    # Who shares the lock, or has it in another lockspace, does not lead.
    for options in (("-s",), ("--lockspace", "other")):
        shared = cluster.lockctl(1, "run", "web", *options, "--", LOCKCTL, "--socket", cluster.socket(1), "leader", "web")
        check(shared.returncode == 1, f"{options}: {shared}")


@pytest.mark.timed
@pytest.mark.elect
def test_a_leader_without_a_majority(cluster):
    with candidate(cluster, 1, "web", "one:80") as leader:
        line(leader)
        with LeaderWatcher(cluster, 1, "web", "--json") as programs:
            check(json.loads(programs.next())["stale"] is False, "all is well")
            cluster.kill(2, 3)
            check(json.loads(programs.next())["stale"] is True, "this node may be wrong now, and says so")
            told = json.loads(programs.next())
            while not told["unknown"]:
                told = json.loads(programs.next())
            check(told["value"] is None, f"after the lease it names no leader: {told}")
            asked = cluster.lockctl(1, "leader", "web")
            check(asked.returncode == 69 and asked.stdout == "" and "is unknown" in asked.stderr, f"{asked}")
            cluster.start(2, 3)
            wait_until(lambda: not json.loads(programs.next())["unknown"], "with a majority it knows again")
            cluster.kill(1)
            wait_until(lambda: json.loads(programs.next())["unknown"], "without a daemon it does not")
