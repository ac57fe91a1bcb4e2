"""Finds the programs of the releases, which tests/cluster/released/programs provides."""

import glob
import os

from local_cluster.programs import BUILD, Version
from local_cluster.requirements import Unavailable

RELEASES = ("08ab684", "7cd6cbb", "c52185b", "734578d")
FOLDER = os.environ.get("RINGLOCK_RELEASED") or os.path.join(BUILD, "released")


def released_file(commit, pattern):
    """The path of a file of a release. Raises Unavailable if no file matches the pattern."""
    found = sorted(glob.glob(os.path.join(glob.escape(FOLDER), commit, pattern)))
    if not found:
        raise Unavailable(f"the release {commit} has no {pattern} in {FOLDER}; run tests/cluster/released/programs {FOLDER}")
    return found[0]


def released(commit, *parts):
    """The Version of a release. Raises Unavailable if lockd, lockctl or one of these other files is missing."""
    for part in ("lockd", "lockctl", *parts):
        released_file(commit, part)
    return Version(commit, os.path.join(FOLDER, commit))
