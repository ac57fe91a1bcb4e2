"""A Kubernetes node in a virtual machine, with containerd, the kubelet and kube-proxy. None of these runs on the host.

The scheduler and CoreDNS run beside the control plane, where they need no emulation."""

import contextlib
import json
import shutil
import socket
from pathlib import Path
from typing import Iterator

import guest_image
import harness as h
from guest import NETWORKS, Guest
from guest_root import installed_root
from kubernetes import ADDRESS, DEADLINE, REMEDY, Kubectl, running, wait_until
from podman import Podman

FILES = Path(__file__).parent / "worker"
PACKAGES = ("containerd", "crun", "containernetworking-plugins", "nftables")
GUEST_ADDRESS = "203.0.113.1"
VOLUMES = 12

# Many clusters cache names for this long, so the nodes see the old address of a replaced pod for a while.
COREFILE = """. {{
  bind {address}
  kubernetes cluster.local {{
    kubeconfig {config} test
    ttl 30
  }}
  cache 30
}}
"""


def collect_programs(folder: Path) -> None:
    """Unpacks what the image of the guests lacks. This needs the network."""
    h.require_root("because it creates networks for a virtual machine")
    h.require_programs("qemu-system-x86_64", "mmdebstrap", remedy="run tools/install-deps --guests")
    h.require_programs("kubelet", "kube-proxy", "kube-scheduler", "coredns", remedy=REMEDY)
    guest_image.image()
    downloads = folder / "downloads"
    (downloads / "partial").mkdir(parents=True)
    h.call("apt-get", "install", "--download-only", "--yes", "--no-install-recommends", f"-oDir::Cache={downloads}",
           f"-oDir::Cache::archives={downloads}", f"-oDir::State::extended_states={downloads}/states",
           f"-oDir::State::status={installed_root(guest_image.CACHE)}/var/lib/dpkg/status", *PACKAGES, timeout=DEADLINE)
    for package in downloads.glob("*.deb"):
        h.call("dpkg-deb", "--extract", package, folder)
    shutil.rmtree(downloads)
    for program in ("kubelet", "kube-proxy"):
        shutil.copy(shutil.which(program), folder / "usr/bin")


def create_volumes(kubectl: Kubectl, guest: Guest) -> None:
    kubectl.create("StorageClass", "local", apiVersion="storage.k8s.io/v1", provisioner="kubernetes.io/no-provisioner")
    kubectl("annotate", "storageclass", "local", "storageclass.kubernetes.io/is-default-class=true")
    guest.do(f"mkdir -p /volumes/{{1..{VOLUMES}}}")
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [guest.name]}]}
    for number in range(1, VOLUMES + 1):
        kubectl.create("PersistentVolume", f"volume-{number}", spec={
            "storageClassName": "local", "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/volumes/{number}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}})


@contextlib.contextmanager
def worker(kubectl: Kubectl, podman: Podman, programs: Path) -> Iterator[Guest]:
    """Boots a node that has all images of `podman`. collect_programs() must have filled the folder `programs`."""
    folder = kubectl.folder
    podman.derive("localhost/pause", 'CMD ["sleep", "infinity"]', FILES)
    images = {name for image in json.loads(podman("images", "--format=json")) for name in image.get("Names") or []}
    podman("save", "--multi-image-archive", f"--output={programs}/images.tar",
           *sorted(images - {"localhost/ringlock-base:latest"}))
    for path in (*FILES.iterdir(), kubectl.config, folder / "apiserver.crt"):
        shutil.copy(path, programs)
    guest_image.make_disk(folder / "packages", programs, "1G")
    (folder / "shared").write_bytes(bytes(4096))
    (folder / "Corefile").write_text(COREFILE.format(address=ADDRESS, config=kubectl.config))

    guest = Guest(1, guest_image.image(), folder, [])
    h.call("ip", "-batch", "-", input="\n".join([
        *(f"tuntap add {guest.name}.{net} mode tap" for net in NETWORKS), f"link set {guest.name}.0 up",
        f"route add {GUEST_ADDRESS} dev {guest.name}.0 src {ADDRESS}",
        f"route add 10.0.0.0/8 via {GUEST_ADDRESS} src {ADDRESS}"]))
    with contextlib.ExitStack() as stack:
        stack.enter_context(socket.create_server(str(guest.path("power")), family=socket.AF_UNIX))
        stack.enter_context(running(folder, "coredns", "-conf", f"{folder}/Corefile"))
        stack.enter_context(running(folder, "kube-scheduler", f"--kubeconfig={kubectl.config}", "--secure-port=0",
                                    "--leader-elect=false"))
        stack.callback(guest.cut_power)
        guest.power_on()
        guest.await_boot()
        guest.do("bash /packages/start.sh")
        create_volumes(kubectl, guest)
        wait_until(lambda: " Ready " in kubectl("get", "nodes"), "the kubelet has registered its node")
        yield guest
