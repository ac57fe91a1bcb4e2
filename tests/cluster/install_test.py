#!/usr/bin/env python3
"""What `cmake --install` puts down: it is there after `tools/demo` alone, works wherever it is moved to, and is found by
pkg-config and CMake in whatever folders. The library has a test of its own in tests/unit/liblock.

  install_test.py BUILD-FOLDER
  install_test.py upgrade [LOCKS] [TEST...]     so many locks are held (300)

`upgrade` is about debian/lockd-restart, which the Debian package calls then, with a stand-in for systemctl: the nodes restart
one after the other, only while others keep the locks, and no lock is lost.
"""

import concurrent.futures
import contextlib
import ctypes
import glob
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile

import bad_input_harness as h
from bad_input_harness import ROOT, Cluster, check, copy_checkout

sys.path.append(os.path.join(ROOT, "tools", "drill"))

from ringlock_locks import Locks  # noqa: E402

# Asks for the package as programs do, and says what it got.
PACKAGE_USER = """cmake_minimum_required(VERSION 3.25)
project(user C)
foreach(version "" 0.1 0.1.0 0.0.9 0.2 0.1.999 0.3 0.4 0.5 0.6 1.0)
  find_package(ringlock ${version} QUIET)
  message("version '${version}': ${ringlock_FOUND}")
endforeach()
find_package(ringlock REQUIRED)
get_target_property(archive ringlock::evs IMPORTED_LOCATION)
get_target_property(include ringlock::evs INTERFACE_INCLUDE_DIRECTORIES)
message("files: ${archive};${include}")
"""
FOUND = {"": True, "0.1": True, "0.1.0": True, "0.0.9": True, "0.2": True, "0.1.999": True, "0.3": True, "0.4": True,
         "0.5": True, "0.6": False, "1.0": False}


def run(*command, **options):
    ended = subprocess.run(command, capture_output=True, text=True, **options)
    check(ended.returncode == 0, f"{' '.join(command)} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}")
    return ended.stdout + ended.stderr


def write(path, text, mode=0o644):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, mode)


def made(build, *targets):
    """The files that are made for these targets, as seen from the build folder, among other words."""
    return set(run("ninja", "-C", build, "-t", "commands", *targets).replace(build + "/", "").split())


def installed(build):
    """The files of the build folder that are made, not configured, and then installed."""
    everything = {line.rsplit(": ", 1)[0] for line in run("ninja", "-C", build, "-t", "targets", "all").splitlines()}
    named = set()
    for script in glob.glob(os.path.join(build, "**", "cmake_install.cmake"), recursive=True):
        with open(script, encoding="utf-8") as file:
            named |= set(re.findall(rf'"{re.escape(build)}/([^"]+)"', file.read()))
    return named & everything


def moved(build, folder):
    run("cmake", "--install", build, "--prefix", os.path.join(folder, "prefix"))
    there = os.path.join(folder, "moved")
    os.rename(os.path.join(folder, "prefix"), there)
    for program in ("lockd", "lockctl"):
        version = run(os.path.join(there, "bin", program), "--version")
        check(version.startswith(program), f"{program} --version does not say what it is")
    for path in ("man/man1/lockctl.1", "man/man3/lock_try.3", "man/man5/lockd.toml.5", "man/man8/lockd.8",
                 "bash-completion/completions/lockctl", "zsh/site-functions/_lockctl", "fish/vendor_completions.d/lockctl.fish"):
        check(os.path.exists(os.path.join(there, "share", path)), f"{path} is there")
    key = os.path.join(folder, "key")
    run(os.path.join(there, "bin", "lockctl"), "keygen", key)
    check(stat.S_IMODE(os.stat(key).st_mode) & 0o077 == 0, "others can read the key")


def after_the_demo(build, folder):
    """tools/demo builds few targets. The tutorials go on from there, and so may `cmake --install`."""
    tools = os.path.join(folder, "tools")
    asked = os.path.join(folder, "asked")
    write(os.path.join(tools, "build"), f'#!/bin/bash\necho "$@" >{asked}; echo {folder}\n', 0o755)
    shutil.copy(os.path.join(ROOT, "tools", "demo"), tools)
    tutorial = ""
    for page in glob.glob(os.path.join(ROOT, "docs", "tutorials", "*.md")):
        with open(page, encoding="utf-8") as file:
            tutorial += "".join(re.findall(r"^```console\n(.*?)^```$", file.read(), re.M | re.S))
    used = set(re.findall(r"\$PWD/build/([\w./-]+\.so[\w.]*|tests/[\w./-]+)", tutorial))
    check(len(used) >= 3, f"the tutorials use what was built: {used}")
    for words, program in (([], "demos/demo.py"), (["partition"], "drill/partition.py"),
                           (["recovery"], "demos/demo_recovery.py")):
        write(os.path.join(tools, program), "")
        run(os.path.join(tools, "demo"), *words)
        with open(asked, encoding="utf-8") as file:
            preset, *targets = file.read().split()
        there = made(build, *targets)
        check(preset == "release" and used <= there, f"demo {words}: the tutorials also need {used - there}")
        # Of the manual pages the command names the folder.
        missing = {path for path in installed(build) if not {path, os.path.dirname(os.path.dirname(path))} & there}
        check(not missing, f"demo {words}: installing also needs {missing}")


def not_built(folder):
    """Nothing is put down by halves."""
    source, build, prefix = (os.path.join(folder, name) for name in ("source", "build", "prefix"))
    write(os.path.join(source, "one.c"), "int one(void); int one(void) { return 1; }\n")
    write(os.path.join(source, "CMakeLists.txt"), f"""cmake_minimum_required(VERSION 3.25)
project(one C)
include(GNUInstallDirs)
include({ROOT}/cmake/install.cmake)
add_library(one STATIC one.c)
add_library(other STATIC one.c)
ringlock_install(one other)
""")
    run("cmake", "-G", "Ninja", "-S", source, "-B", build, f"-DCMAKE_INSTALL_PREFIX={prefix}")
    run("cmake", "--build", build, "--target", "one")
    refused = subprocess.run(["cmake", "--install", build], capture_output=True, text=True)
    advice = re.search(r"^ +(cmake --build .*)$", refused.stderr, re.M)
    check(refused.returncode != 0 and advice and "libother.a is not built yet" in refused.stderr, f"says what to do: {refused}")
    check(not os.path.exists(prefix), "nothing is installed")
    run("bash", "-c", advice.group(1))
    run("cmake", "--install", build)
    check(len(glob.glob(os.path.join(prefix, "lib*", "**", "*.a"), recursive=True)) == 2, "both are installed")


def take_built(build, again):
    for path in installed(again):
        os.makedirs(os.path.dirname(os.path.join(again, path)), exist_ok=True)
        shutil.copy(os.path.join(build, path), os.path.join(again, path))


def in_folders(build, folder, prefix, **folders):
    """Configures anew, takes what was built from the other build folder, and installs it as packagers do."""
    again, stage = os.path.join(folder, "build"), os.path.join(folder, "stage")
    run("cmake", "-G", "Ninja", "-S", ROOT, "-B", again, f"-DCMAKE_INSTALL_PREFIX={prefix}", "-DCMAKE_SKIP_RPATH=ON",
        *(f"-DCMAKE_INSTALL_{name}={value}" for name, value in folders.items()))
    take_built(build, again)
    run("cmake", "--install", again, env={**os.environ, "DESTDIR": stage})

    libraries = stage + os.path.join(prefix, folders["LIBDIR"])
    headers = stage + os.path.join(prefix, folders.get("INCLUDEDIR", "include"))
    packages = sorted(glob.glob(os.path.join(libraries, "pkgconfig", "*.pc")))
    check(len(packages) == 5, f"all have one: {packages}")
    environment = {**os.environ, "PKG_CONFIG_PATH": os.path.join(libraries, "pkgconfig")}
    for name in (os.path.basename(path)[:-len(".pc")] for path in packages):
        words = run("pkg-config", "--cflags-only-I", "--libs-only-L", name, env=environment).split()
        found = {word[:2]: os.path.realpath(word[2:]) for word in words}
        check(found["-L"] == os.path.realpath(libraries), f"{name}: {words}")
        check(os.path.isdir(found["-I"]) and found["-I"].startswith(os.path.realpath(headers)), f"{name}: {words}")

    user = os.path.join(folder, "user")
    write(os.path.join(user, "CMakeLists.txt"), PACKAGE_USER)
    said = run("cmake", "-S", user, "-B", os.path.join(user, "build"), f"-DCMAKE_PREFIX_PATH={stage}/usr")
    for version, found in FOUND.items():
        check(f"version '{version}': {int(found)}\n" in said, f"{version or 'any'} is found or not: {said}")
    archive, include, *_ = re.search(r"^files: (.*)$", said, re.M).group(1).split(";")
    check(os.path.samefile(archive, os.path.join(libraries, "libringlock_evs.a")), f"the archive: {archive}")
    check(os.path.exists(os.path.join(include, "evs", "node.h")), f"the headers: {include}")


def debian_packages(build, folder):
    """Each file that is installed is in one. Their rules do all but build."""
    if not shutil.which("dh") or not shutil.which("help2man"):
        return print("without debhelper: tools/install-deps --package", end="; ")
    source = os.path.join(folder, "ringlock")
    again, pages = os.path.join(source, "build"), os.path.join("tools", "man", "pages")
    copy_checkout(source)
    run("debian/rules", "override_dh_auto_configure", cwd=source,
        env={**os.environ, "DH_OPTIONS": "--buildsystem=cmake+ninja --builddirectory=build"})
    run("cmake", "-DCMAKE_SKIP_RPATH=ON", again)
    take_built(build, again)
    shutil.copytree(os.path.join(build, pages), os.path.join(again, pages), dirs_exist_ok=True)
    with open(os.path.join(source, "debian", "control"), encoding="utf-8") as file:
        packages = re.findall(r"^Package: (.*)$", file.read(), re.M)
    write(os.path.join(source, "debian", "debhelper-build-stamp"), "\n".join(packages))  # So debhelper does not build them.
    run("debian/rules", "binary", cwd=source, env={**os.environ, "DEB_BUILD_OPTIONS": "noautodbgsym"})
    version = run("dpkg-parsechangelog", "--show-field", "Version", cwd=source).strip()
    check(run(os.path.join(build, "tools", "lockctl"), "--version").split()[-1] == version, f"debian/changelog says {version}")
    for package in packages:
        check(glob.glob(os.path.join(folder, f"{package}_{version}_*.deb")), f"there is {package}")
    for path in glob.glob(os.path.join(folder, "*.deb")):
        switching = re.findall(r"\S*(?:ld\.so\.conf|corosync\.service)\S*", run("dpkg-deb", "--contents", path))
        check(not switching, f"installing {os.path.basename(path)} does not affect corosync: {switching}")


def check_installation(build):
    build = os.path.realpath(build)
    tests = {
        "moved": lambda folder: moved(build, folder),
        "after the demo": lambda folder: after_the_demo(build, folder),
        "not built": not_built,
        "multi-arch": lambda folder: in_folders(build, folder, "/usr", LIBDIR="lib/x86_64-linux-gnu"),
        "absolute": lambda folder: in_folders(build, folder, "/opt/ringlock", LIBDIR="/usr/lib/x86_64-linux-gnu",
                                              INCLUDEDIR="/usr/include/ringlock-0", BINDIR="/usr/bin"),
        "debian packages": lambda folder: debian_packages(build, folder),
    }
    for name, test in tests.items():
        with tempfile.TemporaryDirectory(prefix="ringlock-install.") as folder:
            test(folder)
        print(name, flush=True)


# ---- Upgrades ----

HELD = int(sys.argv.pop(2)) if sys.argv[2:] and sys.argv[2].isdigit() else 300  # Locks.
RESTART = os.path.join(ROOT, "debian", "lockd-restart")
LEFT = 75

# Of one node, where the program of the daemon is `lockd`. A daemon that has ended has no program, also as a zombie.
SYSTEMCTL = """#!/bin/bash
cd {folder}
read -r pid <{node}.pid
case "$*" in
  *is-enabled*) echo enabled;;
  *is-active*) readlink /proc/$pid/exe >/dev/null;;
  *show*) echo $pid;;
  *restart*)
    [[ ! -p {node}.gate ]] || cat {node}.gate
    lockctl status | grep -o 'table is held by .*' >>restarts
    kill $pid
    while readlink /proc/$pid/exe >/dev/null; do sleep 0.01; done
    setsid ./lockd --config $PWD/{node}.toml </dev/null >>{node}.log 2>&1 &
    echo $! >{node}.pid
    until lockctl status >/dev/null 2>&1; do sleep 0.01; done;;
esac
"""


class Machines:
    """The nodes of a cluster, as the script sees them."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.nodes = range(1, cluster.count + 1)
        self.install()
        for node in self.nodes:
            programs = cluster.path(f"{node}.programs")
            os.mkdir(programs)
            os.symlink(h.LOCKCTL, os.path.join(programs, "lockctl"))
            with open(os.path.join(programs, "systemctl"), "w", encoding="ascii") as file:
                file.write(SYSTEMCTL.format(folder=cluster.folder, node=node))
            os.chmod(file.name, 0o755)
            os.symlink("systemctl", os.path.join(programs, "deb-systemd-invoke"))

    def install(self):
        """As the package manager does: another file gets the name."""
        shutil.copy(h.LOCKD, self.cluster.path("new"))
        os.rename(self.cluster.path("new"), self.cluster.path("lockd"))

    def restart(self, node, *options):
        path = f"{self.cluster.path(f'{node}.programs')}:{os.environ['PATH']}"
        ended = h.run(RESTART, *options, env={**os.environ, "PATH": path, "LOCKD_SOCKET": self.cluster.socket(node)})
        # By its log: the next node may be restarting already, and each change of the ring interrupts the state "active".
        with open(self.cluster.path(f"{node}.log"), encoding="utf-8") as log:
            ready = "active: locks are granted" in log.read().rpartition("lockd started")[2]
        check(ready or ended.returncode != 0, f"node {node} is ready when the script ends: {ended}")
        return ended

    @contextlib.contextmanager
    def about_to_restart(self, node):
        """The script has decided to restart the daemon, which still runs."""
        path = self.cluster.path(f"{node}.gate")
        os.mkfifo(path)

        def open_gate():
            with contextlib.suppress(OSError):  # Nobody waits there yet.
                gates.append(os.open(path, os.O_WRONLY | os.O_NONBLOCK))
            return gates

        gates = []
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            script = pool.submit(self.restart, node)
            try:
                h.wait_until(open_gate, f"node {node} has its turn")
                yield
            finally:
                os.remove(path)
                for gate in gates:
                    os.close(gate)
            check(script.result().returncode == 0, f"restarted: {script.result()}")

    def restart_all(self, *options):
        """In the same second. Answers how many nodes had the table when each of them went."""
        with concurrent.futures.ThreadPoolExecutor(len(self.nodes)) as pool:
            for ended in pool.map(lambda node: self.restart(node, *options), self.nodes):
                check(ended.returncode == 0, f"restarted, or left alone: {ended}")
        path = self.cluster.path("restarts")
        if not os.path.exists(path):
            return []
        with open(path, encoding="ascii") as file:
            lines = file.read().splitlines()
        os.remove(path)
        return lines

    def pids(self):
        return [self.cluster.pid(node) for node in self.nodes]


def holders(cluster, count):
    """Programs at all nodes that hold so many locks together, and their grants."""
    def hold(node):
        locks = Locks(h.BUILD, cluster.socket(node))
        check(locks.connect(), f"a session at node {node}")
        return locks, [locks.acquire(f"{node}/{at}", "EX", h.DEADLINE) for at in range(count // cluster.count)]
    with concurrent.futures.ThreadPoolExecutor(cluster.count) as pool:
        return list(pool.map(hold, range(1, cluster.count + 1)))


def all_nodes_are_upgraded_in_the_same_second():
    with Cluster(3) as cluster:
        machines = Machines(cluster)
        held = holders(cluster, HELD)
        everybody = ["table is held by 3"] * 3
        check(machines.restart_all() == everybody, "one after the other, when the one before has the table again")
        before = machines.pids()
        check(machines.restart_all("--if-replaced") == [], "all run what is installed")
        check(machines.pids() == before, "nobody was touched")
        machines.install()
        seen = machines.restart_all("--if-replaced")
        check(seen == everybody, f"an upgrade: {seen}")
        lost = sum(locks.library.lock_valid_for_ns(locks.client, ctypes.byref(grant)) == 0
                   for locks, grants in held for grant in grants)
        check(lost == 0, f"{lost} of {HELD} locks were lost")
        for locks, _ in held:
            locks.close()


def the_only_node_stays_while_it_has_locks():
    with Cluster(1) as cluster:
        machines = Machines(cluster)
        with h.holder(cluster, 1, "a"):
            left(machines, "no other node has the lock table")
        check(machines.restart_all() == ["table is held by 1"], "nobody has anything to lose")


def the_last_majority_stays_and_who_is_slow():
    with Cluster(3) as cluster:
        machines = Machines(cluster)
        with h.holder(cluster, 1, "a"):
            left(machines, "there are 1 locks", "--locks-max", "0")
            check(machines.restart(2, "--locks-max", "0").returncode == 0, "no program at node 2 has a lock")
        cluster.tool("kill", cluster.folder, "3")
        h.wait_until(lambda: cluster.status(1)["votes"] == 2, "it is missed")
        left(machines, "node 3 is absent")


def witnesses_take_turns_like_all_others():
    with Cluster(5) as cluster:
        cluster.tool("down", cluster.folder)
        for node in range(1, 6):
            with open(cluster.path(f"{node}.toml"), "r+", encoding="utf-8") as file:
                text = re.sub("\nid = [45]\n", r"\g<0>witness = true\n", file.read())
                file.seek(0)
                file.write(text)
            shutil.rmtree(cluster.path(f"{node}.state"))
            made = h.run(h.LOCKD, "init", "--fresh", "--config", file.name)
            check(made.returncode == 0, f"{made}")
        with concurrent.futures.ThreadPoolExecutor(5) as pool:  # They found a cluster together.
            list(pool.map(lambda node: cluster.tool("start", cluster.folder, node), "12345"))
        h.wait_until(lambda: cluster.status(5)["holders"] == 5, "all have the table")
        machines = Machines(cluster)
        check(machines.restart_all() == ["table is held by 5"] * 5, "all take turns")
        for first, second in (1, 2), (1, 4), (4, 1), (4, 5):
            with machines.about_to_restart(first):
                left(machines, "another node restarts", node=second)
        refused = cluster.lockctl(4, "lock", "restart", "--lockspace", "lockd", "--try")
        check(refused.returncode == 69 and "witness" in refused.stderr, f"other programs get no lock there: {refused}")


def left(machines, why, *options, node=1):
    before = machines.pids()
    ended = machines.restart(node, "--wait", "1", *options)
    check(ended.returncode == LEFT and why in ended.stderr and "systemctl restart lockd" in ended.stderr, f"says why: {ended}")
    check(ended.stderr.count("\n") == 1, f"in one line: {ended}")
    check(machines.pids() == before, "the daemon goes on")


def who_does_not_run_is_not_started():
    with Cluster(1) as cluster:
        machines = Machines(cluster)
        cluster.tool("kill", cluster.folder, "1")
        ended = h.run(RESTART, env={**os.environ, "PATH": f"{cluster.path('1.programs')}:{os.environ['PATH']}"})
        check(ended.returncode == 0 and not os.path.exists(cluster.path("restarts")), f"{ended}, {machines.pids()}")


if __name__ == "__main__":
    if sys.argv[1] != "upgrade":
        check_installation(sys.argv[1])
        sys.exit(0)
    del sys.argv[1]
    h.main([all_nodes_are_upgraded_in_the_same_second, the_only_node_stays_while_it_has_locks,
            the_last_majority_stays_and_who_is_slow, witnesses_take_turns_like_all_others,
            who_does_not_run_is_not_started])
