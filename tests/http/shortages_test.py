"""A client whose runtime runs out of descriptors, threads or memory either recovers or signals the loss."""

import contextlib
import os
import resource
import signal

import pytest

import harness as h
from client_drivers import LIBRARIES, SESSIONS, Driver, expect_all, in_parallel, take_all
from http_faults import STEADY, TIMING

pytestmark = pytest.mark.timed

# The JVM would print a warning to the driver's output for each thread that it cannot start.
SMALL_JVM = {"JAVA_TOOL_OPTIONS": "-Xmx24m -Xlog:disable"}
MEDIUM_LEASE = {"timing": {"lease_ms": 9000}}


def only(*languages):
    return pytest.mark.skipif(not set(languages) <= set(LIBRARIES), reason="RINGLOCK_LANGUAGES leaves it out")


@contextlib.contextmanager
def without_descriptors(clients):
    limits = [resource.prlimit(client.process.pid, resource.RLIMIT_NOFILE) for client in clients]
    for client, (_, hard) in zip(clients, limits):
        resource.prlimit(client.process.pid, resource.RLIMIT_NOFILE, (3, hard))
    yield
    for client, limit in zip(clients, limits):
        resource.prlimit(client.process.pid, resource.RLIMIT_NOFILE, limit)


def test_without_descriptors_a_session_recovers_or_says_why_it_is_lost(start_clients, start_cluster, start_web, start_proxy):
    web = start_web(start_cluster(1, MEDIUM_LEASE))
    proxy = start_proxy(web)
    clients = start_clients(SESSIONS, proxy.url)
    take_all(clients)
    in_parallel(Driver.await_renewal, clients)
    with without_descriptors(clients):
        proxy.break_connections()
        h.wait_until(lambda: all("renewal_failed" in client.ask("events") for client in clients), "all renewals fail")
    in_parallel(Driver.await_renewal, clients)
    with without_descriptors(clients):
        proxy.break_connections()
        expect_all(clients, "ok", "loss")
    for client in clients:
        why = client.ask("why").lower()
        assert why.startswith("unreachable") and ("too many open files" in why or "emfile" in why), client.name
    for client in clients:
        client.ask("release")
        assert client.take(client.name).isdigit()


@pytest.fixture
def thread_limit(tmp_path):
    """A file that keeps the drivers from starting threads while it exists, and their variables."""
    flag = tmp_path / "no-threads"
    return flag, {"LD_PRELOAD": os.path.join(h.BUILD, "tests/http/libno_threads.so"), "NO_THREADS_FLAG": flag, **SMALL_JVM}


@pytest.mark.no_sanitizer("needs a runtime that the preloaded library lacks")
def test_without_new_threads_locks_are_renewed_released_and_signalled(thread_limit, start_clients, start_cluster, start_web):
    flag, variables = thread_limit
    web = start_web(start_cluster(1, STEADY))
    clients = start_clients([name for name in SESSIONS if not name.startswith("go")], web.url, **variables)
    take_all(clients)
    flag.touch()
    in_parallel(Driver.outlive_deadline, clients)
    for client in clients:
        assert client.ask("release") == "ok"
        web.hold(client.name, wait_ms=0)
        assert client.take(f"{client.name} again", wait=5000).isdigit()
        client.send("loss")
    web.process.send_signal(signal.SIGSTOP)
    expect_all(clients, "ok")


@only("node")
@pytest.mark.no_sanitizer("needs a runtime that the preloaded library lacks")
def test_the_event_loop_of_node_renews_until_a_new_thread_runs(thread_limit, start_clients, start_cluster, start_web):
    flag, variables = thread_limit
    [client] = start_clients(["node-sessions"], start_web(start_cluster(1, TIMING)).url, **variables)
    flag.touch()
    take_all([client])
    client.outlive_deadline()
    assert client.ask("has-thread") == "false"
    flag.unlink()
    h.wait_until(lambda: client.ask("has-thread") == "true", "the thread starts")
    assert client.ask("kill-thread") == "ok"
    h.wait_until(lambda: client.ask("has-thread") == "true", "another thread starts")
    assert client.ask("compute", 4000) == "ok" and client.deadline()


@only("java")
def test_java_survives_a_full_heap_and_signals_a_loss_without_memory(start_clients, start_cluster, start_web):
    web = start_web(start_cluster(1, MEDIUM_LEASE))
    clients = start_clients(["java-sessions"], web.url, **SMALL_JVM)
    take_all(clients)
    expect_all(clients, "ok", "fill-heap", 3000)
    in_parallel(Driver.await_renewal, clients)
    expect_all(clients, "ok", "fill-heap-until-loss")
    for client in clients:
        assert client.deadline() == 0 and client.ask("why").startswith("failed java.lang.OutOfMemoryError"), client.name
        client.ask("release")
        assert client.take(client.name).isdigit()


@only("java")
def test_java_signals_a_maximum_hold_with_a_full_heap_and_then_releases_the_lock(start_clients, web):
    [client] = start_clients(["java"], web.url, **SMALL_JVM)
    assert client.ask("max-hold", 2000) == "ok" and client.take("a").isdigit()
    assert client.ask("fill-heap-until-loss") == "ok" and client.ask("why").startswith("max_hold")
    web.hold("a")


@only("java")
def test_java_leaves_no_lock_behind_at_whatever_step_memory_runs_out(start_clients, node, web, seed):
    [client] = start_clients(["java-sessions"], web.url, **SMALL_JVM)
    take_all([client])
    assert int(client.ask("churn", 20, seed)) > 0, "some calls run out of memory"
    h.wait_until(lambda: node.status(1)["locks"] == 1, "only the open lock remains")
    assert client.deadline(), client.ask("why")
    assert client.ask("release") == "ok"
    assert client.ask("shutdown", 60_000) == "ok"
