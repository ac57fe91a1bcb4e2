"""Runs the manifests and the procedures of docs/operate/containers.md under a real kubelet, in a virtual machine.

This is part of a long run."""

import base64
import contextlib
import json
import os
import secrets
import textwrap
from pathlib import Path
from typing import Iterator

import pytest

import harness as h
from installation import KEPT_BY, LAST, MANIFESTS, OUTDATED, PODS, RELEASES, Installation, documented
from kubernetes import DEADLINE, Kubectl, Object, control_plane, wait_until
from podman import IMAGE, Podman, podman_with_image
from worker import collect_programs, worker

pytestmark = pytest.mark.timed

# On a busy host, an emulated machine can stall for more than ten seconds while it starts a pod.
TIMING = {"token_timeout_ms": 5000, "token_retransmit_ms": 250, "persist_timeout_ms": 5000, "lease_ms": 30000}
HOLDER = """
apiVersion: v1
kind: Pod
metadata: {name: holder}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: holder
      image: localhost/holder:1
      command: [holder]
      resources: {requests: {cpu: 100m}}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
"""


class Site(Installation):
    def fit_into_guest(self) -> None:
        """All pods share one machine with one emulated processor."""
        self.edit("cluster.yaml", r"      affinity:\n(        .*\n)+", "")
        self.edit("cluster.yaml", "cpu: 250m", "cpu: 200m")
        self.edit("cluster.yaml", "periodSeconds: 10", "periodSeconds: 60")
        self.edit("updater.yaml", r'update-pods, "\d+"', 'update-pods, "20"')
        for name in ("cluster.yaml", "application.yaml", "updater.yaml"):
            self.edit(name, r"periodSeconds: \d\n", "periodSeconds: 15\n")
            self.edit(name, "timeoutSeconds: 5", "timeoutSeconds: 60")
        self.configure({"timing": TIMING})

    def await_ready(self) -> None:
        self.await_pods()
        self.kubectl("wait", "pods", *PODS, "--for=condition=Ready", f"--timeout={DEADLINE}s")

    def ask(self, *words: str, pod: str = "ringlock-1") -> Object:
        return json.loads(self.kubectl("exec", pod, "--", "lockctl", "--json", *words))

    def holders(self, lock: str) -> list[tuple[int, str]]:
        return [(holder["token"], holder["command"]) for holder in self.ask("show", lock)["holders"]]

    def await_example(self) -> list[tuple[int, str]]:
        self.kubectl("rollout", "status", "deployment/example")
        return wait_until(lambda: self.holders("example"), "the example holds its lock")

    def replace_all(self, script: str = "kubectl apply --kustomize . && ./replace-pods") -> None:
        before = self.uids()
        print(self.shell(script))
        assert len(self.uids() - before) == len(PODS)

    def pause_updater(self) -> None:
        self.shell(documented("--replicas=0").splitlines()[0])
        wait_until(lambda: "ringlock-updater" not in self.kubectl("get", "pods"), "the updater has stopped")

    def start_holder(self) -> None:
        self.kubectl("create", "--filename=-", input=HOLDER + textwrap.indent(documented("name: RINGLOCK_URL"), " " * 6))
        assert wait_until(lambda: self.kubectl.run("logs", "holder").stdout, "the client has started").startswith("granted")

    def stop_holder(self, token: int) -> None:
        self.kubectl.run("exec", "holder", "--", "sh", "-c", "kill 1")
        assert self.kubectl("logs", "--follow", "holder") == f"granted {token}\nheld throughout\n"

    def accepts(self, token: str) -> bool:
        return all(h.run("curl", "--fail", "--noproxy", "*", "--oauth2-bearer", token,
                         f"http://{pod['status']['podIP']}:7081/v1/holders?name=report").returncode == 0
                   for pod in self.pods().values())

    def remove(self) -> None:
        """Prints what pytest shows after a failure, and stops all pods."""
        print(self.kubectl("get", "pods,events"))
        for pod in self.kubectl("get", "pods", "--output=name").split():
            print(self.kubectl.run("logs", pod, "--all-containers", "--prefix", "--tail=30").stdout)
        self.kubectl("delete", "statefulsets,deployments,pods", "--all")


def add_images(podman: Podman, folder: Path) -> None:
    h.call("go", "build", "-o", folder / "holder", Path(__file__).with_name("holder.go"), cwd=f"{h.ROOT}/liblock/go",
           env={**os.environ, "CGO_ENABLED": "0"}, timeout=DEADLINE)
    podman.derive("localhost/holder:1", "COPY holder /usr/bin/", folder)
    for version, commit in RELEASES.items():
        with contextlib.suppress(h.Unavailable):
            podman.derive_with_programs(f"{IMAGE}:{version}", Path(h.released(commit).folder))


@pytest.fixture(scope="module")
def control(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kubectl]:
    h.require_programs("go")
    programs = tmp_path_factory.mktemp("programs")
    collect_programs(programs)
    with podman_with_image() as podman:
        add_images(podman, tmp_path_factory.mktemp("images"))
        with control_plane(tmp_path_factory.mktemp("kubelet")) as kubectl, worker(kubectl, podman, programs):
            yield kubectl


class TestNewInstallation:
    @pytest.fixture(scope="class")
    def site(self, control: Kubectl) -> Iterator[Site]:
        made = Site(control, "new")
        try:
            made.fit_into_guest()
            made.apply()
            made.await_ready()
            yield made
        finally:
            made.remove()

    def test_each_pod_and_the_service_serve_metrics_to_those_with_the_token(self, site: Site) -> None:
        token = (site.folder / "metrics-token").read_text().strip()
        service = site.kubectl.get("service", "ringlock-web")["spec"]["clusterIP"]
        for address in (*(pod["status"]["podIP"] for pod in site.pods().values()), service):
            curl = ("curl", "--silent", "--include", "--noproxy", "*", f"http://{address}:7080/metrics")
            wait_until(lambda: "\nringlock_ready 1\n" in h.run(*curl, "--oauth2-bearer", token).stdout, f"{address} has metrics")
            assert h.call(*curl).startswith("HTTP/1.1 401")

    def test_a_lock_names_the_pod_that_holds_it(self, site: Site) -> None:
        [(_, command)] = site.await_example()
        assert command.split(": ")[0] in [f"example/{pod}" for pod in site.pods("example")]

    def test_the_user_of_the_web_server_cannot_administer_the_cluster(self, site: Site) -> None:
        web = ("exec", "ringlock-0", "--container=web", "--")
        site.kubectl(*web, "lockctl", "ready")
        for command in ("members remove 3", "rules remove 1", "callers add other", "agents ban example"):
            assert "only root" in site.kubectl.run(*web, "lockctl", *command.split()).stderr, command
        assert "Read-only" in site.kubectl.run(*web, "sh", "-c", ": >/run/lockd/other").stderr

    def test_callers_are_added_without_replacing_a_pod(self, site: Site) -> None:
        before = site.uids()
        site.shell(documented("callers add billing"))
        stored = site.kubectl.get("secret", "billing-token")["data"]["token"]
        assert site.accepts(base64.b64decode(stored).decode())
        listed = secrets.token_hex()
        assert not site.accepts(listed)
        with open(site.folder / "callers", "a") as file:
            file.write(f"reports {listed}\n")
        site.shell(documented("kubectl replace"))
        wait_until(lambda: site.accepts(listed), "all servers have read the new file")
        assert site.uids() == before

    def test_a_go_client_and_an_agent_keep_their_locks_while_a_change_of_the_key_replaces_every_pod(self, site: Site) -> None:
        example = site.await_example()
        site.start_holder()
        [report] = site.holders("report")
        for step in documented("lockctl keys key --add").splitlines():
            site.replace_all(step)
            assert (site.holders("report"), site.holders("example")) == ([report], example)
        assert [node["key"] for node in site.ask("keys")["nodes"]] == [2, 2, 2]
        site.stop_holder(report[0])

    def test_a_pod_with_a_new_volume_blocks_an_update_until_it_has_its_vote(self, site: Site) -> None:
        site.pause_updater()
        site.kubectl("rollout", "restart", "statefulset/ringlock")
        site.kubectl("delete", "persistentvolumeclaim/state-ringlock-0", "pod/ringlock-0")
        site.await_pods()
        of_pod = f"--field-selector=involvedObject.uid={site.pods()['ringlock-0']['metadata']['uid']}"
        wait_until(lambda: "this pod has no vote" in site.kubectl("get", "events", of_pod), "the probe names the missing vote")
        before = site.uids()
        assert "not ready: ringlock-0" in site.try_to_replace_a_pod().stderr
        assert site.uids() == before
        site.ask("members", "replace", "1")
        site.await_field("poddisruptionbudget/ringlock", ".status.disruptionsAllowed", 1)
        assert site.try_to_replace_a_pod().stdout == "evicted ringlock-2\n"
        site.await_ready()

    def test_an_old_pod_gets_its_files_again_after_a_change_was_applied_with_pruning(self, site: Site) -> None:
        site.pause_updater()
        site.configure({"log": {"level": "debug"}})
        site.apply()
        for tool in KEPT_BY:
            site.prune(tool)
        # As after a reboot, the kubelet has to fill the volumes of a pod with the old specification again.
        old = site.pods()["ringlock-0"]["spec"]
        [config] = [volume for volume in old["volumes"] if volume["name"] == "config"]
        container = {"name": "lockd", "command": ["sh", "-c", "test -s /etc/lockd/lockd.toml && test -s /etc/lockd/key"],
                     "volumeMounts": [{"name": "config", "mountPath": "/etc/lockd"}],
                     **{key: old["containers"][0][key] for key in ("image", "securityContext")}}
        site.kubectl.create("Pod", "restarted", spec={"restartPolicy": "Never", "volumes": [config],
                                                      "securityContext": old["securityContext"], "containers": [container]})
        site.await_field("pod/restarted", ".status.phase", "Succeeded")

    def test_all_pods_restart_together_with_their_volumes(self, site: Site) -> None:
        site.ask("agents", "ban", "retired")
        settings = site.ask("export")
        site.kubectl("delete", "pods", *PODS)
        site.await_ready()
        assert site.ask("export") == settings

    def test_exported_settings_can_be_restored(self, site: Site) -> None:
        site.ask("rules", "add", "deny", "agent:example", "lock", "billing/*")
        export, restore = documented("lockctl export").splitlines()
        site.shell(export)
        site.ask("rules", "remove", "2")
        site.shell(restore)
        assert "billing/*" in json.dumps(site.ask("rules"))


def test_applying_the_manifests_updates_the_last_release_and_its_clients_keep_their_locks(control: Kubectl) -> None:
    h.released(RELEASES[LAST])
    site = Site(control, "last")
    try:
        site.copy_released(LAST)
        site.fit_into_guest()
        site.apply()
        site.await_ready()
        site.start_holder()
        [report] = site.holders("report")
        before = site.uids()

        site.copy_current(*MANIFESTS)
        site.fit_into_guest()
        site.apply()
        site.kubectl("wait", "deployment/ringlock-updater", "--for=condition=Available", f"--timeout={DEADLINE}s")
        assert len(site.uids() - before) == len(PODS)
        assert site.holders("report") == [report]
        assert site.accepts((site.folder / "example-token").read_text())
        site.stop_holder(report[0])
    finally:
        site.remove()


def test_a_held_installation_is_updated_taken_back_and_confirmed(control: Kubectl) -> None:
    h.released(RELEASES[LAST])
    site = Site(control, "old")
    try:
        site.copy_released(LAST)
        site.fit_into_guest()
        site.apply()
        site.await_ready()
        example = site.await_example()
        site.kubectl("rollout", "pause", "deployment/example")  # The holder of the lock keeps its pod and its old agent.
        old_format = site.ask("members")["format"]

        site.shell(documented("lockctl format hold"))
        site.copy_current(*MANIFESTS)
        site.fit_into_guest()
        current = h.call(h.LOCKD, "--version").split()[1]
        for version in (current, LAST, current):
            site.edit("kustomization.yaml", r"newTag: \S+", f"newTag: {version}")
            site.replace_all()
            assert version in site.kubectl("exec", "ringlock-0", "--", "lockd", "--version")
            assert (site.ask("members")["format"], site.holders("example")) == (old_format, example)
        site.shell(documented("lockctl format confirm"))
        wait_until(lambda: site.ask("members")["format"] > old_format, "the format rises")
        assert site.holders("example") == example
    finally:
        site.remove()


def test_an_outdated_installation_stops_the_updater_and_is_migrated(control: Kubectl) -> None:
    h.released(RELEASES[OUTDATED])
    site = Site(control, "outdated")
    try:
        site.copy_released(OUTDATED)
        site.fit_into_guest()
        site.apply()
        site.await_ready()
        site.ask("rules", "add", "deny", "agent:example", "lock", "billing/*")
        before = site.uids()

        site.copy_current(*MANIFESTS)
        site.fit_into_guest()
        site.apply()
        wait_until(lambda: "lockd init --migrate" in site.kubectl.run("logs", PODS[-1]).stdout, "the first new pod refuses")
        assert len(site.uids() & before) == len(PODS) - 1

        site.shell(documented("kubectl delete statefulset"))
        site.add_migration()
        site.apply()
        site.await_ready()
        assert "billing/*" in json.dumps(site.ask("rules"))
    finally:
        site.remove()
