"""The client, which creates all other objects."""

from __future__ import annotations

import datetime
import math
import operator
import os
import typing

from . import library
from .arguments import Timeout, lease_milliseconds
from .barriers import Barrier
from .groups import Group
from .jobs import Once
from .leaders import Election, Leader, Leaders, find_leader
from .locks import Lock
from .members import GroupMember
from .ranges import Part, Range
from .reentrant import RLock
from .repairs import Repair
from .session import Connectable, Session
from .state_tasks import RankFunction, StateFunction
from .waiting import run


class Client(Connectable):
    """A connection to the daemon of this machine. Its locks are renewed in the background, and released when the process ends.

    In a forked child, or after pickling, it holds nothing and connects again when it is used."""

    def __init__(self, socket: str | os.PathLike[str] | None = None, *, name: str | None = None, rights: bool = True,
                 lazy: bool = False, lease: float | datetime.timedelta | None = None, wait_for_release: bool = True,
                 preferred_lease: float | datetime.timedelta | None = None) -> None:
        """`socket` defaults to LOCKD_SOCKET or the system's socket. `name` is the label that `lockctl show` prints. Without
        `rights`, no lock is granted from the node's cache. A `lazy` client connects when it is first used.

        With a `lease`, the locks survive an outage of about that time minus three seconds, and others wait for that long if
        this machine fails. Connecting raises LockError if the cluster cannot grant it. A `preferred_lease` counts only
        without `lease`, and is shortened to the cluster's limit instead.

        Without `wait_for_release`, a block ends as soon as its release has been sent, which saves a round trip. close() and
        the exit of the interpreter then wait for the confirmations."""
        self._waits_for_release = wait_for_release
        self._session = Session(None if socket is None else os.fsencode(socket), name.encode() if name else None, rights,
                                lease_milliseconds(preferred_lease if lease is None else lease))
        self._session.accepts_less = lease is None
        if not lazy:
            self.session()

    def __reduce_ex__(self, protocol: typing.SupportsIndex) -> str | tuple[typing.Any, ...]:
        return "default_client" if self is default_client else super().__reduce_ex__(protocol)

    def session(self) -> Session:
        """Connects now, unless the client is connected already."""
        run(self._session.connect(math.inf))
        return self._session

    @property
    def lease(self) -> float | None:
        """The granted lease in seconds. It is None if the client has not asked for a lease, or is not connected."""
        return self._session.granted_lease_ms() / 1000 or None

    def lock(self, name: str | bytes, *, shared: bool = False, lockspace: str = "default", timeout: Timeout = None,
             range: Range | None = None) -> Lock:
        """Returns a lock that waits up to `timeout`. Any number of readers can hold it `shared`.

        With `range=(start, end)`, it covers only those bytes. The end is excluded, and None means the end of the resource."""
        return Lock(self, name, shared, lockspace, timeout, range=range)

    def lock_all(self, names: typing.Iterable[Part], *, shared: bool = False, lockspace: str = "default",
                 timeout: Timeout = None, range: Range | None = None) -> Lock:
        """Returns a lock that acquires all names atomically. Their order cannot cause a deadlock.

        A pair (name, (start, end)) has a range of its own, and `range` applies to the other names."""
        if isinstance(names, (str, bytes)):
            raise TypeError("lock_all() takes a list of names; use lock() for a single name")
        unique = [*dict.fromkeys(names)]
        if not 1 <= len(unique) <= library.PARTS_MAX:
            raise ValueError(f"lock_all() takes 1 to {library.PARTS_MAX} names, not {len(unique)}")
        first = unique[0]
        return Lock(self, first[0] if isinstance(first, tuple) else first, shared, lockspace, timeout, parts=unique, range=range)

    def semaphore(self, name: str | bytes, slots: int, *, lockspace: str = "default", timeout: Timeout = None) -> Lock:
        """Returns a lock that up to `slots` callers can hold at the same time, each with its own token."""
        if not 1 <= operator.index(slots) <= library.SLOTS_MAX:
            raise ValueError(f"a semaphore must have 1 to {library.SLOTS_MAX} slots, not {slots}")
        return Lock(self, name, False, lockspace, timeout, slots)

    def rlock(self, name: str | bytes, *, lockspace: str = "default", timeout: Timeout = None,
              range: Range | None = None) -> RLock:
        """Returns a lock that its holder can take again, like threading.RLock. That includes any part of its range."""
        return RLock(self, name, lockspace, timeout, range)

    def once(self, name: str | bytes, at_least: float | datetime.timedelta = 30, *, lockspace: str = "default",
             timeout: Timeout = 30) -> Once:
        """Returns a decorator and context manager that skips a job while it runs elsewhere, and for `at_least` from its start.

        `timeout` limits the wait for the cluster. The caller never waits for another job."""
        return Once(self, name, at_least, lockspace, timeout)

    def elect(self, name: str | bytes, *, value: str, lockspace: str = "default", timeout: Timeout = None) -> Election:
        """Returns a lock whose holder leads. Other programs can read its `value` of up to 64 bytes, such as an address."""
        return Election(self, name, value, lockspace, timeout)

    def leader(self, name: str | bytes, *, lockspace: str = "default") -> Leader | None:
        """Returns the leader, or None. A node without a quorum raises UnavailableError."""
        return run(find_leader(self._session, lockspace, name, self._answer_deadline()))

    def leaders(self, name: str | bytes, *, lockspace: str = "default") -> Leaders:
        """Returns an iterator over the current leader and each change. It has a connection of its own."""
        self._session.check_open()
        return Leaders(Session(self._session.socket, None, True, query_only=True), lockspace, name)

    def as_candidate(self, value: str) -> Client:
        """Returns another client of the same daemon, with this name and the same lease."""
        socket, lease = self._session.socket, self._session.lease_ms / 1000 or None
        return Client(None if socket is None else os.fsdecode(socket), name=value, rights=False,
                      lease=None if self._session.accepts_less else lease, preferred_lease=lease)

    def repair(self, lockspace: str = "default", *, timeout: Timeout = None) -> Repair:
        """Returns a context manager that waits for a failure in a retaining lockspace, and holds its locks for the block."""
        return Repair(self._session, lockspace, timeout)

    def barrier(self, name: str | bytes, parties: int, *, lockspace: str = "default") -> Barrier:
        """Returns a barrier for this number of processes, threads or tasks."""
        return Barrier(self, name, parties, lockspace)

    def group(self, name: str, *, member: str | None = None) -> Group:
        """Joins a group. Other members see this process as `member`, which defaults to the name of the program."""
        return Group(self, name, member)

    def member(self, group: str, name: str | None = None, *, save: StateFunction | None = None, load: StateFunction | None = None,
               rank: RankFunction | None = None, rejoin: bool = False, transfer_timeout: Timeout = 30, stored: bool = False,
               give_up_after: Timeout = None) -> GroupMember:
        """Enters a group as a new member with an id of its own. `name` defaults to the name of the program.

        `save(file)` writes the shared state to a binary file, and `load(file)` replaces it. After a merge, the state with the
        highest `rank(side)` continues. All three run inside receive(). `save` can instead return a function, which writes a
        snapshot to the file in the background. With `rejoin`, the member survives a restart of its daemon.

        With `stored`, the program enters with a state of its own, which competes by its rank unless the running group has
        one. After `give_up_after` seconds of waiting for absent copies, the member gives them up, which can lose writes."""
        return GroupMember(self, group, name, save, load, rank, rejoin, transfer_timeout, stored, give_up_after)

    def close(self, *, stopped: bool = False) -> None:
        """Releases all locks, and makes waiting calls raise LockError. A closed client stays closed. `stopped` states that all
        work under its locks has ended, so that the locks that it has lost in a retaining lockspace need no fencing."""
        self._session.close(stopped)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


default_client = Client(lazy=True)
