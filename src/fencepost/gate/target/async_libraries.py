"""Detects the asynchronous libraries of the code under test, where they change how a call must be treated."""

import sys


def uses_anyio() -> bool:
    """Return whether AnyIO has been imported, in which case a call must be cancelled through a cancel scope.

    Code that uses AnyIO shields its cleanup from cancel scopes, but cannot shield it from ``Task.cancel``.
    """
    return "anyio" in sys.modules
