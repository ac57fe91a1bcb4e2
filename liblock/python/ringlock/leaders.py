"""Leaders. Candidates ask for one lock, and who has it leads. What a leader has to say is the text of its session, which others
see with the lock: so each candidate has a session of its own."""

from __future__ import annotations

import asyncio
import atexit
import collections
import contextlib
import ctypes
import datetime
import os
import threading
import typing
import weakref

from . import library
from .library import LockError, error_of, liblock
from .locks import Held, Lock, Timeout
from .session import Session

if typing.TYPE_CHECKING:
    from .client import Client

VALUE_BYTES_MAX = 64  # More of the text of a session is not kept.
CHANGES_MAX = 1000
END_SECONDS = 1.0
LOOK_MS = 500
FIRST_UID_OF_AGENTS = 1 << 31

_GRANTED, _CONVERTED, _RELEASED, _RESYNC, _LOST = 0, 1, 5, 11, 12  # Kinds of events.
_KINDS = 1 << _GRANTED | 1 << _CONVERTED | 1 << _RELEASED


class Leader(typing.NamedTuple):
    """Who leads. `token` is higher than those of all leaders before."""
    value: str
    node: int
    pid: int
    token: int
    since: datetime.datetime | None


class Election(Lock):
    """As client.elect() makes it. Any number of threads and tasks can use one object: each is a candidate."""

    def __init__(self, client: Client, name: str | bytes, value: str, lockspace: str, timeout: Timeout) -> None:
        super().__init__(client, name, False, lockspace, timeout)
        self.value, self._lockspace = value, lockspace
        size = len(value.encode())
        if not 0 < size <= VALUE_BYTES_MAX or "\0" in value:
            raise LockError(library.INVALID, f"what a leader says has 1 to {VALUE_BYTES_MAX} bytes and no zero among them; "
                                             f"this has {size} bytes")

    def acquire(self, timeout: Timeout = None) -> Held:
        """Waits until this candidate leads. It leads until the release, or until the lock is lost."""
        own = self._client.as_candidate(self.value)
        with _closed_on_failure(own):
            return _alone(own.lock(self.name, lockspace=self._lockspace).acquire(timeout))

    async def acquire_async(self, timeout: Timeout = None) -> Held:
        own = await asyncio.to_thread(self._client.as_candidate, self.value)
        with _closed_on_failure(own):
            return _alone(await own.lock(self.name, lockspace=self._lockspace).acquire_async(timeout))


@contextlib.contextmanager
def _closed_on_failure(client: Client) -> typing.Iterator[None]:
    try:
        yield
    except BaseException:
        client.close()
        raise


def _alone(held: Held) -> Held:
    held.ends_session = True
    return held


# ---- For those who want to know ----

class _Standing(typing.NamedTuple):
    """A leader, and the number of its session and of its request, which name a lock for its whole life."""
    leader: Leader
    lock: tuple[int, int]
    stale: bool = False  # The node has no majority, and shows what it knew last.


def _standing(told: typing.Any, second: int) -> _Standing:
    """Of an event, or of a lock that is shown."""
    value = ctypes.string_at(told.command.data, told.command.len).decode(errors="backslashreplace")
    if told.uid >= FIRST_UID_OF_AGENTS:  # The text begins with the name of the agent.
        value = value.split(": ", 1)[-1]
    since = datetime.datetime.fromtimestamp(second, datetime.UTC) if second else None
    return _Standing(Leader(value, told.node, told.pid, told.token, since), (told.session, told.request))


def ask(session: Session, lockspace: bytes, name: bytes) -> _Standing | None:
    """Who leads now."""
    found: list[_Standing] = []

    def note(item: typing.Any, _: object) -> int:
        lock = item.contents
        # A node that caches the lock is no candidate. A program has no pid either if the daemon is in another PID namespace.
        is_program = lock.pid or ctypes.string_at(lock.command.data, lock.command.len) not in (b"", b"lockd")
        if lock.granted and lock.mode == library.EXCLUSIVE and lock.session and is_program:
            found.append(_standing(lock, lock.since)._replace(stale=bool(lock.stale)))
        return 0

    error = liblock.lock_show(session.handle, lockspace, name, len(name), library.SHOW_FN(note), None)
    if error != 0:
        raise error_of(error, session.handle)
    return found[0] if found else None


class _Watch:
    """A thread that hears of changes, and keeps them for those who wait for them. It ends by itself."""

    all: typing.ClassVar[weakref.WeakSet[_Watch]] = weakref.WeakSet()

    def __init__(self, session: Session, lockspace: bytes, name: bytes) -> None:
        self.session, self.words = session, (lockspace, name)
        self.process = os.getpid()
        self.news = threading.Condition()  # Guards all that follows.
        self.changes: collections.deque[Leader | None] = collections.deque(maxlen=CHANGES_MAX)
        self.waiting: list[tuple[asyncio.AbstractEventLoop, asyncio.Future[None]]] = []
        self.over = False
        self.failure: LockError | None = None
        self._told, self._last = False, typing.cast(Leader | None, None)
        self._standing: _Standing | None = None
        self._token = 0  # The highest that was seen.
        self._missed = False  # Events were: who leads has to be asked.
        self._doubtful = False  # The last look found no daemon with a majority.
        self._stop = ctypes.c_int(0)
        self.thread = threading.Thread(target=self._run, name="ringlock leaders", daemon=True)
        self.all.add(self)
        self.thread.start()

    def _run(self) -> None:
        lockspace, name = self.words
        options = library.WatchOptions(size=ctypes.sizeof(library.WatchOptions), kinds=_KINDS, lockspace=lockspace, name=name,
                                       name_len=len(name), idle_ms=LOOK_MS, stop=ctypes.addressof(self._stop))
        error = liblock.lock_watch(self.session.handle, ctypes.byref(options), library.WATCH_FN(self._heed), None)
        with self.news:
            if not self._stop.value:
                self.failure = self.failure or error_of(error, self.session.handle)
            self.over = True
            self.session.close()
            self._wake()

    def _heed(self, _client: object, event: typing.Any, _arg: object) -> int:
        if self._stop.value:
            return library.CANCELLED  # An older library looks at it only here.
        told = event.contents if event else None
        if told is None or told.kind in (_RESYNC, _LOST):
            self._missed = self._missed or told is not None
            if not self._missed and self._standing is None:
                return 0
            try:
                if not self._look():
                    return 0
            except LockError as error:
                self.failure = error
                return error.code
        elif told.kind != _RELEASED and told.mode == library.EXCLUSIVE:
            # What was granted before we asked is told once more.
            if told.token > self._token:
                self._standing = _standing(told, told.second)
        elif self._standing and self._standing.lock == (told.session, told.request):
            self._standing = None
        self._note()
        return 0

    def _look(self) -> bool:
        """Asks who leads, and returns whether that is settled.

        A leader that cannot be confirmed twice in a row may have been replaced, and is dropped."""
        was_doubtful = self._doubtful
        try:
            standing = ask(self.session, *self.words)
            self._doubtful = standing is not None and standing.stale
        except LockError as error:
            if error.code not in (library.NO_DAEMON, library.DAEMON_GONE):
                raise
            standing, self._doubtful = None, True
        if self._doubtful and was_doubtful:
            self._standing, self._missed = None, True
        elif self._missed and not self._doubtful:
            self._standing, self._missed = standing, False
        return was_doubtful or not self._doubtful

    def _note(self) -> None:
        leader = self._standing.leader if self._standing else None
        self._token = max(self._token, leader.token if leader else 0)
        with self.news:
            if not self._told or leader != self._last:
                self._told, self._last = True, leader
                self.changes.append(leader)
                self._wake()

    def _wake(self) -> None:
        self.news.notify_all()
        waiting, self.waiting = self.waiting, []
        for loop, answer in waiting:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(lambda answer=answer: answer.done() or answer.set_result(None))

    def take(self) -> Leader | None:
        """The next change, which is there, or the end."""
        if self.changes:
            return self.changes.popleft()
        failure, self.failure = self.failure, None
        raise failure or StopIteration

    def end(self) -> None:
        if self.process != os.getpid():
            return
        with self.news:
            self._stop.value = 1
            if self.session.alive:
                liblock.lock_wake(self.session.handle)


class Leaders:
    """As client.leaders() makes it: first who leads now, then each change. None stands for nobody, or for a leader that is
    unknown because the node has lost its majority. For `for` and `async for`, without end. Who is slow gets the last 1,000
    changes."""

    def __init__(self, session: Session, lockspace: str, name: str | bytes) -> None:
        self._watch = _Watch(session, lockspace.encode(), name.encode() if isinstance(name, str) else name)
        weakref.finalize(self, self._watch.end).atexit = False

    def __iter__(self) -> Leaders:
        return self

    def __next__(self) -> Leader | None:
        watch = self._here()
        with watch.news:
            watch.news.wait_for(lambda: watch.changes or watch.over)
            return watch.take()

    def __aiter__(self) -> Leaders:
        return self

    async def __anext__(self) -> Leader | None:
        watch, loop = self._here(), asyncio.get_running_loop()
        while True:
            with watch.news:
                if watch.changes or watch.over:
                    try:
                        return watch.take()
                    except StopIteration:
                        raise StopAsyncIteration from None
                answer: asyncio.Future[None] = loop.create_future()
                watch.waiting.append((loop, answer))
            await answer

    def close(self) -> None:
        """Ends the loops over it. So does the end of the last reference to it."""
        self._watch.end()

    def _here(self) -> _Watch:
        if self._watch.process != os.getpid():
            raise error_of(library.FORKED)
        return self._watch


@atexit.register
def _end_all() -> None:
    """A thread that is in the library must not come back to an interpreter that has ended."""
    for watch in list(_Watch.all):
        if watch.process == os.getpid():
            watch.end()
            watch.thread.join(END_SECONDS)
