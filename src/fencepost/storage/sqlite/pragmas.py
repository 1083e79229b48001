"""Forces SQLite settings on a library, so that ``fencepost bench`` compares libraries at the same durability."""

import contextlib
import re
import sqlite3
from collections.abc import Iterator, Mapping
from typing import Any, Self

from fencepost.base.patching.attributes import patched
from fencepost.storage.sqlite.interceptor import SqliteInterceptor

_SETS_JOURNAL_MODE = re.compile(r"\s*PRAGMA\s+(?:\w+\.)?journal_mode\s*[=(]\s*['\"]?(?P<mode>\w+)", re.IGNORECASE)


@contextlib.contextmanager
def pinned_pragmas(interceptor: SqliteInterceptor, pragmas: Mapping[str, str]) -> Iterator[Mapping[str, str]]:
    """Apply ``pragmas`` to the connections that are opened within the context, and ignore attempts to change them.

    Yields the values that the library asks for, by pragma. A pragma with an empty value is only recorded.
    """
    pins = _Pins(pragmas)
    with contextlib.ExitStack() as stack:
        if pragmas:
            stack.enter_context(patched(interceptor, "on_connect", pins.apply))
        if pragmas.get("journal_mode"):
            factory = _reporting_journal_mode(interceptor.default_factory, pins.requested)
            stack.enter_context(patched(interceptor, "default_factory", factory))
        yield pins.requested


class _Pins:
    """The pinned pragmas, and the values that the library would have preferred."""

    def __init__(self, pragmas: Mapping[str, str]) -> None:
        self.pragmas = pragmas
        self.requested: dict[str, str] = {}

    def apply(self, connection: sqlite3.Connection) -> None:
        """Set the pragmas on a new connection, and keep them from being changed."""
        script = "".join(f"PRAGMA {name} = {value};" for name, value in self.pragmas.items() if value)
        # With `autocommit=False` a transaction is always open, in which these pragmas have no effect.
        with patched(connection, "autocommit", value=True):
            sqlite3.Connection.executescript(connection, script)  # a subclass may override the method
        connection.set_authorizer(self._authorize)

    def _authorize(self, action: int, name: str | None, value: str | None, *_: object) -> int:
        """Tell SQLite to skip a statement that would change a pinned pragma."""
        pragma = (name or "").lower()
        if action != sqlite3.SQLITE_PRAGMA or not value or pragma not in self.pragmas:
            return sqlite3.SQLITE_OK
        self.requested[pragma] = value.upper()
        if self.pragmas[pragma] in ("", value.upper()):
            return sqlite3.SQLITE_OK
        return sqlite3.SQLITE_IGNORE


def _reporting_journal_mode(base: type[sqlite3.Connection], requested: dict[str, str]) -> type[sqlite3.Connection]:
    """Return a connection class that turns each change of the journal mode into a query for it.

    Libraries expect a row with the current mode, but a statement that the authorizer skips returns no rows.
    """

    class Cursor(sqlite3.Cursor):
        def execute(self, statement: str, *parameters: Any) -> Self:
            if match := _SETS_JOURNAL_MODE.match(statement):
                requested["journal_mode"] = match["mode"].upper()
                statement = "PRAGMA journal_mode"
            return super().execute(statement, *parameters)

    class Connection(base):  # type: ignore[valid-type, misc]  # mypy cannot follow a base class in a variable
        def cursor(self, factory: Any = None) -> Any:
            return super().cursor(factory or Cursor)

        def execute(self, *arguments: Any) -> Any:
            return self.cursor().execute(*arguments)  # the built-in shortcut bypasses both overrides

    return Connection
