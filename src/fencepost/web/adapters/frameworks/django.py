"""The adapter for Django. Its test clients, those of REST framework and WebTest all pass through ``BaseHandler``."""

import contextlib
import functools
import importlib
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.frameworks.base import NO_ROUTE, HttpRequest, HttpResponse, amend_environ, server_error
from fencepost.web.adapters.frameworks.operations import MAX_BODY_BYTES, Payload, payload_of, peek
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import Production, Record

MODULE = "django.core.handlers.base"

_NAMED_GROUP = re.compile(r"\(\?P(<\w+>)(?:[^()]|\([^()]*\))*\)")
_REGEX_SYNTAX = re.compile(r"\\Z|[$^\\]|(?<=/)\?")


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    get_response = module.BaseHandler.get_response
    get_response_async = module.BaseHandler.get_response_async

    @functools.wraps(get_response)
    def recording(handler: Any, request: Any) -> Any:
        recorded = _Request(request, payload_of_request(request), functools.partial(get_response, handler, request))
        with record(recorded):
            response = get_response(handler, request)
            recorded.status = response.status_code
        return response

    @functools.wraps(get_response_async)
    async def recording_async(handler: Any, request: Any) -> Any:
        async def serve() -> Any:
            async with importlib.import_module("asgiref.sync").ThreadSensitiveContext():  # as under ASGI
                return await get_response_async(handler, request)

        recorded = _Request(request, payload_of_request(request), lambda: run_in_new_loop(serve()))
        with record(recorded):
            response = await get_response_async(handler, request)
            recorded.status = response.status_code
        return response

    with (
        patched(module.BaseHandler, "get_response", recording),
        patched(module.BaseHandler, "get_response_async", recording_async),
    ):
        yield


def payload_of_request(request: Any) -> Payload:
    content_type = request.META.get("CONTENT_TYPE", "")
    return payload_of(content_type, request.META.get("QUERY_STRING", ""), lambda: _peek_body(request))


def amend_request(request: Any, amendment: Amendment) -> None:
    """Amend a request whose body is still unread."""
    query = request.META.get("QUERY_STRING", "")
    request._stream = amend_environ(request.META, _peek_body(request), amendment)  # noqa: SLF001 - see `_peek_body`
    request.path = amendment.of_text(request.path)
    request.path_info = amendment.of_text(request.path_info)
    vars(request).pop("headers", None)  # a cached property
    if request.META["QUERY_STRING"] != query:  # otherwise keep what a test may have assigned
        vars(request).pop("GET", None)


def response_of(response: Any) -> HttpResponse:
    body = b"" if response.streaming else response.content
    return HttpResponse.of(response.status_code, response.headers, body)


def _peek_body(request: Any) -> bytes:
    """Return the start of the body without consuming it.

    ``request.body`` would change how uploads are parsed and limited, and no public attribute leads to the source.
    """
    stream = request._stream  # noqa: SLF001 - see above
    if limited_read := getattr(stream, "_read", None):  # a LimitedStream
        stream = limited_read.__self__
    if payload := getattr(stream, "_FakePayload__content", None):  # of the test client, which cannot be rewound
        return bytes(payload.getvalue()[:MAX_BODY_BYTES])
    return peek(stream, request.META.get("CONTENT_LENGTH"))


@dataclass
class _Request(HttpRequest):
    """A request that has reached a handler of Django."""

    request: Any
    payload: Payload
    serve: Callable[[], Any]

    @property
    def method(self) -> str:
        return str(self.request.method)

    @property
    def route(self) -> str:
        match = self.request.resolver_match
        return NO_ROUTE if match is None else "/" + _REGEX_SYNTAX.sub("", _NAMED_GROUP.sub(r"\1", match.route))

    @property
    def url_path(self) -> str:
        return str(self.request.path)

    @property
    def view_class(self) -> type | None:
        view: Any = getattr(self.request.resolver_match, "func", None)
        if hasattr(view, "model_admin"):
            return type(view.model_admin)
        return getattr(view, "view_class", None) or getattr(view, "cls", None)  # a ViewSet has only the latter

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def amend(self, amendment: Amendment) -> None:
        amend_request(self.request, amendment)

    def respond(self, _production: Production) -> HttpResponse:
        """Serve the request again. The settings have been applied along with those of the database."""
        errors = []

        def note_error(**_: object) -> None:
            if error := sys.exception():
                errors.append(server_error(error))

        importlib.import_module("django.core.signals").got_request_exception.connect(note_error)
        response = self.serve()
        return errors[0] if errors else response_of(response)
