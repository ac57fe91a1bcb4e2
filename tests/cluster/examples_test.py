"""examples/ and the library as strangers use them: most are built outside the tree against what was installed.
The programs of other examples have tests of their own."""

import json
import os
import queue
import re
import shutil
import subprocess
import tempfile
import threading
import time

import pytest

import harness as h
from harness import LOCKCTL, ROOT, check, wait_until
from toolchain import CC, CXX, FLAGS


def run(*command, **options):
    return h.call(*command, timeout=None, **options)  # A compiler can take longer than any event.


# ---- examples/chat ----

NODES = (1, 2, 3)
LINES = 20  # Of each.

# What is installed and is not the program's business would be a promise that nobody keeps.
HEADERS = """base/bytes.h base/ids.h base/random.h base/time.h evs/config.h evs/event.h evs/explanation.h
             evs/flight_recorder.h evs/link_grade.h
             evs/net/embedded_member.h evs/node.h evs/node_mask.h evs/node_status.h evs/result.h evs/statistics.h
             evs/trace.h""".split()


def build_chat(tree, folder, cxx, flags):
    """The example as a stranger would build it. The package works wherever it is moved to."""
    run("cmake", f"-DCMAKE_INSTALL_PREFIX={folder}/prefix", "-P", os.path.join(tree, "evs", "net", "cmake_install.cmake"))
    moved = os.path.join(folder, "moved")
    os.rename(os.path.join(folder, "prefix"), moved)
    include = os.path.join(moved, "include", "ringlock")
    found = sorted(os.path.relpath(os.path.join(at, name), include)
                   for at, _, names in os.walk(include) for name in names)
    check(found == HEADERS, f"the headers that are installed: {found}")
    for header in HEADERS:
        if not header.startswith("base/"):
            text = open(os.path.join(include, header), encoding="utf-8").read()
            for name in re.findall(r'#include "([^"]*)"', text):
                check(name in HEADERS, f"{header} includes {name}, which is not installed")
    made = os.path.join(folder, "chat")
    run("cmake", "-S", os.path.join(ROOT, "examples"), "-B", made, f"-DCMAKE_PREFIX_PATH={moved}",
        f"-DCMAKE_CXX_COMPILER={cxx}", f"-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror {flags}")
    run("cmake", "--build", made, "--target", "chat")
    return os.path.join(made, "chat")


class Chat:
    def __init__(self, program, key, node, addresses):
        ring = [f"{i}={address}" for i, address in zip(NODES, addresses)]
        self.node, self.said, self.lines = node, [], queue.Queue()
        self.process = subprocess.Popen([program, key, str(node), *ring], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))
        self.lines.put(None)

    def say(self, text):
        self.process.stdin.write(text + "\n")
        self.process.stdin.flush()

    def read_until(self, done, what):
        """Reads on until what was printed so far is enough."""
        end = time.monotonic() + h.DEADLINE
        while not done(self.said):
            try:
                line = self.lines.get(timeout=max(0.1, end - time.monotonic()))
            except queue.Empty:
                check(False, f"deadline: node {self.node}: {what}: {self.said}")
            check(line is not None, f"node {self.node} ended instead: {what}: {self.said}")
            self.said.append(line)

    def messages(self):
        return [line for line in self.said if not line.startswith("here:")]


def talk(program, folder):
    key = os.path.join(folder, "key")
    with open(os.open(key, os.O_CREAT | os.O_WRONLY, 0o600), "wb") as file:
        file.write(os.urandom(32))
    addresses = [f"127.0.0.1:{port}" for port in h.reserve_ports(len(NODES))]
    chats = []
    try:
        for node in NODES:
            chats.append(Chat(program, key, node, addresses))
        for chat in chats:
            chat.read_until(lambda said: "here: 1 2 3" in said, "all three are here")
        for number in range(LINES):
            for chat in chats:
                chat.say(f"line {number} of {chat.node}")
        for chat in chats:
            chat.read_until(lambda said: sum(not line.startswith("here:") for line in said) == LINES * len(NODES),
                            "all lines of all")
        for chat in chats:
            check(chat.messages() == chats[0].messages(), f"one order: {chats[0].said} {chat.said}")
        for node in NODES:
            own = [line for line in chats[0].messages() if line.startswith(f"{node}: ")]
            check(own == [f"{node}: line {number} of {node}" for number in range(LINES)], f"those of {node}: {own}")

        # Who takes leave is gone at once for the others, and ends well.
        chats[2].process.stdin.close()
        check(chats[2].process.wait(timeout=h.DEADLINE) == 0, "the third one ends")
        for chat in chats[:2]:
            chat.read_until(lambda said: said[-1] == "here: 1 2", "two are left")
        chats[0].say("still here")
        for chat in chats[:2]:
            chat.read_until(lambda said: said[-1] == "1: still here", "two go on")
    finally:
        for chat in chats:
            chat.process.kill()
            chat.process.wait()


def refuses(program, folder):
    """Bad input ends with a sentence that says what to do."""
    ended = subprocess.run([program, os.path.join(folder, "absent"), "1", "1=127.0.0.1:1"], capture_output=True, text=True)
    check(ended.returncode == 1 and "absent" in ended.stderr, f"no key file: {ended}")
    ended = subprocess.run([program, os.path.join(folder, "key"), "2", "1=127.0.0.1:1"], capture_output=True, text=True)
    check(ended.returncode == 1 and "self" in ended.stderr, f"not one of the nodes: {ended}")


def test_chat():
    """Three print the same lines in the same order. The program is moved after it was installed."""
    with tempfile.TemporaryDirectory(prefix="ringlock-chat.") as folder:
        program = build_chat(h.BUILD, folder, CXX, FLAGS)
        talk(program, folder)
        refuses(program, folder)


# ---- examples/shared_value ----

def build_counters(tree, folder, cc, cxx, flags):
    """The examples as a stranger would build them."""
    prefix = os.path.join(folder, "prefix")
    made = os.path.join(folder, "made")
    for command in (["cmake", f"-DCMAKE_INSTALL_PREFIX={prefix}", "-P", os.path.join(tree, "liblock", "cmake_install.cmake")],
                    ["cmake", "-S", os.path.join(ROOT, "examples"), "-B", made, f"-DCMAKE_C_COMPILER={cc}",
                     f"-DCMAKE_CXX_COMPILER={cxx}", f"-DCMAKE_C_FLAGS=-Wall -Wextra -Werror {flags}",
                     f"-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror {flags}"],
                    ["cmake", "--build", made, "--target", "count_up", "follow_count"]):
        config = [at for at, _, names in os.walk(prefix) if "liblock.pc" in names]
        ended = h.run(*command, env={**os.environ, "PKG_CONFIG_PATH": "".join(config)})
        check(ended.returncode == 0, f"{command}: {ended.stdout}{ended.stderr}")
    return made


def counting(programs):
    with h.Cluster(2) as cluster:
        follow, count = (os.path.join(programs, name) for name in ("follow_count", "count_up"))
        environments = [{**os.environ, "LOCKD_SOCKET": cluster.socket(node)} for node in (1, 2)]
        with subprocess.Popen([follow, "5"], stdout=subprocess.PIPE, text=True, env=environments[0]) as follower:
            try:
                check(follower.stdout.readline() == "\n", "there is no value yet")
                for number in range(1, 6):
                    ended = h.run(count, env=environments[1])
                    check(ended.returncode == 0 and ended.stdout == f"{number}\n", ended)
                    check(follower.stdout.readline() == f"{number}\n", f"it follows to {number}")
                check(follower.wait(timeout=h.DEADLINE) == 0, "it ends with the last one")
            finally:
                follower.kill()
        # Forgotten with the last lock.
        check(h.run(count, env=environments[1]).stdout == "1\n", "from the beginning")


def test_shared_value():
    """The value goes from one program to the other, and who follows it is notified and makes way."""
    with tempfile.TemporaryDirectory(prefix="ringlock-values.") as folder:
        counting(build_counters(h.BUILD, folder, CC, CXX, FLAGS))


# ---- examples/long_job, in C and in C++ ----

FOLDER = os.path.join(h.BUILD, "tests", "cluster")
SECONDS = 7  # Three leases and a half.


def uptime():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def started(cluster, program, seconds):
    process = subprocess.Popen([os.path.join(FOLDER, program), str(seconds)], stdout=subprocess.PIPE, text=True,
                               env={**os.environ, "LOCKD_SOCKET": cluster.socket(1)})
    check(process.stdout.readline() == "it is my turn\n", f"{program} has the lock")
    return process


def waits(cluster, count):
    return len(json.loads(cluster.lockctl(2, "--json", "show", "jobs").stdout)["waiters"]) == count


def holds_while_it_computes(cluster, program):
    with started(cluster, program, SECONDS) as holder:
        begun = uptime()
        command = [LOCKCTL, "--socket", cluster.socket(2), "run", "jobs", "--", "cut", "-d ", "-f1", "/proc/uptime"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as waiter:
            try:
                wait_until(lambda: waits(cluster, 1), "somebody waits on the other node")
                check(holder.stdout.readline() == "done\n", f"{program} held the lock throughout")
                check(holder.wait(timeout=h.DEADLINE) == 0, "and ends well")
                granted = float(waiter.stdout.readline())
                # The program counts whole seconds.
                check(granted - begun > SECONDS - 1.5, f"{program}: the other node got it after {granted - begun:.1f} s")
            finally:
                waiter.kill()
                holder.kill()


def ends_when_it_is_lost(cluster):
    with started(cluster, "long_job", 3600) as holder:
        try:
            cluster.kill(1)
            check(holder.stdout.readline() == "the lock was lost\n", "it hears of the loss without a call")
            check(holder.wait(timeout=h.DEADLINE) == 1, "and ends")
        finally:
            holder.kill()


@pytest.mark.timed
def test_long_job(cluster):
    """It computes for several leases without a call of the library, and holds its lock while somebody on another node waits for
    it; and it ends when the lock is lost."""
    for program in ("long_job_c", "long_job"):
        holds_while_it_computes(cluster, program)
    ends_when_it_is_lost(cluster)


# ---- Programs outside of the checkout ----

# What only the daemon, the tools and the tests need.
NOT_FOR_CLIENTS = re.compile(r"/(uv|mbedtls|psa|CLI|toml\+\+|nlohmann|doctest)\b")

PROGRAM = """#include <liblock/lock.hpp>
#include <iostream>

int main() {
  ringlock::client client;
  const ringlock::held job = client.acquire("jobs");
  const std::stop_token lost = job.lost_token();
  std::cout << "held with token " << job.token() << (lost.stop_requested() ? ", lost" : "") << std::endl;
}
"""
PROJECT = """cmake_minimum_required(VERSION 3.25)
project(user CXX)
set(CMAKE_CXX_STANDARD 20)
{ringlock}
add_executable(job ../job.cc)
target_link_libraries(job PRIVATE ringlock::lock)
install(TARGETS job)
"""
FETCHED = """include(FetchContent)
FetchContent_Declare(ringlock GIT_REPOSITORY file://{url} GIT_TAG main)
FetchContent_MakeAvailable(ringlock)
if(RINGLOCK_EVS)
  add_executable(chat {url}/examples/chat/chat.cc)
  target_link_libraries(chat ringlock::evs)
endif()"""


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)


def repository(folder):
    """The checkout as it is, with what is not committed yet."""
    h.copy_checkout(folder)
    git = ("git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@localhost")
    run(*git, "init", "--quiet", "--initial-branch=main")
    run(*git, "add", "--all")
    run(*git, "commit", "--quiet", "--message", "all")


def by_cmake(folder, ringlock, cxx, flags, *options):
    write(os.path.join(folder, "CMakeLists.txt"), PROJECT.format(ringlock=ringlock))
    build = os.path.join(folder, "build")
    run("cmake", "-G", "Ninja", "-S", folder, "-B", build, f"-DCMAKE_CXX_COMPILER={cxx}", f"-DCMAKE_CXX_FLAGS={flags}", *options)
    run("cmake", "--build", build)
    return os.path.join(build, "job")


def test_consumers():
    """They get the library in three ways: by find_package and by pkg-config what was installed, and by FetchContent the source.
    Each takes a lock."""
    build, cxx, flags = h.BUILD, CXX, FLAGS
    folder = os.path.join(build, "consumers")  # Always the same, for the compiler cache.
    shutil.rmtree(folder, ignore_errors=True)
    with h.Cluster(1) as cluster:
        write(os.path.join(folder, "job.cc"), PROGRAM)
        prefix = os.path.join(folder, "prefix")
        run("cmake", "--install", build, "--prefix", prefix)
        libraries = os.path.dirname(run("find", prefix, "-name", "liblock.so").strip())
        where = {**os.environ, "LOCKD_SOCKET": cluster.socket(1)}

        found = by_cmake(os.path.join(folder, "found"), "find_package(ringlock 0.3 REQUIRED COMPONENTS lock)", cxx, flags,
                         f"-DCMAKE_PREFIX_PATH={prefix}", "-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=ON")
        check("held with token" in run(found, env=where), "find_package")

        packaged = os.path.join(folder, "packaged")
        words = run("pkg-config", "--cflags", "--libs", "liblock",
                    env={**os.environ, "PKG_CONFIG_PATH": os.path.join(libraries, "pkgconfig")}).split()
        run(cxx, "-std=c++20", *flags.split(), os.path.join(folder, "job.cc"), *words, "-o", packaged)
        check("held with token" in run(packaged, env={**where, "LD_LIBRARY_PATH": libraries}), "pkg-config")

        source = os.path.join(folder, "source")
        repository(source)
        fetched = by_cmake(os.path.join(folder, "fetched"), FETCHED.format(url=source), cxx, flags,
                           "-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=ON")
        check("held with token" in run(fetched, env=where), "FetchContent")
        used = NOT_FOR_CLIENTS.findall(run("ninja", "-C", os.path.dirname(fetched), "-t", "deps"))
        check(not used, f"a client needs none of {set(used)}")
        run("cmake", "--install", os.path.dirname(fetched), "--prefix", os.path.join(folder, "own"))
        check(os.listdir(os.path.join(folder, "own")) == ["bin"], "who fetches Ringlock installs nothing of it")

        run("cmake", "-DRINGLOCK_EVS=ON", "-DCMAKE_DISABLE_FIND_PACKAGE_PkgConfig=OFF", os.path.dirname(fetched))
        run("ninja", "-C", os.path.dirname(fetched), "-n", "chat")  # What it needs is there; building it takes long.
    shutil.rmtree(folder)
