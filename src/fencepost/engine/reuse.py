"""Decides when handles may stay open from one trial to the next, which is often most of the time of a trial.

Reuse is only an optimization, and must never cause a finding: a handle may remember something, or notice that its
storage was replaced. So a trial that fails on reused handles is repeated on new ones, and that run counts.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from contextlib import closing
from typing import TypeVar

from fencepost.engine.clients import Clients
from fencepost.model.explore import Scenario
from fencepost.patching import patched
from fencepost.timeline import CancelledCall

ResultT = TypeVar("ResultT")


class HandleReuse:
    """Runs trials on reused or on new handles."""

    def __init__(self, clients: Clients, *, is_allowed: bool) -> None:
        self.is_active = False
        """Whether the current trial keeps its handles open when the storage is restored or read."""
        self._clients = clients
        self._is_allowed = is_allowed  # until a trial behaves differently on reused handles
        self._tried: Counter[Hashable] = Counter()

    def run(self, trial: Callable[[], ResultT], *, may_reuse: bool) -> ResultT:
        """Run a trial, on the open handles if ``may_reuse``. Pass that only if a similar trial has passed on new ones.

        A false result means that the trial did not reach its fault. Then it is repeated on new handles, too, since
        these may pass more failpoints.
        """
        if may_reuse and self._is_allowed:
            try:
                with patched(self, "is_active", value=True):
                    result = trial()
            except Exception:  # noqa: BLE001 - if the failure is real, it comes back on new handles
                self._is_allowed = False
            else:
                if result:
                    return result
        with closing(self._clients):  # the trial starts by restoring a snapshot, which closes any used handles
            return trial()

    def is_repetition(self, scenario: Scenario, *fault: Hashable) -> bool:
        """Record that this fault is about to be tried, and return whether it was tried in a similar scenario before."""
        key = (scenario.outcome, scenario.changes_state, *fault)
        self._tried[key] += 1
        return self._tried[key] > 1

    def survey(self, scenario: Scenario, dry_run: Callable[[], ResultT]) -> ResultT:
        """Return what a dry run finds on new handles. Stop reusing handles if it finds something else on used ones."""
        found = dry_run()
        if isinstance(scenario.call, CancelledCall):  # a cancelled task may leave anything behind in its handle
            self._is_allowed = False
        if self._is_allowed and self.run(dry_run, may_reuse=True) != found:
            self._is_allowed = False
        return found
