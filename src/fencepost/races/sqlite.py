"""``with fencepost.sqlite(path)`` lets ``race`` work on an SQLite database."""

import contextlib
import os
import re
from collections.abc import Iterator

from fencepost.base.errors import ConfigError
from fencepost.base.host.signals import watching_termination
from fencepost.races.current import using
from fencepost.races.ownership import Surroundings, owning
from fencepost.sandbox.permit import Permit
from fencepost.sandbox.policy import Policy, Resource
from fencepost.storage.database import Database
from fencepost.storage.sqlite.backend import scheduled_sqlite
from fencepost.storage.sqlite.database import SqliteDatabase
from fencepost.storage.sqlite.interceptor import SqliteInterceptor
from fencepost.storage.time.clock import VirtualClock

_IN_MEMORY = re.compile(r"|:memory:|file::memory:.*|file:.*[?&](mode=memory|vfs=memdb).*")
_URL = re.compile(r"file:|sqlite(\+\w+)?://")


@contextlib.contextmanager
def sqlite(path: str | os.PathLike[str]) -> Iterator[str]:
    """Let ``fencepost.race`` control the SQLite database in this file within the context. Yields its absolute path.

    Open the actors' connections within the block, with ``sqlite3`` or a library that uses it. Each actor runs in a
    thread of its own, so these connections may be used from any thread. The file needs to exist only once a race
    begins, and has the same content after it.

    A race overwrites the file many times, so it must be the test's own: in a temporary directory, missing or empty at
    this point, or named by ``allow-path`` in ``[tool.fencepost]`` or by ``FENCEPOST_ALLOW_PATHS``.
    """
    _require_own(os.path.realpath(os.fsdecode(path)))
    # The race may run in another thread, which cannot handle signals by itself.
    with watching_termination(), sqlite_database(path) as database, using(database):
        yield os.path.abspath(path)


@contextlib.contextmanager
def sqlite_database(path: str | os.PathLike[str]) -> Iterator[Database]:
    """Intercept the connections that are opened within the context, and yield the database in this file."""
    name = os.fsdecode(path)
    if _IN_MEMORY.fullmatch(name):
        raise ConfigError(
            f"cannot race on the in-memory SQLite database {name!r}, which does not lock as a file does; use a file"
            ' (for Django\'s test database, set DATABASES["default"]["TEST"]["NAME"] to a path)'
        )
    if _URL.match(name):
        raise ConfigError(f"fencepost.sqlite() got the URL {name!r}; pass the path of the file")

    real_path = os.path.realpath(name)
    interceptor = SqliteInterceptor(VirtualClock(), allows_any_thread=True)
    with interceptor.installed(), scheduled_sqlite() as backend, owning(real_path):
        yield SqliteDatabase(real_path, backend)


def _require_own(real_path: str) -> None:
    if not os.path.isfile(real_path) or not os.path.getsize(real_path):
        return
    surroundings = Surroundings()
    if surroundings.is_temporary(real_path):
        return
    if not Permit(directory=os.devnull, policy=surroundings.extend(Policy())).allows_path(real_path):
        raise ConfigError(
            f"refusing to race on {real_path}, which has data and is not temporary: each schedule would overwrite it;"
            " pass a copy in a temporary directory such as tmp_path, or name the file in allow-path of"
            f" [tool.fencepost] or in {Resource.PATH.variable}"
        )
