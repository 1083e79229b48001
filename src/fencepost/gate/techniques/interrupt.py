"""Delivers Ctrl-C in the middle of a call, which the program catches. Also SIGTERM, if the target has a handler for it.

The signal arrives after each response of the storage, after each opening of a file or change to one, and at each other
point in the target's own code where Python can run a signal handler. A call that still returns must have taken effect;
an interrupted one may or may not have. No lock may stay behind, and the next write on the same handle must not be lost.

The user cannot fix a weakness of a framework, so the check continues after one, and reports it only if it finds nothing
else.
"""

import signal
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import product, takewhile
from types import FrameType

from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.moments import CodeLocation, Moment, moments_of
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial, recovery_variants
from fencepost.gate.stats import Stat
from fencepost.gate.target.frameworks import Framework, managing_framework
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique
from fencepost.gate.violations.faults import Interrupted
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.signals import signal_at_moment
from fencepost.storage.interception.tracing import record_fault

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
        signals = [signal.SIGINT, signal.SIGTERM] if callable(signal.getsignal(signal.SIGTERM)) else [signal.SIGINT]

        weaknesses = []
        with context.session as session:
            for scenario, moment in _choose_moments(context):
                for signal_number, clients in product(signals, recovery_variants(context.target)):
                    if weakness := _try(context, _Interruption(session, scenario, moment, signal_number, clients)):
                        weaknesses.append(weakness)
        if weaknesses and not context.coverage.limit:  # a warning must not hide that the check is incomplete
            raise weaknesses[0]


def _choose_moments(context: CheckContext) -> Iterator[tuple[Scenario, Moment]]:
    """Yield each access to the storage, and the first moment at each other location of each scenario.

    A moment whose location an earlier scenario has tried is put off until the end, and gets what is left of the budget.
    It can still matter: a signal after ``entries.pop(key, None)`` does harm only if the key was there.
    """
    session = context.session
    tried: set[CodeLocation] = set()
    variations = []
    for scenario in context.scenarios(MAX_SCENARIOS):
        if context.target.is_coroutine(scenario.call.function):
            continue
        moments = session.reuse.survey(scenario, partial(moments_of, session, scenario, skips_frameworks=True))
        accesses = [moment for moment in moments if moment.location is None]
        # An earlier moment replaces a later one.
        first_at = {moment.location: moment for moment in reversed(moments) if moment.location}
        new = [moment for location, moment in first_at.items() if location not in tried]
        variations += [(scenario, moment) for location, moment in first_at.items() if location in tried]
        tried.update(first_at)
        for moment in context.points([*accesses, *new]):
            yield scenario, moment
    context.random.shuffle(variations)
    yield from takewhile(lambda _: context.has_trials_left, variations)


def _try(context: CheckContext, interruption: _Interruption) -> Violation | None:
    """Run one trial. Return its violation if a framework has caused it, and raise any other."""
    scenario = interruption.scenario
    fault = (interruption.moment, interruption.signal_number, interruption.clients)
    try:
        if context.session.reuse.run_fault(interruption.run, scenario, fault):
            context.count_fault(scenario.call, INTERRUPTS)
    except Violation as violation:
        violation.framework = interruption.framework_to_blame()
        if violation.framework is None:
            raise
        context.count_fault(scenario.call, INTERRUPTS)
        return violation
    return None


@dataclass
class _Interruption:
    """A signal at one moment of a call, after which the ``clients`` make another call."""

    session: Session
    scenario: Scenario
    moment: Moment
    signal_number: signal.Signals
    clients: Sequence[int]
    _framework: Framework | None = field(default=None, init=False)
    """The framework that was managing a connection when the signal arrived."""

    def run(self, after_signal: Callable[[], None] = lambda: None) -> bool:
        """Run one trial. Return False if the call missed the moment."""
        trial = Trial(self.session, self.scenario)
        self.session.clients.open_two()
        operation = self._call_with_signal(trial)
        if operation is None:
            return False
        after_signal()
        trial.check(FaultEvent(Interrupted(self.moment.at, self.signal_number), operation))
        trial.check_current_state()
        trial.check_recovery(self.clients)
        return True

    def framework_to_blame(self) -> str | None:
        """After a failed trial, return the name of a framework if the cause lies wholly within it.

        That is so if the signal arrived while the framework was managing a connection, and if the trial passes once
        only its connections are replaced. A partial write, or a lock that the user's code has kept, still fails then.
        """
        framework = self._framework
        if framework is None:
            return None
        try:
            with self.session.reuse.on_new_handles():
                has_passed = self.run(after_signal=framework.discard_connections)
        except Violation:
            return None
        return framework.name if has_passed and self._framework is framework else None

    def _call_with_signal(self, trial: Trial) -> Operation | None:
        trace = CallTrace()
        operation = Operation(self.scenario.call, INDETERMINATE, trace=trace)

        def make_call() -> None:
            nonlocal operation
            completed = trial.call(self.scenario.call, trace=trace)
            if not isinstance(completed.result, Raised):  # the signal handler may have caused the error
                operation = completed

        was_reached = signal_at_moment(make_call, self.moment.matcher(self._record_signal), self.signal_number)
        return operation if was_reached else None

    def _record_signal(self, frame: FrameType) -> None:
        self._framework = managing_framework(frame)
        if self.signal_number is signal.SIGINT:
            record_fault(Trigger.CTRL_C, "Ctrl-C (KeyboardInterrupt)")
        else:
            record_fault(Trigger.SIGNAL, self.signal_number.name)
