"""Client.group() keeps its events, and reports marks, the quorum and outages."""

import asyncio
import os
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock
from ringlock import Message, View

import harness as h
from python_steps import receive_until, run_program


def test_a_message_is_still_a_pair(other):
    with other.group("g") as group:
        group.send(b"a")
        message = receive_until(group, Message)[-1]
        assert group.quorate and message.quorate and not message.transitional
    assert message == (b"a", 1) and hash(message) == hash((b"a", 1)) and repr(message) == "Message(data=b'a', node=1)"
    assert Message.__match_args__ == ("data", "node") and not group.quorate
    stored = pickle.loads(b"\x80\x03cringlock.groups\nMessage\nq\x00C\x01aq\x01K\x01\x86q\x02\x81q\x03.")  # From 0.11.0.
    assert stored == message and stored.quorate and not stored.transitional


def test_one_process_is_in_a_group_twice(other):
    me = ringlock.Member(1, os.getpid(), "twin")
    with other.group("g", member="twin") as first:
        with other.group("g", member="twin") as second:
            second.send(b"a")
        assert [first.receive(h.DEADLINE) for _ in range(4)] == [
            ((me,), (me,), ()), ((me, me), (me,), ()), (b"a", 1), ((me,), (), (me,))]


def test_two_containers_have_the_same_process_id(other):
    h.require_root("to create namespaces")
    h.require_namespaces()
    with other.group("g") as observer:
        run_program("""
            import subprocess, sys
            program = "import ringlock; group = ringlock.group('g'); next(e for e in group if len(e.members) == 3)"
            containers = [subprocess.Popen(["timeout", "-sKILL", "60", "unshare", "--pid", "--kill-child", sys.executable, "-c",
                                            program]) for _ in range(2)]
            assert [container.wait() for container in containers] == [0, 0]
            """)
        view = receive_until(observer, View, lambda view: len(view.members) == 3)[-1]
        assert sorted(member.pid for member in view.members) == [1, 1, os.getpid()]


@pytest.mark.timed
def test_a_safe_message_that_the_others_lack_is_marked(start_cluster):
    cluster = start_cluster(3, relayed=True, settings={"cluster": {"profile": "fast"}})
    with ringlock.Client(cluster.socket(1)) as near, ringlock.Client(cluster.socket(3)) as far:
        def cut_while_sending():
            cluster.relay.ask("heal")
            cluster.await_service([1, 2, 3])
            for one in (majority, minority):
                receive_until(one, View, lambda view: len(view.members) == 2)
            for count in range(400):
                minority.send(os.urandom(16), safe=True)
                if count == 200:
                    cluster.relay.ask("partition 1,2 3")
            mine, theirs = (receive_until(one, View)[:-1] for one in (minority, majority))
            assert {message for message in mine if not message.transitional} <= set(theirs)
            return [message for message in mine if message.transitional]

        majority, minority = near.group("g"), far.group("g")
        marked = h.wait_until(cut_while_sending, "a partition catches a message on its way")
        assert pickle.loads(pickle.dumps(marked[0])).transitional
        minority.send(b"alone")
        assert not receive_until(minority, Message, lambda message: message.data == b"alone")[-1].quorate
        assert not minority.quorate
        h.wait_until(lambda: majority.quorate, "the majority has a quorum")


@pytest.mark.timed
def test_a_hung_daemon_and_unsent_messages_are_reported(ringlock_daemon, other):
    def receives(group):
        with pytest.raises(ringlock.UnavailableError):
            receive_until(group, ())
        with pytest.raises(ringlock.UnavailableError):
            group.send(b"late")
        group.close()

    def closes(group):
        group.send(b"unsent")
        with pytest.raises(ringlock.UnavailableError, match="may not have been sent"):
            group.close()
        group.close()

    def closes_in_a_task(group):
        async def main():
            async with group:
                await group.send_async(b"unsent")
        with pytest.raises(ringlock.UnavailableError, match="may not have been sent"):
            asyncio.run(main())

    def fails(group):
        with pytest.raises(KeyError) as raised, group:
            group.send(b"unsent")
            raise KeyError
        assert "may not have been sent" in raised.value.__notes__[0]

    cases = [(check, enter(f"{check.__name__} {enter.__name__}"))
             for check in (receives, closes, closes_in_a_task, fails) for enter in (other.group, other.member)]
    for _, group in cases:
        group.send(b"sent")
        receive_until(group, (Message, ringlock.MemberMessage))
    with ringlock_daemon.paused(), ThreadPoolExecutor(len(cases)) as pool:
        for job in [pool.submit(*case) for case in cases]:
            job.result()


def test_the_released_daemon_serves_groups_and_members(start_cluster):
    old = h.released(h.LAST_RELEASE)

    class OldCluster(h.Cluster):
        def version(self, node):
            return old

    with ringlock.Client(start_cluster(1, kind=OldCluster).socket(1)) as client, client.group("g", member="me") as group:
        me = ringlock.Member(1, os.getpid(), "me")
        group.send(b"a")
        assert receive_until(group, Message) == [((me,), (me,), ()), (b"a", 1)] and group.quorate
        with client.member("other") as member:
            assert isinstance(member.receive(h.DEADLINE), ringlock.MemberView)
        group.send(b"last")
