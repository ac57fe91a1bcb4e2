"""Plain daemons that run the way pods do: one configuration for all, host names, and volumes that start empty."""

import os
import shutil

import harness as h

PORT = 5500


def host_name(node):
    return f"pod-{node - 1}"


def full_name(node):
    return f"{host_name(node)}.ringlock"


class Pods(h.Cluster):
    """Lists `size` nodes and starts none. It needs `networks`, and replaces /etc/hosts in the test's namespace.

    Each pod has a folder with links to the shared files, so the same relative paths name its own state and socket."""

    def __init__(self, size, networks):
        super().__init__(settings={"timing": {"lease_ms": 1000}}, networks=networks)  # A founding waits for a lease.
        self.size = size
        self.program = h.LOCKD
        self.published = {}

    def set_up(self):
        h.call(h.LOCKCTL, "keygen", self.path("key"))
        self.list_nodes(self.size)
        self.publish({})
        with open(self.path("nsswitch.conf"), "w") as file:
            file.write("hosts: files\n")
        for name in ("hosts", "nsswitch.conf"):
            h.call("mount", "--bind", self.path(name), f"/etc/{name}")

    def list_nodes(self, size):
        h.write_configuration(self.path("lockd.toml"), {
            "key_file": self.path("key"), "state_dir": "state", "socket": "lockd.sock", **self.settings,
            "network": {"bind": f"0.0.0.0:{PORT}"},
            "node": [h.node_entry(node, f"{full_name(node)}:{PORT}") for node in range(1, size + 1)]})

    def publish(self, octets):
        """Makes the names of these nodes resolve to the addresses with these last octets. None removes a name."""
        self.published = h.merged(self.published, octets)
        with open(self.path("hosts"), "w") as file:
            file.writelines(f"{self.networks.address(octet)} {full_name(node)}\n" for node, octet in self.published.items())

    def pod_path(self, node, name):
        folder = self.path(host_name(node))
        if not os.path.exists(folder):
            os.mkdir(folder)
            os.symlink("../lockd.toml", os.path.join(folder, "lockd.toml"))
        return os.path.join(folder, name)

    def config(self, node):
        return self.pod_path(node, "lockd.toml")

    def socket(self, node):
        return self.pod_path(node, "lockd.sock")

    def state(self, node):
        return self.pod_path(node, "state")

    def lockd(self, node, *arguments):
        """The command that runs lockd under the pod's host name."""
        return ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', host_name(node),
                self.program, *arguments, "--config", self.config(node)]

    def command(self, node):
        return self.lockd(node, "--auto-init")

    def spawn_all(self, *nodes):
        self.publish({node: node for node in nodes})
        for node in nodes:
            self.spawn(node)

    def lose_volume(self, *nodes):
        self.kill(*nodes)
        for node in nodes:
            shutil.rmtree(self.state(node))

    def await_ring(self, *nodes):
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.ring_of(node) == list(nodes), f"node {node} is in a ring of {nodes}")

    def ring_of(self, node):
        answer = self.ask(node, "members")
        return answer and [member["node"] for member in answer["members"] if member["state"] != "absent"]

    def await_advice(self, node, text):
        self.daemons[node].wait_until(lambda: text in (self.ask(node, "status") or {}).get("advice", ""),
                                      f"node {node} says: {text}")

    def token(self, node):
        """Takes a lock, and returns its fencing token."""
        return int(h.call(h.LOCKCTL, "--socket", self.socket(node), "run", "probe", "--", "printenv", "LOCK_TOKEN"))
