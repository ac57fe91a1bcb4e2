"""Every way to lose or give up a lock in a retaining lockspace, with real daemons [safety rules 100 to 106]."""

import contextlib
import signal
import time

import pytest

import harness as h
from admin_site import succeed
from agent_site import NAME, AgentSite
from lease_jobs import found_with_old_nodes
from libdlm_shell import CONVERT, EX, ORPHAN, PERSISTENT, PR, libdlm
from retention_site import IN_SPACE, SPACE, await_stage, can_lock, causes, dlm_holder, failures, fate, retain

LIBRARIES = (None, h.LAST_RELEASE)


def version(release):
    return h.released(release) if release else h.TODAY


@pytest.fixture
def hold(start_cluster):
    with contextlib.ExitStack() as stack:
        yield lambda *arguments, **options: stack.enter_context(dlm_holder(*arguments, **options))


@pytest.mark.timed
def test_only_a_release_or_an_exit_in_time_frees_a_lock(start_cluster, start_job, hold):
    site = start_cluster(2000, kind=AgentSite)
    retain(site, "--dead-writers", "--repair")
    with site.agent() as agent:
        sockets = {"released": site.socket(1), "silent": site.socket(1), "revoked": site.socket(1), "stopped": site.socket(3),
                   "agent-released": site.outside, "agent-died": site.outside, "agent-stopped": site.outside}
        jobs = {name: start_job(socket, name, *IN_SPACE) for name, socket in sockets.items()}
        jobs["released"].finish()
        jobs["agent-released"].finish()
        jobs["agent-died"].kill()
        hold(site, 1, "reader", PR).process.kill()
        hold(site, 1, "writer").process.kill()
        assert causes(site, "released", "agent-released", "reader", "writer", "agent-died") == {
            "released": "free", "agent-released": "free", "reader": "free", "writer": "died", "agent-died": "died"}

        site.answer(1, "rules", "add", "allow", f"agent:{NAME}", "administer", f"{SPACE}/*")
        with libdlm(site, "agent") as program:
            assert not program("create", SPACE)
        hold(site, 2, "evicted")
        with libdlm(site, 2) as program:
            assert program("open", SPACE) and program("leave_by_force", SPACE) == 0
        jobs["silent"].signal_all(signal.SIGSTOP)
        site.answer(2, "revoke", "revoked", *IN_SPACE, "--token", str(jobs["revoked"].token))
        agent.stop(signal.SIGTERM)
        site.stop(3)

    expected = {"silent": "lost", "revoked": "revoked", "evicted": "evicted", "stopped": "stopped", "agent-stopped": "lost"}
    assert causes(site, *expected) == expected
    assert "absent" not in {failure["presence"] for failure in failures(site)}
    assert fate(site, "agent-stopped")["agent"] == NAME
    assert not any(can_lock(site, name) for name in expected)
    counters = site.status(2)["counters"]
    assert (counters["failures"], counters["locks_retained"]) == (7, 7)


@pytest.mark.timed
def test_a_node_that_is_cut_off_keeps_its_locks_until_it_is_fenced(start_cluster, hold):
    cluster = start_cluster(3, relayed=True)
    retain(cluster)
    hold(cluster, 3, "orphan", EX, PERSISTENT).process.kill()
    early = cluster.answer(1, "failures")["ticket"]
    program = hold(cluster, 3, "volume", EX, PERSISTENT)
    cluster.relay.ask("partition 1,2 3")
    assert program.process.wait(h.DEADLINE) == -signal.SIGABRT
    assert causes(cluster, "volume", "orphan") == {"volume": "lost", "orphan": "lost"}
    await_stage(cluster, "fencing")
    assert fate(cluster, "volume")["presence"] == "absent"
    assert can_lock(cluster, "other") and not can_lock(cluster, "volume")
    cluster.await_log(2, "locks retained", str(program.process.pid))
    assert "were freed" not in cluster.log(2)

    cluster.relay.ask("heal")
    cluster.await_service(cluster.nodes)
    with libdlm(cluster, 3) as successor:
        assert successor("open", SPACE) or successor("create", SPACE)
        assert successor("lock", "volume", EX, ORPHAN)[0] != 0

    # A late confirmation covers only the sessions that are older than its ticket.
    cluster.answer(1, "failures", "fenced", "--node", "3", "--ticket", str(early))
    assert can_lock(cluster, "orphan") and not can_lock(cluster, "volume")
    cluster.answer(1, "failures", "fenced", "--node", "3", "--ticket", str(cluster.answer(1, "failures")["ticket"]))
    assert can_lock(cluster, "volume")
    cluster.await_log(2, "failure confirmed", "the machine was fenced", "lockctl failures")
    cluster.await_log(2, "failure ended")


@pytest.mark.timed
def test_no_library_frees_a_lost_lock_by_its_own_release_close_or_abort(start_cluster, start_job, hold, monkeypatch):
    """The sessions on a single node outlive its pause, so only the daemon's judgement retains their locks."""
    node = start_cluster(1)
    retain(node)
    exiting = [hold(node, 1, f"abort-{release}", release=release).process for release in LIBRARIES]
    exiting += [start_job(node.socket(1), f"run-{release}", *IN_SPACE, version=version(release)) for release in LIBRARIES]
    monkeypatch.setenv("LIBDLM_ON_LOST", "ignore")
    ignoring = [hold(node, 1, f"{mode}-{release}", mode, release=release) for release in LIBRARIES for mode in (PR, EX)]
    node.pause(1)
    lease_end = time.monotonic() + 2
    assert all(process.wait(h.DEADLINE) != 0 for process in exiting)
    h.wait_until(lambda: time.monotonic() > lease_end, "every deadline has passed")
    node.resume(1)
    names = [f"{kind}-{release}" for release in LIBRARIES for kind in ("abort", "run", PR, EX)]
    assert causes(node, *names) == dict.fromkeys(names, "lost")
    assert all(program.process.poll() is None for program in ignoring)


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["restart", "partition"])
def test_a_holder_that_has_survived_a_fault_frees_its_lock(start_cluster, start_job, hold, fault):
    cluster = start_cluster(3, {"timing": {"lease_ms": 60_000, "lease_margin_ms": 200}}, relayed=True)
    retain(cluster)
    jobs = [start_job(cluster.socket(3), f"run-{release}", *IN_SPACE, version=version(release)) for release in LIBRARIES]
    programs = {f"{kind}-{release}": hold(cluster, 3, f"{kind}-{release}", PR, release=release)
                for release in LIBRARIES for kind in ("unlock", "exit")}
    if fault == "restart":
        cluster.stop(3)
        cluster.start(3)
    else:
        cluster.relay.ask("partition 1,2 3")
        h.wait_until(lambda: cluster.status(1)["holders"] == 2, "node 3 has departed")
        cluster.relay.ask("heal")
    h.wait_until(lambda: cluster.status(3)["counters"]["sessions_resumed"] >= len(jobs) + len(programs), "all have resumed")
    for name, program in programs.items():
        assert program("lock", name, PR, CONVERT)[0] == 0  # The library has seen the resume.
        if name.startswith("unlock"):
            assert program("unlock") == 0
        else:
            program.process.kill()
    for job in jobs:
        job.finish()
    names = [*programs, *(job.name for job in jobs)]
    assert causes(cluster, *names) == dict.fromkeys(names, "free")


def check_only_recovery_is_granted(cluster, administering_node=1):
    await_stage(cluster, "fencing")
    [failure] = failures(cluster)
    assert failure["cause"] == "cold_start"
    # A node that joins after the cold start gets the failure in a snapshot, and does not log it.
    h.wait_until(lambda: any(daemon.has_logged("only recovery requests", str(failure["id"]))
                             for daemon in cluster.daemons.values()), "a node logs the closed lockspace")
    assert can_lock(cluster, "a", "--recovery") and not can_lock(cluster, "a")
    cluster.answer(administering_node, "failures", "recovered", str(failure["id"]))
    assert can_lock(cluster, "a")


class WithWitness(h.Cluster):
    def entry(self, node, seen_by):
        return h.merged(super().entry(node, seen_by), {"witness": node == 3})


@pytest.mark.timed
def test_a_cold_start_closes_the_lockspace_and_a_witness_can_open_it(start_cluster):
    cluster = start_cluster(3, kind=WithWitness)
    retain(cluster)
    cluster.restart_with({})
    assert "witness" in cluster.lockctl(3, "run", "-n", "a", "--", "true").stderr
    check_only_recovery_is_granted(cluster, administering_node=3)


@pytest.mark.timed
def test_a_node_that_misses_the_cold_start_keeps_the_lockspace_closed(start_cluster):
    cluster = start_cluster(3)
    retain(cluster)
    cluster.kill(*cluster.nodes)
    cluster.start(2, 3)
    cluster.start(1)
    check_only_recovery_is_granted(cluster)


@pytest.mark.timed
@pytest.mark.long
def test_the_mark_survives_the_loss_of_the_majority(admin_site):
    site = admin_site(3)
    retain(site)
    site.kill(2, 3)
    h.wait_until(lambda: site.status(1)["votes"] == 1, "node 1 is alone")
    succeed("recover", 1, *site.on(1))
    site.spawn(1)
    check_only_recovery_is_granted(site)


def test_a_node_of_the_last_release_retains_the_same_locks(start_cluster, hold):
    cluster = start_cluster()
    found_with_old_nodes(cluster, [3])
    retain(cluster, "--dead-writers")
    for node in (1, 3):
        hold(cluster, node, f"crashed-{node}").process.kill()
    assert causes(cluster, "crashed-1", "crashed-3") == {"crashed-1": "died", "crashed-3": "died"}
    assert len(cluster.answer(3, "failures")["failures"]) == 2
