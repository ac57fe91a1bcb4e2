"""No single server or proxy can make a client give up its lease or its token, and a token can be replaced."""

import shutil

import pytest

import harness as h
from client_drivers import LIBRARIES, SESSIONS, Driver, expect_all, in_parallel, take_all
from http_faults import STEADY, UNKNOWN_PATH, set_token, start_refuser
from lock_api import certify, tls_options

NEW_TOKEN = "another-token-0123456789"
TOO_LONG = 422, b'{"error":"unsupported","message":"the lease is too long"}'


@pytest.mark.parametrize("response", [(404, b"404 page not found"), (422, b'{"error":"Unprocessable"}'), UNKNOWN_PATH,
                                      TOO_LONG])
def test_a_client_asks_the_other_servers_before_it_accepts_a_refusal(response, start_clients, node, web, stack):
    clients = start_clients(LIBRARIES, start_refuser(stack, *response), web.url)
    take_all(clients)
    assert all("renewed_seconds_ago" in node.answer(1, "show", client.name)["holders"][0] for client in clients)


def test_a_server_without_sessions_is_refused_with_the_remedy(start_clients, stack):
    clients = start_clients(LIBRARIES, start_refuser(stack, *UNKNOWN_PATH))
    expect_all(clients, "error unsupported", "take", "exclusive", "a", "forever", "-")
    for client in clients:
        assert "update lockd-web if it is older than version 0.11.0" in client.ask("message"), client.name


def test_a_404_of_a_proxy_is_an_outage(start_clients, stack):
    clients = start_clients(LIBRARIES, start_refuser(stack, 404, b"404 page not found"))
    expect_all(clients, "error unavailable", "take", "exclusive", "a", 0, "-")


def test_a_token_is_refused_only_if_no_server_accepts_it(start_clients, node, web, start_web):
    second = start_web(node)
    clients = start_clients(SESSIONS, web.url, second.url)
    take_all(clients)
    set_token(web, NEW_TOKEN)
    for words, answer in ((("once", "{} job", 0), "true"), (("leader", "e"), "none"), (("barrier", "{}", 1, "v", 60_000), "0 v")):
        for client in clients:
            assert client.ask(*(str(word).format(client.name) for word in words)) == answer, (client.name, words)
            h.wait_until(lambda: words[0] != "once" or "server_changed" in client.ask("events"), "the move is reported")
            client.connect(web.url, second.url)
    set_token(second, NEW_TOKEN)
    expect_all(clients, "error unauthorized", "take", "exclusive", "b", "forever", "-")
    expect_all(clients, "error unauthorized", "leader", "e")


@pytest.mark.timed
def test_a_holder_keeps_its_lock_with_a_new_token(start_clients, start_cluster, start_web):
    web = start_web(start_cluster(1, STEADY))
    clients = start_clients(SESSIONS, web.url)
    take_all(clients)
    set_token(web, NEW_TOKEN)
    expect_all(clients, "ok", "token", NEW_TOKEN)
    in_parallel(Driver.outlive_deadline, clients)
    expect_all(clients, "ok", "release")


@pytest.mark.timed
@pytest.mark.skipif("node" not in LIBRARIES, reason="RINGLOCK_LANGUAGES leaves it out")
def test_node_keeps_its_lock_with_a_renewed_certificate(start_driver, start_cluster, start_web, tmp_path):
    options = tls_options(tmp_path)
    shutil.copy(tmp_path / "ca.pem", tmp_path / "callers.pem")
    web = start_web(start_cluster(1, STEADY), *options[:-1], tmp_path / "callers.pem")
    client = start_driver("node-sessions")
    client.connect(web.url, token="certificate", folder=tmp_path)
    take_all([client])
    certify(tmp_path, "later", "later callers", is_authority=True)
    certify(tmp_path, "client", "carol", "later")
    client.await_renewal()
    web.process.stop()
    # A running server would reload this file, and refuse the client before it has its new certificate.
    shutil.copy(tmp_path / "later.pem", tmp_path / "callers.pem")
    assert client.ask("tls", tmp_path) == "ok"
    web.start()
    client.outlive_deadline()
    assert client.ask("release") == "ok" and client.take("a").isdigit()


@pytest.mark.timed
def test_a_burst_of_calls_with_a_short_wait_is_not_mistaken_for_an_outage(start_driver, node, web, start_proxy):
    clients = [start_driver(name) for name in SESSIONS]
    for client in clients:
        proxy = start_proxy(web)
        proxy.delay_seconds = 0.1
        client.connect(proxy.url, lockspace=client.name)
    expect_all(clients, 2000, "many", "a", 2000, 100)
