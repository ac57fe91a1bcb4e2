"""Provides the release that a benchmark measures beside the current code. The same load program uses both libraries."""

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import LAST_RELEASE
from local_cluster.programs import ROOT, Version, call
from local_cluster.waiting import check

LIBRARY = "liblock.so.*"


def commit_or_folder(text: str) -> str:
    if text != LAST_RELEASE and not (Path(text, "lockd").is_file() and any(Path(text).glob(LIBRARY))):
        raise argparse.ArgumentTypeError(f"{text} is not {LAST_RELEASE} or a folder with lockd and {LIBRARY}")
    return text


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--release", type=commit_or_folder, metavar="COMMIT|FOLDER",
                        help=f"compare with the daemon and the library of a release: {LAST_RELEASE}, which is compiled "
                             "once, or a folder with its optimised programs")


def provide(release: str, build: str) -> Version:
    """It does not use the releases that the tests compile, because those are not optimised."""
    folder = (Path(build, "optimised-releases", release) if release == LAST_RELEASE else Path(release)).resolve()
    if not folder.exists():
        print(f"Compiling {release}. This takes some minutes, but only once.", flush=True)
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as work:
            if subprocess.run([Path(ROOT, "tests/cluster/released/build"), release, work, "--optimised"]).returncode != 0:
                sys.exit(f"The release {release} could not be compiled. The reason is above.")
            Path(work, release).rename(folder)
    return Version(f"release-{folder.name}", str(folder))


def with_library(release: Version | None, program: str) -> list[str]:
    """The command that runs a program with the release's liblock, or with the current one if there is no release."""
    if release is None:
        return [program]
    prefix = ["env", f"LD_PRELOAD={max(Path(release.folder).glob(LIBRARY))}"]
    check("liblock.so.0 =>" in call("ldd", program) and "liblock.so.0 =>" not in call(*prefix, "ldd", program),
          f"{program} does not use the library in {release.folder}")
    return [*prefix, program]
