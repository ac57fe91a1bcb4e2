#!/usr/bin/env python3
"""What must not count as a member, and what must not change the members: records from a backup, files that differ,
strangers, and wishes that the cluster can not live with. Each is refused in one sentence that says what to do, and the
other nodes go on.

  members_guards_test.py [TEST...]        the programs are those of RINGLOCK_BUILD, else of build/
"""

import concurrent.futures
import contextlib
import os
import re
import shutil

import bad_input_harness as h
import machines
from bad_input_harness import check, wait_until
from member_site import Load, site


@contextlib.contextmanager
def founded(*nodes):
    with site() as cluster:
        cluster.found(nodes)
        yield cluster


def await_word(cluster, node, word, *question):
    """The daemon says so, in the answer to a question or else in its log."""
    def said():
        return word in (cluster.lockctl(node, *question).stdout if question else cluster.log(node))
    wait_until(said, f"node {node} says: {word}")


def votes(cluster, by, node):
    return next(member for member in cluster.members(by)["members"] if member["node"] == node)["votes_with_its_disk"]


def a_restored_record_does_not_vote():
    with founded(1, 2, 3) as cluster, Load(cluster) as load:
        for remedy in ("replace", "moved"):
            with load.fault("restored_record"):
                cluster.stop(3)
                shutil.copytree(cluster.state(3), cluster.path("backup"))
                cluster.start(3)
                cluster.await_service([3])
                cluster.stop(3)
                cluster.lose_disk(3)
                shutil.copytree(cluster.path("backup"), cluster.state(3))
                shutil.rmtree(cluster.path("backup"))
                seen = len(cluster.log(3))
                cluster.start(3)
                wait_until(lambda since=seen: "lockctl members replace 3" in cluster.log(3)[since:], "it says what to do")
                wait_until(lambda: cluster.is_here(3, by=1), "node 3 is in the ring")
                check(not votes(cluster, 1, 3), "a copy does not vote")
                if remedy == "replace":
                    cluster.replace(3, by=1)
                else:
                    cluster.stop(3)
                    check("counts for node 3" in cluster.init(3, "--moved"), "init says what it did")
                    cluster.start(3)
                    cluster.await_service([3])
                wait_until(lambda: votes(cluster, 1, 3), "node 3 votes again")


def a_backup_restored_into_the_same_files_does_not_vote():
    with founded(1, 2, 3) as cluster:
        backup = cluster.path("backup")
        for end in (cluster.stop, cluster.kill):
            wait_until(lambda: h.run("cp", "-aT", cluster.state(3), backup).returncode == 0, "a backup is made while it runs")
            cluster.stop(2)
            cluster.start(2)
            cluster.await_service([1, 2, 3])
            wait_until(lambda: not set(os.listdir(cluster.state(3))) <= set(os.listdir(backup)), "node 3 has a newer record")
            end(3)
            wait_until(lambda: not cluster.is_here(3, by=1), "node 1 has missed node 3")
            cluster.done(h.run("cp", "-a", backup + "/.", cluster.state(3)))
            shutil.rmtree(backup)
            seen = len(cluster.log(3))
            cluster.start(3)
            wait_until(lambda since=seen: "restored from a backup" in cluster.log(3)[since:], "it notices the restore")
            wait_until(lambda: cluster.is_here(3, by=1), "node 3 is in the ring")
            check(not votes(cluster, 1, 3), "the restored record does not vote")
            cluster.replace(3, by=1)


def the_file_of_one_node_differs():
    with founded(1, 2, 3) as cluster, Load(cluster) as load:
        for listed, others in (([2, 3], {}), ([1, 2, 3, 4, 5], {}), ([1, 2, 3], {3: 5, 1: 0})):
            with load.fault("restart"):
                cluster.stop(3)
                cluster.write(3, listed, others)
                cluster.start(3)
                cluster.await_service([3])
            if others:
                wait_until(lambda: "lockctl members set-votes 1 0" in cluster.log(3), "the log says how votes are changed")
            shown = cluster.members(1)
            check([(member["node"], member["votes"]) for member in shown["members"]] == [(1, 1), (2, 1), (3, 1)], f"{shown}")
        check(cluster.members(1)["members_version"] == 1, "nobody changed the members")
        with load.fault("restart"):
            cluster.stop(3)
            cluster.write(3, [1, 2, 3, 3])
            ended = h.run(h.LOCKD, "--config", cluster.config(3))
            check(ended.returncode == 78 and "3.toml:" in ended.stderr and "id" in ended.stderr, f"{ended}")
            cluster.write(3, [1, 2, 3])
            cluster.start(3)
            cluster.await_service([3])


def another_machine_has_the_id_of_a_member():
    with founded(1, 2, 3) as cluster, Load(cluster) as load:
        cluster.write(4, [1, 2, 3])
        with open(cluster.config(4), encoding="utf-8") as file:
            text = file.read().replace("node_id = 4", "node_id = 2").replace(cluster.where(2), cluster.where(4))
        with open(cluster.config(4), "w", encoding="utf-8") as file:
            file.write(text)
        cluster.init(4, "--join")
        cluster.start(4)
        wait_until(lambda: cluster.ask(4, "status") is not None, "it runs")
        for node in (1, 2, 3):
            load.await_grant(node)
        check(not cluster.grants(4), "it grants nothing")
        check([member["state"] for member in cluster.members(1)["members"]] == ["active"] * 3, "the others are together")


def the_founder_comes_back_without_its_disk():
    """Its file names it alone, as it was when the cluster was founded. It must not found another one."""
    with founded(1) as cluster:
        for node in (2, 3):
            cluster.join(node, 1)
        cluster.stop(1)
        cluster.lose_disk(1)
        cluster.write(1, [1])
        cluster.init(1)
        with Load(cluster, [2, 3]):
            cluster.start(1)
            wait_until(lambda: cluster.is_here(1, 2), "node 1 finds the others")
            wait_until(lambda: cluster.ask(1, "status")["votes_configured"] == 3, "it belongs to them")
            cluster.replace(1, 2)


@contextlib.contextmanager
def founder_founds_again(*how):
    """The cluster has grown from node 1, which loses its disk and founds a second cluster while it hears nobody."""
    with founded(1) as cluster:
        for node in (2, 3):
            cluster.join(node, 1)
        for node in (1, 2, 3):
            cluster.stop(node)
        cluster.lose_disk(1)
        advice = h.run(h.LOCKD, "--check-config", cluster.config(1)).stderr
        check(re.findall(r"lockd init( --\w+)?", advice) == [" --join"], f"only the safe command is suggested: {advice}")
        cluster.init(1, *how)
        cluster.start(1)
        cluster.await_service([1])
        for node in (2, 3):
            cluster.start(node)
        cluster.await_service([2, 3])
        for node in (1, 2, 3):
            await_word(cluster, node, "two clusters have the same uuid")
            await_word(cluster, node, "two clusters have the same uuid", "status")
        yield cluster


def a_cluster_founded_by_accident_stops_granting():
    with founder_founds_again() as cluster:
        await_word(cluster, 1, "This node has stopped granting locks", "status")
        wait_until(lambda: cluster.lockctl(1, "ready").returncode != 0, "node 1 is not ready")
        check(not cluster.grants(1), "node 1 grants nothing")
        cluster.await_service([2, 3])
        cluster.stop(1)
        cluster.init(1, "--join")
        cluster.start(1)
        cluster.replace(1, by=2)
        wait_until(lambda: "two clusters" not in cluster.lockctl(2, "status").stdout, "the warning ends")


def a_cluster_founded_on_purpose_never_yields():
    with founder_founds_again("--new-cluster") as cluster:
        wait_until(lambda: {node["node"] for node in cluster.members(1)["asking"]} == {2, 3}, "node 1 hears both")
        # The old cluster can still change its members. That takes long enough for node 1 to hear that it is active.
        cluster.join(4, by=2)
        wait_until(lambda: 4 in {node["node"] for node in cluster.members(1)["asking"]}, "node 1 hears the new member")
        check(cluster.grants(1), "node 1 still grants locks")


def a_node_of_another_cluster_stays_outside():
    """It has the same key and the same name, as if its configuration had been copied, and was founded by itself."""
    with founded(1, 2, 3) as cluster:
        cluster.write(4, [4])
        cluster.init(4, "--fresh")
        cluster.start(4)
        cluster.await_service([4])
        cluster.stop(4)
        cluster.write(4, [1, 2, 3, 4])
        with Load(cluster, [1, 2, 3]):
            cluster.start(4)
            wait_until(lambda: any(node["node"] == 4 for node in cluster.members(1)["asking"]), "node 4 is heard")
            cluster.refuses(1, "lockd init --join", "add", "4", cluster.where(4))
            check(cluster.members(1)["members_version"] == 1, "nobody changed the members")
            cluster.stop(4)
            cluster.lose_disk(4)
            cluster.init(4, "--join")
            cluster.start(4)
            wish = ["add", "4", cluster.where(4)]
            wait_until(lambda: cluster.lockctl(1, "members", *wish, "--dry-run").returncode == 0, "node 4 tells who it is now")
            cluster.change(1, *wish)
            cluster.await_service([4])


def a_removed_node_comes_back_with_its_old_record():
    with founded(1, 2, 3, 4) as cluster:
        cluster.stop(4)
        cluster.change(1, "remove", "4")
        with Load(cluster, [1, 2, 3]):
            cluster.start(4)
            cluster.await_refusal(4, "lockctl members add 4", "set-votes", "1", "5")
            check(not cluster.grants(4), "it grants nothing")
            cluster.change(2, "add", "4", cluster.where(4))
            cluster.await_service([4])


def one_of_two_wins(cluster, version):
    """Two people ask for changes of the same members at the same time, at two nodes."""
    wish = ["set-votes", "3", "2", "--from", str(version)], ["set-votes", "4", "2", "--from", str(version)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ended = list(pool.map(lambda node, words: cluster.lockctl(node, "members", *words), (3, 4), wish))
    check(sorted(one.returncode for one in ended) == [0, 75], f"{ended}")
    lost = next(one for one in ended if one.returncode == 75)
    check(f"Look at version {version + 1} and try again" in lost.stderr, f"{lost}")
    for node in (3, 4):
        cluster.change(1, "set-votes", str(node), "1")


def call(cluster, node, name):
    """Its own file has this name for it."""
    with open(cluster.config(node), "r+", encoding="utf-8") as file:
        text = re.sub(rf'^id = {node}\n(name = .*\n)?', f'id = {node}\nname = "{name}"\n', file.read(), flags=re.M)
        file.seek(0)
        file.write(text)
        file.truncate()


def names_belong_to_the_cluster():
    """Each node tells its own when it comes. Then the cluster keeps it, and files do not count."""
    def names(by):
        return {member["node"]: member["name"] for member in cluster.members(by)["members"]}

    with site() as cluster:
        for node in (1, 2, 3):
            cluster.write(node, [1, 2, 3])
            call(cluster, node, "db" if node == 3 else f"db{node}")
            cluster.init(node, "--fresh")
            cluster.start(node)
        cluster.await_service([1, 2, 3])
        check(names(2) == {1: "db1", 2: "db2", 3: "db"}, f"what each file says of its own node: {names(2)}")
        cluster.refuses(1, "node 1 has the name db1", "set-name", "3", "DB1")
        cluster.change(1, "set-name", "3", "db3")
        cluster.join(4, 2, "--name", "db4")
        for by in (1, 2, 3, 4):
            check(names(by) == {node: f"db{node}" for node in (1, 2, 3, 4)}, f"node {by} knows all: {names(by)}")
        cluster.stop(1)
        call(cluster, 1, "other")
        cluster.start(1)
        await_word(cluster, 1, "lockctl members set-name 1 other")
        check(names(1)[1] == "db1" and "db1" in cluster.lockctl(1, "status").stdout, "the name stays")


def changes_that_can_not_be():
    with founded(1, 2, 3, 4, 5) as cluster:
        version = cluster.members(1)["members_version"]
        done = cluster.change(1, "set-votes", "1", "2", "--from", str(version))
        check("done" in done, done)
        cluster.refuses(2, f"version {version + 1}", "set-votes", "2", "2", "--from", str(version))
        cluster.change(1, "set-votes", "1", "1")
        one_of_two_wins(cluster, cluster.members(1)["members_version"])
        for node in (4, 5):
            cluster.kill(node)
        cluster.await_service([1, 2, 3])
        cluster.refuses(1, "Start the nodes 4 and 5", "remove", "3")
        cluster.refuses(1, "lockd init --join", "replace", "5")
        cluster.refuses(1, "lockctl members add", "replace", "9")
        cluster.kill(3)
        cluster.await_refusal(1, "Start more members first", "remove", "3")
        cluster.start(3)
        cluster.await_service([1, 2, 3])
        cluster.change(1, "remove", "4")
        cluster.change(1, "remove", "5")
        cluster.kill(3)
        cluster.await_service([1, 2])


if __name__ == "__main__":
    machines.enter()
    h.main([a_restored_record_does_not_vote, a_backup_restored_into_the_same_files_does_not_vote,
            the_file_of_one_node_differs, another_machine_has_the_id_of_a_member,
            a_cluster_founded_by_accident_stops_granting, a_cluster_founded_on_purpose_never_yields,
            the_founder_comes_back_without_its_disk, a_node_of_another_cluster_stays_outside,
            a_removed_node_comes_back_with_its_old_record, names_belong_to_the_cluster,
            changes_that_can_not_be])
