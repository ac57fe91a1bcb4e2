"""Provides the Debian packages that the tests install."""

import os
import re
import tempfile
from pathlib import Path

import harness as h
from cache import cached, fingerprint

BUILD_SECONDS = 900


def field(deb, name):
    return h.call("dpkg-deb", "--field", deb, name).strip()


def current():
    """The packages in RINGLOCK_PACKAGES, or else those that tools/package makes from the build folder."""
    if given := os.environ.get("RINGLOCK_PACKAGES"):
        return Path(given).resolve()
    h.require_programs("dpkg-buildpackage", "dh", "help2man", "lintian")
    root, build = Path(h.ROOT), Path(h.BUILD)
    package = root / "tools/package"
    inputs = [package, *root.glob("debian/**/*"), *root.glob("liblock/python/ringlock/**/*.py"),
              *build.glob("liblock/**/lib*.so.*"), *root.glob("lockd/fencer/**/*"), Path(h.LOCKD), Path(h.AGENT), Path(h.LOCKCTL),
              build / "tools/lockd-web"]
    return cached("packages", fingerprint(inputs),
                  lambda folder: h.call(package, "--from-build", build, folder, timeout=BUILD_SECONDS))


def newer(packages):
    """The same packages with a higher version, so that apt upgrades to them."""
    def repack(folder):
        folder.mkdir()
        for deb in packages.glob("ringlock*.deb"):
            with tempfile.TemporaryDirectory() as parent:
                tree = Path(parent, "tree")
                h.call("dpkg-deb", "--raw-extract", deb, tree)
                control, version = tree / "DEBIAN/control", field(deb, "Version")
                control.write_text(control.read_text().replace(version, f"{version}.1"))
                h.call("dpkg-deb", "--build", "-Znone", tree, folder)
    return cached("newer", fingerprint(packages.glob("*.deb")), repack)


def released(commit):
    """The packages of a release, which were built for Debian 12."""
    packages = Path(h.released(commit).folder, "packages")
    if not any(packages.glob("ringlock*.deb")):
        raise h.Unavailable(f"{packages} has no packages; run tools/package with that folder in a checkout of {commit}")
    return packages


def dependencies(packages):
    """The names of the distribution's packages that these packages need."""
    debs = list(packages.glob("*.deb"))
    needed = {re.match(r"\s*([^\s:]+)", entry)[1] for deb in debs for entry in field(deb, "Depends").split(",") if entry}
    return needed - {field(deb, "Package") for deb in debs}
