"""Pacemaker with real fencing, by a power switch or by a watchdog."""

import pytest

import debs
import guest_cluster as steps
import harness as h
from guest import wait_until
from guest_lab import on_all
from pacemaker_steps import FENCING, GFS2, SERVICE, await_mounted, start_pacemaker

pytestmark = pytest.mark.timed


@pytest.mark.parametrize("update", ["current", "newer"], ids=["from_release", "from_current"])
def test_a_rolling_update_under_pacemaker_and_gfs2_fences_nobody(lab, update):
    if update == "current":
        debs.released(h.LAST_RELEASE)  # This skips the test if those packages are missing.
    guests = lab.boot(3)
    steps.write_corosync_files(guests)
    steps.install_and_switch(guests, "released" if update == "current" else "current")
    steps.start_cluster(guests)
    steps.make_file_system(guests)
    start_pacemaker(guests, FENCING + GFS2, {"no-quorum-policy": "freeze"})
    await_mounted(guests)
    print("\n" + guests[0].do("lockctl members"))

    daemons = "pgrep -x 'lockd|pacemakerd|dlm_controld'"
    before = on_all(guests, daemons)
    for output in on_all(guests, f"dpkg --install /packages/{update}/*.deb"):
        assert "could get this node fenced" in output
    assert on_all(guests, daemons) == before
    steps.await_members(guests)  # The new libraries work with the old daemon.
    confirmed = on_all(guests, "append-numbers 3")

    restarts = ("systemctl stop pacemaker; lockd-restart; systemctl start pacemaker",
                "systemctl stop corosync; systemctl start pacemaker", "systemctl restart lockd")
    for guest, other, restart in zip(guests, guests[1:] + guests, restarts):
        writer = other.spawn("until rm /run/enough 2>/dev/null; do append-numbers 1; sleep 1; done")
        guest.do(f"{restart}; [ /proc/$(pgrep -x lockd)/exe -ef /usr/sbin/lockd ]")
        await_mounted([guest])
        other.do("touch /run/enough")
        confirmed += [writer.communicate()[0], guest.do("append-numbers 3")]
    print(guests[0].do("lockctl members"))
    assert not lab.fenced and steps.count_errors(guests[0], confirmed) == (0, 0)


def test_the_survivor_of_two_nodes_goes_on_and_the_fenced_one_waits(lab):
    guests = lab.boot(2)
    steps.install_and_switch(guests)
    steps.write_corosync_files(guests)
    steps.start_cluster(guests)
    steps.make_file_system(guests)
    start_pacemaker(guests, FENCING + GFS2 + SERVICE)
    await_mounted(guests)
    confirmed = on_all(guests, "append-numbers 3")

    lab.disconnect(guests[0])
    wait_until(lambda: lab.fenced, "one node wins the race to fence the other")
    survivor, victim = (guests[number - 1] for number in lab.fenced[0])
    confirmed.append(survivor.do("append-numbers 3"))
    survivor.await_success("test -e /run/service")
    assert survivor.run("lockctl run -n job -- true")[0] == 69
    print("\n" + survivor.do("lockctl status | head -2"))

    fenced = list(lab.fenced)
    victim.power_on()
    victim.await_boot()
    victim.do("systemctl start pacemaker")
    victim.await_success("crm_mon -1 | grep 'WITHOUT quorum'")
    lab.connect(guests[0])
    await_mounted(guests)
    confirmed += on_all(guests, "append-numbers 3")
    assert lab.fenced == fenced and steps.count_errors(survivor, confirmed) == (0, 0)


def test_sbd_without_a_disk_resets_only_the_node_that_is_cut_off(lab):
    guests = lab.boot(3)
    steps.install_and_switch(guests)
    steps.write_corosync_files(guests)
    on_all(guests, "cat >/etc/default/sbd; SYSTEMCTL_SKIP_SYSV=1 systemctl enable sbd",
           "SBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT=20\nSBD_PACEMAKER=yes\nSBD_STARTMODE=always\n")
    steps.start_cluster(guests)
    start_pacemaker(guests, SERVICE, {"stonith-watchdog-timeout": "40"})

    def with_service(candidates):
        return [guest for guest in candidates if guest.run("test -e /run/service")[0] == 0]
    wait_until(lambda: with_service(guests), "the service starts")
    victim, = with_service(guests)
    others = monitor, _ = [guest for guest in guests if guest is not victim]
    monitor.do("systemd-run --unit notify -p Type=notify corosync-notifyd -f -l -n")
    monitor.do("systemctl start ha_cluster_exporter")

    lab.disconnect(victim)
    wait_until(lambda: with_service(others), "the service moves")
    assert not victim.is_on()
    on_all(others, "systemctl is-active sbd pacemaker")

    notices = monitor.do("journalctl --unit notify --output cat")
    metrics = monitor.do("exec 3<>/dev/tcp/localhost/9664; printf 'GET /metrics HTTP/1.0\\n\\n' >&3; grep '^ha_.*corosync' <&3")
    print(f"\n{notices}{metrics}")
    assert f"ip:192.0.2.{victim.number} left" in notices and f"to node {victim.number} is now disconnected" in notices
    assert 'quorum_votes{type="total_votes"} 2' in metrics and "corosync_quorate 1" in metrics
