"""Turns an execution into the timeline of a diagnostic: a column of statements for each actor."""

from collections.abc import Collection, Iterator
from enum import Enum, auto
from itertools import groupby

from fencepost.base.call_sites import CallStack, raising_stack
from fencepost.base.text import shorten
from fencepost.findings.diagnostics import Entry, Location, Role
from fencepost.findings.locations import Locator
from fencepost.findings.secrets import Secrets
from fencepost.findings.sql_text import shown
from fencepost.races.differences import describe_cells
from fencepost.races.observations import Observation
from fencepost.schedules.executions import Action, Response, Wait
from fencepost.schedules.footprints import conflict
from fencepost.schedules.memory_locks import PAUSE_TEXT
from fencepost.storage.postgres.backend import AUTOMATIC_COMMIT

MAX_STATEMENTS = 10  # of one actor
TEXT_WIDTH = 120
"""About as much as a column has room for, before the layout cuts it off."""

_WAITS = {
    Wait.IN_SERVER: "waits for a lock",
    Wait.FOR_LOCK: "waits for a lock",
    Wait.POLLING: "keeps polling",
    Wait.HIDDEN: "waits for a lock in memory",
}


class _Part(Enum):
    """What an action is to the reader."""

    STATEMENT = auto()
    CONTINUATION = auto()
    """What an actor does when its wait has ended."""
    SEPARATE_COMMIT = auto()
    """The commit of a statement in autocommit mode, before which another actor has run."""
    NOTHING = auto()
    """Such a commit right after its statement, or a pause of Fencepost's own."""


class Timeline:
    """The statements of one execution. ``adapter`` is the path of a file whose lines are the last choice to show."""

    def __init__(self, observation: Observation, secrets: Secrets | None = None, adapter: str | None = None) -> None:
        self.secrets = secrets or Secrets()
        self._observation = observation
        self._actions = observation.execution.actions
        self._parts = list(_parts(self._actions))
        statements = [
            action for action, part in zip(self._actions, self._parts, strict=True) if part is _Part.STATEMENT
        ]
        requests = [action.request for action in statements if action.request]
        self._locator = Locator(adapter, [(request.text, request.stack) for request in requests])

    def locate(self, stack: CallStack) -> Location | None:
        return self._locator.locate(stack)

    def entries(self, evidence: Collection[int]) -> list[Entry]:
        """``evidence`` holds the indexes of the actions that must be shown."""
        actions = self._actions
        shown = self.choose(evidence)
        last_of = {action.actor: index for index, action in enumerate(actions)}
        entries: list[Entry] = []
        for (actor, is_shown), group in groupby(range(len(actions)), lambda i: (actions[i].actor, i in shown)):
            run = list(group)
            count = sum(self._parts[index] is _Part.STATEMENT for index in run)
            if is_shown or count <= 1:  # a note would take as much room as a single statement
                entries += [entry for index in run for entry in self._entries_of(index)]
            else:
                entries.append(Entry(Role.NOTE, f"{count} more statements", actor))
            if last_of[actor] in run:
                entries.append(self.result_of(actor))
        return entries

    def choose(self, evidence: Collection[int]) -> set[int]:
        """Prefer the evidence, then errors and waits, then what races with another actor, and then what is near."""
        steps = self._observation.execution.steps
        footprints = [step.footprint for step in steps for _ in (step.action, *step.resumed)]

        def irrelevance(index: int) -> tuple[bool, bool, bool, int]:
            action = self._actions[index]
            has_failed = action.response and action.response.error
            is_notable = action.wait or has_failed or self._parts[index] is _Part.CONTINUATION
            races = any(conflict(footprints[index], step.footprint) for step in steps if step.actor != action.actor)
            distance = min((abs(index - anchor) for anchor in evidence), default=0)
            return index not in evidence, not is_notable, not races, distance

        chosen = set()
        for actor in self._observation.results:
            own = [index for index, action in enumerate(self._actions) if action.actor == actor]
            visible = [index for index in own if self._parts[index] is not _Part.NOTHING or self._actions[index].wait]
            chosen.update(sorted(visible, key=irrelevance)[:MAX_STATEMENTS])
        return chosen

    def describe_request(self, text: str) -> str:
        return shown(text, TEXT_WIDTH, self.secrets)

    def describe_response(self, response: Response) -> str:
        if response.error:
            return self._shortened(f"-> error: {response.error}")
        return self._shortened(f"-> {response.summary}") if response.summary else ""

    def _shortened(self, text: str) -> str:
        return shorten(self.secrets.conceal(text), TEXT_WIDTH)

    def _entries_of(self, index: int) -> Iterator[Entry]:
        action = self._actions[index]
        part = self._parts[index]
        response = self.describe_response(action.response) if action.response else ""
        if part is _Part.CONTINUATION:
            if not response and action.wait is self._previous_wait(index):
                return  # it has tried again in vain
            yield Entry(Role.ACCESS, f"... continues {response}".rstrip(), action.actor)
        elif action.request and part is not _Part.NOTHING:
            sql = self.describe_request(action.request.text)
            location = self.locate(action.request.stack)
            if not response or len(sql) + len(response) < TEXT_WIDTH // 2:
                yield Entry(Role.ACCESS, f"{sql} {response}".rstrip(), action.actor, location)
            else:
                yield Entry(Role.ACCESS, sql, action.actor, location)
                yield Entry(Role.ACCESS, f"  {response}", action.actor)
        if action.wait:
            yield Entry(Role.NOTE, _WAITS[action.wait], action.actor)

    def _previous_wait(self, index: int) -> Wait | None:
        actor = self._actions[index].actor
        return next(action.wait for action in reversed(self._actions[:index]) if action.actor == actor)

    def result_of(self, actor: int) -> Entry:
        """Return the last entry in the column of an actor."""
        outcome = self._observation.execution.outcomes[actor]
        text = describe_cells([(leaf.path, leaf.text) for leaf in self._observation.results[actor]])
        if outcome.error is not None:
            return Entry(Role.RESULT, self._shortened(text), actor, self.locate(raising_stack(outcome.error)))
        if isinstance(outcome.value, str):
            text = repr(outcome.value)
        return Entry(Role.RESULT, self._shortened(f"returned {text}"), actor)


def _parts(actions: list[Action]) -> Iterator[_Part]:
    latest: dict[int, Action] = {}
    for index, action in enumerate(actions):
        before = latest.get(action.actor)
        latest[action.actor] = action
        if before and _continues(action, before):
            yield _Part.CONTINUATION
        elif action.request is None or action.request.text == PAUSE_TEXT:
            yield _Part.NOTHING
        elif action.request.text == AUTOMATIC_COMMIT and not (action.wait or _has_result(action)):
            yield _Part.NOTHING if before is actions[index - 1] else _Part.SEPARATE_COMMIT
        else:
            yield _Part.STATEMENT


def _continues(action: Action, before: Action) -> bool:
    if before.wait is Wait.HIDDEN:
        return action.response is None
    return before.wait in (Wait.IN_SERVER, Wait.FOR_LOCK)


def _has_result(action: Action) -> bool:
    return action.response is not None and bool(action.response.error or action.response.summary)
