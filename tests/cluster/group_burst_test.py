"""A burst of messages to 500 receivers on one machine must not stall the ring."""

import contextlib
import selectors
import socket
import struct

import pytest

import client_protocol as p
import harness as h
from agent_site import AgentSite

pytestmark = pytest.mark.timed

RECEIVERS = 500
GROUPS = struct.pack("<H32s", 1, b"burst")
JOIN = p.frame(11, struct.pack("<I", 1) + GROUPS)


def multicast(payload):
    return p.frame(13, b"\2" + GROUPS + payload)


@contextlib.contextmanager
def instance(path, *requests):
    """Uses a bare socket, so that one process can read as fast as hundreds of programs would."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(h.DEADLINE)
        connection.connect(path)
        connection.sendall(p.hello(p.INSTANCE) + b"".join(requests))
        with connection.makefile("rb") as replies:
            for _ in ("welcome", "configuration", *requests):
                replies.read(struct.unpack("<I", replies.read(4))[0])
        yield connection


def receive_until(receivers, ending):
    tails = dict.fromkeys(receivers, b"")
    with selectors.DefaultSelector() as selector:
        for receiver in receivers:
            selector.register(receiver, selectors.EVENT_READ)
        while selector.get_map():
            ready = selector.select(h.DEADLINE)
            assert ready, "the messages have stopped"
            for key, _ in ready:
                data = key.fileobj.recv(1 << 18)
                assert data, "a receiver was disconnected"
                tails[key.fileobj] = (tails[key.fileobj] + data)[-len(ending):]
                if tails[key.fileobj] == ending:
                    selector.unregister(key.fileobj)


@pytest.mark.long
@pytest.mark.parametrize("where", [1, "agent"])
def test_a_burst_to_500_receivers_leaves_the_ring_unchanged(start_cluster, where):
    site = start_cluster(kind=AgentSite)
    with site.agent(), contextlib.ExitStack() as stack:
        receivers = [stack.enter_context(instance(site.socket(where), JOIN)) for _ in range(RECEIVERS)]
        ring = site.status(2)["ring"]["sequence"]
        for size, count in (1 << 20, 1), (1000, 500), (16, 5000):
            with instance(site.socket(2)) as sender:
                sender.sendall(multicast(bytes(size)) * count + multicast(b"the end"))
                receive_until(receivers, b"the end")
            assert site.status(2)["ring"]["sequence"] == ring
