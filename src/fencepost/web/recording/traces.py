"""What one request of a test has read and written, and the state of the database before its first write."""

import contextlib
import functools
import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable
from itertools import dropwhile

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.races.values import error_text
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.summary import TableAccess, Verb, summarize, writing_functions
from fencepost.web.adapters.orms.base import OrmStatement
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.data.obstacles import Bypassed, NotExamined, UnsupportedStack
from fencepost.web.data.recordings import SESSION_TABLES, OrmName, RedisKey, Snapshot
from fencepost.web.data.units import FunctionName, Outcome
from fencepost.web.data.writes import ANY_COLUMN, Assignment, Use, assigned_columns
from fencepost.web.recording.snapshots import read_functions, take_snapshot

_SET_CLAUSE = re.compile(r"\s*UPDATE\b.*?(?=\bWHERE\b|$)", re.IGNORECASE | re.DOTALL)
_LOCK = re.compile(r"^\s*LOCK\b|\bFOR\s+(NO\s+)?(KEY\s+)?(UPDATE|SHARE)\b|\bPG_(TRY_)?ADVISORY_")
"""Finds a lock in SQL that is in upper case. A match within a string only makes one more request be examined."""
_LOCKING_WRITES = (Verb.UPDATE, Verb.MERGE, Verb.DELETE)


class RequestTrace:
    """Collects the statements of one unit of a test, and takes the snapshot before its first write."""

    def __init__(
        self,
        outer: RequestTrace | None = None,
        is_new_query: Callable[[Hashable], bool] | None = None,
        callers: CallStack | None = None,
    ) -> None:
        """Begin a trace. ``callers`` are the lines that have led to its unit, by default the current ones."""
        self.outer = outer
        """The trace of the unit within which this one runs, as an eager task does. It gets the same statements."""
        self.orm: OrmName | None = None
        self.snapshot: Snapshot | None = None
        self.wants_snapshot = True
        self.obstacle: NotExamined | None = None
        self.bypass: Bypassed | None = None
        """Its first write that has bypassed the ORM."""
        self.discovered: FunctionName | None = None
        self.earlier: set[RequestTrace] = set()
        """The units of its test that it may follow: those that had been kept when it began."""
        self.redis_keys: dict[RedisKey, list[list[object]]] = {}
        """The keys that it uses, each as it was before the first use."""
        self.ended_as: str | None = None
        """The name of the unit, once it has ended."""
        self.failure: Outcome | None = None
        """The outcome of a function that has raised an exception."""
        self.ordinals = (1, 1)
        """Its number among the units of its test at the same endpoint, and at the same route."""
        self.is_arrangement = False
        self.may_be_refused = False
        """Whether it is meant to write. It may then be kept as a refusal, with a snapshot although it never writes."""
        self.new_queries: set[Hashable] = set()
        """The queries that make it worth keeping as a reader, for which it needs a snapshot even without a write."""
        self.has_own_writes = False
        """Whether it has written other than within another unit."""
        self.assignments: set[Assignment] = set()
        self._locks: Counter[Use] = Counter()
        """How often each line asks for a lock, or takes one by changing rows. An advisory lock has no table."""
        self._callers = {(site.path, site.function) for site in (request_stack() if callers is None else callers)}
        self._set_clauses: set[str] = set()
        self._unflushed: set[TableAccess] = set()
        self._is_new_query = is_new_query
        self._has_written = False
        self._uses: set[Use] = set()
        self._databases: set[tuple[OrmName, Hashable]] = set()
        self._dialect = POSTGRES
        self.writing_functions: dict[Hashable, set[str]] = {}
        """The names of the SQL functions that may write, by database or by connection."""

    @property
    def with_outer(self) -> list[RequestTrace]:
        return [self, *(self.outer.with_outer if self.outer else ())]

    @property
    def writes(self) -> set[Use]:
        return {use for use in self._uses if use.verb is not Verb.SELECT and use.table not in SESSION_TABLES}

    @property
    def writes_sessions(self) -> bool:
        return any(use.verb is not Verb.SELECT and use.table in SESSION_TABLES for use in self._uses)

    @property
    def relevant_uses(self) -> set[Use]:
        """The writes, and the reads of the tables that are written. No other read can race with the same request."""
        if any(use.verb is Verb.UNKNOWN for use in self.writes):
            return {use for use in self._uses if use.table not in SESSION_TABLES}
        written = {use.table for use in self.writes}
        return {use for use in self._uses if use.table in written}

    @property
    def locks(self) -> tuple[Use, ...]:
        """Its locks, in the order in which it has first taken each."""
        return tuple(self._locks)

    @property
    def repeated_locks(self) -> frozenset[Use]:
        """The locks that it takes in several rounds of a loop. An order can deadlock only if it has two items."""
        return frozenset(lock for lock, count in self._locks.items() if count > 1)

    @property
    def locking(self) -> Hashable:
        """Which lines take a lock, and which of those do so more than once."""
        return frozenset(self._locks), self.repeated_locks

    @property
    def path(self) -> Hashable:
        """What tells its branch from another one of the same code: the relevant uses, assigned columns and locks."""
        return frozenset(self.relevant_uses), frozenset(self._set_clauses), self.locking

    @property
    def uses(self) -> frozenset[Use]:
        return frozenset(self._uses)

    @property
    def awaits_flush(self) -> bool:
        return bool(self._unflushed)

    @property
    def used_tables(self) -> frozenset[str]:
        return frozenset(use.table.lower() for use in self._uses)

    @property
    def updated_tables(self) -> set[str]:
        return {use.table for use in self.writes if use.verb in (Verb.UPDATE, Verb.MERGE)}

    @property
    def written_tables(self) -> frozenset[str]:
        """The tables that are known to be written, by their keys in the snapshot."""
        names = {use.table for use in self.writes if use.verb is not Verb.UNKNOWN}
        tables = self.snapshot.tables if self.snapshot else ()
        return frozenset(key for key in tables if self._dialect.fold(key) in names)

    def add(self, statement: OrmStatement, *, is_own: bool = True) -> None:
        """Take note of a statement before it is executed. It is not its own if a unit within this one executes it."""
        accesses = self._accesses_of(statement)
        stack = request_stack()
        own_stack = self._own_part_of(stack)
        self._locks.update(Use(verb, table, own_stack) for verb, table in _locks_of(statement, accesses))
        if not accesses:
            return
        self._uses.update(Use(verb, table, own_stack) for verb, table in accesses)
        self._note_database(statement)
        if all(verb is Verb.SELECT for verb, _ in accesses):
            self._add_query(statement, (statement.sql, stack))
            return
        self.has_own_writes |= is_own
        if clause := _SET_CLAUSE.match(statement.sql):
            self._set_clauses.add(clause[0])
        if summarize(statement.sql, self._dialect).overwrites:
            columns = assigned_columns(statement.sql) or {ANY_COLUMN}
            tables = {table for verb, table in accesses if verb is not Verb.SELECT} - SESSION_TABLES
            self.assignments.update(
                Assignment(table.lower(), column.lower(), own_stack) for table in tables for column in columns
            )
        self._note_write(statement)

    def add_bypass(self, writes: Iterable[TableAccess], bypass: Bypassed, *, is_own: bool = True) -> None:
        """Take note of a write that bypasses the ORM.

        If the unit has written before, there is a snapshot, and its replays may still find a race in the other writes.
        """
        self.bypass = self.bypass or bypass
        if not self.writes:
            stack = self._own_part_of(request_stack())
            self._uses.update(Use(verb, table, stack) for verb, table in writes)
            self.obstacle = self.obstacle or bypass
        self.has_own_writes |= is_own

    def add_unflushed(self, changes: Iterable[TableAccess]) -> None:
        """Take note of the changes that the unit has left in a session. They count after ``note_flush``."""
        self._unflushed.update(changes)

    def note_flush(self, statement: OrmStatement) -> None:
        """Take note of the first statement after the unit. No flush has written its changes yet."""
        self._dialect = statement.dialect
        # The lines that have made the changes are not known, so the writes of no caller can be taken for these.
        stack = (CallSite(self.discovered.path, 0, self.discovered.name),) if self.discovered else ()
        self._uses.update(Use(verb, self._dialect.fold(table), stack) for verb, table in self._unflushed)
        updated = [table for verb, table in self._unflushed if verb is Verb.UPDATE]
        self.assignments.update(Assignment(table.lower(), ANY_COLUMN, stack) for table in updated)
        self._unflushed.clear()
        self.has_own_writes = True
        self._note_database(statement)
        self._note_write(statement)

    def _own_part_of(self, stack: CallStack) -> CallStack:
        return tuple(dropwhile(lambda site: (site.path, site.function) in self._callers, reversed(stack)))[::-1]

    def _note_database(self, statement: OrmStatement) -> None:
        self._databases.add((statement.orm, statement.database))
        self.obstacle = self._mixture() or self.obstacle or statement.obstacle

    def _note_write(self, statement: OrmStatement) -> None:
        if not self._has_written:
            self._has_written = True
            self.orm = statement.orm
            self.snapshot = None
            if self.wants_snapshot and self.obstacle is None:
                self._take_snapshot(statement)

    def _add_query(self, statement: OrmStatement, query: Hashable) -> None:
        if self._is_new_query is not None and self._is_new_query(query):
            self.new_queries.add(query)
        has_role = self.wants_snapshot and (self.new_queries or self.may_be_refused)
        if has_role and self.orm is None and self.obstacle is None:
            self.orm = statement.orm
            with contextlib.suppress(Exception):  # it is then no reader and no rival, which is no obstacle
                self.snapshot = take_snapshot(statement.connection, statement.vendor)

    def _accesses_of(self, statement: OrmStatement) -> frozenset[TableAccess]:
        self._dialect = statement.dialect
        summary = summarize(statement.sql, self._dialect)
        if not summary.calls or self._dialect is not POSTGRES:
            return summary.accesses
        writers = summary.calls & self._writing_functions_of(statement)
        return summary.accesses | {TableAccess(Verb.UNKNOWN, name) for name in writers}

    def _writing_functions_of(self, statement: OrmStatement) -> set[str]:
        """Return the SQL functions that may write. They are read for each request, since any test may define some."""
        if statement.database not in self.writing_functions:
            try:
                functions = read_functions(statement.connection)
            except Exception:  # noqa: BLE001 - the transaction has failed, so the statement is about to fail, too
                return set()
            self.writing_functions[statement.database] = writing_functions(functions)
        return self.writing_functions[statement.database]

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


def _locks_of(statement: OrmStatement, accesses: frozenset[TableAccess]) -> list[TableAccess]:
    """Return the accesses with which a statement locks. ``Verb.SELECT`` stands for any lock that it asks for."""
    locks = [each for each in accesses if each.verb in _LOCKING_WRITES and each.name not in SESSION_TABLES]
    if _has_lock(statement.sql) or statement.is_for_update():
        tables = sorted(table for _, table in accesses) or [""]
        locks += [TableAccess(Verb.SELECT, table) for table in tables]
    return locks


@functools.lru_cache(maxsize=4096)
def _has_lock(sql: str) -> bool:
    return bool(_LOCK.search(sql.upper()))
