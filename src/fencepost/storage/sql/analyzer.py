"""From the text of a statement to its effects. What is not understood is opaque, and conflicts with everything.

This is the first stage of a footprint; see ``schedules.footprints``. It knows the catalog, but no transaction.
"""

from collections.abc import Collection, Hashable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import pairwise

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.commands import command_effects, configuration_effects
from fencepost.storage.sql.effects import Effects, combine
from fencepost.storage.sql.routines import calls_one_of, may_commit
from fencepost.storage.sql.schema import Schema
from fencepost.storage.sql.templates import Blanks, Plan, make_template
from fencepost.storage.sql.tokens import NotUnderstood, Token, TokenKind, split_statements

_QUERY_VERBS = frozenset({"select", "with", "values", "insert", "replace", "update", "delete", "("})
_OPAQUE_QUERY_VERBS = frozenset({"copy", "execute", "explain", "merge"})
_SCHEMA_VERBS = frozenset({"alter", "attach", "create", "detach", "drop", "import", "truncate"})
_INTO = Token(TokenKind.WORD, "into")
_BEFORE_INSERT_INTO = frozenset({"insert", "merge", "replace", "ignore", "abort", "fail", "rollback"})
_OPAQUE_QUERY = Effects(is_opaque=True, is_query=True, is_atomic=False)
_MAY_COMMIT = Effects(is_opaque=True, is_query=True, may_commit=True)
_CACHED_STATEMENTS = 2_000
_CACHED_PLANS = 2_000
_CACHED_SCHEMAS = 2

_Columns = frozenset[tuple[str, str]]


def load_parser() -> None:
    """Import sqlglot, which is slow. Otherwise the first query does, and does so again in each fork."""
    from fencepost.storage.sql.queries import planning  # noqa: PLC0415 - see above

    planning.load_dialects()


class Analyzer:
    def __init__(self, catalog: Catalog, generated_ids: Mapping[str, range] | None = None) -> None:
        """Analyze statements for a catalog.

        ``generated_ids`` has the sequences that have been moved to a range that no literal names by chance. Their next
        ids are ``FRESH``, so that two INSERTs can commute. The next id of any other sequence may equal any literal.
        """
        self.catalog = catalog
        self._schema = Schema(catalog, generated_ids or {})
        self._functions = {catalog.dialect.fold(name) for name in catalog.functions}
        self._is_catalog_current = True
        self._cached_effects = lru_cache(_CACHED_STATEMENTS)(self._analyze)
        self._plans = _shared_plans(self._schema.identity)

    def effects(self, sql: str) -> Effects:
        """Return the effects of one or more statements. Parameters that are not filled in make them coarser."""
        effects = self._cached_effects(sql)
        if self._is_catalog_current or effects.is_introspection or (effects.is_local and not effects.is_query):
            return effects
        return replace(effects, is_opaque=True)

    def learn_from(self, earlier: Analyzer) -> None:
        """Take over which columns an analyzer of the same schema has seen to change."""
        self._schema.reassigned |= earlier._schema.reassigned
        self._cached_effects.cache_clear()

    def distrust_catalog(self) -> None:
        """Treat all queries as opaque. Call this after a statement that ``changes_schema``."""
        self._is_catalog_current = False

    def trust_catalog(self) -> None:
        """Take note that the schema has been restored."""
        self._is_catalog_current = True

    def _analyze(self, sql: str) -> Effects:
        try:
            statements = split_statements(sql, self.catalog.dialect)
        except NotUnderstood:
            return Effects(is_opaque=True, may_commit=True)
        return combine([self._analyze_statement(tokens, sql) for tokens in statements])

    def _analyze_statement(self, tokens: Sequence[Token], script: str) -> Effects:
        verb = tokens[0].text
        if effects := command_effects(tokens):
            return effects
        if verb in _QUERY_VERBS:
            return self._analyze_query(tokens)
        if verb in _OPAQUE_QUERY_VERBS:
            return _OPAQUE_QUERY
        if verb == "call":
            return _OPAQUE_QUERY if calls_one_of(self.catalog.atomic_procedures, tokens) else _MAY_COMMIT
        if verb == "do":  # no token has the text of its block
            return replace(_MAY_COMMIT if may_commit(script) else _OPAQUE_QUERY, changes_schema=True)
        if verb == "declare":
            return self._analyze_cursor(tokens)
        if effects := _redundant_definition(tokens, self._schema, self.catalog.schemas):
            return effects
        return Effects(is_opaque=True, changes_schema=verb in _SCHEMA_VERBS)

    def _analyze_query(self, tokens: Sequence[Token]) -> Effects:
        calls = {name.text for name, following in pairwise(tokens) if following.text == "(" and name.is_identifier}
        if "setval" in calls or _selects_into(tokens):  # after setval, the next ids are no longer fresh
            return replace(_OPAQUE_QUERY, changes_schema=True)
        if self._runs_unknown_code(tokens, calls):
            effects = _OPAQUE_QUERY
        else:
            template = make_template(tokens)
            effects = self._plan(template.text).bind(template.literals)
            if generated_rows := frozenset(filter(None, map(self._schema.as_generated, effects.regions))):
                effects = replace(effects, generated_rows=generated_rows)
        if "setseed" in calls:
            effects = replace(effects, outlasts_discard=True)
        return configuration_effects(tokens, effects) if "set_config" in calls else effects

    def _runs_unknown_code(self, tokens: Sequence[Token], calls: set[str]) -> bool:
        if calls & self._functions or any(map(self.catalog.dialect.opaque_functions.fullmatch, calls)):
            return True
        operators = self.catalog.operators
        for token in set(tokens) if operators else ():
            # A symbol may be several operators, as in `a<->-1`.
            if token.kind is TokenKind.SYMBOL and any(operator in token.text for operator in operators):
                return True
            if token.is_identifier and token.text in operators:
                return True
        return False

    def _analyze_cursor(self, tokens: Sequence[Token]) -> Effects:
        """A cursor reads from the snapshot of its DECLARE. But it is FETCH that locks rows and calls functions."""
        keyword = Token(TokenKind.WORD, "for")
        query = tokens[tokens.index(keyword) + 1 :] if keyword in tokens else ()
        if query and query[0].text in _QUERY_VERBS:
            effects = self._analyze_query(query)
            if not (effects.locks or effects.shared_locks or effects.advisory_locks or effects.order_writes):
                order_reads = effects.order_reads | effects.result_order
                return replace(effects, order_reads=order_reads, is_atomic=True)
        return Effects(is_opaque=True)

    def _plan(self, template: str) -> Plan:
        if len(self._plans) >= _CACHED_PLANS:
            self._plans.clear()
        key = (template, self._schema.reassigned)
        plan, reassigned = self._plans[key] = self._plans.get(key) or _new_plan(template, self._schema)
        if reassigned <= self._schema.reassigned:
            return plan
        # Other statements, and this one, may have relied on a column that turns out to change.
        self._schema.reassigned |= reassigned
        self._cached_effects.cache_clear()
        return self._plan(template)


@lru_cache(_CACHED_SCHEMAS)
def _shared_plans(_schema_identity: Hashable) -> dict[tuple[str, _Columns], tuple[Plan, _Columns]]:
    """Each race has an analyzer of its own, so that what it learns does not depend on the races before it.

    But planning is slow. So they share its results, by the template and the columns that were known to change.
    """
    return {}


def _new_plan(template: str, schema: Schema) -> tuple[Plan, _Columns]:
    from fencepost.storage.sql.queries.planning import plan_query  # noqa: PLC0415 - sqlglot is slow to import

    try:
        plan, reassigned = plan_query(template, schema)
    except Exception:  # noqa: BLE001 - sqlglot fails in many ways, and builds trees of many forms
        return Plan(_OPAQUE_QUERY, Blanks()), frozenset()
    return plan, frozenset(reassigned)


def _selects_into(tokens: Sequence[Token]) -> bool:
    """Return whether a query creates a table."""
    return any(token == _INTO and before.text not in _BEFORE_INSERT_INTO for before, token in pairwise(tokens))


def _redundant_definition(tokens: Sequence[Token], schema: Schema, schemas: Collection[str]) -> Effects | None:
    """Return the effects of ``CREATE ... IF NOT EXISTS`` for a table or an index that exists, or else None.

    Many libraries send such DDL whenever they connect.
    """
    words = [token.text for token in tokens]
    try:
        match words:
            case ["create", "table", "if", "not", "exists", qualifier, ".", name, "(", *_]:
                schema.find(name, qualifier)
                return Effects(reads_schema=True)
            case ["create", "table", "if", "not", "exists", name, "(", *_] if len(schemas) <= 1:
                schema.find(name)  # with several schemas, it might be created in another one
                return Effects(reads_schema=True)
            case ["create", "unique", "index", "if", "not", "exists", index, "on", *rest]:
                return _redundant_index(index, rest, schema)
            case ["create", "index", "if", "not", "exists", index, "on", *rest]:
                return _redundant_index(index, rest, schema)
    except NotUnderstood:
        pass
    return None


def _redundant_index(index: str, rest: list[str], schema: Schema) -> Effects | None:
    match rest:
        case [qualifier, ".", name, *_]:
            key = schema.find(name, qualifier)
        case [name, *_]:
            key = schema.find(name)
        case _:
            return None
    if index not in schema.readable(key).indexes:
        return None
    locks = {Region(key)} if schema.dialect.locks_table_for_index else set()
    return Effects(reads_schema=True, shared_locks=frozenset(locks))
