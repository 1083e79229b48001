"""Runs Fencepost's checks against one implementation, in the order that reaches a verdict soonest."""

import random
import tempfile
import threading
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fencepost.gate.runner import Check, Result, Runner, RunSettings, Status
from tests.mutation.corpus import Expectation, Implementation, shipped_file
from tests.mutation.record import Findings, Record

MAX_SEEDS = 6
"""A mutant that survives the first seed gets further ones, to tell whether Fencepost finds it rarely or never."""

# With --quick, a correct implementation gets only a random sample of the checks, at a fraction of the effort.
QUICK_CHECKS = 10
QUICK_EFFORT = 0.25

EXPECTED_STATUS = {
    Expectation.FAILS: Status.FAILED,
    Expectation.WARNS: Status.WARNING,
    Expectation.PASSES: Status.PASSED,
}


@dataclass(frozen=True, kw_only=True)
class Options:
    """The options of the command line that decide which checks run."""

    seed: int
    effort: float
    techniques: Sequence[str]
    """Only these run; all if it is empty."""
    quick: bool
    full: bool


@dataclass(frozen=True)
class Outcome:
    """The checks that ran against an implementation, and their results."""

    implementation: Implementation
    results: list[tuple[Check, Result]]

    @property
    def status(self) -> Status:
        """The worst status, where a skipped or timed-out check counts as passed."""
        worst = Status.worst(result.status for _check, result in self.results)
        return Status.PASSED if worst.found_nothing else worst

    @property
    def is_expected(self) -> bool:
        """Whether the implementation got the verdict that it must get."""
        if self.status is Status.WARNING and self.implementation.is_alternative:
            return True
        return self.status is EXPECTED_STATUS[self.implementation.expectation]

    @property
    def last_check(self) -> Check:
        """The check that ended the test. If the implementation is a mutant that was found, this check found it."""
        check, _result = self.results[-1]
        return check

    @property
    def explanation(self) -> str:
        """The message of the worst check or, if no check found anything, what should have been found."""
        if self.status is not Status.PASSED:
            for check, result in self.results:
                if result.status is self.status:
                    return f"{check.name}: {result.message}"
        return self.implementation.reason

    def findings(self, *, with_misses: bool) -> Findings:
        """Return the part of each technique that found something, and optionally None for those that did not."""
        findings: Findings = {}
        for check, result in self.results:
            if result.status in (Status.FAILED, Status.WARNING):
                findings[check.technique] = check.part
            elif with_misses and result.status is not Status.ERROR:
                findings.setdefault(check.technique, None)
        return findings


class MutationTester:
    """Tests implementations. Several threads may use it at once."""

    def __init__(self, options: Options, record: Record) -> None:
        self._options = options
        self._record = record
        self._runners: dict[tuple[int, str], Runner] = {}

    def test(self, implementation: Implementation) -> Outcome:
        """Run checks until one finds the implementation. With ``--full``, do that for each technique."""
        runner = self.runner_for(implementation.exercise)
        recorded = self._record.get(implementation.title, {})
        finished_techniques = set(recorded) if self._options.full else set()
        results = []
        with tempfile.TemporaryDirectory(prefix="fencepost-mutant-") as directory:
            file = implementation.write_to(Path(directory))
            for check in self._schedule(implementation, runner.checks, recorded):
                if check.technique in finished_techniques:
                    continue
                result = runner.run(replace(check, solution=str(file)))
                results.append((check, result))
                is_found = _is_found(implementation, result)
                if is_found:
                    finished_techniques.add(check.technique)
                if not self._options.full and (is_found or result.status is Status.ERROR):
                    break
        return Outcome(implementation, results)

    def close(self) -> None:
        """End the processes of the runners. Otherwise, they exit when this process does."""
        for runner in self._runners.values():
            runner.close()

    def runner_for(self, exercise: str) -> Runner:
        """Return this thread's runner for the exercise."""
        key = (threading.get_ident(), exercise)
        if key not in self._runners:
            self._runners[key] = Runner(shipped_file(exercise), RunSettings(exercise=exercise))
        return self._runners[key]

    def _schedule(self, implementation: Implementation, checks: Sequence[Check], recorded: Findings) -> Iterator[Check]:
        """Yield the checks to run, each with its seed and effort."""
        options = self._options
        if options.techniques:
            checks = [check for check in checks if check.technique in options.techniques]

        is_correct = implementation.expectation is Expectation.PASSES
        effort = options.effort
        if options.quick and is_correct:
            sampler = random.Random(f"{options.seed} {implementation.name}")
            checks = sampler.sample(checks, min(QUICK_CHECKS, len(checks)))
            effort *= QUICK_EFFORT

        seeds = 1 if options.full or is_correct else MAX_SEEDS
        # A user's run has all checks and one seed, so no check gets the next seed before all have had this one.
        for seed in range(options.seed, options.seed + seeds):
            for check in _most_promising_first(checks, recorded):
                yield replace(check, seed=seed, effort=effort)


def _most_promising_first(checks: Sequence[Check], recorded: Findings) -> list[Check]:
    """Order the checks: those that found the mutant before, the other parts of their techniques, and the rest."""
    found_before = []
    same_technique = []
    rest = []
    for check in checks:
        part = recorded.get(check.technique)
        if part == check.part:
            found_before.append(check)
        elif part:
            same_technique.append(check)
        else:
            rest.append(check)
    # Only ``clauses`` can tell a warning from a failure, so it goes first.
    found_before.sort(key=lambda check: check.technique != "clauses")
    return [*found_before, *same_technique, *rest]


def _is_found(implementation: Implementation, result: Result) -> bool:
    """Return whether this result makes further checks pointless."""
    if result.status is Status.WARNING:
        return implementation.expectation is Expectation.WARNS
    return result.status is Status.FAILED
