"""Installs the tooz driver beside tooz from PyPI. It then runs tooz's own suite and tooz_cases.py in that environment."""

import os
import re
import shutil
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

import harness as h
from client_packages import BUILD_SECONDS, SOURCES
from local_cluster.configuration import LONG_LEASES
from lock_api import TOKENS

pytestmark = pytest.mark.timed

# The suite imports these other drivers, but does not connect with them.
CURRENT = "tooz[etcd3gw,ipc,memcached,redis]==9.2.0"
README = SOURCES / "adapters/tooz/README.md"


def install(folder, *packages):
    """Returns the Python of a new environment. pip writes into a source directory, so it gets copies."""
    h.require_modules("pip")
    for name in ("python", "adapters/tooz"):
        shutil.copytree(SOURCES / name, folder / name, ignore=shutil.ignore_patterns("build", "*.egg-info"))
    shutil.copy(SOURCES / "liblock.map", folder)
    python = folder / "venv/bin/python"
    h.call(sys.executable, "-m", "venv", "--without-pip", folder / "venv")
    h.call(sys.executable, "-m", "pip", "--python", python, "install", "--disable-pip-version-check", "--no-compile",
           folder / "python", folder / "adapters/tooz", "pytest", *packages, timeout=BUILD_SECONDS,
           env=os.environ | {"RINGLOCK_ARCHIVE": os.path.join(h.BUILD, "liblock", "liblock.a")})
    return python


@pytest.fixture(scope="module")
def current(tmp_path_factory):
    return install(tmp_path_factory.mktemp("tooz"), CURRENT, "testtools", "fixtures", "mypy")


def run_pytest(python, *arguments, **options):
    ended = h.run(python, "-m", "pytest", *arguments, timeout=BUILD_SECONDS, **options)
    print(ended.stdout, ended.stderr)
    assert ended.returncode == 0


@pytest.mark.parametrize("over_http", [False, True], ids=["daemon", "http"])
def test_the_suite_of_tooz_passes_and_skips_only_what_the_readme_lists(over_http, current, start_cluster, start_web, tmp_path):
    cluster = start_cluster(3, LONG_LEASES)
    url = f"ringlock://?url={start_web(cluster).url}" if over_http else f"ringlock://{cluster.socket(1)}"
    run_pytest(current, "--pyargs", "tooz.tests.test_coordination", "--junitxml=report.xml", cwd=tmp_path,
               env=os.environ | {"TOOZ_TEST_URL": url, "RINGLOCK_TOKEN": TOKENS["alice"]})
    cases = list(ElementTree.parse(tmp_path / "report.xml").iter("testcase"))
    skipped = [case.get("name") for case in cases if case.find("skipped") is not None]
    readme = " ".join(README.read_text().split())
    assert f"passes {len(cases) - len(skipped)} of the {len(cases)} tests" in readme
    assert [name for name in skipped if not re.search("group|member|leader|election", name) and f"`{name}`" not in readme] == []


def test_our_own_cases_pass(current):
    run_pytest(current, Path(__file__).with_name("tooz_cases.py"),
               env=os.environ | {"RINGLOCK_LIBRARY": os.path.join(h.BUILD, "liblock", "liblock.so.0")})


def test_the_driver_matches_the_types_of_tooz(current, tmp_path):
    h.call(current, "-m", "mypy", "--strict", README.with_name("ringlock_tooz"), cwd=tmp_path, timeout=BUILD_SECONDS)
