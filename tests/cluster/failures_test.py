"""lockctl and lockd-web with retained locks and ranges (reference/commands.md). The tests run each remedy that is printed."""

import json
import os
import re
import signal
import subprocess
from typing import Any, Callable

import pytest

import browser
import harness as h
from agent_site import NAME as AGENT
from lease_jobs import BUSY, LONGEST, LOST, PERMISSION, UNAVAILABLE, USAGE, Job, LeaseSite, fails
from lockctl_users import ScriptCluster, line, run, running, succeeds, waiters, waiting
from web_server import Web

StartJob = Callable[..., Job]
StartCluster = Callable[..., Any]
SHORT = ("--lease", "0")
HOSTILE = "<b>$(touch x)</b>"

DYING_WRITERS = """
import os, sys, ringlock
clients = [ringlock.Client(sys.argv[1]) for _ in range(70)]
locks = [clients[min(at, 69)].lock("a", range=(at, at + 1)) for at in range(200)]
held = [lock.__enter__() for lock in locks]
os._exit(0)
"""


@pytest.fixture
def node(start_cluster: StartCluster) -> ScriptCluster:
    return start_cluster(1, {**LONGEST, "socket_mode": "0666"}, kind=ScriptCluster)


def says(cluster: h.Cluster, *words: str) -> str:
    return succeeds(cluster.lockctl(1, *words))


def retain(cluster: h.Cluster, *options: str) -> None:
    says(cluster, "lockspace", "retain", "default", *options)


def failure_on(cluster: h.Cluster, name: str, stage: str) -> dict[str, Any]:
    """Waits until a failure in this stage affects the lock."""
    def find() -> dict[str, Any] | None:
        return next((one for one in cluster.answer(1, "why", name).get("failures", []) if one["stage"] == stage), None)
    return h.wait_until(find, f"{name} has a failure in the {stage} stage")


def follow(cluster: h.Cluster, advice: str, *options: str) -> str:
    """Runs the command that the text recommends, and returns its output."""
    command = re.search(r"lockctl (failures (?:confirm|recovered) \d+)", advice)
    assert command, advice
    return says(cluster, *command[1].split(), *options)


def alert_text(alert: str, failure: dict[str, Any]) -> str:
    with open(os.path.join(h.ROOT, "lockd", "web", "monitoring", "alerts.yml"), encoding="utf-8") as file:
        rule = file.read().partition(f"alert: {alert}\n")[2].partition("\n\n")[0]
    return rule.replace("{{ $labels.failure }}", str(failure["id"]))


def queue(cluster: h.Cluster, start_job: StartJob, name: str, *options: str) -> Job:
    job = start_job(cluster.socket(1), name, *options, wait=False)
    h.wait_until(lambda: job.pid in [one["pid"] for one in waiters(cluster, 1, name)], f"a job waits for {name}")
    return job


def revoked(cluster: h.Cluster, job: Job) -> str:
    return says(cluster, "revoke", job.name, "--token", str(job.token))


def exported(cluster: h.Cluster) -> str:
    with open(cluster.path("export.json"), "w", encoding="utf-8") as file:
        file.write(says(cluster, "export"))
    return file.name


def completions(cluster: h.Cluster, *words: str) -> list[str]:
    def ask() -> list[str]:
        output = succeeds(h.run(h.TODAY.lockctl, "complete", "--", "--socket", cluster.socket(1), *words, ""))
        return [row.split("\t")[0] for row in output.splitlines()[1:]]
    return h.wait_until(ask, "the daemon answers in time")


def next_event(watch: subprocess.Popen[str], *keys: str) -> list[Any]:
    event = json.loads(line(watch))
    return [event.get(key) for key in ("event", *keys)]


# ---- Failures ----

@pytest.mark.timed
def test_every_report_names_a_command_that_ends_the_wait(node: ScriptCluster, start_job: StartJob) -> None:
    retain(node)
    names = ("doctor", "list", "revoke", "alert", "why", "show", "run", "try", "wait")
    jobs = {name: start_job(node.socket(1), name, *SHORT) for name in names}
    queued = {name: queue(node, start_job, name) for name in names}
    revocations = {name: revoked(node, job) for name, job in jobs.items()}
    assert "The lock is now retained" in revocations["revoke"]
    failure = failure_on(node, "wait", "fencing")
    assert (failure["cause"], failure["pid"], failure["locks"]) == ("revoked", jobs["wait"].pid, 1)
    assert f"retained by failure {failure['id']}" in says(node, "top") and "retained by failure" in says(node, "ls")
    assert node.answer(1, "ls", "--lockspaces")["failures"] == len(names)
    assert str(failure["id"]) in completions(node, "failures", "confirm")
    fails(node.lockctl(1, "leader", "wait"), 1, "no leader")
    fails(node.lockctl(1, "revoke", "wait"), LOST, failure["remedy"])
    fails(node.lockctl(1, "failures", "recovered", str(failure["id"])), BUSY, "fencing stage", failure["remedy"])
    fails(node.lockctl(1, "failures", "confirm", str(failure["id"]), "--lockspace", "other"), LOST, "no failure")
    fails(node.lockctl(1, "failures", "confirm", "1"), LOST, "no failure 1")
    fails(node.lockctl(1, "lockspace", "retain", "default", "--off"), BUSY, "has failures")

    def refusal(name: str, *options: str) -> str:
        ended = run(node, 1, name, "--quiet", *options, "--", "true")
        fails(ended, UNAVAILABLE, "waiting for recovery")
        return ended.stderr

    reports: dict[str, Callable[[], str]] = {
        "doctor": lambda: node.lockctl(1, "doctor").stdout,
        "list": lambda: node.answer(1, "failures")["failures"][0]["remedy"],
        "revoke": lambda: revocations["revoke"],
        "alert": lambda: alert_text("RinglockFencingAwaited", failure_on(node, "alert", "fencing")),
        "why": lambda: says(node, "why", "why"),
        "show": lambda: says(node, "show", "show"),
        "run": queued["run"].stderr.readline,
        "try": lambda: refusal("try", "-n"),
        "wait": lambda: refusal("wait", "--wait", "1s"),
    }
    for name, report in reports.items():
        assert waiters(node, 1, name)
        assert "has ended" in follow(node, report())
        assert queued[name].started().token > jobs[name].token
    assert "No failures." in says(node, "failures")


@pytest.mark.timed
def test_a_repair_adopts_the_lock_and_frees_it_only_if_it_succeeds(node: ScriptCluster, start_job: StartJob) -> None:
    retain(node, "--repair")
    part = ("--range", "10:20", *SHORT)
    follow(node, revoked(node, start_job(node.socket(1), "a", *part)), "--tokens-checked")
    advice = follow(node, revoked(node, start_job(node.socket(1), "b", *SHORT)))
    first, second = queue(node, start_job, "a", "--range", "15:16"), queue(node, start_job, "b")
    start_job(node.socket(1), "a", "--range", "20:")

    fails(run(node, 1, "a", "--recovery", *part, "--", "false"), 1, "the recovery has failed")
    failure = failure_on(node, "a", "repair")
    (lock,) = node.answer(1, "failures", "show", str(failure["id"]))["retained_locks"]
    assert (failure["cause"], lock["name"], lock["range"]) == ("died", "a", {"start": 10, "end": 20})
    fails(run(node, 1, "a", "--recovery", "-n", "--", "true"), UNAVAILABLE, "the mode and the range")
    assert waiters(node, 1, "a")
    succeeds(run(node, 1, "a", "--recovery", "-n", *part, "--", "true"))
    first.started()

    assert failure["remedy"] in alert_text("RinglockRepairAwaited", failure)
    assert waiters(node, 1, "b") and "waiters can proceed" in follow(node, advice)
    second.started()


@pytest.mark.timed
def test_a_killed_command_or_script_is_a_dead_writer(node: ScriptCluster) -> None:
    retain(node, "--dead-writers", "--repair")
    assert run(node, 1, "failed", "--", "false").returncode == 1
    for name, mode in (("reader", "PR"), ("command", "EX")):
        assert run(node, 1, name, "-m", mode, "--", "sh", "-c", "kill -9 $$").returncode == 137
    node.sh("lockctl lock tidy; lockctl unlock tidy; lockctl lock script; lockctl lock repair -s --recovery; kill -9 $$")
    assert [failure_on(node, name, "lease")["cause"] for name in ("command", "script", "repair")] == ["died"] * 3
    for name in ("failed", "reader", "tidy"):
        node.wait_for_free(name)


@pytest.mark.timed
def test_a_job_that_is_stopped_before_its_deadline_leaves_its_lock(node: ScriptCluster, start_job: StartJob) -> None:
    retain(node)
    frozen = start_job(node.socket(1), "b", *SHORT, "--on-lost", "freeze")
    succeeds(node.of("script", 1, "lock", "c", *SHORT))
    command = ("sh", "-c", "trap 'echo stopping; read _; exit 0' TERM; echo started; read _")
    with running(node, 1, "a", "--lease", "7s", "--grace", "1m", "--", *command) as job:
        assert line(job) == "started"
        node.pause(1)
        assert line(job) == "stopping" and "the command is stopped" in frozen.stderr.readline()
        h.wait_until(lambda: not node.keepers(), "the keeper has exited")

        # The daemon returns during the grace period, so the lease of "a" need not expire at all.
        node.resume(1)
        node.await_service([1])
        job.stdin.close()
        assert job.wait(h.DEADLINE) == LOST
    for name in "abc":
        (failure,) = h.wait_until(lambda one=name: node.answer(1, "show", one).get("failures"), f"{name} is retained")
        assert failure["cause"] == "lost" and not failure["harmless"]


@pytest.mark.timed
def test_fencing_covers_one_machine_and_only_older_holders(start_cluster: StartCluster, start_job: StartJob) -> None:
    site = start_cluster(kind=LeaseSite)
    retain(site)
    says(site, "members", "set-name", "3", "gamma")
    early = says(site, "failures", "ticket").strip()
    start_job(site.socket(3), "a", *SHORT)
    with site.agent():
        revoked(site, start_job(site.outside, "b", *SHORT))
    first, second = queue(site, start_job, "a"), queue(site, start_job, "b")
    start_job(site.socket(3), "c", "--range", "0:5", "--lease", "10m")
    start_job(site.socket(1), "c", "--range", "5:")
    site.kill(3)
    assert "node 3 (gamma, absent) lost its lease" in failure_on(site, "a", "fencing")["explanation"]
    assert failure_on(site, "b", "fencing")["agent"] == AGENT
    assert completions(site, "failures", "fenced", "--agent") == [AGENT]
    fails(run(site, 1, "c", "--range", "0:1", "--wait", "1s", "--", "true"), UNAVAILABLE, "no running program")

    fenced = ("failures", "fenced", "--ticket")
    ticket = says(site, "failures", "ticket").strip()
    assert "Nothing has changed" in says(site, *fenced, early, "--node", "3")
    fails(site.lockctl(1, *fenced, str(2**63), "--node", "3"), USAGE, "has not issued")
    fails(site.lockctl(1, *fenced, ticket, "--node", "delta"), USAGE, "no member")
    assert "has ended" in says(site, *fenced, ticket, "--node", "gamma")
    first.started()
    assert waiters(site, 1, "b") and site.answer(1, *fenced, ticket, "--agent", AGENT)["ended"]
    second.started()

    site.stop(2)
    h.wait_until(lambda: not site.status(1)["primary"], "the quorum is lost")
    for words in ((), ("ticket",), ("confirm", "1")):
        fails(site.lockctl(1, "failures", *words), UNAVAILABLE, "no quorum")
    assert json.loads(says(site, "export"))["retaining_lockspaces"][0]["name"] == "default"


@pytest.mark.timed
def test_the_gate_of_a_cold_start_is_no_request(start_cluster: StartCluster, start_job: StartJob) -> None:
    node = start_cluster(1, {"timing": {"lease_max_ms": 2000}}, kind=ScriptCluster)
    retain(node)
    node.restart_with({})
    failure = failure_on(node, "a", "fencing")
    assert failure["remedy"] in alert_text("RinglockLockspaceClosed", failure)
    assert "is free" not in says(node, "show", "a")
    fails(run(node, 1, "a", "-n", "--", "true"), UNAVAILABLE, "cold start", failure["remedy"])
    with waiting(node, None, 1, "watch", "--type", "waits") as watch:
        assert next_event(watch) == ["resync"]
        gone = queue(node, start_job, "gone")
        assert next_event(watch, "pid") == ["waits", gone.pid]
    gone.send_signal(signal.SIGKILL)
    h.wait_until(lambda: says(node, "ls") == "No locks.\n", "only the gate is left")

    job = queue(node, start_job, "a")
    (wait,) = node.answer(1, "why", "a")["waits"]
    assert (wait["rule"], wait["waiter"]["position"], wait["blockers"]) == ("cold_start", 1, [])
    assert node.answer(1, "ls")["locks"][0]["waiting"] == 1 and "closed after a cold start" in says(node, "top")
    succeeds(run(node, 1, "a", "--recovery", "--", "true"))
    assert waiters(node, 1, "a") and "grants all requests again" in follow(node, says(node, "why", "a"))
    job.started()


@pytest.mark.timed
@pytest.mark.long
def test_the_page_and_the_metrics_show_a_failure(node: ScriptCluster, start_job: StartJob) -> None:
    browser.require()
    retain(node)
    revoked(node, start_job(node.socket(1), "a", *SHORT, "--range", f"5:{2**63 + 1}", "--label", HOSTILE))
    job = queue(node, start_job, "a", "--lease", "10m")
    with Web(node.socket(1)) as web, browser.Browser() as page:
        labels = f'failure="{failure_on(node, "a", "fencing")["id"]}",cause="revoked",stage="fencing",machine="node 1"'
        assert web.metric(f"failure_info{{{labels}}}") == web.metric('failures{stage="fencing"}') == 1
        assert (web.metric("locks_retained"), web.metric("oldest_holder_seconds")) == (1, 0)
        page.open(web.address, width=1000)
        page.wait_for("return document.querySelector('.lock-table .bad')?.innerText === 'retained'", "the retained lock")
        assert f"range 5:{2**63 + 1}" in page.text(".lock-table") and HOSTILE in page.text(".failures")
        page.picture("live-failure")
        assert page.overlaps() == [] and page.errors() == []
        follow(node, page.text(".failures code"))
        job.started()
        page.wait_for("return document.querySelector('.failures').hidden", "the failure has ended")


@pytest.mark.timed
def test_long_lists_are_complete(node: ScriptCluster) -> None:
    retain(node, "--dead-writers", "--repair")
    environment = {**os.environ, "LD_LIBRARY_PATH": os.path.join(h.BUILD, "liblock")}
    succeeds(h.run(*h.PYTHON, "-c", DYING_WRITERS, node.socket(1), env=environment))
    h.wait_until(lambda: sum(one["locks"] for one in node.answer(1, "failures")["failures"]) == 200, "all locks are retained")
    shown = node.answer(1, "show", "a")
    assert sorted(one["range"]["start"] for one in shown["holders"]) == list(range(200)) and len(shown["failures"]) == 70
    largest = max(shown["failures"], key=lambda one: one["locks"])
    assert len(node.answer(1, "failures", "show", str(largest["id"]))["retained_locks"]) == 131
    with Web(node.socket(1)) as web:
        assert web.api("locks")["locks"][0]["holders_omitted"] == 136 and "and 199 more" in says(node, "top")
        assert (web.metric("locks_retained"), web.api("failures")["total"]) == (200, 70)


def test_an_ordinary_user_can_only_look(node: ScriptCluster, start_job: StartJob) -> None:
    h.require_root("to act as another user")
    node.open_to_users()
    retain(node)
    revoked(node, start_job(node.socket(1), "a"))
    listed = json.loads(succeeds(node.lockctl(1, "failures", "--json", user=65534)))
    failure = str(listed["failures"][0]["id"])
    for words in (("confirm", failure), ("recovered", failure), ("fenced", "--node", "1", "--ticket", str(listed["ticket"]))):
        fails(node.lockctl(1, "failures", *words, user=65534), PERMISSION, "only root")
    fails(run(node, 1, "b", "--recovery", "--", "true", user=65534), PERMISSION, "only root")
    fails(node.lockctl(1, "lockspace", "retain", "other", user=65534), BUSY, "only root")


@pytest.mark.timed
def test_the_option_for_exceptions_is_exported_and_never_removed_silently(node: ScriptCluster) -> None:
    assert "--dead-writers" in node.lockctl(1, "lockspace", "retain", "default", "--exceptions").stderr
    retain(node, "--dead-writers", "--repair", "--exceptions")
    path = exported(node)
    said = says(node, "lockspace", "retain", "default", "--dead-writers")
    assert re.findall(r"removes its option (--\w+)", said) == ["--repair", "--exceptions"]
    node.answer(1, "restore", path)
    node.stop(1)
    node.spawn(1)  # The cold start closes the lockspace.
    node.daemons[1].wait_until(lambda: (node.ask(1, "failures") or {}).get("failures"), "the cold start is listed")
    assert [mark["exceptions"] for mark in node.answer(1, "failures")["lockspaces"]] == [True]


@pytest.mark.short
def test_a_restore_adds_marks_and_weakens_none(node: ScriptCluster) -> None:
    retain(node, "--dead-writers")
    says(node, "lockspace", "retain", "other", "--repair")
    path = exported(node)
    retain(node, "--repair")
    says(node, "lockspace", "retain", "other", "--off")
    assert completions(node, "lockspace", "retain") == ["default"]
    assert [node.answer(1, "restore", path)["changed"] for _ in range(2)] == [True, False]
    rest = {"repair": True, "exceptions": False, "trust_exits": False, "members_only": False, "in_effect": True}
    assert node.answer(1, "failures")["lockspaces"] == [
        {"name": "default", "dead_writers": True, **rest}, {"name": "other", "dead_writers": False, **rest}]


# ---- Ranges ----

def test_the_reports_show_ranges(node: ScriptCluster, start_job: StartJob) -> None:
    first_range = {"start": 0, "end": 10}
    with waiting(node, None, 1, "watch", "--type", "granted,waits,denied,released") as watch:
        assert next_event(watch) == ["resync"]
        first, second = (start_job(node.socket(1), "a", "--range", part) for part in ("0:10", "0x10:"))
        third = queue(node, start_job, "a", "--range", "5:12")
        fails(run(node, 1, "a", "--range", "11:12", "-n", "--", "true"), BUSY)
        (wait,) = node.answer(1, "why", "a")["waits"]
        assert [one["pid"] for one in wait["blockers"]] == [first.pid] and "EX on 5:12" in wait["sentence"]
        assert node.answer(1, "ls")["locks"][0]["range"] == first_range and "EX 0:10" in says(node, "top")
        assert says(node, "show", "a", "--range", "12:16") == "a (range 12:16) is free.\n"
        assert node.answer(1, "revoke", "a", "--range", "99:", "--dry-run")["token"] == second.token
        first.finish()
        third.started()
        assert [next_event(watch, "range") for _ in range(6)] == [
            ["granted", first_range], ["granted", {"start": 16, "end": None}], ["waits", {"start": 5, "end": 12}],
            ["denied", {"start": 11, "end": 12}], ["released", first_range], ["granted", {"start": 5, "end": 12}]]


def test_a_script_holds_several_ranges_of_one_name(node: ScriptCluster) -> None:
    def script(verb: str, part: str, *options: str) -> subprocess.CompletedProcess[str]:
        return node.of("script", 1, verb, "a", "--range", part, *options)

    tokens = {part: succeeds(script("lock", part)) for part in ("0:10", "10:20")}
    assert {part: succeeds(script("held", part)) for part in tokens} == tokens
    for part in ("5:6", "0:"):
        fails(script("lock", part), USAGE, "overlaps")
    succeeds(script("convert", "10:20", "-s"))
    succeeds(script("unlock", "0:10"))
    fails(node.of("script", 1, "unlock", "a"), LOST, "--range 10:20")
    assert [(one["mode"], one["range"]["start"]) for one in node.answer(1, "show", "a")["holders"]] == [("PR", 10)]
    succeeds(script("unlock", "10:20"))


def test_a_nested_run_deadlocks_only_if_the_ranges_overlap(node: ScriptCluster, start_job: StartJob) -> None:
    nested = ("run", "a", "--range", "0:10", "--", "lockctl", "run", "a", "--range")
    fails(node.of("script", 1, *nested, "9:20", "--", "true"), USAGE, "ancestor")

    # The inner call reports the failure only after it has checked its ancestors.
    retain(node)
    revoked(node, start_job(node.socket(1), "a", "--range", "10:20"))
    with waiting(node, None, 1, *nested, "10:20", "--", "true") as outer:
        assert "waiting for recovery" in outer.stderr.readline()


# ---- The last release ----

def test_the_released_lockctl_shows_a_retained_lock(node: ScriptCluster, start_job: StartJob) -> None:
    old = (h.released(h.LAST_RELEASE).lockctl, "--socket", node.socket(1))
    retain(node)
    revoked(node, start_job(node.socket(1), "a", "--range", "1:2"))
    assert "retained" in succeeds(h.run(*old, "ls")) and "retained" in succeeds(h.run(*old, "show", "a"))
    fails(h.run(*old, "leader", "a"), 1)
    succeeds(h.run(*old, "restore", exported(node)))
