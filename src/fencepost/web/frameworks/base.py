"""The interface between the hook for a web framework and the recorder."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from contextvars import Context
from dataclasses import dataclass
from typing import Any, Protocol, TypeVar

from fencepost.program.call_sites import raising_stack
from fencepost.races.values import error_text
from fencepost.web.frameworks.operations import Operation
from fencepost.web.records import HttpResponse

NO_ROUTE = "(no route)"
"""In the name of an endpoint, if the URL matches none."""

ResultT = TypeVar("ResultT")


@dataclass(frozen=True)
class Production:
    """What a replay must do as in production, and unlike its test."""

    settings: Mapping[str, object]
    commit_injected: Callable[[], Awaitable[None]]
    """For a framework whose tests replace the dependency that commits."""


class IncomingRequest(Protocol):
    """A request that the application is about to serve."""

    status: int | None
    """The hook sets this once the application has responded to the test."""
    operation: Operation | None

    @property
    def endpoint(self) -> str:
        """The method, the route and any operation. It is known once the request has been served."""

    def replay(self, production: Production) -> HttpResponse:
        """Serve the request. This is called in a fork that was made before the application saw it."""

    def application_context(self) -> AbstractContextManager[object]:
        """Return the context that code needs in order to use the application's ORM outside of a request."""


Record = Callable[[IncomingRequest], AbstractContextManager[None]]
"""A hook lets the application serve each request within this context."""


def endpoint_name(method: str, route: str, operation: Operation | None) -> str:
    if operation is None or route == NO_ROUTE:
        return f"{method} {route}"
    return f"{method} {route} ({operation})"


def server_error(error: BaseException) -> HttpResponse:
    """Return what a server responds if the application raises this exception."""
    return HttpResponse(500, error=error_text(error), error_stack=raising_stack(error))


def run_in_new_loop(coroutine: Coroutine[Any, Any, ResultT], context: Context | None = None) -> ResultT:
    """Run a coroutine in a fork. It needs a new thread: the forking one may be in the middle of another event loop."""
    with ThreadPoolExecutor(max_workers=1) as thread:
        return thread.submit((context or Context()).run, asyncio.run, coroutine).result()
