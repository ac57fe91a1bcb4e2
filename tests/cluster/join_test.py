"""`lockctl invite` and `lockctl join` for nodes, and the tokens that they refuse."""

import concurrent.futures
import contextlib
import json
import os
import random
import shutil
import socket
import struct
import subprocess

import pytest

import harness as h
from admin_site import CONFIG, PERMISSION, REFUSED, USAGE, fail, is_listening, succeed


def parts_of(token):
    """The identity and the key with which TLS uses a token."""
    digits = token.partition("_")[2]
    return digits[:8], digits[8:40]


@contextlib.contextmanager
def openssl_client(address, identity, secret):
    """Yields the functions that receive and send a message. The first returns None when the connection has ended."""
    command = ["openssl", "s_client", "-quiet", "-tls1_2", "-connect", address, "-psk_identity", identity,
               "-psk", secret.encode().hex(), "-cipher", "ECDHE-PSK-CHACHA20-POLY1305"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        def receive():
            header = client.stdout.read(4)
            return json.loads(client.stdout.read(*struct.unpack("<I", header))) if header else None

        def send(message):
            text = json.dumps(message).encode()
            client.stdin.write(struct.pack("<I", len(text)) + text)
            client.stdin.flush()
        try:
            yield receive, send
        finally:
            client.kill()


@pytest.mark.short
def test_a_cluster_grows_and_its_port_is_open_only_while_a_token_is_outstanding(admin_site):
    site = admin_site(3, settings={"limits": {"connections": 777}})
    h.wait_until(lambda: not any(is_listening(site.endpoint(node)) for node in site.nodes), "the port is closed")
    token = site.invite(2)
    assert is_listening(site.endpoint(2))
    assert succeed(*site.joining(4, "-"), input=f"{token[:40]}\r\n {token[40:]}\r\n")["changed"]
    site.spawn(4)
    site.await_votes(4)
    h.wait_until(lambda: not is_listening(site.endpoint(2)), "the port is closed again")
    assert h.read_configuration(site.config(4))["limits"] == {"connections": 777}
    identity, secret = parts_of(token)
    for node in (1, 2, 3):
        site.await_log(node, f"token {identity} was created for the new node", "root on node 2")
        site.await_log(node, f"token {identity} was used by 127.")
        assert secret not in site.log(node)

    assert not succeed(*site.joining(4, token))["changed"]
    assert not succeed(*site.joining(4, site.invite(1)))["changed"]
    assert not succeed("setup", *map(site.address, (1, 2, 3)), "--invite", *site.on(1))["changed"]
    assert site.is_running(4)


def test_machines_that_join_at_once_get_different_ids(admin_site):
    site = admin_site(2)
    commands = [site.joining(node, site.invite(by)) for node, by in ((3, 1), (4, 1), (5, 2))]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda words: succeed(*words)["node"], commands)) == [3, 4, 5]


def test_bad_tokens_are_refused_with_a_remedy(admin_site):
    site = admin_site(1)
    expired = site.invite(1, "--valid-for", "1s")
    h.wait_until(lambda: not is_listening(site.endpoint(1)), "the token has expired")
    fail(PERMISSION, 'has expired; run "lockctl invite"', *site.joining(2, expired))

    revoked = site.invite(1)
    assert succeed("invite", "--revoke", *site.on(1)) == {"revoked": 1, "changed": True}
    assert not succeed("invite", "--revoke", *site.on(1))["changed"]
    fail(PERMISSION, "used or revoked", *site.joining(2, revoked))

    used, good = site.invite(1), site.invite(1)
    succeed(*site.joining(2, used))
    fail(PERMISSION, "has been used", *site.joining(3, used))
    fail(PERMISSION, "has expired", *site.joining(3, expired))
    for typo in (good[:-1], good[:20] + "x" + good[21:], good + "0"):
        fail(USAGE, "mistyped", *site.joining(3, typo))
    assert not os.listdir(site.path("3"))

    # These mistakes do not use the token up.
    fail(USAGE, "does not belong to this machine", "join", good, "--address", "192.0.2.9", *site.on(3))
    fail(REFUSED, "lockctl invite --replace 1", "join", good, "--address", site.address(1), *site.on(3))
    assert succeed(*site.joining(3, good))["node"] == 3
    assert site.token(1)


def test_a_token_of_another_cluster_at_the_same_address_is_refused(admin_site):
    site = admin_site(0)
    words = ("setup", "--invite", site.address(1), site.address(2), "--id", 1)
    foreign = succeed(*words, *site.on("other"))["tokens"]["2"]
    shutil.rmtree(site.path("other"))
    h.wait_until(lambda: not is_listening(site.endpoint(1)), "the port is closed")
    succeed(*words, *site.on(1))
    fail(PERMISSION, "another cluster", "join", foreign, *site.on(2))


def test_only_the_whole_token_of_the_right_kind_gets_secrets_and_only_once(admin_site):
    site = admin_site(1)
    request = {"addresses": [site.address(2)], "kind": 1}
    identity, secret = parts_of(site.invite(1))
    for wrong in ((identity, secret[::-1]), ("../key", secret)):
        with openssl_client(site.address(1), *wrong) as (receive, _):
            assert receive() is None

    with openssl_client(site.address(1), *parts_of(site.invite(1, "--agent", "db7"))) as (receive, send):
        assert receive()["agent"] == "db7"
        send(request)
        assert set(receive()) == {"error", "exit_code"}
    assert len(site.answer(1, "members")["members"]) == 1

    with openssl_client(site.address(1), identity, secret) as first, openssl_client(site.address(1), identity, secret) as second:
        assert all("key" not in receive() for receive, _ in (first, second))
        for _, send in (first, second):
            send(request)
        assert sorted("key" in receive() for receive, _ in (first, second)) == [False, True]


@pytest.mark.timed
def test_a_flood_stops_neither_the_cluster_nor_a_machine_with_a_token(admin_site, seed):
    site = admin_site(1)
    token = site.invite(1)
    chance = random.Random(seed)
    with contextlib.ExitStack() as stack:
        stack.enter_context(h.holder(site, 1, "held"))
        for _ in range(900):
            connection = stack.enter_context(socket.create_connection(site.endpoint(1)))
            with contextlib.suppress(ConnectionError):
                connection.sendall(chance.choice([b"", b"\x16\x03\x03\x10", chance.randbytes(200)]))
        assert site.token(1)
        assert succeed(*site.joining(2, token))["node"] == 2


def test_a_node_whose_set_up_fails_is_not_left_among_the_members(admin_site):
    site = admin_site(1)
    with socket.socket(type=socket.SOCK_DGRAM) as taken:
        taken.bind(site.endpoint(2))
        fail(CONFIG, "is in use", *site.joining(2, site.invite(1)))
    h.wait_until(lambda: len(site.answer(1, "members")["members"]) == 1, "the node is removed again")
    assert not os.listdir(site.path("2"))


@pytest.mark.parametrize("lost", ["state", ".", "key"])
def test_a_node_that_was_added_later_gets_a_new_disk(admin_site, lost):
    site = admin_site(2)
    site.add_node(3)
    fail(REFUSED, "stop lockd there first", "invite", "--replace", 3, *site.on(1))
    succeed("members", "set-name", 3, "db3", *site.at(1))
    site.configure(3, {"log": {"level": "debug"}})
    site.stop(3)
    h.call("rm", "-r", os.path.normpath(site.file(3, lost)))
    h.wait_until(lambda: site.status(1)["votes"] == 2, "node 3 is missed")
    token = site.invite(1, "--replace", "db3")
    fail(CONFIG, "another node of this cluster", "join", token, *site.on(2))
    succeed("join", token, *site.on(3))
    assert ("log" in h.read_configuration(site.config(3))) == (lost != ".")
    site.spawn(3)
    site.await_votes(3)
    site.await_log(1, "node 3 got its vote for a new disk")


def test_a_removed_node_returns_and_a_node_of_another_cluster_needs_force(admin_site):
    site = admin_site(3)
    assert succeed("members", "remove", 3, *site.at(1))["changed"]
    assert not succeed("members", "remove", 3, *site.at(2))["changed"]
    fail(REFUSED, "check the id", "members", "remove", 44, *site.at(1))
    succeed(*site.joining(3, site.invite(1)))
    assert site.daemons[3].wait(h.DEADLINE) == 0
    site.spawn(3)
    site.await_votes(3)

    succeed("setup", site.address(9), *site.on(9))
    before = site.read(9, "lockd.toml")
    token = site.invite(1, "--id", 9, "--witness")
    fail(CONFIG, "--force", *site.joining(9, token))
    assert succeed(*site.joining(9, token), "--force")["node"] == 9
    assert site.read(9, "lockd.toml.old") == before
    site.spawn(9)
    site.await_votes(4)
    assert site.answer(1, "members")["members"][-1]["witness"]


def test_the_commands_that_copy_files_know_the_current_members(admin_site):
    site = admin_site(1)
    for node in (2, 3):
        site.add_node(node)
    h.wait_until(lambda: site.read(1, "members.toml").count("[[node]]") == 3, "the copy is current")
    assert "node 1 of 3" in h.call(h.LOCKD, "--check-config", site.config(1))
    assert succeed("setup", "--from", site.path("1"), "--join", site.address(4), *site.on(4))["node"] == 4
    site.stop(3)
    assert succeed("setup", "--from", site.path("1"), "--replace", "--id", 3, *site.on("new"))["node"] == 3
    succeed("setup", "agent", "db7", "--file", site.path("db7.toml"), *site.on(1))
    assert len(h.read_configuration(site.path("db7.toml"))["nodes"]) == 3


def test_a_second_network_is_not_dropped_by_mistake(admin_site):
    site = admin_site(1)
    succeed("members", "set-name", 1, "db1", *site.at(1))
    change = (*site.at(1), "members", "set-addresses", "db1")
    succeed(*change, site.address(1), "127.0.2.1:5500")
    fail(REFUSED, "Specify both", *change, site.address(11))
    fail(REFUSED, "no member is named db2", *site.at(1), "members", "remove", "db2")
    assert "will have only one network" in h.run(h.LOCKCTL, *change, site.address(1)).stderr
    assert not site.answer(1, "members")["members"][0]["second_address"]


def test_a_cluster_is_founded_without_a_machine_that_never_comes(admin_site):
    site = admin_site(0)
    succeed("setup", site.address(1), site.address(2), "--id", 1, *site.on(1))
    before = site.read(1, "lockd.toml")
    fail(USAGE, "such as 1=", "set-nodes", site.address(1), *site.on(1))
    for wrong in (f"2={site.address(2)}", '1=a"b'):
        fail(CONFIG, "would refuse", "set-nodes", wrong, *site.on(1))
    assert [succeed("set-nodes", f"1={site.address(1)}", *site.on(1))["changed"] for _ in range(2)] == [True, False]
    assert site.read(1, "lockd.toml.old") == before
    site.start(1)
