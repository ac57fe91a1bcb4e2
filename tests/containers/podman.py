"""Runs podman with storage of its own, in namespaces of its own, so that it changes nothing on the machine."""

import contextlib
import json
import os
import re
import select
import shutil
import socket
import tempfile
from pathlib import Path

import harness as h

IMAGE = "localhost/ringlock"
SCRIPTS = os.path.join(h.ROOT, "containers")
WEB = os.path.join(h.BUILD, "tools", "lockd-web")
PROGRAMS = ("lockd", "lockd-agent", "lockd-web", "lockctl")
BUILD_SECONDS = 1800
NAME_SERVER = "192.0.2.53"
LIMITS = ["nofile=8192:8192", "nproc=4096:4096"]  # podman's defaults are above what a confined root may set.

# Without --read-only-tmpfs=false, podman would add a writable /tmp and /run, which Docker and Kubernetes do not.
CONFINED = ["--read-only", "--read-only-tmpfs=false", "--cap-drop=ALL", "--security-opt=no-new-privileges"]


class Podman:
    def __init__(self, folder):
        self.folder = folder
        # A build cannot turn cgroups off as the containers do, but it needs none in a chroot.
        self.environment = {**os.environ, "BUILDAH_ISOLATION": "chroot", "CONTAINERS_CONF": f"{folder}/containers.conf",
                            "CONTAINERS_STORAGE_CONF": f"{folder}/storage.conf"}
        h.write_configuration(f"{folder}/storage.conf", {
            "storage": {"driver": "overlay", "graphroot": f"{folder}/storage", "runroot": "/run/containers"}})
        h.write_configuration(f"{folder}/containers.conf", {
            "containers": {"cgroups": "disabled", "log_driver": "k8s-file", "default_ulimits": LIMITS},
            "engine": {"runtime": "crun", "cgroup_manager": "cgroupfs", "events_logger": "file"},
            "network": {"network_backend": "netavark", "network_config_dir": f"{folder}/networks"}})

    def run(self, *arguments, **options):
        return h.run("podman", *arguments, env=self.environment, **options)

    def __call__(self, *arguments, **options):
        return h.call("podman", *arguments, env=self.environment, **options)

    def derive(self, tag: str, instructions: str, context: os.PathLike[str] | str) -> None:
        """Builds an image that differs from ours by these instructions."""
        self("build", "--pull-never", f"--tag={tag}", "--file=-", context, input=f"FROM {IMAGE}\n{instructions}\n")

    def derive_with_programs(self, tag: str, folder: Path) -> None:
        """Builds an image with the programs of another build, and checks that each of them starts."""
        programs = [folder / name for name in PROGRAMS]
        # Our image has only the libraries that our own programs load. The loader prefers those to the copies in /usr/lib.
        libraries = set(re.findall(r"=> (/\S+)", h.call("ldd", *programs)))
        with tempfile.TemporaryDirectory() as context:
            for name, files in (("bin", programs), ("lib", libraries)):
                os.mkdir(f"{context}/{name}")
                for file in files:
                    shutil.copy(file, f"{context}/{name}")
            self.derive(tag, "COPY . /usr/", context)
        for name in PROGRAMS:
            self("run", "--rm", "--network=none", tag, name, "--version")

    def inspect(self, container):
        return json.loads(self("inspect", "--type=container", container))[0]

    def address(self, container):
        [network] = self.inspect(container)["NetworkSettings"]["Networks"].values()
        return network["IPAddress"]

    def prefer(self, container):
        h.prefer(self.inspect(container)["State"]["Pid"])

    def log(self, container):
        ended = self.run("logs", container)
        return ended.stdout + ended.stderr

    def clear(self):
        """Prints the logs of all containers, which pytest shows after a failure, and removes all but the images."""
        for container in self("ps", "--all", "--format={{.Names}}").split():
            print(f"--- the log of {container}\n{self.log(container)}")
        self("rm", "--all", "--force", "--time=0")
        self("volume", "rm", "--all")
        self("network", "prune", "--force")


@contextlib.contextmanager
def outer_name_server(folder):
    """Stands in for the Internet's DNS in the namespace, and answers that no name exists.

    podman's own name server forwards the name of a container that is gone, and answers nothing else until it has a reply."""
    h.call("ip", "address", "add", NAME_SERVER, "dev", "lo")
    with open(f"{folder}/resolv.conf", "w") as file:
        file.write(f"nameserver {NAME_SERVER}\n")
    h.call("mount", "--bind", file.name, "/etc/resolv.conf")
    background = h.Background()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((NAME_SERVER, 53))

        def serve():
            while not background.over.is_set():
                if select.select([server], [], [], 0.1)[0]:
                    query, client = server.recvfrom(4096)
                    server.sendto(query[:2] + b"\x81\x83" + query[4:], client)  # The flags of an NXDOMAIN response.
        background.add(serve)
        with background:
            yield


@contextlib.contextmanager
def empty_podman(prepare=lambda: None):
    """A Podman without images. `prepare` runs before the namespaces are entered, so it can use the network."""
    h.require_programs("podman", "crun", "mmdebstrap", "/usr/lib/podman/netavark", "/usr/lib/podman/aardvark-dns",
                       remedy="run tools/install-deps --containers")
    if not h.is_real_root():
        raise h.Unavailable("these tests run podman as root")
    prepare()
    with tempfile.TemporaryDirectory(prefix="ringlock-podman-") as folder, h.own_namespace(), outer_name_server(folder):
        for shared in ("/run", "/dev/shm", "/var/lib/containers"):
            os.makedirs(shared, exist_ok=True)
            h.call("mount", "-t", "tmpfs", "none", shared)
        h.call("mount", "-t", "cgroup2", "none", "/sys/fs/cgroup")  # crun refuses a mixture of both versions.
        yield Podman(folder)


@contextlib.contextmanager
def podman_with_image():
    """Loads the image from the archive RINGLOCK_IMAGE, or else builds it from the programs of the build."""
    def make_base():
        h.call(f"{SCRIPTS}/make-base", f"{h.BUILD}/base-image", h.LOCKD, h.AGENT, WEB, h.LOCKCTL, timeout=BUILD_SECONDS)

    with empty_podman(make_base) as podman:
        if archive := os.environ.get("RINGLOCK_IMAGE"):
            podman("load", f"--input={archive}")
            podman("tag", IMAGE, f"{IMAGE}:{h.call(h.LOCKD, '--version').split()[1]}")
        else:
            h.call(f"{SCRIPTS}/build", h.BUILD, env=podman.environment, timeout=BUILD_SECONDS)
        yield podman
