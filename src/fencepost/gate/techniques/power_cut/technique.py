"""Simulates a power loss at each point of a sequence of calls.

SIGKILL cannot show this, because the kernel still writes what a dead process has left in the page cache. So the calls
are made once under strace, which records what they write and sync, and in which order. A simulation then derives the
*disks* that a power loss could leave: the possible contents of the storage directory. The target opens each disk. Every
call must be there completely or not at all, and a call that was once on all possible disks must stay there. A call
may survive an earlier one only if the two are independent. A target that guarantees durability must not lose any call
that returned.

The record is simulated twice. The first time, nothing is safe until the target syncs it. The second time, the kernel
has written everything before each call, as it normally has for data that is a minute old.
"""

import contextlib
import math
from collections.abc import Iterable, Iterator, Sequence

from fencepost.base.errors import ConfigError
from fencepost.gate.building_blocks.strace import require_strace
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.options import PowerCut
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.techniques.power_cut.crash_states import crash_states
from fencepost.gate.techniques.power_cut.disk_checker import DiskChecker, Failure
from fencepost.gate.techniques.power_cut.ext4 import Ext4Disk, ext4_crash_states
from fencepost.gate.techniques.power_cut.outages import (
    CrashPoint,
    Outage,
    RecordedRun,
    crash_points,
    outages_at,
    record_calls,
)
from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation

MAX_CALLS = 10
MAX_CRASH_POINTS = 2000  # more than for other faults, since the call is recorded only once
RANDOM_DISKS = 20  # at each point, in addition to the extreme ones
RANDOM_DISKS_PER_CANCELLATION = 2  # there are many cancellations to get through

DISKS = Stat("disks after a power cut", plural="crash states", singular="crash state")
BROKEN_DISKS = Stat("of them broken", plural="inconsistent")
LOST_CALLS = Stat(
    "calls that a cut can take back",
    plural="acknowledged calls at risk",
    singular="acknowledged call at risk",
    explanation='a power loss can undo a call that has returned; POWER_CUT = "durable" makes that an error',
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
            calls = context.exploration.writes(context.random, MAX_CALLS)
            _check(context, record_calls(session, calls, reopens=True), first_call=0)
            if context.target.options.power_cut is PowerCut.DURABLE:  # each operation must keep that promise
                for others in _calls_of_other_writers(context, calls):
                    _check(context, record_calls(session, others), first_call=0)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Lose power during the scenario's call, which is cancelled, or during the next call on the same handle."""
        require_strace(context.target.storage)
        trial = Trial(context.session, scenario)
        trial.check(Operation(scenario.call, INDETERMINATE))  # only to choose a call that is allowed either way
        calls = [*scenario.prefix, scenario.call]
        if next_call := trial.choose_next_call():
            calls.append(next_call)
        _check(context, record_calls(context.session, calls), first_call=len(scenario.prefix) + 1)


def _calls_of_other_writers(context: CheckContext, calls: Sequence[Call]) -> Iterator[list[Call]]:
    """Yield a short sequence that ends in a write, for each operation that can write and is not among these calls."""
    covered = {call.function for call in calls}
    for scenario in context.exploration.scenarios:
        if scenario.changes_state and scenario.call.function not in covered:
            covered.add(scenario.call.function)
            yield [*scenario.prefix, scenario.call]


def _check(context: CheckContext, run: RecordedRun, first_call: int) -> None:
    """Raise ``Violation`` if a disk fails. If possible, report one that ext4 can leave, since most users have that."""
    checker = DiskChecker(context.session, run)
    failure = _Search(context, run, checker, first_call, on_ext4=False).find_failure()
    if failure is None:
        return
    try:
        raise checker.violation(failure)
    except Violation as violation:  # the runner reports this one if the second search fails
        with contextlib.suppress(ConfigError):
            on_ext4 = _Search(context, run, checker, first_call, on_ext4=True).find_failure()
            if on_ext4 is None:
                raise checker.violation(failure, is_hidden_by_ext4=True) from violation
            if on_ext4.severity >= failure.severity:
                raise checker.violation(on_ext4) from violation
        raise


class _Search:
    """Checks the disks that a power loss can leave, from the start of ``first_call`` on. Call 0 is ``open``."""

    def __init__(
        self, context: CheckContext, run: RecordedRun, checker: DiskChecker, first_call: int, *, on_ext4: bool
    ) -> None:
        self._context = context
        self._run = run
        self._checker = checker
        self._first_call = first_call
        self._is_main_check = first_call == 0
        self._on_ext4 = on_ext4
        self._guarantee = context.target.options.power_cut
        self._tried: set[tuple[CrashPoint, int]] = set()
        self._broken: set[tuple[CrashPoint, int]] = set()
        self._most_lost = 0
        self._worst_loss: Failure | None = None

    def find_failure(self) -> Failure | None:
        """Return the first broken disk or, if calls must be durable, the disk that has lost the most calls."""
        failure = self._find_broken_disk(writes_back=False)
        # Code that never syncs has nothing to erase so far. But in real use, its older data has long been written.
        if failure is None and self._is_main_check:
            failure = self._find_broken_disk(writes_back=True)
        if failure is not None:
            return failure
        # The report adds up the counts of all checks. That makes no sense for a maximum, so only one check reports it.
        if self._most_lost and not self._on_ext4:
            self._context.stats[LOST_CALLS] = self._most_lost if self._is_main_check else 0
        return self._worst_loss

    def _find_broken_disk(self, *, writes_back: bool) -> Failure | None:
        start_ns = self._run.recording.start_ns
        disk = Ext4Disk(start_ns) if self._on_ext4 else SimulatedDisk(start_ns)
        on_disk: float = 0  # how many calls all possible disks have held at some point
        for point in self._context.points(crash_points(self._run, disk, writes_back=writes_back), MAX_CRASH_POINTS):
            if point.started < self._first_call:
                continue
            held = []
            for outage in self._outages(point, disk):
                counts = self._checker.possible_counts(outage, required=on_disk)
                allowed = [count for count in counts if count >= on_disk]
                self._count(outage, is_broken=not allowed)
                if not allowed and self._guarantee is not PowerCut.NOTHING:
                    return Failure(outage=outage, required=on_disk, held=max(counts, default=None))
                if counts:
                    self._note_lost_calls(outage, held=max(counts))
                # If states recur, take the earliest. A later one would claim that calls are safe which are not.
                held.append(min(allowed, default=on_disk))
            on_disk = min(held)
        return None

    def _outages(self, point: CrashPoint, disk: SimulatedDisk) -> Iterable[Outage]:
        context = self._context
        samples = round((RANDOM_DISKS if self._is_main_check else RANDOM_DISKS_PER_CANCELLATION) * context.effort)
        brief = not self._is_main_check
        if isinstance(disk, Ext4Disk):
            states = ext4_crash_states(disk, context.random, samples=samples, brief=brief)
        else:
            states = crash_states(disk, context.random, samples=samples, brief=brief)
        return outages_at(point, disk, states)

    def _note_lost_calls(self, outage: Outage, held: float) -> None:
        returned = outage.point.returned
        lost = math.ceil(returned - held)  # a call that is kept only partly is lost
        if lost > self._most_lost:
            self._most_lost = lost
            if self._guarantee is PowerCut.DURABLE:
                self._worst_loss = Failure(outage=outage, required=returned, held=held, is_about_durability=True)

    def _count(self, outage: Outage, *, is_broken: bool) -> None:
        """Count each disk of each point once. The search on ext4 only explains a failure, so it does not count."""
        if self._on_ext4:
            return
        context = self._context
        point = outage.point
        key = (point, outage.content_hash)
        if key not in self._tried:
            self._tried.add(key)
            context.stats[DISKS] += 1
        context.stats.tally(BROKEN_DISKS, happened=is_broken and key not in self._broken)
        if is_broken:
            self._broken.add(key)
        if point.started > point.returned:
            context.coverage.disturbed.add(self._run.operations[point.started - 1].call.function)
