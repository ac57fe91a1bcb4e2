import contextlib
import functools

import pytest

import client_packages
import harness as h
from agent_site import LONG
from client_drivers import CLIENTS, Driver
from http_faults import SESSION_MS
from http_proxy import Proxy
from lock_api import LockWeb


@pytest.fixture
def stack(start_cluster):
    """What a test puts here ends before its clusters."""
    with contextlib.ExitStack() as made:
        yield made


@pytest.fixture
def start_web(stack):
    def start(cluster, *arguments, socket=None, **options):
        web = LockWeb(cluster.folder, socket or cluster.socket(1), *arguments, **options)
        stack.callback(lambda: web.process.end())
        return web
    return start


@pytest.fixture
def start_proxy(stack):
    return lambda web: stack.enter_context(contextlib.closing(Proxy(web.address)))


@pytest.fixture
def node(start_cluster):
    """A daemon whose lease outlasts the test, so a lock that is free again has been released."""
    return start_cluster(1, {"timing": {"lease_ms": LONG}, "socket_mode": "0666"})


@pytest.fixture
def web(node, start_web):
    return start_web(node)


@pytest.fixture(scope="session")
def installed(tmp_path_factory):
    """A function that returns the commands of a language's driver and example."""
    @functools.cache
    def install(language, release):
        if language == "curl":
            h.require_programs("curl")
            return ["bash", client_packages.DRIVERS / "driver.sh"], None
        root = client_packages.export_release(tmp_path_factory.mktemp("release"), release) if release else client_packages.ROOT
        return client_packages.install(language, tmp_path_factory.mktemp(language), root)
    return lambda language, release=None: install(language, release)


@pytest.fixture(scope="session")
def all_installed(installed):
    """npm needs the machine's own network, so a test with a namespace installs the clients before it."""
    for name in CLIENTS:
        installed(name.partition("-")[0])


@pytest.fixture
def start_driver(installed, stack):
    """A function that starts a client by its name, which client_drivers.py explains, with these environment variables."""
    def start(name, prefix=(), **variables):
        language, _, variant = name.partition("-")
        settings = {"DRIVER_LEASE_MS": SESSION_MS} if variant else {}
        if variant == "released-streams":
            settings = {"DRIVER_STREAMS": 1}
        command = installed(language, h.LAST_RELEASE if variant.startswith("released") else None)[0]
        return stack.enter_context(Driver(name, [*prefix, *command], **settings | variables))
    return start


@pytest.fixture
def start_clients(start_driver):
    """A function that starts several clients at once, and connects them to these servers."""
    def start(names, *urls, **options):
        clients = [start_driver(name, **options) for name in names]
        for client in clients:
            client.connect(*urls)
        return clients
    return start
