"""Delivers Ctrl-C in the middle of a call, which the program catches. Also SIGTERM, if the target has a handler for it.

The signal arrives after each response of the storage, and once at each other point in the target's own code where
Python can run a signal handler. A call that still returns must have taken effect; an interrupted one may or may not
have. No lock may stay behind, and the next write on the same handle must not be lost.
"""

import signal
from collections.abc import Sequence
from functools import partial

from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import operation_parts
from fencepost.engine.session import Session
from fencepost.engine.trial import Trial, recovery_variants
from fencepost.kinds import Trigger
from fencepost.model.base import Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.signals import signal_at_moment
from fencepost.reproducer.faults import Interrupted
from fencepost.stats import Stat
from fencepost.target.target import Target
from fencepost.techniques.base import Technique
from fencepost.techniques.moments import CodeLocation, Moment, moments_of
from fencepost.timeline import FaultEvent
from fencepost.traces import CallTrace
from fencepost.tracing import record_fault

MAX_SCENARIOS = 20

INTERRUPTS = Stat("interrupts", plural="interrupt points", singular="interrupt point")


class Interrupt(Technique):
    name = "interrupt"
    summary = "Delivers Ctrl-C in the middle of a call, catches it, and then makes more calls."

    def parts(self, target: Target) -> Sequence[str]:
        return operation_parts(target, coroutines=False)  # Ctrl-C cancels a coroutine, which ``cancel`` tries

    def run(self, context: CheckContext) -> None:
        if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:  # set by the runner; the target has no handler of its own
            signal.signal(signal.SIGINT, signal.default_int_handler)
        # The signals to send, each with the locations at which it has been sent.
        tried_locations: dict[signal.Signals, set[CodeLocation]] = {signal.SIGINT: set()}
        if callable(signal.getsignal(signal.SIGTERM)):
            tried_locations[signal.SIGTERM] = set()

        with context.session:
            for scenario in context.scenarios(MAX_SCENARIOS):
                if context.target.is_coroutine(scenario.call.function):
                    continue
                for signal_number, locations in tried_locations.items():
                    _interrupt_at_each_moment(context, scenario, signal_number, locations)


def _interrupt_at_each_moment(
    context: CheckContext, scenario: Scenario, signal_number: signal.Signals, tried_locations: set[CodeLocation]
) -> None:
    session = context.session
    moments = session.reuse.survey(scenario, partial(moments_of, session, scenario))
    for moment in _choose_moments(moments, tried_locations):
        for clients in recovery_variants(context.target):
            trial = partial(_interrupt, session, scenario, moment, signal_number, clients)
            if session.reuse.run_fault(trial, scenario, fault=(moment, signal_number, clients)):
                context.count_fault(scenario.call, INTERRUPTS)


def _choose_moments(moments: Sequence[Moment], tried_locations: set[CodeLocation]) -> list[Moment]:
    """Return each response of the storage, and the first moment at each new location, which then counts as tried."""
    responses = [moment for moment in moments if moment.location is None]
    first_by_location = {}
    for moment in reversed(moments):  # an earlier moment replaces a later one
        if moment.location is not None and moment.location not in tried_locations:
            first_by_location[moment.location] = moment
    tried_locations.update(first_by_location)
    return [*responses, *first_by_location.values()]


def _interrupt(
    session: Session, scenario: Scenario, moment: Moment, signal_number: signal.Signals, clients: Sequence[int]
) -> bool:
    """Run one trial, after which these clients make another call. Return False if the call missed the moment."""
    trial = Trial(session, scenario)
    session.clients.open_two()
    trace = CallTrace()
    operation = Operation(scenario.call, INDETERMINATE, trace=trace)

    def record_signal() -> None:
        if signal_number is signal.SIGINT:
            record_fault(Trigger.CTRL_C, "Ctrl-C (KeyboardInterrupt)")
        else:
            record_fault(Trigger.SIGNAL, signal_number.name)

    def make_call() -> None:
        nonlocal operation
        completed = trial.call(scenario.call, trace=trace)
        if not isinstance(completed.result, Raised):  # the signal handler may have caused the error
            operation = completed

    if not signal_at_moment(make_call, moment.matcher(record_signal), signal_number):
        return False
    trial.check(FaultEvent(Interrupted(moment.at, signal_number), operation))
    trial.check_current_state()
    trial.check_recovery(clients)
    return True
