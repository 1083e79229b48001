"""The frameworks that manage connections and transactions for the code under test. Nothing here imports one."""

import contextlib
import gc
import sys
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType
from typing import Any

from fencepost.base.call_sites import is_under_test

WEB_PACKAGES = frozenset(
    {"django", "fastapi", "flask", "flask_sqlalchemy", "httpx", "rest_framework", "starlette", "werkzeug"}
)
"""Web frameworks and their test clients. Through them, a check file reaches code that it does not import."""

MISSING_CLOSE_REMEDY = "define close() to close the framework's connection, with connection.close() or engine.dispose()"


@dataclass(frozen=True, kw_only=True)
class Framework:
    """A library that opens connections, and begins and ends transactions, on behalf of the user's code."""

    name: str
    package: str
    managing_modules: tuple[str, ...]
    """The prefixes of the modules that do so. They do not execute the user's queries."""
    discard_connections: Callable[[], None]
    """Closes the connections that the calling thread may use, whatever their state, so that new ones are opened."""

    def manages_in(self, frame: FrameType) -> bool:
        return str(frame.f_globals.get("__name__")).startswith(self.managing_modules)


def uses_web_framework() -> bool:
    """Return whether this process has imported a web framework."""
    return any(package in sys.modules for package in ("django", "flask", "starlette"))


def uses_django() -> bool:
    """Return whether this process has set up Django's database layer."""
    return "django.db" in sys.modules and bool(sys.modules["django.conf"].settings.configured)


def _django_connections() -> list[Any]:
    return list(sys.modules["django.db"].connections.all(initialized_only=True))


def _discard_django_connections() -> None:
    for connection in _django_connections():
        _roll_back(connection.connection)
        # Otherwise Django would refuse to connect again until a block ends that nobody is in.
        connection.in_atomic_block = False
        connection.closed_in_transaction = False
        connection.close()
        connection.connection = None


def _discard_sqlalchemy_connections() -> None:
    """Leave the sessions as they are: to end those is the job of the user's code."""
    sqlalchemy = sys.modules["sqlalchemy"]
    gc.unfreeze()  # an engine may be as old as the import, and a leaked connection is known to no pool
    for value in gc.get_objects():
        if issubclass(type(value), sqlalchemy.pool.ConnectionPoolEntry):
            _roll_back(value.dbapi_connection)
            value.invalidate()
        elif issubclass(type(value), sqlalchemy.engine.Engine):
            value.dispose()


def _roll_back(connection: Any) -> None:
    """Release the locks of a driver's connection now. If it is only closed, the server releases them a bit later."""
    with contextlib.suppress(Exception):  # it may be closed, or None
        connection.rollback()


FRAMEWORKS = (
    Framework(
        name="Django",
        package="django",
        managing_modules=("django.db.transaction",),
        discard_connections=_discard_django_connections,
    ),
    Framework(
        name="SQLAlchemy",
        package="sqlalchemy",
        managing_modules=("sqlalchemy.pool.",),
        discard_connections=_discard_sqlalchemy_connections,
    ),
)

FRAMEWORK_PACKAGES = WEB_PACKAGES | {framework.package for framework in FRAMEWORKS}


def managing_framework(frame: FrameType) -> Framework | None:
    """Return the framework that manages a connection or a transaction in this frame, or in those that led to it.

    The search ends at the first frame of the code under test, such as a callback.
    """
    for caller, _ in traceback.walk_stack(frame):
        for framework in FRAMEWORKS:
            if framework.manages_in(caller):
                return framework
        if is_under_test(caller):
            break
    return None


def forget_django_transaction() -> None:
    """Keep an atomic block that a client has left open in this thread from reaching the next client.

    A client stands for a process, but Django keeps such a block in the thread, where it survives ``close``.
    """
    if uses_django() and any(connection.in_atomic_block for connection in _django_connections()):
        _discard_django_connections()
