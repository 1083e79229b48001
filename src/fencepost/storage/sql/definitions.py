"""Recognizes the DDL that changes nothing, which many libraries send whenever they connect."""

from collections.abc import Collection, Sequence

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.effects import Effects
from fencepost.storage.sql.schema import Schema
from fencepost.storage.sql.tokens import NotUnderstood, Token


def redundant_definition(tokens: Sequence[Token], schema: Schema, schemas: Collection[str]) -> Effects | None:
    """Return the effects of ``CREATE ... IF NOT EXISTS`` for a table or an index that exists, or else None."""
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
