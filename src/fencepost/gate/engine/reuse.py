"""Decides when handles may stay open from one trial to the next. Opening them often takes most of a trial.

Reuse is only an optimization, and must never cause a finding: a handle may remember something, or notice that its
storage was replaced. So a trial that fails on reused handles is repeated on new ones, and that run counts.
"""

from collections.abc import Callable, Hashable
from contextlib import AbstractContextManager, closing
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.gate.engine.clients import Clients
from fencepost.gate.violations.timeline import CancelledCall
from fencepost.model.explore import Scenario
from fencepost.storage.base import Storage

# Why handles are not reused. ``-v`` shows that.
ALONE = "ALONE allows only one at a time"
RECOVERS = "open() recovers unfinished work"
HUNG_ON_REUSED = "a call has hung on a used one"


def obstacle_in(error: Exception | None) -> str:
    """Explain the failure of a trial on reused handles. An ``OSError`` is the storage's, since a call's is a result."""
    if isinstance(error, OSError):
        return f"the storage cannot be reset under them: {error.strerror or error}"
    return "a trial has failed only on used ones"


class HandleReuse:
    """Runs trials on reused or on new handles."""

    def __init__(self, clients: Clients, storage: Storage[Any], *, obstacle: str) -> None:
        self.is_active = False
        """Whether the current trial keeps its handles open when the storage is restored or read."""
        self.obstacle = obstacle
        """Why handles are not reused. It is empty until a trial behaves differently on reused ones."""
        self._clients = clients
        self._storage = storage
        self._tried: set[Hashable] = set()

    @property
    def is_allowed(self) -> bool:
        return not self.obstacle

    def forbid(self, obstacle: str) -> None:
        """Use only new handles from now on, because reused ones may have made a difference."""
        self.obstacle = self.obstacle or obstacle

    def note_failure(self, error: Exception | None = None) -> None:
        """A trial has failed on reused handles. Give up on them, unless the storage can treat them more gently."""
        if not self._storage.spare_open_handles():
            self.forbid(obstacle_in(error))

    def on_reused_handles(self) -> AbstractContextManager[None]:
        """Return a context for a trial that keeps the open handles. If it fails, repeat it on new ones."""
        return patched(self, "is_active", value=True)

    def on_new_handles(self) -> AbstractContextManager[object]:
        """Return a context for a trial on new handles. Restoring a snapshot then closes any used ones."""
        return closing(self._clients)

    def run[ResultT](self, trial: Callable[[], ResultT], *, may_reuse: bool) -> ResultT:
        """Run a trial, on the open handles if ``may_reuse``. Pass that only if a similar trial has passed on new ones.

        A trial returns a false value if its call did not reach the fault. Such a trial is repeated on new handles, too,
        because a first call on a handle may pass more failpoints.
        """
        if may_reuse and self.is_allowed:
            try:
                with self.on_reused_handles():
                    result = trial()
            except Exception as error:  # noqa: BLE001 - if the failure is real, it comes back on new handles
                self.note_failure(error)
            else:
                if result:
                    return result
        with self.on_new_handles():
            return trial()

    def run_fault[ResultT](self, trial: Callable[[], ResultT], scenario: Scenario, fault: Hashable) -> ResultT:
        """Run a trial. The first with this fault in a scenario of this sort gets new handles; later ones may reuse."""
        key = (scenario.outcome, scenario.changes_state, fault)
        is_repetition = key in self._tried
        self._tried.add(key)
        return self.run(trial, may_reuse=is_repetition)

    def survey[ResultT](self, scenario: Scenario, dry_run: Callable[[], ResultT]) -> ResultT:
        """Return the result of a dry run on new handles. Stop reusing handles if its result on used ones differs."""
        found = dry_run()
        if isinstance(scenario.call, CancelledCall):
            self.forbid("a cancelled task may leave anything behind in one")
        if self.is_allowed and self.run(dry_run, may_reuse=True) != found:
            self.forbid("a call takes other steps on a used one")
        return found
