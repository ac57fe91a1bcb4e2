"""Each address of a name is a server, no renewal needs the name server, and TLS always verifies the name in the URL."""

import contextlib
import os
import signal

import pytest

import harness as h
from agent_site import NEW_KEY, openssl
from client_drivers import SESSIONS, Driver, expect_all, in_parallel, take_all
from lock_api import tls_options
from name_server import NAME, NameServer, TlsRecorder

pytestmark = pytest.mark.timed

PORT = 7081  # The network namespace belongs to the test.
ADDRESSES = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]


class Scene:
    def __init__(self, folder, stack, cluster, start_web, start_driver):
        self.folder, self._stack, self._cluster = folder, stack, cluster
        self._start_web, self._start_driver = start_web, start_driver
        self.names = stack.enter_context(contextlib.closing(NameServer(folder)))
        self._tls = tls_options(folder)
        self.certify("server", f"DNS:{NAME}")

    def certify(self, file, names):
        openssl(self.folder, "req", "-x509", *NEW_KEY, "-subj", "/CN=server", "-keyout", f"{file}.key", "-out", f"{file}.pem",
                "-addext", "basicConstraints=critical,CA:FALSE", "-addext", f"subjectAltName={names}",
                "-CA", "ca.pem", "-CAkey", "ca.key")

    def serve(self, address, tls=True):
        web = self._start_web(self._cluster, *(self._tls if tls else ()), host=address)
        web.process.stop()
        web.address = f"{address}:{PORT}"
        web.start()
        return web

    def record(self, address, file):
        recorder = TlsRecorder((address, PORT), self.folder / f"{file}.pem", self.folder / f"{file}.key")
        return self._stack.enter_context(contextlib.closing(recorder))

    def clients(self, names, tls=True):
        """The JVM's own cache would hide the name server for 30 s."""
        clients = [self._start_driver(name, JAVA_TOOL_OPTIONS="-Dsun.net.inetaddr.ttl=0") for name in names]
        for client in clients:
            credentials = {"token": "certificate", "folder": self.folder} if tls else {}
            client.connect(f"http{'s' if tls else ''}://{NAME}:{PORT}", **credentials)
        return clients


@pytest.fixture
def scene(all_installed, namespace, tmp_path, start_cluster, stack, start_web, start_driver):
    return Scene(tmp_path, stack, start_cluster(1, {"timing": {"lease_ms": 9000}}), start_web, start_driver)


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_a_client_reconnects_to_a_remembered_address_while_the_name_server_is_silent(tls, scene):
    scene.names.addresses = ADDRESSES[:1]
    web, clients = scene.serve(ADDRESSES[0], tls), scene.clients(SESSIONS, tls)
    take_all(clients)
    scene.names.silent = True
    web.process.stop()
    web.start()
    in_parallel(Driver.outlive_deadline, clients)
    for client in clients:
        assert client.take(f"{client.name} again").isdigit(), client.name


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_each_address_of_a_name_is_a_server(number, scene):
    scene.names.addresses = ADDRESSES
    webs, clients = [scene.serve(address) for address in ADDRESSES], scene.clients(SESSIONS)
    take_all(clients)
    scene.names.silent = True
    for web in webs[:2]:
        web.process.send_signal(number)
        in_parallel(Driver.await_renewal, clients)
    h.wait_until(lambda: all("server_changed" in client.ask("events") for client in clients), "all clients have moved")
    expect_all(clients, "ok", "release")
    scene.names.silent = False
    take_all(clients)


def test_a_client_follows_a_name_and_sends_nothing_to_a_wrong_certificate_at_its_old_address(scene):
    old, new, _ = ADDRESSES
    scene.names.addresses = [old]
    first, _, clients = scene.serve(old), scene.serve(new), scene.clients(SESSIONS)
    take_all(clients)
    in_parallel(Driver.await_renewal, clients)
    scene.certify("other", f"DNS:other.test,IP:{old}")
    first.process.stop()
    impostor = scene.record(old, "other")
    expect_all(clients, "error unavailable", "leader", "e")
    scene.names.addresses = [new]
    in_parallel(Driver.outlive_deadline, clients)
    expect_all(clients, "ok", "release")
    expect_all(clients, "none", "leader", "e")
    assert set(impostor.names) == {NAME} and impostor.requests == []


def test_sni_and_host_have_the_name_of_the_url(scene):
    scene.names.addresses = ADDRESSES[:2]
    recorders = [scene.record(address, "server") for address in ADDRESSES[:2]]
    expect_all(scene.clients(SESSIONS), "error unavailable", "take", "exclusive", "a", 0, "-")
    for recorder in recorders:
        assert set(recorder.names) == {NAME} and len(recorder.requests) >= len(SESSIONS)
        assert all(f"\r\nHost: {NAME}:{PORT}\r\n".encode() in request for request in recorder.requests)


@pytest.mark.skipif("node-sessions" not in SESSIONS, reason="RINGLOCK_LANGUAGES leaves it out")
def test_node_renews_while_the_program_occupies_the_thread_pool(scene, tmp_path):
    scene.names.addresses = ADDRESSES[:1]
    scene.serve(ADDRESSES[0])
    [client] = scene.clients(["node-sessions"])
    take_all([client])
    os.mkfifo(tmp_path / "pipe")
    assert client.ask("occupy-pool", tmp_path / "pipe") == "ok"
    client.outlive_deadline()
