"""pcs creates and changes a cluster of switched machines, without any command of Ringlock."""

import pytest

import guest_cluster as steps
from guest_lab import on_all
from pacemaker_steps import await_online

pytestmark = pytest.mark.timed


def test_pcs_sets_up_grows_stops_starts_and_shrinks_a_cluster(lab):
    guests = first, second, third = lab.boot(3)
    steps.install_and_switch(guests)
    # An emulated guest can exceed this time-out, and "cluster setup" has no option for it.
    first.do("echo default_request_timeout = 300 >>/usr/lib/python3/dist-packages/pcs/settings.py")
    on_all(guests, "rm /etc/init.d/sbd")  # The image has no runlevel links, without which "systemctl disable" fails.
    on_all(guests, "rm /etc/corosync/corosync.conf; echo hacluster:for-this-test | chpasswd; systemctl start pcsd")

    def pcs(words):
        print(f"\n# pcs {words}\n{first.do(f'pcs {words}').splitlines()[-1:]}")
    pcs("host auth node1 node2 node3 -u hacluster -p for-this-test")
    pcs(f"cluster setup demo node1 node2 totem token={steps.TOKEN_MS} --start")
    await_online([first, second])
    assert "2Node" in second.do("pgrep -x lockd; corosync-quorumtool -s")
    pcs("property set stonith-enabled=false")
    pcs("resource create service ocf:pacemaker:Dummy state=/run/service")

    pcs("cluster node add node3 --start")
    await_online(guests)
    second.await_success("corosync-quorumtool -s | grep 'Total votes: *3'")

    pcs("cluster stop node2")
    second.do("! pgrep -x lockd")
    first.await_success("crm_mon -1 | grep -F 'OFFLINE: [ node2 ]'")
    pcs("cluster start node2")
    await_online(guests)

    pcs("cluster node remove node3")
    third.do("! pgrep -x lockd")
    assert "2Node" in second.do("corosync-quorumtool -s") and "node3" not in second.do("lockctl members")
    first.await_success("crm_mon -1 | grep 'service.*Started'")
    assert "2:\tconnected" in first.do("crm corosync reload; crm corosync status")
