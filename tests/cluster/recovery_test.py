#!/usr/bin/env python3
"""Faults that pass. While they last the other daemons say why, in words; when they are over the cluster is as before, and nobody
has restarted anything.

  recovery_test.py [recovery | why | TEST...]        the programs are those of RINGLOCK_BUILD, else of build/
"""

import contextlib
import json
import os
import re
import resource
import signal

import bad_input_harness as h
import machines
from bad_input_harness import check, wait_until
from member_site import site
from relay_test import RelayedCluster


def disks_are_full_for_a_while():
    """On a majority of the nodes, while the ring changes: nothing can be promised until there is room again."""
    with site() as cluster:
        cluster.found([1, 2, 3])
        pids = [cluster.processes[node].pid for node in (2, 3)]
        for pid in pids:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
        cluster.stop(1)
        cluster.start(1)
        wait_until(lambda: all(cluster.ask(node, "status")["counters"]["record_writes_failed"] > 1 for node in (2, 3)),
                   "writes of the record fail again and again")
        check(not any(cluster.grants(node) for node in (1, 2, 3)), "no lock is granted")
        for pid in pids:
            resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        cluster.await_service([1, 2, 3])
        for node in (2, 3):
            wait_until(lambda n=node: "record written again" in cluster.log(n), "the log says so")


def it_is_told_whether_locks_are_granted():
    with site() as cluster:
        for node in (1, 2, 3):
            cluster.write(node, [1, 2, 3])
            cluster.init(node, "--fresh")
        check(cluster.lockctl(1, "ready").returncode == 69, "no daemon is there")
        for node in (1, 2, 3):
            cluster.start(node)
        for node in (1, 2, 3):
            ready = cluster.lockctl(node, "ready", "--wait", f"{h.DEADLINE}s")
            check(ready.returncode == 0 and ready.stdout == ready.stderr == "", f"{ready}")
            check(cluster.lockctl(node, "run", "-n", f"first {node}", "--", "true").returncode == 0, "then they are granted")
            # The machine of the test may have no clock service; lockd says so with reason.
            alarms = [line for line in cluster.log(node).splitlines() if "warning" in line and "clock" not in line]
            check(not alarms, f"a normal start is no alarm: {alarms}")
        for node in (2, 3):
            cluster.kill(node)
        wait_until(lambda: cluster.lockctl(1, "ready").returncode == 69, "the majority is gone")
        told = cluster.lockctl(1, "ready")
        check("1 of 3 votes are here, and 2 are needed" in told.stderr, f"{told}")
        check(cluster.lockctl(1, "status").returncode == 0, "the status is an answer all the same")
        wait_until(lambda: "no quorum: nothing is granted" in cluster.log(1), "if it lasts it is an alarm")


def another_key_or_cipher_is_told_on_both_sides():
    """Once, and by address, however many datagrams come."""
    for spoil, advice in ((spoil_key, "copy the key file"), (spoil_cipher, "the same cipher")):
        with site() as cluster:
            cluster.found([1, 2, 3])
            cluster.stop(3)
            spoil(cluster, 3)
            cluster.start(3)
            for node, others in ((1, [3]), (2, [3]), (3, [1, 2])):
                wait_until(lambda n=node, o=others: tells(cluster, n, o, advice), f"node {node} tells of {others}: {advice}")
            check(cluster.grants(1), "the others go on")
            check(cluster.log(1).count(advice) == 1, f"once: {cluster.log(1)}")


def tells(cluster, node, others, advice):
    """Of one of them by address: in a ring one node speaks to those outside."""
    lines = [line for line in cluster.log(node).splitlines() if advice in line]
    return any(cluster.where(other) in line for other in others for line in lines)


def large_datagrams_get_lost():
    """A network carries less than the nodes were told to send. All say where, and what to do; and that helps, without a
    restart, and without a lock that is lost."""
    with site() as cluster, contextlib.ExitStack() as holders:
        if cluster.networks is None:
            print("  skipped: no network namespaces for this user here", flush=True)
            return
        nodes = (1, 2, 3)
        for node in nodes:
            cluster.write(node, nodes)
            # What is sent as a bundle passes here, other than in a real network.
            rewrite(cluster, node, "[cluster]", "[network]\ndatagram_bytes = 1404\noffload = false\n[cluster]")
            cluster.init(node, "--fresh")
            cluster.start(node)
        cluster.await_service(nodes)
        # More than one datagram has room for.
        for number in range(8):
            holders.enter_context(h.holder(cluster, 1 + number % 2, f"held {number} {'x' * 200}"))
        held = locks(cluster, 1)
        check(len(held) == 8, held)

        cluster.networks.carry(1300)
        for node in nodes:
            others = [(other, cluster.where(other)) for other in nodes if other != node]
            wait_until(lambda n=node, o=others: narrow(cluster, n) == [(*one, True, True, 1404, 1184) for one in o],
                       f"node {node} names {others}")
            for verb in ("status", "why"):
                told = cluster.lockctl(node, verb).stdout
                check(all(f"node {other} ({address})" in told for other, address in others) and
                      "set datagram_bytes = 1184 in [network]" in told, told)
            for other, address in others:
                line = f"large datagrams get lost, and small ones arrive node={other} address={address} datagram_bytes=1404"
                wait_until(lambda n=node, t=line: t in cluster.log(n), f"the log of node {node} has it")
                check(cluster.log(node).count(line) == 1, "once")

        for node in nodes:
            rewrite(cluster, node, "datagram_bytes = 1404", "datagram_bytes = 1184")
            cluster.processes[node].send_signal(signal.SIGHUP)
        for node in nodes:
            wait_until(lambda n=node: narrow(cluster, n) == [], f"it is over for node {node}")
            wait_until(lambda n=node: cluster.log(n).count("large datagrams arrive again") == 2, "the log has it")
            check("takes effect at the next start" not in cluster.log(node), cluster.log(node))
        cluster.stop(3)
        cluster.start(3)
        cluster.await_service([3])
        check(locks(cluster, 3) == held, "node 3 has got the whole table, and nobody lost a lock")


def narrow(cluster, node):
    return [(path["node"], path["address"], path["to"], path["from"], path["datagram_bytes_lost"],
             path["datagram_bytes_that_fit"]) for path in cluster.ask(node, "status")["narrow_paths"]]


def locks(cluster, node):
    return [(lock["name"], lock["token"]) for lock in cluster.ask(node, "ls")["locks"] if lock["name"].startswith("held")]


def spoil_key(cluster, node):
    cluster.done(h.run(h.LOCKCTL, "keygen", cluster.path("other")))
    rewrite(cluster, node, '"key"', '"other"')


def spoil_cipher(cluster, node):
    rewrite(cluster, node, "[cluster]", '[cluster]\ncipher = "aes-256-gcm"')


def rewrite(cluster, node, old, new):
    with open(cluster.config(node), encoding="utf-8") as file:
        text = file.read()
    check(old in text, f"{old} is in the configuration")
    with open(cluster.config(node), "w", encoding="utf-8") as file:
        file.write(text.replace(old, new))


# ---- Why the ring changed (lockctl why) ----

def ask(cluster, node, *verb):
    answer = cluster.lockctl(node, "--json", *verb)
    check(answer.returncode == 0, f"lockctl {verb}: {answer.stderr}")
    return json.loads(answer.stdout)


def incarnation(cluster, node):
    """Of the daemon that runs now, as it tells itself."""
    return next(peer["incarnation"] for peer in cluster.status(node)["peers"] if peer["self"])


def changes(cluster, node):
    return ask(cluster, node, "why", "--all")["changes"]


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


def a_daemon_that_is_killed():
    with h.Cluster(3) as cluster:
        before = incarnation(cluster, 3)
        cluster.tool("kill", cluster.folder, "3")
        for node in (1, 2):
            text = wait_for_why(cluster, node, 3, "left")
            check("nothing was heard of it for " in text, text)
        told = [one for node in (1, 2) for one in changes(cluster, node) if one["nodes"] == [1, 2]]
        check(all(one["took_seconds"] > 0 for one in told), told)
        check(any("the token did not come for " in one["trigger"] for one in told), f"why it began: {told}")
        check(len(ask(cluster, 1, "why")["changes"]) == 1, "without --all it is the last change")
        lines = cluster.lockctl(1, "why", "--all").stdout.splitlines()
        check(lines[0].startswith("ring ") and lines[0].endswith(": nodes 1 2"), lines)
        check(any(line.startswith("node 3 left: ") for line in lines), lines)

        cluster.tool("start", cluster.folder, "3")
        wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
        for node in (1, 2):
            text = wait_for_why(cluster, node, 3, "came")
            after = incarnation(cluster, 3).lstrip("0")
            check(text == f"its daemon was started again (boot {after}, before: boot {before.lstrip('0')})", text)
        for of in (1, 2):
            text = wait_for_why(cluster, 3, of, "came")
            check(text.startswith("this daemon has started, and found it (boot "), text)


def a_daemon_that_ends():
    with h.Cluster(3) as cluster:
        end_cleanly(cluster, 3)
        for node in (1, 2):
            text = wait_for_why(cluster, node, 3, "left")
            # The farewell may be overtaken by the news of it.
            check(text == "it said so" or text.startswith(f"node {3 - node} took it to have failed"), text)
        check(any(one["trigger"] == "node 3 took its leave" for node in (1, 2) for one in changes(cluster, node)),
              "whoever heard it first says so")


def a_daemon_that_stands_still():
    with h.Cluster(3) as cluster:
        stopped = cluster.pid(2)
        os.kill(stopped, signal.SIGSTOP)
        try:
            for node in (1, 3):
                text = wait_for_why(cluster, node, 2, "left")
                check("nothing was heard of it for " in text, text)
        finally:
            os.kill(stopped, signal.SIGCONT)
        wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
        for node in (1, 3):
            text = wait_for_why(cluster, node, 2, "came")
            check(text.startswith("it is back (boot ") and "it was cut off, or stood still" in text, text)


def a_daemon_with_a_bad_network():
    with RelayedCluster(3) as cluster:
        def link(node, verb, to):
            return next((one for one in ask(cluster, node, verb)["links"] if one["node"] == to), {})

        wait_until(lambda: link(1, "status", 3).get("grade") == "steady", "the link to node 3 is steady")
        check(cluster.counter(1, "ring_heartbeats_received") > 0, "heartbeats are counted")
        logged = len(cluster.log(1))
        cluster.relay.ask("set 3 * loss=90")
        for node in (1, 2):
            for verb in ("status", "members", "why"):
                wait_until(lambda n=node, v=verb: [one["node"] for one in ask(cluster, n, v)["probation"]] == [3],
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


def a_daemon_that_is_new():
    """The third one starts for the first time when the others are a ring already."""
    with h.Cluster(3) as cluster:
        for node in (1, 2, 3):
            cluster.tool("kill", cluster.folder, str(node))
        for node in (1, 2):
            cluster.tool("start", cluster.folder, str(node))
        wait_until(lambda: all(cluster.status(node)["votes"] == 2 for node in (1, 2)), "two are together")
        cluster.tool("start", cluster.folder, "3")
        wait_until(lambda: all(cluster.status(node)["votes"] == 3 for node in (1, 2, 3)), "all are together")
        for node in (1, 2):
            text = wait_for_why(cluster, node, 3, "came")
            boot = incarnation(cluster, 3).lstrip("0")
            check(text == f"its daemon started (boot {boot}), and had been alone", text)


def the_log():
    """What `why` is made of; numbered, in order."""
    with h.Cluster(2) as cluster:
        cluster.tool("kill", cluster.folder, "2")
        wait_for_why(cluster, 1, 2, "left")
        events = ask(cluster, 1, "ring-log")["events"]
        check([one["number"] for one in events] == list(range(1, len(events) + 1)), "numbers")
        check(events[0]["event"] == "install_regular" and events[0]["text"] == "nodes 1", events[0])
        ages = [one["seconds_ago"] for one in events]
        check(ages == sorted(ages, reverse=True), "oldest first")
        departed = [one for one in events if one["event"] == "member_departed"]
        check([one["node"] for one in departed] == [2], departed)
        text = cluster.lockctl(1, "ring-log").stdout
        check(text.splitlines()[0].split() == ["AGO", "RING", "EVENT", "TIMES"], text)
        check("token_lost" in text or "enter_gather" in text, text)


if __name__ == "__main__":
    machines.enter()
    h.main({"recovery": [disks_are_full_for_a_while, it_is_told_whether_locks_are_granted,
                         another_key_or_cipher_is_told_on_both_sides, large_datagrams_get_lost],
            "why": [a_daemon_that_is_killed, a_daemon_that_ends, a_daemon_that_stands_still, a_daemon_with_a_bad_network,
                    a_daemon_that_is_new, the_log]})
