"""Derives from the sources, the scenarios and tests/mutants/rule-tests.md which tests must find each mutant."""
import functools
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Iterable, Iterator

import documents_test
import layers_test
from mutants.finders import DEFAULT_MIX, Finder

SEEDS = 6000

# A case in the mutant's row must find it, even if the simulator does too.
MODEL_TABLES = ["The lock table", "Barriers"]
TABLES = ["Safety", *MODEL_TABLES, "Other rules"]

# The simulator must find this sample of all layers in every run, so that a weakened checker is noticed.
SIMULATOR_SAMPLE = {
    "safe_when_received_here", "before_gap_only_from_deliver", "gap_ignored", "seal_no_replay_window",
    "barrier_released_early", "state_barrier_death_untold", "gateway_end_frees_locks", "announced_before_all_answered",
    "dlm_token_repeats", "dlm_grant_incompatible", "state_departure_frees_at_once", "wait_two_percent_short",
    "file_has_a_say", "right_is_no_obstacle", "core_is_blamed", "stalls_are_free", "news_of_a_restart_is_an_accusation",
    "missed_grant_loses_notes", "orphans_lost_in_restart", "forwarder_end_frees_locks", "hold_ends_early",
    "cached_locks_outrun_clock", "recovery_sees_only_ring", "orphan_waits_for_node_lease", "limit_not_recorded",
    "revoke_frees_at_once", "revoked_session_renewed", "http_wait_from_install", "http_event_forgotten",
    "http_promise_ignores_slew", "client_timer_past_deadline", "restored_hold_passes_gate",
}

# The same holds for these, and the simulator must report them as a violation of this property.
CHECKERS = {
    "process_hears_before_its_view": "P1", "lost_processes_untold": "P2", "messages_before_views": "P3",
    "one_process_of_a_node_hears": "P4", "processes_end_in_silence": "P5",
    "http_acknowledged_executed": "http AMO", "http_early_release_forgotten": "http LEAK",
    "http_new_session_reported_gone": "http GONE", "http_once_skips_for_old_lease": "http ONCE",
    "http_secret_ignored": "http OWNER", "http_try_reported_as_waiting": "http RES",
    "retention_frees_at_expiry": "RETAIN", "retention_ignores_ticket": "RETAIN", "retention_skips_repair": "RETAIN",
    "retention_skips_wait": "RETAIN", "retention_keeps_unreported_grant": "FREE", "range_ignores_plain_holder": "ME",
    "range_overtakes_waiter": "FIFO", "range_waits_for_disjoint": "NLW",
    "member_number_reused": "group ID", "views_numbered_locally": "group VIEW",
    "groups_settle_before_quorum": "group QUORUM", "transitional_message_unmarked": "group SAFE",
    "direct_message_to_all": "group DIRECT", "state_backlog_dropped": "group EVENT",
    "member_unknown_outcome_unreported": "group OWN", "state_failed_save_completes": "group PARTIAL",
    "state_replaced_silently": "group SUPERSEDED",
    "members_identified_by_pid": "group END", "member_reads_without_limit": "group BUFFER",
    "state_donor_not_replaced": "group LIVE", "first_write_needs_no_grant": "group GRANT",
    "silent_member_counts_as_heard": "group LOSS", "copies_ended_peer_is_no_gap": "group SILENT",
    "copies_end_without_proof": "group PROOF", "copies_whole_awaits_own_generation": "group WAITS",
    "copies_joiners_unlisted": "group KEPT",
    "hold_stored_by_one_disk": "KEPT", "stale_holds_stay_stored": "KEPT", "first_hold_log_counts": "KEPT",
    "hold_clock_runs_backwards": "KEPT", "members_change_before_holds": "KEPT",
    "losses_in_one_step": "STEP",
    "every_epoch_visits_waiters": "STEP", "deliveries_without_budget": "STEP", "close_visits_all_sessions": "STEP",
}

# The seeds of `staged` take the plans in tests/sim/staged_plans.cc in turn. These mutants need one plan, and seldom
# show even there, so a search tries the seeds of that plan first.
STAGED_PLANS = 16
PLAN_OF_MUTANT = {"bad_link_is_admitted": 9, "shared_loss_has_a_culprit": 10}


@dataclass
class Requirement:
    """One of the candidates must find the mutant. A search tries them in order."""
    mutant: str
    description: str
    candidates: list[Finder]
    any_case: bool = False  # A stored case counts even if it is not a candidate.
    checker: str | None = None

    def accepts(self, finder: Finder) -> bool:
        return (self.any_case and finder.kind == "case") or finder in self.candidates


@functools.cache
def seeds(workload: str, plan: int | None) -> list[Finder]:
    numbers = sorted(range(1, SEEDS + 1), key=lambda seed: (seed - 1) % STAGED_PLANS + 1 != plan)
    return [Finder("seed", f"{workload} {seed}") for seed in numbers]


def listed_workloads(source: str) -> dict[str, str]:
    """Maps each mutant in a part of tests/sim/mutants.cc to its workload."""
    rows = re.findall(r'\{"(\w+)",(?:\s*"(?:[^"\\]|\\.)*")+(?:,\s*"(\w+)")?\}', source)
    return {mutant: workload or DEFAULT_MIX for mutant, workload in rows}


def cases_in_tables(root: Path, tables: list[str]) -> dict[str, list[Finder]]:
    found: dict[str, list[Finder]] = {}
    page = documents_test.read(root, "tests/mutants/rule-tests.md")
    for heading in tables:
        for _, tests, mutants in documents_test.rows(page, heading, 3):
            cases = [Finder("case", test.split(": ", 1)[1]) for test in documents_test.names(tests) if ".cc: " in test]
            for mutant in documents_test.names(mutants):
                found.setdefault(mutant, []).extend(cases)
    return found


def scenarios(root: Path) -> dict[str, list[Finder]]:
    found: dict[str, list[Finder]] = {}
    for path in sorted((root / "tests/scenarios").glob("*.scenario")):
        for text in re.split(r"^scenario +", path.read_text(encoding="utf-8"), flags=re.MULTILINE)[1:]:
            for mutant in re.findall(r"^finds +(\w+)", text, re.MULTILINE):
                found.setdefault(mutant, []).append(Finder("scenario", f"{path.name} {text.split()[0]}"))
    return found


class Catalogue:
    """All mutants in the sources."""

    def __init__(self, root: Path, titles: Iterable[str]) -> None:
        self.mutants: set[str] = set(layers_test.mutants_of(str(root)))
        common, rare = documents_test.read(root, "tests/sim/mutants.cc").split("kRareMutants", 1)
        self._workloads = listed_workloads(common)
        self._rows = cases_in_tables(root, TABLES)
        self._modelled = cases_in_tables(root, MODEL_TABLES)
        self._scenarios = scenarios(root)
        self._all_cases = [Finder("case", title) for title in titles]
        if unknown := {*self._workloads, *listed_workloads(rare), *self._rows} - self.mutants:
            raise SystemExit(f"Remove these from tests/sim/mutants.cc and docs/, or plant them: {sorted(unknown)}")
        if unlisted := {*SIMULATOR_SAMPLE, *CHECKERS} - {*self._workloads}:
            raise SystemExit(f"Add these to kMutants in tests/sim/mutants.cc: {sorted(unlisted)}")

    def for_every_run(self) -> Iterator[Requirement]:
        """Yields at least one requirement for each mutant."""
        for mutant in sorted(self.mutants):
            row = self._rows.get(mutant, [])
            if mutant in self._scenarios:
                yield Requirement(mutant, "a scenario", self._scenarios[mutant])
            elif mutant in self._modelled or mutant not in self._workloads:
                yield Requirement(mutant, "a case in its row" if row else "a unit test", row or self._all_cases)
            elif not self._sampled(mutant):
                yield Requirement(mutant, "any test", row + self._seeds(mutant), any_case=True)
            if self._sampled(mutant):
                yield self._by_simulator(mutant)

    def for_long_run(self) -> list[Requirement]:
        return [self._by_simulator(mutant) for mutant in sorted(self._workloads) if not self._sampled(mutant)]

    @staticmethod
    def _sampled(mutant: str) -> bool:
        return mutant in SIMULATOR_SAMPLE or mutant in CHECKERS

    def _seeds(self, mutant: str) -> list[Finder]:
        return seeds(self._workloads[mutant], PLAN_OF_MUTANT.get(mutant))

    def _by_simulator(self, mutant: str) -> Requirement:
        checker = CHECKERS.get(mutant)
        description = f"the checker {checker}" if checker else "the simulator"
        return Requirement(mutant, description, self._seeds(mutant), checker=checker)
