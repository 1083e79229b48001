"""The sessions that a test shares with its application. In production, each request has a new one."""

import contextlib
import importlib
import sys
import weakref
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any

from fencepost.base.heap import instances_of
from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.storage.sql.summary import TableAccess, Verb
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.adapters.orms.sqlalchemy_engines import StandIns, call

_OFTEN_REPLACED = ("commit", "rollback", "close", "remove")
"""The methods that fixtures turn into a flush, or into nothing, in order to roll everything back after the test."""

_is_flushing_set_up = ContextVar("is_flushing_set_up", default=False)


def is_flushing_set_up() -> bool:
    return _is_flushing_set_up.get()


@contextlib.contextmanager
def noticing_set_up() -> Iterator[None]:
    """Let the application serve a request of a test in this context.

    The test may have added objects to a session without a flush, so that the first query of the request writes them.
    They belong into the snapshot, and are not among the writes of the request.
    """
    with contextlib.ExitStack() as stack:
        for session in sqlalchemy_private.live_sessions():
            if changes := _pending_changes(session):
                stack.enter_context(patched(session, "flush", _noticing_flush(session, changes)))
        yield


class UnflushedChanges:
    """Tells what a function leaves in the sessions for its caller to flush. Create this before the call."""

    def __init__(self) -> None:
        self._earlier: dict[int, list[int]] = {}
        for session in sqlalchemy_private.live_sessions():
            self._earlier |= _pending_changes(session)

    def accesses(self) -> Iterator[TableAccess]:
        for session in sqlalchemy_private.live_sessions():
            changes = _pending_changes(session)
            for state in sqlalchemy_private.pending_states(session):
                is_added_by_test = state.pending and id(state) in self._earlier
                if not is_added_by_test and changes[id(state)] != self._earlier.get(id(state)):
                    # A stored object may have changed only in a collection, which is not a part of its row.
                    verb = Verb.INSERT if state.pending else Verb.UNKNOWN
                    yield from (TableAccess(verb, table.name) for table in state.mapper.tables)


def _noticing_flush(session: Any, changes: object) -> Callable[..., Any]:
    flush = session.flush

    def noticing(*arguments: Any, **options: Any) -> Any:
        token = _is_flushing_set_up.set(is_flushing_set_up() or _pending_changes(session) == changes)
        try:
            return flush(*arguments, **options)
        finally:
            _is_flushing_set_up.reset(token)

    return noticing


def _pending_changes(session: Any) -> dict[int, list[int]]:
    """Return the unflushed changes as ids, so that comparing them runs no code of the application."""
    states = sqlalchemy_private.pending_states(session)
    return {id(state): [id(state.dict.get(key)) for key in list(state.committed_state)] for state in states}


def async_session_of(session: Any) -> Any:
    """Return the ``AsyncSession`` that wraps a session, or None."""
    module = sys.modules.get("sqlalchemy.ext.asyncio")
    return module.async_session(session) if module else None


class InheritedSessions:
    """Resets the sessions of a checkpoint, so that each replay finds no transaction and nothing loaded."""

    def __init__(self, stand_ins: StandIns) -> None:
        self._sqlalchemy: Any = importlib.import_module("sqlalchemy")
        self._orm: Any = importlib.import_module("sqlalchemy.orm")
        self._asyncio: Any = sys.modules.get("sqlalchemy.ext.asyncio")
        self._stand_ins = stand_ins
        self._inherited: list[object] = []  # a connection that is garbage-collected would be rolled back
        self._held_by_test: weakref.WeakSet[Any] = weakref.WeakSet()
        self._sessions = sqlalchemy_private.live_sessions()
        self._restore_methods()
        for session in self._sessions:
            self._reset(session)
        sqlalchemy_private.wrap_connection_for_bind(self._redirected)

    async def commit(self) -> None:
        for session in self._sessions:
            if session.in_transaction() and session.is_active:
                await call(session.commit, is_async=async_session_of(session) is not None)

    def _reset(self, session: Any) -> None:
        self._inherited.append(sqlalchemy_private.forget_transaction(session))
        session.expire_all()
        # This is where a fixture begins its next savepoint.
        listeners = session.dispatch.after_transaction_end.for_modify(session.dispatch)
        listeners.clear()
        if async_session_of(session) is not None:
            self._held_by_test.update(session.identity_map.all_states())
            self._sqlalchemy.event.listen(session, "do_orm_execute", self._allow_implicit_load)

    def _allow_implicit_load(self, execution: Any) -> None:
        """Let the application read an object that the test has injected, such as the current user.

        It has just been expired, and an ``AsyncSession`` cannot load it again without an ``await``.
        """
        if not execution.is_select or importlib.import_module("greenlet").getcurrent().parent is not None:
            return
        state = sqlalchemy_private.refreshed_state(execution) or execution.lazy_loaded_from
        if state in self._held_by_test:
            execution.bind_arguments["bind"] = self._stand_ins.reader(is_async=False)
            execution.update_execution_options(autoflush=False)

    def _redirected(self, connection_for_bind: Callable[..., Any]) -> Callable[..., Any]:
        def connection_to_copy(transaction: Any, bind: Any, *arguments: Any, **options: Any) -> Any:
            bind = self._stand_ins.bind_for(bind)
            if bind is bind.engine:
                bind = self._stand_ins.stand_in_for(bind)
            return connection_for_bind(transaction, bind, *arguments, **options)

        return connection_to_copy

    def _restore_methods(self) -> None:
        _restore_commit(self._orm.Session, _commit)
        holders = [*self._sessions, *filter(None, map(async_session_of, self._sessions))]
        registries = [self._orm.scoped_session]
        if self._asyncio:
            _restore_commit(self._asyncio.AsyncSession, _commit_async)
            registries.append(self._asyncio.async_scoped_session)
        if self._sessions:
            holders += instances_of(*registries)
        for holder in holders:
            for name in _OFTEN_REPLACED:
                vars(holder).pop(name, None)


def _restore_commit(base: Any, commit: Callable[[Any], object]) -> None:
    """Replace each ``commit`` of a class or its subclasses that does not call another one."""
    if "commit" in vars(base):
        method = vars(base)["commit"]
        code = getattr(getattr(method, "__wrapped__", method), "__code__", None)
        if "commit" not in getattr(code, "co_names", ()):
            patch_permanently(base, "commit", commit)
    for subclass in base.__subclasses__():
        _restore_commit(subclass, commit)


def _commit(session: Any) -> None:
    if session.in_transaction():
        session.get_transaction().commit()


async def _commit_async(session: Any) -> None:
    await call(session.sync_session.commit, is_async=True)
