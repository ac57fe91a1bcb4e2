"""With their default settings, the clients keep their locks through everyday events, directly and behind nginx and HAProxy."""

import concurrent.futures
import signal
import time

import pytest

import harness as h
from agent_site import NODES
from client_drivers import (LIBRARIES, MILLISECOND, RELEASED_STREAMS, Driver, expect_all, in_parallel, now_ns, take_all,
                            take_over)
from http_faults import STEADY
from load_balancers import BALANCERS, CLIENT_HOST, PORT, STREAM_PORT, BalancedSite
from lock_api import Response, await_queue

pytestmark = pytest.mark.timed

ROUTES = ("direct", *BALANCERS)
DEFAULT_MARGIN_MS = 200


@pytest.fixture
def released_installed(installed):
    """npm needs the machine's own network, so this precedes the site."""
    for name in RELEASED_STREAMS:
        installed(name.partition("-")[0], h.LAST_RELEASE)


@pytest.fixture
def site(request, all_installed, networks, start_cluster):
    return start_cluster(networks, kind=BalancedSite, **getattr(request, "param", {}))


@pytest.fixture
def start_routed(site, start_clients):
    """A function that starts each of these clients on each route."""
    def start(names=LIBRARIES, routes=ROUTES, port=PORT):
        clients = []
        for route in routes:
            for client in start_clients(names, *site.urls(route, port), prefix=site.network.on_host(CLIENT_HOST)):
                client.name += f"-{route}"
                clients.append(client)
        return clients
    return start


with_streams = pytest.mark.parametrize("site", [{"settings": STEADY}], ids=["steady"], indirect=True)


class Events:
    """Each method lets one event happen, and returns when it is over."""

    def __init__(self, site, clients):
        self.site, self.clients = site, clients

    def round_robin(self):
        for _ in NODES:
            in_parallel(Driver.await_renewal, self.clients)

    def restart_nodes(self):
        for node in NODES:
            self.site.stop(node)
            self.site.start(node)
            self.site.await_ready(node)

    def restart_servers(self):
        for node, web in self.site.webs.items():
            web.process.stop()
            self._take_other_locks()
            web.start()
            self.site.await_ready(node)
        assert "no live upstreams" not in self.site.balancers["nginx"].log()

    def restart_balancers(self):
        for name in BALANCERS:
            self.site.balancers[name].stop(signal.SIGKILL)
            self.site.start_balancer(name)

    def crash(self, node):
        self.site.webs[node].process.stop(signal.SIGKILL)
        self.site.kill(node)
        in_parallel(Driver.await_renewal, self.clients)
        self.site.start(node)
        self.site.webs[node].start()

    def freeze(self, node):
        processes = self.site.webs[node].process, self.site.daemons[node]
        for process in processes:
            process.send_signal(signal.SIGSTOP)
        in_parallel(Driver.outlive_deadline, self.clients)
        for process in processes:
            process.send_signal(signal.SIGCONT)

    def cut(self, seconds):
        self.site.cut_off_clients()
        time.sleep(seconds)
        self.site.network.heal()

    def pause(self, seconds):
        for client in self.clients:
            client.signal(signal.SIGSTOP)
        time.sleep(seconds)
        for client in self.clients:
            client.signal(signal.SIGCONT)

    def _take_other_locks(self):
        """This makes the clients and the load balancers meet a server that is down."""
        for client in self.clients:
            client.send("once", f"{client.name} {now_ns()}", 0)
        expect_all(self.clients, "true")


def hold_many(clients, count):
    tokens = take_all(clients)
    for client in clients:
        client.send("many", f"{client.name}-", count)
    expect_all(clients, count)
    return tokens


def await_due_renewal(clients):
    """An outage is hardest to survive if it begins just before a renewal, which is due a little before 9.8 s are left."""
    due = min(client.deadline() for client in clients) - 10_500 * MILLISECOND
    h.wait_until(lambda: now_ns() > due, "a renewal is nearly due")


EVENTS = [("round_robin",), ("restart_nodes",), ("restart_servers",), ("restart_balancers",), ("crash", 1), ("crash", 3),
          ("freeze", 1), *(("cut", seconds) for seconds in (0.5, 1.5, 3, 8)), *(("pause", seconds) for seconds in (1.5, 3, 8))]


@pytest.mark.long
@pytest.mark.parametrize("event", EVENTS, ids=lambda event: "-".join(map(str, event)))
def test_holders_keep_their_locks(event, site, start_routed):
    clients = start_routed()
    hold_many(clients, 4)
    await_due_renewal(clients)
    getattr(Events(site, clients), event[0])(*event[1:])
    in_parallel(Driver.await_renewal, clients)
    expect_all(clients, 4, "many-valid")
    expect_all(clients, 4, "many-release")
    expect_all(clients, "ok", "release")


def test_holders_keep_their_locks_through_a_series_of_events_until_their_machine_vanishes(site, start_routed):
    clients, count = start_routed(), 150
    tokens = hold_many(clients, count)
    for client in clients:
        assert site.network.address(CLIENT_HOST) in site.answer(1, "show", client.name)["holders"][0]["address"], client.name
    events = Events(site, clients)
    events.restart_servers()
    events.restart_nodes()
    events.crash(1)
    events.pause(3)
    events.cut(3)
    in_parallel(Driver.await_renewal, clients)
    expect_all(clients, count, "many-valid")
    expect_all(clients, count, "many-release")
    vanish(site, clients, tokens)


def vanish(site, clients, tokens):
    """Cuts off the clients for good, and checks that their locks are freed, but not too early."""
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        takeovers = [pool.submit(take_over, site.webs[2], client.name) for client in clients]
        site.cut_off_clients()
        for token, deadline, takeover in zip(tokens, in_parallel(Driver.last_deadline, clients), takeovers):
            granted, next_token = takeover.result()
            assert deadline and granted >= deadline + DEFAULT_MARGIN_MS * MILLISECOND and next_token > token


@pytest.mark.long
def test_the_load_balancers_avoid_a_server_without_a_daemon(site):
    site.kill(1)
    site.balancers["haproxy"].await_log("ringlock/node1 is DOWN", "503")
    for node in (2, 3):
        site.await_ready(node)
    for name in BALANCERS:
        assert [Response(*site.urls(name), "GET", "/health/ready").raw.status for _ in NODES] == [200] * len(NODES), name


@with_streams
def test_streams_keep_their_locks_with_their_own_configuration(site, start_routed):
    clients = start_routed(["curl"], BALANCERS, STREAM_PORT)
    take_all(clients)
    in_parallel(Driver.outlive_deadline, clients)
    expect_all(clients, "ok", "release")


@pytest.mark.long
@with_streams
def test_haproxy_frees_the_streams_of_a_vanished_machine(site, start_routed):
    clients = start_routed(["curl"], ["haproxy"], STREAM_PORT)
    vanish(site, clients, take_all(clients))


@pytest.mark.long
@with_streams
def test_a_wait_beyond_the_time_outs_costs_no_place_and_no_lock(released_installed, site, start_routed):
    clients = start_routed(LIBRARIES, BALANCERS) + start_routed(RELEASED_STREAMS, BALANCERS, STREAM_PORT)
    hold_many(clients, 1)
    web = site.webs[1]
    held = web.hold("a")
    for client in clients:
        client.send("take", "shared", "a", "forever", "-")
    await_queue(site, "a", len(clients))
    last = web.take("a")  # A client that asked again would be behind this request.
    assert web.take("a", wait_ms=65_000).refusal == (409, "timeout")
    web.release(held)
    assert all(client.read().isdigit() for client in clients)
    last.close()
    expect_all(clients, 1, "many-valid")
    assert "timed out" not in site.balancers["nginx"].log()
