"""`lockctl recover`: the survivors go on after the majority is lost for good [safety rules 73, 82, 83]."""

import json
import os
import pathlib
import shutil
import time

import pytest

import harness as h
from admin_site import REFUSED, USAGE, fail, succeed
from sick_faults import dropping
from web_server import Web

pytestmark = pytest.mark.timed


def lose(site, *nodes):
    site.kill(*nodes)
    left = [node for node in site.nodes if site.is_running(node)]
    h.wait_until(lambda: all(site.status(node)["votes"] == len(left) for node in left), "the survivors are alone")


def recover(site, node, *words):
    report = succeed("recover", *words, *site.on(node))
    assert report["changed"] and "Wipe them" in report["warning"]
    site.spawn(node)
    h.wait_until(lambda: site.ask(node, "status"), f"node {node} answers")
    return report["uuid"]


def refuse(site, node, code, text, *words):
    """The refused command must leave the node's files and its daemon alone."""
    def files():
        folder = pathlib.Path(site.path(str(node)))
        paths = [*folder.glob("lockd.toml*"), *folder.glob("state/record*"), *folder.glob("state/ancestry*")]
        return {path: (path.read_bytes(), path.stat().st_mtime_ns) for path in paths}

    before = files(), site.is_running(node)
    fail(code, text, "recover", *words, *site.on(node))
    assert (files(), site.is_running(node)) == before


def findings(site, node):
    report = json.loads(site.lockctl(node, "--json", "doctor").stdout)
    return {finding["check"]: finding for finding in report["findings"]}


def await_alarm(site, *nodes):
    for node in nodes:
        site.await_log(node, "lockctl recover has split the cluster", "may have granted the same locks")
        assert findings(site, node)["two_clusters"]["severity"] == "critical"


@pytest.mark.short
def test_the_survivors_begin_with_the_newest_settings_once_all_have_agreed(admin_site):
    site = admin_site(5)
    fail(REFUSED, "has a majority", "recover", 1, 2, *site.on(1))
    site.stop(1)  # It misses the changes.
    for change in ("rules add deny user:7 lock billing/*", "members set-name 1 db1", "members set-name 2 db2",
                   "members set-sessions 99", "agents ban db9", "callers add billing"):
        succeed(*change.split(), *site.at(2))
    before = site.answer(2, "export")
    version = site.answer(2, "members")["members_version"]
    token = site.token(3)
    lose(site, 3, 4, 5)
    site.start(1)
    lose(site)
    fail(USAGE, "name it among the survivors", "recover", 2, *site.on(1))
    fail(USAGE, "use --folder instead", "recover", 1, 2, *site.at(2), *site.on(1))
    fail(USAGE, "7 is not a member", "recover", 1, 7, *site.on(1))
    refuse(site, 1, REFUSED, "node 2 is running", 1)
    fail(REFUSED, "are a majority", "recover", 1, 2, 3, *site.on(1))

    uuid = recover(site, 1, 1, 2)
    assert not succeed("recover", 2, 1, *site.on(1))["changed"]
    h.wait_until(lambda: site.status(2)["votes"] == 1, "node 2 is alone")
    refuse(site, 2, REFUSED, "node 1 is running and has already been recovered", 2)
    assert "a new cluster of nodes 1 and 2" in site.status(2)["advice"]
    refuse(site, 1, REFUSED, "node 2 is running", 1)

    site.stop(1)  # Now nothing can reveal a wrong list.
    assert recover(site, 2, 2, 3) != uuid
    site.start(1)
    for node in (1, 2):
        site.await_log(node, "no cluster yet", "with the same list on all survivors")
        assert "no cluster yet" in site.lockctl(node, "ready").stderr
    assert recover(site, 2, 2, "db1") == uuid
    site.await_service([1, 2])

    after = site.answer(1, "export")
    assert after.pop("cluster") != before.pop("cluster") and after == before
    # The first set has the rules, so no grant came before them.
    assert site.answer(1, "members")["members_version"] == version + 1
    assert site.token(1) > token
    assert not succeed("recover", 1, 2, *site.on(2))["changed"]
    assert "two_clusters" not in findings(site, 1) | findings(site, 2)


def test_a_node_that_hears_the_majority_says_so_and_does_not_recover(admin_site, monkeypatch):
    monkeypatch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin:/sbin")
    h.require_programs("nft", remedy="install the package nftables")
    site = admin_site(5)
    with dropping([f"ip saddr {site.endpoint(3)[0]}"]):
        site.await_log(3, "the majority is working", "probation")
        h.wait_until(lambda: "the majority is working" in site.lockctl(3, "ready").stderr, "node 3 names the cause")
        refuse(site, 3, REFUSED, "the majority", 3)
        refuse(site, 3, REFUSED, "the majority", 1, 3)
    site.await_service([3])


def test_a_survivor_that_was_left_out_learns_how_to_join(admin_site):
    site = admin_site(4)
    lose(site, 3, 4)
    recover(site, 1, 1, 2)
    site.stop(1)
    recover(site, 2, 2)
    site.await_service([2])
    site.start(1)
    site.await_log(1, "which is granting locks", "join --force")
    refuse(site, 1, REFUSED, "node 2 already grants locks", 1)
    site.await_log(2, "join --force")
    refuse(site, 2, USAGE, "join --force", 1, 2)

    site.stop(2)
    recover(site, 1, 1)
    site.await_service([1])
    site.start(2)
    await_alarm(site, 1, 2)

    succeed(*site.joining(2, site.invite(1)), "--force")
    site.spawn(2)
    site.await_votes(2)
    assert "two_clusters" not in findings(site, 1) | findings(site, 2)


def test_the_new_cluster_and_its_agents_refuse_the_old_nodes(admin_site):
    site = admin_site(3)
    site.add_agent("db7")
    lose(site, 2, 3)
    recover(site, 1, 1)
    succeed("ready", "--wait", "1m", *site.at("db7"))
    h.wait_until(lambda: "generation = 1" in site.read("db7", "agent-db7.state"), "the agent has stored the generation")

    site.start(2, 3)  # The warning is true: they are the old cluster again.
    await_alarm(site, 1, 2, 3)
    with Web(site.socket(2)) as web:
        assert web.metric("other_cluster_heard") == 1
    assert site.status(1)["votes_configured"] == 1 and site.status(2)["votes"] == 2
    site.stop(1)
    site.agents["db7"].end()
    os.remove(site.path("db7.log"))
    site.start_agent("db7")
    site.agents["db7"].await_log("cannot connect to a node", "wipe the node")
    assert "connected to a node" not in site.agents["db7"].log()

    site.start(1)
    succeed(*site.joining(2, site.invite(1)), "--force")
    site.spawn(2)
    site.await_votes(2)
    assert h.read_configuration(site.config(2))["cluster"]["generation"] == 1


def test_tokens_exceed_those_that_the_survivor_never_saw_and_the_longest_lease_passes(admin_site):
    site = admin_site(3, settings={"timing": {"lease_ms": 6000}})
    site.kill(1, 2, 3)
    for node in site.nodes:
        shutil.rmtree(site.state(node))
        site.init(node, "--fresh")
    site.start(1, 2, 3)
    site.stop(1)
    for _ in range(3):  # Each epoch has a higher range of tokens.
        site.stop(3)
        site.start(3)
    token = site.token(2)
    site.kill(2, 3)
    site.configure(1, {"timing": None})
    site.start(1)
    began = time.monotonic()
    recover(site, 1, 1)
    assert site.token(1) > token
    assert time.monotonic() - began > 6  # A slow machine cannot fail this.


def test_an_interrupted_recovery_is_finished_by_the_next_run(admin_site):
    site = admin_site(4)
    succeed(*"rules add deny user:7 lock billing/*".split(), *site.at(1))
    rules = site.answer(1, "export")["rules"]
    lose(site, 2, 3, 4)
    words = ("recover", 1, "--above", 2**60, *site.on(1))
    succeed(*words)
    for has_new_record in (True, False):
        os.rename(site.config(1), site.config(1) + ".recovering")
        shutil.copy(site.config(1) + ".old", site.config(1))
        if not has_new_record:
            os.remove(site.file(1, "state/record"))
        refuse(site, 1, REFUSED, "named other survivors", 1, 2)
        assert succeed(*words)["changed"]
    site.spawn(1)
    site.await_service([1])
    assert site.answer(1, "export")["rules"] == rules and site.token(1) > 2**60
