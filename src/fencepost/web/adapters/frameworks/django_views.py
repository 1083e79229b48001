"""Views of Django that a test calls itself, with a request from ``RequestFactory``. No handler sees such a call.

Every call of a class-based view makes a new instance, whose ``dispatch`` is recorded like a request. A function view
offers no such place, and an asynchronous one would need the test's event loop. Those are noticed only once they write,
which is too late for a checkpoint, so they are reported as not examined.
"""

import contextlib
import functools
import importlib
import inspect
import weakref
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from http import HTTPStatus
from types import FrameType
from typing import Any

from fencepost.program.attributes import patch_permanently, patched
from fencepost.program.call_sites import is_under_test
from fencepost.web.adapters.django_private import DJANGO
from fencepost.web.adapters.frameworks.base import HttpRequest, HttpResponse
from fencepost.web.adapters.frameworks.django import payload_of_request, response_of
from fencepost.web.adapters.frameworks.operations import Payload
from fencepost.web.adapters.stacks import passing_to_threads
from fencepost.web.data.obstacles import Unsuitable
from fencepost.web.data.units import Production, Record

MODULE = "django.test.client"

UNRECORDED = Unsuitable(
    "is a function view or an async view that its test calls directly, which cannot be replayed; request it through "
    "the test client"
)


class DirectCalls:
    """Records the class-based views that a test calls directly, and names the views that it cannot record."""

    def __init__(self, record: Record, test_file: Callable[[], str]) -> None:
        """``test_file`` returns the path of the file that contains the running test."""
        self._record = record
        self._test_file = test_file
        self._awaiting_view: ContextVar[str | None] = ContextVar("awaiting_view", default=None)
        """The name of the asynchronous view that is waiting for ``sync_to_async``, if any."""
        self._requests: weakref.WeakSet[Any] = weakref.WeakSet()
        """The requests that a factory has made. As long as there is none, views are left alone."""

    @contextlib.contextmanager
    def hook(self, module: Any) -> Iterator[None]:
        views = _view_class()
        make_request = module.RequestFactory.request  # the test clients override it
        initialize = views.__init__

        @functools.wraps(make_request)
        def remembering(factory: Any, /, **environment: Any) -> Any:
            request = make_request(factory, **environment)
            self._requests.add(request)
            return request

        @functools.wraps(initialize)
        def intercepting(view: Any, /, **attributes: Any) -> None:
            initialize(view, **attributes)
            if self._requests and not view.view_is_async:
                patch_permanently(view, "dispatch", self._recording(view, view.dispatch))

        with (
            patched(module.RequestFactory, "request", remembering),
            # `as_view` creates an instance for each call. Wrapping its `dispatch` also covers overrides and decorators.
            patched(views, "__init__", intercepting),
            # An asynchronous view runs its statements in another thread, where the view is not on the stack. So find
            # its name before the switch.
            passing_to_threads(self._awaiting_view, self.running_view),
        ):
            yield

    def running_view(self) -> str | None:
        """Return the name of the outermost view that is being called with a request from a factory."""
        name = None
        frame = inspect.currentframe() if self._requests else None
        while frame is not None:
            is_decorator = name is not None and "<locals>" in frame.f_code.co_qualname
            if _module_of(frame).startswith("django.template."):
                name = None  # a function that the template engine calls is a context processor, not a view
            elif is_under_test(frame) and not self._belongs_to_test(frame) and not is_decorator:
                name = self._view_in(frame) or name
            frame = frame.f_back
        return self._awaiting_view.get() or name

    def _belongs_to_test(self, frame: FrameType) -> bool:
        """Return whether a frame is of a test, its helpers or its fixtures, which may take a request like a view."""
        is_called_by_pytest = frame.f_back is not None and _module_of(frame.f_back).startswith("_pytest.")
        return is_called_by_pytest or frame.f_code.co_filename == self._test_file()

    def _view_in(self, frame: FrameType) -> str | None:
        """Return the name of the view that this frame runs for a request from a factory, or None.

        The first argument of a function view is the request. That of an asynchronous class's method is the instance.
        """
        code = frame.f_code
        first: Any = frame.f_locals.get(code.co_varnames[0]) if code.co_argcount else None
        if self._is_from_factory(first):
            return f"{first.method} {_module_of(frame)}.{code.co_qualname}"
        if issubclass(type(first), _view_class()) and first.view_is_async:
            request: Any = vars(first).get("request")
            if self._is_from_factory(request):
                return f"{request.method} {_name_of(first)}"
        return None

    def _is_from_factory(self, value: object) -> bool:
        """Return whether a value is a request from a factory, by identity.

        The value may be anything, such as a lazy object that runs a query if it is hashed.
        """
        return any(value is request for request in list(self._requests))

    def _recording(self, view: Any, dispatch: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(dispatch)
        def recording(request: Any, *arguments: Any, **options: Any) -> Any:
            if not self._is_from_factory(request):
                return dispatch(request, *arguments, **options)
            call = _Call(view, dispatch, request, arguments, options, payload_of_request(request))
            with self._record(call):
                response = dispatch(request, *arguments, **options)
                call.status = getattr(response, "status_code", None)
            return response

        return recording


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _view_class() -> Any:
    return DJANGO.module("django.views.generic.base").View


def _name_of(view: object) -> str:
    return f"{type(view).__module__}.{type(view).__name__}"


@dataclass
class _Call(HttpRequest):
    """A direct call of a class-based view."""

    view: Any
    dispatch: Callable[..., Any]
    request: Any
    arguments: tuple[Any, ...]
    options: dict[str, Any]
    payload: Payload

    @property
    def method(self) -> str:
        return str(self.request.method)

    @property
    def route(self) -> str:
        """The name of the view, since the path of such a request is arbitrary."""
        name = _name_of(self.view)
        action = getattr(self.view, "action_map", {}).get(self.method.lower())  # of a ViewSet of REST framework
        return f"{name}.{action}" if action else name

    @property
    def view_class(self) -> type | None:
        return type(self.view)

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def respond(self, _production: Production) -> HttpResponse:
        """Call the view again: without middleware, as in the test, but with ``ATOMIC_REQUESTS``, as in production."""
        dispatch = importlib.import_module("django.core.handlers.base").BaseHandler().make_view_atomic(self.dispatch)
        try:
            response = dispatch(self.request, *self.arguments, **self.options)
        except importlib.import_module("django.http").Http404:
            return HttpResponse(HTTPStatus.NOT_FOUND.value)
        except importlib.import_module("django.core.exceptions").PermissionDenied:
            return HttpResponse(HTTPStatus.FORBIDDEN.value)
        if not getattr(response, "is_rendered", True):
            try:
                response.render()
            except Exception:  # noqa: BLE001 - a template may need what a middleware would have added to the request
                return HttpResponse.of(response.status_code, response.headers, b"")
        return response_of(response)
