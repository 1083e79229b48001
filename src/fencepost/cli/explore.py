"""``fencepost explore FILE``: shows what the model of a file promises, and which variant of it the file follows."""

import sys
from functools import partial
from pathlib import Path

from fencepost.cli.in_process import guarded
from fencepost.cli.options import ExploreOptions
from fencepost.engine.context import SHORT, Explored
from fencepost.errors import ConfigError
from fencepost.model.explore import Broken, Endless
from fencepost.report.answers import table
from fencepost.results import Check, Result, Status, Variants, Verdict
from fencepost.runner import Runner, RunnerContext
from fencepost.runner.variants import WHOLE_REPLAY, best_variant
from fencepost.target.loader import load_calls
from fencepost.text import indented, printable_lines

ERASE_LINE = "\033[K"  # the ANSI sequence that erases from the cursor to the end of the line


def run(options: ExploreOptions) -> int:
    with guarded(options.policy):
        try:
            explored = _load_and_explore(options.file)
        except Endless as error:
            raise ConfigError(str(error)) from None
        except Broken as error:
            print(f"an invariant of the model is broken: {error}")
            return Verdict.INVALID.exit_status
        _print_model(explored)

        with Runner(options.file, context=RunnerContext(policy=options.policy)) as runner:
            if not explored.system.threads:
                _suggest_threads(runner)
            if explored.system.model.variants:
                _print_best_variant(runner)
    return Verdict.VALID.exit_status


def _load_and_explore(path: Path) -> Explored:
    explored = Explored(load_calls(path))
    _ = explored.spaces  # computed on first use, and any error should be raised here
    return explored


def _print_model(explored: Explored) -> None:
    states = sum(len(space.states) for space in explored.spaces)
    steps = sum(space.transitions.total() for space in explored.spaces)
    print(f"{states:,} states, {steps:,} steps")
    if invariants := explored.system.model.invariants:
        print(f"invariants: {', '.join(invariants)}")
    print(*printable_lines(table(explored)), sep="\n")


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
