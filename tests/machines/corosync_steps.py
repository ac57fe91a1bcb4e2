"""Prepares a machine that runs Debian's corosync, and checks whether its programs use corosync or Ringlock."""

SET_UP = "lockctl setup --alone; lockctl ready --wait 1m"


def write_files(machines, token_ms=1000):
    """Gives machines 1, 2 and so on the files of a corosync cluster."""
    nodes = "".join(f"  node {{\n    nodeid: {node}\n    name: node{node}\n    ring0_addr: 192.0.2.{node}\n"
                    f"    ring1_addr: 198.51.100.{node}\n  }}\n" for node in range(1, len(machines) + 1))
    for machine in machines:
        machine.write("/etc/corosync/corosync.conf",
                      f"totem {{\n  version: 2\n  cluster_name: ha\n  token: {token_ms}\n}}\nnodelist {{\n{nodes}}}\n"
                      "quorum {\n  provider: corosync_votequorum\n}\nsystem {\n  sched_rr: no\n  move_to_root_cgroup: no\n}\n")
        machine.write("/etc/corosync/authkey", "k" * 256)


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
