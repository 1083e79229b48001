"""Views of Django that a test calls itself, with a request from ``RequestFactory``. No handler sees such a call.

Every call of a class-based view makes a new instance, whose ``dispatch`` is recorded like a request. A function view
offers no such place, and neither does an asynchronous one, so those are seen where the test calls them. If a fixture
does, they are noticed only once they write, which is too late for a checkpoint.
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
from types import FrameType, FunctionType
from typing import Any
from uuid import UUID

from fencepost.base.call_sites import is_under_test
from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.web.adapters.direct.callees import functions_behind
from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.django_private import DJANGO
from fencepost.web.adapters.frameworks.base import HttpRequest, HttpResponse
from fencepost.web.adapters.frameworks.django import amend_request, payload_of_request, response_of
from fencepost.web.adapters.orms.base import RowGone
from fencepost.web.adapters.stacks import passing_to_threads
from fencepost.web.adapters.tasks.base import recording
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.obstacles import Unrecorded
from fencepost.web.data.units import FunctionName, Production, Record

MODULE = "django.test.client"

UNRECORDED = Unrecorded("is a view that a fixture or a library calls directly; call it from the test itself")

_PATH_PARAMETERS = (str, int, UUID, type(None))


def is_async_class_view(function: FunctionType) -> bool:
    return bool(getattr(vars(function).get("view_class"), "view_is_async", False))


class DirectViews:
    """Describes the views that a test calls directly, and names those that were not recorded."""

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
        initialize = views.__init__

        @functools.wraps(initialize)
        def intercepting(view: Any, /, **attributes: Any) -> None:
            initialize(view, **attributes)
            if self._requests and not view.view_is_async:
                patch_permanently(view, "dispatch", self._recording(view, view.dispatch))

        with (
            self._remembering(module.RequestFactory),
            self._remembering(module.AsyncRequestFactory),
            # `as_view` creates an instance for each call. Wrapping its `dispatch` also covers overrides and decorators.
            patched(views, "__init__", intercepting),
            # An asynchronous view runs its statements in another thread, where the view is not on the stack. So find
            # its name before the switch.
            passing_to_threads(self._awaiting_view, self.running_view),
        ):
            yield

    def _remembering(self, factory_class: Any) -> patched:
        make_request = factory_class.request  # the test clients override it

        @functools.wraps(make_request)
        def remembering(factory: Any, /, **environment: Any) -> Any:
            request = make_request(factory, **environment)
            self._requests.add(request)
            return request

        return patched(factory_class, "request", remembering)

    def is_view(self, invocation: Invocation) -> bool:
        """Return whether a call has a request from a factory, and otherwise only what a URL could give it."""
        values = [*invocation.arguments, *invocation.options.values()]
        has_request = bool(values) and self._is_from_factory(values[0])
        return has_request and all(type(value) in _PATH_PARAMETERS for value in values[1:])

    def unit_of(self, invocation: Invocation) -> ViewCall | None:
        """Return the unit for a call that ``is_view``, unless its ``dispatch`` is going to be recorded."""
        for function in functions_behind(invocation.callee):
            if view := vars(function).get("view_class") or vars(function).get("cls"):  # a ViewSet has the latter
                return ViewCall(_name_of(view), invocation, view) if is_async_class_view(function) else None
        return ViewCall(invocation.name, invocation, discovered=invocation.name_in_stacks)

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
                return f"{request.method} {_name_of(type(first))}"
        return None

    def _is_from_factory(self, value: object) -> bool:
        """Return whether a value is a request from a factory, by identity.

        The value may be anything, such as a lazy object that runs a query if it is hashed.
        """
        return any(value is request for request in list(self._requests))

    def _recording(self, view: Any, dispatch: Callable[..., Any]) -> Callable[..., Any]:
        def describe(request: Any, *arguments: Any, **options: Any) -> ViewCall | None:
            if not self._is_from_factory(request):
                return None
            name = _name_of(type(view))
            if action := getattr(view, "action_map", {}).get(request.method.lower()):  # of a ViewSet of REST framework
                name += f".{action}"
            return ViewCall(name, Invocation(dispatch, (request, *arguments), options), type(view))

        return recording(dispatch, describe, self._record)


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _view_class() -> Any:
    return DJANGO.module("django.views.generic.base").View


def _name_of(view: type) -> str:
    return f"{view.__module__}.{view.__name__}"


@dataclass
class ViewCall(HttpRequest):
    """A direct call of a view."""

    name: str
    invocation: Invocation
    view: type | None = None
    discovered: FunctionName | None = None

    def __post_init__(self) -> None:
        self._request, *_ = [*self.invocation.arguments, *self.invocation.options.values()]
        self.payload = payload_of_request(self._request)

    @property
    def method(self) -> str:
        return str(self._request.method)

    @property
    def route(self) -> str:
        """The name of the view, since the path of such a request is arbitrary."""
        return self.name

    @property
    def url_path(self) -> str:
        """The values of its parameters, which stand for the path."""
        _, *parameters = [*self.invocation.arguments, *self.invocation.options.values()]
        return "/".join(str(each) for each in parameters if type(each) in _PATH_PARAMETERS)

    @property
    def view_class(self) -> type | None:
        return self.view

    @property
    def is_expected_to_write(self) -> bool:
        """Whether it is a class. A function that takes a request may as well be a helper or a middleware."""
        return self.view is not None and super().is_expected_to_write

    def before_checkpoint(self) -> None:
        self.invocation.note_arguments()

    def amend(self, amendment: Amendment) -> None:
        amend_request(self._request, amendment)
        self.invocation.amend(amendment)

    def note_return(self, response: Any) -> None:
        self.status = response.status_code if _is_response(response) else HTTPStatus.OK

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def respond(self, production: Production) -> HttpResponse:
        """Call the view again: without middleware, as in the test, but with ``ATOMIC_REQUESTS``, as in production."""
        handler = importlib.import_module("django.core.handlers.base").BaseHandler()
        try:
            response = self.invocation.replay(production, handler.make_view_atomic)
        except importlib.import_module("django.http").Http404, RowGone:
            return HttpResponse(HTTPStatus.NOT_FOUND.value)
        except importlib.import_module("django.core.exceptions").PermissionDenied:
            return HttpResponse(HTTPStatus.FORBIDDEN.value)
        if not _is_response(response):
            return HttpResponse(HTTPStatus.OK.value)
        if not getattr(response, "is_rendered", True):
            try:
                response.render()
            except Exception:  # noqa: BLE001 - a template may need what a middleware would have added to the request
                return HttpResponse.of(response.status_code, response.headers, b"")
        return response_of(response)


def _is_response(value: object) -> bool:
    return issubclass(type(value), importlib.import_module("django.http.response").HttpResponseBase)
