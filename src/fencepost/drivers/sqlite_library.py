"""Functions of SQLite's C library that Python's ``sqlite3`` module does not expose.

Some builds of Python link SQLite statically and hide its symbols. There, these functions do nothing.
"""

import _sqlite3
import ctypes
import sqlite3

# Symbols are looked up through the extension module, which leads to the copy of SQLite that Python really uses. If
# the module is built into the interpreter, it has no file, and None stands for the interpreter.
_LIBRARY = ctypes.CDLL(getattr(_sqlite3, "__file__", None))


def database_pointer(connection: sqlite3.Connection) -> ctypes.c_void_p:
    """Return the ``sqlite3 *`` of a connection. It is valid as long as the connection exists."""
    # In CPython, it is the first field of `pysqlite_Connection`, right behind the object header.
    return ctypes.c_void_p.from_address(id(connection) + object.__basicsize__)


def set_busy_timeout(database: ctypes.c_void_p, timeout_ms: int) -> None:
    """Set how long a connection waits for a lock. Unlike the pragma, this is safe within a trace callback."""
    if hasattr(_LIBRARY, "sqlite3_busy_timeout"):
        _LIBRARY.sqlite3_busy_timeout(database, timeout_ms)


def lock_in_memory() -> None:
    """Speed up the databases that this process opens from now on, by locking them without system calls.

    No other process can use these databases. This lasts until the process ends, so call it only in a fork.
    """
    if hasattr(_LIBRARY, "sqlite3_vfs_find"):
        _LIBRARY.sqlite3_vfs_find.restype = ctypes.c_void_p
        exclusive_vfs = ctypes.c_void_p(_LIBRARY.sqlite3_vfs_find(b"unix-excl"))
        make_default = 1
        _LIBRARY.sqlite3_vfs_register(exclusive_vfs, make_default)
