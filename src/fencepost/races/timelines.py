"""Turns an execution into the timeline of a diagnostic: a column of statements for each actor."""

import re
from collections.abc import Collection, Iterator
from itertools import groupby

from fencepost.diagnosis.locations import Locator
from fencepost.diagnostics import Entry, Role
from fencepost.program.call_sites import raising_stack
from fencepost.races.differences import describe_cells
from fencepost.races.observations import Observation
from fencepost.schedules.executions import Action, Execution, Wait
from fencepost.schedules.footprints import conflict
from fencepost.text import shorten

MAX_STATEMENTS = 10  # of one actor
TEXT_WIDTH = 120
"""About as much as a column has room for, before the layout cuts it off."""

_WAITS = {
    Wait.IN_SERVER: "waits for a lock",
    Wait.FOR_LOCK: "waits for a lock",
    Wait.POLLING: "keeps polling",
    Wait.HIDDEN: "waits for a lock in memory",
}
_QUOTED_NAME = re.compile(r"""(?P<string>'[^']*')|"(?P<name>[a-z_][a-z0-9_]*)\"""")
_LONG_COLUMN_LIST = re.compile(r"^SELECT [^()']{40,}? FROM\b")


def timeline_of(observation: Observation, evidence: Collection[int], locator: Locator) -> list[Entry]:
    """``evidence`` holds the indexes of the actions that must be shown."""
    execution = observation.execution
    actions = execution.actions
    shown = _choose(execution, evidence)
    last_of = {action.actor: index for index, action in enumerate(actions)}
    continued = _continuations(actions)

    entries: list[Entry] = []
    for (actor, is_shown), group in groupby(range(len(actions)), lambda index: (actions[index].actor, index in shown)):
        run = list(group)
        if is_shown or len(run) == 1:  # a note would take as much room as a single statement
            for index in run:
                entries += _entries(actions[index], locator, is_continued=index in continued)
        else:
            entries.append(Entry(Role.NOTE, f"{len(run)} more statements", actor))
        if last_of[actor] in run:
            entries.append(_result(observation, actor, locator))
    return entries


def _continuations(actions: list[Action]) -> set[int]:
    """Return the indexes of the actions that only continue a request that has waited."""
    continued = set()
    previous: dict[int, Action] = {}
    for index, action in enumerate(actions):
        before = previous.get(action.actor)
        if before and before.wait and before.request is action.request:
            continued.add(index)
        previous[action.actor] = action
    return continued


def _choose(execution: Execution, evidence: Collection[int]) -> set[int]:
    """Prefer the evidence, then errors and waits, then what races with another actor, and then what is near."""
    actions = execution.actions
    steps = [step for step in execution.steps for _ in (step.action, *step.resumed)]
    continued = _continuations(actions)

    def irrelevance(index: int) -> tuple[bool, bool, bool, int]:
        action = actions[index]
        is_notable = action.wait or index in continued or (action.response and action.response.error)
        others = [step.footprint for step in execution.steps if step.actor != action.actor]
        races = any(conflict(steps[index].footprint, footprint) for footprint in others)
        distance = min((abs(index - anchor) for anchor in evidence), default=0)
        return index not in evidence, not is_notable, not races, distance

    chosen = set()
    for actor in execution.outcomes:
        own = [index for index, action in enumerate(actions) if action.actor == actor]
        chosen.update(sorted(own, key=irrelevance)[:MAX_STATEMENTS])
    return chosen


def _entries(action: Action, locator: Locator, *, is_continued: bool) -> Iterator[Entry]:
    response = _response_text(action)
    if is_continued:
        if response or not action.wait:
            yield Entry(Role.ACCESS, f"... continues {response}".rstrip(), action.actor)
    elif action.request:
        sql = _readable(action.request.text)
        location = locator.locate(action.request.stack)
        if len(sql) + len(response) < TEXT_WIDTH // 2:
            yield Entry(Role.ACCESS, f"{sql} {response}".rstrip(), action.actor, location)
        else:
            yield Entry(Role.ACCESS, sql, action.actor, location)
            if response:
                yield Entry(Role.ACCESS, f"  {response}", action.actor)
    if action.wait:
        yield Entry(Role.NOTE, _WAITS[action.wait], action.actor)


def _readable(sql: str) -> str:
    """Leave out what an ORM adds: needless quotes, and the list of all columns."""
    sql = _QUOTED_NAME.sub(lambda match: match["string"] or match["name"], " ".join(sql.split()))
    return shorten(_LONG_COLUMN_LIST.sub("SELECT ... FROM", sql), TEXT_WIDTH)


def _response_text(action: Action) -> str:
    response = action.response
    if response and response.error:
        return shorten(f"-> error: {response.error}", TEXT_WIDTH)
    if response and response.summary:
        return shorten(f"-> {response.summary}", TEXT_WIDTH)
    return ""


def _result(observation: Observation, actor: int, locator: Locator) -> Entry:
    text = describe_cells([(leaf.path, leaf.text) for leaf in observation.results[actor]])
    if error := observation.error_of(actor):
        return Entry(Role.RESULT, shorten(text, TEXT_WIDTH), actor, locator.locate(raising_stack(error)))
    return Entry(Role.RESULT, shorten(f"returned {text}", TEXT_WIDTH), actor)
