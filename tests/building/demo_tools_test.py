#!/usr/bin/env python3
"""The tools of the checkout. tools/cluster and lockbench: clusters side by side that end alone, and figures that are there.
tools/install-deps: it asks the package manager for what is missing.

  demo_tools_test.py [demo_tools | install_deps | TEST...]      the programs are those of RINGLOCK_BUILD, else of build/
"""

import json
import os
import subprocess
import tempfile

import bad_input_harness as h
from bad_input_harness import Cluster, check

LOCKBENCH = os.path.join(h.BUILD, "tools", "lockbench")


def cluster_tool(*arguments):
    return h.run(h.CLUSTER, *arguments, env={**os.environ, "RINGLOCK_BUILD": h.BUILD})


def clusters_side_by_side():
    with Cluster(1) as other, Cluster(3) as cluster:
        check(cluster.lockctl(1, "run", "a", "--", "true").returncode == 0, "the one works")
        check(other.lockctl(1, "run", "a", "--", "true").returncode == 0, "the other works")
        pids = [cluster.pid(node) for node in (1, 2, 3)]
        cluster.tool("down", cluster.folder)
        check(not any(os.path.exists(f"/proc/{pid}/cwd") for pid in pids), "its daemons are gone")
        other.check_well()
        check(cluster_tool("status", cluster.folder).returncode == 1, "a cluster that is down is not well")


def killed_and_started():
    with Cluster(3) as cluster:
        before = cluster.pid(2)
        cluster.tool("kill", cluster.folder, "2")
        ended = cluster_tool("status", cluster.folder)
        check(ended.returncode == 1 and "node 2: down" in ended.stdout, f"{ended}")
        check(cluster_tool("kill", cluster.folder, "2").returncode == 1, "a dead node is not killed again")
        cluster.tool("start", cluster.folder, "2")
        check(cluster.pid(2) != before, "another process")
        check(cluster_tool("start", cluster.folder, "2").returncode == 1, "a running node is not started again")
        check(cluster_tool("status", cluster.folder).returncode == 0, "all is well")


def a_stranger_with_the_number_of_a_daemon():
    """A pid file outlives its daemon; whoever has the number by then is not touched."""
    stranger = subprocess.Popen(["tail", "-f", "/dev/null"])
    try:
        with Cluster(1) as cluster:
            cluster.tool("kill", cluster.folder, "1")
            with open(cluster.path("1.pid"), "w", encoding="ascii") as file:
                file.write(f"{stranger.pid}\n")
            check(cluster_tool("kill", cluster.folder, "1").returncode == 1, "nothing to kill")
            cluster.tool("down", cluster.folder)
            check(stranger.poll() is None, "the stranger lives")
    finally:
        stranger.kill()
        stranger.wait()


def mistakes():
    with tempfile.TemporaryDirectory(prefix="ringlock-") as folder:
        with open(os.path.join(folder, "precious"), "w", encoding="ascii"):
            pass
        for arguments, why in ((("up", "3", folder), "not empty"), (("up", "0", folder), "1 to 32"), (("up", "x", folder), "1 to 32"),
                               (("down", folder), "no cluster"), (("start", folder, "1"), "no cluster"), (("kill", folder, "x"), "no cluster")):
            ended = cluster_tool(*arguments)
            check(ended.returncode == 1 and why in ended.stderr, f"{arguments}: {ended}")
        check(os.listdir(folder) == ["precious"], "nothing was touched")
    for arguments in ((), ("up",), ("frobnicate", "x"), ("down", "a", "b")):
        check(cluster_tool(*arguments).returncode == 64, f"usage: {arguments}")


def a_daemon_that_does_not_start():
    """tools/cluster up says what the daemon said, and leaves nothing running."""
    with tempfile.TemporaryDirectory(prefix="ringlock-") as folder:
        broken = os.path.join(folder, "build")
        for path, script in (("lockd/lockd", '[ "$1" = init ] || { echo "no luck" >&2; exit 1; }'), ("tools/lockctl", '[ "$1" = keygen ] || exit 69')):
            os.makedirs(os.path.dirname(os.path.join(broken, path)))
            with open(os.path.join(broken, path), "w", encoding="ascii") as file:
                file.write("#!/bin/sh\n" + script + "\n")
            os.chmod(os.path.join(broken, path), 0o755)
        ended = h.run(h.CLUSTER, "up", "1", os.path.join(folder, "ring"), env={**os.environ, "RINGLOCK_BUILD": broken})
        check(ended.returncode == 1 and "no luck" in ended.stderr, f"{ended}")


def figures():
    ended = h.run(LOCKBENCH, "--nodes", "1,3", "--clients", "1,4", "--seconds", "0.3", "--json")
    check(ended.returncode == 0, f"{ended}")
    clusters = json.loads(ended.stdout)["clusters"]
    check([cluster["nodes"] for cluster in clusters] == [1, 3], "both sizes")
    for cluster in clusters:
        check(cluster["idle"]["resident_bytes"] > 0, "a daemon has memory")
        check([(c["clients"], c["locks"]) for c in cluster["cycles"]] ==
              [(1, "distinct"), (4, "distinct"), (1, "one"), (4, "one")], f"{cluster}")
        for cycles in cluster["cycles"]:
            check(cycles["cycles_per_second"] > 0 and 0 < cycles["acquire"]["p50_ms"] <= cycles["acquire"]["p99_ms"]
                  <= cycles["acquire"]["max_ms"], f"{cycles}")


def memory_of_held_locks():
    ended = h.run(LOCKBENCH, "--hold", "2000", "--nodes", "3", "--json")
    check(ended.returncode == 0, f"{ended}")
    hold = json.loads(ended.stdout)["hold"][0]
    check(hold["locks"] == 2000 and hold["resident_bytes_after"] > 0, f"{hold}")
    check(h.run(LOCKBENCH, "--socket", "/nonexistent/socket").returncode == 69, "no daemon")
    check(h.run(LOCKBENCH, "--nodes", "33").returncode == 64, "usage")


# ---- tools/install-deps ----

SCRIPT = os.path.join(h.ROOT, "tools", "install-deps")
USUAL = "/usr/bin:/bin"

PARENT = tempfile.TemporaryDirectory(prefix="ringlock-deps.")
os.chmod(PARENT.name, 0o755)


class Machine:
    """A folder of programs that stand before the real ones in PATH, and what they were asked."""

    def __init__(self, missing, root=True, sudo=True, apt_fails=False):
        folder = tempfile.mkdtemp(dir=PARENT.name)
        self.log = os.path.join(folder, "log")
        self.programs = os.path.join(folder, "programs")
        os.mkdir(self.programs)
        os.chmod(folder, 0o755)
        open(self.log, "w", encoding="ascii").close()
        os.chmod(self.log, 0o666)
        names = "|".join(missing) or "nothing-is-missing"
        self.program("dpkg-query", f'case "${{@: -1}}" in {names}) exit 1;; *) echo -n installed;; esac')
        self.program("apt-get", f'echo "apt-get $DEBIAN_FRONTEND $*" >> {self.log}; echo "the words of apt"; '
                     + ("exit 100" if apt_fails else "exit 0"))
        # The script asks the shell who it is, and the shell can not be told otherwise.
        self.become = [] if root == (os.geteuid() == 0) else ["/usr/bin/setpriv", "--reuid", "65534", "--clear-groups"]
        self.sudo = sudo
        if sudo:
            self.program("sudo", f'echo sudo >> {self.log}; exec "$@"')

    def program(self, name, script):
        path = os.path.join(self.programs, name)
        with open(path, "w", encoding="ascii") as file:
            file.write("#!/bin/bash\n" + script + "\n")
        os.chmod(path, 0o755)

    def run(self, *arguments):
        # Without sudo means: in none of the folders, so the needed tools alone are linked.
        path = f"{self.programs}:{USUAL}"
        if not self.sudo:
            for tool in ("env", "mktemp", "rm", "cat", "bash"):
                os.symlink(f"/usr/bin/{tool}", os.path.join(self.programs, tool))
            path = self.programs
        with open(SCRIPT, encoding="utf-8") as script:
            return subprocess.run([*self.become, "/bin/bash", "-s", "--", *arguments], stdin=script, capture_output=True,
                                  text=True, env={"PATH": path})

    def asked(self):
        with open(self.log, encoding="ascii") as file:
            return file.read().splitlines()


def installs_without_a_start(is_root):
    """Pacemaker can restart the machine: Debian is told not to start it, unless the machine has a policy of its own."""
    policy = "/usr/sbin/policy-rc.d"
    lacks = Machine(["pacemaker"], root=is_root)
    for program in ("install", "rm"):
        lacks.program(program, f'[[ "$*" == *{policy} ]] || exec /bin/{program} "$@"; echo {program} {policy} >> {lacks.log}')
    ended = lacks.run("--against", "pacemaker")
    asked = [line for line in lacks.asked() if line != "sudo"]
    check(ended.returncode == 0 and any(line.endswith("--no-install-recommends pacemaker") for line in asked), f"{ended} {asked}")
    own = [] if os.path.exists(policy) else [f"install {policy}", f"rm {policy}"]
    check([asked[0], asked[-1]] == own if own else len(asked) == 2, f"before all and after all: {asked}")


def install_deps():
    """With a package manager that only pretends, it asks for what is missing, and for nothing else."""
    is_root = os.geteuid() == 0

    well = Machine([], root=is_root)
    ended = well.run()
    check(ended.returncode == 0 and ended.stdout + ended.stderr == "" and well.asked() == [], f"nothing to do: {ended}")

    ended = well.run("--ci")
    check(ended.returncode == 0, "nothing to do for CI")

    for system, package in (("etcd", "etcd-server"), ("redlock", "redis-server")):
        lacks = Machine([package], root=is_root)
        ended = lacks.run("--against", system)
        check(ended.returncode == 0 and lacks.asked()[-1].endswith(f"--no-install-recommends {package}"),
              f"what a drill runs against: {ended} {lacks.asked()}")
        check(lacks.run().returncode == 0 and len([line for line in lacks.asked() if line != "sudo"]) == 2,
              "and only for that")
    ended = well.run("--against", "another")
    check(ended.returncode == 64 and "--against redlock or --against pacemaker" in ended.stderr, f"no such system: {ended}")
    installs_without_a_start(is_root)

    some = Machine(["libuv1-dev", "cmake"], root=is_root)
    ended = some.run()
    asked = [line for line in some.asked() if line != "sudo"]
    check(ended.returncode == 0 and len(asked) == 2, f"{ended} {asked}")
    check(asked[0].endswith(" update") and asked[1].endswith("--no-install-recommends cmake libuv1-dev"), f"{asked}")
    check(all(line.startswith("apt-get noninteractive ") for line in asked), f"no questions: {asked}")
    check("the words of apt" not in ended.stdout + ended.stderr, "apt is quiet while all is well")
    check(("sudo" in some.asked()) != is_root, "sudo only where it is needed")

    broken = Machine(["cmake"], root=is_root, apt_fails=True)
    ended = broken.run()
    check(ended.returncode != 0 and "the words of apt" in ended.stderr, f"apt's words when it fails: {ended}")

    if is_root:
        user = Machine(["cmake"], root=False)
        ended = user.run()
        check(ended.returncode == 0 and user.asked()[0] == "sudo" and len(user.asked()) == 4, f"{ended} {user.asked()}")
    helpless = Machine(["cmake"], root=False, sudo=False)
    ended = helpless.run()
    check(ended.returncode == 1 and "apt-get install cmake" in ended.stderr, f"says what to do: {ended}")


h.main({"demo_tools": [clusters_side_by_side, killed_and_started, a_stranger_with_the_number_of_a_daemon, mistakes,
                       a_daemon_that_does_not_start, figures, memory_of_held_locks],
        "install_deps": [install_deps]})
