#!/usr/bin/env python3
"""A client of tests/bench/lock_failover. Prints when it asks, and when it has been granted, on CLOCK_BOOTTIME.

  failover_client.py SYSTEM BUILD ADDRESS hold|wait|cycle

hold takes the lock "held" and keeps it; wait waits for it; cycle takes and gives back the lock "free" all the time.
"""

import logging
import sys
import time

from history import Refused, now

WAIT_SECONDS = 60
SESSION_SECONDS = 4  # Of ZooKeeper.
ETCD_RETRY_SECONDS = 0.2


def zookeeper_locks():
    """ZooKeeper's locks, by the recipe of Debian's python3-kazoo, with the interface of tools/drill/ringlock_locks.py. A session
    lasts as long after its client's last word as the servers allow at the least: two ticks."""
    from kazoo.client import KazooClient
    from kazoo.exceptions import KazooException, LockTimeout
    from kazoo.handlers.threading import KazooTimeoutError

    logging.disable(logging.CRITICAL)  # It tells each loss of a connection, at length.

    class Locks:
        """One client of one server."""

        def __init__(self, _build, address):
            self.client = KazooClient(address, timeout=SESSION_SECONDS)
            self.connected = False

        def connect(self):
            if not self.connected:
                try:
                    self.client.start(SESSION_SECONDS)
                except KazooTimeoutError:
                    return False
            self.connected = True
            return True

        def acquire(self, name, _mode, seconds):
            lock = self.client.Lock(f"/locks/{name}")
            try:
                if lock.acquire(timeout=seconds):
                    return lock
            except (KazooException, LockTimeout):
                pass
            raise Refused("error")

        def until(self, _grant):
            """A client is told no time: it believes while it is connected, and here so long that it asks again in time."""
            return now() + SESSION_SECONDS * 1_000_000_000 if self.client.connected else 0

        def release(self, lock):
            try:
                lock.release()
                return "ok"
            except KazooException:
                return "error"

    return Locks


def retrying_etcd_locks() -> type:
    """etcd takes 7 s to reject a request that was lost with its leader, so this client retries much sooner. Each attempt uses
    a new name, because an abandoned one may hold its lock until its lease expires."""
    import etcd

    etcd.ANSWER_SECONDS = etcd.REVOKE_SECONDS = ETCD_RETRY_SECONDS

    class Locks(etcd.Locks):
        def acquire(self, name: str, mode: str, _seconds: float) -> etcd.Grant:
            return super().acquire(f"{name}-{now()}", mode, ETCD_RETRY_SECONDS)

    return Locks


def locks_of(system, task):
    if system == "etcd" and task == "cycle":
        return retrying_etcd_locks()
    if system == "zookeeper":
        return zookeeper_locks()
    if system == "etcd":
        from etcd import Locks
    else:
        from ringlock_locks import Locks
    return Locks


def say(what):
    print(now(), what, flush=True)


def acquired(locks, name):
    """The grant, however often it has to be asked for."""
    while True:
        if locks.connect():
            try:
                grant = locks.acquire(name, "EX", WAIT_SECONDS)
            except Refused:
                continue
            if locks.until(grant) > now():
                return grant


def main(system, build, address, task):
    locks = locks_of(system, task)(build, address)
    if task == "cycle":
        while True:
            grant = acquired(locks, "free")
            say("granted")
            locks.release(grant)
    say("asks")
    grant = acquired(locks, "held")
    say("granted")
    while locks.until(grant) > 0:  # Keeps it alive, until somebody ends us.
        time.sleep(0.05)


if __name__ == "__main__":
    main(*sys.argv[1:])
