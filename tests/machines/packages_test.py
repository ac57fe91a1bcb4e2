"""Looks at the packages without installing them. debhelper has already checked that every installed file is in one."""

import re
from pathlib import Path

import pytest

import debs
import harness as h

pytestmark = pytest.mark.timed


def test_all_packages_are_built_with_the_version_of_the_programs(packages):
    version = h.call(h.LOCKCTL, "--version").split()[-1]
    built = {debs.field(deb, "Package"): debs.field(deb, "Version").partition("+")[0] for deb in packages.glob("*.deb")}
    names = re.findall(r"^Package: (.*)$", Path(h.ROOT, "debian/control").read_text(), re.M)
    assert built == dict.fromkeys(names, version)


def test_every_package_checks_upgrades_and_downgrades(packages):
    for deb in packages.glob("*.deb"):
        assert "lockd init --migrate" in h.call("dpkg-deb", "--info", deb, "preinst"), deb
        assert "check-downgrade" in h.call("dpkg-deb", "--info", deb, "prerm"), deb


def test_no_package_has_a_file_that_affects_corosync(packages):
    for deb in packages.glob("*.deb"):
        assert not re.findall(r"\S*(?:ld\.so\.conf|corosync\.service)\S*", h.call("dpkg-deb", "--contents", deb)), deb


def test_no_library_searches_the_build_folder(packages, tmp_path):
    h.call("dpkg-deb", "--extract", next(packages.glob("liblock-compat_*.deb")), tmp_path)
    sections = h.call("readelf", "--dynamic", *tmp_path.glob("**/*.so.*"))
    assert "liblock.so" in sections and "PATH)" not in sections


def test_packaging_from_something_that_is_no_build_folder_says_what_to_do(tmp_path):
    ended = h.run(Path(h.ROOT, "tools/package"), "--from-build", tmp_path, tmp_path / "packages")
    assert ended.returncode == 66 and "Run tools/build" in ended.stderr
