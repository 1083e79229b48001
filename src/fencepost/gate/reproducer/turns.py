"""Translates an execution of the scheduler into the turns of ``fencepost.program.turns``."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from fencepost.findings.sql_text import shown
from fencepost.gate.violations.faults import Turn
from fencepost.program.turns import END
from fencepost.schedules.executions import Action, Execution, Wait
from fencepost.storage.guard.addresses import ServerKind

REQUEST_WIDTH = 160  # as in a timeline; the comment in a reproducer is shortened further


def turns_of(execution: Execution, server: ServerKind | None = None) -> tuple[Turn, ...]:
    """Return the turns that repeat an execution on a storage in this kind of server, or in files.

    A reproducer can pause an actor only at a mark. So a switch before an unmarked step moves to the next mark.
    """
    actions = _as_sent(execution.actions) if server is ServerKind.REDIS else execution.actions
    turns = []
    for actor, group in groupby(range(len(actions)), key=lambda index: actions[index].actor):
        *_, last = group
        later = [(point, action) for index, point, action in _pauses(actions, actor) if index > last]
        waits = _is_blocked(actions[last])
        if later:
            point, action = later[0]
            request = shown(action.request.text, REQUEST_WIDTH) if action.request else ""
            turns.append(Turn(actor, point, request, waits))
        else:
            turns.append(Turn(actor, END, waits=waits))
    return tuple(turns)


def _as_sent(actions: Sequence[Action]) -> list[Action]:
    """Leave out the attempts at a blocking command, which the check holds back. The server sees only the last one."""
    sent = []
    held_marks: dict[int, list[str]] = {}
    for action in actions:
        marks = [*held_marks.pop(action.actor, []), *action.marks]
        if action.wait is Wait.FOR_LOCK:
            held_marks[action.actor] = marks
        else:
            sent.append(replace(action, marks=marks))
    return sent


def _pauses(actions: Sequence[Action], actor: int) -> Iterator[tuple[int, str, Action]]:
    """Yield each action of an actor before which it can be paused, with its index and its point."""
    counts: Counter[str] = Counter()
    was_blocked = False
    for index, action in enumerate(actions):
        if action.actor != actor:
            continue
        if action.marks and not was_blocked:  # a process continues by itself when it gets a lock
            yield index, f"{action.marks[0]} {counts[action.marks[0]] + 1}", action
        counts.update(action.marks)
        was_blocked = _is_blocked(action)


def _is_blocked(action: Action) -> bool:
    return action.wait not in (None, Wait.POLLING)  # a loop is paused like any other code
