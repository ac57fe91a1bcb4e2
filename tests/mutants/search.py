"""Tries the stored finders, searches for new ones within a budget, and keeps the entries up to date."""
import heapq
import math
from typing import Iterable

from mutants.finders import Finder, Programs, processor_seconds
from mutants.requirements import Requirement
from mutants.store import Entry


class Search:
    def __init__(self, programs: Programs, stored: set[Entry]) -> None:
        self._programs = programs
        self._stored = sorted(stored)  # Cases sort before seeds, which go stale more often.
        self._results: dict[Entry, bool] = {}

    def found(self) -> set[Entry]:
        return {entry for entry, found in self._results.items() if found}

    def stale(self) -> set[Entry]:
        return {entry for entry in self._stored if self._results.get(entry) is False}

    def replay(self, requirements: Iterable[Requirement]) -> list[Requirement]:
        """Returns the requirements that no stored or newly found finder meets."""
        known = [*self._stored, *sorted(self.found())]
        return [wanted for wanted in requirements
                if not any(mutant == wanted.mutant and wanted.accepts(finder) and self._try(wanted, finder)
                           for mutant, finder in known)]

    def search(self, requirements: list[Requirement], seconds_each: float,
               seconds: float = math.inf) -> list[Requirement]:
        """Returns those that remain unmet. They share the time equally, so a hard one cannot starve the others."""
        deadline = processor_seconds() + seconds
        unmet = dict(enumerate(requirements))
        queue = [(0.0, index, 0) for index in unmet]
        while queue and (began := processor_seconds()) < deadline:
            spent, index, tried = heapq.heappop(queue)
            wanted = unmet[index]
            if tried == len(wanted.candidates) or spent >= seconds_each:
                continue
            if self._try(wanted, wanted.candidates[tried]):
                del unmet[index]
                print(f"new: {wanted.mutant} {wanted.candidates[tried]}", flush=True)
            else:
                heapq.heappush(queue, (spent + processor_seconds() - began, index, tried + 1))
        return list(unmet.values())

    def _try(self, wanted: Requirement, finder: Finder) -> bool:
        entry = (wanted.mutant, finder)
        if entry not in self._results:
            self._results[entry] = self._programs.finds(finder, wanted.mutant, wanted.checker)
        return self._results[entry]
