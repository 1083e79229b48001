"""Decides whether a change of the clock has broken a sequence of calls.

The same calls are made with two steady clocks, the *controls*. Whatever their results have in common is expected.

A difference is no bug if the model allows it, if it merely shows a time or an age, or if it depends on the calendar,
as a daily quota does. After a step back, something may also happen later, such as the end of a lease.
"""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.normalization import generalize
from fencepost.gate.target.source import WORD
from fencepost.gate.techniques.clock.changes import NEW_PERIODS, ClockPlan
from fencepost.gate.techniques.clock.runs import NOT_CALLED, OBSERVE, Case, CaseResult, Runs
from fencepost.gate.violations.timeline import ClockChange
from fencepost.model.base import Raised
from fencepost.model.comparison import Wildcard, same_result
from fencepost.model.history import in_sequence
from fencepost.model.instances import spelled_out
from fencepost.model.linearizability import ANYTHING, final_states

FLOAT_TOLERANCE = 0.01  # for durations, which suffer from rounding and from the running clock of a server
_TIME_OF_DAY = re.compile(r"\d\d:\d\d|datetime")
_ID_WORDS = frozenset({"id", "key", "token", "uid", "uuid", "serial", "number"})
_TIME_UNITS = (1, 10**3, 10**6, 10**9)
_OVER_A_MINUTE_S = 61
_YEAR_S = 365 * 86_400

Controls = tuple[CaseResult, CaseResult]


@dataclass(frozen=True)
class Deviation:
    """The first call whose result is incorrect because of the change."""

    run: CaseResult
    index: int
    expected: object
    repeats: int | None = None
    """The index of an earlier call that returned the same id, if that is the problem."""


class Comparison:
    """Compares the runs of one check with their controls."""

    def __init__(self, context: CheckContext, runs: Runs) -> None:
        self._context = context
        self._runs = runs
        self._recent_controls: dict[tuple[Case, float, float], Controls] = {}

    def deviation(self, case: Case, plan: ClockPlan) -> Deviation | None:
        """Make the calls with the change, and return what is incorrect."""
        run = self._runs.run(case, plan)
        # Most runs are correct, which the controls of an earlier plan show just as well.
        key = (case, plan.pause_s, plan.later_pause_s)
        recent = self._recent_controls.get(key)
        if recent and _first_deviation(case, run, recent) is None:
            return None
        first, second = (self._runs.run(case, control) for control in plan.controls)
        controls = self._recent_controls[key] = (first, second)
        deviation = _first_deviation(case, run, controls)
        if deviation is None or self._is_excused(case, plan, deviation, controls):
            return None
        return deviation

    def _is_excused(self, case: Case, plan: ClockPlan, deviation: Deviation, controls: Controls) -> bool:
        case = case.up_to(deviation.index)
        if self._model_allows(deviation):
            return True
        if deviation.repeats is not None:
            return not self._is_id(case, plan, deviation)
        if plan.change is not ClockChange.SET_BACK:
            # A day with a change has 23 or 25 hours, so calls that span midnight may fall on other days.
            return any(_spans_midnight(run, deviation.index) for run in (deviation.run, *controls))
        return self._follows_the_calendar(case, plan, deviation) or self._is_delay(case, plan, deviation, controls)

    def _model_allows(self, deviation: Deviation) -> bool:
        """A model may allow several results, such as any order of a queue."""
        target = self._context.target
        if target.is_inferred:
            return False
        *earlier, last = deviation.run.operations[: deviation.index + 1]
        earlier = [operation for operation in earlier if operation.result != NOT_CALLED]
        if last.call != OBSERVE:
            return bool(final_states(target.model, in_sequence([*earlier, last])))
        states = final_states(target.model, in_sequence(earlier))
        return ANYTHING in states or any(last.result == target.model.view(state) for state in states)

    def _is_id(self, case: Case, plan: ClockPlan, deviation: Deviation) -> bool:
        """Tell an id, which must not repeat, from a result that merely shows the same time again."""
        if _ID_WORDS.intersection(word.lower() for word in WORD.findall(case.calls[-1].function)):
            return True
        if _looks_like_a_time(deviation.run.results[deviation.index], plan.instant):
            return False
        # An id is new even within the same second.
        results = self._runs.run(case, replace(plan.steady(shift_s=0.5), pause_s=0)).results
        return deviation.repeats is not None and results[-1] != results[deviation.repeats]

    def _follows_the_calendar(self, case: Case, plan: ClockPlan, deviation: Deviation) -> bool:
        """Return whether the start of a new period has the same effect, as it has on a quota for each hour."""
        first, second = (self._runs.run(case, plan.steady(start - plan.instant)) for start in NEW_PERIODS)
        return _matches(deviation.run.results[deviation.index], generalize(first.results[-1], second.results[-1]))

    def _is_delay(self, case: Case, plan: ClockPlan, deviation: Deviation, controls: Controls) -> bool:
        """Return whether something only happens later, once the clock has caught up: a lease ends, or a job is due."""
        if self._is_new_error(case, deviation):
            return False
        if plan.later_pause_s and deviation.index < case.ending:
            return True  # the other plans have tried the calls before that pause
        cause = case.ending if plan.later_pause_s else self._delayed_call(case, plan, deviation)
        if cause is None:
            return False
        caught_up = self._runs.run(case, plan, catch_up_at=cause)
        return _first_deviation(case, caught_up, controls) is None or self._shows_ages(case, plan, deviation)

    def _delayed_call(self, case: Case, plan: ClockPlan, deviation: Deviation) -> int | None:
        """Return the first call that the step back has affected, or None if that has done more than to hold back."""
        with_change = self._runs.run(case, plan, watch_writes=True).has_written
        steady = self._runs.run(case, plan.steady(shift_s=0), watch_writes=True).has_written
        differing = [index for index in range(case.position, len(case.calls)) if with_change[index] != steady[index]]
        cause = differing[0] if differing else deviation.index
        if with_change[cause] and (differing or deviation.run.results[cause] is True):
            return None  # the call has acted where it should have refused
        if cause != deviation.index and case.calls[cause].arguments:
            return None  # the call has dropped its data without saying so
        return cause

    def _shows_ages(self, case: Case, plan: ClockPlan, deviation: Deviation) -> bool:
        """Return whether only those parts of the result differ that change by the minute, such as the time left."""
        if not plan.later_pause_s:
            case = replace(case, ending=deviation.index)
        later = replace(plan.steady(shift_s=0), later_pause_s=plan.later_pause_s + _OVER_A_MINUTE_S)
        expected = generalize(self._runs.run(case, later).results[-1], deviation.expected)
        return _matches(deviation.run.results[deviation.index], expected)

    def _is_new_error(self, case: Case, deviation: Deviation) -> bool:
        """An error that also occurs with a steady clock is a result like any other, such as ``queue.Empty``."""
        result = deviation.run.results[deviation.index]
        usual = self._context.exploration.scenarios_of(case.calls[-1].function)
        return isinstance(result, Raised) and all(scenario.result != result for scenario in usual)


def _first_deviation(case: Case, run: CaseResult, controls: Controls) -> Deviation | None:
    for index in range(len(case.calls)):
        actual = run.results[index]
        first, second = (control.results[index] for control in controls)
        expected = generalize(first, second)
        if not _matches(actual, expected) and not _matches(actual, generalize(second, first)):
            is_comparable = index >= case.position and NOT_CALLED not in (actual, first, second)
            return Deviation(run, index, expected) if is_comparable else None
        if index >= case.position and isinstance(expected, Wildcard) and type(spelled_out(actual)) in (int, str):
            repeated = _earlier_occurrence(case, index, run, controls)
            if repeated is not None:
                return Deviation(run, index, expected, repeats=repeated)
    return None


def _earlier_occurrence(case: Case, index: int, run: CaseResult, controls: Sequence[CaseResult]) -> int | None:
    """Return a call before the change that has the same result, although it has not with a steady clock."""
    for earlier in range(case.position):
        is_same_operation = case.calls[earlier].function == case.calls[index].function
        is_new_in_controls = all(control.results[earlier] != control.results[index] for control in controls)
        if is_same_operation and is_new_in_controls and run.results[earlier] == run.results[index]:
            return earlier
    return None


def _matches(actual: object, expected: object) -> bool:
    if isinstance(actual, float) and isinstance(expected, float):
        return math.isclose(actual, expected, rel_tol=0, abs_tol=FLOAT_TOLERANCE)
    if isinstance(actual, dict) and isinstance(expected, dict) and actual.keys() == expected.keys():
        return all(_matches(value, expected[key]) for key, value in actual.items())
    if isinstance(actual, list | tuple) and isinstance(expected, list | tuple) and len(actual) == len(expected):
        return all(map(_matches, actual, expected, strict=True))
    return same_result(actual, expected)


def _spans_midnight(run: CaseResult, last_index: int) -> bool:
    return len({time.date() for time in run.times[: last_index + 1]}) > 1


def _looks_like_a_time(value: object, now: float) -> bool:
    if isinstance(value, int):
        return any(abs(value - int(now) * unit) < _YEAR_S * unit for unit in _TIME_UNITS)
    return bool(_TIME_OF_DAY.search(str(value)))
