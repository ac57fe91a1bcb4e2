"""Ringlock's locks for the programs of a chaos test, through liblock's C interface."""

import ctypes
import os
import threading
import typing

import history
from history import Refused

ERRORS = {-2: "timeout", -4: "not_quorate", -5: "gone", -6: "gone", -7: "lost", -23: "deadlock"}
MODES = {"NL": 0, "CR": 1, "CW": 2, "PR": 3, "PW": 4, "EX": 5}
DEFAULT = "default"  # The lockspace of who names none.
LIMIT = -10  # Of liblock's errors.
NO_OWNER = 0  # Nobody does nothing while the request waits, so it is no part of a deadlock.


class Grant(ctypes.Structure):
    _fields_ = [("id", ctypes.c_uint64), ("token", ctypes.c_uint64)]


class Options(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("socket_path", ctypes.c_char_p), ("command", ctypes.c_char_p),
                ("answer_timeout_ms", ctypes.c_int), ("query_only", ctypes.c_int), ("quorum_now", ctypes.c_int),
                ("unused", ctypes.c_int), ("no_thread", ctypes.c_int), ("silence_ms", ctypes.c_int), ("no_rights", ctypes.c_int),
                ("lease_ms", ctypes.c_int64), ("preferred_lease_ms", ctypes.c_int64)]


LOST_FN = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.POINTER(Grant), ctypes.c_void_p)


def load(build: str) -> ctypes.CDLL:
    return load_file(os.path.join(build, "liblock", "liblock.so"))


def load_file(path: str) -> ctypes.CDLL:
    library = ctypes.CDLL(path)
    library.lock_strerror.restype = ctypes.c_char_p
    library.lock_valid_for_ns.restype = ctypes.c_uint64
    library.lock_connect.argtypes = [ctypes.POINTER(Options), ctypes.POINTER(ctypes.c_void_p)]
    library.lock_acquire.argtypes = [ctypes.c_void_p, ctypes.c_char_p, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_int,
                                     ctypes.c_int, ctypes.POINTER(Grant)]
    for call in (library.lock_release, library.lock_valid_for_ns):
        call.argtypes = [ctypes.c_void_p, ctypes.POINTER(Grant)]
    library.lock_on_lost.argtypes = [ctypes.c_void_p, LOST_FN, ctypes.c_void_p]
    library.lock_dispatch.argtypes = [ctypes.c_void_p]
    library.lock_close.argtypes = [ctypes.c_void_p]
    return library


class Locks:
    """One client of one daemon."""

    def __init__(self, build: str, address: str, answer_timeout_ms: int = 2000, library: str | None = None) -> None:
        """`library` is the path of a liblock to use instead of the build's."""
        self.library = load_file(library) if library else load(build)
        self.options = Options(ctypes.sizeof(Options), address.encode(), b"drill", answer_timeout_ms, 0, 0)
        self.client: typing.Any = None
        self.lost: set[int] = set()  # Tokens whose loss was told.
        self.on_lost = LOST_FN(self.note_loss)  # Kept alive as long as the client.

    def note_loss(self, _client: object, grant: typing.Any, _arg: object) -> None:
        if grant:
            self.lost.add(grant.contents.token)

    def ask_for_lease(self, milliseconds: int, or_less: bool = False) -> None:
        """The next connection asks for this lease."""
        self.options.lease_ms, self.options.preferred_lease_ms = (0, milliseconds) if or_less else (milliseconds, 0)

    def connect(self) -> bool:
        """Whether there is a client now."""
        if self.client is None:
            client = ctypes.c_void_p()
            if self.library.lock_connect(ctypes.byref(self.options), ctypes.byref(client)) != 0:
                return False
            self.client = client
            self.library.lock_on_lost(client, self.on_lost, None)
        return True

    def acquire(self, name: str, mode: str, seconds: float) -> Grant:
        grant = Grant()
        error = self.library.lock_acquire(self.client, None, name.encode(), len(name), MODES[mode],
                                          int(seconds * 1000), ctypes.byref(grant))
        if error != 0:
            raise Refused(ERRORS.get(error, "error"))
        return grant

    def until(self, grant: Grant) -> int:
        """The instant until which the lock may be relied on, 0 if it is not held. Keeps the lease alive."""
        self.library.lock_dispatch(self.client)
        before = history.now()
        valid = int(self.library.lock_valid_for_ns(self.client, ctypes.byref(grant)))
        return int(before) + valid if valid > 0 and grant.token not in self.lost else 0

    def release(self, grant: Grant) -> str:
        error = self.library.lock_release(self.client, ctypes.byref(grant))
        return "ok" if error == 0 else ERRORS.get(error, "error")

    def close(self) -> None:
        if self.client is not None:
            self.library.lock_close(self.client)
        self.client = None


class Request(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("lockspace", ctypes.c_char_p), ("name", ctypes.c_char_p),
                ("name_len", ctypes.c_size_t), ("mode", ctypes.c_int), ("flags", ctypes.c_uint),
                ("owner", ctypes.c_uint64), ("patience_ms", ctypes.c_uint), ("notify", ctypes.c_void_p),
                ("notify_arg", ctypes.c_void_p), ("stop", ctypes.c_void_p)]


class Outcome(ctypes.Structure):
    """Its beginning."""
    _fields_ = [("size", ctypes.c_size_t), ("error", ctypes.c_int), ("grant", Grant)]


class ListItem(ctypes.Structure):
    """Its beginning. Lockspace and name are pointers with lengths."""
    _fields_ = [("lockspace", ctypes.c_size_t * 2), ("name", ctypes.c_size_t * 2), ("granted", ctypes.c_uint32),
                ("waiting", ctypes.c_uint32)]


OUTCOME_FN = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.POINTER(Outcome), ctypes.c_void_p)
LIST_FN = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.POINTER(ListItem), ctypes.c_void_p)
WATCH_FN = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)


class Requests:
    """What any number of clients ask for without waiting: locks, questions and watches. `on_outcome` is called by dispatch()
    with the number that a request was given, its error or 0, and its grant."""

    def __init__(self, build: str, on_outcome: typing.Callable[[int, int, typing.Any], None]) -> None:
        self.library = load(build)
        self.library.lock_acquire_with_async.argtypes = [ctypes.c_void_p, ctypes.POINTER(Request), OUTCOME_FN,
                                                         ctypes.c_void_p, ctypes.c_void_p]
        self.library.lock_list.argtypes = [ctypes.c_void_p, ctypes.c_char_p, ctypes.c_char_p, ctypes.c_size_t, LIST_FN,
                                           ctypes.c_void_p]
        self.library.lock_watch.argtypes = [ctypes.c_void_p, ctypes.c_void_p, WATCH_FN, ctypes.c_void_p]
        self.library.lock_fd.argtypes = [ctypes.c_void_p]
        self.on_outcome = OUTCOME_FN(lambda _, outcome, number: on_outcome(
            number or 0, outcome.contents.error, outcome.contents.grant))

    def connect(self, address: str, command: str, query_only: bool = False, **fields: int) -> tuple[int, ctypes.c_void_p]:
        """Returns the error or 0, and the client. `fields` are further fields of lock_options."""
        options = Options(ctypes.sizeof(Options), address.encode(), command.encode(), 0, int(query_only), 0, **fields)
        client = ctypes.c_void_p()
        return self.library.lock_connect(ctypes.byref(options), ctypes.byref(client)), client

    def ask(self, client: ctypes.c_void_p, name: str, lockspace: str = DEFAULT, number: int = 0,
            owner: int = NO_OWNER) -> int:
        """For a lock that excludes all others. The error, if it could not even be asked for, or 0."""
        request = Request(ctypes.sizeof(Request), lockspace.encode(), name.encode(), len(name), MODES["EX"], 0, owner)
        return int(self.library.lock_acquire_with_async(client, ctypes.byref(request), self.on_outcome, number, None))

    def waiting(self, client: ctypes.c_void_p, name: str, lockspace: str = DEFAULT) -> int:
        """How many wait for this lock, as the daemon knows."""
        found = [0]

        def note(item: typing.Any, _: object) -> int:
            found[0] += item.contents.waiting
            return 0

        self.library.lock_list(client, lockspace.encode(), name.encode(), len(name), LIST_FN(note), None)
        return found[0]

    def watch(self, client: ctypes.c_void_p) -> bool:
        """Watches all that happens, and never reads more than the first event. False if that is refused."""
        told = threading.Event()
        taken: list[bool] = []

        def hear(*_: object) -> int:
            taken.append(True)
            told.set()
            threading.Event().wait()
            return 0

        def run() -> None:
            self.library.lock_watch(client, None, WATCH_FN(hear), None)
            told.set()

        threading.Thread(target=run, daemon=True).start()
        told.wait()
        return bool(taken)
