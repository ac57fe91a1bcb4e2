"""Moves this process into network and mount namespaces of its own, where it can change networks and mounts."""

import contextlib
import ctypes
import os
from typing import Iterator

from .programs import call, run
from .requirements import Unavailable, require_programs

CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
CLONE_NEWNET = 0x40000000

_libc = ctypes.CDLL(None, use_errno=True)


def require_namespaces(*options: str) -> None:
    """Raises Unavailable unless unshare works with these options. In a container, even root may lack the privilege."""
    if run("unshare", "--fork", *options, "true").returncode != 0:
        raise Unavailable(f"this user cannot run unshare {' '.join(options)}; run the test as root, outside a container")


def _succeed(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _become_root_of_user_namespace() -> None:
    settings = {"setgroups": "deny", "uid_map": f"0 {os.geteuid()} 1", "gid_map": f"0 {os.getegid()} 1"}
    _succeed(_libc.unshare(CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWNS))
    for name, text in settings.items():
        with open(f"/proc/self/{name}", "w", encoding="ascii") as file:
            file.write(text)
    call("ip", "link", "set", "lo", "up")


def _can_unshare(*options: str) -> bool:
    return run("unshare", "--net", "--mount", *options, "ip", "link", "add", "probe", "type", "bridge").returncode == 0


@contextlib.contextmanager
def own_namespace() -> Iterator[None]:
    """For the length of the `with`, this process and its new children have a network with only a loopback interface, and
    private mounts. Raises Unavailable if the machine does not allow that.

    A process without the privilege first becomes root of a user namespace, and cannot return from there."""
    require_programs("ip", "unshare", "nsenter", remedy="install iproute2 and util-linux")
    if not _can_unshare():
        if not _can_unshare("--map-root-user"):
            raise Unavailable("this user cannot create network namespaces; run the test as root")
        _become_root_of_user_namespace()
    folder = os.getcwd()
    with open("/proc/self/ns/net", "rb") as network, open("/proc/self/ns/mnt", "rb") as mounts:
        _succeed(_libc.unshare(CLONE_NEWNET | CLONE_NEWNS))
        try:
            call("mount", "--make-rprivate", "/")
            call("ip", "link", "set", "lo", "up")
            yield
        finally:
            _succeed(_libc.setns(network.fileno(), CLONE_NEWNET))
            _succeed(_libc.unshare(CLONE_NEWNS))  # setns() refuses a process that shares its root folder with a thread.
            _succeed(_libc.setns(mounts.fileno(), CLONE_NEWNS))
            os.chdir(folder)


@contextlib.contextmanager
def effective_user(uid: int) -> Iterator[None]:
    """A daemon takes the connections that are made inside the `with` for those of this user. It needs root."""
    os.seteuid(uid)
    try:
        yield
    finally:
        os.seteuid(0)
