"""Finds out whether a statement can tell in which order rows were written, ids were drawn or times were taken.

Two INSERTs commute except for that order. Rows come back in the order in which they were placed unless ORDER BY
determines it, and ids and times reveal their order unless they are only passed on or tested for equality.
"""

import re
from collections.abc import Iterable, Iterator

from sqlglot import exp

from fencepost.schedules.clock import TimeUse
from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Column, Comparison
from fencepost.storage.sql.queries.sources import POSITION_COLUMNS, QUERIES, Source
from fencepost.storage.sql.queries.times import column_name
from fencepost.storage.sql.queries.values import Node, region, unwrap
from fencepost.storage.sql.schema import Schema, sequence_region_name
from fencepost.storage.sql.templates import literal_index
from fencepost.storage.sql.tokens import NotUnderstood

_COMMUTATIVE_AGGREGATES = (exp.Count, exp.Sum, exp.Avg, exp.Min, exp.Max, exp.LogicalAnd, exp.LogicalOr)
_OTHER_AGGREGATE = re.compile(r"\w*agg\w*|\w*group_\w+")
_SIDE_EFFECT = re.compile(r"nextval|pg_(try_)?advisory_\w+")
_EQUALITY_TESTS = (exp.EQ, exp.NEQ, exp.NullSafeEQ, exp.NullSafeNEQ, exp.In, exp.Is, exp.Exists, exp.Count)
_WRAPPERS = (exp.Paren, exp.Alias, exp.Subquery, exp.Tuple, exp.Distinct, exp.Any, exp.Ordered)


class Ordering:
    """Collects the order that one statement reads. Its attributes are those of ``Effects``."""

    def __init__(self, tree: Node, sources: list[Source], schema: Schema) -> None:
        self._tree = tree
        self._sources = sources
        self._schema = schema
        self._sort_keys = [key for query in tree.find_all(exp.Query) for key in _sort_keys(query)]
        self.order_reads: set[Region] = set()
        self.result_order: set[Region] = set()
        self.times: set[Region] = set()
        for node in tree.walk():
            self._visit(node)

    def _visit(self, node: Node) -> None:
        if isinstance(node, exp.Column | exp.Star):
            self._visit_reference(node)
        elif isinstance(node, exp.Query):
            self._visit_query(node)
        elif isinstance(node, exp.Update | exp.Delete):
            self._visit_write(node)
        elif isinstance(node, exp.Insert | exp.Array):  # INSERT ... SELECT, ARRAY(SELECT ...)
            for query in node.iter_expressions():
                if isinstance(query, exp.Query):
                    self.order_reads |= self._placement(query)
        elif _depends_on_input_order(node):
            self.order_reads |= self._placement(node.find_ancestor(*QUERIES) or self._tree)

    def _visit_query(self, query: exp.Query) -> None:
        for reference in _sort_keys(query):
            self._compare(reference, sorted_by=query)
        if self._is_totally_ordered(query) or _returns_constants(query):
            return
        limit = query.args.get("limit")
        is_result = query is self._tree
        if query.args.get("offset") or (limit and not (is_result and _allows_several_rows(limit))):
            self.order_reads |= self._placement(query)
        elif is_result:
            self.result_order |= self._placement(query)

    def _visit_write(self, write: Node) -> None:
        # UPDATE ... FROM uses the first row that matches.
        if write.args.get("limit") or write.args.get("from_"):
            self.order_reads |= self._placement(write)
        elif write.args.get("returning") or self._changes_unique_key(write):
            self.result_order |= self._placement(write)

    def _changes_unique_key(self, write: Node) -> bool:
        """Return whether a row may collide with one that the same UPDATE has yet to change."""
        assigned = {column.name for each in write.expressions for column in each.this.find_all(exp.Column)}
        tables = [source.table for source in self._sources if source.query is write]
        return any(assigned.intersection(key.columns) for table in tables for key in table.unique_keys)

    def _visit_reference(self, reference: Node) -> None:
        parent = reference.parent
        if reference.name in POSITION_COLUMNS:
            self.order_reads |= {Region(source.key) for source in self._sources}
        if isinstance(parent, exp.Column) or _is_sort_term(reference) or self._is_only_identified(reference):
            return
        is_extreme = isinstance(parent, exp.Min | exp.Max) and self._is_only_identified(parent)
        is_sorted = is_extreme or isinstance(parent, exp.Group)
        self._compare(reference, sorted_by=reference.find_ancestor(*QUERIES) if is_sorted else None)

    def _is_only_identified(self, node: Node) -> bool:
        """Return whether a value is only returned to the client, or tested for equality."""
        parent = node.parent
        if parent is None:
            return True
        if isinstance(parent, exp.Returning):
            return parent.parent is self._tree
        if isinstance(parent, exp.Select) and node.arg_key == "expressions":
            return self._is_output_only_identified(node, parent)
        if isinstance(parent, _WRAPPERS):
            return self._is_only_identified(parent)
        if isinstance(parent, exp.EQ) and isinstance(parent.parent, exp.Update | exp.OnConflict):
            return node is parent.left  # an id that is copied to another column can be compared there
        return isinstance(parent, _EQUALITY_TESTS) or node.arg_key == "conflict_keys"

    def _is_output_only_identified(self, output: Node, query: exp.Select) -> bool:
        """Follow the output of a subquery in FROM to its uses in the query around it."""
        subquery = query.parent
        if not isinstance(subquery, exp.Subquery) or not isinstance(subquery.parent, exp.From | exp.Join):
            return self._is_only_identified(query)
        outer = subquery.parent.parent
        if not isinstance(outer, exp.Select) or subquery.alias_column_names or subquery.args.get("order"):
            return False
        is_named = isinstance(output, exp.Alias | exp.Column) and not output.is_star
        for use in outer.walk(prune=lambda node: node is query):
            if not isinstance(use, exp.Column | exp.Star) or isinstance(use.parent, exp.Column):
                continue
            if is_named and not use.is_star and use.name not in (output.output_name, subquery.alias):
                continue
            # A use in a subquery could lead back here.
            if use.parent_select is not outer or not self._is_only_identified(use):
                return False
            if any(use is key for key in self._sort_keys) or (use.is_star and outer.args.get("order")):
                return False
        return True

    def _compare(self, reference: Node, sorted_by: Node | None) -> None:
        """Read the order of the ids or times in a column. A query that sorts by it compares only its own rows."""
        for source, column in self._meanings(reference):
            if source.query is not sorted_by:
                self.times.add(TimeUse.COMPARISON.of(column_name(source.key, column)))
            elif not source.is_single_row:
                self.times.add(TimeUse.SORT.of(column_name(source.key, column)))
            for sequence in self._schema.origins(source.key, column.name):
                name = sequence_region_name(sequence)
                if source.query is not sorted_by or sequence != column.sequence:
                    self.order_reads.add(Region(name))
                elif not source.is_single_row:
                    self.order_reads.add(self._rows(name, source))

    def _meanings(self, reference: Node) -> Iterator[tuple[Source, Column]]:
        """Yield each column that a reference may stand for, whatever its scope."""
        for source in self._sources:
            alias = source.node.alias_or_name
            if isinstance(reference, exp.Star) and source.query is not reference.find_ancestor(*QUERIES):
                continue
            if reference.text("table") in ("", alias):
                is_whole_row = reference.is_star or reference.name == alias
                for column in source.table.columns:
                    if is_whole_row or column.name == reference.name:
                        yield source, column

    def _is_alone(self, source: Source) -> bool:
        return isinstance(source.node.parent, exp.From) and not source.query.args.get("joins")

    def _placement(self, query: Node) -> set[Region]:
        """Return the rows whose physical order may show in the result of a query."""
        has_common_tables = self._tree.find(exp.CTE) is not None
        return {
            self._rows(source.key, source)
            for source in self._sources
            if (has_common_tables or source.is_within(query))
            and not source.is_single_row
            and not self._is_totally_ordered(source.query, as_input=True)
            and not isinstance(source.query, exp.Insert)
        }

    def _rows(self, name: str, source: Source) -> Region:
        """Return one region for all rows of a source, since it sees their order across its alternatives.

        A column that is updated does not count: rows that were written with different values may meet later.
        """
        common = set.intersection(*(set(where.items()) for where in source.alternatives))
        stable = {column: value for column, value in common if (source.key, column) not in self._schema.reassigned}
        return region(name, stable)

    def _is_totally_ordered(self, query: Node, *, as_input: bool = False) -> bool:
        """Return whether ORDER BY leaves no ties, and sorts by nothing that may be the time of a write."""
        sources = [source for source in self._sources if source.query is query]
        if len(sources) != 1 or not self._is_alone(sources[0]) or query.args.get("group"):
            return False
        if as_input and any(_depends_on_input_order(node) for node in query.walk()):
            return False
        table = sources[0].table
        determined = set(sources[0].fixed_columns)
        for term in _sort_terms(query):
            is_own = isinstance(term, exp.Column) and term.table in ("", sources[0].node.alias_or_name)
            column = table.column(term.name) if is_own else None
            if column is None or column.comparison not in (Comparison.INTEGER, Comparison.TEXT):
                return False
            if not column.is_nullable:
                determined.add(column.name)
        return any(key.is_exact and determined.issuperset(key.columns) for key in table.unique_keys)


def _depends_on_input_order(node: Node) -> bool:
    if isinstance(node, exp.Anonymous):
        return bool(_OTHER_AGGREGATE.fullmatch(node.name) or _SIDE_EFFECT.fullmatch(node.name))
    if isinstance(node, exp.Distinct):
        return bool(node.args.get("on"))
    if isinstance(node, exp.Func) and not isinstance(node, _COMMUTATIVE_AGGREGATES):
        return isinstance(node, exp.AggFunc) or bool(_OTHER_AGGREGATE.fullmatch(node.key))
    return isinstance(node, exp.Window)


def _is_sort_term(node: Node) -> bool:
    """Return whether an expression is one of those that ``_sort_terms`` finds for a query."""
    order = node.parent.parent if isinstance(node.parent, exp.Ordered) else None
    return isinstance(order, exp.Order) and isinstance(order.parent, exp.Query)


def _sort_keys(query: Node) -> Iterator[exp.Column]:
    """Yield the columns whose values decide the order of a query's rows."""
    for term in _sort_terms(query):
        yield from (column for column in term.find_all(exp.Column) if not isinstance(column.parent, _EQUALITY_TESTS))


def _sort_terms(query: Node) -> Iterator[Node]:
    """Yield the expressions of ORDER BY, with positions and aliases resolved."""
    order = query.args.get("order")
    outputs = query.expressions if isinstance(query, exp.Select) else []
    for ordered in order.expressions if order else ():
        term = ordered.this.unnest()
        if isinstance(term, exp.Literal) and term.is_number and outputs:
            yield _output_at(term, outputs)
        elif isinstance(term, exp.Column) and not term.table:
            yield next((output.unalias() for output in outputs if output.output_name == term.name), term)
        else:
            yield term


def _output_at(position: exp.Literal, outputs: list[Node]) -> Node:
    if not position.is_int or not 0 < int(position.name) <= len(outputs) or any(each.is_star for each in outputs):
        raise NotUnderstood
    output: Node = outputs[int(position.name) - 1].unalias()
    return output


def _returns_constants(query: Node) -> bool:
    """Return whether all rows of the result are alike, as in ``SELECT 1 FROM ... LIMIT 1``."""
    if not isinstance(query, exp.Select) or query.args.get("locks"):
        return False
    outputs: Iterable[Node] = query.expressions
    return all(isinstance(unwrap(output.unalias()), exp.Literal) for output in outputs)


def _allows_several_rows(limit: Node) -> bool:
    """Return whether a limit cannot have dropped a row from a result with only one."""
    count = limit.args.get("expression") or limit.args.get("count")
    if not isinstance(count, exp.Literal) or not count.is_int or literal_index(count.name) is not None:
        return False
    return int(count.name) > 1
