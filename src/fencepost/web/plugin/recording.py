"""The hooks of each process that runs tests. Whatever happens to the service, the tests keep their own results."""

import contextlib
import fcntl
import posix  # tests may replace the functions of `os`
from collections.abc import Callable, Collection, Generator, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.base.text import one_line, shorten
from fencepost.races.values import error_text
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Await, Goal, ResultsOfTest, Sightings
from fencepost.web.data.options import Options
from fencepost.web.data.production_settings import ineffective_settings
from fencepost.web.data.results import Edits, Results
from fencepost.web.recording.candidates import offer_readers, submit_new
from fencepost.web.recording.edits.watch import Watch
from fencepost.web.recording.invariants import invariants_for
from fencepost.web.recording.keeper import Keeper
from fencepost.web.recording.recorder import Recorder
from fencepost.web.regression.originals import own_node_id
from fencepost.web.replay.invariants import Invariants

SILENT_WAIT_S = 60
"""The timeout of one wait for room in the backlog. Any value will do, since the wait is repeated."""
MAX_QUOTE_WIDTH = 200


class RecordingHooks:
    """Records the requests of each test, and submits them to the service when the test has ended."""

    def __init__(
        self, path: str, options: Options, watch: Watch | None, wait_for_room: Callable[[], object] | None = None
    ) -> None:
        """Connect to the service. ``wait_for_room`` may show progress; by default, the hooks wait in silence."""
        self._path = path
        self._options = options
        self._watch = watch
        self._needs_hooks = watch is None or not watch.is_idle
        self._have_tests_begun = False
        self._may_fail: Collection[str] | None = None
        """In a second pass, the tests that have not passed in the first one."""
        self._divergence = ""
        """How the latest attempt at a test has failed, if the test has passed in the first pass."""
        self._pid = posix.getpid()
        self._invariants: dict[Path, Invariants] = {}
        """The invariants that apply, by the file of a test."""
        self._wait_for_room = wait_for_room or self._wait_in_silence
        self._recorder = Recorder(
            Keeper(options.endpoints, keeps_readers=True),
            functions=options.functions,
            follow=watch.following if watch else contextlib.nullcontext,
        )
        self._recorder.is_between_tests = True
        self._resources = contextlib.ExitStack()
        self._service: Channel | None = None
        with contextlib.suppress(OSError):  # the main process reports a service that has died
            self._service = self._resources.enter_context(contextlib.closing(Channel.connect(path)))
            if self._needs_hooks:
                self._resources.enter_context(self._recorder.installed())
        if watch is not None:
            watch.announce_to(self._announce)

    def close(self) -> None:
        self._service = None
        self._resources.close()

    @property
    def is_first_pass(self) -> bool:
        """Whether the requests are only traced, so that a second pass must record those that are affected."""
        return self._recorder.only_traces

    @property
    def may_have_two_passes(self) -> bool:
        if self._watch is None or self._options.has_one_pass:
            return False
        return not (self._watch.is_idle or self._watch.affects_all())

    def begin_first_pass(self) -> None:
        """Only trace the requests. Call this once the later passes are sure to be possible."""
        self._recorder.only_traces = True

    def begin_second_pass(self, may_fail: Collection[str]) -> None:
        """Record the tests in this fork, which was made before the first pass began."""
        self._pid = posix.getpid()
        self._may_fail = may_fail
        self._service = Channel.connect(self._path)
        self._wait_for_room = self._wait_in_silence
        self._recorder.adopt_fork()

    def report_later_failure(self, test: str, text: str) -> None:
        """Say what has gone wrong in a later pass. The verdict quotes that if a request stays unrecorded."""
        edits = Edits(later_failures={test: shorten(one_line(text), MAX_QUOTE_WIDTH)})
        self._tell(ResultsOfTest("", Results(edits=edits)))

    @pytest.hookimpl(optionalhook=True, trylast=True)
    def pytest_xdist_node_collection_finished(self) -> None:
        """Announce what the main process has imported, which runs no test. The workers are about to begin."""
        if self._watch is not None:
            self._announce(self._watch.sightings())

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_make_collect_report(self) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
        report = yield
        if self._may_fail is not None and report.failed:
            error = report.longreprtext.strip().rpartition("\n")[2].removeprefix("E ").strip()
            self.report_later_failure(report.nodeid, f"{report.nodeid} was not collected: {error}")
        return report

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self._recorder.results.has_deselected_tests |= bool(items)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Hand requests over only after their test, and outside of its timeout, since that may have to wait."""
        if not self._have_tests_begun and self._watch is not None and self._watch.affects_all():
            self._recorder.only_traces = False  # a first pass would choose all tests
        self._have_tests_begun = True
        self._divergence = ""
        self._recorder.test = own_node_id(item)
        self._recorder.test_file = str(item.path)
        self._recorder.is_in_fixture = True
        if item.path not in self._invariants:
            self._invariants[item.path] = invariants_for(item)
        self._recorder.invariants = self._invariants[item.path]
        self._recorder.is_between_tests = False
        result = yield
        self._recorder.is_between_tests = True
        if self._divergence:
            self.report_later_failure(self._recorder.test, f"{self._recorder.test} has failed with {self._divergence}")
        if self._service is None or self._divergence:
            self._recorder.take().close()
            self._recorder.results = Results()
            if self._watch is not None:
                self._watch.end_test(item, self._recorder.test, Results())
            return result
        try:
            self._hand_over(item, self._service)
        except Exception as error:  # noqa: BLE001 - the other tests must still run
            self._give_up(f"the requests of {item.nodeid} and later tests were not examined ({error_text(error)})")
        return result

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        self._recorder.is_in_fixture = False
        try:
            with self._recorder.watching(item) if self._needs_hooks else contextlib.nullcontext():
                return (yield)
        finally:
            self._recorder.is_in_fixture = True

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.when == "setup":  # a plugin may try the test again, and only the last attempt counts
            self._divergence = ""
        if self._may_fail is not None and report.failed and one_line(report.nodeid) not in self._may_fail:
            self._divergence = self._divergence or _describe_failure(call, report)
        return report

    def pytest_sessionfinish(self) -> None:
        self._recorder.take().close()  # of a test that was interrupted

    def _hand_over(self, item: pytest.Item, service: Channel) -> None:
        recorder = self._recorder
        unaffected = set()
        if self._watch is not None:
            self._watch.learn(service.ask(self._watch.sightings()))
            unaffected = self._watch.end_test(item, recorder.test, recorder.results)
        with contextlib.closing(recorder.take()) as kept:
            offer_readers(kept.readers, service)
            refusals = [each.as_partner() if each.trace in unaffected else each for each in kept.refusals]
            candidates = [each.as_partner() if each.trace in unaffected else each for each in kept.candidates]
            if self._options.focus is not None:
                is_in_focus = self._options.is_in_focus
                candidates = [each.as_irreplaceable() if is_in_focus([each.recording]) else each for each in candidates]
            with self._taking_turn() if candidates else contextlib.nullcontext():
                submit_new(candidates, refusals, service, has_pool=self._options.max_pairs != 0)
        units = [replace(unit, is_affected=trace not in unaffected) for trace, unit in kept.traced.items()]
        edits = recorder.results.edits
        for unit in units:
            if unit.can_be_replayed and not unit.is_affected:
                edits.unaffected_writes |= unit.writes
        if self._watch is not None:
            edits.units = units
        for orm in {candidate.recording.orm for candidate in candidates}:
            recorder.results.caveats.update(ineffective_settings(self._options.settings, orm))
        if recorder.results != Results():
            recorder.results.attribute_to(recorder.test)
            service.ask(ResultsOfTest(recorder.test, recorder.results, is_rerun=self._may_fail is not None))
            recorder.results = Results()
        if candidates or kept.readers or refusals:
            self._wait_for_room()

    @contextlib.contextmanager
    def _taking_turn(self) -> Iterator[None]:
        """Keep the other workers of pytest-xdist from submitting.

        A worker asks what is known, and then submits. If two did that at once for the same lines, each would take its
        request for the first, and neither would submit its own as another payload.
        """
        lock = posix.open(f"{self._path}.lock", posix.O_RDONLY | posix.O_CREAT, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            posix.close(lock)

    def _wait_in_silence(self) -> None:
        while self._service is not None and not self._service.ask(Await(Goal.ROOM, SILENT_WAIT_S)).may_go_on:
            pass

    def _give_up(self, failure: str) -> None:
        """Stop submitting, and report why."""
        self._service = None
        self._tell(ResultsOfTest("", Results(failures=[failure])))

    def _announce(self, sightings: Sightings) -> None:
        if posix.getpid() == self._pid:  # a replay inherits the watch
            self._tell(sightings)

    def _tell(self, message: object) -> None:
        """Send a message on a new channel, since the usual one may be in the middle of another."""
        with contextlib.suppress(EOFError, OSError), contextlib.closing(Channel.connect(self._path)) as service:
            service.ask(message)


def _describe_failure(call: pytest.CallInfo[None], report: pytest.TestReport) -> str:
    if call.excinfo is None:  # as for a strict `xfail` that passes
        return report.longreprtext or "no message"
    return error_text(call.excinfo.value).removeprefix("Failed: ")
