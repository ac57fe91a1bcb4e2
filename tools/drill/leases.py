"""The part of a chaos test that mixes leases. Jobs with long leases, with the node's lease and with old libraries compete
for the same locks, while an administrator revokes their grants and changes the cluster's limit."""

import os
import subprocess
import typing

LONG = (2, 3, 4)  # The leases that workers ask for, as multiples of the node's lease. The last one is the usual limit.
JOBS = ("job1", "job2")
LONG_PLACE = "long"  # Begins the place in the name of a worker that chooses its lease.
OLD_PLACE = "old"  # The same, for a worker with an old library.


class Holder(typing.NamedTuple):
    token: int
    client: str

    def has_place(self, place: str) -> bool:
        return self.client.split(".")[1].startswith(place)


class JobFiles:
    """The files through which the workers of a job say who has its lock, and are made to hang."""

    def __init__(self, folder: str, lock: str) -> None:
        self.lock = lock
        self.path = os.path.join(folder, lock)

    def note_holder(self, token: int, client: str) -> None:
        os.symlink(f"{token} {client}", f"{self.path}.{token}")
        os.replace(f"{self.path}.{token}", self.path)

    def last_holder(self) -> Holder | None:
        """It may have released or lost the lock since."""
        if not os.path.islink(self.path):
            return None
        token, client = os.readlink(self.path).split()
        return Holder(int(token), client)

    def hang(self, token: int) -> None:
        """The holder of this grant keeps it until it is lost."""
        with open(f"{self.path}.{token}.hangs", "w", encoding="ascii"):
            pass

    def hangs(self, token: int) -> bool:
        return os.path.exists(f"{self.path}.{token}.hangs")


class Place(typing.NamedTuple):
    """A worker, with the arguments of worker.py."""
    node: int
    name: str
    locks: str
    options: list[str]
    spares: tuple[int, ...] = ()  # The nodes at which it can resume its session.


def places(nodes: typing.Sequence[int], outside: int, lease: float, common: str, libraries: typing.Sequence[str]) -> list[Place]:
    """Each job has workers with different leases. One more worker brings long leases to the `common` locks."""
    long = ["--leases", ",".join(str(round(multiple * lease * 1000)) for multiple in LONG)]
    first, second, last = nodes[0], nodes[1], nodes[-1]
    one, two = (f"job:{job}" for job in JOBS)
    return [Place(first, LONG_PLACE, one, long, (second,)), Place(last, "short", one, []),
            Place(outside, LONG_PLACE, two, long), Place(second, LONG_PLACE, two, long),
            Place(last, LONG_PLACE, common, long),
            *(Place(nodes[-1 - number % len(nodes)], f"{OLD_PLACE}{number}", (one, two)[number % 2], ["--library", library])
              for number, library in enumerate(libraries))]


class Revocation:
    """A running `lockctl revoke`. The grant may have ended already, and the next holder must then keep its lock."""

    def __init__(self, nodes: typing.Any, node: int, job: JobFiles, token: int) -> None:
        job.hang(token)
        with open(os.path.join(nodes.folder, "revoke.log"), "ab") as log:
            self.process = subprocess.Popen(
                [nodes.cluster.programs.lockctl, "--socket", nodes.address(node), "revoke", job.lock, "--token", str(token)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
