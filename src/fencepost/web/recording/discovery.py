"""Decides which calls of a test are units of work, although no framework and no setting says so.

Such a *discovered* unit is the outermost function of the application that a test calls, if it writes. It is no unit if
it only arranges the test. Whether its callers protect it is decided after the last test; see ``service/callers.py``.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from types import FrameType, FunctionType
from typing import Any

from fencepost.storage.sql.summary import Verb
from fencepost.web.adapters.direct.callees import Owner, functions_behind, is_async, owner_of
from fencepost.web.adapters.direct.django_views import DirectViews, is_async_class_view
from fencepost.web.adapters.direct.functions import FunctionCall
from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.direct.rewriting import as_called_from
from fencepost.web.adapters.direct.routes import RouteCall, route_of
from fencepost.web.adapters.tasks.base import Returning, recording
from fencepost.web.data.obstacles import Unsuitable
from fencepost.web.data.options import EndpointFilter
from fencepost.web.data.units import FunctionName, Record, Unit, UnitKind
from fencepost.web.recording.traces import RequestTrace

MAX_IDLE_CHECKPOINTS = 8
"""After so many calls in a row that write nothing new, a function gets no checkpoint until it does. Most only read."""

NO_CHECKPOINT = Unsuitable(
    f"has written something new only after {MAX_IDLE_CHECKPOINTS} other calls; name it in fencepost_functions"
)


class Discovery:
    """Turns the calls of tests into units, and learns which functions are worth a checkpoint."""

    def __init__(self, record: Record, views: DirectViews, endpoints: EndpointFilter) -> None:
        self.reached: set[FunctionName] = set()
        """The functions through which a request, a task or a command has written. They are judged there."""
        self._record = record
        self._views = views
        self._endpoints = endpoints
        self._idle_calls: Counter[str] = Counter()
        self._writes: dict[str, set[Hashable]] = {}
        """The writes of each endpoint that have had a checkpoint."""

    def intercept(self, callee: Callable[..., Any], caller: FrameType, test_file: str) -> Callable[..., Any]:
        """Return a callable that records ``callee`` if it is of the application, and has no hook of its own."""
        owners = {function: owner_of(function, test_file) for function in functions_behind(callee)}
        own = [function for function, owner in owners.items() if owner is Owner.APPLICATION]
        function = min(own, key=_is_nested, default=None)
        if Owner.FENCEPOST in owners.values() or not (function or any(map(is_async_class_view, owners))):
            return callee

        def describe(*arguments: object, **options: object) -> Returning | None:
            try:
                return self._unit_of(Invocation(callee, arguments, options, function))
            except Exception:  # noqa: BLE001 - the test has mocked a framework, and must not see this
                return None

        return recording(as_called_from(caller, callee), describe, self._record, is_async=is_async(callee))

    def _unit_of(self, invocation: Invocation) -> Returning | None:
        if self._views.is_view(invocation):
            return self._views.unit_of(invocation)
        if invocation.function is None:
            return None
        name = invocation.name_in_stacks
        if route := route_of(invocation.function):
            return RouteCall(route, invocation, name)
        return FunctionCall(invocation.name, invocation, name)

    def wants_checkpoint(self, unit: Unit) -> bool:
        if unit.discovered in self.reached or not self._endpoints.admits(unit.endpoint):
            return False
        return unit.kind is UnitKind.REQUEST or self._idle_calls[unit.endpoint] < MAX_IDLE_CHECKPOINTS

    def note_call(self, endpoint: str, trace: RequestTrace) -> bool:
        """Take note of a call that has ended, and return whether it has written something new."""
        is_new = trace.has_own_writes and not trace.writes <= self._writes.get(endpoint, set())
        self._idle_calls[endpoint] = 0 if is_new else self._idle_calls[endpoint] + 1
        if trace.snapshot is not None:
            self._writes.setdefault(endpoint, set()).update(trace.writes)
        return is_new

    def end_test(self) -> None:
        """Give the functions that write their checkpoints back, since the next test may take another branch."""
        for endpoint in self._writes:
            del self._idle_calls[endpoint]


def arranges(earlier: RequestTrace, unit: Unit, trace: RequestTrace) -> bool:
    """Return whether the call of a function has only prepared the rows for a later unit of its test.

    A test that goes on to make a request is a test of that request. And what only adds rows, on which something else
    then works, serves as a factory.
    """
    if unit.kind is UnitKind.REQUEST:
        return True
    is_factory = all(use.verb is Verb.INSERT for use in earlier.writes)
    return is_factory and bool(trace.writes) and earlier.ended_as != unit.endpoint


def _is_nested(function: FunctionType) -> bool:
    """Return whether a function is defined in another, as the wrapper of a decorator is."""
    return "<locals>" in function.__code__.co_qualname
