"""The clock and the interceptors that every target needs, whatever its storage is."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager

from fencepost.storage.files.locks import FileLockInterceptor
from fencepost.storage.files.opens import FileOpenInterceptor
from fencepost.storage.files.times import FileTimeInterceptor
from fencepost.storage.files.trace import FileTraceInterceptor
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.threads import ThreadInterceptor
from fencepost.storage.sqlite.interceptor import SqliteInterceptor
from fencepost.storage.time.clock import VirtualClock


class Instruments:
    """The virtual clock and the interceptors of the standard library. Each loaded target has one instance.

    The interceptors of a server's drivers come from ``Storage.interceptors``, and read their settings from here.
    """

    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.file_times = FileTimeInterceptor(self.clock)
        self.sqlite = SqliteInterceptor(self.clock)

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Install all interceptors within the context. Enter it before the code under test is imported.

        Only one ``Instruments`` may be installed in a process at a time, or failpoints would be announced twice.
        """
        interceptors: list[Interceptor] = [
            self.clock,
            self.file_times,
            self.sqlite,
            FileOpenInterceptor(),
            FileTraceInterceptor(),  # after the failpoint, at which other clients may run first
            FileLockInterceptor(),
            ThreadInterceptor(before_concurrency=self.untrace_shared_connections),
        ]
        with ExitStack() as stack:
            for interceptor in interceptors:
                stack.enter_context(interceptor.installed())
            yield

    def watching(self, lock_timeout_ms: int | None, *, sql_follows_clock: bool) -> AbstractContextManager[None]:
        """Take control of the connections that are opened within the context.

        Their statements are failpoints, and they wait ``lock_timeout_ms`` for a lock, whatever the code under test asks
        for. A longer wait would be useless if the holder of the lock is paused. If ``lock_timeout_ms`` is None, the
        connections have no failpoints and keep their own timeouts.

        With ``sql_follows_clock``, SQLite's date and time functions read Python's clock.
        """
        return self.sqlite.watching(lock_timeout_ms, sql_follows_clock=sql_follows_clock)

    @property
    def lock_timeout_ms(self) -> int | None:
        """How long a new connection waits for a lock; None if connections are not being watched."""
        return self.sqlite.lock_timeout_ms

    def untrace_shared_connections(self) -> None:
        """Stop announcing the statements of SQLite connections that threads share, because that could deadlock."""
        self.sqlite.untrace_shared_connections()
