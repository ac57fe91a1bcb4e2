"""Candidates and barrier participants share their client's session."""

import http.client
import http.server
import os
import signal
import subprocess
import threading

import pytest

import harness as h
from client_drivers import LIBRARIES, RELEASED, RELEASED_STREAMS, SESSIONS, Driver, expect_all, in_parallel, take_all
from driver_slots import Slot, released_server
from http_faults import STEADY, revoke
from lock_api import Response, await_queue

CONNECTIONS_MAX = 5
ENVOY_LIMIT_SECONDS = 15

each_client = pytest.mark.parametrize("name", SESSIONS)


def await_arrivals(cluster, name, count):
    def arrived():
        barriers = cluster.answer(1, "ls", "--barriers")["barriers"]
        return sum(one["entering"]["arrived"] for one in barriers if one["name"] == name and one["entering"])
    h.wait_until(lambda: arrived() == count, f"{count} have arrived at {name}")


def begin_barrier(client, cluster, name, parties=2, wait="forever"):
    """The client arrives first, with the value "first". Its command "result" gives the outcome."""
    assert client.ask("background", "barrier", name, parties, "first", wait) == "ok"
    await_arrivals(cluster, name, 1)


def complete_barrier(client, web, name):
    """A stream arrives as the second of two parties, and both pass."""
    values = web.take(name, "barriers", parties=2, value="second").first["values"]
    assert sorted(values) == ["first", "second"]
    assert client.ask("result") == f"{values.index('first')} {','.join(values)}"


def count_requests(proxy, text):
    return sum(data.count(text) for _, data in proxy.requests)


# ---- One session ----

@each_client
def test_200_candidacies_need_a_handful_of_connections(name, start_clients, node, web, start_proxy):
    proxy = start_proxy(web)
    [holder], [client] = start_clients([name], web.url), start_clients([name], proxy.url)
    assert holder.ask("many", "shard", 200) == "200"
    for shard in range(200):
        assert client.ask("begin", "leader", f"shard{shard}") == "ok"
    for shard in (0, 199):
        await_queue(node, f"shard{shard}", 1)
    assert holder.ask("many-release") == "200"
    assert client.ask("outcomes") == ",".join(["ok"] * 200)
    assert holder.ask("leader", "shard199").endswith(" me")
    assert count_requests(proxy, b"POST /v1/sessions ") == 1
    assert proxy.accepted <= 2 * CONNECTIONS_MAX  # A slow response makes a client replace its connection.


@each_client
def test_one_client_can_be_all_parties_of_a_barrier(name, start_clients, web, start_proxy):
    proxy = start_proxy(web)
    [client] = start_clients([name], proxy.url)
    for _ in range(100):
        assert client.ask("begin", "barrier", "b") == "ok"
    assert client.ask("outcomes") == ",".join(["ok"] * 100)
    assert proxy.accepted <= 2 * CONNECTIONS_MAX
    h.wait_until(lambda: count_requests(proxy, b'"release"') >= 100, "the arrivals are released")


@each_client
def test_a_value_may_have_any_text_of_up_to_256_bytes(name, start_clients, node, web):
    [client] = start_clients([name], web.url)
    value = '"\\ü' + "\x01" * 252
    other = web.take("b", "barriers", parties=2, value="other")
    await_arrivals(node, "b", 1)
    assert client.ask("barrier", "b", 2, value + "x", "forever") == "error invalid"
    assert client.ask("barrier", "b", 3, value, "forever") == "error conflict"
    assert value in client.ask("barrier", "b", 2, value, "forever")
    assert value in other.first["values"]


@pytest.mark.timed
def test_candidates_and_participants_outlast_each_server_and_a_daemon(start_cluster, start_web, start_driver):
    cluster = start_cluster(3, STEADY)
    # On the cluster's own address, nobody else takes the port of a server that is down.
    webs = [start_web(cluster, socket=cluster.socket(node), host=cluster.endpoint(1)[0]) for node in cluster.nodes]
    urls = ",".join(web.url for web in webs)
    drivers = {language: start_driver(language) for language in LIBRARIES}
    leaders, candidates, parties = ({language: Slot(driver, role, urls) for language, driver in drivers.items()}
                                    for role in ("leader", "candidate", "party"))
    tokens = {}
    for language in LIBRARIES:
        tokens[language] = leaders[language].hold(language, "leader", argument="first")
        candidates[language].do("background", "take", "leader", language, "forever", "second")
        await_queue(cluster, language, 1)
        begin_barrier(parties[language], cluster, language)

    def check_leaders():
        for language, party in parties.items():
            assert party.take(f"{language} probe").isdigit() and party.ask("release") == "ok"
            assert party.ask("leader", language) == f"{tokens[language]} first"

    for web in webs:
        web.process.stop(signal.SIGKILL)
        check_leaders()
        web.start()
    cluster.stop(1)
    check_leaders()
    cluster.start(1)
    for language in LIBRARIES:
        await_queue(cluster, language, 1)
        assert leaders[language].is_valid()
        leaders[language].do("release")
        assert int(candidates[language].ask("result")) > tokens[language]
        complete_barrier(parties[language], webs[1], language)


class LimitingProxy(http.server.BaseHTTPRequestHandler):
    """Like Envoy with its default route, it gives up on a response that is unfinished after a fixed time."""

    protocol_version = "HTTP/1.1"

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        upstream = http.client.HTTPConnection(self.server.target, timeout=ENVOY_LIMIT_SECONDS)
        try:
            upstream.request(self.command, self.path, body, dict(self.headers))
            response = upstream.getresponse()
            status, body = response.status, response.read()  # The first heartbeat would come after the limit.
        except TimeoutError:
            self.server.cut.append(self.path)
            status, body = 504, b"{}"
        finally:
            upstream.close()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass

    do_GET = do_POST = do_PUT = do_DELETE = forward


@pytest.mark.timed
def test_a_barrier_outlasts_a_proxy_that_limits_each_response(start_clients, start_cluster, start_web, stack):
    cluster = start_cluster(1, STEADY)
    web = start_web(cluster)
    proxy = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), LimitingProxy))
    proxy.target, proxy.cut, url = web.address, [], f"http://127.0.0.1:{proxy.server_port}"
    proxy.handle_error = lambda *_: None  # The clients close connections on which they poll.
    threading.Thread(target=proxy.serve_forever, args=[0.05]).start()
    stack.callback(proxy.shutdown)
    clients = start_clients(LIBRARIES, url)
    for client in clients:
        begin_barrier(client, cluster, client.name)
    assert Response(url, "POST", "/v1/barriers", {"name": "stream", "parties": 2}).raw.status == 504
    for client in clients:
        complete_barrier(client, web, client.name)
    assert proxy.cut == ["/v1/barriers"]


# ---- Leaving a barrier ----

@each_client
def test_a_wait_limit_withdraws_and_a_cancellation_breaks_the_barrier(name, start_clients, node, web):
    [client] = start_clients([name], web.url)
    other = web.take("b", "barriers", parties=100)
    await_arrivals(node, "b", 1)
    assert client.ask("barrier", "b", 100, "impatient", 50) == "error timeout"
    await_arrivals(node, "b", 1)
    assert client.ask("begin", "barrier", "b") == "ok"
    await_arrivals(node, "b", 2)
    assert [client.ask("shutdown", 60_000), client.ask("outcomes")] == ["ok", "closed"]
    if name == "python-sessions":  # It withdraws in this case too, as it does with a daemon.
        await_arrivals(node, "b", 1)
        return
    assert other.refusal == (409, "broken")


@each_client
def test_a_participant_learns_that_the_barrier_is_broken(name, start_clients, node, web):
    [client] = start_clients([name], web.url)
    begin_barrier(client, node, "b", parties=3)
    other = web.take("b", "barriers", parties=3)
    await_arrivals(node, "b", 2)
    other.close()
    assert client.ask("result") == "error broken"


@pytest.mark.timed
@each_client
def test_a_participant_passes_if_its_withdrawal_is_too_late(name, start_clients, node, web, start_proxy):
    proxy = start_proxy(web)
    [client] = start_clients([name], proxy.url)
    proxy.stall_next = b"/events"
    begin_barrier(client, node, "b", wait=2000)
    h.wait_until(lambda: proxy.stall_next is None, "the client's poll is lost")
    complete_barrier(client, web, "b")
    assert count_requests(proxy, b'"withdraw"')


@each_client
@pytest.mark.parametrize("lost", [b'"results"', b'"values"'], ids=["result", "outcome"])
def test_a_lost_response_is_fetched_again_and_the_arrival_counts_once(name, lost, start_clients, node, web, start_proxy):
    proxy = start_proxy(web)
    [client] = start_clients([name], proxy.url, web.url)
    proxy.lose_next = lost
    begin_barrier(client, node, "b")
    complete_barrier(client, web, "b")
    assert proxy.lose_next is None
    await_arrivals(node, "b", 0)


# ---- Revocation ----

@pytest.mark.timed
@each_client
@pytest.mark.parametrize("place", ["stand-in", "cluster"])
def test_revoking_a_leader_ends_its_whole_session(name, place, start_driver, start_cluster, start_web):
    cluster = start_cluster(1, {"timing": {"lease_max_ms": 4000}}) if place == "cluster" else None
    url, driver = start_web(cluster).url if cluster else place, start_driver(name)
    client, other = Slot(driver, "client", url), Slot(driver, "other", url)
    client.hold("e", "leader", argument="me")
    client.hold("own")
    for slot in (client, other):
        slot.do("background", "barrier", "b", 3, "-", "forever")
    if cluster:
        await_arrivals(cluster, "b", 2)
        revoke(cluster, "e", "--force")
    else:
        # A stand-in cannot list its participants, so this gives the two calls time to arrive.
        assert other.take("own", wait=500) == "error timeout"
        assert other.ask("lose", "e") == "true"
    assert [client.ask("loss"), client.reason()] == ["ok", "revoked"]
    assert [client.ask("result"), other.ask("result")] == ["error unavailable", "error broken"]
    client.ask("release")
    assert other.hold("own") and client.ask("barrier", "b", 1, "again", "forever") == "0 again"


# ---- Other releases ----

def test_released_programs_see_the_value_of_a_leader(start_clients, node, web, start_web, tmp_path):
    old_web, lockctl = start_web(node, build=released_server(tmp_path)), h.released_file(h.LAST_RELEASE, "lockctl")
    observers = start_clients(RELEASED, web.url)
    for client in start_clients(SESSIONS, web.url, DRIVER_LABEL="the label"):
        own, token = client.take(f"{client.name} lock"), client.take(client.name, "leader", argument="wert ü")
        assert h.call(lockctl, "--socket", node.socket(1), "leader", client.name).strip() == "wert ü"
        assert old_web.send("GET", f"/v1/leader?name={client.name}").first["value"] == "wert ü"
        expect_all(observers, f"{token} wert ü", "leader", client.name)
        assert client.ask("holders", f"{client.name} lock") == f"{own} exclusive the label"


@pytest.mark.timed
@pytest.mark.parametrize("released", ["clients", "server", "server and daemon"])
def test_locks_elections_and_barriers_work_with_the_last_release(released, start_cluster, start_web, start_clients, tmp_path):
    cluster = start_cluster(0, STEADY)
    if "daemon" in released:
        cluster.versions[1] = h.released(h.LAST_RELEASE)
    cluster.found([1])
    web = start_web(cluster, build=released_server(tmp_path) if "server" in released else h.BUILD)
    h.wait_until(lambda: web.send("POST", "/v1/sessions", {}).raw.status == 200, "the cluster grants sessions")
    clients = start_clients(RELEASED + RELEASED_STREAMS if released == "clients" else LIBRARIES, web.url)
    take_all(clients)
    in_parallel(Driver.await_renewal, clients)
    expect_all(clients, "ok", "release")
    for client in clients:
        name = client.name
        assert [client.ask("once", f"{name} job", 600_000) for _ in range(2)] == ["true", "false"]
        token = client.take(name, "leader", argument="first")
        assert [client.ask("leader", name), client.ask("holders", name)] == [f"{token} first", f"{token} exclusive first"]
        assert client.take(name, "leader", 0, "second") == "error busy"
        assert client.ask("release") == "ok"
        assert client.ask("barrier", name, 2, "impatient", 50) == "error timeout"
        begin_barrier(client, cluster, name)
        complete_barrier(client, web, name)


@pytest.mark.timed
@each_client
def test_an_outdated_server_refuses_elections_and_barriers_with_the_remedy(name, start_driver, stack, tmp_path):
    command = [h.released_file(h.OUTDATED_RELEASE, "lockd"), "--dev", "--http", "127.0.0.1:0"]
    daemon = stack.enter_context(h.Daemon(command, tmp_path / "log", stdout=subprocess.PIPE, text=True,
                                          env=os.environ | {"TMPDIR": str(tmp_path)}))
    variables = dict(daemon.stdout.readline().strip().split("=") for _ in range(3))
    client = start_driver(name)
    client.connect(variables["RINGLOCK_URL"], token=variables["RINGLOCK_TOKEN"])
    for words in (("take", "leader", "e", "forever", "me"), ("barrier", "b", 1, "v", "forever")):
        assert client.ask(*words) == "error unsupported"
        assert "update lockd-web if it is older than version 0.11.0" in client.ask("message")


@each_client
def test_a_barrier_fails_if_the_cluster_refuses_the_lease(name, start_cluster, start_web, start_clients):
    [client] = start_clients([name], start_web(start_cluster(1)).url, DRIVER_LEASE_MS=600_000)
    assert client.ask("barrier", "b", 1, "v", "forever") == "error unsupported" and "lease_max_ms" in client.ask("message")
