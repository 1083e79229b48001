"""A state as a set of tables: each field of the state is a table, and each field of a row is a column."""

from functools import cache
from typing import Any, get_args, get_type_hints

State = Any
"""A ``worker.State`` or a ``client.State``. It is ``Any``, because each operation accepts only one of the two."""


@cache
def row_types(state_type: type) -> dict[str, Any]:
    """Return the named tuple for the rows of each table."""
    return {table: get_args(hint)[0] for table, hint in get_type_hints(state_type).items()}


def renumbered(state: State) -> State:
    """Return a queue's state with ``seq`` counted from 1. SQLite may leave gaps there, and only the order matters."""
    for table, rows in zip(state._fields, state, strict=True):
        if rows and "seq" in rows[0]._fields and (rows[0].seq, rows[-1].seq) != (1, len(rows)):
            numbered = tuple(row._replace(seq=seq) for seq, row in enumerate(rows, start=1))
            state = state._replace(**{table: numbered})
    return state
