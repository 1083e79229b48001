"""The actors of one execution: each makes its calls on a handle of its own, in a thread or in a fork."""

import contextlib
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, wait
from dataclasses import dataclass, field, replace
from functools import partial

from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.forked_calls import portable_tickets
from fencepost.gate.engine.activity import Activity
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.handover import Handover
from fencepost.gate.engine.pickling import Unpicklable, pickled_copy
from fencepost.gate.engine.process_host import ProcessHost
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.shared_clock import SharedClock
from fencepost.gate.techniques.interleave.races import Race
from fencepost.model.base import WAIT, Call
from fencepost.model.history import Operation
from fencepost.program.turns import CALL, STATEMENT
from fencepost.schedules.actor import Actor, Backend, current_actor
from fencepost.schedules.executions import Execution, Inconclusive
from fencepost.schedules.footprints import OPAQUE
from fencepost.schedules.scheduler import Scheduler
from fencepost.schedules.strategies import Chooser
from fencepost.schedules.threads import Job, ThreadHost
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.interception.tracing import switch_to

FIRST_THREADED_CLIENT = FIRST_CLIENT + 1
"""The client of the first actor, if that is a thread. The scheduler has the thread of ``FIRST_CLIENT``."""


@dataclass
class ActorLog:
    """What one actor has done. The client of each operation is the number of the actor."""

    operations: list[Operation] = field(default_factory=list)
    failpoints: int = 0
    has_deadline: bool = False
    """Whether one of its loops depends on the time of day. Only the races of a lock find that out."""
    tickets: Tickets = field(default_factory=dict)
    """What an actor in a process of its own passes back."""


class Actors(Backend):
    """Runs the actors of a race once. As a backend, it tells the engine whose turn it is."""

    def __init__(self, session: Session, race: Race) -> None:
        self._session = session
        self._backends = [self, *session.backends()]
        self._callers = [
            Caller(session, number, calls, pauses_at_start=race.lets_time_pass and number == 0)
            for number, calls in enumerate(race.actors)
        ]
        # The first call of any other actor opens its handle, so that the requests of ``open`` are steps.
        self._opened_before = self._callers[:1] if race.rival_opens else self._callers
        self._shared_clock: SharedClock | None = None  # threads need none

    def run_in_threads(self, choose: Chooser) -> Execution:
        """Open a handle for each actor, unless it has one, and run an execution. The outcomes are ``ActorLog``s."""
        clients = self._session.clients
        clients.threads.enable()
        jobs: dict[Future[None], Caller] = {}

        def submit(client: int, caller: Caller, job: Job) -> None:
            jobs[clients.threads.submit(client, job)] = caller

        hosts = []
        for client, caller in enumerate(self._callers, FIRST_THREADED_CLIENT):
            if caller in self._opened_before:
                clients.open(client)
            hosts.append(ThreadHost(partial(caller.make_calls, client), partial(submit, client, caller)))
        with self._racing():
            try:
                return Scheduler(self._backends).run(hosts, choose)
            finally:
                _await_abandoned(jobs)

    def run_in_processes(self, choose: Chooser) -> Execution:
        """Like ``run_in_threads``, with a new process and a new handle for each actor. All handles must be closed."""
        session = self._session
        self._shared_clock = SharedClock(session.clock)
        hosts = [
            ProcessHost(
                caller.make_calls_in_fork, on_entry=partial(self._open_in_fork, caller), on_exit=session.clients.close
            )
            for caller in self._callers
        ]
        with self._racing():
            execution = Scheduler(self._backends).run(hosts, choose)
        for outcome in execution.outcomes.values():
            if isinstance(outcome.value, ActorLog):
                session.call_log.tickets.update(outcome.value.tickets)
        self._shared_clock.catch_up()
        return execution

    def _open_in_fork(self, caller: Caller) -> None:
        if caller in self._opened_before:
            self._session.clients.open()

    def catch_up(self, actor: Actor, *, finished: bool) -> None:  # noqa: ARG002 - the protocol passes it
        self._callers[actor.number].handover.pause()
        if self._shared_clock:
            self._shared_clock.publish()

    def resume(self, actor: Actor) -> None:
        if self._shared_clock:
            self._shared_clock.catch_up()
        self._callers[actor.number].resume()
        if self._shared_clock:
            self._shared_clock.publish()  # the actor may have to wait for a lock before its next pause

    @contextlib.contextmanager
    def _racing(self) -> Iterator[None]:
        call_log = self._session.call_log
        outer = self._session.activity.current()
        # The log has calls, but not their turns. If one hangs, repeating them in sequence may well succeed.
        was_reproducible, call_log.is_reproducible = call_log.is_reproducible, False
        try:
            yield
        finally:
            self._session.activity.show(outer)
        call_log.is_reproducible = was_reproducible


class Caller:
    """One actor. Its requests become steps through the storage's backends, and everything else does here."""

    def __init__(self, session: Session, number: int, calls: Sequence[Call], *, pauses_at_start: bool) -> None:
        self.handover = Handover(session.clock)
        self._session = session
        self._number = number
        self._calls = calls
        # The code before a call's first request belongs to the step of that request. But it may read the clock.
        self._pauses_at_start = pauses_at_start
        self._log = ActorLog()
        self._trace: CallTrace | None = None
        self._activity = Activity()

    def make_calls(self, client: int) -> ActorLog:
        """Make the calls, except for those that need an object which no earlier call has returned."""
        with on_failpoint(self._pass_failpoint):
            for call in filter(self._session.call_log.has_tickets_for, self._calls):
                operation = replace(self._make(call, client), client=self._number)
                self._log.operations.append(operation)
                self._session.call_log.completed.append(operation)  # for the report, if another actor hangs
        return self._log

    def make_calls_in_fork(self) -> ActorLog:
        log = self.make_calls(FIRST_CLIENT)
        for operation in log.operations:
            try:
                pickled_copy(operation)
            except Unpicklable as error:
                raise Inconclusive(f"the result of {operation.call.function}() cannot be pickled: {error}") from None
        log.tickets = portable_tickets(self._session)
        return log

    def resume(self) -> None:
        """Take note that this actor runs, and that the others do not."""
        self.handover.resume()
        switch_to(self._trace)
        self._session.activity.show(self._activity)

    def _make(self, call: Call, client: int) -> Operation:
        if call.function == WAIT:
            _take_step(str(call), is_opaque=True)
        elif self._pauses_at_start:
            _take_step(str(call), is_opaque=False)
        _mark(CALL)
        session = self._session
        self._trace = CallTrace()
        self._activity = Activity(time.monotonic(), str(call), session.clients.handles.are_reused)
        return session.invoker.call_in_this_thread(call, client, self._trace)

    def _pass_failpoint(self, failpoint: Failpoint) -> None:
        if failpoint.kind is FailpointKind.HOOK:
            if self._session.target.direct_state:  # the rows are the whole state, so only requests matter
                return
            _take_step(failpoint.text, is_opaque=True)  # it may lie between two uses of something that no backend sees
        elif failpoint.kind in (FailpointKind.STATEMENT, FailpointKind.REQUEST):
            _mark(STATEMENT)
        self._log.failpoints += 1


def _await_abandoned(jobs: dict[Future[None], Caller]) -> None:
    """Wait for the actors that still run. One that never ends is a hang, so keep showing its call to the supervisor."""
    while running := [job for job in jobs if not job.done()]:
        jobs[running[0]].resume()
        wait(running, return_when=FIRST_COMPLETED)


def _mark(point: str) -> None:
    """Note a point at which a reproducer can pause the current actor."""
    if actor := current_actor():
        actor.mark(point)


def _take_step(text: str, *, is_opaque: bool) -> None:
    """Wait for the current actor's turn. The step lasts until its next request."""
    if actor := current_actor():
        with actor.step(text):
            actor.touch([OPAQUE] if is_opaque else [])
