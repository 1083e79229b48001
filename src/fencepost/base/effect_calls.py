"""Writes the call of an effect as text, without its secrets, and matches that text against a pattern."""

import enum
import re
from collections.abc import Iterable, Mapping
from typing import Any

ANY = "..."
"""In a pattern for the text of a call, this stands for anything."""
MAX_NESTING = 4  # a container may contain itself
MAX_LENGTH = 2000  # of the text of an argument, which may be an attachment
KEY_NAMES = ("idempotencykey", "xidempotencykey")  # in lower case, without hyphens and underscores
PLAIN_MODULES = ("datetime", "decimal", "fractions", "pathlib", "uuid")
UNRECORDED_NAME = re.compile(
    r"password|passwd|secret|token|credential|cookie|api.?key|authorization|^auth$", re.IGNORECASE
)
"""The value of a parameter or a dict key with such a name is a secret, and is neither shown nor compared.

Do not add a name here, since two effects that differ only in that argument would count as equal. To hide a value from
the reports, add its name to ``base.text.SECRET_NAME``.
"""


def describe_value(value: Any, depth: int = MAX_NESTING) -> str:
    """Return the text of an argument. Most objects show only their type, because their ``repr`` may run a query."""
    kind = type(value)
    is_plain = issubclass(kind, int | float | str | bytes | enum.Enum)
    if value is None or is_plain or kind.__module__.split(".")[0] in PLAIN_MODULES:
        return repr(value)
    if depth and issubclass(kind, dict):
        items = [
            f"{describe_value(key, depth - 1)}: {_describe_named(key, item, depth - 1)}" for key, item in value.items()
        ]
        return f"{{{', '.join(sorted(items))}}}"
    if depth and issubclass(kind, set | frozenset):
        return f"{{{', '.join(sorted(describe_value(item, depth - 1) for item in value))}}}"
    if depth and issubclass(kind, list | tuple):
        return f"[{', '.join(describe_value(item, depth - 1) for item in value)}]"
    return f"<{kind.__name__}>"


def _describe_named(name: object, value: Any, depth: int = MAX_NESTING) -> str:
    is_secret = type(name) is str and UNRECORDED_NAME.search(name)
    return ANY if is_secret else describe_value(value, depth)


def describe_arguments(arguments: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return the name and the text of each argument, without ``self``. One that has no name gets its position."""
    described = []
    for name, value in arguments.items():
        if name == "*":
            described += [(str(position), describe_value(item)) for position, item in enumerate(value)]
        elif name not in ("self", "cls"):
            described.append((name, _describe_named(name, value)))
    return [(name, text if len(text) <= MAX_LENGTH else ANY) for name, text in described]


def idempotency_key(arguments: dict[Any, Any], depth: int = MAX_NESTING) -> str:
    """Return the text of the key among these arguments, or in a dict among them, such as HTTP headers."""
    for name, value in arguments.items():
        if isinstance(name, str) and name.lower().replace("-", "").replace("_", "") in KEY_NAMES and value is not None:
            return describe_value(value)
        is_dict = issubclass(type(value), dict)  # ``isinstance`` would make a lazy object load itself
        if is_dict and depth and (key := idempotency_key(value, depth - 1)):
            return key
    return ""


def effect_text(name: str, arguments: Iterable[tuple[str, str]]) -> str:
    """Write the call of an effect, given its described arguments."""
    texts = [text if parameter.isdigit() else f"{parameter}={text}" for parameter, text in arguments]
    return f"{name}({', '.join(texts)})"


def count_matches(pattern: str, texts: Iterable[str]) -> int:
    """Return how many of these calls match a pattern such as ``send(to='ann', token=...)``."""
    expression = re.compile(".*".join(map(re.escape, pattern.split(ANY))))
    return sum(1 for text in texts if expression.fullmatch(text))
