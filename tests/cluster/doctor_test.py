"""lockctl doctor, export and restore with real daemons."""

import json
import shutil

import harness as h


def diagnosis(cluster, node):
    """The exit code and the checks that have failed. The clock is that of the machine which runs the tests."""
    ended = cluster.lockctl(node, "--json", "doctor")
    answer = json.loads(ended.stdout)
    assert ended.returncode == ["ok", "warning", "critical"].index(answer["severity"])
    return ended.returncode, {finding["check"] for finding in answer["findings"]} - {"clock", "links", "disk"}


def test_the_doctor_follows_a_cluster_that_falls_apart(cluster):
    h.wait_until(lambda: not diagnosis(cluster, 1)[1], "all is well")
    cluster.stop(3)
    shutil.rmtree(cluster.state(3))
    cluster.init(3, "--join")
    cluster.start(3)
    h.wait_until(lambda: diagnosis(cluster, 1) == (1, {"votes"}), "a vote is missing")
    assert "lockctl members replace 3" in cluster.lockctl(1, "doctor").stdout
    assert "No voting node can fail" in cluster.answer(1, "members", "set-votes", "1", "1")["text"]
    cluster.kill(2)
    h.wait_until(lambda: diagnosis(cluster, 1) == (2, {"quorum", "members", "votes"}), "the majority is lost")
    cluster.kill(1)
    assert diagnosis(cluster, 1) == (2, {"daemon"})


def test_the_doctor_and_the_log_name_the_lease_that_distant_nodes_need(start_cluster):
    cluster = start_cluster(3, relayed=True, settings={"timing": {"token_timeout_ms": 300, "lease_ms": 2000}})
    cluster.relay.ask("set * * delay_ms=48")
    h.wait_until(lambda: "set lease_ms = 2500 " in cluster.lockctl(1, "doctor").stdout, "the doctor names the lease")
    assert "set lease_ms = " in cluster.log(1)
    cluster.relay.ask("reset")
    h.wait_until(lambda: "distance" not in diagnosis(cluster, 1)[1], "the warning is gone")


def test_the_status_counts_the_votes_of_a_cluster_that_is_not_founded_yet(start_cluster):
    cluster = start_cluster(0)
    for node in (1, 2):
        cluster.write(node, (1, 2, 3))
        cluster.init(node, "--fresh")
        cluster.spawn(node)
    h.wait_until(lambda: (cluster.ask(1, "status") or {}).get("votes") == 2, "two votes are here")


def test_settings_outlive_their_cluster(cluster, start_cluster, tmp_path):
    changes = [("rules", "add", "deny", "agent:web3", "lock", "billing/*"), ("members", "set-sessions", "1000"),
               ("members", "set-name", "1", "db1"), ("members", "set-name", "3", "db3")]
    for change in changes:
        assert [cluster.answer(1, *change)["changed"] for _ in range(2)] == [True, False], change
    rules = cluster.answer(1, "rules")["rules"]
    assert len(rules) == 1

    cluster.kill(1, 2, 3)
    cluster.start(1)  # It has neither a majority nor a lock table.
    file = tmp_path / "export"
    file.write_text(cluster.lockctl(1, "export").stdout)

    new = start_cluster(1)
    refused = new.lockctl(1, "restore", file)
    assert refused.returncode == 78 and "--other-cluster" in refused.stderr
    assert new.answer(1, "rules")["rules"] == []
    first, second = (new.answer(1, "restore", file, "--other-cluster") for _ in range(2))
    assert (first["changed"], second["changed"]) == (True, False)
    assert "Node 3 (db3) is not a member" in first["text"]
    assert new.answer(1, "rules")["rules"] == rules
    assert new.status(1)["name"] == "db1"
    assert new.counter(1, "sessions_per_user_max") == 1000

    file.write_text(new.lockctl(1, "export").stdout)
    new.answer(1, "rules", "remove", "1")
    assert new.answer(1, "restore", file)["changed"]
    file.write_text("{}")
    assert new.lockctl(1, "restore", file).returncode == 78
    assert new.answer(1, "rules")["rules"] == rules
