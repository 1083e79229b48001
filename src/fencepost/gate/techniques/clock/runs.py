"""Makes a sequence of calls, while the clock follows a plan."""

import functools
import os
from dataclasses import dataclass, field, replace
from datetime import datetime
from types import FrameType
from typing import Self

import psutil

from fencepost.base.errors import ConfigError
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.clock_readings import is_reading
from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.gate.engine.normalization import normalize
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.snapshots import Snapshot
from fencepost.gate.techniques.clock.changes import ClockPlan
from fencepost.gate.techniques.clock.sources import Reading, readings_in
from fencepost.gate.violations.problems import ClockSource
from fencepost.gate.violations.timeline import ClockChanged, ClockSet, TimelineStep
from fencepost.model.base import WAIT, Call, Raised
from fencepost.model.clients import ClientCall
from fencepost.model.generated import Places, masked, orders_among
from fencepost.model.history import Operation
from fencepost.program.clocks import set_local_zone
from fencepost.storage.interception.tracing import Recording, current_recording

OBSERVE = Call("observe")
"""Stands for the check file's ``observe`` at the end of a sequence."""
NOT_CALLED = Raised("not called")
"""The result of a call that needs an object which no earlier call has returned."""

DAY_S = 86_400
MID_MILLISECOND_S = 0.0005  # calls are made at these times, where rounding errors do not change the millisecond
SPINNING_READINGS = 5000  # a call that reads the clock this often is waiting for it, which needs a clock that runs
SPINNING_STEP_S = 1.0


@dataclass(frozen=True)
class Case:
    """A sequence of calls. The clock changes just before ``calls[position]``."""

    calls: tuple[Call, ...]
    position: int
    ending: int
    """The index from which the calls read the final state."""

    def up_to(self, index: int) -> Self:
        """Return the case without the calls after this one."""
        return replace(self, calls=self.calls[: index + 1])

    def without(self, index: int) -> Self:
        """Return the case without this call, which must come after the change."""
        ending = self.ending - 1 if index < self.ending else self.ending
        return replace(self, calls=self.calls[:index] + self.calls[index + 1 :], ending=ending)


@dataclass
class CaseResult:
    """What the calls of a case have done. The lists have an item for each call, except for ``steps``."""

    operations: list[Operation] = field(default_factory=list)
    results: list[object] = field(default_factory=list)
    """The results as plain values."""
    times: list[datetime] = field(default_factory=list)
    readings: list[list[Reading]] = field(default_factory=list)
    has_written: list[bool] = field(default_factory=list)
    """Whether the call changed the stored data. Empty unless that was watched."""
    steps: list[TimelineStep] = field(default_factory=list)


class Runs:
    """Makes the runs of one check, whose session must have been entered."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._clock = session.clock
        # As Django does. Then the zone of the machine does not matter to the code.
        self._code_sets_zone = os.environ.get("TZ") != _zone_at_startup()
        self._initial: dict[tuple[float, str], Snapshot] = {}
        self._random_orders = functools.cache(self._find_random_orders)

    def opening_reads_server_clock(self) -> bool:
        """Return whether ``open`` mentions the server's clock, as in the default of a column."""
        session = self._session
        session.snapshots.restore(Snapshot())
        trace = CallTrace()
        with Recording(trace):
            session.clients.open()
        readings = readings_in(trace, has_server=session.storage.kind is not None)
        return any(reading.source is ClockSource.SERVER for reading in readings)

    def run(
        self, case: Case, plan: ClockPlan, *, catch_up_at: int | None = None, watch_writes: bool = False
    ) -> CaseResult:
        """Make the calls. Before the call with the index ``catch_up_at``, the clock makes up for its step back.

        ``watch_writes`` closes the handle after each call, which may change the results.
        """
        zone = "" if self._code_sets_zone else plan.zone
        self._start(case, plan, zone)
        run = CaseResult(steps=self._session.call_log.completed)  # shared, so that a hang is reported with these steps
        content = self._content() if watch_writes else None
        for index, call in enumerate(case.calls):
            if index == case.position:
                self._clock.advance(plan.pause_s)
                self._clock.advance(-plan.set_back_s)
                if plan.change:
                    run.steps.append(ClockChanged(plan.change))
            if index == case.ending:
                self._clock.advance(plan.later_pause_s)
            if index == catch_up_at:
                self._clock.advance(plan.set_back_s)
            self._call(call, run, zone if index == 0 else "")
            if watch_writes:
                previous = content
                content = self._content()
                run.has_written.append(content != previous)
        return run

    def _start(self, case: Case, plan: ClockPlan, zone: str) -> None:
        """Restore a new storage, at the time from which the calls before the change lead up to it."""
        earlier = case.calls[: case.position]
        waits_s = sum(call.arguments[0] for call in earlier if call.function == WAIT)
        start = round(plan.instant - plan.pause_s / 2 - waits_s - len(earlier) * TIME_BETWEEN_CALLS_S, 3)
        snapshots = self._session.snapshots
        self._session.clients.close()
        if zone:
            set_local_zone(zone)
        # The storage must not be years old, or the code may have a lot to catch up on.
        created = start // DAY_S * DAY_S
        if (created, zone) not in self._initial:
            snapshots.restore(Snapshot(time=created))
            self._session.clients.open()
            self._initial[created, zone] = snapshots.take()
        snapshots.restore(replace(self._initial[created, zone], time=start + MID_MILLISECOND_S))

    def _call(self, call: Call, run: CaseResult, zone: str) -> None:
        session = self._session
        now = datetime.fromtimestamp(self._clock.now() + TIME_BETWEEN_CALLS_S).astimezone()
        readings: list[Reading] = []
        if call.function == WAIT:
            operation = session.invoker.call(call)
        elif not session.call_log.has_tickets_for(call):
            operation = Operation(call, NOT_CALLED)
        else:
            run.steps.append(ClockSet(now, zone))
            operation = self._watched_call(call, readings)
            if call != OBSERVE:
                run.steps.append(operation)
        run.operations.append(operation)
        run.results.append(masked(normalize(operation.result), self._random_orders(call.function)))
        run.times.append(now)
        run.readings.append(readings)

    def _find_random_orders(self, function: str) -> Places:
        return orders_among(self._session.target.generated_in(function))

    def _watched_call(self, call: Call, readings: list[Reading]) -> Operation:
        def note_reading(frame: FrameType) -> None:
            if not is_reading(frame):
                return
            if len(readings) >= SPINNING_READINGS:
                self._clock.advance(SPINNING_STEP_S)
                return
            recording = current_recording()
            readings.append(Reading(ClockSource.PYTHON, recording.stack() if recording else ()))

        with self._clock.on_reading(note_reading):
            operation = self._observe() if call == OBSERVE else self._invoke(call)
        if operation.trace:
            readings += readings_in(operation.trace, has_server=self._session.storage.kind is not None)
        return operation

    def _invoke(self, call: Call) -> Operation:
        if isinstance(call, ClientCall):
            return self._session.invoker.call(call.plain, call.client)
        return self._session.invoker.call(call)

    def _observe(self) -> Operation:
        try:
            return Operation(OBSERVE, self._session.observer.observe_final())
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - the code under test can raise anything
            return Operation(OBSERVE, Raised(type(error).__name__, str(error)))

    def _content(self) -> object:
        return self._session.storage.logical_content(self._session.snapshots.take().content)


def _zone_at_startup() -> str | None:
    """Return the value that ``TZ`` had when this process was started, before it imported the code under test."""
    return psutil.Process().environ().get("TZ")
