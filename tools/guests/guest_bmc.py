"""Gives a guest a management controller, so that the real fence_ipmilan can power it off. OpenIPMI simulates it."""

import contextlib
import os
import subprocess
import threading
from typing import Iterator

from guest import Guest

ADDRESS = "203.0.113.254"  # This is the host's address in the namespace of the lab.
USER = "fencer"
PASSWORD = "guest-secret"

# The simulator calls this with "get power" or "set power 0".
CHASSIS = """#!/bin/sh
case "$*" in
  "get power") if [ -e off ]; then echo power:0; else echo power:1; fi;;
  "set power 0") echo off >requests;;
  *) exit 1;;
esac
"""

CONTROLLER = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 1 1 0 0x9f 0 0
mc_enable 0x20
"""


def port_of(guest: Guest) -> int:
    return 6230 + guest.number


def _configuration(guest: Guest) -> str:
    return f"""name "{guest.name}"
set_working_mc 0x20
startlan 1
  addr {ADDRESS} {port_of(guest)}
  priv_limit admin
  allowed_auths_admin md5
  guid {guest.number:032x}
endlan
chassis_control "./chassis"
user 2 true "{USER}" "{PASSWORD}" admin 10 md5
"""


@contextlib.contextmanager
def running_bmc(guest: Guest, enter: list[str]) -> Iterator[None]:
    """`enter` enters the namespace of the lab. The controller reports the power as off only after qemu has exited."""
    folder = guest.path("bmc")
    folder.mkdir()
    for name, text in (("chassis", CHASSIS), ("controller", CONTROLLER), ("lan", _configuration(guest))):
        (folder / name).write_text(text)
    (folder / "chassis").chmod(0o755)
    os.mkfifo(folder / "requests")

    def switch() -> None:
        while requests.readline() == b"off\n":
            guest.cut_power()
            (folder / "off").touch()

    command = ["setpriv", "--pdeathsig", "KILL", *enter, "ipmi_sim", "-n", "-c", "lan", "-f", "controller", "-s", "."]
    with open(folder / "requests", "r+b", buffering=0) as requests, subprocess.Popen(command, cwd=folder) as simulator:
        thread = threading.Thread(target=switch)
        thread.start()
        try:
            yield
        finally:
            simulator.kill()
            requests.write(b"end\n")
            thread.join()
