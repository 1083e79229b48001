"""One call of a failed trial, with the conclusions that its trace allows."""

import math
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import pairwise

from fencepost.base.call_sites import CallStack
from fencepost.findings.traces import (
    Access,
    CallTrace,
    EffectCall,
    Event,
    FileAction,
    FileOperation,
    InjectedFault,
    Milestone,
)
from fencepost.gate.diagnosis.impacts import Boundary, Impact, impact_of
from fencepost.model.base import Raised
from fencepost.model.history import INDETERMINATE, Operation

_WRITES_IN_PLACE = (FileAction.OVERWRITE, FileAction.UPDATE, FileAction.APPEND)


@dataclass(frozen=True, eq=False)
class TracedStep:
    """An access of a call."""

    event: Event
    access: Access
    impact: Impact
    in_open: bool
    """Whether it belongs to ``open``, which ran first because the client had no handle yet."""

    @property
    def time_ns(self) -> int:
        return self.event.time_ns

    @property
    def is_stat(self) -> bool:
        return isinstance(self.access, FileOperation) and self.access.action is FileAction.STAT

    @property
    def is_flock(self) -> bool:
        return isinstance(self.access, FileOperation) and self.access.action in (FileAction.LOCK, FileAction.TRY_LOCK)

    @property
    def writes_in_place(self) -> bool:
        """Whether it opens a file for writing. Other clients can then see any part of what is written."""
        return isinstance(self.access, FileOperation) and self.access.action in _WRITES_IN_PLACE


@dataclass(frozen=True)
class Commit:
    """The step at which writes became visible to other clients: a COMMIT, or a write outside of any transaction."""

    step: TracedStep
    writes: frozenset[str]

    @property
    def time_ns(self) -> int:
        """When that was. The scheduler can hold back the automatic commit of a statement."""
        return self.step.event.committed_ns or self.step.time_ns


@dataclass(eq=False)
class TracedCall:
    """An operation, and the column of the timeline in which it appears."""

    operation: Operation
    actor: int
    trace: CallTrace = field(init=False)

    def __post_init__(self) -> None:
        self.trace = self.operation.trace or CallTrace(is_complete=False)

    @property
    def name(self) -> str:
        return f"{self.operation.call.function}()"

    def name_at(self, step: TracedStep) -> str:
        """Name the function that executes one of the steps."""
        return "open()" if step.in_open else self.name

    @property
    def has_succeeded(self) -> bool:
        """Whether the call returned normally."""
        result = self.operation.result
        return result is not INDETERMINATE and not isinstance(result, Raised)

    @property
    def ended_ns(self) -> float:
        return math.inf if self.trace.ended_ns is None else self.trace.ended_ns

    @cached_property
    def steps(self) -> list[TracedStep]:
        steps = []
        in_transaction = False
        outermost_savepoint = None  # the savepoint that stands in for BEGIN, if one does
        for event in self.trace.events:
            if not isinstance(event.what, Access):
                continue
            impact = impact_of(event.what)
            if impact.savepoint and not in_transaction:
                outermost_savepoint = impact.savepoint
                impact = replace(impact, boundary=Boundary.BEGIN)
            elif outermost_savepoint and impact.released_savepoint == outermost_savepoint:
                outermost_savepoint = None
                impact = replace(impact, boundary=Boundary.COMMIT)
            if impact.boundary:
                in_transaction = impact.boundary is Boundary.BEGIN
            steps.append(TracedStep(event, event.what, impact, self.is_in_open(event)))
        return steps

    @cached_property
    def own_steps(self) -> list[TracedStep]:
        """The steps of the operation itself, or those of ``open`` if the call got no further."""
        return self.steps if self.stopped_in_open else [step for step in self.steps if not step.in_open]

    @cached_property
    def stopped_in_open(self) -> bool:
        return self.trace.stopped_in_open

    @property
    def opened_ns(self) -> int | None:
        """When ``open`` returned, if the call had to begin with it."""
        opened = self._event_of(Milestone.OPENED)
        return opened.time_ns if opened else None

    def is_in_open(self, event: Event) -> bool:
        if self._event_of(Milestone.OPENING) is None:
            return False
        opened = self._event_of(Milestone.OPENED)
        return opened is None or event.time_ns < opened.time_ns

    @cached_property
    def faults(self) -> list[tuple[Event, InjectedFault]]:
        return [(event, event.what) for event in self.trace.events if isinstance(event.what, InjectedFault)]

    @cached_property
    def effects(self) -> list[tuple[Event, EffectCall]]:
        return [(event, event.what) for event in self.trace.events if isinstance(event.what, EffectCall)]

    @property
    def error_stack(self) -> CallStack:
        """Where the call raised its exception. Empty if it raised none, or if that is unknown."""
        event = self._event_of(Milestone.RAISED)
        return event.stack if event else ()

    @property
    def stuck_stack(self) -> CallStack:
        """Where the call hangs. Empty if it does not, or if that is unknown."""
        event = self._event_of(Milestone.STUCK)
        return event.stack if event else ()

    @property
    def preemption(self) -> Event | None:
        """The point at which another thread or task took over."""
        return self._event_of(Milestone.PREEMPTED)

    @cached_property
    def failed_step(self) -> TracedStep | None:
        """The last step on the line that raised the call's error."""
        if not isinstance(self.operation.result, Raised) or not self.error_stack:
            return None
        on_that_line = [step for step in self.steps if step.event.stack == self.error_stack]
        # A ``with`` statement that fails to flush or to commit also rolls back.
        if len(on_that_line) > 1 and on_that_line[-1].impact.boundary is Boundary.ROLLBACK:
            on_that_line.pop()
        return on_that_line[-1] if on_that_line else None

    @property
    def only_reads(self) -> bool:
        return self.trace.is_complete and not any(
            step.impact.writes or step.impact.is_unknown for step in self.own_steps
        )

    @cached_property
    def commits(self) -> list[Commit]:
        """The commits among ``own_steps``, without the opening of a lock file, unless there are no others."""
        commits = [commit for commit in self.all_commits if commit.step in self.own_steps]
        lock_files = {step for step, following in pairwise(self.steps) if step.writes_in_place and following.is_flock}
        return [commit for commit in commits if commit.step not in lock_files] or commits

    @cached_property
    def all_commits(self) -> list[Commit]:
        commits = []
        pending: frozenset[str] | None = None  # the writes of the open transaction
        for step in self._successful_steps:
            impact = step.impact
            if impact.boundary is Boundary.BEGIN:
                pending = impact.writes
            elif impact.boundary is not None:
                writes = impact.writes | (pending or frozenset())
                if writes and impact.boundary is Boundary.COMMIT:
                    commits.append(Commit(step, writes))
                pending = None
            elif pending is not None and not isinstance(step.access, FileOperation):
                pending |= impact.writes
            elif impact.writes:
                commits.append(Commit(step, impact.writes))
        return commits

    @property
    def open_transaction(self) -> TracedStep | None:
        """The BEGIN of a transaction that the call has not ended."""
        boundaries = [step for step in self._successful_steps if step.impact.boundary]
        if self.trace.is_complete and boundaries and boundaries[-1].impact.boundary is Boundary.BEGIN:
            return boundaries[-1]
        return None

    @property
    def held_locks(self) -> dict[str, TracedStep]:
        """The step that claimed each file or key that the call is not known to have released."""
        held = {}
        for step in self._successful_steps:
            if step.impact.acquires:
                held[step.impact.acquires] = step
            for name in step.impact.releases:
                held.pop(name, None)
        return held if self.trace.is_complete else {}

    @property
    def _successful_steps(self) -> list[TracedStep]:
        # The line of a ``with open(...)`` also raises if the file was opened, and only the flush at its end fails.
        return [step for step in self.steps if step is not self.failed_step or step.writes_in_place]

    def _event_of(self, milestone: Milestone) -> Event | None:
        return self._milestones.get(milestone)

    @cached_property
    def _milestones(self) -> dict[Milestone, Event]:
        return {event.what: event for event in self.trace.events if isinstance(event.what, Milestone)}
