"""Copies the source tree for tests that build or change it."""

import os
import shutil

from local_cluster.programs import ROOT, call


def copy_checkout(folder):
    """Copies the files that git tracks, with their uncommitted changes, into a new folder."""
    os.mkdir(folder)
    for path in filter(None, call("git", "ls-files", "-z", cwd=ROOT).split("\0")):
        if os.path.isfile(os.path.join(ROOT, path)):
            os.makedirs(os.path.dirname(os.path.join(folder, path)), exist_ok=True)
            shutil.copy(os.path.join(ROOT, path), os.path.join(folder, path))
