#!/usr/bin/env python3
"""The members of a cluster change while programs take locks on all of its nodes: nodes come and go, disks are replaced,
and all is lost and founded anew. The judge of tools/drill finds nothing.

  members_test.py [TEST...]        the programs are those of RINGLOCK_BUILD, else of build/
"""

import subprocess

import bad_input_harness as h
import machines
from bad_input_harness import check
from member_site import Load, site


def one_grows_to_five_and_shrinks_to_three():
    with site() as cluster:
        cluster.found([1])
        with Load(cluster) as load:
            for node in (2, 3, 4, 5):
                cluster.join(node, by=node - 1)
                load.add(node)
            shown = cluster.members(4)
            check([member["state"] for member in shown["members"]] == ["active"] * 5, f"{shown}")
            # The programs of one are ended first, and nobody loses a lock. The other one removes itself.
            load.leave(5)
            cluster.change(2, "remove", "5")
            with load.fault("remove"):
                cluster.change(4, "remove", "4")
            for node in (1, 2, 3):
                load.await_grant(node)
        shown = cluster.members(1)
        check([member["node"] for member in shown["members"]] == [1, 2, 3], f"{shown}")
        # Those who went are not needed any more, and one of those who stayed may fail.
        for node in (4, 5, 3):
            cluster.kill(node)
        cluster.await_service([1, 2])


def a_change_under_way_outlasts_a_lost_majority():
    with site() as cluster:
        cluster.found([1, 2, 3])
        command = [h.LOCKCTL, "--socket", cluster.socket(1), "members", "add", "4", cluster.where(4), "--wait", "100s"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as adding:
            check(any("did not come yet" in line for line in adding.stderr), "it waits for node 4")
            for node in (2, 3):
                cluster.kill(node)
            check(any("no majority here" in line for line in adding.stderr), "it says why it waits")
            cluster.write(4, [1, 2, 3, 4])
            cluster.init(4, "--join")
            for node in (2, 3, 4):
                cluster.start(node)
            check(adding.wait(h.DEADLINE) == 0, "the change is done")
        cluster.await_service([4])


def each_disk_is_replaced_in_turn():
    with site() as cluster:
        cluster.found([1, 2, 3])
        with Load(cluster) as load:
            for node in (1, 2, 3):
                with load.fault("lost_disk"):
                    cluster.stop(node)
                    cluster.lose_disk(node)
                    cluster.init(node, "--join")
                    cluster.start(node)
                    cluster.replace(node, by=node % 3 + 1)
                load.await_grant(node)
        shown = cluster.members(1)["members"]
        check(all(member["votes_with_its_disk"] for member in shown), f"{shown}")


def a_majority_of_disks_is_lost():
    """All is founded anew, also where a disk was saved: what the others had promised is not known any more."""
    with site() as cluster:
        cluster.found([1, 2, 3], fresh=False)
        before = cluster.token(1)
        for how in ([], ["--above", str(before * 2)]):  # By the clock alone; with what somebody has seen.
            for node in (1, 2, 3):
                cluster.stop(node)
                cluster.lose_disk(node)
            cluster.found([1, 2, 3], *how, fresh=False)
            after = cluster.token(2)
            check(after > before, f"token {after} is above {before}, which was given before all was lost")
            before = after


def members_change_while_the_network_is_split():
    """The larger part removes a node of the smaller one, which can change nothing itself, and takes it in again."""
    if not machines.enter():
        print("NOT RUN members_change_while_the_network_is_split: no network namespaces for this user here")
        return
    with site() as cluster:
        cluster.found([1, 2, 3, 4, 5])
        with Load(cluster) as load:
            with load.fault("partition"):
                cluster.networks.part(1, [1, 2])
                cluster.await_refusal(1, "no majority here", "remove", "5")
                cluster.change(3, "remove", "1")
                cluster.networks.heal()
                cluster.await_service([2])
                cluster.await_refusal(1, "lockctl members add 1", "remove", "5")
                check(not cluster.grants(1), "who was removed grants nothing")
                cluster.change(2, "add", "1", cluster.where(1))
                cluster.await_service([1])
            for node in cluster.ids:
                load.await_grant(node)


if __name__ == "__main__":
    machines.enter()
    h.main([one_grows_to_five_and_shrinks_to_three, a_change_under_way_outlasts_a_lost_majority,
            each_disk_is_replaced_in_turn, a_majority_of_disks_is_lost,
            members_change_while_the_network_is_split])
