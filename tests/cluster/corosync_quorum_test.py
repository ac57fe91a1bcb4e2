"""two_node, wait_for_all, expected votes and witnesses over real daemons. None of them may change who grants locks."""

import pytest

import harness as h
from corosync_driver import programs, tool
from corosync_program import ACCESS, NOT_EXIST, NOT_SUPPORTED, OK

NO_QUORUM = 69


def quorum_of(program, members):
    """Waits for a ring of these nodes, and returns the first thing that the program is told about its quorum."""
    def is_it(event):
        return event[0] == "quorum" and event[3] == members
    return next(filter(is_it, program.watch_until("q", done=is_it)))[2]


def track(program):
    program.ask("q = Quorum()")
    program.expect("q.trackstart(2)", OK)


def await_quorum(cluster, node, votes, quorate):
    def is_so():
        status = cluster.status(node)["corosync"]
        return status["expected_votes"] == votes and status["quorate"] == quorate
    h.wait_until(is_so, f"node {node} expects {votes} votes, and quorate is {quorate}")


@pytest.mark.timed
def test_one_of_two_nodes_keeps_quorum_but_grants_no_locks(start_cluster):
    cluster = start_cluster(2, settings={"corosync": {"two_node": True}})
    with programs(cluster, 1) as (one,):
        track(one)
        cluster.kill(2)
        assert quorum_of(one, [1]) == 1
        assert cluster.lockctl(1, "run", "-n", "job", "--", "true").returncode == NO_QUORUM
        assert "no locks are granted, but programs written for corosync have quorum" in cluster.lockctl(1, "status").stdout
        assert "Quorum: 1 Flags: 2Node Quorate WaitForAll" in tool(cluster, 1, "corosync-quorumtool", "-s")[1]

        # A node that starts alone may be the one that was fenced.
        cluster.kill(1)
        cluster.start(1)
        track(one)
        assert quorum_of(one, [1]) == 0
        assert "= 1" in tool(cluster, 1, "corosync-cmapctl", "-g", "runtime.votequorum.wait_for_all_status")[1]
        tool(cluster, 1, "corosync-cmapctl", "-s", "quorum.cancel_wait_for_all", "u8", "1")
        assert quorum_of(one, [1]) == 1


def test_wait_for_all_waits_once(start_cluster):
    cluster = start_cluster(3, settings={"corosync": {"wait_for_all": True}})
    cluster.stop(3)
    cluster.stop(2)
    await_quorum(cluster, 1, 3, False)
    cluster.start(2)
    assert "but programs written for corosync have no quorum" in cluster.lockctl(2, "status").stdout
    cluster.start(3)
    await_quorum(cluster, 2, 3, True)


def test_expected_votes_spread_and_grow_with_the_nodes_that_return(start_cluster):
    cluster = start_cluster(4)
    for node in (2, 3, 4):
        cluster.stop(node)
    h.wait_until(lambda: tool(cluster, 1, "corosync-quorumtool", "-e", "1")[0] == 0, "node 1 is alone")
    await_quorum(cluster, 1, 1, True)
    cluster.await_log(1, "the expected votes were set to 1")
    with programs(cluster, 1) as (one,):
        track(one)
        cluster.start(2)
        assert quorum_of(one, [1, 2]) == 1
        await_quorum(cluster, 2, 2, True)
        assert cluster.lockctl(2, "run", "-n", "job", "--", "true").returncode == NO_QUORUM
        cluster.stop(2)
        assert quorum_of(one, [1]) == 0


def test_an_ordinary_user_cannot_change_the_quorum(start_cluster):
    h.require_root("because it acts as another user")
    cluster = start_cluster(2, settings={"socket_mode": "0666"})
    cluster.open_to_users()
    with programs(cluster, 1) as (one,):
        one.expect("(VoteQuorum().opened, Cmap().opened, os.setgid(1234), os.setuid(1234))", [OK, OK, None, None])
        one.expect("(VoteQuorum().setexpected(3), Cmap().set_uint8(b'quorum.cancel_wait_for_all', 1))", [ACCESS, ACCESS])


def test_a_witness_appears_only_as_the_quorum_device(start_cluster):
    cluster = start_cluster(settings={"corosync": {"two_node": True}})
    cluster.entry = lambda node, _: h.node_entry(node, cluster.address(node), witness=node == 3)
    cluster.found((1, 2, 3))
    with programs(cluster, 1) as (one,):
        track(one)
        one.ask("c, v = Cpg(flags=1), VoteQuorum()")
        one.expect("(c.enter('a'), v.trackstart(U64(0), 2), v.info(3), v.qdevice_register(b'x'))",
                   [OK, OK, NOT_EXIST, NOT_SUPPORTED])
        shown = tool(cluster, 1, "corosync-quorumtool", "-s")[1]
        assert "Total votes: 3 Quorum: 2 Flags: Quorate Qdevice" in shown and shown.endswith(" 0 1 Witness")
        cluster.stop(3)
        cluster.stop(2)
        events = one.watch_until("c", "v", "q", done=lambda event: event[0] == "quorum" and event[2:] == [0, [1]])
        lists = [part for event in events if event[0] != "view" for part in event if isinstance(part, list)]
        assert [1, 2] in lists and "3" not in str(lists)
