"""All uses of SQLAlchemy's private attributes. See ``fencepost.base.private``."""

import inspect
import sys
from collections.abc import Callable, Mapping
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.private import Library

# ruff: noqa: SLF001 - that is what this module is for

SQLALCHEMY = Library("SQLAlchemy", "sqlalchemy")

FLUSH = "_flush"
"""A method of ``Session``, which is looked for in stacks."""

Wrap = Callable[[Callable[..., Any]], Callable[..., Any]]
"""A function that takes a method, and returns its replacement."""


def check_for_replays() -> None:
    """Check what may be first used within a replay, where the application could catch the error."""
    orm = SQLALCHEMY.module("sqlalchemy.orm")
    SQLALCHEMY.require(orm.Session(), "_flushing", FLUSH)
    SQLALCHEMY.require(orm.QueryContext.default_load_options, "_refresh_state")
    dialect = SQLALCHEMY.module("sqlalchemy.dialects.postgresql").base.PGDialect()
    isolation_level_on_connect(dialect)
    json_functions(dialect)


def _is_version_1() -> bool:
    return bool(SQLALCHEMY.module("sqlalchemy").__version__.startswith("1."))


def live_sessions() -> list[Any]:
    module = sys.modules.get("sqlalchemy.orm.session")
    if module is None:
        return []
    sessions = [reference() for reference in SQLALCHEMY.get(module, "_sessions").valuerefs()]
    return [session for session in sessions if hasattr(session, "identity_map")]


def pending_states(session: Any) -> list[Any]:
    """Return the states with unflushed changes. Unlike ``Session.new``, this touches no object of the application."""
    SQLALCHEMY.require(session, "_new", "_deleted")
    return [*session._new, *session._deleted, *SQLALCHEMY.get(session.identity_map, "_modified")]


def forget_transaction(session: Any) -> object:
    """Detach and return a session's transaction. The public methods would end it, on the connection of the test."""
    SQLALCHEMY.require(session, "_transaction", "_nested_transaction")
    SQLALCHEMY.require(session, "_flushing", "_expunge_states", "_new", "_deleted")
    if not _is_version_1():  # the first releases of 1.4 do without it
        SQLALCHEMY.require(session, "_trans_context_manager")
    transaction = session._transaction
    session._transaction = session._nested_transaction = session._trans_context_manager = None
    session._flushing = False
    session._expunge_states(list(session._new))  # if the request has seen them, they are in the snapshot
    session._deleted = {}
    return transaction


def is_flushing(session: Any) -> bool:
    return bool(session._flushing)


def classes_in_sets_of_flush() -> list[type]:
    """Return the classes of the objects' states, of the actions of a flush, and of what it does for a relationship."""
    return [
        SQLALCHEMY.get(SQLALCHEMY.module("sqlalchemy.orm.state"), "InstanceState"),
        _internal_class("sqlalchemy.orm.unitofwork", "PostSortRec"),
        _internal_class("sqlalchemy.orm.dependency", "DependencyProcessor"),
    ]


def _internal_class(module_name: str, name: str) -> Any:
    """Return a class whose name begins with an underscore since version 2.1."""
    module = SQLALCHEMY.module(module_name)
    return SQLALCHEMY.get(module, name if hasattr(module, name) else f"_{name}")


def is_for_update(execution: Any) -> bool:
    """Return whether the statement of an execution context is a query with ``with_for_update()``."""
    statement = getattr(execution, "invoked_statement", None)
    is_query = isinstance(statement, SQLALCHEMY.module("sqlalchemy.sql.expression").GenerativeSelect)
    return is_query and SQLALCHEMY.get(statement, "_for_update_arg") is not None


def refreshed_state(execution: Any) -> Any:
    return execution.load_options._refresh_state


def wrap_connection_for_bind(wrap: Wrap) -> None:
    """Wrap the method that gives a session its connection. A flush does not call ``Session.connection``."""
    _wrap(SQLALCHEMY.module("sqlalchemy.orm").SessionTransaction, "_connection_for_bind", wrap)


def wrap_modified_event(wrap: Wrap) -> None:
    """Wrap the method that notes a changed attribute. No public event covers all attributes."""
    _wrap(SQLALCHEMY.module("sqlalchemy.orm.state").InstanceState, "_modified_event", wrap)


def wrap_delete(wrap: Wrap) -> None:
    _wrap(SQLALCHEMY.module("sqlalchemy.orm").Session, "_delete_impl", wrap)


def wrap_autoflush(wrap: Wrap) -> None:
    """Wrap the method with which a query flushes. The public events do not tell that from any other flush."""
    _wrap(SQLALCHEMY.module("sqlalchemy.orm").Session, "_autoflush", wrap)


def _wrap(owner: type, name: str, wrap: Wrap) -> None:
    patch_permanently(owner, name, wrap(SQLALCHEMY.get(owner, name)))


def is_connected(connection: Any) -> bool:
    """Return whether a connection holds one of the driver.

    If its constructor has failed, it lacks the attribute, so look for a rename in the constructor's code.
    """
    constructor = SQLALCHEMY.module("sqlalchemy.engine").Connection.__init__
    if "_dbapi_connection" in vars(connection):
        return bool(connection._dbapi_connection)
    if "_dbapi_connection" not in inspect.unwrap(constructor).__code__.co_names:
        raise SQLALCHEMY.lacks("Connection._dbapi_connection")
    return False


def reinitialize(connection: Any, engine: Any, options: Mapping[str, object]) -> None:
    """Make a connection belong to another engine, to which it connects when it is first used."""
    vars(connection).clear()
    connection.__init__(engine, connection=object())
    SQLALCHEMY.require(connection, "_dbapi_connection", "_execution_options")
    connection._dbapi_connection = None  # as after a disconnect
    connection._execution_options = connection._execution_options.union(options)


def root_of(engine: Any) -> Any:
    """Return the engine from which ``execution_options`` has derived this one."""
    derived = SQLALCHEMY.get(SQLALCHEMY.module("sqlalchemy.engine.base"), "OptionEngineMixin")
    while isinstance(engine, derived):
        engine = SQLALCHEMY.get(engine, "_proxied")
    return engine


def is_future(engine: Any) -> bool:
    """Return whether an engine behaves as in version 2."""
    return not _is_version_1() or bool(SQLALCHEMY.get(engine, "_is_future"))


def isolation_level_on_connect(dialect: Any) -> object:
    if not _is_supported(dialect):
        return None
    return SQLALCHEMY.get(dialect, "isolation_level" if _is_version_1() else "_on_connect_isolation_level")


def json_functions(dialect: Any) -> tuple[object, object]:
    """Return the serializer and the deserializer."""
    if not _is_supported(dialect):
        return None, None
    return SQLALCHEMY.get(dialect, "_json_serializer"), SQLALCHEMY.get(dialect, "_json_deserializer")


def _is_supported(dialect: Any) -> bool:
    """Return whether a dialect can be replayed. A project may have other engines, which the request does not use."""
    return dialect.name in ("postgresql", "sqlite")


def is_annotated(table: Any) -> bool:
    """Return whether this is a copy that the ORM has made for a query."""
    return bool(SQLALCHEMY.get(table, "_annotations"))


def mapper_registries() -> list[Any]:
    return list(SQLALCHEMY.get(SQLALCHEMY.module("sqlalchemy.orm.mapper"), "_all_registries")())


def creation_order(column: Any) -> int:
    return int(SQLALCHEMY.get(column, "_creation_order"))


def dialects_of(constraint: Any) -> Any:
    """Return the dialects to which ``ddl_if`` limits a constraint, or None. Version 1 has no such method."""
    condition = None if _is_version_1() else SQLALCHEMY.get(constraint, "_ddl_if")
    return None if condition is None else condition.dialect
