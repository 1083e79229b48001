"""Arranges the steps of a violation for the rules: who made which call, and which calls were concurrent."""

import itertools
import string
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from fencepost.base.call_sites import CallStack
from fencepost.findings.kinds import Anomaly, Kind, Trigger
from fencepost.gate.diagnosis.changed_results import ChangedResults
from fencepost.gate.diagnosis.traced_calls import TracedCall, TracedStep
from fencepost.gate.engine.observer import PROBING_CLIENT
from fencepost.gate.violations import faults
from fencepost.gate.violations.faults import Fault
from fencepost.gate.violations.problems import (
    AfterClockChange,
    AfterPowerLoss,
    AfterSecondOpen,
    NotLinearizable,
    Problem,
    WrongResult,
)
from fencepost.gate.violations.timeline import (
    ClockChanged,
    FaultEvent,
    PendingCancellation,
    PowerRestored,
    ProbesBegin,
    Remark,
    TimelineStep,
    operations_in,
)
from fencepost.gate.violations.violation import AcrossVersions, Violation
from fencepost.model.base import LOCKED, Call, Raised
from fencepost.model.history import INDETERMINATE, Operation

_THREAD_FAULTS = (faults.ThreadPreempted, faults.ThreadsRacing)
_TASK_FAULTS = (faults.TaskOvertaken, faults.TaskCancelled, faults.TaskCancelledBeforeResult)
_CHILD_FAULTS = (faults.CalledInFork, faults.CalledInTwoForks, faults.ForkEnds)
"""With these, the operation itself runs in a fork."""
_FORK_FAULTS = (*_CHILD_FAULTS, faults.ForkedDuringCall, faults.ForkEndsDuringCall, faults.RacingWithFork)


@dataclass(frozen=True)
class _Actor:
    """Whoever makes calls one after another."""

    client: int
    kills: int = 0
    """How often the client has been killed so far. Each time, a new process takes over its number."""
    is_guest: bool = False
    """Whether this is a second thread, a second task or a fork that uses the client's handle."""


@dataclass(frozen=True, kw_only=True)
class Conclusion:
    """What a rule has found."""

    kind: Kind
    trigger: Trigger
    message: str
    stack: CallStack = ()
    """The line to look at first, and its callers."""
    calls: Sequence[TracedCall] = ()
    """The calls that the timeline must show in detail."""
    steps: Sequence[TracedStep] = ()
    """The steps that the timeline must not leave out. The last one decides to which storage the remedy applies."""
    anomaly: Anomaly | None = None
    """The pattern of a race in SQL, if it calls for a remedy of its own."""
    help: str = ""
    """The remedy, if the rule knows a better one than that for its kind."""


@dataclass
class Episode:
    """One call, or several concurrent calls."""

    calls: list[TracedCall]
    remarks: list[str] = field(default_factory=list)


class TrialEvidence:
    """The calls of a failed trial. Their results print as they did when the violation was found."""

    def __init__(self, violation: Violation) -> None:
        self.violation = violation
        self.episodes: list[Episode] = []
        self.probes: list[Operation] = []
        """The calls that read the final state. If there are any, the last one is the one that failed."""
        self.opening = TracedCall(Operation(Call("open"), None), actor=0)
        """The first call of ``open``. It has steps only if the technique traced it."""
        self._changed_results = ChangedResults(violation.recorded_results)
        self._injected: list[Fault] = []
        self._actors: dict[_Actor, int] = {}
        self._kills: Counter[int] = Counter()  # by client
        # By the id of their traces, the calls that the checker treats as concurrent. They have the same logical time.
        self._rounds = {id(done.trace): done.start for done in violation.history or () if done.contended and done.trace}
        self._add_steps(violation.steps)
        if violation.has_untraced_statements:
            for call in self.calls:
                call.trace.is_complete = False

    @property
    def problem(self) -> Problem:
        """The problem, without the wrapper that says that a power loss or a clock change came first."""
        problem = self.violation.problem
        return problem.problem if isinstance(problem, AfterPowerLoss | AfterClockChange | AfterSecondOpen) else problem

    @property
    def power_loss(self) -> AfterPowerLoss | None:
        """The wrapper for a power loss, if there is one."""
        problem = self.violation.problem
        return problem if isinstance(problem, AfterPowerLoss) else None

    @property
    def calls(self) -> list[TracedCall]:
        return [call for episode in self.episodes for call in episode.calls]

    @property
    def races(self) -> list[list[TracedCall]]:
        """Each group of concurrent calls."""
        return [episode.calls for episode in self.episodes if len(episode.calls) > 1]

    @property
    def suspect_race(self) -> list[TracedCall]:
        """The last race in which a call may have written. A race of readers can only reveal earlier damage."""
        races = [race for race in self.races if not all(call.only_reads for call in race)] or self.races
        return races[-1] if races else []

    @property
    def faulted(self) -> TracedCall | None:
        """The last call into which a fault was injected."""
        faulted = [call for call in [self.opening, *self.calls] if call.faults]
        return faulted[-1] if faulted else None

    @property
    def triggers(self) -> list[Trigger]:
        """Everything unusual that happened, the rarest last."""
        triggers = {fault.trigger for call in [self.opening, *self.calls] for _, fault in call.faults}
        if any(isinstance(step, ClockChanged) for step in self.violation.steps):
            triggers.add(Trigger.CLOCK_CHANGE)
        if self.races:
            triggers.add(Trigger.CONCURRENCY)
        if self._has_fault(_FORK_FAULTS):
            triggers.add(Trigger.FORK)
        if isinstance(self.violation.layout, AcrossVersions) and len(self._actors) > 1:
            triggers.add(Trigger.MIXED_VERSIONS)
        return sorted(triggers, key=lambda trigger: trigger.value)

    @property
    def trigger(self) -> Trigger:
        """The rarest of the triggers."""
        triggers = self.triggers
        return triggers[-1] if triggers else Trigger.NONE

    @property
    def failing(self) -> TracedCall | None:
        """The one call whose result is wrong. None if that is a probe that returned, or if there is no such call."""
        problem = self.problem
        return self.call_of(problem.operation) if isinstance(problem, WrongResult) else None

    @property
    def stuck(self) -> TracedCall | None:
        """The last call that hangs."""
        stuck = [call for call in self.calls if call.stuck_stack]
        return stuck[-1] if stuck else None

    @property
    def fails_to_open_concurrently(self) -> bool:
        """Whether the results of a race are wrong, and one of them is an error from ``open`` that is no lock error."""
        race = self.suspect_race
        errors = [call for call in race if call.error_stack and call.operation.result != LOCKED]
        return self.has_wrong_results(race) and any(call.stopped_in_open for call in errors)

    @property
    def has_scheduled_open(self) -> bool:
        """Whether ``interleave`` has made ``open`` a part of a race. It does so after the calls alone have passed."""
        return self._has_fault((faults.Scheduled,)) and any(call.trace.began_with_open for call in self.suspect_race)

    @property
    def fork_ending(self) -> str | None:
        """How a fork has ended in the middle of a call, if one has: a key of ``faults.ENDINGS``."""
        endings = [fault.ending for fault in self._injected if isinstance(fault, faults.ForkEndsDuringCall)]
        return endings[-1] if endings else None

    @property
    def shares_handle_between_tasks(self) -> bool:
        return bool(self.races) and self._has_fault(_TASK_FAULTS)

    @property
    def shares_handle(self) -> bool:
        """Whether the concurrent calls use the same handle."""
        return self.shares_handle_between_tasks or self._has_fault(_THREAD_FAULTS)

    @property
    def actors(self) -> list[str]:
        """The headings of the columns."""
        actors = list(self._actors) or [_Actor(client=0)]
        if isinstance(self.violation.layout, AcrossVersions):
            return ["new version" if actor.client > 0 else "old version" for actor in actors]
        if self._has_fault(_FORK_FAULTS):
            child = "each of two forked children" if self._has_fault((faults.CalledInTwoForks,)) else "forked child"
            processes = {0: "parent process"}
            return [child if actor.is_guest else processes.get(actor.client, "other process") for actor in actors]
        if self.stuck and self.trigger in (Trigger.CTRL_C, Trigger.SIGNAL):
            # These clients share a process, so the call may hang on a lock in memory, as no other process would.
            return [f"handle {letter}" for letter in string.ascii_uppercase[: len(actors)]]
        names = []
        for actor, letter in zip(actors, itertools.cycle(string.ascii_uppercase)):
            noun = self._noun_on_shared_handle if actor.client == 0 else "process"
            names.append(f"{noun} {letter}")
        return names

    def has_wrong_results(self, race: Sequence[TracedCall]) -> bool:
        """Return whether the results of this race are the problem, as opposed to something that was seen later."""
        return isinstance(self.problem, NotLinearizable) and race is self.episodes[-1].calls

    def is_contended(self, call: TracedCall) -> bool:
        """Return whether another client was active during a call."""
        return id(call.operation.trace) in self._rounds

    def call_of(self, operation: Operation) -> TracedCall | None:
        """Find an operation among the calls. The checker and the reports make copies, which share only the trace."""
        for call in reversed(self.calls):
            if operation.trace is not None and call.operation.trace is operation.trace:
                return call
        return None

    def printable(self, operation: Operation) -> Operation:
        return self._changed_results.restore(operation)

    @property
    def _noun_on_shared_handle(self) -> str:
        if self._has_fault(_THREAD_FAULTS):
            return "thread"
        return "task" if self.shares_handle_between_tasks else "process"

    def _has_fault(self, classes: tuple[type, ...]) -> bool:
        return any(isinstance(fault, classes) for fault in self._injected)

    def _add_steps(self, steps: Sequence[TimelineStep]) -> None:
        previous_round = None
        remarks: list[str] = []
        for index, step in enumerate(steps):
            if isinstance(step, ProbesBegin) and self.violation.guarantee:  # the drain of a queue is part of the story
                self._add_calls_of_new_process(operations_in(steps[index:]))
                return
            if isinstance(step, ProbesBegin):
                self.probes = [self.printable(probe) for probe in steps[index:] if isinstance(probe, Operation)]
                self._add_failed_probe()
                return
            if isinstance(step, PowerRestored):
                self._add_restart(step, steps[index + 1 :])
                return
            if isinstance(step, Remark):
                remarks.append(step.text)
            calls = self._calls_in(step)
            if not calls:
                continue
            this_round = self._rounds.get(id(step.trace)) if isinstance(step, Operation) else None
            if (this_round is not None and this_round == previous_round) or self._overlaps_last_episode(calls[0]):
                self.episodes[-1].calls += calls
            else:
                self.episodes.append(Episode(calls, remarks))
            previous_round = this_round
            remarks = []

    def _add_restart(self, restored: PowerRestored, later_steps: Sequence[TimelineStep]) -> None:
        """Treat the probes after a power loss as calls of a new process. They show which calls have survived."""
        self.opening = self._call(Operation(Call("open"), None, trace=restored.opening))
        self.episodes += [Episode([self._call(operation)]) for operation in restored.epilogue]
        self._add_calls_of_new_process(operations_in(later_steps))

    def _add_calls_of_new_process(self, probes: Sequence[Operation]) -> None:
        self.episodes += [Episode([self._call(replace(probe, client=PROBING_CLIENT))]) for probe in probes]

    def _add_failed_probe(self) -> None:
        """Treat a probe that raised as a call of a new process, since it matters where it raised."""
        probe = self.probes[-1]
        if isinstance(probe.result, Raised) and probe.trace:
            self._add_calls_of_new_process([probe])

    def _overlaps_last_episode(self, call: TracedCall) -> bool:
        """Return whether this call began during an earlier one. After a hang, no checker has seen the two together."""
        earlier = self.episodes[-1].calls if self.episodes else []
        traced = [other for other in earlier if other.trace.started_ns and not other.faults]
        return any(0 < call.trace.started_ns < other.ended_ns for other in traced)

    def _calls_in(self, step: TimelineStep) -> list[TracedCall]:
        match step:
            case Operation():
                return [self._call(step)]
            case PendingCancellation(call, trace):
                return [self._call(Operation(call, INDETERMINATE, trace=trace))]
            case FaultEvent(fault, operation, rivals):
                self._injected.append(fault)
                first = self._call(operation, is_guest=isinstance(fault, _CHILD_FAULTS))
                return [first, *(self._call(rival, is_guest=rival.client == operation.client) for rival in rivals)]
            case _:
                return []

    def _call(self, operation: Operation, *, is_guest: bool = False) -> TracedCall:
        actor = _Actor(operation.client, self._kills[operation.client], is_guest)
        call = TracedCall(self.printable(operation), self._actors.setdefault(actor, len(self._actors)))
        # A crowd has several columns already, so there the replacement of a process takes over its column.
        if not is_guest and not self._rounds and any(fault.trigger is Trigger.KILL for _, fault in call.faults):
            self._kills[operation.client] += 1
        return call
