"""Writes the report on a failed test: a sentence, the calls, and what was expected."""

import shlex
from itertools import takewhile
from pathlib import Path

import pytest

from chaos.runner import report, short_path
from stateful_tests.execution.call_log import CALL_LOG, describe
from stateful_tests.execution.sequences import Counterexample
from stateful_tests.execution.watchdog import WATCHDOG, Hang
from stateful_tests.reports.omissions import Unchecked
from stateful_tests.reports.regression_writer import write_regression_test

MAX_CALLS = 10  # of a property, which may have made hundreds
REGRESSIONS = Path(__file__).parents[1] / "regressions"


def report_on(item: pytest.Function, raised: pytest.ExceptionInfo[BaseException], results: Path) -> str | None:
    """Return the report, or None if the test has not called a program, so that a traceback says more."""
    error = raised.value
    if isinstance(error, Hang) and isinstance(error.__cause__, Counterexample):
        error = error.__cause__
    if isinstance(error, Counterexample):
        return f"{error}\n\n{how_to_keep(error, results)}"
    if isinstance(error, Unchecked):
        return str(error)
    return _report_on_property(item, raised) if CALL_LOG.lines() else None


def how_to_keep(failure: Counterexample, directory: Path) -> str:
    try:
        file = write_regression_test(failure, directory)
    except Exception as error:  # noqa: BLE001 - whatever goes wrong here must not hide the failure
        return f"cannot write a regression test: {describe(error)}"
    if (REGRESSIONS / file.name).exists():
        return f"already kept as a regression test: {short_path(REGRESSIONS / file.name)}"
    return f"keep as a regression test: {shlex.join(['cp', short_path(file), f'{short_path(REGRESSIONS)}/'])}"


def _report_on_property(item: pytest.Function, raised: pytest.ExceptionInfo[BaseException]) -> str:
    """The name of a property is a sentence, which says what was expected."""
    expectation = item.originalname.removeprefix("test_").replace("_", " ")
    problem, *details = (WATCHDOG.problem or describe(raised.value)).splitlines()
    if problem.startswith(("assert ", "DID NOT RAISE")):  # pytest's words, where the test has none of its own
        details = [problem.removeprefix("assert ")]
        problem = f"it is not true that {expectation}"
    else:
        own_details = takewhile(lambda line: not line.lstrip().startswith("assert "), details)
        details = [*own_details, f"expected: {expectation}"]
    in_test = [entry for entry in raised.traceback if entry.path == item.path]
    where = [f"checked at {short_path(item.path)}:{entry.lineno + 1}" for entry in in_test[-1:]]
    calls = CALL_LOG.lines()
    if len(calls) > MAX_CALLS:
        calls = ["...", *calls[-MAX_CALLS:]]
    return report("\n".join([problem, *details, *where]), calls) + "\n"
