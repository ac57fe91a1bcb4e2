#!/usr/bin/env python3
"""Calls corosync's client libraries, whichever ones the loader finds, so it also runs on corosync itself. It evaluates
lines of Python from standard input, and prints their results and the callbacks. corosync_test.py drives it."""

import concurrent.futures
import ctypes
import json
import os
import select
import socket
import struct
import sys
import time

OK, LIBRARY, TRY_AGAIN, INVALID, BAD_HANDLE, BUSY, ACCESS, NOT_EXIST, TOO_LONG, EXIST = 1, 2, 6, 7, 9, 10, 11, 12, 13, 14
NO_RESOURCES, NOT_SUPPORTED, NO_SECTIONS = 18, 19, 27
ONE, ALL, BLOCKING, NONBLOCKING = 1, 2, 3, 4
JOIN, LEAVE, NODEDOWN, NODEUP, PROCDOWN = 1, 2, 3, 4, 5
DELETED, MODIFIED, ADDED, PREFIX = 1, 2, 4, 8


def check(condition, what):
    if not condition:
        raise AssertionError(what)


class Name(ctypes.Structure):
    _fields_ = [("length", ctypes.c_uint32), ("value", ctypes.c_char * 128)]


class Address(ctypes.Structure):
    _fields_ = [("node", ctypes.c_uint32), ("pid", ctypes.c_uint32), ("reason", ctypes.c_uint32)]


class RingId(ctypes.Structure):
    _fields_ = [("node", ctypes.c_uint32), ("sequence", ctypes.c_uint64)]


class Iovec(ctypes.Structure):
    _fields_ = [("base", ctypes.c_char_p), ("size", ctypes.c_size_t)]


class NodeAddress(ctypes.Structure):
    _fields_ = [("length", ctypes.c_int), ("address", ctypes.c_ubyte * 28)]


class Found(ctypes.Structure):
    _fields_ = [("group", Name), ("node", ctypes.c_uint32), ("pid", ctypes.c_uint32)]


U32, U64, SIZE = ctypes.c_uint32, ctypes.c_uint64, ctypes.c_size_t
NODES = ctypes.POINTER(U32)
LIST = ctypes.POINTER(Address)
DELIVER = ctypes.CFUNCTYPE(None, U64, ctypes.POINTER(Name), U32, U32, ctypes.c_void_p, SIZE)
VIEW = ctypes.CFUNCTYPE(None, U64, ctypes.POINTER(Name), LIST, SIZE, LIST, SIZE, LIST, SIZE)
TOTEM = ctypes.CFUNCTYPE(None, U64, RingId, U32, NODES)
QUORUM = ctypes.CFUNCTYPE(None, U64, U32, RingId, U32, NODES)
NODELIST = ctypes.CFUNCTYPE(None, U64, RingId, U32, NODES, U32, NODES, U32, NODES)


class CpgModel(ctypes.Structure):
    _fields_ = [("model", ctypes.c_int), ("deliver", DELIVER), ("view", VIEW), ("totem", TOTEM), ("flags", ctypes.c_uint)]


class QuorumModel(ctypes.Structure):
    _fields_ = [("model", ctypes.c_int), ("quorum", QUORUM), ("nodelist", NODELIST)]


class Votes(ctypes.Structure):
    _fields_ = [(name, U32) for name in ("node", "state", "votes", "expected", "highest", "total", "quorum", "flags", "device")]
    _fields_ += [("device_name", ctypes.c_char * 255)]


class NodeState(ctypes.Structure):
    _fields_ = [("node", U32), ("state", U32)]


VOTES_QUORUM = ctypes.CFUNCTYPE(None, U64, U64, U32, U32, ctypes.POINTER(NodeState))
VOTES_EXPECTED = ctypes.CFUNCTYPE(None, U64, U64, U32)
VOTES_NODES = ctypes.CFUNCTYPE(None, U64, U64, RingId, U32, NODES)
SHUTDOWN = ctypes.CFUNCTYPE(None, U64, ctypes.c_int)


class VoteCallbacks(ctypes.Structure):
    _fields_ = [("quorum", VOTES_QUORUM), ("expected", VOTES_EXPECTED), ("nodes", VOTES_NODES)]


class CfgCallbacks(ctypes.Structure):
    _fields_ = [("shutdown", SHUTDOWN)]


def say(*words):
    print(json.dumps(words), flush=True)


def name_of(text):
    return Name(len(text), text.encode())


def text_of(name):
    return ctypes.string_at(ctypes.addressof(name) + 4, name.length).decode()


class Library:
    """The functions of a library on one handle, in the order of their arguments after it."""

    def __init__(self, name, prefix):
        self.functions, self.prefix = ctypes.CDLL(name), prefix
        self.handle = U64(0)

    def __getattr__(self, name):
        function = getattr(self.functions, self.prefix + name)
        return lambda *arguments: function(self.handle, *arguments)

    def fd(self):
        fd = ctypes.c_int(-1)
        check(self.fd_get(ctypes.byref(fd)) == OK, "fd_get")
        return fd.value


class Cpg(Library):
    """Prints what it is told as lists: ["deliver", NODE, PID, TEXT], ["view", MEMBERS, LEFT, JOINED] with [PID, REASON]
    for each process, ["totem", SEQUENCE, NODES]."""

    def __init__(self, flags=0, totem=True):
        super().__init__("libcpg.so.4", "cpg_")
        self.on_deliver = self.on_view = lambda: None  # What is done in a callback.
        self.callbacks = CpgModel(1, DELIVER(self.deliver), VIEW(self.view), TOTEM(self.totem) if totem else TOTEM(), flags)
        self.opened = self.functions.cpg_model_initialize(ctypes.byref(self.handle), 1, ctypes.byref(self.callbacks), None)

    def deliver(self, _handle, _name, node, pid, message, size):
        text = ctypes.string_at(message, size)
        say("deliver", node, pid, text.decode() if size < 100 else [size, text.count(text[:1])])
        check(message % 8 == 0, "the message is aligned")
        ctypes.memset(message, 0, size)
        self.on_deliver()

    def view(self, _handle, _name, *lists):
        check(all(lists[::2]), "no list is NULL")
        say("view", *([[one.pid, one.reason] for one in lists[at][:lists[at + 1]]] for at in (0, 2, 4)))
        self.on_view()

    def totem(self, _handle, ring, size, nodes):
        say("totem", ring.sequence, nodes[:size])

    def group(self, function, text):
        return function(ctypes.byref(name_of(text)))

    def enter(self, text):
        return self.group(self.join, text)

    def exit(self, text):
        return self.group(self.leave, text)

    def send(self, *texts):
        parts = (Iovec * len(texts))(*(Iovec(text.encode(), len(text)) for text in texts))
        return self.mcast_joined(2, parts, len(texts))

    def send_patiently(self, text):
        """Without dispatching in between, as some programs do it."""
        while (code := self.send(text)) == TRY_AGAIN:
            time.sleep(0.001)
        return code

    def found(self, kind=3, group=None):
        """[GROUP, PID] of each process."""
        iteration, one, all_found = U64(0), Found(), []
        code = self.iteration_initialize(kind, ctypes.byref(name_of(group)) if group else None, ctypes.byref(iteration))
        check(code == OK, f"iteration: {code}")
        while (code := self.functions.cpg_iteration_next(iteration, ctypes.byref(one))) == OK:
            all_found.append([text_of(one.group), one.pid])
        check(code == NO_SECTIONS and self.functions.cpg_iteration_finalize(iteration) == OK, f"iteration: {code}")
        return all_found


class Quorum(Library):
    """["nodes", SEQUENCE, MEMBERS, JOINED, LEFT] and ["quorum", SEQUENCE, QUORATE, MEMBERS]."""

    def __init__(self):
        super().__init__("libquorum.so.5", "quorum_")
        kind = U32(0)
        self.callbacks = QuorumModel(1, QUORUM(self.quorum), NODELIST(self.nodes))
        self.opened = self.functions.quorum_model_initialize(ctypes.byref(self.handle), 1, ctypes.byref(self.callbacks),
                                                             ctypes.byref(kind), None)
        check(self.opened != OK or kind.value == 1, "there is a quorum")

    def quorum(self, _handle, quorate, ring, size, nodes):
        say("quorum", ring.sequence, quorate, nodes[:size])

    def nodes(self, _handle, ring, *lists):
        check(all(lists[1::2]), "no list is NULL")
        say("nodes", ring.sequence, *(lists[at + 1][:lists[at]] for at in (0, 2, 4)))

    def is_quorate(self):
        quorate = ctypes.c_int(-1)
        check(self.getquorate(ctypes.byref(quorate)) == OK, "getquorate")
        return quorate.value


class VoteQuorum(Library):
    """["vote nodes", CONTEXT, SEQUENCE, NODES] and ["vote quorum", CONTEXT, QUORATE, [[NODE, STATE], ...]]."""

    def __init__(self):
        super().__init__("libvotequorum.so.8", "votequorum_")
        self.callbacks = VoteCallbacks(VOTES_QUORUM(self.quorum), VOTES_EXPECTED(), VOTES_NODES(self.nodes))
        self.opened = self.functions.votequorum_initialize(ctypes.byref(self.handle), ctypes.byref(self.callbacks))

    def quorum(self, _handle, context, quorate, size, nodes):
        say("vote quorum", context, quorate, [[one.node, one.state] for one in nodes[:size]])

    def nodes(self, _handle, context, ring, size, nodes):
        say("vote nodes", context, ring.sequence, nodes[:size])

    def info(self, node):
        """[NODE, STATE, VOTES, EXPECTED, HIGHEST, TOTAL, QUORUM, FLAGS, 0], or the code."""
        votes = Votes()
        code = self.getinfo(node, ctypes.byref(votes))
        return [getattr(votes, field) for field, _ in Votes._fields_[:-1]] if code == OK else code


class TrackedValue(ctypes.Structure):
    _fields_ = [("kind", ctypes.c_int), ("size", SIZE), ("data", ctypes.c_void_p)]

    def decoded(self):
        data = ctypes.string_at(self.data, self.size)
        return None if self.kind == 0 else data[:-1].decode() if self.kind == 11 else int.from_bytes(data, sys.byteorder)


KEY_CHANGED = ctypes.CFUNCTYPE(None, U64, U64, ctypes.c_int32, ctypes.c_char_p, TrackedValue, TrackedValue, ctypes.c_void_p)


class Cmap(Library):
    """["key", EVENT, NAME, BEFORE, AFTER] for each change of a tracked key."""

    def __init__(self, which=0):
        super().__init__("libcmap.so.4", "cmap_")
        self.opened = self.functions.cmap_initialize_map(ctypes.byref(self.handle), which)
        self.callback = KEY_CHANGED(self.changed)
        self.tracker = U64(0)  # The last one.

    def changed(self, _handle, _tracker, event, key, after, before, _context):
        say("key", event, key.decode(), before.decoded(), after.decoded())

    def track(self, key, flags=ADDED | MODIFIED | DELETED | PREFIX):
        return self.track_add(key.encode(), flags, self.callback, None, ctypes.byref(self.tracker))

    def write(self, key, value, kind):
        return self.set(key.encode(), value.encode(), SIZE(len(value)), kind)

    def read(self, key):
        """[TYPE, TEXT], or the code."""
        room, size, kind = ctypes.create_string_buffer(2000), SIZE(2000), ctypes.c_int(0)
        code = self.get(key.encode(), room, ctypes.byref(size), ctypes.byref(kind))
        return [kind.value, room.raw[:size.value].decode()] if code == OK else code

    def keys(self, prefix):
        iteration, key, found = U64(0), ctypes.create_string_buffer(256), []
        check(self.iter_init(prefix.encode(), ctypes.byref(iteration)) == OK, "iter_init")
        while self.iter_next(iteration, key, None, None) == OK:
            found.append(key.value.decode())
        return found


class Cfg(Library):
    """["shutdown?", FLAGS], and then answers so."""

    def __init__(self, yes=0):
        super().__init__("libcfg.so.7", "corosync_cfg_")
        self.yes = yes
        self.callbacks = CfgCallbacks(SHUTDOWN(self.asked))
        self.opened = self.functions.corosync_cfg_initialize(ctypes.byref(self.handle), ctypes.byref(self.callbacks))

    def asked(self, _handle, flags):
        say("shutdown?", flags)
        check(self.replyto_shutdown(self.yes) == OK, "an answer to a question")


def peer(handle):
    """The process and the user at the other end of its socket."""
    with socket.socket(fileno=os.dup(handle.fd())) as end:
        return struct.unpack("iii", end.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[:2]


def is_readable(handle, seconds):
    return bool(select.select([handle.fd()], [], [], seconds)[0])


def in_thread(call):
    return concurrent.futures.ThreadPoolExecutor(1).submit(call)


def times_readable_during(handle, call):
    count = is_readable(handle, 0)
    calls = in_thread(lambda: [call() for _ in range(200)])
    while not calls.done():
        count += is_readable(handle, 0.01)
    calls.result()
    return int(count)


def watch(*handles, mode=ONE, edge_triggered=False):
    """Dispatches each readable handle in the given order, until there is a line on standard input.

    Pacemaker uses the mode ONE, and dlm_controld uses ALL.
    """
    with select.epoll() as poller:
        poller.register(0, select.EPOLLIN)
        for handle in handles:
            poller.register(handle.fd(), select.EPOLLIN | (select.EPOLLET if edge_triggered else 0))
        while 0 not in (readable := dict(poller.poll())):
            for handle in handles:
                if handle.fd() in readable and (code := handle.dispatch(mode)) != OK:
                    return code
    os.read(0, 1)
    return None


def next_request():
    """Nothing behind it is read: that may be the end of a watch()."""
    request = b""
    while not request.endswith(b"\n") and (byte := os.read(0, 1)):
        request += byte
    return request.decode()


def program():
    names = dict(globals())
    while request := next_request():
        try:
            say("=", eval(request, names))
        except SyntaxError:
            exec(request, names)
            say("=", None)


if __name__ == "__main__":
    program()
