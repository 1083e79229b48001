"""Finds out whether an object of the code under test can be sent to another process, or be copied."""

import io
import pickle
import sqlite3


class Unpicklable(Exception):
    """An object cannot leave its process. The cause says why."""


def pickled_copy[ValueT](value: ValueT) -> ValueT:
    """Return what another process would receive. Pickling alone is no test: some objects fail only when unpickled."""
    try:
        copy: ValueT = pickle.loads(pickle.dumps(value))  # noqa: S301 - pickled just now
    except Exception as error:  # pickling runs arbitrary code
        raise Unpicklable(str(error)) from error
    return copy


def independent_copy[ValueT](value: ValueT) -> ValueT:
    """Return a copy that shares nothing that can change. Raise ``Unpicklable`` for a connection, a lock or a closure.

    ``copy.deepcopy`` would share a closure. Unlike ``pickled_copy``, this accepts a class that cannot be imported.
    """
    constants: list[object] = []

    class Pickler(pickle.Pickler):
        def persistent_id(self, part: object) -> int | None:
            if not isinstance(part, type | sqlite3.Row):
                return None
            constants.append(part)
            return len(constants) - 1

    class Unpickler(pickle.Unpickler):
        def persistent_load(self, index: int) -> object:
            return constants[index]

    buffer = io.BytesIO()
    try:
        Pickler(buffer).dump(value)
        copy: ValueT = Unpickler(io.BytesIO(buffer.getvalue())).load()
    except Exception as error:  # pickling runs arbitrary code
        raise Unpicklable(str(error)) from error
    return copy
