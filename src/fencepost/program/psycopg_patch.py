"""The only monkeypatch of psycopg."""

import contextlib
import functools
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager
from typing import Any

from fencepost.program.attributes import patched_attribute


class PsycopgRequest:
    """One exchange with the server. A hook may replace ``steps`` and add to ``options`` before it starts."""

    def __init__(self, connection: Any, steps: Generator[Any, Any, Any], options: dict[str, Any]) -> None:
        self.connection = connection
        self.steps = steps  # psycopg's generator that sends the statement and reads the result
        self.options = options  # the other arguments of ``wait``

    @property
    def query(self) -> object:
        """The SQL as text, bytes or ``sql.Composable``; None for COMMIT and the like. Read it before sending."""
        # psycopg passes the query only to its generator, so read it from the frame of the generator before it starts.
        return getattr(self.steps, "gi_frame").f_locals.get("query")  # noqa: B009 - typeshed omits it

    @property
    def is_commit(self) -> bool:
        """Whether this is ``commit()`` or the end of a ``transaction()`` block."""
        return getattr(self.steps, "__name__", "") in ("_commit_gen", "_exit_gen")


@contextlib.contextmanager
def intercept_psycopg(hook: Callable[[PsycopgRequest], AbstractContextManager[object]]) -> Iterator[None]:
    """Run each request of each connection, synchronous or not, within ``hook(request)``.

    The hook's context is entered before anything is sent, and left once the result has arrived.
    """
    import psycopg  # noqa: PLC0415 - this module is also imported where psycopg is not installed

    # psycopg has no hook for statements, but everything that it sends after connecting goes through ``wait``.
    original_wait = psycopg.Connection.wait
    original_async_wait = psycopg.AsyncConnection.wait

    @functools.wraps(original_wait)
    def wait(connection: Any, steps: Generator[Any, Any, Any], **options: Any) -> Any:
        request = PsycopgRequest(connection, steps, options)
        with hook(request):
            return original_wait(connection, request.steps, **request.options)

    @functools.wraps(original_async_wait)
    async def async_wait(connection: Any, steps: Generator[Any, Any, Any], **options: Any) -> Any:
        request = PsycopgRequest(connection, steps, options)
        with hook(request):
            return await original_async_wait(connection, request.steps, **request.options)

    with (
        patched_attribute(psycopg.Connection, "wait", wait),
        patched_attribute(psycopg.AsyncConnection, "wait", async_wait),
    ):
        yield
