"""Makes a process see the system calls of an older kernel."""

import ctypes
import errno
import struct

# Since Linux 5.1, new calls have the same numbers on all architectures. This is the first one that each version lacks.
FIRST_MISSING = {(5, 2): 434, (5, 3): 436}

LOAD_NUMBER, JUMP_IF_AT_LEAST, RETURN = 0x20, 0x35, 0x06
FAIL, ALLOW = 0x0005_0000, 0x7FFF_0000
SET_NO_NEW_PRIVILEGES, SET_SECCOMP, FILTER = 38, 22, 2


def old_kernel(*version):
    """Returns a preexec_fn after which newer calls fail with ENOSYS, also in all descendants."""
    rules = [(LOAD_NUMBER, 0, 0, 0), (JUMP_IF_AT_LEAST, 0, 1, FIRST_MISSING[version]), (RETURN, 0, 0, FAIL | errno.ENOSYS),
             (RETURN, 0, 0, ALLOW)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    prctl = ctypes.CDLL(None).prctl

    def restrict():
        assert prctl(SET_NO_NEW_PRIVILEGES, 1, 0, 0, 0) == 0
        assert prctl(SET_SECCOMP, FILTER, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0

    return restrict
