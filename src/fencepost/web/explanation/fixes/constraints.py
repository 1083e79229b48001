"""Derives a unique constraint from the query with which a request has looked for a row in vain.

A value that comes with the request makes its column a part of the key. A constant of the code becomes a condition. So
``filter(email=email, status="active")`` allows one active row for each address, and any number of cancelled ones.

The statement does not show which is which, so this also reads the source. If that leaves a doubt, there is no
constraint: a wrong one passes its retest, and then refuses rows in production.
"""

import ast
from collections.abc import Iterator
from enum import Enum, auto
from itertools import takewhile

from fencepost.base.call_sites import CallStack
from fencepost.races.statements import Statement
from fencepost.storage.sql.catalog import Table
from fencepost.storage.sql.queries.conditions import Term, terms_of
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.recordings import OrmName
from fencepost.web.data.units import Words, words_in
from fencepost.web.execution.call_sites import application_sites
from fencepost.web.execution.changes import DATE, NUMBER, inserted_tables
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.fixes.functions import Function
from fencepost.web.explanation.places import ReadWindow
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.rows import RowGraph
from fencepost.web.triage.values import is_typed

_FILTERS = frozenset(
    {
        *("Q", "filter", "exclude", "get", "get_or_create", "update_or_create", "get_object_or_404"),
        *("aget", "aget_or_create", "aupdate_or_create", "where", "filter_by"),
    }
)
_COUNTS = ("count", "acount", "len", "scalar")
_REQUEST_PROXIES = ("request", "current_user", "g")
"""The globals through which a Flask view gets its input."""


class _Origin(Enum):
    """Where a value of a query comes from."""

    CODE = auto()
    REQUEST = auto()
    UNKNOWN = auto()


def constraint_against(race: HarmfulRace, window: ReadWindow) -> UniqueConstraint | None:
    """Return a constraint against the row that a request has looked for in vain, and has then inserted."""
    read = window.read
    rows = RowGraph.before(window.alone)
    if len(read.effects.tables) != 1 or not (read.has_found_nothing or _has_counted_nothing(read, rows)):
        return None
    (name,) = read.effects.tables
    if name not in inserted_tables(race.harm.extra) or is_skippable(read.request.stack, window.act.stack):
        return None
    if looks_into_result(read.request.stack, window.act.stack):
        return None
    table = rows.tables[name]
    recording = race.baseline.parts[window.actor].replayer.recording
    request = read.request
    found = constraint_for(request.text, request.stack, name, table, typed=recording.typed_words, orm=recording.orm)
    return found if found and all(_holds(found, rows, run) for run in race.baseline.serial) else None


def constraint_for(
    sql: str, stack: CallStack, name: str, table: Table, *, typed: Words, orm: OrmName
) -> UniqueConstraint | None:
    """Return the constraint that refuses what a query looks for. ``typed`` has the words of the request."""
    sites = application_sites(stack)
    references = {column for key in table.foreign_keys for column in key.columns}
    keys: dict[str, Term] = {}
    conditions = []
    for term in terms_of(sql):
        is_reference = term.column in references
        origin = _origin_of_term(term, sites, typed, is_reference=is_reference)
        if origin is _Origin.REQUEST and term.value is not None:
            keys[term.column] = term
        elif origin is _Origin.CODE and not (is_reference and term.has_literals):  # an id differs in production
            conditions.append(term.sql)
        else:
            return None
    if not keys:
        return None
    if len(conditions) > 1:
        conditions = [f"({each})" if " OR " in each else each for each in conditions]
    return UniqueConstraint(
        name,
        tuple(sorted(keys)),
        condition=" AND ".join(sorted(conditions)),
        foldings=tuple((column, term.folding) for column, term in sorted(keys.items()) if term.folding),
        orm=orm,
        nullable=tuple(each.name for each in table.columns if each.name in keys and each.is_nullable),
    )


def is_skippable(check: CallStack, insert: CallStack) -> bool:
    """Return whether another request may insert without the check, as with ``if email and taken(email): ...``."""
    for site in application_sites(check):
        function = Function.at(site)
        if function is None:
            continue
        inserting = function.line_in(insert)
        if inserting != site.line and function.may_skip(site.line, inserting):
            return True
        if inserting is not None:
            break
    return False


def looks_into_result(check: CallStack, insert: CallStack) -> bool:
    """Return whether the code may insert even if the check finds a row, which no constraint would allow.

    ``if last and last.sent_at > yesterday`` does that, and so does ``if seats.count() >= limit``. ``if last`` does not.
    """
    for site in application_sites(check):
        function = Function.at(site)
        statement = function.statement_at(site.line) if function else None
        if function is None or statement is None:
            continue
        inserting = function.line_in(insert)
        if inserting == site.line:  # as in `get_or_create`
            return False
        nodes = function.nodes_at(site.line)
        if isinstance(statement, ast.For) or any(hasattr(node, "generators") for node in nodes):
            return True
        names = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
        results: list[ast.AST] = [node for node in nodes if isinstance(node, ast.Call) and _callee(node) in _COUNTS]
        for line in range(site.line, inserting or (function.node.end_lineno or 0) + 1):
            results += [node for node in function.nodes_at(line) if isinstance(node, ast.Name) and node.id in names]
        if any(_is_examined(node, function) for node in results):
            return True
        if inserting is not None:
            break
    return False


def _is_examined(result: ast.AST, function: Function) -> bool:
    """Return whether a use of a query's result decides something by more than whether there is a row."""
    around = list(takewhile(lambda node: not isinstance(node, ast.stmt), function.ancestors(result)))
    match around:
        case [
            ast.Compare(comparators=[ast.Constant(value=None | 0)]) | ast.BoolOp() | ast.UnaryOp() | ast.NamedExpr(),
            *_,
        ]:
            return False
    statement = next(function.ancestors(around[-1] if around else result))
    is_compared = any(isinstance(node, ast.Compare | ast.BinOp | ast.comprehension) for node in around)
    return is_compared or isinstance(statement, ast.For) or (bool(around) and isinstance(statement, ast.If))


def _has_counted_nothing(read: Statement, rows: RowGraph) -> bool:
    is_count = read.request.text.upper().startswith("SELECT COUNT(")
    return is_count and not any(rows.within(region) for region in read.effects.reads if region.name in rows.tables)


def _holds(constraint: UniqueConstraint, rows: RowGraph, serial: RequestRun) -> bool:
    """Return whether a serial run leaves no two rows with one key. Only new rows are known to meet a condition."""
    old = [] if constraint.condition else rows.without(list(serial.observation.removed)).of(constraint.table)
    new = [row for row in serial.observation.added if row.table == constraint.table]
    keys = [rows.values(row, constraint.columns) for row in old + new]
    texts = [str(key).lower() if constraint.foldings else str(key) for key in keys if None not in key]
    return len(set(texts)) == len(texts)


def _origin_of_term(term: Term, sites: CallStack, typed: Words, *, is_reference: bool) -> _Origin:
    field = term.column.removesuffix("_id") if is_reference else term.column
    arguments = _arguments_for({field, term.column}, sites)
    origins = {_origin(argument, sites) for argument in arguments}
    if origins in ({_Origin.CODE}, {_Origin.REQUEST}):
        return origins.pop()
    if _Origin.CODE in origins:
        return _Origin.UNKNOWN
    if is_reference:  # as in `user.cards.filter(...)`
        return _Origin.REQUEST
    if not term.has_literals:
        if is_typed(term.column, "t", typed):
            return _Origin.REQUEST
        # A test such as `deleted_at IS NULL` that the function does not spell out comes from a manager.
        return _Origin.UNKNOWN if arguments else _Origin.CODE
    if term.value is None or not words_in(term.value):
        return _Origin.UNKNOWN
    if NUMBER.fullmatch(term.value) and not arguments:  # a manager's `state=1` may equal a quantity of the request
        return _Origin.UNKNOWN
    is_input = is_typed(term.column, term.value, typed) or DATE.fullmatch(term.value)  # as in `day=date.today()`
    return _Origin.REQUEST if is_input else _Origin.UNKNOWN


def _arguments_for(names: set[str], sites: CallStack) -> list[ast.expr]:
    """Return what the function of a query compares with a field: in the query's line, or else in earlier filters."""
    function = Function.at(sites[0]) if sites else None
    if function is None:
        return []
    line = sites[0].line
    own = [node for outer in function.nodes_at(line) for node in ast.walk(outer)]
    earlier = [node for node in ast.walk(function.node) if isinstance(node, ast.Call) and node.lineno < line]
    for nodes in (own, earlier):
        filters = [node for node in nodes if isinstance(node, ast.Call) and _callee(node) in _FILTERS]
        if arguments := [argument for call in filters for argument in _compared_with(names, call)]:
            return arguments
    return []


def _compared_with(names: set[str], call: ast.Call) -> Iterator[ast.expr]:
    """Yield the ``x`` of ``status__in=x``, ``Order.status == x`` and ``Order.status.in_(x)``."""
    for keyword in call.keywords:
        if keyword.arg and keyword.arg.partition("__")[0] in names:
            yield keyword.value
    for node in (each for argument in call.args for each in ast.walk(argument)):
        match node:
            case ast.Compare(left=left, comparators=[right]):
                if _has_column(left, names):
                    yield right
                elif _has_column(right, names):
                    yield left
            case ast.Call(func=ast.Attribute(value=column), args=[value]) if _has_column(column, names):
                yield value


def _has_column(node: ast.expr, names: set[str]) -> bool:
    """Return whether an expression has an attribute of a model, such as ``Order.status``, but not ``form.status``."""
    attributes = [each for each in ast.walk(node) if isinstance(each, ast.Attribute) and each.attr in names]
    return any(part[:1].isupper() or part in ("c", "cls") for each in attributes for part in _parts(each.value))


def _origin(node: ast.expr, sites: CallStack) -> _Origin:
    """Follow an expression in the first of these sites through assignments and callers."""
    if _is_constant(node):
        return _Origin.CODE
    function = Function.at(sites[0])
    parts = _parts(node)
    if function is None or not parts or parts[0] in ("self", "cls"):
        return _Origin.UNKNOWN
    name = parts[0]
    if name in _REQUEST_PROXIES:
        return _Origin.REQUEST
    if value := function.only_value_of(name):
        return _origin(value, sites)
    if name not in function.parameters or function.assigns(name):
        return _Origin.UNKNOWN
    return _origin_of_parameter(function, name, sites[1:])


def _origin_of_parameter(function: Function, name: str, callers: CallStack) -> _Origin:
    caller = Function.at(callers[0]) if callers else None
    nodes = caller.nodes_at(callers[0].line) if caller else []
    calls = [node for node in nodes if isinstance(node, ast.Call) and _callee(node) == function.node.name]
    default = function.parameters[name]
    has_constant_default = default is not None and _is_constant(default)
    if not calls:  # the framework or a test has called it
        return _Origin.UNKNOWN if has_constant_default else _Origin.REQUEST
    call = calls[0]
    if any(isinstance(each, ast.Starred) for each in call.args) or any(each.arg is None for each in call.keywords):
        return _Origin.UNKNOWN
    positional = [each for each in function.parameters if each not in ("self", "cls")]
    given = dict(zip(positional, call.args, strict=False)) | {str(each.arg): each.value for each in call.keywords}
    if name in given:
        return _origin(given[name], callers)
    return _Origin.CODE if has_constant_default else _Origin.UNKNOWN


def _is_constant(node: ast.expr) -> bool:
    """Return whether this is like ``"open"``, ``[NEW, Status.open]`` or ``Status.objects.get(name="open")``."""
    match node:
        case ast.Constant():
            return True
        case ast.List() | ast.Tuple() | ast.Set():
            return all(map(_is_constant, node.elts))
        case ast.UnaryOp():
            return _is_constant(node.operand)
        case ast.Call():
            arguments = [*node.args, *(each.value for each in node.keywords)]
            is_of_class = ast.unparse(node.func)[:1].isupper() and bool(_parts(node.func))
            return is_of_class and bool(arguments) and all(map(_is_constant, arguments))
    parts = _parts(node)
    return "settings" not in parts and any(part[:1].isupper() for part in parts)  # a setting may differ in production


def _parts(node: ast.expr) -> list[str]:
    """Return the parts of a dotted name, or none for any other expression."""
    parts = ast.unparse(node).split(".")
    return parts if all(part.isidentifier() for part in parts) else []


def _callee(call: ast.Call) -> str:
    return ast.unparse(call.func).rpartition(".")[2]
