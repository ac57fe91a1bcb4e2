"""The steps with which an administrator sets up a cluster with GFS2 on guests."""

import secrets

from guest import Guest
from guest_lab import on_all

TOKEN_MS = 5000  # Emulated guests that share the host's processors stand still for seconds.
MOUNT = "mount -t gfs2 /dev/vdb /mnt/shared"


def write_corosync_files(guests: list[Guest], links: int = 1, token_ms: int = TOKEN_MS) -> None:
    nodes = ""
    for guest in guests:
        addresses = "".join(f"    ring{link}_addr: {prefix}.{guest.number}\n"
                            for link, prefix in enumerate(("192.0.2", "198.51.100")[:links]))
        nodes += f"  node {{\n    name: {guest.name}\n    nodeid: {guest.number}\n{addresses}  }}\n"
    on_all(guests, "cat >/etc/corosync/corosync.conf",
           f"totem {{\n  version: 2\n  cluster_name: demo\n  token: {token_ms}\n"
           "  crypto_cipher: aes256\n  crypto_hash: sha256\n}\n"
           f"nodelist {{\n{nodes}}}\nquorum {{\n  provider: corosync_votequorum\n  two_node: {int(len(guests) == 2)}\n}}\n")
    on_all(guests, "umask 077; cat >/etc/corosync/authkey", secrets.token_hex(128))


def install_and_switch(guests: list[Guest], packages: str = "current") -> None:
    on_all(guests, f"dpkg --install /packages/{packages}/*.deb; ringlock-corosync enable")


def await_members(guests: list[Guest]) -> None:
    """Waits until these guests, and no others, have quorum together."""
    for guest in guests:
        guest.await_success(f"corosync-quorumtool -s >/run/quorum; grep -x 'Nodes: *{len(guests)}' /run/quorum")


def start_cluster(guests: list[Guest]) -> None:
    on_all(guests, "systemctl start corosync")
    await_members(guests)


def start_dlm(guests: list[Guest], settings: str = "") -> None:
    """Without Pacemaker, dlm_controld runs the fence agent itself."""
    on_all(guests, "cat >/etc/dlm/dlm.conf; systemctl start dlm", f"{settings}\nfence_all /usr/sbin/fence_guest\n")


def make_file_system(guests: list[Guest]) -> None:
    guests[0].do(f"mkfs.gfs2 -O -K -p lock_dlm -t demo:shared -j {len(guests)} -J 16 /dev/vdb")


def count_errors(guest: Guest, confirmed: list[str]) -> tuple[int, int]:
    """Counts the lines of append-numbers that are out of sequence, and those of its outputs that the file lacks."""
    lines = guest.do("flock /mnt/shared/numbers cat /mnt/shared/numbers").splitlines()
    wrong = sum(line.split()[:1] != [str(number)] for number, line in enumerate(lines, 1))
    return wrong, len(set("".join(confirmed).splitlines()) - set(lines))
