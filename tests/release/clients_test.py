"""Installs each client and adapter with the commands of its page, and takes a lock from the server of the archive."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

import harness as h
import release_files as files
from client_packages import BUILD_SECONDS, JAVA, ROOT, SOURCES, VERSION, require_go, require_java, require_node
from release_files import block
from user_systems import System, on_arm64

pytestmark = pytest.mark.timed

QUIET = {"PIP_DISABLE_PIP_VERSION_CHECK": "1", "npm_config_update_notifier": "false", "npm_config_audit": "false"}

PYTHON_PROGRAM = """
import platform, ringlock
with ringlock.lock("job") as held:
    assert held.token > 0
    print(platform.machine(), *{line.split("/")[-2] for line in open("/proc/self/maps") if "liblock" in line})
"""

TOOZ_PROGRAM = """
from tooz import coordination
first, second = (coordination.get_coordinator("ringlock://", name) for name in (b"first", b"second"))
first.start()
second.start()
with first.get_lock(b"volume") as lock:
    print(lock.token > 0, second.get_lock(b"volume").acquire(blocking=False))
print(second.get_lock(b"volume").acquire())
"""

CMAKE_PROJECT = """
cmake_minimum_required(VERSION 3.18)
project(first C)
find_package(ringlock REQUIRED COMPONENTS lock)
add_executable(first first.c)
target_link_libraries(first ringlock::lock)
"""


class Project:
    """A user's folder outside the checkout, beside a server."""

    def __init__(self, system):
        self.system = system
        self.folder = system.home / "project"
        self.folder.mkdir()
        variables = system.start_dev("127.0.0.1:0")
        self.over_socket = {"LOCKD_SOCKET": variables.pop("LOCKD_SOCKET")}
        self.over_http = variables
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith(("RINGLOCK_", "LOCKD_", "PYTHONPATH", "LD_LIBRARY_PATH"))}
        self.environment = inherited | QUIET

    def download(self, *names):
        for name in names:
            shutil.copy(files.find(name), self.folder)

    def do(self, script, **variables):
        return h.call("bash", "-ec", script, cwd=self.folder, env=self.environment | variables, timeout=BUILD_SECONDS)

    def start(self, *command, **options):
        return self.system.stack.enter_context(h.Daemon(command, self.folder / "log", cwd=self.folder,
                                                        env=self.environment | self.over_http, **options))

    def use_venv(self):
        h.call(sys.executable, "-m", "venv", self.folder / "venv", timeout=BUILD_SECONDS)
        self.environment["PATH"] = f"{self.folder}/venv/bin:{self.environment['PATH']}"

    def use_maven(self):
        """Maven keeps its downloads between runs, but forgets our artefacts."""
        h.require_programs("mvn")
        require_java()
        repository = Path(h.BUILD, "maven-repository")
        shutil.rmtree(repository / "ringlock", ignore_errors=True)
        self.environment["MAVEN_OPTS"] = f"-Dmaven.repo.local={repository} -XX:TieredStopAtLevel=1"
        return repository


@pytest.fixture
def project():
    with contextlib.ExitStack() as stack:
        yield Project(System(stack).unpack())


def test_pip_chooses_the_wheel_with_the_library(project):
    project.download(*files.WHEELS.values(), files.PURE_WHEEL)
    project.use_venv()
    project.do(block("docs/start/python.md", "sh"))
    assert project.do('python -c "$PROGRAM"', PROGRAM=PYTHON_PROGRAM, **project.over_socket) == "x86_64 ringlock\n"


def test_the_pure_wheel_locks_over_http(project):
    project.download(files.PURE_WHEEL)
    project.use_venv()
    project.do(block("docs/start/python-http.md", "sh").splitlines()[0])
    assert not list(project.folder.rglob("liblock.so*"))
    assert project.do('python -c "$PROGRAM"', PROGRAM=PYTHON_PROGRAM, **project.over_http).startswith("x86_64")


def test_the_aarch64_wheel_locks_under_emulation():
    with on_arm64() as system:
        system.start_dev()
        h.call(sys.executable, "-m", "pip", "install", "--no-index", "--find-links", files.folder(), "--target", system.home,
               "--platform=manylinux_2_28_aarch64", "--only-binary=:all:", "ringlock", env=os.environ | QUIET)
        assert system.do(f"{system.python} -B", input=PYTHON_PROGRAM) == "aarch64 ringlock\n"


def test_tooz_finds_the_driver(project):
    project.download(files.WHEELS["x86_64"], files.TOOZ_WHEEL)
    project.use_venv()
    project.do(block("liblock/adapters/tooz/README.md", "sh"))
    assert project.do('python -c "$PROGRAM"', PROGRAM=TOOZ_PROGRAM, **project.over_socket) == "True False\nTrue\n"


def run_first_program(project, page, language, name):
    """The page starts two copies of its program, which must take turns."""
    (project.folder / name).write_text(block(page, language))
    output = project.do(block(page, "sh", "wait $!"), **project.over_http)
    turns = re.fullmatch(2 * r"writing the report with token (\d+)\ndone\n", output)
    assert turns and int(turns[1]) < int(turns[2]), output


def test_npm_installs_the_package(project):
    require_node()
    project.download(files.NPM_PACKAGE)
    project.do(f"npm init --yes\n{block('docs/start/node.md', 'sh')}")
    run_first_program(project, "docs/start/node.md", "js", "report.mjs")
    assert project.do("""node --print 'typeof require("ringlock").Client'""") == "function\n"


def test_maven_installs_the_java_client(project):
    repository = project.use_maven()
    project.download(*files.JAVA_CLIENT)
    project.do(block("docs/start/java.md", "sh"))
    assert (repository / "ringlock/ringlock" / VERSION / files.JAVA_CLIENT[0]).exists()
    run_first_program(project, "docs/start/java.md", "java", "Report.java")


def test_shedlock_runs_a_job_under_a_lock(project):
    project.use_maven()
    project.download(*files.JAVA_CLIENT, *files.SHEDLOCK)
    project.do(block("liblock/adapters/shedlock/README.md", "sh"))
    shutil.copytree(ROOT / "tests/adapters/shedlock", project.folder, dirs_exist_ok=True)
    project.do(f"mvn --batch-mode -Dringlock.version={VERSION} test-compile dependency:copy-dependencies")
    journal, linger = project.folder / "journal", project.folder / "linger"
    journal.touch()
    linger.touch()
    jvm = project.start(*JAVA, "-Dlease=15000", "-cp", "target/test-classes:target/dependency/*", "Scheduler")
    jvm.wait_until(lambda: "lingering" in journal.read_text(), "the job runs")
    assert project.system.do("lockctl run frequent --try --quiet -- true || echo $?") == "75\n"
    linger.unlink()
    assert project.system.do("lockctl run frequent -- echo free") == "free\n"


def test_go_builds_with_the_module(project):
    require_go()
    project.download(files.GO_ARCHIVE)
    project.do(f"go mod init application\n{block('docs/start/go.md', 'sh')}")
    run_first_program(project, "docs/start/go.md", "go", "report.go")


def test_tusd_locks_an_upload(project):
    require_go()
    project.download(files.GO_ARCHIVE)
    shutil.copy(SOURCES / "adapters/tusd/example/main.go", project.folder)
    project.do(f"go mod init server\n{block('liblock/adapters/tusd/README.md', 'sh')}go build -buildvcs=false")
    tusd = project.start("./server", "-listen=127.0.0.1:0", "-dir=.", "-lock-timeout=5s", stdout=subprocess.PIPE, text=True)
    creation = urllib.request.Request(tusd.stdout.readline().strip(), b"", {"Tus-Resumable": "1.0.0", "Upload-Length": "0"})
    with urllib.request.urlopen(creation, timeout=h.DEADLINE) as created:
        url = created.headers["Location"]
    download = f"curl -sS --noproxy '*' --write-out '%{{http_code}}' {url}"
    assert "ERR_LOCK_TIMEOUT" in project.system.do(f"lockctl run tusd/{url.rpartition('/')[2]} -- {download}")
    assert project.system.do(download) == "200"


def test_cmake_finds_the_library_of_the_archive(project):
    (project.folder / "CMakeLists.txt").write_text(CMAKE_PROJECT)
    (project.folder / "first.c").write_text(block("docs/start/c.md", "c"))
    project.do("cmake -B build; cmake --build build", CMAKE_PREFIX_PATH=str(project.system.prefix))
    assert re.fullmatch(r"fencing token [1-9]\d*\n", project.do("build/first", **project.over_socket))
