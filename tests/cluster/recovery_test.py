"""Faults that pass. While they last the other daemons say why, in words; when they are over the cluster is as before, and nobody
has restarted anything."""

import contextlib
import itertools
import os
import re
import resource
import signal

import pytest

import harness as h
from harness import check, wait_until


def test_disks_are_full_for_a_while(site):
    """On a majority of the nodes, while the ring changes: nothing can be promised until there is room again."""
    site.found([1, 2, 3])
    pids = [site.daemons[node].pid for node in (2, 3)]
    for pid in pids:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    site.stop(1)
    site.spawn(1)
    wait_until(lambda: all(site.ask(node, "status")["counters"]["record_writes_failed"] > 1 for node in (2, 3)),
               "writes of the record fail again and again")
    check(not any(site.grants(node) for node in (1, 2, 3)), "no lock is granted")
    for pid in pids:
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    site.await_service([1, 2, 3])
    for node in (2, 3):
        wait_until(lambda n=node: "record written after retrying" in site.log(n), "the log says so")


@pytest.mark.timed
def test_it_is_told_whether_locks_are_granted(site):
    for node in (1, 2, 3):
        site.write(node, [1, 2, 3])
        site.init(node, "--fresh")
    check(site.lockctl(1, "ready").returncode == 69, "no daemon is there")
    for node in (1, 2, 3):
        site.spawn(node)
    for node in (1, 2, 3):
        ready = site.lockctl(node, "ready", "--wait", f"{h.DEADLINE}s")
        check(ready.returncode == 0 and ready.stdout == ready.stderr == "", f"{ready}")
        check(site.lockctl(node, "run", "-n", f"first {node}", "--", "true").returncode == 0, "then they are granted")
        # The machine of the test may have no clock service; lockd says so with reason.
        alarms = [line for line in site.log(node).splitlines() if "warning" in line and "clock" not in line]
        check(not alarms, f"a normal start is no alarm: {alarms}")
    site.kill(2, 3)
    wait_until(lambda: site.lockctl(1, "ready").returncode == 69, "the majority is gone")
    told = site.lockctl(1, "ready")
    check("1 of 3 votes are present, and 2 are needed" in told.stderr, f"{told}")
    check(site.lockctl(1, "status").returncode == 0, "the status is an answer all the same")
    wait_until(lambda: "no quorum: no locks are granted" in site.log(1), "if it lasts it is an alarm")


@pytest.mark.parametrize("change, advice", [({"key_file": "other"}, "copy the key file"),
                                            ({"cluster": {"cipher": "aes-256-gcm"}}, "the same cipher")], ids=["key", "cipher"])
def test_another_key_or_cipher_is_told_on_both_sides(site, change, advice):
    """Once, and by address, however many datagrams come."""
    site.found([1, 2, 3])
    site.stop(3)
    h.call(h.LOCKCTL, "keygen", site.path("other"))
    site.configure(3, change)
    site.spawn(3)
    for node, others in ((1, [3]), (2, [3]), (3, [1, 2])):
        wait_until(lambda n=node, o=others: tells(site, n, o, advice), f"node {node} tells of {others}: {advice}")
    check(site.grants(1), "the others go on")
    check(site.log(1).count(advice) == 1, f"once: {site.log(1)}")


def tells(cluster, node, others, advice):
    """Of one of them by address: in a ring one node speaks to those outside."""
    lines = [line for line in cluster.log(node).splitlines() if advice in line]
    return any(cluster.address(other) in line for other in others for line in lines)


@pytest.mark.timed
def test_large_datagrams_get_lost(site):
    """A network carries less than the nodes were told to send. All say where, and what to do; and that helps, without a
    restart, and without a lock that is lost."""
    if site.networks is None:
        pytest.skip("this user cannot create network namespaces")
    with contextlib.ExitStack() as holders:
        nodes = (1, 2, 3)
        for node in nodes:
            site.write(node, nodes)
            # What is sent as a bundle passes here, other than in a real network.
            site.configure(node, {"network": {"datagram_bytes": 1404, "offload": False}})
            site.init(node, "--fresh")
            site.spawn(node)
        site.await_service(nodes)
        # More than one datagram has room for.
        for number in range(8):
            holders.enter_context(h.holder(site, 1 + number % 2, f"held {number} {'x' * 200}"))
        held = locks(site, 1)
        check(len(held) == 8, held)

        site.networks.limit_packets(1300)
        for node in nodes:
            others = [(other, site.address(other)) for other in nodes if other != node]
            wait_until(lambda n=node, o=others: narrow(site, n) == [(*one, True, True, 1404, 1184) for one in o],
                       f"node {node} names {others}")
            for verb in ("status", "why"):
                told = site.lockctl(node, verb).stdout
                check(all(f"node {other} ({address})" in told for other, address in others) and
                      "set datagram_bytes = 1184 in [network]" in told, told)
            for other, address in others:
                line = ("large datagrams are being dropped, but small ones arrive "
                        f"node={other} address={address} datagram_bytes=1404")
                wait_until(lambda n=node, t=line: t in site.log(n), f"the log of node {node} has it")
                check(site.log(node).count(line) == 1, "once")

        for node in nodes:
            site.configure(node, {"network": {"datagram_bytes": 1184}})
            site.daemons[node].send_signal(signal.SIGHUP)
        for node in nodes:
            wait_until(lambda n=node: narrow(site, n) == [], f"it is over for node {node}")
            wait_until(lambda n=node: site.log(n).count("large datagrams are arriving again") == 2, "the log has it")
            check("take effect only after a restart" not in site.log(node), site.log(node))
        site.stop(3)
        site.spawn(3)
        site.await_service([3])
        check(locks(site, 3) == held, "node 3 has got the whole table, and nobody lost a lock")


def narrow(cluster, node):
    return [(path["node"], path["address"], path["to"], path["from"], path["datagram_bytes_lost"],
             path["datagram_bytes_that_fit"]) for path in cluster.ask(node, "status")["narrow_paths"]]


def locks(cluster, node):
    return [(lock["name"], lock["token"]) for lock in cluster.ask(node, "ls")["locks"] if lock["name"].startswith("held")]


# ---- Why the ring changed (lockctl why) ----

def incarnation(cluster, node):
    """Of the daemon that runs now, as it tells itself."""
    return next(peer["incarnation"] for peer in cluster.status(node)["peers"] if peer["self"])


def changes(cluster, node):
    return cluster.answer(node, "why", "--all")["changes"]


def wait_for_why(cluster, node, of, change):
    """What `node` says of the newest change in which `of` "left" or "came". A busy machine may lose a token, so the
    change need not be the last one."""
    def found():
        return [one["why"] for told in changes(cluster, node) for one in told["members"]
                if one["node"] == of and one["change"] == change]
    wait_until(found, f"node {node} tells that node {of} {change}")
    return found()[0]


def end_cleanly(cluster, node):
    os.kill(cluster.pid(node), signal.SIGTERM)


@pytest.mark.timed
@pytest.mark.why
def test_a_daemon_that_is_killed(cluster):
    before = incarnation(cluster, 3)
    cluster.kill(3)
    for node in (1, 2):
        text = wait_for_why(cluster, node, 3, "left")
        check("nothing was received from it for " in text, text)
    told = [one for node in (1, 2) for one in changes(cluster, node) if one["nodes"] == [1, 2]]
    check(all(one["took_seconds"] > 0 for one in told), told)
    check(any("the token did not arrive for " in one["trigger"] for one in told), f"why it began: {told}")
    check(len(cluster.answer(1, "why")["changes"]) == 1, "without --all it is the last change")
    lines = cluster.lockctl(1, "why", "--all").stdout.splitlines()
    check(lines[0].startswith("ring ") and lines[0].endswith(": nodes 1 2"), lines)
    check(any(line.startswith("node 3 left: ") for line in lines), lines)

    cluster.start(3)
    wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
    for node in (1, 2):
        text = wait_for_why(cluster, node, 3, "came")
        after = incarnation(cluster, 3).lstrip("0")
        check(text == f"its daemon restarted (boot {after}, previously boot {before.lstrip('0')})", text)
    for of in (1, 2):
        text = wait_for_why(cluster, 3, of, "came")
        check(text.startswith("this daemon discovered it at start-up (boot "), text)


@pytest.mark.why
def test_a_daemon_that_ends(cluster):
    end_cleanly(cluster, 3)
    for node in (1, 2):
        text = wait_for_why(cluster, node, 3, "left")
        # The farewell may be overtaken by the news of it.
        check(text == "it announced that it was leaving" or text.startswith(f"node {3 - node} declared it failed"), text)
    check(any(one["trigger"] == "node 3 announced that it was leaving" for node in (1, 2) for one in changes(cluster, node)),
          "whoever heard it first says so")


@pytest.mark.timed
@pytest.mark.why
def test_a_daemon_that_stands_still(cluster):
    stopped = cluster.pid(2)
    os.kill(stopped, signal.SIGSTOP)
    try:
        for node in (1, 3):
            text = wait_for_why(cluster, node, 2, "left")
            check("nothing was received from it for " in text, text)
    finally:
        os.kill(stopped, signal.SIGCONT)
    wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
    for node in (1, 3):
        text = wait_for_why(cluster, node, 2, "came")
        check(text.startswith("it is back (boot ") and "it was disconnected or stalled" in text, text)


@pytest.mark.timed
@pytest.mark.why
def test_a_daemon_with_a_bad_network(start_cluster):
    cluster = start_cluster(3, relayed=True)

    def link(node, verb, to):
        return next((one for one in cluster.answer(node, verb)["links"] if one["node"] == to), {})

    wait_until(lambda: link(1, "status", 3).get("grade") == "steady", "the link to node 3 is steady")
    check(cluster.counter(1, "ring_heartbeats_received") > 0, "heartbeats are counted")
    logged = len(cluster.log(1))

    def take_locks():
        """A lossy node is removed only for the work that it delays, and an idle ring has almost none."""
        for number in itertools.takewhile(lambda _: not work.over.is_set(), itertools.count()):
            cluster.lockctl(1, "run", f"job{number}", "--", "true")

    work = h.Background()
    work.add(take_locks)
    with work:
        cluster.relay.ask("set 3 * loss=90")
        for node in (1, 2):
            for verb in ("status", "members", "why"):
                wait_until(lambda n=node, v=verb: [one["node"] for one in cluster.answer(n, v)["probation"]] == [3],
                           f"{verb} on node {node} lists the probation")
                wait_until(lambda n=node, v=verb: "node 3 has been on probation for " in cluster.lockctl(n, v).stdout,
                           f"{verb} on node {node} explains it")
            wait_until(lambda n=node: link(n, "members", 3)["loss_in_percent"] > 50, "the loss is shown")
            wait_until(lambda n=node: link(n, "why", 3 - n)["round_trip_seconds"] is not None, "a round trip is shown")
            removal = next(one for one in changes(cluster, node) if one["nodes"] == [1, 2])
            check(re.search(r"the links? to nodes? (\d and )?3 ", removal["trigger"]), f"node 3 is named: {removal}")

    cluster.relay.ask("reset")
    wait_until(lambda: cluster.status(1)["votes"] == 3 and not cluster.status(1)["probation"], "node 3 is back")

    def log_is_balanced():
        lines = re.findall(r"a node is (no longer )?on probation node=3", cluster.log(1)[logged:])
        return lines and lines == ["", "no longer "] * (len(lines) // 2)
    wait_until(log_is_balanced, "the log has one line for each beginning and each end")


@pytest.mark.timed
@pytest.mark.why
def test_a_daemon_that_is_new(cluster):
    """The third one starts for the first time when the others are a ring already."""
    cluster.kill(1, 2, 3)
    for node in (1, 2):
        cluster.start(node)
    wait_until(lambda: all(cluster.status(node)["votes"] == 2 for node in (1, 2)), "two are together")
    cluster.start(3)
    wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
    for node in (1, 2):
        text = wait_for_why(cluster, node, 3, "came")
        boot = incarnation(cluster, 3).lstrip("0")
        check(text == f"its daemon started (boot {boot}) and had not yet joined another node", text)


@pytest.mark.timed
@pytest.mark.why
def test_the_log(start_cluster):
    """What `why` is made of; numbered, in order."""
    cluster = start_cluster(2)
    cluster.kill(2)
    wait_for_why(cluster, 1, 2, "left")
    events = cluster.answer(1, "ring-log")["events"]
    check([one["number"] for one in events] == list(range(1, len(events) + 1)), "numbers")
    check(events[0]["event"] == "install_regular" and events[0]["text"] == "nodes 1", events[0])
    ages = [one["seconds_ago"] for one in events]
    check(ages == sorted(ages, reverse=True), "oldest first")
    departed = [one for one in events if one["event"] == "member_departed"]
    check([one["node"] for one in departed] == [2], departed)
    text = cluster.lockctl(1, "ring-log").stdout
    check(text.splitlines()[0].split() == ["AGO", "RING", "EVENT", "TIMES"], text)
    check("token_lost" in text or "enter_gather" in text, text)
