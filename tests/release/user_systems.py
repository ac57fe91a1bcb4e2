"""The systems on which a user unpacks an archive: this machine, small Debian roots, and an emulated arm64 machine."""

import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

import harness as h
from cache import cached
from debian_root import INSTALL_SECONDS
from release_files import ARCHIVES, TOP, find

SUITES = {11: "bullseye", 13: "trixie"}
USER = 1000

# The handler exists only in the new user namespace, which needs Linux 6.7. lockd needs it to start lockd-web.
EMULATE = rf"""
mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'
printf %s ":aarch64:M::$magic:$mask:$0:F" >/proc/sys/fs/binfmt_misc/register
exec unshare --map-user={USER} --map-group={USER} "$@"
"""


def debian(name, version, *options):
    """Returns a folder that mmdebstrap has filled. The build folder keeps it for later runs."""
    h.require_root("because it installs Debian")
    h.require_programs("mmdebstrap", remedy="run tools/install-deps --long-run")
    suite = SUITES[version]

    def install(folder):
        h.call("unshare", "--mount", "mmdebstrap", "--dpkgopt=force-unsafe-io", *options, suite, folder,
               f"deb http://deb.debian.org/debian {suite} main", timeout=INSTALL_SECONDS,
               env=os.environ | {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})
    return cached(f"{suite}-{name}", options, install)


class System:
    """A user's home, with an archive in a folder whose name has a space. The home has the same path for the test.

    `enter` is the command that runs another one as that user. All processes end with `stack`."""

    def __init__(self, stack, architecture="x86_64"):
        self.stack = stack
        self.architecture = architecture
        self.home = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ringlock-", dir="/tmp")))
        self.prefix = self.home / "my programs" / TOP
        self.enter = []
        self.environment = {"PATH": f"{self.prefix}/bin:/usr/bin:/bin", "HOME": str(self.home), "TMPDIR": str(self.home)}

    def unpack(self, folder="my programs"):
        with find(ARCHIVES[self.architecture]).open("rb") as archive:
            self.do(f"mkdir -p '{folder}'; tar -xzC '{folder}'", stdin=archive)
        return self

    def _command(self, script):
        return [*self.enter, "/bin/bash", "-ec", f"cd\n{script}"]

    def do(self, script, **options):
        return h.call(*self._command(script), env=self.environment, **options)

    def start(self, command, **options):
        log = self.home / f"{command.split()[0]}.log"
        process = h.Daemon(self._command(f"exec {command}"), log, env=self.environment, **options)
        self.stack.callback(h.print_log, log)
        return self.stack.enter_context(process)

    def start_dev(self, address=""):
        """Starts a server, exports its variables for later commands, and returns them."""
        started = time.monotonic()
        self.dev = self.start(f"lockd --dev --http {address}", stdout=subprocess.PIPE, text=True)
        variables = dict(self.dev.stdout.readline().strip().partition("=")[::2] for _ in range(3))
        h.check(list(variables) == ["LOCKD_SOCKET", "RINGLOCK_URL", "RINGLOCK_TOKEN"], f"lockd starts: {self.dev.log()}")
        print(f"The server started in {time.monotonic() - started:.2f} s.")
        self.environment |= variables
        return variables


@contextlib.contextmanager
def holding_over_http(url, token, *options):
    """Holds the lock `report` with this machine's curl."""
    command = ["curl", "-sSN", "--noproxy", "*", *options, "--oauth2-bearer", token, f"{url}/v1/locks", "-d", '{"name":"report"}']
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as curl:
        try:
            event = curl.stdout.readline()
            h.check('"event":"granted"' in event, f"the lock is granted: {event}")
            yield
        finally:
            curl.kill()


@contextlib.contextmanager
def on_debian(version, *packages):
    """A system with only Debian's essential packages and these, and with a network of its own."""
    root = debian("-".join(("essential", *packages)), version, "--variant=essential", *(f"--include={name}" for name in packages))
    with h.own_namespace(), contextlib.ExitStack() as stack:
        system = System(stack)
        os.chown(system.home, USER, USER)
        h.call("mount", "-t", "proc", "proc", root / "proc")
        h.call("mount", "-t", "tmpfs", "tmpfs", root / "tmp")
        h.call("mount", "--bind", "--mkdir", system.home, f"{root}{system.home}")
        system.enter = ["/usr/sbin/chroot", f"--userspec={USER}:{USER}", root]
        yield system.unpack()


@contextlib.contextmanager
def on_arm64():
    """A system that runs arm64 programs under qemu-user, with the C library and the `python` of Debian 13."""
    qemu = debian("qemu", 13, "--variant=extract", "--include=qemu-user") / "usr/bin/qemu-aarch64"
    root = debian("arm64", 13, "--variant=extract", "--architectures=arm64", "--include=base-files,python3")
    with h.own_namespace(), contextlib.ExitStack() as stack:
        system = System(stack, "aarch64")
        system.enter = ["unshare", "--map-root-user", "--mount", "bash", "-ec", EMULATE, qemu]
        if (probe := h.run(*system.enter, "true")).returncode != 0:
            raise h.Unavailable(f"emulation needs binfmt_misc in a user namespace, as in Linux 6.7: {probe.stderr}")
        system.environment["QEMU_LD_PREFIX"] = str(root)
        system.python = root / "usr/bin/python3"
        yield system.unpack()
