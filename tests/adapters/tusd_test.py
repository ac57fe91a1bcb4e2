"""Two real tusd servers share one directory through the locker in liblock/adapters/tusd."""

import http.client
import os
import random
import re
import shutil
import signal
import subprocess
import urllib.parse

import pytest

import harness as h
from client_packages import BUILD_SECONDS, SOURCES, require_go
from lock_api import TOKENS, await_queue

pytestmark = pytest.mark.timed

ADAPTER = SOURCES / "adapters/tusd"
DATA = random.Random(1).randbytes(200_000)
PART = 50_000


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    """The example, built in a project of its own with the commands of the README."""
    require_go()
    project = tmp_path_factory.mktemp("tusd")
    shutil.copy(ADAPTER / "example/main.go", project)
    commands = re.search(r"`CHECKOUT`.*?```sh\n(.*?)```", (ADAPTER / "README.md").read_text(), re.S)[1]
    h.call("go", "vet", "./...", cwd=ADAPTER, timeout=BUILD_SECONDS)
    h.call("sh", "-ec", f"go mod init server\n{commands}go mod tidy\ngo build -buildvcs=false", cwd=project,
           env=os.environ | {"CHECKOUT": str(h.ROOT)}, timeout=BUILD_SECONDS)
    return project / "server"


class Tusd:
    def __init__(self, process, folder):
        self.process, self.folder = process, folder
        self.address = urllib.parse.urlsplit(process.stdout.readline().strip()).netloc
        h.check(self.address, f"tusd starts: {process.log()}")

    def send(self, method, upload, headers=None, body=None):
        connection = http.client.HTTPConnection(self.address, timeout=h.DEADLINE)
        connection.request(method, f"/files/{upload}", body, {"Tus-Resumable": "1.0.0", **(headers or {})})
        return connection

    def create(self):
        return self.send("POST", "", {"Upload-Length": len(DATA)}).getresponse().headers["Location"].rpartition("/")[2]

    def patch(self, upload, start, end=None):
        """Announces the rest of the file, and stalls at `end`."""
        headers = {"Content-Type": "application/offset+octet-stream", "Upload-Offset": start, "Content-Length": len(DATA) - start}
        return self.send("PATCH", upload, headers, DATA[start:end])

    def stall(self):
        upload = self.create()
        connection = self.patch(upload, 0, PART)
        h.wait_until(lambda: (self.folder / upload).stat().st_size == PART, "the first part is stored")
        return upload, connection

    def resume(self, upload):
        head = self.send("HEAD", upload).getresponse()
        assert (head.status, head.headers["Upload-Offset"]) == (200, str(PART))
        assert self.patch(upload, PART).getresponse().status == 204
        assert (self.folder / upload).read_bytes() == DATA


@pytest.fixture
def cluster(program, start_cluster):
    return start_cluster(1, {"timing": {"lease_ms": 4000, "lease_max_ms": 15000}})


@pytest.fixture
def webs(cluster, start_web):
    return [start_web(cluster) for _ in range(2)]


@pytest.fixture
def start_tusd(program, stack, tmp_path, tmp_path_factory):
    def start(*webs, lock_timeout="20s"):
        variables = {"RINGLOCK_URL": ",".join(web.url for web in webs), "RINGLOCK_TOKEN": TOKENS["alice"]}
        process = h.Daemon([program, "-listen", "127.0.0.1:0", "-dir", tmp_path, "-lock-timeout", lock_timeout],
                           tmp_path_factory.mktemp("log") / "tusd", stdout=subprocess.PIPE, text=True, env=os.environ | variables)
        return Tusd(stack.enter_context(process), tmp_path)
    return start


def is_interrupted(connection):
    return b"ERR_UPLOAD_INTERRUPTED" in connection.getresponse().read()


def test_a_stalled_upload_is_resumed_at_either_server(webs, start_tusd):
    first, second = map(start_tusd, webs)
    for server in (second, first):
        upload, stalled = first.stall()
        server.resume(upload)
        assert is_interrupted(stalled)
    assert "UploadInterrupted" not in second.process.log(), "an ordinary unlock interrupts nothing"


def test_a_request_that_is_wanted_from_the_start_is_interrupted(cluster, webs, start_tusd):
    first, second = map(start_tusd, webs)
    upload = first.create()
    held = webs[0].hold(f"tusd/{upload}")
    stalled = first.patch(upload, 0, PART)
    await_queue(cluster, f"tusd/{upload}", 1)
    head = second.send("HEAD", upload)
    await_queue(cluster, f"tusd/{upload}", 2)
    webs[0].release(held)
    assert head.getresponse().status == 200 and is_interrupted(stalled)


def test_an_upload_survives_a_lock_server(webs, start_tusd):
    server = start_tusd(*webs)
    upload, stalled = server.stall()
    webs[0].process.stop(signal.SIGKILL)
    assert server.send("HEAD", server.create()).getresponse().status == 200
    stalled.send(DATA[PART:])
    assert stalled.getresponse().status == 204
    assert server.send("GET", upload).getresponse().read() == DATA


def test_a_lost_lock_interrupts_the_upload(webs, start_tusd):
    first, second = map(start_tusd, webs)
    upload, stalled = first.stall()
    webs[0].process.stop(signal.SIGKILL)
    assert is_interrupted(stalled)
    second.resume(upload)


def test_the_upload_of_a_crashed_server_is_resumed(webs, start_tusd):
    first, second = map(start_tusd, webs)
    upload, stalled = first.stall()
    first.process.stop(signal.SIGKILL)
    stalled.close()
    second.resume(upload)


def test_a_holder_that_stays_causes_a_lock_timeout(cluster, webs, start_tusd):
    server = start_tusd(*webs, lock_timeout="500ms")
    upload = server.create()
    held = webs[0].hold(f"tusd/{upload}")
    assert b"ERR_LOCK_TIMEOUT" in server.send("GET", upload).getresponse().read()
    await_queue(cluster, f"tusd/{upload}", 0)
    assert webs[0].release(held)


def test_any_upload_id_can_be_locked(webs, start_tusd):
    server = start_tusd(*webs)
    for upload in ("a%0Ab", "%FF", "/".join(["x" * 100] * 4)):
        assert server.send("HEAD", upload).getresponse().status == 404
