"""Translates the errors of the reference models for the engine.

For a call that raises, a reference model returns a member of its ``Error`` enum, but a ``Model`` returns ``Raised``.
"""

from enum import Enum
from functools import cache

from fencepost.model.base import Raised, Step


def as_step(state: object, result: object) -> Step:
    """Return the outcome of an operation of a reference model, with an ``Error`` replaced by ``Raised``."""
    if isinstance(result, Enum):
        return state, _raised(result)
    return state, result


@cache
def _raised(error: Enum) -> Raised:
    return Raised(error.value)
