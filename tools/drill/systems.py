"""The systems that a drill can run, each with the same faults and the same programs."""

import collections

import etcd
import redlock
import ringlock_locks
from etcd import EtcdNodes
from redlock import RedisNodes, SavingRedisNodes
from ringlock_nodes import RinglockNodes

# leases: in seconds, by profile; the first is what is taken if none is asked for. resources: what the locks protect,
# and whether it compares tokens. program: what has to be installed. margin: how long after a deadline the system still
# keeps a lock from others, as a share of the lease.
System = collections.namedtuple("System", "name title nodes locks leases shared resources program margin", defaults=[0])

SYSTEMS = {system.name: system for system in (
    System("ringlock", "Ringlock", RinglockNodes, ringlock_locks.Locks, {"fast": 0.7, "default": 2.0}, True,
           {"store": "checks", "plain": "trusts"}, None, 0.1),
    System("etcd", "etcd", EtcdNodes, etcd.Locks, {"default": float(etcd.TTL_SECONDS)}, False,
           {"store": "checks", "plain": "trusts"}, "etcd"),
    System("redlock", "Redlock on Redis", RedisNodes, redlock.Locks, {"default": redlock.TTL_MS / 1000},
           False, {"plain": "trusts"}, "redis-server"),
    System("redlock-fsync", "Redlock on Redis with fsync on every write", SavingRedisNodes, redlock.Locks,
           {"default": redlock.TTL_MS / 1000}, False, {"plain": "trusts"}, "redis-server"),
)}


def has_tokens(system):
    return "checks" in system.resources.values()
