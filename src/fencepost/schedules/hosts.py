"""The interface between the scheduler and the thread or process in which an actor runs."""

from collections.abc import Sequence
from enum import Enum, auto
from typing import Protocol

from fencepost.base.call_sites import CallSite
from fencepost.schedules.actor import Backend
from fencepost.schedules.messages import Command, Stop


class Sleep(Enum):
    """How an actor sleeps in a lock that no backend sees."""

    WITH_TIMEOUT = auto()
    FOR_SIGNAL = auto()
    """In a condition, a queue or a future. That may be for another actor, or for a thread that does its I/O."""
    FOREVER = auto()
    """In a plain lock, until its holder releases it."""


class Host(Protocol):
    """Runs the function of one actor, once in each execution."""

    def prepare(self, number: int, backends: Sequence[Backend]) -> None:
        """Create the ``Actor`` for a new execution, before any actor has started."""

    def start(self) -> None:
        """Start the function. It runs up to its first stop."""

    def send(self, command: Command) -> None:
        """Reply to the actor's latest stop."""

    def receive(self, timeout_s: float) -> Stop | None:
        """Return the actor's next stop, or None if it has not reached one after at least this time."""

    def hidden_sleep(self) -> Sleep | None:
        """Return how the actor sleeps, if it certainly waits for a lock and has no stop to report."""

    def hold_back(self) -> None:
        """Keep an actor in a hidden sleep from being taken for another one when it wakes. May raise ``HiddenWait``."""

    def expect_hidden_wait(self, site: CallSite | None) -> None:
        """Prepare later executions for a hidden sleep at this line, so that ``hold_back`` need not raise."""

    def abandon(self) -> None:
        """Let an actor that has not finished end by itself, or end it. Do not wait for that."""

    def join(self) -> None:
        """End the execution, once no actor is in progress. Afterwards this one does nothing more."""
