"""Finds the programs of the releases, which tests/cluster/released/programs provides."""

import glob
import os

from local_cluster.programs import BUILD, Version
from local_cluster.requirements import Unavailable

LAST_RELEASE = "2017df0"  # Version 0.11.0, the only release that works beside this build.

# These releases serve only to show that older daemons, libraries and packages are refused safely.
OUTDATED_RELEASE = "734578d"  # Version 0.10.0, in format 12.
FIRST_RELEASE = "08ab684"  # Version 0.1.0, in format 1. It has no packages, agent or Python package.

RELEASES = (FIRST_RELEASE, OUTDATED_RELEASE, LAST_RELEASE)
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
