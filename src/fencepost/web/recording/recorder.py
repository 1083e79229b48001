"""Watches the requests of the tests, and keeps a checkpoint of each one that writes until its test has ended."""

import contextlib
import threading
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from contextvars import ContextVar
from dataclasses import replace
from pathlib import Path
from posix import getpid  # tests may replace that of `os`
from types import FrameType, ModuleType
from typing import Any

import pytest

from fencepost.base.declarations import is_invariant
from fencepost.base.private import UnsupportedRelease, patched_on_import
from fencepost.program.imports import ModulePatch
from fencepost.races.values import error_text
from fencepost.web.adapters.direct import django_views, named
from fencepost.web.adapters.direct.rewriting import CallWatch
from fencepost.web.adapters.orms.base import OrmStatement
from fencepost.web.adapters.orms.sqlalchemy_sessions import noticing_set_up
from fencepost.web.data.obstacles import Aborted, InternalFailure, NotExamined, Unsuitable, UnsupportedStack
from fencepost.web.data.options import EndpointFilter
from fencepost.web.data.recordings import RecordedUnit, without_operation
from fencepost.web.data.results import Results
from fencepost.web.data.units import Ending, Intent, Unit, UnitKind
from fencepost.web.recording.candidates import Candidate, Follower
from fencepost.web.recording.discovery import NO_CHECKPOINT, Discovery, arranges
from fencepost.web.recording.handoffs import Handoffs
from fencepost.web.recording.hooks import hooks_for, is_orm_imported
from fencepost.web.recording.traces import RequestTrace
from fencepost.web.replay.checkpoint import Checkpoint
from fencepost.web.replay.invariants import Invariants

MAX_KEPT = 20
"""The most requests with different features that one test keeps. Each checkpoint is a process."""
READERS_PER_QUERY = 3
"""How many requests with the same query may become readers. The first ones may be refused, or find no rows."""

_WRITES_LATE = "only writes in another thread, after it has ended; let its test run that work at once"
_UNWATCHED = (
    "some tests differ from their source, as under typeguard, so the functions that they call were not examined"
)


class Recorder:
    """Receives the units and the statements from the adapters, and turns the units that write into candidates."""

    def __init__(
        self,
        endpoints: EndpointFilter | None = None,
        *,
        functions: Sequence[str] = (),
        max_alike: int = 2,
        keeps_readers: bool = False,
    ) -> None:
        """Create a recorder that keeps up to ``max_alike`` requests of one test with the same features."""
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
        self._pid = getpid()
        self._lock = threading.Lock()
        self._active: dict[RequestTrace, Unit] = {}
        self._own_trace: ContextVar[RequestTrace | None] = ContextVar("own_trace", default=None)
        self._handoffs = Handoffs(self._own_trace.get)
        self._candidates: list[Candidate] = []
        self._keeps_readers = keeps_readers
        self._readers: list[Follower] = []
        self._queries: Counter[Hashable] = Counter()
        self._ordinals: Counter[str] = Counter()
        self._views = django_views.DirectViews(self.record, lambda: self.test_file)
        self._discovery = Discovery(self.record, self._views, self._endpoints)
        self._functions_called: list[RequestTrace] = []
        """The writing calls of discovered functions in this test, which may yet turn out to arrange it."""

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
        with CallWatch(test, self._intercept) as watch:
            if not watch.sees_test:
                self.results.caveats.add(_UNWATCHED)
            yield

    def _intercept(self, callee: Any, caller: FrameType) -> Any:
        if self._active or not is_orm_imported():
            return callee
        return self._discovery.intercept(callee, caller, self.test_file)

    def take_candidates(self) -> list[Candidate]:
        """Return the candidates since the last call. The caller must close them."""
        with self._lock:
            candidates, self._candidates = self._candidates, []
            self._ordinals.clear()
            self._functions_called.clear()
            self._discovery.end_test()
            self._seen.update(feature for candidate in candidates for feature in candidate.features)
        return candidates

    def take_readers(self) -> list[Follower]:
        """Return the readers since the last call. The caller must close their checkpoints."""
        with self._lock:
            readers, self._readers = self._readers, []
        return readers

    def trace(self, statement: OrmStatement) -> None:
        self._notice_late_write(statement)
        current = self._current_trace()
        if current is None:
            self._notice_unrecorded_view(statement)
            return
        for trace in current.with_outer:
            try:
                trace.add(statement, is_own=trace is current)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                trace.obstacle = InternalFailure.of(error)

    def _notice_late_write(self, statement: OrmStatement) -> None:
        """Record an obstacle if a thread writes for a unit that has ended.

        A unit that has not written by its end has lost its checkpoint, but must not count as one that only reads.
        """
        origin = self._handoffs.origin()
        if origin is None or origin.ended_as is None or origin.writes or getpid() != self._pid:
            return
        if _is_write(statement) and self._endpoints.admits(origin.ended_as):
            result = self.results.endpoint(origin.ended_as)
            result.discovered = origin.discovered
            result.writing_requests = max(result.writing_requests, 1)
            result.add_obstacle(NotExamined(_WRITES_LATE))

    def _notice_unrecorded_view(self, statement: OrmStatement) -> None:
        """Record an obstacle if a view writes that no adapter has seen.

        Without this, the summary would count only the other endpoints, and call them all examined.
        """
        endpoint = self._views.running_view() if _is_write(statement) and getpid() == self._pid else None
        if endpoint is not None and self._endpoints.admits(endpoint):
            result = self.results.endpoint(endpoint)
            result.writing_requests = max(result.writing_requests, 1)  # its statements do not show where a call ends
            result.add_obstacle(django_views.UNRECORDED)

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
        try:
            with contextlib.ExitStack() as stack:
                try:
                    stack.enter_context(noticing_set_up())
                except UnsupportedRelease as error:  # the test must not see it
                    trace.obstacle = UnsupportedStack.of(error)
                yield
        finally:
            self._own_trace.set(trace.outer)
            self._end(request, trace, checkpoint)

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
        if request.discovered and not self._discovery.wants_checkpoint(request):
            trace.obstacle = NO_CHECKPOINT
            return
        try:
            request.before_checkpoint()
        except UnsupportedRelease as error:
            trace.obstacle = UnsupportedStack.of(error)
        except Exception as error:  # noqa: BLE001 - the test must not see it, and may have passed anything
            trace.obstacle = NotExamined(f"has arguments that cannot be read ({error_text(error)})")

    def _end(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> None:
        is_kept = False
        with self._lock:
            del self._active[trace]
            try:
                trace.ended_as = request.endpoint
                self._note_functions(request, trace)
                is_kept = self._keep(request, trace, checkpoint)
                if checkpoint is not None and not request.discovered:
                    is_kept |= self._keep_as_follower(request, trace, checkpoint)
                    is_kept |= self._keep_as_reader(request, trace, checkpoint)
            except Exception as error:  # noqa: BLE001 - the test must not see it
                self.results.failures.append(f"a request of {self.test} was not recorded ({error_text(error)})")
            finally:
                if checkpoint is not None and not is_kept:
                    checkpoint.close()

    def _note_functions(self, request: Unit, trace: RequestTrace) -> None:
        """Note which functions a unit has reached, and discard those that have only arranged the test for it."""
        if request.discovered:
            self.results.calls.update((request.endpoint, function) for function in trace.functions)
        else:
            self.results.reached |= trace.functions - self._discovery.reached
            self._discovery.reached |= trace.functions
        if trace.outer or self.is_in_fixture:
            return
        for endpoint in {str(each.ended_as) for each in self._functions_called if arranges(each, request, trace)}:
            self._discard(endpoint)
        if request.discovered and request.kind is UnitKind.FUNCTION and trace.writes:
            self._functions_called.append(trace)

    def _discard(self, endpoint: str) -> None:
        self.results.endpoints.pop(endpoint, None)
        self._functions_called = [each for each in self._functions_called if each.ended_as != endpoint]
        for candidate in [each for each in self._candidates if each.recording.endpoint == endpoint]:
            self._candidates.remove(candidate)
            candidate.close()

    def _keep(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> bool:
        endpoint = request.endpoint
        self._ordinals.update({endpoint, without_operation(endpoint)})
        if not self._endpoints.admits(endpoint):
            if trace.writes or request.is_expected_to_write:
                self.results.excluded.add(endpoint)
            return False
        if request.discovered:
            is_new = self._discovery.note_call(endpoint, trace)
            if not trace.has_own_writes or request.outcome is None or not (is_new or checkpoint):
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
            if sum(kept.features == candidate.features for kept in self._candidates) == self._max_alike:
                return False
            if len({candidate.features, *(kept.features for kept in self._candidates)}) > MAX_KEPT:
                raise Unsuitable(f"is not among the first {MAX_KEPT} writing requests of its test")
            candidate.checkpoint.wait_until_detached()
        except NotExamined as obstacle:
            result.add_obstacle(obstacle)
            return False
        self._candidates.append(candidate)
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
        )
        self._readers.append(Follower(recording, checkpoint))
        return True

    def _candidate(self, request: Unit, trace: RequestTrace, checkpoint: Checkpoint | None) -> Candidate:
        if trace.obstacle is not None:
            raise trace.obstacle
        if trace.snapshot is None:  # that thread is taking it right now
            raise NotExamined(_WRITES_LATE)
        assert trace.orm and checkpoint  # noqa: PT018 - or there would be an obstacle
        outcome = request.outcome
        if outcome is None or outcome.has_failed:
            failure = "fails with a server error" if request.kind is UnitKind.REQUEST else "raises an exception"
            raise Unsuitable(f"{failure} in its test")
        recording = RecordedUnit(
            kind=request.kind,
            endpoint=request.endpoint,
            test=self.test,
            ordinal=self._ordinals[request.endpoint],
            ordinal_at_route=self._ordinals[without_operation(request.endpoint)],
            intent=request.intent,
            typed_words=request.typed_words,
            delivery=request.delivery,
            code=outcome.code,
            orm=trace.orm,
            snapshot=trace.snapshot,
            written_tables=trace.written_tables,
            redis_keys=trace.redis_keys,
            invariants=tuple(self.invariants),
            is_discovered=request.discovered is not None,
        )
        features: set[Hashable] = set(trace.relevant_uses)
        # What writes during a GET is mostly a middleware, and the same at every endpoint.
        if recording.intent is not Intent.READ:
            # A request that writes more tables cannot stand in: its coupon, say, may stop the race for the last seat.
            features.add((recording.endpoint, recording.written_tables))
        if request.discovered:  # it cannot stand in for another unit, since it may be left to its callers
            features = {(recording.endpoint, use) for use in trace.writes}
        is_repeat = features <= self._seen or any(kept.features == features for kept in self._candidates)
        return Candidate(recording, frozenset(features), trace, checkpoint, self.is_in_fixture, is_repeat)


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


def _is_write(statement: OrmStatement) -> bool:
    return statement.sql.lstrip().upper().startswith(("INSERT", "UPDATE", "DELETE"))


def invariants_for(item: pytest.Item) -> Invariants:
    """Return the user's invariants that apply to a test.

    Like a fixture, an invariant applies where its name is visible: in a plugin, a conftest.py or the test's file.
    """
    plugins = [plugin for _, plugin in item.config.pluginmanager.list_name_plugin() if isinstance(plugin, ModuleType)]
    modules = [module for module in plugins if _applies_to(module, item.path)]
    if isinstance(item, pytest.Function) and isinstance(item.module, ModuleType):
        modules.append(item.module)
    return {name: value for module in modules for name, value in vars(module).items() if is_invariant(value)}


def _applies_to(plugin: ModuleType, test: Path) -> bool:
    path = Path(getattr(plugin, "__file__", None) or "")
    return path.name != "conftest.py" or test.is_relative_to(path.parent)
