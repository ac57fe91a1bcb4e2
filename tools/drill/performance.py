"""Runs one system under faults for the report of tools/demo partition, and optionally a second under the same faults."""

import os
import shutil
import tempfile
import time
import typing

import lease_story
import report
import sick_story
from drill import Drill
from faults import KINDS, Event, Replay
from history import now
from systems import has_tokens

STORY_LEASES = 3.5  # Where systems are compared the story lasts so long at least, so that faults come at equal times.
SEED = 1

Step = tuple[float, str, list[str]]  # Of a script.


class Options(typing.Protocol):
    """Of tools/demo partition."""
    seconds: float
    seed: int | None
    profile: str | None
    against: str | None
    story: bool
    sick_seconds: float
    outage_seconds: float


class Performance:
    def __init__(self, system: typing.Any, options: Options, script: list[Step] | None) -> None:
        self.system, self.options, self.script = system, options, script
        self.seconds = options.seconds
        self.began, self.begin = 0, 0.0  # When faults began: by the clock of histories, and by the monotonic one.
        self.events: list[Event] = []
        self.verdict: typing.Any = None
        self.data: report.Data = {}  # For the page.

    def run(self, play: typing.Callable[..., None], before: "Performance | None" = None) -> None:
        """`play(drill, script, seconds, replay)` is what happens. Without a script that is what happened `before`."""
        folder = tempfile.mkdtemp(prefix="ringlock-partition-")
        leases = self.system.leases
        profile = self.options.profile or ("default" if self.options.against else next(iter(leases)))
        seed = SEED if self.options.seed is None else self.options.seed
        try:
            scenes = None
            if self.options.story and self.options.sick_seconds > 0:
                scenes = sick_story.play(self.system, os.environ["RINGLOCK_BUILD"], seed, self.options.sick_seconds)
            of_leases = None
            if self.options.story and self.options.outage_seconds > 0 and not self.options.against:
                of_leases = lease_story.tell(lease_story.play(self.system, os.environ["RINGLOCK_BUILD"], seed,
                                                              self.options.outage_seconds))
            drill = Drill(os.environ["RINGLOCK_BUILD"], folder, profile=profile, seed=seed,
                          system=self.system.name, compared=self.options.against is not None)
            drill.nodes.preferred = True
            least = STORY_LEASES * leases[profile] if self.options.against else 0
            drill.run(lambda: self.go(drill, play, before), least if self.options.story else None)
            self.verdict = drill.judge()
            faults = f"drawn from seed {seed}" if self.script is None else "from a script"
            about = f"leases of {leases[profile]:g} s, faults {faults}"
            self.data = report.system(report.Run(self.system.title, about, has_tokens(self.system), drill.nodes.ids,
                                                 self.verdict, report.read_faults(drill.history)), self.began)
            self.data["sick_story"] = scenes and sick_story.tell(scenes)
            self.data["lease_story"] = of_leases
        finally:
            shutil.rmtree(folder, ignore_errors=True)

    def go(self, drill: typing.Any, play: typing.Callable[..., None], before: "Performance | None") -> None:
        if self.options.against:
            drill.faults.kinds = dict(KINDS)  # Those that both systems can have.
        replay = None
        if before is not None:
            self.seconds = before.seconds
            replay = Replay(before.events, before.begin) if self.script is None else None
        self.began, self.begin = now(), time.monotonic()
        play(drill, None if self.script is None else [*self.script], self.seconds, replay)
        self.seconds = time.monotonic() - self.begin  # Somebody may have ended it.
        self.events = [*drill.faults.events]
