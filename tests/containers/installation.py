"""A private copy of containers/kubernetes with a namespace of its own. It is set up with the commands of containers.md."""

import re
import shutil
import subprocess
from pathlib import Path

import harness as h
from kubernetes import DEADLINE, Kubectl, Object, wait_until

PODS = ("ringlock-0", "ringlock-1", "ringlock-2")
MANIFESTS = ("cluster.yaml", "application.yaml", "kustomization.yaml", "updater.yaml")
LAST, OUTDATED = "0.11.0", "0.10.0"
RELEASES = {LAST: h.LAST_RELEASE, OUTDATED: h.OUTDATED_RELEASE}

# Each tool prunes an object that has left the manifests, unless it has this annotation.
KEPT_BY = {"Argo CD": ("argocd.argoproj.io/sync-options", "Prune=false"),
           "Flux": ("kustomize.toolkit.fluxcd.io/prune", "disabled")}


def documented(text: str) -> str:
    """Returns the one code block of the manual that contains this text."""
    page = Path(h.ROOT, "docs/operate/containers.md").read_text()
    blocks = re.findall(r"^ *```\w+\n(.*?)^ *```", page, re.DOTALL | re.MULTILINE)
    [block] = [block for block in blocks if text in block]
    return block


class Installation:
    def __init__(self, control: Kubectl, namespace: str) -> None:
        self.kubectl = Kubectl(control.folder, namespace)
        self.folder = control.folder / namespace
        self.folder.mkdir()
        control("create", "namespace", namespace)
        control("label", "namespace", namespace, *(f"pod-security.kubernetes.io/{how}=restricted" for how in ("enforce", "warn")))
        wait_until(lambda: self.kubectl.run("get", "serviceaccount", "default").returncode == 0, "the namespace is usable")
        self.copy_current(*MANIFESTS, "lockd.toml", "replace-pods")
        self.shell(documented("lockctl keygen key"))
        self.shell(documented(">callers"))

    def copy_current(self, *names: str) -> None:
        for name in names:
            shutil.copy(Path(h.ROOT, "containers/kubernetes", name), self.folder)

    def copy_released(self, version: str) -> None:
        for name in (*MANIFESTS, "lockd.toml"):
            if (version, name) == (OUTDATED, "updater.yaml"):
                continue
            shown = h.run("git", "show", f"{RELEASES[version]}:containers/kubernetes/{name}", cwd=h.ROOT)
            if shown.returncode != 0:
                raise h.Unavailable(f"this clone lacks the commit {RELEASES[version]}")
            (self.folder / name).write_text(shown.stdout)

    def add_migration(self) -> None:
        with open(self.folder / "kustomization.yaml", "a", encoding="utf-8") as file:
            file.write(documented("initContainers"))

    def edit(self, name: str, pattern: str, replacement: str) -> None:
        text, count = re.subn(pattern, replacement, (self.folder / name).read_text())
        h.check(count, f"{name} contains {pattern}")
        (self.folder / name).write_text(text)

    def configure(self, changes: Object) -> None:
        path = self.folder / "lockd.toml"
        h.write_configuration(path, h.merged(h.read_configuration(path), changes))

    def shell(self, script: str) -> str:
        return h.call("bash", "-ec", script, cwd=self.folder, env=self.kubectl.environment, timeout=4 * DEADLINE)

    def apply(self, *options: str) -> None:
        """Returns once the controller has acted on the change."""
        self.kubectl("apply", "--validate=strict", "--warnings-as-errors", f"--kustomize={self.folder}", *options)
        generation = self.kubectl.get("statefulset", "ringlock")["metadata"]["generation"]
        self.await_field("statefulset/ringlock", ".status.observedGeneration", generation)

    def prune(self, tool: str) -> None:
        """Deletes the ConfigMaps and Secrets that this tool would prune."""
        wanted = self.kubectl("apply", "--dry-run=client", f"--kustomize={self.folder}", "--output=name").split()
        key, value = KEPT_BY[tool]
        for found in self.kubectl.get("configmaps,secrets")["items"]:
            name, annotations = f"{found['kind'].lower()}/{found['metadata']['name']}", found["metadata"].get("annotations", {})
            was_applied = "kubectl.kubernetes.io/last-applied-configuration" in annotations
            if was_applied and name not in wanted and annotations.get(key) != value:
                self.kubectl("delete", name)

    def await_field(self, what: str, field: str, value: object) -> None:
        self.kubectl("wait", what, f"--for=jsonpath={{{field}}}={value}", f"--timeout={DEADLINE}s")

    def try_to_replace_a_pod(self, *options: str) -> subprocess.CompletedProcess[str]:
        return h.run(self.folder / "replace-pods", "--wait", "0", *options, env=self.kubectl.environment)

    def pods(self, application: str = "ringlock") -> dict[str, Object]:
        """Leaves out the pods that are terminating."""
        found = self.kubectl.get("pods", f"--selector=app.kubernetes.io/name={application}")["items"]
        return {pod["metadata"]["name"]: pod for pod in found if "deletionTimestamp" not in pod["metadata"]}

    def uids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def await_pods(self) -> None:
        wait_until(lambda: tuple(self.pods()) == PODS, "all pods exist")
