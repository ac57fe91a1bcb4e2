"""One suite for all clients, and for curl with its streams."""

import concurrent.futures
import contextlib
import signal
import socket

import pytest

import harness as h
from client_drivers import CLIENTS, LIBRARIES, MILLISECOND, SESSIONS, Driver, in_parallel, now_ns, take_all, take_over
from http_faults import FAULTS, LEASE_MS, MARGIN_MS, SESSION_MS, TIMING, WebSite, revoke
from lock_api import await_queue, tls_options


@pytest.fixture(params=CLIENTS)
def client(request, start_driver, web):
    driver = start_driver(request.param)
    driver.connect(web.url)
    return driver


@pytest.fixture
def clients(start_driver):
    """Tests that wait for leases run all clients at once. Each uses the lock with its own name."""
    return [start_driver(name) for name in CLIENTS]


def test_locks_and_waits(client, web, node):
    other = web.hold("a")
    assert client.take("a", wait=0) == "error busy"
    assert client.take("a", wait=50) == "error timeout"
    assert client.ask("cancel", "a") == "true"
    await_queue(node, "a", 0)
    client.send("take", "exclusive", "a", "forever", "-")
    await_queue(node, "a", 1)
    web.release(other)
    assert int(client.read()) > int(other.first["token"])
    assert client.deadline() > now_ns()
    assert web.take("a", mode="shared", wait_ms=0).refusal == (409, "busy")
    assert client.ask("release") == "ok"
    assert client.deadline() == 0

    other = web.hold("a", mode="shared", wait_ms=0)
    assert client.take("a", "shared", 0).isdigit()
    slots = [web.hold("s", path="semaphores", slots=2) for _ in range(2)]
    assert client.take("s", "semaphore", 0, 2) == "error busy"
    web.release(slots[0])
    assert client.take("s", "semaphore", 0, 2).isdigit()

    assert [client.ask("once", "job", 600_000) for _ in range(2)] == ["true", "false"]
    client.connect(web.url, lockspace="other")
    assert client.take("job", wait=0).isdigit()


def test_names_arrive_unchanged_or_are_refused(client, node):
    for name in ("a/../b//", "100% %2F+&name=x?#", 'say "\\n" $(x)', "Zürich 東京 مرحبا 🔒", "x" * 255):
        token = client.take(name, "leader", argument="wert ü")
        assert [str(holder["token"]) for holder in node.answer(1, "show", name)["holders"]] == [token]
        assert client.ask("leader", name) == f"{token} wert ü"
        assert client.ask("release") == "ok"
    for name in ("a\nb", "a\r\nOrigin: x", "x" * 256):
        assert client.take(name) == "error invalid"


def test_a_watch_reports_each_leader(client, web):
    assert client.ask("leader", "e") == "none"
    assert client.ask("watch", "e") == "none"
    first = web.hold("e", path="leader/campaign", value="first")
    assert client.read() == f"{first.first['token']} first"
    web.release(first)
    assert client.read() == "none"
    last = web.hold("e", path="leader/campaign", value="last")
    assert [client.read(), client.read()] == [f"{last.first['token']} last", "ok"]


def test_credentials_and_lists_of_servers(client, node, web, start_web, tmp_path):
    client.connect(web.url, token="wrong")
    assert client.take("a") == "error unauthorized"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        useless = f"http://127.0.0.1:{closed.getsockname()[1]}", start_web(node, socket=node.path("none")).url
        client.connect(*useless)
        assert client.take("a", wait=0) == "error unavailable"
        client.connect(*useless, web.url)
        assert client.take("a", wait=0).isdigit()
    client.connect(start_web(node, *tls_options(tmp_path)).url, token="certificate", folder=tmp_path)
    assert client.take("b").isdigit()
    assert node.answer(1, "show", "b")["holders"][0]["command"].startswith("caller:carol")
    assert client.ask("release") == "ok"


@pytest.mark.parametrize("client", SESSIONS, indirect=True)
def test_a_lost_response_leaves_no_lock_and_skips_no_job(client, web, start_proxy):
    proxy = start_proxy(web)
    client.connect(proxy.url)
    proxy.lose_next = b"secret"
    assert client.take("first").isdigit() and proxy.lose_next is None
    proxy.lose_next = b"granted"
    assert client.take("a").isdigit() and proxy.lose_next is None
    proxy.lose_next = b"released"
    assert client.ask("release") == "ok" and proxy.lose_next is None
    web.hold("a", wait_ms=0)
    for lost in ("granted", "kept"):
        proxy.lose_next = lost.encode()
        assert client.ask("once", f"job {lost}", 600_000) == "true" and proxy.lose_next is None


def start_job_without_response(client, node, proxy):
    assert client.take("first").isdigit()  # This opens the session.
    proxy.delivers.clear()
    client.send("once", "job", 600_000)
    h.wait_until(lambda: node.answer(1, "show", "job")["holders"], "the lock is granted")


@pytest.mark.parametrize("client", SESSIONS, indirect=True)
def test_a_job_is_not_skipped_because_of_the_clients_own_lost_grant(client, node, web, start_web, start_proxy):
    proxy = start_proxy(start_web(node))
    client.connect(proxy.url, web.url)
    start_job_without_response(client, node, proxy)
    proxy.close()
    assert client.read() == "true"
    client.connect(proxy.url, web.url)
    assert client.ask("once", "job", 600_000) == "false", "a server that was never reached has granted nothing"


@pytest.mark.parametrize("client", SESSIONS, indirect=True)
def test_a_job_is_not_skipped_because_of_a_grant_to_the_clients_lost_session(client, node, web, start_proxy):
    proxy = start_proxy(web)
    client.connect(proxy.url)
    start_job_without_response(client, node, proxy)
    revoke(node, "job", "--force")
    proxy.break_connections()
    proxy.delivers.set()
    assert client.read() == "error unavailable"


@pytest.mark.parametrize("client", ["node-sessions"], indirect=True)
def test_node_refuses_a_generator_as_work(client, web):
    assert client.ask("generators", "a").split(",") == ["invalid"] * 8
    web.hold("a", wait_ms=0)


@pytest.mark.timed
def test_waiters_and_watchers_leave_a_frozen_server(start_clients, node, web, start_web):
    second = start_web(node)
    held = second.hold("a")
    waiters, watchers = (start_clients(names, web.url, second.url) for names in (SESSIONS, LIBRARIES))
    for waiter in waiters:
        waiter.send("take", "shared", "a", "forever", "-")
    for watcher in watchers:
        assert watcher.ask("watch", "e") == "none"
    await_queue(node, "a", len(waiters))
    web.process.send_signal(signal.SIGSTOP)
    second.release(held)
    held = second.hold("e", path="leader/campaign", value="last")
    assert all(waiter.read().isdigit() for waiter in waiters)
    assert all(watcher.read().endswith(" last") for watcher in watchers)


def hold_all(clients, url, session_url=None):
    """Returns the tokens, once each client has moved its first deadline."""
    for client in clients:
        client.connect(session_url if session_url and client.name in SESSIONS else url)
    tokens = take_all(clients)
    in_parallel(Driver.await_renewal, clients)
    return tokens


@pytest.mark.timed
@pytest.mark.parametrize("fault", [*FAULTS, "stop web", "break connection", "break silently", "kill client"])
def test_no_grant_comes_before_a_deadline_and_the_margin(fault, clients, start_cluster, start_web, start_proxy, stack):
    site = start_cluster(kind=WebSite).serve(start_web, stack)
    proxies = _, session_proxy = start_proxy(site.web), start_proxy(site.web)
    servers = proxies if fault.startswith("break") else [site.web_hit_by(fault)]
    tokens = hold_all(clients, *(server.url for server in servers))
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool, contextlib.ExitStack() as lasting:
        takeovers = [pool.submit(take_over, site.safe_web, client.name) for client in clients]
        deadlines = [client.deadline() for client in clients]
        if fault == "kill client":
            while clients:
                clients.pop().signal(signal.SIGKILL)
        elif fault.startswith("break"):
            session_proxy.refuses = fault == "break connection"  # A session would go on with new connections.
            for proxy in proxies:
                proxy.break_connections(silently=fault == "break silently")
        else:
            lasting.enter_context(site.fault(fault))
        if clients:
            deadlines = map(max, deadlines, in_parallel(Driver.last_deadline, clients))
        for token, deadline, takeover in zip(tokens, deadlines, takeovers):
            granted, next_token = takeover.result()
            assert granted >= deadline + MARGIN_MS * MILLISECOND and next_token > token
    for proxy in proxies:
        proxy.refuses = False
        proxy.delivers.set()
    for client in clients:
        assert [client.ask("loss"), client.deadline(), client.ask("release")] == ["ok", 0, "error lost"], client.name
        h.wait_until(lambda: client.take(client.name).isdigit(), f"{client.name} works again")


@pytest.mark.timed
def test_a_loss_is_signalled_without_any_message(clients, start_cluster, start_web):
    web = start_web(start_cluster(1, TIMING))
    hold_all(clients, web.url)
    for client in clients:
        client.send("loss")
    web.process.send_signal(signal.SIGSTOP)
    assert [client.read() for client in clients] == ["ok"] * len(clients)


@pytest.mark.timed
def test_a_pause_frees_no_lock_of_a_stream(start_driver, start_cluster, start_web):
    client, web = start_driver("curl"), start_web(start_cluster(1, TIMING), "--caller-timeout", "2")
    hold_all([client], web.url)
    client.signal(signal.SIGSTOP)
    assert web.take(client.name, wait_ms=2 * LEASE_MS).refusal == (409, "timeout")
    client.signal(signal.SIGCONT)
    assert web.take(client.name, wait_ms=100).refusal == (409, "timeout")
    assert client.ask("release") == "ok", "the server confirms that there was no gap"


@pytest.mark.timed
def test_a_grant_after_a_long_wait_is_valid_and_stays_so(clients, start_cluster, start_web):
    cluster = start_cluster(1, TIMING)
    web = start_web(cluster)
    held = web.hold("a")
    for client in clients:
        client.connect(web.url)
        client.send("take", "shared", "a", "forever", "-")
    await_queue(cluster, "a", len(clients))
    assert web.take("a", wait_ms=SESSION_MS).refusal == (409, "timeout")
    last = web.take("a")  # A client that asked again would now be behind this request.
    web.release(held)
    assert all(client.read().isdigit() for client in clients)
    last.close()
    assert web.take("a", wait_ms=SESSION_MS).refusal == (409, "timeout")
    assert all(client.deadline() for client in clients)


@pytest.mark.timed
def test_a_sessions_deadline_counts_from_before_the_open_or_the_renewal(start_driver, start_cluster, start_web, start_proxy):
    lease_ms = 2 * LEASE_MS
    web = start_web(start_cluster(1, {"timing": {"lease_ms": lease_ms, "lease_margin_ms": MARGIN_MS}}))

    def observe(client):
        proxy = start_proxy(web)
        proxy.delay_seconds = 0.3
        client.connect(proxy.url)
        assert client.take(client.name).isdigit()
        for step in (lambda: None, client.await_renewal, lambda: client.take(f"{client.name} again")):
            step()
            deadline = client.deadline()
            sent = max(at for at, data in proxy.requests if data.startswith((b"POST /v1/sessions ", b"PUT /v1/sessions/")))
            assert 0 < deadline <= sent + (lease_ms - MARGIN_MS + 1) * MILLISECOND, client.name
    in_parallel(observe, [start_driver(name) for name in SESSIONS])


@pytest.mark.timed
def test_a_vanished_machine_loses_its_locks(all_installed, networks, start_cluster, start_web, start_driver):
    h.call("ip", "address", "add", f"{networks.address(100)}/24", "dev", "net1")
    networks.add_host(1)
    web = start_web(start_cluster(1, TIMING), "--caller-timeout", "2", host=networks.address(100))
    remote = [start_driver(name, networks.on_host(1)) for name in CLIENTS]
    hold_all(remote, web.url)
    networks.part(1, [1])
    deadlines = in_parallel(Driver.last_deadline, remote)
    for client, deadline in zip(remote, deadlines):
        assert take_over(web, client.name)[0] >= deadline + MARGIN_MS * MILLISECOND


@pytest.mark.parametrize("name", [name for name in SESSIONS if name.startswith(("java", "node"))])
def test_time_in_suspend_counts(name, start_driver, web, tmp_path):
    """These clients read /proc/uptime, which jumps after a suspend. installed_test.py covers Go and Python."""
    h.require_root("to mount a file over /proc/uptime")
    h.require_namespaces("--mount")
    uptime = tmp_path / "uptime"
    uptime.write_text("1000.00 0.00\n")
    client = start_driver(name, ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /proc/uptime && exec "$@"', uptime])
    client.connect(web.url)
    assert client.take("a").isdigit() and client.deadline()
    client.send("loss")
    with uptime.open("r+") as file:
        file.write("9")
    assert [client.read(), client.deadline()] == ["ok", 0]
