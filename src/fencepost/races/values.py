"""Takes results and stored values apart, so that one volatile part does not keep the others from being compared."""

import dataclasses
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum
from typing import Any, NamedTuple, TypeGuard, cast
from urllib.parse import parse_qs
from uuid import UUID

from fencepost.base.values import slots_of

MAX_OBJECT_DEPTH = 4
"""An object that lies within this many others is more likely a connection pool or a logger than a part of a result."""
MAX_KEY_LENGTH = 20
"""A longer key may be a random token, which must not become a part of a path."""
STATUS_PATH = ".status_code"

_ADDRESS = re.compile(r" at 0x[0-9a-f]+")
_LEADING_REMARKS = re.compile(r"\A(?:\([^()\n]*\)\n)+")
"""Whole lines in parentheses before a message, as SQLAlchemy's "(raised as a result of Query-invoked autoflush)"."""


class Leaf(NamedTuple):
    """A part of a value that has no parts itself."""

    path: str
    """The way to it, such as ``.lines[0]``. Empty for the value itself."""
    text: str
    is_opaque: bool = False
    """Whether the text only names the type, because the content cannot be seen."""
    is_key: bool = False
    """Whether it is the key of an item in a mapping. Keys that are all names become a part of the path instead."""


class _Item(NamedTuple):
    key: object
    value: object


def leaves_of(value: object) -> tuple[Leaf, ...]:
    """Return a copy of the value as text. A string or bytes that hold a JSON object or array are taken apart, too."""
    return tuple(_leaves(value, "", ancestors=(), depth=0))


def error_text(error: BaseException) -> str:
    """Return the type of an exception, and the first line of its message."""
    text = _ADDRESS.sub("", str(error)).strip()
    message = _LEADING_REMARKS.sub("", text).partition("\n")[0]
    name = type(error).__name__
    return f"{name}: {message}" if message else name


def raised_text(error: BaseException) -> str:
    """Like ``error_text``, with the target if the exception is a redirect."""
    location = _location(error)
    return error_text(error) if location is None else f"{error_text(error)} ({location})"


def _leaves(value: object, path: str, ancestors: tuple[int, ...], depth: int) -> Iterator[Leaf]:
    value = _decoded(value)
    if id(value) in ancestors:
        yield Leaf(path, "...")
        return
    if _is_lazy(value):
        yield _opaque(value, path)
        return
    parts = _items(value)
    if parts is None:
        parts = _attributes(value)
        depth += 1
    if not parts:
        yield _leaf(value, path)
    elif depth > MAX_OBJECT_DEPTH:
        yield _opaque(value, path)
    else:
        key_path = f"{path}[0]" if isinstance(value, _Item) else None
        for name, part in parts:
            for leaf in _leaves(part, path + name, (*ancestors, id(value)), depth):
                yield leaf._replace(is_key=True) if leaf.path == key_path else leaf


def _leaf(value: object, path: str) -> Leaf:
    if isinstance(value, BaseException):
        return Leaf(path, error_text(value))
    try:
        text = str(value)
    except Exception:  # noqa: BLE001 - an ORM's object may need its closed session, for instance
        return _opaque(value, path)
    if text == object.__repr__(value):
        return _opaque(value, path)
    return Leaf(path, _ADDRESS.sub("", text))


def _opaque(value: object, path: str) -> Leaf:
    return Leaf(path, f"<{type(value).__name__}>", is_opaque=True)


def _decoded(value: object) -> object:
    if isinstance(value, bytes | bytearray | memoryview):
        value = bytes(value).decode(errors="backslashreplace")
    if isinstance(value, str) and value.startswith(("{", "[")):
        try:
            return json.loads(value, parse_float=str)
        except ValueError, RecursionError:
            return value
    return value


def _is_lazy(value: object) -> bool:
    """Return whether reading the value would consume it or run a query, as with a cursor or a Django QuerySet."""
    return any(hasattr(type(value), name) for name in ("__next__", "fetchone", "iterator"))


def _items(value: object) -> list[tuple[str, object]] | None:
    """Return the items of a container, or None if the value is not one."""
    if _is_mapping(value):
        items = sorted(value.items(), key=lambda item: str(item[0]))
        if all(_is_name(key) for key, _ in items):
            return [(f".{key}", item) for key, item in items]
        value = [_Item(*item) for item in items]
    elif isinstance(value, set | frozenset):
        value = sorted(value, key=str)
    if isinstance(value, Sequence) and not isinstance(value, str):
        return [(f"[{index}]", item) for index, item in enumerate(value)]
    return None


def _is_mapping(value: object) -> TypeGuard[Mapping[object, object]]:
    """Also accept a row such as asyncpg's ``Record``, which is no ``Mapping`` because it iterates over its values."""
    if isinstance(value, Mapping):
        return True
    if isinstance(value, Sequence):  # its items may leave out a column whose name is repeated
        return False
    has_methods = all(callable(getattr(type(value), name, None)) for name in ("keys", "items"))
    return has_methods and not getattr(value, "__dict__", None)


def _is_name(key: object) -> bool:
    return isinstance(key, str) and key.isidentifier() and len(key) <= MAX_KEY_LENGTH


def _attributes(value: object) -> list[tuple[str, object]]:
    if isinstance(value, str | int | float | UUID | Enum | BaseException | type):
        return []
    if response := _response_parts(value):
        return response
    if dataclasses.is_dataclass(value):
        return [(f".{field.name}", getattr(value, field.name)) for field in dataclasses.fields(value) if field.compare]
    attributes = sorted(getattr(value, "__dict__", {}).items())
    public = [(name, part) for name, part in attributes if not name.startswith("_")]
    public += [(name, getattr(value, name)) for name in sorted(slots_of(value)) if not name.startswith("_")]
    return [(f".{name}", part) for name, part in public or attributes]


def _response_parts(value: object) -> list[tuple[str, object]]:
    """Return the status, the body and the redirects of an HTTP response. The rest leads into the whole framework."""
    status = _attribute_or_none(value, "status_code")
    if not isinstance(status, int):
        return []
    for name in ("content", "data", "body"):
        body = _attribute_or_none(value, name)
        if isinstance(body, bytes):
            return [(STATUS_PATH, status), (f".{name}", body), *_redirect_parts(value)]
    return []


def _redirect_parts(response: object) -> list[tuple[str, object]]:
    """Return where a response sends its client, and where a client that follows redirects was sent before."""
    parts = _url_parts(".location", _location(response))
    for index, url in enumerate(_followed_locations(response)):
        parts += _url_parts(f".followed[{index}]", url)
    return parts


def _followed_locations(response: object) -> list[str | None]:
    if isinstance(chain := _attribute_or_none(response, "redirect_chain"), list):  # Django's test client
        return [url for url, _status in chain]
    history = _attribute_or_none(response, "history")
    return list(map(_location, history)) if isinstance(history, list | tuple) else []


def _location(response: object) -> str | None:
    try:
        headers = dict(cast("Any", response).headers)
    except Exception:  # noqa: BLE001 - it may be any object
        return None
    return next((str(value) for name, value in headers.items() if str(name).lower() == "location"), None)


def _url_parts(path: str, url: str | None) -> list[tuple[str, object]]:
    """Split off the parameters, since a random one would otherwise make the whole URL count as a token."""
    if url is None:
        return []
    address, _, query = url.partition("?")
    if not query:
        return [(path, address)]
    return [(path, address), (f"{path}_query", parse_qs(query, keep_blank_values=True))]


def _attribute_or_none(value: object, name: str) -> object:
    try:
        return getattr(value, name)
    except Exception:  # noqa: BLE001 - a property may need a body that was not read, or an ORM's closed session
        return None
