"""From the text of a statement to its effects."""

from collections.abc import Mapping, Sequence
from functools import lru_cache

from fencepost.backends.sql.catalog import Catalog
from fencepost.backends.sql.commands import command_effects
from fencepost.backends.sql.effects import Effects, combine
from fencepost.backends.sql.tokens import NotUnderstood, Token, split_statements

_CACHED_STATEMENTS = 2_000


def load_parser() -> None:
    """Import sqlglot, which is slow. Otherwise the first query does, and does so again in each fork."""
    import sqlglot  # noqa: F401, PLC0415


class Analyzer:
    def __init__(self, catalog: Catalog, generated_ids: Mapping[str, range] | None = None) -> None:
        self.catalog = catalog
        self._generated_ids = generated_ids
        self._is_catalog_current = True
        self._cached_effects = lru_cache(_CACHED_STATEMENTS)(self._analyze)

    def effects(self, sql: str) -> Effects:
        return self._cached_effects(sql)

    def distrust_catalog(self) -> None:
        self._is_catalog_current = False

    def trust_catalog(self) -> None:
        self._is_catalog_current = True

    def _analyze(self, sql: str) -> Effects:
        try:
            statements = split_statements(sql, self.catalog.dialect)
        except NotUnderstood:
            return Effects(is_opaque=True)
        return combine([self._analyze_statement(tokens) for tokens in statements])

    def _analyze_statement(self, tokens: Sequence[Token]) -> Effects:
        return command_effects(tokens) or Effects(is_opaque=True)
