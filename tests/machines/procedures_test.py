"""Follows the administrator's procedures in docs/operate under load, and lets the history checker judge the locks."""

import contextlib
import json
import os
import re
import shlex
import types

import pytest

import harness as h
import pages
from judged_load import Load
from lab import LONG_LEASE_MS, boot_without_packages, holding, install

pytestmark = pytest.mark.timed


def follow(lab, heading):
    """Types the first block of a section, which is the procedure itself."""
    pages.type_block(lab, pages.first_block(pages.procedure(heading), "console"))


@pytest.fixture
def load(lab, tmp_path_factory, monkeypatch):
    """A function that returns a Load on these machines. Its clients run on the host, so that they share one clock."""
    monkeypatch.setattr("users.can_be_several", lambda: False)  # Only root can look into a machine.
    site = types.SimpleNamespace(folder=str(tmp_path_factory.mktemp("load")), build=h.BUILD, config=None,
                                 socket=lambda node: os.path.join("/proc", lab[node].init, "root", "run/lockd/lockd.sock"))
    return lambda *nodes: Load(site, nodes)


def votes(machine):
    return json.loads(machine.do("lockctl --json status"))["votes"]


@pytest.mark.long_run
def test_three_machines_and_a_fourth(lab, load):
    boot_without_packages(lab, 1, 2, 3, 4)
    follow(lab, "### Three machines")
    with load(1, 2, 3) as running:
        follow(lab, "## Add a node")
        running.add(4)
    assert votes(lab[1]) == 4
    lab[1].await_success("grep -q 192.0.2.4 /etc/lockd/members.toml && ! pgrep lockctl-join")
    lab[1].do("lockctl invite")
    lab[1].await_success("pgrep -u lockd lockctl-join")


@pytest.mark.parametrize("lease_ms", [LONG_LEASE_MS, pytest.param(None, marks=pytest.mark.long_run, id="default")])
def test_change_the_key(lab, load, lease_ms):
    machines = lab.cluster(3, lease_ms=lease_ms)
    with load(1, 2, 3) as running:
        follow(lab, "## Change the key")
        running.await_grant(3)
    key, = {machine.do("cat /etc/lockd/key") for machine in machines}
    assert "\nkey 1 " not in key


@pytest.mark.long_run
def test_add_two_agents_and_ban_one(lab, load):
    first, second, _ = lab.cluster(3)
    boot_without_packages(lab, 7)
    other, = lab.boot(8)
    with load(1, 2, 3) as running:
        follow(lab, "## Add an agent")
        other.do(second.do("lockctl invite --agent db8").splitlines()[-1])
        running.add(8)
        follow(lab, "## Ban an agent")
        lab[7].do("lockctl run -n job -- true", code=69)
        running.await_grant(8)
    first.reboot()
    first.await_output("ss -tln", ":5600")


@pytest.mark.long_run
def test_new_disk(lab, load):
    lab.cluster(3)
    with load(1, 2) as running:
        lab[3].do("systemctl stop lockd; mount -t tmpfs -o mode=755 none /var/lib/lockd")
        follow(lab, "## Give a node a new record")
        running.add(3)
    assert votes(lab[1]) == 3


@pytest.mark.long_run
def test_the_majority_is_lost(lab, load):
    first, second, third = lab.cluster(3)
    first.do("lockctl rules add deny user:alice lock 'billing/*'")
    with load(1, 2) as running:
        running.leave(2)
        with running.fault("lost_majority"):
            second.cut_power()
            third.cut_power()
            follow(lab, "## No majority")
            follow(lab, "### The majority is lost for good")
        running.await_grant(1)
    first.reboot()
    assert "billing/*" in first.do("lockctl ready --wait 1m; lockctl rules")


@pytest.mark.long_run
def test_a_cluster_of_the_last_release_with_an_agent_is_updated_and_changed(lab, previous):
    *nodes, agent = machines = lab.boot(1, 2, 3, 7, installed=False)
    for machine in machines:
        install(machine, "previous")
    lab.found(1, 2, 3)
    first = nodes[0]
    first.do("lockctl setup agent db7; cp db7.agent.toml /etc/lockd/agents.pem /share; lockd-restart")
    for node in nodes[1:]:
        node.do("lockctl setup agent --from /share/agents.pem; lockd-restart")
    agent.do("lockctl setup agent --from /share/db7.agent.toml; lockctl ready --wait 1m")
    new_node, new_agent = lab.boot(4, 8)
    list_ports = "ss -Htuln | awk '{print $1, $5}' | sort"
    ports = first.do(list_ports)

    with contextlib.ExitStack() as stack:
        for machine in machines:
            stack.enter_context(holding(machine, machine.name))
        for machine in machines:
            install(machine, "current")
        first.await_output("lockctl members", "format 14")
        assert first.do(list_ports) == ports
        nodes[1].do("lockctl keys --rotate")
        new_node.do(nodes[2].do("lockctl invite").splitlines()[-1])
        new_agent.do(new_node.do("lockctl invite --agent db8").splitlines()[-1] + "; lockctl run job -- true")
        assert not json.loads(first.do("lockctl --json agents enable"))["changed"]
    first.await_success("grep -q 192.0.2.4 /etc/lockd/members.toml")
    follow(lab, "## Ban an agent")


@pytest.mark.long_run
def test_the_ansible_playbook_founds_and_grows_a_cluster(lab):
    h.require_programs("ansible-playbook", remedy="run tools/install-deps --long-run")
    first = lab.boot(1, 2, 3, 4, 7, 8)[0]
    ssh = lab.folder / "ssh"  # Only the machines reach each other.
    ssh.write_text(f'#!/bin/sh\nexec nsenter --target {first.init} --all --root --wd ssh "$@"\n')
    ssh.chmod(0o755)
    environment = {**os.environ, "ANSIBLE_SSH_EXECUTABLE": str(ssh), "ANSIBLE_SSH_ARGS": "", "ANSIBLE_PIPELINING": "1",
                   "ANSIBLE_HOME": str(lab.folder), "LC_ALL": "C.UTF-8"}
    section = pages.procedure("## Ansible")
    (lab.folder / "examples").symlink_to(os.path.join(h.ROOT, "examples"))

    def changed_hosts(inventory):
        (lab.folder / "inventory").write_text(inventory)
        output = h.call(*shlex.split(pages.first_block(section, "sh")), cwd=lab.folder, env=environment, input="")
        return re.findall(r"^(\w+) +: ok=\d+ +changed=[1-9]", output, re.M)

    inventory = pages.first_block(section, "ini")
    assert changed_hosts(inventory) == ["db7", "db8", "node1", "node2", "node3"]
    assert changed_hosts(inventory) == []
    assert changed_hosts(inventory + "[ringlock_nodes]\nnode4 ansible_host=192.0.2.4\n") == ["node4"]
    assert votes(first) == 4
