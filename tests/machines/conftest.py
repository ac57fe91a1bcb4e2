"""The fixtures of tests on machines with a real systemd and apt. docs/internals/testing.md describes them."""

import tempfile
from pathlib import Path

import pytest

import debian_root
import debs
import harness as h
from cache import cached, fingerprint
from lab import Lab
from machine import DoesNotBoot, cgroup_root


def pytest_configure(config):
    config.addinivalue_line("markers", "long_run: too slow for the suite, or it needs an idle machine; CTest does not run it")


@pytest.fixture(scope="session")
def packages():
    debian_root.release()
    return debs.current()


@pytest.fixture(scope="session")
def can_start_containers():
    h.require_root("because it starts containers with systemd")
    h.require_programs("systemd-nspawn", "setpriv")
    cgroup_root()
    probe = h.run("unshare", "--mount", "--net", "--pid", "--time", "--fork", "--mount-proc", "true")
    if probe.returncode != 0:
        pytest.skip(f"containers do not start here: {probe.stderr}")


@pytest.fixture(scope="session")
def layers(can_start_containers, packages):
    """The base root, and the layer in which the current packages are installed."""
    base = debian_root.base_root(debs.dependencies(packages))

    def install(layer):
        with tempfile.TemporaryDirectory() as folder, h.own_namespace(), h.Networks() as networks, \
                Lab(Path(folder), networks, base, None, {"current": packages}) as lab:
            try:
                machine, = lab.boot(1, installed=False)
            except DoesNotBoot as error:
                pytest.skip(f"containers do not start here: {error}")
            machine.do("apt install /packages/current/*.deb")
            machine.shut_down()
            h.call("cp", "--archive", machine.disk / "changes", layer)
        (layer / "etc/machine-id").write_text("")
        h.call("rm", "-rf", *layer.glob("var/log/journal/*"))
    return base, cached("installed", (base, fingerprint(packages.glob("*.deb"))), install)


@pytest.fixture
def lab(layers, packages, networks, tmp_path, request):
    """A Lab without machines. They will have /packages/current and /packages/newer."""
    failures = request.session.testsfailed
    with Lab(tmp_path, networks, *layers, {"current": packages, "newer": debs.newer(packages)}) as made:
        yield made
        if request.session.testsfailed > failures:
            made.print_journals()


def packages_of(commit):
    if debian_root.release() != "bookworm":
        pytest.skip("the released packages need Debian 12")
    return debs.released(commit)


@pytest.fixture
def previous(lab):
    """Adds /packages/previous, with the last release, to the machines that boot from now on."""
    lab.packages["previous"] = packages_of(h.LAST_RELEASE)


@pytest.fixture
def outdated(lab):
    """Adds /packages/outdated, with a release that cannot work beside this one, to the machines that boot from now on."""
    lab.packages["outdated"] = packages_of(h.OUTDATED_RELEASE)


@pytest.fixture
def node(lab):
    """A machine that is a cluster by itself."""
    return lab.cluster(1)[0]
