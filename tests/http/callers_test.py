"""Callers that belong to the cluster: `lockctl callers`, and the servers that follow it (docs/operate/callers.md)."""

import concurrent.futures
import hashlib
import json
import os
import shutil
import signal
import socket
import ssl
import urllib.parse
from pathlib import Path

import pytest

import harness as h
from client_drivers import LIBRARIES
from cluster_api import WEB_USER, Caller, Servers, exported, trusting
from lock_api import LockWeb, add_rule, tls_options

NODES = (1, 2, 3)
SETTINGS = {"socket_mode": "0666", "web_user": str(WEB_USER), "cluster": {"lease_max_ms": 15000}}
COLD = {"socket_mode": "0666", "saved_table": False}

pytestmark = pytest.mark.timed


@pytest.fixture
def start_site(start_cluster, stack):
    def start(count=3, settings=SETTINGS, user=None, **options):
        cluster = start_cluster(count, settings, **options)
        if user:
            h.require_root("the server runs as another user")
            cluster.open_to_users()
        servers = stack.enter_context(Servers(cluster, user))
        for node in cluster.nodes:
            servers.start(node)
        return cluster, servers
    return start


def refusal(cluster, *words, node=1, code=75):
    ended = cluster.lockctl(node, *words)
    assert (ended.returncode, ended.stdout) == (code, ""), ended.stderr
    return ended.stderr


def listed(cluster, node=1):
    return [(token["caller"], token["id"]) for token in cluster.answer(node, "callers")["tokens"]]


def id_of(caller):
    return hashlib.sha256(caller.token.encode()).hexdigest()[:8]


def await_refusal(caller, url):
    h.wait_until(lambda: caller.status(url) == 401, f"{url} refuses the token")


def web_findings(cluster):
    report = json.loads(cluster.lockctl(1, "--json", "doctor").stdout)
    return [finding["text"] for finding in report["findings"] + report.get("hints", []) if finding["check"] == "web"]


def served(url, context, name=None):
    address = urllib.parse.urlsplit(url)
    with socket.create_connection((address.hostname, address.port), h.DEADLINE) as plain:
        with context.wrap_socket(plain, server_hostname=name or address.hostname) as connection:
            return connection.getpeercert()


def is_closed(url):
    address = urllib.parse.urlsplit(url)
    with socket.socket() as probe:
        return probe.connect_ex((address.hostname, address.port)) != 0


def test_one_command_gives_a_token_for_every_server(start_site):
    cluster, servers = start_site(user=WEB_USER)
    assert all(is_closed(servers.url(node)) for node in NODES)
    billing = servers.add("billing", node=2)
    assert billing.urls == [servers.url(node) for node in NODES]
    assert "needs attention" not in billing.remarks
    for url in billing.urls:
        billing.hold(url, url)
    assert "billing" in cluster.lockctl(1, "show", billing.urls[0]).stdout
    assert cluster.answer(1, "rules")["rules"] == []
    assert web_findings(cluster) == []

    for round_number in range(5):
        other = servers.add(f"other-{round_number}", node=NODES[round_number % 3])
        assert other.environment["RINGLOCK_CA"] == billing.environment["RINGLOCK_CA"]
        assert [other.verdict(url) for url in other.urls] == [200] * 3


@pytest.mark.parametrize("language", LIBRARIES)
def test_each_client_needs_only_the_printed_environment(start_site, start_driver, language):
    _, servers = start_site()
    client = start_driver(language, **servers.add("billing").environment)
    assert client.ask("connect", "-", "-", "default", "-") == "ok"
    assert client.take("report").isdigit()
    for node in NODES:
        servers.processes[node].stop(signal.SIGKILL)
        assert client.take(f"during-{node}").isdigit()
        servers.start(node)
        h.wait_until(lambda: not is_closed(servers.url(node)), "the server is back")
    assert client.ask("holders", "report") != "none"


def test_curl_uses_the_authority_as_a_file(start_site, tmp_path):
    h.require_programs("curl")
    cluster, servers = start_site(1)
    assert "has no authority yet" in refusal(cluster, "callers", "authority")
    billing = servers.add("billing")
    (tmp_path / "ca.pem").write_text(cluster.lockctl(1, "callers", "authority").stdout)
    answer = h.call("curl", "-sS", "--noproxy", "*", "--cacert", tmp_path / "ca.pem", "--oauth2-bearer", billing.token,
                    f"{billing.urls[0]}/v1/leader?name=x")
    assert "error" not in json.loads(answer)


def test_a_second_token_replaces_the_first_without_an_outage(start_site):
    cluster, servers = start_site(user=WEB_USER)
    old, new = servers.add("billing"), servers.add("billing", node=3)
    assert "earlier tokens stay valid" in new.remarks
    assert listed(cluster) == [("billing", id_of(old)), ("billing", id_of(new))]
    stream, kept = old.hold(old.urls[0], "old"), new.hold(new.urls[0], "new")
    assert "no token with that id" in refusal(cluster, "callers", "remove", "billing", "12345678")
    assert "no such caller" in refusal(cluster, "callers", "remove", "biling")

    assert cluster.answer(2, "callers", "remove", "billing", id_of(old))["removed"] == [{"caller": "billing", "id": id_of(old)}]
    assert stream.next_event()["error"] == "unauthorized"
    for url in old.urls:
        await_refusal(old, url)
        assert new.verdict(url) == 200
    assert "lockctl callers add" in old.send(old.urls[0], "GET", "/v1/leader?name=x").first["message"]
    assert new.send(new.urls[0], "DELETE", f"/v1/holds/{kept.first['id']}").first["was_held"]

    cluster.answer(1, "callers", "remove", "billing")
    await_refusal(new, new.urls[2])
    assert listed(cluster, 3) == []


def test_a_server_that_has_missed_a_change_never_decides_by_its_old_list(start_site):
    cluster, servers = start_site(settings=COLD)
    removed = servers.add("removed")
    absent = servers.url(3)
    assert removed.verdict(absent) == 200
    cluster.kill(3)
    cluster.await_service([1, 2])
    cluster.answer(1, "callers", "remove", "removed")
    added = servers.add("added")
    assert "Node 3 needs attention: it is absent" in added.remarks
    assert added.status(absent) == 503

    # Node 3 starts alone, with a record that still lists the removed token.
    cluster.kill(1, 2)
    cluster.spawn(3)
    h.wait_until(lambda: cluster.ask(3, "callers"), "node 3 answers")
    assert listed(cluster, 3) == [("removed", id_of(removed))]
    assert cluster.answer(3, "callers")["stale"]
    h.wait_until(lambda: "cannot check" in removed.send(absent, "GET", "/v1/leader?name=x").first["message"], "the copy expires")
    assert "Nothing was changed" in refusal(cluster, "callers", "add", "third", "--wait", "200ms", node=3)

    cluster.spawn(2)
    assert (removed.verdict(absent), added.verdict(absent)) == (401, 200)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_callers_survive_a_restart_of_everything(start_site, how):
    cluster, servers = start_site(settings={})
    billing = servers.add("billing")
    for node in NODES:
        servers.processes[node].end()
        cluster.daemons[node].send_signal(how)
    for node in NODES:
        cluster.daemons[node].wait(h.DEADLINE)
        servers.start(node)
    cluster.start(*NODES)
    assert [billing.verdict(url) for url in billing.urls] == [200] * 3


def test_concurrent_commands_lose_nothing_and_agree_on_the_authority(start_site):
    cluster, servers = start_site()
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        callers = list(pool.map(lambda number: servers.add(f"job-{number}", NODES[number % 3]), range(6)))
    assert len({caller.environment["RINGLOCK_CA"] for caller in callers}) == 1
    assert listed(cluster) == [(f"job-{number}", id_of(caller)) for number, caller in enumerate(callers)]
    assert [caller.verdict(servers.url(2)) for caller in callers] == [200] * 6


def test_a_full_list_is_refused_and_survives_changes_of_the_ring(start_site, tmp_path):
    cluster, servers = start_site(settings=COLD)
    first = servers.add("the-first-one")
    export = cluster.answer(1, "export")
    export["callers"] = [{"name": f"caller-{number:06}", "token_hash": f"{number:032x}"} for number in range(159)]
    (tmp_path / "export.json").write_text(json.dumps(export))
    cluster.answer(1, "restore", tmp_path / "export.json", "--with-tokens")
    assert len(listed(cluster)) == 160
    assert "the list of callers is full" in refusal(cluster, "callers", "add", "one-more")
    cluster.answer(1, "callers", "authority", "add")
    add_rule(cluster, "deny caller:nobody lock x")
    cluster.kill(3)
    cluster.start(3)
    cluster.kill(*NODES)
    cluster.start(*NODES)
    assert len(listed(cluster, 3)) == 160
    assert first.verdict(servers.url(3)) == 200


def test_restore_adds_tokens_only_on_request(start_site, tmp_path):
    cluster, servers = start_site(1)
    old = servers.add("old")
    text = cluster.lockctl(1, "export").stdout
    assert old.token not in text and id_of(old) in text and "PRIVATE" not in text
    (tmp_path / "export.json").write_text(text)
    cluster.answer(1, "callers", "remove", "old")
    new = servers.add("new")

    assert "--with-tokens adds them" in cluster.lockctl(1, "restore", tmp_path / "export.json").stdout
    assert listed(cluster) == [("new", id_of(new))]
    assert f"old ({id_of(old)}) were added" in cluster.lockctl(1, "restore", tmp_path / "export.json", "--with-tokens").stdout
    assert not cluster.answer(1, "restore", tmp_path / "export.json", "--with-tokens")["changed"]
    assert (old.verdict(old.urls[0]), new.verdict(new.urls[0])) == (200, 200)


def test_the_authority_is_replaced_in_two_steps(start_site):
    cluster, servers = start_site()
    billing = servers.add("billing")
    stream = billing.hold(billing.urls[0], "report")
    assert "only one authority" in refusal(cluster, "callers", "authority", "switch")
    both = exported(cluster.lockctl(2, "callers", "authority", "add").stdout)["RINGLOCK_CA"]
    assert exported(cluster.lockctl(3, "callers", "authority", "add").stdout)["RINGLOCK_CA"] == both
    old, new = both.split(",")
    assert old == billing.environment["RINGLOCK_CA"]
    assert served(billing.urls[0], trusting(old))

    assert exported(cluster.lockctl(1, "callers", "authority", "switch").stdout) == {"RINGLOCK_CA": new}
    for url in billing.urls:
        assert served(url, trusting(new)) and served(url, trusting(both))
        with pytest.raises(ssl.SSLCertVerificationError):
            served(url, trusting(old))
    billing.tls = trusting(both)
    assert billing.send(billing.urls[0], "DELETE", f"/v1/holds/{stream.first['id']}").first["was_held"]


def test_the_cluster_sets_the_port_and_the_names(start_cluster, stack):
    with h.own_namespace():
        cluster = start_cluster(1, SETTINGS)
        servers = stack.enter_context(Servers(cluster))
        servers.start(1, listens=False)
        host = cluster.endpoint(1)[0]
        billing = servers.add("billing")
        assert billing.urls == [f"https://{host}:7081"]
        stream = billing.hold(billing.urls[0], "report")
        with pytest.raises(ssl.SSLCertVerificationError):
            served(billing.urls[0], billing.tls, "locks.example.org")

        moved = cluster.answer(1, "callers", "enable", "--port", "8443", "--name", "locks.example.org", "--name", "::1")
        assert moved["urls"] == [f"https://{host}:8443"] and is_closed(billing.urls[0])
        with pytest.raises(Exception, match="IncompleteRead|EOF"):
            stream.raw.read()
        assert served(moved["urls"][0], billing.tls, "locks.example.org")
        assert billing.verdict("https://[::1]:8443") == 200
        assert "without a port" in refusal(cluster, "callers", "enable", "--name", "a.example:1", code=64)

        cluster.answer(1, "callers", "disable")
        assert is_closed(moved["urls"][0])
        assert "The lock API is off" in servers.add("cron").remarks
        with socket.create_server(("0.0.0.0", 8443)):
            assert "cannot listen" in cluster.answer(1, "callers", "enable")["warnings"][0]
            assert "cannot listen" in web_findings(cluster)[0]
        assert billing.verdict(moved["urls"][0]) == 200
        h.wait_until(lambda: not web_findings(cluster), "the doctor is content")


def test_only_the_web_user_gets_a_certificate_and_rules_still_apply(start_site):
    cluster, servers = start_site(1, user=WEB_USER + 1)
    billing = servers.add("billing")
    assert "runs no lockd-web" in billing.remarks and "no lockd-web runs" in web_findings(cluster)[0]
    h.wait_until(lambda: "not the daemon's web_user" in servers.processes[1].log(), "the server says why")
    assert is_closed(servers.url(1))
    other = h.run(shutil.copy(h.LOCKCTL, cluster.folder), "--socket", cluster.socket(1), "callers", "add", "other", user=WEB_USER)
    assert "only root" in other.stderr and listed(cluster) == [("billing", id_of(billing))]

    servers.processes[1].end()
    servers.user = WEB_USER
    servers.start(1)
    assert billing.verdict(servers.url(1)) == 200
    add_rule(cluster, "deny caller:billing lock secret")
    assert billing.send(servers.url(1), "POST", "/v1/locks", {"name": "secret"}).refusal == (403, "denied")
    add_rule(cluster, f"deny user:{WEB_USER} administer caller:*")
    assert billing.send(servers.url(1), "POST", "/v1/locks", {"name": "open"}).refusal == (403, "denied")


def test_the_web_user_may_not_act_for_callers_outside_the_cluster(start_cluster, start_web):
    h.require_root("the server runs as another user")
    cluster = start_cluster(1, SETTINGS)
    cluster.open_to_users()
    web = start_web(cluster, user=WEB_USER)
    billing = Servers(cluster).add("billing")
    assert billing.environment.keys() == {"RINGLOCK_URL", "RINGLOCK_TOKEN"} and billing.urls == [web.url]
    billing.hold(web.url, "report")
    assert web.take("other").refusal == (403, "denied")


def test_a_servers_certificate_is_only_for_a_server(start_site, tmp_path):
    h.require_programs("openssl")
    _, servers = start_site(1)
    billing = servers.add("billing")
    address = urllib.parse.urlsplit(billing.urls[0])
    (tmp_path / "server.pem").write_text(ssl.get_server_certificate((address.hostname, address.port)))
    text = h.call("openssl", "x509", "-in", tmp_path / "server.pem", "-noout", "-purpose")
    assert "SSL server : Yes" in text and "SSL client : No" in text and "SSL server CA : No" in text
    times = served(billing.urls[0], billing.tls)
    assert ssl.cert_time_to_seconds(times["notAfter"]) - ssl.cert_time_to_seconds(times["notBefore"]) == 31 * 86400


def test_a_server_with_its_own_options_accepts_both_kinds_of_token(start_site, stack, tmp_path):
    cluster, servers = start_site()
    servers.processes[3].end()
    own = LockWeb(cluster.folder, cluster.socket(3), *tls_options(tmp_path))
    stack.callback(own.process.end)
    billing = servers.add("billing")
    assert billing.urls == [servers.url(1), servers.url(2)] and own.url in billing.remarks
    billing.tls = ssl.create_default_context(cafile=tmp_path / "ca.pem")
    billing.hold(own.url, "one")
    own.hold("two", tls=billing.tls)


@pytest.mark.parametrize("blanks", [" {}", "{} "])
def test_blanks_around_a_token_are_ignored(start_site, blanks):
    _, servers = start_site(1)
    billing = servers.add("billing")
    billing.token = blanks.format(billing.token)
    assert billing.verdict(billing.urls[0]) == 200


def test_lockctl_explains_that_it_needs_an_agent():
    with h.own_namespace():
        environment = {"PATH": os.environ["PATH"], "RINGLOCK_URL": "https://127.0.0.1:7081"}
        for words in (["run", "job", "--", "true"], ["status"]):
            ended = h.run(h.LOCKCTL, *words, env=environment)
            assert ended.returncode == 69 and "lockctl invite --agent" in ended.stderr, ended.stderr


def test_the_local_cluster_prints_an_environment(tmp_path):
    tool = Path(h.ROOT, "tools", "cluster")
    try:
        demo = Caller(exported(h.call(tool, "up", "3", tmp_path / "c", "--lock-api")))
        assert [demo.verdict(url) for url in demo.urls] == [200] * 3
    finally:
        h.call(tool, "down", tmp_path / "c")
    assert all(map(is_closed, demo.urls))
