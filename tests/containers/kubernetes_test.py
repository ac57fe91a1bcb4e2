"""Tests the manifests and replace-pods against a real API server and its controllers. This is part of a long run.

No pod runs here, so the tests set the status of the pods, and the answers to "kubectl exec". kubelet_test.py runs real pods."""

import itertools
import json
import shutil
from typing import Iterator

import pytest

import harness as h
from installation import MANIFESTS, PODS, Installation, documented
from kubernetes import Kubectl, control_plane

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

    def set_ready(self, *, but: tuple[str, ...] = ()) -> None:
        self.await_pods()
        for pod in PODS:
            condition = {"type": "Ready", "status": str(pod not in but), "lastTransitionTime": "2020-01-01T00:00:00Z"}
            status = {"status": {"phase": "Running", "conditions": [condition]}}
            self.kubectl("patch", "pod", pod, "--subresource=status", f"--patch={json.dumps(status)}")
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


@pytest.mark.parametrize("how", ["--server-side=false", "--server-side=true"])
def test_the_manifests_apply_over_those_of_the_last_release_and_stop_no_pod(control: Kubectl, how: str) -> None:
    site = Site(control)
    site.copy_released()
    site.apply(how)
    site.set_ready(but=("ringlock-0",))
    before = site.uids()
    site.copy_current(*MANIFESTS)
    if how == "--server-side=true":
        site.shell(documented("kubectl patch"))
    site.apply(how)
    assert site.uids() == before
    site.check_evicts("ringlock-0")
    site.await_pods()
    image = f"localhost/ringlock:{h.call(h.LOCKD, '--version').split()[1]}"
    containers = site.pods()["ringlock-0"]["spec"]["containers"]
    assert [(one["image"], one["imagePullPolicy"]) for one in containers] == [(image, "IfNotPresent")] * 2
