"""A program with one poll loop learns that a node has left from libcpg first, and then from libquorum."""

import pytest

from corosync_driver import programs
from corosync_program import NODEDOWN, OK

pytestmark = pytest.mark.timed

GROUPS = ("daemon", "lockspace")


@pytest.mark.parametrize("edge_triggered", [False, True], ids=["level", "edge"])
def test_groups_report_a_departure_first(start_cluster, edge_triggered):
    cluster = start_cluster(3)
    with programs(cluster, 1, 2, 3) as (survivor, second, third):
        survivor.ask("q = Quorum()")
        for group in GROUPS:
            for program in (survivor, second, third):
                program.ask(f"{group} = Cpg(totem=False)")
                program.expect(f"{group}.enter('{group}')", OK)
            survivor.watch_until(group, done=lambda event: event[0] == "view" and len(event[1]) == 3)
        survivor.expect("q.trackstart(2)", OK)
        survivor.watch_until("q", done=lambda event: event[0] == "quorum")

        # The first departure leaves a quorum, and the second does not.
        for node, program in ((3, third), (2, second)):
            cluster.kill(node)
            events = survivor.watch_until("q", *GROUPS, "mode=ALL", f"edge_triggered={edge_triggered}",
                                          done=lambda event: event[0] == "quorum")
            assert [(event[0], event[2]) for event in events[:2]] == [("view", [[program.pid, NODEDOWN]])] * 2, events
