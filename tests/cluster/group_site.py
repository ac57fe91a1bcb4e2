"""Runs members of a group in threads of the test, and records what they receive."""

import contextlib
import json
import os
import queue
import subprocess
import sys
import threading
from typing import BinaryIO, Callable, Iterable, Iterator, NamedTuple, Sequence

import harness as h

os.environ["RINGLOCK_LIBRARY"] = os.path.join(h.BUILD, "liblock", "liblock.so")

import ringlock  # noqa: E402

GROUP = "replicas"
MIB = 1 << 20
LARGE = 6 * MIB  # This exceeds the window of a transfer.


class Loaded(NamedTuple):
    """Marks a completed load among the events."""
    log: list[str]


class Replica:
    """A member whose state is the list of all messages to the group, followed by `padding` bytes.

    A function in `before_save` or `before_load` runs first, and can block or raise. The error that ends the member becomes
    its last event."""

    def __init__(self, socket: str, name: str, log: Iterable[str] = (), padding: int = 0,
                 before_load: Callable[[], object] = lambda: None, **options: object) -> None:
        self.name = name
        self.log = list(log)
        self.padding = padding
        self.before_save: Callable[[BinaryIO], object] = lambda _: None
        self.before_load = before_load
        self.events: list = []
        self.superseded_logs: list[list[str]] = []
        self.client = ringlock.Client(socket, lazy=True)
        self.member = self.client.member(GROUP, name, **{"save": self.save, "load": self.load, **options})
        self.thread = threading.Thread(target=self.receive, daemon=True)
        self.thread.start()

    def save(self, file: BinaryIO) -> Callable[[BinaryIO], object]:
        self.before_save(file)
        snapshot = json.dumps(self.log).encode() + b"\n" + bytes(self.padding)
        return lambda background: background.write(snapshot)

    def load(self, file: BinaryIO) -> None:
        self.before_load()
        # Any prefix that includes the first line is accepted, so only the library can detect a partial state.
        line, _, padding = file.read().partition(b"\n")
        self.log, self.padding = json.loads(line), len(padding)
        self.events.append(Loaded(list(self.log)))

    def receive(self) -> None:
        try:
            for event in self.member:
                if isinstance(event, ringlock.MemberMessage) and not event.direct:
                    self.log.append(event.data.rstrip(b"\0").decode())
                elif isinstance(event, ringlock.Superseded):
                    self.superseded_logs.append(list(self.log))
                self.events.append(event)
        except Exception as error:
            self.events.append(error)

    def close(self) -> None:
        with contextlib.suppress(ringlock.LockError):
            self.member.close()
        self.thread.join(h.DEADLINE)
        self.client.close()

    def all(self, kind: type | tuple[type, ...]) -> list:
        return [event for event in self.events if isinstance(event, kind)]

    def wait(self, condition: Callable, what: str):
        """Waits for a true result, and fails at once if the member ends first."""
        def happened():
            was_running = self.thread.is_alive()
            result = condition()
            if not result and not was_running:
                raise AssertionError(f"{self.name} ended with {self.events[-1:]} before it {what}")
            return result
        return h.wait_until(happened, f"{self.name} {what}")

    def first(self, kind: type, **fields: object):
        """Waits for an event of this kind with these values."""
        return self.wait(lambda: [event for event in self.all(kind) if all(getattr(event, key) == fields[key] for key in fields)],
                         f"receives {kind.__name__} {fields}")[0]

    def await_view(self, names: Iterable[str], quorate: bool = True) -> ringlock.MemberView:
        def current():
            view = self.member.view
            return (view and names_of(view.members) == sorted(names) and view.quorate == quorate and not view.transitional
                    and view in self.events and view)
        return self.wait(current, f"has a view of {names}")

    def write(self, text: str) -> ringlock.MemberMessage:
        return self.first(ringlock.MemberMessage, number=self.member.send(text.encode(), safe=True))

    def unknown(self) -> list[int]:
        return [number for event in self.all(ringlock.UnknownOutcome) for number in event.numbers]

    def outcomes(self) -> list[int]:
        """The numbers of the member's own messages that it has received, or that were reported as unknown."""
        return sorted([event.number for event in self.all(ringlock.MemberMessage) if event.number] + self.unknown())


def names_of(peers: Iterable[ringlock.Peer]) -> list[str]:
    return sorted(peer.name for peer in peers)


def common_log(*replicas: Replica) -> list[str]:
    """Checks that these members form the group, can write, and have the same state. Returns the log before that write."""
    for replica in replicas:
        replica.await_view([other.name for other in replicas])
    mark = f"mark {len(replicas[0].log)}"
    replicas[-1].write(mark)
    for replica in replicas:
        replica.wait(lambda: mark in replica.log, "receives the mark")
    states = [(replica.log[:replica.log.index(mark)], replica.padding) for replica in replicas]
    h.check(all(state == states[0] for state in states), f"the states differ: {states}")
    return [entry for entry in states[0][0] if not entry.startswith("mark ")]


@contextlib.contextmanager
def traffic(*replicas: Replica) -> Iterator[None]:
    """Each member sends safe messages during the `with`. Afterwards, each message must have exactly one outcome."""
    sent = {replica: replica.outcomes() for replica in replicas}

    def send(replica: Replica) -> None:
        while not background.over.wait(0.002):
            sent[replica].append(replica.member.send(f"{replica.name} {len(sent[replica]) + 1}".encode(), safe=True))

    background = h.Background()
    for replica in replicas:
        background.add(send, replica)
    with background:
        await_progress(*replicas)
        yield
        await_progress(*replicas)
    for replica, numbers in sent.items():
        replica.wait(lambda: len(replica.outcomes()) >= len(numbers), "has an outcome for each of its messages")
        h.check(replica.outcomes() == numbers, f"{replica.name} sent {numbers}, but has outcomes for {replica.outcomes()}")


def await_progress(*replicas: Replica) -> None:
    for replica, before in [(replica, len(replica.outcomes())) for replica in replicas]:
        replica.wait(lambda: len(replica.outcomes()) >= before + 10, "receives more of its messages")


PLAIN_MEMBER = """
import json, sys, threading, ringlock

def send():
    for line in sys.stdin:
        group.send(line.strip().encode())
    group.close()

with ringlock.Client(sys.argv[1]).group(sys.argv[2], member=sys.argv[3]) as group:
    threading.Thread(target=send, daemon=True).start()
    for event in group:
        if isinstance(event, ringlock.View):
            print(json.dumps([" ".join(sorted(member.name for member in part)) for part in event]), flush=True)
        else:
            print(json.dumps([event.data.decode(), event.node]), flush=True)
"""


class PlainMember:
    """A process that uses Client.group() of this version. Its events are (members, joined, left) and (text, node)."""

    def __init__(self, socket: str, name: str, version: h.Version = h.TODAY, prefix: Sequence[str] = ()) -> None:
        environment = {**os.environ, "PYTHONPATH": f"{h.ROOT}/liblock/python"}
        if version.folder:
            environment.update(PYTHONPATH=f"{version.folder}/python", RINGLOCK_LIBRARY=f"{version.folder}/liblock.so.0")
        self.process = subprocess.Popen([*prefix, sys.executable, "-B", "-c", PLAIN_MEMBER, socket, GROUP, name], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment)
        self.events: queue.Queue = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                self.events.put(tuple(json.loads(line)))
        self.events.put("the process has exited")

    def receive(self) -> tuple:
        return self.events.get(timeout=h.DEADLINE)

    def send(self, text: str) -> None:
        print(text, file=self.process.stdin, flush=True)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()


class Members(contextlib.ExitStack):
    """Starts members on the nodes of a cluster, and closes them at the end of the `with`."""

    def __init__(self, cluster: h.Cluster) -> None:
        super().__init__()
        self.cluster = cluster
        self.unblocked = threading.Event()

    def __exit__(self, *error) -> None:
        self.unblocked.set()
        super().__exit__(*error)

    def hang(self, *_: object) -> None:
        self.unblocked.wait()

    def start(self, node: int | str, name: str, **options: object) -> Replica:
        return self.enter_context(contextlib.closing(Replica(self.cluster.socket(node), name, **options)))

    def enter(self, node: int | str, name: str, **options: object) -> Replica:
        """Also waits for the first view."""
        replica = self.start(node, name, **options)
        replica.first(ringlock.MemberView)
        return replica

    def on_each_node(self, **options: object) -> list[Replica]:
        return [self.enter(node, name, **options) for node, name in zip(self.cluster.nodes, "abc")]

    def plain(self, node: int, name: str, **options: object) -> PlainMember:
        return self.enter_context(contextlib.closing(PlainMember(self.cluster.socket(node), name, **options)))
