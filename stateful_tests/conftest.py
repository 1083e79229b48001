"""The programs under test, the options of the harness, and the hooks that report a failure."""

from collections.abc import Generator, Iterator
from pathlib import Path
from types import ModuleType

import pytest

from chaos.runner import DEFAULT_RESULTS, why_untestable
from chaos.targets import Client, Worker, selected_targets
from chaos.terminal import escaped
from fencepost.base.notices import first_refusal
from stateful_tests import regressions  # noqa: F401 - for the imports of old kept tests, wherever those are
from stateful_tests.cases.effort import EFFORT
from stateful_tests.execution.call_log import CALL_LOG, describe, shown
from stateful_tests.execution.confinement import SandboxHooks
from stateful_tests.execution.database import Program
from stateful_tests.execution.files import temporary_directory
from stateful_tests.execution.watchdog import WATCHDOG
from stateful_tests.reports.failures import report_on
from stateful_tests.runner.options import add_test_options
from stateful_tests.runner.order import rank_of

SANDBOX = "harness-sandbox"


def pytest_addoption(parser: pytest.Parser) -> None:
    add_test_options(parser.getgroup("stateful_tests").addoption)


def pytest_configure(config: pytest.Config) -> None:
    EFFORT.factor = config.getoption("effort", None) or 1
    config.pluginmanager.register(SandboxHooks(), SANDBOX)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: rank_of(item.nodeid))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Function, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show the calls that have led to a failure, instead of a traceback."""
    report = yield
    if report.failed and call.excinfo and not first_refusal():
        try:
            text = report_on(item, call.excinfo, item.config.getoption("results", None) or DEFAULT_RESULTS)
        except Exception as error:  # noqa: BLE001 - pytest would end with an internal error, and hide the failure
            text = None
            report.sections.append(("cannot write a shorter report", describe(error)))
        if text and not item.config.getoption("fulltrace"):
            report.longrepr = escaped(text)
        if WATCHDOG.problem:
            item.session.shouldfail = "a call hangs, and would do so in many other tests"
    return report


def pytest_assertrepr_compare(op: str, left: object, right: object) -> list[str] | None:
    """Explain a comparison in one line. The properties have the actual value on the left."""
    if op in ("==", "is") and CALL_LOG.lines():
        return [f"got {shown(left)}, expected {shown(right)}"]
    return None


@pytest.fixture(scope="package", autouse=True)
def _sandbox(request: pytest.FixtureRequest) -> Iterator[None]:
    """All tests of this package run in the sandbox, and so does the import of the programs."""
    with request.config.pluginmanager.get_plugin(SANDBOX).sandboxed(request.session):
        yield


@pytest.fixture(autouse=True)
def _watch_calls() -> Iterator[None]:
    CALL_LOG.start_over()
    with WATCHDOG.running():
        yield


@pytest.fixture(scope="package")
def programs(pytestconfig: pytest.Config) -> dict[str, Program]:
    """Both programs, by name."""
    selected = selected_targets(*(pytestconfig.getoption(name, None) for name in (Worker.name, Client.name)))
    for target in selected:
        if not target.file.is_file():
            pytest.fail(f"{target.file} is not a Python file", pytrace=False)
        if reason := why_untestable(target):  # this imports it in a child, which may crash or hang
            pytest.fail(escaped(reason), pytrace=False)
    targets = {target.name: target for target in (Worker.shipped(), Client.shipped(), *selected)}
    return {name: Program.load(target) for name, target in targets.items()}


@pytest.fixture(scope="package")
def worker(programs: dict[str, Program]) -> ModuleType:
    return programs["worker"].module


@pytest.fixture(scope="package")
def client(programs: dict[str, Program]) -> ModuleType:
    return programs["client"].module


@pytest.fixture
def path() -> Iterator[Path]:
    """A name for a database file, which does not exist yet."""
    with temporary_directory() as directory:
        yield Path(directory, "My Data.db")
