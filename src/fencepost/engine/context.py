"""What a technique gets to do: a system, a part of the technique's work, chance, and where to count what was tried."""

import random
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import zip_longest
from math import ceil
from pathlib import Path
from typing import Any, TypeVar

from fencepost.engine.instance import Instance
from fencepost.model.base import Call
from fencepost.model.explore import SCENES, Scenario, StateSpace
from fencepost.target.loader import Target

Item = TypeVar("Item")

SHORT, FEW = "short", 50
"""The part of a technique that tries the shortest situations of all operations: those among the first few states."""


class Explored:
    """A system with the worlds of its model, which are explored when they are first needed."""

    def __init__(self, system: Target) -> None:
        self.system = system

    @cached_property
    def spaces(self) -> Sequence[StateSpace]:
        return [StateSpace(model) for model in self.system.model.worlds]

    @cached_property
    def short(self) -> Sequence[Scenario]:
        """A shortest scene for each sort of reply of each operation, found without a look at all states."""
        few = (StateSpace(model, FEW) for model in self.system.model.worlds)
        return _firsts((kind[:2], scene) for space in few for kind, scene in space.kinds.items())

    @cached_property
    def kinds(self) -> Sequence[Scenario]:
        """One scene of each kind."""
        return _firsts(each for space in self.spaces for each in space.kinds.items())

    def writes(self, part: str) -> bool:
        """Whether this part of a technique is an operation that can change the state."""
        if part == SHORT or part not in self.system.model.operations:
            return False
        return any(scene.call.function == part and scene.after != scene.before for scene in self.kinds)


def _firsts(scenes: Iterable[tuple[object, Scenario]]) -> Sequence[Scenario]:
    """The first one of each kind."""
    return [*(dict(pairs := [*scenes]) | dict(reversed(pairs))).values()]


@dataclass
class Work:
    """One check. ``part`` is one of those that ``parts`` of its technique named; ``effort`` is 1 for an ordinary run.
    ``did`` counts what was tried, in words; where that is nothing, nothing was shown. ``shows``: lines to be read.
    """

    explored: Explored
    folder: Path
    part: str
    chance: random.Random
    effort: float = 1
    warnings: int = 0  # how often the runner has said that the time is up
    did: Counter[str] = field(default_factory=Counter)
    shows: Sequence[str] = ()
    disturbed: set[str] = field(default_factory=set)  # the operations that have had a fault or a rival inside a call
    stage: str = ""  # with ``progress``, how far it has come, in case the time runs out: "round 1 of 16"
    progress: str = ""  # "situation 2 of 6"
    untried: str = ""  # what the technique could not do, although it did something
    stopped_early: bool = False  # the technique has heeded ``warnings``

    def count(self, call: Call, word: str, number: int = 1, *, inside: bool = True) -> None:
        """Count what has happened to this call. ``inside``: while it was running, as opposed to afterwards."""
        self.did[word] += number
        if number and inside:
            self.disturbed.add(call.function)

    @cached_property
    def instance(self) -> Instance:
        """Where the system is at work: a context."""
        self.explored.system.storage.vary(self.chance)
        return Instance(self.explored.system, self.folder)

    def tracked(self, items: Sequence[Item], noun: str) -> Iterator[Item]:
        """Yield the items, and keep ``progress`` up to date."""
        for number, item in enumerate(items, 1):
            self.progress = f"{noun} {number} of {len(items)}"
            yield item

    def share(self, things: Sequence[Any]) -> list[Any]:
        """All of them in a random order; with less effort, a part of them."""
        return self.chance.sample(things, ceil(len(things) * min(1, self.effort)))

    def scenes(self, most: int) -> Iterator[Scenario]:
        """Scenes of the operation ``part``, by lot, with each sort of reply. Short ones with a change come first."""
        if self.part == SHORT:
            short = self.explored.short[: max(1, round(most * self.effort / 2))]
            yield from filter(self.instance.reaches, self.tracked(short, "situation"))
            return
        kinds = [scene for scene in self.explored.kinds if scene.call.function == self.part]
        by_reply: dict[object, list[Scenario]] = {}
        for scene in self.chance.sample(kinds, len(kinds)):
            by_reply.setdefault(scene.sort, []).append(scene)
        in_turn = [scene for turn in zip_longest(*by_reply.values()) for scene in turn if scene]
        self.did["of"] += len(kinds)
        chosen = in_turn[: max(1, round(most * self.effort))]
        chosen.sort(key=lambda scene: (scene.after == scene.before, len(scene.program)))
        for scene in self.tracked(chosen, "situation"):
            if self.instance.reaches(scene):
                self.did[SCENES] += 1
                yield scene


def by_operation(explored: Explored, *, waits: bool | None = None) -> list[str]:
    """Parts of a technique that cuts calls: the short ones, and each operation. ``waits``: coroutines, or none."""
    system = explored.system
    operations = [name for name in system.model.operations if name != "wait" and waits in (None, system.waits(name))]
    return [SHORT, *operations] if operations else []
