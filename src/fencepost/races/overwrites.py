"""Finds the columns in which one actor has overwritten what another one has written.

If such a column is masked as volatile, the comparison of its values cannot show a lost update. Only the statements can.
"""

from collections.abc import Iterator
from itertools import permutations, product
from typing import NamedTuple

from fencepost.races.narrowing import narrow_writes
from fencepost.races.observations import Observation
from fencepost.races.statements import Statement, statements_of
from fencepost.races.volatility import Place
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.effects import Regions
from fencepost.storage.sql.tokens import NotUnderstood, Token, TokenKind, split_statements

_STAR = Token(TokenKind.SYMBOL, "*")
_OPENING = Token(TokenKind.SYMBOL, "(")
_CLOSING = Token(TokenKind.SYMBOL, ")")


class Overwrite(NamedTuple):
    column: Place
    follows_stale_read: bool
    """Whether the actor has last read the column before the other one's write, so that it may have lost that."""


def overwrites_in(observation: Observation, catalog: Catalog) -> Iterator[Overwrite]:
    statements = {actor: statements_of(observation.execution, actor) for actor in observation.results}
    updates = [
        [narrow_writes(each, observation, catalog) for each in own if _has_updated(each)] for own in statements.values()
    ]
    for mine, theirs in permutations(updates, 2):
        for write, earlier in product(mine, theirs):
            if earlier.committed <= write.ended:
                yield from _overwrites(write, earlier, statements[write.actor], catalog)


def _has_updated(statement: Statement) -> bool:
    return bool(statement.effects.updates) and statement.has_changed_rows


def _overwrites(write: Statement, earlier: Statement, own: list[Statement], catalog: Catalog) -> Iterator[Overwrite]:
    rows = write.effects.updates
    for table in _common_tables(rows, earlier.effects.updates):
        before = [
            each for each in own if each.began < write.began and table in _common_tables(rows, each.effects.regions)
        ]
        for column in _replaced_columns(write, table, catalog) & _assigned_columns(earlier, table, catalog):
            reads = [each for each in before if _selects(each, column, catalog)]
            yield Overwrite(Place(table, column), bool(reads) and reads[-1].snapshot < earlier.committed)


def _common_tables(one: Regions, other: Regions) -> set[str]:
    return {mine.name for mine, theirs in product(one, other) if mine.overlaps(theirs)}


def _assigned_columns(write: Statement, table: str, catalog: Catalog) -> set[str]:
    names = _assignment_names(write, catalog)
    return {column for column in catalog.tables[table].stored_columns if catalog.dialect.fold(column) in names}


def _replaced_columns(write: Statement, table: str, catalog: Catalog) -> set[str]:
    """Leave out those whose old value the statement uses itself, as ``SET log = log || 'entry'`` does."""
    names = _assignment_names(write, catalog)
    assigned = _assigned_columns(write, table, catalog)
    return {column for column in assigned if names.count(catalog.dialect.fold(column)) == 1}


def _assignment_names(write: Statement, catalog: Catalog) -> list[str]:
    """Return the names in the SET clause, or in all of a REPLACE. ``excluded.name`` is no column of the table."""
    tokens = _tokens(write, catalog)
    if Token(TokenKind.WORD, "set") in tokens:
        tokens = _clause(tokens, "set", ends=("from", "where", "returning"))
    elif Token(TokenKind.WORD, "replace") not in tokens:
        return []
    texts = [token.text for token in tokens]
    return [
        token.text
        for index, token in enumerate(tokens)
        if token.is_identifier and texts[max(index - 2, 0) : index] != ["excluded", "."]
    ]


def _selects(read: Statement, column: str, catalog: Catalog) -> bool:
    selected = _clause(_tokens(read, catalog), "select", ends=("from",))
    name = catalog.dialect.fold(column)
    return any(
        (token.is_identifier and token.text == name) or (token == _STAR and before != _OPENING)  # not count(*)
        for before, token in zip([None, *selected], selected, strict=False)
    )


def _clause(tokens: list[Token], keyword: str, ends: tuple[str, ...]) -> list[Token]:
    """Return what follows the keyword, up to one of the ``ends`` outside of parentheses."""
    start = Token(TokenKind.WORD, keyword)
    clause = []
    depth = 0
    for token in tokens[tokens.index(start) + 1 :] if start in tokens else ():
        depth += (token == _OPENING) - (token == _CLOSING)
        if depth <= 0 and token.kind is TokenKind.WORD and token.text in ends:
            break
        clause.append(token)
    return clause


def _tokens(statement: Statement, catalog: Catalog) -> list[Token]:
    try:
        return [token for tokens in split_statements(statement.request.text, catalog.dialect) for token in tokens]
    except NotUnderstood:
        return []
