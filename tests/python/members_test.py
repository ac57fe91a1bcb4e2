"""The events, errors and lifetime of Client.member(). state_test.py covers its state transfer."""

import asyncio
import functools
import os
import pickle
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock
from ringlock import MemberMessage, MemberView

import harness as h
from python_steps import descriptors, receive_until, run_program


def test_views_and_messages_name_their_members(other):
    with other.member("g", "a") as first:
        with other.member("g", "b") as second:
            a, b = ringlock.Peer(first.id, "a", os.getpid(), False), ringlock.Peer(second.id, "b", os.getpid(), False)
            assert [second.send(b""), second.send(b"you", to=a), second.send(bytes(1 << 20), safe=True)] == [1, 2, 3]
            own_view, *own = receive_until(second, MemberMessage, lambda message: message.safe)
        events = alone, both, *messages, last = receive_until(first, MemberView, lambda view: view.left)
    assert a.id != b.id and str(a.id) != str(b.id) and str(alone.id) != str(both.id)
    assert alone.id < both.id == own_view.id < last.id and (both.me, own_view.me) == (a.id, b.id)
    assert (both.members, both.joined, set(both.sides), both.cause) == ((a, b), (b,), {(a,), (b,)}, "entered")
    assert (last.members, last.left, last.cause) == ((a,), (b,), "left") and first.view is last
    assert both.quorate and both.epoch and not both.transitional
    assert messages == [MemberMessage(b"", b.id, False, False, False, False, None),
                        MemberMessage(b"you", b.id, False, False, False, True, None),
                        MemberMessage(bytes(1 << 20), b.id, True, False, True, False, None)]
    assert [message.number for message in own] == [1, 3] and pickle.loads(pickle.dumps(events)) == events


def test_a_member_shares_its_group_with_a_plain_group(other):
    with other.member("g") as member, other.group("g", member="plain") as group:
        group.send(b"a")
        assert receive_until(member, MemberMessage)[-1].sender == member.view.joined[0].id
        member.send(b"b")
        assert receive_until(group, ringlock.Message, lambda message: message.data != b"a")[-1] == (b"b", 1)


def test_a_message_to_a_member_that_has_left(other):
    enter = functools.partial(other.member, "g", save=lambda _: None, load=lambda _: None)
    with enter() as donor, other.member("g") as gone, enter() as member:
        number = member.send(b"a", to=gone.id)  # The message waits until its sender has the state.
        gone.close()
        receive_until(donor, MemberView, lambda view: view.left)
        assert receive_until(member, ringlock.Undeliverable)[-1] == ringlock.Undeliverable(number, gone.id)
        with pytest.raises(ringlock.NoSuchMemberError, match=str(gone.id)):
            member.send(b"a", to=gone.id)


def test_a_sender_of_direct_messages_need_not_receive(other):
    with ThreadPoolExecutor(1) as pool, other.member("g") as reader, other.member("g") as sender:
        received = pool.submit(lambda: [receive_until(reader, MemberMessage)[-1].data[0] for _ in range(40)])
        for number in range(40):
            sender.send(bytes([number]) * (1 << 20), to=reader.id)
        assert received.result() == [*range(40)]


@pytest.mark.timed
def test_a_member_rejoins_and_learns_what_became_of_its_messages(start_cluster):
    cluster = start_cluster(1, settings={"cluster": {"profile": "fast"}})
    with ringlock.Client(cluster.socket(1)) as client, client.member("g") as plain, client.member("g", rejoin=True) as member:
        old = member.receive(h.DEADLINE).me
        cluster.pause(1)
        with pytest.raises(ringlock.LockTimeoutError, match="no room"):
            while True:
                member.send(bytes(1 << 20), timeout=0.1)
        cluster.kill(1)
        events = receive_until(member, ringlock.Disconnected)
        assert member.view is None and events[-1].reason
        with pytest.raises(ringlock.UnavailableError):
            list(plain)
        cluster.start(1)
        events += receive_until(member, MemberView)
        last = member.send(b"back")
        events += receive_until(member, MemberMessage)
        unknown = [number for event in events if isinstance(event, ringlock.UnknownOutcome) for number in event.numbers]
        assert unknown and unknown == [*range(1, last)] and events[-1].sender == member.id != old


def test_closing_ends_a_loop_and_only_one_task_receives(other):
    async def main():
        async with other.member("g") as member:
            await member.receive_async()
            with pytest.raises(ringlock.LockTimeoutError):
                await member.receive_async(0)
            waits = asyncio.ensure_future(anext(member, "ended"))
            await asyncio.sleep(0)
            with pytest.raises(RuntimeError, match="already receiving"):
                await member.receive_async()
            await member.close_async()
            assert await waits == "ended"
            with pytest.raises(ringlock.LockError, match="closed"):
                await member.send_async(b"late")
    asyncio.run(main())


def test_a_member_leaves_with_its_client_or_when_it_is_collected(other):
    with other.member("g") as observer:
        before, client = descriptors(), ringlock.Client(lazy=True)
        member = client.member("g").__enter__()
        other.member("g").__enter__()
        receive_until(observer, MemberView, lambda view: view.left)
        client.close()
        assert len(receive_until(observer, MemberView)[-1].members) == 1
        with pytest.raises(ringlock.LockError, match="client was closed"):
            member.receive()
        h.wait_until(lambda: descriptors() <= before, "the descriptors are closed")


def test_a_forked_child_neither_uses_nor_keeps_a_member(other):
    assert run_program("""
        import os, warnings, ringlock
        warnings.simplefilter("ignore", DeprecationWarning)
        with ringlock.member("g") as member:
            if os.fork():
                os._exit(0)
            try:
                member.send(b"a")
            except ringlock.LockError as error:
                print(error.code == ringlock.library.FORKED)
        with ringlock.member("g") as own:
            while len(own.receive(60).members) > 1:
                pass
        """) == "True\n"


def test_one_process_has_500_members_within_the_usual_limit_of_descriptors(other):
    assert run_program("""
        import asyncio, contextlib, resource, ringlock
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))

        async def echo(member):
            await member.send_async(b"a")
            return await anext(event.sender async for event in member if getattr(event, "number", None))

        async def main():
            async with contextlib.AsyncExitStack() as stack:
                members = [await stack.enter_async_context(ringlock.member(str(number // 2))) for number in range(500)]
                print(len(set(await asyncio.gather(*map(echo, members)))))
        asyncio.run(main())
        """) == "500\n"


def test_bad_arguments(other, tmp_path):
    for call, error, message in [
            (lambda: other.member("x" * 33), ringlock.LockError, "32"),
            (lambda: other.member("g", "x" * 65), ringlock.LockError, "64"),
            (lambda: other.member(b"g"), TypeError, "must be str"),
            (lambda: other.member("g", save=print), TypeError, "both"),
            (lambda: other.member("g", rank=len), TypeError, "both"),
            (lambda: other.member("g", save=b"", load=print), TypeError, "functions"),
            (lambda: other.member("g", transfer_timeout=0), ValueError, "greater than 0"),
            (lambda: other.member("g").send("text"), TypeError, "bytes"),
            (lambda: other.member("g").send(bytes(2 << 20)), ValueError, "1048576"),
            (lambda: other.member("g").send(b"", to="web1"), TypeError, "MemberId"),
            (lambda: pickle.dumps(other.member("g")), TypeError, "cannot be pickled"),
            (ringlock.Client(tmp_path / "none", lazy=True).member("g").__enter__, ringlock.UnavailableError, "lockd")]:
        with pytest.raises(error, match=message):
            call()
