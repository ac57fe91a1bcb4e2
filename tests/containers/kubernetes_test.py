"""Tests the manifests with a real API server and podman. This is part of a long run; see docs/containers.md."""

import json
import shutil

import pytest

import harness as h
from kubernetes import Kubelet, control_plane
from podman import SCRIPTS


@pytest.fixture(scope="module")
def kubectl(image, tmp_path_factory):
    """A control plane that enforces the strictest security profile, after the commands of docs/containers.md."""
    folder = tmp_path_factory.mktemp("kubernetes")
    manifests = shutil.copytree(f"{SCRIPTS}/kubernetes", folder / "manifests",
                                ignore=shutil.ignore_patterns("key", "agents.pem", "*.agent.toml"))
    h.call(h.LOCKCTL, "keygen", "key", cwd=manifests)
    h.call(h.LOCKCTL, "setup", "agent", "example", "--folder", ".", cwd=manifests)
    with control_plane(folder) as made:
        made("label", "namespace", "default", *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn")))
        made("apply", "--validate=strict", "--warnings-as-errors", "--kustomize", manifests)
        h.wait_until(lambda: len(made.get("pods")["items"]) == 5, "the controllers create all pods, though none is ready")
        yield made


def pods_of(kubectl, name):
    return kubectl.get("pods", f"--selector=app.kubernetes.io/name={name}")["items"]


def test_the_budget_lets_one_of_three_pods_go(kubectl):
    def await_budget(healthy):
        h.wait_until(lambda: kubectl.get("poddisruptionbudget", "ringlock")["status"]["currentHealthy"] == healthy,
                     f"the budget counts {healthy} ready pods")
        return kubectl.get("poddisruptionbudget", "ringlock")["status"]["disruptionsAllowed"]

    def set_ready(pod):
        status = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
        kubectl("patch", "pod", pod, "--subresource=status", f"--patch={json.dumps(status)}")

    set_ready("ringlock-0")
    set_ready("ringlock-1")
    assert await_budget(2) == 0
    set_ready("ringlock-2")
    assert await_budget(3) == 1


def test_the_service_names_all_pods_before_they_are_ready(kubectl):
    service = kubectl.get("service", "ringlock")["spec"]
    assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]
    pods = pods_of(kubectl, "ringlock")
    assert len(pods) == 3
    for pod in pods:
        assert pod["spec"]["subdomain"] == "ringlock" and service["selector"].items() <= pod["metadata"]["labels"].items()


def test_the_pods_form_a_cluster_and_one_with_a_new_volume_is_not_ready(kubectl, podman, tmp_path):
    kubelet = Kubelet(kubectl, podman, tmp_path)
    nodes = [(pod, pod["spec"]["containers"][0]) for pod in pods_of(kubectl, "ringlock")]
    kubelet.start(*nodes[0])
    kubelet.await_probe(*nodes[0], "startupProbe")
    assert kubelet.probe(*nodes[0], "livenessProbe").returncode == 0
    assert kubelet.probe(*nodes[0], "readinessProbe").returncode != 0
    for node in nodes[1:]:
        kubelet.start(*node)
    for node in nodes:
        kubelet.await_probe(*node, "readinessProbe")
    first, last = kubelet.name(*nodes[0]), kubelet.name(*nodes[2])
    assert "unsafe permissions" not in podman.log(first)

    applications = pods_of(kubectl, "example")
    for pod in applications:
        [agent], [application] = pod["spec"]["initContainers"], pod["spec"]["containers"]
        kubelet.start(pod, agent)
        kubelet.await_probe(pod, agent, "startupProbe")
        kubelet.start(pod, application)

    def one_holds_and_one_waits():
        status = json.loads(podman("exec", first, "lockctl", "--json", "status"))
        return (status["locks"], status["waiting"]) == (2, 1)
    h.wait_until(one_holds_and_one_waits, "one application holds the lock, and the other waits")

    podman("rm", "--force", last)
    shutil.rmtree(kubelet.volume_path(nodes[2][0], "state"))
    kubelet.start(*nodes[2])
    h.wait_until(lambda: "no vote" in kubelet.probe(*nodes[2], "readinessProbe").stdout, "the probe names the missing vote")
    podman("exec", first, "lockctl", "members", "replace", "3")
    kubelet.await_probe(*nodes[2], "readinessProbe")
    for pod in applications:
        assert podman.inspect(kubelet.name(pod, application))["State"]["Running"]
        podman("stop", kubelet.name(pod, agent))
        assert podman.inspect(kubelet.name(pod, agent))["State"]["ExitCode"] == 0
