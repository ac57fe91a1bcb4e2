"""What three daemons talk by: another cipher and another transport than by default, and a key that they change while they run.
Nobody leaves, and nobody loses a lock."""

import json
import os
import shutil
import signal
import socket

import pytest

import harness as h
from harness import check, wait_until
from sealed_datagrams import Sealer

NODES = (1, 2, 3)


def works(cluster):
    cluster.check_well()
    for node in NODES:
        wait_until(lambda n=node: cluster.status(n)["votes"] == 3, "all are together")
        check(cluster.lockctl(node, "run", "x", "--", "true").returncode == 0, f"a lock at node {node}")


@pytest.mark.timed
def test_by_multicast(cluster):
    port = cluster.endpoint(1)[1] + 500
    cluster.restart_with({"cluster": {"multicast": f"239.255.77.2:{port}"}})
    works(cluster)
    for node in NODES:
        check(cluster.counter(node, "datagrams_from_group") > 0, "multicast is heard")
        check(cluster.counter(node, "datagrams_refused_forged") == 0, "and nothing else")


@pytest.mark.timed
def test_with_aes_256_gcm(cluster):
    cluster.restart_with({"cluster": {"cipher": "aes-256-gcm"}})
    works(cluster)
    # A node that is told another cipher than the others says nothing that they understand.
    refused = cluster.counter(1, "datagrams_refused_wrong_cipher")
    stranger = Sealer(bytes(32), bytes(16), 3)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.sendto(stranger.seal(b"x"), cluster.endpoint(1))
    wait_until(lambda: cluster.counter(1, "datagrams_refused_wrong_cipher") == refused + 1, "it is told apart")


@pytest.mark.timed
def test_with_a_node_that_names_the_usual_cipher(cluster):
    """The others go on to understand it, and it understands them, whatever they use with each other."""
    with h.holder(cluster, 1, "held"):
        works(cluster)
        cluster.kill(3)
        cluster.configure(3, {"cluster": {"cipher": "chacha20-poly1305"}})
        cluster.start(3)
        works(cluster)
        check(cluster.counter(3, "datagrams_sealed_as_offered") == 0, "it uses what it names")
        for node in NODES:
            for why in ("wrong_cipher", "forged"):
                check(cluster.counter(node, f"datagrams_refused_{why}") == 0, f"node {node} refuses nothing as {why}")


# ---- Keys ----

def own_files(cluster):
    """Each node gets a key file of its own, as on machines of their own."""
    for node in NODES:
        shutil.copy2(cluster.path("key"), key_file(cluster, node))
        cluster.configure(node, {"key_file": f"{node}.key"})
        cluster.kill(node)
        cluster.start(node)
    cluster.check_well()
    wait_until(lambda: cluster.status(1)["votes"] == 3, "all are together again")


def key_file(cluster, node):
    return cluster.path(f"{node}.key")


def keys(cluster, node, *change):
    answer = h.run(h.LOCKCTL, "--json", "keys", key_file(cluster, node), *change)
    check(answer.returncode == 0, f"lockctl keys {change}: {answer.stderr}")
    return json.loads(answer.stdout)


def reread(cluster, node):
    told = cluster.log(node).count("keys reloaded")
    os.kill(cluster.pid(node), signal.SIGHUP)
    wait_until(lambda: cluster.log(node).count("keys reloaded") == told + 1, f"node {node} rereads its keys")


def used(cluster, node):
    answer = cluster.lockctl(node, "--json", "keys")
    check(answer.returncode == 0, f"lockctl keys: {answer.stderr}")
    return {seen["node"]: seen["key"] for seen in json.loads(answer.stdout)["nodes"]}


@pytest.mark.timed
@pytest.mark.keys
def test_a_change_of_keys(cluster):
    own_files(cluster)
    with h.holder(cluster, 1, "precious"):
        ring = cluster.status(1)["ring"]
        check(keys(cluster, 1, "--add") == {"key_file": key_file(cluster, 1), "keys": [1, 2], "in_use": 1, "changed": True},
              "added")
        for node in NODES[1:]:
            shutil.copy2(key_file(cluster, 1), key_file(cluster, node))
        for node in NODES:
            reread(cluster, node)
        for step, node in enumerate(NODES):
            check(keys(cluster, node, "--use", "2")["in_use"] == 2, "in use")
            reread(cluster, node)
            wanted = {other: 2 if other in NODES[:step + 1] else 1 for other in NODES}
            for watcher in NODES:
                wait_until(lambda w=watcher: used(cluster, w) == wanted, f"node {watcher} hears {wanted}")
        for node in NODES:
            check(keys(cluster, node, "--remove", "1")["keys"] == [2], "removed")
            reread(cluster, node)
        check(h.run(h.LOCKCTL, "--socket", cluster.socket(2), "run", "another", "--", "true").returncode == 0, "a lock")
        for node in NODES:
            check(cluster.status(node)["ring"] == ring, "no configuration has changed")
            check(cluster.counter(node, "key_in_use") == 2, "the key in use is part of the status")
            check(cluster.counter(node, "datagrams_refused_wrong_key_id") == 0, "no datagram was refused")
    text = cluster.lockctl(1, "keys").stdout
    check(text.splitlines() == ["NODE          KEY", "1 (this one)  2", "2             2", "3             2"], text)


@pytest.mark.keys
def test_a_file_that_is_broken(start_cluster):
    """The daemon says what is wrong, and keeps the keys it has."""
    cluster = start_cluster(1)
    with open(cluster.path("key"), "wb") as file:
        file.write(b"ringlock keys\nuse 1\nkey 1 broken\n")
    os.kill(cluster.pid(1), signal.SIGHUP)
    wait_until(lambda: "keys not reloaded" in cluster.log(1), "it complains")
    check("line 3 needs 64 hexadecimal digits" in cluster.log(1), "with the line")
    os.kill(cluster.pid(1), signal.SIGHUP)
    cluster.check_well()
