"""Run the mutation tests: Fencepost must find every mutant, and pass every correct implementation.

The checks that found a mutant before run first, so most mutants take less than a second. A correct implementation gets
every check, which takes a minute. With --full, every technique runs against every mutant, and a table shows what each
technique finds. That takes hours; with --record, an interrupted run resumes where it stopped.
"""

import argparse
import random
import sys
from dataclasses import dataclass
from multiprocessing.pool import ThreadPool

from fencepost.runner import Status
from tests.mutation.corpus import EXERCISES, Expectation, Implementation, implementations
from tests.mutation.record import Record, load_record, save_record, score_table
from tests.mutation.tester import EXPECTED_STATUS, QUICK_CHECKS, MutationTester, Options, Outcome

PROGRESS_INTERVAL = 50  # implementations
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


def main() -> int:
    """Run the command. Return 1 if any implementation got the wrong verdict, and 0 otherwise."""
    arguments = parse_arguments()
    options = Options(
        seed=arguments.seed,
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
                account_for(outcome, record, tally, full=options.full)
                if count % PROGRESS_INTERVAL == 0:
                    print(f"{count} of {len(selected)} tested", flush=True)
    except KeyboardInterrupt:
        print("interrupted; the totals cover only the implementations that finished")
    finally:
        if arguments.record:
            save_record(record)

    if options.full:
        print("\n".join(score_table(record)))
    checks = "1 check" if tally.checks == 1 else f"{tally.checks:,} checks"
    print(f"{tally.passed} passed, {tally.failed} failed ({checks} run)")
    return 1 if tally.failed else 0


def parse_arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("text", nargs="*", help="test only the implementations whose names contain one of these")
    parser.add_argument(
        "--quick", action="store_true", help=f"run only {QUICK_CHECKS} random checks on each correct implementation"
    )
    parser.add_argument(
        "--seed", type=int, default=random.randrange(10**6), help="random seed (default: chosen at random)"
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


def account_for(outcome: Outcome, record: Record, tally: Tally, *, full: bool) -> None:
    """Add an outcome to the record and to the totals, and print it if it is not the expected one."""
    implementation = outcome.implementation
    if implementation.expectation is not Expectation.PASSES:
        record[implementation.title] = record.get(implementation.title, {}) | outcome.findings(with_misses=full)

    tally.checks += len(outcome.results)
    # A full run skips the techniques that are on record, so the record decides whether the mutant is found.
    has_passed = any(record[implementation.title].values()) if full else outcome.is_expected
    if has_passed:
        tally.passed += 1
        return
    tally.failed += 1
    actual = STATUS_WORDS[outcome.status]
    expected = STATUS_WORDS[EXPECTED_STATUS[implementation.expectation]]
    print(f"{implementation.title}: expected {expected}, got {actual}: {outcome.explanation}", flush=True)


if __name__ == "__main__":
    sys.exit(main())
