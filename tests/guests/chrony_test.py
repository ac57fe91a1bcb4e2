"""A real chronyd corrects a large offset on a machine that is cut off, and no holder there overlaps with the next one."""

import contextlib
import os
import select
import shlex
import socket
import struct
import threading
import time

import pytest

import client_packages
import guest_image
import harness as h
import watchful_holders
from agent_site import AgentSite
from client_drivers import LIBRARIES, Driver, in_parallel
from guest_lab import GuestLab
from lock_api import LockWeb

pytestmark = pytest.mark.timed

HOST = "192.0.2.254"
LEASE_MS = 60_000
MARGIN_MS = 1000
NTP_EPOCH = -2_208_988_800
MEASURE_RATE = """python3 -c 'import time
read = lambda: (time.clock_gettime(time.CLOCK_MONOTONIC), time.clock_gettime(time.CLOCK_MONOTONIC_RAW))
before = read(); time.sleep(2); after = read()
print((after[0] - before[0]) / (after[1] - before[1]))'"""


def clock_rate(guest):
    return float(guest.do(MEASURE_RATE).split()[-1])


class Site(AgentSite):
    agent_address = HOST


class TimeServer:
    """It answers NTP requests with this machine's time, plus an offset."""

    def __init__(self):
        self.offset_seconds = self.answers = 0
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((HOST, 123))
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        with contextlib.suppress(OSError):
            while True:
                request, client = self.socket.recvfrom(512)
                now = struct.pack("!Q", int((time.time() + self.offset_seconds - NTP_EPOCH) * 2**32))
                header = struct.pack("!BBbbII4s", 0x24, 1, 0, -20, 0, 0, b"TEST")
                self.socket.sendto(header + now + request[40:48] + 2 * now, client)
                self.answers += 1


@pytest.fixture(scope="module")
def drivers(tmp_path_factory):
    """The commands of our HTTP clients and of the released ones."""
    roots = {"current": client_packages.ROOT, "released": client_packages.export_release(tmp_path_factory.mktemp("old"))}
    return {f"{language}-{version}": client_packages.install(language, tmp_path_factory.mktemp(language), root)[0]
            for language in LIBRARIES for version, root in roots.items()}


@pytest.fixture(scope="module")
def image():
    """The image needs packages, so it is built before the test enters its network namespace."""
    h.require_root("because it creates networks for virtual machines")
    h.require_programs("qemu-system-x86_64", "mmdebstrap")
    guest_image.image()


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


def test_no_holder_overlaps_while_chrony_slows_its_clock(image, drivers, namespace, stack):
    lab = stack.enter_context(GuestLab({}, shares_host=True))
    lab.attach_host(HOST)
    [guest] = lab.boot(1)
    site = stack.enter_context(Site(LEASE_MS, lease_margin_ms=MARGIN_MS))
    web = LockWeb(site.folder, site.socket(1), host=HOST)
    stack.callback(web.process.end)

    def start(name, command, **variables):
        variables["PATH"] = os.environ["PATH"]
        words = ["chroot", "/mnt/host", "env", *(f"{key}={value}" for key, value in variables.items()), *command]
        return stack.enter_context(Driver(name, guest.command(shlex.join(map(str, words)))))

    def start_http_holder(name, command, url, **variables):
        holder = start(name, command, **variables)
        holder.connect(url)
        h.wait_until(lambda: holder.take(name).isdigit(), f"{name} has its lock")
        holder.send("loss")
        return holder

    time_server = TimeServer()
    stack.callback(time_server.socket.close)
    guest.do(f"echo server {HOST} minpoll 0 maxpoll 0 >/etc/chrony/sources.d/test.sources; systemctl start chrony")
    guest.mount_host()
    start("agent", ["sh", "-c", 'cp "$1" /run/agent.toml; exec "$0" --config /run/agent.toml', h.AGENT, site.path("agent.toml")])
    holders = [start_http_holder(f"{name}-{mode}", command, web.url, DRIVER_STREAMS=int(mode == "streams"))
               for name, command in drivers.items() for mode in ("sessions", "streams")
               if mode == "sessions" or name.endswith("released")]

    # With its default settings, chronyd steps the clock only in its first three updates.
    h.wait_until(lambda: time_server.answers > 20, "the guest is synchronised")
    time_server.offset_seconds = -600
    h.wait_until(lambda: clock_rate(guest) < 0.92, "chronyd slows the clock")
    h.wait_until(site.where, "the agent is linked")
    for name, command in sorted(watchful_holders.commands(LEASE_MS).items(), key=lambda item: item[0] == "lock_lost_fd"):
        holders.append(start(name, command, LOCKD_SOCKET="/run/agent.sock", **watchful_holders.VARIABLES))
        assert holders[-1].read() == "held"
    assert not select.select([holder.process.stdout for holder in holders], [], [], 0)[0], "all locks are held"
    lab.disconnect(guest)

    def knows_at_next_grant(holder):
        h.call(h.LOCKCTL, "--socket", site.socket(1), "run", holder.name, "--", "true", timeout=3 * LEASE_MS / 1000)
        return bool(select.select([holder.process.stdout], [], [], 0)[0]) and holder.read() in ("ok", "lost")
    results = in_parallel(knows_at_next_grant, holders)
    results = {holder.name: result for holder, result in zip(holders, results)}
    print(f"The guest's clock runs at {clock_rate(guest):.4f}. These had stopped before the next grant: {results}")
    assert all(results.values())
    assert (1 - clock_rate(guest)) * LEASE_MS > 4 * MARGIN_MS, "the slew would take a careless holder far beyond the margin"
