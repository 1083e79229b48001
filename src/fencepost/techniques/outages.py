"""Records what a sequence of calls does to the disk, and derives the disks that a power loss could leave."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection
from random import Random

from fencepost.engine.session import Session
from fencepost.engine.snapshots import NEVER_OPENED
from fencepost.engine.trial import Trial
from fencepost.errors import Unsupported
from fencepost.model.base import Call
from fencepost.model.history import Operation, in_sequence
from fencepost.model.linearizability import final_states
from fencepost.problems import ProcessExited
from fencepost.storage.directory import DirectorySnapshot
from fencepost.techniques.disk.crash_states import crash_states
from fencepost.techniques.disk.events import CallReturned, Recording, Sync
from fencepost.techniques.disk.losses import Loss
from fencepost.techniques.disk.recorder import record
from fencepost.techniques.disk.simulator import SimulatedDisk
from fencepost.techniques.disk.strace import Message, wait_for_detach, wait_for_strace
from fencepost.timeline import CancelledCall
from fencepost.traces import CallTrace
from fencepost.tracing import Recording as TraceRecording


@dataclass(frozen=True)
class RecordedRun:
    """Calls that were made on a new storage, and what they did to the disk."""

    opening: CallTrace
    operations: Sequence[Operation]
    times: Sequence[float]
    """The target's clock after ``open``, and after each call."""
    recording: Recording


def record_calls(session: Session, calls: Sequence[Call]) -> RecordedRun:
    """Make the calls on a new storage, in a fork under strace."""
    session.snapshots.restore(NEVER_OPENED)

    def make_calls(pipe: Connection) -> None:
        session.tasks.stop_watching_threads()
        wait_for_strace(pipe)
        opening = CallTrace()
        with TraceRecording(opening):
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
        pipe.send((opening, operations, times))

    with session.fork(make_calls) as fork:
        # The files that the fork writes must keep their timestamps, rather than get the time of this process.
        session.target.instruments.file_times.track(session.directory)
        recording = record(fork, session.directory)
        message = fork.receive()
    if message is None:
        raise Trial(session).violation(ProcessExited())
    opening, operations, times = message
    _require_correct_results(session, operations)
    return RecordedRun(opening, operations, times, recording)


def _require_correct_results(session: Session, operations: Sequence[Operation]) -> None:
    """Raise if the calls failed even without a power loss. Reporting that is the job of ``replay``."""
    model = session.target.model
    if final_states(model, in_sequence(operations)):
        return
    # After a ``Violation``, the check is repeated with a variant of the model, or with more time for the cleanup of a
    # cancelled call. So raise one if either could help.
    if model.variants or any(isinstance(operation.call, CancelledCall) for operation in operations):
        trial = Trial(session)
        for operation in operations:
            trial.check(operation)
    raise Unsupported("a call returns a wrong result even without a power loss; see the replay checks")


@dataclass(frozen=True, kw_only=True)
class Outage:
    """A disk after a power loss."""

    returned: int
    """How many calls had returned; -1 if not even ``open`` had."""
    started: int
    """How many calls had started."""
    loss: Loss
    """What was written, but is missing."""
    files: DirectorySnapshot
    content_hash: int


def possible_outages(run: RecordedRun, random: Random, *, first_call: int, samples: int) -> Iterator[Outage]:
    """Yield the disks that a power loss can leave, from the start of ``first_call`` on. Call 0 is ``open``.

    It is enough to lose power just before each sync and each return, because a loss at such a point can leave any disk
    that a loss since the previous point can. At each point, this yields the extreme disks and ``samples`` random ones.
    """
    call_count = len(run.operations)
    disk = SimulatedDisk(run.recording.start_ns)
    returned = -1
    for event in run.recording.events:
        # Neither count exceeds the number of calls, although ``close`` runs and returns after the last of them.
        if isinstance(event, CallReturned):
            returned = min(returned + 1, call_count)
            started = returned
        else:
            started = min(returned + 1, call_count)

        if isinstance(event, Sync | CallReturned) and started >= first_call:
            seen = set()
            for state in crash_states(disk, random, samples=samples, brief=first_call > 0):
                files = disk.after_power_loss(state.cutoffs)
                content_hash = _content_hash(files)
                if content_hash not in seen:
                    seen.add(content_hash)
                    yield Outage(
                        returned=returned, started=started, loss=state.loss, files=files, content_hash=content_hash
                    )
        disk.apply(event)


def _content_hash(files: DirectorySnapshot) -> int:
    """Return a hash that is equal for disks that a program cannot tell apart. Only the order of their mtimes counts."""
    oldest_first = sorted(files, key=lambda name: files[name].mtime_ns)
    return hash(tuple((name, files[name].mode, files[name].content) for name in oldest_first))
