"""Route functions of FastAPI that a test calls itself, with its own values for their dependencies."""

import contextlib
import sys
from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from fencepost.web.adapters.direct.callees import functions_behind
from fencepost.web.adapters.direct.functions import as_json
from fencepost.web.adapters.direct.invocations import Invocation
from fencepost.web.adapters.frameworks.base import HttpRequest, HttpResponse
from fencepost.web.adapters.frameworks.operations import Payload
from fencepost.web.adapters.orms.base import RowGone
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import FunctionName, Production, Words


def route_of(function: Callable[..., Any]) -> Any:
    """Return the route of a function, or None. The router whose decorator has added it is in the same module."""
    fastapi = sys.modules.get("fastapi")
    kinds = (fastapi.APIRouter, fastapi.FastAPI) if fastapi else ()
    routers: list[Any] = [each for each in function.__globals__.values() if issubclass(type(each), kinds)]
    routes = [route for router in routers for route in router.routes if hasattr(route, "status_code")]
    return next((route for route in routes if function in functions_behind(route.endpoint)), None)


@dataclass
class RouteCall(HttpRequest):
    """A direct call of a route function."""

    api_route: Any
    invocation: Invocation
    discovered: FunctionName | None

    payload = Payload(None, Words())

    @property
    def method(self) -> str:
        return str(min(self.api_route.methods))

    @property
    def route(self) -> str:
        """The name of the function, since a router does not know the prefix under which it is included."""
        return self.invocation.name

    @property
    def url_path(self) -> str:
        return ""

    def before_checkpoint(self) -> None:
        self.invocation.note_arguments()
        self.payload = Payload(None, self.invocation.typed_words)

    def amend(self, amendment: Amendment) -> None:
        self.invocation.amend(amendment)

    def note_return(self, result: Any) -> None:
        self.status = result.status_code if _is_response(result) else self._usual_status

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        return contextlib.nullcontext()

    def respond(self, production: Production) -> HttpResponse:
        try:
            result = self.invocation.replay(production)
        except RowGone:
            return HttpResponse(HTTPStatus.NOT_FOUND.value)
        except sys.modules["starlette.exceptions"].HTTPException as error:
            return HttpResponse(int(error.status_code))
        if _is_response(result):
            return HttpResponse.of(result.status_code, result.headers, getattr(result, "body", b""))
        return HttpResponse(self._usual_status, body=as_json(result), is_json=True)

    @property
    def _usual_status(self) -> int:
        return int(self.api_route.status_code or HTTPStatus.OK)


def _is_response(result: object) -> bool:
    return isinstance(result, sys.modules["starlette.responses"].Response)
