"""GraphQL and JSON-RPC, which serve all operations at one URL, and refuse one with the status 200.

A request is recognized by the form of its body, so that this works with any library and at any URL.
"""

import contextlib
import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from json import loads  # tests may replace that of the module
from typing import Any, BinaryIO
from urllib.parse import parse_qsl, unquote_plus

from fencepost.web.adapters.frameworks.graphql import selected_operation
from fencepost.web.data.units import Words, words_in

MAX_BODY_BYTES = 4 * 1024 * 1024
"""How much of a body is read. In a longer upload, the operation comes before the files."""

_PERSISTED_QUERY_KEYS = frozenset({"extensions", "id", "documentId", "doc_id"})
_GRAPHQL_KEYS = _PERSISTED_QUERY_KEYS | {"query", "variables", "operationName"}
_JSON_RPC_1_KEYS = frozenset({"method", "params", "id"})
_NAME = re.compile(r"[\w.:/$-]{1,100}")
_CODE = re.compile(r"-?\d{1,6}|[A-Za-z_.-]{1,40}")
"""The form of an error code. Anything else may differ from one request to the next."""
_JSON_ESCAPES = re.compile(r"(\\u[0-9a-fA-F]{4}|\\[\\bfnrt])+")
_TEXT_PART = re.compile(r'; name="?([^";\s]+)"?\r\n(?:[^\r\n]+\r\n)*\r\n(.*?)\r\n--', re.DOTALL)


@dataclass(frozen=True)
class Operation:
    """What a request asks for. A batch counts as one operation with several names."""

    names: frozenset[str]
    is_query: bool = False
    is_mutation: bool = False
    """Whether it is a mutation of GraphQL. Nothing says whether a method of JSON-RPC is meant to write."""

    def __str__(self) -> str:
        names = ", ".join(sorted(self.names))
        return f"query {names}".rstrip() if self.is_query else names


@dataclass(frozen=True)
class Payload:
    """What a client has sent in the query string and the body."""

    operation: Operation | None
    words: Words


def payload_of(content_type: str | bytes, query_string: str | bytes, read_body: Callable[[], bytes]) -> Payload:
    """Read a payload. ``read_body`` must leave the body to the application."""
    texts = []
    with contextlib.suppress(Exception):  # a test may send anything, and only the application may object to it
        texts.append(unquote_plus(os.fsdecode(query_string)))
        body = read_body()[:MAX_BODY_BYTES].decode(errors="replace")
        if os.fsdecode(content_type).lower().startswith("multipart/"):  # without its boundaries and its files
            body = " ".join(text for part in _TEXT_PART.findall(body) for text in part)
        texts += [body, unquote_plus(body)]
        texts.append(_JSON_ESCAPES.sub(lambda escapes: loads(f'"{escapes[0]}"'), body))
    return Payload(operation_of(content_type, query_string, read_body), words_in(" ".join(texts)))


def operation_of(
    content_type: str | bytes, query_string: str | bytes, read_body: Callable[[], bytes]
) -> Operation | None:
    """Return None for an ordinary request. ``read_body`` must leave the body to the application."""
    try:
        message = _decode(os.fsdecode(content_type).lower(), os.fsdecode(query_string), read_body)
        found = [_operation_in(call) for call in _as_list(message)]
    except Exception:  # noqa: BLE001 - a test may send anything, and only the application may object to it
        return None
    operations = [each for each in found if each is not None]
    if not operations:
        return None
    operations = [each for each in operations if not each.is_query] or operations
    return replace(operations[0], names=frozenset(name for each in operations for name in each.names))


def peek(stream: BinaryIO, content_length: object) -> bytes:
    """Read a body without consuming it. This raises before it reads if the stream cannot be rewound."""
    start = int(stream.seek(0, os.SEEK_CUR))  # a wrapper may return None
    try:
        return stream.read(min(int(str(content_length or MAX_BODY_BYTES)), MAX_BODY_BYTES))
    finally:
        stream.seek(start)


def _decode(content_type: str, query_string: str, read_body: Callable[[], bytes]) -> object:
    body = read_body().decode(errors="replace")
    if not body:
        return dict(parse_qsl(query_string))
    if content_type.startswith("multipart/"):
        parts = dict(_TEXT_PART.findall(body))
        return loads(parts["operations"]) if "operations" in parts else parts
    if content_type.partition(";")[0] == "application/graphql":
        return {**dict(parse_qsl(query_string)), "query": body}
    if body.lstrip().startswith(("{", "[")):
        return loads(body)
    return dict(parse_qsl(body)) if "urlencoded" in content_type else None


def _operation_in(call: object) -> Operation | None:
    if not isinstance(call, dict):
        return None
    match call:
        case {"method": str(method)} if "jsonrpc" in call or call.keys() == _JSON_RPC_1_KEYS:
            return Operation(frozenset({method})) if _NAME.fullmatch(method) else None
        case {"query": str(document)} if call.keys() <= _GRAPHQL_KEYS:
            return _graphql_operation(document, call.get("operationName"))
        case {"operationName": str(name)} if call.keys() <= _GRAPHQL_KEYS and call.keys() & _PERSISTED_QUERY_KEYS:
            return Operation(frozenset({name})) if _NAME.fullmatch(name) else None  # only the server has the document
    return None


def _graphql_operation(document: str, name: object) -> Operation | None:
    try:
        selected = selected_operation(document, name)
    except ValueError:
        return None
    is_mutation = selected.kind == "mutation" and bool(selected.fields)
    return Operation(frozenset(selected.fields), is_query=not is_mutation, is_mutation=is_mutation)


def error_codes_in(body: str) -> frozenset[str]:
    """Return those of the errors that the JSON of a response reports. An error without a code has an empty one."""
    errors: list[object] = []
    with contextlib.suppress(ValueError):
        errors = [error for reply in _as_list(loads(body)) for error in _errors_in(reply)]
    return frozenset(map(_code_of, errors))


def _errors_in(reply: object) -> Iterator[object]:
    """Yield the errors of a reply and of its payloads.

    A payload reports the errors that are part of the schema, in a field such as ``errors`` or ``userErrors``.
    """
    if not isinstance(reply, dict):
        return
    yield from _as_list(reply.get("error") or [])
    data = reply.get("data")
    payloads = data.values() if isinstance(data, dict) else [reply.get("result")]
    for holder in (reply, *payloads):
        if isinstance(holder, dict):
            for key, value in holder.items():
                if key.lower().endswith("errors") and value and isinstance(value, list | dict):
                    yield from _as_list(value)


def _code_of(error: object) -> str:
    match error:
        case {"code": code} | {"extensions": {"code": code}} if code is not None and _CODE.fullmatch(str(code)):
            return str(code)
    return ""


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
