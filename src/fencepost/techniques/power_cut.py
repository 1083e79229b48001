"""Simulates a power loss at each point of a sequence of calls.

SIGKILL cannot show this, because the kernel still writes what a dead process has left in the page cache. So the calls
are made once under strace, which records what they write and sync, and in which order. From that follow the disks that
a power loss could leave. The target opens each of them: every call must be there completely or not at all, and a
target that guarantees durability must not have lost a call that had returned.
"""

import itertools
import math
import stat
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import Any

from fencepost.engine.context import CheckContext
from fencepost.engine.session import Session
from fencepost.engine.snapshots import Snapshot
from fencepost.engine.trial import Trial
from fencepost.errors import ConfigError, Unsupported
from fencepost.model.base import Call
from fencepost.model.explore import Scenario, random_writes
from fencepost.model.history import INDETERMINATE, Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.problems import (
    AcknowledgedWriteLost,
    AfterPowerLoss,
    CorruptDatabase,
    Problem,
    ProcessExited,
    UnreadableState,
    WrongResult,
    WrongState,
)
from fencepost.stats import Stat
from fencepost.storage.directory import DirectorySnapshot
from fencepost.storage.sqlite_files import IntegrityChecker
from fencepost.target.options import PowerCut
from fencepost.target.target import Target
from fencepost.techniques.base import Profile, ScenarioTechnique
from fencepost.techniques.disk.crash_states import crash_states
from fencepost.techniques.disk.events import CallReturned, Recording, Sync
from fencepost.techniques.disk.losses import Loss, describe_loss
from fencepost.techniques.disk.recorder import record
from fencepost.techniques.disk.simulator import SimulatedDisk
from fencepost.techniques.disk.strace import Message, require_strace, wait_for_detach, wait_for_strace
from fencepost.text import shorten
from fencepost.timeline import CancelledCall
from fencepost.violations import Violation

MAX_CALLS = 10
RANDOM_DISKS = 20  # at each point, in addition to the extreme ones
RANDOM_DISKS_PER_CANCELLATION = 2  # there are many cancellations to get through
ERROR_WIDTH = 200
PARTLY = 0.5
"""The number of calls that a disk holds is 2.5 if the third call has made some of its commits, but not all."""

DISKS = Stat("disks after a power cut")
BROKEN_DISKS = Stat("of them broken")
LOST_CALLS = Stat("calls that a cut can take back")


class PowerLoss(ScenarioTechnique):
    name = "power_cut"
    summary = "The machine loses its power."
    profile = Profile(runs_in_chaos=True)

    def parts(self, target: Target) -> Sequence[str]:  # noqa: ARG002 - a server is reported as not tried
        return ["1"]

    def run(self, context: CheckContext) -> None:
        require_strace(context.target.storage)
        with context.session as session:
            calls = list(itertools.islice(random_writes(context.target.model.large, context.random.choice), MAX_CALLS))
            _DiskChecker(context, _record_calls(session, calls), first_call=0).check_all()

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        """Lose power during the scenario's call, which is cancelled, or during the next call on the same handle."""
        require_strace(context.target.storage)
        trial = Trial(context.session, scenario)
        trial.check(Operation(scenario.call, INDETERMINATE))
        calls = [*scenario.prefix, scenario.call]
        if next_call := trial.choose_next_call():
            calls.append(next_call)
        _DiskChecker(context, _record_calls(context.session, calls), first_call=len(scenario.prefix) + 1).check_all()


@dataclass(frozen=True)
class _Run:
    """Calls that were made on a new storage, and what they did to the disk."""

    operations: Sequence[Operation]
    times: Sequence[float]
    """The target's clock after ``open``, and after each call."""
    recording: Recording


def _record_calls(session: Session, calls: Sequence[Call]) -> _Run:
    session.snapshots.restore(Snapshot())

    def make_calls(pipe: Connection) -> None:
        session.tasks.watches_threads = False
        wait_for_strace(pipe)
        session.clients.open()
        operations = []
        times = [session.clock.now()]
        pipe.send(Message.CALL_RETURNED)
        for call in filter(session.progress.has_tickets_for, calls):
            operations.append(session.invoker.call(call))
            times.append(session.clock.now())
            pipe.send(Message.CALL_RETURNED)
        session.clients.close()
        pipe.send(Message.CALL_RETURNED)
        pipe.send(Message.FINISHED)
        wait_for_detach(pipe)
        pipe.send((operations, times))

    with session.fork(make_calls) as fork:
        session.target.instruments.file_times.track(session.directory)
        recording = record(fork, session.directory)
        message = fork.receive()
    if message is None:
        raise Trial(session).violation(ProcessExited())
    operations, times = message
    _require_correct_results(session, operations)
    return _Run(operations, times, recording)


def _require_correct_results(session: Session, operations: Sequence[Operation]) -> None:
    model = session.target.model
    if final_states(model, in_sequence(operations)):
        return
    # A violation lets the runner try again: with the variant that the target follows, or with patience for a cleanup.
    if model.variants or any(isinstance(operation.call, CancelledCall) for operation in operations):
        trial = Trial(session)
        for operation in operations:
            trial.check(operation)
    raise Unsupported("a call returns what is wrong: replay says more")


@dataclass(frozen=True, kw_only=True)
class _Outage:
    """A disk after a power loss."""

    returned: int
    """How many calls had returned; -1 if not even ``open`` had."""
    started: int
    """How many calls had started."""
    loss: Loss
    files: DirectorySnapshot
    content_hash: int


@dataclass(frozen=True)
class _Unreadable:
    """Takes the place of the observation for a disk that the target cannot open or read."""

    problem: Problem


class _DiskChecker:
    """Checks the disks that a power loss can leave, from the start of the call with the number ``first_call`` on."""

    def __init__(self, context: CheckContext, run: _Run, first_call: int) -> None:
        self._context = context
        self._session = context.session
        self._run = run
        self._first_call = first_call
        self._guarantee = context.target.options.power_cut
        self._allowed = self._allowed_observations()
        self._integrity = IntegrityChecker()
        self._observations: dict[tuple[int, int], object] = {}

    def check_all(self) -> None:
        is_durable = self._guarantee is PowerCut.DURABLE
        worst: _Outage | None = None
        most_lost = 0
        for outage in self._outages():
            if is_durable and worst and self._context.deadline.has_expired:
                break  # report this loss, before the timeout turns it into a pass
            calls_kept = self._check(outage)
            if calls_kept is not None and outage.returned - calls_kept > most_lost:
                most_lost = math.ceil(outage.returned - calls_kept)
                worst = outage
        if worst is None:
            return

        # The report adds up the counts of all checks, so only the main one has this.
        self._context.stats[LOST_CALLS] = most_lost if self._first_call == 0 else 0
        if is_durable:
            first_lost = self._run.operations[worst.returned - most_lost]
            violation = self._violation(AcknowledgedWriteLost(first_lost), worst, call_count=worst.returned)
            violation.is_mandatory = most_lost > 1  # the usual settings of SQLite can lose the last call
            raise violation

    def _check(self, outage: _Outage) -> float | None:
        """Return how many calls a disk holds, or None if it is broken and the target guarantees nothing."""
        context = self._context
        operations = self._run.operations
        context.coverage.position = f"call {outage.started} of {len(operations)}"
        context.stats[DISKS] += 1
        if outage.started > max(outage.returned, 0):
            context.coverage.disturbed.add(operations[outage.started - 1].call.function)

        observation = self._observe(outage)
        matches = [count for count, views in self._allowed.items() if count <= outage.started and observation in views]
        context.stats[BROKEN_DISKS] += 0 if matches else 1
        if matches:
            return max(matches)
        if self._guarantee is PowerCut.NOTHING:
            return None
        problem = self._explain(observation, expected=self._allowed[outage.started][0])
        raise self._violation(AfterPowerLoss(problem), outage, call_count=outage.started)

    def _allowed_observations(self) -> dict[float, list[Any]]:
        """Return the observations that show each number of calls."""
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

    def _outages(self) -> Iterator[_Outage]:
        """Yield the disks that a power loss can leave just before each sync and each return.

        Those include all the disks that it can leave at any earlier time.
        """
        call_count = len(self._run.operations)
        disk = SimulatedDisk(self._run.recording.start_ns)
        returned = -1
        for event in self._run.recording.events:
            # The last return is that of ``close``, which is no call.
            if isinstance(event, CallReturned):
                returned = min(returned + 1, call_count)
                started = returned
            else:
                started = min(returned + 1, call_count)
            if isinstance(event, Sync | CallReturned) and started >= self._first_call:
                yield from self._outages_of(disk, returned, started)
            disk.apply(event)

    def _outages_of(self, disk: SimulatedDisk, returned: int, started: int) -> Iterator[_Outage]:
        is_brief = self._first_call > 0
        samples = round((RANDOM_DISKS_PER_CANCELLATION if is_brief else RANDOM_DISKS) * self._context.effort)
        seen = set()
        for state in crash_states(disk, self._context.random, samples=samples, brief=is_brief):
            files = disk.after_power_loss(state.cutoffs)
            content_hash = _content_hash(files)
            if content_hash not in seen:
                seen.add(content_hash)
                yield _Outage(
                    returned=returned, started=started, loss=state.loss, files=files, content_hash=content_hash
                )

    def _observe(self, outage: _Outage) -> object:
        """Return what the target sees on a disk when the power is back. Many disks come up again and again."""
        time = self._run.times[max(outage.returned, 0)]
        key = (outage.content_hash, int(time))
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

    def _explain(self, observation: Any, expected: Any) -> Problem:
        if isinstance(observation, _Unreadable):
            return observation.problem
        target = self._context.target
        if target.observer:
            return WrongState.between(observation, expected)
        for probe, result, expected_result in zip(target.model.probes, observation, expected, strict=True):
            if result != expected_result:
                return WrongResult(Operation(probe, result), (expected_result,))
        raise AssertionError("the observation is the expected one")

    def _violation(self, problem: Problem, outage: _Outage, call_count: int) -> Violation:
        trial = Trial(self._session)
        trial.steps += self._run.operations[:call_count]
        trial.remark(f"the power is cut here; missing on the disk: {describe_loss(outage.loss)}")
        violation = trial.violation(problem)
        violation.files = {name: entry.content for name, entry in outage.files.items() if stat.S_ISREG(entry.mode)}
        violation.is_mandatory = True
        return violation


def _content_hash(files: DirectorySnapshot) -> int:
    """Return a hash that is equal for disks that a program cannot tell apart. Of the times, only the order counts."""
    oldest_first = sorted(files, key=lambda name: files[name].mtime_ns)
    return hash(tuple((name, files[name].mode, files[name].content) for name in oldest_first))
