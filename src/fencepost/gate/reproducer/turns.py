"""Translates an execution of the scheduler into the turns of ``fencepost.program.turns``."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from fencepost.findings.sql_text import shown
from fencepost.gate.violations.faults import Turn
from fencepost.program.turns import CALL, END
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
        later = [turn for index, turn in _pauses(actions, actor) if index > last]
        turns.append(replace(later[0] if later else Turn(actor, END), waits=_is_blocked(actions[last])))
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


def _pauses(actions: Sequence[Action], actor: int) -> Iterator[tuple[int, Turn]]:
    """Yield the index of each action of an actor before which it can be paused, with the turn that ends there."""
    counts: Counter[str] = Counter()
    before_call: Counter[str] = Counter()
    was_blocked = False
    for index, action in enumerate(actions):
        if action.actor != actor:
            continue
        if action.marks and not was_blocked:  # a process continues by itself when it gets a lock
            mark = action.marks[0]
            number = counts[mark] + 1
            request = shown(action.request.text, REQUEST_WIDTH) if action.request else ""
            point_in_call = f"{mark} {number - before_call[mark]}"
            yield index, Turn(actor, f"{mark} {number}", request, call=counts[CALL], point_in_call=point_in_call)
        for mark in action.marks:
            counts[mark] += 1
            if mark == CALL:
                before_call = counts.copy()
        was_blocked = _is_blocked(action)


def _is_blocked(action: Action) -> bool:
    return action.wait not in (None, Wait.POLLING)  # a loop is paused like any other code
