"""Speaks the client protocol byte by byte, so that tests can send what no library would."""

import contextlib
import os
import socket
import struct

from harness import DEADLINE, check

QUERY, OPEN, RESUME, INSTANCE = 0, 1, 2, 3
HELLO, ACQUIRE, RELEASE, CANCEL, KEEPALIVE, SHOW, STATUS, CONVERT, WATCH = 1, 2, 3, 4, 5, 8, 9, 18, 24
CAPABILITIES = 134
WELCOME, REFUSED, REPLY, STATE, MARGIN = 65, 66, 67, 68, 114
GRANTED, RELEASED, NOT_HELD, NOT_WAITING, LIMIT = 1, 5, 6, 7, 9
VERSION_REFUSAL, MALFORMED_REFUSAL, LOST_REFUSAL, LIMIT_REFUSAL = 1, 2, 3, 4
FORCE = 0x20000

STAMP = struct.pack("<QQ", 1, 1)


def text(value):
    return struct.pack("<H", len(value)) + value


def frame(kind, body=b""):
    return struct.pack("<IB", 1 + len(body), kind) + body


def capabilities():
    """A session needs this before its first request. It asks for no cached locks, and for the node's lease."""
    return frame(CAPABILITIES, struct.pack("<QBBBQB", 0, 0, 0, 1, 0, 0))


def hello(kind, version=1, label=b"bad input"):
    return frame(HELLO, struct.pack("<HB", version, kind) + os.urandom(16) + text(label) + STAMP)


def acquire(request, name, acknowledged=0, lockspace=b"default", no_queue=True, owner=0):
    return frame(ACQUIRE, struct.pack("<QQ", request, acknowledged) + STAMP + struct.pack("<BIQI", 5, no_queue, owner, 0) +
                 text(lockspace) + text(name))


def release(request, lock, token, acknowledged=0, flags=0):
    return frame(RELEASE, struct.pack("<QQ", request, acknowledged) + STAMP + struct.pack("<QQIB", lock, token, flags, 0))


def cancel(request, lock, acknowledged=0):
    return frame(CANCEL, struct.pack("<QQ", request, acknowledged) + STAMP + struct.pack("<Q", lock))


def convert(request, lock, mode, acknowledged=0):
    return frame(CONVERT, struct.pack("<QQ", request, acknowledged) + STAMP + struct.pack("<QBIIB", lock, mode, 0, 0, 0))


def resume(session, secret, generation, instance):
    return frame(HELLO, struct.pack("<HB", 1, RESUME) + instance + text(b"bad input") + STAMP +
                 struct.pack("<Q", session) + secret + struct.pack("<Q", generation))


def watch(query=1, events=0x7ff):
    return frame(WATCH, struct.pack("<II", query, events) + text(b"") + text(b"") + b"\0")


class Connection:
    """A connection that says what it likes."""

    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(DEADLINE)
        self.socket.connect(path)
        self.bytes = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def read(self):
        """The next message as (type, body); None at the end of the stream. A session sends its capabilities as soon as it
        is welcomed, and the answer to them is skipped."""
        while len(self.bytes) < 4 or len(self.bytes) < 4 + struct.unpack_from("<I", self.bytes)[0]:
            try:
                more = self.socket.recv(65536)
            except ConnectionResetError:
                return None
            if not more:
                return None
            self.bytes += more
        length = struct.unpack_from("<I", self.bytes)[0]
        kind, body, self.bytes = self.bytes[4], self.bytes[5:4 + length], self.bytes[4 + length:]
        if kind == WELCOME and struct.unpack_from("<HIBQ", body)[3] != 0:
            with contextlib.suppress(ConnectionError):  # A refusal may follow the welcome.
                self.send(capabilities())
        return self.read() if kind == MARGIN else (kind, body)

    def read_until(self, kind):
        """The body of the next message of this type; what comes before it is skipped."""
        while True:
            message = self.read()
            check(message is not None, f"the daemon hung up instead of sending a message of type {kind}")
            check(message[0] in (kind, 68), f"message of type {message[0]} ({message[1]}) instead of {kind}")
            if message[0] == kind:
                return message[1]

    def read_reply(self):
        """(request, answer, token, advice) of the next reply."""
        body = self.read_until(REPLY)
        request, answer, _, token = struct.unpack_from("<QBBQ", body)
        return request, answer, token, body[18 + 2 + 24 + 2:].decode()  # Without a value block.

    def read_refusal(self):
        """(reason, advice); afterwards the daemon hangs up."""
        body = self.read_until(REFUSED)
        check(self.read() is None, "the daemon hangs up after a refusal")
        return body[0], body[3:].decode()


def session(cluster, node):
    connection = Connection(cluster.socket(node))
    connection.send(hello(OPEN))
    connection.read_until(WELCOME)
    return connection
