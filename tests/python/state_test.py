"""A program's save, load and rank functions run at their place in the order, and no failure yields a partial state."""

import asyncio
import contextlib
import functools
import io
import json
import os
import pickle
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import ringlock
from ringlock import MemberMessage, MemberView, SaveFailed, TransferError

import harness as h
from python_steps import receive_until, run_program

# This is more than a joiner buffers before it calls load.
BLOCK = bytes(range(256)) * 4096 * 5


def unused(_):
    pytest.fail("this function must not be called")


def write_block(file):
    file.write(BLOCK)


class Donor:
    """A member that receives in a thread, and queues its events."""

    def __init__(self, member):
        self.member, self.events = member, queue.SimpleQueue()

    def run(self):
        for event in self.member:
            self.events.put(event)

    def receive(self, timeout):
        return self.events.get(timeout=timeout)


@pytest.fixture
def start_donor(other):
    with contextlib.ExitStack() as stack:
        def start(save, **options):
            donor = Donor(other.member("g", save=save, load=lambda file: file.read(), **options))
            donor.member.receive(h.DEADLINE)
            thread = threading.Thread(target=donor.run)
            thread.start()
            stack.callback(thread.join)
            stack.callback(donor.member.close)
            return donor
        yield start


def join(load, **options):
    return ringlock.member("g", save=unused, load=load, **options)


@pytest.mark.short
@pytest.mark.parametrize("state, dump, parse", [
    (b"", lambda state, file: file.write(state), lambda file: file.read()),
    ({"é": [1]}, lambda state, file: json.dump(state, io.TextIOWrapper(file)), json.load),
    ([BLOCK, {1}], pickle.dump, pickle.load),
    ([b"a\n", b"b"], lambda state, file: file.writelines(state), list)], ids=["empty", "json", "pickle", "lines"])
def test_the_usual_formats(start_donor, state, dump, parse):
    start_donor(functools.partial(dump, state))
    loaded = []
    with join(lambda file: loaded.append(parse(file))) as joiner:
        assert [peer.has_state for peer in joiner.receive(h.DEADLINE).members] == [True, True] and loaded == [state]


def test_a_snapshot_streams_in_bounded_memory_while_the_donor_receives(other):
    """RINGLOCK_STATE_MIB=1024 makes this a measurement."""
    print(run_program("""
        import re, sys, time, ringlock
        block, count, loaded = bytes(range(256)) * 4096, int(sys.argv[1]), []

        def peak_mib():
            return int(re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1]) // 1024

        def save(_):
            return lambda file: file.writelines([block] * count)

        def load(file):
            while data := file.read(len(block)):
                loaded.append(data == block)
                donor.send(b"%d" % len(loaded))
                assert donor.receive(60).data == b"%d" % len(loaded)

        with ringlock.member("g", save=save, load=load) as donor, ringlock.member("g", save=save, load=load) as joiner:
            before, start = peak_mib(), time.monotonic()
            while len(donor.receive(60).members) < 2:
                pass
            donor.send(b"0")
            assert donor.receive(60).data == b"0"
            joiner.receive(60)
            assert loaded == [True] * count and peak_mib() - before < 40
            assert [int(joiner.receive(60).data) for _ in range(count + 1)] == [*range(count + 1)]
            print(f"{count} MiB in {time.monotonic() - start:.1f} s, with {peak_mib() - before} MiB of additional memory")
        """, os.environ.get("RINGLOCK_STATE_MIB", "64")))


@pytest.mark.parametrize("reaction", ["passes it on", "swallows it", "wraps it"])
def test_a_broken_transfer_raises_in_load_and_another_donor_follows(start_donor, caplog, reaction):
    reading, outcomes = threading.Event(), []

    def save(file):
        fails = len(donors) == 2 and not reading.is_set()
        file.write(BLOCK)
        if fails:
            reading.wait(h.DEADLINE)
            raise OSError("the disk has failed")

    def load(file):
        first = file.read(1)
        reading.set()
        try:
            outcomes.append(first + file.read() == BLOCK)
        except TransferError as error:
            outcomes.append("broken")
            with pytest.raises(TransferError):
                file.read()
            if reaction != "swallows it":
                raise error if reaction == "passes it on" else ValueError("wrapped")

    donors = []
    for _ in range(2):
        donors.append(start_donor(save))
    with join(load) as joiner:
        assert joiner.receive(h.DEADLINE).cause == "retry" and outcomes == ["broken", True]
    assert "the disk has failed" in caplog.text and ("ValueError: wrapped" in caplog.text) == (reaction == "wraps it")


@pytest.mark.parametrize("save, error", [
    (lambda file: file.write(b"a") / 0, ZeroDivisionError), (lambda _: lambda file: 1 / 0, ZeroDivisionError),
    (lambda _: b"state", TypeError), (lambda _: (yield), TypeError), (asyncio.sleep, TypeError)],
    ids=["raises", "snapshot raises", "returns the state", "generator", "coroutine"])
def test_a_failed_save_is_reported_to_both_members(start_donor, save, error):
    donor = start_donor(save)
    with join(lambda file: file.read()) as joiner, pytest.raises(TransferError):
        joiner.receive(h.DEADLINE)
    assert isinstance(receive_until(donor, SaveFailed)[-1].error, error) and joiner.view is None
    assert donor.member.send(b"a") == receive_until(donor, MemberMessage)[-1].number


def test_an_interrupted_save_reaches_the_program(other):
    def save(file):
        file.write(b"a")
        raise KeyboardInterrupt

    with other.member("g", save=save, load=unused) as donor, join(unused):
        with pytest.raises(KeyboardInterrupt):
            receive_until(donor, SaveFailed)
        assert isinstance(receive_until(donor, SaveFailed)[-1].error, TransferError)


@pytest.mark.parametrize("error, in_task", [(KeyError, False), (KeyError, True), (KeyboardInterrupt, False),
                                            (StopIteration, False), (StopAsyncIteration, True)])
def test_a_failed_load_raises_its_own_exception_and_ends_the_member(start_donor, error, in_task):
    def load(file):
        file.read(10)
        raise error

    start_donor(write_block)
    with join(load) as joiner:
        with pytest.raises(RuntimeError if error in (StopIteration, StopAsyncIteration) else error):
            asyncio.run(joiner.__anext__()) if in_task else next(joiner)
        with pytest.raises(TransferError):
            joiner.receive(h.DEADLINE)
        assert joiner.view is None


@pytest.mark.timed
def test_a_load_that_hangs_ends_the_member(start_donor):
    donor = start_donor(write_block)
    with join(lambda _: receive_until(donor, MemberView, lambda view: view.left), transfer_timeout=0.3) as joiner:
        with pytest.raises(TransferError):
            joiner.receive(h.DEADLINE)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_cancelled_receive_lets_the_load_finish_beside_the_event_loop(other, is_async):
    async def main():
        loop, started, resumed, loaded = asyncio.get_running_loop(), asyncio.Event(), asyncio.Event(), []

        async def write_snapshot(file):
            await file.write(BLOCK)
            await resumed.wait()
            await file.write(b"end")

        async def save(_):
            return write_snapshot

        def load(file):
            loop.call_soon_threadsafe(started.set)
            loaded.extend([file.read(len(BLOCK)), file.read()])

        async def load_async(file):
            started.set()
            loaded.extend([await file.read(len(BLOCK)), await file.read()])

        async with other.member("g", save=save, load=unused) as donor, join(load_async if is_async else load) as joiner:
            donates = asyncio.ensure_future(anext(event async for event in donor if isinstance(event, MemberMessage)))
            receives = asyncio.create_task(joiner.receive_async())
            await started.wait()
            receives.cancel()
            await donor.send_async(b"later")
            await donates
            assert receives.cancelled() and joiner.view is None
            resumed.set()
            assert isinstance(await joiner.receive_async(), MemberView) and loaded == [BLOCK, b"end"]
            assert (await joiner.receive_async()).data == b"later"
    asyncio.run(asyncio.wait_for(main(), h.DEADLINE))


@pytest.mark.timed
def test_no_event_overtakes_the_save_of_a_cancelled_receive(other):
    async def main():
        started, resumed = asyncio.Event(), asyncio.Event()

        async def save(_):
            started.set()
            await resumed.wait()

        async with other.member("g", save=save, load=unused) as donor, join(unused):
            receives = asyncio.ensure_future(anext(event async for event in donor if isinstance(event, MemberMessage)))
            await started.wait()
            receives.cancel()
            await donor.send_async(b"later")
            await asyncio.wait([receives])
            receives = asyncio.create_task(donor.receive_async())
            assert not (await asyncio.wait([receives], timeout=0.05))[0]
            resumed.set()
            await receives
    asyncio.run(asyncio.wait_for(main(), h.DEADLINE))


def test_a_load_cannot_succeed_after_a_cancelled_read(start_donor):
    async def load(file):
        await file.read(1)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(0):
                await file.read()

    start_donor(write_block)
    with join(load) as joiner, pytest.raises(TransferError):
        asyncio.run(joiner.receive_async(h.DEADLINE))


@pytest.mark.parametrize("patch", ["", "gevent.monkey.patch_all()"])
def test_greenlets_transfer_a_state(other, patch):
    h.require_modules("gevent")
    assert run_program(f"""
        import gevent.monkey; {patch}
        import ringlock

        def save(file):
            file.write(bytes(6_000_000))
            return lambda file: file.write(bytes(1_000_000))

        functions = dict(save=save, load=lambda file: print(len(file.read())))
        with ringlock.member("g", **functions) as donor, ringlock.member("g", **functions) as joiner:
            donates = gevent.spawn(list, donor)
            gevent.spawn(joiner.receive, 60).get()
        donates.get()
        """) == "7000000\n"


def test_closing_a_donor_waits_for_its_snapshot(other):
    def is_closing():
        try:
            donor.send(b"")
        except ringlock.LockError:
            return True

    def save(_):
        def write_snapshot(file):
            h.wait_until(is_closing, "close() has been called")
            file.write(BLOCK)
        began.set()
        return write_snapshot

    began = threading.Event()
    with ThreadPoolExecutor(2) as pool, other.member("g", save=save, load=unused) as donor:
        donor.receive(h.DEADLINE)
        donates, loaded = pool.submit(list, donor), []
        with join(lambda file: loaded.append(file.read())) as joiner:
            loads = pool.submit(joiner.receive, h.DEADLINE)
            assert began.wait(h.DEADLINE)
            donor.close()
            assert isinstance(loads.result(), MemberView) and loaded == [BLOCK]
        donates.result()


def test_a_save_that_closes_its_own_member_is_abandoned(other):
    with other.member("g", save=lambda _: donor.close(), load=unused, transfer_timeout=None) as donor:
        donor.receive(h.DEADLINE)
        with join(lambda file: file.read(), transfer_timeout=None):
            list(donor)


def test_only_the_first_view_of_a_member_with_a_state_reports_a_possible_loss(other):
    with other.member("g", save=unused, load=unused) as member:
        assert member.receive(h.DEADLINE).may_have_lost
        with ringlock.member("g") as observer:
            assert not observer.receive(h.DEADLINE).may_have_lost and not member.receive(h.DEADLINE).may_have_lost


def test_a_stored_state_competes_by_its_rank(other):
    loaded = []
    with ThreadPoolExecutor(1) as pool, other.member(
            "g", save=unused, load=lambda file: loaded.append(file.read()), rank=lambda _: 1, stored=True) as older:
        older.receive(h.DEADLINE)
        with ringlock.member("g", save=lambda file: file.write(b"newer"), load=unused, rank=lambda _: 2, stored=True) as newer:
            donates = pool.submit(list, newer)
            receive_until(older, ringlock.Superseded)
            receive_until(older, MemberView)
        donates.result()
    assert loaded == [b"newer"]


@pytest.mark.parametrize("options, error", [
    (dict(save=unused, load=unused, stored=True), TypeError), (dict(give_up_after=1), TypeError),
    (dict(save=unused, load=unused, give_up_after="1"), TypeError), (dict(save=unused, load=unused, give_up_after=0), ValueError),
    (dict(save=unused, load=unused, give_up_after=-1), ValueError)])
def test_invalid_options_for_the_state_are_refused(other, options, error):
    with pytest.raises(error):
        other.member("g", **options)


@pytest.mark.parametrize("value", ["5s", "-1", "2147483648"])
def test_an_invalid_time_in_the_environment_is_refused_unless_the_program_sets_one(other, monkeypatch, value):
    monkeypatch.setenv("LIBLOCK_GIVE_UP_AFTER_MS", value)
    with pytest.raises(ringlock.LockError, match="LIBLOCK_GIVE_UP_AFTER_MS"):
        other.member("g", save=unused, load=unused)
    with other.member("g", save=unused, load=unused, give_up_after=5) as member:
        member.receive(h.DEADLINE)


@pytest.mark.timed
def test_the_highest_rank_continues_and_the_loser_is_notified_first(start_cluster):
    cluster = start_cluster(2, relayed=True, settings={"cluster": {"profile": "fast"}})
    cluster.relay.ask("partition 1 2")
    calls = []

    def enter(node):
        def rank(side):
            assert [peer.name for peer in side.members] == [str(node)]
            return node << 40

        member = ringlock.Client(cluster.socket(node), lazy=True).member(
            "g", str(node), save=lambda file: file.write(b"%d" % node), rank=rank,
            load=lambda file: calls.append((file.read(), member.view)))
        return member

    with ThreadPoolExecutor(1) as pool, enter(1) as loser, enter(2) as winner:
        loser.send(b"This message would make its state win.")
        receive_until(loser, MemberMessage)
        winner.receive(h.DEADLINE)
        donates = pool.submit(list, winner)
        cluster.relay.ask("heal")
        assert receive_until(loser, ringlock.Superseded)[-1].donor == winner.id and not calls
        assert len(receive_until(loser, MemberView)[-1].sides) == 2 and calls == [(b"2", None)]
    donates.result()
