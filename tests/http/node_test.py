"""What is particular to the Node.js client: its event loop, its renewal thread and its module formats."""

import json
import os
import shutil
import signal
from pathlib import Path

import pytest

import harness as h
from agent_site import LONG
from client_drivers import MILLISECOND, now_ns
from client_packages import ROOT, SOURCES
from http_faults import MARGIN_MS
from lock_api import TOKENS, tls_options
from retention_site import SPACE, causes, retain

LEASE_MS = 3000
SESSION = {"leaseMs": LEASE_MS}


@pytest.fixture
def short_node(start_cluster):
    return start_cluster(1, {"timing": {"lease_ms": 2000, "lease_max_ms": LEASE_MS}})


@pytest.fixture
def run(installed, tmp_path):
    """A function that runs a scenario of node_scenarios.mjs. A warning fails it too."""
    program = shutil.copy(Path(__file__).with_name("node_scenarios.mjs"), Path(installed("node")[0][1]).parent)

    def run_scenario(name, web, *flags, **options):
        environment = os.environ | {"RINGLOCK_URL": web.url, "RINGLOCK_TOKEN": TOKENS["alice"]}
        ended = h.run("node", *flags, program, name, json.dumps(options), env=environment, cwd=tmp_path)
        assert ended.returncode == 0 and not ended.stderr, ended.stderr
    return run_scenario


@pytest.mark.timed
def test_a_program_that_computes_from_its_first_grant_keeps_the_lock(run, short_node, start_web, tmp_path):
    preload = tmp_path / "preload.cjs"
    preload.write_text('require("assert")(require("worker_threads").isMainThread);')
    run("computeAfterFirstGrant", start_web(short_node), "--require", preload, computeMs=LEASE_MS + 500, **SESSION)


@pytest.mark.timed
def test_one_thread_renews_with_every_kind_of_tls_option(run, start_cluster, start_web, tmp_path):
    lease_ms = 3 * LEASE_MS  # Within the first lease, the thread must start and make a TLS handshake for each session.
    node = start_cluster(1, {"timing": {"lease_ms": 2000, "lease_max_ms": lease_ms}})
    run("tlsOptions", start_web(node, *tls_options(tmp_path)), computeMs=lease_ms, leaseMs=lease_ms)


@pytest.mark.timed
def test_the_event_loop_renews_with_tls_options_that_a_thread_cannot_take(run, start_cluster, start_web, tmp_path):
    lease_ms = 2 * LEASE_MS
    node = start_cluster(1, {"timing": {"lease_ms": 2000, "lease_max_ms": lease_ms}})
    run("tlsOptionsForTheEventLoop", start_web(node, *tls_options(tmp_path)), computeMs=lease_ms, leaseMs=lease_ms)


@pytest.mark.timed
def test_jobs_that_block_each_other_all_run(run, short_node, start_web):
    run("computingJobs", start_web(short_node), computeMs=1800, **SESSION)


def test_a_blocked_event_loop_does_not_count_as_a_silent_server(run, web, start_proxy):
    proxy = start_proxy(web)
    run("computeDuringRequests", proxy, computeMs=1600, **SESSION)
    assert sum(b'"release"' in data for _, data in proxy.requests) == 1


def test_a_burst_with_tls_shares_one_connection(run, node, start_web, tmp_path):
    run("burst", start_web(node, *tls_options(tmp_path)), **SESSION)


def test_a_bad_certificate_is_reported_before_the_outage_time_out(run, node, start_web, tmp_path):
    run("badCertificate", start_web(node, *tls_options(tmp_path)), **SESSION)


def test_many_long_waits_share_a_signal_without_a_warning(run, web):
    run("sharedSignal", web, **SESSION)


def test_a_wrong_argument_fails_only_its_own_call(run, web):
    run("ranges", web, **SESSION)


def test_disposing_of_a_lock_releases_it(run, web):
    run("dispose", web, **SESSION)


@pytest.mark.parametrize("scenario", ["watchAndBarrier", "severalNames", "ranges"])
@pytest.mark.parametrize("in_memory", [True, False], ids=["stand-in", "cluster"])
def test_the_stand_in_behaves_like_a_cluster(run, web, scenario, in_memory):
    run(scenario, web, inMemory=in_memory)


def test_the_stand_in_revokes_one_session_and_breaks_a_barrier(run, web):
    run("standInFailures", web, inMemory=True)


@pytest.mark.timed
@pytest.mark.parametrize("thread", ["first", "replaced"])
def test_a_maximum_hold_ends_although_the_event_loop_is_blocked(thread, start_driver, start_cluster, start_web):
    node = start_cluster(1, {"timing": {"lease_ms": LONG, "lease_margin_ms": MARGIN_MS}})
    client, web = start_driver("node"), start_web(node)
    retain(node)
    client.connect(web.url, lockspace=SPACE)
    assert client.take("other").isdigit() and client.ask("max-hold", 4000) == "ok" and client.take("hung").isdigit()
    if thread == "replaced":
        assert client.ask("kill-thread") == "ok"
        h.wait_until(lambda: client.ask("has-thread") == "true", "a new thread runs")
    deadline = client.deadline()
    client.send("compute", 3_600_000)
    assert causes(node, "hung") == {"hung": "lost"}
    assert now_ns() >= deadline + MARGIN_MS * MILLISECOND
    assert web.take("other", lockspace=SPACE, wait_ms=0).refusal == (409, "busy")


@pytest.mark.timed
def test_a_call_for_several_names_sits_out_an_outage_while_it_waits_for_a_later_one(start_driver, web, start_proxy):
    client, proxy, held = start_driver("node"), start_proxy(web), web.hold("b")
    client.connect(proxy.url)
    proxy.stall_next = b'"name":"b"'
    assert client.ask("background", "take", "all", "a,b", "forever", "exclusive") == "ok"
    h.wait_until(lambda: proxy.stall_next is None, "the client asks for the second name")
    proxy.refuses = True
    proxy.break_connections()
    assert web.take("b", wait_ms=6000).refusal == (409, "timeout")
    proxy.refuses = False
    web.release(held)
    assert client.ask("result").replace(",", "").isdigit()


def test_require_and_import_work_in_one_program(run, web):
    run("commonJs", web, **SESSION)


@pytest.mark.timed
def test_the_event_loop_renews_in_a_process_that_may_not_start_threads(run, short_node, start_web):
    run("withoutThreads", start_web(short_node), "--permission", "--allow-net", "--allow-fs-read=*", "--no-warnings", **SESSION)


def test_the_removed_option_streams_is_refused(run, web):
    run("removedOption", web)


def has_sent(proxy, text):
    return any(text in data for _, data in proxy.requests)


@pytest.mark.timed
def test_an_idle_session_is_closed_and_replaced(start_driver, short_node, start_web, start_proxy):
    client, proxy = start_driver("node", DRIVER_LEASE_MS=LEASE_MS), start_proxy(start_web(short_node))
    client.connect(proxy.url)
    assert client.take("a").isdigit() and client.ask("release") == "ok"
    h.wait_until(lambda: has_sent(proxy, b"DELETE /v1/sessions/"), "the session is closed")
    assert client.take("a").isdigit()


def test_a_refused_batch_fails_its_calls_and_is_released_later(start_driver, web, start_proxy):
    client, proxy, callers = start_driver("node"), start_proxy(web), Path(web.callers)
    client.connect(proxy.url)
    assert client.take("a").isdigit()

    def set_token(token, status):
        callers.write_text(f"alice {token}\n")
        web.process.send_signal(signal.SIGHUP)
        h.wait_until(lambda: web.send("GET", "/v1/leader?name=a").raw.status == status, "the callers are reloaded")

    set_token(TOKENS["bob"], 401)
    assert client.take("b") == "error unauthorized"
    set_token(TOKENS["alice"], 200)
    assert client.ask("many", "c", 1100) == "1100", "the refused number does not block the window"
    assert has_sent(proxy, b'{"op":"release","lock":2}') and client.deadline()


def test_the_root_package_describes_the_same_package():
    root = json.loads((ROOT / "package.json").read_text().replace("liblock/node/", ""))
    package = json.loads((SOURCES / "node/package.json").read_text())
    assert root.pop("private")
    assert root == {key: value for key, value in package.items() if key not in ("type", "prettier", "devDependencies")}
