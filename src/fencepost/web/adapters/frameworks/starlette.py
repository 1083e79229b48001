"""The adapter for Starlette and FastAPI. Every client calls the application object, as an ASGI server does."""

import asyncio
import contextlib
import functools
from collections.abc import Awaitable, Callable, Iterator, MutableMapping
from contextvars import ContextVar, copy_context
from dataclasses import dataclass, field, replace
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.frameworks.base import NO_ROUTE, HttpRequest, HttpResponse, server_error
from fencepost.web.adapters.frameworks.operations import Payload, payload_of
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.units import Production, Record

MODULE = "starlette.applications"

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    current: ContextVar[_Request | None] = ContextVar("request", default=None)  # a regression test adds a second hook
    call = module.Starlette.__call__
    routers = Library("Starlette", "starlette").module("starlette.routing").Router
    call_router = routers.__call__

    @functools.wraps(call_router)
    async def routing(router: Any, scope: Scope, receive: Receive, send: Send) -> None:
        """Note the scope to which the router adds the route. A middleware may have passed on a copy."""
        recorded = current.get()
        if recorded is not None and scope.get("path") == recorded.path:
            recorded.routed_scope = scope
        await call_router(router, scope, receive, send)

    @functools.wraps(call)
    async def recording(app: Any, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or current.get() is not None:  # a mounted application
            await call(app, scope, receive, send)
            return
        body = await _fetch_body(scope, receive)
        recorded = _Request(functools.partial(call, app), scope, scope["path"], body, _payload_of(scope, body or []))

        async def note_status(message: Message) -> None:
            if message["type"] == "http.response.start":
                recorded.status = message["status"]
            await send(message)

        token = current.set(recorded)
        try:
            with record(recorded):
                await call(app, scope, _beginning_with(body or [], receive), note_status)
        finally:
            current.reset(token)

    with patched(module.Starlette, "__call__", recording), patched(routers, "__call__", routing):
        yield


async def _fetch_body(scope: Scope, receive: Receive) -> list[Message] | None:
    """Fetch the body beforehand, since the client cannot deliver it to a fork. Return None for a stream."""
    headers = {name.lower(): value for name, value in scope.get("headers", ())}
    if b"transfer-encoding" in headers:  # it might never end
        return None
    if headers.get(b"content-length", b"0") == b"0":  # a test that calls the application itself may never send any
        return []
    messages = [await receive()]
    while messages[-1].get("more_body"):
        messages.append(await receive())
    return messages


def _payload_of(scope: Scope, body: list[Message]) -> Payload:
    headers = {name.lower(): value for name, value in scope.get("headers", ())}
    return payload_of(headers.get(b"content-type", b""), scope.get("query_string", b""), lambda: _joined(body))


def _joined(body: list[Message]) -> bytes:
    return b"".join(message.get("body", b"") for message in body)


def _beginning_with(messages: list[Message], receive: Receive) -> Receive:
    unread = list(messages)

    async def receive_again() -> Message:
        return unread.pop(0) if unread else await receive()

    return receive_again


@dataclass
class _Request(HttpRequest):
    """A request to a Starlette application."""

    application: Callable[[Scope, Receive, Send], Awaitable[None]]
    scope: Scope
    path: str
    body: list[Message] | None
    payload: Payload
    routed_scope: Scope = field(default_factory=dict)

    @property
    def method(self) -> str:
        return str(self.scope["method"])

    @property
    def route(self) -> str:
        return route_template(self.path, self.routed_scope)

    @property
    def url_path(self) -> str:
        return self.path

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def amend(self, amendment: Amendment) -> None:
        scope = self.scope
        headers = [(name.lower(), value.decode("latin-1")) for name, value in scope.get("headers", ())]
        body = amendment.of_body(dict(headers).get(b"content-type", ""), _joined(self.body or []))
        amended = [(name, amendment.of_text(value)) for name, value in headers if name != b"content-length"]
        amended.append((b"content-length", str(len(body))))
        scope["headers"] = [(name, value.encode("latin-1")) for name, value in amended]
        scope["path"] = amendment.of_text(scope["path"])
        scope["query_string"] = amendment.of_form(scope.get("query_string", b"").decode("latin-1")).encode("latin-1")
        self.body = [{"type": "http.request", "body": body, "more_body": False}]

    def respond(self, production: Production) -> HttpResponse:
        if self.body is None:
            raise NotExamined("receives its body as a stream, which cannot be replayed")
        client = _Client(self.body or [{"type": "http.request", "body": b"", "more_body": False}], production)
        try:
            run_in_new_loop(client.request(self.application, self.scope), copy_context())
        except Exception as error:
            if not client.is_complete.is_set():
                raise
            return replace(server_error(error), status=client.response().status)  # as after a background task
        return client.response()


class _Client:
    """The client's end of a replayed ASGI request."""

    def __init__(self, body: list[Message], production: Production) -> None:
        self.is_complete = asyncio.Event()
        self._body = body
        self._production = production
        self._start: Message = {}
        self._chunks: list[bytes] = []

    async def request(self, application: Callable[[Scope, Receive, Send], Awaitable[None]], scope: Scope) -> None:
        await application(scope, _beginning_with(self._body, self._disconnect), self._send)
        await self._commit()

    def response(self) -> HttpResponse:
        headers = {name.decode().lower(): value.decode("latin-1") for name, value in self._start.get("headers", ())}
        return HttpResponse.of(self._start["status"], headers, b"".join(self._chunks))

    async def _send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self._start = message
            await self._commit()  # before the background tasks, which may wait for a lock of the session
        elif message["type"] == "http.response.body":
            self._chunks.append(message.get("body", b""))
            if not message.get("more_body"):
                self.is_complete.set()

    async def _commit(self) -> None:
        if self._start["status"] < 400:
            await self._production.commit_injected()

    async def _disconnect(self) -> Message:
        await self.is_complete.wait()
        return {"type": "http.disconnect"}


def route_template(path: str, scope: Scope) -> str:
    """Return the path with the names of its parameters. The route knows only the part after any mount or prefix."""
    if "endpoint" not in scope:
        return NO_ROUTE
    parameters = dict(scope.get("path_params", {}))
    route = scope.get("route")
    start = _start_of_route(path, route, parameters) if hasattr(route, "endpoint") else None
    if route is None or start is None:
        return _with_names(path, parameters)
    outer = {name: value for name, value in parameters.items() if name not in route.param_convertors}
    return _with_names(path[:start], outer) + str(route.path_format)


def _start_of_route(path: str, route: Any, parameters: dict[str, object]) -> int | None:
    for start in range(len(path) + 1):
        if match := route.path_regex.match(path[start:]):
            values = {name: route.param_convertors[name].convert(text) for name, text in match.groupdict().items()}
            if all(parameters.get(name) == value for name, value in values.items()):
                return start
    return None


def _with_names(path: str, parameters: dict[str, object]) -> str:
    segments = path.split("/")
    for name, value in parameters.items():
        if str(value) in segments:
            segments[segments.index(str(value))] = f"{{{name}}}"
    return "/".join(segments)
