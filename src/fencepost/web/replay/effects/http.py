"""Reports the HTTP requests that change something on another server. The test's mock still responds to them.

A request that is not mocked gets no further than the sandbox.
"""

import contextlib
import functools
import json
import re
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit

from fencepost.base.effect_calls import idempotency_key
from fencepost.web.replay.effects.reporter import EffectReporter, patch_unless_mocked
from fencepost.web.replay.messages import EffectKind

UNSAFE_METHODS = frozenset({"POST", "PUT", "PATCH", "DELETE"})

_IDEMPOTENT_METHODS = frozenset({"PUT", "DELETE"})
_QUERY_PATH = re.compile(r"(token|verify|validate|introspect(ion)?|search|query|lookup)/?$", re.IGNORECASE)
"""The paths to which, by convention, a POST only asks a question."""
_IN_PROCESS_TRANSPORTS = frozenset({"ASGITransport", "WSGITransport", "_TestClientTransport", "DjangoTestAdapter"})


def watch(reporter: EffectReporter) -> None:
    reporter.link.on_import("requests.sessions", functools.partial(_watch_requests, reporter))
    for package in ("httpx", "httpx2"):
        reporter.link.on_import(package, functools.partial(_watch_httpx, reporter))


def report_request(reporter: EffectReporter, method: str, url: str, details: Mapping[str, Any]) -> None:
    """Report an HTTP request, unless it only reads.

    ``details`` may hold an idempotency key. They are not shown, and neither are the credentials in the URL.
    """
    parts = urlsplit(url)
    if method not in UNSAFE_METHODS or (method == "POST" and _QUERY_PATH.search(parts.path)):
        return
    key = (parts.path or "/") if method in _IDEMPOTENT_METHODS else idempotency_key(dict(details))
    reporter.report(EffectKind.CALL, f"{method} {parts.hostname or ''}".strip(), {"path": parts.path}, key)


def _watch_requests(reporter: EffectReporter, module: Any) -> None:
    send = module.Session.send

    def watched_send(session: Any, request: Any, **options: Any) -> Any:
        if type(session.get_adapter(request.url)).__name__ in _IN_PROCESS_TRANSPORTS:
            return send(session, request, **options)
        with _mocked(reporter, request):
            response = send(session, request, **options)
        _report_exchange(reporter, request, request.body, response)
        return response

    patch_unless_mocked(module, module.Session, "send", watched_send)


def _watch_httpx(reporter: EffectReporter, httpx: Any) -> None:
    send, send_async = httpx.Client.send, httpx.AsyncClient.send

    def is_in_process(client: Any, request: Any) -> bool:
        return type(client._transport_for_url(request.url)).__name__ in _IN_PROCESS_TRANSPORTS  # noqa: SLF001 - not public

    def body_of(request: Any) -> bytes | None:
        return request.content if isinstance(request.stream, httpx.ByteStream) else None

    def watched_send(client: Any, request: Any, **options: Any) -> Any:
        if is_in_process(client, request):
            return send(client, request, **options)
        with _mocked(reporter, request):
            response = send(client, request, **options)
        _report_exchange(reporter, request, body_of(request), response)
        return response

    async def watched_send_async(client: Any, request: Any, **options: Any) -> Any:
        if is_in_process(client, request):
            return await send_async(client, request, **options)
        with _mocked(reporter, request):
            response = await send_async(client, request, **options)
        _report_exchange(reporter, request, body_of(request), response)
        return response

    patch_unless_mocked(httpx, httpx.Client, "send", watched_send)
    patch_unless_mocked(httpx, httpx.AsyncClient, "send", watched_send_async)


@contextlib.contextmanager
def _mocked(reporter: EffectReporter, request: Any) -> Iterator[None]:
    with reporter.in_test_double(is_effect=True):
        try:
            yield
        except Exception as error:
            # requests-mock and responses raise a ConnectionError, which the application would take for an outage.
            if type(error).__name__ == "NoMockAddress" or "refused by Responses" in str(error):
                host = urlsplit(str(request.url)).hostname
                reporter.give_up(f"sends a {request.method} request to {host} that its test has not mocked")
            raise


def _report_exchange(reporter: EffectReporter, request: Any, body: Any, response: Any) -> None:
    if has_failed(response):
        return
    details = {"headers": dict(request.headers)}
    with contextlib.suppress(TypeError, ValueError):
        details["body"] = json.loads(body)
    report_request(reporter, request.method, str(request.url), details)


def has_failed(response: object) -> bool:
    """Return whether a response is an error.

    A server that declines a request has done nothing, so the request may be repeated.
    """
    status = getattr(response, "status_code", None)
    return isinstance(status, int) and status >= 400
