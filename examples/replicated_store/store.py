#!/usr/bin/env python3
"""A replicated store. KEY=VALUE writes, and KEY reads. Without arguments, the program keeps a copy."""

import sys
from typing import BinaryIO

import ringlock


def parse(lines: bytes) -> dict[bytes, bytes]:
    pairs = (line.split(b"=", 1) for line in lines.split(b"\n") if b"=" in line)
    return {key: value for key, value in pairs}


class Store:
    def __init__(self, name: str) -> None:
        self.data: dict[bytes, bytes] = {}
        self.member = ringlock.member("store", name, save=self.save, load=self.load, rejoin=True)
        while self.member.view is None:  # The state arrives before the first view.
            self.receive()

    def save(self, file: BinaryIO) -> None:
        file.writelines(b"%s=%s\n" % entry for entry in self.data.items())

    def load(self, file: BinaryIO) -> None:
        self.data = parse(file.read())

    def receive(self) -> ringlock.MemberEvent:
        event = self.member.receive()
        if isinstance(event, ringlock.MemberMessage) and not event.direct:
            self.data.update(parse(event.data))
        return event

    def write(self, lines: bytes) -> bool:
        """Applies lines of the form KEY=VALUE atomically. Returns whether the write is confirmed."""
        number = self.member.send(lines, safe=True)
        while True:
            event = self.receive()
            if isinstance(event, ringlock.MemberMessage) and event.number == number:
                return event.confirmed
            if isinstance(event, ringlock.UnknownOutcome) and number in event.numbers:
                return False


if __name__ == "__main__":
    store = Store("python")
    with store.member:
        for word in sys.argv[1:]:
            if "=" in word:
                print("confirmed" if store.write(word.encode()) else "not confirmed")
            else:
                print(store.data.get(word.encode(), b"(not set)").decode())
        if len(sys.argv) == 1:
            print(f"keeping a copy of {len(store.data)} keys", flush=True)
            while True:
                store.receive()
