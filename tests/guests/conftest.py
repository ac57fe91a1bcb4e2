"""The fixtures of the tests in virtual machines. docs/internals/testing.md describes them."""

import contextlib

import pytest

import debs
import harness as h
from guest_lab import GuestLab


@pytest.fixture(scope="session")
def packages():
    """The folders "current" and "newer", and "released" if those packages are available."""
    h.require_root("because it creates networks for virtual machines")
    h.require_programs("qemu-system-x86_64", "mmdebstrap")
    folders = {"current": debs.current(), "newer": debs.newer(debs.current())}
    with contextlib.suppress(h.Unavailable):
        folders["released"] = debs.released(h.LAST_RELEASE)
    return folders


@pytest.fixture
def lab(packages, request):
    failures = request.session.testsfailed
    with GuestLab(packages) as made:
        yield made
        if request.session.testsfailed > failures:
            print(f"fenced: {made.fenced}\n{made.journals()}")
