"""What must not count as a member, and what must not change the members: records from a backup, files that differ,
strangers, and wishes that the cluster can not live with. Each is refused in one sentence that says what to do, and the
other nodes go on."""

import concurrent.futures
import os
import re
import shutil

import pytest

import harness as h
from harness import check, wait_until
from judged_load import Load


def await_word(cluster, node, word, *question):
    """The daemon says so, in the answer to a question or else in its log."""
    def said():
        return word in (cluster.lockctl(node, *question).stdout if question else cluster.log(node))
    wait_until(said, f"node {node} says: {word}")


def votes(cluster, by, node):
    return next(member for member in cluster.members(by)["members"] if member["node"] == node)["votes_with_its_disk"]


@pytest.mark.timed
def test_a_restored_record_does_not_vote(site):
    site.found([1, 2, 3])
    with Load(site) as load:
        for remedy in ("replace", "moved"):
            with load.fault("restored_record"):
                site.stop(3)
                shutil.copytree(site.state(3), site.path("backup"))
                site.spawn(3)
                site.await_service([3])
                site.stop(3)
                site.lose_disk(3)
                shutil.copytree(site.path("backup"), site.state(3))
                shutil.rmtree(site.path("backup"))
                seen = len(site.log(3))
                site.spawn(3)
                wait_until(lambda since=seen: "lockctl members replace 3" in site.log(3)[since:], "it says what to do")
                wait_until(lambda: site.is_here(3, by=1), "node 3 is in the ring")
                check(not votes(site, 1, 3), "a copy does not vote")
                if remedy == "replace":
                    site.replace(3, by=1)
                else:
                    site.stop(3)
                    check("is now valid for node 3" in site.init(3, "--moved"), "init says what it did")
                    site.spawn(3)
                    site.await_service([3])
                wait_until(lambda: votes(site, 1, 3), "node 3 votes again")


@pytest.mark.timed
def test_a_backup_restored_into_the_same_files_does_not_vote(site):
    site.found([1, 2, 3])
    backup = site.path("backup")
    for end in (site.stop, site.kill):
        wait_until(lambda: h.run("cp", "-aT", site.state(3), backup).returncode == 0, "a backup is made while it runs")
        site.stop(2)
        site.spawn(2)
        site.await_service([1, 2, 3])
        wait_until(lambda: not set(os.listdir(site.state(3))) <= set(os.listdir(backup)), "node 3 has a newer record")
        end(3)
        wait_until(lambda: not site.is_here(3, by=1), "node 1 has missed node 3")
        h.call("cp", "-a", backup + "/.", site.state(3))
        shutil.rmtree(backup)
        seen = len(site.log(3))
        site.spawn(3)
        wait_until(lambda since=seen: "restored from a backup" in site.log(3)[since:], "it notices the restore")
        wait_until(lambda: site.is_here(3, by=1), "node 3 is in the ring")
        check(not votes(site, 1, 3), "the restored record does not vote")
        site.replace(3, by=1)


@pytest.mark.timed
def test_the_file_of_one_node_differs(site):
    site.found([1, 2, 3])
    with Load(site) as load:
        for listed, others in (([2, 3], {}), ([1, 2, 3, 4, 5], {}), ([1, 2, 3], {3: 5, 1: 0})):
            with load.fault("restart"):
                site.stop(3)
                site.write(3, listed, others)
                site.spawn(3)
                site.await_service([3])
            if others:
                wait_until(lambda: "lockctl members set-votes 1 0" in site.log(3), "the log says how votes are changed")
            shown = site.members(1)
            check([(member["node"], member["votes"]) for member in shown["members"]] == [(1, 1), (2, 1), (3, 1)], f"{shown}")
        check(site.members(1)["members_version"] == 1, "nobody changed the members")
        with load.fault("restart"):
            site.stop(3)
            site.write(3, [1, 2, 3, 3])
            ended = h.run(h.LOCKD, "--config", site.config(3))
            check(ended.returncode == 78 and "3.toml:" in ended.stderr and "id" in ended.stderr, f"{ended}")
            site.write(3, [1, 2, 3])
            site.spawn(3)
            site.await_service([3])


@pytest.mark.timed
def test_another_machine_has_the_id_of_a_member(site):
    site.found([1, 2, 3])
    with Load(site) as load:
        site.write(4, [1, 2, 3])
        entries = [h.node_entry(node, site.address(4 if node == 2 else node)) for node in (1, 2, 3)]
        site.configure(4, {"node_id": 2, "node": entries})
        site.init(4, "--join")
        site.spawn(4)
        wait_until(lambda: site.ask(4, "status") is not None, "it runs")
        for node in (1, 2, 3):
            load.await_grant(node)
        check(not site.grants(4), "it grants nothing")
        check([member["state"] for member in site.members(1)["members"]] == ["active"] * 3, "the others are together")


@pytest.mark.timed
def test_the_founder_comes_back_without_its_disk(site):
    """Its file names it alone, as it was when the cluster was founded. It must not found another one."""
    site.found([1])
    for node in (2, 3):
        site.join(node, 1)
    site.stop(1)
    site.lose_disk(1)
    site.write(1, [1])
    site.init(1)
    with Load(site, [2, 3]):
        site.spawn(1)
        wait_until(lambda: site.is_here(1, 2), "node 1 finds the others")
        wait_until(lambda: site.ask(1, "status")["votes_configured"] == 3, "it belongs to them")
        site.replace(1, 2)


def founder_founds_again(cluster, *how):
    """The cluster has grown from node 1, which loses its disk and founds a second cluster while it hears nobody."""
    cluster.found([1])
    for node in (2, 3):
        cluster.join(node, 1)
    for node in (1, 2, 3):
        cluster.stop(node)
    cluster.lose_disk(1)
    advice = h.run(h.LOCKD, "--check-config", cluster.config(1)).stderr
    check(re.findall(r"lockd init( --\w+)?", advice) == [" --join"], f"only the safe command is suggested: {advice}")
    cluster.init(1, *how)
    cluster.spawn(1)
    cluster.await_service([1])
    for node in (2, 3):
        cluster.spawn(node)
    cluster.await_service([2, 3])
    for node in (1, 2, 3):
        await_word(cluster, node, "two clusters have the same uuid")
        await_word(cluster, node, "two clusters have the same uuid", "status")


@pytest.mark.timed
def test_a_cluster_founded_by_accident_stops_granting(site):
    founder_founds_again(site)
    await_word(site, 1, "This node has stopped granting locks", "status")
    wait_until(lambda: site.lockctl(1, "ready").returncode != 0, "node 1 is not ready")
    check(not site.grants(1), "node 1 grants nothing")
    site.await_service([2, 3])
    site.stop(1)
    site.init(1, "--join")
    site.spawn(1)
    site.replace(1, by=2)
    wait_until(lambda: "two clusters" not in site.lockctl(2, "status").stdout, "the warning ends")


@pytest.mark.timed
def test_a_cluster_founded_on_purpose_never_yields(site):
    founder_founds_again(site, "--new-cluster")
    wait_until(lambda: {node["node"] for node in site.members(1)["asking"]} == {2, 3}, "node 1 hears both")
    # The old cluster can still change its members. That takes long enough for node 1 to hear that it is active.
    site.join(4, by=2)
    wait_until(lambda: 4 in {node["node"] for node in site.members(1)["asking"]}, "node 1 hears the new member")
    check(site.grants(1), "node 1 still grants locks")


@pytest.mark.timed
def test_a_node_of_another_cluster_stays_outside(site):
    """It has the same key and the same name, as if its configuration had been copied, and was founded by itself."""
    site.found([1, 2, 3])
    site.write(4, [4])
    site.init(4, "--fresh")
    site.spawn(4)
    site.await_service([4])
    site.stop(4)
    site.write(4, [1, 2, 3, 4])
    with Load(site, [1, 2, 3]):
        site.spawn(4)
        wait_until(lambda: any(node["node"] == 4 for node in site.members(1)["asking"]), "node 4 is heard")
        site.refuses(1, "lockd init --join", "add", "4", site.address(4))
        check(site.members(1)["members_version"] == 1, "nobody changed the members")
        site.stop(4)
        site.lose_disk(4)
        site.init(4, "--join")
        site.spawn(4)
        wish = ["add", "4", site.address(4)]
        wait_until(lambda: site.lockctl(1, "members", *wish, "--dry-run").returncode == 0, "node 4 tells who it is now")
        site.change(1, *wish)
        site.await_service([4])


@pytest.mark.timed
def test_a_removed_node_comes_back_with_its_old_record(site):
    site.found([1, 2, 3, 4])
    site.stop(4)
    site.change(1, "remove", "4")
    with Load(site, [1, 2, 3]):
        site.spawn(4)
        site.await_refusal(4, "lockctl members add 4", "set-votes", "1", "5")
        check(not site.grants(4), "it grants nothing")
        site.change(2, "add", "4", site.address(4))
        site.await_service([4])


def one_of_two_wins(cluster, version):
    """Two people ask for changes of the same members at the same time, at two nodes."""
    wish = ["set-votes", "3", "2", "--from", str(version)], ["set-votes", "4", "2", "--from", str(version)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ended = list(pool.map(lambda node, words: cluster.lockctl(node, "members", *words), (3, 4), wish))
    check(sorted(one.returncode for one in ended) == [0, 75], f"{ended}")
    lost = next(one for one in ended if one.returncode == 75)
    check(f"Review version {version + 1} and try again" in lost.stderr, f"{lost}")
    for node in (3, 4):
        cluster.change(1, "set-votes", str(node), "1")


def call(cluster, node, name):
    """Its own file has this name for it."""
    entries = h.read_configuration(cluster.config(node))["node"]
    cluster.configure(node, {"node": [{**entry, "name": name} if entry["id"] == node else entry for entry in entries]})


def test_names_belong_to_the_cluster(site):
    """Each node tells its own when it comes. Then the cluster keeps it, and files do not count."""
    def names(by):
        return {member["node"]: member["name"] for member in site.members(by)["members"]}

    for node in (1, 2, 3):
        site.write(node, [1, 2, 3])
        call(site, node, "db" if node == 3 else f"db{node}")
        site.init(node, "--fresh")
        site.spawn(node)
    site.await_service([1, 2, 3])
    check(names(2) == {1: "db1", 2: "db2", 3: "db"}, f"what each file says of its own node: {names(2)}")
    site.refuses(1, "node 1 already has the name db1", "set-name", "3", "DB1")
    site.change(1, "set-name", "3", "db3")
    site.join(4, 2, "--name", "db4")
    for by in (1, 2, 3, 4):
        check(names(by) == {node: f"db{node}" for node in (1, 2, 3, 4)}, f"node {by} knows all: {names(by)}")
    site.stop(1)
    call(site, 1, "other")
    site.spawn(1)
    await_word(site, 1, "lockctl members set-name 1 other")
    check(names(1)[1] == "db1" and "db1" in site.lockctl(1, "status").stdout, "the name stays")


@pytest.mark.timed
def test_changes_that_can_not_be(site):
    site.found([1, 2, 3, 4, 5])
    version = site.members(1)["members_version"]
    done = site.change(1, "set-votes", "1", "2", "--from", str(version))
    check("done" in done, done)
    site.refuses(2, f"version {version + 1}", "set-votes", "2", "2", "--from", str(version))
    site.change(1, "set-votes", "1", "1")
    one_of_two_wins(site, site.members(1)["members_version"])
    site.kill(4, 5)
    site.await_service([1, 2, 3])
    site.refuses(1, "Start nodes 4 and 5", "remove", "3")
    site.refuses(1, "lockd init --join", "replace", "5")
    site.refuses(1, "lockctl members add", "replace", "9")
    site.kill(3)
    site.await_refusal(1, "Start more members first", "remove", "3")
    site.spawn(3)
    site.await_service([1, 2, 3])
    site.change(1, "remove", "4")
    site.change(1, "remove", "5")
    site.kill(3)
    site.await_service([1, 2])
