"""Finds the lines of the application that lead to a statement or an effect, without those of the test."""

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from types import FrameType
from typing import Any

from fencepost.base.call_sites import CallSite, CallStack, is_under_test
from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters import django_private, sqlalchemy_private

_ENTRY_POINTS = ("fencepost.web.adapters.frameworks.", "fencepost.web.adapters.direct.")
_VIEW_CALLERS = frozenset(
    {
        ("fencepost.web.adapters.tasks.base", "_attempt"),
        ("asyncio.events", "_run"),
        *(("django.core.handlers.base", name) for name in django_private.VIEW_CALLERS),
        ("fastapi.routing", "run_endpoint_function"),
        ("flask.app", "dispatch_request"),
    }
)
"""The functions at which a stack ends. Further out, there is only middleware that has passed the request on."""
FRAMEWORKS = frozenset(
    {"fastapi", "flask", "flask_sqlalchemy", "starlette", "werkzeug"}
    | {"celery", "click", "django_tasks", "dramatiq", "huey", "rq"}
)
"""The packages whose lines are left out. They include those of all queues."""
_FLUSH_EVENT = (("sqlalchemy.event.attr", "__call__"), ("sqlalchemy.orm.session", sqlalchemy_private.FLUSH))
"""The frames that call a listener for all flushes, as for an audit log. Its lines are the same at every endpoint."""
_THREAD_ENTRY = ("asgiref.sync", "thread_handler")
_LANDMARK_MODULES = frozenset(module for module, _ in (*_VIEW_CALLERS, *_FLUSH_EVENT, _THREAD_ENTRY))

_irrelevant_paths: set[str] = set()
"""The files whose frames are skipped early, as most are: in a replay, each use of ``f_code`` calls the audit hook."""

_awaiting_stack: ContextVar[CallStack] = ContextVar("awaiting_stack", default=())
"""The lines that wait for ``sync_to_async``, through which Django's asynchronous methods execute their statements."""

_default_stack: ContextVar[CallStack] = ContextVar("default_stack", default=())


def request_stack() -> CallStack:
    """Return the call sites between the start of the current request and the caller."""
    sites: list[CallSite] = []
    callee = None
    for frame in calling_frames():
        path = frame.f_globals.get("__file__")
        if path in _irrelevant_paths:
            callee = None
            continue
        module = str(frame.f_globals.get("__name__"))
        code = frame.f_code
        function = (module, code.co_name)
        if function == _THREAD_ENTRY:
            return (*sites, *_awaiting_stack.get())
        if module.startswith(_ENTRY_POINTS) or function in _VIEW_CALLERS:
            break
        if (callee, function) == _FLUSH_EVENT:
            sites.clear()
        callee = function
        if is_under_test(frame) and module.partition(".")[0] not in FRAMEWORKS:
            sites.append(CallSite(code.co_filename, frame.f_lineno, code.co_qualname))
        elif module not in _LANDMARK_MODULES and code.co_filename == path:
            _irrelevant_paths.add(code.co_filename)
    return tuple(sites) or _default_stack.get()


@contextlib.contextmanager
def on_behalf_of(stack: CallStack) -> Iterator[None]:
    """Give this stack to the statements within the context that no line of the application leads to."""
    token = _default_stack.set(stack)
    try:
        yield
    finally:
        _default_stack.reset(token)


def tracking_awaits() -> patched:
    """Return a context in which ``request_stack`` leads from a thread of asgiref to the coroutine that awaits it."""
    return passing_to_threads(_awaiting_stack, request_stack)


def passing_to_threads(variable: ContextVar[Any], compute: Callable[[], object]) -> patched:
    """Return a context in which ``sync_to_async`` first sets a variable, which asgiref then copies to its thread."""
    adapters = Library("asgiref", "asgiref").module("asgiref.sync").SyncToAsync
    call = adapters.__call__

    @functools.wraps(call)
    async def passing(adapter: Any, /, *arguments: Any, **options: Any) -> Any:
        token = variable.set(compute())
        try:
            return await call(adapter, *arguments, **options)
        finally:
            variable.reset(token)

    return patched(adapters, "__call__", passing)


def calling_frames() -> Iterator[FrameType]:
    """Yield the frames of the caller, and then those of its parent greenlets.

    SQLAlchemy runs the statements of a coroutine in a greenlet, whose frames do not lead to that coroutine.
    """
    greenlets = sys.modules.get("greenlet")
    greenlet = greenlets.getcurrent() if greenlets else None
    frame: FrameType | None = sys._getframe(1)  # noqa: SLF001 - documented
    while frame is not None:
        yield frame
        frame = frame.f_back
        if frame is None and greenlet is not None and greenlet.parent is not None:
            greenlet = greenlet.parent
            frame = greenlet.gr_frame
