#!/usr/bin/env python3
"""What an older version stored, said and ran goes on with today's; and a cluster of that version is updated node by node, while
programs take locks on all of them (docs/testing.md, "Older versions").

  released_test.py [released | update | TEST...]        today's programs are those of RINGLOCK_BUILD, else of build/;
                                                        the older ones are looked for in RINGLOCK_RELEASED/COMMIT,
                                                        else in released/COMMIT of the build folder
"""

import contextlib
import ctypes
import json
import os
import random
import re
import shutil
import socket
import subprocess
import sys
import tempfile

import bad_input_harness as h
import machines
from bad_input_harness import LOCKCTL, check, wait_until
from member_site import TODAY, Load, Version, site

SAMPLES = os.path.join(h.BUILD, "tests", "cluster", "released")
PROGRAMS = os.environ.get("RINGLOCK_RELEASED") or os.path.join(h.BUILD, "released")

# The last fencing token of each stored cluster.
LAST_TOKEN = {"08ab684": 4294967302, "392f7d5": 3145730, "6117cbc": 3145730, "e05dc84": 3145730, "7cd6cbb": 3145730,
              "04d7fec": 3145730}

# Whose records know the files that they lie in.
KNOWS_COPIES = [commit for commit in LAST_TOKEN if commit != "08ab684"]

FORMAT = 7  # To which today's daemons raise a cluster.

STALE, WRITE = -19, 2  # LOCK_ERROR_STALE, LOCK_FENCE_WRITE


@contextlib.contextmanager
def stored_cluster(commit, versions):
    """Three daemons of these versions go on with what daemons of `commit` have stored. Gives their sockets."""
    with tempfile.TemporaryDirectory(prefix="ringlock-") as folder, contextlib.ExitStack() as ends:
        address = f"127.{random.randint(1, 254)}.{random.randint(0, 254)}.{random.randint(1, 254)}"
        shutil.copy(os.path.join(SAMPLES, commit, "key"), folder)
        os.chmod(os.path.join(folder, "key"), 0o600)
        for number, version in enumerate(versions, 1):
            os.mkdir(os.path.join(folder, f"{number}.state"), 0o700)
            for name in ("record", "record2"):
                record = os.path.join(SAMPLES, commit, f"{number}.{name}")
                if os.path.exists(record):
                    shutil.copy(record, os.path.join(folder, f"{number}.state", name))
            with open(os.path.join(SAMPLES, commit, f"{number}.toml"), encoding="ascii") as file:
                text = re.sub(r"127\.[0-9.]+", address, file.read())
            with open(os.path.join(folder, f"{number}.toml"), "w", encoding="ascii") as file:
                file.write(text)
            if commit in KNOWS_COPIES:
                moved = h.run(version.lockd, "init", "--moved", "--config", f"{number}.toml", cwd=folder)
                check(moved.returncode == 0, f"the record counts where it is now: {moved}")
            log = ends.enter_context(open(os.path.join(folder, f"{number}.log"), "w", encoding="utf-8"))
            command = [version.lockd, "--config", f"{number}.toml"]
            daemon = subprocess.Popen(command, cwd=folder, env=version.environment, stderr=log)
            ends.callback(daemon.wait)
            ends.callback(daemon.terminate)
        paths = [os.path.join(folder, f"{number}.sock") for number in range(1, len(versions) + 1)]
        for path in paths:
            wait_until(lambda at=path: TODAY.ask(at, "run", "-n", "ready", "--", "true").returncode == 0, "it grants locks")
        yield paths


def having(name):
    """The versions with such a sample."""
    return [commit for commit in LAST_TOKEN if os.path.exists(os.path.join(SAMPLES, commit, name))]


def frames(data):
    """The type and the body of each message."""
    found = []
    while len(data) >= 4 and len(data) >= 4 + int.from_bytes(data[:4], "little"):
        end = 4 + int.from_bytes(data[:4], "little")
        found.append((data[4], data[5:end]))
        data = data[end:]
    return found


def a_stored_cluster_goes_on():
    for commit, last in LAST_TOKEN.items():
        with stored_cluster(commit, [TODAY] * 3) as paths:
            ended = TODAY.ask(paths[2], "run", "jobs", "--", "sh", "-c", "echo $LOCK_TOKEN")
            check(ended.returncode == 0 and int(ended.stdout) > last, f"the token is above {last}: {ended}")
            members = json.loads(TODAY.ask(paths[0], "--json", "members").stdout)["members"]
            wait_until(lambda at=paths[0]: json.loads(TODAY.ask(at, "--json", "members").stdout)["format"] == FORMAT,
                       f"the format rises to {FORMAT}")
            votes = {member["node"]: member["votes"] for member in members}
            # Those of the records; the files of all have one vote for each node.
            check(votes == {1: 1, 2: 1, 3: 2 if commit in KNOWS_COPIES else 1}, f"the members are as stored: {members}")


def what_an_older_client_says_is_understood():
    """`lockctl run jobs -- true` of then: HELLO, ACQUIRE, RELEASE, CLOSE."""
    for commit in having("client"):
        with stored_cluster(commit, [TODAY] * 3) as paths, socket.socket(socket.AF_UNIX) as client:
            client.settimeout(h.DEADLINE)
            client.connect(paths[0])
            with open(os.path.join(SAMPLES, commit, "client"), "rb") as file:
                conversation = frames(file.read())
            said = b""
            for kind, body in conversation:
                client.sendall((1 + len(body)).to_bytes(4, "little") + bytes([kind]) + body)
                while kind != 6 and len(frames(said)) < kind:  # Each of the first three has one answer.
                    said += client.recv(65536)
            # WELCOME, then to each request REPLY with its number and the answer: granted, and not held under the token of then.
            answers = [(kind, body[:8] + body[8:9]) for kind, body in frames(said)]
            check([kind for kind, _ in answers] == [65, 67, 67], f"the answers: {answers}")
            check([answer[-1] for _, answer in answers[1:]] == [1, 6], f"granted, not held: {answers}")


def a_stored_fence_remembers():
    """It had seen token 4294967300 for "jobs"."""
    library = ctypes.CDLL(os.path.join(os.path.dirname(LOCKCTL), "..", "liblock", "liblock.so"))
    for commit in having("jobs.fence"):
        with tempfile.TemporaryDirectory(prefix="ringlock-") as folder:
            path = shutil.copy(os.path.join(SAMPLES, commit, "jobs.fence"), folder)
            fence = ctypes.c_void_p()
            check(library.lock_fence_open(path.encode(), 0, ctypes.byref(fence)) == 0, "it opens")
            entered = ctypes.create_string_buffer(256)
            for token, expected in ((4294967299, STALE), (4294967300, 0), (4294967301, 0), (4294967300, STALE)):
                code = library.lock_fence_enter(fence, None, b"jobs", ctypes.c_size_t(4), WRITE, ctypes.c_uint64(token), 0,
                                                entered)
                check(code == expected, f"token {token}: {code}")
                if code == 0:
                    library.lock_fence_leave(fence, entered)
            library.lock_fence_close(fence)


def versions_of(commits):
    for commit in commits:
        if os.path.exists(os.path.join(PROGRAMS, commit)):
            yield Version(commit, os.path.join(PROGRAMS, commit))
        else:
            print(f"NOT RUN with {commit}: its programs are not in {PROGRAMS}")


def old_and_new_work_in_one_ring():
    for old in versions_of(LAST_TOKEN):
        commit = old.name
        for versions in ([old, old, TODAY], [old, TODAY, TODAY], [TODAY] * 3):
            names = ", ".join(version.name for version in versions)
            with stored_cluster(commit, versions) as paths:
                take = ["run", "--wait", "20s", "jobs", "--", "sh", "-c", "echo $LOCK_TOKEN"]
                tokens = [int(version.ask(path, *take).stdout)
                          for version in (old, TODAY) for path in paths]
                check(tokens == sorted(set(tokens)) and tokens[0] > LAST_TOKEN[commit], f"{names}: {tokens}")
                for holds, waits in ((old, TODAY), (TODAY, old)):
                    command = [holds.lockctl, "--socket", paths[0], "run", "jobs", "--", "sh", "-c", "echo up; cat"]
                    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                          env=holds.environment) as holder:
                        check(holder.stdout.readline() == b"up\n", "it holds")
                        check(waits.ask(paths[1], "run", "-n", "jobs", "--", "true").returncode == 75, f"{names}: it is busy")
                        holder.stdin.close()
                        check(waits.ask(paths[2], "run", "jobs", "--", "true").returncode == 0, f"{names}: then it is free")


# ---- Updates; the judge of tools/drill finds nothing ----

WITHOUT_MEMBER_SETS = ["08ab684"]  # Versions whose members are a list in a file.
FORMAT_OF = {"7cd6cbb": 5}  # Later versions, with the highest format that each can read.


def restart(cluster, load, node, version):
    with load.fault("update"):
        cluster.stop(node)
        cluster.version[node] = version
        cluster.start(node)
        cluster.await_service([node])
    load.await_grant(node)


def await_format(cluster, node, least=2):
    wait_until(lambda: cluster.members(node)["format"] >= least and cluster.members(node)["settled"],
               f"the format rises to {least} by itself")


def node_by_node_and_one_back():
    for old in versions_of(WITHOUT_MEMBER_SETS):
        with site() as cluster:
            cluster.version.update({1: old, 2: old, 3: old})
            cluster.found([1, 2, 3], fresh=False)
            with Load(cluster) as load:
                restart(cluster, load, 1, TODAY)
                restart(cluster, load, 2, TODAY)
                cluster.refuses(1, "update it", "add", "4", cluster.where(4))
                restart(cluster, load, 2, old)
                restart(cluster, load, 2, TODAY)
                restart(cluster, load, 3, TODAY)
                await_format(cluster, 1)
                cluster.join(4, by=3)
                load.add(4)
                # Whoever starts the older program by mistake has nothing to promise with.
                with load.fault("older_program"):
                    cluster.stop(2)
                    cluster.version[2] = old
                    cluster.start(2)
                    cluster.await_service([1, 3, 4])
                    check(not cluster.grants(2), "the older program grants nothing")
                restart(cluster, load, 2, TODAY)


def the_format_rises_with_the_last_update():
    for old in versions_of(FORMAT_OF):
        before = FORMAT_OF[old.name]
        with site() as cluster:
            cluster.version.update({1: old, 2: old, 3: old})
            cluster.found([1, 2, 3])
            await_format(cluster, 1, before)
            with Load(cluster) as load:
                for node, version in ((1, TODAY), (2, TODAY), (2, old), (2, TODAY)):
                    restart(cluster, load, node, version)
                    check(cluster.members(1)["format"] == before, f"the format stays {before} while a node is old")
                restart(cluster, load, 3, TODAY)
                for node in (1, 2, 3):
                    await_format(cluster, node, before + 1)
                    load.await_grant(node)
                restart(cluster, load, 1, TODAY)  # It loads a table of the new format.


def one_machine_is_dead_for_good():
    for old in versions_of(WITHOUT_MEMBER_SETS):
        with site() as cluster:
            cluster.version.update({1: old, 2: old, 3: old})
            cluster.found([1, 2, 3], fresh=False)
            cluster.kill(3)
            cluster.lose_disk(3)
            cluster.await_service([1, 2])
            with Load(cluster, [1, 2]) as load:
                restart(cluster, load, 1, TODAY)
                restart(cluster, load, 2, TODAY)
                cluster.refuses(1, "lockd init --replace", "remove", "3")
                cluster.version[3] = TODAY
                cluster.init(3, "--replace")
                cluster.start(3)
                await_format(cluster, 1)
                cluster.await_service([3])
                load.add(3)


def the_power_fails_in_the_step_to_member_sets():
    """Node 3 alone has written the first set, and node 1 stays away afterwards [safety rule 46]."""
    for old in versions_of(WITHOUT_MEMBER_SETS):
        with site() as cluster:
            cluster.version.update({1: old, 2: old, 3: old})
            cluster.found([1, 2, 3], fresh=False)
            before = cluster.token(1)
            second = {node: os.path.join(cluster.state(node), "record2") for node in (1, 2, 3)}
            for node in (1, 2, 3):
                cluster.stop(node)
                cluster.version[node] = TODAY
            for node in (1, 2):
                os.mkdir(second[node])  # So the node cannot write that file.
            for node in (1, 2, 3):
                cluster.start(node)
            wait_until(lambda at=second[3]: os.path.exists(at) and os.path.getsize(at) > 0, "node 3 writes the set")
            for node in (3, 1, 2):
                cluster.kill(node)
            for node in (1, 2):
                os.rmdir(second[node])
            for node in (2, 3):
                cluster.start(node)
            cluster.await_service([2, 3])
            check(cluster.token(2) > before, "the tokens go on")
            cluster.start(1)
            await_format(cluster, 2)


if __name__ == "__main__":
    if sys.argv[1:] == ["update"] and not list(versions_of([*WITHOUT_MEMBER_SETS, *FORMAT_OF])):
        sys.exit(77)  # Skipped.
    machines.enter()
    h.main({"released": [a_stored_cluster_goes_on, what_an_older_client_says_is_understood, a_stored_fence_remembers,
                         old_and_new_work_in_one_ring],
            "update": [node_by_node_and_one_back, one_machine_is_dead_for_good, the_power_fails_in_the_step_to_member_sets,
                       the_format_rises_with_the_last_update]})
