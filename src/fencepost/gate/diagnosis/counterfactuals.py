"""Asks the model whether a slightly different history would explain everything that was observed."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import permutations
from typing import Any

from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.engine.observer import allowed_observations
from fencepost.gate.target.target import Target
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import LOCKED
from fencepost.model.comparison import same_result
from fencepost.model.history import INDETERMINATE, Operation, in_sequence
from fencepost.model.linearizability import ANYTHING, final_states
from fencepost.model.queries import expected_results, steps


class Counterfactuals:
    """Varies the history of one violation. If the violation has no history, nothing explains it."""

    def __init__(self, violation: Violation, target: Target) -> None:
        self._history = violation.history or ()
        self._observation = violation.observation
        self._target = target
        self._model = target.model

    def explained_without(self, calls: Collection[TracedCall]) -> bool:
        """Return whether everything else is correct if these calls had never been made."""
        remaining = [operation for operation in self._history if not _is_among(operation, calls)]
        return len(remaining) < len(self._history) and self._explains(remaining)

    def model_excuses(self, call: TracedCall) -> bool:
        """Return whether the model already accepts the result of this call under contention."""
        return self._model.excused(call.operation.call, call.operation.result)

    def explained_by_any_result(self, call: TracedCall) -> bool:
        """Return whether only the result of this call is wrong: it took effect completely, or not at all."""
        return self._explains(self._with_result(call, INDETERMINATE))

    def explained_by_repeating(self, call: TracedCall, times: int) -> bool:
        """Return whether this sequential history is correct if the call took effect up to this many times."""
        history = []
        for operation in self._with_result(call, INDETERMINATE):
            history += [operation] * (times if _is_among(operation, [call]) else 1)
        return not self.explained_by_any_result(call) and self._explains(in_sequence(history))

    def always_write(self, race: Sequence[TracedCall], pair: Sequence[TracedCall]) -> bool:
        """Return whether both calls of a pair from this race change the state, whichever comes first."""
        for order in permutations(pair):
            states = self._states_before(race)
            for call in order:
                transitions = [
                    (state, after) for state in states for after, _ in steps(self._model, state, call.operation.call)
                ]
                if not transitions or any(after == state for state, after in transitions):
                    return False
                states = {after for _, after in transitions}
        return True

    def correct_results(self, race: Sequence[TracedCall], call: TracedCall) -> list[object]:
        """Return the results of one call that would make the whole race linearizable."""
        states = self._states_before(race)
        for _ in race:
            states |= {after for state in states for other in race for after in self._successors(state, other)}
        correct: list[object] = []
        for state in sorted(states, key=repr):
            for result in expected_results(self._model, state, call.operation.call):
                is_new = not any(same_result(result, known) for known in correct)
                if is_new and self._explains(self._with_result(call, result)):
                    correct.append(result)
        return correct

    def sequential_results(self) -> list[object]:
        """Return the correct results of the last call if no earlier call gave up, other than with a lock error.

        The checker is more lenient: under contention, it lets a call that returns nothing have no effect.
        """
        if not self._history:
            return []
        *earlier, last = self._history
        strict = [replace(operation, contended=False) for operation in earlier if operation.result != LOCKED]
        states = final_states(self._model, strict) - {ANYTHING}
        return [
            result for state in sorted(states, key=repr) for result in expected_results(self._model, state, last.call)
        ]

    def writing_probes(self, count: int) -> list[Operation]:
        """Return the probes that changed the state. The history ends with ``count`` probes, and the last one failed."""
        if count < 2 or not self._history:
            return []
        writers = []
        states = final_states(self._model, self._history[:-count])
        for probe in self._history[-count:-1]:
            states_after = final_states(self._model, [probe], states)
            if not states_after <= states:
                writers.append(probe)
            states = states_after
        return writers

    def _explains(self, history: Sequence[Operation]) -> bool:
        states = final_states(self._model, history) - {ANYTHING}
        if not self._history or not self._observation:
            return bool(self._history) and bool(states)
        allowed = [repr(view) for state in states for view in allowed_observations(self._target, state)]
        return self._observation in allowed

    def _with_result(self, call: TracedCall, result: object) -> list[Operation]:
        return [
            replace(operation, result=result) if _is_among(operation, [call]) else operation
            for operation in self._history
        ]

    def _states_before(self, race: Sequence[TracedCall]) -> set[Any]:
        earlier = []
        for operation in self._history:
            if _is_among(operation, race):
                break
            earlier.append(operation)
        return final_states(self._model, earlier) - {ANYTHING}

    def _successors(self, state: object, call: TracedCall) -> list[Any]:
        return [after for after, _ in steps(self._model, state, call.operation.call)]


def _is_among(operation: Operation, calls: Collection[TracedCall]) -> bool:
    return operation.trace is not None and any(call.operation.trace is operation.trace for call in calls)
