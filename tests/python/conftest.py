"""Selects the package and library of this checkout, also for child processes, and gives each test a daemon."""

import os

import pytest

import harness as h

PACKAGE = os.path.join(h.ROOT, "liblock", "python")
os.environ.update(RINGLOCK_LIBRARY=os.path.join(h.BUILD, "liblock", "liblock.so"), RINGLOCK_LOCKD=h.LOCKD, PYTHONPATH=PACKAGE)

from ringlock.testing import ringlock_daemon  # noqa: E402, F401


@pytest.fixture
def other(request):
    """A client that plays another machine. The functions of the package use the same daemon."""
    daemon = request.getfixturevalue("ringlock_daemon")
    h.prefer(daemon._process.pid)
    return daemon.client()
