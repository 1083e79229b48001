"""Finds where a statement reads the clock, and in which columns it stores times. See ``fencepost.schedules.clock``."""

from sqlglot import exp

from fencepost.schedules.clock import TimeUse
from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import CLOCK_FUNCTIONS, Column
from fencepost.storage.sql.queries.values import Node, unwrap

_NO_COLUMN = ""


def column_name(key: str, column: Column) -> str:
    return f"{key}.{column.name}"


def readings(tree: Node) -> set[Region]:
    """Return the readings of a statement, wherever their values go. The client may store one later."""
    return {use.of(_NO_COLUMN) for use in _clocks_in(tree)}


def default_times(key: str, column: Column) -> set[Region]:
    return {column.default_clock.of(column_name(key, column))} if column.default_clock else set()


def assigned_times(key: str, column: Column, value: Node | None, statement: Node) -> set[Region]:
    """Return the readings that an assignment may store. ``value`` is None if there is no single expression."""
    if value is not None and isinstance(unwrap(value), exp.Null):
        return set()
    if value is None or (column.holds_times and value.find(exp.Column)):  # a subquery may pass a time on
        value = statement.root()
    uses = _clocks_in(value)
    if column.holds_times and not uses:
        uses = {TimeUse.CLIENT_READING}
    return {use.of(column_name(key, column)) for use in uses}


def _clocks_in(tree: Node) -> set[TimeUse]:
    names = {call.name if isinstance(call, exp.Anonymous) else call.sql_name() for call in tree.find_all(exp.Func)}
    return {CLOCK_FUNCTIONS[name] for name in map(str.lower, names) if name in CLOCK_FUNCTIONS}
