"""Key tracking, statistics and link status of libcmap and libcfg, over real daemons."""

import pytest

import harness as h
from corosync_driver import programs, tool
from corosync_program import ADDED, BAD_HANDLE, DELETED, INVALID, MODIFIED, OK


def changes_until(program, key, value):
    return [event[1:] for event in program.watch_until("m", done=lambda event: event[2::2] == [key, value])]


def test_every_change_of_a_tracked_key_is_reported_in_order(start_cluster):
    with programs(start_cluster(1), 1, 1) as (watcher, writer):
        for each in (watcher, writer):
            each.ask("m = Cmap()")
        watcher.expect("(m.track('my.'), m.track('one.key', MODIFIED), m.track('old.'), m.track_delete(m.tracker))", [OK] * 4)
        watcher.expect("(m.track_delete(m.tracker), m.track('my.', 16))", [BAD_HANDLE, INVALID])
        for key, value in (("my.key", 1), ("my.key", 1), ("my.key", 2), ("old.key", 1), ("one.key", 1), ("one.key2", 1),
                           ("one.key2", 2), ("one.key", 3)):
            writer.expect(f"m.set_uint8({key.encode()}, {value})", OK)
        # The program has not asked for the socket yet, so this call reads the events. They must still make it readable.
        watcher.expect("m.delete(b'my.key')", OK)
        assert changes_until(watcher, "my.key", None) == [
            [ADDED, "my.key", None, 1], [MODIFIED, "my.key", 1, 2], [MODIFIED, "one.key", 1, 3], [DELETED, "my.key", 2, None]]


def test_changes_of_the_members_are_reported(cluster):
    with programs(cluster, 1) as (one,):
        one.ask("m = Cmap()")
        one.expect("(m.track('runtime.members.'), m.track('nodelist.node.'))", [OK, OK])
        cluster.stop(3)
        assert changes_until(one, "runtime.members.3.status", "left")[-1][2:] == ["joined", "left"]
        cluster.answer(1, "members", "remove", "3")
        assert [DELETED, "nodelist.node.2.nodeid", 3, None] in changes_until(one, "nodelist.node.2.quorum_votes", None)


@pytest.mark.timed
def test_a_broken_link_shows_in_the_tools_and_the_statistics(networks, start_cluster):
    cluster = start_cluster(networks=networks, settings={"network": {"second_link": True}})
    cluster.entry = lambda node, _: h.node_entry(node, *(f"{networks.address(node, link)}:7000" for link in (1, 2)))
    cluster.found((1, 2))

    def links():
        return tool(cluster, 1, "corosync-cfgtool", "-b", "-s")[1].partition("LINK")[2]
    healthy = " ID 0 udp addr = 192.0.2.1 status = n3 LINK ID 1 udp addr = 198.51.100.1 status = n3"
    h.wait_until(lambda: links() == healthy, "both links are connected")
    with programs(cluster, 1) as (one,):
        one.ask("m = Cmap(1)")
        one.expect("(m.track('stats.knet.node2.'), m.track('stats.srp.operational_token_lost', MODIFIED))", [OK, OK])
        networks.cut(2, [2])
        changes_until(one, "stats.knet.node2.link1.connected", 0)
        assert links() == healthy[:-1] + "1"
        networks.cut(1, [2])
        changes_until(one, "stats.knet.node2.link0.connected", 0)
    assert links() == healthy.replace("n3", "n1")
    installs = f"stats.srp.operational_entered (u64) = {cluster.counter(1, 'ring_installs')} "
    assert installs in tool(cluster, 1, "corosync-cmapctl", "-m", "stats")[1]
