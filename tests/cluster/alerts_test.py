"""Requested changes raise no alert, and faults do. promtool applies the shipped rules to the metrics of real daemons."""

import json
import os
from collections.abc import Callable

import pytest

import harness as h
from admin_site import AdminSite
from web_server import Web

pytestmark = pytest.mark.timed

RULES = os.path.join(h.ROOT, "lockd", "web", "monitoring", "alerts.yml")
Samples = dict[str, float]


def scrape(site: AdminSite, node: int) -> Samples:
    """A new lockd-web has no cached answers."""
    with Web(site.socket(node)) as web:
        lines = [line.rsplit(" ", 1) for line in web.get("metrics")[1].splitlines() if not line.startswith("#")]
    return {series: float(value) for series, value in lines}


def check_alerts(site: AdminSite, before: Samples, after: Samples, expected: list[str]) -> None:
    """Replays the growth of the counters within one minute. Alerts that are only pending count too."""
    series = [{"series": name, "values": f"{before.get(name, 0)}x15 {value}x5"}
              for name, value in after.items() if "_total" in name and "ring_packets" not in name]
    query = {"expr": 'count by (alertname) (ALERTS{alertname!="RinglockRingChangesPersist"})', "eval_time": "17m",
             "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in expected]}
    with open(site.path("replay.yml"), "w", encoding="utf-8") as file:
        json.dump({"rule_files": [RULES], "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [query]}]},
                  file)
    ended = h.run("promtool", "test", "rules", site.path("replay.yml"))
    assert ended.returncode == 0, ended.stdout + ended.stderr


def restart(site: AdminSite, node: int, stop: Callable[[int], object]) -> None:
    stop(node)
    h.wait_until(lambda: site.status(2)["votes"] == 2, f"node {node} has left")
    site.start(node)
    site.await_votes(3)


def test_only_faults_raise_alerts(admin_site: Callable[..., AdminSite]) -> None:
    h.require_programs("promtool")
    site = admin_site(3)
    site.add_agent("db7")
    before = scrape(site, 2)
    with Web(site.socket(2)) as web:
        h.wait_until(lambda: web.api("events")["events"], "lockd-web is watching")
        for number in range(7):
            site.answer(1, "rules", "add", "deny", "everyone", "read", f"secret{number}/*")
        site.answer(1, "agents", "ban", "db7")
        site.answer(1, "keys", "--rotate")
        site.add_node(4)
        site.answer(1, "members", "remove", "4")
        site.stop(4)
        for node in (3, 1):
            restart(site, node, site.stop)
        h.wait_until(lambda: site.status(2)["counters"]["agents_refused"], "the banned agent has tried again")
        after = scrape(site, 2)
        assert after["ringlock_ring_changes_total"] - before["ringlock_ring_changes_total"] > 12
        assert after["ringlock_agents_refused_total"] == after["ringlock_agents_refused_banned_total"]
        check_alerts(site, before, after, [])

        # An overloaded machine can cause a real fault at any time.
        faults = after["ringlock_ring_unplanned_changes_total"] - before["ringlock_ring_unplanned_changes_total"]
        print(f"{faults} of the ring changes were unplanned")
        assert faults or [event for event in web.api("events")["events"] if event["trouble"]] == []

        for node in 3 * (1, 3):
            restart(site, node, site.kill)
            if site.status(2)["counters"]["ring_changes_unplanned"] > after["ringlock_ring_unplanned_changes_total"] + 6:
                break
        check_alerts(site, after, scrape(site, 2), ["RinglockRingUnstable"])
        assert any(event["trouble"] and "left the ring" in event["text"] for event in web.api("events")["events"])


def test_a_state_directory_that_cannot_be_written(start_cluster: Callable[..., h.Cluster]) -> None:
    cluster = start_cluster(1)
    with Web(cluster.socket(1)) as web:
        assert (web.metric("disk_writable"), web.metric("disk_probe_failures_total")) == (1, 0)
        os.rename(cluster.state(1), cluster.path("moved"))
        h.wait_until(lambda: web.metric("disk_writable") == 0, "a test write has failed")
        assert web.metric("disk_probe_failures_total") > 0
