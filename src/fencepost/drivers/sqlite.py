"""The monkeypatch of ``sqlite3`` that the engine, the reproducers and the processes of workers share."""

import contextlib
import functools
import sqlite3
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched


@contextlib.contextmanager
def patch_sqlite(
    connection_class: type[sqlite3.Connection],
    *,
    cursor_class: type[sqlite3.Cursor] | None = None,
    connect: Callable[..., sqlite3.Connection] | None = None,
) -> Iterator[None]:
    """Make ``sqlite3`` create connections of a subclass within the context.

    The class is replaced as well as ``connect``, because some libraries instantiate or subclass it themselves. Derive
    it from ``sqlite3.Connection`` just before this call, so that it builds on any patch that is already installed.
    """
    connect = connect or functools.partial(connect_with_factory, sqlite3.connect, connection_class)
    replacements = {
        "Connection": connection_class,
        "Cursor": cursor_class or sqlite3.Cursor,
        "connect": staticmethod(connect),  # like the builtin, it must not receive `self` if a class stores it
    }
    with contextlib.ExitStack() as stack:
        for module in (sqlite3, sqlite3.dbapi2):  # SQLAlchemy and Django use the second
            for name, replacement in replacements.items():
                stack.enter_context(patched(module, name, replacement))
        yield


def connect_with_factory(
    connect: Callable[..., sqlite3.Connection], default_factory: type[sqlite3.Connection], /, *args: Any, **kwargs: Any
) -> sqlite3.Connection:
    """Call ``connect(*args, **kwargs)``, with this ``factory`` unless the arguments already name one."""
    kwargs.setdefault("factory", default_factory)
    return connect(*args, **kwargs)
