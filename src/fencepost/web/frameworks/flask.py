"""Flask. Every client calls the application object, as a WSGI server does."""

import contextlib
import functools
import importlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.patching import patched
from fencepost.web.frameworks.base import Production, Record, server_error
from fencepost.web.records import Response

MODULE = "flask"


@contextlib.contextmanager
def hook(record: Record, flask: Any) -> Iterator[None]:
    call = flask.Flask.__call__

    @functools.wraps(call)
    def recording(app: Any, environ: dict[str, Any], start_response: Any) -> Any:
        recorded = _Request(functools.partial(call, app), app.config, environ)

        def note_route(_sender: object, **_: object) -> None:
            if flask.request.url_rule is not None and recorded.route is None:
                recorded.route = flask.request.script_root + flask.request.url_rule.rule

        def note_status(status: str, *arguments: Any, **options: Any) -> Any:
            recorded.status = int(status.split(maxsplit=1)[0])
            return start_response(status, *arguments, **options)

        with flask.request_started.connected_to(note_route), record(recorded):
            return call(app, environ, note_status)

    with patched(flask.Flask, "__call__", recording):
        yield


@dataclass
class _Request:
    application: Callable[..., Any]
    config: dict[str, object]
    environ: dict[str, Any]
    route: str | None = None
    status: int | None = None

    @property
    def endpoint(self) -> str:
        return f"{self.environ['REQUEST_METHOD']} {self.route or '(no route)'}"

    def replay(self, production: Production) -> Response:
        self.config.update({name: value for name, value in production.settings.items() if name.isupper()})
        errors = []

        def note_error(_sender: object, exception: BaseException, **_: object) -> None:
            errors.append(server_error(exception))

        importlib.import_module("flask").got_request_exception.connect(note_error)
        run_wsgi_app = importlib.import_module("werkzeug.test").run_wsgi_app
        chunks, status, headers = run_wsgi_app(self.application, self.environ, buffered=True)
        if errors:
            return errors[0]
        return Response.of(int(status.split()[0]), headers, b"".join(chunks))
