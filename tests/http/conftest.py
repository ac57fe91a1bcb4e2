import contextlib
import functools

import pytest

import client_packages
import harness as h
from agent_site import LONG
from client_drivers import Driver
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
    def install(language):
        if language == "curl":
            h.require_programs("curl")
            return ["bash", client_packages.DRIVERS / "driver.sh"], None
        return getattr(client_packages, f"install_{language}")(tmp_path_factory.mktemp(language))
    return install


@pytest.fixture
def start_driver(installed, stack):
    return lambda language, prefix=(): stack.enter_context(Driver(language, [*prefix, *installed(language)[0]]))
