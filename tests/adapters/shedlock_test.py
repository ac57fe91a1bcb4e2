"""Installs the Java client and the ShedLock provider with Maven, and runs them with ShedLock and Spring from Maven Central."""

import os
import shutil
from pathlib import Path
from xml.etree import ElementTree

import pytest

import harness as h
from client_packages import BUILD_SECONDS, JAVA, SOURCES, VERSION, require_java
from lock_api import TOKENS

pytestmark = pytest.mark.timed

LEASE_MS = 8000
FAILS_ON_PURPOSE = {"shouldTimeout"}  # The provider's README gives the reason.


def maven(project: Path, *words: str, **variables: str) -> None:
    ended = h.run("mvn", "--batch-mode", "--no-transfer-progress", f"-Dmaven.repo.local={h.BUILD}/maven-repository",
                  f"-Dringlock.version={VERSION}", "-Dmaven.compiler.failOnWarning", *words,
                  cwd=project, env=os.environ | variables, timeout=BUILD_SECONDS)
    if "Could not transfer artifact" in ended.stdout:
        raise h.Unavailable("Maven cannot download its artifacts; run the test with access to Maven Central")
    assert ended.returncode == 0, ended.stdout


def environment(*urls: str) -> dict[str, str]:
    return {"RINGLOCK_URL": ",".join(urls), "RINGLOCK_TOKEN": TOKENS["alice"]}


@pytest.fixture(scope="module")
def application(tmp_path_factory):
    def copy(source: Path) -> Path:
        return shutil.copytree(source, tmp_path_factory.mktemp("maven") / "project", ignore=shutil.ignore_patterns("target"))

    h.require_programs("mvn")
    require_java()
    maven(copy(SOURCES / "java"), "install")
    maven(copy(SOURCES / "adapters/shedlock"), "install")
    project = copy(Path(__file__).parent / "shedlock")
    maven(project, "test-compile", "dependency:copy-dependencies")
    return project


def test_the_suite_of_shedlock_fails_only_where_the_readme_says_so(application, start_cluster, start_web):
    web = start_web(start_cluster(1, {"timing": {"lease_ms": LEASE_MS}}))
    report = application / "target/surefire-reports/TEST-ProviderTest.xml"
    report.unlink(missing_ok=True)
    maven(application, "surefire:test", "-Dmaven.test.failure.ignore", **environment(web.url))
    cases = ElementTree.parse(report).findall("testcase")
    problems = {case.get("name"): part for case in cases for part in case if part.tag in ("failure", "error", "skipped")}
    assert {name: part.tag for name, part in problems.items()} == dict.fromkeys(FAILS_ON_PURPOSE, "failure"), \
        [part.text for part in problems.values()]
    assert len(cases) == 8


def scheduler(application: Path, *options: str) -> list[str]:
    return [*JAVA, f"-Dlease={LEASE_MS}", *options,
            "-cp", f"{application}/target/test-classes:{application}/target/dependency/*", "Scheduler"]


def test_a_running_job_finishes_under_its_lock_after_sigterm(application, start_cluster, start_web, stack, tmp_path):
    assert '@Bean(destroyMethod = "shutdown")' in (SOURCES / "adapters/shedlock/README.md").read_text()
    web = start_web(start_cluster(1, {"timing": {"lease_max_ms": LEASE_MS}}))
    journal, linger = tmp_path / "journal", tmp_path / "linger"
    journal.touch()
    linger.touch()
    jvm = stack.enter_context(h.Daemon(scheduler(application), tmp_path / "log", cwd=tmp_path,
                                       env=os.environ | environment(web.url)))
    h.wait_until(lambda: "lingering" in journal.read_text(), "the job runs")
    jvm.terminate()
    assert web.take("frequent", wait_ms=LEASE_MS + 1000).refusal == (409, "timeout")
    linger.unlink()
    jvm.wait(h.DEADLINE)
    assert "interrupted" not in journal.read_text() and "was lost" not in jvm.log()
    web.hold("frequent", wait_ms=0)


def test_on_request_a_job_that_hangs_loses_its_lock_at_lock_at_most_for(application, start_cluster, start_web, stack, tmp_path):
    web = start_web(start_cluster(1, {"timing": {"lease_max_ms": LEASE_MS}}))
    journal = tmp_path / "journal"
    journal.touch()
    (tmp_path / "hang").touch()
    jvm = stack.enter_context(h.Daemon(scheduler(application, "-Dlimited=true"), tmp_path / "log", cwd=tmp_path,
                                       env=os.environ | environment(web.url)))
    stack.callback(jvm.kill)  # Spring would wait for the job.
    h.wait_until(lambda: "hanging" in journal.read_text(), "the job runs")
    web.hold("hanging")
    h.wait_until(lambda: "overdue" in journal.read_text(), "the job is interrupted")
    assert jvm.poll() is None


def test_a_spring_scheduler_on_three_jvms_never_overlaps(application, start_cluster, start_web, stack, tmp_path):
    cluster = start_cluster(3, {"timing": {"lease_max_ms": LEASE_MS}})
    webs = [start_web(cluster, socket=cluster.socket(node)) for node in (1, 2, 3)]
    journal = tmp_path / "journal"
    journal.touch()
    command = scheduler(application)
    variables = os.environ | environment(*(web.url for web in webs))
    started = [stack.enter_context(h.Daemon(command, tmp_path / f"{i}.log", cwd=tmp_path, env=variables)) for i in range(3)]
    jvms = {jvm.pid: jvm for jvm in started}

    def entries(*events: str) -> list[tuple[str, int]]:
        return [(event, int(pid)) for event, pid in map(str.split, journal.read_text().splitlines()) if event in events]

    def await_long_job(number: int) -> int:
        h.wait_until(lambda: len(entries("lingering")) == number, f"long job {number} runs")
        return entries("lingering")[-1][1]

    h.wait_until(lambda: {pid for _, pid in entries("end")} == set(jvms), "each JVM has run the job")
    (tmp_path / "linger").touch()
    first = await_long_job(1)

    # The job outlives its server by more than a lease.
    webs[0].process.kill()
    assert webs[2].take("frequent", wait_ms=LEASE_MS + 1000).refusal == (409, "timeout")
    assert entries("interrupted") == []

    token = cluster.answer(3, "show", "frequent")["holders"][0]["token"]
    h.call(h.LOCKCTL, "--socket", cluster.socket(3), "revoke", "frequent", "--token", str(token), "--force")
    second = await_long_job(2)
    assert entries("interrupted") == [("interrupted", first)]

    with journal.open("a") as file:
        file.write(f"end {second}\n")
    jvms[second].kill()
    third = await_long_job(3)

    # Without any server, the job is interrupted at its deadline, and Spring logs the loss.
    for web in webs[1:]:
        web.process.kill()
    h.wait_until(lambda: "LockException: frequent: the lock was lost" in jvms[third].log(), "the loss is logged")
    h.wait_until(lambda: "cannot start: no server works" in jvms[third].log(), "an outage is not mistaken for a skipped job")

    assert entries("start", "end") == [(event, pid) for _, pid in entries("start") for event in ("start", "end")]
    assert len(entries("hourly")) == 1
