"""How systemd and apt treat lockd and the agent: wrong configurations, crashes, pauses, disks, buffers and removal."""

import re
from pathlib import Path

import pytest

import harness as h
from lab import CONFIG, LONG_LEASE_MS, holding, install, install_command, set_up_agent

pytestmark = pytest.mark.timed

AGENT_CONFIG = "/etc/lockd/agent.toml"


def make_typo(machine, path):
    """Returns what an error message about it must contain."""
    machine.do(f"cp {path} good; sed -i '2i sockt = 1' {path}")
    return re.compile(rf"{path}:2:.*sockt.*")


def use_socket_unit(machine):
    machine.do("ringlock-corosync enable; lockd-restart; systemctl is-active lockd.socket")


# ---- A wrong configuration ----

def test_a_wrong_configuration_fails_reload_restart_and_upgrade_and_lockd_runs_on(node):
    use_socket_unit(node)
    pid = node.main_pid()
    error = make_typo(node, CONFIG)

    journal = node.journal_from_now()
    node.do("systemctl reload lockd", code=1)
    node.wait_until(lambda: error.search(node.do(journal)), "the journal has the line")
    output = node.do("lockd-restart", code=78)
    assert error.search(output) and "did you mean" in output and 'run "lockd-restart" again' in output
    output = node.do(install_command("newer"), code=100)
    assert error.search(output) and "dpkg --configure --pending" in output
    assert node.main_pid() == pid
    node.do("lockctl run job -- true")

    node.do(f"cp good {CONFIG}; dpkg --configure --pending; systemctl reload lockd; lockctl ready --wait 1m")
    assert node.main_pid() != pid


def test_programs_that_connect_do_not_start_a_lockd_that_has_failed(node):
    use_socket_unit(node)
    make_typo(node, CONFIG)
    node.do("systemctl restart lockd", code=1)
    node.await_state("lockd.socket", "inactive")
    attempt = node.show("lockd", "InvocationID")
    node.do("lockctl status", code=69)
    assert (node.show("lockd", "ActiveState"), node.show("lockd", "InvocationID")) == ("failed", attempt)
    node.do(f"cp good {CONFIG}; systemctl start lockd; systemctl is-active lockd.socket; lockctl ready --wait 1m")


def test_a_wrong_configuration_fails_reload_and_upgrade_and_the_agent_runs_on(lab, node):
    agent = set_up_agent(lab)
    pid = agent.main_pid("ringlock-agent")
    error = make_typo(agent, AGENT_CONFIG)
    agent.do("systemctl reload ringlock-agent", code=1)
    output = agent.do(install_command("newer"), code=100)
    assert error.search(output) and "dpkg --configure --pending" in output
    assert agent.main_pid("ringlock-agent") == pid

    agent.do(f"cp good {AGENT_CONFIG}; dpkg --configure --pending; systemctl reload ringlock-agent; lockctl ready --wait 1m")
    assert agent.main_pid("ringlock-agent") != pid


# ---- Boots, crashes and pauses ----

def test_a_disabled_lockd_stays_off_at_boot(node):
    use_socket_unit(node)
    node.do("systemctl enable corosync; systemctl disable lockd")
    node.reboot()
    node.do("lockctl status", code=69)
    assert node.show("lockd", "ExecMainPID") == "0"
    node.await_output("journalctl -u corosync", "lockd is disabled")
    node.do("systemctl start corosync; lockctl ready --wait 1m; systemctl is-active lockd.socket")


def crash_under_a_lock(machine):
    pid = machine.main_pid()
    with holding(machine, machine.name):
        machine.do("systemctl kill --signal KILL lockd")
        machine.wait_until(lambda: machine.main_pid() not in (0, pid), "lockd is restarted")
        machine.do("lockctl ready --wait 1m")


def test_a_crashed_lockd_is_restarted_at_once_and_its_programs_keep_their_locks(lab):
    first, _, _ = lab.cluster(3, lease_ms=LONG_LEASE_MS)
    assert first.show("lockd", "RestartUSec") == "0"
    crash_under_a_lock(first)
    use_socket_unit(first)
    crash_under_a_lock(first)
    first.do("systemctl is-active lockd.socket")


@pytest.mark.long_run
def test_a_crashed_lockd_is_back_within_the_default_lease(lab):
    for machine in lab.cluster(3):
        crash_under_a_lock(machine)


def test_the_watchdog_follows_a_long_lease(node):
    assert node.show("lockd", "WatchdogUSec") == "10s"
    node.do(f"printf '[timing]\\nlease_ms = 20000\\n' >>{CONFIG}; systemctl restart lockd; systemctl daemon-reload")
    assert node.show("lockd", "WatchdogUSec") == "40s"
    node.override("lockd", "WatchdogSec=0")
    node.do("systemctl restart lockd")
    assert node.show("lockd", "WatchdogUSec") == "0"


@pytest.mark.long_run
def test_a_paused_lockd_is_killed_only_after_its_lease(lab):
    short, long = lab.boot(1, 2)
    lab.found(1)
    lab.found(2, lease_ms=20000)
    pids = short.main_pid(), long.main_pid()
    long.do("systemctl kill --signal STOP lockd")
    short.do("sleep 2; systemctl kill --signal STOP lockd")  # The first pause is the longer one.
    short.wait_until(lambda: short.main_pid() not in (0, pids[0]), "systemd replaces the daemon with the short lease")
    long.do("systemctl kill --signal CONT lockd; lockctl ready --wait 1m")
    assert long.main_pid() == pids[1]


# ---- Disks and buffers ----

def test_lockd_starts_by_itself_when_a_full_disk_has_room_again(lab):
    machine, = lab.boot(1)
    machine.do("mkdir /var/lib/lockd; mount -t tmpfs -o size=1m,mode=700,uid=$(id -u lockd) none /var/lib/lockd")
    lab.found(1)
    machine.do("systemctl stop lockd; cat /dev/zero >/var/lib/lockd/full || true")
    machine.do("systemctl start lockd", code=1)
    machine.await_output("journalctl -u lockd", "No space left on device")
    machine.do("rm /var/lib/lockd/full; lockctl ready --wait 1m")


def test_a_stop_waits_for_a_slow_disk_beyond_the_time_out_of_the_unit(lab):
    first, second, third = lab.boot(1, 2, 3)
    h.call("cc", "-shared", "-fPIC", "-o", lab.share / "slow_sync.so", Path(h.ROOT, "tests/cluster/slow_sync.c"))
    second.override("lockd", "Environment=LD_PRELOAD=/share/slow_sync.so SLOW_SYNC_WHILE=/share/slow")
    third.override("lockd", "TimeoutStopSec=3s")
    lab.found(1, 2, 3)
    with holding(first):
        (lab.share / "slow").touch()
        third.do("systemctl stop --no-block lockd")
        third.await_output("systemctl status lockd", "shutdown is waiting for the slow disk of node 2")
        # This service ignores SIGTERM, so its stop ends only after a time-out that is longer than that of lockd.
        third.do("systemd-run --unit deaf --service-type exec -p TimeoutStopSec=4s -p KillSignal=CONT sleep infinity;"
                 "systemctl stop deaf")
        assert third.show("lockd", "ActiveState") == "deactivating"
        (lab.share / "slow").unlink()
        third.await_state("lockd", "inactive")
        assert third.show("lockd", "Result") == "success"
        third.do("systemctl start lockd; lockctl ready --wait 1m")


def test_the_package_raises_the_limits_of_udp_buffers(lab):
    """The limits belong to the host's kernel, so files with Debian 12's default are mounted over them."""
    machine, = lab.boot(1, installed=False)
    lower = "for name in rmem_max wmem_max; do echo 212992 >/run/$name; done"
    machine.do(f"{lower}; for name in rmem_max wmem_max; do mount --bind /run/$name /proc/sys/net/core/$name; done")
    source = Path(h.ROOT, "evs/net/udp_socket.cc").read_text()
    assert "kKernelBufferBytes = 4 * 1024 * 1024;" in source, "lockd asks for another size"
    install(machine, "current")
    assert machine.do("cat /run/?mem_max").split() == ["4194304"] * 2
    machine.do(f"{lower}; /lib/systemd/systemd-sysctl --prefix /net/core")  # This runs at each boot.
    assert machine.do("cat /run/?mem_max").split() == ["4194304"] * 2


# ---- The fencing service ----

def test_the_fencing_service_runs_only_once_it_is_enabled_and_a_purge_removes_its_passwords(node):
    config, package = "/etc/lockd/fencer.toml", "/packages/current/ringlock-fencer_*.deb"
    node.do(f"install -m 600 /usr/share/ringlock-fencer/fencer.sample.toml {config}; systemctl start lockd-fencer", code=1)
    node.await_output("journalctl -u lockd-fencer", "install the agent")
    node.do(f"systemctl stop lockd-fencer; sed -i s,/usr/sbin/fence_ipmilan,/bin/false, {config}; dpkg -i {package}")
    node.do("systemctl is-enabled lockd-fencer || systemctl is-active lockd-fencer", code=3)
    node.do("systemctl enable --now lockd-fencer")
    node.await_output("journalctl -u lockd-fencer", "watching for failed nodes")
    pid = node.main_pid("lockd-fencer")
    node.do(f"logger --socket-errors=on outside; ! nsenter --mount --target {pid} logger --socket-errors=on inside")
    node.do(f"dpkg -i {package}; systemctl is-active lockd-fencer")
    assert node.main_pid("lockd-fencer") != pid
    node.do(f"apt purge ringlock-fencer; test ! -e {config}; test ! -e /usr/share/ringlock-fencer; lockctl run job -- true")


# ---- Removal ----

def test_purging_the_daemon_leaves_an_agent_on_the_same_machine_alone(lab, node):
    agent = set_up_agent(lab)
    agent.do("apt remove ringlock; lockctl run job -- true")
    agent.do("apt purge ringlock; systemctl restart ringlock-agent; lockctl ready --wait 1m")
    agent.do("apt purge ringlock-agent; test ! -e /etc/lockd")


def test_purging_the_agent_leaves_a_node_alone(node):
    node.do("apt purge ringlock-agent; lockctl run job -- true; lockd-restart")
