"""The table of what each operation returns. ``--keep`` saves it as ``*.answers.txt``, so every format stays valid."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain

from fencepost.base.text import ELLIPSIS, redact
from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.violations.timeline import format_result
from fencepost.model.base import WAIT, Raised
from fencepost.model.explore import Scenario
from fencepost.model.instances import in_earlier_form, spelled_out

MAX_SIMILAR = 2  # two results of one type show the pattern
MAX_RESULT_WIDTH = 70
RESULT_COLUMN_WIDTH = 20


def distinct_answers(exploration: Exploration) -> dict[str, list[Scenario]]:
    """Return, for each operation, the shortest scenario for each result that is worth showing."""
    return _distinct(chain(_all_scenarios(exploration), exploration.searched_scenarios))


def _distinct(scenarios: Iterable[Scenario]) -> dict[str, list[Scenario]]:
    answers: dict[str, list[Scenario]] = {}
    for scenario in scenarios:
        if scenario.call.function != WAIT:
            shown = answers.setdefault(scenario.call.function, [])
            if _is_worth_showing(scenario, shown):
                shown.append(scenario)
    return answers


def _all_scenarios(exploration: Exploration) -> Iterator[Scenario]:
    for space in exploration.spaces:
        for index in range(space.expanded):
            yield from space.scenarios(index)


def _is_worth_showing(scenario: Scenario, shown: Sequence[Scenario]) -> bool:
    similar = [other for other in shown if _category(other.result) == _category(scenario.result)]
    if len(similar) >= MAX_SIMILAR:
        return False
    same_result = [other for other in shown if format_result(other.result) == format_result(scenario.result)]
    if scenario.changes_state:
        return not any(other.changes_state for other in same_result)
    # It is no surprise that repeating a write changes nothing, so show such a call only if its result is new.
    return not same_result


def _category(result: object) -> object:
    """Return a key that similar results share, such as all non-empty lists."""
    if isinstance(result, bool | Raised | None):
        return result
    return type(result), bool(result)


def answer_table(answers: Mapping[str, Sequence[Scenario]]) -> list[str]:
    """Format the result of ``distinct_answers``."""
    return _table(answers, result_text)


def earlier_answer_tables(exploration: Exploration) -> list[list[str]]:
    """Return the other forms in which a saved table may hold the same results, oldest first."""
    explored = _with_earlier_results(_all_scenarios(exploration))
    searched = _with_earlier_results(exploration.searched_scenarios)
    answers = _distinct(explored + searched)
    scenarios = chain(_all_scenarios(exploration), exploration.searched_scenarios)
    without_scalars = _distinct(scenario._replace(result=spelled_out(scenario.result)) for scenario in scenarios)
    return [
        _table(_distinct(explored), earlier_result_text),
        _table(answers, earlier_result_text),
        _table(answers, unmasked_result_text),
        _table(without_scalars, unmasked_result_text),
        _table(distinct_answers(exploration), unmasked_result_text),
    ]


def _with_earlier_results(scenarios: Iterable[Scenario]) -> list[Scenario]:
    return [scenario._replace(result=in_earlier_form(scenario.result)) for scenario in scenarios]


def result_text(result: object) -> str:
    return _cut_off(redact(format_result(result)))  # so the text does not depend on the length of a secret


def unmasked_result_text(result: object) -> str:
    """Return the form that shows secrets. It is only for the comparison with a saved table."""
    return _cut_off(format_result(result))


def _cut_off(text: str) -> str:
    return text if len(text) <= MAX_RESULT_WIDTH else text[:MAX_RESULT_WIDTH] + ELLIPSIS


def earlier_result_text(result: object) -> str:
    """Return the form in which an object is a pair, and nothing marks where a result is cut off."""
    return format_result(in_earlier_form(result, pair=tuple))[:MAX_RESULT_WIDTH]


def _table(answers: Mapping[str, Sequence[Scenario]], text_of: Callable[[object], str]) -> list[str]:
    lines = []
    for operation, scenarios in answers.items():
        lines.append(f"{operation}:")
        is_writer = any(scenario.changes_state for scenario in scenarios)
        for scenario in scenarios:
            result = text_of(scenario.result)
            calls = ", ".join(map(str, (*scenario.prefix, scenario.call)))
            note = ", which changes nothing" if is_writer and not scenario.changes_state else ""
            lines.append(f"  {result:<{RESULT_COLUMN_WIDTH}} after {calls}{note}")
    return lines
