#!/usr/bin/env -S sh -c 'exec "$(dirname "$(realpath "$0")")/../python" "$0" "$@"'
"""Shows GFS2 on Ringlock. `tools/demo gfs2` builds the packages and starts this program.

Three virtual machines with Debian's kernel and dlm_controld write to one file system. One of them loses power in the middle
of a write, while it holds the lock. The others fence it, replay its journal and continue. Then fsck.gfs2 checks the file system.

The demo needs root and Debian on amd64. It uses KVM where that works, and otherwise emulates the machines. The first run
installs the guest system into build-guests/, which takes a few minutes and 4 GB."""

import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import guest_cluster as steps
from guest import GuestError, wait_until
from guest_image import image
from guest_lab import GuestLab, on_all

WRITES = 10


def show(lab: GuestLab) -> bool:
    begin = time.monotonic()

    def tell(text: str) -> float:
        seconds = time.monotonic() - begin
        print(f"{seconds:6.1f} s  {text}", flush=True)
        return seconds

    guests = lab.boot(3)
    *survivors, victim = guests
    tell(f"three machines have booted Linux {victim.do('uname -r').strip()}")
    steps.install_and_switch(guests)
    tell("they have installed Ringlock, and run \"ringlock-corosync enable\"")
    steps.write_corosync_files(guests)
    steps.start_cluster(guests)
    on_all(guests, "pgrep -x lockd; ! pgrep -x corosync")
    tell(f"\"systemctl start corosync\" has started Ringlock, with a token time-out of {steps.TOKEN_MS} ms")
    steps.start_dlm(guests)
    steps.make_file_system(guests)
    on_all(guests, steps.MOUNT)
    tell("all three have mounted GFS2 from the shared disk")
    confirmed = on_all(guests, f"append-numbers {WRITES}")
    tell(f"each has appended {WRITES} numbers to one file, under a lock")

    # These files are confirmed, but so far they are only in the journal of this node.
    journaled = f"cd /mnt/shared; touch new{{1..{WRITES}}}; sync new{WRITES}"
    with victim.spawn(f"{journaled}; STOP_IN_WRITE=1 append-numbers 1") as writer:
        if writer.stdout is None or writer.stdout.readline() != "stopped\n":
            raise GuestError(f"{victim.name} did not begin to write")
        victim.cut_power()
    cut = tell(f"{victim.name} has lost power in the middle of a write, while holding the lock")
    wait_until(lambda: lab.fenced, "a node is fenced")
    tell("node{} has fenced node{}".format(*lab.fenced[0]))
    confirmed += on_all(survivors, "append-numbers 1")
    recovered = tell("the other two nodes have resumed writing")
    replays = "".join(on_all(survivors, "dmesg | grep -o 'jid=.*Replayed.*' || true")).splitlines()
    tell(f"the kernel reports: {'; '.join(replays) or 'no journal was replayed'}")
    confirmed += on_all(survivors, f"append-numbers {WRITES}")
    wrong, lost = steps.count_errors(survivors[0], confirmed)
    lost += WRITES - survivors[0].do("ls /mnt/shared").count("new")
    tell(f"{wrong} numbers are out of sequence, and {lost} confirmed writes are missing")

    on_all(survivors, "umount /mnt/shared")
    fsck, report = survivors[0].run("fsck.gfs2 -n /dev/vdb")
    tell("fsck.gfs2 has found no errors" if fsck == 0 else f"fsck.gfs2 reports:\n{report}")
    fenced = sorted({number for _, number in lab.fenced})
    print(f"RESULT fenced={','.join(map(str, fenced))} journals_replayed={len(replays)} out_of_sequence={wrong} lost={lost} "
          f"fsck={fsck} recovery_seconds={recovered - cut:.1f}")
    return fenced == [victim.number] and bool(replays) and wrong == lost == fsck == 0


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/demo gfs2", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("packages", type=Path, help="a package directory from tools/package (default: build one)")
    options = parser.parse_args()
    if os.geteuid() != 0:
        sys.exit("demo: creating the virtual networks needs root; run: sudo tools/demo gfs2")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        print("Preparing the virtual machine image.", flush=True)
        has_kvm = (image() / "accelerator").read_text() == "kvm"
        print("The machines use KVM." if has_kvm else "KVM is not available, so the machines are emulated.")
        with GuestLab({"current": options.packages}) as lab:
            try:
                return 0 if show(lab) else 1
            except GuestError:
                print(lab.journals(), file=sys.stderr)
                raise
    except subprocess.CalledProcessError as error:
        sys.exit(f"demo: {error}\n{(error.stderr or '')[-2000:]}")
    except (GuestError, OSError) as error:
        sys.exit(f"demo: {error}")
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
