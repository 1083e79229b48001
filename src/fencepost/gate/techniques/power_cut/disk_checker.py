"""Opens the disks that a power loss can leave, and works out how many calls each of them holds."""

import math
import stat
from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.text import shorten
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.final_wait import ends_with_wait
from fencepost.gate.engine.observer import probes_of
from fencepost.gate.engine.probes import AdaptiveProbes, Probes
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.snapshots import Snapshot
from fencepost.gate.engine.trial import Trial
from fencepost.gate.techniques.power_cut.outages import CrashPoint, Outage, RecordedRun
from fencepost.gate.techniques.power_cut.subsets import IndependentSubsets
from fencepost.gate.violations.problems import AfterPowerLoss, CorruptDatabase, Problem, UnreadableState
from fencepost.gate.violations.timeline import PowerRestored, TimelineStep
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queries import first_by_repr
from fencepost.program.power_loss import SavedFile
from fencepost.storage.files.directory import DirectorySnapshot
from fencepost.storage.interception.tracing import append_fault
from fencepost.storage.sqlite.files import IntegrityChecker

ERROR_WIDTH = 200
PARTLY = 0.5
"""The number of calls that a disk holds is 2.5 if it holds two calls, and only some commits of the third."""


class Damage(IntEnum):
    """How bad a disk is, in ascending order."""

    LAST_CALL_LOST = auto()
    """The usual settings of SQLite allow this."""
    SEVERAL_CALLS_LOST = auto()
    BROKEN = auto()


@dataclass(frozen=True, kw_only=True)
class Failure:
    """A disk that violates the guarantee."""

    outage: Outage
    required: float
    """How many calls it must hold at least."""
    held: float | None
    """How many calls it holds. None if no number of calls explains it."""
    is_about_durability: bool = False
    """Whether those calls are required only because they had returned. Otherwise they were on the disk before."""

    @property
    def severity(self) -> Damage:
        if not self.is_about_durability or self.held is None:
            return Damage.BROKEN
        return Damage.LAST_CALL_LOST if self.required - self.held <= 1 else Damage.SEVERAL_CALLS_LOST


@dataclass(frozen=True)
class _Unreadable:
    """Takes the place of the observation for a disk that the target cannot open or read."""

    problem: Problem


class DiskChecker:
    """Compares the disks of one run with the states of the model."""

    def __init__(self, session: Session, run: RecordedRun) -> None:
        self._session = session
        self._model = session.target.model
        self._run = run
        self._states = self._states_by_count()
        self._subsets = IndependentSubsets(self._model, run.operations)
        self._integrity = IntegrityChecker()
        self._fitting: dict[tuple[int, float, int], bool] = {}
        self._observations: dict[tuple[int, int, Probes], object] = {}
        self._correct_after_wait: set[tuple[int, int, Probes]] = set()
        self._probes = [self._choose_probes(returned) for returned in range(len(run.operations) + 1)]

    def possible_counts(self, outage: Outage, required: float) -> list[float]:
        """Return each number of calls that explains a disk, in ascending order. There are several if states recur.

        If a change to a directory is lost, and no count reaches ``required``, the disk may also hold later calls that
        are independent of those that it lacks.
        """
        observation = self._observe(outage)
        counts = [count for count in self._states if count <= outage.point.started]
        matches = [count for count in counts if self._fits_after(observation, count, outage.point.returned)]
        if outage.loses_names and max(matches, default=-1) < required:
            matches = sorted({*matches, *self._counts_in_another_order(observation, outage.point)})
        if not matches and self._is_excused_by_guarantees(outage, required):
            return [count for count in counts if count >= required]
        return matches if matches and self._is_correct_after_wait(outage) else []

    def _is_excused_by_guarantees(self, outage: Outage, required: float) -> bool:
        """Return whether stated guarantees approve of a disk that no number of calls explains. That is a warning."""
        session = self._session
        if not (session.target.stated and session.target.is_inferred) or isinstance(self._observe(outage), _Unreadable):
            return False
        steps = self._timeline(outage)
        had_warning = session.warning is not None
        if self._find_violation(outage, steps, required):
            return False
        if session.warning and not had_warning:
            self._blame_power_loss(session.warning, Failure(outage=outage, required=required, held=None), steps)
        return True

    def violation(self, failure: Failure, *, is_hidden_by_ext4: bool = False) -> Violation:
        """Return the violation for a disk, with the calls before the power loss and the probes after it."""
        steps = self._timeline(failure.outage)
        violation = self._check_in_trial(failure, steps)
        self._blame_power_loss(violation, failure, steps, is_hidden_by_ext4=is_hidden_by_ext4)
        violation.is_mandatory = failure.severity > Damage.LAST_CALL_LOST
        return violation

    def _blame_power_loss(
        self, violation: Violation, failure: Failure, steps: list[TimelineStep], *, is_hidden_by_ext4: bool = False
    ) -> None:
        outage = failure.outage
        point = outage.point
        operations = [step for step in steps if isinstance(step, Operation)]
        required = math.floor(failure.required)
        held = required if failure.held is None else math.floor(failure.held)  # a call that is kept partly is lost
        violation.problem = AfterPowerLoss(
            violation.problem,
            lost=tuple(operations[held:required]),
            erases_data=held < required and not failure.is_about_durability,
            undoable=point.started - required,
            loses_only_names=outage.loses_only_names,
            is_hidden_by_ext4=is_hidden_by_ext4,
        )
        violation.history = ()  # no history can say "any prefix of these calls", so any variant of the model may help
        violation.files = {name: entry.content for name, entry in outage.files.items() if stat.S_ISREG(entry.mode)}

    # What the model allows

    def _states_by_count(self) -> dict[float, set[Any]]:
        """Return, for each number of calls that a disk may hold, the states that the model can then be in."""
        states = {self._model.empty}
        by_count: dict[float, set[Any]] = {0: states}
        for count, operation in enumerate(self._run.operations, 1):
            by_count[count - PARTLY] = {each for state in states for each in self._model.between(state, operation.call)}
            states = final_states(self._model, [operation], states)
            by_count[count] = states
        return by_count

    def _states_after(self, count: float, returned: int) -> set[Any]:
        """A power loss undoes the calls after the first ``count``, but not the time that has passed between them."""
        states = self._states[count]
        for operation in self._run.operations[math.ceil(count) : returned]:
            if operation.call.function == WAIT:
                states = states | final_states(self._model, [operation], states)
        return states

    def _operations_after(self, count: int, returned: int) -> list[Operation]:
        """Return the history of a disk that holds so many calls, as in ``_states_after``."""
        operations = self._run.operations
        return [*operations[:count], *(each for each in operations[count:returned] if each.call.function == WAIT)]

    def _counts_in_another_order(self, observation: object, point: CrashPoint) -> list[int]:
        probes = self._probes[point.returned]
        return [
            subset.prefix
            for subset in self._subsets.after(point.started)
            if self._fits(observation, subset.states, probes)
        ]

    def _choose_probes(self, returned: int) -> Probes:
        """Probe with what the calls have returned, even on a disk that has lost these calls."""
        states = self._states[returned]
        tickets = self._tickets(returned)
        probes = probes_of(self._session.target, states, held=tickets)
        if tickets and self._session.target.is_inferred:
            return replace(probes, ticket_state=first_by_repr(states))
        return probes

    def _tickets(self, returned: int) -> Tickets:
        issued = {operation.call.ticket for operation in self._run.operations[:returned]}
        return {ticket: value for ticket, value in self._run.tickets.items() if ticket in issued}

    def _fits_after(self, observation: object, count: float, returned: int) -> bool:
        key = (id(observation), count, returned)  # an observation need not be hashable, and is cached until the end
        if key not in self._fitting:
            self._fitting[key] = self._fits(observation, self._states_after(count, returned), self._probes[returned])
        return self._fitting[key]

    def _fits(self, observation: object, states: Collection[Any], probes: Probes) -> bool:
        return not isinstance(observation, _Unreadable) and self._session.observer.fits(observation, states, probes)

    # What the target sees

    def _observe(self, outage: Outage) -> object:
        """Return what the target sees on a disk when the power is back. Disks recur often, so this is cached."""
        key = self._key(outage)
        if key not in self._observations:
            self._restore(outage, self._timeline(outage))
            self._observations[key] = self._open_and_observe(self._probes[outage.point.returned])
        return self._observations[key]

    def _key(self, outage: Outage) -> tuple[int, int, Probes]:
        returned = outage.point.returned
        seconds = int(self._run.times[returned])  # not more exact, because each call moves the clock a little
        return outage.content_hash, seconds, replace(self._probes[returned], ticket_state=())

    def _is_correct_after_wait(self, outage: Outage) -> bool:
        key = self._key(outage)
        if ends_with_wait(self._session.target) and key not in self._correct_after_wait:
            if self._find_violation(outage, self._timeline(outage), required=0, in_any_order=True):
                return False
            self._correct_after_wait.add(key)
        return True

    def _restore(self, outage: Outage, steps: Iterable[TimelineStep]) -> None:
        returned = outage.point.returned
        self._session.snapshots.restore(Snapshot(outage.files, self._run.times[returned], self._tickets(returned)))
        self._session.call_log.completed = list(steps)  # for the report, if the target hangs

    def _open_and_observe(self, probes: Probes) -> object:
        session = self._session
        try:
            session.clients.open()  # this runs the recovery
            if error := self._integrity.find_error(session.address()):
                return _Unreadable(CorruptDatabase(error))
            if session.target.observer:
                return session.observer.observe_final(probes)
            # The handle is a new one already. Many disks are recovered to the same bytes, and an inquiry is long.
            return session.observer.observe_now(probes, may_recall=isinstance(probes, AdaptiveProbes))
        except Violation as violation:
            return _Unreadable(violation.problem)
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - no other client is active, so no error is excusable
            return _Unreadable(UnreadableState(type(error).__name__, shorten(str(error), ERROR_WIDTH)))

    # The report

    def _check_in_trial(self, failure: Failure, steps: list[TimelineStep]) -> Violation:
        """Observe the disk again, this time in a trial, which finds the first result that no allowed state gives."""
        outage = failure.outage
        observation = self._observe(outage)
        if isinstance(observation, _Unreadable):
            return self._start_trial(outage, steps).violation(observation.problem)
        if violation := self._find_violation(outage, steps, failure.required):
            return violation
        raise ConfigError("the code returns different results each time that it opens the same files")

    def _find_violation(
        self, outage: Outage, steps: list[TimelineStep], required: float, *, in_any_order: bool = False
    ) -> Violation | None:
        trial = self._start_trial(outage, steps)
        counts = [count for count in self._states if required <= count <= outage.point.started]
        states = {state for count in counts for state in self._states_after(count, outage.point.returned)}
        if in_any_order and outage.loses_names:
            states.update(*(subset.states for subset in self._subsets.after(outage.point.started)))
        if trial.monitor:
            pasts = (self._operations_after(math.floor(count), outage.point.returned) for count in counts)
            trial.monitor = trial.monitor.after_any_of(pasts)
        trial.assume(states)
        try:
            if self._session.target.observer:
                self._session.clients.open()  # ``observe`` does not run the recovery
            trial.check_final_state()
        except Violation as violation:
            return violation
        return None

    def _start_trial(self, outage: Outage, steps: list[TimelineStep]) -> Trial:
        trial = Trial(self._session)
        self._restore(outage, steps)
        trial.steps = self._session.call_log.completed
        trial.probes = self._probes[outage.point.returned]
        return trial

    def _timeline(self, outage: Outage) -> list[TimelineStep]:
        """Return the calls as far as they had come when the power failed, and the disk that they left."""
        point = outage.point
        *finished, last = self._run.activities[: point.activity + 1]
        trace = _until(last.trace or CallTrace(), point.time_ns)
        if point.is_within_activity:
            last = replace(last, result=INDETERMINATE)
            text = f"power loss before {last.call.function}() returns"
        else:
            text = f"power loss after {last.call.function}() has returned"
        if outage.loss:
            text += f"; not on the disk: {outage.loss}"
        append_fault(trace, Trigger.POWER_LOSS, text)

        opening, *activities = [*finished, replace(last, trace=trace)]
        restored = PowerRestored(
            text=text,
            files=_saved_files(outage.files),
            opening=opening.trace,
            epilogue=tuple(activities[point.started :]),
            tickets=self._tickets(point.returned),
        )
        return [*activities[: point.started], restored]


def _until(trace: CallTrace, time_ns: int) -> CallTrace:
    """Return a copy of a trace without what happened after this time."""
    events = [event for event in trace.events if event.time_ns <= time_ns]
    if trace.ended_ns is not None and trace.ended_ns <= time_ns:
        return replace(trace, events=events)
    return replace(trace, events=events, ended_ns=None, error="")


def _saved_files(files: DirectorySnapshot) -> tuple[SavedFile, ...]:
    oldest_first = sorted(files, key=lambda name: files[name].mtime_ns)
    return tuple((name, files[name].mode, files[name].content) for name in oldest_first)
