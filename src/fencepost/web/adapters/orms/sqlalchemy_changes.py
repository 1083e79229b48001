"""Attributes each statement of a flush to the line that has changed the object.

The flush itself happens in the next query, or in a commit that many endpoints share. Neither line says much.
"""

import importlib
from collections.abc import Callable
from typing import Any

from fencepost.program.call_sites import CallStack
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.adapters.sqlalchemy_private import is_flushing, live_sessions
from fencepost.web.adapters.stacks import request_stack


class ChangeSites:
    """The lines that have changed objects. Once created, it watches all sessions of this process."""

    def __init__(self) -> None:
        self._stacks: dict[tuple[str, Any], CallStack] = {}
        """The first change since the last flush, by verb and table."""
        sqlalchemy: Any = importlib.import_module("sqlalchemy")
        orm: Any = importlib.import_module("sqlalchemy.orm")

        def note_insert(_session: object, state: Any) -> None:
            self._note("insert", state)

        def forget(*_: object) -> None:
            self._stacks.clear()

        sqlalchemy_private.wrap_modified_event(self._noting_updates)
        sqlalchemy_private.wrap_delete(self._noting_deletes)
        sqlalchemy.event.listen(orm.Session, "transient_to_pending", note_insert, raw=True)
        sqlalchemy.event.listen(orm.Session, "after_flush_postexec", forget)
        sqlalchemy.event.listen(orm.Session, "after_rollback", forget)

    def stack_for(self, context: Any) -> CallStack:
        """Take the execution context of a statement. Return nothing unless a flush executes that."""
        statement = getattr(getattr(context, "compiled", None), "statement", None)
        if not getattr(statement, "is_dml", False) or not any(map(is_flushing, live_sessions())):
            return ()
        verb = "insert" if context.isinsert else "update" if context.isupdate else "delete"
        return self._stacks.get((verb, getattr(statement, "table", None)), ())

    def _noting_updates(self, modified_event: Callable[..., Any]) -> Callable[..., Any]:
        def note_update(state: Any, *arguments: Any, **options: Any) -> Any:
            if state.persistent:
                self._note("update", state)
            return modified_event(state, *arguments, **options)

        return note_update

    def _noting_deletes(self, delete: Callable[..., Any]) -> Callable[..., Any]:
        def note_delete(session: Any, state: Any, *arguments: Any, **options: Any) -> Any:
            self._note("delete", state)
            return delete(session, state, *arguments, **options)

        return note_delete

    def _note(self, verb: str, state: Any) -> None:
        for table in state.mapper.tables:
            if (verb, table) not in self._stacks:
                self._stacks[verb, table] = request_stack()
