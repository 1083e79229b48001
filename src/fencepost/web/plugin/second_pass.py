"""Runs some tests of a narrowed run again, in order to record their requests.

A checkpoint must be made before its request, but only the request shows whether an edit affects it. So the *first
pass*, which is the run that the user sees, only traces the statements. If an affected request writes, the *second pass*
records the tests that ``service/reruns.py`` chooses. If one of those behaves differently without its predecessors, a
*third pass* records all tests.

A later pass runs in a fork that was made before the tests, so its memory has nothing that they have left behind. It
imports the tests and sets up their fixtures again, but does not repeat the hooks that begin and end a session.

With pytest-xdist, there is only one pass. A fork of the main process would lack what the tests expect of a worker.

Invariants
----------
- A later pass has no output, and reports no test to any plugin. It changes no result, no report and no coverage.
- Only one pass runs tests at a time.
- A process only traces if it has made the forks. The verdict does not rely on that; see ``service/accounting.py``.
"""

import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Collection, Generator
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from posix import _exit, kill, waitpid  # tests may replace those of `os`
from typing import Any, NoReturn

import pytest

from fencepost.base.heap import instances_of
from fencepost.base.host.orphans import end_with_parent
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.pytest_private import move_temporary_directories, silence_output, tear_down_fixtures
from fencepost.base.text import counted
from fencepost.races.values import error_text
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Collect, ResultsOfTest
from fencepost.web.data.results import Results
from fencepost.web.plugin.configuration import COMMAND
from fencepost.web.plugin.recording import RecordingHooks
from fencepost.web.regression.originals import own_node_id
from fencepost.web.replay.checkpoint import fork_quietly
from fencepost.web.service.reruns import missing_paths, pairs_left_out, tests_to_record, unrecorded_tests

PLUGIN_NAME = "fencepost-second-pass"
REPORTING_PLUGIN = "fencepost-reporting"
TEARDOWN_TIMEOUT_S = 30.0
"""How long an interrupted pass may take to tear down its fixtures."""

_PLUGINS_OF_FIRST_PASS = (PLUGIN_NAME, REPORTING_PLUGIN)
_REPORTING_HOOKS = ("pytest_collectreport", "pytest_runtest_logreport", "pytest_runtest_logfinish")
_COVERAGE_VARIABLES = ("COVERAGE_PROCESS_START", "COVERAGE_PROCESS_CONFIG", "COV_CORE_SOURCE", "COV_CORE_DATAFILE")
"""With these, coverage.py and pytest-cov measure subprocesses."""

RunTests = Callable[[Callable[[str], bool]], None]
"""Runs the tests whose node ids a predicate accepts."""


@dataclass(frozen=True, kw_only=True)
class _Order:
    """What a later pass is to do."""

    tests: Collection[str] | None
    """None for all tests."""
    may_fail: Collection[str]

    def includes(self, test: str) -> bool:
        return self.tests is None or test in self.tests


@dataclass(frozen=True)
class _Fork:
    """A fork that waits for an ``_Order``, and carries it out."""

    pid: int
    channel: Channel

    def run(self, order: _Order) -> str:
        """Return why the pass has ended early, or an empty string."""
        try:
            return str(self.channel.ask(order))
        except EOFError, OSError:
            return "a test has ended the process"

    def close(self) -> None:
        with contextlib.suppress(ProcessLookupError, ChildProcessError):  # a test may have reaped it
            if not self.channel.is_ready(0):
                kill(self.pid, signal.SIGINT)
                self.channel.is_ready(TEARDOWN_TIMEOUT_S)
                kill(self.pid, signal.SIGKILL)
            waitpid(self.pid, 0)
        self.channel.close()


class SecondPass:
    """The later passes of a run, and a pytest plugin of its main process."""

    def __init__(self, config: pytest.Config, path: str, recording: RecordingHooks, max_pairs: int | None) -> None:
        self._recording = recording
        self._config = config
        self._path = path
        self._max_pairs = max_pairs
        self._forks: list[_Fork] = []

    def close(self) -> None:
        while self._forks:
            self._forks.pop().close()

    def prepare(self, run_tests: RunTests) -> None:
        """Make the forks for both later passes, and begin the first one. No test may have run yet."""
        with contextlib.suppress(OSError):  # the recorder then reports that the process cannot fork
            self._forks.append(self._fork(run_tests))
            self._forks.append(self._fork(run_tests))
            self._recording.begin_first_pass()

    def run(self, may_fail: Collection[str], announce: Callable[[str], None]) -> None:
        """Record what the first pass has found to be affected. ``may_fail`` are the tests that have not passed."""
        with contextlib.closing(self), contextlib.closing(Channel.connect(self._path)) as service:
            if not self._recording.is_first_pass:
                return
            edits = service.ask(Collect()).edits
            units = edits.units
            wanted = edits.affected_writers
            tests = tests_to_record(units, self._max_pairs)
            for later, selection in zip(self._forks, [None] if edits.reasons_for_all else [tests, None], strict=False):
                if not missing_paths(wanted, units) and tests.isdisjoint(unrecorded_tests(units)):
                    break
                announce(f"running {counted(len(tests), 'test') if selection else 'all tests'} again, to record them")
                if failure := later.run(_Order(tests=selection, may_fail=may_fail)):
                    self._recording.report_later_failure("", failure)
                units = service.ask(Collect()).edits.units

            gaps = Results()
            gaps.pairs.left_out = pairs_left_out(units)
            service.ask(ResultsOfTest("", gaps))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection(self, session: pytest.Session) -> Generator[None, object, object]:
        """Fork before the tests are imported, since a test's module may reset its database."""
        has_workers = self._config.pluginmanager.has_plugin("dsession")  # of pytest-xdist
        if not has_workers and COMMAND not in self._config.stash:  # Django's runner has its own loop
            self.prepare(lambda includes: _run_items(session, includes))
        return (yield)

    def _fork(self, run_tests: RunTests) -> _Fork:
        ours, theirs = Channel.pair()
        sys.stdout.flush()
        sys.stderr.flush()
        # An exception from a signal handler would let the fork return into the session.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
        try:
            pid = fork_quietly()
            if pid == 0:
                self._be_fork(theirs, run_tests)
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return _Fork(pid, ours)

    def _be_fork(self, channel: Channel, run_tests: RunTests) -> NoReturn:
        try:
            os.setsid()  # it must get Ctrl-C only once, from `close`, or the second would interrupt its teardown
            end_with_parent(signal.SIGINT)
            signal.signal(signal.SIGINT, signal.default_int_handler)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
            order = channel.receive()
            try:
                self._carry_out(order, run_tests)
            except Exception as error:  # noqa: BLE001 - it comes from the hooks of any plugin
                channel.send(f"the pass has ended with {error_text(error)}")
            else:
                channel.send("")
        finally:
            _exit(0)  # the end of the session would write its reports

    def _carry_out(self, order: _Order, run_tests: RunTests) -> None:
        manager = self._config.pluginmanager
        for name in filter(manager.has_plugin, _PLUGINS_OF_FIRST_PASS):
            manager.unregister(name=name)
        silence_output(self._config)
        _silence_reports(self._config)
        _silence_log_file(self._config)
        _stop_coverage()
        # pytest empties the directory of `--basetemp` at its first use.
        move_temporary_directories(self._config, Path(tempfile.mkdtemp(dir=Path(self._path).parent)))
        _forget_connections()
        self._recording.begin_second_pass(order.may_fail)
        run_tests(order.includes)


def _silence_reports(config: pytest.Config) -> None:
    """Keep the plugins that are registered by now from hearing of any test."""
    manager = config.pluginmanager
    for name in _REPORTING_HOOKS:
        patch_permanently(config.hook, name, manager.subset_hook_caller(name, remove_plugins=manager.get_plugins()))


def _run_items(session: pytest.Session, includes: Callable[[str], bool]) -> None:
    """Do what pytest's loop does. That itself is wrapped by plugins that write reports, such as pytest-cov."""
    session.config.hook.pytest_collection(session=session)
    _silence_reports(session.config)  # the collection has loaded further `conftest.py` files
    items = [item for item in session.items if includes(own_node_id(item))]
    try:
        for item, following in pairwise([*items, None]):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
    finally:
        tear_down_fixtures(session)


def _silence_log_file(config: pytest.Config) -> None:
    handler = getattr(config.pluginmanager.get_plugin("logging-plugin"), "log_file_handler", None)
    if handler is not None:
        handler.addFilter(lambda _: False)


def _stop_coverage() -> None:
    """Keep coverage.py from measuring. It writes at each switch of the context, and a new process first erases."""
    for name in _COVERAGE_VARIABLES:
        os.environ.pop(name, None)
    coverage: Any = getattr(sys.modules.get("coverage"), "Coverage", None)
    if not hasattr(coverage, "current"):  # the project may have a module of that name
        return
    while (measurement := coverage.current()) is not None:
        measurement.stop()
    for name in ("start", "switch_context", "save", "erase"):  # a plugin such as pytest-cov goes on calling these
        patch_permanently(coverage, name, lambda *_, **__: None)


def _forget_connections() -> None:
    """Leave the pooled connections to a server alone, which the first pass has used since the fork."""
    if (sqlalchemy := sys.modules.get("sqlalchemy")) is not None:
        for engine in instances_of(sqlalchemy.engine.Engine):
            if engine.dialect.name != "sqlite":
                engine.dispose(close=False)
