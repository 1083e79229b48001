"""``fencepost explore FILE``: shows what the model of a file promises, and which variant of it the file follows."""

import sys
from functools import partial

from fencepost.cli.in_process import guarded
from fencepost.cli.options import ExploreOptions
from fencepost.engine.exploration import SHORT, Exploration
from fencepost.errors import ConfigError
from fencepost.model.explore import Broken, Endless
from fencepost.report.answers import answer_table, distinct_answers
from fencepost.results import Check, Result, Status, Variants, Verdict
from fencepost.runner import Runner, RunnerContext
from fencepost.runner.loading import loaded_target
from fencepost.runner.variants import WHOLE_REPLAY, best_variant
from fencepost.text import indented, printable_lines

ERASE_LINE = "\033[K"  # the ANSI sequence that erases from the cursor to the end of the line


def run(options: ExploreOptions) -> int:
    with guarded(options.policy):
        with loaded_target(options.file) as target:
            try:
                _print_model(Exploration(target))
            except Endless as error:
                raise ConfigError(str(error)) from None
            except Broken as error:
                print(f"an invariant of the model is broken: {error}")
                return Verdict.INVALID.exit_status

        with Runner(options.file, context=RunnerContext(policy=options.policy)) as runner:
            if not target.options.threads:
                _suggest_threads(runner)
            if target.model.variants:
                _print_best_variant(runner)
    return Verdict.VALID.exit_status


def _print_model(exploration: Exploration) -> None:
    states = sum(len(space.states) for space in exploration.spaces)
    steps = sum(space.transitions.total() for space in exploration.spaces)
    print(f"{states:,} states, {steps:,} steps")
    if invariants := exploration.target.model.invariants:
        print(f"invariants: {', '.join(invariants)}")
    print(*printable_lines(answer_table(distinct_answers(exploration))), sep="\n")


def _suggest_threads(runner: Runner) -> None:
    """Point out the option ``THREADS`` if a handle can be used from a second thread."""
    result = runner.run(Check("threads", SHORT))
    if result.stats or result.status is Status.FAILED:  # if it cannot, the check is skipped before it counts anything
        print("\nA second thread can use what open returns. If yours do, say THREADS = True, and it is tried.")


def _print_best_variant(runner: Runner) -> None:
    variants, result = best_variant(partial(_replay, runner))
    if sys.stdout.isatty():
        print(ERASE_LINE, end="")
    extent = "most" if result.failed else "all"
    condition = f", if MODEL = {variants[-1]}" if variants else ""
    print(f"\nThe file does {extent} of this{condition}.")
    if result.failed:
        print("Not explained:", result.message, *indented(result.reproducer), sep="\n")


def _replay(runner: Runner, variants: Variants) -> Result:
    if sys.stdout.isatty():
        print(f"\r{ERASE_LINE}trying {variants[-1] if variants else 'the file'}", end="\r", flush=True)
    return runner.run(Check("replay", WHOLE_REPLAY, variants=variants))
