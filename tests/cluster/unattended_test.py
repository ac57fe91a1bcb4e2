"""Real daemons vouch for their holders, and the fencing service deals with the rest (safety rules 129 to 136)."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import harness as h
from fencer_rig import FencerRig
from member_site import Site

pytestmark = pytest.mark.timed

RECIPE = ("--dead-writers", "--exceptions", "--trust-exits", "--members-only")

# It holds a lock, and obeys one line of its input. A child shares its note.
HOLDER = """
import os, sys, ringlock
client = ringlock.Client()
held = client.lock("a", lockspace="disks").acquire()
if "child" in sys.argv and os.fork() == 0:
    os.read(0, 1)
    os._exit(0)
print("held", flush=True)
if "child" in sys.argv:
    held.lost.wait()
    os._exit(0)
if input() == "stopped":
    client.close(stopped=True)
else:
    client.close()
print("closed", flush=True)
input()
"""


class Machines(Site):
    """Each daemon sees a machine id and a boot id of its own."""

    def identity(self, node, name):
        path = Path(self.parent, f"{name}.{node}")
        if not path.exists():
            path.write_text(os.urandom(16).hex() + "\n")
        return path

    def command(self, node):
        mounts = 'mount --bind "$1" /etc/machine-id && mount --bind "$2" /proc/sys/kernel/random/boot_id && shift 2 && exec "$@"'
        return ["unshare", "--mount", "sh", "-c", mounts, "sh", str(self.identity(node, "machine")),
                str(self.identity(node, "boot")), *super().command(node)]

    def reboot(self, node):
        """The caller has ended the programs."""
        if self.is_running(node):
            self.kill(node)
        for folder in Path(self.folder).glob(f"{node}/*.notes.*"):
            shutil.rmtree(folder)
        self.identity(node, "boot").unlink()
        self.start(node)


@pytest.fixture
def site(start_cluster, monkeypatch):
    h.require_files("/etc/machine-id")
    if h.run("unshare", "--mount", "true").returncode != 0:
        pytest.skip("this needs root")
    monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")
    return start_cluster(3, {"cluster": {"profile": "fast", "lease_max_ms": 3000}}, kind=Machines)


@pytest.fixture
def rig(site):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, FencerRig(folder) as made:
        yield made


def mark(site, *options):
    site.answer(1, "lockspace", "retain", "disks", *options)
    site.await_service(site.nodes)


def hold(rig, site, node, *arguments):
    environment = {**os.environ, "LOCKD_SOCKET": site.socket(node), "PYTHONPATH": f"{h.ROOT}/liblock/python",
                   "RINGLOCK_LIBRARY": f"{h.BUILD}/liblock/liblock.so"}
    holder = rig.enter_context(h.Daemon([sys.executable, "-B", "-c", HOLDER, *arguments], site.path(f"holder{node}.log"),
                                        env=environment, stdin=subprocess.PIPE))
    holder.await_log("held")
    return holder


def run(rig, site, node, lockctl=h.LOCKCTL):
    command = [lockctl, "--socket", site.socket(node), "run", "a", "--lockspace", "disks", "--", "sh", "-c",
               "echo held; exec sleep 1000"]
    holder = rig.enter_context(h.Daemon(command, site.path(f"run{node}.log")))
    holder.await_log("held")
    return holder


def say(holder, line):
    holder.stdin.write(f"{line}\n".encode())
    holder.stdin.flush()


def await_failure(site, **expected):
    def found():
        return [one for one in (site.ask(1, "failures") or {"failures": []})["failures"] if one.items() >= expected.items()]
    return h.wait_until(found, f"there is a failure with {expected}")[0]


def await_free(site):
    assert site.lockctl(1, "run", "a", "--lockspace", "disks", "--", "true").returncode == 0


def await_sweep(rig, site, node):
    """The node vouches for a second holder, so it has looked at the first one too."""
    other = h.Daemon([h.LOCKCTL, "--socket", site.socket(node), "run", "b", "--lockspace", "disks", "--lease", "0", "--", "sh",
                      "-c", "echo held; exec sleep 1000"], site.path(f"other{os.urandom(4).hex()}.log"))
    rig.enter_context(other).await_log("held")
    site.kill(node)
    other.wait(h.DEADLINE)
    site.start(node)
    assert site.lockctl(1, "run", "b", "--lockspace", "disks", "--", "true").returncode == 0


def outage(site, node):
    site.kill(node)
    await_failure(site, stage="fencing", node=node)


@pytest.mark.short
def test_a_job_that_lockctl_has_ended_needs_no_person(rig, site):
    mark(site, *RECIPE)
    job = run(rig, site, 3)
    outage(site, 3)
    job.wait(h.DEADLINE)
    site.start(3)
    await_free(site)


@pytest.mark.parametrize("options", [(), RECIPE], ids=["plain", "recipe"])
def test_a_holder_can_say_that_it_has_stopped_while_its_daemon_is_down(rig, site, options):
    mark(site, *options)
    holder = hold(rig, site, 3)
    outage(site, 3)
    say(holder, "stopped")
    holder.await_log("closed")
    site.start(3)
    await_free(site)


@pytest.mark.parametrize("survivor", ["the closed client", "child"])
def test_an_exit_counts_only_when_the_last_process_is_gone(rig, site, survivor):
    mark(site, *RECIPE)
    holder = hold(rig, site, 3, survivor)
    outage(site, 3)
    if survivor == "child":
        holder.wait(h.DEADLINE)
    else:
        say(holder, "close")
        holder.await_log("closed")
    site.start(3)
    await_sweep(rig, site, 3)
    assert await_failure(site, node=3, harmless=False)["fencing_targets"] == [{"node": 3, "present": True}]
    say(holder, "exit")
    await_free(site)


def test_a_fast_reboot_needs_no_person_and_no_option(rig, site):
    mark(site)
    job = run(rig, site, 3, h.released(h.LAST_RELEASE).lockctl)
    outage(site, 3)
    job.wait(h.DEADLINE)
    site.reboot(3)
    await_free(site)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["in order", "crash"])
def test_a_restart_of_all_daemons_waits_for_a_holder_that_has_lost_its_lock(rig, site, how):
    mark(site, *RECIPE)
    holder = hold(rig, site, 3)
    outage(site, 3)
    for node in (1, 2):
        site.stop(node, how)
    site.start(1, 2, 3)
    waiting = {"awaited_nodes": [3]} if how == signal.SIGKILL else {"cause": "lost"}
    await_failure(site, stage="fencing", **waiting)
    assert "waiting for recovery" in site.lockctl(1, "run", "a", "--lockspace", "disks", "--try", "--", "true").stderr
    holder.stop(signal.SIGKILL)
    await_free(site)


def test_an_absent_node_is_fenced_after_a_cold_start(rig, site):
    mark(site, *RECIPE)
    hold(rig, site, 3)
    site.kill(1, 2, 3)
    site.start(1, 2)
    await_failure(site, stage="fencing", awaited_nodes=[3])
    rig.configure(dummies=(1, 2, 3))
    rig.start(site, 1)
    await_free(site)
    assert [rig.power(node).read_text() for node in (1, 2, 3)] == ["on", "on", "off"]


def test_a_returned_node_is_rebooted_for_a_holder_that_hangs(rig, site):
    mark(site, *RECIPE)
    holder = hold(rig, site, 3)
    outage(site, 3)
    site.start(3)
    path = rig.configure(controlled=(3,))
    service = rig.start(site, 1)
    service.await_log("reboot_returned is off")
    assert service.stop() == 0

    path.write_text("reboot_returned = true\n" + path.read_text())
    service = rig.start(site, 1)
    rig.await_agent().exit(0)
    service.await_log("reported a reboot, but the node kept running")
    assert service.stop() == 0
    await_failure(site, harmless=False)

    rig.start(site, 1)
    agent = rig.await_agent()
    assert agent.options["action"] == "reboot"
    holder.stop(signal.SIGKILL)
    site.kill(3)
    agent.exit(0)
    await_free(site)


def test_the_entry_of_a_replaced_machine_is_not_used_until_it_names_the_new_one(rig, site):
    mark(site)
    old = hold(rig, site, 3)
    outage(site, 3)
    site.identity(3, "machine").unlink()
    site.reboot(3)
    machine = h.wait_until(lambda: [one["machine"] for one in (site.ask(1, "failures") or {"machines": []})["machines"]
                                    if one["replaced"]], "the new machine is recorded")[0]
    path = rig.configure(dummies=(3,))
    ended = rig.check_agents(site, 1)
    assert ended.returncode == 78 and f'set machine = "{machine}"' in ended.stderr

    other = h.Daemon([h.LOCKCTL, "--socket", site.socket(3), "run", "b", "--lockspace", "disks", "--", "sh", "-c",
                      "echo held; exec sleep 1000"], site.path("other.log"))
    rig.enter_context(other).await_log("held")
    site.kill(3)
    service = rig.start(site, 1)
    service.await_log("node 3 is not fenced, because its id has changed machines")
    assert service.stop() == 0 and rig.power(3).read_text() == "on"

    path.write_text(path.read_text() + f'machine = "{machine}"\n')
    rig.start(site, 1)
    assert site.lockctl(1, "run", "b", "--lockspace", "disks", "--", "true").returncode == 0
    assert old.is_running() and await_failure(site, presence="unknown")["harmless"] is False


def test_doctor_checks_what_the_recipe_needs(rig, site):
    def findings():
        report = json.loads(site.lockctl(1, "--json", "doctor").stdout)
        return " ".join(json.dumps(one) for one in report["findings"] if one["check"] == "notes")

    mark(site, *RECIPE)
    hold(rig, site, 1).stop(signal.SIGKILL)
    assert findings() == ""
    site.stop(3)
    site.identity(3, "machine").write_text("")
    site.start(3)
    h.wait_until(lambda: "has no machine id" in findings(), "doctor names the node")


def test_doctor_names_a_socket_outside_a_tmpfs(start_cluster, monkeypatch):
    if h.call("stat", "--file-system", "--format=%T", "/var/tmp").strip() == "tmpfs":
        pytest.skip("/var/tmp is not on a disk")
    monkeypatch.setattr(tempfile, "tempdir", "/var/tmp")
    cluster = start_cluster(1)
    mark(cluster, *RECIPE)
    assert "does not have its socket in a tmpfs" in cluster.lockctl(1, "doctor").stdout
