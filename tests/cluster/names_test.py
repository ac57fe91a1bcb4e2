"""Lists, messages and the live page name machines, agents and users."""

import json
import pwd
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator

import pytest

import browser
import harness as h
from agent_site import LONG, AgentSite
from lease_jobs import Job, holders, started_jobs
from web_server import Web

NAMES = {1: "alpha", 2: "beta", 3: "gamma"}
HOLD = ("-n", "--hold-at-least", "2h", "--return-at-once")


@pytest.fixture(scope="module")
def named() -> Iterator[AgentSite]:
    """A program on beta holds the lock "backup", and one on the agent waits for it."""
    with AgentSite() as site, site.agent(), started_jobs() as start:
        for node, name in NAMES.items():
            site.answer(1, "members", "set-name", str(node), name)
        start(site.socket(2), "backup")
        start(site.outside, "backup", wait=False)
        h.wait_until(lambda: site.status(1)["waiting"] == 1, "the agent's program waits")
        yield site


def printed(cluster: h.Cluster, node: int, *words: str) -> str:
    return h.call(h.LOCKCTL, "--socket", cluster.socket(node), *words, stdin=subprocess.DEVNULL)


def rows(table: str) -> list[dict[str, str]]:
    titles, *lines = (re.split(" {2,}", line) for line in table.splitlines())
    return [dict(zip(titles, line)) for line in lines]


def test_lists_name_nodes_and_agents(named: AgentSite) -> None:
    holder, waiter = rows(printed(named, 1, "show", "backup"))
    assert (holder["NODE"], holder["NODE NAME"]) == ("2", "beta")
    assert (waiter["UID"], waiter["USER"]) == ("-", "agent:db7")
    assert printed(named, 1, "ls", "backup").splitlines()[1].split()[5:7] == ["2", "beta"]
    assert re.match(r"agent db7 pid \d+ \(sh\) .* of node 2 \(beta\) pid", printed(named, 1, "why", "backup"))
    for command in ("top", "deadlocks --dot", "revoke backup --dry-run"):
        assert "node 2 (beta)" in printed(named, 1, *command.split()), command
    for command in ("keys", "status --ring", "evs members"):
        assert re.search("^2 .* beta$", printed(named, 1, *command.split()), re.M), command

    shown = named.answer(1, "show", "backup")
    assert shown["holders"][0]["node_name"] == named.answer(1, "ls", "backup")["locks"][0]["node_name"] == "beta"
    assert shown["waiters"][0]["agent"] == "db7" and shown["waiters"][0]["uid"] >= 2**31


def test_an_agent_is_not_taken_for_its_node(named: AgentSite) -> None:
    for command in ("members", "keys", "status --ring", "evs members"):
        text = named.succeed(*command.split())
        assert f"\n{named.where()} (agent's node) " in text and "this one" not in text, command
        assert "\n1 (this one) " in printed(named, 1, *command.split()), command


def test_a_user_of_another_machine_is_unverified(named: AgentSite) -> None:
    h.require_root("to be another user")
    named.open_to_users()
    node = named.where()
    nobody = pwd.getpwnam("nobody")
    shutil.chown(named.socket(node), group=nobody.pw_gid)
    lockctl = shutil.copy(h.LOCKCTL, named.folder)
    h.call(lockctl, "--socket", named.socket(node), "run", "report", *HOLD, "--", "true", user=nobody.pw_uid,
           group=nobody.pw_gid)
    assert rows(printed(named, node, "show", "report"))[0]["USER"] == "nobody"
    for text in (printed(named, node % 3 + 1, "show", "report"), named.succeed("show", "report")):
        assert rows(text)[0]["USER"] == "nobody(unverified)"


def test_events_and_barriers_have_names(named: AgentSite) -> None:
    def start(node: int, *words: str) -> subprocess.Popen[str]:
        return subprocess.Popen([h.LOCKCTL, "--socket", named.socket(node), *words], text=True, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)

    def arrived() -> list[int]:
        return [one["entering"]["arrived"] for one in named.answer(1, "ls", "--barriers")["barriers"] if one["entering"]]

    programs = [start(1, "watch", "--type", "session")]
    try:
        events = map(json.loads, programs[0].stdout)
        next(events)
        for count, node in enumerate((3, 1), 1):
            programs.append(start(node, "barrier", "loaded", "--parties", "3"))
            h.wait_until(lambda count=count: arrived() == [count], "the program has arrived")
        assert next(one for one in events if one["pid"] == programs[1].pid)["node_name"] == "gamma"
        assert rows(printed(named, 1, "ls", "--barriers"))[0]["NODE NAME"] == "gamma"
        programs[1].kill()
        assert "at node 3 (gamma) died" in programs[2].stdout.readline()
    finally:
        for program in programs:
            program.kill()
            program.communicate()


def test_the_end_of_a_minimum_hold_is_shown(named: AgentSite, start_job: Callable[..., Job]) -> None:
    job = start_job(named.socket(1), "nightly", *HOLD)
    assert 6600 < named.answer(1, "show", "nightly")["waiters"][0]["ends_in_seconds"] <= 7200
    job.finish()
    h.wait_until(lambda: 6600 < holders(named, 3, "nightly")[0].get("ends_in_seconds", 0) < 7200, "the time counts down")
    assert re.match("1h5|2h0", rows(named.succeed("show", "nightly"))[0]["ENDS IN"])


def test_the_live_page_has_names(named: AgentSite) -> None:
    browser.require()
    with Web(named.socket(1)) as web, browser.Browser() as page:
        assert web.metric('member_name_info{member="2",name="beta"}') == 1
        assert "backup" in [lock["name"] for lock in web.api("locks?search=BETA")["locks"]]
        for width in (1440, 360):
            page.open(web.address, width=width)
            page.wait_for("return /on node 2 .beta.[^]*on agent db7/.test(document.body.innerText)", "the locks have names")
            assert "Node 1 (alpha)" in page.text(".state")
            assert "Node 3 (gamma)" in page.text(".members") and "Node 3 (gamma)" in page.text(".links")
            # Text that is scrolled out of a list would count as an overlap.
            page.run("for (const list of document.querySelectorAll('.happenings')) list.style.maxHeight = 'none'")
            page.picture(f"live-names-{width}")
            assert page.overlaps() == [] and page.errors() == []


@pytest.mark.timed
def test_ready_explains_a_cold_start(start_cluster: Callable[..., h.Cluster]) -> None:
    cluster = start_cluster(1, {"timing": {"lease_ms": LONG}})
    cluster.kill(1)
    cluster.spawn(1)
    h.wait_until(lambda: "earlier holders to expire; this ends in " in cluster.lockctl(1, "ready").stderr, "the reason")
