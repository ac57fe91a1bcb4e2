"""Corosync's client libraries over real daemons: the order of callbacks, and the codes. corosync_program.py makes the calls."""

import os
import signal
import socket
import subprocess

import pytest

import harness as h
from corosync_driver import environment, programs
from corosync_program import (ACCESS, BAD_HANDLE, BUSY, EXIST, INVALID, JOIN, LEAVE, LIBRARY, NODEDOWN, NO_RESOURCES, NOT_EXIST,
                              OK, PROCDOWN, TOO_LONG, TRY_AGAIN)
from harness import check


def is_running(pid):
    """Not as a zombie either."""
    try:
        return bool(os.readlink(f"/proc/{pid}/exe"))
    except OSError:
        return False


# ---- What they see ----

def is_view(members):
    return lambda event: event[0] == "view" and [pid for pid, _ in event[1]] == members


def is_text(text):
    return lambda event: event[0] == "deliver" and event[3] == text


@pytest.mark.timed
def test_callbacks_come_in_the_order_of_the_ring(cluster):
    with programs(cluster, 1, 2, 3) as (one, two, three):
        for each in (one, two, three):
            each.ask("c = Cpg(flags=1)")
            each.ask("q = Quorum()")
            each.expect("(c.opened, q.opened, q.is_quorate(), q.trackstart(3))", [OK, OK, 1, OK])
        check(one.ask("c.enter('chat')") == OK, "join")
        begun = one.watch_until("c", "q", done=lambda event: event[0] == "totem")
        nodes, quorum = [[event for event in begun if event[0] == kind] for kind in ("nodes", "quorum")]
        ring = nodes[0][1]
        check(nodes == [["nodes", ring, [1, 2, 3], [], []]] and quorum == [["quorum", ring, 1, [1, 2, 3]]], f"{begun}")
        group = [event for event in begun if event[0] in ("view", "totem")]
        check(group == [["view", [[one.pid, 0]], [], [[one.pid, JOIN]]], ["totem", ring, [1, 2, 3]]], f"{begun}")

        # Whoever has joined has all that follows, its own messages too.
        members = [one.pid]
        for at, each in ((2, two), (3, three)):
            each.expect("c.enter('chat')", OK)
            each.expect("c.send('from ', 'me')", OK)
            members.append(each.pid)
            entered = ["view", [[pid, 0] for pid in members], [], [[each.pid, JOIN]]]
            for member in (one, two, three)[:at]:
                heard = [event for event in member.watch_until("c", "q", done=is_text("from me"))
                         if event[0] in ("view", "deliver")]
                check(heard == [entered, ["deliver", at, each.pid, "from me"]], f"{heard}")

        two.expect("c.exit('chat')", OK)
        left = ["view", [[one.pid, 0], [three.pid, 0]], [[two.pid, LEAVE]], []]
        for each in (one, two):
            check(left in each.watch_until("c", done=is_view([one.pid, three.pid])), "who leaves is told so, too")
        two.expect("c.enter('chat')", OK)
        one.watch_until("c", done=is_view(members))
        two.end()
        check(["view", [[one.pid, 0], [three.pid, 0]], [[two.pid, PROCDOWN]], []] in
              one.watch_until("c", done=is_view([one.pid, three.pid])), "a process has ended")

        # A change of nodes: the groups, then the ring; and the quorum by the same number. It is there with the first word of
        # the change.
        one.ask("c.on_view = lambda: (q.is_quorate(), q.dispatch(ALL))")
        three.watch_until("c", done=is_view([one.pid, three.pid]))
        cluster.kill(3)
        three.expect("(watch(c), q.dispatch(ONE))", [LIBRARY, LIBRARY])
        changed = one.watch_until("c", done=lambda event: event[0] == "totem")
        group = [event for event in changed if event[0] in ("view", "totem")]
        next_ring = group[-1][1]
        check(next_ring > ring and group == [["view", [[one.pid, 0]], [[three.pid, NODEDOWN]], []],
                                             ["totem", next_ring, [1, 2]]], f"{changed}")
        check([event for event in changed if event[0] in ("nodes", "quorum")] ==
              [["nodes", next_ring, [1, 2], [], [3]], ["quorum", next_ring, 1, [1, 2]]], f"{changed}")

        # It comes back, and programs go on when they have connected again.
        one.ask("c.on_view = lambda: None")
        cluster.start(3)
        three.ask("old, c = c, Cpg()")
        three.expect("(old.finalize(), c.opened, c.enter('chat'))", [OK, OK, OK])
        back = one.watch_until("c", "q", done=is_view([one.pid, three.pid]))
        check([event[3:] for event in back if event[0] == "nodes"] == [[[3], []]], f"{back}")
        cluster.check_well()


def test_each_mistake_has_its_code(start_cluster):
    cluster = start_cluster(1)
    with programs(cluster, 1, 1) as (one, other):
        for each in (one, other):
            each.ask("c = Cpg()")
            each.ask("d = Cpg()")
        one.expect("(c.dispatch(ALL), c.dispatch(NONBLOCKING), c.dispatch(5))", [OK, TRY_AGAIN, INVALID])
        one.expect("(c.send('early'), c.send('x' * 2_000_000))", [OK, NOT_EXIST])
        one.expect("(c.exit('chat'), c.enter('x' * 128))", [NOT_EXIST, OK])
        one.expect("c.join(ctypes.byref(Name(129)))", TOO_LONG)
        one.expect("(c.enter('chat'), d.enter('x' * 128), d.enter('chat'))", [EXIST, EXIST, OK])
        one.expect("(c.exit('chat'), d.exit('chat'), d.exit('chat'))", [NOT_EXIST, OK, NOT_EXIST])
        one.expect("(d.enter('chat'), d.finalize(), d.finalize(), d.send('late'), d.enter('a'), d.dispatch(ONE))",
                   [OK, OK, BAD_HANDLE, BAD_HANDLE, BAD_HANDLE, BAD_HANDLE])
        one.expect("Cpg(flags=2).opened", INVALID)
        # A handle that ends in its own callback.
        one.ask("c.on_deliver = c.finalize")
        one.expect("(c.send('x'), c.dispatch(BLOCKING), c.dispatch(ALL))", [OK, BAD_HANDLE, BAD_HANDLE])
        # Nobody else has noticed.
        other.expect("(c.enter('chat'), c.send('well'))", [OK, OK])
        other.watch_until("c", done=is_text("well"))


def test_the_socket_is_readable_as_long_as_events_wait(start_cluster):
    cluster = start_cluster(1)
    with programs(cluster, 1, 1) as (one, observer):
        for each in (observer, one):
            each.ask("c = Cpg()")
            each.expect("c.enter('chat')", OK)
        one.expect("c.dispatch(ONE)", OK)
        one.expect("[c.send(text) for text in 'abc']", [OK] * 3)
        observer.watch_until("c", done=is_text("c"))
        # Until the program asks for the descriptor, a query shares the socket with the events. Its answer follows the three
        # messages, so they are now queued in the library.
        one.expect("len(c.found())", 2)
        one.expect("peer(c)", [cluster.pid(1), os.getuid()])
        for _ in range(3):
            one.expect(f"(is_readable(c, {h.DEADLINE}), c.dispatch(ONE))", [True, OK])
        one.expect("(is_readable(c, 0), c.dispatch(NONBLOCKING))", [False, TRY_AGAIN])
        check([event[3] for event in one.events if event[0] == "deliver"] == ["a", "b", "c"], f"{one.events}")


@pytest.mark.short
def test_names_and_messages_of_all_sizes(start_cluster):
    cluster = start_cluster(2)
    with programs(cluster, 1, 2) as (one, two):
        names = ["a", "a\0", "b" * 26, "b" * 27, "c" * 127 + "1", "c" * 127 + "2"]
        for each in (one, two):
            each.ask(f"all = [Cpg(totem=False) for _ in range({len(names)})]")
            each.expect(f"[c.enter(name) for c, name in zip(all, {names!r})]", [OK] * len(names))
        one.expect(f"[c.send(name) for c, name in zip(all, {names!r})]", [OK] * len(names))
        for at, name in enumerate(names):
            heard = two.watch_until(f"all[{at}]", done=lambda event: event[0] == "deliver")
            check([event[3] for event in heard if event[0] == "deliver"] == [name if len(name) < 100 else [128, 127]], f"{heard}")
        found = one.ask("sorted(all[0].found())")
        check(found == sorted([name, pid] for name in names for pid in (one.pid, two.pid)), f"{found}")
        check(sorted(one.ask("all[0].found(1)")) == sorted([name, 0] for name in names), "names only")
        check(sorted(one.ask("all[0].found(2, 'a')")) == sorted(["a", pid] for pid in (one.pid, two.pid)), "one group")

        # Long ones.
        sizes = (0, 1, 1024 * 1024 - 1024, 1024 * 1024, 5_000_000)
        for size in sizes[:-1]:
            one.expect(f"all[0].send_patiently('x' * {size})", OK)
        heard = two.watch_until("all[0]", done=lambda event: event[3:] == [[sizes[-2], sizes[-2]]])
        one.expect(f"all[0].send_patiently('x' * {sizes[-1]})", OK)
        heard += two.watch_until("all[0]", done=lambda event: event[3:] == [[sizes[-1], sizes[-1]]])
        check([event[3] for event in heard if event[0] == "deliver"] == ["", "x", *([size, size] for size in sizes[2:])],
              f"{heard}")

        # So many that it is refused for a time, and it does not dispatch.
        two.expect("all[0].finalize()", OK)
        one.expect("{all[0].send_patiently('y' * 100_000) for _ in range(200)}.pop()", OK)
        one.expect("all[0].send_patiently('the end')", OK)
        heard = one.watch_until("all[0]", done=is_text("the end"))
        check(len([event for event in heard if event[3:] == [[100_000, 100_000]]]) == 200, "nothing is lost")


@pytest.mark.short
@pytest.mark.timed
def test_votes_are_those_of_the_members(cluster):
    with programs(cluster, 1) as (one,):
        one.ask("v = VoteQuorum()")
        one.expect("(v.opened, v.trackstop(), v.info(0), v.info(2), v.info(9))",
                   [OK, NOT_EXIST, [1, 1, 1, 3, 3, 3, 2, 2, 0], [2, 1, 1, 3, 3, 3, 2, 2, 0], NOT_EXIST])
        one.expect("(v.trackstart(U64(99), 2), v.trackstart(U64(99), 2))", [OK, EXIST])
        now = one.watch_until("v", done=lambda event: event[0] == "vote quorum")
        check([event[0:2] + event[3:] for event in now[:2]] ==
              [["vote nodes", 99, [1, 2, 3]], ["vote quorum", 99, [[1, 1], [2, 1], [3, 1]]]], f"{now}")
        one.expect("(v.setexpected(3), v.setexpected(2), v.setvotes(2, 2), v.setvotes(9, 1), v.info(2))",
                   [OK, INVALID, OK, INVALID, [2, 1, 2, 4, 4, 4, 3, 2, 0]])
        one.events.clear()
        cluster.kill(2)
        lost = one.watch_until("v", done=lambda event: event[0] == "vote quorum" and [2, 2] in event[3])
        check(lost[-1][2] == 0, f"{lost}")
        one.expect("(v.info(2)[:2], v.info(1)[5:8])", [[2, 2], [2, 3, 0]])
        one.expect("(v.trackstop(), v.finalize(), v.info(1))", [OK, OK, BAD_HANDLE])


def test_corosync_quorumtool_shows_changed_votes(cluster):
    h.require_programs("corosync-quorumtool")
    with programs(cluster, 1) as (one,):
        one.ask("v = VoteQuorum()")
        one.expect("v.setvotes(2, 2)", OK)
        shown = h.run("corosync-quorumtool", "-s", env=environment(cluster, 1))
        lines = [" ".join(line.split()) for line in shown.stdout.splitlines()]
        expected = {"Nodes: 3", "Quorate: Yes", "Expected votes: 4", "Quorum: 3"}
        check(shown.returncode == 0 and expected <= set(lines), f"{shown}")


@pytest.mark.short
def test_a_node_keeps_the_keys_that_programs_write(start_cluster):
    cluster = start_cluster(1)
    with programs(cluster, 1, 1) as (one, other):
        for each in (one, other):
            each.ask("m = Cmap()")
        one.expect("(m.read('my.key'), m.set_uint8(b'my.key', 1), m.write('my.text', 'word', 11), m.write('my.bytes', '', 12))",
                   [NOT_EXIST, OK, OK, OK])
        other.expect("(m.keys('my.'), m.read('my.key'), m.read('my.text'))",
                     [["my.bytes", "my.key", "my.text"], [2, "\1"], [11, "word\0"]])
        one.expect("(m.delete(b'my.key'), m.delete(b'my.key'), m.read('my.key'))", [OK, NOT_EXIST, NOT_EXIST])
        # What corosync answers.
        codes = {"ab": TOO_LONG, "a b": TOO_LONG, "x" * 255: OK, "x" * 256: TOO_LONG, "nodelist.node.0.name": ACCESS,
                 "totem.cluster_name": ACCESS, "system.x": ACCESS, "uidgid.config.gid.7": ACCESS, "uidgid.gid.7": OK}
        for key, code in codes.items():
            one.expect(f"m.set_uint8({key.encode()}, 1)", code)
        for wrong in ("'abc', 1", "'abc', 99", "'x' * 1025, 12"):
            one.expect(f"m.write('my.wrong', {wrong})", INVALID)
        one.expect("(m.delete(b'totem.cluster_name'), m.finalize(), m.set_uint8(b'my.key', 1))", [ACCESS, OK, BAD_HANDLE])


def test_a_program_ends_daemons(cluster):
    with programs(cluster, 1, 1, 1) as (one, listener, silent):
        one.ask("f = Cfg()")
        one.expect("(f.opened, f.kill_node(9, b'why'), f.kill_node(3, b'x' * 400), f.replyto_shutdown(1), f.try_shutdown(7))",
                   [OK, NOT_EXIST, TOO_LONG, ACCESS, INVALID])
        pid = cluster.pid(3)
        one.expect("f.kill_node(3, b'its dlm_controld has gone')", OK)
        h.wait_until(lambda: not is_running(pid), "node 3 ends")
        check("shutdown requested" in cluster.log(3) and "its dlm_controld has gone" in cluster.log(3), "the log says why")

        # Who listens is asked, but for the one who asks. A second handle counts too.
        listener.ask("f, g = Cfg(yes=0), Cfg(yes=1)")
        os.kill(cluster.pid(2), signal.SIGKILL)  # The ring stands still: who begins to listen now counts all the same.
        listener.expect("(f.trackstart(0), f.trackstart(0), g.trackstart(0))", [OK] * 3)
        one.expect("f.trackstart(0)", OK)
        listener.begin("watch(f, g)")
        one.expect("f.try_shutdown(0)", BUSY)
        listener.stop_watching()
        check(listener.events == [["shutdown?", 0]] * 2, f"{listener.events}")
        # A listener that says nothing is against it, and one that has gone is not.
        listener.expect("f.trackstop()", OK)
        listener.begin("watch(f, g)")
        silent.ask("f = Cfg()")
        silent.expect("f.trackstart(0)", OK)
        one.expect("f.try_shutdown(0)", BUSY)
        silent.end()
        pid = cluster.pid(1)
        one.expect("f.try_shutdown(0)", OK)
        h.wait_until(lambda: not is_running(pid), "node 1 ends")
        one.expect("f.try_shutdown(0)", LIBRARY)


@pytest.mark.timed
def test_an_inherited_socket_keeps_its_maker(start_cluster):
    """Pacemaker trusts nobody but root there, and lockd may run as another user."""
    cluster = start_cluster(1)
    with socket.socket(socket.AF_UNIX) as made:
        cluster.kill(1)
        os.unlink(cluster.socket(1))
        made.bind(cluster.socket(1))
        made.listen()
        command = f'export LISTEN_FDS=1 LISTEN_PID=$$; exec "$0" --config "$1" 3<&{made.fileno()}'  # dash knows only 0 to 9.
        with subprocess.Popen(["bash", "-c", command, h.LOCKD, cluster.config(1)], pass_fds=[made.fileno()],
                              stderr=subprocess.PIPE, text=True) as daemon:
            try:
                with programs(cluster, 1) as (one,):
                    one.ask("c = Cpg()")
                    one.expect("(c.opened, peer(c))", [OK, [os.getpid(), os.getuid()]])
            finally:
                daemon.terminate()
                said = daemon.communicate(timeout=h.DEADLINE)[1]
        check(daemon.returncode == 0 and os.path.exists(cluster.socket(1)), said)


@pytest.mark.timed
def test_more_than_128_mib_wait_for_a_member_that_does_not_dispatch(start_cluster):
    """The sender does not dispatch either, as when Proxmox sends its database from within a callback."""
    cluster = start_cluster(1)
    with programs(cluster, 1, 1) as (sender, busy):
        for each in (busy, sender):
            each.ask("c = Cpg()")
            each.expect("c.enter('bulk')", OK)
        sender.expect("list({c.send_patiently(text) for text in ['x' * 1_000_000] * 140 + ['the end']})", [OK])
        for each in (sender, busy):
            assert sum(event[3:] == [[1_000_000] * 2] for event in each.watch_until("c", done=is_text("the end"))) == 140
        sender.expect("list({(c.send_patiently('x' * 1_000_000), c.dispatch(ALL)) for _ in range(210)})", [[OK, OK]])
        h.wait_until(lambda: cluster.counter(1, "clients_slow") == 1, "the member is cut off at the limit")
        busy.expect("watch(c)", LIBRARY)


@pytest.mark.timed
def test_a_user_has_1024_handles_and_all_calls_fail_without_the_daemon(start_cluster):
    cluster = start_cluster(1)
    with programs(cluster, 1) as (one,):
        one.ask("c, q, v, f, m, idle = Cpg(), Quorum(), VoteQuorum(), Cfg(), Cmap(), Cpg()")
        one.expect("(c.enter('chat'), c.fd() > 0, q.fd() > 0)", [OK, True, True])
        one.expect("[Cpg().opened for _ in range(1020)]", [OK] * 1019 + [NO_RESOURCES])
        cluster.kill(1)
        cluster.start(1)
        one.ask("out = ctypes.byref(U32())")
        one.expect("(c.send('x'), idle.send('x'), c.local_get(out), q.getquorate(out), v.info(0), f.local_get(out), "
                   "m.read('a.b'))", [LIBRARY] * 7)


def test_the_calls_of_another_thread_do_not_block_an_event_loop(start_cluster):
    cluster = start_cluster(1)
    with programs(cluster, 1) as (one,):
        one.ask("c, f = Cpg(), Cfg()")
        # An event loop polls before it dispatches. Otherwise the bytes that announce an event can arrive after its callback.
        one.expect(f"(c.enter('chat'), is_readable(c, {h.DEADLINE}), c.dispatch(ONE))", [OK, True, OK])
        one.expect("times_readable_during(c, c.found)", 0)
        # The answer to this call has to use the polled socket. A loop that has seen it calls dispatch afterwards.
        one.expect("(f.fd() > 0, in_thread(lambda: f.trackstart(0)).result(), is_readable(f, 0), f.dispatch(ONE))",
                   [True, OK, False, OK])
