"""A schedule as text, such as ``ABBA``: one letter for each step. ``A12`` stands for twelve steps of A."""

import re
from itertools import groupby

from fencepost.schedules.executions import ACTOR_NAMES, Schedule

MAX_SPELLED_OUT = 4
_TURN = re.compile(r"(?P<name>[A-Z])(?P<count>[1-9]\d{0,4})?")


def format_schedule(schedule: Schedule) -> str:
    turns = []
    for actor, steps in groupby(schedule):
        count = len(list(steps))
        name = ACTOR_NAMES[actor]
        turns.append(name * count if count <= MAX_SPELLED_OUT else f"{name}{count}")
    return "".join(turns)


def parse_schedule(text: object, actor_count: int) -> Schedule:
    names = ACTOR_NAMES[:actor_count]
    turns = list(_TURN.finditer(text)) if isinstance(text, str) else []
    is_all_turns = "".join(turn[0] for turn in turns) == text
    if not turns or not is_all_turns or any(turn["name"] not in names for turn in turns):
        raise ValueError(
            f"schedule must be a string of the letters {', '.join(names)} as a failure prints it, "
            f"such as 'ABBA' or 'A12B5', not {text!r}"
        )
    schedule: list[int] = []
    for turn in turns:
        schedule += [names.index(turn["name"])] * int(turn["count"] or 1)
    return tuple(schedule)
