"""Breaks the long lines of a regression test, in a way that ruff's formatter leaves as it is.

No formatter need be installed. A trailing comma keeps a formatter from joining the items between two brackets, so it
is enough to put each item on a line of its own. Any other statement must fit, apart from the message of an assertion.
"""

import ast
import unicodedata

from fencepost.findings.formatting import LINE_LENGTH

INDENT = "    "


def quoted(text: str) -> str:
    """Return a string literal, in double quotes unless those take more escapes."""
    quote = "'" if text.count('"') > text.count("'") else '"'
    characters = ("\\" + each if each == quote else repr(each)[1:-1] for each in text)
    return quote + "".join(characters) + quote


def expression_lines(code: str, *, before: str = "", after: str = "", depth: int = 1) -> list[str]:
    """Return the indented lines of an expression, with some text before and after it."""
    return _lines(ast.parse(code, mode="eval").body, before, after, depth)


def assertion_lines(condition: str, message: str, depth: int) -> list[str]:
    indent = INDENT * depth
    line = f"{indent}assert {condition}, {message}"
    return [line] if _fits(line) else [f"{indent}assert {condition}, (", indent + INDENT + message, f"{indent})"]


def _lines(node: ast.expr, before: str, after: str, depth: int) -> list[str]:
    indent = INDENT * depth
    line = indent + before + _flat(node) + after
    opening, items, closing = _split(node)
    if _fits(line) or not items:
        return [line]
    inner = [each for label, item in items for each in _lines(item, label, ",", depth + 1)]
    return [indent + before + opening, *inner, indent + closing + after]


def _flat(node: ast.expr) -> str:
    opening, items, closing = _split(node)
    comma = "," if isinstance(node, ast.Tuple) and len(items) == 1 else ""
    return opening + ", ".join(label + _flat(item) for label, item in items) + comma + closing


def _split(node: ast.expr) -> tuple[str, list[tuple[str, ast.expr]], str]:
    """Return the text up to the first item, each item with its keyword or key, and the closing bracket."""
    match node:
        case ast.Call(func=function, args=arguments, keywords=keywords):
            items = [("", each) for each in arguments] + [(f"{each.arg}=", each.value) for each in keywords]
            return f"{_flat(function)}(", items, ")"
        case ast.Dict(keys=keys, values=values):
            return "{", [(f"{_flat(key)}: ", value) for key, value in zip(keys, values, strict=True) if key], "}"
        case ast.List(elts=elements) | ast.Tuple(elts=elements) | ast.Set(elts=elements):
            text = ast.unparse(node)
            return text[0], [("", each) for each in elements], text[-1]
        case ast.Constant(value=str(text)):
            return quoted(text), [], ""
        case _:
            return ast.unparse(node), [], ""


def _fits(line: str) -> bool:
    visible = [each for each in line if not unicodedata.combining(each)]
    return sum(2 if unicodedata.east_asian_width(each) in "WF" else 1 for each in visible) <= LINE_LENGTH
