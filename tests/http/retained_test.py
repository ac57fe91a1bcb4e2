"""HTTP streams and sessions in a retaining lockspace [safety rule 102]."""

import time

import pytest

import harness as h
from client_drivers import SESSIONS, expect_all, take_all
from http_faults import TIMING
from lock_api import Session, lock, release
from retention_site import SPACE, causes, fate, retain


@pytest.mark.timed
def test_a_caller_that_vanishes_or_stops_renewing_leaves_its_lock(start_cluster, start_web):
    cluster = start_cluster(1)
    retain(cluster)
    web = start_web(cluster)
    web.hold("vanished", lockspace=SPACE).close()
    late = web.hold("late", lockspace=SPACE)
    deadline = time.monotonic() + late.first["valid_ms"] / 1000
    assert Session(web).outcomes(lock(1, "expired", lockspace=SPACE)) == ["granted"]
    h.wait_until(lambda: time.monotonic() > deadline, "the deadline has passed")
    web.release(late)
    assert causes(cluster, "vanished", "late", "expired") == {"vanished": "lost", "late": "lost", "expired": "lost"}
    assert fate(cluster, "vanished")["caller"] == "alice"


@pytest.mark.parametrize("lost", [False, True])
def test_a_release_in_time_frees_the_lock_unless_it_reports_a_loss(node, web, lost):
    retain(node)
    query = "?lost=true" if lost else ""
    stream, session = web.hold("stream", lockspace=SPACE), Session(web)
    names = ("batch", "single", "closed")
    assert session.outcomes(*(lock(number, name, lockspace=SPACE) for number, name in enumerate(names, 1))) == ["granted"] * 3
    assert session.send("DELETE", "?lost=perhaps").refusal == (400, "invalid")
    assert web.send("DELETE", f"/v1/holds/{stream.first['id']}{query}").first["was_held"]
    assert session.outcomes(release(1) | {"lost": lost}) == ["released"]
    assert session.send("DELETE", f"/locks/2{query}").first["state"] == "released"
    assert session.send("DELETE", query).first == {}
    assert set(causes(node, "stream", *names).values()) == {"lost" if lost else "free"}
    assert Session(web).outcomes(lock(1, "batch", "once", lockspace=SPACE)) == ["retry" if lost else "granted"]


@pytest.mark.timed
@pytest.mark.long
def test_our_clients_report_their_losses(start_driver, start_cluster, start_web, start_proxy):
    cluster = start_cluster(1, TIMING)
    retain(cluster)
    web = start_web(cluster)
    clients, proxies = [start_driver(name) for name in SESSIONS], [start_proxy(web) for _ in SESSIONS]
    for client, proxy in zip(clients, proxies):
        client.connect(proxy.url, lockspace=SPACE)
    take_all(clients)
    expect_all(clients, "ok", "release")
    assert causes(cluster, *SESSIONS) == dict.fromkeys(SESSIONS, "free")

    take_all(clients)
    cluster.pause(1)
    for client, proxy in zip(clients, proxies):
        client.last_deadline()
        client.send("release")
        h.wait_until(lambda: any(b'"lost":true' in data for _, data in proxy.requests), f"{client.name} reports its loss")
    cluster.resume(1)
    assert causes(cluster, *SESSIONS) == dict.fromkeys(SESSIONS, "lost")
