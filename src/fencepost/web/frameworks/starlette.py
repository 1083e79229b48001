"""Starlette and FastAPI. Every client calls the application object, as an ASGI server does."""

import asyncio
import contextlib
import functools
import re
from collections.abc import Awaitable, Callable, Iterator, MutableMapping
from dataclasses import dataclass
from typing import Any

from fencepost.patching import patched
from fencepost.web.frameworks.base import Record, run_in_new_loop
from fencepost.web.records import NotExamined, Response

MODULE = "starlette.applications"

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]

_IDENTIFIER = re.compile(r"\d+|[0-9a-f-]{32,36}")


@contextlib.contextmanager
def hook(record: Record, module: Any) -> Iterator[None]:
    call = module.Starlette.__call__

    @functools.wraps(call)
    async def recording(app: Any, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await call(app, scope, receive, send)
            return
        # The client cannot deliver the body to a fork, so fetch it beforehand. A stream might never end.
        is_streamed = any(name.lower() == b"transfer-encoding" for name, _ in scope["headers"])
        body = None if is_streamed else await _read_body(receive)
        recorded = _Request(functools.partial(call, app), scope, body)

        async def note_status(message: Message) -> None:
            if message["type"] == "http.response.start":
                recorded.status = message["status"]
            await send(message)

        with record(recorded):
            await call(app, scope, _beginning_with(body or [], receive), note_status)

    with patched(module.Starlette, "__call__", recording):
        yield


async def _read_body(receive: Receive) -> list[Message]:
    messages = [await receive()]
    while messages[-1].get("more_body"):
        messages.append(await receive())
    return messages


def _beginning_with(messages: list[Message], receive: Receive) -> Receive:
    unread = list(messages)

    async def receive_again() -> Message:
        return unread.pop(0) if unread else await receive()

    return receive_again


@dataclass
class _Request:
    application: Callable[[Scope, Receive, Send], Awaitable[None]]
    scope: Scope
    body: list[Message] | None
    status: int | None = None

    @property
    def endpoint(self) -> str:
        """The router has added the parameters to the scope, unless a middleware has passed on a copy."""
        names = {str(value): name for name, value in self.scope.get("path_params", {}).items()}
        segments = []
        for segment in self.scope["path"].split("/"):
            name = names.get(segment, "id" if _IDENTIFIER.fullmatch(segment) else None)
            segments.append(segment if name is None else f"{{{name}}}")
        return f"{self.scope['method']} {'/'.join(segments)}"

    def replay(self) -> Response:
        if self.body is None:
            raise NotExamined("receives its body as a stream")
        start, *rest = run_in_new_loop(self._serve(self.body))
        headers = {name.decode().lower(): value.decode("latin-1") for name, value in start.get("headers", ())}
        return Response.of(start["status"], headers, b"".join(message.get("body", b"") for message in rest))

    async def _serve(self, body: list[Message]) -> list[Message]:
        sent = []
        is_complete = asyncio.Event()

        async def send(message: Message) -> None:
            if message["type"] in ("http.response.start", "http.response.body"):
                sent.append(message)
            if message["type"] == "http.response.body" and not message.get("more_body"):
                is_complete.set()

        async def disconnect() -> Message:
            await is_complete.wait()
            return {"type": "http.disconnect"}

        await self.application(self.scope, _beginning_with(body, disconnect), send)
        return sent
