"""lockd must fall back to mbedTLS where the machine's configuration of OpenSSL forbids a cipher."""

import os

import pytest

import harness as h

FIPS_ONLY = """openssl_conf = init
[init]
alg_section = algorithms
[algorithms]
default_properties = fips=yes
"""


class FipsOnNode1(h.Cluster):
    def environment(self, node):
        path = os.path.join(self.parent, "fips.cnf")
        if node != 1:
            return super().environment(node)
        with open(path, "w", encoding="ascii") as file:
            file.write(FIPS_ONLY)
        return {**super().environment(node), "OPENSSL_CONF": path}


@pytest.mark.parametrize("cipher", ["auto", "aes-256-gcm"])
def test_a_node_whose_openssl_is_in_fips_mode_joins_the_ring(start_cluster, cipher):
    cluster = start_cluster(2, settings={"cluster": {"cipher": cipher}}, kind=FipsOnNode1)
    assert cluster.lockctl(1, "run", "a", "--", "true").returncode == 0
    assert cluster.status(1)["votes"] == 2
