"""Handshakes, reloads, time-outs, health checks and metrics of lockd-web."""

import contextlib
import os
import re
import shutil
import signal
import ssl
import subprocess
from pathlib import Path

import pytest

import harness as h
from agent_site import AgentSite
from lock_api import ALICE, Response, Session, add_rule, await_queue, certify, connect, lock, metrics, tls_options
from web_server import WEB, Web

HEARTBEATS = ALICE | {"Ringlock-Heartbeats": "1"}


@pytest.fixture
def tls_web(node, start_web, tmp_path):
    certify(tmp_path, "readers", "readers", is_authority=True)
    certify(tmp_path, "reader", "reader", "readers")
    options = tls_options(tmp_path)
    shutil.copy(tmp_path / "ca.pem", tmp_path / "trusted.pem")
    return start_web(node, *options, "--client-ca", tmp_path / "readers.pem")


@pytest.fixture
def client(tmp_path):
    """A function that returns a TLS context with the named certificate."""
    def context_of(name):
        context = ssl.create_default_context(cafile=tmp_path / "trusted.pem")
        context.load_cert_chain(tmp_path / f"{name}.pem", tmp_path / f"{name}.key")
        return context
    return context_of


def client_hello():
    output = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), output, server_hostname="locks").do_handshake()
    return output.read()


def processor_seconds(process):
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def served_certificate(url, context):
    with context.wrap_socket(connect(url), server_hostname="127.0.0.1") as connection:
        return connection.getpeercert()


def reload(web, reader):
    """Returns the metrics after the reload."""
    before = metrics(web, reader)["web_reloads_total"]
    web.process.send_signal(signal.SIGHUP)
    return h.wait_until(lambda: (now := metrics(web, reader))["web_reloads_total"] > before and now, "the reload is over")


def await_readiness(web, reason):
    def matches():
        response = web.send("GET", "/health/ready", headers={})
        return response.raw.status == (503 if reason else 200) and reason in response.first.get("message", "")
    h.wait_until(matches, reason or "the server is ready")
    assert web.send("GET", "/health", headers={}).raw.status == 200


# ---- Time-outs. Each of these generators yields once, so that they all share one wait of 20 s. ----

def unfinished_handshakes_sleep_and_are_closed(web, tls, stack):
    held, hello, stalled = web.hold("bystander", tls=tls), client_hello(), []
    before = processor_seconds(web.process)
    for url in (web.url, web.read_url):
        for sent in (b"", hello[:1], hello[:50], hello, hello + b"\x17\x03"):
            stalled.append(stack.enter_context(connect(url)))
            stalled[-1].sendall(sent)
    yield
    for connection in stalled:
        while connection.recv(4096):
            pass
    assert processor_seconds(web.process) - before < 2, "a busy loop would have run for 15 s"
    assert web.release(held, tls=tls)


def only_waiters_that_ask_get_heartbeats(web, node):
    held = web.hold("a")
    assert web.take("a", headers=HEARTBEATS, wait_ms=0).refusal == (409, "busy")
    plain = web.take("a", mode="shared")
    await_queue(node, "a", 1)
    granted, cancelled = web.take("a", headers=HEARTBEATS, mode="shared"), web.take("a", headers=HEARTBEATS, id="c" * 16)
    arrival = web.take("b", "barriers", HEARTBEATS, parties=2, value="v")
    yield
    for response in (granted, cancelled, arrival):
        assert (response.raw.status, response.first) == (200, {"event": "heartbeat"})
    assert held.raw.readline() == b'{"event":"heartbeat"}\n'
    assert web.send("DELETE", f"/v1/holds/{'c' * 16}").raw.status == 200
    assert [cancelled.next_event()["error"], cancelled.next_event()] == ["gone", None]
    assert web.release(held)
    assert plain.first["event"] == granted.next_event()["event"] == "granted"
    assert web.take("b", "barriers", parties=2).first["values"] == arrival.next_event()["values"]
    assert arrival.next_event() is None


def polls_end_without_an_event(web):
    session = Session(web, HEARTBEATS)
    session.operate(lock(1, "polled"), lock(2, "polled"))
    poll, repeat = session.send("GET", "/events"), session.send("PUT", "/locks/2", {"name": "polled"})
    yield
    assert [poll.first, repeat.first] == [{"events": []}, {"lock": 2, "state": "waiting"}]


@pytest.mark.timed
def test_no_connection_stays_silent_for_long(web, node, tls_web, client, stack):
    checks = [unfinished_handshakes_sleep_and_are_closed(tls_web, client("client"), stack),
              only_waiters_that_ask_get_heartbeats(web, node), polls_end_without_an_event(web)]
    for check in checks:
        next(check)
    for check in reversed(checks):
        next(check, None)


# ---- TLS ----

def test_unfinished_handshakes_keep_nobody_out(node, start_web, tmp_path):
    web = start_web(node, *tls_options(tmp_path), "--max-holders", "10")
    tls, hello = ssl.create_default_context(cafile=tmp_path / "ca.pem"), client_hello()
    held = web.hold("a", tls=tls)
    with contextlib.ExitStack() as crowd:
        for number in range(1200):
            connection = crowd.enter_context(connect(web.url))
            connection.sendall((hello, hello[:9], b"", hello[:-1], b"GET / HTTP/1.1\r\n\r\n")[number % 5])
            if number % 7 == 0:
                connection.close()
        for tls.maximum_version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            assert web.renew(held, tls=tls).first["state"] == "held"
    h.wait_until(lambda: metrics(web, tls)["http_connections"] == 1, "only the holder is left")
    assert web.release(held, tls=tls)


def test_a_renewed_certificate_is_served_on_both_ports(tls_web, client, tmp_path):
    web, reader = tls_web, client("reader")
    held = web.hold("a", tls=reader)
    begun = connect(web.url)
    certify(tmp_path, "server", "renewed", "ca")
    expiry = reload(web, reader)["web_certificate_expiry_timestamp_seconds"]
    for url in (web.url, web.read_url):
        served = served_certificate(url, reader)
        assert served["subject"] == ((("commonName", "renewed"),),)
        assert ssl.cert_time_to_seconds(served["notAfter"]) == expiry
    reader.wrap_socket(begun, server_hostname="127.0.0.1").close()
    assert web.release(held, tls=reader)


def test_a_bad_file_keeps_the_previous_certificates(tls_web, client, tmp_path):
    web, reader = tls_web, client("reader")
    before = served_certificate(web.url, reader)
    certify(tmp_path, "server", "renewed", "ca")
    for name in ("empty", "text"):
        (tmp_path / name).write_text("" if name == "empty" else "no PEM")
    damages = [(name, other) for name in ("server.pem", "server.key", "ca.pem", "readers.pem")
               for other in ("empty", "text", "missing", ".")]
    for name, other in (*damages, ("server.key", "client.key"), ("ca.pem", "readers.pem")):
        saved = (tmp_path / name).rename(tmp_path / "saved")
        (tmp_path / name).symlink_to(other)
        assert reload(web, reader)["web_reload_failed"] == 1, (name, other)
        assert served_certificate(web.url, reader) == served_certificate(web.read_url, reader) == before
        saved.rename(tmp_path / name)
    web.process.await_log("keeping the previous certificates", "server.key")
    assert reload(web, reader)["web_reload_failed"] == 0


def test_a_new_authority_also_applies_to_open_connections(tls_web, client, tmp_path):
    for url, path, authority, name, refusal in ((tls_web.url, "/v1/leader?name=e", "ca", "client", 401),
                                                (tls_web.read_url, "/health/live", "readers", "reader", 403)):
        def status():
            old.connection.request("GET", path)
            response = old.connection.getresponse()
            response.read()
            return response.status

        old = Response(url, "GET", path, headers={}, tls=client(name))
        assert old.raw.read() and status() == 200
        certify(tmp_path, authority, f"new {authority}", is_authority=True)
        certify(tmp_path, name, "dave", authority)
        tls_web.process.send_signal(signal.SIGHUP)
        h.wait_until(lambda: Response(url, "GET", path, headers={}, tls=client(name)).raw.status == 200, "the new CA counts")
        assert status() == refusal


def check_before_reload(*options, **more):
    """Runs the command that the unit runs before it sends the signal."""
    unit = Path(h.ROOT, "debian/ringlock-web.lockd-web.service").read_text()
    (start,), (check, _) = (re.findall(f"^{key}=(.*)", unit, re.M) for key in ("ExecStart", "ExecReload"))
    assert [word for word in check.split() if word != "--check-config"] == start.split()
    return h.run(WEB, *(word for word in check.split()[1:] if not word.startswith("$")), *options, **more)


def test_the_unit_finds_wrong_files_before_a_reload(tls_web, tmp_path):
    options = [*tls_web.command[1:], "--lock-listen", tls_web.address]  # The running server has this port.
    checked = check_before_reload(*options)
    assert (checked.returncode, checked.stdout, checked.stderr) == (0, "", "")
    for path in Path(tls_web.callers), *(tmp_path / name for name in ("server.pem", "server.key", "ca.pem", "readers.pem")):
        content = path.read_bytes()
        path.write_text("wrong\n")
        assert check_before_reload(*options).returncode in (69, 78), path
        path.write_bytes(content)


@pytest.mark.parametrize("option", ["--token-file", "--certificate", "--key", "--client-ca", "--caller-ca"])
def test_a_file_above_one_mebibyte_is_refused(option, tmp_path):
    words = tls_options(tmp_path)
    options = dict(zip(words[::2], words[1::2]))
    (large := tmp_path / "large").write_bytes(b"x" * (2**20 + 1))
    for path in large, "/dev/zero":
        ended = check_before_reload(*(word for pair in (options | {option: path}).items() for word in pair))
        assert ended.returncode == 78 and f"{path} is larger than 1 MiB" in ended.stderr


def test_a_token_of_one_mebibyte_can_come_from_a_pipe():
    assert subprocess.run([WEB, "--check-config", "--token-file", "/dev/stdin"], input=b"x" * 2**20).returncode == 0


@contextlib.contextmanager
def lock_urls(web, *addresses):
    """Starts a second server with the callers of `web`, and room for one holder."""
    listen = [word for address in addresses for word in ("--lock-listen", address)]
    with Web(web.command[2], "--callers", web.callers, "--max-holders", "1", *listen) as server:
        yield [re.fullmatch(r"RINGLOCK_URL=(.*)\n", server.process.stdout.readline())[1] for _ in addresses]


def test_a_server_can_be_dual_stack(namespace, web):
    with lock_urls(web, "[::]:7081"), pytest.raises(ConnectionRefusedError):
        connect("http://127.0.0.1:7081")
    with lock_urls(web, "[::]:7081", "0.0.0.0:7081") as urls:
        assert urls == ["http://[::]:7081", "http://0.0.0.0:7081"]
        six, four = "http://[::1]:7081", "http://127.0.0.1:7081"
        hold = Response(six, "POST", "/v1/locks", {"name": "a"})
        assert hold.first["event"] == "granted"
        assert Response(four, "POST", "/v1/locks", {"name": "b"}).first["error"] == "limit"
        assert Response(four, "DELETE", f"/v1/holds/{hold.first['id']}").first["was_held"]
        assert hold.next_event()["event"] == "released"


def test_all_addresses_share_the_limit_of_connections(web, stack):
    with lock_urls(web, "127.0.0.1:0", "127.0.0.2:0") as urls:
        oldest = stack.enter_context(connect(urls[0]))
        assert Response(urls[0], "GET", "/health").raw.status == 200  # So the server has accepted the oldest one.
        for url in urls * 300:  # The limit is 514.
            stack.enter_context(connect(url))
        assert oldest.recv(1) == b""
        assert [Response(url, "GET", "/health").raw.status for url in urls] == [200, 200]


def test_a_server_with_nothing_to_reload_survives_the_signal(node):
    with Web(node.socket(1)) as web:
        web.process.send_signal(signal.SIGHUP)
        h.wait_until(lambda: web.metric("web_reloads_total") == 1, "the signal is handled")


def test_the_large_body_of_an_unknown_caller_is_not_kept(web):
    """The token becomes valid before the last byte, so the response shows what happened to the others."""
    session, token = Session(web), "the-next-token-of-alice"
    body = b'{"operations":[{"op":"release","lock":1}]}'.ljust(20_000)
    headers = {"Authorization": f"Bearer {token}", "Content-Length": str(len(body))}
    early = session.at(web, headers).send("POST", "/operations", body[:-1])
    for _ in range(10):  # The server reads a part of the body in each pass.
        assert web.send("GET", "/health").raw.status == 200
    Path(web.callers).write_text(f"alice {token}")
    reload(web, None)
    early.connection.send(b" ")
    assert early.refusal == (413, "too_large")
    assert session.at(web, headers).send("POST", "/operations", body).raw.status == 200


# ---- Health and metrics ----

@pytest.mark.timed
def test_a_server_is_ready_only_with_a_daemon_and_a_quorum(start_cluster, start_web):
    site = start_cluster(kind=AgentSite)
    web, beside_agent = start_web(site), start_web(site, socket=site.outside)
    add_rule(site, "deny everyone read *")
    await_readiness(beside_agent, "does not answer")
    with site.agent():
        await_readiness(beside_agent, "")
        site.kill(2, 3)
        await_readiness(web, "no quorum")
        await_readiness(beside_agent, "another server")
        site.start(2)
        await_readiness(beside_agent, "")
        await_readiness(web, "")
        site.pause(1)
        await_readiness(web, "does not answer")
        site.resume(1)
        await_readiness(web, "")


def test_a_witness_is_never_ready(start_cluster, start_web):
    cluster = start_cluster()
    cluster.entry = lambda node, _: h.node_entry(node, cluster.address(node), witness=node == 3)
    cluster.found((1, 2, 3))
    await_readiness(start_web(cluster, socket=cluster.socket(3)), "witness")


def test_metrics_count_by_route_and_never_quote_a_request(web):
    session, held = Session(web), web.hold("a")
    for number in range(3):
        assert session.send("PUT").raw.status == 200
        assert web.send("PUT", f"/v1/sessions/{number}", headers={}).raw.status == 401
        assert web.send(f"M{number}", f"/{number}").raw.status == 404
    h.wait_until(lambda: metrics(web)["http_connections"] == 1, "only the holder is connected")
    found = metrics(web)
    assert {name: count for name, count in found.items() if name.startswith("http_requests") and "503" not in name} == {
        f'http_requests_total{{method="{method}",route="{route}",status="{status}"}}': count
        for method, route, status, count in (("POST", "/v1/sessions", 200, 1), ("POST", "/v1/locks", 200, 1),
                                             ("PUT", "/v1/sessions/{id}", 200, 3), ("PUT", "/v1/sessions/{id}", 401, 3),
                                             ("other", "other", 404, 3))}
    assert [found[name] for name in ("http_open_calls", "http_sessions", "http_renewals_total")] == [1, 1, 3]
    assert web.release(held)


def test_promtool_accepts_the_metrics(tls_web, client):
    h.require_programs("promtool")
    tls_web.hold("a", tls=client("client"))
    text = Response(tls_web.read_url, "GET", "/metrics", tls=client("reader")).raw.read().decode()
    h.call("promtool", "check", "metrics", input=text)
