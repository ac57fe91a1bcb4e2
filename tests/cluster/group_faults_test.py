"""Members of a group while daemons restart, hang, lose each other or are updated."""

import signal
from pathlib import Path

import pytest

import harness as h
from agent_site import AgentSite
from group_site import LARGE, Loaded, Members, await_progress, common_log, names_of, ringlock, traffic

pytestmark = pytest.mark.timed

Message, View = ringlock.MemberMessage, ringlock.MemberView
VERSION_ERROR = -12


@pytest.fixture
def members(start_cluster):
    with Members(start_cluster(3, relayed=True)) as started:
        yield started


def check_writes(*replicas):
    """Checks that the copies are equal, have each confirmed write, and have no write twice."""
    log = common_log(*replicas)
    confirmed = {event.data.decode() for replica in replicas for event in replica.all(Message) if event.confirmed}
    assert confirmed <= set(replicas[0].log)
    assert len(set(log)) == len(log)


def cut_off(members, a, b, c):
    members.cluster.relay.ask("partition 1")
    a.await_view("a", quorate=False)
    b.await_view("bc")
    c.await_view("bc")


# ---- Partitions ----

def test_the_state_with_the_quorum_continues_although_the_other_has_more_members_and_messages(members):
    a, b, c = members.enter(1, "a"), members.enter(1, "b"), members.enter(2, "c")
    assert c.write("before").confirmed
    members.cluster.relay.ask("partition 1")
    number = a.member.send(b"in flight", safe=True)
    message = a.first(Message, number=number)
    assert not message.confirmed
    assert message.transitional or a.events.index(message) > a.events.index(a.first(View, cause="ring"))
    a.await_view("ab", quorate=False)
    c.await_view("c")
    assert not a.write("minority").confirmed and c.write("majority").confirmed
    members.cluster.relay.ask("heal")
    assert common_log(a, b, c) == ["before", "majority"]
    merge = c.first(View, cause="ring", members=c.member.view.members)
    assert sorted(map(names_of, merge.sides)) == [["a", "b"], ["c"]]
    assert a.superseded_logs == b.superseded_logs == [["before", "in flight", "minority"]] and not c.superseded_logs
    assert a.first(ringlock.Superseded).donor == c.member.id


def test_a_rank_function_can_prefer_the_minority(members):
    a, b, c = members.on_each_node(rank=lambda side: int("a" in names_of(side.members)))
    cut_off(members, a, b, c)
    a.write("minority")
    b.write("majority")
    members.cluster.relay.ask("heal")
    assert common_log(a, b, c) == ["minority"]
    assert b.superseded_logs == c.superseded_logs == [["majority"]] and not a.superseded_logs


@pytest.mark.long
def test_a_rank_function_that_fails_ends_only_its_member(members):
    b, c = members.enter(2, "b", rank=lambda _: 0), members.enter(3, "c", rank=lambda _: 0)
    a = members.enter(1, "a", rank=lambda _: 1 // 0)
    cut_off(members, a, b, c)
    b.write("majority")
    members.cluster.relay.ask("heal")
    a.first(ZeroDivisionError)
    assert common_log(b, c) == ["majority"]


@pytest.mark.parametrize("rounds", [1, pytest.param(9, marks=pytest.mark.long)])
def test_short_partitions_under_traffic_lose_no_confirmed_write(members, rounds):
    replicas = members.on_each_node(rejoin=True)
    ids = [replica.member.id for replica in replicas]
    with traffic(*replicas):
        for at in (number % 3 for number in range(rounds)):
            seen = {replica: len(replica.all(View)) for replica in replicas}
            members.cluster.relay.ask(f"partition {at + 1}")
            h.wait_until(lambda: any(len(replica.all(View)) > seen[replica] for replica in replicas), "the ring breaks")
            members.cluster.relay.ask("heal")
            for replica in replicas:
                replica.wait(lambda: len(replica.all(View)) > seen[replica], "receives a new view")
                replica.await_view("abc")
            await_progress(*replicas)
    check_writes(*replicas)
    assert [replica.member.id for replica in replicas] == ids


@pytest.mark.long
def test_a_direct_message_is_undeliverable_if_the_recipient_leaves_before_it_is_ordered(members):
    a, b, c = members.on_each_node()
    gone = c.member.id
    a.await_view("abc")
    members.cluster.pause(1)
    c.close()
    number = a.member.send(b"too late", to=gone)
    members.cluster.resume(1)
    assert a.first(ringlock.Undeliverable, number=number).to == gone
    assert common_log(a, b) == []


# ---- Restarts ----

def test_a_member_rejoins_with_a_new_id_and_learns_which_outcomes_are_unknown(members):
    a, b, c = members.on_each_node(rejoin=True)
    once = members.enter(1, "once")
    old = a.write("before").sender
    members.cluster.pause(1)
    in_flight = [a.member.send(b"in flight") for _ in range(3)]
    b.await_view("bc")
    b.write("meanwhile")
    members.cluster.kill(1)
    once.first(ringlock.UnavailableError)
    a.first(ringlock.Disconnected)
    queued = a.member.send(b"queued")
    members.cluster.start(1)
    assert a.first(Message, number=queued).sender != old
    assert a.unknown() == in_flight
    # A restarted daemon can form a ring of its own first, in which case the merge discards the queued message.
    assert common_log(a, b, c) in (["before", "meanwhile", "queued"], ["before", "meanwhile"])
    assert a.all(Loaded)


@pytest.mark.long
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_restarts_under_traffic_lose_no_confirmed_write(members, how):
    replicas = members.on_each_node(rejoin=True)
    with traffic(*replicas):
        for node, restarted in enumerate(replicas, 1):
            members.cluster.stop(node, how)
            restarted.first(ringlock.Disconnected)
            members.cluster.start(node)
            restarted.await_view("abc")
            await_progress(*replicas)
    check_writes(*replicas)


@pytest.mark.long
def test_members_are_notified_when_their_daemon_hangs(members):
    a, b, c = members.on_each_node(rejoin=True)
    once, leaver = members.enter(1, "once"), members.enter(1, "leaver")
    old = a.write("before").sender
    members.cluster.pause(1)
    number = a.member.send(b"in flight")
    leaver.member.send(b"unsent")
    with pytest.raises(ringlock.UnavailableError):
        leaver.member.close()
    once.first(ringlock.UnavailableError)
    a.first(ringlock.Disconnected)
    b.await_view("bc")
    assert b.write("meanwhile").confirmed
    members.cluster.resume(1)
    check_writes(a, b, c)
    assert a.unknown() == [number] and a.member.id != old


def stop_all_daemons(members):
    """Returns three disconnected members, of which the first has missed a confirmed write."""
    a, b, c = replicas = members.on_each_node(rejoin=True)
    a.write("old")
    members.cluster.stop(1)
    b.await_view("bc")
    assert b.write("new").confirmed
    c.first(Message, data=b"new")
    members.cluster.kill(2, 3)
    for replica in replicas:
        replica.first(ringlock.Disconnected)
    return replicas


def test_a_queued_message_does_not_let_an_old_state_win_a_cold_start(members):
    a, b, c = stop_all_daemons(members)
    number = a.member.send(b"queued", safe=True)
    # The other members cannot connect until the old state has a quorum.
    for node in (2, 3):
        members.cluster.configure(node, {"socket": f"hidden{node}.sock"})
    for node in (1, 2, 3):
        members.cluster.spawn(node)
    a.wait(lambda: (view := a.member.view) and view.quorate, "has a quorum")
    for node in (2, 3):
        socket = Path(members.cluster.socket(node))
        socket.unlink()
        socket.symlink_to(f"hidden{node}.sock")
    a.wait(lambda: number in a.outcomes(), "has an outcome for its message")
    assert common_log(a, b, c)[:2] == ["old", "new"]


@pytest.mark.long
@pytest.mark.parametrize("order", [(1, 2, 3), (3, 2, 1)], ids=["old first", "old last"])
def test_the_newest_state_survives_a_cold_start(members, order):
    a, b, c = replicas = stop_all_daemons(members)
    for node in order:
        members.cluster.spawn(node)
        replicas[node - 1].wait(lambda: replicas[node - 1].member.view, "has rejoined")
    assert common_log(a, b, c) == ["old", "new"]
    assert a.superseded_logs[0] == ["old"]


# ---- Agents ----

def test_a_member_behind_an_agent_transfers_state_and_rejoins_when_its_node_stops(start_cluster):
    site = start_cluster(kind=AgentSite)
    with site.agent(), Members(site) as members:
        node = site.where()
        a = members.enter("agent", "a", log=["initial"], padding=LARGE, rejoin=True)
        b = members.enter(node % 3 + 1, "b")
        once = members.enter("agent", "once")
        once.member.send(b"private", to=a.member.id)
        assert a.first(Message, direct=True).sender == once.member.id != a.member.id
        assert common_log(a, b, once) == ["initial"]
        with traffic(a, b):
            site.stop(node)
            assert "node" in str(once.first(ringlock.UnavailableError))
            a.first(ringlock.Disconnected)
            assert a.await_view("ab").me.node != node
        check_writes(a, b)


@pytest.mark.long
def test_a_member_rejoins_after_its_agent_has_hung(start_cluster):
    site = start_cluster(kind=AgentSite)
    with site.agent() as agent, Members(site) as members:
        a, b = members.enter("agent", "a", rejoin=True), members.enter(1, "b")
        with traffic(a, b):
            agent.send_signal(signal.SIGSTOP)
            a.first(ringlock.Disconnected)
            agent.send_signal(signal.SIGCONT)
            a.await_view("ab")
        check_writes(a, b)
        assert a.unknown()


# ---- Updates ----
