"""Functions of SQLite's C library that Python's ``sqlite3`` module does not expose.

Some builds of Python link SQLite statically and hide its symbols. There, ``lock_in_memory`` and ``set_busy_timeout`` do
nothing. The scheduler cannot do without a busy handler, so ``busy_handler`` needs no symbol.
"""

import _sqlite3
import contextlib
import ctypes
import functools
import sqlite3
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

from fencepost.base.errors import ConfigError

# Symbols are looked up through the extension module, which leads to the copy of SQLite that Python really uses. If
# the module is built into the interpreter, it has no file, and None stands for the interpreter.
_LIBRARY = ctypes.CDLL(getattr(_sqlite3, "__file__", None))


@functools.cache
def _has_symbols() -> bool:
    """If Python hides its own copy, the symbols may be those of another one, such as that of macOS."""
    if not hasattr(_LIBRARY, "sqlite3_libversion"):
        return False
    _LIBRARY.sqlite3_libversion.restype = ctypes.c_char_p
    return bool(_LIBRARY.sqlite3_libversion() == sqlite3.sqlite_version.encode())


def database_pointer(connection: sqlite3.Connection) -> ctypes.c_void_p:
    """Return the ``sqlite3 *`` of a connection. It is valid as long as the connection exists."""
    # In CPython, it is the first field of `pysqlite_Connection`, right behind the object header.
    return ctypes.c_void_p.from_address(id(connection) + object.__basicsize__)


def set_busy_timeout(database: ctypes.c_void_p, timeout_ms: int) -> None:
    """Set how long a connection waits for a lock. Unlike the pragma, this is safe within a trace callback."""
    if _has_symbols():
        _LIBRARY.sqlite3_busy_timeout(database, timeout_ms)


def lock_in_memory() -> None:
    """Speed up the databases that this process opens from now on, by locking them without system calls.

    No other process can use these databases. This lasts until the process ends, so call it only in a fork.
    """
    if _has_symbols():
        _LIBRARY.sqlite3_vfs_find.restype = ctypes.c_void_p
        exclusive_vfs = ctypes.c_void_p(_LIBRARY.sqlite3_vfs_find(b"unix-excl"))
        make_default = 1
        _LIBRARY.sqlite3_vfs_register(exclusive_vfs, make_default)


class _BusyHandler(ctypes.Structure):
    """The part of a ``sqlite3`` structure that ``sqlite3_busy_handler`` sets. It is the same in all of SQLite 3."""

    _fields_: ClassVar[Any] = (("function", ctypes.c_void_p), ("argument", ctypes.c_void_p), ("count", ctypes.c_int))


@dataclass(slots=True)
class _Callback:
    should_retry: Callable[[], bool]
    error: BaseException | None = None


def _call_back(callback: _Callback, _count: int) -> bool:
    try:
        return callback.should_retry()
    except BaseException as error:  # noqa: BLE001 - it cannot pass through SQLite, so `busy_handler` raises it again
        callback.error = error
        return False


_C_FUNCTION = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.c_int)(_call_back)
_CALL_BACK_ADDRESS = ctypes.cast(_C_FUNCTION, ctypes.c_void_p).value
_MAX_HANDLER_OFFSET = 1024


def has_busy_timeout(database: ctypes.c_void_p) -> bool:
    """Return whether an open connection waits for a lock at all."""
    return _busy_handler_of(database).function is not None


@contextlib.contextmanager
def busy_handler(database: ctypes.c_void_p, should_retry: Callable[[], bool]) -> Iterator[None]:
    """Call ``should_retry`` within the context wherever an open connection would wait for a lock.

    If it returns False, the statement fails with ``SQLITE_BUSY``.
    """
    handler = _busy_handler_of(database)
    previous = (handler.function, handler.argument)
    callback = _Callback(should_retry)
    handler.function, handler.argument, handler.count = _CALL_BACK_ADDRESS, id(callback), 0
    try:
        yield
    finally:
        # The connection may have been closed, or have got a new handler from `PRAGMA busy_timeout`.
        if database.value is not None and handler.function == _CALL_BACK_ADDRESS:
            handler.function, handler.argument = previous
        if callback.error is not None:
            raise callback.error


def _busy_handler_of(database: ctypes.c_void_p) -> _BusyHandler:
    if database.value is None:
        raise sqlite3.ProgrammingError("Cannot operate on a closed database.")
    return _BusyHandler.from_address(database.value + _handler_offset())


@functools.cache
def _handler_offset() -> int:
    """Find the busy handler in a scratch connection, by what ``sqlite3_busy_timeout`` does to it.

    With a timeout, the handler's argument is the connection itself. Without one, both of its pointers are null.
    """
    with contextlib.closing(_sqlite3.connect(":memory:", timeout=1)) as connection:
        address = database_pointer(connection).value or 0
        for offset in range(0, _MAX_HANDLER_OFFSET, ctypes.sizeof(ctypes.c_void_p)):
            handler = _BusyHandler.from_address(address + offset)
            if handler.function is not None and handler.argument == address:
                connection.execute("PRAGMA busy_timeout = 0")
                if (handler.function, handler.argument) == (None, None):
                    return offset
                break
    raise ConfigError(
        f"cannot intercept the lock waits of this build of SQLite {sqlite3.sqlite_version}; use another build of"
        " Python, and report this as a bug of Fencepost"
    )
