"""The adapter for Flask. Every client calls the application object, as a WSGI server does."""

import contextlib
import functools
import importlib
import inspect
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.private import Library
from fencepost.web.adapters.frameworks.base import NO_ROUTE, HttpRequest, HttpResponse, amend_environ, server_error
from fencepost.web.adapters.frameworks.operations import Payload, payload_of, peek
from fencepost.web.data.amendments import Amendment
from fencepost.web.data.units import Production, Record

MODULE = "flask"


@contextlib.contextmanager
def hook(record: Record, flask: Any) -> Iterator[None]:
    current: ContextVar[_Request | None] = ContextVar("request", default=None)  # a regression test adds a second hook
    Library("Flask", "flask").require(flask, "got_request_exception")  # a replay patches it
    call = flask.Flask.__call__
    preprocess = flask.Flask.preprocess_request

    @functools.wraps(preprocess)
    def noting_route(app: Any) -> Any:
        """Note the route of the request. A signal would need blinker, which is optional before Flask 2.3."""
        recorded = current.get()
        if recorded is not None and recorded.rule is None and flask.request.url_rule is not None:
            recorded.rule = flask.request.script_root + flask.request.url_rule.rule
            recorded.view = app.view_functions.get(flask.request.endpoint)
        return preprocess(app)

    @functools.wraps(call)
    def recording(app: Any, environ: dict[str, Any], start_response: Any) -> Any:
        if current.get() is not None:  # a mounted application
            return call(app, environ, start_response)
        recorded = _Request(functools.partial(call, app), app, environ, _payload_of(environ))

        def note_status(status: str, *arguments: Any, **options: Any) -> Any:
            recorded.status = int(status.split(maxsplit=1)[0])
            return start_response(status, *arguments, **options)

        token = current.set(recorded)
        try:
            with record(recorded):
                return call(app, environ, note_status)
        finally:
            current.reset(token)

    with patched(flask.Flask, "__call__", recording), patched(flask.Flask, "preprocess_request", noting_route):
        yield


def _payload_of(environ: dict[str, Any]) -> Payload:
    return payload_of(environ.get("CONTENT_TYPE", ""), environ.get("QUERY_STRING", ""), lambda: _peek_body(environ))


def _peek_body(environ: dict[str, Any]) -> bytes:
    return peek(environ["wsgi.input"], environ.get("CONTENT_LENGTH"))


@dataclass
class _Request(HttpRequest):
    """A request to a Flask application."""

    application: Callable[..., Any]
    app: Any
    environ: dict[str, Any]
    payload: Payload
    rule: str | None = None
    view: object = None

    @property
    def method(self) -> str:
        return str(self.environ["REQUEST_METHOD"])

    @property
    def route(self) -> str:
        return self.rule or NO_ROUTE

    @property
    def url_path(self) -> str:
        return str(self.environ.get("PATH_INFO", ""))

    @property
    def view_class(self) -> type | None:
        return type(self.view.__self__) if inspect.ismethod(self.view) else getattr(self.view, "view_class", None)

    def application_context(self) -> contextlib.AbstractContextManager[object]:
        context: contextlib.AbstractContextManager[object] = self.app.app_context()
        return context

    def amend(self, amendment: Amendment) -> None:
        self.environ["wsgi.input"] = amend_environ(self.environ, _peek_body(self.environ), amendment)

    def respond(self, production: Production) -> HttpResponse:
        self.app.config.update({name: value for name, value in production.settings.items() if name.isupper()})
        errors = []
        signal = importlib.import_module("flask").got_request_exception
        send = signal.send

        def noting_error(*sender: object, exception: BaseException, **options: object) -> Any:
            """Note an unhandled exception. To connect to the signal would need blinker."""
            errors.append(server_error(exception))
            return send(*sender, exception=exception, **options)

        run_wsgi_app = importlib.import_module("werkzeug.test").run_wsgi_app
        with patched(signal, "send", noting_error):
            chunks, status, headers = run_wsgi_app(self.application, self.environ, buffered=True)
        response = HttpResponse.of(int(status.split()[0]), headers, b"".join(chunks))
        is_refusal = 400 <= response.status < 500  # Flask-RESTX and Flask-RESTful send the signal for these, too
        if errors and not is_refusal:
            return errors[0]
        return response
