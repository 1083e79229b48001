"""Watches the units of the tests: it forks a checkpoint before each one, and traces its statements."""

import contextlib
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextvars import ContextVar
from posix import getpid  # tests may replace that of `os`
from types import FrameType, FunctionType
from typing import Any

import pytest

from fencepost.base.callers import calling_line
from fencepost.base.patching.builtins import audit_hook
from fencepost.base.patching.imports import ModulePatch
from fencepost.base.private import UnsupportedRelease, patched_on_import
from fencepost.races.values import error_text
from fencepost.storage.sql.summary import summarize
from fencepost.web.adapters.direct import django_views, named
from fencepost.web.adapters.direct.callees import Owner
from fencepost.web.adapters.direct.drivers import DriverCall
from fencepost.web.adapters.direct.rewriting import CallWatch
from fencepost.web.adapters.orms.base import OrmStatement
from fencepost.web.adapters.orms.sqlalchemy_sessions import UnflushedChanges, noticing_set_up
from fencepost.web.data.obstacles import Aborted, Bypassed, InternalFailure, NotExamined, Unsuitable, UnsupportedStack
from fencepost.web.data.recordings import OrmName, without_operation
from fencepost.web.data.results import Results
from fencepost.web.data.units import Ending, Intent, Unit, UnitKind
from fencepost.web.recording.bypasses import CONNECT_EVENTS, Bypasses, writes_of
from fencepost.web.recording.discovery import Discovery
from fencepost.web.recording.handoffs import Handoffs
from fencepost.web.recording.hooks import hooks_for, is_orm_imported
from fencepost.web.recording.keeper import EndedUnit, Keeper, Kept
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.recording.unrecorded import trace_of_function, trace_of_late_write, trace_of_view
from fencepost.web.replay.checkpoint import Checkpoint
from fencepost.web.replay.invariants import Invariants

_EXCLUDED = Unsuitable("is excluded")


class Recorder:
    """Receives the units and the statements from the adapters, and hands each unit to a ``Keeper`` when it ends."""

    def __init__(
        self,
        keeper: Keeper | None = None,
        *,
        functions: Sequence[str] = (),
        follow: Callable[[RequestTrace], contextlib.AbstractContextManager[object]] = contextlib.nullcontext,
    ) -> None:
        """Create a recorder. Each unit runs within the context that ``follow`` returns for its trace."""
        self._follow = follow
        self._keeper = keeper or Keeper()
        self._functions = functions
        self.results = Results()
        self.test = ""
        """The node id of the test that is running."""
        self.test_file = ""
        """The path of the file that contains that test."""
        self.is_between_tests = False
        """Whether no test is running, as when Django's runner seeds the database. Nothing is a unit then."""
        self.is_in_fixture = False
        self.only_traces = False
        """Whether it takes no checkpoints and no snapshots, as in the first pass of a narrowed run."""
        self.invariants: Invariants = {}
        """The invariants that apply to the test that is running."""
        self._pid = getpid()
        self._lock = threading.Lock()
        self._active: dict[RequestTrace, Unit] = {}
        self._own_trace: ContextVar[RequestTrace | None] = ContextVar("own_trace", default=None)
        self._handoffs = Handoffs(self._own_trace.get)
        self._bypasses = Bypasses()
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
            stack.enter_context(audit_hook(self._bypasses.note_connect, CONNECT_EVENTS))
            for module, hook in hooks_for(self.record, self.trace, self._observe, self._current_trace):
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

    def adopt_fork(self) -> None:
        """Go on in a fork of the process that has made this recorder. It ignores what any other fork does."""
        self._pid = getpid()

    def take(self) -> Kept:
        """Return the units that were kept since the last call. The caller must close them."""
        with self._lock:
            self._ordinals.clear()
            return self._keeper.take()

    def trace(self, statement: OrmStatement) -> None:
        if self._unflushed and statement.orm is OrmName.SQLALCHEMY and getpid() == self._pid:
            self._end_unflushed(statement)
        if statement.is_set_up:
            return
        current = self._current_trace()
        with self._reporting_failure(None):
            is_write = getpid() == self._pid and summarize(statement.sql, statement.dialect).may_write
            if is_write and (stray := self._stray_trace(is_within_unit=current is not None)):
                stray.add(statement)
                self._list_as_unexamined(stray)
        if current is None:
            return
        for trace in current.with_outer:
            try:
                trace.add(statement, is_own=trace is current)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                trace.obstacle = InternalFailure.of(error)

    def _observe(self, call: DriverCall) -> None:
        """Take note of a call of a driver if it writes for the application, and the ORM knows nothing of it."""
        if getpid() != self._pid or not self._bypasses.is_bypass(call) or self.is_between_tests:
            return
        current = self._current_trace()
        with self._reporting_failure(None):
            writes = writes_of(call, current.writing_functions if current else None)
            if not writes:
                return
            bypass = Bypassed.at(calling_line())
            if stray := self._stray_trace(is_within_unit=current is not None):
                stray.add_bypass(writes, bypass)
                self._list_as_unexamined(stray)
            for trace in current.with_outer if current else ():
                trace.add_bypass(writes, bypass, is_own=trace is current)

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

    def _list_as_unexamined(self, stray: RequestTrace) -> None:
        """Record the obstacle of a stray write. Otherwise the summary would call all endpoints examined."""
        endpoint = str(stray.ended_as)
        obstacle = stray.obstacle
        assert obstacle is not None
        if not stray.writes:  # it has only saved a session
            return
        if stray.discovered and not stray.is_arrangement:
            self._discovery.note_unit(UnitKind.FUNCTION, stray)
        if self._keeper.endpoints.admits(endpoint):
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
        is_off = self.is_between_tests or getpid() != self._pid
        if is_off or is_set_up or (enclosing is not None and _is_part_of(request, enclosing)):
            yield
            return
        is_new_query = None if request.discovered else self._keeper.is_new_query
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
        trace.wants_snapshot = not self.only_traces
        if not self.only_traces:
            self._prepare(request, trace)
        with self._lock:
            if not request.discovered:
                self.results.requests += 1
            try:
                checkpoint = None if trace.obstacle or self.only_traces else Checkpoint(request, self.invariants)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                trace.obstacle = Aborted(f"cannot be replayed: the test process cannot fork ({error_text(error)})")
            trace.earlier = self._keeper.leaders
            self._active[trace] = request  # only now, since a timeout of the test may interrupt the fork
        return checkpoint

    def _prepare(self, request: Unit, trace: RequestTrace) -> None:
        if request.discovered and not self._keeper.endpoints.admits(request.endpoint):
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
        if not (trace.outer or self.is_in_fixture):
            self._discovery.note_unit(request.kind, trace)
        unit = EndedUnit(
            request=request,
            trace=trace,
            checkpoint=checkpoint,
            test=self.test,
            is_in_fixture=self.is_in_fixture,
            invariants=tuple(self.invariants),
        )
        self._keeper.add(unit, self.results)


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
