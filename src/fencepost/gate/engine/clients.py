"""Opens and closes the clients of a session, each in its own thread and with its own event loop."""

import contextlib
import enum
import gc
from collections.abc import Callable
from functools import partial

from fencepost.base.call_sites import raising_stack
from fencepost.base.callers import raising_line
from fencepost.base.errors import ConfigError
from fencepost.base.text import shorten
from fencepost.gate.engine.calling import raise_if_mistake
from fencepost.gate.engine.handles import Handles
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.engine.restarts import Restarts
from fencepost.gate.engine.threads import ClientThreads
from fencepost.gate.target.direct_state import DirectState, StateReader
from fencepost.gate.target.frameworks import forget_django_transaction
from fencepost.gate.target.functions import CloseStyle
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import OpenFailed
from fencepost.gate.violations.violation import OpenOnly, Violation
from fencepost.storage.interception.failpoints import Failpoint, on_failpoint

FIRST_CLIENT = 0
"""The client that makes the call of a scenario, and so suffers the fault."""
SECOND_CLIENT = 1
"""Another client of the same storage, with a handle of its own."""

OPEN_ERROR_WIDTH = 300  # the errors of drivers are long, and their end often says what to do


class OpenErrors(enum.Enum):
    """How an exception from the check file's ``open`` is reported."""

    CONFIG_ERRORS = enum.auto()
    """As a mistake in the check file: no fault was injected that could explain it."""
    VIOLATIONS = enum.auto()
    """As a bug in the code under test."""


class Clients:
    """The numbered users of one storage. Each stands for a process, and opens its handle when it first needs it."""

    def __init__(
        self,
        target: Target,
        address: Callable[[], str],
        handles: Handles,
        threads: ClientThreads,
        loops: EventLoops,
        restarts: Restarts,
    ) -> None:
        self.handles = handles
        self.threads = threads
        self.loops = loops
        self.restarts = restarts
        self._open_errors = OpenErrors.CONFIG_ERRORS if target.traits.may_have_mistakes else OpenErrors.VIOLATIONS
        self._target = target
        self._address = address
        self._reader: StateReader | None = None

    @property
    def any_open(self) -> bool:
        return bool(self.handles.open_clients)

    def report_open_errors_as(self, open_errors: OpenErrors) -> None:
        self._open_errors = open_errors

    def open(self, client: int = FIRST_CLIENT) -> object:
        """Return the handle of a client, opening it if necessary.

        Even a lock error is reported, so call this only while no other client is in the middle of a call.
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

    def restart(self) -> None:
        """Close all handles, and let ``open`` recover as it does in a new process."""
        self.close()
        self.restarts.note_call()
        self.open()
        self.close()

    def open_two(self) -> None:
        """Open the first and the second client."""
        self.open(FIRST_CLIENT)
        self.open(SECOND_CLIENT)

    def open_and_count_failpoints(self) -> int:
        """Open the first client, and return how many failpoints that passed. A reproducer counts them, too."""
        failpoints: list[Failpoint] = []
        with on_failpoint(failpoints.append):
            self.open(FIRST_CLIENT)
        return len(failpoints)

    def reader(self, direct_state: DirectState) -> StateReader:
        """Return the reader of the state. It is opened on first use, and closed together with the handles."""
        if self._reader is None:
            self._reader = direct_state.open_reader(self._address())
        return self._reader

    def close(self) -> None:
        """Close all handles, last opened first, and then their event loops and threads."""
        had_handles = self.any_open
        self._close_handles()
        if had_handles and not self._target.can_close:
            self._end_abandoned_transactions()

    def _close_handles(self) -> None:
        if self._reader is not None:
            reader = self._reader
            self._reader = None
            reader.close()
        for client in reversed(self.handles.open_clients):
            # The variable keeps the last handle alive while the loops look for leaks, as in a reproducer. Otherwise
            # the garbage collector would close any connection that ``close`` left open, and hide that bug.
            _keep_alive = self.threads.run(client, partial(self.handles.close, client))
        forget_django_transaction()
        if self.loops.in_use:
            for client in (FIRST_CLIENT, *self.threads.clients):
                self.threads.run(client, self.loops.close_for_this_thread)
        self.threads.shut_down()

    def _end_abandoned_transactions(self) -> None:
        """Free the connections of the handles that had no ``close``, as the exit of their processes would.

        An SQLite connection refers to itself, so it keeps its locks until the garbage collector happens to run.
        """
        sqlite = self._target.instruments.sqlite
        if before := sqlite.open_transaction_count():  # a collection is too slow for every trial
            gc.collect()
            if sqlite.open_transaction_count() < before:
                self._target.close_style = CloseStyle.COLLECTED

    def close_broken(self) -> None:
        """Close all handles after their connections were broken, which may make ``close`` raise."""
        while self.any_open:
            with contextlib.suppress(Exception):
                self.close()
        self.close()  # an exception above skips the event loops and threads

    def _open_failure(self, client: int, error: Exception) -> Exception:
        error_type = type(error).__name__
        message = shorten(str(error), OPEN_ERROR_WIDTH)
        if self._open_errors is OpenErrors.VIOLATIONS:
            problem = OpenFailed(error_type, message, raising_stack(error))
            return Violation(problem, layout=OpenOnly(client + 1), topic="open")
        kind = self._target.storage.kind
        given = f"the URL of a {kind} server" if kind else "the path of a file"
        hint = f"# open() received {given}. To choose another storage, set STORAGE = 'files', 'postgresql' or 'redis'."
        return ConfigError(f"{raising_line(error)}: open({self._address()!r}) raised {error_type}: {message}", [hint])
