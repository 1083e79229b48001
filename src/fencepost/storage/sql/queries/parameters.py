"""Tells with which column each parameter of a statement is compared, or in which one it is stored."""

import itertools
import re
from collections.abc import Iterator, Mapping
from functools import lru_cache

import sqlglot
from sqlglot import exp

from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.queries.values import Node

Parameter = int | str
"""The position of a parameter, from 0, or its name."""

_PLACEHOLDER = re.compile(r"%%|%\((?P<name>[^)]+)\)s|(?P<next>%s)|'[^']*'|\"[^\"]*\"|\$(?P<number>\d+)")
_MARKER = "fencepost parameter"
_CACHED_STATEMENTS = 1000

_STATEMENTS = (exp.Select, exp.Insert, exp.Update, exp.Delete)
_WRAPPERS = (exp.Paren, exp.Cast, exp.Lower, exp.Upper, exp.Any, exp.Array, exp.Collate, exp.Alias)
_EQUATIONS = (exp.EQ, exp.NEQ, exp.NullSafeEQ, exp.NullSafeNEQ, exp.Like, exp.ILike)


@lru_cache(_CACHED_STATEMENTS)
def parameter_columns(sql: str) -> Mapping[Parameter, tuple[str, ...]]:
    """Return ``table.column`` for each parameter that has one, in the SQL that a PostgreSQL driver is given.

    A name without a table yields a candidate for each table in its scope. Nothing is known of SQL that does not parse.
    """
    text, parameters = _with_markers(sql)
    if not re.match(r"(?is)(\s|\(|/\*.*?\*/)*(select|insert|update|delete|with)\b", text):
        return {}  # sqlglot would log a warning
    try:
        tree = sqlglot.parse_one(text, dialect=POSTGRES.name)
    except Exception:  # noqa: BLE001 - sqlglot fails in many ways
        return {}
    found: dict[Parameter, tuple[str, ...]] = {}
    for literal in tree.find_all(exp.Literal):
        if literal.name in parameters and (columns := _columns_for(literal)):
            found.setdefault(parameters[literal.name], columns)
    return found


def _with_markers(sql: str) -> tuple[str, dict[str, Parameter]]:
    """Replace each placeholder with a string, which is allowed wherever a parameter is."""
    parameters: dict[str, Parameter] = {}
    positions = itertools.count()

    def mark(match: re.Match[str]) -> str:
        if match.lastgroup is None:
            return "%" if match[0] == "%%" else match[0]
        marker = f"{_MARKER} {len(parameters)}"
        if match["number"]:
            parameters[marker] = int(match["number"]) - 1
        else:
            parameters[marker] = match["name"] or next(positions)
        return f"'{marker}'"

    return _PLACEHOLDER.sub(mark, sql), parameters


def _columns_for(value: Node) -> tuple[str, ...]:
    while isinstance(value.parent, _WRAPPERS):
        value = value.parent
    parent = value.parent
    if isinstance(parent, _EQUATIONS):  # an assignment is one, too
        return _resolve(parent.right if value is parent.left else parent.left)
    if isinstance(parent, exp.In):
        return _resolve(parent.this)
    if isinstance(parent, exp.If) and value.arg_key == "true" and parent.parent is not None:
        return _columns_for(parent.parent)  # `SET column = CASE WHEN ... THEN value`
    if isinstance(parent, exp.Tuple) and not isinstance(parent.parent, exp.Values):
        return _tuple_column(parent, value.index or 0)
    if isinstance(parent, exp.Tuple | exp.Unnest | exp.Select) and value.arg_key == "expressions":
        return _inserted_column(parent, value.index or 0)
    return ()


def _tuple_column(values: exp.Tuple, position: int) -> tuple[str, ...]:
    """For ``(a, b) IN ((1, 2))`` and ``(a, b) = (1, 2)``."""
    columns = values.parent.this if isinstance(values.parent, exp.In | exp.EQ) else None
    if not isinstance(columns, exp.Tuple) or position >= len(columns.expressions):
        return ()
    return _resolve(columns.expressions[position])


def _inserted_column(row: Node, position: int) -> tuple[str, ...]:
    """To insert many rows, an ORM selects them from VALUES or UNNEST, with their columns in the same order."""
    insert = row.find_ancestor(exp.Insert)
    if insert is None or not isinstance(insert.this, exp.Schema) or position >= len(insert.this.expressions):
        return ()
    if isinstance(row, exp.Select) and row.parent is not insert:
        return ()
    return (f"{insert.this.this.name}.{insert.this.expressions[position].name}",)


def _resolve(node: Node) -> tuple[str, ...]:
    while isinstance(node, _WRAPPERS) and node.this is not None:
        node = node.this
    if not isinstance(node, exp.Column):
        return ()
    for statement in _enclosing_statements(node):
        tables = [table for table in statement.find_all(exp.Table) if table.find_ancestor(*_STATEMENTS) is statement]
        names = [table.name for table in tables if node.table in ("", table.alias_or_name)]
        if names:
            return tuple(f"{name}.{node.name}" for name in names)
    return ()


def _enclosing_statements(node: Node) -> Iterator[Node]:
    while statement := node.find_ancestor(*_STATEMENTS):
        yield statement
        node = statement
