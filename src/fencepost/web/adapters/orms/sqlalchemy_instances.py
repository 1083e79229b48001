"""Loads the instances of SQLAlchemy's models again that a test has passed to a function."""

import contextlib
import functools
import importlib
import sys
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.web.adapters.orms.base import RowGone
from fencepost.web.adapters.orms.sqlalchemy_engines import call
from fencepost.web.adapters.orms.sqlalchemy_sessions import async_session_of
from fencepost.web.data.units import Production


def is_stored(value: object) -> bool:
    """Return whether a value is an instance of a mapped class, and has a row."""
    if "__mapper__" not in vars(type(value)) or "sqlalchemy.orm" not in sys.modules:
        return False
    state = sys.modules["sqlalchemy"].inspect(value, raiseerr=False)
    return bool(state and state.has_identity and not state.was_deleted)


def needs_event_loop(value: object) -> bool:
    """Return whether a value is an ``AsyncSession``, or an instance in one. Even a plain function may take those."""
    module = sys.modules.get("sqlalchemy.ext.asyncio")
    if module is None:
        return False
    return issubclass(type(value), module.AsyncSession) or (
        is_stored(value) and bool(module.async_object_session(value))
    )


class SqlAlchemyInstance:
    """An instance that ``is_stored``. Create this in the test, and call ``load`` in a replay."""

    def __init__(self, instance: object) -> None:
        self._instance = instance
        state = importlib.import_module("sqlalchemy").inspect(instance)
        self._session = state.session
        self._has_transaction = self._session is not None and self._session.in_transaction()
        added = {column.key: state.attrs[column.key].history.added for column in state.mapper.column_attrs}
        self.unsaved_changes: dict[str, object] = {name: values[0] for name, values in added.items() if values}

    async def load(self, production: Production) -> None:
        if self._session is not None:
            is_async = async_session_of(self._session) is not None
            await call(functools.partial(self._refresh, self._session), is_async=is_async)
        elif production.new_session is not None:
            with contextlib.closing(production.new_session(is_async=False)) as session:
                session.add(self._instance)
                self._refresh(session)
        for name, value in self.unsaved_changes.items():
            setattr(self._instance, name, value)

    def _refresh(self, session: Any) -> None:
        state = importlib.import_module("sqlalchemy").inspect(self._instance)
        try:
            with session.no_autoflush:
                session.refresh(self._instance, state.mapper.column_attrs.keys())
        except importlib.import_module("sqlalchemy.exc").InvalidRequestError:
            raise RowGone(type(self._instance).__name__) from None
        if not self._has_transaction:  # the function may want to begin one
            with patched(session, "expire_on_commit", value=False):
                session.commit()
