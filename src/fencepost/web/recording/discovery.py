"""Decides which calls of a test are units of work, although no framework and no setting says so.

Such a *discovered* unit is the outermost function of the application that a test calls, if it writes. Its findings are
only notes if it seems to arrange the test. Whether its callers protect it is decided after the last test; see
``service/callers.py``.

A checkpoint must be made before it is known whether a call writes, and most calls do not. So a function that keeps
writing nothing is no longer recorded. If it writes after all, ``unrecorded.py`` lists it.
"""

import inspect
from collections import Counter
from collections.abc import Callable, Hashable, Mapping
from types import FrameType, FunctionType, MethodType
from typing import Any

from fencepost.storage.sql.summary import Verb
from fencepost.web.adapters.direct.callees import Owner, is_async, is_nested
from fencepost.web.adapters.direct.django_views import DirectViews, is_async_class_view
from fencepost.web.adapters.direct.functions import FunctionCall
from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.direct.mirrors import as_called_from, like_coroutine_function
from fencepost.web.adapters.direct.routes import RouteCall, route_of
from fencepost.web.adapters.tasks.base import Returning, recording
from fencepost.web.data.project import is_set_up_file
from fencepost.web.data.units import FunctionName, Record, UnitKind
from fencepost.web.recording.traces import RequestTrace

MAX_IDLE_CALLS = 8
"""After so many calls in a row that write nothing, a function gets no checkpoint until it writes."""
MAX_REPEATS = 100
"""How many calls of a function in one test get a checkpoint although they write nothing new. Hypothesis makes 100."""

_MODEL_METHODS = ("save", "asave", "delete", "adelete")
_WRITING_METHODS = frozenset(
    {*_MODEL_METHODS, "create", "acreate", "update", "aupdate", "get_or_create", "update_or_create", "bulk_create"}
    | {"bulk_update", "add", "add_all", "merge", "insert", "flush", "commit"}
)
"""The methods of the ORMs that write. A function that mentions one gets its checkpoints back for each test."""


class Discovery:
    """Turns the calls of tests into units, and learns which functions are worth a checkpoint."""

    def __init__(self, record: Record, views: DirectViews) -> None:
        self.unwatched: set[FunctionType] = set()
        """The functions that get no checkpoint at present, so that a loop of their calls can skip ``intercept``."""
        self._record = record
        self._views = views
        self._idle_calls: Counter[FunctionName] = Counter()
        self._repeats: Counter[FunctionName] = Counter()
        self._likely_writers: set[FunctionName] = set()
        self._paths: set[Hashable] = set()
        self._calls: list[RequestTrace] = []
        """The writing calls of discovered functions in this test."""
        self._views_called: list[RequestTrace] = []

    def intercept(
        self, callee: Callable[..., Any], owners: Mapping[FunctionType, Owner], caller: FrameType
    ) -> Callable[..., Any]:
        """Return a callable that records ``callee`` if it is of the application, and has no hook of its own."""
        own = [function for function, owner in owners.items() if owner is Owner.APPLICATION]
        function = min(own, key=lambda each: is_nested(each.__code__), default=None)
        if Owner.FENCEPOST in owners.values() or not (function or any(map(is_async_class_view, owners))):
            return callee
        if function and not self._is_worth_checkpoint(function):
            self.unwatched.add(next(iter(owners)))
            return callee

        def describe(*arguments: object, **options: object) -> Returning | None:
            try:
                return self._unit_of(Invocation(callee, arguments, options, function))
            except Exception:  # noqa: BLE001 - the test has mocked a framework, and must not see this
                return None

        returns_coroutine = is_async(callee)
        mirrored = as_called_from(caller, callee, is_async=returns_coroutine)
        recorded = recording(mirrored, describe, self._record, is_async=returns_coroutine)
        is_plain = type(callee) in (FunctionType, MethodType) and callee.__code__.co_flags & inspect.CO_COROUTINE
        return like_coroutine_function(callee, recorded) if is_plain else recorded

    def _is_worth_checkpoint(self, function: FunctionType) -> bool:
        code = function.__code__
        name = FunctionName(code.co_filename, code.co_qualname)
        if self._idle_calls[name] >= MAX_IDLE_CALLS or self._repeats[name] >= MAX_REPEATS:
            return False
        if not _WRITING_METHODS.isdisjoint(code.co_names):
            self._likely_writers.add(name)
        return True

    def _unit_of(self, invocation: Invocation) -> Returning | None:
        if self._views.is_view(invocation):
            return self._views.unit_of(invocation)
        if invocation.function is None:
            return None
        name = invocation.name_in_stacks
        if route := route_of(invocation.function):
            return RouteCall(route, invocation, name)
        return FunctionCall(invocation.name, invocation, name)

    def note_unit(self, kind: UnitKind, trace: RequestTrace) -> None:
        """Take note of a unit that the test itself has run, once it has ended."""
        for earlier in self._calls:
            earlier.is_arrangement |= _arranges(earlier, kind, trace)
        function = trace.discovered
        if function is None:
            return
        if kind is UnitKind.REQUEST:  # a view is always recorded, and is never taken for an arrangement
            self._views_called.append(trace)
            return
        if not trace.writes:
            self._idle_calls[function] += 1
            return

        self._likely_writers.add(function)
        self._idle_calls[function] = 0
        self.unwatched.clear()
        self._repeats[function] += (function, trace.path) in self._paths
        self._paths.add((function, trace.path))
        trace.is_arrangement |= is_set_up_file(function.path)
        self._calls.append(trace)

    def end_test(self) -> list[RequestTrace]:
        """Return the writing calls that the test has made other than to arrange its rows."""
        for function in self._likely_writers:  # the next test may take another branch
            del self._idle_calls[function]
        self._repeats.clear()
        self.unwatched.clear()
        tested = [*self._views_called, *(trace for trace in self._calls if not trace.is_arrangement)]
        self._views_called.clear()
        self._calls.clear()
        return tested


def is_model_override(function: FunctionName) -> bool:
    """Return whether a method has the name of one through which Django writes each instance."""
    class_name, _, name = function.name.rpartition(".")
    return bool(class_name) and name in _MODEL_METHODS


def _arranges(earlier: RequestTrace, kind: UnitKind, later: RequestTrace) -> bool:
    """Return whether the call of a function seems only to have prepared the rows for a later unit of its test.

    A test that goes on with a writing request is a test of that request. A request that only reads may just check the
    result. What only adds rows or saves an instance, on which something else then works, serves as a factory.
    """
    assert earlier.discovered is not None
    is_request = kind is UnitKind.REQUEST
    is_factory = all(use.verb is Verb.INSERT for use in earlier.writes) or is_model_override(earlier.discovered)
    if is_request and later.writes:
        return True
    return is_factory and (is_request or bool(later.writes)) and earlier.ended_as != later.ended_as
