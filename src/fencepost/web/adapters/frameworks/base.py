"""What the adapters for HTTP have in common. They alone know methods and status codes."""

import io
import re
import sys
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from http import HTTPMethod, HTTPStatus
from typing import Any, BinaryIO, Self
from urllib.parse import urlsplit

from fencepost.base.call_sites import CallStack, raising_stack
from fencepost.races.values import error_text
from fencepost.web.adapters.frameworks.operations import Operation, Payload, error_codes_in
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.recordings import WITH_ERRORS
from fencepost.web.data.units import (
    Delivery,
    Ending,
    FunctionName,
    Intent,
    Outcome,
    Production,
    Reason,
    UnitKind,
    ViewClass,
    Words,
)

NO_ROUTE = "(no route)"
"""The route in the name of an endpoint, if the URL matches none."""

_VARIABLE_SEGMENT = re.compile(r"[^/]*\d[^/]*|[^/]{20,}")
_WRITING_METHODS = (HTTPMethod.POST, HTTPMethod.PUT, HTTPMethod.PATCH, HTTPMethod.DELETE)
_REASONS: dict[int, Reason] = {
    HTTPStatus.NOT_MODIFIED: Reason.UNCHANGED,
    HTTPStatus.UNAUTHORIZED: Reason.LOGGED_OUT,
    HTTPStatus.FORBIDDEN: Reason.LOGGED_OUT,
    HTTPStatus.CONFLICT: Reason.TOO_LATE,
    HTTPStatus.GONE: Reason.TOO_LATE,
    HTTPStatus.PRECONDITION_FAILED: Reason.TOO_LATE,
    HTTPStatus.LOCKED: Reason.TOO_LATE,
}


@dataclass(frozen=True)
class HttpResponse:
    """The parts of a response that make up its outcome, in any framework."""

    status: int
    location: str = ""
    body: str = field(default="", repr=False)
    """The body if it is JSON or text, and otherwise empty."""
    is_json: bool = False
    error: str = ""
    """The exception that the application did not handle, if any."""
    error_stack: CallStack = ()

    @classmethod
    def of(cls, status: int, headers: Mapping[str, str], body: bytes) -> Self:
        """Build a response from its raw parts. ``headers`` must ignore case, or have its names in lower case."""
        content_type = headers.get("content-type", "text/plain")
        is_json = "json" in content_type
        is_text = is_json or content_type.startswith("text/") or "xml" in content_type
        text = body.decode(errors="replace") if is_text else ""
        return cls(int(status), headers.get("location", ""), text, is_json)

    def outcome(self, operation: Operation | None = None) -> Outcome:
        """Classify the response. GraphQL and JSON-RPC report their errors in the body, despite the status."""
        may_hide_errors = operation is not None and self.is_json and self.status < HTTPStatus.MULTIPLE_CHOICES
        errors = error_codes_in(self.body) if may_hide_errors else frozenset()
        target = urlsplit(self.location)
        detail = ""
        if errors:
            codes = ", ".join(sorted(errors - {""}))
            detail = f"{WITH_ERRORS} ({codes})" if codes else WITH_ERRORS
        elif self.location:
            detail = f" to {_VARIABLE_SEGMENT.sub('*', target.path)}"
        return Outcome(
            self._ending(has_errors=bool(errors)),
            str(self.status),
            detail,
            verb="responds",
            reason=_REASONS.get(self.status),
            is_redirect=bool(self.location),
            body=self.body,
            is_json=self.is_json,
            query=target.query,
            error=self.error,
            error_stack=self.error_stack,
        )

    def _ending(self, *, has_errors: bool) -> Ending:
        if self.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            return Ending.FAILED
        return Ending.REFUSED if has_errors or self.status >= HTTPStatus.BAD_REQUEST else Ending.ACCEPTED


def server_error(error: BaseException) -> HttpResponse:
    """Return what a server responds if the application raises this exception."""
    return HttpResponse(500, error=error_text(error), error_stack=raising_stack(error))


def amend_environ(environ: dict[str, Any], body: bytes, amendment: Amendment) -> BinaryIO:
    """Amend the variables of WSGI, and return the stream of the amended body."""
    for name, value in environ.items():
        if isinstance(value, str) and (name == "PATH_INFO" or name.startswith("HTTP_")):
            environ[name] = amendment.of_text(value)
    environ["QUERY_STRING"] = amendment.of_form(environ.get("QUERY_STRING", ""))
    amended = amendment.of_body(environ.get("CONTENT_TYPE", ""), body)
    environ["CONTENT_LENGTH"] = str(len(amended))
    return io.BytesIO(amended)


class HttpRequest(ABC):
    """An HTTP request as a ``Unit``. Each framework has a subclass."""

    kind = UnitKind.REQUEST
    delivery = Delivery()
    discovered: FunctionName | None = None
    payload: Payload
    status: int | None = None
    """The status of the response to the test, once the hook has seen it."""

    @property
    @abstractmethod
    def method(self) -> str: ...

    @property
    @abstractmethod
    def route(self) -> str: ...

    @property
    @abstractmethod
    def url_path(self) -> str: ...

    @property
    def view_class(self) -> type | None:
        """The class of its view, if there is one, once it has been served."""
        return None

    def before_checkpoint(self) -> None:  # noqa: B027 - most requests have nothing to prepare
        pass

    @abstractmethod
    def amend(self, amendment: Amendment) -> None: ...

    @abstractmethod
    def respond(self, production: Production) -> HttpResponse:
        """Serve the request in a replay."""

    @property
    def operation(self) -> Operation | None:
        return self.payload.operation

    @property
    def typed_words(self) -> Words:
        return self.payload.words

    @property
    def endpoint(self) -> str:
        route = self.route
        if self.operation is None or route == NO_ROUTE:
            return f"{self.method} {route}"
        return f"{self.method} {route} ({self.operation})"

    @property
    def intent(self) -> Intent:
        if self.method == HTTPMethod.GET or (self.operation is not None and self.operation.is_query):
            return Intent.READ
        return Intent.DELETE if self.method == HTTPMethod.DELETE else Intent.WRITE

    @property
    def is_expected_to_write(self) -> bool:
        if self.operation is not None and not self.operation.is_mutation:
            return False
        is_routed = self.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.METHOD_NOT_ALLOWED)
        return self.method in _WRITING_METHODS and is_routed

    @property
    def outcome(self) -> Outcome | None:
        return None if self.status is None else HttpResponse(int(self.status)).outcome()  # it may be an enum

    def replay(self, production: Production) -> Outcome:
        outcome = self.respond(production).outcome(self.operation)
        view = self.view_class
        path = getattr(sys.modules.get(view.__module__), "__file__", None) if view else None
        return replace(outcome, view=ViewClass(path, view.__qualname__)) if view and path else outcome

    def failure(self, error: BaseException) -> Outcome:
        return server_error(error).outcome()
