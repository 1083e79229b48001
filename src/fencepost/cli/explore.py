"""``fencepost explore FILE``: shows what the model of a file promises, and which variant of it the file follows."""

import sys
from functools import partial

from fencepost.cli.in_process import guarded
from fencepost.cli.options import ExploreOptions
from fencepost.engine.exploration import SHORT, Exploration
from fencepost.errors import ConfigError
from fencepost.model.explore import Broken, Endless
from fencepost.report import explore
from fencepost.results import Check, Result, Status, Variants, Verdict
from fencepost.runner import Runner, RunnerContext
from fencepost.runner.loading import loaded_target
from fencepost.runner.variants import WHOLE_REPLAY, best_variant

ERASE_LINE = "\033[K"  # the ANSI sequence that erases from the cursor to the end of the line


def run(options: ExploreOptions) -> int:
    with guarded(options.policy):
        with loaded_target(options.file, undo_patches=False) as target:
            try:
                print(*explore.model_lines(Exploration(target)), sep="\n")
            except Endless as error:
                raise ConfigError(str(error)) from None
            except Broken as error:
                print(explore.broken_invariant(error))
                return Verdict.INVALID.exit_status

        with Runner(options.file, context=RunnerContext(policy=options.policy)) as runner:
            if not target.options.threads:
                _suggest_threads(runner)
            if target.model.variants:
                _print_best_variant(runner)
    return Verdict.VALID.exit_status


def _suggest_threads(runner: Runner) -> None:
    """Point out the option ``THREADS`` if a handle can be used from a second thread."""
    result = runner.run(Check("threads", SHORT))
    # If a second thread cannot use the handle, the check is skipped before it counts anything.
    if result.stats or result.status is Status.FAILED:
        print("", explore.SUGGEST_THREADS, sep="\n")


def _print_best_variant(runner: Runner) -> None:
    variants, result = best_variant(partial(_replay, runner))
    if sys.stdout.isatty():
        print(ERASE_LINE, end="")
    print("", *explore.best_variant_lines(variants, result), sep="\n")


def _replay(runner: Runner, variants: Variants) -> Result:
    if sys.stdout.isatty():
        print(f"\r{ERASE_LINE}{explore.progress(variants)}", end="\r", flush=True)
    return runner.run(Check("replay", WHOLE_REPLAY, variants=variants))
