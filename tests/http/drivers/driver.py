"""Drives the Python package. tests/http/client_drivers.py describes the commands. Without `connect`, it uses a daemon."""

import asyncio
import concurrent.futures
import logging
import os
import ssl
import sys
import time
import urllib.parse
from pathlib import Path

import ringlock
from ringlock import library

CODES = {library.BUSY: "busy", library.TIMEOUT: "timeout", library.DAEMON_GONE: "unavailable", library.LOST: "lost",
         library.INVALID: "invalid", library.LIMIT: "limit", library.PERMISSION: "denied", library.VERSION: "unsupported",
         library.CANCELLED: "closed", library.NOT_HELD: "closed", library.BROKEN: "broken", library.DIFFERENT: "conflict"}

stand_in = ringlock.StandIn()
pool = concurrent.futures.ThreadPoolExecutor(256)
events: set[str] = set()


class Hook(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        if hasattr(record, "event"):
            events.add(record.event)
            raise RuntimeError("the hook fails on purpose")


def seconds(word: str) -> float | None:
    return None if word in ("forever", "-") else int(word) / 1000


def describe(leader: ringlock.Leader | None) -> str:
    return f"{leader.token} {leader.value}" if leader else "none"


def count_successes(calls: list) -> tuple[int, list]:
    async def gather() -> list:
        return await asyncio.gather(*(call() for call in calls), return_exceptions=True)
    results = [result for result in asyncio.run(gather()) if not isinstance(result, Exception)]
    return len(results), results


class Slot:
    """Each command has a method: do_max_hold() carries out max-hold."""

    def __init__(self) -> None:
        self.client, self.space, self.max_hold, self.message = ringlock.Client(lazy=True), "default", None, ""
        self.begun: list[concurrent.futures.Future[str]] = []
        self.kept: list[ringlock.Held] = []

    def answer(self, command: str, *words: str) -> str:
        try:
            result = getattr(self, "do_" + command.replace("-", "_"))(*words)
        except (ringlock.LockError, ValueError) as error:
            print(error, file=sys.stderr, flush=True)
            self.message, code = str(error), CODES.get(getattr(error, "code", library.INVALID), "lost")
            return "error unauthorized" if code == "denied" and "RINGLOCK_TOKEN" in self.message else f"error {code}"
        return "ok" if result is None else str(result).lower() if isinstance(result, bool) else str(result)

    def do_connect(self, urls: str, token: str, space: str, folder: str) -> None:
        self.space, label, tls = space, os.environ.get("DRIVER_LABEL"), None
        if urls == "stand-in":
            self.client = stand_in.client(name=label)
            return
        if token == "certificate":
            tls = ssl.create_default_context(cafile=f"{folder}/ca.pem")
            tls.load_cert_chain(f"{folder}/client.pem", f"{folder}/client.key")
        self.client = ringlock.Client(url=os.environ.get("RINGLOCK_URL", "") if urls == "-" else urls, tls=tls, lazy=True,
                                      token=None if token in ("-", "certificate") else token, name=label,
                                      lease=seconds(os.environ.get("DRIVER_LEASE_MS", "-")))

    def lock_of(self, kind: str, name: str, wait: str = "forever", argument: str = "-") -> ringlock.Lock:
        options = {"lockspace": self.space, "max_hold": self.max_hold}
        if kind == "once":  # Python's minimum hold must be positive.
            return self.client.once(name, max(seconds(argument), 0.001), **options)
        options["timeout"] = seconds(wait)
        if kind == "semaphore":
            return self.client.semaphore(name, int(argument), **options)
        if kind == "leader":
            return self.client.elect(name, value=argument, **options)
        if kind == "all":
            return self.client.lock_all(name.split(",") if name else [], shared=argument == "shared", **options)
        return self.client.lock(name, shared=kind == "shared", **options)

    def do_take(self, kind: str, name: str, wait: str, argument: str) -> str:
        try:
            self.held = self.lock_of(kind, name, wait, argument).acquire()
        except ringlock.SkippedError:
            return "skipped"
        return ",".join(str(self.held.tokens[one]) for one in (name.split(",") if kind == "all" else [name]))

    def do_within(self, milliseconds: str, name: str) -> object:
        try:
            self.held = asyncio.run(asyncio.wait_for(self.lock_of("exclusive", name).acquire_async(), seconds(milliseconds)))
        except TimeoutError:
            return "error cancelled"
        return self.held.token

    def do_cancel(self, name: str) -> bool:
        return self.do_within("200", name) == "error cancelled"

    def do_max_hold(self, milliseconds: str) -> None:
        self.max_hold = seconds(milliseconds)

    def do_valid(self) -> int:
        return int(self.held.valid_for * 1000)

    def do_loss(self) -> None:
        self.held.lost.wait()

    def do_why(self) -> str:
        return " ".join(self.held.loss or ["none"])

    def do_wanted(self) -> None:
        """Python has no notification, but other scenarios use this command to find out that a request is queued."""
        while not self.lock_of("exclusive", self.held.name).waiters():
            time.sleep(0.01)

    def do_release(self) -> None:
        self.held.release()

    def do_once(self, name: str, milliseconds: str) -> bool:
        return bool(self.lock_of("once", name, argument=milliseconds)(lambda: True)())

    def do_barrier(self, name: str, parties: str, value: str, wait: str) -> str:
        participants = self.client.barrier(name, int(parties), lockspace=self.space).wait(value.encode(), seconds(wait))
        index, = (index for index, one in enumerate(participants) if one.is_me)
        return f"{index} {','.join(one.value.decode() for one in participants)}"

    def do_leader(self, name: str) -> str:
        return describe(self.client.leader(name, lockspace=self.space))

    def do_watch(self, name: str) -> None:
        for leader in self.client.leaders(name, lockspace=self.space):
            print(describe(leader), flush=True)
            if leader and leader.value == "last":
                return

    def do_holders(self, name: str) -> str:
        holders = sorted(self.lock_of("exclusive", name).holders(), key=lambda holder: holder.token)
        return ";".join(f"{one.token} {'shared' if one.shared else 'exclusive'} {one.label}" for one in holders) or "none"

    def do_lose(self, name: str) -> bool:
        return stand_in.lose(name)

    def do_increment(self, path: str) -> object:
        if not self.held.is_held():
            return "error lost"
        total = int(Path(path).read_text()) + 1
        Path(path).write_text(str(total))
        return total

    def do_many(self, prefix: str, count: str, wait: str = "forever") -> int:
        locks = [self.lock_of("exclusive", f"{prefix}{number}", wait) for number in range(int(count))]
        granted, self.many = count_successes([lock.acquire_async for lock in locks])
        return granted

    def do_many_valid(self) -> int:
        return sum(held.is_held() for held in self.many)

    def do_many_release(self) -> int:
        return count_successes([held.release_async for held in self.many])[0]

    def do_compute(self, milliseconds: str) -> None:
        end = time.monotonic() + seconds(milliseconds)
        while time.monotonic() < end:
            pass

    def do_events(self) -> str:
        return ",".join(sorted(events))

    def do_token(self, token: str) -> None:
        self.client.set_token(token)

    def do_message(self) -> str:
        return " ".join(self.message.split())

    def do_background(self, *words: str) -> None:
        self.begun.append(pool.submit(self.answer, *words))

    def do_result(self) -> str:
        return self.begun.pop().result()

    def do_begin(self, kind: str, name: str) -> None:
        self.do_background(*(("barrier", name, "100", "", "forever") if kind == "barrier" else ("keep", kind, name)))

    def do_keep(self, kind: str, name: str) -> None:
        self.kept.append(self.lock_of(kind, name, "forever", "me").acquire())

    def do_outcomes(self) -> str:
        answers = [call.result() for call in self.begun]
        return ",".join(answer.removeprefix("error ") if answer.startswith("error ") else "ok" for answer in answers)

    def do_shutdown(self, _milliseconds: str) -> None:
        """Python has no other shutdown, and this one also releases the locks."""
        self.client.close()


def main() -> None:
    logging.getLogger("ringlock").addHandler(Hook())
    logging.getLogger("ringlock").setLevel(logging.INFO)
    slots = {"0": Slot()}
    slot = slots["0"]
    for line in sys.stdin:
        command, *words = map(urllib.parse.unquote, line.rstrip("\n").split(" "))
        if command == "use":
            slot = slots.setdefault(words[0], Slot())
        print("ok" if command == "use" else slot.answer(command, *words), flush=True)


main()
