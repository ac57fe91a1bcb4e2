"""The machines of one test, and the steps that many tests share. Machine N is nodeN, with the addresses of harness.Networks."""

import contextlib
import shutil

import harness as h
from machine import Machine

CONFIG = "/etc/lockd/lockd.toml"
LONG_LEASE_MS = 10000  # A restart fits into this lease however busy the host is.
JOURNAL_LINES = 40
HOLD = "/var/lib/lockd/format-hold"
# After a refusal, apt leaves the trigger of ldconfig to its next run.
STATE = f"""dpkg --triggers-only --pending >/dev/null
dpkg --list | grep -E '^.[^n] .*(ringlock|liblock)'; dpkg --audit; lockd --version; lockctl --version; ls {HOLD} || true
systemctl show --property MainPID lockd ringlock-agent lockd-web"""


class Lab:
    """Use it in a `with`, inside harness.own_namespace(). The disks are in memory, and are gone at the end.

    base       The layer with Debian.
    installed  A layer on top of it in which all current packages are installed.
    packages   Folders by name. Each machine has them in /packages, and shares the folder /share with the others."""

    def __init__(self, folder, networks, base, installed, packages):
        self.folder = folder
        self.networks = networks
        self.base = base
        self.installed = installed
        self.packages = dict(packages)
        self.machines = {}

    def __enter__(self):
        h.call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", self.folder)
        self.share = self.folder / "share"
        self.share.mkdir()
        return self

    def __exit__(self, *_):
        with contextlib.ExitStack() as stack:
            stack.callback(h.call, "umount", "--lazy", self.folder)
            for machine in self.machines.values():
                stack.callback(machine.cut_power)

    def __getitem__(self, node):
        return self.machines[node]

    def print_journals(self):
        for machine in self.machines.values():
            if machine.init:
                print(f"--- the journal of {machine.name}\n{machine.run(f'journalctl --lines {JOURNAL_LINES}')[1]}")

    def boot(self, *nodes, installed=True):
        """Boots new machines, and returns them. An earlier machine with the same number is destroyed."""
        for node in nodes:
            disk = self.folder / f"node{node}"
            if node in self.machines:
                self.machines[node].cut_power()
                shutil.rmtree(disk)
            self.networks.add_host(node)
            options = [f"--network-namespace-path={self.networks.namespace(node)}", f"--bind={self.share}:/share",
                       *(f"--bind-ro={folder}:/packages/{name}" for name, folder in self.packages.items())]
            layers = [self.installed, self.base] if installed else [self.base]
            self.machines[node] = Machine(f"node{node}", layers, disk, options)
            self.machines[node].power_on()
        for node in nodes:
            self.machines[node].await_boot()
        return [self.machines[node] for node in nodes]

    def found(self, *nodes, lease_ms=None, witnesses=()):
        """Sets up a cluster on running machines, and waits until all of them have the lock table."""
        first, *others = machines = [self[node] for node in nodes]
        first.do(f"lockctl setup --no-start {' '.join(map(self.networks.address, nodes))}")
        first.do(f"sed -i '/^lease_max_ms/d' {CONFIG}")  # The tests choose the lease of their jobs with `lease_ms`.
        for node in witnesses:
            first.do(f"sed -i '/^id = {node}$/a witness = true' {CONFIG}")
        if lease_ms:
            first.do(f"printf '[timing]\\nlease_ms = {lease_ms}\\n' >>{CONFIG}")
        first.do("cp -r /etc/lockd /share")
        for machine in others:
            machine.do("lockctl setup --no-start --from /share/lockd")
        for machine in machines:
            # A fresh cluster does not wait a lease for the locks of an earlier one.
            machine.do("rm /var/lib/lockd/record*; lockd init --fresh; systemctl enable --now lockd")
        first.do("lockctl ready --wait 1m")
        first.await_output("lockctl --json status", f'"holders":{len(nodes)}')

    def cluster(self, count, **options):
        """Boots machines 1 to `count` with the current packages, founds a cluster on them, and returns them."""
        nodes = range(1, count + 1)
        machines = self.boot(*nodes)
        self.found(*nodes, **options)
        return machines


def offer(machines, version):
    """Puts the packages where the pages expect them."""
    for machine in machines:
        machine.do(f"rm -f ./*.deb; ln -s /packages/{version}/*.deb .")


def boot_without_packages(lab, *nodes):
    offer(lab.boot(*nodes, installed=False), "current")


def install_command(version):
    return f"apt install --allow-downgrades /packages/{version}/ringlock*.deb"


def install(machine, version):
    """Installs the packages "current", "newer", "previous" or "outdated" with the pattern that the manual uses."""
    return machine.do(install_command(version))


def check_refused(machine: Machine, command: str, *words: str) -> None:
    """The command must fail with all of these words, and leave the packages and the daemons as they were."""
    __tracebackhide__ = True
    before = machine.do(STATE)
    output = machine.do(f"! {command}")
    h.check(all(part in output for part in words), f"the refusal has {words}:\n{output}")
    after = machine.do(STATE)
    h.check(after == before, f"nothing has changed. Before:\n{before}\nAfter:\n{after}")


def set_up_agent(lab, node=1, number=7):
    agent, = lab.boot(number)
    lab[node].do("cd /share; lockctl setup agent db7; lockd-restart")
    agent.do("lockctl setup agent --from /share/db7.agent.toml; lockctl ready --wait 1m")
    return agent


def files_of_ringlock(machine):
    return machine.do("find /etc /run /usr /var/lib -name 'lockd*' -o -name 'lockctl*' -o -name 'ringlock*'").split()


def await_line(process, words):
    """Reads the output of a process up to a line with these words."""
    __tracebackhide__ = True
    read = ""
    for line in process.stdout:
        read += line
        if words in line:
            return
    h.check(False, f"the command ended without printing {words!r}:\n{read}")


@contextlib.contextmanager
def while_running(machine, command):
    """Runs a command that prints "held" and then waits for a line. It must succeed when it gets the line after the `with`."""
    process = machine.spawn(command)
    await_line(process, "held")
    yield
    output, _ = process.communicate("\n", timeout=h.DEADLINE)
    h.check(process.returncode == 0, f"a lock on {machine.name} was lost; its holder exited with {process.returncode}: {output}")


def holding(machine, name="job"):
    """Holds a lock for the length of a `with`, and fails if it is lost."""
    return while_running(machine, f"lockctl run {name} -- sh -c 'echo held; read line'")
