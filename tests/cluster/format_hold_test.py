"""An update under a held cluster format can be undone until it is confirmed [safety rule 107]."""

import shutil
from pathlib import Path

import pytest

import harness as h
from admin_site import REFUSED, fail, succeed

NODES = 1, 2, 3
OLDEST, NEWEST = 13, 14


def at(site, node):
    return "--socket", site.socket(node)


def hold_file(site, node):
    return Path(site.state(node), "format-hold")


def found(site):
    old = h.released(h.LAST_RELEASE)
    site.versions.update(dict.fromkeys(NODES, old))
    site.found(NODES)
    return old


def install(site, version, *nodes):
    for node in nodes:
        site.stop(node)
        site.versions[node] = version
        site.spawn(node)
        site.await_service([node])


def format_at(site, node):
    return site.status(node)["counters"].get("outdated_format", NEWEST)


def await_newest(site):
    for node in NODES:
        h.wait_until(lambda: site.members(node).get("format") == NEWEST, f"node {node} has the newest format")
    site.await_service(NODES)


@pytest.mark.timed
def test_all_nodes_go_forward_and_back_and_forward(site):
    old = found(site)
    hold_file(site, 2).touch()
    install(site, h.TODAY, *NODES)
    token = site.token(1)
    assert [format_at(site, node) for node in NODES] == [OLDEST] * 3
    assert site.status(2)["update"]["held"]
    assert f"holds the cluster at format {OLDEST}" in site.lockctl(2, "status").stdout

    install(site, old, *NODES)
    assert site.token(1) > token
    install(site, h.TODAY, *NODES)
    with h.holder(site, 3, "held"):
        assert succeed("format", "confirm", *at(site, 1))["format"] == NEWEST
        assert not hold_file(site, 2).exists()
        assert not succeed("format", "confirm", *at(site, 3))["changed"]
        await_newest(site)
    assert site.status(2)["update"] == {"held": False, "pending": []}


@pytest.mark.timed
def test_a_hold_during_the_update_outlasts_an_absence_and_a_cold_start(site):
    old = found(site)
    install(site, h.TODAY, 1, 2)
    assert [node["held"] for node in succeed("format", "hold", *at(site, 2))["nodes"]] == [True, True, True]
    assert not succeed("format", "hold", *at(site, 1))["changed"]
    fail(REFUSED, "update it first", "format", "confirm", *at(site, 1))
    install(site, h.TODAY, 3)

    site.stop(1)
    site.await_service([2, 3])
    fail(REFUSED, "is absent", "format", "confirm", *at(site, 3))
    assert hold_file(site, 2).exists()
    hold_file(site, 2).unlink()  # Only the absent node has a hold now.
    install(site, h.TODAY, 2)

    site.kill(2, 3)
    site.start(*NODES)
    site.change(3, "set-sessions", "99")
    assert succeed("format", *at(site, 3))["format"] == OLDEST
    site.kill(*NODES)
    site.versions.update(dict.fromkeys(NODES, old))
    site.start(*NODES)


@pytest.mark.timed
def test_the_update_from_the_last_release_and_back_loses_no_lock(site, start_job):
    old = found(site)
    site.restart_with({"timing": {"lease_max_ms": 15_000, "lease_ms": 2000}})
    jobs = [start_job(site.socket(node), f"job{node}", version=version) for node, version in zip(NODES, (old, old, h.TODAY))]
    hold_file(site, 1).touch()
    for version in h.TODAY, old, h.TODAY:
        install(site, version, *NODES)
        assert site.members(2)["format"] == OLDEST

    confirmed = h.run(old.lockctl, *at(site, 2), "format", "confirm", env=old.environment)
    assert confirmed.returncode == 0 and "held" not in confirmed.stdout, confirmed
    await_newest(site)
    for job in jobs:
        job.finish()


@pytest.mark.timed
def test_a_hold_outlasts_the_only_node_that_had_it(site):
    found(site)
    install(site, h.TODAY, 1)
    assert succeed("format", "hold", *at(site, 1))["held"]
    for node in 2, 3:
        hold_file(site, node).unlink()
    install(site, h.TODAY, 2, 3)
    site.kill(1)
    site.await_service([2, 3])
    site.change(2, "remove", "1")
    site.join(4, 2)
    site.kill(2, 3, 4)
    site.start(2, 3, 4)
    report = succeed("format", *at(site, 4))
    assert report["format"] == OLDEST and all(node["held"] for node in report["nodes"])
    report = succeed("format", "confirm", *at(site, 4))
    assert report["format"] == NEWEST and not report["held"]


def test_a_node_whose_hold_comes_too_late_still_joins(site):
    found(site)
    install(site, h.TODAY, 1, 2)
    site.stop(1)
    hold_file(site, 1).touch()
    install(site, h.TODAY, 3)
    h.wait_until(lambda: site.members(2)["format"] == NEWEST, "the format rises")
    site.start(1)
    await_newest(site)


@pytest.mark.timed
def test_a_node_that_goes_back_too_late_does_not_stop_the_others(site):
    site.found(NODES)
    site.kill(*NODES)
    site.versions[1] = h.released(h.LAST_RELEASE)
    for node in NODES:
        site.spawn(node)
    site.await_service([2, 3])
    h.wait_until(lambda: not site.is_here(1, by=2), "node 1 is outside the ring")
    install(site, h.TODAY, 1)


@pytest.mark.timed
def test_a_daemon_whose_program_was_replaced_keeps_its_hold(site):
    site.found([1])
    site.stop(1)
    copy = shutil.copy(h.LOCKD, site.path("lockd"))
    arguments = site.command(1)[1:]
    site.command = lambda node: [copy, *arguments]
    site.start(1)
    assert succeed("format", "hold", *at(site, 1))["held"]
    Path(copy).unlink()
    fail(REFUSED, "lockd-restart", "format", "confirm", *at(site, 1))
    assert hold_file(site, 1).exists()
