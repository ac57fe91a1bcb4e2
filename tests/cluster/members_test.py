"""The members of a cluster change while programs take locks on all of its nodes: nodes come and go, disks are replaced,
and all is lost and founded anew. The judge of tools/drill finds nothing."""

import subprocess

import pytest

import harness as h
from harness import check
from judged_load import Load

pytestmark = pytest.mark.timed


def test_one_grows_to_five_and_shrinks_to_three(site):
    site.found([1])
    with Load(site) as load:
        for node in (2, 3, 4, 5):
            site.join(node, by=node - 1)
            load.add(node)
        shown = site.members(4)
        check([member["state"] for member in shown["members"]] == ["active"] * 5, f"{shown}")
        # The programs of one are ended first, and nobody loses a lock. The other one removes itself.
        load.leave(5)
        site.change(2, "remove", "5")
        with load.fault("remove"):
            site.change(4, "remove", "4")
        for node in (1, 2, 3):
            load.await_grant(node)
    shown = site.members(1)
    check([member["node"] for member in shown["members"]] == [1, 2, 3], f"{shown}")
    # Those who went are not needed any more, and one of those who stayed may fail.
    site.kill(4, 5, 3)
    site.await_service([1, 2])


def test_a_change_under_way_outlasts_a_lost_majority(site):
    site.found([1, 2, 3])
    command = [h.LOCKCTL, "--socket", site.socket(1), "members", "add", "4", site.address(4), "--wait", "100s"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as adding:
        check(any("has not joined yet" in line for line in adding.stderr), "it waits for node 4")
        site.kill(2, 3)
        check(any("no majority here" in line for line in adding.stderr), "it says why it waits")
        site.write(4, [1, 2, 3, 4])
        site.init(4, "--join")
        for node in (2, 3, 4):
            site.spawn(node)
        check(adding.wait(h.DEADLINE) == 0, "the change is done")
    site.await_service([4])


@pytest.mark.short
def test_each_disk_is_replaced_in_turn(site):
    site.found([1, 2, 3])
    with Load(site) as load:
        for node in (1, 2, 3):
            with load.fault("lost_disk"):
                site.stop(node)
                site.lose_disk(node)
                site.init(node, "--join")
                site.spawn(node)
                site.replace(node, by=node % 3 + 1)
            load.await_grant(node)
    shown = site.members(1)["members"]
    check(all(member["votes_with_its_disk"] for member in shown), f"{shown}")


def test_a_majority_of_disks_is_lost(site):
    """All is founded anew, also where a disk was saved: what the others had promised is not known any more."""
    site.found([1, 2, 3], fresh=False)
    before = site.token(1)
    for how in ([], ["--above", str(before * 2)]):  # By the clock alone; with what somebody has seen.
        for node in (1, 2, 3):
            site.stop(node)
            site.lose_disk(node)
        site.found([1, 2, 3], *how, fresh=False)
        after = site.token(2)
        check(after > before, f"token {after} is above {before}, which was given before all was lost")
        before = after


def test_members_change_while_the_network_is_split(site):
    """The larger part removes a node of the smaller one, which can change nothing itself, and takes it in again."""
    if site.networks is None:
        pytest.skip("this user cannot create network namespaces")
    site.found([1, 2, 3, 4, 5])
    with Load(site) as load:
        with load.fault("partition"):
            site.networks.part(1, [1, 2])
            site.await_refusal(1, "no majority here", "remove", "5")
            site.change(3, "remove", "1")
            site.networks.heal()
            site.await_service([2])
            site.await_refusal(1, "lockctl members add 1", "remove", "5")
            check(not site.grants(1), "who was removed grants nothing")
            site.change(2, "add", "1", site.address(1))
            site.await_service([1])
        for node in site.nodes:
            load.await_grant(node)
