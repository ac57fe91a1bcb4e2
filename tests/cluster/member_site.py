"""Adds to the harness's cluster what an administrator does to change its members."""

import shutil

import harness as h
from harness import check, wait_until


class Site(h.Cluster):
    """A node counts as serving only once it has granted a lock."""

    def grants(self, node):
        return self.serves(node) and self.lockctl(node, "run", "-n", f"probe{node}", "--", "true").returncode == 0

    def await_service(self, nodes):
        for node in nodes:
            self.daemons[node].wait_until(lambda: self.grants(node), f"node {node} grants locks")

    def token(self, node):
        return int(h.call(h.LOCKCTL, "--socket", self.socket(node), "run", "tokens", "--", "sh", "-c", "echo $LOCK_TOKEN"))

    def lose_disk(self, node):
        shutil.rmtree(self.state(node))

    def change(self, node, *words):
        """Asks a member for a change, and waits until it is done."""
        return h.call(h.LOCKCTL, "--socket", self.socket(node), "members", *words, "--wait", f"{h.DEADLINE - 20}s")

    def refuses(self, node, remedy, *words):
        """The change is refused, and the one sentence names the remedy."""
        ended = self.lockctl(node, "members", *words)
        check(ended.returncode == 75 and remedy in ended.stderr and ended.stderr.count("\n") == 1,
              f"members {' '.join(words)}: {remedy!r} is not in {ended}")

    def await_refusal(self, node, remedy, *words):
        """The same, as soon as the node knows how it stands."""
        wait_until(lambda: remedy in self.lockctl(node, "members", *words, "--wait", "0s").stderr, f"{words}: {remedy}")
        self.refuses(node, remedy, *words)

    def members(self, node):
        return self.answer(node, "members")

    def join(self, node, by, *words):
        """A machine with an empty disk is let in."""
        self.write(node, sorted({*self.nodes, node}))
        self.init(node, "--join")
        self.spawn(node)
        told = self.change(by, "add", str(node), self.address(node), *words)
        self.await_service([node])
        return told

    def is_here(self, node, by):
        return any(member["node"] == node and member["state"] != "absent" for member in self.members(by)["members"])

    def replace(self, node, by):
        """Its vote goes to the disk that it has."""
        wait_until(lambda: self.is_here(node, by), f"node {node} is in the ring")
        self.change(by, "replace", str(node))
        self.await_service([node])
