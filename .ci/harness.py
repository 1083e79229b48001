"""Runs the parts of the lease queue's harness for ``gate.py``, and returns their failures as data."""

import enum
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from chaos import process
from chaos.runner import DEFAULT_RESULTS, experiments_on, python_command, short_path, why_untestable
from chaos.targets import Client, Target, Worker

STATEFUL_TESTS = "stateful_tests"
REGRESSIONS = "stateful_tests/regressions"

PYTEST_OPTIONS = (
    *("--disable-plugin-autoload", "-p", "xdist", "-p", "timeout", "-p", "hypothesispytest"),
    *("-q", "--tb=short", "--color=no"),
    # End the run at the first test that hangs. The default method, a signal, raises an exception that Hypothesis would
    # catch in order to try the call again. Each later test could hang, too.
    *("--timeout-method=thread", "--max-worker-restart=0"),
)


class Evidence(enum.IntEnum):
    """What a failure can show. The lower the value, the easier it is to see the bug."""

    CALLS = enum.auto()
    ROWS_AND_CALL = enum.auto()
    HISTORY_OF_EXPERIMENT = enum.auto()
    TRACEBACK = enum.auto()


@dataclass(frozen=True)
class Failure:
    """A test or an experiment that has failed."""

    name: str
    problem: str
    """One line."""
    details: list[str]
    evidence: Evidence
    command: str
    """Runs only this one again."""


@dataclass
class Tally:
    """The outcomes of one part of the harness so far."""

    on_progress: Callable[["Tally"], None]
    passed: int = 0
    failures: list[Failure] = field(default_factory=list)

    def add(self, failure: Failure | None) -> None:
        if failure:
            self.failures.append(failure)
        else:
            self.passed += 1
        self.on_progress(self)

    def __str__(self) -> str:
        return f"{self.passed} passed" + (f", {len(self.failures)} failed" if self.failures else "")


@dataclass(frozen=True)
class Harness:
    """The settings of one run. Each part prints its full output, and adds its outcomes to a tally."""

    targets: list[Target]
    seed: int
    strict: bool
    jobs: int
    results: Path

    def untestable_files(self) -> list[Failure]:
        """Return a failure for each file that cannot open a database, and would therefore fail every test."""
        command = python_command("chaos", *self._file_options())
        reasons = filter(None, map(why_untestable, self.targets))
        return [Failure("harness", reason, [], Evidence.TRACEBACK, command) for reason in reasons]

    def run_regressions(self, tally: Tally) -> None:
        """Run all kept tests. Their names are up to the user, and need not say which program they check."""
        if any(file.name != "__init__.py" for file in Path(REGRESSIONS).rglob("*.py")):
            self._run_pytest(tally, REGRESSIONS, jobs=1)

    def run_stateful_tests(self, tally: Tally) -> None:
        self._run_pytest(tally, STATEFUL_TESTS, f"--ignore={REGRESSIONS}", *self._selection(), jobs=self.jobs)

    def run_chaos(self, tally: Tally) -> None:
        for experiment in (each for target in self.targets for each in experiments_on(target, self.seed)):
            try:
                print(f"{experiment.title}: {experiment.run()}")
            except process.Failure as failure:
                problem, *rows = str(failure).splitlines()
                details = ["", *(f"    {event}" for event in failure.history), "", *(f"  {row}" for row in rows)]
                details.append(experiment.keep_database(failure, self.results))
                print(f"{experiment.title}: {problem}", *details, f"reproduce: {experiment.command}", sep="\n")
                name = f"chaos, {experiment.title}"
                tally.add(Failure(name, problem, details, Evidence.HISTORY_OF_EXPERIMENT, experiment.command))
            else:
                tally.add(None)

    def _run_pytest(self, tally: Tally, directory: str, *arguments: str, jobs: int) -> None:
        options = [f"--hypothesis-seed={self.seed}", *self._file_options()]
        if self.results != DEFAULT_RESULTS:
            options.append(f"--results={self.results}")
        listener = _Listener(tally, options)
        # With at least one xdist worker, the code under test cannot end or change this process.
        status = pytest.main([directory, *arguments, *options, *PYTEST_OPTIONS, f"-n{max(1, jobs)}"], [listener])
        if listener.was_interrupted:
            raise KeyboardInterrupt
        if status != pytest.ExitCode.OK and not tally.failures:
            problem = f"pytest exited with status {status:d}"
            tally.add(Failure(directory, problem, [], Evidence.TRACEBACK, listener.command_for(directory)))

    def _file_options(self) -> list[str]:
        return [f"--{each.name}={short_path(each.file)}" for each in self.targets if each != each.shipped()]

    def _selection(self) -> list[str]:
        """Leave out the tests of a program that is not checked, and those for which the engine gives only a warning."""
        selection = [] if self.strict else ["-m", "not should"]
        for name in {Worker.name, Client.name} - {target.name for target in self.targets}:
            selection += ["-k", f"not {name}"]
        return selection


class _Listener:
    """A pytest plugin that adds the outcome of each test to a tally."""

    def __init__(self, tally: Tally, options: list[str]) -> None:
        self._tally = tally
        self._options = options
        self.was_interrupted = False

    def command_for(self, test: str) -> str:
        return python_command("pytest", "-q", "-n0", test, *self._options)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self._add(report, "cannot be imported", str(report.longrepr).splitlines(), Evidence.TRACEBACK)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.passed and report.when == "call":
            self._tally.add(None)
        if not report.failed:
            return
        lines = str(report.longrepr).splitlines()
        properties = dict(report.user_properties)
        if "has_initial_rows" in properties:  # see stateful_tests/conftest.py
            evidence = Evidence.ROWS_AND_CALL if properties["has_initial_rows"] else Evidence.CALLS
            self._add(report, lines[0], lines[1:], evidence)
        elif crash := getattr(report.longrepr, "reprcrash", None):
            problem = crash.message.partition("\n")[0].removeprefix("AssertionError: ")
            self._add(report, problem, ["", *(f"    {line}" for line in lines)], Evidence.TRACEBACK)
        else:
            self._add(report, lines[0], lines[1:], Evidence.TRACEBACK)

    def pytest_handlecrashitem(self, report: pytest.TestReport) -> None:
        report.longrepr = "a call hung or ended its process, so the remaining tests did not run"

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        self.was_interrupted = excinfo.type is KeyboardInterrupt  # pytest and xdist stop a run with subclasses of it

    def _add(
        self, report: pytest.TestReport | pytest.CollectReport, problem: str, details: list[str], evidence: Evidence
    ) -> None:
        test = report.nodeid.removesuffix("::runTest")
        name = test.removeprefix(f"{STATEFUL_TESTS}/")
        self._tally.add(Failure(name, problem, details, evidence, self.command_for(test)))
