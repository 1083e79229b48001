"""Run the mutation tests: Fencepost must find every mutant, and pass every correct implementation.

The checks that found a mutant before run first, so most mutants take less than a second. A correct implementation gets
every check, which takes a minute. With --full, every technique runs against every mutant, and a table shows what each
technique finds. That takes hours; with --record, an interrupted run resumes where it stopped.

A user's run has one seed, so only a mutant that the first seed finds counts as passed. One that needs a later seed is
listed and counted separately, and one that no seed finds fails the run.
"""

import argparse
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from multiprocessing.pool import ThreadPool

from fencepost.gate.results import random_seed
from fencepost.gate.runner import Status
from tests.mutation.corpus import EXERCISES, Expectation, Implementation, implementations
from tests.mutation.record import Record, load_record, save_record, score_table
from tests.mutation.tester import EXPECTED_STATUS, QUICK_CHECKS, MutationTester, Options, Outcome

PROGRESS_INTERVAL = 50  # implementations
QUICK_SEED = 0  # the quick run decides whether a commit lands, so it must not depend on luck
STATUS_WORDS = {
    Status.PASSED: "no finding",
    Status.WARNING: "a warning",
    Status.ERROR: "an error",
    Status.FAILED: "a failure",
}


@dataclass
class Tally:
    """The totals of a run."""

    passed: int = 0
    failed: int = 0
    checks: int = 0
    mutants: int = 0
    """The implementations that must be found."""
    found_by_first_seed: int = 0
    found_late: list[Outcome] = field(default_factory=list)
    """The mutants that only a later seed found. They have neither passed nor failed."""


def main() -> int:
    """Run the command. Return 1 if any implementation got the wrong verdict, and 0 otherwise."""
    arguments = parse_arguments()
    options = Options(
        seed=first_seed(arguments),
        effort=arguments.effort,
        techniques=arguments.technique,
        quick=arguments.quick,
        full=arguments.full,
    )
    selected = select(arguments.text, skip_correct=options.full)
    record = load_record()
    tally = Tally()

    print(f"mutation tests: {len(selected)} selected, seed {options.seed}", flush=True)
    try:
        with ThreadPool() as pool:
            outcomes = pool.imap_unordered(MutationTester(options, record).test, selected)
            for count, outcome in enumerate(outcomes, start=1):
                account_for(outcome, record, tally, options)
                if count % PROGRESS_INTERVAL == 0:
                    print(f"{count} of {len(selected)} tested", flush=True)
    except KeyboardInterrupt:
        print("interrupted; the totals cover only the implementations that finished")
    finally:
        if arguments.record:
            save_record(record)

    if options.full:
        print("\n".join(score_table(record)))
    print("\n".join(summary(tally, options)))
    return 1 if tally.failed else 0


def parse_arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("text", nargs="*", help="test only the implementations whose names contain one of these")
    parser.add_argument(
        "--quick", action="store_true", help=f"run only {QUICK_CHECKS} random checks on each correct implementation"
    )
    parser.add_argument(
        "--seed", type=int, help=f"the first random seed (default: {QUICK_SEED} with --quick, else chosen at random)"
    )
    parser.add_argument("--technique", action="append", default=[], help="run only this technique; may be repeated")
    parser.add_argument(
        "--effort",
        type=float,
        default=1,
        metavar="N",
        help="scale the amount of random testing, as in `fencepost gate`",
    )
    parser.add_argument(
        "--full", action="store_true", help="run every technique on every mutant, skipping recorded results"
    )
    parser.add_argument("--record", action="store_true", help="save the checks that found each mutant to found.json")
    return parser.parse_args()


def first_seed(arguments: argparse.Namespace) -> int:
    """Return the seed that the command line asks for, or the default."""
    if arguments.seed is not None:
        return int(arguments.seed)
    return QUICK_SEED if arguments.quick else random_seed()


def select(texts: list[str], *, skip_correct: bool) -> list[Implementation]:
    """Return the implementations whose names contain one of the texts, or all if there is no text."""
    selected = []
    for exercise in EXERCISES:
        for implementation in implementations(exercise):
            if skip_correct and implementation.expectation is Expectation.PASSES:
                continue
            if not texts or any(text in implementation.name for text in texts):
                selected.append(implementation)
    return selected


def account_for(outcome: Outcome, record: Record, tally: Tally, options: Options) -> None:
    """Add an outcome to the record and to the totals, and print it if it is not the expected one."""
    implementation = outcome.implementation
    is_mutant = implementation.expectation is not Expectation.PASSES
    if is_mutant:
        tally.mutants += 1
        record[implementation.title] = record.get(implementation.title, {}) | outcome.findings(with_misses=options.full)

    tally.checks += len(outcome.results)
    # A full run skips the techniques that are on record, so the record decides whether the mutant is found.
    is_expected = any(record[implementation.title].values()) if options.full else outcome.is_expected
    if not is_expected:
        tally.failed += 1
        actual = STATUS_WORDS[outcome.status]
        expected = STATUS_WORDS[EXPECTED_STATUS[implementation.expectation]]
        print(f"{implementation.title}: expected {expected}, got {actual}: {outcome.explanation}", flush=True)
    elif any(check.seed != options.seed for check, _result in outcome.results):
        tally.found_late.append(outcome)
    else:
        tally.passed += 1
        if is_mutant:
            tally.found_by_first_seed += 1


def summary(tally: Tally, options: Options) -> Iterator[str]:
    """Yield the last lines of the output."""
    for outcome in sorted(tally.found_late, key=lambda outcome: outcome.implementation.title):
        check = outcome.last_check
        title = outcome.implementation.title
        yield f"{title}: missed with seed {options.seed}, found by {check.name} with seed {check.seed}"
    if tally.mutants and not options.full:  # a full run counts what earlier runs have found, with their own seeds
        yield f"mutants found with the first seed: {tally.found_by_first_seed} of {tally.mutants}"
    late = f"{len(tally.found_late)} found only with a later seed, " if tally.found_late else ""
    checks = "1 check" if tally.checks == 1 else f"{tally.checks:,} checks"
    yield f"{tally.passed} passed, {late}{tally.failed} failed ({checks} run)"


if __name__ == "__main__":
    sys.exit(main())
