"""Locks for programs on several machines. One program holds a lock and the others wait, even if a machine crashes or the
network splits.

    import ringlock

    with ringlock.lock("jobs") as held:
        work(held.token)

The functions of this module are the methods of a default Client, which connects when it is first used: to the local lockd,
or to RINGLOCK_URL on a machine that has none."""

from .arguments import Timeout
from .barriers import Barrier, Participant
from .client import Client, default_client as _client
from .errors import (BrokenError, BusyError, DeadlockError, LockError, LockTimeoutError, LostError, NoSuchMemberError,
                     SkippedError, TransferError, UnavailableError, UnsupportedError)
from .groups import Group, Member, Message, View
from .held import Held, LossEvent
from .holders import LockInfo
from .http.core.lease import Loss
from .jobs import Once
from .leaders import Election, Leader, Leaders
from .locks import Lock
from .member_events import (Disconnected, MemberEvent, MemberId, MemberMessage, MemberView, Peer, SaveFailed, Side, Superseded,
                            Undeliverable, UnknownOutcome, ViewId)
from .members import GroupMember
from .ranges import Range
from .reentrant import RLock
from .repairs import Repair, RetainedLock
from .stand_in import StandIn
from .state_files import AsyncStateFile

__all__ = ["AsyncStateFile", "Barrier", "BrokenError", "BusyError", "Client", "DeadlockError", "Disconnected", "Election",
           "Group", "GroupMember", "Held", "Leader", "Leaders", "Lock", "LockError", "LockInfo", "LockTimeoutError", "Loss",
           "LossEvent", "LostError", "Member", "MemberEvent", "MemberId", "MemberMessage", "MemberView", "Message",
           "NoSuchMemberError", "Once", "Participant", "Peer", "RLock", "Range", "Repair", "RetainedLock", "SaveFailed", "Side",
           "SkippedError", "StandIn", "Superseded", "Timeout", "TransferError", "UnavailableError", "Undeliverable",
           "UnknownOutcome", "UnsupportedError", "View", "ViewId", "barrier", "elect", "group", "leader", "leaders", "lock",
           "lock_all", "member", "once", "repair", "rlock", "semaphore"]

barrier = _client.barrier
elect = _client.elect
group = _client.group
leader = _client.leader
leaders = _client.leaders
lock = _client.lock
lock_all = _client.lock_all
member = _client.member
once = _client.once
repair = _client.repair
rlock = _client.rlock
semaphore = _client.semaphore
