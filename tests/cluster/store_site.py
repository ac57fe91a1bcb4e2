"""Runs store_program.py in processes that a test can pause and kill, and follows their copies of the state."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any, Callable, Iterable

import harness as h

Event = dict[str, Any]


class SavingCluster(h.Cluster):
    """Its daemons save the table at an orderly stop, even if the folder is not on a memory file system."""

    def write(self, node: int, *arguments: Any, **options: Any) -> None:
        super().write(node, *arguments, **options)
        self.configure(node, {"saved_table": self.path(f"{node}.table")})


class Store:
    """One member. The options are those of store_program.Program and of Client.member()."""

    def __init__(self, socket: str, group: str, name: str, log: Iterable[str] = (), held: Iterable[str] = (),
                 version: h.Version = h.TODAY, variables: dict[str, str] | None = None, **options: object) -> None:
        self.name, self.log = name, list(log)
        self.events: list[Event] = []
        self.view: Event | None = None
        self.outcomes: dict[int, Event] = {}
        self.sent = 0
        self.has_exited = False
        self.changed = threading.Condition()
        package, library = ((f"{version.folder}/python", version.folder) if version.folder else
                            (f"{h.ROOT}/liblock/python", f"{h.BUILD}/liblock"))
        environment = {**os.environ, "PYTHONPATH": package, "RINGLOCK_LIBRARY": f"{library}/liblock.so.0", **(variables or {})}
        # A member that waits for a time-out fails the test, unless the test has chosen a shorter one.
        options = {"log": self.log, "held": list(held), "rejoin": True, "transfer_timeout": 10 * h.DEADLINE, **options}
        command = [sys.executable, "-B", Path(__file__).with_name("store_program.py"), socket, group, name, json.dumps(options)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self) -> None:
        with self.process.stdout as lines:
            for line in lines:
                if line.endswith("\n"):
                    with self.changed:
                        self.note(json.loads(line))
                        self.changed.notify_all()
        with self.changed:
            self.has_exited = True
            self.changed.notify_all()

    def note(self, event: Event) -> None:
        match event["kind"]:
            case "message":
                if event["is_write"]:
                    self.log.append(event["text"])
                if event["number"]:
                    self.outcomes[event["number"]] = event
            case "unknown":
                self.outcomes.update(dict.fromkeys(event["numbers"], {"confirmed": False}))
            case "loaded":
                self.log = event.pop("log")
            case "view":
                self.view = event
            case "disconnected" | "loading":
                self.view = None
        self.events.append(event)

    def tell(self, *command: object) -> None:
        os.write(self.process.stdin.fileno(), json.dumps(command).encode() + b"\n")

    def all(self, kind: str, **fields: object) -> list[Event]:
        return [event for event in self.events if event["kind"] == kind and fields.items() <= event.items()]

    def wait(self, condition: Callable[[], Any], what: str) -> Any:
        """Waits for a true result, and fails at once if the program exits first."""
        __tracebackhide__ = True
        with self.changed:
            self.changed.wait_for(lambda: condition() or self.has_exited, h.DEADLINE)
            result = condition()
            h.check(result, f"this did not happen: {self.name} {what}. Its last events are {self.events[-5:]}")
        return result

    def first(self, kind: str, **fields: object) -> Event:
        return self.wait(lambda: self.all(kind, **fields), f"reports {kind} {fields}")[0]

    def await_view(self, names: Iterable[str], quorate: bool = True) -> None:
        wanted = {"names": sorted(names), "quorate": quorate, "transitional": False}
        self.wait(lambda: self.view and wanted.items() <= self.view.items(), f"has the view {wanted}")

    def send(self, text: str, size: int = 0) -> int:
        self.tell("send", text, size)
        self.sent += 1
        return self.sent

    def outcome(self, number: int) -> Event:
        return self.wait(lambda: self.outcomes.get(number), f"has an outcome for its message {number}")

    def write(self, text: str) -> bool:
        """Returns whether the write is confirmed."""
        return self.outcome(self.send(text))["confirmed"]

    def commit(self, text: str) -> None:
        """Repeats the write until it is confirmed, because the ring may still be changing."""
        h.wait_until(lambda: self.write(text), f"{self.name} confirms {text}")

    def confirmed(self) -> set[str]:
        return {event["text"] for event in self.all("message", confirmed=True, is_write=True)}

    def warnings(self) -> int:
        return len(self.all("view", may_have_lost=True))

    def become_busy(self) -> None:
        self.tell("hold", "receive")
        self.first("held", step="receive")

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def leave(self) -> None:
        self.tell("leave")
        self.first("left")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdin.close()


class Stores(contextlib.ExitStack):
    """Starts the members of one group, and kills them at the end of the `with`."""

    def __init__(self, cluster: h.Cluster, group: str) -> None:
        super().__init__()
        self.cluster, self.group = cluster, group
        self.started: list[Store] = []

    def start(self, node: int | str, name: str, **options: Any) -> Store:
        self.started.append(store := Store(self.cluster.socket(node), self.group, name, **options))
        self.callback(store.kill)
        return store

    def enter(self, node: int | str, name: str, **options: Any) -> Store:
        """Also waits for the first view."""
        store = self.start(node, name, **options)
        store.first("view")
        return store

    def found(self, *nodes: int | str, **options: Any) -> list[Store]:
        """Returns members a, b and so on, which all have the confirmed write "first"."""
        stores = [self.enter(node, name, **options) for node, name in zip(nodes, "abcdefgh")]
        stores[0].commit("first")
        for store in stores:
            store.first("message", text="first", confirmed=True)
        return stores

    def listing(self, node: int) -> dict[str, Event]:
        answer = self.cluster.ask(node, "groups", self.group)
        return {entry["name"]: entry for entry in answer["members"]} if answer else {"no answer": {"state": None}}

    def await_states(self, node: int, **states: str) -> None:
        __tracebackhide__ = True
        seen = {}

        def has_happened() -> bool:
            seen.clear()
            seen.update({name: entry["state"] for name, entry in self.listing(node).items()})
            return seen == states
        try:
            h.wait_until(has_happened, f"node {node} lists {states}")
        except AssertionError as error:
            raise AssertionError(f"{error}; it lists {seen}") from None

    def log_before_new_mark(self, stores: tuple[Store, ...]) -> list[str]:
        """Writes a mark, and checks that the copies are equal up to it."""
        mark = f"mark {stores[0].name} {stores[0].sent}"
        stores[0].commit(mark)
        for store in stores:
            store.wait(lambda: mark in store.log, "has the mark")
        logs = [store.log[:store.log.index(mark)] for store in stores]
        h.check(all(log == logs[0] for log in logs), f"the copies differ, and end with {[log[-10:] for log in logs]}")
        return logs[0]

    def common_log(self, *stores: Store, lost: Iterable[str] = ()) -> list[str]:
        """Checks that these members confirm writes, and have equal copies with all confirmed writes that are not `lost`."""
        for store in stores:
            store.wait(lambda: store.view and {one.name for one in stores} <= set(store.view["names"]), "sees the others")
        self.log_before_new_mark(stores)
        confirmed = set().union(*(store.confirmed() for store in self.started))
        # A write that was held back until the grant can follow the first mark. It precedes any mark that is sent later.
        log = self.log_before_new_mark(stores)
        missing = confirmed - set(log)
        h.check(missing == set(lost), f"{len(missing)} confirmed writes are lost, including {sorted(missing)[:10]}")
        return [text for text in dict.fromkeys(log) if not text.startswith("mark ")]
