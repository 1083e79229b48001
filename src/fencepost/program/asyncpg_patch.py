"""The only monkeypatch of asyncpg."""

import contextlib
import functools
import gc
import importlib
import weakref
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from fencepost.program.attributes import patched_attribute

ASYNCPG_METHODS = ("prepare", "query", "bind", "bind_execute", "bind_execute_many", "execute")
"""The methods of asyncpg's ``Protocol`` that send a statement."""


class AsyncpgRequest(NamedTuple):
    """One exchange with the server. A statement that is not cached takes two: it is prepared, and then run."""

    protocol: Any
    method: str
    query: str
    follows_prepare: bool

    def is_statement(self, *, at_prepare: bool) -> bool:
        """Return whether this request counts as a statement, so that each statement is counted once.

        With ``at_prepare``, the first request of a statement counts, because preparing already takes locks. Otherwise
        the request that runs the statement counts.
        """
        if at_prepare:
            return not self.follows_prepare
        return self.method != "prepare"


@contextlib.contextmanager
def intercept_asyncpg(hook: Callable[[AsyncpgRequest], AbstractContextManager[object]]) -> Iterator[None]:
    """Run each request of each connection within ``hook(request)``. This imports asyncpg.

    The hook's context is entered before anything is sent, and left once the result has arrived.
    """
    # asyncpg's query loggers run only after a statement and must be added to each connection, so patch the protocol.
    protocol_class = importlib.import_module("asyncpg.protocol").Protocol
    last_methods: weakref.WeakKeyDictionary[object, str] = weakref.WeakKeyDictionary()

    def intercepted(method: str) -> Callable[..., Any]:
        original = getattr(protocol_class, method)

        @functools.wraps(original)
        async def send_request(protocol: Any, *arguments: Any, **options: Any) -> Any:
            query = asyncpg_query(method, [*arguments, *options.values()])
            request = AsyncpgRequest(protocol, method, query, last_methods.get(protocol) == "prepare")
            last_methods[protocol] = method
            with hook(request):
                return await original(protocol, *arguments, **options)

        return send_request

    with contextlib.ExitStack() as stack:
        for method in ASYNCPG_METHODS:
            stack.enter_context(patched_attribute(protocol_class, method, intercepted(method)))
        yield


def asyncpg_query(method: str, arguments: list[Any]) -> str:
    """Find the SQL among the arguments of a method of ``Protocol``."""
    if method == "prepare":
        return str(arguments[1])  # the first is the name of the statement
    if method == "query":
        return str(arguments[0])
    return str(arguments[0].query)  # a prepared statement


def asyncpg_socket(protocol: Any) -> Any:
    """Return the socket of a ``Protocol``, or None once it is disconnected."""
    for referent in gc.get_referents(protocol):  # the transport is a C attribute, which Python cannot name
        if hasattr(referent, "get_extra_info"):
            return referent.get_extra_info("socket")
    return None
