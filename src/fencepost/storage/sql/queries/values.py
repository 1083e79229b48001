"""Finds the columns whose values a condition or an assignment fixes."""

from collections.abc import Callable, Iterable
from itertools import product
from typing import TYPE_CHECKING

from sqlglot import exp

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Column, Comparison
from fencepost.storage.sql.templates import Blank, Blanks, literal_index

if TYPE_CHECKING:
    Node = exp.Expr
else:
    Node = exp.Expression  # only annotations use it, and sqlglot has no Expr before version 30

Where = dict[str, str]
"""The values that some columns have in all the rows in question."""

NULL = "NULL"
MAX_REGIONS = 64
"""The number of regions for one table beyond which comparing footprints would cost more than it saves."""

_TYPE = exp.DataType.Type
_HARMLESS_CASTS = {
    Comparison.INTEGER: (_TYPE.SMALLINT, _TYPE.INT, _TYPE.BIGINT),
    Comparison.TEXT: (_TYPE.TEXT, _TYPE.VARCHAR),
    Comparison.UUID: (_TYPE.UUID,),
}


def region(name: str, where: Where) -> Region:
    return Region(name, frozenset(where.items()))


def restrict(where: Where, columns: Iterable[str]) -> Where:
    return {column: where[column] for column in columns if column in where}


def unwrap(node: Node) -> Node:
    """Remove parentheses and casts."""
    while isinstance(node, exp.Paren | exp.Cast):
        node = node.this
    return node


def value_of(node: Node, column: Column, blanks: Blanks, unusable: range = range(0)) -> str | None:
    """Return the blank for a literal that is compared with a column or assigned to it, or None for anything else."""
    if column.comparison is None:
        return None
    while isinstance(node, exp.Paren | exp.Cast):
        if isinstance(node, exp.Cast) and (
            node.to.expressions or node.to.this not in _HARMLESS_CASTS[column.comparison]
        ):
            return None
        node = node.this
    if not isinstance(node, exp.Literal) or (node.is_number and column.comparison is not Comparison.INTEGER):
        return None
    index = literal_index(node.name)
    return None if index is None else blanks.name(Blank(index, column.comparison, unusable))


class Condition:
    """A WHERE clause, as far as it concerns one table.

    Only equations with literals count. They are false for NULL, so they also hold for either side of an outer join.
    """

    def __init__(self, resolve: Callable[[Node], Column | None], blanks: Blanks) -> None:
        self._resolve = resolve
        self._blanks = blanks

    def alternatives(self, node: Node | None) -> list[Where]:
        """Return descriptions of rows, such that each row that satisfies the condition fits at least one."""
        if isinstance(node, exp.Where | exp.Paren):
            return self.alternatives(node.this)
        if isinstance(node, exp.And):
            left = self.alternatives(node.left)
            right = self.alternatives(node.right)
            if len(left) * len(right) > MAX_REGIONS:
                return min(left, right, key=len)
            return [one | other for one, other in product(left, right)]
        if isinstance(node, exp.Or):
            found = self.alternatives(node.left) + self.alternatives(node.right)
        else:
            found = self._equations(node)
        return found if 0 < len(found) <= MAX_REGIONS and all(found) else [{}]

    def fixed_columns(self, node: Node | None) -> set[str]:
        """Return the columns that must equal one constant, even if its value is not known."""
        if isinstance(node, exp.Where | exp.Paren):
            return self.fixed_columns(node.this)
        if isinstance(node, exp.And):
            return self.fixed_columns(node.left) | self.fixed_columns(node.right)
        column, operands = self._equation(node)
        if column and len(operands) == 1 and isinstance(unwrap(operands[0]), exp.Literal):
            return {column.name}
        return set()

    def _equations(self, node: Node | None) -> list[Where]:
        column, operands = self._equation(node)
        if column is None:
            return []
        values = [value_of(operand, column, self._blanks) for operand in operands]
        return [{column.name: value} if value else {} for value in values]

    def _equation(self, node: Node | None) -> tuple[Column | None, list[Node]]:
        """Return a column, and the expressions of which it equals one."""
        if isinstance(node, exp.In) and not node.args.get("negate"):
            return self._resolve(node.this), node.expressions
        if not isinstance(node, exp.EQ):
            return None, []
        if isinstance(node.right, exp.Any):
            array = node.right.this.unnest()
            return self._resolve(node.left), array.expressions if isinstance(array, exp.Array) else []
        if column := self._resolve(node.left):
            return column, [node.right]
        return self._resolve(node.right), [node.left]
