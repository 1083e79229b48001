"""``fencepost.checks``: the checks of a file as tests in the user's own pytest suite."""

import atexit
import os
import sys
import warnings
from collections.abc import Callable
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

import pytest

from fencepost.base.host import changed_environment
from fencepost.base.notices import Notice, Topic
from fencepost.base.text import one_line
from fencepost.findings.paths import relative_path
from fencepost.gate.report import messages
from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.presentation import outcome_text
from fencepost.gate.report.verdict import gaps_in, passes
from fencepost.gate.results import Check, Status, random_seed
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.settings import RunSettings
from fencepost.sandbox.policy import Policy


def make_test(file: Path, seed: int | None, effort: float, policy: Policy) -> Callable[..., None]:
    """Load the file in a runner, and return a test function that is parametrized with its checks."""
    acceptance = Acceptance()
    context = RunnerContext(policy=policy, on_notice=_show_notice)
    with changed_environment({"PYTHONPATH": _import_path_of_tests(file)}):
        runner = Runner(file, acceptance.added_to(RunSettings(), file), context)
    atexit.register(runner.close)  # the checks are needed during collection, when no fixture can own the runner
    chosen_seed = random_seed() if seed is None else seed

    reported_gaps: set[str] = set()

    @pytest.mark.parametrize("check", runner.checks, ids=lambda check: f"{check.technique}-{check.detail}")
    def test(check: Check, pytestconfig: pytest.Config) -> None:
        check = replace(check, seed=chosen_seed, effort=effort)
        outcome = CheckOutcome(
            f"{relative_path(file)}::{check.name}", check, runner.run(check), arguments=policy.arguments
        )
        outcome = acceptance.judge(outcome, file).unless_contradicted()
        _report_to_pytest(outcome, reported_gaps, verbose=pytestconfig.get_verbosity() > 0)

    return test


def _import_path_of_tests(file: Path) -> str:
    """Return what this process searches before the standard library, such as pytest's ``pythonpath``.

    The directory of the check file is left out, since that file may have the name of the library that it imports.
    """
    standard_library = os.path.dirname(os.__file__)
    entries = takewhile(lambda entry: entry != standard_library, map(os.path.abspath, sys.path))
    own_directory = str(file.absolute().parent)
    added = [entry for entry in entries if entry != own_directory and os.path.isdir(entry)]
    return os.pathsep.join(filter(None, [*added, os.environ.get("PYTHONPATH")]))


def _report_to_pytest(outcome: CheckOutcome, reported_gaps: set[str], *, verbose: bool) -> None:
    """Fail or skip the current test, or return if the check passed. A gap fails only the first test that meets it."""
    __tracebackhide__ = True  # pytest then attributes a skip to the test
    result = outcome.result
    if not passes(result.status, strict=False):
        pytest.fail(outcome_text(outcome, verbose=verbose), pytrace=False)
    if result.status is Status.WARNING:
        _warn(outcome_text(outcome, verbose=verbose))
    if gaps := [gap for gap in gaps_in([outcome], is_finished=False) if gap not in reported_gaps]:
        reported_gaps.update(gaps)
        pytest.fail(messages.not_checked(gaps), pytrace=False)
    if outcome.is_accepted:
        pytest.xfail(f"accepted: {result.message}")
    if result.status is Status.SKIPPED and not result.stats.tried_anything:
        pytest.skip(result.message)


def _show_notice(notice: Notice) -> None:
    if notice.topic is Topic.ADVICE:
        _warn(one_line(notice.text))
    elif notice.topic is not Topic.GAP:
        messages.print_notice(notice)


def _warn(text: str) -> None:
    """Add to pytest's summary of warnings, without failing a suite that turns warnings into errors."""
    with warnings.catch_warnings(action="always"):
        warnings.warn(text, stacklevel=1)
