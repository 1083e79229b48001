"""Runs a second client in the middle of a call of the first. Only one of the two runs at any time."""

from collections.abc import Callable
from concurrent.futures import Future, wait
from threading import Event

from fencepost.engine.clients import SECOND_CLIENT
from fencepost.engine.session import Session
from fencepost.failpoints import on_blocked

HANDOVER_TIMEOUT_S = 1.0
"""A client may block on a lock that no interceptor sees, so the other client continues after this time in any case."""


class SecondClient:
    """A client that runs until it finishes, pauses, or has to wait for the first client. Then the first one continues.

    Create it before the handles are opened, so that the second handle is opened in the second client's thread.
    """

    def __init__(self, session: Session) -> None:
        session.clients.threads.enable()
        self.has_paused = False
        """Whether this client was still in the middle of a call when the first client continued."""
        self._session = session
        self._future: Future[None] | None = None
        self._yielded = Event()
        self._may_resume = Event()

    def start(self, make_calls: Callable[[], object]) -> None:
        """In the first client's thread: let the second client make its calls for as long as it can."""

        def run() -> None:
            with on_blocked(self.pause):
                make_calls()

        self._future = self._session.clients.threads.submit(SECOND_CLIENT, run)
        self._future.add_done_callback(lambda _: self._yielded.set())
        self._yielded.wait(HANDOVER_TIMEOUT_S)

    def pause(self) -> None:
        """In the second client's thread: wait until the first call has returned, or is blocked itself."""
        if not self._may_resume.is_set():
            self.has_paused = True
        self._yielded.set()
        self._may_resume.wait()

    def resume(self) -> None:
        """In the first client's thread, which is blocked: let the second client finish."""
        self._may_resume.set()
        if self._future is not None:
            wait([self._future], HANDOVER_TIMEOUT_S)

    def finish(self) -> None:
        """In the first client's thread, after its call: wait for the second client, and re-raise its exception."""
        is_reused = self._session.clients.handles.are_reused
        with self._session.activity.running("the call on the second handle", on_reused_handle=is_reused):
            self._may_resume.set()
            if self._future is not None:
                self._future.result()
