"""Agents that join with a token, bans, and the values of leaders behind agents."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

import harness as h
from admin_site import CONFIG, REFUSED, fail, is_listening, succeed


def admits_agents(site, node, port=5600):
    return is_listening((site.endpoint(node)[0], port))


def test_the_first_agent_opens_all_members_without_a_restart(admin_site):
    site = admin_site(3)
    site.stop(3)
    fail(REFUSED, "node 3 is unreachable", "invite", "--agent", "db7", *site.on(1))
    assert not admits_agents(site, 1)
    site.start(3)
    site.add_agent("db7", by=2)
    site.await_audit("the certificate authority for agents was installed", "root on node 2")
    site.await_audit("agent db7 was issued certificate")
    assert not succeed("agents", "enable", *site.on(1))["changed"]

    # The next agent needs only a majority. A restarted node and a new one admit agents too.
    site.stop(2)
    site.add_agent("db8", by=3)
    site.start(2)
    site.add_node(4)
    assert all(admits_agents(site, node) for node in site.nodes)
    assert len({site.read(node, "state/agents.pem") for node in site.nodes}) == 1
    assert not succeed("setup", "agent", "db9", "--file", site.path("db9.toml"), *site.on(4))["new_authority"]

    token = site.invite(1, "--agent", "db9")
    fail(CONFIG, "is a node", "join", token, *site.on(3))
    fail(CONFIG, "is the agent db7", "join", token, *site.on("db7"))
    for words in (("keys", "--rotate"), ("agents", "ban", "db8")):
        fail(REFUSED, "only root", *words, *site.at("db7"))


@pytest.mark.timed
def test_a_port_that_is_taken_does_not_keep_the_node_from_starting(admin_site):
    site = admin_site(1)
    with socket.create_server((site.endpoint(1)[0], 5600)):
        fail(REFUSED, "cannot listen for agents", "agents", "enable", *site.on(1))
        site.stop(1)
        site.start(1)
        assert succeed("agents", "enable", "--port", 5601, *site.on(1))["changed"]
        site.add_agent("db7")


def test_a_node_that_is_configured_for_no_agents_opens_no_port(admin_site):
    site = admin_site(2)
    site.stop(2)
    site.configure(2, {"agents": {"listen": "none"}})
    site.start(2)
    assert succeed("agents", "enable", *site.on(1))["nodes"] == [1]
    assert not admits_agents(site, 2)


@pytest.mark.parametrize("by", ["name", "serial"])
def test_a_ban_holds_on_every_node_also_on_one_that_was_away(admin_site, by):
    site = admin_site(3)
    site.add_agent("db7")
    serial = h.call("openssl", "x509", "-noout", "-serial", "-in", site.file("db7", "agent.toml")).strip().partition("=")[2]
    word = "db7" if by == "name" else serial.lower()
    site.stop(3)
    assert [succeed("agents", "ban", word, *site.at(node))["changed"] for node in (1, 2)] == [True, False]
    site.start(3)
    site.await_audit(f"agent {word} was banned by root on node 1")
    site.await_audit("agent connection refused", f"lockctl agents unban {word}")
    assert not any(site.counter(node, "agents") for node in site.nodes)
    Path(site.path("export")).write_text(site.lockctl(3, "export").stdout)

    succeed("agents", "unban", word, *site.at(3))
    succeed("ready", "--wait", "1m", *site.at("db7"))
    assert succeed("restore", site.path("export"), *site.at(1))["changed"]
    assert succeed("agents", *site.at(1))["banned"] == [word]
    fail(REFUSED, "is banned", "invite", "--agent", word, *site.on(1))


def test_agents_are_listed_and_a_ban_says_whom_it_matched(admin_site):
    site = admin_site(3)
    site.add_agent("db7")
    succeed("members", "set-name", 2, "second", *site.at(1))

    # These machines share a name, and are too many for one reply of their node.
    file = site.path("web.toml")
    succeed("setup", "agent", "web", "--file", file, "--node", f"{site.endpoint(2)[0]}:5600", *site.on(1))
    for number in range(21):
        succeed("setup", "agent", "--from", file, *site.on(f"web{number}"))
        site.start_agent(f"web{number}")
    h.wait_until(lambda: len(site.answer(3, "agents")["agents"]) == 22, "all agents are listed")
    db7, *others = site.answer(1, "agents")["agents"]
    assert len({one["address"] for one in others}) == 21 and "second" in site.lockctl(1, "agents").stdout
    behind = succeed("agents", *site.at("db7"))
    assert not behind["agents"] and "only root" in behind["not_asked"][0]["reason"]

    for typed, count, nearest in (("DB7", 0, "db7"), ("db7.example.org", 0, "db7"), ("wbe", 0, "web"), ("offline", 0, None),
                                  ("web", 21, None), (db7["serial"].lower(), 1, None)):
        report = site.answer(1, "agents", "ban", typed, "--dry-run")
        assert (report["disconnected"], report["suggestion"], report["all_asked"]) == (count, nearest, True)
    missed = h.call(h.LOCKCTL, *site.at(1), "agents", "ban", "DB7")
    assert "matched no connected agent" in missed and 'Did you mean "db7"?' in missed
    assert site.answer(1, "agents", "unban", "Db7")["suggestion"] == "DB7"
    assert "The ban disconnected 1 agent." in h.call(h.LOCKCTL, *site.at(1), "agents", "ban", "db7")
    h.wait_until(lambda: {one["name"] for one in site.answer(1, "agents")["agents"]} == {"web"}, "db7 is gone")

    site.stop(3)
    assert "the agents of node 3 are unknown" in site.lockctl(1, "agents").stdout
    assert not site.answer(1, "agents", "ban", "offline")["all_asked"]


def test_a_new_authority_shuts_out_the_agents_of_the_old_one(admin_site):
    site = admin_site(2)
    site.add_agent("db7")
    succeed("agents", "enable", "--new-authority", *site.on(2))
    site.agents["db7"].await_log("cannot connect to a node", "not correctly signed")
    site.add_agent("db7")


def check_leader_value(candidate, reader):
    value = "db: " + "x" * 55 + ":8443"
    python = {**os.environ, "LOCKD_SOCKET": reader, "PYTHONPATH": os.path.join(h.ROOT, "liblock", "python"),
              "LD_LIBRARY_PATH": os.path.join(h.BUILD, "liblock")}
    watch = [h.LOCKCTL, "--socket", reader, "leader", "web", "--watch", "--count", "2"]
    elect = [h.LOCKCTL, "--socket", candidate, "elect", "web", "--value", value, "--", "cat"]
    with subprocess.Popen(watch, stdout=subprocess.PIPE, text=True) as watcher:
        assert watcher.stdout.readline() == "\n"
        with subprocess.Popen(elect, stdin=subprocess.PIPE):
            assert watcher.stdout.readline() == f"{value}\n"
            assert succeed("--socket", reader, "leader", "web")["value"] == value
            script = "import ringlock; print(ringlock.leader('web').value)"
            assert h.call(sys.executable, "-c", script, env=python) == f"{value}\n"


def test_the_value_of_a_leader_behind_an_agent_arrives_unchanged(admin_site):
    site = admin_site(1)
    succeed("join", site.invite(1, "--agent", "a" * 64), *site.on("agent"))
    site.start_agent("agent")
    succeed("ready", "--wait", "1m", *site.at("agent"))
    check_leader_value(site.socket("agent"), site.socket(1))


def test_a_leader_is_seen_when_the_daemon_has_its_own_pid_namespace(admin_site):
    site = admin_site(0)
    succeed("setup", site.address(1), *site.on(1))
    site.daemons[1] = h.Daemon(["unshare", "--pid", "--fork", "--kill-child", *site.command(1)], site.path("1.log"))
    site.await_service([1])
    check_leader_value(site.socket(1), site.socket(1))
