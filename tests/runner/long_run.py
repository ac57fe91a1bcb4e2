"""Runs the tests that are too slow for `./tests/run full`. A part that has passed with the same sources is not run again."""

import argparse
import contextlib
import fcntl
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from . import skips

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "build-long-run" / "results"
STOP_SECONDS = 60  # An interrupted part has this long to stop its processes.


@dataclass(frozen=True)
class Part:
    name: str
    about: str
    run: str
    needs: Sequence[str] = ()

    def missing(self) -> list[str]:
        return [need for need in self.needs if not (os.geteuid() == 0 if need == "root" else shutil.which(need))]


def read_parts() -> dict[str, Part]:
    table = tomllib.loads((ROOT / "tests" / "long-run.toml").read_text(encoding="utf-8"))
    return {name: Part(name, **fields) for name, fields in table.items()}


def revision() -> str:
    """The commit, with a digest of any uncommitted changes to tracked files."""
    commit = subprocess.check_output(["git", "rev-parse", "--short=12", "HEAD"], cwd=ROOT, text=True).strip()
    changes = subprocess.check_output(["git", "diff", "--binary", "--no-ext-diff", "HEAD"], cwd=ROOT)
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


def stop(process: subprocess.Popen[bytes]) -> None:
    try:
        os.killpg(process.pid, signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(STOP_SECONDS)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


def execute(script: str, log: Path) -> int:
    # A part has no terminal, so a question, such as that of sudo for a password, fails instead of waiting for ever.
    with log.open("wb") as output, subprocess.Popen(
            ["bash", "-euxo", "pipefail", "-c", script], cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            start_new_session=True) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:
            stop(process)
            raise


class Results:
    """The log and the outcome of each part, for one revision."""

    def __init__(self) -> None:
        self.folder = RESULTS / revision()

    def outcome(self, part: Part) -> str:
        path = self.folder / part.name
        return path.read_text(encoding="utf-8") if path.exists() else "not run"

    def record(self, part: Part, outcome: str) -> None:
        self.folder.mkdir(exist_ok=True)
        (self.folder / part.name).write_text(outcome, encoding="utf-8")

    def has_passed(self, part: Part) -> bool:
        return self.outcome(part).startswith("passed")

    def log(self, part: Part) -> Path:
        return self.folder / f"{part.name}.log"


def run(part: Part, results: Results) -> None:
    if missing := part.missing():
        results.record(part, f"skipped, because it needs {' and '.join(missing)}")
        return
    log, start = results.log(part), time.monotonic()
    results.record(part, "unfinished")
    print(f"Running {part.name}. Its log is {log.relative_to(ROOT)}.", flush=True)
    status = execute(part.run, log)
    output = log.read_text(encoding="utf-8", errors="replace")
    if status != 0:
        print(*output.splitlines()[-30:], sep="\n")
        results.record(part, f"FAILED with exit code {status}")
    elif revision() != results.folder.name:
        results.record(part, "FAILED, because the sources changed during the run")
    else:
        skipped = len(skips.reported_in(output)) + sum(map(int, re.findall(r"^Skipped cases: (\d+)", output, re.MULTILINE)))
        note = f" (skipped cases: {skipped}; the log has the reasons)" if skipped else ""
        results.record(part, f"passed in {time.monotonic() - start:.0f} s{note}")


def run_all(parts: list[Part], results: Results) -> int:
    """Runs the parts that have not passed, prints the summary, and returns the exit code."""
    earlier = [part for part in parts if results.has_passed(part)]
    status = 0
    try:
        for part in parts:
            if part not in earlier:
                run(part, results)
    except KeyboardInterrupt:
        status = 130
    print(f"\nThe long run of {results.folder.name}, with logs in {results.folder.relative_to(ROOT)}:")
    for part in parts:
        print(f"  {part.name:18} {results.outcome(part)}{', in an earlier run' if part in earlier else ''}")
    passed = sum(map(results.has_passed, parts))
    print(f"Parts passed: {passed} of {len(parts)}.{' Repeat the command to run the others.' if passed < len(parts) else ''}")
    return status or int(passed < len(parts))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./tests/run long", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help="the parts to run (default: all)")
    parser.add_argument("--list", action="store_true", help="list the parts and their outcomes, and run nothing")
    parser.add_argument("--again", action="store_true", help="also run the parts that have passed")
    options = parser.parse_args()
    known = read_parts()
    if unknown := [name for name in options.parts if name not in known]:
        parser.error(f"there is no part {unknown[0]}. The parts are: {', '.join(known)}")
    parts = [known[name] for name in dict.fromkeys(options.parts or known)]
    try:
        results = Results()
    except subprocess.CalledProcessError:
        parser.error("the long run records its results by commit, so it needs a Git clone")
    if options.list:
        for part in parts:
            needs = f"; needs {' and '.join(part.needs)}" if part.needs else ""
            print(f"{part.name:18} {part.about}{needs} [{results.outcome(part)}]")
        return 0

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup must keep its effect.
            signal.signal(number, signal.default_int_handler)
    RESULTS.mkdir(parents=True, exist_ok=True)
    with (RESULTS / "lock").open("wb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            parser.error("another long run is using this checkout. Wait until it ends")
        if options.again:
            for part in parts:
                results.record(part, "not run")
        return run_all(parts, results)


if __name__ == "__main__":
    sys.exit(main())
