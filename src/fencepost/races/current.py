"""Which database ``race`` works on."""

import contextlib
from collections.abc import Iterator

from fencepost.storage.database import Database

# This is global because the actors reach the database by themselves, so `race` has no argument that names it.
_databases: list[Database] = []


@contextlib.contextmanager
def using(database: Database) -> Iterator[None]:
    """Make this the current database. Contexts may be nested, and may end in any order, as fixtures can."""
    _databases.append(database)
    try:
        yield
    finally:
        _databases.remove(database)


def current_database() -> Database | None:
    """Return the database of the innermost ``using``, if any."""
    return _databases[-1] if _databases else None
