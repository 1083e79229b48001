"""Attributes each statement of a flush to the line that has changed the object.

The flush itself happens in the next query, or in a commit that many endpoints share. Neither line says much.
"""

import importlib
from collections.abc import Callable
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from fencepost.base.call_sites import CallStack
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.adapters.sqlalchemy_private import is_flushing
from fencepost.web.adapters.stacks import request_stack


class _Autoflush(NamedTuple):
    """The stack of a query that is flushing, and that of a change which it flushes."""

    query: CallStack
    change: CallStack


class ChangeSites:
    """The lines that have changed objects. Once created, it watches all sessions of this process."""

    def __init__(self) -> None:
        self._stacks: WeakKeyDictionary[Any, dict[tuple[str, Any], CallStack]] = WeakKeyDictionary()
        """For each session, the first change since its last flush, by verb and table."""
        self._autoflush: _Autoflush | None = None
        sqlalchemy: Any = importlib.import_module("sqlalchemy")
        orm: Any = importlib.import_module("sqlalchemy.orm")

        def note_insert(session: object, state: Any) -> None:
            self._note(session, "insert", state)

        def forget(session: object, *_: object) -> None:
            self._stacks.pop(session, None)

        sqlalchemy_private.wrap_modified_event(self._noting_updates)
        sqlalchemy_private.wrap_delete(self._noting_deletes)
        sqlalchemy_private.wrap_autoflush(self._noting_autoflushes)
        sqlalchemy.event.listen(orm.Session, "transient_to_pending", note_insert, raw=True)
        sqlalchemy.event.listen(orm.Session, "after_flush_postexec", forget)
        sqlalchemy.event.listen(orm.Session, "after_rollback", forget)

    def stack_for(self, context: Any) -> CallStack:
        """Return the lines that lead to the statement with this execution context."""
        statement: Any = getattr(getattr(context, "compiled", None), "statement", None)
        if getattr(statement, "is_dml", False):
            verb = "insert" if context.isinsert else "update" if context.isupdate else "delete"
            for session, stacks in list(self._stacks.items()):
                if is_flushing(session) and (stack := stacks.get((verb, getattr(statement, "table", None)))):
                    return stack
        return self._current_stack()

    def _current_stack(self) -> CallStack:
        """Return the stack of the caller, with a change in place of a query that merely flushes it.

        This covers what has no line of its own, such as a row of an association table or the work of a listener.
        """
        stack = request_stack()
        flush = self._autoflush
        if flush and stack[-len(flush.query) :] == flush.query:
            return stack[: -len(flush.query)] + flush.change
        return stack

    def _noting_autoflushes(self, autoflush: Callable[..., Any]) -> Callable[..., Any]:
        def note_autoflush(session: Any) -> Any:
            changes = list(self._stacks.get(session, {}).values())
            if self._autoflush or not changes or is_flushing(session):
                return autoflush(session)
            self._autoflush = _Autoflush(request_stack(), changes[-1])
            try:
                return autoflush(session)
            finally:
                self._autoflush = None

        return note_autoflush

    def _noting_updates(self, modified_event: Callable[..., Any]) -> Callable[..., Any]:
        def note_update(state: Any, *arguments: Any, **options: Any) -> Any:
            if state.persistent:
                self._note(state.session, "update", state)
            return modified_event(state, *arguments, **options)

        return note_update

    def _noting_deletes(self, delete: Callable[..., Any]) -> Callable[..., Any]:
        def note_delete(session: Any, state: Any, *arguments: Any, **options: Any) -> Any:
            self._note(session, "delete", state)
            return delete(session, state, *arguments, **options)

        return note_delete

    def _note(self, session: object, verb: str, state: Any) -> None:
        stacks = self._stacks.setdefault(session, {})
        for table in state.mapper.tables:
            if (verb, table) not in stacks:
                stacks[verb, table] = self._current_stack()
