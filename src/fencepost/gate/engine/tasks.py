"""Makes a call in an asyncio task. At chosen moments, the task is cancelled, or a second task uses the same handle.

The *moments* of a coroutine are the start and the end of each of its waits, numbered from 1.
"""

import asyncio
import mmap
import sys
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Sequence
from contextlib import AbstractContextManager, closing
from dataclasses import dataclass, field
from typing import Any

from fencepost.base.call_sites import awaiting_stack
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace, InjectedFault, Milestone
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.call_log import CallLog
from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S, error_result, model_result, start_call
from fencepost.gate.engine.clients import Clients
from fencepost.gate.engine.handover import Handover
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.target.target import Target
from fencepost.gate.violations.faults import Fault
from fencepost.gate.violations.timeline import CancelledCall, FaultEvent, PendingCancellation, TimelineStep
from fencepost.model.base import Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.tasks import cancelled, meanwhile
from fencepost.storage.interception.failpoints import begin_call, is_listening, on_failpoint, report_blocked
from fencepost.storage.interception.tracing import NO_THREAD, Recording, record_error
from fencepost.storage.time.polling import await_polling

TaskTool = Callable[..., Coroutine[Any, Any, int]]
"""``program.tasks.meanwhile``, or a function with the same parameters. Reproducers call the very same functions."""

CANCELLATION = InjectedFault(Trigger.CANCELLATION, "task cancelled")


@dataclass(frozen=True, kw_only=True)
class TaskPlan:
    """When to cancel a call, or to run a second task."""

    tool: TaskTool
    """The function that runs the task, and decides what happens at the moments."""
    moments: Sequence[int]
    rivals: Sequence[Call] = ()
    """The calls that a second task makes on the same handle, at the first of the moments."""
    patience_s: float = 0
    """How long the second task, and the cleanup after a cancellation, may take."""
    cancels_by_anyio: bool = False


@dataclass
class TaskOutcome:
    """The results of a ``TaskPlan``. The result of a call that was cancelled is ``INDETERMINATE``."""

    operation: Operation
    rivals: list[Operation] = field(default_factory=list)
    moment_count: int = 0
    """How many moments the call reached."""


def statements_stay_traced() -> AbstractContextManager[None]:
    """Return a context in which a ``TaskRunner`` keeps tracing SQLite statements, even without any listener."""
    return on_failpoint(lambda _failpoint: None)


class TaskRunner:
    """Carries out ``TaskPlan``s on the handles of a session."""

    def __init__(self, target: Target, clients: Clients, call_log: CallLog, activity: ActivityMonitor) -> None:
        self._watches_threads = True
        self._target = target
        self._clients = clients
        self._call_log = call_log
        self._activity = activity
        # In shared memory, because most techniques make their calls in forks, and kill them.
        self._cancellations = memoryview(mmap.mmap(-1, 8)).cast("q")

    @property
    def cancellations(self) -> int:
        """How many ``CancelledCall``s have reached their moment so far, in this process and its forks."""
        return self._cancellations[0]

    def stop_watching_threads(self) -> None:
        """Give threads a fixed time instead of reading /proc until they are idle. strace could make that read fail."""
        self._watches_threads = False

    def run_cancelled(self, call: CancelledCall, client: int, trace: CallTrace) -> object:
        """Make a call that is to be cancelled. Return its result if it finishes first, or else ``INDETERMINATE``."""
        moments = call.cancellation.moments
        plan = TaskPlan(
            tool=cancelled, moments=moments, patience_s=call.cancellation.patience_s, cancels_by_anyio=uses_anyio()
        )
        outcome = TaskOutcome(Operation(call.plain, INDETERMINATE, trace=trace))
        self._run(outcome, plan, PendingCancellation(call, trace), client)
        if outcome.moment_count < moments[0]:
            return outcome.operation.result
        self._cancellations[0] += 1
        return INDETERMINATE

    def run(self, call: Call, plan: TaskPlan, fault: Fault) -> TaskOutcome:
        """Make the call on the handle of client 0, according to the plan.

        ``fault`` describes the same plan for a reproducer. It is recorded first, so that a hang can be reported.
        """
        outcome = TaskOutcome(_not_started(call), [_not_started(rival) for rival in plan.rivals])
        self._run(outcome, plan, FaultEvent(fault, outcome.operation, tuple(outcome.rivals)), client=0)
        return outcome

    def _run(self, outcome: TaskOutcome, plan: TaskPlan, pending: TimelineStep, client: int) -> None:
        """Make the calls of an outcome whose results are still indeterminate, and fill in their results."""
        handles = self._clients.handles
        handle = handles.get(client)
        operation = outcome.operation
        rivals = outcome.rivals
        recording = Recording(operation.trace or CallTrace())

        async def make_call() -> None:
            is_cancelled = plan.tool is not meanwhile
            outcome.operation = await self._operation(
                operation.call, handle, recording, is_cancelled=is_cancelled, has_rivals=bool(rivals)
            )

        async def make_rival_calls() -> None:
            recording.add(Milestone.PREEMPTED, recording.position())
            if plan.moments[0] % 2 == 0:  # the call's wait is over, so no driver's thread is working for it
                recording.paused_in = NO_THREAD
            outcome.rivals = []
            for rival in rivals:
                if self._call_log.has_tickets_for(rival.call):  # skip a call whose argument no earlier call returned
                    with closing(Recording(rival.trace or CallTrace())) as rival_recording:
                        outcome.rivals.append(
                            await self._operation(rival.call, handle, rival_recording, has_rivals=True)
                        )

        # Tasks may use one SQLite connection from several threads, and tracing its statements could then deadlock. So
        # stop tracing, unless a technique is listening for those statements as failpoints.
        if not is_listening():
            self._target.instruments.untrace_shared_connections()
        coroutine = plan.tool(
            make_call,
            *plan.moments,
            other=make_rival_calls if rivals else None,
            patience_s=plan.patience_s,
            scope=sys.modules["anyio"].CancelScope if plan.cancels_by_anyio else None,
            watch_threads=self._watches_threads,
        )
        clock = self._target.instruments.clock
        running = self._activity.running(str(operation.call), on_reused_handle=handles.are_reused)
        with self._call_log.during(pending), running, closing(recording), clock.keeping_sleeps(is_operation=True):
            # A task that waits may be waiting for a lock, which a paused client must then release.
            outcome.moment_count = self._clients.loops.resolve(await_polling(coroutine, report_blocked))

    async def _operation(
        self, call: Call, handle: object, recording: Recording, *, has_rivals: bool, is_cancelled: bool = False
    ) -> Operation:
        tickets = self._call_log.tickets
        unrelated = sys.exception()
        clock = self._target.instruments.clock
        clock.advance(TIME_BETWEEN_CALLS_S)
        clock.note_call_task(asyncio.current_task())
        handover = Handover(clock) if has_rivals else None  # in a crowd, the clock moves by itself
        started = clock.now()
        begin_call()
        recording.start()
        try:
            coroutine: Any = start_call(self._target, call, handle, tickets)
            returned = await _traced(coroutine, recording, handover, is_cancelled=is_cancelled)
        except Exception as error:  # noqa: BLE001 - any error is a result; a cancellation is not an ``Exception``
            record_error(error)
            result: object = error_result(self._target, error, unrelated=unrelated, uses_event_loop=True)
        else:
            result = model_result(self._target, call, returned, tickets)
        finally:
            recording.end()
        return Operation(call, result, trace=recording.trace, seconds=max(0, round(clock.now() - started, 1)))


def _not_started(call: Call) -> Operation:
    return Operation(call, INDETERMINATE, trace=CallTrace())


@types.coroutine
def _traced(
    coroutine: Awaitable[object], recording: Recording, handover: Handover | None, *, is_cancelled: bool
) -> Generator[Any, Any, object]:
    """Await a coroutine. Unpause its recording whenever it resumes and, with ``is_cancelled``, note each cancellation.

    An ``except`` clause could not do that: the coroutine may clean up first, or swallow the cancellation.
    """
    recording.coroutine = coroutine
    steps = coroutine.__await__()
    error: BaseException | None = None
    while True:
        recording.paused_in = None
        if handover:
            handover.resume()
        if is_cancelled and isinstance(error, asyncio.CancelledError):
            recording.add(CANCELLATION, awaiting_stack(coroutine))
        try:
            future = steps.send(None) if error is None else steps.throw(error)
        except StopIteration as stop:
            return stop.value
        finally:
            error = None  # its traceback refers to this frame, and that cycle would keep the call's connections open
        if handover:
            handover.pause()
        try:
            yield future
        except BaseException as thrown:  # noqa: BLE001 - whatever the loop throws in is meant for the coroutine
            error = thrown
