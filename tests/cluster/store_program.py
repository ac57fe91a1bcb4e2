"""store_program.py SOCKET GROUP NAME OPTIONS: a member whose state is the list of all writes. store_site.py controls it.

It reads commands and reports events as lines of JSON. The message "NEW after OLD" is a write only if OLD is the last one,
and "?" is a read."""

import contextlib
import json
import os
import queue
import sys
import threading
import time
from typing import BinaryIO, Callable

import ringlock

MIB = 1 << 20
OUTPUT = threading.Lock()


def report(kind: str, **fields: object) -> None:
    with OUTPUT:
        print(json.dumps({"kind": kind, **fields}), flush=True)


class Program:
    def __init__(self, socket: str, group: str, name: str, log: list[str], held: list[str], padding_mib: int = 0,
                 has_state: bool = True, has_rank: bool = False, **options: object) -> None:
        self.log, self.padding_mib = log, padding_mib
        self.outbox: queue.Queue[bytes] = queue.Queue()
        self.gates = {step: threading.Event() for step in ("receive", "save", "load")}
        for step in self.gates.keys() - held:
            self.gates[step].set()
        if has_state:
            options.update(save=self.save, load=self.load, rank=self.rank if has_rank else None)
        client = ringlock.Client(socket, lazy=True)
        report("started")
        while True:
            with contextlib.suppress(ringlock.UnavailableError):
                self.member = client.member(group, name, **options).__enter__()
                break
            time.sleep(0.02)
        report("entered")

    def pass_gate(self, step: str) -> None:
        if not self.gates[step].is_set():
            report("held", step=step)
            self.gates[step].wait()

    def save(self, _file: BinaryIO) -> Callable[[BinaryIO], None]:
        snapshot = json.dumps(self.log).encode() + b"\n"

        def write(file: BinaryIO) -> None:
            self.pass_gate("save")
            file.write(snapshot)
            for _ in range(self.padding_mib):
                file.write(bytes(MIB))
        return write

    def load(self, file: BinaryIO) -> None:
        """A load that is held still advances, at about 1 MiB a second."""
        log = json.loads(file.readline())
        report("loading")
        while file.read(MIB // 64):
            self.gates["load"].wait(1 / 64)
        self.log = log
        report("loaded", log=log)

    def rank(self, _side: object) -> int:
        return len(self.log)

    def obey(self) -> None:
        for command, *arguments in map(json.loads, sys.stdin):
            if command == "send":
                self.outbox.put(arguments[0].encode().ljust(arguments[1], b"\0"))
            elif command == "hold":
                self.gates[arguments[0]].clear()
            elif command == "release":
                self.gates[arguments[0]].set()
            else:
                threading.Thread(target=self.leave, daemon=False).start()
        os._exit(1)  # The test has gone.

    def leave(self) -> None:
        report("leaving")
        self.member.close()
        report("left")

    def send(self) -> None:
        with contextlib.suppress(ringlock.LockError):  # receive() reports the end of the member.
            while data := self.outbox.get():
                while not self.try_to_send(data):
                    report("slowed")

    def try_to_send(self, data: bytes) -> bool:
        with contextlib.suppress(ringlock.LockTimeoutError):
            return bool(self.member.send(data, safe=True, timeout=1))
        return False

    def receive(self) -> None:
        self.pass_gate("receive")
        event = self.member.receive(0.1)
        if isinstance(event, ringlock.MemberMessage):
            text, has_condition, expected = event.data.rstrip(b"\0").decode().partition(" after ")
            previous = "".join(self.log[-1:])
            is_write = text != "?" and (not has_condition or expected == previous)
            report("message", text=text, number=event.number, confirmed=event.confirmed, previous=previous, is_write=is_write)
            if is_write:
                self.log.append(text)
        elif isinstance(event, ringlock.MemberView):
            report("view", names=sorted(peer.name for peer in event.members), quorate=event.quorate,
                   transitional=event.transitional, may_have_lost=getattr(event, "may_have_lost", None))
        elif isinstance(event, ringlock.UnknownOutcome):
            report("unknown", numbers=event.numbers)
        else:
            report(type(event).__name__.lower())

    def run(self) -> None:
        for work in (self.obey, self.send):
            threading.Thread(target=work, daemon=True).start()
        try:
            while True:
                with contextlib.suppress(ringlock.LockTimeoutError):
                    self.receive()
        except ringlock.LockError as error:
            report("ended", error=type(error).__name__, text=str(error))


if __name__ == "__main__":
    Program(*sys.argv[1:4], **json.loads(sys.argv[4])).run()
