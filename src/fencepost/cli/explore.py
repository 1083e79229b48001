"""``fencepost explore FILE``: shows what the model of a check file guarantees, and which variant the code matches."""

import sys
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from fencepost.base.callers import raising_line_if_known
from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.base.text import one_line
from fencepost.base.verdicts import Verdict
from fencepost.cli.options import ExploreOptions
from fencepost.cli.sandboxed import call_in_sandbox
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.report import explore
from fencepost.gate.results import Check, Result, Status, Variants
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.runner.loading import loaded_target
from fencepost.gate.runner.variants import WHOLE_REPLAY, best_variant
from fencepost.gate.settings import DATABASE_VARIABLE
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.threads import FIRST_MOMENT
from fencepost.model.explore import InvariantViolated

ERASE_LINE = "\033[K"  # the ANSI sequence that erases from the cursor to the end of the line


@dataclass(frozen=True, kw_only=True)
class _Explored:
    """What the rest of the command must know about the file, which only the sandbox imports."""

    is_valid: bool = True
    uses_threads: bool = False
    has_variants: bool = False


def run(options: ExploreOptions) -> int:
    with changed_environment({DATABASE_VARIABLE: options.database}):
        explored = call_in_sandbox(partial(_print_model, options.file), options.policy, [options.database])
        if not explored.is_valid:
            return Verdict.INVALID.exit_status
        with Runner(options.file, context=RunnerContext(policy=options.policy)) as runner:
            if not explored.uses_threads:
                _suggest_threads(runner)
            if explored.has_variants:
                _print_best_variant(runner)
    return Verdict.VALID.exit_status


def _print_model(file: Path) -> _Explored:
    with loaded_target(file) as target:
        target.require_exact_model()
        try:
            print(*_explore(target), sep="\n")
        except InvariantViolated as error:
            print(one_line(str(error)))
            return _Explored(is_valid=False)
        return _Explored(uses_threads=bool(target.options.threads), has_variants=bool(target.model.variants))


def _explore(target: Target) -> list[str]:
    """Explore the model and describe it. An exception in the user's model is reported as a mistake at its line."""
    try:
        return explore.model_lines(Exploration(target))
    except ConfigError:
        raise
    except Exception as error:
        if line := raising_line_if_known(error):
            raise ConfigError(f"{line}: cannot explore the model: {type(error).__name__}: {error}") from error
        raise


def _suggest_threads(runner: Runner) -> None:
    """Point out the option ``THREADS`` if a handle can be used from a second thread."""
    result = runner.run(Check("threads", FIRST_MOMENT))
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
