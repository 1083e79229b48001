"""Tells to whom a write belongs that no checkpoint covers, so that its endpoint can be listed as not examined.

Each function returns an empty trace with the endpoint and the obstacle.
"""

from itertools import takewhile
from types import FrameType

from fencepost.base.call_sites import stack_of_frames
from fencepost.web.adapters.direct import django_views
from fencepost.web.adapters.direct.callees import Owner, dotted_name, is_nested, owner_of_frame
from fencepost.web.adapters.stacks import calling_frames
from fencepost.web.data.obstacles import NotExamined, Unrecorded
from fencepost.web.data.units import FunctionName, UnitKind
from fencepost.web.recording.traces import RequestTrace

WRITES_LATE = "only writes in another thread, after it has ended; let its test run that work at once"
UNRECORDED = Unrecorded(
    "writes in a call that was not recorded; let the test call a plain function, or name that in fencepost_functions"
)

_SET_UP = frozenset({"setUp", "asyncSetUp", "tearDown", "asyncTearDown", "doCleanups", "getfixturevalue"})
"""The methods of unittest and pytest that run in the same phase as the test itself."""
_RUNNERS = ("_pytest.", "unittest.case")
"""Further out than these, code of the application only starts the tests, as ``manage.py`` does."""
_RACES = ("fencepost.races.", "fencepost.schedules.")
_ORMS = ("django.db.models.", "django.db.migrations.", "sqlalchemy.orm.")
_FACTORIES = ("factory.", "mixer.", "model_bakery.", "polyfactory.")


def trace_of_late_write(origin: RequestTrace) -> RequestTrace:
    """Return the trace for a thread that writes for a unit which had not written by its end."""
    trace = RequestTrace(callers=())
    trace.ended_as = origin.ended_as
    trace.discovered = origin.discovered
    trace.obstacle = NotExamined(WRITES_LATE)
    return trace


def trace_of_view(endpoint: str) -> RequestTrace:
    trace = RequestTrace(callers=())
    trace.ended_as = endpoint
    trace.obstacle = django_views.UNRECORDED
    return trace


def trace_of_function(test_file: str) -> RequestTrace | None:
    """Return the trace for the outermost function of the application since the last line of the tests, if there is one.

    A test may reach it in a way that ``rewriting.py`` does not see: through a constructor, a property, a generator, a
    thread, or a library such as a serializer. If a factory calls it, or the ORM, as ``create()`` calls an override of
    ``save``, the write is the test's own, and only arranges the test.
    """

    def is_within_test(frame: FrameType) -> bool:
        return owner_of_frame(frame, test_file) is not Owner.TESTS and not _is_in(frame, _RUNNERS)

    inner = list(takewhile(is_within_test, calling_frames()))
    own = [frame for frame in inner if owner_of_frame(frame, test_file) is Owner.APPLICATION]
    if not own:
        return None
    frames = list(calling_frames())
    if any(frame.f_code.co_name in _SET_UP or _is_in(frame, _RACES) for frame in frames):
        return None

    named = min(reversed(own), key=lambda frame: is_nested(frame.f_code))
    trace = RequestTrace(callers=stack_of_frames(frames[frames.index(own[-1]) + 1 :]))
    trace.ended_as = f"{UnitKind.FUNCTION} {dotted_name(named.f_code, named.f_globals)}"
    trace.discovered = FunctionName(named.f_code.co_filename, named.f_code.co_qualname)
    trace.obstacle = UNRECORDED
    is_hook = any(_is_in(frame, _ORMS) for frame in inner[inner.index(own[-1]) :])
    trace.is_arrangement = is_hook or any(_is_in(frame, _FACTORIES) for frame in frames)
    return trace


def _is_in(frame: FrameType, packages: tuple[str, ...]) -> bool:
    return str(frame.f_globals.get("__name__")).startswith(packages)
