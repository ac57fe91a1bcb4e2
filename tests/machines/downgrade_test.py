"""Goes back to the packages of the last release. A downgrade either loses no lock, or is refused and changes nothing."""

import contextlib
import json
import shutil
from pathlib import Path

import pytest

import harness as h
from lab import CONFIG, HOLD, LONG_LEASE_MS, check_refused, holding, install, install_command, set_up_agent, while_running

pytestmark = [pytest.mark.timed, pytest.mark.usefixtures("previous")]

OLD_VERSION, OLD_FORMAT = "0.11.0", 13
WITH_APT = install_command("previous")
WITH_DPKG = "dpkg --install /packages/previous/ringlock*.deb"


def status(machine):
    return json.loads(machine.do("lockctl --json status"))


def format_of(machine):
    return json.loads(machine.do("lockctl --json members"))["format"]


def check_stays(machine, *reasons, command=WITH_APT):
    check_refused(machine, command, "was refused", *reasons)


def pretend_to_be_new(machine, *rows):
    """The last release knows every setting, so the machine's table gets rows which say otherwise."""
    for program, kind, names in rows:
        machine.do(f"echo {program} {kind} 0.11.1 {names} >>/usr/share/ringlock-tools/since")


def old_cluster(lab, **options):
    machines = lab.boot(1, 2, 3, installed=False)
    for machine in machines:
        machine.do("apt install /packages/previous/*.deb")
    lab.found(1, 2, 3, **options)
    return machines


def test_apt_and_dpkg_refuse_a_version_that_cannot_read_the_format_or_the_settings(node):
    node.do(f"printf '[timing]\\nlease_max_ms = 2000\\n' >>{CONFIG}")
    node.write("/etc/default/lockd-web", 'MONITORING_OPTIONS="--lock-listen [::1]:7081"\n')
    pretend_to_be_new(node, ("lockd", "key", "timing.lease_max_ms"), ("lockd-web", "option", "--lock-listen"))
    reasons = (f"has reached format {format_of(node)}", "does not know timing.lease_max_ms", "does not know --lock-listen")
    check_stays(node, *reasons)
    node.do("systemctl stop lockd")
    check_stays(node, *reasons, command=WITH_DPKG)
    node.do("apt-get check; systemctl start lockd; lockctl ready --wait 1m")
    node.do("apt install --allow-downgrades /packages/previous/{liblock,python3}*.deb")  # The libraries store nothing.


def test_no_package_goes_back_beyond_the_last_release_even_without_a_cluster(outdated, lab):
    machine, = lab.boot(1)
    for command in ("apt install --allow-downgrades /packages/outdated/*.deb", "dpkg --install /packages/outdated/*.deb",
                    "apt install --allow-downgrades /packages/outdated/{liblock,python3}*.deb"):
        check_stays(machine, "the downgrade to 0.10.0", f"No version before {OLD_VERSION}", command=command)
    machine.do("apt-get check")


def test_a_held_node_goes_forward_and_back_and_keeps_its_lock(lab):
    machine, = lab.boot(1, installed=False)
    machine.do("apt install /packages/previous/*.deb")
    lab.found(1, lease_ms=LONG_LEASE_MS)
    machine.do("lockctl format hold")
    with holding(machine):
        for packages in "current", "previous":
            output = machine.do(f"apt install --allow-downgrades /packages/{packages}/*.deb")
            assert "lockd was restarted, and is ready" in output
            assert (status(machine)["daemon"] == OLD_VERSION, format_of(machine)) == (packages == "previous", OLD_FORMAT)


@pytest.mark.long_run
def test_the_options_and_files_of_all_three_daemons_are_checked(lab, node):
    agent = set_up_agent(lab)
    pretend_to_be_new(agent, ("lockd-agent", "key", "state_dir"), ("lockd-web", "option", "--callers --max-holders"))
    agent.do("sed -i '1i state_dir = \"/var/lib/lockd-agent\"' /etc/lockd/agent.toml")
    agent.write("/etc/default/lockd-web", '# OPTIONS=--callers\nOPTIONS="--name db7\n  --max-holders=5"\n')
    for command in WITH_APT, WITH_DPKG:
        check_stays(agent, f"agent.toml:1: lockd-agent {OLD_VERSION} does not know state_dir", "--max-holders", command=command)
    agent.do("sed -i 1d /etc/lockd/agent.toml; sed -i 2,3d /etc/default/lockd-web")
    install(agent, "previous")
    agent.do("lockctl ready --wait 1m")

    pretend_to_be_new(node, ("lockd", "option", "--bind"), ("lockd", "variable", "LOCKD_NODE_ID"),
                      ("lockd", "value", "agents.listen=auto"), ("lockd", "file", "key.pending"))
    node.do(f"sed '/^node_id/d; s/^listen = .*/listen = \"auto\"/' {CONFIG} >/etc/lockd/other.toml")
    node.do("cp -p /etc/lockd/key /var/lib/lockd/key.pending")
    node.override("lockd", "Environment=LOCKD_NODE_ID=1\nExecStart=\n"
                           "ExecStart=/usr/sbin/lockd --config /etc/lockd/other.toml --bind 0.0.0.0:5500")
    check_stays(node, "know --bind", "know LOCKD_NODE_ID", "agents.listen=auto", "key.pending")
    node.do("echo '[' >>/etc/lockd/other.toml")
    check_stays(node, "cannot be checked", "is not valid TOML")


@pytest.mark.long_run
def test_a_downgrade_holds_the_format_so_that_it_cannot_rise_before_the_restart(lab):
    first, second, third = old_cluster(lab, lease_ms=LONG_LEASE_MS)
    for machine in first, second:
        install(machine, "current")
    with holding(first):
        first.do("chmod 644 /etc/lockd/key")
        check_stays(first, "could not start again")
        first.do("chmod 600 /etc/lockd/key")
        assert "is now held" in first.do("dpkg --unpack /packages/previous/ringlock*.deb")
        install(third, "current")  # All three daemons are now new.
        assert "lockd-restart" in second.do("! lockctl format confirm")
        assert "lockd was restarted, and is ready" in first.do("dpkg --configure --pending")
        assert (status(first)["daemon"], format_of(first)) == (OLD_VERSION, OLD_FORMAT)


@pytest.mark.long_run
def test_an_update_at_once_revives_a_cluster_that_a_forced_downgrade_has_stopped(lab):
    machines = lab.cluster(3)
    for machine in machines:
        machine.do("systemctl stop lockd")
    for machine in machines:
        machine.do(f"RINGLOCK_FORCE_DOWNGRADE=1 {WITH_APT}")
        assert status(machine)["daemon"] == OLD_VERSION
    for machine in machines:
        assert "so it is restarted at once" in install(machine, "current")
    for machine in machines:
        machine.do("lockctl ready --wait 1m")


@pytest.mark.long_run
@pytest.mark.parametrize("lease_ms", [LONG_LEASE_MS, pytest.param(None, id="default")])
def test_three_nodes_and_an_agent_go_forward_back_and_forward_under_load(lab, lease_ms):
    nodes = old_cluster(lab, lease_ms=lease_ms)
    first = nodes[0]
    agent, = lab.boot(7, installed=False)
    new_version = h.call(h.LOCKCTL, "--version").split()[-1]
    shutil.copy(Path(__file__).with_name("load.py"), lab.share)

    def install_with_libraries(machine, packages):
        daemons = "ringlock-agent,ringlock-tools" if machine is agent else "ringlock"
        return machine.do(f"apt install --allow-downgrades /packages/{packages}/{{{daemons},liblock0,python3-ringlock}}*.deb")

    def move_to(packages, version, machines):
        for machine in machines:
            output = install_with_libraries(machine, packages)
            unit = "ringlock-agent" if machine is agent else "lockd"
            assert machine.do(f"/proc/{machine.main_pid(unit)}/exe --version").split()[-1] == version, output
            machine.do("lockctl ready --wait 1m")
        assert [format_of(node) for node in nodes] == [OLD_FORMAT] * 3

    def start_programs(stack, name):
        """They keep the version that is installed now until the end of the test."""
        for machine in *nodes, agent:
            stack.enter_context(holding(machine, f"{name}-{machine.name}"))
            stack.enter_context(while_running(machine, "python3 /share/load.py"))

    install_with_libraries(agent, "previous")
    agent.do(first.do("lockctl invite --agent db7").splitlines()[-1] + "; lockctl ready --wait 1m")
    with contextlib.ExitStack() as stack:
        start_programs(stack, "old")
        for node in nodes:
            node.do(f"touch {HOLD}")
        move_to("current", new_version, [*nodes, agent])
        start_programs(stack, "new")
        move_to("previous", OLD_VERSION, [*nodes, agent])
        move_to("current", new_version, [agent, *nodes])
        first.do("lockctl format confirm")
        for node in nodes:
            node.wait_until(lambda: format_of(node) > OLD_FORMAT, "the format rises")
            check_stays(node, "has reached format")
        check_stays(first, "has reached format", command=WITH_DPKG)
        assert status(first)["locks"] >= 8 * 101
        assert [status(node)["counters"]["locks_lost"] for node in nodes] == [0] * 3
