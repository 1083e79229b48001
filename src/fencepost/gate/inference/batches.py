"""Recognizes a relay that works off a batch: it sends an item, commits that, and goes on to the next.

Such a call is not atomic, and need not be, if the next call finishes whatever it leaves. That is shown by experiment.
The baseline stops the call at each of its effects, and then repeats it until it has nothing to do. It must end as it
does without the stop, and with no fewer effects. A relay that marks an item before it sends it fails that test, and so
does a transfer that commits twice.
"""

from collections.abc import Callable, Sequence

from fencepost.gate.engine.invoker import stopped_at_effect
from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.inference.learned import LearnedMachine, LearnedStep, ticket_arguments
from fencepost.model.base import Call

MAX_REPETITIONS = 10  # a call that still has effects then is no relay
MAX_EXAMPLES = 3  # of one operation, to decide whether it is one


class Batches:
    """``observe`` returns what the probes show of a state."""

    def __init__(self, machine: LearnedMachine, observe: Callable[[Prefix], object]) -> None:
        self._machine = machine
        self._observe = observe
        self._is_relay: dict[str, bool] = {}

    def between(self, state: Prefix, call: Call) -> list[Prefix]:
        """Return the states in which the call has worked off only a part of its batch."""
        step = self._machine.step(state, call) if not (call.ticket or ticket_arguments(call)) else None
        if step is None or step.effects < 2:
            return []
        stops = [self._step(state, stopped_at_effect(call, count)) for count in range(step.effects)]
        partial = list(dict.fromkeys(stop.after for stop in stops if stop.after not in (state, step.after)))
        return partial if partial and self._are_resumed(step, stops) else []

    def is_relay(self, function: str) -> bool:
        if function not in self._is_relay:
            steps = [step for step in self._machine.steps.values() if step.call.function == function]
            examples = [step for step in steps if step.effects > 1][:MAX_EXAMPLES]
            self._is_relay[function] = any(self.between(step.before, step.call) for step in examples)
        return self._is_relay[function]

    def _are_resumed(self, whole: LearnedStep, stops: Sequence[LearnedStep]) -> bool:
        expected = self._worked_off(whole.before, whole.call)
        if expected is None:
            return False
        observation, effects = expected
        for count, stop in enumerate(stops):
            actual = self._worked_off(stop.after, whole.call)
            if actual is None or actual[0] != observation or count + actual[1] < effects:
                return False
        return True

    def _worked_off(self, state: Prefix, call: Call) -> tuple[object, int] | None:
        """Return the observation once the call has nothing left to do, and the number of its effects until then."""
        effects = 0
        for _ in range(MAX_REPETITIONS):
            step = self._step(state, call)
            if not step.effects:
                return self._observe(step.after), effects
            state = step.after
            effects += step.effects
        return None

    def _step(self, state: Prefix, call: Call) -> LearnedStep:
        step = self._machine.step(state, call)
        assert step, "the call takes no ticket"
        return step
