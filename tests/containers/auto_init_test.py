"""Tests how pods with one configuration found a cluster, and that a lost volume never founds a second one."""

import os

import pytest

import harness as h
from pods import PORT, Pods, full_name, host_name

pytestmark = pytest.mark.timed


@pytest.fixture
def pods(networks, start_cluster):
    return start_cluster(3, networks, kind=Pods)


@pytest.fixture
def founded(pods):
    pods.spawn_all(1, 2, 3)
    pods.await_service([1, 2, 3])
    return pods


@pytest.mark.short
def test_pods_start_before_any_name_resolves_and_found_a_cluster_only_together(pods):
    for node in (1, 2):
        pods.spawn(node)
    for node in (1, 2):
        pods.await_log(node, "lockd started", f"node={node}")
    pods.publish({1: 1, 2: 2})
    pods.await_ring(1, 2)
    pods.await_advice(1, "no cluster yet: node 3 has not joined")
    assert pods.lockctl(1, "ready").returncode == 69

    pods.spawn_all(3)
    pods.await_service([1, 2, 3])
    members = pods.answer(3, "members")["members"]
    assert [(member["name"], member["address"], member["votes_with_its_disk"]) for member in members] == [
        (host_name(node), f"{full_name(node)}:{PORT}", True) for node in (1, 2, 3)]


def test_a_new_volume_has_no_vote_until_it_is_replaced(founded):
    founded.lose_volume(3)
    founded.start(3)
    founded.await_advice(1, "lockctl members replace 3")
    assert not founded.status(3)["voter"]

    founded.kill(2)
    h.wait_until(lambda: "no quorum" in founded.lockctl(1, "ready").stderr, "nodes 1 and 3 are no majority")
    founded.start(2)
    founded.await_service([1, 2, 3])
    founded.answer(1, "members", "replace", "3")
    founded.kill(2)
    founded.await_ring(1, 3)
    founded.await_service([1, 3])
    assert founded.status(3)["voter"]


def test_lost_volumes_found_no_cluster_while_one_record_is_left(founded):
    before = founded.token(1)
    founded.kill(1)
    founded.lose_volume(2, 3)
    founded.spawn_all(2, 3)
    founded.await_ring(2, 3)
    founded.await_advice(2, "no cluster yet: node 1 has not joined")

    founded.spawn(1)
    founded.await_ring(1, 2, 3)
    h.wait_until(lambda: "no quorum: 1 of 3" in founded.lockctl(1, "ready").stderr, "only the old record votes")
    assert not any(map(founded.serves, (1, 2, 3)))

    founded.lose_volume(1, 2, 3)
    founded.start(1, 2, 3)
    founded.await_service([1, 2, 3])
    assert founded.token(1) > before


def test_a_pod_is_reached_at_the_old_address_of_a_pod_that_is_gone(founded):
    founded.kill(2, 3)
    founded.publish({2: None, 3: 2})
    founded.spawn(3, last_octet=2)
    founded.await_ring(1, 3)
    founded.await_service([1, 3])


def test_a_further_pod_waits_until_it_is_added(founded):
    founded.list_nodes(4)
    founded.spawn_all(4)
    founded.await_advice(4, "members add 4")
    founded.answer(1, "members", "add", "4", f"{full_name(4)}:{PORT}")
    founded.await_service([4])
    h.wait_until(lambda: founded.status(4)["voter"], "node 4 votes")


@pytest.mark.parametrize("size", [1, 2])
def test_a_list_of_fewer_than_three_needs_an_explicit_step(networks, start_cluster, size):
    pods = start_cluster(size, networks, kind=Pods)
    refused = h.run(*pods.command(1))
    assert refused.returncode == 78 and "three or more" in refused.stderr and "lockd init" in refused.stderr
    assert not os.path.exists(pods.state(1))

    nodes = range(1, size + 1)
    for node in nodes:
        h.call(*pods.lockd(node, "init", "--fresh"))
    pods.spawn_all(*nodes)
    pods.await_service(nodes)


def test_a_node_that_binds_elsewhere_can_advertise_an_address_that_it_does_not_have(networks, start_cluster):
    pods = start_cluster(1, networks, kind=Pods)
    h.call(*pods.lockd(1, "init", "--fresh"))
    pods.start(1)
    pods.answer(1, "members", "set-addresses", "1", "203.0.113.7:5500")
    assert pods.answer(1, "members")["members"][0]["address"] == "203.0.113.7:5500"
    assert pods.token(1) > 0 and "keeps the old address" not in pods.log(1)
