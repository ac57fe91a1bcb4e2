"""Restarts and reboots that systemd, Ansible or needrestart carry out without asking (docs/operate/restarts.md)."""

import concurrent.futures
import contextlib

import pytest

import harness as h
import pages
from lab import CONFIG, await_line, holding, set_up_agent, while_running

pytestmark = pytest.mark.timed

# It takes and releases a lock as fast as it can, and fails if the tokens do not rise.
LOAD = """python3 -c '
import select, sys, ringlock
client, last = ringlock.Client(lease=15), 0
print("held", flush=True)
while not select.select([sys.stdin], [], [], 0)[0]:
    with client.lock("contended") as lock:
        assert lock.token > last
        last = lock.token'"""

ONCE = "lockctl run once -n --hold-at-least 1h --return-at-once -- true"


def cluster_with_limit(lab, count, limit_ms):
    machines = lab.cluster(count)
    for machine in machines:
        machine.do(f"printf '[timing]\\nlease_max_ms = {limit_ms}\\n' >>{CONFIG}; systemctl reload lockd")
    machines[0].await_success(f"lockctl run probe --lease {limit_ms}ms -- true")
    return machines


@pytest.mark.parametrize("count", [3, 1])
def test_twenty_restarts_of_all_daemons_at_once_lose_nothing(lab, count):
    machines = cluster_with_limit(lab, count, 15_000)
    machines[0].do(ONCE)
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(count) as pool:
        for machine in machines:
            stack.enter_context(holding(machine, machine.name))
            stack.enter_context(while_running(machine, LOAD))
        for _ in range(20):
            list(pool.map(lambda machine: machine.do("systemctl restart lockd"), machines))
            machines[0].do("lockctl ready --wait 1m")
            machines[0].do(ONCE, code=75)
    for machine in machines:
        assert "the saved lock table was ignored" not in machine.do("journalctl --sync; journalctl -u lockd")


def test_needrestart_asks_lockd_restart(lab):
    first, _, third = cluster_with_limit(lab, 3, 15_000)
    replace = "cp /usr/sbin/lockd /usr/sbin/lockd.new; mv /usr/sbin/lockd.new /usr/sbin/lockd"
    needrestart = "timeout 100 needrestart -l -r a -u NeedRestart::UI::stdio 2>&1"
    pid = first.main_pid()
    with holding(first):
        assert "lockd was restarted, and is ready" in first.do(f"{replace}; {needrestart}")
    assert first.main_pid() != pid

    third.cut_power()
    first.await_output("lockctl members", "absent")
    pid = first.main_pid()
    refused = first.spawn(f"{replace}; {needrestart}")
    await_line(refused, "node 3 is absent")
    assert first.main_pid() == pid


def test_a_reboot_ends_the_jobs_first_and_frees_their_locks(lab):
    first, second, _ = cluster_with_limit(lab, 3, 600_000)
    agent = set_up_agent(lab)
    for machine in second, agent:
        # Like a job of cron, this one outlives the units that stop in order.
        machine.do("systemd-run -p KillMode=none -p DefaultDependencies=no setsid --fork --wait lockctl run job --lease 10m -- "
                   "sh -c 'trap \"touch /share/ended; exit\" TERM; touch /run/began; while sleep 0.1; do :; done'")
        machine.await_success("test -e /run/began")
        machine.do("systemctl restart ringlock-jobs; test ! -e /share/ended")
        if machine is second:
            machine.do("lockctl may-stop --wait 1m")
        machine.reboot()
        first.do("rm /share/ended; lockctl run job --wait 1m -- true")


# The store takes longer to stop than lockctl would give it. It notes each SIGTERM, and the end of its worker.
STORE = """#!/bin/sh
sh -c 'trap "echo TERM >>/share/events; stop=1" TERM; touch /run/store-is-up
       until [ "$stop" ]; do sleep 0.1; done; sleep 12; echo stopped >>/share/events' 2>/dev/null &
wait
"""
APPLICATION = """[Unit]
After=store.service
[Service]
ExecStart=/bin/sleep infinity
ExecStop=/bin/sh -c 'sleep 3; echo flushed >>/share/events'
"""


@pytest.mark.parametrize("wrapper", ["", "/usr/bin/timeout --foreground 1h"])
def test_systemd_stops_its_services_in_its_own_order(lab, wrapper):
    node, = cluster_with_limit(lab, 1, 15_000)
    node.write("/usr/local/bin/store", STORE)
    node.write("/etc/systemd/system/store.service", "[Service]\nKillMode=mixed\nDelegate=yes\n"
               f"ExecStart={wrapper} /usr/bin/lockctl run store {'--grace 20s' if wrapper else ''} -- sh /usr/local/bin/store\n")
    node.write("/etc/systemd/system/application.service", APPLICATION)
    node.do("systemctl start store application")
    node.await_success("test -e /run/store-is-up")
    node.reboot()
    assert (lab.share / "events").read_text().split() == ["flushed", "TERM", "stopped"]


def test_the_reboot_of_the_manual_can_run_on_all_nodes_at_once(lab):
    machines = cluster_with_limit(lab, 3, 600_000)
    machines[0].do(ONCE)
    recipe, = (text for _, text in pages.blocks(pages.page("docs/operate/restarts.md"), "sh") if "reboot" in text)
    for machine in machines:
        machine.spawn(recipe)
    waiting = list(machines)
    while waiting:
        down = h.wait_until(lambda: [machine for machine in waiting if machine.container.poll() is not None], "a node goes down")
        assert len(down) == 1
        other = next(machine for machine in machines if machine is not down[0])
        other.do("lockctl run probe --wait 1m -- true")
        other.do(ONCE, code=75)
        down[0].cut_power()
        down[0].power_on()
        down[0].await_boot()
        waiting.remove(down[0])
    machines[0].do("lockctl ready --wait 1m")
    machines[0].do(ONCE, code=75)


def test_a_job_at_boot_waits_for_the_daemon(lab):
    node, = lab.cluster(1)
    node.do("systemctl stop lockd; mv /run/lockd /run/away")
    job = node.spawn("echo begun; exec script --quiet --return --command 'lockctl run job -- echo ran' /dev/null")
    await_line(job, "waiting for lockd")
    node.do("mv /run/away /run/lockd; systemctl start lockd")
    await_line(job, "ran")
    assert job.wait(h.DEADLINE) == 0
