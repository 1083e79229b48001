"""Finds out whether an object of the code under test can be sent to another process."""

import pickle
from typing import TypeVar

ValueT = TypeVar("ValueT")


class Unpicklable(Exception):
    """An object cannot leave its process. The cause says why."""


def pickled_copy(value: ValueT) -> ValueT:
    """Return what another process would receive. Pickling alone is no test: some objects fail only when unpickled."""
    try:
        copy: ValueT = pickle.loads(pickle.dumps(value))  # noqa: S301 - pickled just now
    except Exception as error:  # pickling runs arbitrary code
        raise Unpicklable(str(error)) from error
    return copy
