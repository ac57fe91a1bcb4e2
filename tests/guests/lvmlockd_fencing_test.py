"""lvmlockd on our libdlm, set up as in docs/tutorials/drop-ins.md, with the packaged lockd-fencer and fence_ipmilan."""

import re
from pathlib import Path

import pytest

import guest_bmc as bmc
import harness as h
from guest import wait_until
from guest_cluster import TOKEN_MS
from guest_lab import on_all

pytestmark = pytest.mark.timed

TIMING = f"[timing]\ntoken_timeout_ms = {TOKEN_MS}\nconsensus_timeout_ms = 6000\nlease_ms = 20000\n"
ACTIVATE = "lvchange --activate ey vg1/data"
JOURNAL = "journalctl --unit lockd-fencer --output cat"
WRITER = "while :; do date +%s%N | dd of=/dev/vg1/data bs=4096 conv=sync oflag=direct status=none; sleep 1; done"


def from_tutorial(language):
    section = Path(h.ROOT, "docs/tutorials/drop-ins.md").read_text().partition("## lvmlockd")[2]
    return re.search(rf"```{language}\n(.*?)```", section, re.S)[1]


def start_cluster(guests):
    first, *others = guests
    on_all(guests, "cd /packages/current; dpkg --install ringlock_* ringlock-tools_* storage/*")
    first.do("lockctl setup --no-start node1 node2 node3; sed -i /^lease_max_ms/d /etc/lockd/lockd.toml")
    first.do("cat >>/etc/lockd/lockd.toml", TIMING + from_tutorial("toml"))
    on_all(others, "base64 -d | tar x; lockctl setup --no-start --from lockd", first.do("tar c -C /etc lockd | base64"))
    on_all(guests, "systemctl start lockd; lockctl ready --wait 5m")


def start_lvm(guests):
    on_all(guests, "sed -i 's/# use_lvmlockd = 0/use_lvmlockd = 1/' /etc/lvm/lvm.conf; cd /etc/systemd/system; "
                   "mkdir lvmlockd.service.d; cat >lvmlockd.service.d/override.conf; systemctl daemon-reload; "
                   "systemctl start lvmlockd; grep -q ringlock/libdlm /proc/$(pidof lvmlockd)/maps", from_tutorial("ini"))
    guests[0].do(from_tutorial("sh"))
    guests[0].do("vgcreate --shared vg1 /dev/vdb; for name in data other; do lvcreate -an -Zn -L 16M -n $name vg1; done")
    on_all(guests[1:], "vgchange --lockstart vg1")


def start_fencers(guests):
    configuration = "delay_ms = 5000\nretry_ms = 5000\n" + "".join(
        f'[[node]]\nid = {guest.number}\nfence_agent = "/usr/sbin/fence_ipmilan"\n'
        f'[node.options]\nip = "{bmc.ADDRESS}"\nipport = {bmc.port_of(guest)}\nlanplus = true\ncipher = 3\n'
        f'username = "{bmc.USER}"\npassword = "{bmc.PASSWORD}"\n' for guest in guests)
    assert guests[0].run("systemctl is-enabled lockd-fencer || systemctl is-active lockd-fencer")[1] == "disabled\ninactive\n"
    on_all(guests, "umask 077; cat >/etc/lockd/fencer.toml; systemctl enable --now lockd-fencer", configuration)


def first_block(guest, device, skip=0):
    return guest.do(f"dd if={device} bs=4096 skip={skip} count=1 iflag=direct status=none | tr -d '\\0'")


def check_fast_reboot(victim, heir):
    """Nobody fences the node, so only its own daemon can free the volume."""
    victim.do(f"{ACTIVATE}; sync")
    victim.cut_power()
    victim.power_on()
    heir.await_success("lockctl failures | grep -w fencing")
    assert "locked by other host" in heir.do(f"! {ACTIVATE}")
    victim.await_boot()
    victim.do("systemctl start lockd; lockctl ready --wait 5m")
    heir.await_success(ACTIVATE)
    heir.do("lvchange --activate n vg1/data")
    victim.do("systemctl start lvmlockd; vgchange --lockstart vg1")


def test_the_volume_of_a_node_that_is_cut_off_stays_locked_until_the_node_is_powered_off(lab):
    h.require_programs("ipmi_sim", remedy="run tools/install-deps --guests")
    guests = *survivors, victim = lab.boot(3)
    heir = survivors[0]
    start_cluster(guests)
    start_lvm(guests)
    check_fast_reboot(victim, heir)
    start_fencers(guests)
    for guest in survivors:
        lab.start_bmc(guest)
    victim.do(f"{ACTIVATE}; cat >/run/writer; systemd-run sh /run/writer", WRITER)
    offset = int(victim.do("dmsetup table vg1-data").split()[-1]) // 8

    # The victim's controller does not answer yet. Its lease expires and lvmlockd aborts, but the writes continue.
    lab.disconnect(victim)
    victim.await_success("systemctl is-failed lvmlockd")
    wait_until(lambda: "fencing node 3 failed" in "".join(on_all(survivors, JOURNAL)), "an attempt fails")
    print(heir.do("lockctl failures"))
    for refusal in on_all(survivors, f"! {ACTIVATE}"):
        assert "locked by other host" in refusal
    written = first_block(heir, "/dev/vdb", offset)
    wait_until(lambda: first_block(heir, "/dev/vdb", offset) != written, "the victim writes again")
    heir.do("lvchange --activate ey vg1/other")

    lab.start_bmc(victim)
    heir.await_success(ACTIVATE)
    assert [guest.is_on() for guest in guests] == [True, True, False]
    assert int(first_block(heir, "/dev/vg1/data")) > int(written)
    assert "locked by other host" in survivors[1].do(f"! {ACTIVATE}")
    wait_until(lambda: "the cluster has accepted" in "".join(on_all(survivors, JOURNAL)), "the success is logged")
    journals = "".join(on_all(survivors, JOURNAL))
    print(journals)
    assert journals.count("the cluster has accepted") == 1 and bmc.PASSWORD not in journals
