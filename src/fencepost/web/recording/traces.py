"""What one request of a test has read and written, and the state of the database before its first write."""

import functools
import re
from collections.abc import Hashable
from typing import NamedTuple

from fencepost.program.call_sites import CallSite
from fencepost.races.values import error_text
from fencepost.web.obstacles import NotExamined, UnsupportedStack
from fencepost.web.orms.base import OrmStatement
from fencepost.web.recording.snapshots import take_snapshot
from fencepost.web.records import SESSION_TABLES, OrmName, Snapshot
from fencepost.web.stacks import request_stack

READ = "SELECT"
UPDATE = "UPDATE"

_TABLE = r"""(?:["`]?\w+["`]?\.)?["`]?(\w+)"""
_VERB = "(INSERT|REPLACE|UPDATE|DELETE|MERGE)"
_WRITE = re.compile(
    rf"(?:^|[();])\s*{_VERB}\s+(?:OR\s+\w+\s+)?(?:IGNORE\s+)?(?:INTO\s+|FROM\s+)?{_TABLE}",
    re.IGNORECASE,
)
_READ = re.compile(rf"\b(?:FROM|JOIN)\s+{_TABLE}", re.IGNORECASE)
_COMMENT = re.compile(r"/\*.*?\*/|^\s*--.*?$", re.DOTALL | re.MULTILINE)


class Use(NamedTuple):
    """A line that reads or writes a table."""

    verb: str
    table: str
    site: CallSite | None


class RequestTrace:
    def __init__(self) -> None:
        self.orm: OrmName | None = None
        self.snapshot: Snapshot | None = None
        self.obstacle: NotExamined | None = None
        self._uses: set[Use] = set()
        self._databases: set[tuple[OrmName, Hashable]] = set()

    @property
    def writes(self) -> set[Use]:
        return {use for use in self._uses if use.verb != READ and use.table not in SESSION_TABLES}

    @property
    def writes_sessions(self) -> bool:
        return any(use.verb != READ and use.table in SESSION_TABLES for use in self._uses)

    @property
    def relevant_uses(self) -> set[Use]:
        """The writes, and the reads of the tables that are written. No other read can race with the same request."""
        written = {use.table for use in self.writes}
        return {use for use in self._uses if use.table in written}

    @property
    def updated_tables(self) -> set[str]:
        return {use.table for use in self.writes if use.verb == UPDATE}

    def add(self, statement: OrmStatement) -> None:
        """Take note of a statement before it is executed."""
        accesses = accesses_of(statement.sql)
        if not accesses:
            return
        stack = request_stack()
        self._uses.update(Use(verb, table, stack[0] if stack else None) for verb, table in accesses)
        self._databases.add((statement.orm, statement.database))
        self.obstacle = self._mixture() or self.obstacle or statement.obstacle
        is_first_write = self.orm is None and any(verb != READ for verb, _ in accesses)
        if is_first_write:
            self.orm = statement.orm
            if self.obstacle is None:
                self._take_snapshot(statement)

    def _mixture(self) -> UnsupportedStack | None:
        if len({orm for orm, _ in self._databases}) > 1:
            return UnsupportedStack("uses both Django's ORM and SQLAlchemy, which is not supported")
        if len(self._databases) > 1:
            return UnsupportedStack("uses several databases, which is not supported")
        return None

    def _take_snapshot(self, statement: OrmStatement) -> None:
        try:
            self.snapshot = take_snapshot(statement.connection, statement.vendor)
        except NotExamined as obstacle:
            self.obstacle = obstacle
        except Exception as error:  # noqa: BLE001 - the test must continue
            self.obstacle = NotExamined(f"has a database that cannot be read ({error_text(error)})")


@functools.lru_cache(maxsize=4096)
def accesses_of(sql: str) -> frozenset[tuple[str, str]]:
    """Return the verb and the table of each access. This only selects requests, so it is quick rather than exact."""
    sql = _COMMENT.sub("", sql)
    writes = {(verb.upper(), table) for verb, table in _WRITE.findall(sql)}
    written = {table for _, table in writes}
    return frozenset(writes | {(READ, table) for table in _READ.findall(sql) if table not in written})
