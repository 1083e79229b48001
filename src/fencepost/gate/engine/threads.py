"""The threads in which the clients other than the first one make their calls."""

from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from fencepost.storage.interception.failpoints import bind_listener
from fencepost.storage.interception.threads import ENGINE_THREAD_PREFIX


class ClientThreads:
    """A thread for each client above 0, started on demand. Client 0 uses the thread of the check itself.

    A client stands for another process. In its own thread it can block independently, and a library that keeps a
    connection per thread gives it one of its own. Unless ``enabled``, all clients use the calling thread, for speed.
    """

    def __init__(self, *, enabled: bool) -> None:
        self._enabled = enabled
        self._executors: dict[int, ThreadPoolExecutor] = {}

    @property
    def clients(self) -> list[int]:
        """The clients that have a thread."""
        return list(self._executors)

    def enable(self) -> None:
        """Use threads from now on, because the clients are about to make calls at the same time."""
        self._enabled = True

    def submit[ResultT](self, client: int, function: Callable[[], ResultT]) -> Future[ResultT]:
        """Start the function in the thread of a client."""
        if client not in self._executors:
            self._executors[client] = ThreadPoolExecutor(1, ENGINE_THREAD_PREFIX, initializer=bind_listener)
        return self._executors[client].submit(function)

    def run[ResultT](self, client: int, function: Callable[[], ResultT]) -> ResultT:
        """Run the function in the thread of a client, and wait for its result."""
        if client <= 0 or not self._enabled:
            return function()
        return self.submit(client, function).result()

    def shut_down(self) -> None:
        while self._executors:
            _, executor = self._executors.popitem()
            executor.shutdown()
