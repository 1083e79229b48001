"""Keeps ``connection.cancel()`` of psycopg and psycopg2 from hanging a process that runs its own proxy.

They hold the GIL until the other side has closed the connection of the cancel request, which no Python thread can then
do. So for a connection to a proxy in this process, the method is replaced by one that asks the server directly.
"""

import ctypes
import functools
import gc
import sys
from collections.abc import Callable
from typing import Any

CANCELLING_CLASSES = (("psycopg", "BaseConnection"), ("psycopg2.extensions", "connection"))

DirectCancel = Callable[[int, int], bool]
"""Takes the port and the backend pid of a connection. Cancels its statement and returns True, if it is proxied."""


def replace_blocking_cancel(cancel_directly: DirectCancel) -> None:
    """Patch those drivers that have been imported. The patch stays, and does not affect other connections."""
    for module, name in CANCELLING_CLASSES:
        if connection_class := getattr(sys.modules.get(module), name, None):
            replace_cancel_method(connection_class, cancel_directly)


@functools.cache
def replace_cancel_method(connection_class: Any, cancel_directly: DirectCancel) -> None:
    original = connection_class.cancel

    @functools.wraps(original)
    def cancel(connection: Any) -> None:
        if connection.closed or not cancel_directly(connection.info.port, connection.info.backend_pid):
            original(connection)

    # psycopg2's class is written in C, and refuses ``setattr``. Its ``__dict__`` is a view of an ordinary dictionary.
    (namespace,) = gc.get_referents(vars(connection_class))
    namespace["cancel"] = cancel
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(connection_class))
