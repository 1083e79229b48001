"""Watches the requests of the tests, and keeps a checkpoint of each one that writes until its test has ended."""

import contextlib
import threading
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import replace
from posix import getpid  # tests may replace that of `os`
from types import FrameType, FunctionType
from typing import Any

import pytest

from fencepost.base.patching.imports import ModulePatch
from fencepost.base.private import UnsupportedRelease, patched_on_import
from fencepost.races.values import error_text
from fencepost.web.adapters.direct import django_views, named
from fencepost.web.adapters.direct.callees import Owner
from fencepost.web.adapters.direct.rewriting import CallWatch
from fencepost.web.adapters.orms.base import OrmStatement
from fencepost.web.adapters.orms.sqlalchemy_sessions import UnflushedChanges, noticing_set_up
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined, Unrecorded, Unsuitable, UnsupportedStack
from fencepost.web.data.options import EndpointFilter
from fencepost.web.data.recordings import OrmName, RecordedUnit, without_operation
from fencepost.web.data.results import Results
from fencepost.web.data.units import Ending, Intent, Unit, UnitKind
from fencepost.web.data.writes import Use
from fencepost.web.recording.candidates import Candidate, Follower, features_of
from fencepost.web.recording.discovery import Discovery, is_model_override
from fencepost.web.recording.handoffs import Handoffs
from fencepost.web.recording.hooks import hooks_for, is_orm_imported
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.recording.unrecorded import WRITES_LATE, trace_of_function, trace_of_late_write, trace_of_view
from fencepost.web.replay.checkpoint import Checkpoint
from fencepost.web.replay.invariants import Invariants

MAX_KEPT = 20
"""The most requests with different features that one test keeps. Each checkpoint is a process."""
READERS_PER_QUERY = 3
"""How many requests with the same query may become readers. The first ones may be refused, or find no rows."""
MAX_REFUSALS = 4
"""The most refused requests that one test keeps."""

_EXCLUDED = Unsuitable("is excluded")


class Recorder:
    """Receives the units and the statements from the adapters, and turns the units that write into candidates."""

    def __init__(
        self,
        endpoints: EndpointFilter | None = None,
        *,
        functions: Sequence[str] = (),
        max_alike: int = 2,
        keeps_readers: bool = False,
        follow: Callable[[RequestTrace], contextlib.AbstractContextManager[object]] = contextlib.nullcontext,
    ) -> None:
        """Create a recorder that keeps up to ``max_alike`` requests of one test with the same features.

        Each unit runs within the context that ``follow`` returns for its trace.
        """
        self._follow = follow
        self._endpoints = endpoints or EndpointFilter()
        self._functions = functions
        self._max_alike = max_alike
        self.results = Results()
        self.test = ""
        """The node id of the test that is running."""
        self.test_file = ""
        """The path of the file that contains that test."""
        self.is_between_tests = False
        """Whether no test is running, as when Django's runner seeds the database. Nothing is a unit then."""
        self.is_in_fixture = False
        self.invariants: Invariants = {}
        """The invariants that apply to the test that is running."""
        self._seen: set[Hashable] = set()
        """The features of the earlier tests. A request that has no others is unlikely to be examined."""
        self._writes_of_callers: set[Use] = set()
        """The writes of all units that were not discovered."""
        self._pid = getpid()
        self._lock = threading.Lock()
        self._active: dict[RequestTrace, Unit] = {}
        self._own_trace: ContextVar[RequestTrace | None] = ContextVar("own_trace", default=None)
        self._handoffs = Handoffs(self._own_trace.get)
        self._candidates: list[Candidate] = []
        self._refusals: list[Candidate] = []
        self._keeps_readers = keeps_readers
        self._readers: list[Follower] = []
        self._queries: Counter[Hashable] = Counter()
        self._ordinals: Counter[str] = Counter()
        self._views = django_views.DirectViews(self.record, lambda: self.test_file)
        self._discovery = Discovery(self.record, self._views)
        self._unflushed: list[tuple[Unit, RequestTrace, Checkpoint | None]] = []
        """The calls that have ended, and have left their changes to a later flush."""

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Hook into the libraries and the named functions, whenever they are imported."""
        with contextlib.ExitStack() as stack:
            stack.enter_context(self._handoffs.followed())
            for module, hook in hooks_for(self.record, self.trace, self._current_trace):
                stack.enter_context(self._hooked(module, hook))
            stack.enter_context(self._hooked(django_views.MODULE, self._views.hook))
            for path in self._functions:
                stack.enter_context(named.hook(self.record, path))
            yield

    def _hooked(self, module: str, hook: ModulePatch) -> contextlib.AbstractContextManager[None]:
        """Hook into a module. Its import must succeed in any release, so that the tests keep their results."""
        return patched_on_import(module, hook, lambda error: self.results.failures.append(str(error)))

    @contextlib.contextmanager
    def watching(self, test: pytest.Item) -> Iterator[None]:
        """Record the functions and views that a test calls itself within the context."""
        self.test_file = str(test.path)
        try:
            with CallWatch(test, self._intercept, self._discovery.unwatched):
                yield
        finally:
            self._end_unflushed(None)
            for trace in self._discovery.end_test():
                if result := self.results.endpoints.get(str(trace.ended_as)):
                    result.tested_writes |= trace.writes

    def _intercept(self, callee: Any, owners: Mapping[FunctionType, Owner], caller: FrameType) -> Any:
        if self._active or not is_orm_imported():
            return callee
        return self._discovery.intercept(callee, owners, caller)

    def take_candidates(self) -> list[Candidate]:
        """Return the candidates since the last call. The caller must close them."""
        with self._lock:
            candidates = [each.as_arrangement() if each.trace.is_arrangement else each for each in self._candidates]
            self._candidates = []
            self._ordinals.clear()
            self._seen.update(feature for candidate in candidates for feature in candidate.features)
        return candidates

    def take_refusals(self) -> list[Candidate]:
        """Return the refused requests since the last call. The caller must close them."""
        with self._lock:
            refusals = self._refusals
            self._refusals = []
        return refusals

    def take_readers(self) -> list[Follower]:
        """Return the readers since the last call. The caller must close their checkpoints."""
        with self._lock:
            readers, self._readers = self._readers, []
        return readers

    def trace(self, statement: OrmStatement) -> None:
        if self._unflushed and statement.orm is OrmName.SQLALCHEMY and getpid() == self._pid:
            self._end_unflushed(statement)
        if statement.is_set_up:
            return
        current = self._current_trace()
        if _is_write(statement) and getpid() == self._pid:
            with self._reporting_failure(None):
                if stray := self._stray_trace(is_within_unit=current is not None):
                    self._list_as_unexamined(stray, statement)
        if current is None:
            return
        for trace in current.with_outer:
            try:
                trace.add(statement, is_own=trace is current)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                trace.obstacle = InternalFailure.of(error)

    def _stray_trace(self, *, is_within_unit: bool) -> RequestTrace | None:
        """Return a trace with an obstacle if the caller writes for the application, but no checkpoint covers that."""
        origin = self._handoffs.origin()
        if origin is not None and origin.ended_as is not None and not origin.writes:
            return trace_of_late_write(origin)
        if is_within_unit:
            return None
        if view := self._views.running_view():
            return trace_of_view(view)
        is_in_test = origin is None and not self.is_in_fixture and not self.is_between_tests
        return trace_of_function(self.test_file) if is_in_test else None

    def _list_as_unexamined(self, stray: RequestTrace, statement: OrmStatement) -> None:
        """Record the obstacle of a stray write. Otherwise the summary would call all endpoints examined."""
        endpoint = str(stray.ended_as)
        obstacle = stray.obstacle
        assert obstacle is not None
        stray.add(statement)
        if not stray.writes:  # it has only saved a session
            return
        if stray.discovered and not stray.is_arrangement:
            self._discovery.note_unit(UnitKind.FUNCTION, stray)
        if self._endpoints.admits(endpoint):
            result = self.results.endpoint(endpoint)
            result.discovered = stray.discovered
            result.writing_requests = max(result.writing_requests, 1)  # its statements do not show where a call ends
            result.missed_writes |= stray.writes
            result.add_obstacle(obstacle)

    @contextlib.contextmanager
    def record(self, request: Unit) -> Iterator[None]:
        outer = self._own_trace.get()
        enclosing = self._active.get(outer) if outer else None
        is_set_up = self.is_in_fixture and request.kind is UnitKind.COMMAND  # such as the project's own `migrate`
        is_set_up |= self.is_between_tests
        if getpid() != self._pid or is_set_up or (enclosing is not None and _is_part_of(request, enclosing)):
            yield
            return
        is_new_query = None if request.discovered else self._is_new_query
        trace = RequestTrace(outer if enclosing is not None else None, is_new_query)
        checkpoint = self._begin(request, trace)
        self._own_trace.set(trace)
        unflushed = None
        try:
            with self._follow(trace), contextlib.ExitStack() as stack:
                try:
                    stack.enter_context(noticing_set_up())
                    unflushed = UnflushedChanges()
                except UnsupportedRelease as error:  # the test must not see it
                    trace.obstacle = UnsupportedStack.of(error)
                yield
        except Exception as error:
            if request.kind is UnitKind.FUNCTION and trace.writes:  # it may count a failed attempt, and then refuse
                with contextlib.suppress(Exception):  # the test must see its own exception
                    trace.failure = request.failure(error)
            raise
        finally:
            self._own_trace.set(trace.outer)
            self._end(request, trace, checkpoint, unflushed)

    def _current_trace(self) -> RequestTrace | None:
        """Return the trace of the unit for which the calling thread works.

        A thread that works for a request may lack its context. That is no problem unless requests overlap.
        """
        if getpid() != self._pid:
            return None
        own, active = self._own_trace.get(), list(self._active)
        if own in active:
            return own
        return active[-1] if active and len(active[-1].with_outer) == len(active) else None

    def _begin(self, request: Unit, trace: RequestTrace) -> Checkpoint | None:
        checkpoint = None
        trace.discovered = request.discovered
        trace.may_be_refused = request.kind is UnitKind.REQUEST and request.intent is not Intent.READ
        self._prepare(request, trace)
        with self._lock:
            if not request.discovered:
                self.results.requests += 1
            try:
                checkpoint = None if trace.obstacle else Checkpoint(request, self.invariants)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                trace.obstacle = Aborted(f"cannot be replayed: the test process cannot fork ({error_text(error)})")
            trace.earlier = {each.trace for each in self._candidates if not each.recording.is_discovered}
            self._active[trace] = request  # only now, since a timeout of the test may interrupt the fork
        return checkpoint

    def _prepare(self, request: Unit, trace: RequestTrace) -> None:
        if request.discovered and not self._endpoints.admits(request.endpoint):
            trace.obstacle = _EXCLUDED
            return
        try:
            request.before_checkpoint()
        except UnsupportedRelease as error:
            trace.obstacle = UnsupportedStack.of(error)
        except Exception as error:  # noqa: BLE001 - the test must not see it, and may have passed anything
            trace.obstacle = NotExamined(f"has arguments that cannot be read ({error_text(error)})")

    def _end(
        self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None, unflushed: UnflushedChanges | None
    ) -> None:
        with self._lock, self._reporting_failure(checkpoint):
            del self._active[trace]
            endpoint = trace.ended_as = request.endpoint
            self._ordinals.update({endpoint, without_operation(endpoint)})
            trace.ordinals = (self._ordinals[endpoint], self._ordinals[without_operation(endpoint)])
            if unflushed is not None and not self.is_in_fixture and _may_leave_flush_to_caller(request, trace):
                trace.add_unflushed(unflushed.accesses())
            if not trace.awaits_flush:
                self._conclude(request, trace, checkpoint)
                return
            try:
                if checkpoint is not None:
                    checkpoint.wait_until_detached()
            except NotExamined as obstacle:
                trace.obstacle = obstacle
            self._unflushed.append((request, trace, checkpoint))

    def _end_unflushed(self, statement: OrmStatement | None) -> None:
        """Conclude the calls that await a flush. Only a statement has a connection for their snapshot.

        Without one, the test has ended, and the calls have written nothing.
        """
        with self._lock:
            calls = self._unflushed
            self._unflushed = []
        for request, trace, checkpoint in calls:
            with self._reporting_failure(checkpoint):
                if statement is not None:
                    trace.note_flush(statement)  # without the lock, since an async driver may run other tasks
                with self._lock:
                    self._conclude(request, trace, checkpoint)

    @contextlib.contextmanager
    def _reporting_failure(self, checkpoint: Checkpoint | None) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            if checkpoint is not None:
                checkpoint.close()
            if not isinstance(error, Exception):  # such as a timeout of the test
                raise
            self.results.failures.append(f"a request of {self.test} was not recorded ({error_text(error)})")

    def _conclude(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> None:
        """Keep the checkpoint of a unit that has ended in each role that it can have, or else close it."""
        if not (trace.outer or self.is_in_fixture):
            self._discovery.note_unit(request.kind, trace)
        if self._endpoints.excludes(request.endpoint):
            self.results.excluded_writes |= trace.writes
        elif not request.discovered:
            self._writes_of_callers |= trace.writes
        is_kept = self._keep(request, trace, checkpoint)
        if checkpoint is not None and not request.discovered:
            is_kept |= self._keep_as_follower(request, trace, checkpoint)
            is_kept |= self._keep_as_reader(request, trace, checkpoint)
        if checkpoint is not None:
            is_kept |= self._keep_as_refusal(request, trace, checkpoint)
        if checkpoint is not None and not is_kept:
            checkpoint.close()

    def _keep(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> bool:
        endpoint = request.endpoint
        if not self._endpoints.admits(endpoint):
            if trace.writes or request.is_expected_to_write:
                self.results.excluded.add(endpoint)
            return False
        if request.discovered and not trace.has_own_writes:
            return False
        if not trace.writes and not isinstance(trace.obstacle, InternalFailure):
            if request.is_expected_to_write:
                self.results.endpoint(endpoint).writes_sessions |= trace.writes_sessions
            return False
        result = self.results.endpoint(endpoint)
        result.writing_requests += 1
        result.discovered = request.discovered
        try:
            candidate = self._candidate(request, trace, checkpoint)
            alike = [kept for kept in self._candidates if kept.features == candidate.features]
            if sum(not kept.trace.is_arrangement for kept in alike) == self._max_alike:
                return False
            if len({candidate.features, *(kept.features for kept in self._candidates)}) > MAX_KEPT:
                raise Unrecorded(f"is not among the first {MAX_KEPT} writing requests of its test")
            candidate.checkpoint.wait_until_detached()
        except NotExamined as obstacle:
            result.add_obstacle(obstacle)
            result.missed_writes |= trace.writes
            return False
        recording = replace(candidate.recording, clock=candidate.checkpoint.clock)
        self._candidates.append(replace(candidate, recording=recording))
        return True

    def _keep_as_refusal(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint) -> bool:
        """Keep a request that was refused, also with a page that shows a form again, after it has read some rows."""
        outcome = request.outcome
        if not trace.may_be_refused or outcome is None or outcome.has_failed or trace.snapshot is None:
            return False
        is_refused = outcome.ending is Ending.REFUSED or not trace.writes
        if not is_refused or len(self._refusals) == MAX_REFUSALS or not self._endpoints.admits(request.endpoint):
            return False
        try:
            candidate = self._candidate(request, trace, checkpoint)
            checkpoint.wait_until_detached()
        except NotExamined:
            return False
        recording = replace(candidate.recording, used_tables=trace.used_tables, clock=checkpoint.clock, is_refused=True)
        self._refusals.append(replace(candidate, recording=recording))
        return True

    def _keep_as_follower(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint) -> bool:
        endpoint, outcome = request.endpoint, request.outcome
        earlier = [candidate for candidate in self._candidates if candidate.trace in trace.earlier]
        new = [candidate for candidate in earlier if not candidate.is_repeat]
        leaders = [candidate for candidate in new if candidate.wants_as_follower(endpoint, trace)]
        if not leaders or outcome is None or trace.obstacle or not self._endpoints.admits(endpoint):
            return False
        try:
            checkpoint.wait_until_detached()
        except NotExamined:
            return False
        for leader in leaders:
            recording = replace(
                leader.recording,
                kind=request.kind,
                endpoint=endpoint,
                code=outcome.code,
                used_tables=trace.used_tables,
                redis_keys=trace.redis_keys,
                session=checkpoint.session,
            )
            leader.followers.append(Follower(recording, checkpoint))
        return True

    def _is_new_query(self, query: Hashable) -> bool:
        return self._keeps_readers and len(self._readers) < MAX_KEPT and self._queries[query] < READERS_PER_QUERY

    def _keep_as_reader(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint) -> bool:
        self._queries.update(trace.new_queries)
        if not trace.new_queries or trace.obstacle or trace.orm is None or trace.snapshot is None:
            return False
        outcome = request.outcome
        if outcome is None or outcome.ending is not Ending.ACCEPTED or not self._endpoints.admits(request.endpoint):
            return False
        try:
            checkpoint.wait_until_detached()
        except NotExamined:
            return False
        recording = RecordedUnit(
            kind=request.kind,
            endpoint=request.endpoint,
            test=self.test,
            code=outcome.code,
            orm=trace.orm,
            snapshot=trace.snapshot,
            written_tables=trace.written_tables,
            used_tables=trace.used_tables,
            redis_keys=trace.redis_keys,
            clock=checkpoint.clock,
            session=checkpoint.session,
        )
        self._readers.append(Follower(recording, checkpoint))
        return True

    def _candidate(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> Candidate:
        if trace.obstacle is not None:
            raise trace.obstacle
        if trace.snapshot is None:  # that thread is taking it right now
            raise NotExamined(WRITES_LATE)
        assert trace.orm and checkpoint  # noqa: PT018 - or there would be an obstacle
        outcome = request.outcome or trace.failure
        if outcome is None or (outcome.has_failed and outcome is not trace.failure):
            failure = "fails with a server error" if request.kind is UnitKind.REQUEST else "raises an exception"
            raise Unrecorded(f"{failure} in its test")
        recording = RecordedUnit(
            kind=request.kind,
            endpoint=request.endpoint,
            test=self.test,
            ordinal=trace.ordinals[0],
            ordinal_at_route=trace.ordinals[1],
            intent=request.intent,
            typed_words=request.typed_words,
            url_path=request.url_path,
            delivery=request.delivery,
            code=outcome.code,
            orm=trace.orm,
            snapshot=trace.snapshot,
            written_tables=trace.written_tables,
            redis_keys=trace.redis_keys,
            session=checkpoint.session,
            invariants=tuple(self.invariants),
            writes=frozenset(trace.writes),
            is_discovered=request.discovered is not None,
            is_model_override=request.discovered is not None and is_model_override(request.discovered),
        )
        features = features_of(recording, trace)
        is_repeat = features <= self._seen or any(kept.features == features for kept in self._candidates)
        has_caller = recording.is_discovered and all(
            any(map(use.is_part_of, self._writes_of_callers)) for use in trace.writes
        )
        return Candidate(recording, features, trace, checkpoint, self.is_in_fixture, is_repeat, has_caller)


def _is_part_of(unit: Unit, enclosing: Unit) -> bool:
    """Return whether a unit is no unit by itself, because another one runs it.

    That holds for a request to a mounted application, and for a function, whose caller may have taken a lock. A task is
    also run by its queue, but one call may pass several hooks.
    """
    if enclosing.discovered:
        return False
    if unit.kind is UnitKind.TASK:
        return enclosing.kind is UnitKind.TASK and enclosing.endpoint == unit.endpoint
    return unit.kind is not UnitKind.REQUEST or enclosing.kind is UnitKind.REQUEST


def _may_leave_flush_to_caller(unit: Unit, trace: RequestTrace) -> bool:
    """Return whether the changes that a unit leaves in a session count, as its caller or a dependency commits them."""
    if trace.has_own_writes or trace.outer or unit.outcome is None:
        return False
    return unit.kind.has_caller and unit.outcome.ending is Ending.ACCEPTED and unit.intent is not Intent.READ


def _is_write(statement: OrmStatement) -> bool:
    return statement.sql.lstrip().upper().startswith(("INSERT", "UPDATE", "DELETE"))
