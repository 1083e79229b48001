"""Records what a sequence of calls does to the disk, and derives the disks that a power loss could leave."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection

from fencepost.findings.traces import CallTrace, Milestone
from fencepost.gate.building_blocks.forked_calls import portable_tickets
from fencepost.gate.building_blocks.strace import Message, wait_for_detach, wait_for_strace
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.snapshots import NEVER_OPENED
from fencepost.gate.engine.trial import Trial
from fencepost.gate.techniques.power_cut.events import AllSynced, CallReturned, DiskTrace, Sync
from fencepost.gate.techniques.power_cut.losses import describe_loss, loses_names, loses_only_names
from fencepost.gate.techniques.power_cut.recorder import record
from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk
from fencepost.gate.techniques.power_cut.units import Cutoffs
from fencepost.gate.violations.problems import ProcessExited
from fencepost.model.base import CLOSE, Call
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.storage.files.directory import DirectorySnapshot
from fencepost.storage.interception.tracing import Recording

OPEN = "open"


@dataclass(frozen=True)
class RecordedRun:
    """Calls that were made on a new storage, and what they did to the disk."""

    opening: Operation
    operations: Sequence[Operation]
    epilogue: Sequence[Operation]
    """The closing of the handle after the calls, and perhaps the opening of another one."""
    times: Sequence[float]
    """The target's clock after ``open``, and after each call."""
    recording: DiskTrace
    tickets: Tickets
    """The objects that the calls returned. Clients elsewhere still have them after a power loss."""

    @property
    def activities(self) -> list[Operation]:
        """Everything that the process did, in order. The recording has a ``CallReturned`` for each."""
        return [self.opening, *self.operations, *self.epilogue]


def record_calls(session: Session, calls: Sequence[Call], *, reopens: bool = False) -> RecordedRun:
    """Make the calls on a new storage, in a fork under strace. With ``reopens``, then open the storage again."""
    session.snapshots.restore(NEVER_OPENED)

    def make_calls(pipe: Connection) -> None:
        session.tasks.stop_watching_threads()
        wait_for_strace(pipe)
        opening = _trace(OPEN, session.clients.open, pipe)
        operations = []
        times = [session.clock.now()]
        for call in filter(session.call_log.has_tickets_for, calls):
            operations.append(session.invoker.call(call, session.target.client_for(call)))
            times.append(session.clock.now())
            pipe.send(Message.CALL_RETURNED)
        epilogue = [_trace(CLOSE, session.clients.close, pipe)]
        if reopens:
            epilogue.append(_trace(OPEN, session.clients.open, pipe))
        pipe.send(Message.FINISHED)
        wait_for_detach(pipe)
        session.clients.close()
        pipe.send((opening, operations, epilogue, times, portable_tickets(session)))

    with session.fork(make_calls) as fork:
        # The files that the fork writes must keep their timestamps, rather than get the time of this process.
        session.target.instruments.file_times.track(session.directory)
        recording = record(fork, session.directory)
        message = fork.receive()
    if message is None:
        raise Trial(session).violation(ProcessExited())
    opening, operations, epilogue, times, tickets = message
    _require_correct_results(session, operations)
    return RecordedRun(opening, operations, epilogue, times, recording, tickets)


def _trace(name: str, function: Callable[[], object], pipe: Connection) -> Operation:
    """Open or close a handle, and describe that as a call."""
    trace = CallTrace()
    with Recording(trace):
        function()
    pipe.send(Message.CALL_RETURNED)
    # These would mark the steps as a mere prelude to the call.
    trace.events = [event for event in trace.events if event.what not in (Milestone.OPENING, Milestone.OPENED)]
    return Operation(Call(name), None, trace=trace)


def _require_correct_results(session: Session, operations: Sequence[Operation]) -> None:
    """Raise ``Violation`` if the calls failed even without a power loss. No other check may make the same calls."""
    if final_states(session.target.model, in_sequence(operations)):
        return
    trial = Trial(session)
    for operation in operations:
        trial.check(operation)


@dataclass(frozen=True, kw_only=True)
class CrashPoint:
    """A moment at which the power fails."""

    activity: int
    """The index in ``RecordedRun.activities`` of what had started last."""
    is_within_activity: bool
    started: int
    """How many calls had started, without ``open`` and the epilogue."""
    returned: int
    """How many of them had returned."""
    time_ns: int


def crash_points(run: RecordedRun, disk: SimulatedDisk, *, writes_back: bool = False) -> Iterator[CrashPoint]:
    """Replay a run on a new disk, and pause at each point at which a power loss is worth simulating.

    It is enough to lose power just before each sync and each return, because a loss at such a point can leave any disk
    that a loss since the previous point can.

    With ``writes_back``, the calls are so far apart that the kernel writes everything to the disk between them. Each
    return is then followed by a second point, at which nothing can be lost.
    """
    for event in run.recording.existing:
        disk.apply(event)
    activity = 0
    for event, time_ns in zip(run.recording.events, run.recording.times_ns, strict=True):
        if isinstance(event, Sync | CallReturned):
            is_within = isinstance(event, Sync)
            finished = activity - 1 if is_within else activity
            point = CrashPoint(
                activity=activity,
                is_within_activity=is_within,
                started=min(activity, len(run.operations)),
                returned=min(max(finished, 0), len(run.operations)),
                time_ns=time_ns,
            )
            yield point
            if not is_within:
                activity += 1
                if writes_back:
                    disk.apply(AllSynced())
                    yield point
        disk.apply(event)


@dataclass(frozen=True)
class Outage:
    """A disk after a power loss."""

    point: CrashPoint
    files: DirectorySnapshot
    content_hash: int
    loss: str
    """What was written but is missing, in words."""
    loses_names: bool
    loses_only_names: bool


def outages_at(point: CrashPoint, disk: SimulatedDisk, states: Iterable[Cutoffs]) -> Iterator[Outage]:
    """Yield the different disks that these crash states leave."""
    seen = set()
    for cutoffs in states:
        files = disk.after_power_loss(cutoffs)
        content_hash = _content_hash(files)
        if content_hash not in seen:
            seen.add(content_hash)
            loss = describe_loss(disk, cutoffs, files)
            yield Outage(
                point, files, content_hash, loss, loses_names(disk, cutoffs), loses_only_names(disk, cutoffs, files)
            )


def _content_hash(files: DirectorySnapshot) -> int:
    """Return a hash that is equal for disks that a program cannot tell apart. Only the order of their mtimes counts."""
    oldest_first = sorted(files, key=lambda name: files[name].mtime_ns)
    return hash(tuple((name, files[name].mode, files[name].content) for name in oldest_first))
