"""Elections and barriers in sessions, in plain HTTP."""

import json

import pytest

import harness as h
from agent_site import LONG
from lock_api import BOB, Session, add_rule, arrive, campaign, lock, release

LONG_SESSIONS = {"timing": {"lease_max_ms": LONG}}


def outcome(session, number):
    return session.insist("GET", f"/barriers/{number}")


def await_format(cluster, web):
    h.wait_until(lambda: cluster.status(1)["holders"] == len(cluster.nodes), "all nodes have the table")
    h.wait_until(lambda: web.send("POST", "/v1/sessions").raw.status == 200, "the cluster supports sessions")


@pytest.mark.short
def test_observers_see_the_value_of_each_leader(web, node):
    session = Session(web, label="program")
    results = session.outcomes(campaign(1, "a", "one"), campaign(2, "a", "two"), campaign(3, "b", "three"), lock(4, "c"))
    assert results == ["granted", "waiting", "granted", "granted"]
    watch = web.send("GET", "/v1/leader/watch?name=a")
    assert watch.first["value"] == "one"
    assert [web.send("GET", f"/v1/leader?name={name}").first["value"] for name in "abc"] == ["one", "three", "program"]
    session.operate(release(1))
    assert watch.next_event()["value"] == "two"
    assert "caller:alice: two" in json.dumps(node.answer(1, "ls"))


def test_sessions_meet_streams_and_other_programs(web, node):
    session = Session(web)
    outcomes = session.outcomes(arrive(1, "b", 4, "one"), arrive(2, "b", 4, "two"), arrive(3, "b", 5))
    assert outcomes == ["waiting", "waiting", "conflict"]
    stream = web.take("b", "barriers", parties=4, value="stream")
    with h.Daemon([h.LOCKCTL, "--socket", node.socket(1), "barrier", "b", "--parties", "4"], node.path("barrier.log")):
        assert [event["lock"] for event in session.events()] == [1, 2]
    values = stream.first["values"]
    assert sorted(values) == ["", "one", "stream", "two"]
    assert outcome(session, 2).first == {"index": values.index("two"), "values": values}
    session.operate(release(2))
    assert outcome(session, 2).refusal == (409, "conflict")


def test_the_largest_barrier_has_all_its_values(web):
    session, values = Session(web, lease_ms=None), [f"{number:256}" for number in range(4096)]
    for first in range(0, len(values), 32):
        session.operate(*(arrive(i + 1, "n" * 255, len(values), values[i]) for i in range(first, first + 32)), acknowledged=first)
        assert session.insist("PUT").raw.status == 200
    assert outcome(session, 4000).first == {"index": 3999, "values": values}
    assert session.outcomes(arrive(4097, "b", 1), acknowledged=4096) == ["limit"]
    too_many = [arrive(4098, "b", 1), *(release(number + 1) for number in range(32))]
    assert session.send("POST", "/operations", {"operations": too_many}).refusal == (413, "too_large")


def test_rules_apply_and_a_death_breaks_the_barrier(web, node):
    add_rule(node, "deny caller:bob lock secret")
    alice, bob = Session(web), Session(web, BOB)
    assert bob.outcomes(arrive(1, "secret", 1), campaign(2, "secret", "v"), arrive(3, "b", 3)) == ["denied", "denied", "waiting"]
    alice.operate(arrive(1, "b", 3))
    assert bob.send("DELETE").first == {}
    assert outcome(alice, 1).refusal == (409, "broken")


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["crash", "partition", "restart of all"])
def test_leaders_and_arrivals_outlast_their_node(start_cluster, start_web, fault):
    cluster = start_cluster(3, LONG_SESSIONS, relayed=fault == "partition")
    for node in cluster.nodes:
        cluster.configure(node, {"saved_table": cluster.path(f"{node}.table")})
        cluster.stop(node)
        cluster.start(node)
    web, other = start_web(cluster), start_web(cluster, socket=cluster.socket(2))
    await_format(cluster, web)
    session = Session(web, lease_ms=LONG)
    assert session.outcomes(campaign(1, "a", "one"), arrive(2, "b", 2, "early")) == ["granted", "waiting"]
    if fault == "crash":
        cluster.kill(1)
    elif fault == "partition":
        cluster.relay.ask("partition 1 2,3")
    else:
        for node in cluster.nodes:
            cluster.stop(node)
        for node in cluster.nodes:
            cluster.spawn(node)
    session = session.at(other)
    assert session.outcomes(arrive(2, "b", 2, "early"), arrive(3, "b", 2, "late")) == ["granted"] * 2
    assert outcome(session, 2).first == {"index": 0, "values": ["early", "late"]}
    assert h.wait_until(lambda: other.send("GET", "/v1/leader?name=a").first.get("value"), "the leader is known") == "one"
