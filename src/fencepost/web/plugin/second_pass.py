"""Runs some tests of a narrowed run again, in order to record their requests.

A checkpoint must be made before its request, but only the request shows whether an edit affects it. So the *first
pass*, which is the run that the user sees, only traces the statements. If an affected request writes, the *second pass*
records the tests that ``service/reruns.py`` chooses. If one of those behaves differently without its predecessors, a
*third pass* records all tests.

A later pass runs in a fork that was made before the tests, so its memory has nothing that they have left behind. It
imports the tests and sets up their fixtures again, but does not repeat the hooks that begin and end a session.

Invariants
----------
- A later pass has no output, and reports no test to any plugin. It changes no result, no report and no coverage.
- Only one pass runs tests at a time.
- Each affected request that writes is recorded, or its endpoint has an obstacle that fails the run.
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
from typing import NoReturn

import pytest

from fencepost.base.heap import instances_of
from fencepost.base.host.orphans import end_with_parent
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.pytest_private import move_temporary_directories, silence_output, tear_down_fixtures
from fencepost.base.text import counted
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Collect, ResultsOfTest
from fencepost.web.data.obstacles import Unrepeatable
from fencepost.web.data.results import Results
from fencepost.web.plugin.configuration import COMMAND
from fencepost.web.plugin.recording import RecordingHooks
from fencepost.web.regression.originals import own_node_id
from fencepost.web.replay.checkpoint import fork_quietly
from fencepost.web.service.reruns import missing_paths, pairs_left_out, tests_to_record, unrecorded_tests, unrepeated

PLUGIN_NAME = "fencepost-second-pass"
REPORTING_PLUGIN = "fencepost-reporting"
TEARDOWN_TIMEOUT_S = 30.0
"""How long an interrupted pass may take to tear down its fixtures."""
UNREPEATABLE = "has a test that fails when it runs a second time, or does not repeat its request"

_PLUGINS_OF_FIRST_PASS = (PLUGIN_NAME, REPORTING_PLUGIN, "dsession")  # the last is that of pytest-xdist
_REPORTING_HOOKS = ("pytest_runtest_logreport", "pytest_runtest_logfinish")

RunTests = Callable[[Callable[[str], bool]], None]
"""Runs the tests whose node ids a predicate accepts."""


@dataclass(frozen=True, kw_only=True)
class _Order:
    """What a later pass is to do."""

    tests: Collection[str] | None
    """None for all tests."""
    may_fail: Collection[str]
    reason_for_all: str

    def includes(self, test: str) -> bool:
        return self.tests is None or test in self.tests


@dataclass(frozen=True)
class _Fork:
    """A fork that waits for an ``_Order``, and carries it out."""

    pid: int
    channel: Channel

    def run(self, order: _Order) -> None:
        with contextlib.suppress(EOFError, OSError):  # a test has ended its process, so the rest is not recorded
            self.channel.ask(order)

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
        self.recording = recording
        self._config = config
        self._path = path
        self._max_pairs = max_pairs
        self._forks: list[_Fork] = []

    def close(self) -> None:
        while self._forks:
            self._forks.pop().close()

    def prepare(self, run_tests: RunTests) -> None:
        """Make the forks for both later passes. No test may have run yet."""
        try:
            self._forks.append(self._fork(run_tests))
            self._forks.append(self._fork(run_tests))
        except OSError:
            self.recording.record_at_once()  # which reports that the process cannot fork

    def run(self, may_fail: Collection[str], announce: Callable[[str], None]) -> None:
        """Record what the first pass has found to be affected. ``may_fail`` are the tests that have not passed."""
        with contextlib.closing(self), contextlib.closing(Channel.connect(self._path)) as service:
            edits = service.ask(Collect()).edits
            units = edits.units
            reason = min(edits.reasons_for_all, default="")
            wanted = [each for each in units if each.writes and (each.is_affected or reason)]
            tests = tests_to_record(units, self._max_pairs)
            for later, selection in zip(self._forks, [None] if reason else [tests, None], strict=False):
                if not missing_paths(wanted, units) and tests.isdisjoint(unrecorded_tests(units)):
                    break
                announce(f"running {counted(len(tests), 'test') if selection else 'all tests'} again, to record them")
                later.run(_Order(tests=selection, may_fail=may_fail, reason_for_all=reason))
                units = service.ask(Collect()).edits.units

            gaps = Results()
            gaps.pairs.left_out = pairs_left_out(units)
            for unit in unrepeated(wanted, units):
                gaps.endpoint(unit.endpoint).add_obstacle(Unrepeatable(UNREPEATABLE))
            service.ask(ResultsOfTest("", gaps))

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection(self, session: pytest.Session) -> Generator[None, object, object]:
        """Fork before the tests are imported, since a test's module may reset its database."""
        if COMMAND not in self._config.stash:  # Django's runner has its own loop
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
            self._carry_out(channel.receive(), run_tests)
            channel.send(None)
        finally:
            _exit(0)  # the end of the session would write its reports

    def _carry_out(self, order: _Order, run_tests: RunTests) -> None:
        manager = self._config.pluginmanager
        for name in filter(manager.has_plugin, _PLUGINS_OF_FIRST_PASS):
            manager.unregister(name=name)
        silence_output(self._config)
        # pytest empties the directory of `--basetemp` at its first use.
        move_temporary_directories(self._config, Path(tempfile.mkdtemp(dir=Path(self._path).parent)))
        _forget_connections()
        self.recording.begin_second_pass(order.may_fail, order.reason_for_all)
        run_tests(order.includes)


def silence_reports(config: pytest.Config) -> None:
    """Keep the plugins that are registered by now from hearing of any test."""
    manager = config.pluginmanager
    for name in _REPORTING_HOOKS:
        patch_permanently(config.hook, name, manager.subset_hook_caller(name, remove_plugins=manager.get_plugins()))


def _run_items(session: pytest.Session, includes: Callable[[str], bool]) -> None:
    """Do what pytest's loop does. That itself is wrapped by plugins that write reports, such as pytest-cov."""
    session.config.hook.pytest_collection(session=session)
    silence_reports(session.config)
    items = [item for item in session.items if includes(own_node_id(item))]
    try:
        for item, following in pairwise([*items, None]):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
    finally:
        tear_down_fixtures(session)


def _forget_connections() -> None:
    """Leave the pooled connections to a server alone, which the first pass has used since the fork."""
    if (sqlalchemy := sys.modules.get("sqlalchemy")) is not None:
        for engine in instances_of(sqlalchemy.engine.Engine):
            if engine.dialect.name != "sqlite":
                engine.dispose(close=False)
