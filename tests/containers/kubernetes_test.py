"""Tests the manifests, replace-pods and the updater against a real API server and its controllers. This is part of a long run.

No pod runs here, so the tests set the status of the pods, and the answers of the nodes. kubelet_test.py runs real pods."""

import itertools
import json
import shutil
from typing import Iterator

import pytest

import harness as h
from installation import KEPT_BY, LAST, MANIFESTS, OUTDATED, PODS, Installation, documented
from kubernetes import DEADLINE, Kubectl, control_plane, wait_until
from updater import ADDRESSES, Answers, updater

pytestmark = pytest.mark.timed

numbers = itertools.count()


class Site(Installation):
    def __init__(self, control: Kubectl) -> None:
        super().__init__(control, f"test-{next(numbers)}")
        wrapper = self.folder / "kubectl"
        wrapper.write_text(f'#!/bin/sh\n[ "$1" != exec ] || exec sh "{self.folder}/$2"\nexec "{shutil.which("kubectl")}" "$@"\n')
        wrapper.chmod(0o755)
        self.kubectl.environment["PATH"] = f"{self.folder}:{self.kubectl.environment['PATH']}"
        for pod in PODS:
            self.on_exec(pod, """echo '"voter":true'""")

    def on_exec(self, pod: str, script: str) -> None:
        (self.folder / pod).write_text(script)

    def set_condition(self, pod: str, ready: bool) -> None:
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": "2020-01-01T00:00:00Z"}
        status = {"status": {"phase": "Running", "conditions": [condition], "podIP": ADDRESSES[pod]}}
        self.kubectl("patch", "pod", pod, "--subresource=status", f"--patch={json.dumps(status)}")

    def set_ready(self, *, but: tuple[str, ...] = ()) -> None:
        self.await_pods()
        for pod in PODS:
            self.set_condition(pod, pod not in but)
        self.await_field("poddisruptionbudget/ringlock", ".status.currentHealthy", len(PODS) - len(but))

    def change(self, level: str = "debug") -> None:
        self.configure({"log": {"level": level}})
        self.apply()

    def check_evicts(self, pod: str) -> None:
        before, uid = self.uids(), self.pods()[pod]["metadata"]["uid"]
        ended = self.try_to_replace_a_pod()
        assert before - self.uids() == {uid}, ended

    def check_waits(self, reason: str) -> None:
        before = self.uids()
        ended = self.try_to_replace_a_pod()
        assert ended.returncode == 75 and reason in ended.stderr
        assert self.uids() == before

    def check_updater_waits(self, reason: str, answers: Answers | None = None) -> None:
        before = self.uids()
        with updater(self, answers) as running:
            running.wait_until(lambda: running.has_logged("waiting, because"), "the updater has made its checks")
            assert running.has_logged(reason), running.log()
        assert self.uids() == before and not self.is_updater_ready()

    def is_updater_ready(self) -> bool:
        return bool((self.folder / "finished").read_text())


@pytest.fixture(scope="module")
def control(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kubectl]:
    with h.own_namespace(), control_plane(tmp_path_factory.mktemp("kubernetes")) as made:
        yield made


@pytest.fixture
def site(control: Kubectl) -> Site:
    made = Site(control)
    made.apply()
    return made


def test_all_pods_start_and_restart_together_although_none_is_ready(site: Site) -> None:
    site.await_pods()
    service = site.kubectl.get("service", "ringlock")["spec"]
    assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]
    before = site.uids()
    site.kubectl("delete", "pods", *PODS)
    site.await_pods()
    assert not site.uids() & before


@pytest.mark.parametrize("unready", PODS)
def test_an_update_stops_no_ready_pod_while_another_is_not_ready(site: Site, unready: str) -> None:
    site.set_ready(but=(unready,))
    before = site.uids()
    site.change()
    assert site.uids() == before
    site.check_evicts(unready)
    site.set_ready(but=(unready,))
    site.check_waits(f"not ready: {unready}")


def test_an_update_pauses_for_a_failure_and_finishes_when_it_is_repeated(site: Site) -> None:
    site.set_ready()
    site.change()
    site.check_evicts("ringlock-2")
    site.set_ready(but=("ringlock-0", "ringlock-2"))
    site.check_waits("not ready: ringlock-0 ringlock-2")
    for pod in ("ringlock-1", "ringlock-0"):
        site.set_ready()
        site.check_evicts(pod)
    site.set_ready(but=("ringlock-0",))
    site.check_waits("not ready: ringlock-0")
    site.set_ready()
    assert site.try_to_replace_a_pod().returncode == 0


def test_the_time_limit_starts_again_when_somebody_else_has_replaced_a_pod(site: Site) -> None:
    site.set_ready(but=("ringlock-0", "ringlock-1"))
    site.change()
    script = f"""source ./replace-pods; set +e; step
        SECONDS=100000; step; (( SECONDS >= 100000 )) || exit 1
        kubectl delete pod ringlock-2; kubectl wait --for=create pod/ringlock-2 --timeout={DEADLINE}s
        step; (( SECONDS < 100000 )) || exit 2"""
    site.shell(script)


def test_taking_back_a_bad_change_replaces_only_the_broken_pod(site: Site) -> None:
    site.set_ready()
    site.change("typo")
    site.check_evicts("ringlock-2")
    site.set_ready(but=("ringlock-2",))
    site.copy_current("lockd.toml")
    site.apply()
    site.check_evicts("ringlock-2")
    site.set_ready()
    assert site.try_to_replace_a_pod().returncode == 0


def test_an_update_notices_failures_before_kubernetes_does(site: Site) -> None:
    site.set_ready()
    site.change()
    for script, reason in (("exit 69", "does not confirm"), ("""echo '"voter":false'""", "has no vote"),
                           ("""echo '"voter":true,"state":"absent"'""", "reports an absent member")):
        site.on_exec("ringlock-0", script)
        site.check_waits(f"ringlock-0 {reason}")


def test_an_update_yields_to_a_drain_that_begins_after_its_checks(site: Site) -> None:
    site.set_ready()
    site.change()
    before = site.uids()
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "ringlock-0"}})
    path = f"/api/v1/namespaces/{site.kubectl.namespace}/pods/ringlock-0/eviction"
    site.on_exec("ringlock-1", f"""echo '{eviction}' | kubectl create --raw {path} --filename - && echo '"voter":true'""")
    assert "ringlock-2 cannot be evicted" in site.try_to_replace_a_pod().stderr
    assert len(before - site.uids()) == 1


def test_an_update_refuses_bad_input_and_clusters_without_a_spare_vote(site: Site) -> None:
    assert site.try_to_replace_a_pod("--wait", "soon").returncode == 64
    assert site.try_to_replace_a_pod("--namespace", "default").returncode == 69
    site.set_ready()
    site.edit("cluster.yaml", "replicas: 3", "replicas: 2")
    site.change()
    site.check_waits("no spare vote")
    site.kubectl("delete", "poddisruptionbudget", "ringlock")
    assert site.try_to_replace_a_pod().returncode == 69


def test_the_updater_replaces_the_pods_in_turn_and_is_ready_only_when_it_has_finished(site: Site) -> None:
    site.set_ready()
    with updater(site) as running:
        running.await_log("all 3 pods are up to date and ready")
        assert site.is_updater_ready()
        old = {pod: found["metadata"]["uid"] for pod, found in site.pods().items()}
        site.change()
        for pod in reversed(PODS):
            running.await_log(f"these pods are not ready: {pod}")
            del old[pod]
            assert len(site.uids() - set(old.values())) == len(PODS) - len(old) and not site.is_updater_ready()
            site.set_condition(pod, True)
        wait_until(site.is_updater_ready, "the updater is ready")
        assert [line for line in running.log().splitlines() if "evicted ringlock" in line] == [
            f"evicted {pod}" for pod in reversed(PODS)]
        assert running.stop() == 0


def test_the_updater_never_takes_the_last_spare_vote(site: Site) -> None:
    site.set_ready(but=("ringlock-0", "ringlock-1"))
    site.change()
    site.check_updater_waits("not ready: ringlock-0 ringlock-1")
    site.set_ready()
    for path, answer, reason in (("/health/ready", (503, "no quorum"), "does not confirm"),
                                 ("/api/v1/members", (503, ""), "does not confirm"),
                                 ("/api/v1/status", (200, '"voter":false'), "has no vote"),
                                 ("/api/v1/members", (200, '"state":"absent"'), "reports an absent member")):
        site.check_updater_waits(f"ringlock-1 {reason}", {("ringlock-1", path): answer})
    site.kubectl("patch", "poddisruptionbudget", "ringlock", '--patch={"spec":{"maxUnavailable":0}}')
    site.await_field("poddisruptionbudget/ringlock", ".status.disruptionsAllowed", 0)
    site.check_updater_waits("ringlock-2 cannot be evicted")
    site.kubectl("delete", "poddisruptionbudget", "ringlock")
    site.check_updater_waits("the disruption budget cannot be read")
    site.edit("cluster.yaml", "replicas: 3", "replicas: 2")
    site.apply()
    wait_until(lambda: len(site.pods()) == 2, "the third pod has gone")
    site.check_updater_waits("no spare vote")


def test_the_updater_may_only_read_the_cluster_and_evict_its_pods(site: Site) -> None:
    def rights(account: str) -> set[tuple[str, str, str]]:
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview",
                  "spec": {"namespace": site.kubectl.namespace}}
        answer = site.kubectl("create", "--filename=-", "--output=json", "--validate=false",
                              f"--as=system:serviceaccount:{site.kubectl.namespace}:{account}", input=json.dumps(review))
        return {right for rule in json.loads(answer)["status"]["resourceRules"]
                for right in itertools.product(rule["verbs"], rule["resources"], rule.get("resourceNames", ["*"]))}

    pods = [f"ringlock-{ordinal}" for ordinal in range(7)]
    assert wait_until(lambda: rights("ringlock-updater") - rights("default"), "the role is in force") == {
        ("get", "statefulsets", "*"), ("get", "poddisruptionbudgets", "*"),
        *(("get", "pods", pod) for pod in pods), *(("create", "pods/eviction", pod) for pod in pods)}


def test_a_paused_updater_stays_paused_when_a_change_is_applied(site: Site) -> None:
    site.shell(documented("--replicas=0").splitlines()[0])
    site.change()
    assert site.kubectl.get("deployment", "ringlock-updater")["spec"]["replicas"] == 0


@pytest.mark.parametrize("tool", KEPT_BY)
def test_pruning_keeps_what_the_old_pods_mount(control: Kubectl, tool: str) -> None:
    site = Site(control)
    site.copy_released(LAST)
    site.apply()
    site.await_pods()
    site.copy_current(*MANIFESTS)
    site.apply()
    site.shell("lockctl keys key --add")
    site.change()
    site.prune(tool)
    [config] = [volume for volume in site.pods()["ringlock-0"]["spec"]["volumes"] if volume["name"] == "config"]
    for source in config["projected"]["sources"]:
        [(kind, mounted)] = source.items()
        site.kubectl.get(kind, mounted["name"])


@pytest.mark.parametrize("how", ["--server-side=false", "--server-side=true"])
def test_the_manifests_apply_over_those_of_the_last_release_and_stop_no_pod(control: Kubectl, how: str) -> None:
    site = Site(control)
    site.copy_released(LAST)
    site.apply(how)
    site.set_ready(but=("ringlock-0",))
    before = site.uids()
    site.copy_current(*MANIFESTS)
    site.apply(how)
    assert site.uids() == before
    site.check_evicts("ringlock-0")
    site.await_pods()
    image = f"localhost/ringlock:{h.call(h.LOCKD, '--version').split()[1]}"
    containers = site.pods()["ringlock-0"]["spec"]["containers"]
    assert [(one["image"], one["imagePullPolicy"]) for one in containers] == [(image, "IfNotPresent")] * 2


def test_the_migration_stops_all_pods_keeps_their_volumes_and_runs_before_each_daemon(control: Kubectl) -> None:
    site = Site(control)
    site.copy_released(OUTDATED)
    site.apply()
    site.await_pods()

    def claims() -> set[str]:
        return {claim["metadata"]["uid"] for claim in site.kubectl.get("persistentvolumeclaims")["items"]}
    before = claims()
    site.shell(documented("kubectl delete statefulset"))
    assert not site.pods()
    site.copy_current(*MANIFESTS)
    site.add_migration()
    site.apply()
    site.await_pods()
    assert claims() == before and len(before) == len(PODS)
    for pod in site.pods().values():
        [migration], [daemon, _] = pod["spec"]["initContainers"], pod["spec"]["containers"]
        assert migration["command"] == ["lockd", "init", "--migrate"] and migration["image"] == daemon["image"]
