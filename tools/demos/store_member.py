"""store_member.py FOLDER NAME MEMBERS: runs the tutorial's store as one member of `tools/demo groups`.

The member writes continuously, and reports its events as lines of JSON. Two files in FOLDER control it. The donor that finds
`stall` removes it, and stops before the end of its state. When `finish` appears, the member waits for the last writes of all
MEMBERS, and saves its copy as NAME.copy."""

import io
import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import BinaryIO

import ringlock
from store import Store

WRITE_INTERVAL = 0.02


def report(kind: str, **fields: object) -> None:
    print(json.dumps({"kind": kind, **fields}), flush=True)


class ObservedStore(Store):
    def __init__(self, folder: Path, name: str) -> None:
        self.stall = folder / "stall"
        super().__init__(name)

    def save(self, file: BinaryIO) -> None:
        try:
            self.stall.unlink()
        except FileNotFoundError:
            report("saving", text=f"sends its {len(self.data):,} keys")
            super().save(file)
            return
        state = io.BytesIO()
        super().save(state)
        file.write(state.getvalue()[:state.tell() * 9 // 10])
        file.flush()
        report("stalled", text=f"has sent 90% of its {state.tell():,} bytes")
        signal.pause()

    def load(self, file: BinaryIO) -> None:
        try:
            first = file.read(1)
            report("loading")
            super().load(io.BytesIO(first + file.read()))
        except ringlock.TransferError:
            report("interrupted", text="discards the incomplete state")
            raise
        report("loaded", text=f"has loaded {len(self.data):,} keys")

    def receive(self) -> ringlock.MemberEvent:
        event = super().receive()
        if isinstance(event, ringlock.MemberView):
            report("view", id=str(event.id), cause=event.cause, quorate=event.quorate, transitional=event.transitional,
                   sides=sorted(sorted(peer.name for peer in side) for side in event.sides))
        elif isinstance(event, ringlock.Superseded):
            report("superseded", text=f"is notified that its {len(self.data):,} keys will be replaced")
        return event


def main(folder: Path, name: str, members: list[str]) -> None:
    store = ObservedStore(folder, name)
    if not store.data:  # The library would receive a state of up to 4 MiB completely before calling load().
        for batch in range(10):
            store.write(b"".join(b"filler/%d/%d=%01000d\n" % (batch, number, number) for number in range(500)))
    count = 0
    while not (folder / "finish").exists():
        count += 1
        # The first entry is never overwritten. Members compete for the second, so its value depends on the order.
        entry = f"{name}/{os.getpid()}/{count}={count}"
        report("write", entry=entry, confirmed=store.write(f"{entry}\nshared/{len(store.data) // 10}={name}".encode()))
        time.sleep(WRITE_INTERVAL)
    while not store.write(f"finished/{name}=".encode()):
        time.sleep(WRITE_INTERVAL)
    while not all(f"finished/{other}".encode() in store.data for other in members):
        store.receive()
    with open(folder / f"{name}.copy", "wb") as file:
        Store.save(store, file)
    report("finished")
    while True:
        Store.receive(store)


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2], sys.argv[3].split(","))
