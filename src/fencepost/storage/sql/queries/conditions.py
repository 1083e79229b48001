"""Splits the condition of a simple query into the terms from which a unique index can be made."""

from dataclasses import dataclass

import sqlglot
from sqlglot import exp

from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.queries.values import Node, unwrap

_OTHER_CLAUSES = (exp.Join, exp.Group, exp.Having, exp.Offset, exp.Subquery, exp.With)
_OPERANDS = (exp.Column, exp.Identifier, exp.Literal, exp.Boolean, exp.Null, exp.Neg, exp.Lower, exp.Upper)
_OPERATORS = (exp.Paren, exp.Not, exp.And, exp.Or, exp.Is, exp.In, exp.EQ, exp.NEQ, exp.LT, exp.LTE, exp.GT, exp.GTE)


@dataclass(frozen=True)
class Term:
    """A comparison of one column with literals, such as ``status IN ('new', 'open')``."""

    column: str
    sql: str
    """Its text, without the name of the table and without casts."""
    has_literals: bool
    """Whether it has a string or a number. ``NOT is_paid`` and ``paid_at IS NULL`` have none."""
    value: str | None = None
    """What the column must equal, if this is an equation. A Boolean is ``t`` or ``f``."""
    folding: str = ""
    """``lower`` or ``upper``, if the equation applies that to the column."""


def terms_of(sql: str) -> list[Term]:
    """Return the terms that a query of one table joins with AND. There are none unless all of them are understood."""
    try:
        query = sqlglot.parse_one(sql, dialect=POSTGRES.name)
    except Exception:  # noqa: BLE001 - sqlglot fails in many ways
        return []
    where = query.args.get("where")
    if not isinstance(query, exp.Select) or where is None or query.find(*_OTHER_CLAUSES):
        return []
    terms = []
    for node in _conjuncts(where.this):
        term = _term(_simplified(node))
        if term is None:
            return []
        terms.append(term)
    return terms


def _conjuncts(node: Node) -> list[Node]:
    node = node.unnest()
    if isinstance(node, exp.And):
        return _conjuncts(node.left) + _conjuncts(node.right)
    return [node]


def _simplified(term: Node) -> Node:
    """Remove the names of tables, and the casts that drivers and ORMs add. That in ``created::date`` matters."""
    root = exp.Paren(this=term.copy())
    for column in root.find_all(exp.Column):
        column.set("table", None)
        column.set("db", None)
    for cast in list(root.find_all(exp.Cast)):
        is_for_folding = isinstance(cast.parent, exp.Lower | exp.Upper)
        if is_for_folding or not cast.find(exp.Column):
            cast.replace(cast.this)
    return root.unnest()


def _term(node: Node) -> Term | None:
    columns = {each.name for each in node.find_all(exp.Column)}
    if len(columns) != 1 or not all(isinstance(each, _OPERANDS + _OPERATORS) for each in node.walk()):
        return None
    (column,) = columns
    sql = node.sql(POSTGRES.name)
    has_literals = node.find(exp.Literal) is not None
    match node:
        case exp.Column():
            return Term(column, sql, has_literals, "t")
        case exp.Not(this=exp.Column()):
            return Term(column, sql, has_literals, "f")
        case exp.EQ(this=exp.Column()) | exp.Is(this=exp.Column()):
            return Term(column, sql, has_literals, _value(node.expression))
        case exp.EQ(this=exp.Lower(this=exp.Column()) | exp.Upper(this=exp.Column())):
            return Term(column, sql, has_literals, _value(node.expression), folding=node.this.key)
    return Term(column, sql, has_literals)


def _value(node: Node) -> str | None:
    match unwrap(node):
        case exp.Lower(this=inner) | exp.Upper(this=inner):
            return _value(inner)
        case exp.Literal(name=text):
            return text
        case exp.Boolean(this=is_true):
            return "t" if is_true else "f"
    return None
