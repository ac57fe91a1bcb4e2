"""Runs the cases of evs_members.cc, which test group members in C and C++, and carries out the faults that they ask for."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
from typing import Iterator

import pytest

import harness as h
from agent_site import AgentSite

pytestmark = pytest.mark.timed

CASES = re.findall(r"CASE\((\w+)\),", pathlib.Path(__file__).with_name("evs_members.cc").read_text(encoding="utf-8"))
AGENT = "an_agent_moves"
assert AGENT in CASES


def run_case(cluster: h.Cluster, case: str, *sockets: str) -> None:
    command = [os.path.join(h.BUILD, "tests", "cluster", "evs_members"), case, *(sockets or map(cluster.socket, (1, 2)))]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True) as program:
        assert program.stdout
        try:
            for line in program.stdout:
                action, node = line.split()
                getattr(cluster, action)(int(node))
                if action == "pause":
                    os.waitid(os.P_PID, cluster.pid(int(node)), os.WSTOPPED)
                print(file=program.stdin, flush=True)
            assert program.wait() == 0
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)
            for running in filter(cluster.is_running, cluster.nodes):
                cluster.resume(running)


@pytest.fixture(scope="module", name="pair")
def two_nodes() -> Iterator[h.Cluster]:
    with h.Cluster(2) as cluster:
        yield cluster


@pytest.mark.parametrize("case", [case for case in CASES if case != AGENT])
def test_on_nodes(pair: h.Cluster, case: str) -> None:
    pair.check_well()
    run_case(pair, case)


def test_the_example_in_the_c_header_works(pair: h.Cluster) -> None:
    example = os.path.join(h.BUILD, "tests", "unit", "liblock", "libgroup_example")
    assert re.fullmatch(r"1:[0-9a-f]{16}/\d+: hello\n", h.call(example, env={**os.environ, "LOCKD_SOCKET": pair.socket(1)}))


def test_members_work_with_the_daemon_of_the_last_release() -> None:
    cluster = h.Cluster(2)
    cluster.versions = dict.fromkeys((1, 2), h.released(h.LAST_RELEASE))
    with cluster:
        for case in "messages_name_their_senders", "transitional_is_marked":
            run_case(cluster, case)


def test_members_learn_that_their_agent_has_moved() -> None:
    site = AgentSite()
    with site, site.agent():
        run_case(site, AGENT, site.outside, site.socket(site.where() % 3 + 1))
