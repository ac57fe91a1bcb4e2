"""Who may use the lock API, and with which rights."""

import base64
import json
import os
import signal
import ssl
from pathlib import Path

import pytest

import harness as h
from agent_site import AgentSite, write
from lock_api import ALICE, BOB, TOKENS, Response, add_rule, certify, tls_options
from web_server import WEB, Web

USER = 4242
JSON = {"Content-Type": "application/json"}
DENIED, UNKNOWN = (403, "denied"), (401, "unauthorized")


def refusal_to_start(node, *options):
    ended = h.run(WEB, "--socket", node.socket(1), "--listen", "127.0.0.1:0", "--lock-listen", "127.0.0.1:0", *options)
    assert ended.returncode in (64, 78) and ended.stdout == ""
    return ended.stderr


def test_writing_is_off_until_it_is_configured(node, web):
    with Web(node.socket(1)) as reader:
        for url in (reader.address, web.read_url):
            assert Response(url, "POST", "/v1/locks", {"name": "a"}).raw.status == 405


@pytest.mark.short
def test_the_read_token_does_not_write(node, start_web):
    write(node.path("token"), "the-token-for-reading")
    web = start_web(node, "--token-file", node.path("token"))
    assert web.take("a", headers={"Authorization": "Bearer the-token-for-reading"}).refusal == UNKNOWN
    write(node.path("token"), TOKENS["bob"])
    assert "read-only access" in refusal_to_start(node, "--token-file", node.path("token"), "--callers", web.callers)


def test_certificates(node, start_web, tmp_path):
    def client(name):
        context = ssl.create_default_context(cafile=tmp_path / "ca.pem")
        if name:
            context.load_cert_chain(tmp_path / f"{name}.pem", tmp_path / f"{name}.key")
        return context

    options = tls_options(tmp_path)
    assert "read-only access" in refusal_to_start(node, *options, "--client-ca", tmp_path / "ca.pem")
    certify(tmp_path, "readers", "readers", "ca", is_authority=True)
    certify(tmp_path, "reader", "carol", "readers")
    write(tmp_path / "reader.pem", (tmp_path / "reader.pem").read_text() + (tmp_path / "readers.pem").read_text())
    certify(tmp_path, "stranger", "carol")
    certify(tmp_path, "odd", "not a name", "ca")
    web = start_web(node, *options, "--client-ca", tmp_path / "readers.pem")
    for name in (None, "reader", "stranger", "odd"):
        assert web.take("a", headers=JSON, tls=client(name)).refusal == UNKNOWN, name
    assert web.take("a", headers={"Content-Type": "text/plain"}, tls=client("client")).refusal == DENIED
    web.hold("a", headers=JSON, tls=client("client"))
    web.hold("b", tls=client(None))


def test_what_a_browser_sends_takes_no_lock(web):
    for header in ({"Origin": web.url}, {"Sec-Fetch-Site": "same-origin"}):
        assert web.take("a", headers=ALICE | header).refusal == DENIED
    password = base64.b64encode(f"alice:{TOKENS['alice']}".encode()).decode()
    for header in ({}, {"Authorization": f"Basic {password}"}, {"Authorization": "Bearer "}):
        assert web.take("a", headers=header).refusal == UNKNOWN
    preflight = web.send("OPTIONS", "/v1/locks", headers={"Origin": "http://page.example"})
    assert preflight.raw.getheader("Access-Control-Allow-Origin") is None


def test_rules_apply_to_each_caller_by_name(web, node):
    add_rule(node, "allow caller:alice everything billing/*")
    add_rule(node, "deny everyone everything billing/*")
    assert " caller:alice " in node.lockctl(1, "rules").stdout
    web.hold("billing/a")
    for response in (web.take("billing/b", headers=BOB), web.take("billing/b", "barriers", BOB, parties=1),
                     *(web.send("GET", f"/v1/{path}?name=billing/a", headers=BOB) for path in ("leader", "leader/watch"))):
        assert response.refusal == DENIED and "rule 2" in response.first["message"]


def test_the_daemon_accepts_names_only_from_a_configured_user(node, start_web):
    h.require_root("to run lockd-web as another user")
    node.open_to_users()
    web = start_web(node, user=USER)
    add_rule(node, f"allow user:{USER} everything *")
    refused = web.take("a")
    assert refused.refusal == DENIED and f"allow user:{USER} administer 'caller:*'" in refused.first["message"]
    add_rule(node, f"allow user:{USER} administer caller:alice")
    held = web.hold("a")
    assert web.take("b", headers=BOB).refusal == DENIED
    node.answer(1, "rules", "remove", "2")
    assert web.take("c").refusal == DENIED
    assert [str(one["token"]) for one in node.answer(1, "show", "a")["holders"]] == [held.first["token"]]


def test_a_caller_has_no_more_rights_than_its_agent(start_cluster, start_web):
    site = start_cluster(kind=AgentSite)
    with site.agent():
        web = start_web(site, socket=site.outside)
        assert web.take("a").refusal == DENIED
    for rule in ("allow agent:db7 administer caller:*", "allow caller:alice lock *", "deny agent:db7 lock secret",
                 "allow agent:db7 lock *", "deny caller:bob lock *"):
        add_rule(site, rule)
    with site.agent():
        web.hold("a")
        assert web.take("secret").refusal == DENIED
        assert web.take("b", headers=BOB).refusal == DENIED


def test_a_server_beside_an_agent_accepts_the_clusters_tokens(start_cluster, start_web):
    site = start_cluster(kind=AgentSite)
    add_rule(site, "allow agent:db7 administer caller:*")
    token = site.answer(1, "callers", "add", "billing")["environment"]["RINGLOCK_TOKEN"]
    with site.agent():
        web = start_web(site, socket=site.outside)
        web.hold("a", headers={"Authorization": f"Bearer {token}"})
        assert web.take("b", headers={"Authorization": f"Bearer {token}0"}).refusal == UNKNOWN


def test_tokens_change_without_a_loss(web):
    held = web.hold("a")
    new = {"Authorization": "Bearer the-next-token-of-alice"}
    for text, line in (("\ufeff# new\r\n\r\nalice\tthe-next-token-of-alice # since May", "reloaded"), ("alice", "line 1")):
        write(web.callers, text)
        web.process.send_signal(signal.SIGHUP)
        web.process.await_log(line)
        assert web.renew(held).refusal == UNKNOWN
        assert web.renew(held, headers=new).first["state"] == "held"


def test_changed_files_are_noticed_without_a_signal(node, start_web, tmp_path):
    """Kubernetes replaces the link to a folder, whose files may be older than those in use."""
    def findings():
        return [finding["text"] for finding in json.loads(node.lockctl(1, "--json", "doctor").stdout)["findings"]
                if finding["check"] == "web"]

    def can_read(token):
        return Response(web.read_url, "GET", "/metrics", headers={"Authorization": f"Bearer {token}"}).raw.status == 200

    for version in ("old", "new"):
        (tmp_path / version).mkdir()
        write(tmp_path / version / "token", f"the-{version}-token")
    (tmp_path / "data").symlink_to("old")
    web = start_web(node, "--token-file", tmp_path / "data" / "token")
    (tmp_path / "next").symlink_to("new")
    (tmp_path / "next").replace(tmp_path / "data")
    h.wait_until(lambda: can_read("the-new-token"), "the new token works")
    assert not can_read("the-old-token")

    write(web.callers, "alice")
    assert "line 1" in h.wait_until(findings, "the doctor reports the file")[0]
    web.hold("a")
    write(web.callers, f"bob {TOKENS['bob']}")
    h.wait_until(lambda: not findings(), "the doctor is content")
    assert web.take("b").refusal == UNKNOWN


@pytest.mark.parametrize("text", ["\ufeff{}", "{}\r\n", " {}\t\n", "\n{} \nother"])
def test_the_read_token_is_read_as_it_was_meant(node, start_web, tmp_path, text):
    (tmp_path / "token").write_bytes(text.format("the-token").encode())
    web = start_web(node, "--token-file", tmp_path / "token")
    assert Response(web.read_url, "GET", "/metrics", headers={"Authorization": "Bearer the-token"}).raw.status == 200
    (tmp_path / "token").write_bytes(text.format("the-token").encode("utf-16"))
    assert "UTF-8" in refusal_to_start(node, "--token-file", tmp_path / "token")


def test_a_reader_may_send_its_copy_of_the_token_file_unchanged(node, start_web, tmp_path):
    """Version 0.10.0 took the byte order mark for a part of the token, so such readers worked with it."""
    (tmp_path / "token").write_bytes("\ufeff the-token\n".encode())
    web = start_web(node, "--token-file", tmp_path / "token")
    expected = {"\ufeff the-token": 200, "\ufeff": 401, "\ufeff the-toke": 401, "\ufeff the- token": 401, "the-token\ufeff": 401}
    assert {sent: Response(web.read_url, "GET", "/metrics", headers={"Authorization": f"Bearer {sent}".encode()}).raw.status
            for sent in expected} == expected


@pytest.mark.parametrize("text, mode, advice", [
    (b"alice SECRET\n", 0o600, "16 to 256"), (b"a:b SECRET-0123456789\n", 0o600, "a caller name must"),
    (b"a SECRET-0123456789\nb SECRET-0123456789\n", 0o600, "line 2"), (b"a = SECRET-0123456789\n", 0o600, "a name and a token"),
    ("a SECRET-0123456789\n".encode("utf-16"), 0o600, "UTF-8"), (b"#\ra SECRET-0123456789\r", 0o600, "CR"),
    (b"a SECRET-0123456789\n", 0o644, "chmod")])
def test_a_wrong_file_of_callers_is_explained(node, text, mode, advice):
    path = Path(node.path("callers"))
    path.write_bytes(text)
    os.chmod(path, mode)
    message = refusal_to_start(node, "--callers", path)
    assert advice in message and "SECRET" not in message.replace("LOCKD_MOUNTED_SECRETS", "")
