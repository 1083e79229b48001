"""Runs the parts of the harness for ``python -m stateful_tests``, and passes on each outcome as it comes."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import pytest

from chaos import process
from chaos.runner import DEFAULT_RESULTS, experiments_on, python_command, short_path, why_untestable
from chaos.targets import Client, Target, Worker

STATEFUL_TESTS = "stateful_tests"
REGRESSIONS = "stateful_tests/regressions"
HANG_TIMEOUT_S = 300
"""For a whole test. This matters only where ``watchdog.py`` cannot interrupt a call."""

# Reasons to skip the rest of the harness
HANGS = "a call hangs, and would do so in many other tests"
WRONG_MODEL = "the model is wrong, and the other checks compare the program with it"

WIDEN_OPTION = {
    "type": int,
    "choices": range(3),  # each step takes about seven times the time and memory
    "default": 0,
    "metavar": "N",
    "help": "add 1 or 2 to the bounds of the model check",
}

PYTEST_OPTIONS = (
    *("--disable-plugin-autoload", "-p", "xdist", "-p", "hypothesispytest"),
    *("-q", "--tb=short", "--color=no"),
    *("-o", "faulthandler_exit_on_timeout=true"),
    "--max-worker-restart=0",
)


@dataclass(frozen=True)
class Failure:
    """A test or an experiment that has failed."""

    name: str
    problem: str
    """One line."""
    details: list[str]
    command: str
    """Runs only this one again."""
    reason_to_stop: str | None = None


class Listener(Protocol):
    def add(self, failure: Failure | None) -> None:
        """Take note of a test or an experiment that has ended."""

    def add_summary(self, line: str) -> None:
        """Take note of how much a test has covered."""


@dataclass(frozen=True)
class Harness:
    """The settings of one run. Each part prints its full output, and tells the listener its outcomes."""

    targets: list[Target]
    seed: int
    strict: bool
    exit_first: bool
    jobs: int
    results: Path
    widen: int
    listener: Listener

    def untestable_files(self) -> list[Failure]:
        """Return a failure for each file that cannot open a database, and would therefore fail every test."""
        command = python_command("chaos", *self._file_options())
        return [Failure("harness", reason, [], command) for reason in map(why_untestable, self.targets) if reason]

    def parts(self) -> Iterator[tuple[str, Callable[[], None]]]:
        """Yield the parts by name. One bug often fails several, so those whose reports are clearer come first."""
        yield "regressions", self._run_regressions
        # A search is as long as its bounds make it, so it has no timeout.
        yield "model check", lambda: self._run_stateful_tests("model_check", timeout_s=0)
        yield "state machines", lambda: self._run_stateful_tests("machine")
        yield "chaos", self._run_chaos
        # Without --strict, the engine gives only a warning for a `should` clause.
        others = "not model_check and not machine" + ("" if self.strict else " and not should")
        yield "properties", lambda: self._run_stateful_tests(others)

    def _run_regressions(self) -> None:
        """Run all kept tests. Their names are up to the user, and need not say which program they check."""
        if any(file.name != "__init__.py" for file in Path(REGRESSIONS).rglob("*.py")):
            self._run_pytest(REGRESSIONS, jobs=1, timeout_s=HANG_TIMEOUT_S)

    def _run_stateful_tests(self, markers: str, timeout_s: int = HANG_TIMEOUT_S) -> None:
        selection = [f"--ignore={REGRESSIONS}", "-m", markers]
        for name in {Worker.name, Client.name} - {target.name for target in self.targets}:
            selection += ["-k", f"not {name}"]
        self._run_pytest(STATEFUL_TESTS, *selection, jobs=self.jobs, timeout_s=timeout_s)

    def _run_chaos(self) -> None:
        for experiment in (each for target in self.targets for each in experiments_on(target, self.seed)):
            try:
                print(f"{experiment.title}: {experiment.run()}")
            except process.Failure as failure:
                problem, *rows = str(failure).splitlines()
                details = ["", *(f"    {event}" for event in failure.history), "", *(f"  {row}" for row in rows)]
                details.append(experiment.keep_database(failure, self.results))
                print(f"{experiment.title}: {problem}", *details, f"reproduce: {experiment.command}", sep="\n")
                self.listener.add(Failure(f"chaos, {experiment.title}", problem, details, experiment.command))
                if self.exit_first:
                    return
            else:
                self.listener.add(None)

    def _run_pytest(self, directory: str, *arguments: str, jobs: int, timeout_s: int) -> None:
        options = [f"--hypothesis-seed={self.seed}", *self._file_options()]
        if self.results != DEFAULT_RESULTS:
            options.append(f"--results={self.results}")
        if self.widen:
            options.append(f"--widen={self.widen}")
        plugin = _Plugin(self.listener, options)
        # With at least one xdist worker, the code under test cannot end or change this process.
        limits = [f"-n{max(1, jobs)}", "-o", f"faulthandler_timeout={timeout_s}"]
        if self.exit_first:  # a worker finishes all the tests that it has been given, so give it few at a time
            limits += ["-x", "--dist=load", "--maxschedchunk=1"]
        status = pytest.main([directory, *arguments, *options, *PYTEST_OPTIONS, *limits], [plugin])
        if plugin.was_interrupted:
            raise KeyboardInterrupt
        if status != pytest.ExitCode.OK and not plugin.has_failure:
            problem = f"pytest exited with status {status:d}"
            self.listener.add(Failure(directory, problem, [], plugin.command_for(directory)))

    def _file_options(self) -> list[str]:
        return [f"--{each.name}={short_path(each.file)}" for each in self.targets if each != each.shipped()]


class _Plugin:
    """A pytest plugin that tells the listener the outcome of each test."""

    def __init__(self, listener: Listener, options: list[str]) -> None:
        self._listener = listener
        self._options = options
        self.has_failure = False
        self.was_interrupted = False

    def command_for(self, test: str) -> str:
        return python_command("pytest", "-q", "-n0", test, *self._options)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self._add(report, "cannot be imported", str(report.longrepr).splitlines())

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.passed and report.when == "call":
            self._listener.add(None)
            if summary := dict(report.user_properties).get("summary"):
                self._listener.add_summary(summary)
        if not report.failed:
            return
        lines = str(report.longrepr).split("\n")
        if crash := getattr(report.longrepr, "reprcrash", None):
            problem = crash.message.partition("\n")[0].removeprefix("AssertionError: ")
            self._add(report, problem, ["", *(f"    {line}" for line in lines)])
        else:  # reports.py has written the report
            self._add(report, lines[0], lines[1:])

    def pytest_handlecrashitem(self, report: pytest.TestReport) -> None:
        report.longrepr = "a call hung or ended its process, so the remaining tests did not run"

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        self.was_interrupted = excinfo.type is KeyboardInterrupt  # pytest and xdist stop a run with subclasses of it

    def _add(self, report: pytest.TestReport | pytest.CollectReport, problem: str, details: list[str]) -> None:
        self.has_failure = True
        name = report.nodeid.removeprefix(f"{STATEFUL_TESTS}/")
        reason_to_stop = dict(getattr(report, "user_properties", ())).get("reason_to_stop")
        self._listener.add(Failure(name, problem, details, self.command_for(report.nodeid), reason_to_stop))
