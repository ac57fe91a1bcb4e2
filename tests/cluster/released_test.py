"""What an older version stored, said and ran goes on with today's; and a cluster of that version is updated node by node, while
programs take locks on all of them (docs/internals/testing.md, "Older versions")."""

import contextlib
import ctypes
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess

import pytest

import harness as h
from cluster_api import Caller, Servers, exported
from fence_files import STALE, WRITE, enter_ranges
from harness import TODAY, check, wait_until
from judged_load import Load

SAMPLES = os.path.join(h.BUILD, "tests", "cluster", "released")

# The last fencing token of each stored cluster.
LAST_TOKEN = {"08ab684": 4294967302, "392f7d5": 3145730, "6117cbc": 3145730, "e05dc84": 3145730, "7cd6cbb": 3145730,
              "04d7fec": 3145730, "1a31d6f": 3145731, "2c4ce5e": 3145731, "129948a": 3145731, "f254080": 3145731,
              "c52185b": 3145731, "889f911": 2251799817879555, "6c64fda": 2251799826268165}

# Whose records know the files that they lie in.
KNOWS_COPIES = [commit for commit in LAST_TOKEN if commit != "08ab684"]

# Releases whose format was recorded at an earlier commit.
SAMPLE_OF = {"734578d": "889f911"}

FORMAT = 13  # To which today's daemons raise a cluster.

NO_CHECK_TIME = 0x200000  # With this flag of OpenSSL, a stored certificate never expires.


@contextlib.contextmanager
def stored_daemons(commit, versions):
    """Three daemons of these versions go on with what daemons of `commit` have stored."""
    with h.Cluster(key=os.path.join(SAMPLES, commit, "key")) as cluster:
        cluster.versions.update(enumerate(versions, 1))
        for node in cluster.versions:
            os.mkdir(cluster.state(node), 0o700)
            for name in ("record", "record2"):
                record = os.path.join(SAMPLES, commit, f"{node}.{name}")
                if os.path.exists(record):
                    shutil.copy(record, os.path.join(cluster.state(node), name))
            # The stored text is part of the sample, so only its address changes.
            with open(os.path.join(SAMPLES, commit, f"{node}.toml"), encoding="ascii") as file:
                text = re.sub(r"127\.[0-9.]+", cluster.endpoint(node)[0], file.read())
            with open(cluster.config(node), "w", encoding="ascii") as file:
                file.write(text)
            if commit in KNOWS_COPIES:
                cluster.init(node, "--moved")
            cluster.spawn(node)
        for path in map(cluster.socket, cluster.nodes):
            wait_until(lambda at=path: TODAY.ask(at, "run", "-n", "ready", "--", "true").returncode == 0, "it grants locks")
        yield cluster


@contextlib.contextmanager
def stored_cluster(commit, versions):
    """Yields the sockets of those daemons."""
    with stored_daemons(commit, versions) as cluster:
        yield [cluster.socket(node) for node in cluster.nodes]


def having(name):
    """The versions with such a sample."""
    commits = [commit for commit in LAST_TOKEN if os.path.exists(os.path.join(SAMPLES, commit, name))]
    check(commits, f"no sample in {SAMPLES} has the file {name}; CMake unpacks them")
    return commits


def frames(data):
    """The type and the body of each message."""
    found = []
    while len(data) >= 4 and len(data) >= 4 + int.from_bytes(data[:4], "little"):
        end = 4 + int.from_bytes(data[:4], "little")
        found.append((data[4], data[5:end]))
        data = data[end:]
    return found


def check_stored_retention(path, commit):
    options = ("dead_writers", "repair", "exceptions", "trust_exits", "members_only")
    expected = {"volumes": options[:2]}
    if commit in having("caller.env"):  # These have format 13 or later.
        expected |= {"archive": ("members_only",), "disks": options}
    retention = json.loads(TODAY.ask(path, "--json", "failures").stdout)
    assert {one["name"]: tuple(filter(one.get, options)) for one in retention["lockspaces"]} == expected
    assert sorted((one["lockspace"], one["cause"]) for one in retention["failures"]) == [
        (name, "cold_start") for name in sorted(expected)]


@pytest.mark.short
@pytest.mark.timed
@pytest.mark.parametrize("commit, last", LAST_TOKEN.items())
def test_a_stored_cluster_goes_on(commit, last):
    with stored_cluster(commit, [TODAY] * 3) as paths:
        ended = TODAY.ask(paths[2], "run", "jobs", "--", "sh", "-c", "echo $LOCK_TOKEN")
        check(ended.returncode == 0 and int(ended.stdout) > last, f"the token is above {last}: {ended}")
        members = json.loads(TODAY.ask(paths[0], "--json", "members").stdout)["members"]
        wait_until(lambda at=paths[0]: json.loads(TODAY.ask(at, "--json", "members").stdout)["format"] == FORMAT,
                   f"the format rises to {FORMAT}")
        votes = {member["node"]: member["votes"] for member in members}
        # Those of the records; the files of all have one vote for each node.
        check(votes == {1: 1, 2: 1, 3: 2 if commit in KNOWS_COPIES else 1}, f"the members are as stored: {members}")
        if commit in having("requests"):  # These clusters have run released/workload.py.
            check_stored_retention(paths[0], commit)


@pytest.mark.short
@pytest.mark.timed
@pytest.mark.parametrize("commit", having("caller.env"))
def test_a_stored_caller_keeps_its_token_and_its_authority(commit):
    caller = Caller(exported(pathlib.Path(SAMPLES, commit, "caller.env").read_text()))
    caller.tls.verify_flags |= NO_CHECK_TIME
    with stored_daemons(commit, [TODAY] * 3) as cluster, Servers(cluster) as servers:
        servers.start(1)
        assert caller.verdict(servers.url(1)) == 200
        with contextlib.closing(caller.hold(servers.url(1), "report")):
            assert "caller:billing" in cluster.lockctl(1, "show", "report").stdout


@pytest.mark.short
@pytest.mark.timed
@pytest.mark.parametrize("commit", having("client"))
def test_what_an_older_client_says_is_understood(commit):
    """`lockctl run jobs -- true` of then: HELLO, ACQUIRE, RELEASE, CLOSE."""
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


def enter_fence(library_path, path, *tokens):
    """Presents each token for "jobs", and returns the results."""
    library, fence, codes = ctypes.CDLL(library_path), ctypes.c_void_p(), []
    check(library.lock_fence_open(os.fsencode(path), 0, ctypes.byref(fence)) == 0, "it opens")
    entered = ctypes.create_string_buffer(256)
    for token in tokens:
        codes.append(library.lock_fence_enter(fence, None, b"jobs", ctypes.c_size_t(4), WRITE, ctypes.c_uint64(token), 0,
                                              entered))
        if codes[-1] == 0:
            library.lock_fence_leave(fence, entered)
    library.lock_fence_close(fence)
    return codes


@pytest.mark.parametrize("commit", h.RELEASES[:3])  # Later releases have ranges.
def test_a_released_library_refuses_a_fence_only_once_it_has_ranges(commit, tmp_path):
    path, seen = tmp_path / "jobs.fence", 4294967300
    shutil.copy(os.path.join(SAMPLES, h.RELEASES[0], "jobs.fence"), path)
    old, new = h.released_file(commit, "liblock.so.0.*"), os.path.join(h.BUILD, "liblock", "liblock.so")
    assert enter_fence(new, path, seen + 1) == [0]
    assert enter_fence(old, path, seen, seen + 1) == [STALE, 0]

    library, fence, number = ctypes.CDLL(new), ctypes.c_void_p(), ctypes.c_uint64
    entered = ctypes.create_string_buffer(256)
    assert library.lock_fence_open(bytes(path), 0, ctypes.byref(fence)) == 0
    assert library.lock_fence_enter_range(fence, None, b"jobs", ctypes.c_size_t(4), number(0), number(10), WRITE,
                                          number(seen + 2), 0, entered) == 0
    library.lock_fence_leave(fence, entered)
    library.lock_fence_close(fence)
    stored = path.read_bytes()
    assert ctypes.CDLL(old).lock_fence_open(bytes(path), 0, ctypes.byref(fence)) == -21  # LOCK_ERROR_DAMAGED
    assert path.read_bytes() == stored
    assert enter_fence(new, path, seen + 1, seen + 2) == [STALE, 0]


@pytest.mark.parametrize("commit", h.RELEASES)
def test_a_stored_fence_remembers(commit, tmp_path):
    """The first release has stored the sample. The library of a later release stores a higher token in it."""
    path, seen = shutil.copy(os.path.join(SAMPLES, h.RELEASES[0], "jobs.fence"), tmp_path), 4294967300
    if commit != h.RELEASES[0]:
        seen += 10
        assert enter_fence(h.released_file(commit, "liblock.so.0.*"), path, seen) == [0]
    library = os.path.join(h.BUILD, "liblock", "liblock.so")
    assert enter_fence(library, path, seen - 1, seen, seen + 1, seen) == [STALE, 0, 0, STALE]


@pytest.mark.short
@pytest.mark.parametrize("commit", having("ranges.fence"))
def test_a_stored_fence_remembers_the_token_of_each_range(commit, tmp_path):
    path = shutil.copy(os.path.join(SAMPLES, commit, "ranges.fence"), tmp_path)
    assert enter_ranges(path, (4095, 4096, 19), (8191, 8192, 9)) == [STALE, STALE]
    assert enter_ranges(path, (0, 4096, 20), (4096, 8192, 10), (8192, 9000, 1)) == [0, 0, 0]


@pytest.mark.timed
@pytest.mark.parametrize("commit", h.RELEASES)
def test_old_and_new_work_in_one_ring(commit):
    old, sample = h.released(commit), SAMPLE_OF.get(commit, commit)
    for versions in ([old, old, TODAY], [old, TODAY, TODAY], [TODAY] * 3):
        names = ", ".join(version.name for version in versions)
        with stored_cluster(sample, versions) as paths:
            take = ["run", "--wait", "20s", "jobs", "--", "sh", "-c", "echo $LOCK_TOKEN"]
            tokens = [int(version.ask(path, *take).stdout)
                      for version in (old, TODAY) for path in paths]
            check(tokens == sorted(set(tokens)) and tokens[0] > LAST_TOKEN[sample], f"{names}: {tokens}")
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
FORMAT_OF = {"7cd6cbb": 5, "c52185b": 11, "734578d": 12}  # Later versions, with the highest format that each can read.


def test_every_release_has_samples_and_an_update_test():
    assert set(h.RELEASES) == {*WITHOUT_MEMBER_SETS, *FORMAT_OF}
    assert {SAMPLE_OF.get(commit, commit) for commit in h.RELEASES} <= set(having("1.record"))


def restart(cluster, load, node, version):
    with load.fault("update"):
        cluster.stop(node)
        cluster.versions[node] = version
        cluster.spawn(node)
        cluster.await_service([node])
    load.await_grant(node)


def await_format(cluster, node, least=2):
    wait_until(lambda: cluster.members(node)["format"] >= least and cluster.members(node)["settled"],
               f"the format rises to {least} by itself")


@pytest.mark.timed
@pytest.mark.update
@pytest.mark.parametrize("commit", WITHOUT_MEMBER_SETS)
def test_node_by_node_and_one_back(site, commit):
    old = h.released(commit)
    site.versions.update({1: old, 2: old, 3: old})
    site.found([1, 2, 3], fresh=False)
    with Load(site) as load:
        restart(site, load, 1, TODAY)
        restart(site, load, 2, TODAY)
        site.refuses(1, "update it", "add", "4", site.address(4))
        restart(site, load, 2, old)
        restart(site, load, 2, TODAY)
        restart(site, load, 3, TODAY)
        await_format(site, 1)
        site.join(4, by=3)
        load.add(4)
        # Whoever starts the older program by mistake has nothing to promise with.
        with load.fault("older_program"):
            site.stop(2)
            site.versions[2] = old
            site.spawn(2)
            site.await_service([1, 3, 4])
            check(not site.grants(2), "the older program grants nothing")
        restart(site, load, 2, TODAY)


@pytest.mark.timed
@pytest.mark.update
@pytest.mark.parametrize("commit", FORMAT_OF)
def test_the_format_rises_with_the_last_update(site, commit):
    old = h.released(commit)
    before = FORMAT_OF[old.name]
    site.versions.update({1: old, 2: old, 3: old})
    site.found([1, 2, 3])
    await_format(site, 1, before)
    with Load(site) as load:
        for node, version in ((1, TODAY), (2, TODAY), (2, old), (2, TODAY)):
            restart(site, load, node, version)
            check(site.members(1)["format"] == before, f"the format stays {before} while a node is old")
        restart(site, load, 3, TODAY)
        for node in (1, 2, 3):
            await_format(site, node, min(before + 1, FORMAT))
            load.await_grant(node)
        restart(site, load, 1, TODAY)  # It loads a table of the new format.


@pytest.mark.timed
@pytest.mark.update
@pytest.mark.parametrize("commit", WITHOUT_MEMBER_SETS)
def test_one_machine_is_dead_for_good(site, commit):
    old = h.released(commit)
    site.versions.update({1: old, 2: old, 3: old})
    site.found([1, 2, 3], fresh=False)
    site.kill(3)
    site.lose_disk(3)
    site.await_service([1, 2])
    with Load(site, [1, 2]) as load:
        restart(site, load, 1, TODAY)
        restart(site, load, 2, TODAY)
        site.refuses(1, "lockd init --replace", "remove", "3")
        site.versions[3] = TODAY
        site.init(3, "--replace")
        site.spawn(3)
        await_format(site, 1)
        site.await_service([3])
        load.add(3)


@pytest.mark.timed
@pytest.mark.update
@pytest.mark.parametrize("commit", WITHOUT_MEMBER_SETS)
def test_the_power_fails_in_the_step_to_member_sets(site, commit):
    """Node 3 alone has written the first set, and node 1 stays away afterwards [safety rule 46]."""
    old = h.released(commit)
    site.versions.update({1: old, 2: old, 3: old})
    site.found([1, 2, 3], fresh=False)
    before = site.token(1)
    second = {node: os.path.join(site.state(node), "record2") for node in (1, 2, 3)}
    for node in (1, 2, 3):
        site.stop(node)
        site.versions[node] = TODAY
    for node in (1, 2):
        os.mkdir(second[node])  # So the node cannot write that file.
    for node in (1, 2, 3):
        site.spawn(node)
    wait_until(lambda at=second[3]: os.path.exists(at) and os.path.getsize(at) > 0, "node 3 writes the set")
    site.kill(3, 1, 2)
    for node in (1, 2):
        os.rmdir(second[node])
    for node in (2, 3):
        site.spawn(node)
    site.await_service([2, 3])
    check(site.token(2) > before, "the tokens go on")
    site.spawn(1)
    await_format(site, 2)
