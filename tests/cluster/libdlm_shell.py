"""A libdlm program that a test controls line by line. Each line is a JSON list: an operation and its arguments."""

import contextlib
import ctypes
import json
import os
import subprocess
import sys

NL, PR, EX = 0, 3, 5
NOQUEUE, CONVERT, CONVDEADLK, PERSISTENT, ORPHAN, ALTPR = 0x1, 0x4, 0x40, 0x80, 0x4000, 0x8000
DEMOTED, ALTMODE = 1, 4


class Lksb(ctypes.Structure):
    _fields_ = [("status", ctypes.c_int), ("id", ctypes.c_uint32), ("flags", ctypes.c_ubyte), ("value", ctypes.c_void_p)]


class Operations:
    """It has one lock at a time, which is in the default lockspace until another one is opened."""

    def __init__(self, uid):
        self.dlm = ctypes.CDLL("libdlm.so.3.0", use_errno=True)
        self.dlm.dlm_create_lockspace.restype = self.dlm.dlm_open_lockspace.restype = ctypes.c_void_p
        self.handle, self.lksb = None, Lksb()
        os.setuid(uid)

    def create(self, name):
        self.handle = self.dlm.dlm_create_lockspace(name.encode(), 0o600)
        return bool(self.handle)

    def open(self, name):
        self.handle = self.dlm.dlm_open_lockspace(name.encode())
        return bool(self.handle)

    def lock(self, name, mode, flags=0):
        """Returns the errno or 0, and sb_flags."""
        request = (mode, ctypes.byref(self.lksb), flags, name.encode(), len(name), 0, None, None, None)
        failed = (self.dlm.dlm_ls_lock_wait(ctypes.c_void_p(self.handle), *request) if self.handle
                  else self.dlm.dlm_lock_wait(*request))
        return ctypes.get_errno() if failed else self.lksb.status, self.lksb.flags

    def leave_by_force(self, name):
        return self.dlm.dlm_release_lockspace(name.encode(), ctypes.c_void_p(self.handle), 1)

    def start_thread(self):
        return self.dlm.dlm_ls_pthread_init(ctypes.c_void_p(self.handle))

    def unlock(self):
        return self.dlm.dlm_ls_unlock_wait(ctypes.c_void_p(self.handle), self.lksb.id, 0, ctypes.byref(self.lksb))


class Shell:
    def __init__(self, process):
        self.process = process

    def begin(self, *operation):
        print(json.dumps(operation), file=self.process.stdin, flush=True)

    def result(self):
        return json.loads(self.process.stdout.readline())

    def __call__(self, *operation):
        self.begin(*operation)
        return self.result()


@contextlib.contextmanager
def libdlm(cluster, node, uid=None, libraries=None):
    """Runs the program until the end of the `with`, where it is killed."""
    built = os.path.join(cluster.build, "liblock")
    environment = {**os.environ, "LOCKD_SOCKET": cluster.socket(node), "LD_LIBRARY_PATH": libraries or f"{built}/compat:{built}"}
    with subprocess.Popen([sys.executable, __file__, str(uid or os.getuid())], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True, env=environment) as process:
        try:
            yield Shell(process)
        finally:
            process.kill()


if __name__ == "__main__":
    operations = Operations(int(sys.argv[1]))
    for operation, *arguments in map(json.loads, sys.stdin):
        print(json.dumps(getattr(operations, operation)(*arguments)), flush=True)
