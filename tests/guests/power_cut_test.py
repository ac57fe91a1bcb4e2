"""The hold of a scheduled job is on the disks before the job begins."""

import pytest

from guest import wait_until
from guest_lab import on_all

JOB = "lockctl run invoices -n --quiet --hold-at-least 1h --return-at-once --"

# The kernel resets at once, without writing its cache.
RESET = "echo b >/proc/sysrq-trigger"


@pytest.mark.parametrize("count, returning", [(1, [0]), (3, [1, 2])])
def test_a_job_that_cuts_the_power_as_it_starts_does_not_run_again(lab, count, returning):
    first, *others = guests = lab.boot(count)
    on_all(guests, "dpkg --install /packages/current/ringlock_*.deb /packages/current/ringlock-tools_*.deb")
    first.do(f"lockctl setup --no-start {' '.join(guest.name for guest in guests)}")
    first.do("sed -i /^lease_max_ms/d /etc/lockd/lockd.toml")
    on_all(others, "base64 -d | tar x; lockctl setup --no-start --from lockd", first.do("tar c -C /etc lockd | base64"))
    on_all(guests, "systemctl start lockd")
    on_all(guests, "lockctl ready --wait 5m; sync")

    fence_others = "".join(f"echo {guest.number} >&3; read -r _ <&3; " for guest in others)
    on_all(guests, "echo lost >/var/unsynced")
    with first.spawn(f"{JOB} sh -c 'exec 3<>/dev/virtio-ports/power; {fence_others}{RESET}'") as job:
        wait_until(lambda: not any(guest.is_on() for guest in guests), "the job cuts the power")
        job.kill()

    survivors = [guests[index] for index in returning]
    for guest in survivors:
        guest.cut_power()
        guest.power_on()
    for guest in survivors:
        guest.await_boot()
    on_all(survivors, "test ! -s /var/unsynced; systemctl start lockd")
    on_all(survivors, "lockctl ready --wait 5m")
    assert [guest.run(f"{JOB} echo ran") for guest in survivors] == [(75, "")] * len(survivors)
    assert survivors[0].do(f"{JOB.replace('invoices', 'other')} echo ran") == "ran\n"
