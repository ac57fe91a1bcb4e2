"""The third scenario of a report: a job with a long lease outlasts a partition, while a program with the node's lease fails
over. It runs on a separate cluster with the default time-outs, and the text is generated from the recorded history."""

import json
import os
import tempfile
import time
import typing

import lock_judge
from history import Recorder, now
from local_cluster.waiting import poll
from story import CALM_SECONDS, LARGE, NODES, PATIENCE_SECONDS, SMALL, SPLIT, Moment, Player, Told, listed

JOB_LOCK, SERVICE_LOCK = "backup", "leader"
JOB, NEXT_JOB = f"{SMALL[0]}.job.1", f"{LARGE[1]}.job.2"
SERVICE, STANDBY = f"{SMALL[1]}.service.1", f"{LARGE[2]}.service.2"
LEASE_SECONDS = 15  # Of the job. The node's lease is that of the default profile.
OUTAGE_SECONDS_MAX = LEASE_SECONDS - 3


class Outage(typing.NamedTuple):
    """What was measured. Instants are those of histories."""
    moments: dict[str, Moment]  # By program, for those that got their lock.
    split: int
    healed: int
    renewed: int | None  # When the job first saw a new deadline after the partition.
    violations: list[str]


class LeasePlayer(Player):
    """Plays the scenario with the programs of story.py."""

    def play_outage(self, seconds: float) -> tuple[int, int, int | None] | None:
        """Returns when the network split, when it healed and when the job was renewed, or None if a lock was not granted."""
        try:
            holders = [self.start(JOB, JOB_LOCK, LEASE_SECONDS * 1000), self.start(SERVICE, SERVICE_LOCK)]
            if not all(self.says(holder, "holding") for holder in holders):
                return None
            next_job, standby = self.start(NEXT_JOB, JOB_LOCK), self.start(STANDBY, SERVICE_LOCK)
            self.says(next_job, "asking")
            self.says(standby, "asking")
            time.sleep(CALM_SECONDS)
            split = now()
            self.recorder.write(split, event="fault", kind="partition", id=SPLIT, groups=[SMALL, LARGE])
            self.nodes.partition(SMALL, LARGE)
            self.says(standby, "holding")
            time.sleep(max(0, seconds - (now() - split) / 1e9))
            healed = now()
            self.nodes.heal()
            self.recorder.write(event="heal", id=SPLIT)
            renewed = poll(lambda: self.renewal_after(healed), PATIENCE_SECONDS)
            assert holders[0].stdin is not None
            holders[0].stdin.close()
            self.says(next_job, "holding")
            return split, healed, renewed
        finally:
            self.end()

    def renewal_after(self, healed: int) -> int | None:
        """A deadline that is this far away was promised after the partition."""
        with open(os.path.join(self.history, f"{JOB}.jsonl"), encoding="utf-8") as file:
            rows = [json.loads(line) for line in file if line.endswith("\n")]
        fresh = healed + (LEASE_SECONDS - 1) * 10 ** 9
        return next((row["at"] for row in rows if row["event"] == "valid" and row["until"] > fresh), None)


def play(system: typing.Any, build: str, seed: int, seconds: float) -> Outage | None:
    """The partition lasts `seconds`, but at least until the short lease has failed over."""
    with tempfile.TemporaryDirectory(prefix="ringlock-leases-") as folder:
        history = os.path.join(folder, "history")
        os.mkdir(history)
        nodes = system.nodes(build, folder, len(NODES), "default", seed)
        nodes.preferred, nodes.lease_max = True, LEASE_SECONDS
        with nodes:
            instants = LeasePlayer(build, system.name, nodes, Recorder(history, "faults"), history, {}).play_outage(seconds)
        if instants is None:
            return None
        verdict = lock_judge.judge(history, margin=system.margin * system.leases["default"])
    # A program that checks its deadline late has several beliefs in one grant.
    moments = {grant.client.name: Moment(grant.client.name, grant.told, grant.end, grant.token)
               for grants in verdict.grants.values() for grant in grants}
    return Outage(moments, *instants, [str(violation) for violation in verdict.violations])


def tell(outage: Outage | None) -> Told:
    """Returns the story in the form of story.tell()."""
    if outage is None:
        return {"steps": [], "wrong": "A program did not get its lock, so the network was never split."}
    teller = Teller(outage)
    return {"steps": [teller.calm(), teller.failover(), teller.reunion()], "wrong": " ".join(teller.wrong())}


def node_of(program: str) -> int:
    return int(program.split(".", maxsplit=1)[0])


def between(begin: int, end: int) -> str:
    return f"{(end - begin) / 1e9:.2f} s"


class Teller:
    def __init__(self, outage: Outage) -> None:
        self.outage = outage
        self.job, self.service = outage.moments[JOB], outage.moments[SERVICE]
        self.next_job, self.standby = outage.moments.get(NEXT_JOB), outage.moments.get(STANDBY)
        self.zero = max(self.job.start, self.service.start)
        self.has_survived = outage.renewed is not None and outage.renewed <= self.job.end

    def lock(self, name: str, first: Moment, second: str, at: int) -> Told:
        then = self.outage.moments.get(second)
        holders = [moment for moment in (first, then) if moment and moment.start <= at <= moment.end]
        return {"name": name, "waiters": [] if then and then.start <= at else [{"node": node_of(second)}],
                "holders": [{"node": node_of(moment.client), "token": str(moment.token)} for moment in holders]}

    def step(self, at: int, title: str, text: str) -> Told:
        sides = [{"nodes": SMALL, "quorate": False, "name": "no majority"}, {"nodes": LARGE, "quorate": True, "name": "majority"}]
        whole = [{"nodes": SMALL + LARGE, "quorate": True}]
        locks = [self.lock(JOB_LOCK, self.job, NEXT_JOB, at), self.lock(SERVICE_LOCK, self.service, STANDBY, at)]
        return {"at": round((at - self.zero) / 1e9, 3), "title": title, "text": text,
                "network": {"nodes": NODES, "sides": sides if self.outage.split <= at < self.outage.healed else whole,
                            "locks": locks}}

    def calm(self) -> Told:
        return self.step(self.zero, "Two programs, two leases",
                         f"A job on node {node_of(JOB)} holds “{JOB_LOCK}” with a lease of {LEASE_SECONDS} s. A service on node "
                         f"{node_of(SERVICE)} holds “{SERVICE_LOCK}” with the default lease. Another program waits for each "
                         "lock.")

    def failover(self) -> Told:
        split = self.outage.split
        cut = f"Nodes {listed(SMALL)} were cut off."
        if self.standby is None:
            return self.step(split, "The service does not fail over", f"{cut} No other program got “{SERVICE_LOCK}”.")
        return self.step(self.standby.start, "The short lease fails over",
                         f"{cut} The service stopped {between(split, self.service.end)} after the split, and its standby on node "
                         f"{node_of(STANDBY)} got “{SERVICE_LOCK}” after {between(split, self.standby.start)}.")

    def reunion(self) -> Told:
        outage = self.outage
        healed = f"The network healed after {between(outage.split, outage.healed)}."
        if outage.renewed is None or not self.has_survived:
            return self.step(outage.healed, "The job has lost its lock", f"{healed} The job's lease was not renewed.")
        passed = f" The program on node {node_of(NEXT_JOB)} got the lock when the job had finished." \
            if self.next_job and self.next_job.start >= self.job.end else ""
        return self.step(outage.renewed, "The long job carries on",
                         f"{healed} The job held “{JOB_LOCK}” throughout, and its lease was renewed "
                         f"{between(outage.healed, outage.renewed)} later.{passed}")

    def wrong(self) -> typing.Iterator[str]:
        if self.service.end <= self.outage.split:
            yield "The service lost its lock before the network split."
        if self.standby is None or self.standby.start >= self.outage.healed:
            yield "The standby should have acquired its lock during the partition, but did not."
        if not self.has_survived:
            yield "The job should have kept its lock, but did not."
        if self.next_job is None:
            yield "The job's lock was never granted again."
        yield from (f"The checker reports: {violation}." for violation in self.outage.violations)
