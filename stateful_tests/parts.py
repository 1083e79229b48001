"""Runs the parts of the harness for ``python -m stateful_tests``, and passes on the outcome of each test."""

import argparse
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

import pytest

from chaos import process
from chaos.runner import DEFAULT_RESULTS, experiments_on, python_command, report, short_path, why_untestable
from chaos.targets import Client, Target, Worker

STATEFUL_TESTS = "stateful_tests"
REGRESSIONS = "stateful_tests/regressions"
CHAOS_ROUNDS = 2
"""The kills at each hook, at an effort of 1. The state machines and the engine kill there, too."""
HANG_TIMEOUT_S = 300
"""For a whole test. This matters only where ``watchdog.py`` cannot interrupt a call."""

# Reasons to skip the rest of the harness
HANGS = "a call hangs, and would do so in many other tests"
WRONG_MODEL = "the model or its declaration is wrong, and the other checks compare the program with it"

WIDEN_OPTION = {
    "type": int,
    "choices": range(3),  # each step takes about seven times the time and memory
    "default": 0,
    "metavar": "N",
    "help": "add 1 or 2 to the bounds of the model check",
}


def positive_number(text: str) -> float:
    number = float(text)
    if not 0 < number < math.inf:
        raise argparse.ArgumentTypeError(f"expected a positive number, not {text}")
    return number


EFFORT_OPTION = {
    "type": positive_number,
    "default": 1,
    "metavar": "N",
    "help": "multiply the numbers of random sequences, examples and kills by N (default: 1)",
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


@dataclass
class _Deferred:
    """A listener that keeps the outcomes until it is their turn."""

    outcomes: list[Failure | None] = field(default_factory=list)
    summaries: list[str] = field(default_factory=list)

    def add(self, failure: Failure | None) -> None:
        self.outcomes.append(failure)

    def add_summary(self, line: str) -> None:
        self.summaries.append(line)


class Part(NamedTuple):
    """A row of the report."""

    name: str
    run: Callable[[], None]
    is_timed: bool = True


@dataclass(frozen=True, kw_only=True)
class Harness:
    """The settings of one run. Each part prints its full output, and tells the listener its outcomes."""

    targets: list[Target]
    seed: int
    strict: bool
    exit_first: bool
    jobs: int
    results: Path
    widen: int
    effort: float
    listener: Listener

    def untestable_files(self) -> list[Failure]:
        """Return a failure for each file that cannot open a database, and would therefore fail every test."""
        command = python_command("chaos", *self._file_options())
        return [Failure("harness", reason, [], command) for reason in map(why_untestable, self.targets) if reason]

    def parts(self) -> Iterator[Part]:
        """Yield the parts. One bug often fails several, so those whose reports are clearer come first.

        The queue's state machine is one long test. The properties run on the other processors meanwhile, and their
        outcomes wait for their turn.
        """
        properties = _Deferred()
        # The names of kept tests are up to the user, and need not say which program they check, so all of them run.
        if any(file.name != "__init__.py" for file in Path(REGRESSIONS).rglob("*.py")):
            yield Part("regressions", partial(self._run_pytest, REGRESSIONS, jobs=1))
        yield Part("model check", self._run_model_check)
        yield Part("state machines", partial(self._run_machines, properties))
        yield Part("chaos", self._run_chaos)
        yield Part("properties", partial(self._report_properties, properties), is_timed=False)

    def _run_model_check(self) -> None:
        """A search is as long as its bounds make it, so it has no timeout."""
        outcomes = _Deferred()
        self._run_pytest(STATEFUL_TESTS, *self._selection("model_check"), timeout_s=0, later=outcomes)
        self._report_in_order(outcomes)

    def _run_machines(self, properties: _Deferred) -> None:
        timeout_s = math.ceil(HANG_TIMEOUT_S * (1 + max(1, self.effort)))  # Hypothesis may shrink for as long again
        self._run_pytest(STATEFUL_TESTS, *self._selection("not model_check"), timeout_s=timeout_s, later=properties)

    def _report_properties(self, deferred: _Deferred) -> None:
        if not deferred.outcomes:
            command = python_command("pytest", STATEFUL_TESTS)
            self.listener.add(Failure(STATEFUL_TESTS, "no property has run", [], command))
        self._report_in_order(deferred)

    def _report_in_order(self, deferred: _Deferred) -> None:
        """The first failure is shown in full, so it must not depend on which process was faster."""
        for line in deferred.summaries:
            self.listener.add_summary(line)
        for failure in sorted(deferred.outcomes, key=lambda failure: failure.name if failure else ""):
            self.listener.add(failure)
            if failure and self.exit_first:
                return

    def _selection(self, markers: str) -> list[str]:
        """Return the arguments for pytest that select these tests of the programs under test."""
        names = [target.name for target in self.targets]
        left_out = [name for name in (Worker.name, Client.name) if name not in names]
        if not self.strict:  # the engine then gives only a warning for a `should` clause
            left_out += [f"(should and {target.name})" for target in self.targets if not target.is_shipped]
        keywords = " and ".join(f"not {each}" for each in left_out)
        return [f"--ignore={REGRESSIONS}", "-m", markers, "-k", keywords]

    def _run_chaos(self) -> None:
        rounds = math.ceil(CHAOS_ROUNDS * self.effort)
        for experiment in (each for target in self.targets for each in experiments_on(target, self.seed, rounds)):
            try:
                print(f"{experiment.title}: {experiment.run()}")
            except process.Failure as failure:
                problem, *details = report(str(failure), failure.history).split("\n")
                details.append(experiment.keep_database(failure, self.results))
                print(f"{experiment.title}: {problem}", *details, f"reproduce: {experiment.command}", sep="\n")
                self.listener.add(Failure(f"chaos, {experiment.title}", problem, details, experiment.command))
                if self.exit_first:
                    return
            else:
                self.listener.add(None)

    def _run_pytest(
        self,
        directory: str,
        *arguments: str,
        jobs: int | None = None,
        timeout_s: int = HANG_TIMEOUT_S,
        later: Listener | None = None,
    ) -> None:
        """Run some tests. If ``later`` is given, it gets the outcomes of those that are not state machines."""
        options = [f"--hypothesis-seed={self.seed}", *self._file_options()]
        if self.results != DEFAULT_RESULTS:
            options.append(f"--results={self.results}")
        if self.widen:
            options.append(f"--widen={self.widen}")
        if self.effort != 1:
            options.append(f"--effort={self.effort!r}")
        plugin = _Plugin(self.listener, options, later, exit_first=self.exit_first)
        # With at least one xdist worker, the code under test cannot end or change this process.
        limits = [f"-n{max(1, jobs or self.jobs)}", "-o", f"faulthandler_timeout={timeout_s}"]
        if self.exit_first:  # a worker finishes all the tests that it has been given, so give it few at a time
            limits += ["--dist=load", "--maxschedchunk=1"]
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

    def __init__(self, listener: Listener, options: list[str], later: Listener | None, *, exit_first: bool) -> None:
        self._listener = listener
        self._options = options
        self._later = later
        self._exit_first = exit_first
        self.has_failure = False
        self.was_interrupted = False

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._controller = session.config.pluginmanager.get_plugin("dsession")  # of xdist

    def command_for(self, test: str) -> str:
        return python_command("pytest", "-q", "-n0", test, *self._options)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self._add(report, "cannot be imported", str(report.longrepr).splitlines())

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.passed and report.when == "call":
            self._pass_on(report, None)
            if summary := dict(report.user_properties).get("summary"):
                self._listener_for(report).add_summary(summary)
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
        self._pass_on(report, Failure(name, problem, details, self.command_for(report.nodeid), reason_to_stop))

    def _listener_for(self, report: pytest.TestReport | pytest.CollectReport) -> Listener:
        if self._later is not None and isinstance(report, pytest.TestReport) and "machine" not in report.keywords:
            return self._later
        return self._listener

    def _pass_on(self, report: pytest.TestReport | pytest.CollectReport, failure: Failure | None) -> None:
        """Unlike pytest's own -x, this lets no property stop a state machine, so a seed decides what is shown."""
        listener = self._listener_for(report)
        listener.add(failure)
        if failure and self._exit_first and listener is self._listener:
            # Under xdist, its controller decides when to stop, and ignores ``session.shouldstop``.
            self._controller.shouldstop = "stopping after the first failure"
