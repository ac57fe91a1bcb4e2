"""The programs of the last release work beside this build, and its cluster is updated node by node while programs take locks
(docs/internals/testing.md, "Older versions"). migration_test.py covers the releases before it."""

import ctypes
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import pytest

import harness as h
from fence_files import STALE, WRITE, enter_ranges
from harness import TODAY, check, wait_until
from judged_load import Load
from lease_jobs import BUSY, LONGEST, LeaseSite, holders
from released.samples import FOLDER, NODES, RECORDED, having, stored_files

LAST_FORMAT, NEWEST_FORMAT = 13, 14
LONG = ("--lease", "10m")  # Such a job loses its lock only if the cluster does.
LIBRARY = os.path.join(h.BUILD, "liblock", "liblock.so")
FIRST_FENCE, FIRST_FENCE_TOKEN = FOLDER / h.FIRST_RELEASE / "jobs.fence", 4294967300


@pytest.fixture
def last():
    return h.released(h.LAST_RELEASE, "lockd-agent", "liblock.so.0", "python")


@pytest.fixture
def in_memory(monkeypatch):
    """A daemon saves its table only on a memory file system."""
    monkeypatch.setattr(tempfile, "tempdir", "/dev/shm")


# ---- Fence files ----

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


def test_a_library_without_ranges_refuses_a_fence_that_has_them(tmp_path):
    path, seen = Path(shutil.copy(FIRST_FENCE, tmp_path)), FIRST_FENCE_TOKEN
    old, new = h.released_file(h.FIRST_RELEASE, "liblock.so.0.*"), LIBRARY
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
    path, seen = shutil.copy(FIRST_FENCE, tmp_path), FIRST_FENCE_TOKEN
    if commit != h.FIRST_RELEASE:
        seen += 10
        assert enter_fence(h.released_file(commit, "liblock.so.0.*"), path, seen) == [0]
    assert enter_fence(LIBRARY, path, seen - 1, seen, seen + 1, seen) == [STALE, 0, 0, STALE]


@pytest.mark.short
@pytest.mark.parametrize("commit", having("ranges.fence"))
def test_a_stored_fence_remembers_the_token_of_each_range(commit, tmp_path):
    path = shutil.copy(FOLDER / commit / "ranges.fence", tmp_path)
    assert enter_ranges(path, (4095, 4096, 19), (8191, 8192, 9)) == [STALE, STALE]
    assert enter_ranges(path, (0, 4096, 20), (4096, 8192, 10), (8192, 9000, 1)) == [0, 0, 0]


# ---- Programs of both versions ----

def check_exclusion(start_job, sockets, versions, above=0):
    """The lockctl of each version gets a higher token at each socket, and excludes the other one at the next socket."""
    for socket, other in zip(sockets, [*sockets[1:], sockets[0]]):
        for holds, waits in versions, reversed(versions):
            job = start_job(socket, "jobs", version=holds)
            assert job.token > above
            above = job.token
            assert waits.ask(other, "run", "-n", "jobs", "--", "true").returncode == BUSY
            job.finish()


@pytest.mark.timed
@pytest.mark.parametrize("old_nodes", [(1, 2), (1,), ()], ids=str)
def test_old_and_new_work_in_one_ring(last, start_job, old_nodes):
    with stored_files(h.LAST_RELEASE) as cluster:
        cluster.versions.update(dict.fromkeys(old_nodes, last))
        for node in NODES:
            cluster.init(node, "--moved")
            cluster.spawn(node)
        cluster.await_service(NODES)
        check_exclusion(start_job, list(map(cluster.socket, NODES)), (last, TODAY), RECORDED[h.LAST_RELEASE]["token"])
        for node in NODES:
            for question in "status", "members", "keys", "rules", "ls", "export", "failures", "format", "agents":
                for version in last, TODAY:
                    ended = version.ask(cluster.socket(node), "--json", question)
                    assert ended.returncode == 0, ended


PYTHON_PROGRAM = """
import ringlock
with ringlock.lock("jobs") as held:
    print(held.token)
"""


@pytest.mark.parametrize("daemon, library, package", [
    ("new", "old", "old"), ("new", "new", "old"), ("old", "new", "old"), ("old", "new", "new")])
def test_a_program_works_with_the_library_and_the_daemon_of_either_version(last, start_cluster, daemon, library, package):
    cluster = start_cluster()
    cluster.versions[1] = last if daemon == "old" else TODAY
    cluster.found([1])
    variables = {"LOCKD_SOCKET": cluster.socket(1),
                 "RINGLOCK_LIBRARY": f"{last.folder}/liblock.so.0" if library == "old" else LIBRARY,
                 "PYTHONPATH": f"{last.folder}/python" if package == "old" else f"{h.ROOT}/liblock/python"}
    assert int(h.call(sys.executable, "-B", "-c", PYTHON_PROGRAM, env=os.environ | variables)) > 0


class MixedAgentSite(LeaseSite):
    def __init__(self, daemon, agent):
        super().__init__()
        self.versions.update(dict.fromkeys(NODES, daemon))
        self.agent_version = agent

    def start_agent(self):
        folder = self.agent_version.folder
        return h.Daemon([f"{folder}/lockd-agent" if folder else h.AGENT, "--config", self.path("agent.toml")],
                        self.path("agent.log"), env=self.agent_version.environment)


@pytest.mark.timed
@pytest.mark.parametrize("is_old", ["agent", "daemon"])
def test_an_agent_works_with_the_daemons_of_the_other_version(last, start_job, is_old):
    with MixedAgentSite(**{"agent": TODAY, "daemon": TODAY, is_old: last}) as site, site.agent():
        check_exclusion(start_job, [site.outside, site.socket(1)], (last, TODAY))
        job = start_job(site.outside, "jobs", *LONG)
        stopped = site.where()
        site.stop(stopped)
        wait_until(lambda: site.where() and not holders(site, site.where(), "jobs")[0]["orphaned"], "the job resumes its session")
        job.finish()


# ---- Clusters of both versions ----

@pytest.mark.parametrize("creators, founders", [("nnn", "ooo"), ("ooo", "nnn"), ("non", "noo"), ("ono", "nno")])
def test_either_version_founds_a_cluster_with_the_records_of_the_other(last, site, creators, founders):
    """Each letter is the version of a node: old or new. Node 1 has already run, and has waited for the others."""
    version = {"o": last, "n": TODAY}
    site.versions.update(zip(NODES, map(version.get, creators)))
    for node in NODES:
        site.write(node, NODES)
        site.init(node, "--fresh")
    site.spawn(1)
    wait_until(lambda: site.ask(1, "status"), "node 1 answers")
    site.stop(1)
    site.versions.update(zip(NODES, map(version.get, founders)))
    for node in NODES:
        site.spawn(node)
    site.await_service(NODES)
    assert site.members(1)["format"] == (LAST_FORMAT if "o" in founders else NEWEST_FORMAT)
    assert [(member["node"], member["votes"]) for member in site.members(1)["members"]] == [(1, 1), (2, 1), (3, 1)]


@pytest.mark.timed
@pytest.mark.parametrize("accident", ["new", "damaged", "moved"])
def test_a_node_without_a_vote_can_go_back(last, site, accident):
    site.versions.update({1: last, 2: last})
    site.found(NODES)
    site.stop(3)
    record = Path(site.state(3), "record2")
    if accident == "new":
        site.lose_disk(3)
        site.init(3, "--join")
    elif accident == "damaged":
        record.write_text("damaged")
    else:
        os.rename(shutil.copy(record, site.path("copy")), record)
    for node in (1, 2):
        site.stop(node)  # So node 3 learns no member set.
    site.spawn(3)
    wait_until(lambda: site.ask(3, "status"), "node 3 answers")
    site.stop(3)

    site.versions[3] = last
    if accident == "moved":
        site.init(3, "--moved")
    site.start(*NODES)
    if accident != "moved":
        site.replace(3, by=1)
    site.stop(1)
    site.await_service([2, 3])


@pytest.mark.timed
def test_each_version_loads_the_saved_table_of_the_other(last, in_memory, start_cluster, start_job):
    """A cold start would lose the locks, and outlast the deadline of the tests."""
    cluster = start_cluster(settings=LONGEST)
    cluster.versions.update(dict.fromkeys(NODES, last))
    cluster.found(NODES)
    cluster.answer(1, "format", "hold")
    jobs = []
    for version in TODAY, last, TODAY:
        jobs.append(start_job(cluster.socket(len(jobs) + 1), f"job{len(jobs)}", *LONG, version=version))
        for node in NODES:
            cluster.daemons[node].send_signal(signal.SIGTERM)
        assert [cluster.daemons[node].wait(h.DEADLINE) for node in NODES] == [0, 0, 0]
        cluster.versions.update(dict.fromkeys(NODES, version))
        cluster.start(*NODES)
        assert [holders(cluster, 1, job.name)[0]["token"] for job in jobs] == [job.token for job in jobs]
    for job in jobs:
        job.finish()


# ---- Updates; the judge of tools/drill finds nothing ----

def restart(cluster, load, node, version):
    with load.fault("update"):
        cluster.stop(node)
        cluster.versions[node] = version
        cluster.spawn(node)
        cluster.await_service([node])
    load.await_grant(node)


def await_newest_format(cluster, load):
    for node in NODES:
        wait_until(lambda: cluster.members(node)["format"] == NEWEST_FORMAT and cluster.members(node)["settled"],
                   f"node {node} has format {NEWEST_FORMAT}")
        load.await_grant(node)


def found_last(site, last, start_job):
    """Returns jobs of both versions on each node."""
    site.settings = h.merged(site.settings, LONGEST)
    site.versions.update(dict.fromkeys(NODES, last))
    site.found(NODES)
    return [start_job(site.socket(node), f"{version.name}{node}", *LONG, version=version)
            for node in NODES for version in (last, TODAY)]


def finish(site, jobs):
    for job in jobs:
        assert [holder["token"] for holder in holders(site, 1, job.name)] == [job.token]
        job.finish()


@pytest.mark.timed
@pytest.mark.update
def test_the_format_rises_with_the_last_update(site, last, start_job):
    jobs = found_last(site, last, start_job)
    with Load(site) as load:
        for node, version in ((1, TODAY), (2, TODAY), (2, last), (2, TODAY)):
            restart(site, load, node, version)
            check(site.members(1)["format"] == LAST_FORMAT, "the format stays while a node is old")
        restart(site, load, 3, TODAY)
        await_newest_format(site, load)
        restart(site, load, 1, TODAY)  # It loads a table of the new format.
    finish(site, jobs)


@pytest.mark.timed
@pytest.mark.update
def test_a_held_cluster_goes_forward_and_back_and_forward_and_loses_no_lock(site, last, start_job):
    jobs = found_last(site, last, start_job)
    assert last.ask(site.socket(1), "format", "hold").returncode == 0
    with Load(site) as load:
        for version in TODAY, last, TODAY:
            for node in NODES:
                restart(site, load, node, version)
                check(site.members(node)["format"] == LAST_FORMAT, "the format is held")
        with load.fault("confirmation"):
            assert site.answer(2, "format", "confirm")["format"] == NEWEST_FORMAT
        await_newest_format(site, load)
    finish(site, jobs)
