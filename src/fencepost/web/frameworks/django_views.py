"""Views of Django that a test calls itself, with a request from ``RequestFactory``. No handler sees such a call.

Every call of a class-based view makes a new instance, whose ``dispatch`` is recorded like a request. A function view
offers no such place. It is noticed only once it writes, which is too late for a checkpoint, so it is reported as not
examined.
"""

import contextlib
import functools
import importlib
import inspect
import weakref
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from fencepost.base.patching import patched
from fencepost.program.call_sites import is_under_test
from fencepost.web.frameworks.base import HttpRequest, HttpResponse
from fencepost.web.frameworks.django import operation_of_request, response_of
from fencepost.web.frameworks.operations import Operation
from fencepost.web.obstacles import Unsuitable
from fencepost.web.units import Production, Record

MODULE = "django.test.client"

UNRECORDED = Unsuitable(
    "is a function view that its test calls directly, which cannot be replayed; request it through the test client"
)


class DirectCalls:
    def __init__(self, record: Record) -> None:
        self._record = record
        self._requests: weakref.WeakSet[Any] = weakref.WeakSet()
        """Those that a factory has made. As long as there is none, views are left alone."""

    @contextlib.contextmanager
    def hook(self, module: Any) -> Iterator[None]:
        views = importlib.import_module("django.views.generic.base").View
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
                view.dispatch = self._recording(view, view.dispatch)

        # `as_view` creates an instance for each call. Wrapping its `dispatch` also covers overrides and decorators.
        with patched(module.RequestFactory, "request", remembering), patched(views, "__init__", intercepting):
            yield

    def running_view(self) -> str | None:
        """Return the name of the outermost function on the stack that was called with a request from a factory."""
        name = None
        frame = inspect.currentframe() if self._requests else None
        while frame is not None:
            code = frame.f_code
            module = str(frame.f_globals.get("__name__"))
            may_be_view = code.co_argcount and is_under_test(frame) and not code.co_name.startswith("test")
            is_decorator = name is not None and "<locals>" in code.co_qualname
            if module.startswith("django.template."):
                name = None  # a function that the template engine calls is a context processor, not a view
            elif may_be_view and not is_decorator:
                request: Any = frame.f_locals.get(code.co_varnames[0])
                if self._is_from_factory(request):
                    name = f"{request.method} {module}.{code.co_qualname}"
            frame = frame.f_back
        return name

    def _is_from_factory(self, value: object) -> bool:
        """The value may be anything, such as a lazy object that runs a query if it is hashed."""
        return any(value is request for request in list(self._requests))

    def _recording(self, view: Any, dispatch: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(dispatch)
        def recording(request: Any, *arguments: Any, **options: Any) -> Any:
            if not self._is_from_factory(request):
                return dispatch(request, *arguments, **options)
            call = _Call(view, dispatch, request, arguments, options, operation_of_request(request))
            with self._record(call):
                response = dispatch(request, *arguments, **options)
                call.status = getattr(response, "status_code", None)
            return response

        return recording


@dataclass
class _Call(HttpRequest):
    view: Any
    dispatch: Callable[..., Any]
    request: Any
    arguments: tuple[Any, ...]
    options: dict[str, Any]
    operation: Operation | None

    @property
    def method(self) -> str:
        return str(self.request.method)

    @property
    def route(self) -> str:
        """The path of such a request is arbitrary, so the view stands for it."""
        name = f"{type(self.view).__module__}.{type(self.view).__name__}"
        action = getattr(self.view, "action_map", {}).get(self.method.lower())  # of a ViewSet of REST framework
        return f"{name}.{action}" if action else name

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def respond(self, _production: Production) -> HttpResponse:
        """As in the test, no middleware runs. But ``ATOMIC_REQUESTS`` applies, as it would in production."""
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
