"""Installs the Debian packages with apt on machines with systemd, and loads the image with podman."""

import re

import pytest

import debian_root
import debs
import harness as h
import release_files as files
from client_packages import VERSION
from lab import Lab, holding
from podman import CONFINED, IMAGE, empty_podman
from user_systems import holding_over_http

pytestmark = pytest.mark.timed

PYTHON_PROGRAM = """
import ringlock
with ringlock.lock("job") as held:
    print(held.token)
"""


@pytest.fixture
def lab(tmp_path):
    h.require_root("because it starts containers with systemd")
    h.require_programs("systemd-nspawn", "setpriv")
    packages = files.find("ringlock_*.deb").parent
    base = debian_root.base_root(debs.dependencies(packages))
    with h.own_namespace(), h.Networks() as networks, Lab(tmp_path, networks, base, None, {"current": packages}) as made:
        yield made
        made.print_journals()


def test_apt_installs_a_node_and_an_agent(lab):
    node, agent = lab.boot(1, 2, installed=False)
    node.do("apt install /packages/current/*.deb")
    installed = node.do(f"dpkg-query --show --showformat '${{db:Status-Status}} ' {' '.join(files.DEBIAN_PACKAGES)}")
    assert installed.split() == ["installed"] * len(files.DEBIAN_PACKAGES)
    lab.found(1)
    assert int(node.do("python3", text=PYTHON_PROGRAM)) > 0

    node.do("cd /share; lockctl setup agent db7; lockd-restart")
    agent.do("cd /packages/current; apt install ./ringlock-agent*.deb ./ringlock-tools*.deb")
    agent.do("lockctl setup agent --from /share/db7.agent.toml; lockctl ready --wait 1m")
    with holding(agent):
        node.do("lockctl run job --try -- true", code=75)

    node.do("lockctl callers add billing >caller")
    node.await_success(". ./caller; python3 -c 'import os, ringlock; "
                       "ringlock.Client(url=os.environ[\"RINGLOCK_URL\"]).lock(\"job\").acquire()'")


def test_podman_loads_the_image_and_runs_a_server():
    with empty_podman() as podman:
        podman("load", "--input", files.find(files.IMAGE))
        try:
            podman("run", *CONFINED, "--detach", "--pull=never", "--name=dev", "--volume=socket:/run/lockd", "--network=host",
                   "--env=TMPDIR=/run/lockd", f"{IMAGE}:{VERSION}", "lockd", "--dev", "--http")
            h.wait_until(lambda: "RINGLOCK_TOKEN" in podman.log("dev"), "the server prints its variables")
            variables = dict(re.findall(r"^(\w+)=(.*)$", podman.log("dev"), re.M))
            lockctl = ("exec", "dev", "lockctl", "--socket", variables["LOCKD_SOCKET"])
            assert podman(*lockctl, "--version").split()[-1] == VERSION
            assert int(podman(*lockctl, "run", "job", "--", "sh", "-c", "echo $LOCK_TOKEN")) > 0
            with holding_over_http(variables["RINGLOCK_URL"], variables["RINGLOCK_TOKEN"]):
                assert podman.run(*lockctl, "run", "report", "--try", "--", "sh", "-c", ":").returncode == 75
        finally:
            podman.clear()
