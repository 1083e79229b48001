"""Lets a fork close the handle or exit in the middle of its parent's call, and another process then make a call.

A child has a copy of each lock that its parent holds. If it releases that, the parent is no longer protected.
"""

import contextlib
import gc
from multiprocessing.connection import Connection

from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import Access, CallTrace, Event, FileAction, FileOperation, InjectedFault
from fencepost.gate.building_blocks.forked_calls import send_outcome
from fencepost.gate.building_blocks.moments import Moment, call_with_pause, moments_of
from fencepost.gate.building_blocks.rivals import draw_rivals
from fencepost.gate.engine.clients import FIRST_CLIENT, SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.techniques.forks.exit_handlers import ExitHandlers
from fencepost.gate.techniques.forks.waits import HANG_AFTER_S, Child
from fencepost.gate.violations.faults import ENDINGS, ForkEndsDuringCall
from fencepost.gate.violations.problems import CallHangs, ForkBlocked
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import CLOSE, EXIT, Call, Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.queries import steps
from fencepost.program.forks import run_exit_handlers
from fencepost.storage.interception.failpoints import on_blocked
from fencepost.storage.interception.tracing import Recording

MAX_OTHER_MOMENTS = 8
RIVAL_DRAWS = 8
_ONLY_LOOKS = (FileAction.STAT, FileAction.LIST, FileAction.READ)


def give_up_handle(session: Session, ending: str) -> None:
    """In a fork: close the inherited handle, or else drop it and do what an interpreter does when it exits."""
    if ending == CLOSE:
        try:
            session.clients.close()
        finally:
            gc.collect()  # run the finalizers, even if the library refuses to close an inherited handle
        return
    with session.activity.running(str(Call(EXIT))), session.clock.skipping_sleeps(0):
        session.clients.handles.abandon()
        run_exit_handlers()


def end_forks_during_call(context: CheckContext, scenario: Scenario, exit_handlers: ExitHandlers) -> int:
    """Try each ending at the moments of the call. Return how many forks that took."""
    session = context.session
    target = context.target
    if target.model.between(scenario.before, scenario.call):
        return 0  # the call commits more than once, so a rival may see it half done anyway
    moments = list(context.points(_choose_moments(context, scenario)))
    rivals = [] if target.options.single_client else _writing_rivals(context, scenario)
    endings = [EXIT, CLOSE] if target.can_close else [EXIT]
    for moment in moments:
        rival = context.random.choice(rivals) if rivals else None
        for ending in endings:
            trial = _Ending(session, scenario, rival, exit_handlers)
            try:
                trial.run(moment, ending)
            except Violation:
                if _is_caused_by_fork(trial, _Ending(session, scenario, rival, exit_handlers), moment):
                    raise
    return len(moments) * len(endings)


def _choose_moments(context: CheckContext, scenario: Scenario) -> list[Moment]:
    """Return each moment that follows an access to the storage, where a lock matters, and a few of the others."""
    moments = moments_of(context.session, scenario)
    others = [moment for moment in moments if moment.location]
    chosen = context.random.sample(others, min(len(others), MAX_OTHER_MOMENTS))
    return [moment for moment in moments if moment.location is None or moment in chosen]


def _is_caused_by_fork(failed: _Ending, control: _Ending, moment: Moment) -> bool:
    """Repeat a trial without its fork. A race between the calls themselves is for ``interleave`` to report."""
    try:
        control.run(moment, ending=None)
    except Violation:
        # The rival may have given up its wait for the paused call. Then the fork matters if it has let the rival in.
        return failed.rival_outcome not in (None, control.rival_outcome)
    return True


def _writing_rivals(context: CheckContext, scenario: Scenario) -> list[Call]:
    """Return rivals that can show a lost lock: those whose write matters after the call, or else before it."""
    model = context.target.model
    rivals = [call for _ in range(RIVAL_DRAWS) for call in draw_rivals(context.random, model, scenario)[:1]]
    for state in (scenario.after, scenario.before):
        writers = [rival for rival in rivals if any(after != state for after, _ in steps(model, state, rival))]
        if writers:
            return writers
    return rivals


class _Ending:
    """One trial. The rival needs a process of its own, since a lock of ``lockf`` or SQLite belongs to a process."""

    def __init__(self, session: Session, scenario: Scenario, rival: Call | None, exit_handlers: ExitHandlers) -> None:
        self.rival_outcome: str | None = None
        """The rival's result, or the type of its error. None unless it has finished."""
        self._session = session
        self._call = scenario.call
        self._rival = rival
        self._trial = Trial(session, scenario)
        self._ending: str | None = None
        self._child = Child(session, self._end_child)
        # A blocking command may get the lock at once. If it times out instead, it does so without the fork, too.
        self._other = Child(session, self._make_rival_call, free_waits=1)
        self._child_trace: CallTrace | None = None
        self._has_started_rival = False
        exit_handlers.drop_stale()

    def run(self, moment: Moment, ending: str | None) -> None:
        """Let a fork end in this way at the moment, or leave the fork out with None."""
        self._ending = ending
        with self._child, self._other:
            if self._rival:
                self._other.start()  # now, so that it inherits nothing
            self._session.clients.open()
            self._session.target.instruments.untrace_shared_connections()
            with on_blocked(self._parent_waits):
                operation = call_with_pause(self._trial, self._call, moment, self._pause)
            self._child.await_start()
            child_hangs = self._child_trace is None and self._child.hangs()
            self._add_child_to_trace(operation)
            rivals = self._rival_operations()

        event = FaultEvent(ForkEndsDuringCall(moment.at, ending or EXIT), operation, rivals)
        if ending and child_hangs:
            self._trial.record_unchecked(event)
            raise self._trial.violation(ForkBlocked(gives_up=False, function=ending))
        if rivals and not self._other.is_done:
            self._trial.record_unchecked(event)
            raise self._trial.violation(CallHangs(str(self._rival), HANG_AFTER_S))
        self._trial.check(event)
        self._trial.check_recovery(clients=[FIRST_CLIENT])

    def _pause(self) -> None:
        if self._ending:
            self._child.start_from_another_thread()
            if self._child.fork is None or not self._child.is_done:  # it waits for the parent, so it releases nothing
                return
            self._child_trace = self._child.fork.receive()
            self._child.fork.kill()  # only now are its copies of the parent's files closed
        if self._other.fork:
            self._has_started_rival = True
            self._other.fork.pipe.send(None)
            self._other.let_run()

    def _parent_waits(self) -> None:
        if self._has_started_rival:
            self._other.parent_waits()
        else:
            self._child.parent_waits()

    def _rival_operations(self) -> tuple[Operation, ...]:
        if self._rival is None or not self._has_started_rival:
            return ()
        operation = self._other.receive_operation(self._rival, SECOND_CLIENT)
        if isinstance(operation.result, Raised):
            self.rival_outcome = operation.result.error
        elif operation.result is not INDETERMINATE:
            self.rival_outcome = repr(operation.result)
        return (operation,)

    def _add_child_to_trace(self, operation: Operation) -> None:
        """Show the child, and what it has changed, as faults in the parent's call."""
        if self._child.fork is None or operation.trace is None or self._ending is None:
            return
        forked_ns = self._child.forked_ns
        events = [Event(InjectedFault(Trigger.FORK, f"a forked child {ENDINGS[self._ending]}"), (), forked_ns)]
        for event in self._child_trace.events if self._child_trace else ():
            if isinstance(event.what, Access) and not _only_looks(event.what):
                fault = InjectedFault(Trigger.FORK, "in the child", access=event.what)
                events.append(Event(fault, event.stack, event.time_ns))
        operation.trace.events = sorted([*operation.trace.events, *events], key=lambda event: event.time_ns)

    # In the two forks

    def _end_child(self, child: Child, pipe: Connection) -> None:
        trace = CallTrace()
        with contextlib.suppress(Exception), Recording(trace):  # an error here harms only the child
            give_up_handle(self._session, self._ending or EXIT)
        child.note_done()
        pipe.send(trace)

    def _make_rival_call(self, other: Child, pipe: Connection) -> None:
        pipe.recv()
        if self._rival:
            operation = self._trial.call(self._rival)
            self._session.clients.close_broken()
            other.note_done()
            send_outcome(self._session, pipe, operation)


def _only_looks(access: Access) -> bool:
    return isinstance(access, FileOperation) and access.action in _ONLY_LOOKS
