"""The protocol of docs/reference/http-sessions.md, in plain HTTP. server_test.py has the time-outs."""

import http.client
import json

import pytest

import harness as h
from agent_site import LONG, AgentSite
from lock_api import ALICE, BOB, Session, add_rule, keep, lock, metrics, release

GONE, INVALID, TOO_LARGE, UNSUPPORTED = (410, "gone"), (400, "invalid"), (413, "too_large"), (422, "unsupported")
LONG_SESSIONS = {"timing": {"lease_max_ms": LONG}}
EVERY_REQUEST = [("PUT", ""), ("GET", "/events?after=0"), ("POST", "/operations", {"operations": [release(1)]}),
                 ("PUT", "/locks/2", {"name": "b"}), ("PUT", "/locks/1/keep", {"at_least_ms": 1}), ("DELETE", "/locks/1"),
                 ("DELETE", "")]


@pytest.fixture
def alice(web):
    return Session(web)


@pytest.fixture
def bob(web):
    return Session(web, BOB)


def await_open_calls(web, count):
    h.wait_until(lambda: metrics(web)["http_open_calls"] == count, f"{count} calls are open")


def await_sessions(cluster, web):
    h.wait_until(lambda: cluster.status(1)["holders"] == len(cluster.nodes), "all nodes have the table")
    h.wait_until(lambda: web.send("POST", "/v1/sessions").raw.status == 200, "the cluster supports sessions")


# ---- Sessions ----

@pytest.mark.timed
@pytest.mark.parametrize("limit, default", [(60_000, 15_000), (5000, 5000)])
def test_the_lease_lies_between_that_of_the_node_and_the_limit(start_cluster, start_web, limit, default):
    web = start_web(start_cluster(1, {"timing": {"lease_ms": 3000, "lease_max_ms": limit}}))
    for asked, granted in ((None, default), (1, 3000), (limit, limit)):
        session = Session(web, lease_ms=asked)
        assert session.opened["valid_ms"] <= session.opened["lease_ms"] == granted
        assert 0 < session.insist("PUT").first["valid_ms"] <= granted
    refused = web.send("POST", "/v1/sessions", {"lease_ms": limit + 1})
    assert refused.refusal == UNSUPPORTED and "lease_max_ms" in refused.first["message"]


@pytest.mark.timed
def test_a_silent_session_expires_and_a_renewed_one_does_not(start_cluster, start_web):
    web = start_web(start_cluster(1, {"timing": {"lease_max_ms": 3000}}))
    renewed, silent = Session(web), Session(web)
    assert silent.outcomes(lock(1, "a")) + renewed.outcomes(lock(1, "a")) == ["granted", "waiting"]
    poll = silent.send("GET", "/events")
    h.wait_until(lambda: renewed.insist("PUT").first["last_event"], "the lock is handed over")
    assert renewed.outcomes(lock(1, "a")) == ["granted"]
    assert poll.refusal == silent.send("PUT").refusal == GONE


@pytest.mark.short
def test_closing_releases_everything(web, alice, bob):
    alice.operate(lock(1, "a"), lock(2, "b"), lock(3, "b"))
    poll = alice.send("GET", "/events?after=99")
    await_open_calls(web, 1)
    assert alice.send("DELETE").first == {}
    assert bob.outcomes(lock(1, "a"), lock(2, "b")) == ["granted"] * 2
    assert poll.refusal == GONE
    for request in EVERY_REQUEST:
        assert alice.send(*request).refusal == GONE, request


def test_a_session_needs_its_caller_and_its_secret(web, alice):
    granted = alice.operate(lock(1, "a"))
    secret = alice.opened["secret"]
    wrong = {Session(web).opened["secret"]: GONE, f"{int(secret, 16) ^ 1:032x}": GONE, "0" * 32: GONE,
             "": INVALID, secret[1:]: INVALID, secret + "0": INVALID, secret[:-1] + "g": INVALID}
    for request in EVERY_REQUEST:
        assert alice.at(web, BOB).send(*request).refusal == GONE, request
        for text, refusal in wrong.items():
            assert alice.at(web, {"Ringlock-Secret": text}).send(*request).refusal == refusal, (request, text)
    assert alice.operate(lock(1, "a")) == granted


def test_the_sessions_of_other_programs_are_out_of_reach(web, node):
    held = web.hold("a")
    number = node.answer(1, "show", "a")["holders"][0]["session"]
    for method, path, *body in EVERY_REQUEST:
        assert web.send(method, f"/v1/sessions/{number}{path}", *body,
                        headers=ALICE | {"Ringlock-Secret": "0" * 32}).refusal == GONE
    assert web.release(held)


def test_the_label_is_the_value_of_a_leader(web, node):
    label = "a: é" + "v" * 59
    token = Session(web, label=label).operate(lock(1, "e"))[0]["token"]
    assert web.send("GET", "/v1/leader?name=e").first == {"event": "leader", "value": label, "token": token}
    assert node.lockctl(1, "leader", "e").stdout == label + "\n"
    for wrong in (label + "v", "a\nb"):
        assert web.send("POST", "/v1/sessions", {"label": wrong}).refusal == INVALID


def test_an_administrator_sees_the_address(web, node):
    cases = {(): "", ("192.0.2.1",): "192.0.2.1 via ", ("192.0.2.1, 2001:db8::2 ",): "2001:db8::2 via ",
             ("192.0.2.1", "192.0.2.3"): "192.0.2.3 via ", ("192.0.2.1, unknown",): "", ("192.0.2.1,",): ""}
    for number, (lines, client) in enumerate(cases.items()):
        headers = http.client.HTTPMessage()  # It can repeat a name.
        for name, value in (*ALICE.items(), *(("X-Forwarded-For", line) for line in lines)):
            headers[name] = value
        opened = web.send("POST", "/v1/sessions", {"label": "the report"}, headers).first
        assert web.send("PUT", f"/v1/sessions/{opened['id']}/locks/1", {"name": str(number)},
                        ALICE | {"Ringlock-Secret": opened["secret"]}).first["state"] == "granted"
        shown = node.lockctl(1, "show", str(number)).stdout
        assert all(part in shown for part in ("alice", "the report", f"{client}127.0.0.1")), shown
        assert (" via " in shown) == bool(client), shown


def test_a_revocation_ends_one_session_which_can_still_release(web, node, alice):
    other = Session(web)
    token = alice.operate(lock(1, "a"))[0]["token"]
    other.operate(lock(1, "a"))
    with h.Daemon([h.LOCKCTL, "--socket", node.socket(1), "revoke", "a", "--token", token], node.path("revoke.log")):
        h.wait_until(lambda: alice.send("PUT").refusal == GONE, "the session is revoked")
        assert other.outcomes(lock(1, "a")) == ["waiting"]
        assert alice.outcomes(lock(2, "b"), keep(1, LONG), release(1)) == ["gone", "gone", "released"]
        assert int(other.events()[0]["token"]) > int(token)
    assert other.send("PUT").raw.status == 200


# ---- Operations ----

@pytest.mark.short
def test_a_batch_is_executed_in_order(alice):
    results = alice.operate(lock(1, "a"))
    results += alice.operate(lock(2, "a", "try"), release(1), lock(3, "a", "try"), lock(4, "a"))
    assert int(results[0].pop("token")) < int(results[3].pop("token"))
    assert results == [{"lock": number, "state": state} for number, state in
                       ((1, "granted"), (2, "busy"), (1, "released"), (3, "granted"), (4, "waiting"))]
    assert alice.outcomes(lock(5, "b"), release(5)) == ["released"] * 2, "a result never shows a grant that has ended"


def test_modes_slots_and_lockspaces_are_shared_with_streams(web, alice):
    holds = web.hold("a", mode="shared"), web.hold("s", path="semaphores", slots=2)
    assert alice.outcomes(lock(1, "a", mode="shared"), lock(2, "a", "try"), lock(3, "a", lockspace="other")) == [
        "granted", "busy", "granted"]
    assert alice.outcomes(lock(4, "s", slots=2), lock(5, "s", slots=2)) == ["granted", "waiting"]
    assert alice.outcomes(lock(6, "one", slots=1), lock(7, "one")) == ["granted", "waiting"]
    assert all(map(web.release, holds))
    assert [event["lock"] for event in alice.events()] == [5]


def test_a_repeat_returns_the_present_state(alice, bob):
    granted = alice.operate(lock(1, "a"))
    assert bob.outcomes(lock(1, "a"), lock(2, "a"), lock(1, "a"), lock(3, "a", "try")) == ["waiting"] * 3 + ["busy"]
    assert alice.operate(lock(1, "a")) == granted
    assert alice.outcomes(release(1), release(1), lock(1, "a")) == ["released"] * 3
    assert bob.outcomes(lock(2, "a"), lock(1, "a")) == ["waiting", "granted"]
    assert bob.outcomes(release(2), release(1), lock(3, "a", "try")) == ["released", "released", "busy"]


def test_a_number_cannot_be_reused_with_other_arguments(alice, node):
    granted = alice.operate(lock(1, "a"))
    others = [lock(1, "b"), lock(1, "a", lockspace="other"), lock(1, "a", mode="shared"), lock(1, "a", slots=2),
              lock(1, "a", "try"), lock(1, "a", "once"), lock(1, "a", "notify")]
    assert alice.outcomes(*others) == ["conflict"] * len(others)
    assert alice.send("PUT", "/locks/1", {"name": "b"}).refusal == (409, "conflict")
    assert alice.operate(lock(1, "a")) == granted
    assert node.status(1)["locks"] == 1


def test_a_release_cancels_its_request_in_advance(alice):
    assert alice.outcomes(release(1), lock(1, "a"), lock(2, "a")) == ["released", "released", "granted"]


def test_an_acknowledged_number_is_never_started(alice, node):
    alice.operate(lock(1, "a"), release(1), lock(2, "b"))
    assert alice.outcomes(lock(4, "d"), acknowledged=3) == ["granted"]
    assert alice.outcomes(lock(1, "a"), lock(2, "b"), lock(3, "c")) == ["released", "granted", "released"]
    assert node.status(1)["locks"] == 2


def test_new_numbers_stay_within_the_window(alice):
    assert alice.outcomes(lock(1024, "a"), lock(1025, "b")) == ["granted", "limit"]
    assert alice.outcomes(lock(1026, "b"), acknowledged=2) == ["granted"]


def test_a_job_is_skipped_during_its_minimum_hold(alice, bob):
    assert alice.outcomes(lock(1, "job", "once"), lock(2, "brief", "once"), keep(1, LONG)) == ["granted", "granted", "kept"]
    assert bob.outcomes(lock(1, "brief", "once")) == ["busy"]
    assert alice.outcomes(keep(1, LONG), release(1), release(2)) == ["kept", "released", "released"]
    assert alice.send("DELETE").first == {}
    assert bob.outcomes(lock(2, "job", "once"), lock(3, "brief", "once")) == ["busy", "granted"]


def test_an_invalid_operation_does_not_affect_the_others(alice):
    numbered = [lock(2, ""), lock(2, "a" * 256), lock(2, "a\n"), lock(2, "b", wait_ms=1), lock(2, "b", mode="read"),
                lock(2, "b", slots=0), lock(2, "b", slots=2, mode="shared"), lock(2, "b", "once", mode="shared"),
                lock(2, "b", "once", slots=2), lock(2, "b", notify=1), lock(2, "b", '"\n' * 500), keep(2, 0), {"lock": 2},
                release(2) | {"name": "b"}]
    unnumbered = [None, [], {}, release(0), release("2"), release(1.5), release(2 ** 53)]
    first, *failed, last = alice.operate(lock(1, "a"), *numbered, *unnumbered, lock(3, "b"))
    assert first["state"] == last["state"] == "granted"
    assert [result["lock"] for result in failed] == [2] * len(numbered) + [0] * len(unnumbered)
    assert all(result["error"] == "invalid" and result["message"] for result in failed)
    nested = '{"operations":[{"lock":' + "[" * 16_000 + "]" * 16_000 + "}]}"
    assert alice.send("POST", "/operations", nested).first["results"][0]["error"] == "invalid"


def test_an_oversized_batch_is_refused_as_a_whole(alice, node):
    operations = [lock(number, f"{number:255}", lockspace="s" * 64) for number in range(1, 66)]
    largest = json.dumps({"operations": operations[:64]}).ljust(32_768).encode()
    for body in ({"operations": operations}, largest + b" ", iter([largest, b" "])):
        assert alice.send("POST", "/operations", body).refusal == TOO_LARGE
    assert node.status(1)["locks"] == 0
    assert [result["state"] for result in alice.send("POST", "/operations", largest).first["results"]] == ["granted"] * 64


def test_wrong_paths_get_a_reason(web, alice):
    for number in ("", "0", "-1", "1x", "%ff", str(2 ** 64)):
        assert web.send("PUT", f"/v1/sessions/{number}", headers=alice.headers).refusal == INVALID, number
        assert alice.send("DELETE", f"/locks/{number}").refusal == INVALID, number
    assert alice.send("GET", "/events?after=-1").refusal == INVALID
    assert alice.send("PUT", "/locks/1/renew").refusal == (404, "not_found")
    wrong = alice.send("GET").raw
    assert (wrong.status, wrong.getheader("Allow")) == (405, "PUT, DELETE")


def test_single_operations(web, alice, bob):
    assert alice.send("PUT", "/locks/2000", {"name": "a", "acknowledged": 1999}).first["state"] == "granted"
    assert bob.send("PUT", "/locks/1", {"name": "a"}).first == {"lock": 1, "state": "waiting"}
    repeat = bob.send("PUT", "/locks/1", {"name": "a"})
    await_open_calls(web, 1)
    assert alice.send("DELETE", "/locks/2000").first == {"lock": 2000, "state": "released"}
    assert repeat.first == {"lock": 1, "state": "granted", "token": bob.events()[0]["token"]}
    assert bob.send("PUT", "/locks/1/keep", {"at_least_ms": LONG}).first == {"lock": 1, "state": "kept"}
    assert bob.send("DELETE", "/locks/1").first["state"] == "released"
    assert bob.send("PUT", "/locks/2", {"name": "a", "try": True}).first == {"lock": 2, "state": "busy"}


def test_rules_apply_to_each_operation(node, alice, bob):
    bob.operate(lock(1, "billing/old"))
    add_rule(node, "deny caller:bob everything billing/*")
    assert bob.outcomes(lock(2, "billing/a"), lock(3, "other"), release(1)) == ["denied", "granted", "released"]
    refused = bob.send("PUT", "/locks/4", {"name": "billing/a"})
    assert refused.refusal == (403, "denied") and "rule 1" in refused.first["message"]
    assert alice.outcomes(lock(1, "billing/a")) == ["granted"]


# ---- Events ----

def test_the_latest_event_of_a_lock_stays_until_its_release(web, alice, bob):
    bob.operate(lock(1, "a"), lock(2, "b"))
    alice.operate(lock(1, "a", "notify"), lock(2, "b"), lock(3, "free"))
    assert alice.send("PUT").first["last_event"] == 0
    poll = alice.send("GET", "/events?after=0")
    await_open_calls(web, 1)
    bob.operate(release(1))
    granted = alice.operate(lock(1, "a", "notify"))[0]
    assert poll.first["events"] == alice.events() == [{"number": 1, **granted}]
    bob.operate(release(2), lock(3, "b"), lock(4, "a", "try"))
    assert alice.send("PUT").first["last_event"] == 2
    bob.operate(lock(5, "a"))
    assert alice.events(2) == [{"number": 3, **granted, "wanted": True}]
    assert alice.operate(lock(1, "a", "notify")) == [granted | {"wanted": True}]
    assert [event["number"] for event in alice.events()] == [2, 3]
    alice.operate(release(2))
    assert [event["number"] for event in alice.events()] == [3]
    alice.operate(release(1))
    assert alice.send("PUT").first["last_event"] == 0


def test_a_response_has_at_most_256_events(alice, bob):
    bob.operate(lock(1, "a"))
    for first in range(1, 301, 60):
        alice.operate(*(lock(number, "a", mode="shared") for number in range(first, first + 60)))
    bob.operate(release(1))
    h.wait_until(lambda: alice.send("PUT").first["last_event"] == 300, "all are granted")
    events = alice.events()
    assert len(events) == 256
    assert sorted(event["lock"] for event in events + alice.events(events[-1]["number"])) == list(range(1, 301))


def test_polls_are_limited_but_renewals_and_releases_are_not(node, start_web):
    web = start_web(node, "--max-holders", "5")
    polls = [Session(web).send("GET", "/events") for _ in range(4)]
    await_open_calls(web, 4)
    session = Session(start_web(node)).at(web)
    assert session.send("GET", "/events").refusal == (429, "limit")
    assert session.send("PUT").raw.status == 200
    assert session.outcomes(release(1)) == ["released"]
    for poll in polls:
        poll.close()
    await_open_calls(web, 0)


# ---- Several servers, and failures ----

def test_any_server_serves_a_session_also_beside_an_agent(start_cluster, start_web):
    site = start_cluster(kind=AgentSite)
    webs = [start_web(site, socket=socket) for socket in (site.socket(1), site.socket(2), site.outside)]
    await_sessions(site, webs[0])
    with site.agent():
        assert Session(webs[0]).at(webs[2]).insist("PUT").refusal == (403, "denied")
    for rule in ("allow agent:db7 administer caller:*", "deny agent:db7 lock secret"):
        add_rule(site, rule)
    with site.agent():
        for turn in range(3):
            first = Session(webs[turn])
            second, third = first.at(webs[turn - 1]), first.at(webs[turn - 2])
            assert second.insist("PUT").first["valid_ms"] > 0
            assert third.operate(lock(1, "a"), lock(2, "a")) == first.operate(lock(1, "a"), lock(2, "a"))
            second.operate(release(1))
            assert first.events() == second.events() == third.events() != []
            assert first.at(webs[2]).outcomes(lock(3, "secret")) == ["denied"]
            assert third.insist("DELETE").first == {}


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["crash", "partition"])
def test_holders_and_waiters_outlast_their_node(start_cluster, start_web, fault):
    cluster = start_cluster(3, LONG_SESSIONS, relayed=fault == "partition")
    web, other = start_web(cluster), start_web(cluster, socket=cluster.socket(2))
    await_sessions(cluster, web)
    holder, waiter, last = (Session(server, lease_ms=LONG) for server in (web, web, other))
    granted = holder.operate(lock(1, "a"))
    assert waiter.outcomes(lock(1, "a")) + last.outcomes(lock(1, "a")) == ["waiting"] * 2
    stream = web.hold("of the node")
    if fault == "crash":
        cluster.kill(1)
    else:
        cluster.relay.ask("partition 1 2,3")
    assert stream.next_event() == {"event": "lost"}
    assert holder.send("PUT").refusal == (503, "unavailable")
    assert holder.at(other).insist("PUT").first["valid_ms"] > 0
    h.wait_until(lambda: other.take("of the node").raw.status == 200, "the node's own locks have expired")
    if fault == "crash":
        cluster.start(1)
    else:
        cluster.relay.ask("heal")
    assert holder.operate(lock(1, "a")) == granted
    web.process.kill()
    holder.at(other).operate(release(1))
    assert int(waiter.at(other).events()[0]["token"]) > int(granted[0]["token"])
    assert last.outcomes(lock(1, "a")) == ["waiting"]


@pytest.mark.timed
def test_a_cold_start_ends_sessions_and_skips_no_job(start_cluster, start_web):
    cluster = start_cluster(1, {"timing": {"lease_max_ms": 4000}})
    web = start_web(cluster)
    old = Session(web)
    token = old.operate(lock(1, "job"))[0]["token"]
    cluster.kill(1)
    cluster.spawn(1)
    new, results = Session(web), []
    assert old.insist("PUT").refusal == GONE

    def is_decided():
        assert new.insist("PUT").raw.status == 200
        results.extend(new.operate(lock(len(results) + 1, "job", "once"), acknowledged=len(results)))
        return results[-1]["state"] != "retry"

    h.wait_until(is_decided, "the old leases have expired")
    assert int(results[-1]["token"]) > int(token)
