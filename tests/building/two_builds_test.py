"""Two builds with different compilers or versions of mbedTLS must form one ring, and accept each other's agents.

RINGLOCK_OTHER_BUILD names the second build folder. tests/building/long-run makes one, and runs these tests."""

import json
import os

import pytest

import harness as h

OTHER = os.environ.get("RINGLOCK_OTHER_BUILD")
BUILDS = {1: h.BUILD, 2: OTHER}

pytestmark = [pytest.mark.timed, pytest.mark.skipif(not OTHER, reason="RINGLOCK_OTHER_BUILD is not set")]


class Mixed(h.Cluster):
    """Node 1 runs this build, and node 2 the other one. OpenSSL offers them no cipher, so mbedTLS seals all datagrams."""

    def command(self, node):
        return [os.path.join(BUILDS[node], "lockd", "lockd"), "--config", self.config(node)]

    def environment(self, node):
        with open(self.path(f"{node}.cnf"), "w", encoding="ascii") as file:
            file.write("openssl_conf = a\n[a]\nalg_section = b\n[b]\ndefault_properties = provider=none\n")
        return {**os.environ, "OPENSSL_CONF": file.name}


@pytest.mark.parametrize("cipher", ["chacha20-poly1305", "aes-256-gcm"])
def test_both_builds_share_a_lock(start_cluster, cipher):
    cluster = start_cluster(2, settings={"cluster": {"cipher": cipher}}, kind=Mixed)
    inner = (h.LOCKCTL, "--socket", cluster.socket(2), "--json", "show", "a")
    ended = cluster.lockctl(1, "run", "a", "--", *inner)
    assert ended.returncode == 0 and [lock["node"] for lock in json.loads(ended.stdout)["holders"]] == [1]


def test_each_build_changes_the_key_of_both(start_cluster):
    cluster = start_cluster(2, kind=Mixed)
    for node, build in BUILDS.items():
        output = h.call(os.path.join(build, "tools", "lockctl"), "--socket", cluster.socket(node), "keys", "--rotate")
        assert f"all members use key {node + 1}," in output


@pytest.mark.parametrize("node, agent, signer", [(1, 2, 2), (2, 1, 1), (2, 2, 1)])
def test_an_agent_takes_a_lock(start_cluster, node, agent, signer):
    """The numbers say which build is the node, which is the agent, and which makes the keys and certificates."""
    cluster = start_cluster(2, kind=Mixed)
    address = f"{cluster.endpoint(node)[0]}:{h.reserve_ports(1)[0]}"
    os.link(cluster.config(node), cluster.path("lockd.toml"))
    h.call(os.path.join(BUILDS[signer], "tools", "lockctl"), "setup", "agent", "db7", "--folder", cluster.folder,
           "--node", address, "--file", cluster.path("agent.toml"))
    cluster.configure(node, {"agents": {"listen": address, "authority": "agents.pem"}})
    cluster.stop(node)
    cluster.start(node)
    config = cluster.path("agent.toml")
    h.write_configuration(config, h.merged(h.read_configuration(config), {"socket": "agent.sock"}))
    with h.Daemon([os.path.join(BUILDS[agent], "lockd", "lockd-agent"), "--config", config], cluster.path("agent.log")) as daemon:
        daemon.wait_until(lambda: h.run(h.LOCKCTL, "--socket", cluster.path("agent.sock"), "run", "a", "--", "true")
                          .returncode == 0, "a program takes a lock through the agent")
