"""What each function answers while nobody disturbs it, as a table to be read."""

from collections.abc import Iterator

from fencepost.engine.context import Explored
from fencepost.model.base import Raised
from fencepost.model.explore import Scenario
from fencepost.reproducer.render import replied

MAX_SIMILAR, MAX_WIDTH = 2, 70


def table(explored: Explored) -> Iterator[str]:
    """For each function, the shortest program for each sort of answer."""
    firsts: dict[str, dict[tuple[str, bool], Scenario]] = {}
    scenes = (each for space in explored.spaces for number in range(space.looked_at) for each in space.scenes(number))
    for scene in (scene for scene in scenes if scene.call.function != "wait"):
        known, changes = firsts.setdefault(scene.call.function, {}), scene.before != scene.after
        answer = replied(scene.result), changes
        alike = sum(_sort(each.result) == _sort(scene.result) for each in known.values())
        if answer in known or alike >= MAX_SIMILAR or (not changes and (answer[0], True) in known):
            continue  # to do something again may change nothing
        known[answer] = scene
    for name, answered in firsts.items():
        yield f"{name}:"
        changing = any(changes for _, changes in answered)
        for (reply, changes), scene in answered.items():
            idle = "" if changes or not changing else ", which changes nothing"
            yield f"  {reply[:MAX_WIDTH]:<20} after {', '.join(map(str, (*scene.program, scene.call)))}{idle}"


def _sort(reply: object) -> object:
    return reply if isinstance(reply, bool | Raised | None) else (type(reply), bool(reply))
