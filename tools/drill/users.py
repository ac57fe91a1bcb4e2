"""The user accounts of a chaos test. When root runs the test, the client programs run as unprivileged users."""

import os

FIRST = 40001  # His locks are those that are judged.
GREEDY = 40002

# So that files that only root can read, and sockets in such folders, can be used all the same.
REACH = ("--inh-caps=+dac_override", "--ambient-caps=+dac_override")


def can_be_several() -> bool:
    """In a namespace that is not root's there may be one alone."""
    if os.geteuid() != 0:
        return False
    with open("/proc/self/uid_map", encoding="ascii") as file:
        ranges = [tuple(map(int, line.split())) for line in file]
    return all(any(first <= user < first + count for first, _, count in ranges) for user in (FIRST, GREEDY))


def becoming(user: int) -> list[str]:
    """What stands before a command of this user's. Where there are no several, all commands are the same one's."""
    if not can_be_several():
        return []
    return ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", *REACH]
