"""Queries on the records of a run: which step a fault struck, what preceded a job, and where in the code."""

import itertools
import math
import re
import signal
from collections.abc import Iterable, Mapping, Sequence

from fencepost.base.call_sites import CallStack
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.deployment.statement_labels import is_subscription
from fencepost.findings.diagnostics import Location
from fencepost.findings.locations import Locator, location_of
from fencepost.gate.diagnosis.impacts import WRITING_COMMANDS
from fencepost.gate.workers.records import (
    CameDue,
    Exited,
    FaultRecord,
    Overwrote,
    Producing,
    Record,
    Signaled,
    Started,
    ThreadDied,
    UncaughtError,
    WorkerStep,
)
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.summary import summarize

CONTEXT_STATEMENTS = 4  # enough for a transaction that claims a job: BEGIN, SELECT, UPDATE, COMMIT
TIME_OR_ID = re.compile(r"[0-9a-f-]*\d[0-9a-f-]*")  # what may differ between two polls of a worker


class History:
    """The records of the workers of one run. A *position* is an index into ``records``."""

    def __init__(self, records: Sequence[Record], values: Mapping[str, str] | None = None) -> None:
        self.values = values or {}
        """What ``put`` has got for each job besides its name, such as ``delay_s=300``."""
        self.workers = [record.worker for record in records if isinstance(record, Started)]
        """In the order in which they started. The producer is not among them."""
        self.producers = {record.worker: record.job for record in records if isinstance(record, Producing)}
        """The job of each producer that is shown, which is only in a run that pauses one."""
        self.actors = [*self.producers, *self.workers]
        self.records = [record for record in records if record.worker in self.actors or isinstance(record, CameDue)]
        self.steps = {
            position: record for position, record in enumerate(self.records) if isinstance(record, WorkerStep)
        }
        statements = [step for step in self.steps.values() if step.is_statement and not step.is_commit]
        self._locator = Locator(None, [(step.subject, step.stack) for step in statements])
        self._sites_of_jobs = {site for step in self.steps.values() if not step.is_statement for site in step.stack}

    def name_of(self, worker: int) -> str:
        if worker in self.producers:
            return f"producer {self.actors.index(worker) + 1}"
        return f"worker {self.workers.index(worker) + 1}"

    def first_signal(self) -> signal.Signals:
        """Return the first signal that was sent to a worker. There must be one."""
        return next(record.signal for record in self.records if isinstance(record, Signaled))

    def position_of_fault(self) -> int:
        """Return the position of the first fault. There must be one."""
        return next(position for position, record in enumerate(self.records) if isinstance(record, FaultRecord))

    def had_fault(self, worker: int) -> bool:
        return any(isinstance(record, FaultRecord) and record.worker == worker for record in self.records)

    def was_killed(self, worker: int) -> bool:
        """Return whether the deployment sent SIGKILL to this worker while it was running."""
        return Signaled(worker, signal.SIGKILL) in self.records

    def step_at_fault(self, thread_id: int) -> int | None:
        """Return the position of the step at which this thread was paused for the first fault, if it was recorded."""
        fault = self.position_of_fault()
        earlier = [
            position for position, step in self.steps.items() if position < fault and step.thread_id == thread_id
        ]
        return max(earlier, default=None)

    def starts_of(self, job: str | None) -> list[int]:
        """Return the positions at which this job started."""
        start = (WorkerFailpointKind.JOB_START, job)
        return [position for position, step in self.steps.items() if (step.kind, step.subject) == start]

    def failures(self) -> list[int]:
        """Return the positions at which a job raised."""
        return [position for position, step in self.steps.items() if step.kind is WorkerFailpointKind.JOB_FAILED]

    def delay_of_retry_by_first_worker(self, job: str) -> float | None:
        """Return how soon the first worker started a job after it had failed in another, or None if it did not."""
        starts = [self.steps[position] for position in self.starts_of(job)]
        if len(starts) > 1 and starts[0].worker != self.workers[0] and starts[1].worker == self.workers[0]:
            return starts[1].time_s - starts[0].time_s
        return None

    def overwriting_statement(self) -> int | None:
        """Return the position of the write by which a worker has overwritten a result, if one has."""
        for end, record in enumerate(self.records):
            if isinstance(record, Overwrote):
                steps = [(position, step) for position, step in self.steps.items() if position < end]
                own = [position for position, step in steps if step.worker == record.worker and _may_write(step)]
                return max(own, default=None)
        return None

    def completed_jobs(self, workers: int) -> set[str]:
        """Return the jobs that completed while no more than this many workers had been started."""
        starts = [position for position, record in enumerate(self.records) if isinstance(record, Started)]
        end = starts[workers] if workers < len(starts) else len(self.records)
        steps = [step for position, step in self.steps.items() if position < end]
        return {step.subject for step in steps if step.kind is WorkerFailpointKind.JOB_DONE}

    def have_competed(self, max_completions: float = math.inf) -> bool:
        """Return whether two workers were looking for jobs while at most this many had completed.

        A worker shows that by starting a job or, if another one has prefetched them all, by repeating a statement.
        """
        executed = set()
        looking = set()
        completions = 0
        for step in self.steps.values():
            statement = (step.worker, TIME_OR_ID.sub("", step.subject), step.stack)
            if step.kind is WorkerFailpointKind.JOB_START or statement in executed:
                looking.add(step.worker)
            executed.add(statement)
            if step.kind is WorkerFailpointKind.JOB_DONE:
                completions += 1
            if completions > max_completions:
                break
        return len(looking) > 1

    def statements_before(self, position: int) -> list[int]:
        """Return the positions of the last statements before a step, back to the previous job of its worker.

        If the step's own thread executed any of them, those of other threads are left out.
        """
        step = self.steps[position]
        if step.follows_gap:
            return []
        earlier = [other for other in reversed(self.steps) if other < position]
        in_worker = [other for other in earlier if self.steps[other].worker == step.worker]
        in_thread = [other for other in in_worker if self.steps[other].thread_id == step.thread_id]
        for candidates in (in_thread, in_worker):
            since_job = itertools.takewhile(lambda other: self.steps[other].is_statement, candidates)
            if statements := self._first_few(since_job):
                return sorted(statements)
        return []

    def statements_after_fault(self) -> list[int]:
        """Return the positions of the statements that show how the first worker reacts to the fault."""
        return self.statements_after(self.position_of_fault())

    def reactions_to_producers(self) -> list[int]:
        """Return the positions of the workers' first statements after all that the producers send during the pause."""
        signals = [position for position, record in enumerate(self.records) if isinstance(record, Signaled)]
        end = signals[1] if signals[1:] else len(self.records)
        statements = {position: step for position, step in self.steps.items() if position < end and step.is_statement}
        start = max((position for position, step in statements.items() if step.worker in self.producers), default=end)
        return self._first_few(position for position in statements if position > start)

    def statements_after(self, start: int) -> list[int]:
        """Return the positions of the next statements of the worker that has the record at this position."""
        worker = self.records[start].worker
        return self._first_few(
            position
            for position, step in self.steps.items()
            if position > start and step.worker == worker and step.is_statement
        )

    def location_at(self, position: int) -> Location | None:
        """Return the line that executed a statement or called ``did``."""
        step = self.steps[position]
        if not step.is_statement:
            return innermost(step.stack)
        # The lines that start a worker, as in a console script, are in all of its stacks, and so explain nothing.
        stack = tuple(site for site in step.stack if site not in self._sites_of_jobs and site.function != "<module>")
        return self._locator.locate(stack) or innermost(step.stack)

    def last_location(self, worker: int) -> Location | None:
        """Return the line of the last step of a worker."""
        positions = [position for position, step in self.steps.items() if step.worker == worker]
        return self.location_at(positions[-1]) if positions else None

    def location_of_crash(self, worker: int) -> Location | None:
        """Return the line of the last exception that this worker did not catch."""
        stacks = [
            record.stack for record in self.records if isinstance(record, UncaughtError) and record.worker == worker
        ]
        return innermost(stacks[-1]) if stacks else None

    def dead_thread(self) -> ThreadDied | None:
        """Return the first thread of the first worker that ended with an exception after the fault."""
        later = self.records[self.position_of_fault() :]
        deaths = (record for record in later if isinstance(record, ThreadDied) and record.worker == self.workers[0])
        return next(deaths, None)

    def lost_subscription(self) -> WorkerStep | None:
        """Return the statement by which the first worker subscribed, unless it did so again after the fault."""
        positions = [
            position
            for position, step in self.steps.items()
            if step.worker == self.workers[0] and step.is_statement and is_subscription(step.subject)
        ]
        return self.steps[positions[-1]] if positions and positions[-1] < self.position_of_fault() else None

    def first_two_starts(self, job: str | None) -> tuple[WorkerStep, WorkerStep]:
        """Return the first two starts of a job that was duplicated."""
        first, second, *_ = self.starts_of(job)
        return self.steps[first], self.steps[second]

    def exit_status(self, worker: int) -> int | None:
        """Return the status with which this worker exited, or None if it is still running."""
        statuses = [record.status for record in self.records if isinstance(record, Exited) and record.worker == worker]
        return statuses[0] if statuses else None

    def _first_few(self, statements: Iterable[int]) -> list[int]:
        """Return the first of these positions, up to a statement that repeats: from there on, the worker polls."""
        positions: dict[str, int] = {}
        for position in itertools.islice(statements, CONTEXT_STATEMENTS):
            if self.steps[position].subject in positions:
                break
            positions[self.steps[position].subject] = position
        return list(positions.values())


def innermost(stack: CallStack) -> Location | None:
    """Return the innermost line of a stack, unless it is empty."""
    return location_of(stack[0]) if stack else None


def _may_write(step: WorkerStep) -> bool:
    """Return whether a step may change the storage. That selects only the line to blame, and never the verdict.

    A statement is SQL, a file operation such as ``os.rename a b``, or commands of Redis such as ``MULTI; DEL``.
    """
    names = {part.partition(" ")[0].upper() for part in step.subject.split("; ")}
    is_other_write = step.subject.startswith("os.") or not names.isdisjoint(WRITING_COMMANDS)
    return step.is_statement and (is_other_write or summarize(step.subject, POSTGRES).may_write)
