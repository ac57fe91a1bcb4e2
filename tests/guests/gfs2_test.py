"""GFS2 with the kernel's DLM and dlm_controld, which fences by itself."""

import random
import re
import subprocess
import time

import pytest

import guest_cluster as steps
import harness as h
from guest import wait_until
from guest_lab import on_all

pytestmark = pytest.mark.timed


def check_lockspace_stopped_before_disconnecting(guest, failed):
    """In the other order, a request for the failed node crashes GFS2."""
    log = guest.do("dlm_tool dump")
    before, found, _ = log.partition(f'del_configfs_node rmdir "/sys/kernel/config/dlm/cluster/comms/{failed.number}"')
    assert found and re.findall(r'write "(\d)" to "/sys/kernel/dlm/shared/control"', before)[-1] == "0", log


def test_the_demo(packages):
    subprocess.run([*h.PYTHON, f"{h.ROOT}/tools/demos/demo_gfs2.py", packages["current"]], check=True)


def test_a_cluster_moves_from_corosync_and_survives_short_faults_and_a_stuttering_node(lab, seed):
    guests = *healthy, sick = lab.boot(3)
    steps.write_corosync_files(guests, links=2, token_ms=3000)

    def start():
        steps.start_cluster(guests)
        steps.start_dlm(guests, "protocol=sctp")
        on_all(guests, steps.MOUNT)
    on_all(guests, "modprobe sctp; sysctl net.core.rmem_max=4194304")
    steps.make_file_system(guests)
    start()
    on_all(guests, "dpkg --install /packages/current/*.deb; pgrep -x corosync")
    confirmed = on_all(guests, "append-numbers 3")
    assert sick.run("ringlock-corosync enable")[0] == 75
    on_all(guests, "umount /mnt/shared; systemctl stop dlm")
    on_all(guests, "systemctl stop corosync; ringlock-corosync enable")
    start()
    confirmed += on_all(guests, "pgrep -x lockd >/dev/null; append-numbers 3")
    assert "dlm_controld" in sick.do("! lockd-restart")

    # corosync survives a cut of this length with its default time-out.
    lab.disconnect(sick)
    time.sleep(3)
    lab.connect(sick)
    confirmed += on_all(guests, "append-numbers 3")
    assert not lab.fenced

    # With SCTP the kernel's DLM can use the second network too.
    lab.disconnect(sick, [1])
    begin = time.monotonic()
    confirmed += on_all(guests, "append-numbers 3")
    print(f"\nWithout the first network, all nodes had written again after {time.monotonic() - begin:.0f} s.")
    healthy[0].await_success("corosync-cfgtool -s | grep '3:.disconnected'")
    lab.connect(sick)
    assert not lab.fenced

    # The pauses grow until they are long enough to get the node fenced.
    chance = random.Random(seed)
    writers = [guest.spawn("until [ -e /run/enough ]; do append-numbers 1; done") for guest in healthy]
    pause = 1.0
    while sick.is_on():
        assert pause < 60
        sick.freeze(pause)
        time.sleep(chance.uniform(0.05, 1))
        pause *= chance.uniform(1, 1.3)
    wait_until(lambda: lab.fenced, "the node is fenced")
    for guest in healthy:
        check_lockspace_stopped_before_disconnecting(guest, sick)
    confirmed += on_all(healthy, "touch /run/enough; append-numbers 3") + [writer.communicate()[0] for writer in writers]
    steps.await_members(healthy)
    print(f"The node was fenced when its pauses had grown to about {pause:.0f} s: {lab.fenced}")
    assert {victim for _, victim in lab.fenced} == {sick.number}
    assert steps.count_errors(healthy[0], confirmed) == (0, 0)
