"""Hooks into the database drivers, which show the statements that bypass the ORM.

They patch the classes of the drivers, so it does not matter when or by whom a connection was opened.
"""

import contextlib
import functools
import inspect
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.base.patching.attributes import patched, set_in_c_class
from fencepost.base.patching.imports import ModulePatch
from fencepost.web.adapters.direct.mirrors import as_called_from
from fencepost.web.adapters.orms.base import is_orm_executing, text_of

_FIRST_PARAMETERS = ("query", "sql", "statement", "command", "table", "table_name", "procname")


@dataclass(frozen=True)
class DriverCall:
    """A statement that a driver is about to execute."""

    sql: str
    connection: Any
    is_sqlite: bool = False
    can_be_queried: bool = False
    """Whether the connection is a blocking one of the DB-API, on which another query may go first."""


Observe = Callable[[DriverCall], None]
_Note = Callable[[Any, tuple[Any, ...], dict[str, Any]], None]


def driver_hooks(observe: Observe) -> Iterator[tuple[str, ModulePatch]]:
    """Yield each hook with its module."""
    yield "sqlite3", functools.partial(_hook_sqlite, observe)
    yield "aiosqlite", _hook_aiosqlite
    yield "psycopg", functools.partial(_hook_psycopg, observe)
    yield "psycopg2", functools.partial(_hook_psycopg2, observe)
    yield "asyncpg", functools.partial(_hook_asyncpg, observe)
    yield "pg8000.core", functools.partial(_hook_pg8000, observe)


@contextlib.contextmanager
def _hook_sqlite(observe: Observe, sqlite3: Any) -> Iterator[None]:
    # Other parts of Fencepost replace the names in this module with subclasses.
    connections, cursors = (each.__mro__[-2] for each in (sqlite3.Connection, sqlite3.Cursor))

    def note(instance: Any, arguments: tuple[Any, ...], _options: dict[str, Any]) -> None:
        connection = instance.connection if isinstance(instance, cursors) else instance
        if isinstance(arguments[0], str):
            observe(DriverCall(arguments[0], connection, is_sqlite=True))

    methods = ("execute", "executemany", "executescript")
    with _noting_in_c(connections, methods, note), _noting_in_c(cursors, methods, note):
        yield


def _hook_aiosqlite(aiosqlite: Any) -> patched:
    """Tell the thread of a connection whether it works for the ORM."""
    execute = aiosqlite.Connection._execute  # noqa: SLF001 - all work passes through it

    @functools.wraps(execute)
    async def passing_on(connection: Any, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        is_for_orm = is_orm_executing.get()

        def work() -> Any:
            with is_orm_executing.set(is_for_orm):
                return function(*arguments, **options)

        return await execute(connection, work)

    return patched(aiosqlite.Connection, "_execute", passing_on)


@contextlib.contextmanager
def _hook_psycopg(observe: Observe, psycopg: Any) -> Iterator[None]:
    def note(cursor: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        connection = cursor.connection
        # In a pipeline, an error of another query would surface later, in one of the application.
        is_plain = isinstance(cursor, psycopg.Cursor) and not connection.pgconn.pipeline_status
        observe(DriverCall(text_of(_first(arguments, options), cursor), connection, can_be_queried=is_plain))

    methods = ("execute", "executemany", "stream", "copy")
    with _noting(psycopg.Cursor, methods, note), _noting(psycopg.AsyncCursor, methods, note):
        yield


@contextlib.contextmanager
def _hook_psycopg2(observe: Observe, psycopg2: Any) -> Iterator[None]:
    def note(form: str, cursor: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        sql = form.format(text_of(_first(arguments, options), cursor))
        observe(DriverCall(sql, cursor.connection, can_be_queried=not cursor.connection.async_))

    def note_copy(cursor: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        note("COPY {} FROM STDIN", cursor, arguments[1:], options)  # the file comes first

    cursors = psycopg2.extensions.cursor
    with (
        _noting_in_c(cursors, ("execute", "executemany", "copy_expert"), functools.partial(note, "{}")),
        _noting_in_c(cursors, ("callproc",), functools.partial(note, "SELECT {}()")),
        _noting_in_c(cursors, ("copy_from",), note_copy),
    ):
        yield


@contextlib.contextmanager
def _hook_asyncpg(observe: Observe, asyncpg: Any) -> Iterator[None]:
    def note(form: str, connection: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        observe(DriverCall(form.format(_first(arguments, options)), connection))

    queries = ("execute", "executemany", "fetch", "fetchmany", "fetchrow", "fetchval", "prepare", "cursor")
    copies = ("copy_to_table", "copy_records_to_table")
    with (
        _noting(asyncpg.Connection, queries, functools.partial(note, "{}")),
        _noting(asyncpg.Connection, copies, functools.partial(note, "COPY {} FROM STDIN")),
    ):
        yield


def _hook_pg8000(observe: Observe, core: Any) -> contextlib.AbstractContextManager[None]:
    def note(connection: Any, arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
        observe(DriverCall(str(_first(arguments, options)), connection, can_be_queried=hasattr(connection, "cursor")))

    return _noting(core.CoreConnection, ("execute_simple", "execute_unnamed", "prepare_statement"), note)


def _first(arguments: tuple[Any, ...], options: dict[str, Any]) -> Any:
    return arguments[0] if arguments else next(options[name] for name in _FIRST_PARAMETERS if name in options)


@contextlib.contextmanager
def _noting(owner: type, names: tuple[str, ...], note: _Note) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for name in names:
            if hasattr(owner, name):  # older releases lack some
                stack.enter_context(patched(owner, name, _preceded_by(note, getattr(owner, name))))
        yield


@contextlib.contextmanager
def _noting_in_c(owner: type, names: tuple[str, ...], note: _Note) -> Iterator[None]:
    """Like ``_noting``, for a class that is written in C, and so refuses ``setattr``."""
    with contextlib.ExitStack() as stack:
        for name in names:
            method = getattr(owner, name)
            set_in_c_class(owner, name, _preceded_by(note, method))
            stack.callback(set_in_c_class, owner, name, method)
        yield


def _preceded_by(note: _Note, method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(instance: Any, /, *arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        with contextlib.suppress(Exception):  # the arguments are wrong, which is for the driver to say
            note(instance, arguments, options)
        # A test may filter the driver's warnings by the module that calls it.
        caller = sys._getframe(1)  # noqa: SLF001 - documented
        return as_called_from(caller, method, is_async=False)(instance, *arguments, **options)

    return inspect.markcoroutinefunction(call) if inspect.iscoroutinefunction(method) else call
