"""Tells from which column of a table each column of a result comes. Not every driver would say."""

import contextlib
import re
from collections.abc import Iterator, Sequence

import sqlglot
from sqlglot import exp
from sqlglot.optimizer.scope import Scope, build_scope

from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.queries.values import Node

_PLACEHOLDER = re.compile(r"%%|%\([^)]+\)s|%s")


def result_columns(sql: str, names: Sequence[str]) -> list[tuple[str, ...]]:
    """Return each ``table.column`` that may be behind each name of a result. A computed value has none."""
    text = _PLACEHOLDER.sub(lambda match: "%" if match[0] == "%%" else "NULL", sql)
    with contextlib.suppress(Exception):  # sqlglot fails in many ways
        tree = sqlglot.parse_one(text, dialect=POSTGRES.name)
        if tree.args.get("returning"):
            tree = exp.select(*tree.args["returning"].expressions).from_(tree.this.find(exp.Table))
        if scope := build_scope(tree):
            return _columns_of(_first_branch(scope), names)
    return [()] * len(names)


def _columns_of(scope: Scope, names: Sequence[str]) -> list[tuple[str, ...]]:
    selected = scope.expression.expressions
    if any(each.is_star for each in selected) or len(selected) != len(names):
        return [tuple(_origins_of_name(scope, name)) for name in names]
    return [tuple(_origins(scope, each)) for each in selected]  # by position, since Django repeats names such as `id`


def _first_branch(scope: Scope) -> Scope:
    """Return the scope of the first branch of a UNION. The others usually read the same table."""
    query = scope.expression
    while isinstance(query, exp.SetOperation | exp.Subquery):
        query = query.this
    return next((each for each in scope.traverse() if each.expression is query), scope)


def _origins_of_name(scope: Scope, name: str) -> Iterator[str]:
    named = [each for each in scope.expression.expressions if each.alias_or_name == name]
    return _origins(scope, named[0] if named else exp.column(name))


def _origins(scope: Scope, node: Node) -> Iterator[str]:
    while isinstance(node, exp.Alias | exp.Cast | exp.Paren):
        node = node.this
    if not isinstance(node, exp.Column):
        return
    for alias, (_, source) in scope.selected_sources.items():
        if node.table not in ("", alias):
            continue
        if isinstance(source, Scope):
            yield from _origins_of_name(_first_branch(source), node.name)
        else:
            yield f"{source.name}.{node.name}"
