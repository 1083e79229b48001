"""Opens and closes the clients of a session, each in its own thread and with its own event loop."""

from collections.abc import Callable
from functools import partial

from fencepost.engine.calling import raise_if_mistake
from fencepost.engine.handles import Handles
from fencepost.engine.loops import EventLoops
from fencepost.engine.threads import ClientThreads
from fencepost.errors import ConfigError
from fencepost.failpoints import Failpoint, on_failpoint
from fencepost.guard.callers import raising_line
from fencepost.problems import OpenFailed
from fencepost.target.direct_state import DirectState, StateReader
from fencepost.target.target import Target
from fencepost.text import shorten
from fencepost.violations import OpenOnly, Violation

OPEN_ERROR_WIDTH = 300  # the errors of drivers are long, and their end often says what to do


class Clients:
    """The numbered users of one storage. Each stands for a process, and opens its handle when it first needs it."""

    def __init__(
        self, target: Target, address: Callable[[], str], handles: Handles, threads: ClientThreads, loops: EventLoops
    ) -> None:
        self.handles = handles
        self.threads = threads
        self.loops = loops
        self.blames_check_file = target.traits.may_have_mistakes
        """Whether an error in ``open`` is a ``ConfigError``. Once ``open`` is known to work, it is a ``Violation``."""
        self._target = target
        self._address = address
        self._reader: StateReader | None = None

    @property
    def any_open(self) -> bool:
        return bool(self.handles.open_clients)

    def open(self, client: int = 0) -> object:
        """Return the handle of a client, opening it if necessary.

        No error is excused here, so no other client may be in the middle of a call.
        """
        try:
            if client in self.handles.open_clients:  # then there is no need to switch to its thread
                return self.handles.get(client)
            return self.threads.run(client, partial(self.handles.get, client))
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - the code under test can raise anything
            raise_if_mistake(self._target, error, uses_event_loop=self.loops.in_use)
            raise self._open_failure(client, error) from None

    def open_two(self) -> int:
        """Open clients 0 and 1. Return how many failpoints the first one has passed, which a reproducer must count."""
        failpoints: list[Failpoint] = []
        with on_failpoint(failpoints.append):
            self.open(0)
        self.open(1)
        return len(failpoints)

    def reader(self, direct_state: DirectState) -> StateReader:
        """Return a reader of the state that stays open as long as the handles do."""
        if self._reader is None:
            self._reader = direct_state.open_reader(self._address())
        return self._reader

    def close(self) -> None:
        """Close all handles, last opened first, and then their event loops and threads."""
        if self._reader is not None:
            self._reader.close()
            self._reader = None
        for client in reversed(self.handles.open_clients):
            # The first handle stays referenced while the loops look for leaks, as it does in a reproducer. Otherwise
            # the garbage collector would close the connections that ``close`` has missed, and hide that bug.
            _first_handle = self.threads.run(client, partial(self.handles.close, client))
        if self.loops.in_use:
            for client in (0, *self.threads.clients):
                self.threads.run(client, self.loops.close_for_this_thread)
        self.threads.shut_down()

    def _open_failure(self, client: int, error: Exception) -> Exception:
        description = f"{type(error).__name__}: {shorten(str(error), OPEN_ERROR_WIDTH)} ({raising_line(error)})"
        if not self.blames_check_file:
            return Violation(OpenFailed(description), layout=OpenOnly(clients=client + 1), topic="open")
        kind = self._target.storage.kind
        given = f"the URL of a {kind} server" if kind else "the path of a file"
        hint = f"# open() was given {given}. To choose, set STORAGE = 'files', 'postgresql' or 'redis'."
        return ConfigError(f"open({self._address()!r}) raises {description}", [hint])
