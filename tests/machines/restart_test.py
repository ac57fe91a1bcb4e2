"""lockd-restart and upgrades: nodes restart one after the other, only while others have the lock table, and no lock is lost."""

import concurrent.futures
import contextlib
import shutil

import pytest

import harness as h
from lab import LONG_LEASE_MS, await_line, holding, install_command, while_running

pytestmark = pytest.mark.timed

# systemd runs this before it sends SIGTERM. It notes who has the lock table, and waits while the gate is closed.
BEFORE_STOP = """#!/bin/sh
lockctl status | grep -o 'table is held by .*' >>/share/restarts
touch /run/stopping
while [ -e /run/gate ]; do sleep 0.05; done
"""

HOLD_MANY = """python3 -c '
import socket, sys, ringlock
locks = [ringlock.lock(f"{socket.gethostname()}/{number}").acquire() for number in range(100)]
print("held", flush=True)
input()
sys.exit(sum(not lock.is_held() for lock in locks))'"""


def observed_cluster(lab, count, **options):
    machines = lab.cluster(count, **options)
    (lab.share / "before-stop").write_text(BEFORE_STOP)
    (lab.share / "restarts").touch()
    for machine in machines:
        machine.override("lockd", "ExecStop=+/bin/sh /share/before-stop")
    return machines


def on_all_at_once(lab, command):
    """Returns how many nodes had the lock table at each restart."""
    def run(machine):
        machine.do(command)
        # The log is asked, because the next node may be restarting, and each change of the ring interrupts the state "active".
        log = machine.do("journalctl --sync; journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID lockd)")
        assert "active: locks are granted" in log, f"{machine.name} is ready when the command ends"

    with concurrent.futures.ThreadPoolExecutor(len(lab.machines)) as pool:
        list(pool.map(run, lab.machines.values()))
    restarts = lab.share / "restarts"
    holders = [int(line.split()[-1]) for line in restarts.read_text().splitlines()]
    restarts.write_text("")
    return holders


def check_refuses(machine, why, options=""):
    pid = machine.main_pid()
    errors = machine.do(f"lockd-restart --wait 1 {options} >/dev/null", code=75)
    assert why in errors and "systemctl restart lockd" in errors and errors.count("\n") == 1, errors
    assert machine.main_pid() == pid


@contextlib.contextmanager
def about_to_restart(machine):
    """For the length of the `with`, lockd-restart has its turn, and the daemon still runs."""
    machine.do("rm -f /run/stopping; touch /run/gate")
    restart = machine.spawn("lockd-restart")
    machine.await_success("test -e /run/stopping")
    yield
    machine.do("rm /run/gate")
    output, _ = restart.communicate(timeout=h.DEADLINE)
    assert restart.returncode == 0, output


@pytest.mark.parametrize("lease_ms", [LONG_LEASE_MS, pytest.param(None, marks=pytest.mark.long_run, id="default")])
def test_nodes_that_are_upgraded_in_the_same_second_lose_no_lock(lab, lease_ms):
    machines = observed_cluster(lab, 3, lease_ms=lease_ms)
    with contextlib.ExitStack() as stack:
        for machine in machines:
            stack.enter_context(while_running(machine, HOLD_MANY))
        assert on_all_at_once(lab, "lockd-restart") == [3, 3, 3]
        pids = [machine.main_pid() for machine in machines]
        assert on_all_at_once(lab, "lockd-restart --if-replaced") == []
        assert [machine.main_pid() for machine in machines] == pids
        assert on_all_at_once(lab, install_command("newer")) == [3, 3, 3]


def test_an_upgrade_restarts_the_daemons_under_a_replicated_store(lab):
    machines = observed_cluster(lab, 3)
    shutil.copy(f"{h.ROOT}/examples/replicated_store/store.py", lab.share)
    store = "python3 /share/store.py"
    copies = [machine.spawn(store) for machine in machines[:2]]
    for copy in copies:
        await_line(copy, "keeping a copy")
    assert machines[2].do(f"{store} colour=red").split() == ["confirmed"]
    assert on_all_at_once(lab, install_command("newer")) == [3, 3, 3]
    assert machines[2].do(f"{store} size=10 colour").split() == ["confirmed", "red"]
    assert [copy.poll() for copy in copies] == [None, None]


def test_the_only_node_waits_for_its_locks_if_it_cannot_save_them(lab):
    node, = observed_cluster(lab, 1)
    with holding(node):
        node.do("lockd-restart")
    node.do("sed -i '1i saved_table = false' /etc/lockd/lockd.toml; systemctl restart lockd; lockctl ready --wait 1m")
    (lab.share / "restarts").write_text("")
    pid = node.main_pid()
    with holding(node):
        check_refuses(node, "no other node has the lock table")
        upgrade = node.spawn(install_command("newer"))
        await_line(upgrade, "waiting up to 120 s before lockd restarts: no other node has the lock table")
        assert node.main_pid() == pid
    await_line(upgrade, "lockd was restarted, and is ready")
    upgrade.communicate(timeout=h.DEADLINE)
    assert upgrade.returncode == 0
    assert (lab.share / "restarts").read_text() == "table is held by 1\n"


def test_a_node_stays_if_the_table_is_too_large_or_the_majority_needs_it(lab):
    first, second, third = lab.cluster(3)
    with holding(first):
        check_refuses(first, "there are 1 locks", "--locks-max 0")
        second.do("lockd-restart --locks-max 0")  # No program there holds a lock.
        pid = first.main_pid()
        first.do("lockd-restart")  # There is no limit by default.
        assert first.main_pid() != pid
    third.do("systemctl stop lockd; rm /var/lib/lockd/record*; lockd init --join; systemctl start lockd")
    third.do("lockctl ready --wait 1m")
    check_refuses(first, "node 3 has a new disk")
    third.cut_power()
    first.await_output("lockctl members", "absent")
    check_refuses(first, "node 3 is absent")


def test_witnesses_take_turns_like_all_other_nodes(lab):
    observed_cluster(lab, 5, witnesses=(4, 5), lease_ms=LONG_LEASE_MS)
    assert on_all_at_once(lab, "lockd-restart") == [5] * 5
    for first, second in (1, 2), (1, 4), (4, 1), (4, 5):
        with about_to_restart(lab[first]):
            check_refuses(lab[second], "another node is restarting")
    assert "witness" in lab[4].do("lockctl lock restart --lockspace lockd --try", code=69)


def test_a_lockd_that_is_stopped_is_not_started(node):
    node.do("systemctl stop lockd; lockd-restart")
    assert node.show("lockd", "ActiveState") == "inactive"


def test_without_a_quorum_only_a_daemon_that_has_no_locks_is_restarted(lab):
    first, second = lab.cluster(2)
    await_line(first.spawn("lockctl run job -- sh -c 'echo held; exec sleep infinity'"), "held")
    second.cut_power()
    first.await_output("lockctl --json status", '"primary":false')
    check_refuses(first, "keeps running")
    first.do("systemctl restart lockd")
    check_refuses(first, "keeps running")  # The saved table still has the lock.
    first.do("systemctl stop lockd; rm /run/lockd/lockd.sock.table; systemctl start lockd")
    pid = first.main_pid()
    assert "so it is restarted at once" in first.do("lockd-restart --wait 1", code=69)
    assert first.main_pid() not in (0, pid)


@pytest.mark.long_run
def test_a_daemon_that_could_not_come_back_is_not_stopped(lab):
    first, _, _ = lab.boot(1, 2, 3)
    first.do("mkdir /var/lib/lockd; mount -t tmpfs -o size=1m,mode=700,uid=$(id -u lockd) none /var/lib/lockd")
    lab.found(1, 2, 3, lease_ms=LONG_LEASE_MS)
    pid = first.main_pid()
    with holding(first):
        first.do("cat /dev/zero >/var/lib/lockd/full || true")
        assert "space" in first.do("lockd-restart", code=78)
        first.do("systemctl reload lockd; rm /var/lib/lockd/full")
        first.override("lockd", "ExecStart=\nExecStart=/usr/sbin/lockd --log-formt json")
        assert "--log-formt" in first.do("lockd-restart", code=78)
        first.override("lockd", "")
        first.do("cp /etc/lockd/key .; head -c 32 /dev/urandom >/etc/lockd/key")
        assert "key" in first.do("lockd-restart", code=78)
        assert first.main_pid() == pid
        first.do("cp key /etc/lockd/key; lockd-restart")
