"""The programs under test, the options that select other implementations, and the report on a failed comparison."""

import shlex
from collections.abc import Generator, Iterator
from pathlib import Path
from types import ModuleType

import pytest

from chaos.runner import DEFAULT_RESULTS, short_path
from chaos.targets import Client, Worker
from stateful_tests.comparison import Mismatch
from stateful_tests.machine import Unchecked
from stateful_tests.regression_writer import write_regression_test
from stateful_tests.scenarios import Program
from stateful_tests.shrinking import shrink
from stateful_tests.support import MAX_SHRINKING_S, temporary_directory
from stateful_tests.transcript import Transcript

REGRESSIONS = Path(__file__).with_name("regressions")


def pytest_addoption(parser: pytest.Parser) -> None:
    for name in (Worker.name, Client.name):
        parser.addoption(f"--{name}", type=Path, metavar="PATH", help=f"run stateful_tests on this file, not {name}.py")
    parser.addoption("--results", type=Path, metavar="DIR", help=f"for regression tests (default: {DEFAULT_RESULTS})")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show the calls that made a comparison fail instead of a traceback, and write them as a test."""
    report = yield
    if call.excinfo and isinstance(call.excinfo.value, Mismatch):
        transcript = shrink(call.excinfo.value)
        advice = _write_regression_test(transcript, item.config.getoption("results", None) or DEFAULT_RESULTS)
        if not item.config.getoption("fulltrace"):
            report.longrepr = f"{transcript}\n\n{advice}"
    elif call.excinfo and isinstance(call.excinfo.value, Unchecked):
        report.longrepr = str(call.excinfo.value)
    return report


def _write_regression_test(transcript: Transcript, directory: Path) -> str:
    """Return a line that says how to keep the test."""
    try:
        file = write_regression_test(transcript, directory)
    except OSError as error:
        return f"cannot write a regression test: {error}"
    if (REGRESSIONS / file.name).exists():
        return f"already kept as a regression test: {short_path(REGRESSIONS / file.name)}"
    return f"keep as a regression test: {shlex.join(['cp', short_path(file), f'{short_path(REGRESSIONS)}/'])}"


@pytest.fixture(scope="session")
def programs(pytestconfig: pytest.Config) -> dict[str, Program]:
    """Both programs, by name."""
    programs = {}
    for target_type in (Worker, Client):
        file = pytestconfig.getoption(target_type.name, None)
        target = target_type(file) if file else target_type.shipped()
        if not target.file.is_file():
            pytest.fail(f"{target.file} is not a Python file", pytrace=False)
        programs[target.name] = Program(target, target.load())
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


@pytest.fixture(autouse=True)
def _limit_shrinking(monkeypatch: pytest.MonkeyPatch) -> None:
    """Hypothesis has no setting for this. Its manual says to patch the constant."""
    monkeypatch.setattr("hypothesis.internal.conjecture.engine.MAX_SHRINKING_SECONDS", MAX_SHRINKING_S)
