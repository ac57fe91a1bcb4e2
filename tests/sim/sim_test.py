#!/usr/bin/env python3
"""Runs the simulator as a test: many seeds without a violation and with everything rare seen, the same bytes for
the same seed, exit codes as documented, and planted bugs found by a judge.

usage: sim_test.py PATH-OF-RINGLOCK-SIM seeds SEEDS | members SEEDS | barriers SEEDS | sick SEEDS | onset SEEDS
                                        | staged SEEDS | slow SEEDS | outages SEEDS | http SEEDS | links ROUNDS
                                        | storage SEEDS | groups SEEDS | updates SEEDS | restarts SEEDS | lossy SEEDS
                                        | backlogs SEEDS | loads SEEDS | recovery SEEDS | callers SEEDS
                                        | declines SEEDS | ballast SEEDS | replay | usage | canaries | loss

SEEDS is a count, or FIRST-LAST. In each of ROUNDS, every graph of dead links is run once.
"""
import collections
import itertools
import os
import pathlib
import re
import subprocess
import sys

# What random runs must have met at least once, or they have proved nothing about it.
NAMED_COUNTERS = [
    "fault.crash_at.enter_gather", "fault.crash_at.enter_commit", "fault.crash_at.enter_recovery",
    "fault.crash_at.recovered", "fault.crash_at.install_transitional", "fault.crash_at.token_lost",
    "fault.partition", "fault.adjacency", "fault.flap", "fault.restart_before_token_loss", "fault.core",
    "size.over_8", "size.over_24", "numbers.ring_over_32_bits", "numbers.packet_over_32_bits",
    "fault.pause", "fault.client_pause", "fault.blackout",
    "agents.links", "client.behind_agent", "fault.agent_link", "fault.agent_death",
    "fault.client_connection", "fault.client_nonsense", "fault.client_death", "fault.disk_loss",
    "ring.delivered_transitional", "ring.delivered_beyond_gap", "ring.recoveries_failed",
    "ring.recoveries_with_obligation", "ring.obligations_outside_transitional",
    "ring.failures_forced", "ring.strangers_barred", "ring.acknowledgements_sent", "ring.safe_by_acknowledgement",
    "ring.floors_left", "ring.floors_handed_on", "ring.packets_solo", "ring.packets_in_turns",
    "ring.acknowledgements_passive",
    "ring.packets_retransmitted", "ring.token_retransmissions", "ring.safe_delivered_regular",
    "seal.replays_refused", "seal.unproved_refused", "seal.forgeries_refused", "seal.as_offered",
    "replica.activations", "replica.activations_in_transition", "replica.cold_starts",
    "replica.snapshots_loaded", "replica.held_told", "replica.held_discarded",
    "replica.applied_in_transition", "replica.attempts_refuted", "replica.observers",
    "replica.orphans_expired", "replica.orphans_resumed", "replica.digest_comparisons",
    "client.grants", "client.losses", "client.conversions", "client.conversion_deadlocks", "client.adoptions",
    "client.blocks", "client.lockspace_changes", "locks.deadlocks", "locks.held_back", "locks.steps_postponed",
    "client.minimum_holds", "client.alternate_mode_grants", "locks.orphans_returned", "fault.lost_result",
    "rights.given", "rights.lent", "rights.granted_under", "rights.asked_back",
    "rights.published_lasting", "rights.published_needed",
    "rights.unused", "rights.doubted", "rights.locks_lost", "rights.placeholders",
    "files.old", "files.half_edited", "files.foreign", "files.foreign_record",
    "fault.farewell", "fault.aimed", "fault.pause_in_call", "fault.lie", "fault.disk_error", "fault.slow_disk",
    "limits.locks_refused", "limits.sessions_refused", "rules.denied", "rules.changed", "client.ended_with_many",
    "members.removed_in_partition", "clocks.at_bound", "clocks.one_far", "clocks.astray",
    "members.added", "members.removed", "members.replaced", "members.weighed", "members.refused",
    "members.changes_in_force", "members.disk_lost", "members.old_disk_back", "members.disk_after_removal",
    "members.updated", "runs.founded", "runs.founded_in_update", "undisturbed.healed", "undisturbed.from_the_start",
    "disaster.restored", "disaster.refused", "disaster.recovered", "disaster.second_refused", "disaster.second_recovered",
    "tokens.raised", "tokens.cache_limited", "clocks.one_poor", "clocks.wrong_time", "agents.dismissed",
    "leases.long", "leases.long_behind_agent", "leases.lowered", "leases.raised", "leases.refused",
    "leases.limit_raised", "leases.limit_lowered", "leases.long_cold_start", "leases.new_uuid_founding",
    "revoke.running_holder", "revoke.absent_holder", "revoke.orphan_lock", "revoke.minimum_hold",
    "revoke.repeated", "revoke.late", "revoke.needs_force", "revoke.cached_lock", "revoke.by_user",
    "revoke.holder_failed",
]
# These kinds have to be met in each block of seeds, the others in the whole run.
IN_EACH_BLOCK = ("fault.", "members.", "files.", "rights.given", "rights.lent", "rights.granted", "rights.asked",
                 "rights.published", "rights.unused", "rights.doubted")
BLOCK = 1000
# From so many seeds on, each possible pair of features and faults must have met in one run, and each moment that the
# sources mark must have been hit by each kind of aimed fault.
LONG_RUN = 10000
ROOT = pathlib.Path(__file__).resolve().parents[2]
MEMBER_COUNTERS = [name for name in NAMED_COUNTERS if name.startswith(("fault.", "members.", "files.", "rights."))
                   and name not in ("fault.lie", "fault.pause_in_call")]  # These need the quiet of focused runs.
BARRIER_COUNTERS = [
    "barriers.released", "barriers.participant_died", "barriers.timed_out", "barriers.cancelled", "barriers.deleted",
    "barriers.left", "barriers.broken_inside", "barriers.withdrawn", "barriers.refused_or_lost",
]
SICK_COUNTERS = [
    "plan.lasting", "plan.changing", "plan.bad_links", "plan.lossy_pair", "plan.stale_member",
    "plan.nodes_3", "plan.nodes_5", "plan.nodes_7", "plan.witness", "plan.unequal_votes",
    "sick.loss", "sick.large_loss", "sick.pauses", "sick.outages", "sick.restarts", "sick.relapsed", "sick.dead_links",
    "sick.dead_from_start", "sick.shorter_time_outs", "sick.longer_time_outs", "sick.member_removed",
    "sick.members_changed", "ring.sick_nodes_removed",
]
STAGED_COUNTERS = ["sick.relapsed", "sick.member_removed", "sick.members_changed", "ring.sick_nodes_removed"]
SLOW_COUNTERS = ["plan.far", "plan.distant_failure", "plan.busy", "plan.lossy", "sick.single_pause"]
OUTAGE_COUNTERS = ["plan.long_absence", "plan.lost_quorum", "plan.changing_limit", "leases.long"]
HTTP_COUNTERS = [
    "http.request_lost", "http.response_lost", "http.repeated", "http.late", "http.very_late", "http.server_killed",
    "http.server_frozen", "http.beside_agent", "http.client_pause", "http.client_death", "http.session_lost",
    "http.open.unsupported", "http.renew", "http.close", "http.expired", "http.expired_revoked",
    "http.gone", "http.foreign", "http.grants", "http.try_meets_cached_lock", "http.poll.granted", "http.poll.wanted",
    "http.operate.waiting", "http.operate.busy", "http.operate.retry", "http.operate.kept", "http.operate.released",
    "http.operate.conflict", "http.operate.denied", "http.operate.gone", "http.operate.invalid", "http.operate.limit",
    "replica.snapshots_loaded", "fault.blackout", "leases.limit_lowered", "disaster.restored", "disaster.recovered",
]
STORAGE_COUNTERS = [
    "failure.lost", "failure.stopped", "failure.revoked", "failure.evicted", "failure.died", "failure.extended",
    "failure.fenced", "failure.holder_stopped", "failure.tokens_checked", "storage.marked_while_cached",
    "storage.mark_pending", "storage.node_fenced", "storage.agent_fenced", "storage.adopted", "storage.repairer_died",
    "storage.recovery_grants", "storage.cold_start_recovered", "storage.range_retained", "ranges.grants",
    "ranges.multiple_grants", "ranges.changed", "client.persistent_grants",
    "http.session_lost", "fault.blackout", "disaster.restored", "disaster.recovered", "members.updated",
]
CALLER_COUNTERS = [f"callers.{name}" for name in (
    "added", "removed", "restored", "change_refused", "command_interrupted", "accepted", "refused", "unavailable")]
DECLINE_COUNTERS = ["declines.rounds", "declines.others_activated", "replica.attempts_refuted"]
HOLD_COUNTERS = ["revoke.minimum_hold", "clocks.wrong_time", "members.changes_in_force", "disaster.restored", *(
    f"holds.{name}" for name in ("restored", "times_restored", "not_stored", "write_failed", "file_damaged",
                                 "in_closed_lockspace"))]
UPDATE_COUNTERS = ["hold.complete_update_undone", "hold.partial_update_undone", "hold.confirmed_at_end",
                   "hold.confirmed_under_faults"]
RESTART_COUNTERS = ["restarts.of_all", "restarts.of_some", "restarts.reboot", "restarts.file_cut", "restarts.file_damaged",
                    "restarts.stranded",
                    "replica.saved_tables_used", "replica.orphans_resumed", "disaster.restored", "hold.partial_update_undone"]
RECOVERY_COUNTERS = ["failure.vouched", "failure.fenced", "storage.cold_start_recovered", *(f"recovery.{name}" for name in (
    "absent_fenced", "present_rebooted", "power_failed", "notes_deleted", "notes_restored", "disk_restored", "replaced",
    "close_stopped", "job_ended"))]
LOAD_COUNTERS = ["loads.renewals", "replica.snapshots_loaded", "replica.stagings_kept"]
BALLAST_COUNTERS = ["backlogs.short", "replica.snapshots_loaded", "replica.orphans_resumed", "ballast.many_failures",
                    "ballast.many_http_sessions"]
BACKLOG_COUNTERS = ["backlogs.short", "backlogs.congested", "replica.saved_tables_used", "replica.snapshots_loaded"]
GROUP_COUNTERS = [f"groups.{name}" for name in (
    "transfers", "several_windows", "donor_replaced", "load_repeated", "merges", "rejoins", "state_brought_back",
    "superseded_state_revived", "choice_timed_out",
    "confirmed", "transitional", "direct", "direct_postponed", "no_such_member",
    "event.undeliverable", "event.unknown_outcome", "behind_agent", "raw_views", "from_non_member",
    "stopped_reading", "daemon_hangs", "save_failed", "save_timed_out", "end.left", "end.disconnected", "end.too_slow",
    "end.save_failed", "end.load_failed", "end.load_timed_out", "end.rank_timed_out", "end.no_answer", "end.no_state",
    "marked_while_tentative", "marked_without_grant", "grants", "refusals", "confirmed_under_grant", "may_have_lost",
    "loss_reported", "write_overruled", "cold_start_with_keepers", "reboots", "entry.exited",
    "entry.given_up", "entry.given_up_by_member", "end.no_grant", "final_newcomer",
)]

# The sizes of the workload `links`, and whether a link can be dead in one direction only.
GRAPHS = [(3, True), (4, True), (5, False)]

# Bugs that each run has to report, by the judge that they are for: one that does not has stopped judging. The
# workloads, and what is to be said.
CANARIES = [
    ("canary_ring", "ring", "S1"), ("canary_ring", "cluster", "S1"),
    ("canary_seal", "ring", "seal"), ("canary_seal", "cluster", "seal"),
    ("canary_locks", "cluster", "NPG"),
    ("canary_barriers", "barriers", "barrier ONE"),
]
CANARY_SEEDS = range(1, 21)


def run(arguments):
    return subprocess.run(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def fail(message, output=""):
    print(output)
    sys.exit(f"sim_test: {message}")


def run_block(program, first, last, options):
    """What these seeds have met: the counters, and the pairs of features and faults."""
    result = run([program, "--seeds", f"{first}-{last}", "--jobs", str(len(os.sched_getaffinity(0))), "--pairs",
                  *options])
    if result.returncode != 0:
        told = [line for line in result.stdout.splitlines() if not line.startswith(("sometimes ", "pair "))]
        fail("a seed failed; the command that repeats it stands above", "\n".join(told)[-4000:])
    *lines, summary = result.stdout.splitlines()
    if not summary.startswith(f"seeds={last - first + 1} violations=0 "):
        fail("the last line is not the summary", result.stdout[-4000:])
    print(f"{first}-{last}: {summary}", flush=True)
    return counts_in(lines, "sometimes "), counts_in(lines, "pair ")


def counts_in(lines, prefix):
    counted = (line.removeprefix(prefix).split("=") for line in lines if line.startswith(prefix))
    return collections.Counter({name: int(times) for name, times in counted})


def marked_moments():
    sources = (path for folder in ("evs", "dlm", "barrier", "lockd", "liblock") for path in (ROOT / folder).rglob("*"))
    return sorted({name for path in sources if path.suffix in (".cc", ".h")
                   for name in re.findall(r'\bMOMENT\("(\w+)"\)', path.read_text())})


def check_combinations(seen, pairs, first, last):
    """Any run must hit each moment. A long run must hit it with each fault, and must meet each pair."""
    aimed = [name.split(".")[1:] for name in seen if name.startswith("aimed.")]
    require_met(marked_moments(), collections.Counter(moment for moment, _ in aimed), first, last)
    rarest = ", ".join(f"{pair}={runs}" for pair, runs in pairs.most_common()[:-6:-1])
    print(f"pairs={len(pairs)} met={len(+pairs)} rarest: {rarest}")
    if last - first + 1 >= LONG_RUN:
        require_met(pairs, pairs, first, last)
        faults = sorted({fault for _, fault in aimed})
        require_met([f"aimed.{moment}.{fault}" for moment in marked_moments() for fault in faults], seen, first, last)


def require_met(wanted, seen, first, last):
    if missing := [name for name in wanted if seen[name] == 0]:
        fail(f"never happened in the seeds {first}-{last}: " + ", ".join(missing))


def seeds(program, which, wanted, *options):
    first, last = map(int, which.split("-")) if "-" in which else (1, int(which))
    seen, pairs = collections.Counter(), collections.Counter()
    for begin in range(first, last + 1, BLOCK):
        end = min(begin + BLOCK - 1, last)
        in_block, pairs_in_block = run_block(program, begin, end, options)
        if end - begin + 1 == BLOCK:
            require_met([name for name in wanted if name.startswith(IN_EACH_BLOCK)], in_block, begin, end)
        seen += in_block
        pairs.update(pairs_in_block)
    for name, times in sorted(seen.items()):
        print(f"sometimes {name}={times}")
    # A short run, as under sanitizers, can not be asked to have met everything.
    if last - first + 1 >= 400:
        require_met(wanted, seen, first, last)
        if not options:
            check_combinations(seen, pairs, first, last)
    print(f"RESULT seeds={last - first + 1} violations=0")


def graphs_with_majority(nodes, one_way):
    """How many sets of dead links leave a majority in which every two nodes reach each other."""
    pairs = itertools.permutations if one_way else itertools.combinations
    every_link = list(pairs(range(nodes), 2))
    majorities = [set(pairs(some, 2)) for some in itertools.combinations(range(nodes), nodes // 2 + 1)]
    return sum(any(needed.isdisjoint(dead) for needed in majorities)
               for count in range(len(every_link) + 1) for dead in itertools.combinations(every_link, count))


def links(program, rounds):
    expected = {f"plan.nodes_{nodes}": rounds * graphs_with_majority(nodes, one_way) for nodes, one_way in GRAPHS}
    seen, _ = run_block(program, 1, sum(expected.values()), ["--workload", "links"])
    if any(seen[name] != count for name, count in expected.items()):
        fail(f"the simulator did not run these numbers of graphs: {expected}")
    print(f"RESULT graphs={sum(expected.values()) // rounds} rounds={rounds} violations=0")


def replay(program):
    for seed, *options in (["3"], ["11"], ["42"], ["3", "--workload", "barriers"],
                           ["3", "--workload", "onset"], ["3", "--workload", "http"],
                           ["3", "--workload", "storage"], ["3", "--workload", "groups"]):
        first = run([program, "--seed", seed, "--trace", *options])
        second = run([program, "--seed", seed, "--trace", *options])
        if first.returncode != 0:
            fail(f"seed {seed} failed", first.stdout[-4000:])
        if first.stdout != second.stdout:
            fail(f"two runs of seed {seed} differ")


def usage(program):
    for arguments in ([], ["--seeds", "5-1"], ["--seeds", "x"], ["--mutant", "no_such"], ["--nonsense"]):
        if run([program, *arguments]).returncode != 2:
            fail(f"{arguments} is not answered with exit code 2")


def repeats(program):
    """The command that a failure prints has to fail in the same way."""
    for workload in ("ring", "members"):
        found = run([program, "--seeds", "1-20", "--workload", workload, "--mutant", "canary_ring"]).stdout
        command = found.split("repeat with: ringlock-sim ")[1].splitlines()[0]
        again = run([program, *command.split()])
        if again.returncode != 1 or f" workload={workload} " not in again.stdout:
            fail(f"this does not repeat the failure: {command}", again.stdout[-2000:])


def canaries(program):
    repeats(program)
    for name, workload, property_name in CANARIES:
        for seed in CANARY_SEEDS:
            result = run([program, "--seed", str(seed), "--workload", workload, "--mutant", name])
            if name == "canary_seal" and " nodes=1 " in result.stdout:
                continue  # A ring of one sends no datagram.
            if name == "canary_locks" and "client.grants=0\n" in result.stdout and result.returncode == 0:
                continue  # Nothing was granted in this run.
            if result.returncode != 1 or f"VIOLATION {property_name}: " not in result.stdout:
                fail(f"{name} was not reported with seed {seed}, workload {workload}", result.stdout[-2000:])


def loss(program):
    for nodes in ("3", "5"):
        result = run([program, "--loss", "30", "--nodes", nodes, "--minutes", "2"])
        print(result.stdout)
        if result.returncode != 0 or "configuration_changes=0 token_timeouts=0" not in result.stdout:
            fail(f"a ring of {nodes} did not stay whole at 30 % loss")
        rate = float(result.stdout.split("messages_per_second=")[1].split()[0])
        if rate < 250:
            fail(f"of 300 messages a second only {rate} were delivered")
    # A ring that is as busy as it can be keeps its members.
    for percent in ("0", "30"):
        result = run([program, "--loss", percent, "--nodes", "5", "--rate", "0", "--size", "1300", "--minutes", "0.05"])
        if result.returncode != 0:
            fail(f"a ring at full load did not stay whole at {percent} % loss", result.stdout)
    # A storm: five safe messages a second in every minute of ten.
    result = run([program, "--loss", "99.9", "--storm", "--nodes", "3", "--minutes", "10", "--rate", "10", "--size", "64",
                  "--at-least", "5"])
    print(result.stdout)
    if result.returncode != 0 or "configuration_changes=0" not in result.stdout:
        fail("a ring of three did not stand a storm")
    # Without copies it can not.
    if run([program, "--loss", "99.9"]).returncode != 1:
        fail("99.9 % loss is no storm")
    # And what can not form a ring is told.
    if run([program, "--loss", "100"]).returncode != 1:
        fail("a ring that does not form is not told by exit code 1")


if __name__ == "__main__":
    program, what = sys.argv[1:3]
    if what == "seeds":
        seeds(program, sys.argv[3], NAMED_COUNTERS + BARRIER_COUNTERS)
    elif what == "members":
        seeds(program, sys.argv[3], MEMBER_COUNTERS, "--workload", "members")
    elif what == "barriers":
        seeds(program, sys.argv[3], BARRIER_COUNTERS, "--workload", "barriers")
    elif what in ("sick", "onset"):
        seeds(program, sys.argv[3], SICK_COUNTERS, "--workload", what)
    elif what == "lossy":
        seeds(program, sys.argv[3], ["plan.bad_links", "ring.sick_nodes_removed"], "--workload", "lossy")
    elif what == "slow":
        seeds(program, sys.argv[3], SLOW_COUNTERS, "--workload", "slow")
    elif what == "outages":
        seeds(program, sys.argv[3], OUTAGE_COUNTERS, "--workload", "outages")
    elif what == "http":
        seeds(program, sys.argv[3], HTTP_COUNTERS, "--workload", "http")
    elif what == "storage":
        seeds(program, sys.argv[3], STORAGE_COUNTERS, "--workload", "storage")
    elif what == "groups":
        seeds(program, sys.argv[3], GROUP_COUNTERS, "--workload", "groups")
    elif what == "callers":
        seeds(program, sys.argv[3], CALLER_COUNTERS, "--workload", "callers")
    elif what == "declines":
        seeds(program, sys.argv[3], DECLINE_COUNTERS, "--workload", "declines")
    elif what == "holds":
        seeds(program, sys.argv[3], HOLD_COUNTERS, "--workload", "holds")
    elif what == "updates":
        seeds(program, sys.argv[3], UPDATE_COUNTERS, "--workload", "updates")
    elif what == "recovery":
        seeds(program, sys.argv[3], RECOVERY_COUNTERS, "--workload", "recovery")
    elif what == "loads":
        seeds(program, sys.argv[3], LOAD_COUNTERS, "--workload", "loads")
    elif what == "ballast":
        seeds(program, sys.argv[3], BALLAST_COUNTERS, "--workload", "ballast")
    elif what == "backlogs":
        seeds(program, sys.argv[3], BACKLOG_COUNTERS, "--workload", "backlogs")
    elif what == "restarts":
        seeds(program, sys.argv[3], RESTART_COUNTERS, "--workload", "restarts")
    elif what == "staged":
        seeds(program, sys.argv[3], STAGED_COUNTERS, "--workload", "staged")
    elif what == "links":
        links(program, int(sys.argv[3]))
    else:
        {"replay": replay, "usage": usage, "canaries": canaries, "loss": loss}[what](program)
