"""corosync.conf and authkey: their import, a cluster that starts from them, and `corosync-cfgtool -R`."""

import os
import shutil
import time
import tomllib
from pathlib import Path

import pytest

import harness as h
from admin_site import CONFIG, AdminSite, fail, succeed
from corosync_driver import programs, tool
from corosync_program import OK


def section(name, *lines):
    return f"{name} {{\n" + "".join(f"{line}\n" for line in lines) + "}\n"


def conf(nodes, *quorum, **totem):
    totem = {"version": 2, "cluster_name": "ha", "token": 300, **totem}
    entries = [section("node", f"nodeid: {node}", f"name: db{node}", f"ring0_addr: 127.0.1.{node}") for node in nodes]
    return (section("totem", *(f"{key}: {value}" for key, value in totem.items() if value is not None))
            + section("nodelist", *entries) + section("quorum", *quorum))


class SwitchedSite(AdminSite):
    def give(self, nodes, text, key="k" * 256):
        for node in nodes:
            folder = Path(self.file(node, "corosync"))
            if not folder.exists():
                folder.mkdir(parents=True)
                os.symlink(folder / "corosync.conf", self.file(node, "corosync.conf"))
            (folder / "corosync.conf").write_text(text)
            (folder / "authkey").write_text(key)

    def prepare(self, node):
        return succeed("corosync", "configure", "--id", node, *self.on(node))

    def boot(self, *nodes):
        for node in nodes:
            self.prepare(node)
            self.spawn(node)

    def reload(self, text, node=1, **options):
        self.give([node], text, **options)
        code, output = tool(self, node, "corosync-cfgtool", "-R")
        print(output)
        return code, output

    def members(self, node=1):
        return {member["node"]: member for member in (self.ask(node, "members") or {"members": []})["members"]}

    def await_voters(self, *nodes):
        def voters(at):
            return [node for node, member in self.members(at).items()
                    if member.get("votes_with_its_disk") and not member["joining"]]
        for node in nodes:
            h.wait_until(lambda: voters(node) == list(nodes), f"node {node} sees the voters {nodes}")

    def create(self, nodes, *quorum, **totem):
        self.give(nodes, conf(nodes, *quorum, **totem))
        self.boot(*nodes)
        self.await_voters(*nodes)


@pytest.fixture
def switched(namespace, start_cluster):
    return start_cluster(kind=SwitchedSite)


def imported(tmp_path, text):
    (tmp_path / "corosync.conf").write_text(text)
    report = succeed("import", tmp_path / "corosync.conf", "--output", tmp_path / "lockd.toml")
    checked = h.run(h.LOCKD, "--print-config", tmp_path / "lockd.toml")
    assert checked.returncode == 0 and "lease_ms" not in checked.stderr
    return tomllib.loads(checked.stdout), {key: one["why"] for one in report["different"] for key in one["keys"]}


@pytest.mark.short
@pytest.mark.parametrize("token, consensus, kept", [(None, None, 3000), (20, None, 20), (10000, None, 10000), (1000, 9000, 1000),
                                                    (5000, 1, 5000), (90000, 900000, 60000)])
def test_import_keeps_the_token_time_out_and_the_inequality(tmp_path, token, consensus, kept):
    timing = imported(tmp_path, conf((1, 2, 3), token=token, consensus=consensus))[0]["timing"]
    assert timing["token_timeout_ms"] == kept
    assert timing["lease_ms"] > 1.5 * kept + timing["consensus_timeout_ms"] + timing["lease_margin_ms"]


@pytest.mark.parametrize("text, nodes", [
    (section("nodelist", section("node", "ring0_addr: 192.0.2.1")), {0xc0000201: ["192.0.2.1:5500"]}),
    (section("nodelist", section("node", "ring0_addr: a.example."), section("node", "ring0_addr: b", "nodeid: 1")),
     {1: ["b:5500"], 2: ["a.example:5500"]}),
    (section("totem", "clear_node_high_bit: yes",
             *(section("interface", section("member", f"memberaddr: {address}"), f"ringnumber: {link}")
               for link, address in enumerate(("192.0.2.1", "198.51.100.1")))),
     {0x40000201: ["192.0.2.1:5500", "198.51.100.1:5500"]})], ids=["address", "names", "memberaddr"])
def test_import_numbers_nodes_without_an_id(tmp_path, text, nodes):
    assert {node["id"]: node["addresses"] for node in imported(tmp_path, text)[0]["node"]} == nodes


def test_import_explains_the_witness_and_the_uuid(tmp_path):
    _, advice = imported(tmp_path, conf((1, 2), section("device", section("net", "host: arbiter")), cluster_uuid="ab" * 16))
    assert "Let arbiter vote as a witness" in advice["quorum.device"] and "uuid" in advice["totem.cluster_uuid"]


@pytest.mark.timed
def test_a_pause_that_corosync_survives_changes_nothing(switched):
    switched.create((1, 2, 3), token=None)
    with programs(switched, 1) as (one,):
        one.ask("q, c = Quorum(), Cpg()")
        one.expect("(q.trackstart(2), c.enter('a'))", [OK, OK])
        switched.pause(3)
        time.sleep(1.2)  # This is the fault, and no wait.
        switched.resume(3)
        one.expect("c.send('after')", OK)
        events = one.watch_until("q", "c", done=lambda event: event[0] == "deliver")
        assert {tuple(event[2] + event[4]) for event in events if event[0] == "nodes"} == {(1, 2, 3)}


def test_a_reload_adds_and_removes_nodes_as_pcs_does_it(switched):
    switched.create((1, 2), "two_node: 1", config_version=1)
    assert switched.status(2)["corosync"]["two_node"] and not switched.prepare(2)["changed"]
    grown = conf((1, 2, 3, 4), config_version=2)
    with programs(switched, 2) as (proxmox,):
        proxmox.ask("m = Cmap()")
        proxmox.expect("(m.track('nodelist.node.'), m.track('totem.config_version', MODIFIED))", [OK, OK])
        assert switched.reload(grown)[0] == 0
        changes = proxmox.watch_until("m", done=lambda event: event[2:] == ["totem.config_version", 1, 2])
        assert ["nodelist.node.3.name", None, "db4"] in [event[2:] for event in changes]
    switched.give((3, 4), grown)
    switched.boot(3, 4)
    switched.await_voters(1, 2, 3, 4)

    # A node that was removed while it ran, and one that was removed while it was off, can both come back.
    switched.answer(1, "members", "remove", "4")
    h.wait_until(lambda: "was removed" in switched.status(4)["advice"], "node 4 knows of its removal")
    switched.stop(4)
    switched.stop(3)
    switched.await_voters(1, 2)
    assert switched.reload(conf((1, 2), "two_node: 1", config_version=3))[0] == 0
    h.wait_until(lambda: switched.status(2)["corosync"]["two_node"], "the other node has the new options")
    assert switched.reload(conf((1, 2, 3, 4), config_version=4))[0] == 0
    switched.boot(3, 4)
    switched.await_voters(1, 2, 3, 4)


def test_a_wrong_file_is_refused_and_does_not_disturb_the_cluster(switched):
    switched.create((1, 2, 3), config_version=5)
    good, grown = conf((1, 2, 3), config_version=5), conf((1, 2, 3, 4, 5), config_version=6)
    version = switched.answer(1, "members")["members_version"]
    for text, reason in ((conf((1, 2, 3, 4), config_version=4), "its config_version is 4, but the cluster has 5"),
                         (conf((1, 2, 4), config_version=6), "does not list node 3, which is running"),
                         (grown.replace("127.0.1.2", "127.0.1.9"), "cannot change the addresses of node 2"),
                         (grown.replace("127.0.1.5", "2001:db8::5"), "node 5: "),
                         (grown.replace("db3", "other"), "renames db3"),
                         (grown.replace(": ha", ": shop"), "describes the cluster shop"),
                         (grown.replace("300", "soon"), "line 4: token"), (grown[:-2], "has no closing }")):
        code, output = switched.reload(text)
        assert code != 0 and reason in output
    assert "cannot change the authkey" in switched.reload(good, key="n" * 256)[1]

    # A start changes no members, whatever the file says.
    for text in (conf((3,), "two_node: 1", config_version=1), grown):
        switched.stop(3)
        switched.give([3], text)
        switched.boot(3)
        switched.await_voters(1, 2, 3)
    fail(CONFIG, "belonged to another member", "corosync", "configure", "--id", 2, *switched.on(3))
    assert switched.answer(1, "members")["members_version"] == version

    switched.answer(1, "keys", "--rotate")
    assert "lockctl invite --id 4" in switched.reload(grown)[1]
    assert not switched.prepare(2)["changed"]


def test_a_node_without_a_record_founds_nothing_alone_and_has_no_vote(switched):
    switched.give((1, 2, 3), conf((1, 2, 3)))
    switched.boot(1, 2)
    h.wait_until(lambda: "node 3 has not joined" in (switched.ask(1, "status") or {}).get("advice", ""), "two nodes have met")
    assert tool(switched, 1, "corosync-quorumtool", "-e", "2")[0] != 0 and not switched.status(1)["corosync"]["quorate"]
    switched.boot(3)
    switched.await_voters(1, 2, 3)
    switched.stop(3)
    shutil.rmtree(switched.file(3, "state"))
    switched.boot(3)
    h.wait_until(lambda: "members replace 3" in switched.status(1)["advice"], "node 3 is back without a vote")
    switched.stop(2)
    h.wait_until(lambda: not switched.status(3)["corosync"]["quorate"], "its vote does not count for corosync's programs")


def test_only_a_new_cluster_gets_a_new_record_and_the_old_one_is_kept(switched):
    def state_with(key, **totem):
        switched.give([1], conf((1, 2), **totem), key * 256)
        switched.prepare(1)
        return h.read_configuration(switched.config(1))["state_dir"], switched.read(1, "key")
    state, key = state_with("a", cluster_uuid=1)
    assert state_with("a", cluster_uuid=2) == (state, key)
    same_state, other_key = state_with("b", cluster_uuid=1)
    assert same_state == state and other_key != key
    assert state not in (state_with("c", cluster_uuid=3)[0], state_with("a", cluster_uuid=1, cluster_name="shop")[0])
    assert state_with("a", cluster_uuid=1) == (state, key)
    switched.give([1], conf((1, 2)), "")
    fail(CONFIG, "corosync-keygen", "corosync", "configure", *switched.on(1))


def test_a_node_that_was_set_up_by_hand_takes_only_the_options(switched):
    succeed("setup", "--alone", "--name", "ha", *switched.on(1))
    before, key = h.read_configuration(switched.config(1)), switched.read(1, "key")
    fail(CONFIG, "does not use corosync.conf", "corosync", "reload", *switched.on(1))
    switched.give([1], conf((1, 2), cluster_name="debian"))
    assert not switched.prepare(1)["changed"]
    switched.give([1], conf((1, 2), "two_node: 1", token=5000))
    switched.prepare(1)
    after = h.read_configuration(switched.config(1))
    assert after.pop("timing")["token_timeout_ms"] == 5000 and after.pop("corosync")["two_node"]
    assert (after, switched.read(1, "key")) == (before, key)
