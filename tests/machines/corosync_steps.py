"""Prepares a machine that runs Debian's corosync, and checks whether its programs use corosync or Ringlock."""

SET_UP = "lockctl setup --alone; lockctl ready --wait 1m"


def boot_with_corosync(lab):
    machine, = lab.boot(1, installed=False)
    machine.do("useradd --system hacluster; systemctl enable --now corosync")
    check_uses_corosync(machine)
    return machine


def check_uses_corosync(machine):
    assert "/ringlock-corosync/" not in machine.do("ldd /usr/sbin/corosync-quorumtool")
    machine.do("systemctl is-active corosync; pgrep -x corosync")
    machine.await_success("corosync-quorumtool -s")


def check_uses_ringlock(machine):
    assert "/ringlock-corosync/" in machine.do("ldd /usr/sbin/corosync-quorumtool")
    machine.do("systemctl is-active corosync; systemctl is-active lockd.socket; id -nG hacluster | grep -w lockd")
    machine.do("pgrep -x corosync", code=1)
    machine.await_success("corosync-quorumtool -s")
