"""Identity, views, direct messages, state transfer and bad input, on one cluster whose ring stays whole."""

import contextlib
import os
import threading

import pytest

import harness as h
from group_site import GROUP, LARGE, MIB, Loaded, Members, await_progress, common_log, names_of, ringlock, traffic
from harness.timing import LONG_TIMEOUTS

Message, View = ringlock.MemberMessage, ringlock.MemberView
NOBODY = 65534
TIMEOUT = 2


@pytest.fixture(scope="module")
def steady_cluster():
    with h.Cluster(3, {"timing": LONG_TIMEOUTS}) as cluster:
        yield cluster


@pytest.fixture
def members(steady_cluster):
    h.wait_until(lambda: GROUP not in steady_cluster.lockctl(1, "evs", "groups").stdout, "the previous members have gone")
    with Members(steady_cluster) as started:
        yield started
    steady_cluster.print_logs()


def fail(*_):
    raise OSError("the disk is broken")


# ---- Identity and views ----

def test_one_process_is_several_members_whose_ids_are_not_reused(members):
    gone = members.enter(1, "same")
    ids = [gone.member.id]
    gone.close()
    replicas = [members.enter(node, "same") for node in (1, 1, 2)]
    ids += [replica.member.id for replica in replicas]
    assert len(set(ids)) == 4 and [one.node for one in ids] == [1, 1, 1, 2]
    assert [(peer.id, peer.pid) for peer in replicas[2].member.view.members] == [(one, os.getpid()) for one in ids[1:]]
    for sender in replicas:
        data = sender.write(str(sender.member.id)).data
        for receiver in replicas:
            message = receiver.first(Message, data=data)
            assert (message.sender, message.number) == (sender.member.id, 1 if receiver is sender else None)


def test_two_containers_with_the_same_process_id_are_different_members(members):
    h.require_namespaces("--pid")
    observer = members.enter(2, "a")
    for name in "xy":
        members.plain(1, name, prefix=["unshare", "--pid", "--kill-child"]).send(name)
    x, y, _ = observer.await_view("axy").members
    assert x.pid == y.pid == 1 and x.id != y.id
    for peer in (x, y):
        assert observer.first(Message, data=peer.name.encode()).sender == peer.id


def test_members_agree_on_each_view(members):
    a, b, c = members.on_each_node()
    c.close()
    plain = members.plain(3, "d")
    plain.receive()
    plain.close()
    for replica in (a, b):
        replica.first(View, cause="ended")
    views = a.all(View)
    assert [(view.cause, names_of(view.joined), names_of(view.left)) for view in views] == [
        ("entered", ["a"], []), ("entered", ["b"], []), ("entered", ["c"], []), ("left", [], ["c"]), ("entered", ["d"], []),
        ("ended", [], ["d"])]
    assert all(view.quorate and not view.transitional and view.me == a.member.id for view in views)
    assert all(before.id < after.id for before, after in zip(views, views[1:]))
    assert sorted(map(names_of, views[2].sides)) == [["a", "b"], ["c"]]
    assert [(one.id, one.sides, one.epoch) for one in views[1:]] == [(one.id, one.sides, one.epoch) for one in b.all(View)]


@pytest.mark.short
def test_only_safe_messages_are_confirmed(members):
    a = members.enter(1, "a")
    assert a.write("safe").confirmed
    assert not a.first(Message, number=a.member.send(b"agreed")).confirmed


@pytest.mark.short
@pytest.mark.parametrize("node", [1, 2])
def test_direct_messages_reach_one_member_in_the_order_of_the_group(members, node):
    sender, recipient, neighbour = members.enter(1, "a"), members.enter(node, "b"), members.enter(node, "c")
    sender.await_view("abc")
    sent = [(b"%d" % number, number % 3 != 0) for number in range(200)]
    with traffic(neighbour):
        for data, direct in sent:
            sender.member.send(data, to=recipient.member.id if direct else None, safe=data.endswith(b"0"))
        sender.write("last")
    common_log(sender, recipient, neighbour)
    assert [(event.data, event.direct) for event in recipient.all(Message) if event.sender == sender.member.id][:-1] == sent
    for other in (sender, neighbour):
        assert [one.data for one in other.all(Message) if one.data.isdigit()] == [data for data, direct in sent if not direct]


# ---- State transfer ----

@pytest.mark.short
@pytest.mark.timed
def test_a_joiner_receives_the_state_of_its_view_and_exactly_the_later_messages(members):
    a, b = members.enter(1, "a", log=["initial"], padding=LARGE), members.enter(2, "b")
    loading = threading.Event()
    with h.holder(members.cluster, 3, "held"), traffic(a, b):
        c = members.start(3, "c", log=["discarded"], before_load=lambda: (loading.set(), members.hang()))
        c.wait(loading.is_set, "starts to load")
        await_progress(a, b)
        members.unblocked.set()
        view = c.first(View)
    common_log(a, b, c)
    earlier = a.events[:a.events.index(a.first(View, id=view.id))]
    assert c.events[:2] == [Loaded(["initial", *(event.data.decode() for event in earlier if isinstance(event, Message))]), view]
    assert [len(replica.all(Loaded)) for replica in (a, b, c)] == [0, 1, 1]
    assert c.padding == LARGE


def test_several_members_join_at_once_under_traffic(members):
    a = members.enter(1, "a", log=["initial"], padding=MIB)
    with traffic(a):
        joiners = [members.start(1 + number % 3, f"joiner {number}") for number in range(6)]
        for joiner in joiners:
            joiner.first(View)
    assert common_log(a, *joiners)[0] == "initial"


def test_members_that_start_together_choose_one_state(members):
    replicas = [members.start(node, name, log=[name]) for node, name in enumerate("abc", 1)]
    assert common_log(*replicas) in (["a"], ["b"], ["c"])


# ---- Bad input ----

@pytest.mark.timed
@pytest.mark.parametrize("hangs", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_donor_whose_save_fails_is_notified_and_replaced(members, hangs):
    options = {"transfer_timeout": TIMEOUT} if hangs else {}
    a, b = members.enter(1, "a", log=["initial"], **options), members.enter(2, "b", **options)
    donors = []

    def break_first_save(replica, file):
        donors.append(replica)
        if replica is donors[0]:
            file.write(b'["partial"]\n' + bytes(LARGE))
            (members.hang if hangs else fail)()

    a.before_save = lambda file: break_first_save(a, file)
    b.before_save = lambda file: break_first_save(b, file)
    c = members.enter(3, "c", **options)
    members.unblocked.set()
    assert ("time" if hangs else "the disk is broken") in str(donors[0].first(ringlock.SaveFailed).error)
    assert c.all(Loaded) == [Loaded(["initial"])]
    assert common_log(a, b, c) == ["initial"]


def test_a_joiner_ends_if_no_donor_can_save(members):
    a, b = members.enter(1, "a", log=["initial"]), members.enter(2, "b")
    a.before_save = b.before_save = fail
    c = members.start(3, "c")
    error = c.first(ringlock.TransferError)
    assert "save" in str(error) and c.events == [error]
    assert common_log(a, b) == ["initial"]


def test_a_load_that_fails_ends_only_the_joiner(members):
    a, b = members.enter(1, "a", padding=LARGE), members.enter(2, "b")
    c = members.start(3, "c", before_load=fail)
    error = c.first(OSError)
    assert str(error) == "the disk is broken" and c.events == [error]
    common_log(a, b)


@pytest.mark.timed
@pytest.mark.long
def test_a_load_that_hangs_ends_only_the_joiner(members):
    a, b = members.enter(1, "a", padding=LARGE), members.enter(2, "b")
    with traffic(a, b):
        c = members.start(3, "c", before_load=members.hang, transfer_timeout=TIMEOUT)
        a.first(View, cause="ended")
    common_log(a, b)
    members.unblocked.set()
    error = c.first(ringlock.TransferError)
    assert "load" in str(error) and c.events == [error]


@pytest.mark.timed
def test_a_load_that_hangs_delays_the_senders_only_until_its_time_out(members):
    a = members.enter(1, "a", padding=LARGE)
    b = members.start(2, "b", before_load=members.hang, transfer_timeout=TIMEOUT)
    a.await_view("ab")
    for _ in range(42):
        a.member.send(b"large".ljust(MIB, b"\0"), timeout=h.DEADLINE)
    assert common_log(a) == ["large"] * 42
    members.unblocked.set()
    error = b.first(ringlock.LockError)
    assert "load" in str(error) and b.events == [error]


@pytest.mark.timed
@pytest.mark.long
def test_a_joiner_ends_if_the_only_donor_leaves_halfway(members):
    a = members.enter(1, "a", padding=4 * LARGE)
    b = members.start(2, "b", before_load=a.close, transfer_timeout=TIMEOUT)
    error = b.first(ringlock.TransferError)
    assert b.events == [error]


def test_a_message_to_a_member_that_has_left_gives_an_error(members):
    a, b, c = members.on_each_node()
    gone = c.member.id
    a.await_view("abc")
    c.close()
    a.await_view("ab")
    with pytest.raises(ringlock.NoSuchMemberError):
        a.member.send(b"too late", to=gone)
    assert common_log(a, b) == []


# ---- Size ----

@pytest.mark.timed
@pytest.mark.long
@pytest.mark.parametrize("groups", [1, 50])
def test_an_ordinary_user_has_500_members_on_a_node(members, groups):
    cluster = members.cluster
    cluster.open_to_users()
    os.chmod(cluster.socket(1), 0o666)
    client = members.enter_context(ringlock.Client(cluster.socket(1), lazy=True))
    with h.holder(cluster, 1, "held"):
        with h.effective_user(NOBODY) if h.is_real_root() else contextlib.nullcontext():
            crowd = [members.enter_context(client.member(f"crowd {number % groups}")) for number in range(500)]
        for member in crowd[:groups]:
            member.send(b"hello")
        for number, member in enumerate(crowd):
            while isinstance(event := member.receive(h.DEADLINE), View):
                pass
            assert (event.sender, len(member.view.members)) == (crowd[number % groups].id, 500 // groups)
    assert len({member.id for member in crowd}) == 500


# ---- Existing programs ----

@pytest.mark.parametrize("commit", [h.LAST_RELEASE, None])
def test_a_plain_member_is_named_as_a_sender_and_sees_nothing_of_transfers(members, commit):
    version = h.released(commit, "python") if commit else h.TODAY
    plain = members.plain(2, "plain", version=version)
    assert plain.receive() == ("plain", "plain", "")
    a = members.enter(1, "a", padding=MIB)
    b = members.enter(2, "b")
    b.member.send(b"private", to=a.member.id)
    b.write("public")
    plain.send("reply")
    peer, = (peer for peer in b.member.view.members if not peer.has_state)
    assert (peer.name, peer.pid) == ("plain", plain.process.pid)
    assert a.first(Message, data=b"reply").sender == b.first(Message, data=b"reply").sender == peer.id
    b.close()
    assert version.ask(members.cluster.socket(3), "evs", "send", GROUP, "-m", "outside").returncode == 0
    outsider = a.first(Message, data=b"outside").sender
    assert (outsider.node, outsider.number) == (3, 0)
    assert [plain.receive() for _ in range(6)] == [
        ("a plain", "a", ""), ("a b plain", "b", ""), ("public", 2), ("reply", 2), ("a plain", "", "b"), ("outside", 3)]
