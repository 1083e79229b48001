"""The limits on what a function of a check file returns. Thousands of results, and of statements, stay in memory."""

from collections.abc import Iterator

from fencepost.base.notices import Topic, post
from fencepost.gate.engine.normalization import MAX_DEPTH, MAX_ITEMS
from fencepost.gate.target.functions import CheckFunction
from fencepost.gate.target.operations import operation_error

KIB = 2**10
MAX_RESULT_KIB = 4096
MAX_TICKET_KIB = 256  # it is passed to further calls, so it also becomes a part of their statements


def check_result(function: CheckFunction, normalized: object) -> None:
    """Raise ``ConfigError`` if a result is too large, and post a gap if a list in it may have been cut off."""
    parts = list(_parts_of(normalized, MAX_DEPTH))
    _require_size(function, "result", parts, MAX_RESULT_KIB, "return a digest of it")
    if any(isinstance(part, list) and len(part) == MAX_ITEMS for part in parts):
        reason = f"returns {MAX_ITEMS:,} or more items, of which only so many are compared"
        post(Topic.GAP, f"{function.line}: {function.name}() {reason}; return fewer, or a digest of them")


def check_ticket(function: CheckFunction, ticket: object) -> None:
    """Raise ``ConfigError`` if a ticket is too large. What only its connection or its client holds does not count."""
    parts = list(_parts_of(getattr(ticket, "__dict__", ticket), MAX_DEPTH))
    _require_size(function, "ticket", parts, MAX_TICKET_KIB, "return only what identifies the claim")


def _require_size(function: CheckFunction, noun: str, parts: list[object], limit_kib: int, remedy: str) -> None:
    size = sum(len(part) for part in parts if isinstance(part, str | bytes))
    if size > limit_kib * KIB:
        reason = f"returns a {noun} with {size // KIB:,} KiB of text or bytes, but the limit is {limit_kib:,} KiB"
        raise operation_error(function, reason, remedy=remedy)


def _parts_of(value: object, depth: int) -> Iterator[object]:
    yield value
    if depth and isinstance(value, list | tuple | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _parts_of(item, depth - 1)
