"""A Kubernetes control plane on loopback, and a stand-in for the kubelet that runs its pods with podman."""

import base64
import contextlib
import json
import os
import secrets

import harness as h
from podman import CONFINED

SERVER = "https://127.0.0.1:6443"
ETCD = "http://127.0.0.1:2379"
CONTROLLERS = "statefulset,deployment,replicaset,disruption,serviceaccount"
NETWORK = "pods"


class Kubectl:
    def __init__(self, config):
        self.command = ["kubectl", f"--kubeconfig={config}", f"--cache-dir={config}.cache"]

    def run(self, *arguments):
        return h.run(*self.command, *arguments)

    def __call__(self, *arguments):
        return h.call(*self.command, *arguments)

    def get(self, *what):
        return json.loads(self("get", *what, "--output=json"))


@contextlib.contextmanager
def control_plane(folder):
    """Starts etcd, the API server and the controllers. The ports are fixed, so call it inside own_namespace()."""
    h.require_programs("etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "openssl",
                       remedy="install kubernetes-server, kubernetes-client and etcd from conda-forge")
    token = secrets.token_hex()
    key, config = folder / "accounts.key", folder / "kubeconfig"
    h.call("openssl", "genrsa", "-out", key, "2048")
    (folder / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    config.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": SERVER, "certificate-authority": f"{folder}/apiserver.crt"}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    kubectl = Kubectl(config)
    with contextlib.ExitStack() as stack:
        def start(*command):
            daemon = stack.enter_context(h.Daemon(command, folder / f"{command[0]}.log"))
            stack.callback(daemon.kill)
            return daemon
        start("etcd", f"--data-dir={folder}/etcd", f"--listen-client-urls={ETCD}", f"--advertise-client-urls={ETCD}")
        server = start("kube-apiserver", f"--etcd-servers={ETCD}", f"--cert-dir={folder}", "--bind-address=127.0.0.1",
                       "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--token-auth-file={folder}/tokens",
                       "--service-cluster-ip-range=198.51.100.0/24", f"--service-account-issuer={SERVER}",
                       f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}")
        server.await_log("Serving securely")
        server.wait_until(lambda: kubectl.run("get", "--raw=/readyz").returncode == 0, "the API server is ready")
        start("kube-controller-manager", f"--kubeconfig={config}", "--secure-port=0", "--leader-elect=false",
              f"--controllers={CONTROLLERS}")
        yield kubectl


class Kubelet:
    """Runs the containers of pods with their commands, host names and volumes. It knows what the manifests use, no more."""

    def __init__(self, kubectl, podman, folder):
        self.kubectl, self.podman, self.folder = kubectl, podman, folder
        podman("network", "create", NETWORK)

    def files_of(self, source):
        if "configMap" in source:
            files = self.kubectl.get("configmap", source["configMap"]["name"])["data"]
            return {name: text.encode() for name, text in files.items()}
        secret = self.kubectl.get("secret", source["secret"].get("name") or source["secret"]["secretName"])
        return {name: base64.b64decode(text) for name, text in secret["data"].items()}

    def volume_path(self, pod, name):
        return self.folder / pod["metadata"]["name"] / name

    def make_volume(self, pod, volume):
        path, group = self.volume_path(pod, volume["name"]), pod["spec"]["securityContext"]["fsGroup"]
        if path.exists():
            return
        path.mkdir(parents=True)
        os.chown(path, 0, group)
        path.chmod(0o2775)
        if mounted := volume.get("projected") or volume.get("secret"):
            (path / "..1").mkdir()
            (path / "..data").symlink_to("..1")
            for source in mounted.get("sources", [volume]):
                for name, content in self.files_of(source).items():
                    (path / name).symlink_to(f"..data/{name}")
                    (path / name).write_bytes(content)
                    (path / name).chmod(mounted["defaultMode"])

    def start(self, pod, container):
        spec, name = pod["spec"], self.name(pod, container)
        for volume in spec["volumes"]:
            self.make_volume(pod, volume)
        options = [f"--volume={self.volume_path(pod, mount['name'])}:{mount['mountPath']}"
                   + (":ro" if mount.get("readOnly") else "") for mount in container["volumeMounts"]]
        if "subdomain" in spec:
            options += [f"--hostname={spec['hostname']}", f"--network-alias={spec['hostname']}.{spec['subdomain']}"]
        self.podman("run", "--detach", *CONFINED, f"--name={name}", f"--network={NETWORK}", *options,
                    f"--group-add={spec['securityContext']['fsGroup']}", container["image"], *container["command"])
        self.podman.prefer(name)

    @staticmethod
    def name(pod, container):
        return f"{pod['metadata']['name']}-{container['name']}"

    def probe(self, pod, container, kind):
        return self.podman.run("exec", self.name(pod, container), *container[kind]["exec"]["command"])

    def await_probe(self, pod, container, kind):
        h.wait_until(lambda: self.probe(pod, container, kind).returncode == 0, f"{self.name(pod, container)} passes its {kind}")
