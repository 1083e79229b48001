"""The programs under test, the options of the harness, and the hooks that report a failure."""

from collections.abc import Generator, Iterator
from pathlib import Path
from types import ModuleType

import pytest

from chaos.runner import DEFAULT_RESULTS
from chaos.targets import Client, Worker
from stateful_tests import regressions  # noqa: F401 - for the imports of old kept tests, wherever those are
from stateful_tests.cases.effort import EFFORT
from stateful_tests.execution.call_log import CALL_LOG, describe, shown
from stateful_tests.execution.database import Program
from stateful_tests.execution.files import temporary_directory
from stateful_tests.execution.sequences import Violation
from stateful_tests.execution.watchdog import WATCHDOG
from stateful_tests.parts import EFFORT_OPTION, HANGS, WIDEN_OPTION, WRONG_MODEL
from stateful_tests.reports.failures import report_on
from stateful_tests.reports.omissions import Undeclared


def pytest_addoption(parser: pytest.Parser) -> None:
    for name in (Worker.name, Client.name):
        parser.addoption(f"--{name}", type=Path, metavar="PATH", help=f"run stateful_tests on this file, not {name}.py")
    parser.addoption("--results", type=Path, metavar="DIR", help=f"for regression tests (default: {DEFAULT_RESULTS})")
    parser.addoption("--widen", **WIDEN_OPTION)
    parser.addoption("--effort", **EFFORT_OPTION)


def pytest_configure(config: pytest.Config) -> None:
    EFFORT.factor = config.getoption("effort", 1)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Start the longest state machine first, so that the other tests run while it does."""

    def length(item: pytest.Item) -> int:
        test = getattr(item, "cls", None)
        return test.sequences * test.steps if hasattr(test, "machine") else 0

    items.sort(key=length, reverse=True)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Function, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show the calls that have led to a failure, instead of a traceback."""
    report = yield
    if report.failed and call.excinfo:
        try:
            text = report_on(item, call.excinfo, item.config.getoption("results", None) or DEFAULT_RESULTS)
        except Exception as error:  # noqa: BLE001 - pytest would end with an internal error, and hide the failure
            text = None
            report.sections.append(("cannot write a shorter report", describe(error)))
        if text and not item.config.getoption("fulltrace"):
            report.longrepr = text
        if WATCHDOG.problem:
            item.session.shouldfail = HANGS
            report.user_properties.append(("reason_to_stop", HANGS))
        elif isinstance(call.excinfo.value, Violation | Undeclared):
            report.user_properties.append(("reason_to_stop", WRONG_MODEL))
    return report


def pytest_assertrepr_compare(op: str, left: object, right: object) -> list[str] | None:
    """Explain a comparison in one line. The properties have the actual value on the left."""
    if op in ("==", "is") and CALL_LOG.lines():
        return [f"got {shown(left)}, expected {shown(right)}"]
    return None


@pytest.fixture(autouse=True)
def _watch_calls() -> Iterator[None]:
    CALL_LOG.start_over()
    with WATCHDOG.running():
        yield


@pytest.fixture(scope="session")
def programs(pytestconfig: pytest.Config) -> dict[str, Program]:
    """Both programs, by name."""
    programs = {}
    for target_type in (Worker, Client):
        file = pytestconfig.getoption(target_type.name, None)
        target = target_type(file) if file else target_type.shipped()
        if not target.file.is_file():
            pytest.fail(f"{target.file} is not a Python file", pytrace=False)
        programs[target.name] = Program.load(target)
    return programs


@pytest.fixture(scope="session")
def worker(programs: dict[str, Program]) -> ModuleType:
    return programs["worker"].module


@pytest.fixture(scope="session")
def client(programs: dict[str, Program]) -> ModuleType:
    return programs["client"].module


@pytest.fixture
def path() -> Iterator[Path]:
    """A name for a database file, which does not exist yet."""
    with temporary_directory() as directory:
        yield Path(directory, "data.db")
