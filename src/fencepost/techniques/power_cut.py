"""Simulates a power loss at each point of a sequence of calls.

SIGKILL cannot show this, because the kernel still writes what a dead process has left in the page cache. So the calls
are made once under strace, which records what they write and sync, and in which order. A simulation then derives the
*disks* that a power loss could leave: the possible contents of the storage directory. The target opens each disk. Every
call must be there completely or not at all, and a target that guarantees durability must not lose a call that returned.
"""

import itertools
import math
import stat
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from fencepost.engine.context import CheckContext
from fencepost.engine.snapshots import Snapshot
from fencepost.engine.trial import Trial
from fencepost.errors import ConfigError
from fencepost.kinds import Trigger
from fencepost.model.explore import Scenario, random_writes
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.linearizability import final_states
from fencepost.problems import (
    AcknowledgedWriteLost,
    AfterPowerLoss,
    CorruptDatabase,
    Problem,
    UnreadableState,
    WrongResult,
    WrongState,
)
from fencepost.stats import Stat
from fencepost.storage.sqlite_files import IntegrityChecker
from fencepost.target.options import PowerCut
from fencepost.target.target import Target
from fencepost.techniques.base import Profile, ScenarioTechnique
from fencepost.techniques.disk.losses import NothingLost, describe_loss
from fencepost.techniques.disk.strace import require_strace
from fencepost.techniques.outages import Outage, RecordedRun, possible_outages, record_calls
from fencepost.techniques.tally import tally
from fencepost.text import shorten
from fencepost.tracing import append_fault
from fencepost.violations import Violation

MAX_CALLS = 10
RANDOM_DISKS = 20  # at each point, in addition to the extreme ones
RANDOM_DISKS_PER_CANCELLATION = 2  # there are many cancellations to get through
ERROR_WIDTH = 200
PARTLY = 0.5
"""The number of calls that a disk holds is 2.5 if it holds two calls, and only some commits of the third."""

DISKS = Stat("disks after a power cut", plural="crash states", singular="crash state")
BROKEN_DISKS = Stat("of them broken", plural="inconsistent")
LOST_CALLS = Stat(
    "calls that a cut can take back", plural="acknowledged calls at risk", singular="acknowledged call at risk"
)


class PowerLoss(ScenarioTechnique):
    name = "power_cut"
    summary = "Simulates a power loss at each point, and checks the files that it can leave on the disk."
    profile = Profile(runs_in_chaos=True)

    def parts(self, target: Target) -> Sequence[str]:  # noqa: ARG002 - a server is reported as skipped
        return ["1"]

    def run(self, context: CheckContext) -> None:
        require_strace(context.target.storage)
        with context.session as session:
            calls = list(itertools.islice(random_writes(context.target.model.large, context.random.choice), MAX_CALLS))
            _DiskChecker(context, record_calls(session, calls), first_call=0).check_all()

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Lose power during the scenario's call, which is cancelled, or during the next call on the same handle."""
        require_strace(context.target.storage)
        trial = Trial(context.session, scenario)
        trial.check(Operation(scenario.call, INDETERMINATE))  # only to choose a call that is allowed either way
        calls = [*scenario.prefix, scenario.call]
        if next_call := trial.choose_next_call():
            calls.append(next_call)
        run = record_calls(context.session, calls)
        _DiskChecker(context, run, first_call=len(scenario.prefix) + 1).check_all()


@dataclass(frozen=True)
class _Unreadable:
    """Takes the place of the observation for a disk that the target cannot open or read."""

    problem: Problem


class _DiskChecker:
    """Checks the disks that a power loss can leave, from the start of ``first_call`` on. Call 0 is ``open``."""

    def __init__(self, context: CheckContext, run: RecordedRun, first_call: int) -> None:
        self._context = context
        self._session = context.session
        self._run = run
        self._first_call = first_call
        self._guarantee = context.target.options.power_cut
        self._allowed = self._allowed_observations()
        self._integrity = IntegrityChecker()
        self._observations: dict[tuple[int, int], object] = {}

    def check_all(self) -> None:
        """Raise ``Violation`` for the first broken disk or, if calls must be durable, for the most lost calls."""
        context = self._context
        is_durable = self._guarantee is PowerCut.DURABLE
        is_main_check = self._first_call == 0
        samples = round((RANDOM_DISKS if is_main_check else RANDOM_DISKS_PER_CANCELLATION) * context.effort)
        worst: Outage | None = None
        most_lost = 0
        for outage in possible_outages(self._run, context.random, first_call=self._first_call, samples=samples):
            if is_durable and worst and context.deadline.has_expired:
                break  # report this loss, before the timeout turns it into a pass
            calls_kept = self._check(outage)
            if calls_kept is None:
                continue
            calls_lost = math.ceil(outage.returned - calls_kept)  # a call that is kept only partly is lost
            if calls_lost > most_lost:
                most_lost = calls_lost
                worst = outage
        if worst is None:
            return

        # The report adds up the counts of all checks. That makes no sense for a maximum, so only one check reports it.
        context.stats[LOST_CALLS] = most_lost if is_main_check else 0
        if is_durable:
            first_lost = self._run.operations[worst.returned - most_lost]
            violation = self._violation(AcknowledgedWriteLost(first_lost, most_lost), worst, call_count=worst.returned)
            violation.is_mandatory = most_lost > 1  # the usual settings of SQLite can lose the last call
            raise violation

    def _check(self, outage: Outage) -> float | None:
        """Return how many calls a disk holds, or None if it is broken and the target guarantees nothing."""
        context = self._context
        operations = self._run.operations
        context.coverage.position = f"call {outage.started} of {len(operations)}"
        context.stats[DISKS] += 1
        is_within_call = outage.started > max(outage.returned, 0)  # and not within ``open``
        if is_within_call:
            context.coverage.disturbed.add(operations[outage.started - 1].call.function)

        observation = self._observe(outage)
        matches = [count for count, views in self._allowed.items() if count <= outage.started and observation in views]
        tally(context.stats, BROKEN_DISKS, happened=not matches)
        if matches:
            return max(matches)
        if self._guarantee is PowerCut.NOTHING:
            return None
        # Any prefix of the calls may have survived. Name the two that the reader expects: with and without the last.
        counts = range(outage.started, max(outage.started - 2, -1), -1)
        problem = self._explain(observation, [view for count in counts for view in self._allowed[count]])
        raise self._violation(AfterPowerLoss(problem), outage, call_count=outage.started)

    def _allowed_observations(self) -> dict[float, list[Any]]:
        """Return, for each number of calls that a disk may hold, the observations that are then correct."""
        model = self._context.target.model
        observer = self._session.observer
        states = {model.empty}
        allowed: dict[float, list[Any]] = {0: list(observer.allowed_in(model.empty))}
        for count, operation in enumerate(self._run.operations, 1):
            intermediate = [between for state in states for between in model.between(state, operation.call)]
            allowed[count - PARTLY] = [view for state in intermediate for view in observer.allowed_in(state)]
            states = final_states(model, [operation], states)
            allowed[count] = [view for state in states for view in observer.allowed_in(state)]
        return allowed

    def _observe(self, outage: Outage) -> object:
        """Return what the target sees on a disk when the power is back. Disks recur often, so this is cached."""
        time = self._run.times[max(outage.returned, 0)]
        key = (outage.content_hash, int(time))  # in whole seconds, because each call moves the clock a little
        if key not in self._observations:
            self._session.snapshots.restore(Snapshot(outage.files, time))
            self._observations[key] = self._open_and_observe()
        return self._observations[key]

    def _open_and_observe(self) -> object:
        session = self._session
        try:
            session.clients.open()  # this runs the recovery
            if error := self._integrity.find_error(session.address()):
                return _Unreadable(CorruptDatabase(error))
            if session.target.observer:
                return session.observer.observe_final()
            return session.observer.observe_now()  # the handle is a new one already
        except Violation as violation:
            return _Unreadable(violation.problem)
        except ConfigError:
            raise
        except Exception as error:  # noqa: BLE001 - no other client is active, so no error is excusable
            return _Unreadable(UnreadableState(type(error).__name__, shorten(str(error), ERROR_WIDTH)))

    def _explain(self, observation: Any, allowed: Sequence[Any]) -> Problem:
        if isinstance(observation, _Unreadable):
            return observation.problem
        target = self._context.target
        if target.observer:
            return WrongState.between(observation, *allowed)
        for index, (probe, result) in enumerate(zip(target.model.probes, observation, strict=True)):
            expected = tuple(view[index] for view in allowed)
            allowed = [view for view in allowed if view[index] == result]
            if not allowed:
                return WrongResult(Operation(probe, result), expected)
        raise AssertionError("the observation is one of the allowed ones")

    def _violation(self, problem: Problem, outage: Outage, call_count: int) -> Violation:
        trial = Trial(self._session)
        operations = list(self._run.operations[:call_count])
        description = "power loss after the last call"
        if call_count > outage.returned:
            description = "power loss during the last call"
            operations[-1:] = [replace(operation, result=INDETERMINATE) for operation in operations[-1:]]
        if not isinstance(outage.loss, NothingLost):
            description += f"; not on the disk: {describe_loss(outage.loss)}"
        traces = [self._run.opening, *(operation.trace for operation in operations if operation.trace)]
        append_fault(traces[-1], Trigger.POWER_LOSS, description)
        trial.steps += operations
        trial.remark(description)
        violation = trial.violation(problem)
        violation.opening = self._run.opening
        violation.files = {name: entry.content for name, entry in outage.files.items() if stat.S_ISREG(entry.mode)}
        violation.is_mandatory = True
        return violation
